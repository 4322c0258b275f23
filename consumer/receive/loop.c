/* consumer/receive/loop.c - polls the broker and the workers, and drains at a stop. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/loops.h"
#include "consumer/receive/parts.h"
#include "consumer/receive/receiver.h"

enum {
	FRAMES_PER_TURN = 512, /* frames read before acks get their turn */
	TICK_MS = 100,         /* the longest sleep, for heartbeats, single acks and a stop */
	ACK_TICK_MS = 40,      /* between the acks for which no thread wakes the receiver */
	STABLE_MS = 1000,      /* a channel that has stayed open so long ends an outage */
};

/* Most other channels are quiet, so their connections are read only on input, or now and then for the heartbeats. */
static bool needs_read(const relmq__channel *c, const struct pollfd *fd)
{
	return relmq__channel_is_main(c) || fd->revents != 0 || relmq__conn_has_buffered(&c->conn) ||
	    relmq__now_ms() - c->read_ms >= TICK_MS;
}

static relmq_code turn(relmq__channel *c, const struct pollfd *fd, relmq__error *err)
{
	relmq__receiver *r = c->receiver;
	relmq_code code = RELMQ_OK;

	if (needs_read(c, fd)) {
		c->read_ms = relmq__now_ms();
		code = relmq__dispatch(&c->dispatcher, FRAMES_PER_TURN, err);
		if (code == RELMQ_OK)
			code = relmq__dispatch_renew(&c->dispatcher, err);
		relmq__receiver_collect(r);
	}

	if (atomic_exchange(&c->state->body_lost, false))
		relmq__channel_break(c, 0, "has to deliver the unacknowledged messages again",
		    "a message could not be read from its file");
	if (code == RELMQ_OK && c->is_broken) {
		*err = c->broken;
		code = RELMQ_EBROKER;
	}

	if (code == RELMQ_OK && (r->was_woken || relmq__now_ms() >= c->ack_at_ms)) {
		c->ack_at_ms = relmq__now_ms() + ACK_TICK_MS;
		code = relmq__channel_send_acks(c, false, err);
	}

	return code;
}

static void wait_for_work(relmq__receiver *r, int timeout)
{
	for (size_t i = 0; i < r->channel_count; i++) {
		const relmq__channel *c = r->channels[i];
		r->fds[i] = (struct pollfd){ .fd = relmq__conn_fd(&c->conn), .events = POLLIN };
		if (c->conn.state != NULL && relmq__conn_has_buffered(&c->conn))
			timeout = 0;
		else if (c->conn.state != NULL && c->acks.ready > 0 && timeout > ACK_TICK_MS)
			timeout = ACK_TICK_MS;
	}

	r->fds[r->channel_count] =
	    (struct pollfd){ .fd = relmq__queue_fd(r->env->mailboxes->to_receiver), .events = POLLIN };
	(void) poll(r->fds, r->channel_count + 1, timeout);

	r->was_woken = r->fds[r->channel_count].revents != 0;
	if (r->was_woken)
		relmq__queue_clear_wake(r->env->mailboxes->to_receiver);
}

/* Reconnects if a queue has been silent for long, which costs nothing while no delivery is in flight. Perhaps only this
 * node of the broker is silent, so the receiver goes to the next host of the list. */
static void renew_if_silent(relmq__channel *c)
{
	if (c->in_flight > 0 || !relmq__presence_silent(&c->receiver->presence, c->queue_index, c->queue_end))
		return;
	c->was_silent = c->renews = true;
	relmq__channel_close(c);
	relmq__hosts_leave(&c->conn.hosts);
}

/* A channel that breaks right after each opening must not be reopened at full speed. */
static void end_outage_if_stable(relmq__channel *c)
{
	if (c->outage.down && relmq__now_ms() - c->opened_ms >= STABLE_MS)
		relmq__outage_over(&c->outage);
}

/* Tries to open one channel of work queues, because that blocks: the main channel, or else the one that has been due
 * for the longest time. True: it has tried. */
static bool open_one(relmq__receiver *r)
{
	relmq__channel *next = NULL;
	if (r->main.conn.state == NULL)
		return relmq__channel_open_if_due(&r->main);

	for (size_t i = 1; i < r->channel_count; i++) {
		relmq__channel *c = r->channels[i];
		if (c->is_partition || c->conn.state != NULL || !relmq__channel_may_open(c))
			continue;
		if (next == NULL || c->outage.retry_at_ms < next->outage.retry_at_ms)
			next = c;
	}
	return next != NULL && relmq__channel_open_if_due(next);
}

/* True: another channel may be waiting to be opened. */
static bool serve_channels(relmq__receiver *r)
{
	relmq__error err;
	bool has_tried = open_one(r);

	for (size_t i = 0; i < r->channel_count; i++) {
		relmq__channel *c = r->channels[i];
		if (c->conn.state == NULL)
			continue;

		if (turn(c, &r->fds[i], &err) != RELMQ_OK) {
			relmq__channel_lost(c, &err);
		} else if (!c->is_partition) {
			end_outage_if_stable(c);
			renew_if_silent(c);
		}
	}

	if (r->main.conn.state != NULL)
		relmq__receiver_consume_found(r);
	return has_tried;
}

/* Without a broker, the key scheduler brings all messages, and the workers park them. So the process counts as
 * subscribed and connected while it has its database. */
static void serve_without_broker(relmq__receiver *r)
{
	const relmq__receiver_env *e = r->env;
	bool up = relmq__session_pool_ready(e->sessions);
	atomic_store(&e->stats->ladder_up, up);

	if (atomic_exchange(&r->main.state->generation, up) == 0 && up)
		relmq__queue_wake(e->mailboxes->to_scheduler);

	for (size_t i = 0; i < e->queue_count; i++) {
		relmq__reporter_subscribed(e->reporter, i, up && !atomic_load(&e->queues[i].agreed.leaves));
		relmq__work_queue_tick_logs(&e->queues[i]);
	}

	if (up && !r->has_begun)
		LOG_INFO("receiver", "consuming %zu queue(s) from message_deferred, without a broker", e->queue_count);
	r->has_begun = r->has_begun || up;
}

/* True: there is more to do at once, so the receiver must not sleep. */
static bool serve(relmq__receiver *r)
{
	if (r->env->settings->broker == RELMQ__BROKER_NONE) {
		serve_without_broker(r);
		return false;
	}

	bool has_opened = serve_channels(r);
	relmq__nodes_tick(r);
	relmq__leaving_tick(r);
	relmq__receiver_tell_unacked(r);
	return relmq__subscriptions_tick(r) || has_opened;
}

static void log_stats(relmq__receiver *r)
{
	int64_t every_ms = r->env->settings->consumer.stats_interval_ms;
	int64_t now_ms = relmq__now_ms();
	if (every_ms == 0 || now_ms < r->log_at_ms)
		return;

	bool first = r->log_at_ms == 0;
	r->log_at_ms = now_ms + every_ms;
	if (first)
		return;

	relmq_consumer_stats stats;
	relmq__buf text = { 0 };
	relmq__totals_read(r->env->stats, atomic_load(&r->env->sessions->workers_up),
	    atomic_load(&r->main.state->generation) != 0, &stats);
	relmq__totals_json(&text, &r->logged, &stats);
	if (!text.failed)
		LOG_INFO("stats", "%s", text.data);

	relmq__buf_free(&text);
	r->logged = stats;
}

static size_t all_in_flight(const relmq__receiver *r)
{
	return r->in_flight + atomic_load(&r->env->mailboxes->held_in_flight);
}

/* All acks are sent first, so that the channels' waits for their queues overlap. */
static void close_channels(relmq__receiver *r)
{
	relmq__error err;

	for (size_t i = 0; i < r->channel_count; i++) {
		if (r->channels[i]->conn.state == NULL)
			continue;
		if (relmq__channel_send_acks(r->channels[i], true, &err) != RELMQ_OK)
			relmq__channel_lost(r->channels[i], &err);
	}

	for (size_t i = 0; i < r->channel_count; i++)
		relmq__channel_close(r->channels[i]);
}

static relmq_code loop(relmq__receiver *r, relmq__error *err)
{
	const relmq__receiver_env *e = r->env;
	int64_t stop_by = 0;

	for (;;) {
		relmq__loop_turn();

		if (stop_by == 0 && atomic_load(&e->control->stop)) {
			stop_by = relmq__now_ms() + e->settings->consumer.shutdown_timeout_ms;
			atomic_store(&e->control->draining, true);
			LOG_INFO("receiver", "stopping: %zu deliveries in flight", all_in_flight(r));
			relmq__mailboxes_wake_all(e->mailboxes);
		}

		relmq__receiver_collect(r);
		atomic_store(&e->stats->in_flight, all_in_flight(r));
		atomic_store(&e->stats->queues_failing, relmq__tally_failing_queues(e->mailboxes->tally));

		if (stop_by != 0 && all_in_flight(r) == 0)
			break;
		if (stop_by != 0 && relmq__now_ms() >= stop_by)
			return relmq__fail(err, RELMQ_ETIMEDOUT, 0,
			    "%zu deliveries were not finished within shutdown_timeout; they are "
			    "delivered again",
			    all_in_flight(r));

		bool more = serve(r);
		log_stats(r);
		wait_for_work(r, more ? 0 : TICK_MS);
	}

	relmq__reporter_stop(e->reporter); /* the last report is written while the channels close */
	close_channels(r);
	return RELMQ_OK;
}

static bool init(relmq__receiver *r, const relmq__receiver_env *e)
{
	memset(r, 0, sizeof(*r));
	r->env = e;
	r->events = &relmq__receiver_events;

	r->partitions_outage = (relmq__outage) RELMQ__OUTAGE_INIT("receiver", "a partition");
	r->majority = (relmq__majority){ .settings = e->settings, .queue = e->queues[0].settings->queue };
	r->main.room = e->mailboxes->capacity / RELMQ__IN_FLIGHT_FACTOR;

	r->last_arrivals = calloc(RELMQ__KEY_SLOTS, sizeof(*r->last_arrivals));
	r->by_queue = calloc(e->queue_count, sizeof(*r->by_queue));
	for (size_t i = 0; r->by_queue != NULL && i < e->queue_count; i++) {
		TAILQ_INIT(&r->by_queue[i].recalled);
		r->by_queue[i].to_router = e->queues[i].settings->partitions > 1;
	}

	if (r->by_queue == NULL || r->last_arrivals == NULL)
		return false;
	if (!relmq__presence_init(&r->presence, e->settings, e->queues, e->queue_count))
		return false;
	return relmq__channel_add(r, &r->main, &e->mailboxes->main_channel);
}

static void fini(relmq__receiver *r)
{
	for (size_t i = 0; i < r->channel_count; i++) {
		relmq__channel_free(r->channels[i]);
		if (i > 0)
			free(r->channels[i]);
	}

	for (size_t i = 0; r->by_queue != NULL && i < r->env->queue_count; i++)
		relmq__arrivals_free(&r->by_queue[i].arrivals);

	free(r->channels);
	free(r->fds);
	free(r->by_queue);
	free(r->last_arrivals);
	relmq__presence_free(&r->presence);
}

relmq_code relmq__receiver_run(const relmq__receiver_env *e, relmq__error *err)
{
	relmq__receiver *r = malloc(sizeof(*r)); /* the application's thread may have a stack of only 128 KiB */
	if (r == NULL)
		return relmq__fail_nomem(err);

	relmq__loop_begin("receiver");
	relmq_code code = init(r, e) ? loop(r, err) : relmq__fail_nomem(err);
	relmq__loop_end();

	fini(r);
	free(r);
	return code;
}
