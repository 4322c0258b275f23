/* publisher/wire/routing.c - picks a connection for each row, and acts when confirms are late. */
#include "publisher/wire/routing.h"

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"

enum {
	GIVE_UP_MS = 3000, /* a link without confirms is closed after this time, if other destinations wait */
	SILENT_MS = 8000,  /* without an answer for this long, the destination is paused */
	TURN_MS = 3000,    /* a destination that answers keeps its link this long while others wait for one */
	GROUP_LINKS = RELMQ__LINKS / 2
};

static relmq__row *oldest_row(const relmq__link *l)
{
	uint64_t tag = 0;
	return relmq__confirms_next(&l->sender.window, &tag);
}

static bool takes(const relmq__link *l, const relmq__row *row)
{
	return !l->renews && !l->yields && relmq__sender_ready(&l->sender) &&
	    relmq__sender_takes(&l->sender, &row->item);
}

static void dedicate(relmq__link *l, const relmq__row *row)
{
	relmq__link_use_for(l, RELMQ__LINK_OWN);
	l->destination = row->destination;
	l->group = row->group;
}

/* --- a link for a row ---------------------------------------------------------------- */

/* Frees one link of the group (0: of any group). A link without answers is given up. Otherwise the link that has had
 * the longest turn takes no more rows: a slow destination with a backlog would keep it for ever. */
static void make_room(relmq__pool *p, uint64_t group)
{
	relmq__link *oldest = NULL;

	for (relmq__link *l = p->links; l < p->links + RELMQ__LINKS; l++) {
		if (l->use != RELMQ__LINK_OWN || (group != 0 && l->group != group))
			continue;
		if (relmq__sender_stalled_ms(&l->sender) >= GIVE_UP_MS) {
			relmq__link_give_up(l);
			return;
		}

		if (oldest == NULL || l->since_ms < oldest->since_ms)
			oldest = l;
	}

	if (oldest != NULL && relmq__now_ms() - oldest->since_ms >= TURN_MS)
		oldest->yields = true;
}

/* Where no host accepts a further connection, the destinations take turns on those that are open. */
static relmq__link *spare_link(relmq__pool *p)
{
	relmq__link *spare = relmq__pool_find(p, RELMQ__LINK_SPARE);

	if (spare != NULL)
		return spare;
	if (relmq__pool_grow(p))
		return NULL;

	relmq__link *shared = relmq__pool_find(p, RELMQ__LINK_SHARED);
	if (relmq__pool_find(p, RELMQ__LINK_OWN) != NULL)
		make_room(p, 0);
	else if (shared != NULL && relmq__now_ms() - shared->since_ms >= TURN_MS)
		relmq__link_use_for(shared, RELMQ__LINK_MIXED);
	return NULL;
}

static void share(relmq__link *l)
{
	relmq__link_use_for(l, RELMQ__LINK_SHARED);
	l->pool->shared_wanted_ms = 0;
}

/* Rows that wait for a link of their own are offered first, and would take each link that becomes free. */
static bool is_shared_next(const relmq__pool *p)
{
	return p->shared_wanted_ms != 0 && relmq__now_ms() - p->shared_wanted_ms >= RELMQ__LATE_MS;
}

static relmq__link_verdict route_prompt(relmq__pool *p, const relmq__row *row, relmq__link **link)
{
	*link = relmq__pool_find(p, RELMQ__LINK_SHARED);
	if (*link == NULL) {
		*link = spare_link(p);
		if (*link != NULL)
			share(*link);
	}
	if (*link == NULL && p->shared_wanted_ms == 0)
		p->shared_wanted_ms = relmq__now_ms();
	return *link != NULL && takes(*link, row) ? RELMQ__ROUTE_GO : RELMQ__ROUTE_FULL;
}

static bool is_below_share(const relmq__sender *s)
{
	return s->window.count < s->max_count / RELMQ__SLOW_PART && s->bytes < s->max_bytes / RELMQ__SLOW_PART &&
	    relmq__sender_stalled_ms(s) < RELMQ__LATE_MS;
}

relmq__link_verdict relmq__route_row(relmq__pool *p, const relmq__row *row, relmq__link **link)
{
	if (!row->own_connection)
		return route_prompt(p, row, link);

	size_t group_links = 0;
	for (relmq__link *l = p->links; l < p->links + RELMQ__LINKS; l++) {
		group_links += row->group != 0 && l->group == row->group;
		if (l->destination != row->destination)
			continue;
		*link = l;
		return is_below_share(&l->sender) && takes(l, row) ? RELMQ__ROUTE_GO : RELMQ__ROUTE_UNSENT;
	}

	if (group_links >= GROUP_LINKS) {
		make_room(p, row->group);
		return RELMQ__ROUTE_NO_LINK;
	}

	*link = spare_link(p);
	if (*link == NULL || !takes(*link, row))
		return RELMQ__ROUTE_NO_LINK;

	if (is_shared_next(p)) {
		share(*link);
		return RELMQ__ROUTE_NO_LINK;
	}

	dedicate(*link, row);
	return RELMQ__ROUTE_GO;
}

/* --- confirms that are late ---------------------------------------------------------- */

static size_t rows_for(const relmq__link *l, uint64_t destination)
{
	size_t n = 0;
	uint64_t tag = 0;
	for (const relmq__row *row; (row = relmq__confirms_next(&l->sender.window, &tag)) != NULL;)
		n += row->destination == destination;
	return n;
}

/* Stops sharing a connection with a late confirm if it has stalled, or if over half of its rows go to the late
 * destination. Otherwise the broker is slow for all destinations alike, and more connections would not help. */
static void watch_shared(relmq__pool *p, relmq__link *l)
{
	uint64_t tag = 0;

	if (relmq__sender_stalled_ms(&l->sender) < RELMQ__LATE_MS) {
		if (rows_for(l, oldest_row(l)->destination) <= l->sender.window.count / 2)
			return;
		p->news(p->arg, oldest_row(l), RELMQ__NEWS_SLOW);
	}

	for (relmq__row *row; (row = relmq__confirms_next(&l->sender.window, &tag)) != NULL;)
		p->news(p->arg, row, RELMQ__NEWS_LATE);

	p->recall(p->arg);
	relmq__link_use_for(l, RELMQ__LINK_MIXED);
}

static void watch_mixed(relmq__link *l)
{
	if (rows_for(l, oldest_row(l)->destination) == l->sender.window.count) {
		dedicate(l, oldest_row(l));
	} else if (relmq__sender_unconfirmed_ms(&l->sender) >= RELMQ_FAIL_PATIENT(GIVE_UP_MS)) {
		LOG_WARN("wire",
		    "rabbitmq %s: no confirm within %d ms for %zu rows of several destinations;"
		    " they go again, each destination on a connection of its own",
		    l->sender.conn.hosts.text, GIVE_UP_MS, l->sender.window.count);
		relmq__link_give_up(l);
	}
}

static void watch_own(relmq__pool *p, relmq__link *l)
{
	char exchange[256], routing_key[256];
	relmq__row *row = oldest_row(l);
	int64_t stalled_ms = relmq__sender_stalled_ms(&l->sender);

	if (stalled_ms >= GIVE_UP_MS && !l->named && !row->silent_probe)
		LOG_WARN("wire",
		    "exchange \"%s\" routing key \"%s\" gives no answer: has its queue a leader?"
		    " Its rows wait and lose no attempt",
		    relmq__bytes_text(row->item.exchange, exchange, sizeof(exchange)),
		    relmq__bytes_text(row->item.routing_key, routing_key, sizeof(routing_key)));
	l->named = l->named || stalled_ms >= GIVE_UP_MS;

	if (relmq__now_ms() - l->told_ms < RELMQ__LATE_MS)
		return;

	l->told_ms = relmq__now_ms();
	p->news(p->arg, row, stalled_ms >= SILENT_MS ? RELMQ__NEWS_SILENT : RELMQ__NEWS_SLOW);
}

void relmq__routing_watch(relmq__pool *p)
{
	int64_t late_ms = RELMQ_FAIL_NUMBER("publisher.late_ms", RELMQ__LATE_MS);

	for (relmq__link *l = p->links; l < p->links + RELMQ__LINKS; l++) {
		if (l->use == RELMQ__LINK_CLOSED || relmq__sender_unconfirmed_ms(&l->sender) < late_ms)
			continue;

		if (l->use == RELMQ__LINK_SHARED)
			watch_shared(p, l);
		if (l->use == RELMQ__LINK_MIXED)
			watch_mixed(l);
		if (l->use == RELMQ__LINK_OWN)
			watch_own(p, l);
	}
}
