/* consumer/worker/share.c - keeps a slow queue from taking the workers away from a quicker one. A run cannot be
 * interrupted, so sharing a worker by time (worker_queue.c) is not enough. Before a slow run, a worker therefore asks:
 *
 * - Is the quicker queue behind, and only waiting for the broker's next deliveries? Then the worker waits for them, up
 *   to as long as its last slow run took.
 * - Do all other workers run the slow queue already? Then this one stays free, until one of them takes its place. */
#include "base/clock.h"
#include "consumer/worker/parts.h"

enum {
	SLOW_US = 50000,     /* a shorter run holds nobody up for long */
	QUICKER_BY = 4,      /* a neighbour counts if its runs are so many times shorter */
	ACTIVE_MS = 2000,    /* after its last run, a queue still counts as having work */
	ACTIVE_RUNS = 5,     /* and for so many of the slow queue's runs, for which its next message could wait */
	DELIVERY_MS = 20,    /* from a worker's acks to the broker's next deliveries */
	ASK_AGAIN_MS = 10,   /* for a worker that stays free */
	WAITER_LASTS_MS = 50 /* a worker that has stopped asking no longer waits */
};

static bool is_quicker(const relmq__work_queue *other, const relmq__work_queue *slow)
{
	return other != slow && other->concurrency == 0 &&
	    QUICKER_BY * atomic_load(&other->share.run_us) <= atomic_load(&slow->share.run_us);
}

static bool has_quicker_neighbour(const relmq__worker_env *e, const relmq__work_queue *slow, int64_t now_ms)
{
	int64_t active_ms = ACTIVE_MS + ACTIVE_RUNS * atomic_load(&slow->share.run_us) / 1000;

	for (const relmq__work_queue *q = e->queues; q < e->queues + e->queue_count; q++)
		if (is_quicker(q, slow) && now_ms < atomic_load(&q->share.ran_ms) + active_ms)
			return true;
	return false;
}

/* Until when the worker expects more deliveries of a quicker queue that is behind. 0: it expects none. */
static int64_t expects_until_ms(const relmq__worker_context *w, const relmq__work_queue *slow)
{
	const relmq__worker_env *e = w->env;
	int64_t until_ms = 0;

	for (const relmq__work_queue *q = e->queues; q < e->queues + e->queue_count; q++) {
		bool is_behind = 2 * atomic_load(&q->unacked) >= atomic_load(&q->agreed.prefetch);
		int64_t its_ms = w->shares[q->index].ended_ms + DELIVERY_MS;
		if (is_quicker(q, slow) && is_behind && q->rate.burst == 0 && its_ms > until_ms)
			until_ms = its_ms;
	}

	const relmq__worker_share *own = &w->shares[slow->index];
	return relmq__earlier(until_ms, own->ended_ms + own->took_ms);
}

/* Counts the worker among those that run the slow queue, unless it would be the last free one. The worker that has been
 * refused goes next. Otherwise the others would go on for ever, and its messages would never run. */
static bool join_slow_runs(const relmq__worker_context *w, relmq__work_queue *slow, int64_t now_ms)
{
	const relmq__worker_env *e = w->env;
	relmq__queue_share *share = &slow->share;
	size_t workers = e->mailboxes->ordinary_count;
	bool keeps_one_free =
	    workers > 1 && e->settings->defaults >= RELMQ__DEFAULTS_0_6 && has_quicker_neighbour(e, slow, now_ms);

	(void) pthread_mutex_lock(&share->lock);
	bool other_waits = share->waiter != w->self->index && now_ms < share->waits_until_ms;
	bool may_run = !keeps_one_free || share->slow_runs + other_waits < workers - 1;
	if (may_run)
		share->slow_runs++;
	if (!other_waits) {
		share->waiter = w->self->index;
		share->waits_until_ms = may_run ? 0 : now_ms + WAITER_LASTS_MS;
	}
	(void) pthread_mutex_unlock(&share->lock);

	return may_run;
}

bool relmq__share_begin_run(relmq__worker_context *w, unsigned queue_index)
{
	relmq__work_queue *q = &w->env->queues[queue_index];
	if (w->env->queue_count == 1 || w->self->is_caller || atomic_load(&q->share.run_us) < SLOW_US)
		return true;

	int64_t now_ms = relmq__now_ms();
	int64_t until_ms = expects_until_ms(w, q);
	if (until_ms > now_ms) {
		w->queue.queues[queue_index].yields_until_ms = until_ms;
		return false;
	}

	w->shares[queue_index].is_counted = join_slow_runs(w, q, now_ms);
	if (!w->shares[queue_index].is_counted)
		w->queue.queues[queue_index].yields_until_ms = now_ms + ASK_AGAIN_MS;
	return w->shares[queue_index].is_counted;
}

/* A queue's run_us follows a long run at once, and forgets it slowly: a queue that waits for locks has quick runs
 * too. */
void relmq__share_end_run(relmq__worker_context *w, unsigned queue_index, int64_t began_us)
{
	relmq__queue_share *share = &w->env->queues[queue_index].share;
	relmq__worker_share *own = &w->shares[queue_index];
	if (w->env->queue_count == 1)
		return;

	int64_t took_us = relmq__now_us() - began_us;
	relmq__worker_queue_charge(&w->queue, queue_index, took_us);
	own->took_ms = took_us / 1000;
	own->ended_ms = relmq__now_ms();

	int64_t faded_us = atomic_load(&share->run_us) * 3 / 4;
	atomic_store(&share->run_us, took_us > faded_us ? took_us : faded_us);
	atomic_store(&share->ran_ms, own->ended_ms);

	if (!own->is_counted)
		return;
	own->is_counted = false;
	(void) pthread_mutex_lock(&share->lock);
	share->slow_runs--;
	(void) pthread_mutex_unlock(&share->lock);
}
