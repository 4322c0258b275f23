/* consumer/worker/run_external.c - runs admitted deliveries through an external handler, and passes them on. */
#include "base/clock.h"
#include "consumer/worker/parts.h"

/* Passes on an ended call. Loads a failed call's body first, which may be in the spill file: message_deferred needs
 * it. */
static bool pass_on_call(relmq__worker_context *w, relmq_delivery *d)
{
	if (relmq__state_is_final(d->state))
		return relmq__worker_pass_on(w, d);
	relmq__external_renew(&w->external); /* leases could run out: each failure takes a few statements */
	if (relmq__mailboxes_load_body(w->env->mailboxes, d))
		return relmq__worker_pass_on(w, d);
	relmq__outcomes_drop(&w->outcomes, d);
	return true;
}

/* Until its outcome is recorded, a call keeps the later messages of its key waiting. */
bool relmq__worker_settle_external(relmq__worker_context *w)
{
	relmq__error err;
	relmq__external *e = &w->external;
	bool all = true;

	if (relmq__external_settle(e, &err) != RELMQ_OK) {
		relmq__worker_recover(w, &err);
		return false;
	}

	for (size_t i = 0; i < e->settled_count; i++) {
		relmq_delivery *d = e->settled[i];
		if (d->deferral.has_row)
			relmq__worker_leave_to_row(d);
		if (d->state != RELMQ__DELIVERY_QUEUED) {
			if (!pass_on_call(w, d))
				all = false;
		} else if (d->history.waits) {
			relmq__worker_note_waiting(w, d->queue_index);
		}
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
	bool has_moved = relmq__worker_defer(w, true);
	if (has_moved && relmq__external_unsettled(&w->external))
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
			(void) relmq__worker_pass_on(w, ds[i]);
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

void relmq__worker_run_external(relmq__worker_context *w, relmq_delivery **ds, size_t n)
{
	relmq__error err;
	int64_t began_ms = relmq__now_ms();

	w->external.claimer.in_grace = began_ms < atomic_load(&w->env->sessions->grace_until_ms);
	relmq_code code = relmq__db_limit_silence(&w->db, false, &err); /* the session is silent during a call */
	if (code == RELMQ_OK)
		code = relmq__external_claim(&w->external, ds, n, &err);

	if (code == RELMQ_OK)
		run_claimed(w, ds, n);
	else if (code != RELMQ_EDB)
		relmq__worker_isolate(w, ds, n, err.text);
	else if (w->db.class != RELMQ__DB_RETRY_TX)
		relmq__worker_recover(w, &err); /* charge no attempt: a dropped table must not park every message */
	else if (n > 1)
		relmq__worker_batch_db_failed(w, ds, n, &err);
	else
		relmq__worker_db_failed(w, ds[0], relmq__now_ms() - began_ms, &err);
}
