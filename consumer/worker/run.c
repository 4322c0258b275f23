/* consumer/worker/run.c - takes the picked deliveries through admission and held keys to their handler. */
#include <string.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "consumer/admission/admission.h"
#include "consumer/inbox/payload_hash.h"
#include "consumer/worker/agreement.h"
#include "consumer/worker/parts.h"

enum { NO_LISTS_MS = 1000 }; /* how long the answer "no lists" is used */

/* A batch asks once for all its deliveries whether their keys have lists. Single deliveries share an answer in the same
 * way, if they were in the worker before the question, and every delivery since has been committed. */
static bool is_known_unheld(const relmq__worker_context *w, const relmq_delivery *d)
{
	const relmq__no_lists *seen = &w->deferrals[d->queue_index].no_lists;
	return !relmq__handler_is_external(w->transaction.queue->handler) && d->worker.taken_ms < seen->asked_ms &&
	    relmq__now_ms() - seen->asked_ms < NO_LISTS_MS && seen->uncommitted == w->outcomes.uncommitted &&
	    seen->version == atomic_load(&w->transaction.queue->deferred_version);
}

/* Whether the question about the picked delivery's list can wait for the opening of its transaction. Nothing in between
 * may decide the delivery's outcome, or make it wait. */
static bool can_ask_in_opening(const relmq__worker_context *w, const relmq_delivery *d)
{
	relmq__work_queue *q = w->transaction.queue;
	return relmq__transaction_has_opening(&w->transaction, d) && !w->deferrals[q->index].met_list &&
	    q->rate.burst == 0 && !relmq__is_repair(d) && !relmq__foreign_bindings_match(q, d) &&
	    w->db.server_defaults.level != RELMQ__LEVEL_READ_UNCOMMITTED;
}

/* Appends each picked delivery whose key has a list to that list. Returns how many deliveries stay picked and can
 * run. */
static size_t join_lists(relmq__worker_context *w)
{
	relmq_error err;
	size_t settled = 0, unheld = 0;
	bool all = true, any = false;
	const relmq_delivery *first = w->picked[0];

	w->transaction.opening.checks_list = w->transaction.opening.saw_no_lists = false;
	w->outcomes.deferred.saw_no_lists = false;

	relmq_code code = relmq__worker_has_deferred_keys(w, w->transaction.queue, &any, &err);
	if (code == RELMQ_OK && (!any || (w->picked_count == 1 && is_known_unheld(w, first))))
		return w->picked_count;
	if (code == RELMQ_OK && w->picked_count == 1 && can_ask_in_opening(w, first)) {
		w->transaction.opening.checks_list = relmq__deferred_may_follow(first);
		return 1;
	}

	if (code == RELMQ_OK)
		code =
		    relmq__deferred_follow(&w->outcomes.deferred, w->picked, w->picked_count, &settled, &unheld, &err);
	if (code != RELMQ_OK) {
		relmq__worker_recover(w, &err);
		return 0;
	}

	w->deferrals[first->queue_index].met_list = unheld == 0;
	if (settled > 0)
		RELMQ_FAIL_POINT("consumer.deferred");

	for (size_t i = settled + unheld; i < w->picked_count; i++) /* these wait for their lists */
		relmq__bodies_store(&w->env->mailboxes->bodies, w->picked[i]);
	for (size_t i = 0; i < settled; i++)
		all = relmq__worker_pass_on(w, w->picked[i]) && all;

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
			(void) relmq__worker_pass_on(w, w->picked[i]);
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
		relmq__worker_batch_db_failed(w, w->picked, w->picked_count, &err);
	else if (code != RELMQ_OK)
		relmq__worker_db_failed(w, w->picked[0], relmq__now_ms() - began_ms, &err);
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
		relmq__worker_db_failed(w, d, relmq__now_ms() - began_ms, &err);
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

static void run_picked(relmq__worker_context *w)
{
	const relmq__no_lists question = { relmq__now_ms(), w->outcomes.uncommitted,
		atomic_load(&w->transaction.queue->deferred_version) };

	size_t n = hash_payloads(w) && !drop_copies(w) && admit_saga_messages(w) ? join_lists(w) : 0;
	if (n > 0)
		n = admit_events(w) > 0 ? admit_repair(w) : 0;
	if (n == 0 || relmq__external_find_locked(&w->external, w->picked, n, false))
		return;

	bool is_external = relmq__handler_is_external(w->transaction.queue->handler);
	if (!is_external &&
	    (atomic_load(&w->transaction.queue->could_batch) || !relmq__transaction_may_batch(&w->transaction)))
		n = 1;

	if (!relmq__pace_permits(w, n))
		return;

	size_t had = w->queue.count;
	if (is_external)
		relmq__worker_run_external(w, w->picked, n);
	else
		relmq__worker_run_transaction(w, n);

	if (w->transaction.opening.saw_no_lists || w->outcomes.deferred.saw_no_lists)
		w->deferrals[w->transaction.queue->index].no_lists = question;
	relmq__pace_adapt(w, n, had > w->queue.count ? had - w->queue.count : 0);
}

/* A message without an id must not run, because a copy could not be recognised. identity.c has set the reason. */
static void reject_without_id(relmq__worker_context *w, relmq_delivery *d)
{
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	(void) relmq__worker_pass_on(w, d);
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
		(void) relmq__worker_pass_on(w, first);
	else if (paused_until_ms > now_ms)
		relmq__worker_queue_pause(&w->queue, first->queue_index, paused_until_ms);
	else if (relmq__delivery_id_bytes(first).len == 0)
		reject_without_id(w, first);
	else if (!relmq__pace_is_paused(w) && relmq__alone_permits(w))
		run_picked(w);
}
