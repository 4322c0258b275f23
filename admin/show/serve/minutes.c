/* admin/show/serve/minutes.c - stores running totals, and turns them into rates when it reads them. */
#include "admin/show/serve/minutes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/show/page/view.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "db/purger.h"

#define MINUTE_MS ((int64_t) RELMQ_FAIL_NUMBER("serve.minute_ms", 60000))

#define COLUMNS   "queue, minute, taken_ms, ready, parked, done, retried, latency_ms"

typedef struct stored {
	int64_t minute, taken_ms;
	relmq__minute values; /* `done` and `retried` are running totals */
} stored;

int64_t relmq__minute_of(const relmq__snapshot *s)
{
	return s->clock_us / 1000 / MINUTE_MS;
}

/* --- who has counted ------------------------------------------------------------------------- */

/* A total is a sum of the counts that programs report, each since its own start. So the difference of two totals is a
 * minute's work only if no program has brought older work into the sum, as one does that returns after an outage. */

typedef struct counter_name {
	char text[RELMQ__UUID_SIZE + RELMQ__REPORT_NAME_SIZE];
} counter_name;

static counter_name name_of(const relmq__process_report *p)
{
	counter_name name;
	(void) snprintf(name.text, sizeof(name.text), "%s %s", p->id, p->queue);
	return name;
}

/* A name that is left out for lack of memory only makes a gap. */
static void remember(relmq__minute_writer *w, const relmq__snapshot *s)
{
	relmq__minute_writer_free(w);
	*w = (relmq__minute_writer){ relmq__minute_of(s), s->clock_us / 1000, json_object(), json_object() };

	for (const relmq__seen_relay *r = s->relays.items; r < s->relays.items + s->relays.count; r++)
		(void) json_object_set_new_nocheck(w->relays, r->owner.text, json_true());

	for (size_t i = 0; i < s->consumers.process_count; i++)
		if (s->consumers.processes[i].live)
			(void) json_object_set_new_nocheck(
			    w->consumers, name_of(&s->consumers.processes[i]).text, json_true());
}

void relmq__minute_writer_free(relmq__minute_writer *w)
{
	json_decref(w->relays);
	json_decref(w->consumers);
}

/* The outbox's total has only the live relays, so one that leaves spoils it too. */
static bool relays_have_changed(const relmq__minute_writer *w, const relmq__snapshot *s)
{
	for (const relmq__seen_relay *r = s->relays.items; r < s->relays.items + s->relays.count; r++)
		if (json_object_get(w->relays, r->owner.text) == NULL)
			return true;
	return s->relays.count != json_object_size(w->relays);
}

/* A queue's total keeps the counts of ended consumers, and one that has just started has no older work. */
static bool a_consumer_has_returned(const relmq__minute_writer *w, const relmq__snapshot *s, const char *queue)
{
	for (size_t i = 0; i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		if (p->live && strcmp(p->queue, queue) == 0 && p->report.started_at_ms < w->taken_ms &&
		    json_object_get(w->consumers, name_of(p).text) == NULL)
			return true;
	}
	return false;
}

/* Takes the totals out of the minute's rows that must give no rate. Another instance may have written those rows, and
 * may have looked too late in the minute before to see the change. */
static relmq_code erase_spoilt_totals(
    const relmq__minute_writer *w, relmq__db *db, const relmq__snapshot *s, relmq__error *err)
{
	relmq__buf sql = { 0 };
	const char *comma = "";
	relmq__buf_addf(&sql, "UPDATE relmq_minute SET done = NULL, retried = NULL WHERE minute = %lld AND queue IN (",
	    (long long) relmq__minute_of(s));

	if (relays_have_changed(w, s)) {
		relmq__sql_bytes(&sql, RELMQ__MINUTES_OUTBOX, 0);
		comma = ", ";
	}
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		if (!a_consumer_has_returned(w, s, q->name))
			continue;
		relmq__buf_adds(&sql, comma);
		relmq__sql_bytes(&sql, q->name, strlen(q->name));
		comma = ", ";
	}
	relmq__buf_adds(&sql, ")");

	relmq_code code = comma[0] != '\0' ? relmq__db_run(db, &sql, NULL, err) : RELMQ_OK;
	relmq__buf_free(&sql);
	return code;
}

/* --- writing --------------------------------------------------------------------------------- */

static void add_row(relmq__buf *sql, const relmq__snapshot *s, const char *queue, relmq__minute m, bool has_totals)
{
	if (!has_totals)
		m.done = m.retried = -1;

	const int64_t values[] = { relmq__minute_of(s), s->clock_us / 1000, m.ready, m.parked, m.done, m.retried,
		m.latency_ms };

	relmq__buf_adds(sql, "(");
	relmq__sql_bytes(sql, queue, strlen(queue));
	for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++)
		if (values[i] < 0)
			relmq__buf_adds(sql, ", NULL");
		else
			relmq__buf_addf(sql, ", %lld", (long long) values[i]);
	relmq__buf_adds(sql, ")");
}

relmq_code relmq__minutes_write(relmq__minute_writer *w, relmq__db *db, const relmq__snapshot *s, relmq__error *err)
{
	/* Without a look of its own at the minute before, this instance cannot tell who is in that minute's totals. */
	const int64_t before = relmq__minute_of(s) - 1;
	const bool follows = w->minute == before;
	int64_t foreign_rows = 0;
	relmq_code code = RELMQ_OK;
	if (!follows)
		code = relmq__db_number(db, 0, &foreign_rows, err,
		    "SELECT COUNT(*) FROM relmq_minute WHERE minute = %lld", (long long) before);
	if (code != RELMQ_OK)
		return code;

	relmq__buf sql = { 0 };
	relmq__buf_adds(&sql, "INSERT INTO relmq_minute (" COLUMNS ") VALUES ");
	add_row(&sql, s, RELMQ__MINUTES_OUTBOX, relmq__figures_of_outbox(s),
	    follows ? !relays_have_changed(w, s) : foreign_rows == 0);
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		relmq__buf_adds(&sql, ", ");
		add_row(&sql, s, q->name, relmq__figures_of_queue(s, q),
		    follows ? !a_consumer_has_returned(w, s, q->name) : foreign_rows == 0);
	}
	relmq__buf_adds(&sql, " ON DUPLICATE KEY UPDATE minute = minute");

	code = relmq__db_run(db, &sql, NULL, err);
	relmq__buf_free(&sql);
	if (code == RELMQ_OK && follows)
		code = erase_spoilt_totals(w, db, s, err);
	if (code != RELMQ_OK)
		return code;

	remember(w, s);
	return relmq__db_in_pages(db, RELMQ__PAGES_SOME, err,
	    "DELETE FROM relmq_minute WHERE minute < %lld ORDER BY minute, queue",
	    (long long) (relmq__minute_of(s) - s->settings->serve.retention_ms / MINUTE_MS));
}

/* --- reading --------------------------------------------------------------------------------- */

static int64_t number(const char *cell)
{
	return cell != NULL ? strtoll(cell, NULL, 10) : -1;
}

/* The rate between two running totals; -1: not known. A total that has fallen, as after a restore, gives no
 * rate. A span of less than a minute, as after a start, is not scaled up: that would show more than was done. */
static int64_t per_minute(int64_t before, int64_t now, int64_t span_ms)
{
	if (before < 0 || now < before || span_ms <= 0)
		return -1;
	span_ms = relmq__max(span_ms, MINUTE_MS);
	return ((now - before) * MINUTE_MS + span_ms / 2) / span_ms;
}

static relmq__minute with_rates(const stored *before, const stored *now)
{
	int64_t span_ms = before->minute == now->minute - 1 ? now->taken_ms - before->taken_ms : 0;
	relmq__minute m = now->values;
	m.done = per_minute(before->values.done, m.done, span_ms);
	m.retried = per_minute(before->values.retried, m.retried, span_ms);
	return m;
}

static void begin_series(relmq__time_series *series, const char *queue, const relmq__range *range)
{
	(void) snprintf(series->queue, sizeof(series->queue), "%s", queue);
	series->step = range->step;
	series->first = RELMQ__CHART_MINUTES - range->minutes / range->step;
	for (int m = 0; m < RELMQ__CHART_MINUTES; m++)
		series->minutes[m] = (relmq__minute){ -1, -1, -1, -1, -1 };
}

static relmq__time_series *series_named(relmq__time_series *all, size_t count, const char *queue)
{
	for (size_t i = 0; i < count; i++)
		if (strcmp(all[i].queue, queue) == 0)
			return &all[i];
	return NULL;
}

/* The points begin at multiples of the step, so a chart keeps its shape as time goes by. */
static void add_minute(relmq__time_series *series, int64_t ago_points, relmq__minute m)
{
	int64_t point = RELMQ__CHART_MINUTES - 1 - ago_points;
	if (point < series->first || point >= RELMQ__CHART_MINUTES)
		return;
	relmq__minute *p = &series->minutes[point];
	*p = (relmq__minute){ relmq__max(p->ready, m.ready), relmq__max(p->parked, m.parked),
		relmq__max(p->done, m.done), relmq__max(p->retried, m.retried),
		relmq__max(p->latency_ms, m.latency_ms) };
}

static void fill(relmq__time_series *all, size_t count, int64_t last, MYSQL_RES *rows)
{
	relmq__time_series *series = NULL;
	stored before = { 0 };
	for (size_t i = 0; i < count; i++)
		all[i].last_minute = last;

	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;) {
		if (series == NULL || strcmp(series->queue, row[0]) != 0) {
			series = series_named(all, count, row[0]);
			before = (stored){ 0 };
		}
		stored now = { number(row[1]), number(row[2]),
			{ number(row[3]), number(row[4]), number(row[5]), number(row[6]), number(row[7]) } };
		if (series != NULL && now.minute <= last)
			add_minute(series, last / series->step - now.minute / series->step, with_rates(&before, &now));
		before = now;
	}
}

/* With `only`, reads the rows of that one queue. */
static relmq_code read_rows(relmq__db *db, const relmq__snapshot *s, const relmq__range *range, const char *only,
    MYSQL_RES **rows, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__buf_addf(&sql, "SELECT " COLUMNS " FROM relmq_minute WHERE minute >= %lld",
	    (long long) relmq__minute_of(s) - range->minutes);
	if (only != NULL) {
		relmq__buf_adds(&sql, " AND queue = ");
		relmq__sql_bytes(&sql, only, strlen(only));
	}
	relmq__buf_adds(&sql, " ORDER BY queue, minute");

	relmq_code code = relmq__db_ask(db, &sql, rows, err);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__minutes_read(
    relmq__db *db, const relmq__snapshot *s, relmq__time_series **series, size_t *count, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = read_rows(db, s, relmq__range_of_view, NULL, &rows, err);
	if (code != RELMQ_OK)
		return code;

	*series = calloc(s->queue_count + 1, sizeof(**series));
	if (*series != NULL) {
		*count = s->queue_count + 1;
		for (size_t i = 0; i < *count; i++)
			begin_series(
			    &(*series)[i], i > 0 ? s->queues[i - 1].name : RELMQ__MINUTES_OUTBOX, relmq__range_of_view);
		fill(*series, *count, relmq__minute_of(s), rows);
	}

	mysql_free_result(rows);
	return *series != NULL ? RELMQ_OK : relmq__fail_nomem(err);
}

relmq_code relmq__minutes_read_range(relmq__db *db, const relmq__snapshot *s, const char *queue,
    const relmq__range *range, relmq__time_series *series, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = read_rows(db, s, range, queue, &rows, err);
	begin_series(series, queue, range);
	if (code == RELMQ_OK)
		fill(series, 1, relmq__minute_of(s), rows);
	mysql_free_result(rows);
	return code;
}
