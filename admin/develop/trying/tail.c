/* admin/develop/trying/tail.c - `relmq tail`: looks at each queue a few times a second, and prints what has
 * finished. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/develop/trying/finished.h"
#include "admin/develop/trying/queues.h"
#include "admin/trace/timeline/timeline.h"
#include "base/cell.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/fit.h"
#include "db/times.h"
#include "program/program.h"
#include "program/table.h"
#include "schema/migrate.h"
#include "json/write.h"

enum { LOCK_WAIT_S = 5, PAUSE_MS = 250, OUTAGE_PAUSE_MS = 1000 };

typedef struct tail {
	const relmq__settings *settings;
	relmq__db db;
	bool json;
	relmq__finished_source *sources;
	size_t count;
	relmq__table_column columns[4];
} tail;

/* --- printing -------------------------------------------------------------------------------- */

static void print_text(const tail *t, const relmq__finished *f)
{
	char at[RELMQ__TRACE_TIME_SIZE];
	relmq__table line = { stdout, .columns = t->columns };

	relmq__trace_time(f->at_us, at);
	(void) printf("%s UTC  ", at);
	relmq__table_text(&line, f->outcome);
	relmq__table_text(&line, f->queue);
	relmq__cell_print_whole(stdout, f->id, f->id_len);

	if (f->reason != NULL) {
		(void) printf("  attempt %lld: ", (long long) f->attempt);
		relmq__cell_print_whole(stdout, f->reason, strlen(f->reason));
	}
	(void) putchar('\n');
}

static void begin_json(relmq__buf *b, int64_t at_us, const char *queue)
{
	relmq__json_object(b, NULL);
	relmq__json_time(b, "at", at_us, 6);
	relmq__json_id(b, "queue", queue);
}

static void print_json(const relmq__finished *f)
{
	relmq__buf b = { 0 };

	begin_json(&b, f->at_us, f->queue);
	relmq__json_string(&b, "outcome", f->outcome);
	relmq__json_idn(&b, "msg_id", f->id, f->id_len);

	if (f->reason != NULL) {
		relmq__json_idn(&b, "key", f->key_len > 0 ? f->key : NULL, f->key_len);
		relmq__json_int(&b, "attempt", f->attempt);
		relmq__json_string(&b, "reason", f->reason);
	}

	relmq__json_end_object(&b);
	(void) relmq__json_put(&b, stdout);
}

static void print_skipped(const tail *t, const relmq__finished_source *s, int64_t count)
{
	char text[100];
	relmq__buf b = { 0 };
	size_t len = relmq__fit_text(text, sizeof(text), "about %lld %s, which came too fast", (long long) count,
	    s->failures ? "failures" : "done messages");

	if (!t->json) {
		print_text(t, &(relmq__finished){ s->floor_us, s->queue, "skipped", text, .id_len = len });
		return;
	}

	begin_json(&b, s->floor_us, s->queue);
	relmq__json_string(&b, "outcome", "skipped");
	relmq__json_int(&b, s->failures ? "failures" : "done", count);
	relmq__json_end_object(&b);
	(void) relmq__json_put(&b, stdout);
}

static int by_time(const void *a, const void *b)
{
	const relmq__finished *x = a, *y = b;
	return x->at_us != y->at_us ? (x->at_us > y->at_us) - (x->at_us < y->at_us) : strcmp(x->id, y->id);
}

/* --- looking --------------------------------------------------------------------------------- */

static relmq_code read_clock(tail *t, int64_t *now_us, relmq__error *err)
{
	return relmq__db_number(&t->db, 0, now_us, err, "SELECT " RELMQ__EPOCH_US("NOW(6)"));
}

static relmq_code look(tail *t, relmq__error *err)
{
	relmq__buf found = { 0 };
	int64_t now_us = 0, skipped = 0;
	relmq_code code = RELMQ_OK;

	if (t->db.mysql == NULL)
		code = relmq__db_open_any(&t->db, &t->settings->mysql, LOCK_WAIT_S, false, err);
	if (code == RELMQ_OK)
		code = read_clock(t, &now_us, err);

	/* Each look asks, because `relmq migrate` may add the column while the command runs. */
	bool marks_duplicates = false;
	if (code == RELMQ_OK)
		code = relmq__schema_has(&t->db, "message_inbox", "duplicate_of", &marks_duplicates, err);

	for (size_t i = 0; i < t->count && code == RELMQ_OK; i++) {
		t->sources[i].marks_duplicates = marks_duplicates;
		code = relmq__finished_look(&t->sources[i], &t->db, now_us, &found, &skipped, err);
		if (skipped > 0)
			print_skipped(t, &t->sources[i], skipped);
	}

	relmq__finished *all = (relmq__finished *) (void *) found.data;
	size_t count = found.len / sizeof(*all);
	if (count > 0)
		qsort(all, count, sizeof(*all), by_time);

	for (size_t i = 0; i < count; i++) {
		if (t->json)
			print_json(&all[i]);
		else
			print_text(t, &all[i]);
		free(all[i].id);
	}

	relmq__buf_free(&found);
	return code;
}

/* Looks again and again. The pause grows with the look's time, up to a second. The loop also ends when the reader of a
 * pipe has gone. */
static int follow(tail *t, bool once)
{
	const volatile sig_atomic_t *stop = relmq__program_catch_stop();
	struct pollfd output = { .fd = fileno(stdout) };

	for (bool down = false; !*stop && output.revents == 0;) {
		relmq__error err = {};
		int64_t began_ms = relmq__now_ms();
		relmq_code code = look(t, &err);
		int64_t took_ms = relmq__now_ms() - began_ms;

		if (code != RELMQ_OK && (once || code != RELMQ_EDB || t->db.class == RELMQ__DB_PERMANENT))
			return relmq__program_fail("tail: %s", err.text);
		if (once)
			break;
		if (fflush(stdout) != 0)
			break;

		if (code != RELMQ_OK && !down)
			(void) relmq__program_fail(
			    "tail: %s; it goes on from here when the database is back", err.text);
		down = code != RELMQ_OK;
		if (down)
			relmq__db_close(&t->db);

		if (!*stop)
			(void) poll(
			    &output, 1, down || took_ms > OUTAGE_PAUSE_MS ? OUTAGE_PAUSE_MS : PAUSE_MS + (int) took_ms);
	}
	return RELMQ__EXIT_OK;
}

/* --- the command ----------------------------------------------------------------------------- */

/* Returns an exit status. */
static int choose_queues(relmq__known_queues *k, const relmq__args *a)
{
	relmq__routes *r = &k->routes;
	for (size_t i = 0; i < r->queue_count; i++)
		r->queues[i].chosen = a->operand_count == 0;

	for (char **name = a->operands; *name != NULL; name++) {
		size_t i = 0;
		while (i < r->queue_count && strcmp(r->queues[i].queue, *name) != 0)
			i++;
		if (i == r->queue_count)
			return relmq__program_misuse(
			    "tail: there is no queue %s%s", *name, relmq__known_queues_hint(k, *name));
		r->queues[i].chosen = true;
	}

	if (r->queue_count == 0)
		return relmq__program_misuse("tail: there is no queue: name one in consumer.queues");
	return RELMQ__EXIT_OK;
}

static bool has_source(const tail *t, const char *consumer)
{
	for (size_t i = 0; i < t->count; i++)
		if (strcmp(t->sources[i].consumer, consumer) == 0)
			return true;
	return false;
}

static relmq_code add_sources(tail *t, const relmq__routes *r, int64_t since_ms, relmq__error *err)
{
	bool has_failures = false;
	int64_t now_us = 0;
	relmq_code code = relmq__schema_has(&t->db, "message_failure", "state", &has_failures, err);
	if (code == RELMQ_OK)
		code = read_clock(t, &now_us, err);
	if (code != RELMQ_OK)
		return code;

	if (!has_failures)
		(void) relmq__program_fail("tail: failures are left out, because message_failure cannot be read");

	t->count = 0;
	t->sources = calloc(2 * r->queue_count, sizeof(*t->sources));
	if (t->sources == NULL)
		return relmq__fail_nomem(err);

	int64_t from_us = since_ms < now_us / 1000 ? now_us - since_ms * 1000 : 1;
	for (const relmq__route_queue *q = r->queues; q < r->queues + r->queue_count; q++) {
		if (!q->chosen || has_source(t, q->consumer))
			continue;
		relmq__table_fit(&t->columns[1], q->queue);
		t->sources[t->count++] = (relmq__finished_source){ q->queue, q->consumer, false, .floor_us = from_us };
		if (has_failures)
			t->sources[t->count++] =
			    (relmq__finished_source){ q->queue, q->consumer, true, .floor_us = from_us };
	}
	return RELMQ_OK;
}

int relmq__admin_tail(const relmq__settings *s, const relmq__args *a)
{
	enum { SINCE_MS = 60000 };
	tail t = { s, .json = relmq__args_has(a, "--json"),
		.columns = { { "", 6, .whole = true }, { "", .whole = true }, { "", .open = true } } };
	relmq__known_queues known = { 0 };
	relmq__error err = {};

	relmq_code code = relmq__db_open_any(&t.db, &s->mysql, LOCK_WAIT_S, false, &err);
	if (code == RELMQ_OK)
		code = relmq__schema_check(&t.db, &err);
	if (code == RELMQ_OK)
		code = relmq__known_queues_read(&known, &t.db, s, &err);

	int status = code == RELMQ_OK ? choose_queues(&known, a) : RELMQ__EXIT_FAILED;
	if (status == RELMQ__EXIT_OK)
		code = add_sources(&t, &known.routes, relmq__args_number(a, "--since", SINCE_MS), &err);
	if (code != RELMQ_OK)
		status = relmq__program_fail("tail: %s", err.text);

	if (status == RELMQ__EXIT_OK)
		status = follow(&t, relmq__args_has(a, "--once"));

	for (size_t i = 0; i < t.count; i++)
		relmq__finished_source_free(&t.sources[i]);
	free(t.sources);
	relmq__known_queues_free(&known);
	relmq__db_close(&t.db);
	return status;
}
