/* consumer/worker/run.c - takes the picked deliveries through admission, held keys and their handler. */
#include <string.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/admission/admission.h"
#include "consumer/inbox/inbox.h"
#include "consumer/inbox/payload_hash.h"
#include "consumer/worker/agreement.h"
#include "consumer/worker/parts.h"
#include "spans/context.h"

enum {
	CONFLICTS_FEW = 3,    /* deadlocks in a row before a batch is halved */
	FAILURES_MANY = 3,    /* single messages that fail in a row; then a failed batch runs one by one */
	DOUBLINGS_MAX = 7,    /* of a message's pause after conflicts */
	DB_FAILURES_MAX = 10, /* database failures of one message until it is charged an attempt */
	STALL_MS = 1000,      /* the most time of a first database failure that counts as the message's cost */
	BACKOFF_MS = 5        /* the pause after the first database failure; doubles with each */
};

/* Delays a delivery after a database failure, so that others pass. The worker's own pause counts as the delivery's cost
 * too. A failure that is not `likely_again` was probably a stalled server, whose time says nothing about the
 * message. */
static void back_off(relmq__worker_context *w, relmq_delivery *d, int64_t took_ms, bool likely_again)
{
	took_ms = relmq__earlier(took_ms, likely_again ? RELMQ__LOCK_WAIT_S * 1000 : STALL_MS);
	int64_t wait_ms = relmq__outage_wait_ms(&w->work_outage);
	unsigned doublings = d->worker.db_failures > d->worker.conflicts ? d->worker.db_failures : d->worker.conflicts;
	int64_t least_ms = wait_ms + relmq__jitter_ms(BACKOFF_MS << doublings);
	relmq__worker_queue_back_off(&w->queue, d, relmq__now_ms() + least_ms, took_ms + wait_ms);
	relmq__bodies_store(&w->env->mailboxes->bodies, d);
}

/* False: the outcome cannot be recorded now. The delivery keeps its state, and other deliveries go on. */
static bool pass_on(relmq__worker_context *w, relmq_delivery *d)
{
	relmq_error err;
	bool was_backing_off = d->worker.db_failures > 0;
	int64_t began_ms = relmq__now_ms();
	if (relmq__outcomes_pass(&w->outcomes, d, &err) == RELMQ_OK) {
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

/* A message without an id must not run, because a copy could not be recognised. identity.c has set the reason. */
static void reject_without_id(relmq__worker_context *w, relmq_delivery *d)
{
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	(void) pass_on(w, d);
}

static void refuse(relmq__worker_context *w, relmq_delivery *d, const char *why)
{
	relmq_delivery_reason(d, "%s", why);
	relmq__delivery_move(d, RELMQ__DELIVERY_RETRY);
	(void) pass_on(w, d);
}

/* --- running ----------------------------------------------------------------------------- */

/* After a failure that one of these deliveries caused: from now on each runs by itself, so that the good ones lose only
 * time. A delivery that ran by itself already is charged an attempt. */
static void isolate(relmq__worker_context *w, relmq_delivery **ds, size_t n, const char *why)
{
	for (size_t i = 0; i < n; i++)
		ds[i]->worker.isolated = true;
	if (n == 1)
		refuse(w, ds[0], why);
}

/* A message does not cause an overloaded server (BACK_OFF). It may cause a statement that takes too long. */
static bool may_be_caused_by_message(const relmq__worker_context *w, const relmq_error *err)
{
	return w->db.class != RELMQ__DB_BACK_OFF || relmq__db_took_too_long(err);
}

/* Logs a wait for a lock, and resets the message's recorded starts. A lock may outlast the broker's consumer timeout
 * many times, and those redeliveries must not count as crashes. */
static void note_lock(relmq__worker_context *w, relmq_delivery *d, const relmq_error *err)
{
	relmq_error ignored; /* the next redelivery resets the starts again */
	if (!relmq__delivery_first_wait(d, RELMQ__WAIT_FOR_LOCK))
		return;
	d->worker.db_failures += d->worker.db_failures == 0;
	LOG_ABOUT(d->msg, d->queue,
	    LOG_WARN("worker",
	        "queue %s: message %s waits for a lock and is charged no attempt; if that lasts, look for an"
	        " open transaction: %s",
	        d->queue, relmq_delivery_id(d), err->text));
	if (d->inbox.starts > 0)
		(void) !relmq__inbox_reset_starts(&w->db, &w->transaction.sql, d, &ignored);
}

/* For a run that the database ended: delays the message, so that others pass. A message that loses its session or a
 * deadlock again and again while others succeed is charged an attempt. A message that waits for a lock never is. */
static void note_db_failure(relmq__worker_context *w, relmq_delivery *d, int64_t took_ms, const relmq_error *err)
{
	bool conflict = w->db.class == RELMQ__DB_RETRY_TX;
	/* The server drops a session that is idle so long. Another run of the C handler would take as long, so it is
	 * charged. A `sql` handler that takes so long is never idle. */
	bool silent = w->transaction.queue->handler->ops->runs_user_code && w->db.class == RELMQ__DB_RECONNECT &&
	    took_ms >= relmq__db_idle_ms(w->db.settings);
	d->worker.conflicts += conflict && d->worker.conflicts < DOUBLINGS_MAX;
	if (relmq__db_met_lock(err))
		note_lock(w, d, err);
	else if (d->worker.passed != w->passed && may_be_caused_by_message(w, err))
		d->worker.db_failures++;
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

static relmq__cost judge(relmq__worker_context *w, relmq_delivery *d, relmq__call_end end, size_t messages)
{
	relmq__cost cost = relmq__calls_judge(&w->external.queues[d->queue_index].calls, d, end, messages);
	if (d->call.failed)
		relmq__worker_note_waiting(w, d->queue_index);
	return cost;
}

/* For a run without an outcome: it was no crash, and an outage may bring many redeliveries. */
static void reset_starts(relmq__worker_context *w, relmq_delivery *d)
{
	relmq_error ignored; /* the next such run resets the starts again */
	if (d->inbox.starts > 0 && relmq__inbox_reset_starts(&w->db, &w->transaction.sql, d, &ignored) == RELMQ_OK)
		d->inbox.starts = 0;
}

/* A duplicate, or a message whose type the handler ignores, says nothing about the handler's service. */
static void note_accepted(relmq__worker_context *w, relmq_delivery **ds, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (ds[i]->state != RELMQ__DELIVERY_COMMITTED || ds[i]->handler.is_ignored)
			continue;
		(void) judge(w, ds[i], RELMQ__CALL_ANSWERED, n);
		return;
	}
}

/* Call before the deliveries are passed on. True: a C handler has asked for a pause, and all workers obey it. The
 * pause is judged like a failed call, because the service may be at fault. In a batch, any message may be the cause. */
static bool pause_if_asked(relmq__worker_context *w, relmq_delivery **ds, size_t n)
{
	bool asked = false;
	note_accepted(w, ds, n);
	for (size_t i = 0; i < n; i++) {
		relmq_delivery *d = ds[i];
		if (d->handler.pause_ms == 0)
			continue;
		asked = true;
		int64_t until_ms = relmq__work_queue_pause(w->transaction.queue, d);
		relmq__tally_pause(w->transaction.tally, d->queue_index, until_ms, d->reason);
		bool counts =
		    d->state == RELMQ__DELIVERY_QUEUED && judge(w, d, RELMQ__CALL_FAILED, 1) != RELMQ__COSTS_NOTHING;
		if (counts && n == 1)
			relmq__delivery_answer(d, RELMQ_RETRY);
		d->worker.isolated = d->worker.isolated || counts;
		d->handler.pause_ms = 0;
		reset_starts(w, d);
	}
	return asked;
}

static void run_single(relmq__worker_context *w, relmq_delivery *d)
{
	relmq_error err;
	int64_t began_ms = relmq__now_ms();
	relmq_code code = relmq__transaction_single(&w->transaction, d, &err);
	if (d->state == RELMQ__DELIVERY_DUPLICATE)
		relmq__pace_give_back(w);
	bool failed = d->state == RELMQ__DELIVERY_RETRY || d->state == RELMQ__DELIVERY_REJECT;
	w->failures = failed ? w->failures + 1 : 0;
	if (code == RELMQ_OK && failed && d->handler.pause_ms == 0 &&
	    judge(w, d, RELMQ__CALL_ANSWERED, 1) == RELMQ__COSTS_NOTHING && w->db.mysql != NULL)
		reset_starts(w, d);
	if (code == RELMQ_EDB)
		note_db_failure(w, d, relmq__now_ms() - began_ms, &err);
	else if (code != RELMQ_OK)
		refuse(w, d, err.text);
	else if (w->db.mysql == NULL && failed) /* a later turn passes it on, with a new session */
		return;
	else if (!pause_if_asked(w, &d, 1) && d->state != RELMQ__DELIVERY_QUEUED && pass_on(w, d))
		relmq__worker_succeeded(w);
}

/* A deadlock is mostly chance, so the same batch runs again a few times before it is halved. Locked claims are looked
 * for directly, because halving would wait for the same lock again and again. */
static void note_batch_db_failure(relmq__worker_context *w, relmq_delivery **ds, size_t n, const relmq_error *err)
{
	bool deadlock = w->db.class == RELMQ__DB_RETRY_TX && !relmq__db_met_lock(err);
	if (relmq__db_met_lock(err) && relmq__external_find_locked(&w->external, ds, n, true))
		return;
	relmq__worker_recover(w, err);
	if (!deadlock || w->conflicts > CONFLICTS_FEW)
		relmq__worker_queue_halve(ds, n);
}

/* The claims that batch_time leaves unused are inserted and deleted for nothing. So the next pick has twice as many
 * deliveries as ran in that time, and the picks double again while they run to their end. */
static void adapt_batch_size(relmq__worker_context *w, unsigned queue_index, size_t ran, size_t picked)
{
	size_t *batch_size = &w->queue.queues[queue_index].batch_size;
	*batch_size = 2 * (ran < picked ? ran : *batch_size);
	if (*batch_size > w->batch_max)
		*batch_size = w->batch_max;
}

static void run_batch(relmq__worker_context *w, relmq_delivery **ds, size_t n)
{
	relmq_error err;
	size_t ran = 0;
	int64_t end_ms = relmq__now_ms() + w->transaction.batch_time_ms;
	relmq_code code = relmq__transaction_batch(&w->transaction, ds, n, &ran, &err);
	if (ran == n || (ran > 0 && relmq__now_ms() >= end_ms))
		adapt_batch_size(w, ds[0]->queue_index, ran, n);
	bool paused = code == RELMQ_OK && pause_if_asked(w, ds, n);
	for (size_t i = 0; i < ran; i++)
		(void) pass_on(w, ds[i]);
	w->failures = ran > 0 ? 0 : w->failures;
	if (ran > 0)
		relmq__worker_succeeded(w);
	else if (code == RELMQ_EDB)
		note_batch_db_failure(w, ds, n, &err);
	else if (!paused && w->failures >= FAILURES_MANY) /* each half would probably fail too */
		isolate(w, ds, n, "");
	else if (!paused)
		relmq__worker_queue_halve(ds, n);
}

/* --- external handlers -------------------------------------------------------------------- */

/* Passes on an ended call. Loads a failed call's body first, which may be in the spill file: message_deferred needs
 * it. */
static bool pass_on_call(relmq__worker_context *w, relmq_delivery *d)
{
	if (relmq__state_is_final(d->state))
		return pass_on(w, d);
	relmq__external_renew(&w->external); /* leases could run out: each failure takes a few statements */
	if (relmq__mailboxes_load_body(w->env->mailboxes, d))
		return pass_on(w, d);
	relmq__outcomes_drop(&w->outcomes, d);
	return true;
}

/* Until its outcome is recorded, a call keeps the later messages of its key waiting. */
bool relmq__worker_settle_external(relmq__worker_context *w)
{
	relmq_error err;
	relmq__external *o = &w->external;
	bool all = true;
	if (relmq__external_settle(o, &err) != RELMQ_OK) {
		relmq__worker_recover(w, &err);
		return false;
	}
	for (size_t i = 0; i < o->settled_count; i++) {
		relmq_delivery *d = o->settled[i];
		if (d->deferral.has_row)
			relmq__worker_leave_to_row(d);
		if (d->state != RELMQ__DELIVERY_QUEUED)
			all = pass_on_call(w, d) && all;
		else if (d->doubt.waits)
			relmq__worker_note_waiting(w, d->queue_index);
	}
	if (all)
		relmq__worker_succeeded(w);
	return all;
}

/* While a call hangs, the worker's other deliveries must not keep the prefetch full. */
static void during_call(void *arg)
{
	relmq__worker_context *w = arg;
	const relmq_delivery *oldest = TAILQ_FIRST(&w->external.queues[w->transaction.queue->index].calls.open);
	if (oldest == NULL || !relmq__worker_call_hangs(oldest) || w->db.mysql == NULL)
		return;
	relmq__worker_take_new(w);
	if (relmq__worker_defer(w, true) && relmq__external_unsettled(&w->external))
		(void) relmq__worker_settle_external(w);
	relmq__outcomes_flush(&w->outcomes);
}

/* A caller returns with the calls open. Any other worker waits for the calls, and records their outcomes together. */
static void run_claimed(relmq__worker_context *w, relmq_delivery **ds, size_t n)
{
	unsigned queue_index = ds[0]->queue_index;
	bool has_calls = false;
	for (size_t i = 0; i < n; i++) {
		has_calls = has_calls || relmq__delivery_is_leased(ds[i]);
		if (ds[i]->state == RELMQ__DELIVERY_DUPLICATE)
			(void) pass_on(w, ds[i]);
	}
	if (!has_calls)
		relmq__pace_give_back(w);
	if (!w->self->is_caller)
		relmq__external_run_batch(&w->external, queue_index, during_call, w);
	if (!w->self->is_caller && relmq__external_unsettled(&w->external))
		(void) relmq__worker_settle_external(w);
	else
		relmq__worker_succeeded(w);
}

static void run_external(relmq__worker_context *w, relmq_delivery **ds, size_t n)
{
	relmq_error err;
	int64_t began_ms = relmq__now_ms();
	w->external.claimer.in_grace = began_ms < atomic_load(&w->env->sessions->grace_until_ms);
	relmq_code code = relmq__external_claim(&w->external, ds, n, &err);
	if (code == RELMQ_OK)
		run_claimed(w, ds, n);
	else if (code != RELMQ_EDB)
		isolate(w, ds, n, err.text);
	else if (w->db.class != RELMQ__DB_RETRY_TX)
		relmq__worker_recover(w, &err); /* charge no attempt: a dropped table must not park every message */
	else if (n > 1)
		note_batch_db_failure(w, ds, n, &err);
	else
		note_db_failure(w, ds[0], relmq__now_ms() - began_ms, &err);
}

/* --- before the handler -------------------------------------------------------------------- */

/* Appends each picked delivery whose key has a list to that list. Returns how many deliveries stay picked and can
 * run. */
static size_t join_lists(relmq__worker_context *w)
{
	relmq_error err;
	size_t settled = 0, unheld = 0;
	bool all = true, any = false;
	relmq_code code = relmq__worker_has_lists(w, w->transaction.queue, &any, &err);
	if (code == RELMQ_OK && !any)
		return w->picked_count;
	if (code == RELMQ_OK)
		code =
		    relmq__deferred_follow(&w->outcomes.deferred, w->picked, w->picked_count, &settled, &unheld, &err);
	if (code != RELMQ_OK) {
		relmq__worker_recover(w, &err);
		return 0;
	}
	if (settled > 0)
		RELMQ_FAIL_POINT("consumer.deferred");
	for (size_t i = settled + unheld; i < w->picked_count; i++) /* these wait for their lists */
		relmq__bodies_store(&w->env->mailboxes->bodies, w->picked[i]);
	for (size_t i = 0; i < settled; i++)
		all = pass_on(w, w->picked[i]) && all;
	memmove(w->picked, w->picked + settled, unheld * sizeof(relmq_delivery *));
	w->picked_count = unheld;
	return all ? unheld : 0;
}

static bool hash_payloads(relmq__worker_context *w)
{
	relmq_error err;
	if (relmq__payload_hash_find_column(&w->db, &err) != RELMQ_OK) {
		relmq__worker_recover(w, &err);
		return false;
	}
	for (size_t i = 0; i < w->picked_count; i++)
		relmq__payload_hash_set(&w->db, w->picked[i]);
	return true;
}

/* True: some picked deliveries were copies of a message that has failed. The others run in the next turn. */
static bool drop_copies(relmq__worker_context *w)
{
	if (!relmq__copies_drop(&w->outcomes.recorder, w->transaction.queue, w->picked, w->picked_count))
		return false;
	for (size_t i = 0; i < w->picked_count; i++)
		if (w->picked[i]->state == RELMQ__DELIVERY_DUPLICATE)
			(void) pass_on(w, w->picked[i]);
	return true;
}

/* Keeps the picked deliveries that go to their handler. A later turn passes on a command or undo that has an outcome,
 * so the order within its key is kept. False: nothing can run in this turn. */
static bool admit_saga_messages(relmq__worker_context *w)
{
	relmq_error err;
	bool finished = false;
	int64_t began_ms = relmq__now_ms();
	const relmq__participant participant = { .settings = &w->env->settings->consumer,
		.queue = w->transaction.queue,
		.clock_ahead_us = atomic_load(&w->env->stats->clock_ahead_us) };
	relmq_code code = relmq__participant_admit(
	    &participant, &w->db, &w->transaction.sql, w->picked, &w->picked_count, &finished, &err);
	if (finished)
		relmq__worker_succeeded(w);
	if (code != RELMQ_OK && w->picked_count > 1)
		note_batch_db_failure(w, w->picked, w->picked_count, &err);
	else if (code != RELMQ_OK)
		note_db_failure(w, w->picked[0], relmq__now_ms() - began_ms, &err);
	return code == RELMQ_OK && w->picked_count > 0;
}

/* Cuts the picked deliveries so that a repair runs by itself, and an original that came before it runs first. A later
 * turn passes on a repair that does not run. Returns how many deliveries can run. */
static size_t admit_repair(relmq__worker_context *w)
{
	size_t ordinary = 0;
	while (ordinary < w->picked_count && !relmq__is_repair(w->picked[ordinary]))
		ordinary++;
	w->picked_count = ordinary > 0 ? ordinary : 1;
	if (ordinary > 0)
		return ordinary;
	relmq_error err;
	relmq_delivery *d = w->picked[0];
	int64_t began_ms = relmq__now_ms();
	if (relmq__repair_admit(&w->db, &w->transaction.sql, d, &err) != RELMQ_OK) {
		note_db_failure(w, d, relmq__now_ms() - began_ms, &err);
		return 0;
	}
	if (relmq__state_is_final(d->state))
		relmq__worker_succeeded(w);
	return d->state == RELMQ__DELIVERY_QUEUED ? 1 : 0;
}

/* Cuts the picked deliveries before an event whose binding this process's file lacks, and rejects such an event if it
 * is the first. A later turn passes it on. Returns how many deliveries can run. */
static size_t admit_events(relmq__worker_context *w)
{
	size_t known = 0;
	while (known < w->picked_count && !relmq__foreign_bindings_match(w->transaction.queue, w->picked[known]))
		known++;
	if (known > 0)
		return w->picked_count = known;
	relmq_delivery_reason(
	    w->picked[0], "the consumer's file lacks this event's binding: replay it when the binding is back");
	relmq__delivery_move(w->picked[0], RELMQ__DELIVERY_REJECT);
	return 0;
}

static void run_handler(relmq__worker_context *w, size_t n)
{
	if (relmq__handler_is_external(w->transaction.queue->handler)) {
		run_external(w, w->picked, n);
		return;
	}
	relmq__call_start start;
	relmq__throttle *throttle = &w->transaction.queue->throttle;
	if (!relmq__throttle_begin(throttle, &w->picked[0]->doubt, relmq__now_us(), &start)) {
		relmq__pace_give_back(w);
		return;
	}
	for (size_t i = 0; i < n; i++) {
		w->picked[i]->call.start = start;
		w->picked[i]->call.failed = false;
	}
	if (n > 1 && !start.is_probe)
		run_batch(w, w->picked, n);
	else
		run_single(w, w->picked[0]);
	relmq__throttle_release(throttle, &start);
}

static void run_picked(relmq__worker_context *w)
{
	size_t n = hash_payloads(w) && !drop_copies(w) && admit_saga_messages(w) ? join_lists(w) : 0;
	if (n > 0)
		n = admit_events(w) > 0 ? admit_repair(w) : 0;
	if (n == 0 || relmq__external_find_locked(&w->external, w->picked, n, false))
		return;
	if (!relmq__handler_is_external(w->transaction.queue->handler) &&
	    !relmq__transaction_may_batch(&w->transaction))
		n = 1;
	if (!relmq__pace_permits(w, n))
		return;
	size_t had = w->queue.count;
	run_handler(w, n);
	relmq__pace_adapt(w, n, had > w->queue.count ? had - w->queue.count : 0);
}

void relmq__worker_run(relmq__worker_context *w)
{
	relmq_delivery *first = w->picked[0];
	w->transaction.queue = &w->env->queues[first->queue_index];
	int64_t paused_until_ms = atomic_load(&w->transaction.queue->paused_until_ms);
	int64_t now_ms = relmq__now_ms();
	for (size_t i = 0; i < w->picked_count; i++)
		if (w->picked[i]->worker.picked_ms == 0)
			w->picked[i]->worker.picked_ms = now_ms;
	if (first->state != RELMQ__DELIVERY_QUEUED)
		(void) pass_on(w, first);
	else if (paused_until_ms > now_ms)
		relmq__worker_queue_pause(&w->queue, first->queue_index, paused_until_ms);
	else if (relmq__delivery_id_bytes(first).len == 0)
		reject_without_id(w, first);
	else if (!relmq__pace_is_paused(w))
		run_picked(w);
}
