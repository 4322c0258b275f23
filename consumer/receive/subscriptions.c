/* consumer/receive/subscriptions.c - opens, leaves and closes the channel of each partition. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/receive/parts.h"

enum { STABLE_MS = 3000 }; /* without a failure of a partition's channel until their outage is over */

static relmq__work_queue *queue_of(const relmq__channel *c)
{
	return &c->receiver->env->queues[c->queue_index];
}

/* --- markers --------------------------------------------------------------------------------- */

/* Keeps one marker for the channel, and acks the other: the earlier one is enough, unless the later has a newer
 * epoch. */
static void take_marker(relmq__channel *c, uint64_t tag, int64_t epoch)
{
	uint64_t needless = tag;
	if (epoch != RELMQ__PROBE_EPOCH && (c->marker_tag == 0 || epoch > c->marker_epoch)) {
		needless = c->marker_tag;
		c->marker_tag = tag;
		c->marker_epoch = epoch;
	}
	relmq__acks_done(&c->acks, needless, relmq__now_ms());
}

/* Tells the router of the marker once all deliveries before it are done. A dropped delivery never is, and so blocks
 * it. */
static void pass_marker(relmq__channel *c)
{
	if (c->marker_tag == 0 || relmq__acks_first_open(&c->acks) != c->marker_tag)
		return;

	RELMQ_FAIL_POINT("resize.marker_reached");
	_Atomic int64_t *reached = &queue_of(c)->partitioning.all[c->partition].reached;
	atomic_store(reached, c->marker_epoch + 1);
	relmq__queue_wake(c->receiver->env->mailboxes->to_router);

	relmq__acks_done(&c->acks, c->marker_tag, relmq__now_ms());
	c->marker_tag = 0;
}

bool relmq__subscription_delivered(relmq__channel *c, relmq_delivery *d)
{
	int64_t epoch = relmq__msg_header_int(d->msg, RELMQ__H_MARKER, -1);

	c->last_delivery_ms = relmq__now_ms();
	if (c->first_ms == 0) {
		c->first_ms = c->last_delivery_ms;
		queue_of(c)->deferred_version++;
		atomic_fetch_or(&queue_of(c)->partitioning.active, relmq__partition_bit(c->partition));
	}

	if (epoch >= 0 && epoch < INT64_MAX) {
		take_marker(c, d->broker.tag, epoch);
		return true;
	}

	d->broker.path = RELMQ__PARTITION_TO_WORKER;
	d->broker.partition = c->partition;
	return false;
}

/* --- coming and going ------------------------------------------------------------------------ */

static relmq__channel *add_channel(relmq__receiver *r, unsigned queue_index, unsigned partition)
{
	relmq__work_queue *q = &r->env->queues[queue_index];
	relmq__channel *c = calloc(1, sizeof(*c));
	if (c == NULL || !relmq__channel_add(r, c, &q->partitioning.all[partition].channel)) {
		free(c);
		return NULL;
	}

	c->queue_index = queue_index;
	c->queue_end = queue_index + 1;
	c->is_partition = true;
	c->partition = partition;
	return c;
}

/* Opens a partition's channel, but only while the main channel is open, and on its host, which is known to answer. */
static bool open_if_due(relmq__channel *c)
{
	relmq__error err = {};
	const relmq__channel *first = &c->receiver->main;
	unsigned count = atomic_load(&queue_of(c)->partitioning.count);

	if (relmq__now_ms() < c->gone_until_ms && (count == 1 || c->partition >= count))
		return false;
	if (first->conn.state == NULL || relmq__now_ms() < c->open_at_ms)
		return false;
	if (!relmq__channel_may_open(c) || !relmq__rotation_allow(c))
		return false;

	if (!c->renews)
		c->conn.hosts = first->conn.hosts;
	c->first_ms = 0;
	c->marker_tag = 0;

	if (relmq__channel_open_partition(c, &err) != RELMQ_OK)
		relmq__channel_lost(c, &err);
	if (!relmq__conn_at_limit(&err))
		c->turn_ms = c->opened_ms;

	c->last_delivery_ms = c->opened_ms;
	c->renews = false;
	return true;
}

/* Releases a partition only after the owner has reported since the first delivery: a backup gets a partition when its
 * owner dies, so an earlier report may be a dead owner's. A backup without deliveries stays, as it may be only standing
 * by. */
static bool should_release(const relmq__channel *c)
{
	const relmq__partitioning *p = &queue_of(c)->partitioning;
	relmq__partition_set it = relmq__partition_bit(c->partition);
	if ((atomic_load(&p->owned) & it) != 0 || (c->first_ms == 0 && (atomic_load(&p->backed) & it) != 0))
		return false;
	int64_t since_ms = c->first_ms != 0 ? c->first_ms : c->opened_ms;
	return relmq__channel_may_release(c) && atomic_load(&p->all[c->partition].owner_seen_ms) > since_ms;
}

static void begin_to_leave(relmq__channel *c)
{
	const relmq__receiver_env *e = c->receiver->env;
	if (c->first_ms != 0)
		LOG_INFO(
		    "receiver", "queue %s: partition %u goes to its owner", queue_of(c)->settings->queue, c->partition);
	relmq__channel_leave(c, e->settings->consumer.shutdown_timeout_ms);
	RELMQ_FAIL_POINT("partition.releasing");
}

/* A handler that outlasts its partition's release goes on as after a lost connection: its claim makes the next consumer
 * wait. */
static void tick_open(relmq__channel *c)
{
	int64_t renew_after_ms = c->receiver->env->settings->consumer.renew_after_ms;

	pass_marker(c);
	if (atomic_load(&c->state->leaving))
		return;

	if (should_release(c)) {
		begin_to_leave(c);
	} else if (c->in_flight == 0 && renew_after_ms > 0 && relmq__now_ms() - c->last_delivery_ms >= renew_after_ms) {
		c->was_silent = true;
		relmq__channel_close(c); /* reconnect after a silence: see relmq__presence_silent() */
		relmq__hosts_leave(&c->conn.hosts);
		c->renews = true;
	}
}

static bool open_one(relmq__receiver *r, unsigned queue_index, relmq__partition_set wanted)
{
	relmq__channel **channels = r->by_queue[queue_index].partitions;

	for (unsigned i = 0; i < RELMQ__PARTITIONS_MAX && wanted >> i != 0; i++) {
		if ((wanted & relmq__partition_bit(i)) == 0)
			continue;
		if (channels[i] == NULL)
			channels[i] = add_channel(r, queue_index, i);
		if (channels[i] == NULL)
			continue;
		if (open_if_due(channels[i]))
			return true;
	}
	return false;
}

bool relmq__subscriptions_tick(relmq__receiver *r)
{
	for (size_t i = 1; i < r->channel_count; i++)
		if (r->channels[i]->is_partition && r->channels[i]->conn.state != NULL)
			tick_open(r->channels[i]);

	relmq__rotation_tick(r);

	for (unsigned i = 0; i < r->env->queue_count; i++) {
		const relmq__partitioning *p = &r->env->queues[i].partitioning;
		bool stays_away = atomic_load(&r->env->queues[i].agreed.leaves) ||
		    (r->presence.absent[i] && !r->presence.homes[i].passed);
		relmq__partition_set closed = stays_away ? 0 : ~atomic_load(&p->subscribed);
		if (open_one(r, i, atomic_load(&p->owned) & closed))
			return true;
		if (open_one(r, i, atomic_load(&p->backed) & closed))
			return true;
	}

	if (!r->partitions_outage.down || r->main.conn.state == NULL)
		return false;

	int64_t now_ms = relmq__now_ms();
	if (now_ms - r->partitions_failed_ms >= STABLE_MS && now_ms - r->main.opened_ms >= STABLE_MS)
		relmq__outage_over(&r->partitions_outage);
	return false;
}
