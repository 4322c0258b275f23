/* consumer/receive/handover.c - chooses a worker for each delivery, and acks or nacks it when it comes back. */
#include "consumer/receive/handover.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"

/* --- what the broker says ------------------------------------------------------------------ */

static void on_channel_closed(void *arg, int code, amqp_bytes_t text)
{
	char reason[128];
	relmq__receiver_break(arg, code, "closed the channel", relmq__bytes_text(text, reason, sizeof(reason)));
}

static void on_cancelled(void *arg, amqp_bytes_t consumer_tag)
{
	char tag[128];
	relmq__receiver_break(arg, AMQP_NOT_FOUND,
	    "cancelled the consumer (queue deleted or moved, or consumer_timeout ran out)",
	    relmq__bytes_text(consumer_tag, tag, sizeof(tag)));
}

/* The receiver's consumer tags are "N:queue", where N is the index of the queue. */
static bool queue_of(const relmq__receiver *r, amqp_bytes_t consumer_tag, unsigned *index)
{
	char tag[16];
	char *end;
	unsigned long n = strtoul(relmq__bytes_text(consumer_tag, tag, sizeof(tag)), &end, 10);
	*index = (unsigned) n;
	return end != tag && n < r->engine->queue_count;
}

/* NULL: all deliveries of the queue go to its caller. */
static relmq__key_slot *slot_of(relmq__receiver *r, const relmq_delivery *d)
{
	return r->engine->queues[d->queue_index].caller == NULL ? &r->key_slots[d->key.hash % RELMQ__KEY_SLOTS] : NULL;
}

/* A key with deliveries in flight stays with its worker, to keep its order. Any other key goes to the least busy
 * worker, so that it does not wait behind a slow handler. */
static relmq__worker *choose_worker(relmq__receiver *r, const relmq_delivery *d)
{
	relmq__key_slot *w = slot_of(r, d);
	if (w == NULL)
		return relmq__engine_idlest(r->engine, d);
	if (w->in_flight++ == 0)
		w->worker = relmq__engine_idlest(r->engine, d);
	return w->worker;
}

/* In a queue that does not delay requeued messages, a failed message would circle at full speed. */
static void check_requeue_delay(relmq__receiver *r, relmq_delivery *d)
{
	relmq_error err;
	if (relmq__redelivered_read(&r->requeued, d))
		return;
	(void) relmq__fail(&err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "queue %.100s gives back at once what is to wait: retry \"native\" needs "
	    "delayed-retry-type \"returned\" there, by `relmq-dlx declare` or by a policy",
	    d->queue);
	relmq__engine_fail(r->engine, &err);
}

static void hand_over(relmq__receiver *r, relmq_delivery *d, unsigned queue_index)
{
	relmq__engine *e = r->engine;
	relmq__identity_give(&e->queues[queue_index].identity, d);
	relmq__engine_place(e, d, queue_index);
	if (e->queues[queue_index].dlx->retry == RELMQ__RETRY_NATIVE)
		check_requeue_delay(r, d);
	relmq__bodies_store(&e->bodies, d);
	relmq__worker *w = choose_worker(r, d);
	r->in_flight++;
	r->presence.heard_ms[queue_index] = relmq__now_ms();
	e->stats.received++;
	w->is_fed = true;
	relmq__engine_hand_to(w, d);
}

/* Each worker is woken once for all deliveries that arrived together, so batches form by themselves. */
void relmq__receiver_wake_workers(relmq__receiver *r)
{
	for (size_t i = 0; i < r->engine->worker_count; i++) {
		relmq__worker *w = &r->engine->workers[i];
		if (w->is_fed)
			relmq__queue_wake(w->in);
		w->is_fed = false;
	}
}

static void on_deliver(void *arg, relmq__msg *msg, amqp_bytes_t consumer_tag, uint64_t tag, bool redelivered)
{
	relmq__receiver *r = arg;
	unsigned index;
	relmq_delivery *d = relmq__delivery_new(msg);
	if (d == NULL || !queue_of(r, consumer_tag, &index) || !relmq__acks_delivered(&r->acks, tag) ||
	    r->in_flight >= r->engine->room) {
		relmq__delivery_free(d);
		relmq__receiver_break(r, 0, "sent", d == NULL ? "more than memory holds" : "what was not asked for");
		return;
	}
	if (atomic_load(&r->engine->draining)) { /* the broker takes the message back when the channel closes */
		relmq__delivery_free(d);
		return;
	}
	d->broker.generation = r->generation;
	d->broker.tag = tag;
	d->may_crash = relmq__redelivered_may_crash(msg, redelivered);
	hand_over(r, d, index);
}

const relmq__events relmq__receiver_events = {
	.deliver = on_deliver,
	.cancelled = on_cancelled,
	.channel_closed = on_channel_closed,
};

/* --- finished deliveries -------------------------------------------------------------------- */

/* The work queue delays the message or parks it. Not basic.reject, which would count towards the delivery-limit. */
static void give_back(relmq__receiver *r, const relmq_delivery *d)
{
	if (!relmq__acks_given_back(&r->acks, d->broker.tag, relmq__now_ms()))
		return;
	RELMQ_FAIL_POINT("consumer.before_ack");
	relmq__conn_begin(&r->conn);
	int rc = amqp_basic_nack(r->conn.state, RELMQ__CHANNEL, d->broker.tag, 0, d->state == RELMQ__DELIVERY_REQUEUED);
	relmq__conn_end(&r->conn);
	if (rc != AMQP_STATUS_OK)
		relmq__receiver_break(r, rc, "took no basic.nack", amqp_error_string2(rc));
	if (d->state == RELMQ__DELIVERY_REQUEUED)
		relmq__redelivered_note(&r->requeued, d);
}

void relmq__receiver_collect(relmq__receiver *r)
{
	void *items[256];
	size_t n;
	while ((n = relmq__queue_pop_many(r->engine->finished, items, sizeof(items) / sizeof(items[0]))) > 0) {
		for (size_t i = 0; i < n; i++) {
			relmq_delivery *d = items[i];
			relmq__key_slot *slot = slot_of(r, d);
			r->in_flight--;
			if (slot != NULL)
				slot->in_flight--;
			bool current = d->broker.generation == atomic_load(&r->engine->generation);
			if (current &&
			    (d->state == RELMQ__DELIVERY_REQUEUED || d->state == RELMQ__DELIVERY_DEAD_LETTERED))
				give_back(r, d);
			else if (current && d->state != RELMQ__DELIVERY_DROPPED)
				relmq__acks_done(&r->acks, d->broker.tag, relmq__now_ms());
			relmq__engine_free_delivery(r->engine, d);
		}
	}
}
