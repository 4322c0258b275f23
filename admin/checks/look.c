/* admin/checks/look.c - opens both sides, settles the form of their keys, and waits for their threads. */
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>

#include "admin/checks/parts.h"
#include "admin/checks/zone.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/thread.h"

enum { EXPECTED, FOUND, SIDES };
enum : int64_t { SORT_BYTES = 7 << 20, POLL_MS = 5, RECENT_DAYS = 35 };

typedef struct side {
	const char *name;
	const relmq__check_side *settings;
	const relmq__check_result *run;
	int look;
	relmq__sql_side select;
	relmq__sink sink;
	pthread_t thread;
	atomic_bool ended; /* set after `code` and `error` */
	relmq_code code;
	relmq__error error;
} side;

relmq_code relmq__supervision_tick(relmq__supervision *p, relmq__error *err, const char *fmt, ...)
{
	if (*p->stop)
		return relmq__fail(err, RELMQ_ECLOSED, 0, "a signal stopped the run");

	relmq__db_close_if_dropped(p->db);
	if (p->db->mysql == NULL)
		return relmq__fail(
		    err, RELMQ_EDB, 0, "the connection that held the check's lock was lost; run the check again");

	if (relmq__progress_line_is_due(&p->progress) && p->progress.terminal) {
		char text[128];
		va_list args;
		va_start(args, fmt);
		(void) vsnprintf(text, sizeof(text), fmt, args);
		va_end(args);
		relmq__progress_line_say(&p->progress, "%.20s: %s", p->name, text);
	}
	return RELMQ_OK;
}

static relmq_code name_failed_side(const side *d, relmq__error *err)
{
	return relmq__fail(err, d->code, 0, "%s: %s", d->name, d->error.text);
}

static relmq_code open_side(side *d, const relmq__settings *s, relmq__error *err)
{
	d->code = relmq__sorter_new(&d->sink.sorter, s->reconcile.spill_directory, SORT_BYTES, &d->error);
	if (d->code == RELMQ_OK && d->settings->sql[0] != '\0')
		d->code = relmq__sql_side_open(&d->select, s, d->settings, d->run, &d->error);
	return d->code == RELMQ_OK ? RELMQ_OK : name_failed_side(d, err);
}

/* When one server does not know the check's zone, both sessions get its current offset, so that both show a TIMESTAMP
 * alike. */
static relmq_code use_offset(side sides[SIDES], int64_t at_s, relmq__error *err)
{
	char offset[RELMQ__ZONE_OFFSET_SIZE];
	const relmq__check_settings *check = sides->run->check;
	int64_t offset_s = relmq__zone_offset_s(at_s);
	relmq__zone_offset_text(offset_s, offset);

	if (sides->look == 1 && relmq__zone_offset_s(at_s - RECENT_DAYS * RELMQ__DAY_S) != offset_s)
		LOG_WARN("reconcile",
		    "%s: the server does not know %s and uses %s, also for the days before"
		    " the recent clock change; load its time zone tables",
		    check->name, check->time_zone, offset);

	for (side *d = sides; d < sides + SIDES; d++) {
		if (d->select.sql != NULL)
			d->code = relmq__sql_side_set_zone(&d->select, offset, &d->error);
		if (d->code != RELMQ_OK)
			return name_failed_side(d, err);
	}
	return RELMQ_OK;
}

/* Chooses one form for the keys and one for the values: the type of a column on either side decides how both sides are
 * read. */
static relmq_code agree(side sides[SIDES], relmq__normal_form *values, relmq__error *err)
{
	bool by_offset = sides[EXPECTED].select.lacks_zone || sides[FOUND].select.lacks_zone;
	int64_t at_s = sides->run->started_us / 1'000'000;
	int numbers = sides->run->check->numbers;
	relmq__normal_form keys = { .numbers = (numbers & RELMQ__NUMBER_KEYS) != 0,
		.offset_s = relmq__zone_offset_s(at_s) };
	*values = (relmq__normal_form){ .numbers = (numbers & RELMQ__NUMBER_VALUES) != 0, .offset_s = keys.offset_s };

	for (const side *d = sides; d < sides + SIDES; d++) {
		relmq__sql_side_form(&d->select, 0, by_offset, &keys);
		relmq__sql_side_form(&d->select, 1, by_offset, values);
	}

	sides[EXPECTED].sink.key_form = sides[FOUND].sink.key_form = keys;
	return by_offset ? use_offset(sides, at_s, err) : RELMQ_OK;
}

static void *read_side(void *arg)
{
	side *d = arg;
	d->code = d->select.sql != NULL ? relmq__sql_side_read(&d->select, &d->sink, &d->error)
	                                : relmq__output_read(d->settings, d->run, d->look, &d->sink, &d->error);
	for (bool ready = false; d->code == RELMQ_OK && !ready && !atomic_load(&d->sink.cancelled);)
		d->code = relmq__sorter_finish(d->sink.sorter, &ready, &d->error);
	atomic_store(&d->ended, true);
	return NULL;
}

static relmq_code time_out(side *d, relmq__error *err)
{
	char limit[RELMQ__DURATION_SIZE];
	relmq__duration_text(d->run->check->timeout_ms, limit);
	return relmq__fail(err, RELMQ_ETIMEDOUT, 0,
	    "%s: no end within %s (rows until then: %" PRIu64 "); raise the check's timeout, or read fewer rows",
	    d->name, limit, atomic_load(&d->sink.rows));
}

static relmq_code await(side sides[SIDES], relmq__supervision *supervision, relmq__error *err)
{
	int64_t deadline_ms = relmq__now_ms() + sides->run->check->timeout_ms;
	for (;;) {
		side *busy = NULL;
		relmq_code rc =
		    relmq__supervision_tick(supervision, err, "look %d: %" PRIu64 " rows expected, %" PRIu64 " found",
		        sides->look, atomic_load(&sides[EXPECTED].sink.rows), atomic_load(&sides[FOUND].sink.rows));

		for (side *d = sides; rc == RELMQ_OK && d < sides + SIDES; d++) {
			if (!atomic_load(&d->ended))
				busy = d;
			else if (d->code != RELMQ_OK)
				rc = name_failed_side(d, err);
		}

		if (rc != RELMQ_OK || busy == NULL)
			return rc;
		if (relmq__now_ms() > deadline_ms)
			return time_out(busy, err);
		(void) poll(NULL, 0, POLL_MS);
	}
}

/* Returns how many threads run. Signals stay with the main thread. */
static int start_threads(side sides[SIDES])
{
	int started = 0;
	while (started < SIDES &&
	    relmq__thread_start_masked(&sides[started].thread, "check", read_side, &sides[started]) == 0)
		started++;
	return started;
}

static relmq_code read_both(side sides[SIDES], relmq__supervision *supervision, relmq__error *err)
{
	int started = start_threads(sides);
	relmq_code rc = started == SIDES ? await(sides, supervision, err) : relmq__fail_nomem(err);

	for (int i = 0; rc != RELMQ_OK && i < started; i++) {
		atomic_store(&sides[i].sink.cancelled, true);
		if (!atomic_load(&sides[i].ended))
			relmq__sql_side_cancel(&sides[i].select);
	}

	for (int i = 0; i < started; i++)
		(void) pthread_join(sides[i].thread, NULL);
	return rc;
}

relmq_code relmq__look_read(relmq__look *look, const relmq__settings *s, relmq__check_result *run,
    relmq__supervision *supervision, relmq__error *err)
{
	side sides[SIDES] = {
		{ .name = "expected", .settings = &run->check->expected, .run = run, .look = look->number },
		{ .name = "found", .settings = &run->check->found, .run = run, .look = look->number },
	};

	relmq_code rc = open_side(&sides[EXPECTED], s, err);
	if (rc == RELMQ_OK)
		rc = open_side(&sides[FOUND], s, err);
	if (rc == RELMQ_OK)
		rc = agree(sides, &look->value_form, err);
	if (rc == RELMQ_OK)
		rc = read_both(sides, supervision, err);

	if (rc == RELMQ_OK && sides[FOUND].sink.columns == RELMQ__CHECK_COLUMNS)
		rc = relmq__fail(err, RELMQ_ECONFIG, 0,
		    "found: a third column would not be compared; join all values into the second");

	for (side *d = sides; d < sides + SIDES; d++) {
		relmq__sql_side_close(&d->select);
		relmq__buf_free(&d->sink.key_room);
		if (d->sink.columns == 1)
			look->keys_only = d->name;
	}

	look->expected = sides[EXPECTED].sink.sorter;
	look->found = sides[FOUND].sink.sorter;
	run->expected_rows = atomic_load(&sides[EXPECTED].sink.rows);
	run->found_rows = atomic_load(&sides[FOUND].sink.rows);
	run->has_msg_ids = sides[EXPECTED].sink.columns == RELMQ__CHECK_COLUMNS;
	return rc;
}

void relmq__look_free(relmq__look *look)
{
	relmq__sorter_free(look->expected);
	relmq__sorter_free(look->found);
}
