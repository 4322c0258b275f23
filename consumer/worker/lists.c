/* consumer/worker/lists.c - keeps a picked delivery from overtaking its key's list in message_deferred. */
#include <assert.h>
#include <string.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "consumer/admission/admission.h"
#include "consumer/delivery/expiration.h"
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
	    !relmq__expiration_applies(d) && !relmq__replays_concern(q, d) &&
	    w->db.server_defaults.level != RELMQ__LEVEL_READ_UNCOMMITTED;
}

/* Asks the database, and appends each picked delivery whose key has a list to that list. */
static size_t ask_and_join(relmq__worker_context *w)
{
	relmq__error err;
	size_t settled = 0, unheld = 0;
	unsigned queue_index = w->picked[0]->queue_index;

	relmq_code code =
	    relmq__deferred_follow(&w->outcomes.deferred, w->picked, w->picked_count, &settled, &unheld, &err);
	if (code != RELMQ_OK) {
		relmq__worker_recover(w, &err);
		return 0;
	}

	w->deferrals[queue_index].met_list = unheld == 0;
	if (settled > 0)
		RELMQ_FAIL_POINT("consumer.deferred");

	/* The pick is now sorted: deliveries with an outcome, those that can run, and those that wait for their
	 * lists. */
	assert(settled + unheld <= w->picked_count);
	for (size_t i = settled + unheld; i < w->picked_count; i++)
		relmq__bodies_store(&w->env->mailboxes->bodies, w->picked[i]);

	bool all_passed = true;
	for (size_t i = 0; i < settled; i++)
		if (!relmq__worker_pass_on(w, w->picked[i]))
			all_passed = false;

	memmove(w->picked, w->picked + settled, unheld * sizeof(relmq_delivery *));
	return all_passed ? unheld : 0;
}

size_t relmq__lists_join(relmq__worker_context *w)
{
	relmq__error err;
	bool has_lists = false;
	if (relmq__worker_has_deferred_keys(w, w->transaction.queue, &has_lists, &err) != RELMQ_OK) {
		relmq__worker_recover(w, &err);
		return 0;
	}
	if (!has_lists)
		return w->picked_count;

	/* A single delivery can often do without a round trip for the question. */
	const relmq_delivery *first = w->picked[0];
	if (w->picked_count == 1 && is_known_unheld(w, first))
		return 1;
	if (w->picked_count == 1 && can_ask_in_opening(w, first)) {
		w->transaction.opening.checks_list = relmq__deferred_may_follow(first);
		return 1;
	}

	return ask_and_join(w);
}

void relmq__lists_begin_run(relmq__worker_context *w)
{
	w->transaction.opening.checks_list = false;
	w->transaction.opening.saw_no_lists = false;
	w->outcomes.deferred.saw_no_lists = false;

	w->run.question = (relmq__no_lists){ .asked_ms = relmq__now_ms(),
		.uncommitted = w->outcomes.uncommitted,
		.version = atomic_load(&w->transaction.queue->deferred_version) };
}

void relmq__lists_end_run(relmq__worker_context *w)
{
	if (w->transaction.opening.saw_no_lists || w->outcomes.deferred.saw_no_lists)
		w->deferrals[w->transaction.queue->index].no_lists = w->run.question;
}
