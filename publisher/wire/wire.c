/* publisher/wire/wire.c - the wire thread: publishes the rows that store hands over, and hands every row back with
 * exactly one outcome. Knows no database. */
#include <poll.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/rate.h"
#include "publisher/wire/routing.h"
#include "publisher/wire/wire.h"

enum {
	BURST = 64,
	WAITING_MAX = 512,
	GROUP_PART = 4 /* of the waiting rows and their bytes, for one group (pace.h) */
};

typedef struct waiting_row {
	relmq__row *row;
	uint64_t group;
} waiting_row;

typedef struct wire {
	relmq__relay *relay;
	relmq__routing routing;
	relmq__rate rate;
	bool limited; /* a row waits for the rate limit */
	/* taken from the queue and not yet published */
	relmq__row *pending[BURST];
	size_t pending_at, pending_count;
	/* for a connection of their own; one row of a destination at most */
	waiting_row waiting[WAITING_MAX];
	size_t waiting_count, waiting_bytes;
	relmq__burst burst; /* of the shared connection */
	bool news;          /* for store, which has not been woken for it */
} wire;

/* --- back to store ------------------------------------------------------------------- */

static void give_back(wire *w, relmq__row *row, relmq__outcome outcome)
{
	row->outcome = outcome;
	if (!relmq__queue_put(w->relay->to_store, row))
		abort(); /* the queue has room for all rows that store hands out, and for the notices */
	w->news = true;
}

static void throttle(wire *w, relmq__row *row, uint64_t key)
{
	row->throttle = key;
	give_back(w, row, RELMQ__UNKNOWN);
}

static void on_outcome(void *arg, relmq__link *link, relmq__row *row, relmq__outcome outcome)
{
	wire *w = arg;
	if (outcome == RELMQ__CONFIRMED)
		RELMQ_FAIL_POINT("publisher.confirmed");
	relmq__routing_outcome(&w->routing, link, row, outcome);
	give_back(w, row, outcome);
}

/* The row itself stays in flight. A notice that finds no room is left out: the next one comes in a second. */
static void on_silent(void *arg, const relmq__row *row)
{
	wire *w = arg;
	relmq__row *notice = atomic_load(&w->relay->notices) < RELMQ__NOTICES_MAX ? relmq__row_new() : NULL;
	if (notice == NULL)
		return;
	notice->notice = notice->item.overdue = notice->item.silent = true;
	notice->item.exchange = relmq__msg_bytes(notice->msg, row->item.exchange.bytes, row->item.exchange.len);
	notice->item.routing_key =
	    relmq__msg_bytes(notice->msg, row->item.routing_key.bytes, row->item.routing_key.len);
	if (notice->item.exchange.bytes == NULL || notice->item.routing_key.bytes == NULL) {
		relmq__row_free(notice); /* an empty name would pause another destination */
		return;
	}
	w->relay->notices++;
	give_back(w, notice, RELMQ__UNKNOWN);
}

static relmq__row *next_pending(wire *w)
{
	if (w->pending_at == w->pending_count) {
		w->pending_at = 0;
		w->pending_count = relmq__queue_pop_many(w->relay->to_wire, (void **) w->pending, BURST);
	}
	return w->pending_at < w->pending_count ? w->pending[w->pending_at++] : NULL;
}

/* Rows came back that must go first. All rows that store found without them are stale from now on. */
static void recall(void *arg)
{
	wire *w = arg;
	atomic_store(&w->relay->wire_up, w->routing.pool.up);
	atomic_fetch_add(&w->relay->recalls, 1);
}

/* A stale row goes back unsent, and store decides anew. The lease is checked here because store may hang. */
static bool is_stale(const wire *w, const relmq__row *row)
{
	return !w->routing.pool.up || atomic_load(&w->relay->stop) || row->recalls != atomic_load(&w->relay->recalls) ||
	    relmq__now_ms() >= atomic_load(&w->relay->lease.stop_ms);
}

/* One wake-up for all that a turn brought: one confirm of the broker is for hundreds of rows. */
static void tell_store(wire *w)
{
	relmq__relay *r = w->relay;
	const relmq__pool *pool = &w->routing.pool;
	size_t in_flight = 0, slow_rows = w->waiting_count, slow_bytes = w->waiting_bytes;
	bool blocked = false;
	for (const relmq__link *l = pool->links; l < pool->links + RELMQ__LINKS; l++) {
		if (l->use == RELMQ__LINK_CLOSED)
			continue;
		blocked = blocked || l->sender.blocked;
		in_flight += l->sender.window.count;
		slow_rows += l->use != RELMQ__LINK_SHARED ? l->sender.window.count : 0;
		slow_bytes += l->use != RELMQ__LINK_SHARED ? l->sender.bytes : 0;
	}
	atomic_store(&r->stats.published, pool->published);
	atomic_store(&r->stats.in_flight, in_flight);
	atomic_store(&r->slow_bytes, slow_bytes);
	w->news |= atomic_exchange(&r->slow_rows, slow_rows) < slow_rows;
	/* These come last: store writes the numbers down when one of them changes. */
	w->news |= atomic_exchange(&r->stats.blocked, blocked) != blocked;
	w->news |= atomic_exchange(&r->stats.broker_up, pool->up) != pool->up;
	atomic_store(&r->wire_up, pool->up);
	if (w->news)
		relmq__queue_wake(r->to_store);
	w->news = false;
}

/* --- to the broker ------------------------------------------------------------------- */

/* Publishes the row or gives it back. Otherwise (FULL, NO_LINK) the row is still the caller's. */
static relmq__route offer(wire *w, relmq__row *row)
{
	relmq__link *link = NULL;
	if (is_stale(w, row)) {
		give_back(w, row, RELMQ__UNKNOWN);
		return RELMQ__ROUTE_GO;
	}
	if (relmq__rate_wait_us(&w->rate, relmq__now_us()) > 0) {
		w->limited = true;
		return RELMQ__ROUTE_FULL;
	}
	relmq__route route = relmq__route_row(&w->routing, row, &link);
	if (route == RELMQ__ROUTE_THROTTLED)
		throttle(w, row, row->destination);
	if (route == RELMQ__ROUTE_GO) {
		(void) relmq__rate_take(&w->rate, relmq__now_us());
		relmq__link_publish(link, row);
		RELMQ_FAIL_POINT("publisher.sent");
	}
	return route;
}

static void wait_for_link(wire *w, relmq__row *row)
{
	uint64_t group = relmq__pace_group(&w->routing.paces, row);
	size_t max_bytes = (size_t) w->relay->settings->publisher.window_bytes;
	size_t rows = 0, bytes = 0;
	for (const waiting_row *other = w->waiting; other < w->waiting + w->waiting_count; other++) {
		if (other->row->destination == row->destination) {
			throttle(w, row, row->destination);
			return;
		}
		rows += other->group == group;
		bytes += other->group == group ? other->row->item.body.len : 0;
	}
	if (w->waiting_count == WAITING_MAX || w->waiting_bytes >= max_bytes || rows >= WAITING_MAX / GROUP_PART ||
	    bytes >= max_bytes / GROUP_PART) {
		throttle(w, row, group != 0 ? group : row->destination);
		return;
	}
	w->waiting[w->waiting_count++] = (waiting_row){ row, group };
	w->waiting_bytes += row->item.body.len;
}

static void offer_waiting(wire *w)
{
	size_t kept = 0;
	w->waiting_bytes = 0;
	for (size_t i = 0; i < w->waiting_count; i++) {
		relmq__route route = offer(w, w->waiting[i].row);
		if (route != RELMQ__ROUTE_FULL && route != RELMQ__ROUTE_NO_LINK)
			continue;
		w->waiting_bytes += w->waiting[i].row->item.body.len;
		w->waiting[kept++] = w->waiting[i];
	}
	w->waiting_count = kept;
}

/* True if more rows may be ready to go at once. */
static bool offer_burst(wire *w)
{
	for (int n = 0; n < BURST; n++) {
		relmq__row *row = next_pending(w);
		if (row == NULL)
			return false;
		relmq__route route = offer(w, row);
		if (route == RELMQ__ROUTE_NO_LINK)
			wait_for_link(w, row);
		if (route == RELMQ__ROUTE_FULL) {
			w->pending_at--;
			return false;
		}
	}
	return true;
}

/* Reads before each burst: up to rabbitmq-c 0.13 a send can hang once nothing was received for two heartbeats. */
static bool turn(wire *w)
{
	relmq__loop_turn();
	relmq__pool_pump(&w->routing.pool);
	relmq__routing_watch(&w->routing);
	tell_store(w);
	offer_waiting(w);
	relmq__link *shared = relmq__pool_find(&w->routing.pool, RELMQ__LINK_SHARED);
	if (shared != NULL)
		relmq__sender_gather(&shared->sender, &w->burst);
	bool more = offer_burst(w);
	if (shared != NULL)
		relmq__link_flush(shared);
	return more;
}

static void rest(wire *w)
{
	const relmq__pool *pool = &w->routing.pool;
	struct pollfd fds[1 + RELMQ__LINKS] = { { .fd = relmq__queue_fd(w->relay->to_wire), .events = POLLIN } };
	nfds_t count = 1;
	int64_t timeout = relmq__pool_sleep_ms(pool);
	for (const relmq__link *l = pool->links; l < pool->links + RELMQ__LINKS; l++)
		if (l->use != RELMQ__LINK_CLOSED)
			fds[count++] = (struct pollfd){ .fd = relmq__conn_fd(&l->sender.conn), .events = POLLIN };
	if (w->limited)
		timeout = relmq__earlier(timeout, relmq__rate_wait_us(&w->rate, relmq__now_us()) / 1000 + 1);
	w->limited = false;
	tell_store(w);
	(void) poll(fds, count, (int) timeout);
	if ((fds[0].revents & POLLIN) != 0)
		relmq__queue_clear_wake(w->relay->to_wire);
}

static void run(wire *w)
{
	relmq__pool_init(&w->routing.pool);
	relmq__loop_begin("wire");
	while (!atomic_load(&w->relay->wire_quit))
		if (!turn(w))
			rest(w);
	relmq__loop_end();
	relmq__pool_free(&w->routing.pool);
	offer_waiting(w); /* without a connection every row is stale */
	while (offer_burst(w)) {
	}
	tell_store(w);
}

void *relmq__wire_main(void *arg)
{
	relmq__relay *r = arg;
	wire *w = calloc(1, sizeof(*w));
	if (w != NULL && relmq__paces_init(&w->routing.paces)) {
		w->relay = r;
		w->rate.per_s = r->settings->publisher.rate_limit;
		w->routing.silent = on_silent;
		w->routing.pool.settings = r->settings;
		w->routing.pool.outcome = on_outcome;
		w->routing.pool.recall = recall;
		w->routing.pool.arg = w;
		run(w);
	} else {
		LOG_ERROR("wire", "out of memory");
		atomic_store(&r->stop, true);
		relmq__queue_wake(r->to_store);
	}
	if (w != NULL)
		relmq__paces_free(&w->routing.paces);
	free(w);
	return NULL;
}
