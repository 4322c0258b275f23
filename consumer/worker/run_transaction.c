/* consumer/worker/run_transaction.c - runs admitted deliveries in a transaction, and acts on its result. */
#include <assert.h>

#include "base/clock.h"
#include "consumer/inbox/inbox.h"
#include "consumer/worker/parts.h"

enum { FAILURES_MANY = 3 }; /* single messages that fail in a row; then a failed batch runs one by one */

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
	relmq__error ignored; /* the next such run resets the starts again */
	if (d->inbox.starts == 0)
		return;

	if (relmq__inbox_reset_starts(&w->db, &w->transaction.sql, d, &ignored) == RELMQ_OK)
		d->inbox.starts = 0;
}

/* A duplicate, or a message whose type the handler ignores, says nothing about the handler's service. */
static void note_success(relmq__worker_context *w, relmq_delivery **ds, size_t n)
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

	note_success(w, ds, n);

	for (size_t i = 0; i < n; i++) {
		relmq_delivery *d = ds[i];
		if (d->handler.pause_ms == 0)
			continue;

		asked = true;
		int64_t until_ms = relmq__work_queue_pause(w->transaction.queue, d);
		relmq__tally_pause(w->transaction.tally, d->queue_index, until_ms, d->reason);

		bool counts = false;
		if (d->state == RELMQ__DELIVERY_QUEUED)
			counts = judge(w, d, RELMQ__CALL_FAILED, 1) != RELMQ__COSTS_NOTHING;
		if (counts && n == 1)
			relmq__delivery_answer(d, RELMQ_RETRY);
		d->worker.isolated = d->worker.isolated || counts;

		d->handler.pause_ms = 0;
		reset_starts(w, d);
	}
	return asked;
}

static relmq_code run_alone(relmq__worker_context *w, relmq_delivery *d, relmq__error *err)
{
	relmq_code code = relmq__transaction_count_start(&w->transaction, d, err);
	if (code == RELMQ_OK && d->state == RELMQ__DELIVERY_QUEUED)
		code = relmq__transaction_single(&w->transaction, d, err);

	/* The process has survived the run. If the message must wait, as for a lock, its next runs stop nobody. */
	d->inbox.has_shared_start = d->inbox.starts > 0 || (code != RELMQ_OK && relmq__db_met_lock(err));
	d->worker.isolated = true;
	relmq__alone_end(w);
	return code;
}

static void run_single(relmq__worker_context *w, relmq_delivery *d)
{
	relmq__error err;
	relmq_code code = w->run.is_alone ? run_alone(w, d, &err) : relmq__transaction_single(&w->transaction, d, &err);
	bool is_conflict = d->conflict.kind != RELMQ__CONFLICT_NONE; /* no handler has seen the message */
	if (d->state == RELMQ__DELIVERY_DUPLICATE || is_conflict || w->transaction.met_step)
		relmq__pace_give_back(w);

	bool failed = !is_conflict && (d->state == RELMQ__DELIVERY_RETRY || d->state == RELMQ__DELIVERY_REJECT);
	w->failures = failed ? w->failures + 1 : 0;
	if (code != RELMQ_OK) {
		relmq__worker_single_failed(w, d, code, &err);
		return;
	}

	if (failed && d->handler.pause_ms == 0) {
		relmq__cost cost = judge(w, d, RELMQ__CALL_ANSWERED, 1);
		if (cost == RELMQ__COSTS_NOTHING && w->db.mysql != NULL)
			reset_starts(w, d);
	}
	if (failed && w->db.mysql == NULL) /* a later turn passes it on, with a new session */
		return;

	bool paused = pause_if_asked(w, &d, 1);
	if (paused || d->state == RELMQ__DELIVERY_QUEUED)
		return;
	if (relmq__worker_pass_on(w, d))
		relmq__worker_succeeded(w);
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
	relmq__error err;
	size_t ran = 0;
	int64_t end_ms = relmq__now_ms() + w->transaction.batch_time_ms;

	relmq_code code = relmq__transaction_batch(&w->transaction, ds, n, &ran, &err);
	if (w->transaction.met_step) { /* no handler has run, and the next pick looks the steps up */
		relmq__pace_give_back(w);
		return;
	}

	if (ran == n || (ran > 0 && relmq__now_ms() >= end_ms))
		adapt_batch_size(w, ds[0]->queue_index, ran, n);

	bool paused = false;
	if (code == RELMQ_OK)
		paused = pause_if_asked(w, ds, n);
	for (size_t i = 0; i < ran; i++)
		(void) relmq__worker_pass_on(w, ds[i]);

	if (ran > 0)
		w->failures = 0;

	if (ran > 0)
		relmq__worker_succeeded(w);
	else if (code == RELMQ_EDB)
		relmq__worker_batch_db_failed(w, ds, n, &err);
	else if (!paused && w->failures >= FAILURES_MANY) /* each half would probably fail too */
		relmq__worker_isolate(w, ds, n, "");
	else if (!paused)
		relmq__worker_queue_halve(ds, n);
}

void relmq__worker_run_transaction(relmq__worker_context *w)
{
	assert(w->run.has_start);
	w->transaction.waits_briefly = relmq__share_waits_briefly(w);

	if (w->picked_count > 1)
		run_batch(w, w->picked, w->picked_count);
	else
		run_single(w, w->picked[0]);
}
