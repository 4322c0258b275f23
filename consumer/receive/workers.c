/* consumer/receive/workers.c - chooses the worker of each delivery, so that a key stays in order. */
#include <assert.h>

#include "consumer/receive/parts.h"
#include "records/message/sequence.h"

/* The slot of the delivery's key. NULL: the queue has `concurrency`, so all its deliveries go to its caller. */
static relmq__key_slot *slot_of(relmq__receiver *r, const relmq_delivery *d)
{
	return r->env->queues[d->queue_index].concurrency == 0 ? &r->key_slots[d->key.hash % RELMQ__KEY_SLOTS] : NULL;
}

/* A key with deliveries in flight stays with its worker, to keep its order. Any other key goes to the least busy
 * worker, so that it does not wait behind a slow handler. */
static relmq__worker *choose_worker(relmq__receiver *r, const relmq_delivery *d)
{
	const relmq__work_queue *q = &r->env->queues[d->queue_index];
	relmq__key_slot *slot = slot_of(r, d);
	if (slot == NULL)
		return relmq__mailboxes_least_busy(r->env->mailboxes, q, d);

	if (slot->in_flight == 0)
		slot->worker = relmq__mailboxes_least_busy(r->env->mailboxes, q, d);
	slot->in_flight++;
	return slot->worker;
}

void relmq__receiver_to_worker(relmq__receiver *r, relmq_delivery *d)
{
	relmq__worker *w = choose_worker(r, d);
	r->env->stats->received++;      /* counted here, so that a routed message counts once */
	relmq__sequence_remove(d->msg); /* the number differs between copies, and means nothing to a handler */
	if (d->broker.path == RELMQ__QUEUE_TO_ROUTER)
		d->broker.path = RELMQ__QUEUE_TO_WORKER;
	w->needs_wake = true;
	relmq__worker_put(w, d);
}

void relmq__receiver_from_worker(relmq__receiver *r, const relmq_delivery *d)
{
	relmq__key_slot *slot = slot_of(r, d);
	if (slot == NULL)
		return;

	assert(slot->in_flight > 0);
	slot->in_flight--;
}

/* Each worker is woken once for all deliveries that arrived together, so batches form by themselves. */
void relmq__receiver_wake_workers(relmq__receiver *r)
{
	for (size_t i = 0; i < r->env->mailboxes->worker_count; i++) {
		relmq__worker *w = &r->env->mailboxes->workers[i];
		if (w->needs_wake)
			relmq__queue_wake(w->in);
		w->needs_wake = false;
	}

	if (r->router_needs_wake)
		relmq__queue_wake(r->env->mailboxes->to_router);
	r->router_needs_wake = false;
}
