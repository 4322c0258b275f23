/* admin/show/serve/inspector.c - builds a view from a snapshot, and hands it to the waiting threads with a count of its
 * holders. */
#include "admin/show/serve/inspector.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "admin/health/inspect/latest.h"
#include "admin/health/inspect/reasons.h"
#include "admin/health/inspect/snapshot.h"
#include "admin/show/serve/minutes.h"
#include "base/clock.h"
#include "base/contact.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/thread.h"
#include "db/session.h"
#include "db/times.h"
#include "program/reload.h"

/* --- one inspection -------------------------------------------------------------------------- */

enum { LOCK_WAIT_S = 1, START_MS = 4000, START_STEP_MS = 200, SLOW_START_MS = 60000 };
enum { PAGE_MS = 600000, SLOW_MS = 1500 };

/* Takes the start of each problem from its ticket if the snapshot cannot tell it, as for broker-down. */
static relmq_code read_since(relmq__db *db, relmq__inspection *in, relmq__error *err)
{
	static const char sql[] =
	    "SELECT name, subject, " RELMQ__EPOCH_US("since") " FROM relmq_problem WHERE closed_at IS NULL";
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err, "%s", sql);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;)
		for (size_t i = 0; row[2] != NULL && i < in->findings.count; i++) {
			relmq__finding *f = &in->findings.items[i];
			if (f->since_us == 0 && strcmp(f->name, row[0]) == 0 && strcmp(f->subject, row[1]) == 0)
				f->since_us = strtoll(row[2], NULL, 10);
		}

	mysql_free_result(rows);
	return RELMQ_OK;
}

static void write_summary(relmq__inspection *in, relmq__db *db)
{
	if (in->settings.service_count == 0 && in->settings.serve.secret[0] == '\0')
		return;
	relmq__summary_write(&in->summary, db, in->snapshot, &in->findings);
	if (!in->summary.failed)
		relmq__answer_read(&in->own, RELMQ__ASK_STATUS, 200, in->summary.data, in->summary.len);
	in->view.summary = in->own.json;
}

/* Reads what only the page shows: reasons, charts and successes. If a table is missing, the page lacks that part; the
 * code that writes the table logs the warning. */
static void read_for_page(relmq__inspection *in, relmq__db *db)
{
	relmq__error err = {};
	in->view.reasons = in->reasons = relmq__reasons_new(db, in->snapshot);

	if (db->mysql != NULL) {
		relmq_code code = relmq__minutes_read(db, in->snapshot, &in->series, &in->view.series_count, &err);
		if (code != RELMQ_OK)
			LOG_DEBUG("serve", "no charts: %s", err.text);
	}
	in->view.series = in->series;

	if (db->mysql != NULL)
		in->view.latest = in->latest = relmq__latest_new(db, in->snapshot);
}

static void complete_view(relmq__inspection *in)
{
	relmq__db db;
	relmq__error err = {};
	if (!in->snapshot->tables.known) {
		write_summary(in, NULL);
		return;
	}
	if (relmq__db_open_any(&db, &in->view.settings->mysql, LOCK_WAIT_S, false, &err) != RELMQ_OK) {
		write_summary(in, NULL);
		return;
	}

	if (read_since(&db, in, &err) != RELMQ_OK)
		LOG_DEBUG("serve", "no tickets: %s", err.text);
	if (db.mysql != NULL && in->has_page)
		read_for_page(in, &db);
	write_summary(in, db.mysql != NULL ? &db : NULL);

	relmq__db_close(&db);
}

/* Adds what one inspection cannot see, and applies the rules. An inspection without the tables leaves the time of
 * unread facts as it is. */
static bool find_problems(relmq__inspector *inspector, relmq__snapshot *s, relmq__findings *findings)
{
	(void) pthread_mutex_lock(&inspector->lock);
	memcpy(s->services, inspector->services, sizeof(s->services));
	(void) pthread_mutex_unlock(&inspector->lock);

	int64_t since_ms = inspector->unread_since_ms != 0 ? inspector->unread_since_ms : s->began_ms;
	if (s->unread_since_us == 0)
		s->unread_since_us = s->clock_us - (s->began_ms - since_ms) * 1000;
	if (!relmq__findings_make(s, findings))
		return false;

	if (s->tables.known)
		inspector->unread_since_ms = findings->has_unread ? since_ms : 0;
	return true;
}

/* Blocks for the time-outs of the servers at most. The caller is the first holder. NULL: out of memory. */
static relmq__inspection *new_inspection(relmq__inspector *inspector)
{
	int64_t began_us = relmq__now_us();
	relmq__inspection *in = calloc(1, sizeof(*in));
	if (in == NULL)
		return NULL;

	atomic_init(&in->holders, 1);
	in->settings = *inspector->settings;
	relmq__reload_thresholds(&in->settings.alerts);

	/* Only this thread replaces `newest`, so reading it needs no lock. */
	const relmq__snapshot *before = inspector->newest != NULL ? inspector->newest->snapshot : NULL;
	in->snapshot = relmq__snapshot_take(&in->settings, RELMQ__COUNT_FOR_SERVE, before);
	if (in->snapshot == NULL || !find_problems(inspector, in->snapshot, &in->findings)) {
		relmq__inspection_release(in);
		return NULL;
	}

	in->view = (relmq__view){ .settings = &in->settings, .snapshot = in->snapshot, .findings = &in->findings };
	/* After a slow inspection, the first page could not wait for another one. */
	in->has_page = relmq__now_ms() < atomic_load(&inspector->page_until_ms) ||
	    relmq__now_us() - began_us >= RELMQ_FAIL_PATIENT(SLOW_MS) * 1000;

	complete_view(in);
	in->view.took_us = relmq__now_us() - began_us;
	return in;
}

void relmq__inspection_release(relmq__inspection *inspection)
{
	if (inspection == NULL || atomic_fetch_sub(&inspection->holders, 1) > 1)
		return;

	json_decref(inspection->own.json);
	relmq__buf_free(&inspection->summary);
	free(inspection->reasons);
	free(inspection->latest);
	free(inspection->series);
	relmq__findings_free(&inspection->findings);
	relmq__snapshot_free(inspection->snapshot);
	free(inspection);
}

/* --- the thread ------------------------------------------------------------------------------ */

static void note_contact(relmq__contact with, const relmq__known *part)
{
	if (part->known)
		relmq__contact_made(with);
	else
		relmq__contact_lost(with, part->why);
}

static bool lacks_a_part(const relmq__findings *all)
{
	static const char *const names[] = { "no-relay", "relay-no-broker", "no-consumer", "partition-no-consumer" };
	for (size_t i = 0; i < all->count; i++)
		for (size_t n = 0; n < sizeof(names) / sizeof(names[0]); n++)
			if (relmq__finding_is_problem(&all->items[i]) && strcmp(all->items[i].name, names[n]) == 0)
				return true;
	return false;
}

/* In `relmq run`, the first inspection waits for the relay and the consumer, which start at the same moment. */
static relmq__inspection *inspect(relmq__inspector *in)
{
	int64_t started_by_ms = in->rounds == 0 && !in->tells_contact ? relmq__now_ms() + START_MS : 0;
	relmq__inspection *fresh = NULL;

	for (;;) {
		relmq__loop_turn();
		relmq__inspection_release(fresh);
		fresh = new_inspection(in);

		if (fresh == NULL || relmq__now_ms() >= started_by_ms || !lacks_a_part(&fresh->findings))
			break;
		if (!relmq__inspector_idle(in, relmq__now_ms() + START_STEP_MS))
			break;
	}

	if (fresh != NULL && in->tells_contact) {
		note_contact(RELMQ__WITH_DATABASE, &fresh->snapshot->tables);
		note_contact(RELMQ__WITH_BROKER, &fresh->snapshot->broker);
	}
	return fresh;
}

/* An inspection frees many small blocks in several threads. glibc keeps their pages until it is asked for them. */
static void return_free_memory(void)
{
#ifdef __GLIBC__
	(void) malloc_trim(0);
#endif
}

static void *inspect_on_demand(void *arg)
{
	relmq__inspector *in = arg;
	int64_t started_by_ms = in->tells_contact ? 0 : relmq__now_ms() + SLOW_START_MS;

	relmq__loop_begin("inspector");
	(void) pthread_mutex_lock(&in->lock);
	while (!in->stopping) {
		if (!in->wanted) {
			relmq__loop_unwatched(true);
			(void) pthread_cond_wait(&in->changed, &in->lock);
			relmq__loop_unwatched(false);
			continue;
		}

		(void) pthread_mutex_unlock(&in->lock);
		relmq__inspection *fresh = inspect(in);
		return_free_memory();
		(void) pthread_mutex_lock(&in->lock);

		relmq__inspection_release(in->newest);
		in->newest = fresh;
		in->ended_ms = relmq__now_ms();
		if (fresh != NULL && in->ended_ms < started_by_ms &&
		    relmq__figures_standstill(&fresh->view) == RELMQ__YES)
			/* A standstill just after the start is not cached: it may end at any moment. */
			in->ended_ms -= in->settings->serve.cache_ms;

		in->rounds++;
		in->wanted = false;
		(void) pthread_cond_broadcast(&in->changed);
	}

	(void) pthread_mutex_unlock(&in->lock);
	relmq__loop_end();
	mysql_thread_end();
	return NULL;
}

int relmq__inspector_start(relmq__inspector *in, const relmq__settings *s, bool tells_contact)
{
	*in = (relmq__inspector){ .settings = s, .tells_contact = tells_contact };
	relmq__cond_init(&in->changed);
	(void) pthread_mutex_init(&in->lock, NULL);
	return relmq__thread_start(&in->thread, "inspector", inspect_on_demand, in);
}

/* Waits for the inspector's condition variable. False: `until_ms` has come, or the inspector is stopping. */
static bool await_change(relmq__inspector *in, int64_t until_ms)
{
	const struct timespec until = { until_ms / 1000, until_ms % 1000 * 1'000'000 };
	bool changed = false;

	relmq__loop_wait(until_ms - relmq__now_ms());
	if (!in->stopping)
		changed = pthread_cond_timedwait(&in->changed, &in->lock, &until) == 0;
	relmq__loop_resume();
	return changed;
}

static bool await_next(relmq__inspector *in, int64_t until_ms)
{
	uint64_t before = in->rounds;
	if (!in->wanted)
		(void) pthread_cond_broadcast(&in->changed);
	in->wanted = true;

	while (in->rounds == before)
		if (!await_change(in, until_ms))
			break;
	return in->rounds != before;
}

static relmq__inspection *get(relmq__inspector *in, bool for_page, int64_t max_age_ms, int64_t wait_ms)
{
	(void) pthread_mutex_lock(&in->lock);
	int64_t now = relmq__now_ms();
	bool fresh = in->newest != NULL && now - in->ended_ms < max_age_ms;

	if (!fresh)
		fresh = await_next(in, now + wait_ms);
	while (fresh && for_page && in->newest != NULL && !in->newest->has_page)
		fresh = await_next(in, now + wait_ms);

	relmq__inspection *result = fresh ? in->newest : NULL;
	if (result != NULL)
		atomic_fetch_add(&result->holders, 1);
	(void) pthread_mutex_unlock(&in->lock);
	return result;
}

relmq__inspection *relmq__inspector_get(relmq__inspector *in, int64_t max_age_ms, int64_t wait_ms)
{
	return get(in, false, max_age_ms, wait_ms);
}

relmq__inspection *relmq__inspector_get_page(relmq__inspector *in, int64_t max_age_ms, int64_t wait_ms)
{
	atomic_store(&in->page_until_ms, relmq__now_ms() + PAGE_MS);
	return get(in, true, max_age_ms, wait_ms);
}

bool relmq__inspector_idle(relmq__inspector *in, int64_t until_ms)
{
	(void) pthread_mutex_lock(&in->lock);
	while (await_change(in, until_ms))
		continue;
	bool running = !in->stopping;
	(void) pthread_mutex_unlock(&in->lock);
	return running;
}

void relmq__inspector_note_service(relmq__inspector *in, const relmq__service_answer *a)
{
	(void) pthread_mutex_lock(&in->lock);
	in->services[a->service - in->settings->services] = relmq__service_seen(a);
	(void) pthread_mutex_unlock(&in->lock);
}

void relmq__inspector_stop(relmq__inspector *in)
{
	(void) pthread_mutex_lock(&in->lock);
	in->stopping = true;
	(void) pthread_cond_broadcast(&in->changed);
	(void) pthread_mutex_unlock(&in->lock);
}

void relmq__inspector_end(relmq__inspector *in)
{
	(void) pthread_join(in->thread, NULL);
	relmq__inspection_release(in->newest);
	(void) pthread_cond_destroy(&in->changed);
	(void) pthread_mutex_destroy(&in->lock);
}
