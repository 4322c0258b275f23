/* admin/messages/waiting/command.c - `relmq waiting list|show|retry|park`, for one queue after the other. */
#include <string.h>

#include "admin/admin.h"
#include "admin/messages/waiting/waiting.h"
#include "base/cell.h"
#include "base/error.h"
#include "base/sentence.h"
#include "program/action.h"
#include "program/program.h"
#include "program/proposal.h"
#include "program/table.h"
#include "program/uncounted.h"
#include "schema/migrate.h"
#include "json/write.h"

enum { LOCK_WAIT_S = 5, SHOWN = 100 };

static const relmq__table_column columns[] = { { "QUEUE", 12, .whole = true }, { "ID", 36, .whole = true },
	{ "STATE", .width = 8 }, { "ATTEMPTS", .width = 8 }, { "DUE", .width = 9 }, { "KEY", .width = 16 },
	{ "WAITS FOR", 20, .whole = true }, { "REASON", .width = 100 }, { 0 } };

typedef struct job {
	const relmq__args *args;
	relmq__waiting_filter filter;
	relmq__waiting_queue queue;
	relmq__action_kind kind; /* RELMQ__ACT_KINDS for list and show */
	bool shows, acts, more, failed;
	relmq__table table;
	relmq__buf chosen;              /* relmq__chosen, of this queue */
	relmq__idset found;             /* the hashes of the matching messages' ids */
	relmq__uncounted uncounted;     /* of this queue */
	relmq__unjudged_calls unjudged; /* likewise */
	uint64_t count, done;           /* of all queues */
	relmq__error err;
} job;

/* --- one message ----------------------------------------------------------------------------- */

static void print_json(job *j, const relmq__waiter *w)
{
	const bool runs = w->state == RELMQ__DEFERRED_RUNNING;
	relmq__buf b = { 0 };

	relmq__json_object(&b, NULL);
	relmq__json_id(&b, "queue", j->queue.queue);
	relmq__json_idn(&b, "id", w->id, w->id_len);
	relmq__json_string(&b, "state", relmq__deferred_state_names[w->state]);
	relmq__json_int(&b, "attempts", w->attempts);
	relmq__json_time(&b, "due_at", runs ? 0 : w->at_us, 3);
	relmq__json_time(&b, "started_at", runs ? w->at_us : 0, 3);
	relmq__json_idn(&b, "key", w->key, w->key_len);
	relmq__json_id(&b, "holder", w->holder[0] != '\0' ? w->holder : NULL);
	relmq__json_string(&b, "reason", w->reason);
	relmq__json_time(&b, "attempts_count_from", w->is_uncounted ? w->counts_from_us : 0, 0);
	relmq__json_end_object(&b);

	j->chosen.failed = !relmq__json_put(&b, stdout) || j->chosen.failed;
}

static void print_field(const char *name, const char *text, size_t len)
{
	(void) printf("%-11s", name);
	relmq__cell_print_whole(stdout, text, len);
	(void) putchar('\n');
}

/* Prints a line of the list, or for `show` a line for each column. */
static void print_text(job *j, const relmq__waiter *w)
{
	static const char *const names[] = { "queue", "id", "state", "attempts", "due", "key", "waits for", "reason" };
	char span[RELMQ__AGE_SIZE], due[40] = "-", attempts[24], awaits[300];

	relmq__age_text(llabs(w->in_ms) / 1000, span);
	if (w->at_us != 0)
		(void) snprintf(due, sizeof(due), w->in_ms > 0 ? "in %s" : "%s ago", span);
	(void) snprintf(attempts, sizeof(attempts), "%lld", (long long) w->attempts);
	(void) snprintf(awaits, sizeof(awaits), "%s%s", relmq__waiter_awaits(&j->queue, w), w->holder);

	const char *cells[] = { j->queue.queue, w->id, relmq__deferred_state_names[w->state], attempts, due, w->key,
		awaits, w->reason };
	for (size_t i = 0; i < sizeof(cells) / sizeof(cells[0]); i++) {
		size_t len;
		if (cells[i] == w->id)
			len = w->id_len;
		else if (cells[i] == w->key)
			len = w->key_len;
		else
			len = strlen(cells[i]);

		if (j->shows)
			print_field(names[i], cells[i], len);
		else
			relmq__table_bytes(&j->table, cells[i], len);
	}
}

static void take(void *arg, const relmq__waiter *w)
{
	job *j = arg;
	const bool changes = j->kind != RELMQ__ACT_KINDS;
	const char *refusal = changes ? relmq__waiter_refusal(w, j->kind) : NULL;

	if (j->filter.id_count > 0 && !relmq__idset_add(&j->found, relmq__hash(w->id, w->id_len)))
		j->chosen.failed = true;
	if (refusal != NULL && j->filter.id_count > 0)
		j->failed =
		    relmq__program_fail("%s", relmq__sentence_of("message %s %s%s", w->id, refusal, w->holder).text) !=
		    RELMQ__EXIT_OK;

	j->more = j->more || (!changes && (int64_t) j->count + 1 == j->filter.limit);
	if (refusal != NULL || j->more)
		return;

	relmq__buf_add(&j->chosen, &w->name, sizeof(w->name));
	relmq__uncounted_note(&j->uncounted, w);
	j->count++;
	if (changes && j->count > SHOWN)
		return;

	if (relmq__args_has(j->args, "--json"))
		print_json(j, w);
	else if (!relmq__args_has(j->args, "--payload"))
		print_text(j, w);
}

/* --- one queue ------------------------------------------------------------------------------- */

static relmq_code show(job *j, relmq__chosen name)
{
	relmq__opened m = { 0 };
	relmq_code code = name.handle != 0
	    ? relmq__waiting_open(&j->queue, name, &m, &j->err)
	    : relmq__fail(&j->err, RELMQ_EINVAL, 0, "its payload cannot be read: a consumer or the work queue has it");

	if (code == RELMQ_OK && !relmq__args_has(j->args, "--payload")) {
		print_field("properties", m.properties.data, m.properties.len);
		print_field("headers", m.headers.data, m.headers.len);
		(void) printf("%-11s%zu bytes\n", "payload", m.body.len);
		relmq__cell_print_body(stdout, m.body.len > 0 ? m.body.data : "", m.body.len);
	} else if (code == RELMQ_OK && j->count > 1) {
		code = relmq__fail(&j->err, RELMQ_EINVAL, 0, "the message also waits in another queue: add --queue");
	} else if (code == RELMQ_OK && m.body.len > 0) {
		(void) fwrite(m.body.data, 1, m.body.len, stdout);
	}

	relmq__opened_free(&m);
	return code;
}

static relmq_code change(job *j, relmq__chosen *chosen, size_t count)
{
	relmq__command_action c;
	relmq__command_action_init(&c, j->kind, relmq__args_text(j->args, "--why"), j->args);

	c.record.db = j->queue.db;
	c.record.subject = j->queue.queue;
	c.record.total = count;
	j->queue.stop = relmq__program_catch_stop();

	relmq_code code = relmq__waiting_change(&j->queue, &c.record, chosen, count, &j->err);
	j->done += c.record.done;

	(void) relmq__command_action_end(&c,
	    code == RELMQ_OK && c.record.done == count ? RELMQ__EXIT_OK : RELMQ__EXIT_FAILED,
	    code != RELMQ_OK ? &j->err : NULL);
	return code == RELMQ_OK && *j->queue.stop ? relmq__fail(&j->err, RELMQ_ECLOSED, 0, "stopped by a signal")
	                                          : code;
}

/* Goes to stderr, because scripts read the table. */
static void explain_uncounted(const job *j)
{
	bool is_for_person = !relmq__args_has(j->args, "--json") && !relmq__args_has(j->args, "--payload");
	if (!j->uncounted.any || j->kind != RELMQ__ACT_KINDS || !is_for_person)
		return;

	relmq__uncounted_text advice = relmq__uncounted_say(j->queue.queue, j->uncounted.until_us);
	relmq__proposal_copy(advice.text, sizeof(advice.text), advice.text);
	(void) fflush(stdout);
	relmq__cell_put(stderr, "note: queue ", j->queue.queue, ": ");
	relmq__cell_put(stderr, "", advice.text, "\n");
}

static relmq_code run_queue(job *j)
{
	relmq__buf_reset(&j->chosen);
	j->uncounted = (relmq__uncounted){ 0 };
	relmq_code code = relmq__waiting_each(&j->queue, &j->filter, take, j, &j->err);
	relmq__chosen *chosen = (void *) j->chosen.data;

	if (code != RELMQ_OK || j->chosen.failed)
		return code != RELMQ_OK ? code : relmq__fail_nomem(&j->err);

	const relmq__unjudged_text unjudged = relmq__unjudged_say(&j->unjudged);
	(void) fflush(stdout);
	if (unjudged.text[0] != '\0')
		(void) relmq__program_fail("warning: queue %s: %s", j->queue.queue, unjudged.text);
	if (j->chosen.len == 0)
		return RELMQ_OK;

	explain_uncounted(j);
	if (j->shows)
		return show(j, chosen[0]);
	if (j->acts)
		return change(j, chosen, j->chosen.len / sizeof(*chosen));
	return RELMQ_OK;
}

static relmq_code run_queues(job *j, const relmq__settings *s, relmq__db *db)
{
	relmq__finder finder;
	const char *only = relmq__args_text(j->args, "--queue");
	relmq_code code = relmq__finder_open(&finder, db, s, &j->err);

	if (code == RELMQ_OK && only != NULL)
		code = relmq__waiting_queue_of(&finder, only, 0, &j->queue)
		    ? run_queue(j)
		    : relmq__fail(&j->err, RELMQ_EINVAL, 0, "there is no queue %s: see relmq status", only);
	for (size_t i = 0;
	     code == RELMQ_OK && only == NULL && !j->more && relmq__waiting_queue_of(&finder, NULL, i, &j->queue); i++)
		code = run_queue(j);

	relmq__finder_free(&finder);
	return code;
}

/* --- the command ----------------------------------------------------------------------------- */

static int sum_up(job *j, relmq_code code)
{
	const unsigned long long count = j->count, done = j->done;
	const char *verb = j->kind == RELMQ__ACT_PARK ? "parked" : "retried";

	if (j->acts && (code == RELMQ_OK || done > 0))
		(void) printf("%llu message(s) %s\n", done, verb);
	else if (code == RELMQ_OK && j->kind != RELMQ__ACT_KINDS)
		(void) printf("%llu message(s) would be %s%s\n", count, verb, count > 0 ? "; add --yes to do it" : "");
	else if (code == RELMQ_OK && !j->shows && !relmq__args_has(j->args, "--json"))
		(void) printf(
		    "%llu message(s)%s\n", count, j->more ? ", and there are more: --limit N shows more" : "");
	(void) fflush(stdout);

	if (j->more && relmq__args_has(j->args, "--json") && !relmq__args_has(j->args, "--limit"))
		(void) relmq__program_fail("warning: more than %d messages match: --limit N shows more", SHOWN);

	if (code != RELMQ_OK) {
		int status = relmq__program_fail("waiting %s: %s", j->args->subcommand->name, j->err.text);
		return j->queue.stop != NULL && *j->queue.stop ? RELMQ__EXIT_STOPPED : status;
	}

	for (char *const *id = j->filter.ids; *id != NULL && !j->more; id++)
		if (!relmq__idset_has(&j->found, relmq__hash(*id, strlen(*id))))
			j->failed = relmq__program_fail("no waiting message %s matches: relmq trace says where it is",
			                *id) != RELMQ__EXIT_OK;

	if (j->acts && done < count)
		return relmq__program_fail(
		    "%llu left out: they have moved on, or a consumer has their key; try again, or"
		    " first pause the queue, and replace a consumer that was killed",
		    count - done);
	return j->failed ? RELMQ__EXIT_FAILED : RELMQ__EXIT_OK;
}

/* RELMQ__ACT_KINDS: the subcommand changes nothing. */
static relmq__action_kind kind_of(const char *verb)
{
	if (strcmp(verb, "park") == 0)
		return RELMQ__ACT_PARK;
	if (strcmp(verb, "retry") == 0)
		return RELMQ__ACT_RETRY_NOW;
	return RELMQ__ACT_KINDS;
}

/* The table is printed row by row, so the width of its first column comes from the configuration. */
static int width_of_queue_names(const relmq__settings *s)
{
	size_t width = (size_t) columns[0].width;
	for (size_t i = 0; i < s->dlx.queue_count; i++) {
		size_t len = strlen(s->dlx.queues[i].queue);
		if (len > width)
			width = len;
	}
	return (int) width;
}

int relmq__admin_waiting(const relmq__settings *s, const relmq__args *a)
{
	relmq__table_column fitted[sizeof(columns) / sizeof(columns[0])];
	memcpy(fitted, columns, sizeof(columns));
	fitted[0].width = width_of_queue_names(s);

	const char *verb = a->subcommand->name;
	job j = { a,
		{ a->operands, a->operand_count, relmq__args_text(a, "--key"),
		    .reason = relmq__args_text(a, "--reason") },
		.kind = kind_of(verb), .shows = strcmp(verb, "show") == 0, .acts = relmq__args_has(a, "--yes"),
		.table = { stdout, .columns = fitted } };

	relmq__waiting_filter *f = &j.filter;
	f->states = relmq__args_has(a, "--state") ? 1U << relmq__args_number(a, "--state", 0) : 0;
	f->limit = j.kind == RELMQ__ACT_KINDS ? relmq__args_number(a, "--limit", SHOWN) + 1 : INT64_MAX;
	f->unjudged = &j.unjudged;
	f->only_first = j.kind == RELMQ__ACT_RETRY_NOW && f->id_count == 0;

	if (j.shows && f->id_count != 1)
		return relmq__program_misuse("waiting show takes one id");
	if (j.kind != RELMQ__ACT_KINDS && f->id_count == 0 && f->key == NULL && f->reason == NULL && f->states == 0 &&
	    !relmq__args_has(a, "--all"))
		return relmq__program_misuse("waiting %s takes ids, --key, --reason, --state or --all", verb);

	relmq__db db;
	relmq_code code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, j.acts, &j.err);
	if (code == RELMQ_OK)
		code = relmq__idset_init(&j.found, 0) ? relmq__schema_check(&db, &j.err) : relmq__fail_nomem(&j.err);
	int status = sum_up(&j, code == RELMQ_OK ? run_queues(&j, s, &db) : code);

	relmq__db_close(&db);
	relmq__idset_free(&j.found);
	relmq__buf_free(&j.chosen);
	return status;
}
