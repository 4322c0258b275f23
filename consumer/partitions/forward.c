/* consumer/partitions/forward.c - publishes a work queue's deliveries to its partitions, one of a key at a time. */
#include <zlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "consumer/delivery/expiration.h"
#include "consumer/partitions/route.h"
#include "dlx/ladder/ladder.h"
#include "mq/priority.h"

enum {
	WINDOW = 1000,
	WINDOW_BYTES = 8 << 20,
	CONFIRM_TIMEOUT_MS = 30000,
	MARKER_AGAIN_MS = 5000, /* until a confirmed marker is repeated: its consumer may die before it answers */
	MARKER_RETRY_MS = 500,  /* until a marker that was not confirmed is repeated */
	NACK_GAP_MS = 1000,     /* so long without a nack ends a run of nacks */
	NACKS_MS = 5000         /* after a run of nacks this long, the connection is replaced */
};

/* The pauses are short, because the work queue's prefetch soon holds only messages of the refusing partition. */
static const relmq__pause_rules pause_rules = { .after = 1, .first_ms = 20, .max_ms = 200, .shorter_percent = 50 };

/* Returns the delivery to the receiver, which acks a finished one and passes any other on to a worker. */
static void hand_back(relmq__queue_router *r, relmq_delivery *d)
{
	TAILQ_REMOVE(&r->deliveries, d, link);
	if (relmq__state_is_pending(d->state))
		relmq__delivery_move(d, RELMQ__DELIVERY_QUEUED);
	d->item = (relmq__item){ 0 };
	relmq__mailboxes_return(r->env->mailboxes, d);
}

static void drop(relmq__queue_router *r, relmq_delivery *d)
{
	relmq__delivery_drop(d);
	hand_back(r, d);
}

/* Sends the delivery to a worker, which records the failure and parks the message like any other. */
static void reject(relmq__queue_router *r, relmq_delivery *d)
{
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	hand_back(r, d);
}

/* --- the broker's answers -------------------------------------------------------------------- */

static void note_refusal(relmq__queue_router *r, const relmq_delivery *d)
{
	relmq__window *w = &r->windows[d->route.partition];
	bool full = d->item.refusal == RELMQ__REFUSED_NACK;
	if (!relmq__window_refused(w, &pause_rules, relmq__window_wait_ms(w) == 0))
		return;

	(void) relmq__fail(&r->send_error, RELMQ_EBROKER, RELMQ_F_RETRY, "partition %s.p%u takes no messages: %s",
	    r->name, d->route.partition,
	    full ? "it is full or has no leader; see whether its consumer keeps up" : d->item.reason);
	relmq__repeats_log(&r->log, "%s; they wait in the work queue", r->send_error.text);
}

static void note_nack(relmq__queue_router *r)
{
	int64_t now_ms = relmq__now_ms();
	if (now_ms - r->nacks_to_ms > NACK_GAP_MS)
		r->nacks_from_ms = now_ms;
	r->nacks_to_ms = now_ms;
}

/* Replaces the connection after a long run of nacks. A channel remembers that a queue is full until the queue tells it
 * otherwise, once. If that notice is lost, as when the leader dies, the channel refuses messages for ever. */
static void replace_if_refusing(relmq__queue_router *r)
{
	if (r->nacks_to_ms - r->nacks_from_ms < RELMQ_FAIL_NUMBER("router.nacks_ms", NACKS_MS) ||
	    r->sender.window.count > 0)
		return;
	relmq__sender_close(&r->sender);
	relmq__hosts_leave(&r->sender.conn.hosts);
	RELMQ_FAIL_POINT("router.replacing");
	r->nacks_from_ms = r->nacks_to_ms = 0;
}

static bool note_marker_outcome(relmq__queue_router *r, relmq__item *item, relmq__outcome outcome)
{
	if ((uintptr_t) item - (uintptr_t) r->markers >= sizeof(r->markers))
		return false;

	relmq__marker *m = (relmq__marker *) item;
	bool counts = outcome == RELMQ__CONFIRMED && m->header.value.value.i64 == r->layout.epoch;
	if (outcome == RELMQ__CONFIRMED && m->header.value.value.i64 == RELMQ__PROBE_EPOCH)
		r->taking |= relmq__partition_bit((unsigned) (m - r->markers));
	m->due_ms = relmq__now_ms() + (counts ? MARKER_AGAIN_MS : MARKER_RETRY_MS);
	item->props = NULL;
	return true;
}

static void on_outcome(void *arg, relmq__item *item, relmq__outcome outcome)
{
	relmq__queue_router *r = arg;

	r->missing = r->missing || (outcome == RELMQ__REFUSED && item->refusal == RELMQ__REFUSED_RETURNED);
	if (outcome == RELMQ__REFUSED && item->refusal == RELMQ__REFUSED_NACK)
		note_nack(r);
	if (note_marker_outcome(r, item, outcome))
		return;

	relmq_delivery *d = (relmq_delivery *) item;
	relmq__window *w = &r->windows[d->route.partition];
	w->in_flight--;
	relmq__delivery_move(
	    d, outcome == RELMQ__CONFIRMED ? RELMQ__DELIVERY_CONFIRMED : RELMQ__DELIVERY_FOR_PARTITION);

	if (outcome == RELMQ__CONFIRMED) {
		RELMQ_FAIL_POINT("router.confirmed");
		if (relmq__window_wait_ms(w) == 0) /* paused: this message was sent together with a refused one */
			relmq__window_resume(w);
	} else if (outcome == RELMQ__REFUSED && item->permanent) {
		relmq_delivery_reason(d, "the message cannot be sent to its partition: %s", item->reason);
		reject(r, d);
	} else {
		if (outcome == RELMQ__REFUSED)
			note_refusal(r, d);
		relmq__bodies_store(&r->env->mailboxes->bodies, d);
	}
}

static void lose(relmq__queue_router *r, const relmq__error *err)
{
	r->send_error = *err;
	relmq__reporter_sender_failed(r->env->reporter, err);
	relmq__sender_lost(&r->sender);
	relmq__outage_failed(&r->broker, err);
}

void relmq__forward_read_confirms(relmq__queue_router *r)
{
	relmq__error err;
	relmq__left_node_follow(&r->env->mailboxes->left_node, &r->sender, &r->followed_ms);
	if (relmq__sender_is_open(&r->sender)) {
		relmq_code code = relmq__sender_pump(&r->sender, &err);
		if (code != RELMQ_OK)
			lose(r, &err);
	}

	bool helps = r->sender.answered_ms > r->broker.retry_at_ms || TAILQ_EMPTY(&r->deliveries);
	if (helps && relmq__sender_is_open(&r->sender)) /* an open connection alone does not end the outage */
		relmq__outage_over(&r->broker);
	replace_if_refusing(r);
}

/* --- sending --------------------------------------------------------------------------------- */

static bool is_ready(relmq__queue_router *r)
{
	relmq__error err;
	if (!relmq__sender_is_open(&r->sender) && relmq__outage_wait_ms(&r->broker) == 0) {
		relmq_code code =
		    relmq__sender_open(&r->sender, &r->env->settings->rabbitmq, "relmq-consumer router", &err);
		if (code == RELMQ_OK)
			code = relmq__left_node_check(&r->env->mailboxes->left_node, &r->sender, &err);
		if (code != RELMQ_OK)
			lose(r, &err);
	}
	return relmq__sender_ready(&r->sender);
}

bool relmq__forward_send(relmq__queue_router *r, relmq__item *item)
{
	relmq__error err;
	if (!is_ready(r))
		return false;
	if (!relmq__sender_takes(&r->sender, item))
		return false;

	if (relmq__sender_publish(&r->sender, item, &err) != RELMQ_OK)
		lose(r, &err);
	return true;
}

/* Every process, also of a later version, must choose the same partition. */
static unsigned partition_of(const relmq_delivery *d, unsigned count)
{
	amqp_bytes_t key = relmq__delivery_order_key(d);
	if (key.len == 0)
		key = relmq__delivery_id_bytes(d);
	return (unsigned) (crc32(0, key.bytes, (uInt) key.len) % count);
}

/* Addresses the message to its partition. From RabbitMQ 4.0 to 4.2 the priority is removed: one message in three
 * overtakes those with a high priority, and that one could be a marker. */
static bool address(relmq__queue_router *r, relmq_delivery *d, unsigned partition)
{
	static const char *const marker[] = { RELMQ__H_MARKER };
	relmq__msg *m = d->msg;
	unsigned version = relmq__conn_version(&r->sender.conn);

	if (relmq__msg_header(m, RELMQ__H_MARKER) != NULL && !relmq__msg_edit_headers(m, marker, 1, NULL, 0))
		return false;
	if (relmq__expiration_applies(d) && !relmq__expiration_note_arrival(d, relmq__totals_clock_us(r->env->stats)))
		return false;
	if (!relmq__ladder_to_partition(m, r->name, partition))
		return false;

	static atomic_bool priority_told;
	if (version >= 40000 && version < 40300)
		relmq__msg_remove_priority(
		    m, &priority_told, r->name, "on RabbitMQ 4.0 to 4.2, it would break the order of a partition");

	d->item = (relmq__item){ .exchange = m->exchange, .routing_key = m->routing_key, .props = &m->props };
	d->route.partition = partition;
	return true;
}

/* False: send no later delivery in this pass, or an isolated message would never find the sender empty. */
static bool try_to_send(relmq__queue_router *r, relmq_delivery *d, relmq__error *err)
{
	unsigned partition = partition_of(d, r->layout.count);
	relmq__window *w = &r->windows[partition];
	if (relmq__window_room(w) == 0)
		return true;

	bool addressed = d->item.props != NULL && d->route.partition == partition;
	if (!relmq__sender_ready(&r->sender) || (!addressed && !address(r, d, partition)) ||
	    !relmq__sender_takes(&r->sender, &d->item))
		return false;

	if (!relmq__mailboxes_load_body(r->env->mailboxes, d)) {
		drop(r, d);
		return false;
	}

	d->item.body = d->msg->body;
	relmq__delivery_move(d, RELMQ__DELIVERY_PUBLISHED);
	d->route.epoch = r->layout.epoch;
	w->in_flight++;
	return relmq__sender_publish(&r->sender, &d->item, err) == RELMQ_OK;
}

static void send_all(relmq__queue_router *r)
{
	relmq__burst burst;
	relmq__error err = {};

	relmq__idset_clear(&r->busy_keys);
	relmq__sender_gather(&r->sender, &burst);

	for (relmq_delivery *d = TAILQ_FIRST(&r->deliveries), *next; d != NULL; d = next) {
		next = TAILQ_NEXT(d, link);
		if (relmq__idset_has(&r->busy_keys, d->key.hash))
			continue;
		if (!relmq__idset_add(&r->busy_keys, d->key.hash))
			break;

		if (d->state != RELMQ__DELIVERY_FOR_PARTITION)
			continue;
		if (!try_to_send(r, d, &err))
			break;
	}

	relmq_code code = err.code;
	if (code == RELMQ_OK)
		code = relmq__sender_flush(&r->sender, &err);
	if (code != RELMQ_OK)
		lose(r, &err);
	else if (r->sender.window.count > 0)
		RELMQ_FAIL_POINT("router.sent");
}

/* --- a pass ---------------------------------------------------------------------------------- */

/* The fence: the layout was read after the confirm. If no resize had begun by then, the published copy is ahead of
 * every marker, and the delivery is acked. Otherwise the message is sent again when the resize has ended. */
static void fence(relmq__queue_router *r, relmq_delivery *d)
{
	if (d->route.epoch != r->layout.epoch || relmq__layout_resizes(&r->layout)) {
		relmq__delivery_move(d, RELMQ__DELIVERY_FOR_PARTITION);
		return;
	}
	RELMQ_FAIL_POINT("router.fenced");
	relmq__delivery_move(d, RELMQ__DELIVERY_ROUTED);
}

void relmq__forward_pass(relmq__queue_router *r, bool fresh)
{
	atomic_bool *recalled = &r->queue->partitioning.recalled;
	bool steady = fresh && !relmq__layout_resizes(&r->layout);
	if (steady && r->layout.count == 1 && !TAILQ_EMPTY(&r->deliveries))
		atomic_store(recalled, true);
	bool gives_back = atomic_load(recalled);

	for (relmq_delivery *d = TAILQ_FIRST(&r->deliveries), *next; d != NULL; d = next) {
		next = TAILQ_NEXT(d, link);
		if (d->state == RELMQ__DELIVERY_PUBLISHED)
			continue;

		if (d->state == RELMQ__DELIVERY_CONFIRMED && fresh)
			fence(r, d);
		if (d->state != RELMQ__DELIVERY_ROUTED && relmq__delivery_stale(d, &r->env->control->draining))
			drop(r, d);
		else if (d->state == RELMQ__DELIVERY_ROUTED || gives_back)
			hand_back(r, d);
		else if (relmq__delivery_id_bytes(d).len == 0)
			reject(r, d); /* identity.c has set the reason */
	}

	if (TAILQ_EMPTY(&r->deliveries)) {
		for (size_t i = 0; i < RELMQ__PARTITIONS_MAX; i++)
			relmq__window_resume(&r->windows[i]);
		return;
	}

	if (!steady || gives_back)
		return;
	if (is_ready(r))
		send_all(r);
}

relmq__partition_set relmq__forward_refusing(const relmq__queue_router *r)
{
	relmq__partition_set set = 0;
	for (unsigned i = 0; i < r->layout.count; i++)
		set |= r->windows[i].paused ? relmq__partition_bit(i) : 0;
	return set;
}

/* Looks only at the front of the list, because the oldest deliveries have been delivered most often. */
relmq__partition_set relmq__forward_near_limit(const relmq__queue_router *r)
{
	relmq__partition_set set = 0;
	const relmq_delivery *d = TAILQ_FIRST(&r->deliveries);
	for (; d != NULL && d->broker.delivered == RELMQ__DELIVERED_OFTEN; d = TAILQ_NEXT(d, link)) {
		unsigned partition = partition_of(d, r->layout.count);
		set |= r->sender.blocked || r->windows[partition].paused ? relmq__partition_bit(partition) : 0;
	}
	return set;
}

bool relmq__forward_init(relmq__queue_router *r)
{
	TAILQ_INIT(&r->deliveries);
	r->broker = (relmq__outage) RELMQ__OUTAGE_INIT("router", "rabbitmq");
	r->broker.where = r->sender.conn.hosts.text;

	r->sender.max_count = WINDOW;
	r->sender.max_bytes = WINDOW_BYTES;
	r->sender.confirm_timeout_ms = CONFIRM_TIMEOUT_MS;
	r->sender.outcome = on_outcome;
	r->sender.arg = r;
	r->sender.subject = "router";
	return relmq__sender_init(&r->sender) && relmq__idset_init(&r->busy_keys, WINDOW);
}

void relmq__forward_free(relmq__queue_router *r)
{
	if (r->sender.window.count == 0)
		relmq__sender_close(&r->sender);
	relmq__sender_free(&r->sender);
	while (!TAILQ_EMPTY(&r->deliveries))
		drop(r, TAILQ_FIRST(&r->deliveries));
	relmq__idset_free(&r->busy_keys);
}
