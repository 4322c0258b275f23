/* consumer/receive/handover.c - hands each new delivery on, and acks or nacks it when it is finished. */
#include <assert.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "consumer/receive/parts.h"
#include "dlx/ladder/ladder.h"
#include "records/message/sequence.h"
#include "records/waiting/failure_table.h"

enum {
	MANY_REDELIVERIES = 15, /* near the limit: a close adds one, and RabbitMQ 4 parks a message at 20 by default */
	BACKLOG_PART = 8        /* a channel with an eighth of its prefetch in flight counts as having a backlog */
};

/* --- what the broker says ------------------------------------------------------------------ */

static void on_channel_closed(void *arg, int code, amqp_bytes_t text)
{
	char reason[256];
	relmq__channel *c = arg;
	if (code == AMQP_ACCESS_REFUSED && c->node.probed_ms != 0) /* the account has lost the right to probe */
		c->receiver->majority.probe = RELMQ__PROBE_UNTRIED;
	relmq__channel_break(c, code, "closed the channel", relmq__bytes_text(text, reason, sizeof(reason)));
}

static void on_cancelled(void *arg, amqp_bytes_t consumer_tag)
{
	char tag[256];
	relmq__channel_break(arg, AMQP_NOT_FOUND,
	    "cancelled the consumer (queue deleted or moved, or consumer_timeout ran out)",
	    relmq__bytes_text(consumer_tag, tag, sizeof(tag)));
}

static void on_answered(void *arg, amqp_method_number_t method)
{
	if (method == AMQP_EXCHANGE_DELETE_OK_METHOD)
		relmq__nodes_heard(arg);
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

/* Competing consumers, retries, replays and messages that the broker has delayed have no order to keep. */
static bool has_order(const relmq__work_queue *q, const relmq_delivery *d)
{
	if (q->settings->consumers == RELMQ__CONSUMERS_ALL)
		return false;
	if (q->dlx->work_queue == RELMQ__QUEUE_FOREIGN && d->key.on_retry != RELMQ__WAITS_WITH_KEY)
		return false;

	bool is_repeated = d->attempt > 1 || relmq__msg_header_int(d->msg, "x-relmq-replayed", 0) != 0;
	if (is_repeated)
		return false;
	return relmq__msg_header(d->msg, "x-death") == NULL && relmq__msg_header(d->msg, "x-delay") == NULL;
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
	d->broker.overtaken = c->is_partition ? relmq__arrivals_add(&c->arrivals, last, d, c->prefetch, c->read_ms)
	                                      : relmq__arrivals_add(&in->arrivals, last, d, in->prefetch, c->read_ms);
}

/* A subscription that has been silent may have stood by until now. Another process then had its keys. */
static void note_takeover(relmq__channel *c, const relmq__work_queue *q, relmq_delivery *d)
{
	relmq__flow *flow = c->is_partition ? &c->flow : &c->receiver->by_queue[q->index].flow;
	int64_t now_us = relmq__now_us();
	if (now_us - flow->last_us > RELMQ__PARKED_IDS_MS * INT64_C(1000) || flow->generation != c->generation)
		flow->began_us = now_us;

	flow->last_us = now_us;
	flow->generation = c->generation;
	d->order.taken_over_us = flow->began_us;
}

static void hand_over(relmq__channel *c, relmq_delivery *d, unsigned queue_index)
{
	relmq__receiver *r = c->receiver;
	const relmq__receiver_env *e = r->env;
	relmq__work_queue *q = &e->queues[queue_index];

	relmq__identity_give(&q->identity, d);
	relmq__work_queue_assign(q, d);

	relmq__bodies_store(&e->mailboxes->bodies, d);
	d->broker.has_priority = (d->msg->props._flags & AMQP_BASIC_PRIORITY_FLAG) != 0;
	d->broker.due_us =
	    relmq__msg_header_int(d->msg, "x-relmq-due-us", relmq__msg_header_int(d->msg, "x-relmq-created-us", 0));
	LIST_INSERT_HEAD(&r->by_queue[queue_index].unacked, d, broker.unacked);
	check_order(c, q, d);
	note_takeover(c, q, d);

	q->unacked++;
	r->changes++;
	r->in_flight++;
	if (c->in_flight > q->prefetch / BACKLOG_PART || d->broker.delivered != RELMQ__DELIVERED_ONCE)
		c->backlog_ms = c->read_ms;
	c->in_flight++;
	c->often_redelivered += d->broker.delivered == RELMQ__DELIVERED_OFTEN;

	if (d->broker.path == RELMQ__PARTITION_TO_WORKER) {
		relmq__receiver_to_worker(r, d);
		return;
	}

	r->presence.last_delivery_ms[queue_index] = relmq__now_ms();
	atomic_store(&q->gets_all_keys, !r->by_queue[queue_index].to_router);
	relmq__sides_give(r, d);
}

/* Whether the message may have killed its last consumer. All messages of a dead consumer are redelivered, and recording
 * their starts costs a commit more. So a message that was redelivered once runs as any other, and may kill one more
 * process. A classic queue has no count, so there the first redelivery is enough. A foreign queue may be classic, and a
 * count may then be a header from an earlier queue, which never rises. */
static bool may_crash(const relmq__work_queue *q, const relmq__msg *msg, bool redelivered)
{
	enum { UNKNOWN = 2 };
	if (!redelivered)
		return false;
	if (q->dlx->work_queue == RELMQ__QUEUE_FOREIGN)
		return true;

	/* RabbitMQ 4.3 also sends x-acquired-count, and leaves out x-delivery-count while that is 0. */
	int64_t otherwise = relmq__msg_header_int(msg, "x-acquired-count", 0) > 0 ? 0 : UNKNOWN;
	return relmq__msg_header_int(msg, "x-delivery-count", otherwise) > 1;
}

static relmq__delivered how_often(const relmq__msg *msg, bool redelivered)
{
	if (!redelivered)
		return RELMQ__DELIVERED_ONCE;
	bool often = relmq__msg_header_int(msg, "x-delivery-count", 0) >= MANY_REDELIVERIES;
	return often ? RELMQ__DELIVERED_OFTEN : RELMQ__DELIVERED_AGAIN;
}

/* Notes the tag, and finds the delivery's queue. False: the broker has sent what was not asked for. */
static bool accept_tag(relmq__channel *c, amqp_bytes_t consumer_tag, uint64_t tag, unsigned *queue_index)
{
	if (!queue_of(c->receiver, consumer_tag, queue_index))
		return false;
	if (!relmq__acks_delivered(&c->acks, tag))
		return false;
	return c->in_flight < RELMQ__IN_FLIGHT_FACTOR * c->room;
}

static void on_deliver(void *arg, relmq__msg *msg, amqp_bytes_t consumer_tag, uint64_t tag, bool redelivered)
{
	relmq__channel *c = arg;
	unsigned index;
	relmq_delivery *d = relmq__delivery_new(msg);
	if (d == NULL) {
		relmq__channel_break(c, 0, "sent a message that the consumer cannot take", "out of memory");
		return;
	}
	if (!accept_tag(c, consumer_tag, tag, &index)) {
		relmq__channel_break(
		    c, 0, "sent what was not asked for", "a message with an unknown tag, or far beyond the prefetch");
		relmq__delivery_free(d);
		return;
	}

	/* The router has done this for the messages of a partition. */
	if (!c->is_partition && !relmq__ladder_note_return(msg, c->receiver->env->queues[index].settings->queue)) {
		relmq__channel_break(c, 0, "sent a message that the consumer cannot take", "out of memory");
		relmq__delivery_free(d);
		return;
	}

	d->broker.channel = c->state;
	d->broker.generation = c->generation;
	d->broker.tag = tag;
	c->gets_returned = redelivered;
	d->may_crash = may_crash(&c->receiver->env->queues[index], msg, redelivered);
	d->broker.delivered = how_often(msg, redelivered);

	/* An unwanted message gets no ack, so the broker takes it back when the channel closes. */
	bool unwanted =
	    atomic_load(&c->receiver->env->control->draining) || atomic_load(&c->state->leaving) || c->is_broken;
	if (unwanted || (c->is_partition && relmq__subscription_delivered(c, d)))
		relmq__delivery_free(d);
	else
		hand_over(c, d, index);
}

const relmq__events relmq__receiver_events = {
	.deliver = on_deliver,
	.cancelled = on_cancelled,
	.channel_closed = on_channel_closed,
	.answered = on_answered,
};

/* --- finished deliveries -------------------------------------------------------------------- */

/* Has the work queue park the message. */
static void nack(relmq__channel *c, const relmq_delivery *d)
{
	(void) relmq__acks_given_back(&c->acks, d->broker.tag, relmq__now_ms()); /* a tag is finished only once */

	RELMQ_FAIL_POINT("consumer.before_ack");
	relmq__conn_begin(&c->conn);
	int rc = amqp_basic_nack(c->conn.state, RELMQ__CHANNEL, d->broker.tag, 0, 0);
	relmq__conn_end(&c->conn);

	if (rc != AMQP_STATUS_OK)
		relmq__channel_break(c, rc, "took no basic.nack", amqp_error_string2(rc));
}

/* The only place where a user's message gets its ack or nack. subscriptions.c acks relmq's markers and probes. */
static void answer_broker(relmq__channel *c, const relmq_delivery *d)
{
	assert(relmq__state_is_final(d->state));

	switch (relmq__state_reply(d->state)) {
	case RELMQ__SEND_ACK:
		relmq__acks_done(&c->acks, d->broker.tag, relmq__now_ms());
		break;
	case RELMQ__SEND_NACK:
		nack(c, d);
		break;
	case RELMQ__SEND_NOTHING:
		break;
	}
}

static void finish(relmq__channel *c, relmq_delivery *d)
{
	const relmq__receiver_env *e = c->receiver->env;
	bool current = !relmq__delivery_channel_gone(d);

	LIST_REMOVE(d, broker.unacked);
	if (!current || d->state == RELMQ__DELIVERY_DROPPED)
		c->receiver->by_queue[d->queue_index].unsteady_ms = relmq__now_ms();

	assert(c->in_flight > 0);
	e->queues[d->queue_index].unacked--;
	c->receiver->in_flight--;
	c->receiver->changes++;
	c->in_flight--;
	if (c->in_flight > e->queues[d->queue_index].prefetch / BACKLOG_PART)
		c->backlog_ms = c->read_ms;
	c->often_redelivered -= d->broker.delivered == RELMQ__DELIVERED_OFTEN;

	/* Each opening of a channel counts its tags from 1. So the tag of an earlier one would ack another message. */
	if (current)
		answer_broker(c, d);
	relmq__mailboxes_free_delivery(e->mailboxes, d);
}

static void take_back(relmq__receiver *r, relmq_delivery *d)
{
	unsigned queue_index = d->queue_index;

	if (d->broker.path != RELMQ__QUEUE_TO_ROUTER)
		relmq__receiver_from_worker(r, d);

	if (relmq__sides_take_back(r, d))
		finish(d->broker.channel->owner, d);
	relmq__sides_change_if_due(r, queue_index);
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
