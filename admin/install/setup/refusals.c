/* admin/install/setup/refusals.c - reports a refusal of the broker, with the command that gives a missing right. */
#include <string.h>

#include "admin/install/setup/broker.h"
#include "admin/shell.h"
#include "base/log.h"
#include "needs/needs.h"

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

/* Without --each-program, the script would give the account of one program the permissions of all. */
static void add_script(const relmq__setup *setup, const relmq__error *err, relmq__buf *remedy)
{
	const char *dash = strrchr(setup->settings->rabbitmq.user, '-');

	if (strstr(err->text, "setup --print broker") == NULL)
		relmq__proposal_sentence(remedy, "; " RELMQ__PERMISSIONS_REMEDY);
	if (dash != NULL && strcmp(dash + 1, relmq__needer_name(RELMQ__FOR_ADMIN)) == 0)
		relmq__buf_adds(remedy, " with --each-program");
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
	if (err->native == (logged_in ? AMQP_ACCESS_REFUSED : AMQP_NOT_ALLOWED))
		add_script(setup, err, &remedy);

	return fail(err, &remedy);
}

/* set_user_tags replaces all tags, so the command is named only if it can repeat those that the account has. */
bool relmq__setup_fail_api(relmq__setup *setup, const relmq__error *err)
{
	relmq__buf remedy = { 0 };
	relmq__error ignored;
	json_t *me = NULL;

	if (err->native != RELMQ__HTTP_UNAUTHORIZED || setup->api.about_oauth)
		return fail(err, &remedy);

	add_script(setup, err, &remedy);

	const relmq__management_request whoami = { .resource = "whoami" };
	if (relmq__management_ask(&setup->api, whoami, &me, &ignored) == RELMQ_OK) {
		relmq__buf_adds(&remedy, ", or to let setup change policies: rabbitmqctl set_user_tags");
		add_word(&remedy, setup->settings->rabbitmq.user);

		const json_t *tags = json_object_get(me, "tags");
		for (size_t i = 0; json_is_string(json_array_get(tags, i)); i++)
			add_word(&remedy, json_string_value(json_array_get(tags, i)));
		add_word(&remedy, "policymaker");
	}

	json_decref(me);
	return fail(err, &remedy);
}
