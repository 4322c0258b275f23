/* consumer/receive/arrivals.c - compares each delivery with the last one of its key. */
#include "consumer/receive/arrivals.h"

#include <stdlib.h>

#include "records/message/sequence.h"

enum {
	PREFETCHES = 2, /* the ring of ids holds two prefetches: a queue may take back more than the latest */
	GAP_MS = 1000   /* after so long without a delivery, another consumer may have had the queue */
};

void relmq__arrivals_free(relmq__arrivals *a)
{
	free(a->ids);
	*a = (relmq__arrivals){ 0 };
}

/* If there is no memory for the ring of ids, no redelivered copy is recognised. */
static void begin_generation(relmq__arrivals *a, uint64_t generation, size_t prefetch)
{
	relmq__arrivals_free(a);
	a->generation = generation;
	a->ids = calloc(PREFETCHES * prefetch, sizeof(*a->ids));
	a->id_count = a->ids != NULL ? PREFETCHES * prefetch : 0;
}

static bool has_delivered(const relmq__arrivals *a, uint32_t id)
{
	for (size_t i = 0; i < a->id_count && i < a->count; i++)
		if (a->ids[i] == id)
			return true;
	return false;
}

/* Whether the new message was written before `last`: a row that `relmq resend` sends again has a high number, but is
 * old. Rows of one INSERT have the same time, and other publishers send none. Without a number, only x-delivery-count
 * then tells the order, and only while the queue has served the subscription steadily. */
static bool is_earlier(const relmq__arrivals *a, const relmq__last_arrival *last, const relmq__last_arrival *now)
{
	if (now->due_us != 0 && last->due_us != 0 && now->due_us != last->due_us)
		return now->due_us < last->due_us;
	return now->sequence != 0 || last->number >= a->steady_from;
}

bool relmq__arrivals_add(
    relmq__arrivals *a, relmq__last_arrival *last, const relmq_delivery *d, size_t prefetch, int64_t now_ms)
{
	if (a->generation != d->broker.generation)
		begin_generation(a, d->broker.generation, prefetch);

	uint32_t id = (uint32_t) relmq__delivery_id_hash(d);
	int64_t redeliveries =
	    d->broker.delivered != RELMQ__DELIVERED_ONCE ? relmq__msg_header_int(d->msg, "x-delivery-count", 1) : 0;
	relmq__last_arrival now = { a, a->generation, d->key.order, a->count, relmq__sequence_of(d->msg), redeliveries,
		d->broker.due_us };

	bool is_same_key = last->subscription == a && last->generation == a->generation && last->order == now.order;
	bool is_behind = false;
	if (is_same_key && now.sequence != 0)
		is_behind = relmq__sequence_precedes(now.sequence, last->sequence);
	else if (is_same_key)
		is_behind = redeliveries > last->redeliveries;
	bool is_copy = is_behind && has_delivered(a, id);

	if (is_copy || now_ms - a->last_ms >= GAP_MS)
		a->steady_from = a->count;
	bool overtaken = is_behind && !is_copy && is_earlier(a, last, &now);
	if (!overtaken)
		*last = now;

	if (a->id_count > 0)
		a->ids[a->count % a->id_count] = id;
	a->count++;
	a->last_ms = now_ms;
	return overtaken;
}
