/* consumer/held_keys/scheduler_batches.c - hands key batches to the workers, renews their leases, and settles them. */
#include "base/log.h"
#include "consumer/held_keys/scheduler.h"

enum {
	LOCK_BACKOFF_MS = 2000, /* after a wait for a lock, the locked work rests this long */
	LOG_MS = 60000,         /* between two log lines about locks */
	RENEW_MAX_MS = 3500,    /* between renewals: another consumer may cut a lease to 10 s (deferred_keys_wake.c) */
	IDLE_MS = 60000,        /* without a take, until the process's lease is ended */
	RENEWALS = 3            /* of a lease within its time */
};

/* --- to the workers and back -------------------------------------------------------------- */

void relmq__scheduler_take_back(relmq__scheduler *k)
{
	const relmq__scheduler_env *e = k->env;
	for (relmq_delivery *d; (d = relmq__queue_pop(e->mailboxes->to_scheduler)) != NULL;) {
		relmq__key_batch *s = d->row.key_batch;
		int64_t *waits_before_us = &k->due[d->queue_index].waits_before_us;
		if (d->call.defers_earlier && d->row.due_us >= *waits_before_us)
			*waits_before_us = d->row.due_us + 1;
		if (++s->back == s->count)
			relmq__take_size_ran(&k->sizes[d->queue_index], s->count, relmq__now_ms() - s->taken_ms);
		if (e->without_broker) {
			e->queues[d->queue_index].unacked--;
			e->stats->received += d->state != RELMQ__DELIVERY_DROPPED && !d->call.failed;
		}
		atomic_fetch_sub(&e->mailboxes->held_in_flight, 1);
	}
	bool try_locked = relmq__now_ms() >= k->locked_at_ms;
	for (relmq__key_batch *s = TAILQ_FIRST(&k->in_flight), *next; s != NULL; s = next) {
		next = TAILQ_NEXT(s, link);
		if (s->back < s->count || (s->locked && !try_locked))
			continue;
		TAILQ_REMOVE(&k->in_flight, s, link);
		TAILQ_INSERT_TAIL(&k->ended, s, link);
	}
	if (atomic_load(&e->control->draining))
		relmq__mailboxes_wake_receiver(e->mailboxes); /* at a stop, it waits for the last delivery */
}

void relmq__scheduler_free_batches(relmq__scheduler *k, struct relmq__key_batch_list *list)
{
	const relmq__scheduler_env *e = k->env;
	for (relmq__key_batch *s = TAILQ_FIRST(list), *next; s != NULL; s = next) {
		next = TAILQ_NEXT(s, link);
		TAILQ_REMOVE(list, s, link);
		e->queues[s->ds[0]->queue_index].held_in_flight -= s->count;
		e->queues[s->ds[0]->queue_index].waiting_in_flight -= s->waits ? s->count : 0;
		for (size_t i = 0; i < s->count; i++)
			relmq__bodies_forget(&e->mailboxes->bodies, s->ds[i]);
		relmq__key_batch_free(s);
	}
}

/* Rejects a message without running it if an operator has used up its row's attempts, or if there is no broker and the
 * message has outlasted its expiration. */
static void give_up_if_over(const relmq__scheduler *k, relmq_delivery *d)
{
	int64_t max = k->env->queues[d->queue_index].settings->max_attempts;
	if (d->state == RELMQ__DELIVERY_QUEUED && (int64_t) d->attempt > max) {
		d->attempt--;
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
		if (d->reason[0] == '\0')
			relmq_delivery_reason(d, "given up before its first attempt");
	} else if (d->state == RELMQ__DELIVERY_QUEUED && d->row.overdue && k->env->without_broker) {
		relmq_delivery_reason(d, "expired: it was not consumed within the time that it had");
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	}
}

void relmq__scheduler_hand_over(relmq__scheduler *k, relmq__key_batch *s, unsigned queue_index)
{
	const relmq__scheduler_env *e = k->env;
	for (size_t i = 0; i < s->count; i++) {
		relmq__identity_give(&e->queues[queue_index].identity, s->ds[i]); /* an appended row may have no id */
		relmq__work_queue_assign(&e->queues[queue_index], s->ds[i]);
	}
	relmq__worker *w = relmq__mailboxes_least_busy(
	    e->mailboxes, &e->queues[queue_index], s->ds[0]); /* one worker for the whole key batch */
	TAILQ_INSERT_TAIL(&k->in_flight, s, link);
	e->queues[queue_index].held_in_flight += s->count;
	e->queues[queue_index].waiting_in_flight += s->waits ? s->count : 0;
	e->queues[queue_index].unacked += e->without_broker ? s->count : 0;
	atomic_fetch_add(&e->mailboxes->held_in_flight, s->count);
	for (size_t i = 0; i < s->count; i++) {
		relmq_delivery *d = s->ds[i];
		give_up_if_over(k, d);
		relmq__bodies_store(&e->mailboxes->bodies, d);
		relmq__worker_put(w, d);
	}
	relmq__queue_wake(w->in);
}

/* --- the table ------------------------------------------------------------------------------ */

static void keep_locked(relmq__scheduler *k, struct relmq__key_batch_list *locked)
{
	relmq__key_batch *s = NULL;
	TAILQ_FOREACH (s, locked, link) {
		s->locked = true;
		k->locked_at_ms = relmq__now_ms() + k->locked_ms;
		for (size_t i = 0; i < s->count; i++)
			relmq__bodies_store(&k->env->mailboxes->bodies, s->ds[i]);
	}
	TAILQ_CONCAT(&k->in_flight, locked, link);
}

/* Whether the error is a wait for a lock, which only puts off the work that met it. Locked rows are skipped, but no
 * statement can skip a locked gap, and a new next_attempt_at is an insert into the index `due`. */
static bool met_lock(relmq__scheduler *k, unsigned queue_index, relmq_code code, const relmq_error *err)
{
	if (code == RELMQ_OK || !relmq__db_met_lock(err))
		return false;
	if (relmq__now_ms() >= k->log_at_ms) {
		k->log_at_ms = relmq__now_ms() + LOG_MS;
		LOG_WARN("key scheduler",
		    "queue %s: held keys wait, because another session holds a lock in message_deferred;"
		    " if that lasts, look for an open transaction",
		    k->env->queues[queue_index].settings->queue);
	}
	return true;
}

relmq_code relmq__scheduler_pause_if_locked(
    relmq__scheduler *k, unsigned queue_index, relmq_code code, const relmq_error *err)
{
	if (!met_lock(k, queue_index, code, err))
		return code;
	k->env->queues[queue_index].locked_until_ms = relmq__now_ms() + LOCK_BACKOFF_MS;
	return RELMQ_OK;
}

/* Moves the first key batch of `ended` to `group`, with the key batches of its queue that can share its transaction. */
static void next_group(relmq__scheduler *k, struct relmq__key_batch_list *group)
{
	relmq__key_batch *first = TAILQ_FIRST(&k->ended);
	for (relmq__key_batch *s = first, *next; s != NULL; s = next) {
		next = first->isolated ? NULL : TAILQ_NEXT(s, link);
		if (s != first && (s->isolated || s->ds[0]->queue_index != first->ds[0]->queue_index))
			continue;
		TAILQ_REMOVE(&k->ended, s, link);
		TAILQ_INSERT_TAIL(group, s, link);
	}
}

static relmq_code settle_group(
    relmq__scheduler *k, struct relmq__key_batch_list *group, struct relmq__key_batch_list *locked, relmq_error *err)
{
	relmq__key_batch *s = TAILQ_FIRST(group);
	unsigned queue_index = s->ds[0]->queue_index;
	relmq_code code = relmq__deferred_keys_settle(&k->keys, group, locked, err);
	if (k->keys.gave_due_times)
		k->due[queue_index].quiet_until_ms = 0;
	if (code == RELMQ_OK)
		relmq__scheduler_free_batches(k, group);
	if (!met_lock(k, queue_index, code, err))
		return code;
	for (s = TAILQ_FIRST(group); s != NULL; s = TAILQ_NEXT(s, link))
		s->isolated = true;
	k->isolated_at_ms = relmq__now_ms() + LOCK_BACKOFF_MS;
	TAILQ_CONCAT(locked, group, link);
	return RELMQ_OK;
}

/* A key batch with a locked row stays in flight, and keeps its lease and its share of the prefetch. It goes behind the
 * key batches that were not tried, so that each is tried in turn. */
relmq_code relmq__scheduler_settle(relmq__scheduler *k, relmq_error *err)
{
	struct relmq__key_batch_list locked = TAILQ_HEAD_INITIALIZER(locked);
	relmq_code code = RELMQ_OK;
	if (TAILQ_EMPTY(&k->ended))
		return code;
	relmq__record_key_batches(&k->recorder, TAILQ_FIRST(&k->ended));
	bool again = TAILQ_FIRST(&k->ended)->locked; /* a first retry may be quick: an append locks only briefly */
	k->locked_ms = again || !k->env->without_broker ? relmq__earlier(2 * k->locked_ms, LOCKED_MS) : ARRIVAL_MIN_MS;
	while (code == RELMQ_OK && !TAILQ_EMPTY(&k->ended)) {
		struct relmq__key_batch_list group = TAILQ_HEAD_INITIALIZER(group);
		bool rests = TAILQ_FIRST(&k->ended)->isolated && relmq__now_ms() < k->isolated_at_ms;
		next_group(k, &group);
		if (rests)
			keep_locked(k, &group);
		else
			code = settle_group(k, &group, &locked, err);
		TAILQ_CONCAT(&k->ended, &group, link); /* a group that is left after a failure is tried again */
	}
	keep_locked(k, &locked);
	return code;
}

relmq_code relmq__scheduler_renew(relmq__scheduler *k, relmq_error *err)
{
	int64_t now = relmq__now_ms();
	if (TAILQ_EMPTY(&k->in_flight) && TAILQ_EMPTY(&k->ended) && (k->took_ms == 0 || now - k->took_ms > IDLE_MS))
		return relmq__deferred_keys_end_lease(&k->keys, err);
	if (now < k->renew_at_ms)
		return RELMQ_OK;
	k->renew_at_ms = now + relmq__earlier(k->keys.lease_ms / RENEWALS, RENEW_MAX_MS);
	relmq_code code = relmq__deferred_keys_hold_lease(&k->keys, err);
	for (unsigned i = 0; i < k->env->queue_count && code == RELMQ_OK; i++)
		if (!is_locked_out(k, i))
			code = relmq__scheduler_pause_if_locked(
			    k, i, relmq__deferred_keys_renew(&k->keys, &k->in_flight, i, err), err);
	return code;
}
