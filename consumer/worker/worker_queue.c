/* consumer/worker/worker_queue.c - a list of deliveries, and the walk that picks a batch from it. */
#include "consumer/worker/worker_queue.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"

enum { BATCH_BYTES = 4 << 20 };

bool relmq__worker_queue_init(relmq__worker_queue *q, size_t most, size_t queues)
{
	memset(q, 0, sizeof(*q));
	TAILQ_INIT(&q->all);
	q->queues = calloc(queues, sizeof(*q->queues));
	bool ok = q->queues != NULL && relmq__idset_init(&q->blocked_keys, most);
	return relmq__idset_init(&q->ids, most) && ok;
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
}

void relmq__worker_queue_remove(relmq__worker_queue *q, relmq_delivery *d)
{
	TAILQ_REMOVE(&q->all, d, link);
	q->count--;
}

void relmq__worker_queue_pause(relmq__worker_queue *q, unsigned queue_index, int64_t until_ms)
{
	q->queues[queue_index].paused_until_ms = until_ms;
}

void relmq__worker_queue_limit(relmq__worker_queue *q, unsigned queue_index, size_t most)
{
	q->queues[queue_index].most = most;
}

static int64_t due_ms(const relmq__worker_queue *q, const relmq_delivery *d)
{
	int64_t paused = q->queues[d->queue_index].paused_until_ms;
	return paused > d->not_before_ms ? paused : d->not_before_ms;
}

/* A message that may kill the process must take no other message with it. */
static bool is_isolated(const relmq_delivery *d)
{
	return d->may_crash || d->isolated || d->state != RELMQ__DELIVERY_OPEN || relmq__delivery_id_bytes(d).len == 0;
}

/* Can the delivery join the `n` that are picked already? */
static bool fits(relmq__worker_queue *q, relmq_delivery **out, size_t n, const relmq_delivery *d, uint64_t id)
{
	return n == 0 ||
	    (d->queue_index == out[0]->queue_index && !is_isolated(d) &&
	        (d->worker.batch_limit == 0 || n < d->worker.batch_limit) && !relmq__idset_has(&q->ids, id));
}

static size_t at_most(const relmq__worker_queue *q, const relmq_delivery *first, size_t max)
{
	size_t most = q->queues[first->queue_index].most;
	size_t least = most > 0 && most < max ? most : max;
	return first->worker.batch_limit > 0 && first->worker.batch_limit < least ? first->worker.batch_limit : least;
}

size_t relmq__worker_queue_pick(relmq__worker_queue *q, relmq_delivery **out, size_t max, int64_t now_ms)
{
	size_t n = 0, bytes = 0;
	relmq_delivery *d = NULL;
	relmq__idset_clear(&q->blocked_keys);
	relmq__idset_clear(&q->ids);
	q->picked_ms = now_ms;
	TAILQ_FOREACH(d, &q->all, link)
	{
		amqp_bytes_t id = relmq__delivery_id_bytes(d);
		uint64_t hash = relmq__hash(id.bytes, id.len);
		if (q->blocked_keys.count > 0 && relmq__idset_has(&q->blocked_keys, d->key.order))
			continue;
		bool goes = due_ms(q, d) <= now_ms && fits(q, out, n, d, hash);
		if (goes && n > 0 && bytes + d->msg->body.len > BATCH_BYTES)
			break;
		if (goes) {
			bytes += d->msg->body.len;
			out[n++] = d;
		}
		if (goes && (n == at_most(q, out[0], max) || is_isolated(d)))
			break;
		/* Without memory the pick ends here, so no delivery overtakes another. */
		if (goes && !relmq__idset_add(&q->ids, hash))
			break;
		if ((!goes || d->key.one_per_batch) && !relmq__idset_add(&q->blocked_keys, d->key.order))
			break;
	}
	return n;
}

/* Halving finds the bad message, so that one in a hundred costs a dozen transactions and not a hundred. A held message
 * that has failed before is the likely cause, and during an outage every one of those fails. */
void relmq__worker_queue_halve(relmq_delivery **ds, size_t n)
{
	size_t good = 0;
	while (good < n && !ds[good]->isolated)
		good++;
	for (size_t i = 0; i < n; i++) {
		ds[i]->worker.batch_limit = i < good && good < n ? good : n / 2;
		ds[i]->isolated = ds[i]->isolated || n < 4 || (ds[i]->row.series != NULL && ds[i]->attempt > 1);
	}
}

/* The pause grows with the number of deliveries that were set back. Otherwise one of them would always be due, and the
 * healthy ones would never run. */
void relmq__worker_queue_step_aside(relmq__worker_queue *q, relmq_delivery *d, int64_t from_ms, int64_t cost_ms)
{
	int64_t share = 1;
	const relmq_delivery *other;
	TAILQ_FOREACH(other, &q->all, link)
	if (other != d && other->worker.setbacks > 0)
		share += 2;
	d->not_before_ms = from_ms + share * cost_ms;
}

void relmq__worker_queue_call_back(relmq__worker_queue *q)
{
	relmq_delivery *d;
	TAILQ_FOREACH(d, &q->all, link)
	if (d->worker.setbacks > 0)
		d->not_before_ms = 0;
}

/* A delivery that was due at the last pick and was not picked waits for an earlier one of its key. */
int64_t relmq__worker_queue_due_ms(const relmq__worker_queue *q)
{
	int64_t due = INT64_MAX;
	const relmq_delivery *d;
	TAILQ_FOREACH(d, &q->all, link)
	if (due_ms(q, d) > q->picked_ms && due_ms(q, d) < due)
		due = due_ms(q, d);
	return due;
}
