/* mq/acks.c - tracks the state of each delivery tag, and finds the runs that one frame can ack. */
#include "mq/acks.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { OPEN = 0, READY = 1, GONE = 2 }; /* GONE: acked or given back */
enum {
	SINGLE_AFTER_MS = 100, /* how long a done delivery waits for those before it           */
	ROOM_FACTOR = 4,       /* slots for each delivery in flight, so that compact() is rare */
	KEPT_BACK = 32,        /* a channel keeps acks back while this many are on their way to a queue */
	KEPT_BACK_MS = 1000    /* a healthy broker keeps acks back no longer than this */
};

bool relmq__acks_init(relmq__acks *a, size_t prefetch, size_t queues)
{
	memset(a, 0, sizeof(*a));
	a->max = prefetch * queues * ROOM_FACTOR;
	a->all = calloc(a->max, sizeof(*a->all));
	a->many = prefetch / 2 > 0 ? prefetch / 2 : 1;
	a->next = 1;
	return a->all != NULL;
}

void relmq__acks_free(relmq__acks *a)
{
	free(a->all);
	memset(a, 0, sizeof(*a));
}

void relmq__acks_reset(relmq__acks *a)
{
	a->first = a->end = a->looked = 0;
	a->next = 1;
	a->ready = 0;
	a->told = 0;
}

/* Frees the slots of acked or given-back deliveries that stand behind an open delivery. */
static void compact(relmq__acks *a)
{
	size_t kept = 0;
	for (size_t i = a->first; i < a->end; i++)
		if (a->all[i].state != GONE)
			a->all[kept++] = a->all[i];
	a->first = a->looked = 0;
	a->end = kept;
}

bool relmq__acks_delivered(relmq__acks *a, uint64_t tag)
{
	if (tag != a->next)
		return false;

	if (a->end == a->max)
		compact(a);
	if (a->end == a->max)
		return false;

	a->all[a->end++] = (relmq__ack){ .tag = tag, .state = OPEN };
	a->next = tag + 1;
	return true;
}

static int by_tag(const void *key, const void *element)
{
	uint64_t tag = *(const uint64_t *) key, other = ((const relmq__ack *) element)->tag;
	return tag < other ? -1 : tag > other;
}

static relmq__ack *find_open(const relmq__acks *a, uint64_t tag)
{
	relmq__ack *ack = bsearch(&tag, a->all + a->first, a->end - a->first, sizeof(*a->all), by_tag);
	return ack != NULL && ack->state == OPEN ? ack : NULL;
}

static void note_told(relmq__acks *a, int64_t now_ms)
{
	a->told++;
	a->told_ms = now_ms;
}

bool relmq__acks_given_back(relmq__acks *a, uint64_t tag, int64_t now_ms)
{
	relmq__ack *ack = find_open(a, tag);
	if (ack == NULL)
		return false;
	ack->state = GONE;
	note_told(a, now_ms);
	return true;
}

void relmq__acks_done(relmq__acks *a, uint64_t tag, int64_t now_ms)
{
	relmq__ack *ack = find_open(a, tag);
	if (ack == NULL)
		return;

	if (a->ready == 0)
		a->since_ms = now_ms;
	if ((size_t) (ack - a->all) < a->looked)
		a->looked = (size_t) (ack - a->all);

	ack->state = READY;
	a->ready++;
}

uint64_t relmq__acks_first_open(const relmq__acks *a)
{
	for (size_t i = a->first; i < a->end; i++)
		if (a->all[i].state == OPEN)
			return a->all[i].tag;
	return 0;
}

/* Steps over the done deliveries at the front. One ack, of the last READY delivery, covers them all. */
static bool run_from_first(relmq__acks *a, uint64_t *tag)
{
	*tag = 0;
	for (; a->first < a->end && a->all[a->first].state != OPEN; a->first++) {
		if (a->all[a->first].state == READY) {
			*tag = a->all[a->first].tag;
			a->ready--;
		}
	}

	if (a->looked < a->first)
		a->looked = a->first;
	return *tag != 0;
}

static bool next(relmq__acks *a, int64_t now_ms, bool all, uint64_t *tag, bool *multiple)
{
	if (a->ready == 0)
		return false;

	/* An ack with `multiple` covers every lower tag, so it ends before the first delivery that is still open. */
	*multiple = true;
	if (run_from_first(a, tag)) {
		a->since_ms = now_ms; /* a later run will probably cover the other done deliveries */
		return true;
	}

	if (!all && a->ready < a->many && now_ms - a->since_ms < SINGLE_AFTER_MS)
		return false;

	*multiple = false;
	while (a->all[a->looked].state != READY) {
		a->looked++;
		assert(a->looked < a->end); /* a->ready > 0, and no READY tag lies before a->looked */
	}

	a->all[a->looked].state = GONE;
	a->ready--;
	*tag = a->all[a->looked].tag;
	return true;
}

bool relmq__acks_next(relmq__acks *a, int64_t now_ms, bool all, uint64_t *tag, bool *multiple)
{
	if (!next(a, now_ms, all, tag, multiple))
		return false;
	note_told(a, now_ms);
	return true;
}

bool relmq__acks_unsure(const relmq__acks *a, int64_t now_ms)
{
	return a->told >= KEPT_BACK && now_ms - a->told_ms <= KEPT_BACK_MS;
}
