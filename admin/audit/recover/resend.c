/* admin/audit/recover/resend.c - `relmq resend`: checks the options, and says what became of the messages. README.md
 * has the rules. */
#include "admin/audit/recover/resend.h"

#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/audit/recover/count.h"
#include "base/cell.h"
#include "base/error.h"
#include "db/times.h"
#include "mq/topology.h"
#include "outbox/indexes.h"
#include "program/action.h"
#include "program/program.h"
#include "schema/migrate.h"

enum { LOCK_WAIT_S = 10 };

/* The text before and after the name of the last queue with the verdict; without the latter, no queue is named. */
static const char *const left_alone[VERDICTS][2] = {
	[TOO_OLD] = { "are left alone: the inbox may have forgotten them (`relmq purge ids`, or consumer.inbox_retention",
	    "), or the queue's name in it has changed, or a queue was retired; --since leaves old rows out" },
	[NO_RETENTION] = { "are left alone: no retention is recorded (consumer.inbox_retention",
	    "); run this with that queue's configuration" },
	[NOT_COMPARED] = { "were not compared: for a binding that relmq has not made, give --exchange and --queue; for a"
	                   " consumer with another database, `services` or --all; for a header CC or BCC, --all;"
	                   " never --all for a retired queue" },
	[UNKNOWN_QUEUE] = { "were not compared for a subscriber that relmq does not know (a binding",
	    "): add its service to `services`, or resend with --queue and --exchange, and for another program --all" },
	[UNKNOWN_BINDINGS] = { "may have further subscribers: rabbitmq.management_url has not listed their exchange's"
	                       " bindings" },
	[UNANSWERED] = { "are left alone: their service has not answered" },
	[RENAMED] = { "are left alone: the inbox has them under a name that no queue has now, and no table tells which"
	              " queue had that name; --all may repeat their effects" },
	[DONE_BEFORE_RENAMING] = { "have taken effect under a name that no queue has now, so --all would repeat their"
	                           " effects" },
	[WITHHELD] = { "are left alone: their exchange would reach a queue that has dropped, given up or forgotten them" },
	[NO_RIGHT] = { "are left alone: to send an event to one queue, the account needs INSERT on message_outbox" },
	[NO_ROW] = { "that the audit names are no longer in the outbox (publisher.sent_retention)" },
	[EXPIRED] = { "are left alone: their expiration has passed; `relmq parked list` shows those that the broker has"
	              " parked" },
	[REDIRECTED] = { "are left alone: they may have been replayed to another queue" },
	[GIVEN_UP] = { "are left alone: `relmq acknowledge` has given them up; --given-up sends them too" },
	[UNSENT] = { "are in the outbox again, and wait for the relay" },
};

static void print_name(const char *before, const char *name)
{
	(void) fputs(before, stdout);
	relmq__cell_print_whole(stdout, name, strlen(name));
}

static void print_counts(const relmq__resender *r)
{
	const unsigned long long *n = r->counts;
	unsigned long long missing = n[MISSING] + n[NO_RIGHT] + n[WITHHELD];

	if (!r->all)
		(void) printf("%llu of %llu sent message(s) have not taken effect\n", missing, missing + n[ARRIVED]);

	for (int v = 0; v < VERDICTS; v++) {
		if (n[v] == 0 || left_alone[v][0] == NULL)
			continue;
		(void) printf("%llu %s", n[v], left_alone[v][0]);
		if (left_alone[v][1] != NULL && r->cause[v] != NULL)
			print_name(" of queue ", r->cause[v]);
		(void) printf("%s\n", left_alone[v][1] != NULL ? left_alone[v][1] : "");
	}

	if (r->through_exchange > 0)
		(void) printf(
		    "%llu go through their exchange, to every queue that is bound now\n", r->through_exchange);
	if (r->through_exchange + n[WITHHELD] > 0)
		(void) puts("to send events to one queue alone, name each subscriber with --queue");
	if (r->has_events && r->queue == NULL && !r->all && r->settings->broker != RELMQ__BROKER_NONE)
		(void) printf(
		    "events are compared only for the bindings that relmq has made, here and in `services`; any other"
		    " needs --queue and --exchange, and for another program's queue --all\n");

	if (!r->changes && n[MISSING] == 0)
		return;

	if (r->changes)
		(void) printf("the relay sends %llu message(s) again", (unsigned long long) r->record->done);
	else
		(void) printf("this was a dry run: --yes sends %llu message(s) again", n[MISSING]);
	for (const relmq__receiver *receiver = r->receivers; receiver < r->receivers + r->receiver_count; receiver++)
		if (receiver->missing > 0) {
			(void) printf(", %llu", receiver->missing);
			print_name(" to ", receiver->to.queue);
		}
	(void) printf("\n");
}

/* A dry run does not fail for messages that it would leave alone, so a script gets as far as its --yes. */
static relmq_code conclude(const relmq__resender *r, relmq__error *err)
{
	const relmq__service_answer *silent = relmq__receivers_unanswered(r);
	unsigned long long pairs = 0, undone = 0;

	for (int v = 0; v < VERDICTS; v++) {
		pairs += r->counts[v];
		undone += v < EXPIRED ? r->counts[v] : 0;
	}

	if (r->unjudged > 0)
		(void) printf(
		    "%llu that the audit names are left out: the filters cannot judge them, because they are no"
		    " longer in the outbox (publisher.sent_retention)\n",
		    r->unjudged);

	if (pairs == 0 && silent == NULL && !r->only_missing)
		return relmq__fail(err, RELMQ_EINVAL, 0, "no sent row matches, so nothing is known: %s",
		    r->settings->publisher.keep_sent ? "check the options, and publisher.sent_retention"
		                                     : "the relay keeps such rows only with publisher.keep_sent");

	print_counts(r);
	if (silent != NULL)
		return relmq__fail(
		    err, RELMQ_ETIMEDOUT, 0, "not known: service %s %s", silent->service->name, silent->why);
	if (undone == 0 || !r->changes)
		return RELMQ_OK;

	return relmq__fail(
	    err, RELMQ_EINVAL, 0, "%llu message(s) may be lost and are not sent again: see the reasons above", undone);
}

/* With --all and --exchange, nothing else checks the queue's name. The relay would retry a copy for a missing queue,
 * and hold up the application's later rows of its key. A broker that cannot be asked is no obstacle. */
static relmq_code check_queue(const relmq__resender *r, relmq__error *err)
{
	relmq__conn conn = { 0 };
	relmq__queue_info info;
	relmq__error why = {};

	if (!r->all || r->queue == NULL || r->exchange == NULL || r->settings->broker == RELMQ__BROKER_NONE)
		return RELMQ_OK;
	if (relmq__conn_open_any(&conn, &r->settings->rabbitmq, "relmq resend", &why) != RELMQ_OK)
		return RELMQ_OK;

	relmq_code code = relmq__queue_inspect(&conn, r->queue, &info, &why);
	bool is_missing = code != RELMQ_OK && why.native == AMQP_NOT_FOUND;
	relmq__conn_close(&conn, true);

	if (!is_missing)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "the broker has no queue %s: check the name, or let its consumer declare it", r->queue);
}

static relmq_code run(relmq__resender *r, relmq__error *err)
{
	relmq_code code = relmq__db_open_any(&r->db, &r->settings->mysql, LOCK_WAIT_S, r->changes, err);
	if (code == RELMQ_OK)
		code = relmq__finder_open(&r->finder, &r->db, r->settings, err);
	if (code == RELMQ_OK)
		code = relmq__finder_require_all(&r->finder, err);
	if (code == RELMQ_OK)
		code = relmq__schema_require(&r->db, "message_sought", "state", err);

	if (code == RELMQ_OK)
		code = relmq__index_exists(&r->db, RELMQ__INDEX_MSG_ID, &r->has_index, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(&r->db, 0, &r->now_us, err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));
	if (code == RELMQ_OK)
		code = check_queue(r, err);
	if (code == RELMQ_OK && !r->is_quiet)
		code = relmq__resend_prepare(r, err);

	if (code == RELMQ_OK)
		code = relmq__idset_init(&r->listed, RELMQ__RESEND_PAGE) ? relmq__receivers_read(r, err)
		                                                         : relmq__fail_nomem(err);
	return code == RELMQ_OK ? relmq__resend_list(r, err) : code;
}

static void free_resender(relmq__resender *r)
{
	relmq__receivers_free(r);
	relmq__idset_free(&r->listed);
	json_decref(r->exchanges);
	relmq__finder_free(&r->finder);
	relmq__db_close(&r->db);
}

relmq_code relmq__resend_count(const relmq__settings *s, const char *queue, int64_t *count, relmq__error *err)
{
	relmq__record unused = { 0 };
	relmq__resender r = { s, queue, .is_quiet = true, .record = &unused };
	relmq_code code = run(&r, err);
	*count = (int64_t) r.counts[MISSING];
	free_resender(&r);
	return code;
}

int relmq__admin_resend(const relmq__settings *settings, const relmq__args *a)
{
	relmq__command_action action;
	relmq__error err = {};
	relmq__resender r = { settings, relmq__args_text(a, "--queue"), relmq__args_text(a, "--exchange"),
		relmq__args_text(a, "--routing-key"), relmq__args_number(a, "--since", 0), relmq__args_has(a, "--all"),
		relmq__args_has(a, "--missing"), relmq__args_has(a, "--given-up"), relmq__args_has(a, "--yes"),
		.record = &action.record };

	if (r.all && r.since_ms == 0)
		return relmq__program_misuse(
		    "resend: --all needs --since, which must be shorter than the consumers remember ids");
	if (r.all && r.only_missing)
		return relmq__program_misuse("resend: give --all or --missing, not both");
	if (r.exchange != NULL && r.queue == NULL && !r.all)
		return relmq__program_misuse("resend: --exchange needs the --queue that its messages reach, or --all");

	relmq__command_action_init(&action, RELMQ__ACT_RETRY, relmq__args_text(a, "--why"), a);
	action.record.db = &r.db;

	relmq_code code = run(&r, &err);
	if (code == RELMQ_OK)
		code = conclude(&r, &err);

	int status = RELMQ__EXIT_OK;
	if (code != RELMQ_OK)
		status = relmq__program_fail(
		    "resend: %s%s", err.text, err.native == ER_NO_SUCH_TABLE ? "; run `relmq migrate` first" : "");

	status = relmq__command_action_end(&action, status, &err);
	free_resender(&r);
	return status;
}
