/* consumer/report/store.c - stores the reports of all queues, through the reporter's session or a lent one. */
#include <string.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/report/reporter.h"
#include "consumer/report/state.h"
#include "db/lock.h"
#include "db/times.h"
#include "records/reports/password_check.h"
#include "records/reports/report_read.h"

enum {
	LIFETIME_INTERVALS = 4, /* report intervals until a report expires */
	LIFETIME_MIN_MS = 2000,
	RECONNECT_MS = 1000,
	STOP_RETRY_MS = 50,
	LOCK_WAIT_S = 1,
};

static relmq_code open_session(relmq__reporter *r, relmq__error *err)
{
	relmq__db_close_if_dropped(&r->db);
	if (r->db.mysql != NULL)
		return RELMQ_OK;
	relmq__last_effect_session_ended(relmq__tally_last_effect(r->tally));
	r->is_new_session = true;
	return relmq__db_open(&r->db, &r->servers.mysql, LOCK_WAIT_S, err);
}

static void get_dated(void *arg, size_t index, relmq__report *out)
{
	const relmq__reporter *r = arg;
	int64_t *const times[] = { &out->unacked.at_ms, &out->overtaken.at_ms, &out->failure.at_ms,
		&out->uncertain.at_ms, &out->database_fault.at_ms, &out->ended.at_ms, &out->id_from_unused.at_ms,
		&out->once_per_unused.at_ms };

	memcpy(out, &r->queues[index].report, sizeof(*out));
	out->started_at_ms += r->ahead_ms;

	for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++)
		*times[i] += *times[i] != 0 ? r->ahead_ms : 0;
	for (size_t i = 0; i < RELMQ__REPORT_REPEATS && out->repeats[i].at_ms != 0; i++)
		out->repeats[i].at_ms += r->ahead_ms;
	for (size_t i = 0; i < RELMQ__REPORT_SUCCESSES && out->successes[i].at_ms != 0; i++)
		out->successes[i].at_ms += r->ahead_ms;
}

/* The difference of the clocks stays while the reading agrees with it, so that an idle queue's report stays too. */
static relmq_code read_clock(relmq__reporter *r, relmq__db *db, relmq__error *err)
{
	int64_t clock_ms = 0, asked_ms = relmq__now_ms();
	relmq_code code = relmq__db_number(db, 0, &clock_ms, err, "SELECT " RELMQ__EPOCH_MS("NOW(6)"));
	int64_t least_ms = clock_ms - relmq__now_ms();
	if (code == RELMQ_OK && (r->ahead_ms < least_ms - 1 || r->ahead_ms > clock_ms - asked_ms + 1))
		r->ahead_ms = least_ms;
	return code;
}

static relmq_code write_rows(relmq__reporter *r, relmq__db *db, int64_t lifetime_ms, relmq__error *err)
{
	const relmq__report_rows rows = { r->id, r->rows, r->queue_count, get_dated, r };
	for (size_t i = 0; i < r->queue_count; i++)
		r->rows[i].is_due = !r->only_shared || atomic_load(&r->queues[i].highest) > 0 ||
		    r->queues[i].report.partitions.wanted > 1;

	relmq_code code = read_clock(r, db, err);
	if (code == RELMQ_OK)
		code = relmq__reports_write(db, &rows, lifetime_ms, err);
	r->has_rows = r->has_rows || code == RELMQ_OK;
	return code;
}

static void log_once(relmq__reporter *r, const relmq__error *err)
{
	(void) pthread_mutex_lock(&r->log_lock);
	if (!r->logged && !r->abandoned)
		LOG_INFO("reporter", "the reports for `relmq status` are not written: %s", err->text);
	(void) pthread_mutex_unlock(&r->log_lock);
	r->logged = true;
}

static int64_t lifetime_of(const relmq__reporter *r)
{
	int64_t ms = LIFETIME_INTERVALS * r->interval_ms;
	return relmq__max(ms, LIFETIME_MIN_MS);
}

static relmq_code take_running_lock(relmq__db *db, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__buf_adds(&sql, "DO CASE");
	for (int i = 0; i < RELMQ__RUNNING_LOCKS; i++)
		relmq__buf_addf(&sql, " WHEN GET_LOCK(" RELMQ__RUNNING_LOCK ", 0) THEN 0", i);
	relmq__buf_adds(&sql, " END");

	relmq_code code = relmq__db_run(db, &sql, NULL, err);
	relmq__buf_free(&sql);
	return code;
}

/* Shows this process to `relmq run --until-idle`, and learns whether such a run waits. A server that refuses named
 * locks has no such run. */
static relmq_code follow_idle_lock(relmq__reporter *r, relmq__error *err)
{
	int64_t holder = 0;
	relmq_code code = RELMQ_OK;

	if (r->is_new_session && relmq__db_locks_show_liveness(&r->db))
		code = take_running_lock(&r->db, err);
	r->is_new_session = false;

	if (code == RELMQ_OK)
		code = relmq__db_number(&r->db, 0, &holder, err, "SELECT IS_USED_LOCK(" RELMQ__IDLE_LOCK ")");
	atomic_store(&r->is_awaited, holder != 0);
	return code == RELMQ_EDB && !relmq__db_is_outage(r->db.class) ? RELMQ_OK : code;
}

/* Writes the heartbeat, and each queue's clock of progress. */
static relmq_code write_progress(relmq__reporter *r, relmq__db *db, bool stops, relmq__error *err)
{
	relmq_code code = relmq__last_effect_beat(
	    relmq__tally_last_effect(r->tally), &r->heartbeat, db, stops ? 0 : r->interval_ms, r->retention_ms, err);

	(void) pthread_mutex_lock(&r->log_lock);
	if (r->heartbeat.went_back && !r->abandoned)
		LOG_WARN("reporter", RELMQ__WENT_BACK);
	(void) pthread_mutex_unlock(&r->log_lock);
	r->heartbeat.went_back = false;

	return code == RELMQ_OK ? relmq__reporter_write_clocks(r, db, lifetime_of(r), err) : code;
}

int64_t relmq__reporter_store(relmq__reporter *r)
{
	relmq__error err;
	int64_t soon_ms = relmq__min(r->interval_ms, RECONNECT_MS);

	if (relmq__reporter_sessions(r).lacking > 0)
		relmq__db_close(&r->db);
	if (r->db.mysql == NULL && atomic_load(&r->workers_down) > 0) {
		atomic_store(&r->is_awaited, false);
		atomic_store(&r->awaits_workers, true);
		atomic_store(&r->wants_session, true);
		return soon_ms;
	}

	relmq_code code = open_session(r, &err);
	atomic_store(&r->wants_session, code != RELMQ_OK);
	if (code == RELMQ_OK)
		relmq__passwords_check(&r->servers, &r->check_passwords_ms);
	if (code == RELMQ_OK && !r->without_broker)
		code = follow_idle_lock(r, &err);
	if (code == RELMQ_OK)
		code = write_rows(r, &r->db, lifetime_of(r), &err);
	if (code == RELMQ_OK)
		code = write_progress(r, &r->db, false, &err);
	if (code == RELMQ_OK)
		code = relmq__report_purge(&r->db, &err);

	if (code == RELMQ_OK) {
		r->logged = false;
		bool asks =
		    r->heartbeat.beats > 0 && relmq__last_effect_is_unverified(relmq__tally_last_effect(r->tally));
		return asks || r->heartbeat.undecided ? soon_ms : r->interval_ms;
	}

	relmq__db_close(&r->db);
	atomic_store(&r->is_awaited, false);
	if (r->db.class == RELMQ__DB_RECONNECT || r->db.class == RELMQ__DB_FAIL_OVER)
		return soon_ms; /* the workers log an outage */
	if (!atomic_load(&r->wants_session))
		log_once(r, &err);
	return r->interval_ms;
}

void relmq__reporter_lend(relmq__reporter *r, relmq__db *db)
{
	relmq__error err;
	if (!atomic_load(&r->wants_session) || db->mysql == NULL || pthread_mutex_trylock(&r->turn) != 0)
		return;

	if (atomic_exchange(&r->wants_session, false)) {
		relmq_code code = write_rows(r, db, lifetime_of(r), &err);
		if (code == RELMQ_OK)
			code = write_progress(r, db, false, &err);
		if (code != RELMQ_OK && db->class == RELMQ__DB_PERMANENT)
			log_once(r, &err);
	}
	(void) pthread_mutex_unlock(&r->turn);
}

/* Retries for a while: a server that allowed no session for the reporter has room once the workers have closed
 * theirs. */
static bool open_last_session(relmq__reporter *r)
{
	relmq__error ignored;
	int64_t end_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(RELMQ__REPORTER_STOP_MS);

	while (open_session(r, &ignored) != RELMQ_OK) {
		if (!relmq__db_too_many_sessions(&ignored) || relmq__now_ms() >= end_ms)
			return false;
		relmq__queue_wait(r->wake, STOP_RETRY_MS);
	}
	return true;
}

static void write_last_rows(relmq__reporter *r)
{
	relmq__error ignored;
	if (!open_last_session(r))
		return;
	if (relmq__db_begin(&r->db, &ignored) != RELMQ_OK)
		return;

	relmq_code code = write_rows(r, &r->db, 0, &ignored);
	code = relmq__db_finish(&r->db, code, &ignored);
	if (code == RELMQ_OK)
		(void) relmq__report_retire(&r->db, r->id, &ignored);
}

/* The last reports share one commit and expire at once. If they cannot be moved to the sums, another consumer does
 * that. */
void relmq__reporter_store_last(relmq__reporter *r)
{
	relmq__error ignored;
	bool has_counts = false;

	relmq__reporter_gather(r);
	for (size_t i = 0; i < r->queue_count; i++) {
		const relmq__report_counts *c = &r->queues[i].report.total;
		has_counts = has_counts || c->done + c->retried + c->parked + c->duplicates > 0;
		/* Start the clock of progress now: in a loop of restarts, no process lives until its second report. */
		r->queues[i].progress.has_work =
		    c->done + c->parked + c->duplicates == 0 && relmq__tally_had_work(r->tally, i);
	}

	if (!r->has_rows && (!has_counts || r->logged))
		return;

	write_last_rows(r);
	if (r->db.mysql != NULL)
		(void) write_progress(r, &r->db, true, &ignored);
}
