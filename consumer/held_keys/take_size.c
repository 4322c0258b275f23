/* consumer/held_keys/take_size.c - the limit doubles with each round that is quick, and halves with each slow one. */
#include "consumer/held_keys/take_size.h"

enum {
	QUICK_MS = 400,
	SLOW_MS = 1000,
	BATCHES_PER_SLOT = 2, /* for each worker or call: one key batch runs, and one waits */
	KEYS_MAX = 500
};

static size_t clamp(size_t n, size_t least, size_t most)
{
	if (n > most)
		return most;
	return n < least ? least : n;
}

void relmq__take_size_init(relmq__take_size *t, size_t at_once, size_t prefetch)
{
	size_t least = clamp(BATCHES_PER_SLOT * at_once, 1, prefetch);
	*t = (relmq__take_size){ .least = least, .most = prefetch, .limit = least, .depth = 1 };
}

/* Prefers long key batches of few keys, which cost the database least and leave keys to the other processes. But each
 * worker or call needs a key of its own. */
relmq__take relmq__take_size_next(const relmq__take_size *t, size_t in_flight, bool fails)
{
	size_t limit = fails ? t->most : t->limit;
	relmq__take next = { .rows = limit > in_flight ? limit - in_flight : 0, .per_key = t->limit / t->least };
	size_t depth = clamp(t->depth, 1, next.per_key);
	next.keys = clamp(next.rows / depth, 1, KEYS_MAX);
	return next;
}

void relmq__take_size_took(relmq__take_size *t, const relmq__take *bounds, size_t rows, size_t keys, size_t failed)
{
	size_t asked = keys > 0 ? clamp(bounds->rows / keys, 1, bounds->per_key) : 0;
	size_t alone = failed < keys ? failed : 0; /* a row that has failed says nothing about the length of its list */
	size_t got = rows - alone, lists = keys - alone;
	t->filled = (got > 0 && got >= lists * asked) || keys == bounds->keys;
	if (keys > 0) /* a few lists that have ended do not show that the others are short */
		t->depth = 4 * got >= 3 * lists * asked ? 2 * asked : got / lists;
}

void relmq__take_size_ran(relmq__take_size *t, size_t rows, int64_t took_ms)
{
	if (took_ms < QUICK_MS && t->filled)
		t->limit = clamp(t->limit + rows, t->least, t->most);
	else if (took_ms > SLOW_MS)
		t->limit = clamp(t->limit - clamp((rows + 1) / 2, 0, t->limit), t->least, t->most);
}
