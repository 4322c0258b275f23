/* consumer/worker/share.c - keeps slow queues from taking the workers away from a quicker one. A run cannot be
 * interrupted, so sharing a worker by time (worker_queue.c) is not enough. Before a slow run, a worker therefore asks:
 *
 * - Is the quicker queue behind, and only waiting for its next deliveries? Then the worker waits for them, until the
 *   quicker queue has had as much time as the slow ones.
 * - Are all other workers in slow runs already? Then this one stays free, until one of them takes its place.
 *
 * Queues that are about equally slow count as one, so a quick queue gets half of the time beside any number of them. */
#include "base/clock.h"
#include "base/minmax.h"
#include "consumer/worker/parts.h"

enum {
	SLOW_US = 50000,       /* a shorter run holds nobody up for long */
	QUICKER_BY = 4,        /* a neighbour is quicker if its runs are so many times shorter */
	BRIEF_MS = 1000,       /* a brief wait for a lock */
	LONG_WAITS_MS = 60000, /* without brief waits, after a long one has got its lock */
	DELIVERY_MS = 20,      /* from the end of a run to the next deliveries */
	ASK_AGAIN_MS = 10,     /* for a worker that stays free */
	WAITER_LASTS_MS = 50   /* a worker that has stopped asking no longer waits */
};

static bool is_quicker(const relmq__work_queue *other, const relmq__work_queue *slow)
{
	return other != slow && other->concurrency == 0 &&
	    QUICKER_BY * atomic_load(&other->share.run_us) <= atomic_load(&slow->share.run_us);
}

/* Whether a quicker queue has messages, or has had a run since that time. */
static bool quicker_has_work(const relmq__worker_env *e, const relmq__work_queue *slow, int64_t since_ms)
{
	for (const relmq__work_queue *q = e->queues; q < e->queues + e->queue_count; q++)
		if (is_quicker(q, slow) && (atomic_load(&q->unacked) > 0 || atomic_load(&q->share.ran_ms) >= since_ms))
			return true;
	return false;
}

static bool shares_workers(const relmq__worker_context *w)
{
	return w->env->queue_count > 1 && !w->self->is_caller;
}

/* A run that may wait long for a lock leaves a worker also to a queue that has no work yet. */
static bool must_leave_a_worker(const relmq__worker_context *w, const relmq__work_queue *slow, int64_t now_ms)
{
	const relmq__worker_env *e = w->env;
	bool has_met_conflict = w->picked[0]->worker.conflicts > 0;
	if (e->mailboxes->ordinary_count == 1)
		return false;

	return quicker_has_work(e, slow, has_met_conflict ? 0 : now_ms - DELIVERY_MS);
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

	return relmq__min(until_ms, w->shares[slow->index].owes_until_ms);
}

/* The workers that run this queue, or another that is no quicker. Call under the lock of slow_runs. */
static size_t count_slow_runs(const relmq__worker_env *e, const relmq__work_queue *slow)
{
	size_t count = 0;
	for (const relmq__work_queue *q = e->queues; q < e->queues + e->queue_count; q++)
		if (!is_quicker(q, slow))
			count += q->share.slow_runs;
	return count;
}

/* Counts the worker among those that run the slow queue, unless it would be the last free one. The worker that has been
 * refused goes next. Otherwise the others would go on for ever, and its messages would never run. */
static bool join_slow_runs(const relmq__worker_context *w, relmq__work_queue *slow, int64_t now_ms)
{
	relmq__slow_runs *all = w->env->slow_runs;
	size_t most = w->env->mailboxes->ordinary_count - 1;
	bool leaves_a_worker = must_leave_a_worker(w, slow, now_ms);

	(void) pthread_mutex_lock(&all->lock);
	bool other_waits = all->waiter != w->self->index && now_ms < all->waits_until_ms;
	bool may_run = !leaves_a_worker || count_slow_runs(w->env, slow) + other_waits < most;
	if (may_run)
		slow->share.slow_runs++;
	if (!other_waits) {
		all->waiter = w->self->index;
		all->waits_until_ms = may_run ? 0 : now_ms + WAITER_LASTS_MS;
	}
	(void) pthread_mutex_unlock(&all->lock);

	return may_run;
}

bool relmq__share_begin_run(relmq__worker_context *w, unsigned queue_index)
{
	relmq__work_queue *q = &w->env->queues[queue_index];
	if (!shares_workers(w) || atomic_load(&q->share.run_us) < SLOW_US)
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

/* A brief wait for a lock ends in a rollback that a longer one might have spared. That must not repeat an effect, as it
 * could for a C handler, a procedure, or a write to a table without transactions. A trigger may do that write, so any
 * such table of the database counts. */
void relmq__share_check_rollback(relmq__worker_context *w, relmq__work_queue *q)
{
	relmq__error ignored; /* the waits stay long, and a lost session fails the next statement too */
	int64_t has_such_table = 0;
	bool is_plain_sql = q->settings->handler.kind == RELMQ__HANDLER_SQL && !q->handler->calls_procedures;
	if (w->env->queue_count == 1 || !is_plain_sql)
		return;

	relmq_code code = relmq__db_number(&w->db, 0, &has_such_table, &ignored,
	    "SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() AND ENGINE IN"
	    " (SELECT ENGINE FROM information_schema.ENGINES WHERE TRANSACTIONS <> 'YES') LIMIT 1");
	atomic_store(&q->share.may_wait_briefly, code == RELMQ_OK && has_such_table == 0);
}

/* When a table gets locked, its queue still counts as quick, so all workers come to wait there: their waits are brief.
 * But a brief wait loses its place in the line for a busy row. So one worker at a time tries a message again with a
 * long wait, and once such a wait has got its lock, all waits are long for a while. */
bool relmq__share_waits_briefly(relmq__worker_context *w)
{
	relmq__work_queue *q = w->transaction.queue;
	if (!shares_workers(w) || !atomic_load(&q->share.may_wait_briefly))
		return false;
	if (relmq__now_ms() < atomic_load(&q->share.long_waits_until_ms))
		return false;

	if (w->picked[0]->worker.conflicts > 0)
		w->shares[q->index].tries_long_wait = !atomic_exchange(&q->share.has_long_wait, true);
	return !w->shares[q->index].tries_long_wait;
}

/* A run that was shorter than a brief wait says nothing about the lock. */
static void judge_long_wait(relmq__worker_context *w, relmq__work_queue *q, int64_t took_ms)
{
	relmq__worker_share *own = &w->shares[q->index];
	bool has_timed_out = took_ms >= w->db.lock_wait_s * INT64_C(1000);

	if (!w->transaction.waits_briefly && took_ms >= BRIEF_MS)
		atomic_store(&q->share.long_waits_until_ms, has_timed_out ? 0 : own->ended_ms + LONG_WAITS_MS);

	if (own->tries_long_wait)
		atomic_store(&q->share.has_long_wait, false);
	own->tries_long_wait = false;
}

/* The queues, this one included, that are about as slow as it is, and have deliveries in this worker. */
static int64_t count_equals(const relmq__worker_context *w, const relmq__work_queue *slow)
{
	const relmq__worker_env *e = w->env;
	int64_t count = 1;

	for (const relmq__work_queue *q = e->queues; q < e->queues + e->queue_count; q++) {
		bool is_equal = q != slow && !is_quicker(q, slow) && !is_quicker(slow, q);
		if (is_equal && w->queue.queues[q->index].count > 0)
			count++;
	}
	return count;
}

/* A queue's run_us follows a long run at once, and forgets it slowly: a queue that waits for locks has quick runs
 * too. */
void relmq__share_end_run(relmq__worker_context *w, unsigned queue_index, int64_t began_us)
{
	relmq__work_queue *q = &w->env->queues[queue_index];
	relmq__worker_share *own = &w->shares[queue_index];
	if (w->env->queue_count == 1)
		return;

	int64_t took_us = relmq__now_us() - began_us;
	int64_t faded_us = atomic_load(&q->share.run_us) * 3 / 4;
	own->ended_ms = relmq__now_ms();
	atomic_store(&q->share.run_us, relmq__max(took_us, faded_us));
	atomic_store(&q->share.ran_ms, own->ended_ms);
	judge_long_wait(w, q, took_us / 1000);

	/* The queue's next run is due when each of its equals has had one, and a quicker queue as much time as all. */
	int64_t equals = took_us >= SLOW_US ? count_equals(w, q) : 1;
	relmq__worker_queue_charge(&w->queue, queue_index, equals * took_us);
	own->owes_until_ms = own->ended_ms + (2 * equals - 1) * took_us / 1000;

	if (!own->is_counted)
		return;
	own->is_counted = false;
	(void) pthread_mutex_lock(&w->env->slow_runs->lock);
	q->share.slow_runs--;
	(void) pthread_mutex_unlock(&w->env->slow_runs->lock);
}
