/* consumer/receive/handover.c - hands each delivery to a worker or the router, and acks or nacks it afterwards. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "consumer/receive/parts.h"
#include "records/sequence.h"

enum {
	TELL_UNACKED_MS = 250,
	MANY_REDELIVERIES = 15, /* near the limit: a close adds one, and RabbitMQ 4 parks a message at 20 by default */
	BACKLOG_PART = 8        /* a channel with an eighth of its prefetch in flight counts as having a backlog */
};

/* --- what the broker says ------------------------------------------------------------------ */

static void on_channel_closed(void *arg, int code, amqp_bytes_t text)
{
	char reason[128];
	relmq__channel_break(arg, code, "closed the channel", relmq__bytes_text(text, reason, sizeof(reason)));
}

static void on_cancelled(void *arg, amqp_bytes_t consumer_tag)
{
	char tag[128];
	relmq__channel_break(arg, AMQP_NOT_FOUND,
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
	return end != tag && n < r->env->queue_count;
}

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
	relmq__key_slot *w = slot_of(r, d);
	if (w == NULL)
		return relmq__mailboxes_least_busy(r->env->mailboxes, q, d);
	if (w->in_flight++ == 0)
		w->worker = relmq__mailboxes_least_busy(r->env->mailboxes, q, d);
	return w->worker;
}

/* Stops the consumer if a queue does not delay requeued messages: a failed message would come back at full speed. */
static void check_requeue_delay(relmq__receiver *r, relmq_delivery *d)
{
	relmq_error err;
	if (relmq__redelivered_read(&r->requeued, d))
		return;

	(void) relmq__fail(&err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "queue %.100s gives back at once what is to wait: retry \"native\" needs "
	    "delayed-retry-type \"returned\" there, by `relmq-dlx declare` or by a policy",
	    d->queue);
	relmq__control_fail(r->env->control, &err);
}

/* Competing consumers, retries, replays and messages that the broker has delayed have no order to keep. On RabbitMQ 4,
 * reading a retry tier even raises the delivery count that a retry arrives with. */
static bool has_order(const relmq__work_queue *q, const relmq_delivery *d)
{
	return q->settings->consumers != RELMQ__CONSUMERS_ALL && q->dlx->retry != RELMQ__RETRY_NATIVE &&
	    d->attempt <= 1 &&
	    (q->dlx->work_queue != RELMQ__QUEUE_FOREIGN || d->key.on_retry == RELMQ__WAITS_WITH_KEY) &&
	    relmq__msg_header_int(d->msg, "x-relmq-replayed", 0) == 0 && relmq__msg_header(d->msg, "x-death") == NULL &&
	    relmq__msg_header(d->msg, "x-delay") == NULL;
}

/* Notes whether the broker has changed the order of the key. A router cannot tell a duplicate, so it leaves a message
 * with a number to the consumer of its partition. The router's copy lacks x-death, and so must lack the number too. */
static void check_order(relmq__channel *c, const relmq__work_queue *q, relmq_delivery *d)
{
	relmq__queue_deliveries *in = &c->receiver->by_queue[d->queue_index];
	if (!has_order(q, d)) {
		relmq__sequence_remove(d->msg);
		return;
	}

	if (in->to_router && d->broker.path != RELMQ__PARTITION_TO_WORKER && relmq__sequence_of(d->msg) != 0)
		return;

	relmq__last_arrival *last = &c->receiver->last_arrivals[d->key.order % RELMQ__KEY_SLOTS];
	d->broker.overtaken = relmq__channel_is_main(c)
	    ? relmq__arrivals_add(&in->arrivals, last, d, in->prefetch, c->read_ms)
	    : relmq__arrivals_add(&c->arrivals, last, d, c->prefetch, c->read_ms);
}

static void to_worker(relmq__receiver *r, relmq_delivery *d)
{
	relmq__worker *w = choose_worker(r, d);
	r->env->stats->received++;      /* counted here, so that a routed message counts once */
	relmq__sequence_remove(d->msg); /* the number differs between copies, and means nothing to a handler */
	if (d->broker.path == RELMQ__QUEUE_TO_ROUTER)
		d->broker.path = RELMQ__QUEUE_TO_WORKER;
	w->needs_wake = true;
	relmq__worker_put(w, d);
}

static void to_router_or_worker(relmq__receiver *r, relmq_delivery *d)
{
	relmq__queue_deliveries *in = &r->by_queue[d->queue_index];

	in->out++;
	if (!in->to_router || d->state == RELMQ__DELIVERY_REJECT) { /* a worker parks a message that lacks its key */
		to_worker(r, d);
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

static void change_sides_if_due(relmq__receiver *r, size_t queue_index)
{
	relmq__queue_deliveries *in = &r->by_queue[queue_index];
	relmq__partitioning *p = &r->env->queues[queue_index].partitioning;
	if (in->out > 0 || !atomic_load(&p->recalled))
		return;

	atomic_store(&p->recalled, false);
	in->to_router = !in->to_router;
	atomic_store(&p->routes, in->to_router && atomic_load(&p->consumed));

	for (relmq_delivery *d; (d = TAILQ_FIRST(&in->recalled)) != NULL;) {
		TAILQ_REMOVE(&in->recalled, d, link);
		to_router_or_worker(r, d);
	}
}

static void hand_over(relmq__channel *c, relmq_delivery *d, unsigned queue_index)
{
	relmq__receiver *r = c->receiver;
	const relmq__receiver_env *e = r->env;
	relmq__work_queue *q = &e->queues[queue_index];

	relmq__identity_give(&q->identity, d);
	relmq__work_queue_assign(q, d);
	if (q->dlx->retry == RELMQ__RETRY_NATIVE)
		check_requeue_delay(r, d);

	relmq__bodies_store(&e->mailboxes->bodies, d);
	d->broker.has_priority = (d->msg->props._flags & AMQP_BASIC_PRIORITY_FLAG) != 0;
	d->broker.due_us =
	    relmq__msg_header_int(d->msg, "x-relmq-due-us", relmq__msg_header_int(d->msg, "x-relmq-created-us", 0));
	LIST_INSERT_HEAD(&r->by_queue[queue_index].unacked, d, broker.unacked);
	check_order(c, q, d);

	q->unacked++;
	r->changes++;
	r->in_flight++;
	if (c->in_flight++ > q->prefetch / BACKLOG_PART || d->broker.delivered != RELMQ__DELIVERED_ONCE)
		c->backlog_ms = c->read_ms;
	c->often_redelivered += d->broker.delivered == RELMQ__DELIVERED_OFTEN;

	if (d->broker.path == RELMQ__PARTITION_TO_WORKER) {
		to_worker(r, d);
		return;
	}

	relmq__queue_deliveries *in = &r->by_queue[queue_index];
	r->presence.last_delivery_ms[queue_index] = relmq__now_ms();
	if (in->to_router)
		atomic_store(&q->partitioning.routes, true);

	if (atomic_load(&q->partitioning.recalled))
		keep_recalled(in, d);
	else
		to_router_or_worker(r, d);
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

static relmq__delivered how_often(const relmq__msg *msg, bool redelivered)
{
	if (!redelivered)
		return RELMQ__DELIVERED_ONCE;
	bool often = relmq__msg_header_int(msg, "x-delivery-count", 0) >= MANY_REDELIVERIES;
	return often ? RELMQ__DELIVERED_OFTEN : RELMQ__DELIVERED_AGAIN;
}

static void on_deliver(void *arg, relmq__msg *msg, amqp_bytes_t consumer_tag, uint64_t tag, bool redelivered)
{
	relmq__channel *c = arg;
	unsigned index;
	relmq_delivery *d = relmq__delivery_new(msg);
	if (d == NULL || !queue_of(c->receiver, consumer_tag, &index) || !relmq__acks_delivered(&c->acks, tag) ||
	    c->in_flight >= RELMQ__IN_FLIGHT_FACTOR * c->room) {
		relmq__channel_break(c, 0, "sent", d == NULL ? "more than memory holds" : "what was not asked for");
		relmq__delivery_free(d);
		return;
	}

	d->broker.channel = c->state;
	d->broker.generation = c->generation;
	d->broker.tag = tag;
	c->gets_returned = redelivered;
	/* A foreign queue may be classic. There a count is a header from an earlier queue, and never rises. */
	d->may_crash = relmq__redelivered_may_crash(msg, redelivered) ||
	    (redelivered && c->receiver->env->queues[index].dlx->work_queue == RELMQ__QUEUE_FOREIGN);
	d->broker.delivered = how_often(msg, redelivered);

	/* An unwanted message gets no ack, so the broker takes it back when the channel closes. */
	bool unwanted =
	    atomic_load(&c->receiver->env->control->draining) || atomic_load(&c->state->leaving) || c->is_broken;
	if (unwanted || (!relmq__channel_is_main(c) && relmq__subscription_delivered(c, d)))
		relmq__delivery_free(d);
	else
		hand_over(c, d, index);
}

const relmq__events relmq__receiver_events = {
	.deliver = on_deliver,
	.cancelled = on_cancelled,
	.channel_closed = on_channel_closed,
};

/* --- finished deliveries -------------------------------------------------------------------- */

/* Has the work queue delay or park the message. basic.reject would count towards the delivery-limit. */
static void nack(relmq__channel *c, const relmq_delivery *d)
{
	(void) relmq__acks_given_back(&c->acks, d->broker.tag, relmq__now_ms()); /* a tag is finished only once */

	RELMQ_FAIL_POINT("consumer.before_ack");
	relmq__conn_begin(&c->conn);
	int rc = amqp_basic_nack(c->conn.state, RELMQ__CHANNEL, d->broker.tag, 0, d->state == RELMQ__DELIVERY_REQUEUED);
	relmq__conn_end(&c->conn);

	if (rc != AMQP_STATUS_OK)
		relmq__channel_break(c, rc, "took no basic.nack", amqp_error_string2(rc));

	if (d->state == RELMQ__DELIVERY_REQUEUED)
		relmq__redelivered_note(&c->receiver->requeued, d);
}

static void finish(relmq__channel *c, relmq_delivery *d)
{
	const relmq__receiver_env *e = c->receiver->env;
	bool current = !relmq__delivery_channel_gone(d);

	LIST_REMOVE(d, broker.unacked);
	if (!current || d->state == RELMQ__DELIVERY_DROPPED)
		c->receiver->by_queue[d->queue_index].unsteady_ms = relmq__now_ms();

	e->queues[d->queue_index].unacked--;
	c->receiver->in_flight--;
	c->receiver->changes++;
	if (--c->in_flight > e->queues[d->queue_index].prefetch / BACKLOG_PART)
		c->backlog_ms = c->read_ms;
	c->often_redelivered -= d->broker.delivered == RELMQ__DELIVERED_OFTEN;

	if (current && (d->state == RELMQ__DELIVERY_REQUEUED || d->state == RELMQ__DELIVERY_DEAD_LETTERED))
		nack(c, d);
	else if (current && d->state != RELMQ__DELIVERY_DROPPED)
		relmq__acks_done(&c->acks, d->broker.tag, relmq__now_ms());
	relmq__mailboxes_free_delivery(e->mailboxes, d);
}

static void take_back(relmq__receiver *r, relmq_delivery *d)
{
	relmq__queue_deliveries *in = &r->by_queue[d->queue_index];
	relmq__key_slot *slot = d->broker.path == RELMQ__QUEUE_TO_ROUTER ? NULL : slot_of(r, d);

	if (slot != NULL)
		slot->in_flight--;

	if (d->state == RELMQ__DELIVERY_REJECT) { /* the router rejected the message; a worker records and parks it */
		to_worker(r, d);
		return;
	}

	in->out -= d->broker.path != RELMQ__PARTITION_TO_WORKER;
	if (d->state == RELMQ__DELIVERY_QUEUED)
		keep_recalled(in, d);
	else
		finish(
		    d->broker.path == RELMQ__PARTITION_TO_WORKER ? in->partitions[d->broker.partition] : &r->main, d);

	change_sides_if_due(r, (size_t) (in - r->by_queue));
}

void relmq__receiver_collect(relmq__receiver *r)
{
	void *items[256];
	size_t n;
	while ((n = relmq__queue_pop_many(r->env->mailboxes->to_receiver, items, sizeof(items) / sizeof(items[0]))) > 0)
		for (size_t i = 0; i < n; i++)
			take_back(r, items[i]);
	relmq__receiver_wake_workers(r);
}

/* --- what is unacked ------------------------------------------------------------------------ */

/* When the channel last had messages that were neither ready in the broker nor in the list `unacked`, or may have. */
static int64_t unsteady_ms(const relmq__channel *c, int64_t now_ms)
{
	bool ends = atomic_load(&c->state->leaving) || atomic_load(&c->receiver->env->control->draining);
	return c->conn.state != NULL && ends ? now_ms : c->steady_ms;
}

static relmq__report_unacked describe_unacked(
    const relmq__receiver *r, const relmq__queue_deliveries *in, int64_t now_ms, bool is_idle)
{
	relmq__report_unacked unacked = { .at_ms = now_ms, .changes = r->changes, .is_idle = is_idle };
	unacked.steady_ms = relmq__earlier(now_ms - in->unsteady_ms, now_ms - unsteady_ms(&r->main, now_ms));

	for (size_t i = 0; i < RELMQ__PARTITIONS_MAX; i++)
		if (in->partitions[i] != NULL)
			unacked.steady_ms =
			    relmq__earlier(unacked.steady_ms, now_ms - unsteady_ms(in->partitions[i], now_ms));

	for (const relmq_delivery *d = LIST_FIRST(&in->unacked); d != NULL; d = LIST_NEXT(d, broker.unacked)) {
		if (d->broker.due_us <= 0)
			continue;
		if (unacked.oldest_us == 0 || d->broker.due_us < unacked.oldest_us)
			unacked.oldest_us = d->broker.due_us;
		if (!d->broker.has_priority && d->broker.path == RELMQ__PARTITION_TO_WORKER)
			unacked.partitions_in_order |= UINT64_C(1) << d->broker.partition;
		else if (!d->broker.has_priority)
			unacked.in_order = true;
	}

	return unacked;
}

static bool has_finished_all(relmq__receiver *r)
{
	bool has = r->in_flight == 0 && !atomic_load(&r->env->control->draining);
	for (size_t i = 0; has && i < r->channel_count; i++)
		has = r->channels[i]->conn.state == NULL || relmq__channel_is_drained(r->channels[i]);
	return has;
}

void relmq__receiver_tell_unacked(relmq__receiver *r)
{
	int64_t now_ms = relmq__now_ms();
	if (now_ms < r->tell_unacked_at_ms)
		return;
	bool is_awaited = relmq__reporter_is_awaited(r->env->reporter), is_idle = is_awaited && has_finished_all(r);
	r->tell_unacked_at_ms = now_ms + (is_awaited ? RELMQ__IDLE_REPORT_MS : TELL_UNACKED_MS);
	for (size_t i = 0; i < r->env->queue_count; i++)
		relmq__reporter_unacked(r->env->reporter, i, describe_unacked(r, &r->by_queue[i], now_ms, is_idle));
}
