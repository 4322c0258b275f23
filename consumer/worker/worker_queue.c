/* consumer/worker/worker_queue.c - a list of deliveries, and the walk that picks a batch from it. */
#include "consumer/worker/worker_queue.h"

#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"

enum { BATCH_BYTES = 4 << 20 };

bool relmq__worker_queue_init(relmq__worker_queue *q, size_t batch_size, size_t queues)
{
	memset(q, 0, sizeof(*q));
	TAILQ_INIT(&q->all);
	q->queues = calloc(queues, sizeof(*q->queues));
	q->queue_count = queues;

	for (size_t i = 0; q->queues != NULL && i < queues; i++)
		q->queues[i].batch_size = batch_size;

	bool ok = q->queues != NULL && relmq__idset_init(&q->blocked_keys, batch_size);
	return relmq__idset_init(&q->ids, batch_size) && ok;
}

void relmq__worker_queue_free(relmq__worker_queue *q)
{
	free(q->queues);
	relmq__idset_free(&q->blocked_keys);
	relmq__idset_free(&q->ids);
}

void relmq__worker_queue_add(relmq__worker_queue *q, relmq_delivery *d)
{
	TAILQ_INSERT_TAIL(&q->all, d, link);
	q->count++;
	q->queues[d->queue_index].count++;
}

void relmq__worker_queue_remove(relmq__worker_queue *q, relmq_delivery *d)
{
	TAILQ_REMOVE(&q->all, d, link);
	q->count--;
	q->queues[d->queue_index].count--;
}

void relmq__worker_queue_pause(relmq__worker_queue *q, unsigned queue_index, int64_t until_ms)
{
	q->queues[queue_index].paused_until_ms = until_ms;
}

static bool is_for_handler(const relmq_delivery *d)
{
	return relmq__state_is_pending(d->state) && relmq__delivery_id_bytes(d).len > 0;
}

static int64_t held_back_until_ms(const relmq__pick_limits *limits)
{
	int64_t until_ms = limits->paused_until_ms;
	if (limits->not_before_ms > until_ms)
		until_ms = limits->not_before_ms;
	return relmq__max(limits->yields_until_ms, until_ms);
}

static int64_t due_ms(const relmq__worker_queue *q, const relmq_delivery *d)
{
	const relmq__pick_limits *limits = &q->queues[d->queue_index];
	int64_t paused = held_back_until_ms(limits);
	int64_t opens_us = relmq__gate_opens_us(&limits->gate, &d->history);
	if (opens_us != RELMQ__AT_ONCE && is_for_handler(d) && opens_us / 1000 >= paused)
		paused = opens_us / 1000 + 1;
	return relmq__max(paused, d->not_before_ms);
}

static bool is_isolated(const relmq_delivery *d)
{
	return d->worker.isolated || !is_for_handler(d);
}

/* Can the delivery join the `n` that are picked already? */
static bool fits(relmq__worker_queue *q, relmq_delivery **out, size_t n, const relmq_delivery *d, uint64_t id)
{
	if (n == 0)
		return true;
	if (is_isolated(d) || d->may_crash != out[0]->may_crash)
		return false;
	if ((d->attempt > 1) != (out[0]->attempt > 1)) /* the failures of one kind must not split the other's batches */
		return false;
	if (d->worker.batch_limit > 0 && n >= d->worker.batch_limit)
		return false;

	/* One claim of an id or a step cannot stand for two deliveries. */
	bool has_same_step = relmq__delivery_has_step(d) && relmq__idset_has(&q->ids, d->once.hash);
	return !has_same_step && !relmq__idset_has(&q->ids, id);
}

static size_t pick_limit(const relmq__worker_queue *q, const relmq_delivery *first, size_t max)
{
	const relmq__pick_limits *limits = &q->queues[first->queue_index];
	size_t least = relmq__min(limits->batch_size, max);
	if (limits->most > 0 && limits->most < least)
		least = limits->most;
	if (first->worker.batch_limit > 0 && first->worker.batch_limit < least)
		least = first->worker.batch_limit;
	return least;
}

/* Whether the delivery, which is the first of its key, could start now. */
static bool may_start(relmq__worker_queue *q, const relmq_delivery *d, int64_t now_ms)
{
	relmq__pick_limits *limits = &q->queues[d->queue_index];
	if (relmq__delivery_is_leased(d) || due_ms(q, d) > now_ms)
		return false;
	limits->wants_more = limits->batch_size == 0;
	bool runs_apart = d->worker.isolated || d->worker.in_small_group;
	if (limits->busy && runs_apart && d->state == RELMQ__DELIVERY_QUEUED)
		limits->drains = true;
	return !limits->wants_more && !limits->drains;
}

/* A delivery that waits for the end of a list blocks the inverted key, so that the messages from the lists pass. */
static uint64_t blocked_by(const relmq_delivery *d)
{
	return d->deferral.awaits_list ? ~d->key.order : d->key.order;
}

static bool is_blocked(const relmq__worker_queue *q, const relmq_delivery *d)
{
	return relmq__idset_has(&q->blocked_keys, d->key.order) ||
	    (d->row.key_batch == NULL && relmq__idset_has(&q->blocked_keys, ~d->key.order));
}

/* Whether `d`, which arrived after `best`, makes a better probe. The newest message is the least likely to be as bad as
 * those that have failed. A failure of the broker's newest also makes room in the prefetch. Waiting messages
 * take turns. */
static bool is_better_probe(const relmq_delivery *d, const relmq_delivery *best)
{
	if (best == NULL || d->history.waits != best->history.waits)
		return best == NULL || !d->history.waits;
	if (d->history.waits)
		return d->call.start.number < best->call.start.number;
	return d->row.key_batch == NULL || best->row.key_batch != NULL;
}

static size_t pick_of(relmq__worker_queue *q, size_t queue_index, relmq_delivery **out, size_t max, int64_t now_ms)
{
	relmq__pick_limits *limits = &q->queues[queue_index];
	size_t n = 0, bytes = 0, left = limits->count;
	relmq_delivery *probe = NULL;

	limits->wants_more = limits->drains = false;
	if (left == 0 || held_back_until_ms(limits) > now_ms)
		return 0;

	relmq__idset_clear(&q->blocked_keys);
	relmq__idset_clear(&q->ids);

	for (relmq_delivery *d = TAILQ_FIRST(&q->all); left > 0 && !limits->wants_more; d = TAILQ_NEXT(d, link)) {
		if (d->queue_index != queue_index)
			continue;
		left--;
		if (q->blocked_keys.count > 0 && is_blocked(q, d))
			continue;

		bool goes = may_start(q, d, now_ms);
		if (goes && !relmq__gate_passes(&limits->gate, &d->history) && is_for_handler(d)) {
			if (is_better_probe(d, probe))
				probe = d;
			goes = false;
		}

		uint64_t hash = goes ? relmq__delivery_id_hash(d) : 0;
		goes = goes && fits(q, out, n, d, hash);
		if (goes && n > 0 && bytes + d->msg->body.len > BATCH_BYTES)
			break;

		if (goes) {
			bytes += d->msg->body.len;
			out[n++] = d;
		}
		if (goes && (n == pick_limit(q, out[0], max) || is_isolated(d)))
			break;

		/* If an id or key cannot be noted for lack of memory, the pick ends here, so that no delivery overtakes
		 * another. */
		if (goes && !relmq__idset_add(&q->ids, hash))
			break;
		if (goes && relmq__delivery_has_step(d) && !relmq__idset_add(&q->ids, d->once.hash))
			break;
		if ((!goes || d->key.one_per_batch) && !relmq__idset_add(&q->blocked_keys, blocked_by(d)))
			break;
	}

	if (n > 0) /* a pick that fills `batch_size` would most likely have found more */
		limits->wants_more = n == limits->batch_size;
	else if (probe != NULL)
		out[n++] = probe;
	return n;
}

/* Of the work queues that this pick has not tried, the one that has had the least time. */
static size_t next_to_try(const relmq__worker_queue *q)
{
	size_t best = SIZE_MAX;
	for (size_t n = 0; n < q->queue_count; n++) {
		size_t i = (q->next_queue + n) % q->queue_count;
		if (!q->queues[i].is_tried && (best == SIZE_MAX || q->queues[i].used_us < q->queues[best].used_us))
			best = i;
	}
	return best;
}

/* The work queues share the worker by time. If picks went by arrival, a message would wait for the whole prefetch of a
 * slow queue. If they went by turns, a quick queue would fall to the pace of a slow one. */
size_t relmq__worker_queue_pick(relmq__worker_queue *q, relmq_delivery **out, size_t max, int64_t now_ms)
{
	q->picked_ms = now_ms;
	for (relmq__pick_limits *limits = q->queues; limits < q->queues + q->queue_count; limits++) {
		limits->is_tried = limits->count == 0;
		if (limits->count == 0)
			limits->wants_more = limits->drains = false;
	}

	for (size_t i = next_to_try(q); i != SIZE_MAX; i = next_to_try(q)) {
		q->queues[i].is_tried = true;
		size_t n = pick_of(q, i, out, max, now_ms);
		if (n > 0) {
			q->next_queue = (i + 1) % q->queue_count;
			return n;
		}
	}
	return 0;
}

/* A queue that was behind this one had nothing to run. It must not save that time up, so it is at most one pick
 * behind. */
void relmq__worker_queue_charge(relmq__worker_queue *q, unsigned queue_index, int64_t took_us)
{
	int64_t before_us = q->queues[queue_index].used_us;
	for (size_t i = 0; i < q->queue_count; i++)
		if (q->queues[i].used_us < before_us)
			q->queues[i].used_us = before_us;

	q->queues[queue_index].used_us += took_us;
}

/* Halving finds the bad message, so that one in a hundred costs a dozen transactions and not a hundred. A held message
 * that has failed before is the likely cause, and during an outage all such messages fail. */
void relmq__worker_queue_halve(relmq_delivery **ds, size_t n)
{
	size_t good = 0;
	while (good < n && !ds[good]->worker.isolated)
		good++;

	for (size_t i = 0; i < n; i++) {
		ds[i]->worker.batch_limit = i < good && good < n ? good : n / 2;
		bool has_failed_in_list = ds[i]->row.key_batch != NULL && ds[i]->attempt > 1;
		if (n < 4 || has_failed_in_list)
			ds[i]->worker.isolated = true;
	}
}

/* The pause grows with the number of deliveries in back-off. Otherwise one of them would always be due, and the
 * healthy ones would never run. */
void relmq__worker_queue_back_off(relmq__worker_queue *q, relmq_delivery *d, int64_t from_ms, int64_t cost_ms)
{
	int64_t share = 1;
	const relmq_delivery *other;
	TAILQ_FOREACH (other, &q->all, link)
		if (other != d && other->worker.db_failures > 0)
			share += 2;
	d->not_before_ms = from_ms + share * cost_ms;
}

void relmq__worker_queue_end_backoffs(relmq__worker_queue *q)
{
	relmq_delivery *d;
	TAILQ_FOREACH (d, &q->all, link)
		if (d->worker.db_failures > 0)
			d->not_before_ms = 0;
}

/* Ignores a delivery that was due at the last pick: if it was not picked, it waits for an earlier one of its key. */
int64_t relmq__worker_queue_due_ms(const relmq__worker_queue *q)
{
	int64_t due = INT64_MAX;
	const relmq_delivery *d;
	TAILQ_FOREACH (d, &q->all, link)
		if (due_ms(q, d) > q->picked_ms && due_ms(q, d) < due)
			due = due_ms(q, d);
	return due;
}
