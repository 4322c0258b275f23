/* publisher/scan/scan.c - runs the steps (query.c, choice.c, payload.c), hands out the rows, and
 * learns how deep the next scan should read. */
#include "publisher/scan/scan.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/minmax.h"
#include "db/list.h"
#include "publisher/scan/state.h"

enum {
	HOLDING_MS = 50,   /* time that a scan may spend on holding rows of paused destinations */
	AHEAD_WINDOWS = 2, /* followers may fill this many windows */
	AHEAD_PART = 2,    /* followers may take 1/2 of window_bytes */
	/* The pause between two scans that leave out busy keys is this multiple of the query's time. */
	PASS_COST = 4,
	/* If a scan without the busy keys found nothing, this wait is added to the pause, and doubles each time. */
	PASS_WAIT_MS = 100,
	PASS_WAIT_MAX_MS = 5000
};

/* --- held rows that were redirected ---------------------------------------------------------- */

/* Notices that a held row has been given another destination.
 *
 * A scan passes the rows of a paused destination by, without reading them. So their destinations are read again, a page
 * at a time, and a row whose destination is not paused is released. The choice still keeps the order of its key. */

enum {
	PAGE_ROWS = 2000,
	ROUND_PAUSE_MS = 1000, /* pause after all held rows were read again */
	COST_FACTOR = 20       /* the pause after a page without a change is this multiple of the page's time */
};

enum { COL_ID, COL_KEY_HASH, COL_EXCHANGE, COL_ROUTING_KEY };

/* Builds the statement for the next held rows, and returns their number. They still wait in this scan: a redirection
 * may be newer than the query, and may also have made an earlier row of the key ready. The next query sees both. */
static size_t build_page(relmq__scan *s)
{
	size_t count = 0;

	relmq__buf_reset(&s->sql);
	relmq__list_begin(&s->sql, "SELECT o.id, o.key_hash, o.exchange, o.routing_key FROM");

	for (size_t i = 0; i < s->found_count && count < PAGE_ROWS; i++) {
		relmq__candidate *c = &s->found[i];
		if (c->id <= s->rechecked_id ||
		    !relmq__idset_has(&s->destinations.held_paused, relmq__held_id(c->id, c->key_hash)))
			continue;

		relmq__list_number(&s->sql, c->id);
		c->waits = true;
		count++;
		s->rechecked_id = c->id;
	}

	relmq__list_end(&s->sql, RELMQ__LIST_ID, RELMQ__JOIN_BY_ID("message_outbox", "o"));
	return count;
}

static relmq_code release_redirected(relmq__scan *s, relmq__db *db, size_t *count, relmq__error *err)
{
	uint64_t held_ids[PAGE_ROWS];
	MYSQL_RES *res = NULL;

	relmq_code code = relmq__db_ask(db, &s->sql, &res, err);

	for (MYSQL_ROW row; code == RELMQ_OK && *count < PAGE_ROWS && (row = mysql_fetch_row(res)) != NULL;) {
		const unsigned long *len = mysql_fetch_lengths(res);
		relmq__row bare = { .id = strtoull(row[COL_ID], NULL, 10) };
		bare.item.exchange = (amqp_bytes_t){ len[COL_EXCHANGE], row[COL_EXCHANGE] };
		bare.item.routing_key = (amqp_bytes_t){ len[COL_ROUTING_KEY], row[COL_ROUTING_KEY] };
		bare.destination = relmq__destination_hash(bare.item.exchange, bare.item.routing_key);
		if (!relmq__destinations_is_paused(&s->destinations, &bare))
			held_ids[(*count)++] = relmq__held_id(bare.id, (uint32_t) strtoul(row[COL_KEY_HASH], NULL, 10));
	}
	mysql_free_result(res);

	if (*count > 0)
		relmq__destinations_release(&s->destinations, held_ids, *count);
	return code;
}

/* Reads one page, if one is due, and counts the released rows in `*released`, which is 0 before.
 * `found` must be sorted by id. */
static relmq_code recheck_held(relmq__scan *s, relmq__db *db, size_t *released, relmq__error *err)
{
	int64_t began_ms = relmq__now_ms();

	if (s->destinations.held_paused.count == 0 || s->asked != RELMQ__ALL_SHARDS || began_ms < s->recheck_at_ms)
		return RELMQ_OK;

	size_t count = build_page(s);
	relmq_code code = count > 0 ? release_redirected(s, db, released, err) : RELMQ_OK;

	bool last = count < PAGE_ROWS;
	int64_t now = relmq__now_ms();
	if (last)
		s->rechecked_id = 0;
	if (*released == 0 && code == RELMQ_OK)
		s->recheck_at_ms = now + relmq__rest_ms(now - began_ms, COST_FACTOR) + (last ? ROUND_PAUSE_MS : 0);
	return code;
}

/* --- the scan -------------------------------------------------------------------------------- */

bool relmq__scan_init(relmq__scan *s, const relmq__publisher_settings *settings)
{
	memset(s, 0, sizeof(*s));

	s->by_key = settings->ordering != RELMQ__ORDER_NONE;
	s->window = (size_t) settings->window;
	s->max_bytes = (size_t) settings->max_message_bytes;
	s->default_content_type = settings->default_content_type;
	s->row_bytes = 512;
	s->ahead_bytes = (size_t) settings->window_bytes / AHEAD_PART;

	return relmq__destinations_init(&s->destinations, settings) && relmq__idset_init(&s->ids, s->window * 4) &&
	    relmq__idset_init(&s->keys, s->window * 4);
}

/* The row stays unchanged in the table, and may be found again. */
static void forget_follower(relmq__scan *s, relmq__row *row)
{
	relmq__idset_remove(&s->ids, row->id);
	s->bytes -= row->item.body.len;
	relmq__row_free(row);
}

static void forget_followers(relmq__scan *s, uint32_t key_hash, uint64_t from_id)
{
	for (relmq__row *row; (row = relmq__followers_take(&s->followers, key_hash, from_id)) != NULL;)
		forget_follower(s, row);
}

void relmq__scan_free(relmq__scan *s)
{
	for (size_t i = 0; i < RELMQ__FOLLOWERS_BUCKETS; i++)
		while (s->followers.buckets[i].first != NULL)
			forget_followers(s, s->followers.buckets[i].first->key_hash, 0);

	relmq__idset_free(&s->ids);
	relmq__idset_free(&s->keys);
	relmq__destinations_free(&s->destinations);
	relmq__multi_query_free(&s->multi);
	relmq__buf_free(&s->sql);
	free(s->found);
	memset(s, 0, sizeof(*s));
}

/* Decides whether the shard's next scan leaves out the keys that are in flight and have many rows. */
static void adapt_pass(relmq__busy_filter *p, size_t went, bool blocked, int64_t query_ms)
{
	int64_t now = relmq__now_ms();
	if (p->now) {
		int64_t longer = p->wait_ms != 0 ? p->wait_ms * 2 : PASS_WAIT_MS;
		p->wait_ms = relmq__min(longer, PASS_WAIT_MAX_MS);
		if (went > 0)
			p->wait_ms = 0;
		p->not_before_ms = now + p->wait_ms + query_ms * PASS_COST;
	}

	bool would_help = blocked && p->busy.count > 0;
	p->next = !p->now && would_help && now >= p->not_before_ms;
	p->now = false;
}

static void adapt(relmq__scan *s, const relmq__lease *lease, const relmq__query_result *v)
{
	int64_t now = relmq__now_ms();
	for (unsigned i = 0; i < RELMQ__SHARDS; i++) {
		relmq__depth_seen seen = {
			.limit = v->limit[i],
			.read = v->read[i],
			.unexamined = v->read[i] - v->rank[i],
			.useful = v->chosen[i] + lease->shards[i].in_flight,
			.last_rank = v->last[i],
			.needs_rows = s->ids.count - s->followers.expected < relmq__scan_enough(s) + s->locked,
		};

		if (v->limit[i] == 0)
			continue;

		if (!s->pass[i].now)
			relmq__depth_adapt(&s->depth, i, &seen, now);

		/* A chosen row that is newer than the shard's whole range may have overtaken its unread rows. */
		bool blocked = seen.read >= seen.limit && (seen.needs_rows || v->newest_chosen > v->reached[i]);
		adapt_pass(&s->pass[i], v->chosen[i] - v->ahead[i], blocked, s->query_us / 1000);

		size_t before = s->yield[i] * 3 / 4;
		s->yield[i] = relmq__max(v->chosen[i], before);
	}
}

typedef struct hand_out {
	relmq__scan *scan;
	relmq__lease *lease;
	relmq__hand_out_fn fn;
	void *arg;
	size_t handed, ahead; /* rows handed out, and followers read ahead */
	size_t scheduled;     /* rows that were early, and are SCHEDULED now */
	size_t held;          /* rows newly held back for their destination */
} hand_out;

/* Large payloads of a few keys must not take the room from all others. */
static bool fits_ahead(const relmq__scan *s, const relmq__row *row)
{
	return s->followers.bytes + row->item.body.len <= s->ahead_bytes;
}

static bool keeps(void *arg, const relmq__row *row)
{
	hand_out *h = arg;
	size_t before = relmq__destinations_held(&h->scan->destinations);
	bool kept = relmq__destinations_keep(&h->scan->destinations, row, false);
	h->held += relmq__destinations_held(&h->scan->destinations) - before;
	return kept;
}

static bool admit(relmq__scan *s, relmq__row *row, bool follows)
{
	return row->outcome == RELMQ__REFUSED || relmq__destinations_admit(&s->destinations, row, follows);
}

static void note_to_take(relmq__rows_to_take *t, relmq__row *row, bool follows)
{
	assert(t->count < RELMQ__DUE_LIMIT);

	t->rows[t->count++] = (relmq__row_to_take){
		.row = follows ? NULL : row,
		.id = row->id,
		.updated_us = row->updated_us,
		.key_hash = row->key_hash,
		.msg_hash = row->msg_hash,
	};
}

static bool give(void *arg, relmq__row *row, bool follows)
{
	hand_out *h = arg;

	if (follows && !fits_ahead(h->scan, row))
		return false;
	if (!follows && !admit(h->scan, row, false))
		return false;

	row->recalls = h->scan->recalls;
	h->scan->bytes += row->item.body.len;
	h->scan->row_bytes = (h->scan->row_bytes * 15 + row->item.body.len) / 16 + 1;
	if (row->to_take)
		note_to_take(&h->scan->takes, row, follows);

	if (follows) {
		relmq__followers_add(&h->scan->followers, row);
		h->ahead++;
		return true;
	}

	h->handed++;
	h->lease->shards[row->shard].in_flight++;
	/* A SCHEDULED row can be cancelled until it is taken, so it is sent only after that. */
	if (!row->to_take)
		h->fn(h->arg, row);
	return true;
}

/* If a chosen row was not read, its followers are dropped, so that they cannot overtake it. */
static void close_gaps(relmq__scan *s, size_t chosen)
{
	for (size_t i = 0; i < chosen; i++)
		if (!s->found[i].handed)
			forget_followers(s, s->found[i].key_hash, s->found[i].id);
}

/* A paused destination may have thousands of rows, and each must be read once to be held. One query serves for as
 * many of them as time allows. */
static relmq_code hand_out_chosen(
    hand_out *h, relmq__db *db, relmq__row_choice *c, size_t want, size_t room, relmq__error *err)
{
	relmq__scan *s = h->scan;
	int64_t query_ms = s->query_us / 1000; /* after a long query, holding may take equally long */
	int64_t end_ms = relmq__now_ms() + relmq__max(query_ms, HOLDING_MS);
	relmq_code code = RELMQ_OK;
	size_t full = s->bytes + room;
	bool goes_on;

	do {
		const relmq__payload_limits limits = { full - s->bytes, s->row_bytes, s->max_bytes,
			s->default_content_type };
		size_t chosen = 0;
		size_t before = h->held;
		if (relmq__choose(c, want - h->handed, &chosen))
			code = relmq__scan_payloads(s, db, s->found, chosen, &limits, keeps, give, h, err);
		else
			code = relmq__fail_nomem(err);

		relmq__row_choice_take_back(c, chosen);
		close_gaps(s, chosen);
		if (code == RELMQ_OK)
			code = relmq__take_schedule_early(s, db, chosen, &h->scheduled, err);

		bool has_room = h->handed < want && s->bytes < full;
		goes_on = h->held > before && has_room && relmq__now_ms() < end_ms;
	} while (code == RELMQ_OK && goes_on);
	return code;
}

/* Limits the followers to the number that is likely to fit. */
static void bound_followers(relmq__scan *s)
{
	size_t fit = s->ahead_bytes / s->row_bytes + 1;
	size_t most = s->window * AHEAD_WINDOWS;
	s->followers.max = relmq__min(fit, most);
}

relmq_code relmq__scan_run(relmq__scan *s, relmq__db *db, relmq__lease *lease, uint32_t shards, size_t want,
    size_t room, relmq__hand_out_fn fn, void *arg, size_t *moved, relmq__error *err)
{
	relmq__query_result v;
	relmq__row_choice c;
	hand_out h = { .scan = s, .lease = lease, .fn = fn, .arg = arg };

	*moved = 0;
	if (!relmq__query_begin(s, lease, shards))
		return RELMQ_OK;

	s->foreign = RELMQ__SHARDS - lease->held_count;
	bound_followers(s);

	int64_t began_us = relmq__now_us();
	relmq_code code = relmq__query(s, db, lease, want, &v, err);
	s->query_us = relmq__now_us() - began_us;
	if (code != RELMQ_OK)
		return code;

	relmq__lease_note_scan(lease, v.epoch);

	bool has_memory = relmq__row_choice_begin(&c, s, lease, &v);
	code = has_memory ? recheck_held(s, db, moved, err) : relmq__fail_nomem(err);
	if (code == RELMQ_OK)
		code = relmq__take_pass_locked(s, db, err);
	if (code == RELMQ_OK)
		code = hand_out_chosen(&h, db, &c, want, room, err);
	relmq__row_choice_end(&c);

	adapt(s, lease, &v);
	s->moved = h.handed + h.ahead;
	*moved += s->moved + h.held + h.scheduled;
	return code;
}

/* Undoes give() for a row that is not sent after all. */
static void withdraw(relmq__scan *s, relmq__lease *lease, relmq__row *row)
{
	row->outcome = RELMQ__UNKNOWN;
	(void) relmq__destinations_outcome(&s->destinations, row);
	relmq__scan_free_key(s, row);
	relmq__scan_forget(s, lease, row);
	relmq__row_free(row);
}

relmq_code relmq__scan_finish(relmq__scan *s, relmq__db *db, relmq__lease *lease, relmq_code code,
    relmq__hand_out_fn fn, void *arg, relmq__error *err)
{
	if (code == RELMQ_OK && s->takes.count > 0)
		code = relmq__take(s, db, err);

	for (const relmq__row_to_take *t = s->takes.rows; t < s->takes.rows + s->takes.count; t++) {
		if (t->row == NULL && !t->taken)
			forget_followers(s, t->key_hash, t->id);
		else if (!t->taken)
			withdraw(s, lease, t->row);
		else if (t->row != NULL)
			fn(arg, t->row);
	}

	s->takes.count = 0;
	return code;
}

/* Checks what a scan would check: the relay has owned the shard without a break since the read, and the destination
 * admits the row. A broker keeps no order between destinations, but an append does. */
relmq__row *relmq__scan_next_of_key(relmq__scan *s, relmq__lease *lease, const relmq__row *row, bool pipelined)
{
	relmq__lease_shard *shard = &lease->shards[row->shard];
	relmq__row *next = relmq__followers_first(&s->followers, row->key_hash);

	if (next == NULL || !shard->held || shard->draining)
		return NULL;

	/* If another relay has owned the shard since the follower was read, it may have sent that row and later
	 * ones. */
	if (relmq__lease_epoch(lease, next->shard, next->epoch) != shard->epoch)
		return NULL;

	if (pipelined) {
		bool keeps_order = next->destination == row->destination || lease->without_broker;
		if (!keeps_order || next->outcome == RELMQ__REFUSED ||
		    !relmq__destinations_trust(&s->destinations, next))
			return NULL;
	}

	if (!admit(s, next, true))
		return NULL;

	shard->in_flight++;
	relmq__followers_send(&s->followers, next, pipelined);
	return next;
}

void relmq__scan_free_key(relmq__scan *s, const relmq__row *row)
{
	forget_followers(s, row->key_hash, 0);
	if (s->by_key)
		relmq__idset_remove(&s->keys, row->key_hash);
	s->freed |= 1U << row->shard;
}

static void free_room(relmq__scan *s, relmq__lease *lease, const relmq__row *row)
{
	s->bytes -= row->item.body.len;
	assert(lease->shards[row->shard].in_flight > 0);
	lease->shards[row->shard].in_flight--;
}

void relmq__scan_set_aside(relmq__scan *s, relmq__lease *lease, const relmq__row *row)
{
	free_room(s, lease, row);
	s->locked++;
}

void relmq__scan_forget(relmq__scan *s, relmq__lease *lease, const relmq__row *row)
{
	relmq__idset_remove(&s->ids, row->id);
	if (row->locked)
		s->locked--;
	else
		free_room(s, lease, row);
}
