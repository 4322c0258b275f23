/* admin/install/erase/command.c - `relmq erase`: runs the steps in rounds, and says what was erased and what was
 * not. */
#include <poll.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/install/erase/erasure.h"
#include "base/error.h"
#include "program/action.h"
#include "program/program.h"
#include "records/homes/broker_row.h"
#include "schema/migrate.h"

enum {
	LOCK_WAIT_S = 1, /* short, because a statement that waits holds the rows before, which others may need */
	ROUNDS = 3,
	PAUSE_MS = 1000, /* between two rounds, for the handlers that run */
	WAIT_MS = 60000  /* the default of --wait */
};

#define WORDS(constant, words) words,
static const char *const place_words[] = { RELMQ__ERASE_STORE_LIST(WORDS) };

static const char in_broker[] =
    "  messages that get the key only by the key_from of another configuration file: run this with that file\n";
static const char elsewhere[] = "  the databases of other services: run this for each\n"
                                "  your own tables, also an adopted one: erase them again last, because a handler may"
                                " have written the data back\n"
                                "  logs, traces, sent alerts, and the files of `relmq parked export` and `drop`\n"
                                "  backups and binary logs: run this again after a restore\n";

/* The routes borrow from `multi`. */
static relmq_code read_routes(relmq__erasure *e, const relmq__settings *s, relmq__multi_query *multi, relmq__error *err)
{
	size_t at = relmq__routes_ask(multi);
	relmq_code code = relmq__multi_query_run(&e->db, multi, err);
	if (code == RELMQ_OK && !relmq__routes_read(&e->routes, s, multi, at))
		return relmq__fail_nomem(err);

	for (size_t i = 0; i < e->routes.queue_count; i++) {
		const char *from = e->routes.queues[i].key_from;
		e->has_key_from = e->has_key_from || (from != NULL && from[0] != '\0' && strcmp(from, "queue") != 0);
	}
	return code;
}

static relmq_code begin(relmq__erasure *e, const relmq__settings *s, relmq__multi_query *multi, relmq__error *err)
{
	relmq__broker_row outbox = { 0 };

	relmq_code code = relmq__db_open_any(&e->db, &s->mysql, LOCK_WAIT_S, e->changes, err);
	if (code == RELMQ_OK)
		code = relmq__schema_check(&e->db, err);
	if (code == RELMQ_OK)
		code = relmq__broker_row_read(&e->db, &outbox, err);
	if (code == RELMQ_OK && s->broker == RELMQ__BROKER_NONE && outbox.chosen && outbox.broker != RELMQ__BROKER_NONE)
		code = relmq__broker_row_differs(err);

	if (code == RELMQ_OK)
		code = relmq__finder_open(&e->finder, &e->db, s, err);
	return code == RELMQ_OK ? read_routes(e, s, multi, err) : code;
}

/* The sagas are read again after the search, which may have found the commands of one that has begun meanwhile. */
static relmq_code run_round(relmq__erasure *e, relmq__error *err)
{
	e->count = e->left = 0;
	e->unread.code = RELMQ_OK;
	relmq__idset_clear(&e->settled);
	relmq__idset_clear(&e->running);

	relmq_code code = relmq__erase_find_sagas(e, err);
	if (code == RELMQ_OK)
		code = relmq__erase_find(e, err);
	if (code == RELMQ_OK)
		code = relmq__erase_find_sagas(e, err);
	if (code == RELMQ_OK)
		code = relmq__scope_check(e, err);

	if (code == RELMQ_OK && e->changes) {
		if (!relmq__record_begin(e->record))
			code = relmq__record_check(e->record, err);
	}
	if (code == RELMQ_OK)
		code = relmq__erase_cancel(e, err);
	if (code == RELMQ_OK)
		code = relmq__erase_quotes(e, err);

	if (code == RELMQ_OK)
		code = relmq__erase_remove(e, err);
	return code == RELMQ_OK ? relmq__erase_sagas(e, err) : code;
}

/* A round that has cancelled messages is followed by another: a consumer may have had one of them just before its
 * claim, and then parks it or records its failure. */
static relmq_code run_rounds(relmq__erasure *e, relmq__error *err)
{
	for (int round = 1;; round++) {
		uint64_t cancelled = e->cancelled_count;
		relmq_code code = run_round(e, err);
		if (code != RELMQ_OK || !e->changes || round == ROUNDS ||
		    (e->left == 0 && e->cancelled_count == cancelled))
			return code;

		(void) poll(NULL, 0, PAUSE_MS);
	}
}

static relmq_code check_complete(const relmq__erasure *e, relmq__error *err)
{
	if (e->unread.code != RELMQ_OK)
		return relmq__fail(err, e->unread.code, 0, "queues in RabbitMQ are left out: %s", e->unread.text);

	if (e->left == 0 || !e->changes)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ETIMEDOUT, 0,
	    "a consumer has messages of the key, which are left in %llu place(s); if that lasts, pause their queue, and"
	    " replace a consumer that was killed",
	    (unsigned long long) e->left);
}

/* A message that was in a work queue may have been parked or deferred since, so more rounds follow the wait. */
static relmq_code erase_after_work_queues(relmq__erasure *e, int64_t wait_ms, relmq__error *err)
{
	relmq_code code = relmq__erase_await_work_queues(e, wait_ms, err);
	return code == RELMQ_OK ? run_rounds(e, err) : code;
}

static void print_counts(const relmq__erasure *e, const relmq__settings *s, bool is_whole)
{
	uint64_t all = 0;

	for (int store = 0; store < RELMQ__ERASE_STORES; store++) {
		all += e->counts[store];
		if (e->counts[store] > 0)
			(void) printf("%s %llu %s\n", e->changes ? "erased" : "would erase",
			    (unsigned long long) e->counts[store], place_words[store]);
	}

	if (e->cancelled_count > 0)
		(void) printf("%llu unfinished message(s) %s cancelled, and will never take effect\n",
		    (unsigned long long) e->cancelled_count, e->changes ? "are" : "would be");
	if (!is_whole)
		return;

	if (e->running.count > 0 && !e->changes)
		(void) printf(
		    "%zu message(s) are in a handler now, and can be erased when it returns\n", e->running.count);
	if (all + e->left == 0)
		(void) printf(
		    "nothing was found of this key%s\n", e->scope.queues.count > 0 ? " for the named queues" : "");

	if (!e->changes && s->broker != RELMQ__BROKER_NONE)
		(void) printf("would wait until the messages that are in a work queue now have been handled\n");

	(void) printf("This command keeps ids and the key itself, and does not reach:\n%s%s",
	    s->broker != RELMQ__BROKER_NONE ? in_broker : "", elsewhere);
	if (all + e->left > 0 && !e->changes)
		(void) printf("this was a dry run: add --yes to erase for good; no copy is kept\n");
}

static int end(relmq__erasure *e, relmq__command_action *action, relmq_code code, const relmq__error *err)
{
	char result[64];

	(void) fflush(stdout);
	if (code != RELMQ_OK) {
		(void) relmq__program_fail("erase: %s; %s", err->text,
		    e->record->id != 0 ? "run this again to erase the rest" : "nothing was changed");
		return relmq__command_action_end(action, *e->stop ? RELMQ__EXIT_STOPPED : RELMQ__EXIT_FAILED, err);
	}

	(void) snprintf(
	    result, sizeof(result), "cancelled %llu unfinished message(s)", (unsigned long long) e->cancelled_count);
	relmq__record_end(e->record, RELMQ__ACTION_DONE, e->cancelled_count > 0 ? result : "");
	return e->record->failure.code == RELMQ_OK
	    ? RELMQ__EXIT_OK
	    : relmq__program_fail("erase: the end was not recorded: %s; run this again", e->record->failure.text);
}

/* The action's subject differs from key to key, so that only a run for the same key makes up for one that was cut
 * short. It is a hash, because subjects go out in alerts. */
int relmq__admin_erase(const relmq__settings *s, const relmq__args *a)
{
	char subject[32];
	relmq__command_action action;
	relmq__multi_query multi = { 0 };
	relmq__error err = {};
	relmq__erasure e = { relmq__args_text(a, "--key"), relmq__args_has(a, "--yes"), .record = &action.record };
	relmq__idset *sets[] = { &e.saga_keys, &e.settled, &e.running, &e.ids, &e.reasons, &e.recorded, &e.cancelled,
		&e.scope.queues, &e.scope.found };
	size_t keys = 0, set_count = sizeof(sets) / sizeof(sets[0]);

	for (size_t i = 0; i < a->option_count; i++)
		keys += strcmp(a->options[i].name, "--key") == 0;
	if (keys != 1)
		return relmq__program_misuse("erase takes one --key");
	if (relmq__args_has(a, "--queue") && relmq__args_has(a, "--all-queues"))
		return relmq__program_misuse("erase takes --queue or --all-queues, not both");

	(void) snprintf(
	    subject, sizeof(subject), "key %016llx", (unsigned long long) relmq__hash(e.key, strlen(e.key)));
	relmq__command_action_init(&action, RELMQ__ACT_UNKNOWN, relmq__args_text(a, "--why"), a);
	action.record.db = &e.db;
	action.record.kind = RELMQ__ERASE_KIND;
	action.record.subject = subject;
	action.record.required = true;
	e.stop = relmq__program_catch_stop();

	bool room = (e.pool = relmq__msg_new()) != NULL;
	for (size_t i = 0; i < set_count; i++)
		room = room && relmq__idset_init(sets[i], 0);

	relmq_code code = room ? begin(&e, s, &multi, &err) : relmq__fail_nomem(&err);
	if (code == RELMQ_OK)
		code = relmq__scope_read(&e, s, a, &err);
	if (code == RELMQ_OK)
		code = run_rounds(&e, &err);

	bool is_erased = code == RELMQ_OK && e.changes && e.left == 0 && e.unread.code == RELMQ_OK;
	if (is_erased && s->broker != RELMQ__BROKER_NONE)
		code = erase_after_work_queues(&e, relmq__args_number(a, "--wait", WAIT_MS), &err);

	print_counts(&e, s, code == RELMQ_OK);
	int status = end(&e, &action, code == RELMQ_OK ? check_complete(&e, &err) : code, &err);

	for (size_t i = 0; i < set_count; i++)
		relmq__idset_free(sets[i]);
	relmq__buf_free(&e.scope.sagas);
	relmq__buf_free(&e.scope.found_names);
	free(e.stored);
	relmq__msg_free(e.pool);
	mysql_free_result(e.sagas);
	relmq__routes_free(&e.routes);
	relmq__multi_query_free(&multi);
	relmq__finder_free(&e.finder);
	relmq__db_close(&e.db);
	return status;
}
