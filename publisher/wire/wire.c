/* publisher/wire/wire.c - the wire thread: publishes the rows that store hands over, and hands every row back with
 * exactly one outcome. Knows no database. */
#include <stdlib.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/loops.h"
#include "mq/priority.h"
#include "publisher/context.h"
#include "publisher/row.h"
#include "publisher/wire/routing.h"

enum {
	BURST = 64,
	WAITING_MAX = 512,
	GROUP_PART = 4 /* one exchange's unanswered destinations get 1/4 of the waiting rows and bytes */
};

typedef struct wire {
	relmq__relay *relay;
	relmq__pool pool;
	relmq__rate rate;
	int64_t limited_ms; /* how long a row of this turn waits for the rate limit; INT64_MAX: none waits */
	/* Rows that are taken from the queue and not yet published. */
	relmq__row *pending[BURST];
	size_t pending_at, pending_count;
	/* Rows that wait for a connection of their own; at most one for each destination. */
	relmq__row *waiting[WAITING_MAX];
	size_t waiting_count, waiting_bytes;
	relmq__burst burst;        /* gathers the publishes on the shared connection */
	bool news;                 /* news is queued for the store thread, which has not been woken yet */
	atomic_bool priority_told; /* the log has said that a priority was removed */
} wire;

/* --- back to store ------------------------------------------------------------------- */

/* Queues news of a row for the store thread. Half of the queue is kept for outcomes; news of a late confirm that finds
 * no room is left out, and is sent again later. */
static void tell(void *arg, relmq__row *row, relmq__news news)
{
	wire *w = arg;
	size_t rows_max = (size_t) w->relay->settings->publisher.window * RELMQ__WINDOWS_MAX;

	if (news != RELMQ__NEWS_OUTCOME && relmq__queue_count(w->relay->to_store) >= rows_max)
		return;

	if (row->outcome == RELMQ__CONFIRMED)
		RELMQ_FAIL_POINT("publisher.confirmed");
	else if (news == RELMQ__NEWS_OUTCOME && row->pipeline != NULL)
		row->pipeline->broken = true;
	if (news == RELMQ__NEWS_OUTCOME)
		relmq__row_end_span(row, &w->relay->stats);

	if (!relmq__queue_put(w->relay->to_store, &row->news[news]))
		abort();
	w->news = true;
}

static void give_back(wire *w, relmq__row *row, bool no_room)
{
	row->unsent = no_room;
	row->outcome = RELMQ__UNKNOWN;
	tell(w, row, RELMQ__NEWS_OUTCOME);
}

/* Makes all rows stale that the store thread has chosen so far, so that it chooses again with the latest news. */
static void recall(void *arg)
{
	wire *w = arg;
	atomic_store(&w->relay->wire_up, w->pool.up);
	atomic_fetch_add(&w->relay->recalls, 1);
}

/* Publishes the wire thread's statistics, and wakes the store thread once for all news of a turn: one confirm of the
 * broker can cover hundreds of rows. */
static void tell_store(wire *w)
{
	relmq__relay *r = w->relay;
	const relmq__pool *pool = &w->pool;
	uint64_t published = 0;
	size_t in_flight = 0, slow_rows = w->waiting_count, slow_bytes = w->waiting_bytes;
	bool blocked = false;

	for (const relmq__link *l = pool->links; l < pool->links + RELMQ__LINKS; l++) {
		published += l->sender.sent;
		if (l->use == RELMQ__LINK_CLOSED)
			continue;
		blocked = blocked || l->sender.blocked;
		in_flight += l->sender.window.count;
		slow_rows += l->use != RELMQ__LINK_SHARED ? l->sender.window.count : 0;
		slow_bytes += l->use != RELMQ__LINK_SHARED ? l->sender.bytes : 0;
	}

	atomic_store(&r->stats.published, published);
	atomic_store(&r->stats.in_flight, in_flight);
	atomic_store(&r->slow_bytes, slow_bytes);
	w->news |= atomic_exchange(&r->slow_rows, slow_rows) < slow_rows;

	/* `blocked` and `broker_up` are set last: when either changes, the store thread writes all statistics into its
	 * report. */
	w->news |= atomic_exchange(&r->stats.blocked, blocked) != blocked;
	w->news |= atomic_exchange(&r->stats.broker_up, pool->up) != pool->up;
	atomic_store(&r->wire_up, pool->up);

	if (w->news)
		relmq__queue_wake(r->to_store);
	w->news = false;
}

/* --- to the broker ------------------------------------------------------------------- */

/* Only a channel keeps an order. So each earlier row of a pipeline must be confirmed, or in flight on this link. */
static bool keeps_order(relmq__pipeline *p, const relmq__link *link)
{
	if (p != NULL && p->link == NULL)
		p->link = link;
	return p == NULL || (!p->broken && p->link == link);
}

static void apply_keyed_priority(wire *w, relmq__row *row)
{
	const relmq__publisher_settings *s = &w->relay->settings->publisher;
	amqp_basic_properties_t *p = &row->msg->props;

	if ((p->_flags & AMQP_BASIC_PRIORITY_FLAG) == 0 || relmq__msg_header(row->msg, "x-relmq-key") == NULL)
		return;

	if (s->keyed_priority == RELMQ__PRIORITY_DROP)
		relmq__msg_remove_priority(row->msg, &w->priority_told, "wire",
		    "it has a business key, whose order a priority would break; publisher.keyed_priority \"keep\" sends it");
}

/* Publishes the row or gives it back to the store thread. After ROUTE_FULL or ROUTE_NO_LINK the row is still the
 * caller's. */
static relmq__link_verdict offer(wire *w, relmq__row *row)
{
	relmq__link *link = NULL;

	/* A stale row is not sent: its lease may be over, and the next owner may have sent later rows of its key. */
	if (!w->pool.up || relmq__row_is_stale(w->relay, row)) {
		give_back(w, row, false);
		return RELMQ__ROUTE_GO;
	}

	int64_t wait_us = relmq__rate_wait_us(&w->rate, relmq__now_us());
	if (wait_us > 0) {
		w->limited_ms = wait_us / 1000 + 1;
		return RELMQ__ROUTE_FULL;
	}

	relmq__link_verdict verdict = relmq__route_row(&w->pool, row, &link);
	if (verdict == RELMQ__ROUTE_UNSENT || (verdict == RELMQ__ROUTE_GO && !keeps_order(row->pipeline, link))) {
		give_back(w, row, verdict == RELMQ__ROUTE_UNSENT);
	} else if (verdict == RELMQ__ROUTE_GO) {
		(void) relmq__rate_take(&w->rate, relmq__now_us());
		relmq__span_open(&row->span, row->msg);
		apply_keyed_priority(w, row);
		relmq__link_publish(link, row);
		RELMQ_FAIL_POINT("publisher.sent");
	}
	return verdict;
}

static void wait_for_link(wire *w, relmq__row *row)
{
	size_t max_bytes = (size_t) w->relay->settings->publisher.window_bytes;
	size_t rows = 0, bytes = 0;
	bool twice = false;

	for (size_t i = 0; i < w->waiting_count; i++) {
		const relmq__row *other = w->waiting[i];
		twice = twice || other->destination == row->destination;
		rows += other->group == row->group;
		bytes += other->group == row->group ? other->item.body.len : 0;
	}

	bool is_full = w->waiting_count == WAITING_MAX || w->waiting_bytes >= max_bytes;
	bool group_is_full = rows >= WAITING_MAX / GROUP_PART || bytes >= max_bytes / GROUP_PART;
	if (twice || is_full || group_is_full) {
		give_back(w, row, true);
		return;
	}
	w->waiting[w->waiting_count++] = row;
	w->waiting_bytes += row->item.body.len;
}

/* One silent queue may stand behind all routing keys of an exchange, so these take one turn together. Those that have
 * answered before take another. */
static uint64_t turn_of(const relmq__row *row)
{
	return row->group != 0 ? row->group : ~relmq__exchange_hash(row->item.exchange);
}

static void move_to_back(wire *w, uint64_t served)
{
	relmq__row *last[WAITING_MAX];
	size_t kept = 0, moved = 0;

	for (size_t i = 0; i < w->waiting_count; i++) {
		if (turn_of(w->waiting[i]) == served)
			last[moved++] = w->waiting[i];
		else
			w->waiting[kept++] = w->waiting[i];
	}

	for (size_t i = 0; i < moved; i++)
		w->waiting[kept + i] = last[i];
}

static void offer_waiting(wire *w)
{
	size_t kept = 0;
	uint64_t served = 0;

	w->waiting_bytes = 0;

	for (size_t i = 0; i < w->waiting_count; i++) {
		uint64_t its_turn = turn_of(w->waiting[i]); /* after the offer, the store thread may own the row */
		relmq__link_verdict verdict = offer(w, w->waiting[i]);
		if (verdict == RELMQ__ROUTE_GO && served == 0)
			served = its_turn;

		if (verdict != RELMQ__ROUTE_FULL && verdict != RELMQ__ROUTE_NO_LINK)
			continue;
		w->waiting_bytes += w->waiting[i]->item.body.len;
		w->waiting[kept++] = w->waiting[i];
	}

	w->waiting_count = kept;

	if (served != 0)
		move_to_back(w, served);
}

/* True if more rows may be ready to go at once. */
static bool offer_burst(wire *w)
{
	if (w->pending_at == w->pending_count) {
		w->pending_at = 0;
		w->pending_count = relmq__queue_pop_many(w->relay->to_wire, (void **) w->pending, BURST);
	}

	for (; w->pending_at < w->pending_count; w->pending_at++) {
		relmq__link_verdict verdict = offer(w, w->pending[w->pending_at]);
		if (verdict == RELMQ__ROUTE_FULL)
			return false;
		if (verdict == RELMQ__ROUTE_NO_LINK)
			wait_for_link(w, w->pending[w->pending_at]);
	}

	return relmq__queue_count(w->relay->to_wire) > 0;
}

/* Reads the connections before each burst of publishes: up to rabbitmq-c 0.13 a send can hang once nothing was received
 * for two heartbeats. */
static bool turn(wire *w)
{
	relmq__loop_turn();
	w->limited_ms = INT64_MAX;

	relmq__pool_pump(&w->pool);
	relmq__routing_watch(&w->pool);
	tell_store(w);

	offer_waiting(w);

	relmq__link *shared = relmq__pool_find(&w->pool, RELMQ__LINK_SHARED);
	if (shared != NULL)
		relmq__sender_gather(&shared->sender, &w->burst);
	bool more = offer_burst(w);
	if (shared != NULL)
		relmq__link_flush(shared);
	return more;
}

void *relmq__wire_main(void *relay)
{
	const relmq__settings *settings = ((relmq__relay *) relay)->settings;
	wire w = { .relay = relay,
		.pool = { .settings = settings, .news = tell, .recall = recall, .arg = &w },
		.rate.per_s = settings->publisher.rate_limit };

	relmq__pool_init(&w.pool);

	relmq__loop_begin("wire");
	while (!atomic_load(&w.relay->wire_quit)) {
		if (turn(&w))
			continue;
		tell_store(&w);
		if (relmq__pool_wait(&w.pool, relmq__queue_fd(w.relay->to_wire), w.limited_ms))
			relmq__queue_clear_wake(w.relay->to_wire);
	}

	relmq__loop_end();

	relmq__pool_free(&w.pool);
	offer_waiting(&w); /* without a connection every row is stale */
	while (offer_burst(&w)) {
	}
	tell_store(&w);
	return NULL;
}
