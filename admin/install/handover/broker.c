/* admin/install/handover/broker.c - prints the script by which a broker's administrator prepares for a service.
 *
 * broker.sh has the commands. This file writes what the service needs into it, and users' text only as quoted words.
 * The script asks the broker for its version and size, so each key of a policy comes with the least of both. */
#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "admin/broker/policy/policy.h"
#include "admin/install/handover/handover.h"
#include "http/management.h"
#include "needs/broker.h"
#include "program/program.h"
#include "program/proposal.h"
#include "records/queues/ladder_names.h"
#include "settings/settings.h"

static const char commands[] = {
#embed "broker.sh" suffix(, 0)
};

static const char PLACEHOLDER[] = "vhost='' service='' priority='' longest_handler_ms='' # @SERVICE@\n";

typedef struct script {
	relmq__buf text;
	bool has_unfit_word; /* a word that only bash could read, or that would break a line of rabbitmqctl's lists */
} script;

static void add_word(script *out, const char *before, const char *word)
{
	relmq__buf_adds(&out->text, before);

	size_t start = out->text.len;
	relmq__shell_word(&out->text, word, strlen(word));
	if (!out->text.failed && out->text.data[start] == '$')
		out->has_unfit_word = true;
}

static void add_variables(script *out, const relmq__settings *s, const char *service, unsigned version, int64_t nodes)
{
	add_word(out, "vhost=", s->rabbitmq.vhost);

	/* rabbitmqctl lists tags without quotes, so a tag has only plain characters. */
	relmq__buf_adds(&out->text, "\nservice=relmq-service-");
	for (const unsigned char *at = (const unsigned char *) service; *at != '\0'; at++) {
		bool is_plain = *at < 0x80 && (isalnum(*at) || strchr("_-.", *at) != NULL);
		relmq__buf_addf(&out->text, is_plain ? "%c" : "%%%02x", *at);
	}
	relmq__buf_adds(&out->text, " # a tag, which keeps other services' scripts off these accounts\nversion=");

	if (version > 0)
		relmq__buf_addf(&out->text, "%u.%u", version / 10000, version / 100 % 100);
	relmq__buf_adds(&out->text, version > 0 ? "\nnodes=" : "'' # that of the broker's oldest node\nnodes=");
	if (nodes > 0)
		relmq__buf_addf(&out->text, "%lld\n", (long long) nodes);
	else
		relmq__buf_adds(&out->text, "'' # as many as the broker has\n");

	relmq__buf_addf(&out->text, "priority=%d\nlongest_handler_ms=%lld\n", RELMQ__POLICY_PRIORITY,
	    (long long) relmq__policy_handler_ms(s));
}

static void add_account(script *out, const relmq__settings *s, const relmq__account *account)
{
	add_word(out, "\taccount ", account->name);
	add_word(out, " ", relmq__broker_needs_tag(s, account->programs));

	for (relmq__permission p = 0; p < RELMQ__PERMISSIONS; p++) {
		[[gnu::cleanup(relmq__buf_free)]] relmq__buf pattern = { 0 };
		relmq__broker_needs_pattern(s, account->programs, p, &pattern);
		if (pattern.failed)
			out->text.failed = true;
		else
			add_word(out, " \\\n\t\t", pattern.data);
	}
	relmq__buf_adds(&out->text, "\n");
}

/* An exchange that is named like one of the service's own queues opens nothing to it. */
static void add_exchanges(script *out, const relmq__settings *s)
{
	const char *heading = "\n\t# The exchanges among these names.\n";

	size_t at = 0;
	for (const char *exchange; (exchange = relmq__next_exchange(s, &at)) != NULL;) {
		if (relmq__settings_dlx(s, exchange) != NULL)
			continue;

		relmq__buf_adds(&out->text, heading);
		add_word(out, "\texchange ", exchange);
		relmq__buf_adds(&out->text, "\n");
		heading = "";
	}
}

/* JSON escapes a line end in a value, so no name can end the here-document. */
static void add_keys(script *out, const relmq__policy *p)
{
	const char *key;
	json_t *value;

	relmq__buf_adds(&out->text, " <<-'KEYS'\n");
	json_object_foreach (json_object_get(p->wanted, "definition"), key, value) {
		const json_t *about = json_object_get(json_object_get(p->file, "definition"), key);
		const char *since = strcmp(key, "consumer-timeout") == 0 ? "3.12" : relmq__member_text(about, "since");
		json_int_t nodes = json_integer_value(json_object_get(about, "nodes"));

		relmq__buf_addf(
		    &out->text, "\t\t%-4s %d %s ", since[0] != '\0' ? since : "3.10", nodes > 0 ? (int) nodes : 1, key);
		relmq__add_value(&out->text, value);
		relmq__buf_adds(&out->text, "\n");
	}
	relmq__buf_adds(&out->text, "\tKEYS\n");
}

static void add_policy(script *out, const relmq__settings *s, const relmq__dlx_queue *q, const char *kind)
{
	const relmq__cluster with_all_keys = { .version = UINT_MAX, .nodes = SIZE_MAX };
	bool is_work = strcmp(kind, "work") == 0;
	char parking[RELMQ__QUEUE_NAME_SIZE];
	relmq__ladder_parked_name(parking, q->queue);

	[[gnu::cleanup(relmq__policy_free)]] relmq__policy p;
	if (!relmq__policy_make(s, q, kind, &with_all_keys, &p)) {
		out->text.failed = true;
		return;
	}

	add_word(out, "\tpolicy ", p.name);
	add_word(out, " ", is_work ? q->queue : parking);
	add_word(out, " ", relmq__member_text(p.wanted, "pattern"));
	add_word(out, " ", is_work && q->work_queue == RELMQ__QUEUE_FOREIGN ? "foreign" : "own");
	relmq__buf_addf(&out->text, " %lld", is_work ? (long long) q->partitions : 1);
	add_keys(out, &p);
}

static void add_wanted(script *out, const relmq__settings *s, const relmq__accounts *accounts)
{
	relmq__buf_adds(&out->text,
	    "\n# shellcheck disable=SC2016\nwanted() {\n"
	    "\t# An account, its tag, and the names that it may configure, write and read.\n");
	for (size_t i = 0; i < accounts->count; i++)
		add_account(out, s, &accounts->items[i]);

	add_exchanges(out, s);

	if (s->dlx.queue_count > 0)
		relmq__buf_adds(&out->text,
		    "\n\t# A policy, its queue and its pattern, who declares the queue, and its number of partitions.\n"
		    "\t# A key is set from the version and the number of nodes before it on.\n");
	for (size_t i = 0; i < s->dlx.queue_count; i++) {
		add_policy(out, s, &s->dlx.queues[i], "work");
		add_policy(out, s, &s->dlx.queues[i], "parked");
	}
	relmq__buf_adds(&out->text, "}\n");
}

int relmq__handover_print_broker(const relmq__settings *s, const relmq__args *a, unsigned version)
{
	if (s->broker == RELMQ__BROKER_NONE)
		return relmq__program_misuse("setup: --print broker needs a broker, but broker is \"none\"");

	const relmq__accounts accounts = relmq__accounts_of(s, a, s->rabbitmq.user_unset ? NULL : s->rabbitmq.user);
	if (accounts.items[0].name[0] == '-')
		return relmq__program_misuse(
		    "setup: rabbitmqctl takes no account whose name begins with \"-\": change rabbitmq.user or --service");

	const char *placeholder = strstr(commands, PLACEHOLDER);
	script out = {};
	relmq__buf_add(&out.text, commands, (size_t) (placeholder - commands));
	add_variables(&out, s, accounts.service, version, relmq__args_number(a, "--nodes", 0));
	add_wanted(&out, s, &accounts);
	relmq__buf_adds(&out.text, placeholder + strlen(PLACEHOLDER));

	int status = RELMQ__EXIT_OK;
	if (out.text.failed)
		status = relmq__program_fail("setup: out of memory");
	else if (out.has_unfit_word)
		status = relmq__program_misuse("setup: the name of a queue, exchange, account or virtual host has a "
		                               "character that cannot be printed: rename it");
	else
		(void) fputs(out.text.data, stdout);
	relmq__buf_free(&out.text);

	if (status == RELMQ__EXIT_OK)
		relmq__accounts_tell_of_name(&accounts, "rabbitmq.user");
	return status;
}
