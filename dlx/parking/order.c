/* dlx/parking/order.c - joins neighbours with equal counts into pieces, and sorts the pieces. */
#include "dlx/parking/order.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"

void relmq__order_add(relmq__order *o, int64_t redeliveries)
{
	if (o->count > 0 && o->pieces[o->count - 1].redeliveries == redeliveries) {
		o->pieces[o->count - 1].count++;
		return;
	}
	o->failed = o->failed || !relmq__array_make_room(&o->pieces, o->count, &o->room, sizeof(*o->pieces));
	if (!o->failed)
		o->pieces[o->count++] = (relmq__piece){ .redeliveries = redeliveries, .count = 1 };
}

/* The sort is stable: equal pieces are compared by their addresses. */
static int by_redeliveries(const void *a, const void *b)
{
	const relmq__piece *x = *(relmq__piece *const *) a, *y = *(relmq__piece *const *) b;
	if (x->redeliveries != y->redeliveries)
		return x->redeliveries < y->redeliveries ? 1 : -1;
	return x < y ? -1 : x > y;
}

static bool find_places(relmq__order *o)
{
	relmq__piece **sorted = malloc(o->count * sizeof(relmq__piece *));
	if (sorted == NULL)
		return false;

	for (size_t i = 0; i < o->count; i++)
		sorted[i] = &o->pieces[i];
	qsort(sorted, o->count, sizeof(relmq__piece *), by_redeliveries);

	for (size_t i = 0; i < o->count; i++)
		sorted[i]->place = i;

	free(sorted);
	return true;
}

/* Joins neighbours that stay neighbours into one piece. The places then have gaps, but still sort. */
static void join(relmq__order *o)
{
	size_t last = 0, end_place = o->pieces[0].place;
	for (size_t i = 1; i < o->count; i++) {
		const relmq__piece next = o->pieces[i];
		if (next.place == end_place + 1)
			o->pieces[last].count += next.count;
		else
			o->pieces[++last] = next;
		end_place = next.place;
	}

	o->count = last + 1;
}

bool relmq__order_is_lost(relmq__order *o)
{
	bool lost = false;
	for (size_t i = 1; i < o->count; i++)
		lost = lost || o->pieces[i].redeliveries > o->pieces[i - 1].redeliveries;
	if (!lost || o->failed || !find_places(o))
		return false;
	join(o);
	return true;
}

void relmq__order_free(relmq__order *o)
{
	free(o->pieces);
	memset(o, 0, sizeof(*o));
}
