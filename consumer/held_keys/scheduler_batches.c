/* consumer/held_keys/scheduler_batches.c - hands key batches to the workers, renews their leases, and settles them. */
#include <assert.h>

#include "base/log.h"
#include "base/minmax.h"
#include "consumer/held_keys/scheduler.h"

enum {
	LOCK_BACKOFF_MS = 2000, /* after a wait for a lock, the locked work rests this long */
	LOG_MS = 60000,         /* between two log lines about locks */
	RENEW_MAX_MS = 3500,    /* between renewals: another consumer may cut a lease to 10 s (deferred_keys_wake.c) */
	IDLE_MS = 60000,        /* without a take, until the process's lease is ended */
	FILTERS_RENEWED_MS = 2 * RELMQ__PARKED_IDS_MS, /* after which all processes know of a parked message */
	RENEWALS = 3                                   /* of a lease within its time */
};

/* --- to the workers and back -------------------------------------------------------------- */

/* Whether the key of a message that was just parked may go on in a process whose filter lacks it: see
 * worker/replays.c. A process that takes the next row of the list asks for its key. But a list that ends leaves the key
 * to whoever gets the broker's deliveries. */
static bool may_pass_unseen(const relmq__scheduler_env *e, const relmq_delivery *d)
{
	const relmq__work_queue *q = &e->queues[d->queue_index];
	const relmq__key_batch *batch = d->row.key_batch;
	bool is_parked = d->state == RELMQ__DELIVERY_FORWARDED && d->row.parked_id == 0;
	bool goes_on_here = atomic_load(&q->gets_all_keys) && !atomic_load(&q->agreed.leaves);

	return is_parked && d->order.hash != 0 && d == batch->ds[batch->count - 1] && !e->without_broker &&
	    !goes_on_here;
}

void relmq__scheduler_take_back(relmq__scheduler *scheduler)
{
	const relmq__scheduler_env *e = scheduler->env;
	for (relmq_delivery *d; (d = relmq__queue_pop(e->mailboxes->to_scheduler)) != NULL;) {
		relmq__key_batch *batch = d->row.key_batch;
		int64_t *waits_before_us = &scheduler->due[d->queue_index].waits_before_us;

		if (d->call.defers_earlier && d->row.due_us >= *waits_before_us)
			*waits_before_us = d->row.due_us + 1;

		if (may_pass_unseen(e, d))
			batch->settle_at_ms = relmq__now_ms() + FILTERS_RENEWED_MS;

		assert(batch->back < batch->count);
		batch->back++;
		if (batch->back == batch->count)
			relmq__take_size_ran(
			    &scheduler->sizes[d->queue_index], batch->count, relmq__now_ms() - batch->taken_ms);

		if (e->without_broker) {
			e->queues[d->queue_index].unacked--;
			e->stats->received += d->state != RELMQ__DELIVERY_DROPPED && !d->call.failed;
		}
		atomic_fetch_sub(&e->mailboxes->held_in_flight, 1);
	}

	int64_t now_ms = relmq__now_ms();
	bool try_locked = now_ms >= scheduler->locked_at_ms;
	for (relmq__key_batch *batch = TAILQ_FIRST(&scheduler->in_flight), *next; batch != NULL; batch = next) {
		next = TAILQ_NEXT(batch, link);
		if (batch->back < batch->count || (batch->locked && !try_locked) || now_ms < batch->settle_at_ms)
			continue;
		TAILQ_REMOVE(&scheduler->in_flight, batch, link);
		TAILQ_INSERT_TAIL(&scheduler->ended, batch, link);
	}

	if (atomic_load(&e->control->draining))
		relmq__mailboxes_wake_receiver(e->mailboxes); /* at a stop, it waits for the last delivery */
}

void relmq__scheduler_free_batches(relmq__scheduler *scheduler, struct relmq__key_batch_list *list)
{
	const relmq__scheduler_env *e = scheduler->env;
	for (relmq__key_batch *batch = TAILQ_FIRST(list), *next; batch != NULL; batch = next) {
		next = TAILQ_NEXT(batch, link);
		TAILQ_REMOVE(list, batch, link);

		e->queues[batch->ds[0]->queue_index].held_in_flight -= batch->count;
		e->queues[batch->ds[0]->queue_index].waiting_in_flight -= batch->waits ? batch->count : 0;

		for (size_t i = 0; i < batch->count; i++)
			relmq__bodies_forget(&e->mailboxes->bodies, batch->ds[i]);
		relmq__key_batch_free(batch);
	}
}

/* Rejects a message without running it if an operator has used up its row's attempts. */
static void give_up_if_over(const relmq__scheduler *scheduler, relmq_delivery *d)
{
	int64_t max = scheduler->env->queues[d->queue_index].settings->max_attempts;
	if (d->state != RELMQ__DELIVERY_QUEUED || (int64_t) d->attempt <= max)
		return;

	d->attempt--;
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	if (d->reason[0] == '\0')
		relmq_delivery_reason(d, "given up before its first attempt");
}

void relmq__scheduler_hand_over(relmq__scheduler *scheduler, relmq__key_batch *batch, unsigned queue_index)
{
	const relmq__scheduler_env *e = scheduler->env;
	int64_t now_us = relmq__now_us();

	for (size_t i = 0; i < batch->count; i++) {
		/* An appended row may have no id. */
		relmq__identity_give(&e->queues[queue_index].identity, batch->ds[i]);
		relmq__work_queue_assign(&e->queues[queue_index], batch->ds[i]);
	}

	/* One worker gets the whole key batch, which keeps it in order. */
	assert(batch->count > 0);
	relmq__worker *w = relmq__mailboxes_least_busy(e->mailboxes, &e->queues[queue_index], batch->ds[0]);

	TAILQ_INSERT_TAIL(&scheduler->in_flight, batch, link);
	e->queues[queue_index].held_in_flight += batch->count;
	e->queues[queue_index].waiting_in_flight += batch->waits ? batch->count : 0;
	e->queues[queue_index].unacked += e->without_broker ? batch->count : 0;
	atomic_fetch_add(&e->mailboxes->held_in_flight, batch->count);

	for (size_t i = 0; i < batch->count; i++) {
		relmq_delivery *d = batch->ds[i];
		d->order.taken_over_us = now_us;
		give_up_if_over(scheduler, d);
		relmq__bodies_store(&e->mailboxes->bodies, d);
		relmq__worker_put(w, d);
	}
	relmq__queue_wake(w->in);
}

/* --- the table ------------------------------------------------------------------------------ */

static void keep_locked(relmq__scheduler *scheduler, struct relmq__key_batch_list *locked)
{
	relmq__key_batch *batch = NULL;

	TAILQ_FOREACH (batch, locked, link) {
		batch->locked = true;
		scheduler->locked_at_ms = relmq__now_ms() + scheduler->locked_ms;
		for (size_t i = 0; i < batch->count; i++)
			relmq__bodies_store(&scheduler->env->mailboxes->bodies, batch->ds[i]);
	}
	TAILQ_CONCAT(&scheduler->in_flight, locked, link);
}

/* Whether the error is a wait for a lock, which only puts off the work that met it. Locked rows are skipped, but no
 * statement can skip a locked gap, and a new next_attempt_at is an insert into the index `due`. */
static bool met_lock(relmq__scheduler *scheduler, unsigned queue_index, relmq_code code, const relmq__error *err)
{
	if (code == RELMQ_OK || !relmq__db_met_lock(err))
		return false;

	if (relmq__now_ms() >= scheduler->log_at_ms) {
		scheduler->log_at_ms = relmq__now_ms() + LOG_MS;
		LOG_WARN("key scheduler",
		    "queue %s: held keys wait, because another session holds a lock in message_deferred;"
		    " if that lasts, look for an open transaction",
		    scheduler->env->queues[queue_index].settings->queue);
	}
	return true;
}

relmq_code relmq__scheduler_pause_if_locked(
    relmq__scheduler *scheduler, unsigned queue_index, relmq_code code, const relmq__error *err)
{
	if (!met_lock(scheduler, queue_index, code, err))
		return code;
	scheduler->env->queues[queue_index].locked_until_ms = relmq__now_ms() + LOCK_BACKOFF_MS;
	return RELMQ_OK;
}

/* Moves the first key batch of `ended` to `group`, with the key batches of its queue that can share its transaction. */
static void next_group(relmq__scheduler *scheduler, struct relmq__key_batch_list *group)
{
	relmq__key_batch *first = TAILQ_FIRST(&scheduler->ended);
	for (relmq__key_batch *batch = first, *next; batch != NULL; batch = next) {
		next = first->isolated ? NULL : TAILQ_NEXT(batch, link);
		if (batch != first && (batch->isolated || batch->ds[0]->queue_index != first->ds[0]->queue_index))
			continue;

		TAILQ_REMOVE(&scheduler->ended, batch, link);
		TAILQ_INSERT_TAIL(group, batch, link);
	}
}

static relmq_code settle_group(relmq__scheduler *scheduler, struct relmq__key_batch_list *group,
    struct relmq__key_batch_list *locked, relmq__error *err)
{
	relmq__key_batch *batch = TAILQ_FIRST(group);
	unsigned queue_index = batch->ds[0]->queue_index;

	relmq_code code = relmq__deferred_keys_settle(&scheduler->keys, group, locked, err);
	if (scheduler->keys.gave_due_times)
		scheduler->due[queue_index].quiet_until_ms = 0;
	if (code == RELMQ_OK)
		relmq__scheduler_free_batches(scheduler, group);

	if (!met_lock(scheduler, queue_index, code, err))
		return code;

	for (batch = TAILQ_FIRST(group); batch != NULL; batch = TAILQ_NEXT(batch, link))
		batch->isolated = true;
	scheduler->isolated_at_ms = relmq__now_ms() + LOCK_BACKOFF_MS;
	TAILQ_CONCAT(locked, group, link);
	return RELMQ_OK;
}

/* A key batch with a locked row stays in flight, and keeps its lease and its share of the prefetch. It goes behind the
 * key batches that were not tried, so that each is tried in turn. */
relmq_code relmq__scheduler_settle(relmq__scheduler *scheduler, relmq__error *err)
{
	struct relmq__key_batch_list locked = TAILQ_HEAD_INITIALIZER(locked);
	relmq_code code = RELMQ_OK;
	if (TAILQ_EMPTY(&scheduler->ended))
		return code;

	relmq__record_key_batches(&scheduler->recorder, TAILQ_FIRST(&scheduler->ended));

	/* A first retry may be quick, because an append locks only briefly. */
	bool again = TAILQ_FIRST(&scheduler->ended)->locked;
	scheduler->locked_ms =
	    again || !scheduler->env->without_broker ? relmq__min(2 * scheduler->locked_ms, LOCKED_MS) : ARRIVAL_MIN_MS;

	while (code == RELMQ_OK && !TAILQ_EMPTY(&scheduler->ended)) {
		struct relmq__key_batch_list group = TAILQ_HEAD_INITIALIZER(group);
		bool rests = TAILQ_FIRST(&scheduler->ended)->isolated && relmq__now_ms() < scheduler->isolated_at_ms;
		next_group(scheduler, &group);
		if (rests)
			keep_locked(scheduler, &group);
		else
			code = settle_group(scheduler, &group, &locked, err);
		TAILQ_CONCAT(&scheduler->ended, &group, link); /* a group that is left after a failure is tried again */
	}

	keep_locked(scheduler, &locked);
	return code;
}

relmq_code relmq__scheduler_renew(relmq__scheduler *scheduler, relmq__error *err)
{
	int64_t now = relmq__now_ms();
	bool has_batches = !TAILQ_EMPTY(&scheduler->in_flight) || !TAILQ_EMPTY(&scheduler->ended);
	bool took_lately = scheduler->took_ms != 0 && now - scheduler->took_ms <= IDLE_MS;
	if (!has_batches && !took_lately)
		return relmq__deferred_keys_end_lease(&scheduler->keys, err);

	if (now < scheduler->renew_at_ms)
		return RELMQ_OK;
	scheduler->renew_at_ms = now + relmq__min(scheduler->keys.lease_ms / RENEWALS, RENEW_MAX_MS);

	relmq_code code = relmq__deferred_keys_hold_lease(&scheduler->keys, err);
	for (unsigned i = 0; i < scheduler->env->queue_count && code == RELMQ_OK; i++)
		if (!is_locked_out(scheduler, i))
			code = relmq__scheduler_pause_if_locked(scheduler, i,
			    relmq__deferred_keys_renew(&scheduler->keys, &scheduler->in_flight, i, err), err);
	return code;
}
