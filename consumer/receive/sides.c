/* consumer/receive/sides.c - gives a work queue's deliveries to the workers or to the router, and moves them from one
 * side to the other when the layout changes. */
#include <assert.h>
#include <stdlib.h>

#include "consumer/receive/parts.h"

static void to_router_or_worker(relmq__receiver *r, relmq_delivery *d)
{
	relmq__queue_deliveries *in = &r->by_queue[d->queue_index];

	in->out++;
	if (!in->to_router || d->state == RELMQ__DELIVERY_REJECT) { /* a worker parks a message that lacks its key */
		relmq__receiver_to_worker(r, d);
		return;
	}

	relmq__delivery_move(d, RELMQ__DELIVERY_FOR_PARTITION);
	d->broker.path = RELMQ__QUEUE_TO_ROUTER;
	r->router_needs_wake = true;
	if (!relmq__queue_put(r->env->mailboxes->to_router, d)) /* has room for the main channel's deliveries */
		abort();
}

static bool came_before(const relmq_delivery *a, const relmq_delivery *b)
{
	return a->broker.generation != b->broker.generation ? a->broker.generation < b->broker.generation
	                                                    : a->broker.tag < b->broker.tag;
}

/* Keeps the recalled deliveries in the order of their arrival. */
static void keep_recalled(relmq__queue_deliveries *in, relmq_delivery *d)
{
	relmq_delivery *before = TAILQ_LAST(&in->recalled, relmq__recalled);
	while (before != NULL && came_before(d, before))
		before = TAILQ_PREV(before, relmq__recalled, link);
	if (before != NULL)
		TAILQ_INSERT_AFTER(&in->recalled, before, d, link);
	else
		TAILQ_INSERT_HEAD(&in->recalled, d, link);
}

void relmq__sides_give(relmq__receiver *r, relmq_delivery *d)
{
	relmq__queue_deliveries *in = &r->by_queue[d->queue_index];
	relmq__partitioning *p = &r->env->queues[d->queue_index].partitioning;
	assert(d->broker.path != RELMQ__PARTITION_TO_WORKER);

	if (in->to_router)
		atomic_store(&p->routes, true);

	if (in->is_held || atomic_load(&p->recalled))
		keep_recalled(in, d);
	else
		to_router_or_worker(r, d);
}

bool relmq__sides_take_back(relmq__receiver *r, relmq_delivery *d)
{
	relmq__queue_deliveries *in = &r->by_queue[d->queue_index];

	if (d->state == RELMQ__DELIVERY_REJECT) { /* the router rejected the message; a worker records and parks it */
		relmq__receiver_to_worker(r, d);
		return false;
	}

	if (d->broker.path != RELMQ__PARTITION_TO_WORKER) {
		assert(in->out > 0);
		in->out--;
	}

	bool is_recalled = d->state == RELMQ__DELIVERY_QUEUED;
	if (is_recalled)
		keep_recalled(in, d);
	return !is_recalled;
}

static void give_kept(relmq__receiver *r, relmq__queue_deliveries *in)
{
	for (relmq_delivery *d; (d = TAILQ_FIRST(&in->recalled)) != NULL;) {
		TAILQ_REMOVE(&in->recalled, d, link);
		to_router_or_worker(r, d);
	}
}

void relmq__sides_release(relmq__receiver *r, size_t queue_index)
{
	relmq__queue_deliveries *in = &r->by_queue[queue_index];
	in->is_held = false;
	if (!atomic_load(&r->env->queues[queue_index].partitioning.recalled))
		give_kept(r, in);
}

/* The other side gets nothing while this side has a delivery, because a later message of its key could overtake it. */
void relmq__sides_change_if_due(relmq__receiver *r, size_t queue_index)
{
	relmq__queue_deliveries *in = &r->by_queue[queue_index];
	relmq__partitioning *p = &r->env->queues[queue_index].partitioning;
	if (in->out > 0 || !atomic_load(&p->recalled))
		return;

	atomic_store(&p->recalled, false);
	in->to_router = !in->to_router;
	atomic_store(&p->routes, in->to_router && atomic_load(&p->consumed));
	give_kept(r, in);
}
