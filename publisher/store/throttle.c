/* publisher/store/throttle.c - the table of slow destinations, with each one's marks and quota. */
#include "publisher/store/throttle.h"

#include <stdlib.h>

#include "base/clock.h"

enum {
	THROTTLES_MAX = 2048, /* more than wire has slow destinations at once */
	HELD_MAX = 500000,    /* every scan reads past the held rows: a bound for its time and memory */
	TICK_MS = 100,
	STUCK_TICK_MS = 500, /* while wire takes no row at all */
	QUOTA_MAX = 1 << 16  /* more than a window */
};

struct relmq__throttle {
	uint64_t key; /* of a destination; or of an exchange, which holds only the rows that came back */
	relmq__marks marks;
	size_t quota, admitted, unsent; /* since the last tick */
	int64_t tick_ms;
};

bool relmq__throttles_init(relmq__throttles *t)
{
	t->all = calloc(THROTTLES_MAX, sizeof(*t->all));
	t->count = 0;
	return relmq__idset_init(&t->held, 64) && t->all != NULL;
}

static void lift(relmq__throttles *t, relmq__throttle *one)
{
	relmq__marks_release(&one->marks, &t->held, SIZE_MAX);
	relmq__marks_free(&one->marks);
	*one = t->all[--t->count];
}

void relmq__throttles_free(relmq__throttles *t)
{
	for (size_t i = 0; i < t->count; i++)
		relmq__marks_free(&t->all[i].marks);
	free(t->all);
	relmq__idset_free(&t->held);
}

static relmq__throttle *find(const relmq__throttles *t, uint64_t key)
{
	for (size_t i = 0; i < t->count; i++)
		if (t->all[i].key == key)
			return &t->all[i];
	return NULL;
}

static void hold(relmq__throttles *t, relmq__throttle *one, const relmq__row *row)
{
	if (t->held.count < HELD_MAX)
		(void) relmq__marks_hold(&one->marks, &t->held, relmq__held_mark(row->id, row->key_hash));
}

bool relmq__throttles_keep(relmq__throttles *t, const relmq__row *row)
{
	relmq__throttle *one = find(t, row->destination);
	if (one == NULL || (one->admitted < one->quota && one->unsent == 0))
		return false;
	hold(t, one, row);
	return true;
}

bool relmq__throttles_admit(relmq__throttles *t, const relmq__row *row)
{
	if (relmq__throttles_keep(t, row))
		return false;
	relmq__throttle *one = find(t, row->destination);
	if (one != NULL)
		one->admitted++;
	return true;
}

void relmq__throttles_outcome(relmq__throttles *t, const relmq__row *row)
{
	relmq__throttle *one = find(t, row->throttle != 0 ? row->throttle : row->destination);
	if (row->throttle == 0) {
		if (one != NULL && relmq__is_answer(&row->item, row->outcome) && !row->slow)
			lift(t, one);
		return;
	}
	if (one == NULL) {
		if (t->count == THROTTLES_MAX)
			return;
		one = &t->all[t->count++];
		*one = (relmq__throttle){ .key = row->throttle, .tick_ms = relmq__now_ms() + TICK_MS };
	}
	one->unsent++;
	hold(t, one, row);
}

/* Rows that were deleted never come back, so their marks go, too, and at last the throttle. */
void relmq__throttles_tick(relmq__throttles *t)
{
	int64_t now = relmq__now_ms();
	for (size_t i = t->count; i-- > 0;) {
		relmq__throttle *one = &t->all[i];
		size_t offered = one->admitted > 0 ? one->admitted : one->quota;
		size_t taken = offered > one->unsent ? offered - one->unsent : 0;
		if (now < one->tick_ms + (taken == 0 ? STUCK_TICK_MS - TICK_MS : 0))
			continue;
		one->quota = one->unsent == 0 ? one->quota * 2 : taken + 1;
		one->admitted = one->unsent = 0;
		one->tick_ms = now + TICK_MS;
		if (one->quota > QUOTA_MAX)
			lift(t, one);
		else
			relmq__marks_release(&one->marks, &t->held, one->quota);
	}
}
