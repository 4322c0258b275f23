/* publisher/scan/choice.c - goes through the candidates once, and notes each key that must wait. */
#include <stdlib.h>

#include "publisher/scan/state.h"

/* Sorts by id. A FAILED row can be found twice; the entry that is due comes first. */
static int by_id(const void *a, const void *b)
{
	const relmq__candidate *x = a;
	const relmq__candidate *y = b;
	if (x->id != y->id)
		return x->id < y->id ? -1 : 1;
	return (int) y->due - (int) x->due;
}

bool relmq__row_choice_begin(
    relmq__row_choice *c, relmq__scan *scan, const relmq__lease *lease, relmq__query_result *result)
{
	*c = (relmq__row_choice){ .scan = scan, .lease = lease, .result = result };

	bool ok = relmq__idset_init(&c->held, 64);
	ok = relmq__idset_init(&c->behind_failed, 64) && ok;

	if (scan->found_count > 1)
		qsort(scan->found, scan->found_count, sizeof(*scan->found), by_id);

	for (size_t i = 0; ok && i < scan->found_count; i++)
		if (scan->found[i].status == RELMQ__FAILED)
			ok = relmq__idset_add(&c->held, scan->found[i].key_hash);
	return ok;
}

void relmq__row_choice_end(relmq__row_choice *c)
{
	relmq__idset_free(&c->held);
	relmq__idset_free(&c->behind_failed);
}

static bool may_go(const relmq__row_choice *c, const relmq__candidate *row)
{
	relmq__scan *s = c->scan;
	if (!s->by_key || relmq__idset_has(&s->keys, row->key_hash))
		return !s->by_key;
	/* If a key has FAILED rows, only the lowest of them may be sent. */
	return row->status == RELMQ__FAILED ? !relmq__idset_has(&c->behind_failed, row->key_hash)
	                                    : !relmq__idset_has(&c->held, row->key_hash);
}

/* A row may be read ahead if an earlier row of its key is in flight and all rows between the two have been read.
 * Otherwise the row waits, and so do the later rows of its key: a key that is never free sends only followers. */
static bool may_follow(relmq__row_choice *c, relmq__candidate *row)
{
	relmq__scan *s = c->scan;

	if (!relmq__idset_has(&s->keys, row->key_hash))
		return false;

	bool held = relmq__idset_has(&c->held, row->key_hash);
	row->follows = !held && relmq__followers_expect(&s->followers, row->key_hash);
	if (row->follows)
		return true;

	s->waiting |= 1U << row->shard;
	if (held)
		return false;

	relmq__note_key(&s->pass[row->shard].busy, row->key_hash);
	if (!relmq__idset_add(&c->held, row->key_hash))
		c->at = s->found_count; /* without memory the choice ends here */
	return false;
}

static bool take(relmq__row_choice *c, const relmq__candidate *row)
{
	relmq__scan *s = c->scan;
	c->result->chosen[row->shard]++;
	c->result->ahead[row->shard] += row->follows;
	c->result->last[row->shard] = c->result->rank[row->shard];
	if (!row->follows)
		c->result->newest_chosen = row->id;
	return relmq__idset_add(&s->ids, row->id) && (!s->by_key || relmq__idset_add(&s->keys, row->key_hash));
}

/* Makes the later rows of the key wait, whatever their state. */
static bool hold_key(relmq__row_choice *c, uint32_t key_hash)
{
	return relmq__idset_add(&c->behind_failed, key_hash) && relmq__idset_add(&c->held, key_hash);
}

/* Ends the choice once the followers are at their limit and keys for half a window are in flight. Further rows would
 * lie scattered among rows that must wait, and so cost more to read. Keys that wait for a slow destination or for a
 * lock give the broker no work, so they do not count. */
static bool has_enough(const relmq__scan *s)
{
	return s->followers.expected >= s->followers.max && s->keys.count > s->window / 2 + s->slow + s->locked;
}

/* A backlog of due SCHEDULED rows has the lowest ids. It gets half of a choice while a PENDING row waits, which would
 * otherwise wait until the backlog is sent. */
static size_t share_of_scheduled(const relmq__row_choice *c, size_t want)
{
	const relmq__scan *s = c->scan;
	for (size_t i = c->at; c->result->due_scheduled > 0 && i < s->found_count; i++)
		if (s->found[i].status == RELMQ__PENDING && !relmq__idset_has(&s->ids, s->found[i].id))
			return (want + 1) / 2;
	return SIZE_MAX;
}

/* Whether the row is the last that was read of a shard with more rows. Later candidates could overtake those. */
static bool ends_range(const relmq__query_result *v, const relmq__candidate *row)
{
	unsigned shard = row->shard;
	return v->limit[shard] > 0 && v->read[shard] >= v->limit[shard] && row->id == v->reached[shard];
}

bool relmq__choose(relmq__row_choice *c, size_t want, size_t *chosen)
{
	relmq__scan *s = c->scan;
	size_t now = 0; /* chosen rows that are not followers */
	size_t scheduled_left = share_of_scheduled(c, want);
	bool ok = true;

	*chosen = 0;
	for (; ok && c->at < s->found_count; c->at++) {
		if (now >= want || has_enough(s))
			break;
		relmq__candidate row = s->found[c->at];
		uint64_t held_id = relmq__held_id(row.id, row.key_hash);
		bool waits = row.waits || relmq__destinations_is_held(&s->destinations, held_id);
		c->result->rank[row.shard] += row.status == RELMQ__PENDING;

		bool open = row.due && !c->lease->shards[row.shard].draining && !relmq__idset_has(&s->ids, row.id);
		open = open && (row.status != RELMQ__SCHEDULED || scheduled_left > 0);

		bool is_chosen = false;
		if (open && !waits)
			is_chosen = may_go(c, &row) || may_follow(c, &row);
		if (is_chosen) {
			ok = take(c, &row);
			now += !row.follows;
			scheduled_left -= row.status == RELMQ__SCHEDULED;
			s->found[(*chosen)++] = row;
			if (s->by_id && !row.follows && ends_range(c->result, &row))
				now = want;
		}

		/* A row that stays behind holds its key, so that no later row overtakes it. SCHEDULED rows hold no key,
		 * not even when they are due or taken. */
		bool holds_key = row.status == RELMQ__FAILED;
		if (waits && row.status == RELMQ__PENDING)
			holds_key = !relmq__idset_has(&s->destinations.held_scheduled, held_id);
		if (ok && holds_key)
			ok = hold_key(c, row.key_hash);
	}
	return ok;
}

void relmq__row_choice_take_back(relmq__row_choice *c, size_t chosen)
{
	relmq__scan *s = c->scan;

	for (size_t i = 0; i < chosen; i++) {
		const relmq__candidate *row = &s->found[i];
		if (row->handed)
			continue;

		relmq__idset_remove(&s->ids, row->id);
		if (row->follows) {
			relmq__followers_give_up(&s->followers, row->key_hash);
			s->waiting |= 1U << row->shard;
		} else if (s->by_key) {
			relmq__idset_remove(&s->keys, row->key_hash);
		}

		/* Without memory the choice ends here, so that no later row can overtake. */
		if (!hold_key(c, row->key_hash))
			c->at = s->found_count;
	}
}
