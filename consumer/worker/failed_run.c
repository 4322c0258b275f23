/* consumer/worker/failed_run.c - what a failed run costs its deliveries: a pause, a smaller batch, or an attempt. */
#include "base/clock.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/inbox/inbox.h"
#include "consumer/worker/parts.h"
#include "spans/context.h"

enum {
	CONFLICTS_FEW = 3,    /* deadlocks in a row before a batch is halved */
	DOUBLINGS_MAX = 7,    /* of a message's pause after conflicts */
	DB_FAILURES_MAX = 10, /* database failures of one message until it is charged an attempt */
	STALL_MS = 1000,      /* the most time of a first database failure that counts as the message's cost */
	ROOM_MS = 1000,       /* between two tries of a retry for which message_deferred has no room */
	BACKOFF_MS = 5        /* the pause after the first database failure; doubles with each */
};

/* Delays a delivery after a database failure, so that others pass. The worker's own pause counts as the delivery's cost
 * too. A failure that is not `likely_again` was probably a stalled server, whose time says nothing about the
 * message. */
static void back_off(relmq__worker_context *w, relmq_delivery *d, int64_t took_ms, bool likely_again)
{
	took_ms = relmq__min(took_ms, likely_again ? RELMQ__LOCK_WAIT_S * 1000 : STALL_MS);
	int64_t wait_ms = relmq__outage_wait_ms(&w->work_outage);
	unsigned doublings = relmq__max(d->worker.db_failures, d->worker.conflicts);
	int64_t least_ms = wait_ms + relmq__jitter_ms(BACKOFF_MS << doublings);
	relmq__worker_queue_back_off(&w->queue, d, relmq__now_ms() + least_ms, took_ms + wait_ms);
	relmq__bodies_store(&w->env->mailboxes->bodies, d);
}

bool relmq__worker_pass_on(relmq__worker_context *w, relmq_delivery *d)
{
	relmq__error err;
	bool was_backing_off = d->worker.db_failures > 0;
	int64_t began_ms = relmq__now_ms();
	bool lacks_room = false;

	relmq_code code = relmq__room_for_retry(w, d, &lacks_room, &err);
	if (lacks_room) {
		d->deferral.awaits_list = true; /* only the rows that run can make room, so none may wait for it */
		d->not_before_ms = began_ms + ROOM_MS;
		relmq__bodies_store(&w->env->mailboxes->bodies, d);
		return false;
	}

	if (code == RELMQ_OK)
		code = relmq__outcomes_pass(&w->outcomes, d, &err);
	if (code == RELMQ_OK) {
		if (was_backing_off)
			relmq__worker_queue_end_backoffs(&w->queue);
		return true;
	}

	int64_t took_ms = relmq__now_ms() - began_ms;
	relmq__worker_recover(w, &err);
	d->worker.db_failures = 1;
	back_off(w, d, took_ms, was_backing_off || relmq__db_met_lock(&err));
	return false;
}

void relmq__worker_charge_attempt(relmq__worker_context *w, relmq_delivery *d, const char *why)
{
	relmq_delivery_reason(d, "%s", why);
	relmq__delivery_move(d, RELMQ__DELIVERY_RETRY);
	(void) relmq__worker_pass_on(w, d);
}

void relmq__worker_isolate(relmq__worker_context *w, relmq_delivery **ds, size_t n, const char *why)
{
	for (size_t i = 0; i < n; i++)
		ds[i]->worker.isolated = true;
	if (n == 1)
		relmq__worker_charge_attempt(w, ds[0], why);
}

/* A message does not cause an overloaded server (BACK_OFF). It may cause a statement that takes too long. */
static bool may_be_caused_by_message(const relmq__worker_context *w, const relmq__error *err)
{
	return w->db.class != RELMQ__DB_BACK_OFF || relmq__db_took_too_long(err);
}

/* Logs a wait for a lock, and resets the message's recorded starts. A lock may outlast the broker's consumer timeout
 * many times, and those redeliveries must not count as crashes. */
static void note_lock(relmq__worker_context *w, relmq_delivery *d, const relmq__error *err)
{
	relmq__error ignored;                                         /* the next redelivery resets the starts again */
	if (w->transaction.waits_briefly && d->worker.conflicts == 1) /* the next run tells whether the lock lasts */
		return;
	if (!relmq__delivery_first_wait(d, RELMQ__WAIT_FOR_LOCK))
		return;

	if (d->worker.db_failures == 0)
		d->worker.db_failures = 1;
	LOG_ABOUT(d->msg, d->queue,
	    LOG_WARN("worker",
	        "queue %s: message %s waits for a lock and is charged no attempt; if that lasts, look for an"
	        " open transaction: %s",
	        d->queue, relmq_delivery_id(d), err->text));
	if (d->inbox.starts > 0)
		(void) relmq__inbox_reset_starts(&w->db, &w->transaction.sql, d, &ignored);
}

/* A message that loses its session or a deadlock again and again while others succeed is charged an attempt. A message
 * that waits for a lock never is. */
void relmq__worker_db_failed(relmq__worker_context *w, relmq_delivery *d, int64_t took_ms, const relmq__error *err)
{
	bool conflict = w->db.class == RELMQ__DB_RETRY_TX;
	/* The server drops a session that is idle so long. Another run of the C handler would take as long, so it is
	 * charged. A `sql` handler that takes so long is never idle. */
	bool silent = w->transaction.queue->handler->ops->runs_user_code && w->db.class == RELMQ__DB_RECONNECT &&
	    took_ms >= relmq__db_idle_ms(w->db.settings);

	if (conflict && d->worker.conflicts < DOUBLINGS_MAX)
		d->worker.conflicts++;
	if (relmq__db_met_lock(err))
		note_lock(w, d, err);
	else if (d->worker.passed != w->passed && may_be_caused_by_message(w, err))
		d->worker.db_failures++;
	else if (relmq__db_too_many_sessions(err) && d->worker.db_failures == 0)
		d->worker.db_failures = 1; /* so that its backoff ends when the worker gets the session */
	d->worker.passed = w->passed;

	if (!conflict)
		relmq__worker_recover(w, err);

	if (d->worker.db_failures < DB_FAILURES_MAX && !silent) {
		back_off(w, d, took_ms, conflict || d->worker.db_failures > 1);
		return;
	}

	relmq_delivery_reason(
	    d, "%s%s", silent ? "its handler left its transaction alone for too long: " : "", err->text);
	relmq__delivery_move(d, RELMQ__DELIVERY_RETRY); /* passed on later: that needs a session */
}

void relmq__worker_single_failed(relmq__worker_context *w, relmq_delivery *d, relmq_code code, const relmq__error *err)
{
	if (code == RELMQ_EDB)
		relmq__worker_db_failed(w, d, relmq__now_ms() - w->run.single_began_ms, err);
	else
		relmq__worker_charge_attempt(w, d, err->text);
}

/* A deadlock is mostly chance, so the same batch runs again a few times before it is halved. Locked claims are looked
 * for directly, because halving would wait for the same lock again and again. */
void relmq__worker_batch_db_failed(relmq__worker_context *w, relmq_delivery **ds, size_t n, const relmq__error *err)
{
	bool deadlock = w->db.class == RELMQ__DB_RETRY_TX && !relmq__db_met_lock(err);
	bool claim_is_locked = false;
	if (relmq__db_met_lock(err))
		claim_is_locked = relmq__external_find_locked(&w->external, ds, n, true);
	if (claim_is_locked)
		return;
	relmq__worker_recover(w, err);
	if (!deadlock || w->conflicts > CONFLICTS_FEW)
		relmq__worker_queue_halve(ds, n);
}
