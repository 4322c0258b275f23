/* admin/install/setup/refusals.c - reports a refusal of the broker, with the command that gives a missing right. */
#include <string.h>

#include "admin/install/setup/broker.h"
#include "admin/shell.h"
#include "base/log.h"

static void add_word(relmq__buf *out, const char *word)
{
	relmq__buf_adds(out, " ");
	relmq__shell_word(out, word, strlen(word));
}

/* Prints the error with its `remedy`, frees `remedy`, and returns false. */
static bool fail(const relmq__error *err, relmq__buf *remedy)
{
	(void) fflush(stdout); /* not relmq__program_fail(), which would cut a remedy for many queues */
	char text[2 * sizeof(err->text)];
	relmq__log_escape(err->text, text, sizeof(text));
	(void) fprintf(stderr, "relmq: setup: %s%s\n", text, remedy->len > 0 ? remedy->data : "");
	relmq__buf_free(remedy);
	return false;
}

static void add_literal(relmq__buf *pattern, const char *before, const char *name)
{
	relmq__buf_adds(pattern, before);
	for (const char *at = name; *at != '\0'; at++)
		relmq__buf_addf(pattern, strchr(RELMQ__PATTERN_SIGNS, *at) != NULL ? "\\%c" : "%c", *at);
}

static bool is_own(const relmq__queue_binding *b)
{
	return b->configured || b->dropped;
}

/* Adds the bindings' exchanges to a pattern of permissions: a binding needs read on its exchange, and the relay needs
 * write on it. True: one was added. */
static bool add_exchanges(const relmq__bindings *bindings, relmq__buf *pattern)
{
	size_t len = pattern->len;

	for (size_t i = 0; i < bindings->count; i++) {
		const relmq__queue_binding *b = &bindings->all[i];
		bool is_new = is_own(b);
		for (const relmq__queue_binding *before = bindings->all; before < b; before++)
			is_new = is_new && !(is_own(before) && strcmp(before->exchange, b->exchange) == 0);
		if (!is_new)
			continue;

		add_literal(pattern, "|^", b->exchange);
		relmq__buf_adds(pattern, "$");
	}

	return pattern->len > len;
}

static void add_homes(const relmq__consumer_settings *c, relmq__buf *pattern)
{
	for (size_t i = 0; i < c->queue_count; i++)
		add_literal(pattern, i == 0 ? "|^(" : "|", c->queues[i].queue);
	relmq__buf_adds(pattern, c->queue_count > 0 ? ")" RELMQ__HOME_PATTERN : "");
}

static void add_permissions(const relmq__setup *setup, relmq__buf *remedy)
{
	const relmq__settings *s = setup->settings;
	relmq__buf names = { 0 }, written = { 0 };
	bool partitions = false;

	for (size_t i = 0; i < s->dlx.queue_count; i++) {
		partitions = partitions || s->dlx.queues[i].partitions > 1;
		add_literal(&names, i == 0 ? "^(" : "|", s->dlx.queues[i].queue);
	}
	relmq__buf_addf(&names, ")(\\.retry\\..+|\\.parked%s)?$", partitions ? "|\\.p[0-9]+" : "");

	relmq__buf_adds(&written, "^amq\\.default$");
	if (add_exchanges(&setup->bindings, &names) && !names.failed)
		relmq__buf_addf(&written, "|%s", names.data);
	add_homes(&s->consumer, &names);
	add_homes(&s->consumer, &written);

	relmq__buf_adds(remedy, "; the account needs at least: rabbitmqctl set_permissions -p");
	add_word(remedy, s->rabbitmq.vhost);
	add_word(remedy, s->rabbitmq.user);
	add_word(remedy, names.failed ? ".*" : names.data);
	add_word(remedy, written.failed ? ".*" : written.data);
	add_word(remedy, names.failed ? ".*" : names.data);

	relmq__buf_free(&names);
	relmq__buf_free(&written);
}

/* `logged_in` is needed because a refused login and a refused queue have the same AMQP code, 403. */
bool relmq__setup_fail_amqp(const relmq__setup *setup, bool logged_in, const relmq__error *err)
{
	relmq__buf remedy = { 0 };

	if (err->code == RELMQ_EBROKER && err->native == AMQP_PRECONDITION_FAILED)
		relmq__buf_adds(&remedy,
		    "; it exists with other arguments: delete it when it is empty, or if another "
		    "program declares it, set \"work_queue\": \"foreign\"");
	if (err->native == RELMQ__QUEUE_DOWN)
		relmq__buf_adds(&remedy, "; the queue still exists: try again when its node runs");
	if (relmq__conn_at_limit(err))
		relmq__buf_adds(&remedy, "; for the limits, see rabbitmqctl list_vhost_limits and list_user_limits");
	if (!logged_in && err->native == AMQP_NOT_ALLOWED) /* also the code for a missing virtual host */
		relmq__buf_adds(&remedy, "; if the virtual host is missing, an administrator must add it");
	if (err->native == (logged_in ? AMQP_ACCESS_REFUSED : AMQP_NOT_ALLOWED))
		add_permissions(setup, &remedy);

	return fail(err, &remedy);
}

/* set_user_tags replaces all tags, so the command repeats those that the account has. */
bool relmq__setup_fail_api(relmq__setup *setup, const relmq__error *err)
{
	relmq__buf remedy = { 0 };
	relmq__error ignored;
	json_t *me = NULL;

	if (err->code == RELMQ_EBROKER && (err->native == 0 || err->native == RELMQ__HTTP_NOT_FOUND))
		relmq__buf_adds(&remedy,
		    "; it must be the address of the broker's management page, such as http://HOST:15672, "
		    "which needs the plugin rabbitmq_management");
	if (err->native != RELMQ__HTTP_UNAUTHORIZED || setup->api.about_oauth)
		return fail(err, &remedy);

	relmq__buf_addf(&remedy,
	    "; have the output of `relmq setup --print definitions --rabbitmq %u.%u` imported for you, "
	    "or ask for: rabbitmqctl set_user_tags",
	    setup->cluster.version / 10000, setup->cluster.version / 100 % 100);
	add_word(&remedy, setup->settings->rabbitmq.user);

	const relmq__management_request whoami = { .resource = "whoami" };
	if (relmq__management_ask(&setup->api, whoami, &me, &ignored) == RELMQ_OK) {
		const json_t *tags = json_object_get(me, "tags");
		for (size_t i = 0; json_is_string(json_array_get(tags, i)); i++)
			add_word(&remedy, json_string_value(json_array_get(tags, i)));
	}
	add_word(&remedy, "policymaker");

	json_decref(me);
	return fail(err, &remedy);
}
