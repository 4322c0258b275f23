/* consumer/receive/receiver.c - polls the broker and the workers, and drains at a stop. */
#include "consumer/receive/receiver.h"

#include <poll.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/loops.h"
#include "consumer/receive/handover.h"

enum {
	BUDGET = 512,  /* frames read before acks get their turn */
	TICK_MS = 100, /* heartbeats, single acks, stop */
	ACK_TICK_MS = 5,
	PROVEN_MS = 1000, /* a channel that lived so long ends an outage */
};

static relmq_code turn(relmq__receiver *r, relmq_error *err)
{
	relmq_code code = relmq__dispatch(&r->dispatcher, BUDGET, err);
	relmq__receiver_wake_workers(r);
	if (atomic_exchange(&r->engine->body_lost, false))
		relmq__receiver_break(r, 0, "has to repeat", "a message could not be read from its file");
	if (code == RELMQ_OK && r->is_broken) {
		*err = r->broken;
		code = RELMQ_EBROKER;
	}
	relmq__receiver_collect(r);
	if (code == RELMQ_OK)
		code = relmq__receiver_send_acks(r, false, err);
	return code == RELMQ_OK ? relmq__receiver_consume_found(r, err) : code;
}

static void rest(relmq__receiver *r)
{
	struct pollfd fds[2] = {
		{ .fd = relmq__queue_fd(r->engine->finished), .events = POLLIN },
		{ .fd = relmq__conn_fd(&r->conn), .events = POLLIN },
	};
	int timeout = TICK_MS;
	if (r->conn.state != NULL && relmq__conn_has_buffered(&r->conn))
		timeout = 0;
	else if (r->acks.ready > 0)
		timeout = ACK_TICK_MS;
	(void) poll(fds, 2, timeout);
	relmq__queue_clear_wake(r->engine->finished);
}

/* Reconnecting costs nothing while no delivery is in flight. Perhaps only this node is silent, so the receiver goes to
 * the next host of the list. */
static void renew_if_silent(relmq__receiver *r)
{
	if (r->in_flight > 0 || !relmq__presence_silent(&r->presence))
		return;
	relmq__receiver_close(r);
	relmq__hosts_leave(&r->conn.hosts);
	r->renews = true;
}

/* A channel that breaks right after each opening must not be reopened at full speed. */
static void proven(relmq__receiver *r)
{
	if (r->outage.down && relmq__now_ms() - r->opened_ms >= PROVEN_MS)
		relmq__outage_over(&r->outage);
}

static void log_stats(relmq__receiver *r)
{
	int64_t every_ms = r->engine->settings->consumer.stats_interval_ms;
	int64_t now_ms = relmq__now_ms();
	if (every_ms == 0 || now_ms < r->log_at_ms)
		return;
	bool first = r->log_at_ms == 0;
	r->log_at_ms = now_ms + every_ms;
	if (first)
		return;
	relmq_consumer_stats stats;
	relmq__buf text = { 0 };
	relmq__engine_stats_read(r->engine, &stats);
	relmq__engine_stats_json(&text, &r->logged, &stats);
	if (!text.failed)
		LOG_INFO("stats", "%s", text.data);
	relmq__buf_free(&text);
	r->logged = stats;
}

static size_t all_in_flight(const relmq__receiver *r)
{
	return r->in_flight + atomic_load(&r->engine->held_in_flight);
}

static relmq_code loop(relmq__receiver *r, relmq_error *err)
{
	relmq__engine *e = r->engine;
	int64_t stop_by = 0;
	for (;;) {
		relmq__loop_turn();
		if (stop_by == 0 && atomic_load(&e->stop)) {
			LOG_INFO("receiver", "stopping: %zu deliveries in flight", all_in_flight(r));
			stop_by = relmq__now_ms() + e->settings->consumer.shutdown_timeout_ms;
			atomic_store(&e->draining, true);
			relmq__engine_wake_all(e);
		}
		relmq__receiver_collect(r);
		atomic_store(&e->stats.in_flight, all_in_flight(r));
		if (stop_by != 0 && all_in_flight(r) == 0)
			break;
		if (stop_by != 0 && relmq__now_ms() >= stop_by)
			return relmq__fail(err, RELMQ_ETIMEDOUT, 0,
			    "%zu deliveries were not finished within shutdown_timeout; they are "
			    "delivered again",
			    all_in_flight(r));
		if (r->conn.state == NULL)
			relmq__receiver_open_if_due(r);
		if (r->conn.state != NULL && turn(r, err) != RELMQ_OK)
			relmq__receiver_lost(r, err);
		else if (r->conn.state != NULL)
			proven(r);
		if (r->conn.state != NULL)
			renew_if_silent(r);
		log_stats(r);
		rest(r);
	}
	relmq__reporter_stop(e->reporter); /* the last report is written while the channel closes */
	relmq__receiver_close(r);
	return RELMQ_OK;
}

static size_t least_prefetch(const relmq__engine *e)
{
	size_t least = UINT16_MAX;
	for (size_t i = 0; i < e->queue_count; i++)
		least = e->queues[i].prefetch < least ? e->queues[i].prefetch : least;
	return least;
}

relmq_code relmq__receiver_run(relmq__engine *e, relmq_error *err)
{
	relmq__receiver r;
	size_t least = least_prefetch(e);
	memset(&r, 0, sizeof(r));
	r.engine = e;
	r.conn.settings = &e->settings->rabbitmq;
	r.outage = (relmq__outage) RELMQ__OUTAGE_INIT("receiver", "rabbitmq");
	r.outage.where = r.conn.hosts.text;
	relmq__dispatcher_init(&r.dispatcher, &r.conn, &relmq__receiver_events, &r);
	bool ok = relmq__acks_init(&r.acks, least, (e->prefetch_all + least - 1) / least);
	ok = relmq__presence_init(&r.presence, e) && ok;
	relmq__loop_begin("receiver");
	relmq_code code = ok ? loop(&r, err) : relmq__fail_nomem(err);
	relmq__loop_end();
	atomic_store(&e->generation, 0);
	relmq__conn_close(&r.conn, false);
	relmq__dispatcher_reset(&r.dispatcher);
	relmq__acks_free(&r.acks);
	relmq__presence_free(&r.presence);
	return code;
}
