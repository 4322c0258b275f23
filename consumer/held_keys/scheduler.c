/* consumer/held_keys/scheduler.c - the loop that settles series, renews their leases, and takes due keys. */
#include "consumer/held_keys/scheduler.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/outage.h"
#include "consumer/failure/recorder.h"
#include "consumer/held_keys/lists.h"
#include "consumer/threads/liveness.h"
#include "records/arrivals.h"
#include "schema/migrate.h"

enum {
	POLL_MIN_MS = 20,
	POLL_MAX_MS = 1000,     /* another process may have put something off */
	WAKE_MS = 60000,        /* between scans for stalled lists */
	WAKE_PAGE_MS = 1000,    /* between the pages of such a scan */
	LOCKED_MS = 100,        /* between tries at rows that other sessions have locked, at most */
	SESSION_RETRY_MS = 100, /* between tries at a session, which another thread may have given up */
	LOCK_BACKOFF_MS = 2000, /* for all other work, after a wait for a lock */
	LOG_MS = 60000,         /* between two log lines about locks */
	GATHER_MS = 20,         /* between two turns at the table, while workers still have held messages */
	RENEW_MAX_MS = 3500,    /* a consumer with a shorter lease may cut this one's to 10 s: see lists_wake.c */
	STEP_US = 1000000,      /* a clock that goes back by more may leave leases that end too late */
	DEAD_MS = 1000,         /* between two looks for the leases of dead processes */
	SERIES_PART = 8,        /* of the room, for one key of an external handler: its call may hang */
	KEYS_MAX = 100,         /* lists read at once */
	RENEWALS = 3            /* in a lease's time */
};

enum {                        /* without a broker */
	ARRIVAL_MIN_MS = 2,   /* between two polls; also in place of GATHER_MS */
	ARRIVAL_MAX_MS = 100, /* ... which are an eighth of the time since the last take apart, ... */
	IDLE_PART = 8,
	REST_FACTOR = 10, /* ... and this multiple of their own cost */
	FAILS_MS = 10000  /* after a failed call; longer than the pauses of an outage */
};

typedef struct scheduler {
	const relmq__scheduler_env *env;
	relmq__db db;
	relmq__lists lists;
	relmq__recorder recorder;
	relmq__outage outage;      /* no session can be opened */
	relmq__outage work_outage; /* a session opens, but fails at work */
	relmq__session_slot slot;
	struct relmq__series_list in_flight, ended;
	relmq__next_due *due;    /* by index of the queue */
	relmq__take_size *sizes; /* the same */
	relmq__listener listener;
	int64_t found_ms, poll_cost_us; /* of the last take; of the last poll */
	int64_t locked_ms;              /* the last wait for locked rows */
	int64_t poll_ms, renew_at_ms, wake_at_ms;
	int64_t locked_at_ms;   /* when what could not be settled is tried again */
	int64_t isolated_at_ms; /* the same for series that waited for a lock */
	int64_t log_at_ms, work_at_ms, dead_at_ms;
	int64_t opened_ms;      /* of the session that has taken its lock */
	int64_t clock_ahead_us; /* of the database, at the last turn */
	unsigned wake_queue;    /* the queue whose lists are scanned next */
	bool waiting;           /* for a session */
	bool holds;             /* some queue always has_lists() */
	bool leftovers;         /* another queue has rows */
} scheduler;

/* Whether lists are part of the queue's ordinary work. */
static bool has_lists(const scheduler *k, size_t queue_index)
{
	const relmq__work_queue *q = &k->env->queues[queue_index];
	return q->without_broker || atomic_load(&q->agreed.holds_keys) || atomic_load(&q->agreed.gets_appends);
}

/* Without a broker, only a poll finds what another process has appended. */
static int64_t arrival_poll_ms(const scheduler *k)
{
	int64_t ms = relmq__earlier((relmq__now_ms() - k->found_ms) / IDLE_PART, ARRIVAL_MAX_MS);
	int64_t rest_ms = relmq__earlier(REST_FACTOR * k->poll_cost_us / 1000, POLL_MAX_MS);
	ms = ms > rest_ms ? ms : rest_ms;
	return ms > ARRIVAL_MIN_MS ? ms : ARRIVAL_MIN_MS;
}

/* A conflict is tried again after a moment, and is not logged. */
static void recover(scheduler *k, const relmq_error *err)
{
	if (k->db.class == RELMQ__DB_RETRY_TX) {
		relmq__queue_wait(k->env->mailboxes->to_scheduler, (int) relmq__jitter_ms(5));
		return;
	}
	relmq__outage_failed(&k->work_outage, err);
	relmq__db_close(&k->db);
}

/* --- to the workers and back -------------------------------------------------------------- */

static void take_back(scheduler *k)
{
	const relmq__scheduler_env *e = k->env;
	for (relmq_delivery *d; (d = relmq__queue_pop(e->mailboxes->to_scheduler)) != NULL;) {
		relmq__series *s = d->row.series;
		if (++s->back == s->count)
			relmq__take_size_ran(&k->sizes[d->queue_index], s->count, relmq__now_ms() - s->taken_ms);
		if (e->without_broker) {
			e->queues[d->queue_index].in_hand--;
			e->stats->received += d->state != RELMQ__DELIVERY_DROPPED;
		}
		atomic_fetch_sub(&e->mailboxes->held_in_flight, 1);
	}
	bool try_locked = relmq__now_ms() >= k->locked_at_ms;
	for (relmq__series *s = TAILQ_FIRST(&k->in_flight), *next; s != NULL; s = next) {
		next = TAILQ_NEXT(s, link);
		if (s->back < s->count || (s->locked && !try_locked))
			continue;
		TAILQ_REMOVE(&k->in_flight, s, link);
		TAILQ_INSERT_TAIL(&k->ended, s, link);
	}
	if (atomic_load(&e->control->draining))
		relmq__mailboxes_wake_receiver(e->mailboxes); /* the receiver waits for the last delivery */
}

static void forget(scheduler *k, struct relmq__series_list *list)
{
	const relmq__scheduler_env *e = k->env;
	for (relmq__series *s = TAILQ_FIRST(list), *next; s != NULL; s = next) {
		next = TAILQ_NEXT(s, link);
		TAILQ_REMOVE(list, s, link);
		e->queues[s->ds[0]->queue_index].held_in_flight -= s->count;
		for (size_t i = 0; i < s->count; i++)
			relmq__bodies_forget(&e->mailboxes->bodies, s->ds[i]);
		relmq__series_free(s);
	}
}

/* An operator may have used up the attempts of a row. Then the message is parked without running. So is one that a
 * broker would have let expire. */
static void give_up_if_over(const scheduler *k, relmq_delivery *d)
{
	int64_t max = k->env->queues[d->queue_index].settings->max_attempts;
	if (d->state == RELMQ__DELIVERY_OPEN && (int64_t) d->attempt > max) {
		d->attempt--;
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
		if (d->reason[0] == '\0')
			relmq_delivery_reason(d, "given up before its first attempt");
	} else if (d->state == RELMQ__DELIVERY_OPEN && d->row.overdue && k->env->without_broker) {
		relmq_delivery_reason(d, "expired: it was not consumed within the time that it had");
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	}
}

static void hand_over(scheduler *k, relmq__series *s, unsigned queue_index)
{
	const relmq__scheduler_env *e = k->env;
	for (size_t i = 0; i < s->count; i++) {
		relmq__identity_give(&e->queues[queue_index].identity, s->ds[i]); /* an appended row may have no id */
		relmq__work_queue_assign(&e->queues[queue_index], s->ds[i]);
	}
	relmq__worker *w = relmq__mailboxes_least_busy(
	    e->mailboxes, &e->queues[queue_index], s->ds[0]); /* one worker for the whole series */
	TAILQ_INSERT_TAIL(&k->in_flight, s, link);
	e->queues[queue_index].held_in_flight += s->count;
	e->queues[queue_index].in_hand += e->without_broker ? s->count : 0;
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

static void keep_locked(scheduler *k, struct relmq__series_list *locked)
{
	relmq__series *s = NULL;
	TAILQ_FOREACH(s, locked, link)
	{
		s->locked = true;
		k->locked_at_ms = relmq__now_ms() + k->locked_ms;
		for (size_t i = 0; i < s->count; i++)
			relmq__bodies_store(&k->env->mailboxes->bodies, s->ds[i]);
	}
	TAILQ_CONCAT(&k->in_flight, locked, link);
}

/* Locked rows are skipped, but no statement can skip a locked gap: a new next_attempt_at is an insert into the index
 * `due`. So a wait for a lock is short, and is no failure: it puts off only the work that met it. */
static bool met_lock(scheduler *k, unsigned queue_index, relmq_code code, const relmq_error *err)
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

static relmq_code pause_if_locked(scheduler *k, unsigned queue_index, relmq_code code, const relmq_error *err)
{
	if (!met_lock(k, queue_index, code, err))
		return code;
	k->env->queues[queue_index].locked_until_ms = relmq__now_ms() + LOCK_BACKOFF_MS;
	return RELMQ_OK;
}

static bool is_paused(const scheduler *k, unsigned queue_index)
{
	return relmq__now_ms() < k->env->queues[queue_index].locked_until_ms;
}

/* The first series that has ended, and those of its queue that can share a transaction with it. */
static void next_group(scheduler *k, struct relmq__series_list *group)
{
	relmq__series *first = TAILQ_FIRST(&k->ended);
	for (relmq__series *s = first, *next; s != NULL; s = next) {
		next = first->isolated ? NULL : TAILQ_NEXT(s, link);
		if (s != first && (s->isolated || s->ds[0]->queue_index != first->ds[0]->queue_index))
			continue;
		TAILQ_REMOVE(&k->ended, s, link);
		TAILQ_INSERT_TAIL(group, s, link);
	}
}

static relmq_code settle_group(
    scheduler *k, struct relmq__series_list *group, struct relmq__series_list *locked, relmq_error *err)
{
	relmq__series *s = TAILQ_FIRST(group);
	unsigned queue_index = s->ds[0]->queue_index;
	relmq_code code = relmq__lists_settle(&k->lists, group, locked, err);
	if (code == RELMQ_OK)
		forget(k, group);
	if (!met_lock(k, queue_index, code, err))
		return code;
	for (s = TAILQ_FIRST(group); s != NULL; s = TAILQ_NEXT(s, link))
		s->isolated = true;
	k->isolated_at_ms = relmq__now_ms() + LOCK_BACKOFF_MS;
	TAILQ_CONCAT(locked, group, link);
	return RELMQ_OK;
}

/* A locked series stays in flight, and keeps its lease and its share of the prefetch. It goes behind the series that
 * were not tried, so each has its turn. */
static relmq_code settle(scheduler *k, relmq_error *err)
{
	struct relmq__series_list locked = TAILQ_HEAD_INITIALIZER(locked);
	relmq_code code = RELMQ_OK;
	if (TAILQ_EMPTY(&k->ended))
		return code;
	relmq__record_series(&k->recorder, TAILQ_FIRST(&k->ended));
	bool again = TAILQ_FIRST(&k->ended)->locked; /* an append keeps its locks only for a moment */
	k->locked_ms = again || !k->env->without_broker ? relmq__earlier(2 * k->locked_ms, LOCKED_MS) : ARRIVAL_MIN_MS;
	while (code == RELMQ_OK && !TAILQ_EMPTY(&k->ended)) {
		struct relmq__series_list group = TAILQ_HEAD_INITIALIZER(group);
		bool rests = TAILQ_FIRST(&k->ended)->isolated && relmq__now_ms() < k->isolated_at_ms;
		next_group(k, &group);
		if (rests)
			keep_locked(k, &group);
		else
			code = settle_group(k, &group, &locked, err);
		TAILQ_CONCAT(&k->ended, &group, link); /* after a failure */
	}
	keep_locked(k, &locked);
	return code;
}

static relmq_code renew(scheduler *k, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	int64_t now = relmq__now_ms();
	if (TAILQ_EMPTY(&k->in_flight) || now < k->renew_at_ms)
		return RELMQ_OK;
	k->renew_at_ms = now + relmq__earlier(k->lists.lease_ms / RENEWALS, RENEW_MAX_MS);
	for (unsigned i = 0; i < k->env->queue_count && code == RELMQ_OK; i++)
		if (!is_paused(k, i))
			code = pause_if_locked(k, i, relmq__lists_renew(&k->lists, &k->in_flight, i, err), err);
	return code;
}

/* No rows: the queue gets nothing now. When it lacks room, a finished delivery wakes this thread. */
static relmq__take bounds_of(scheduler *k, unsigned queue_index)
{
	relmq__work_queue *q = &k->env->queues[queue_index];
	size_t room = q->prefetch - q->held_in_flight;
	if (is_paused(k, queue_index) || atomic_load(&q->agreed.makes_way))
		return (relmq__take){ 0 };
	if (!q->without_broker)
		return (relmq__take){ room, KEYS_MAX,
			relmq__handler_is_external(q->handler) ? 1 + room / SERIES_PART : room };
	int64_t failed_ms = relmq__throttle_health(&q->throttle).failed_ms;
	bool fails = failed_ms != 0 && relmq__now_ms() - failed_ms < FAILS_MS;
	return relmq__take_size_next(&k->sizes[queue_index], q->held_in_flight, fails);
}

/* `due_ms` is 0, and stays so if more may be due. */
static relmq_code take_due(scheduler *k, unsigned queue_index, int64_t *due_ms, relmq_error *err)
{
	struct relmq__series_list taken = TAILQ_HEAD_INITIALIZER(taken);
	const relmq__take bounds = bounds_of(k, queue_index);
	size_t rows = 0, keys = 0;
	relmq_code code = RELMQ_OK;
	if (bounds.rows > 0)
		code = relmq__lists_take(&k->lists, k->env->queues[queue_index].consumer, &bounds, &taken, err);
	for (relmq__series *s; (s = TAILQ_FIRST(&taken)) != NULL; keys++) {
		TAILQ_REMOVE(&taken, s, link);
		rows += s->count;
		if (code == RELMQ_OK)
			hand_over(k, s, queue_index);
		else
			relmq__series_free(s);
	}
	relmq__take_size_took(&k->sizes[queue_index], &bounds, rows, keys);
	if (keys > 0)
		k->found_ms = relmq__now_ms();
	else /* another session has locked the rows */
		*due_ms = k->env->without_broker ? arrival_poll_ms(k) : POLL_MIN_MS;
	return code;
}

static relmq_code wake(scheduler *k, relmq_error *err)
{
	bool more = false;
	relmq_code code = RELMQ_OK;
	while (code == RELMQ_OK && !more && k->wake_queue < k->env->queue_count) {
		const char *consumer = k->env->queues[k->wake_queue].consumer;
		code = relmq__lists_wake(&k->lists, consumer, &more, err);
		code = pause_if_locked(k, k->wake_queue, code, err);
		if (code == RELMQ_OK && !more)
			k->wake_queue++;
	}
	if (code != RELMQ_OK)
		return code;
	if (!more)
		k->wake_queue = 0;
	k->wake_at_ms = relmq__now_ms() + (more ? WAKE_PAGE_MS : WAKE_MS);
	return RELMQ_OK;
}

/* A queue that gets nothing now counts as having a list that is due at the next poll. */
static relmq_code read_due_times(scheduler *k, bool all, relmq_error *err)
{
	for (unsigned i = 0; i < k->env->queue_count; i++) {
		bool wanted = all || has_lists(k, i) || k->leftovers, asks = wanted && bounds_of(k, i).rows > 0;
		k->due[i] =
		    (relmq__next_due){ asks ? k->env->queues[i].consumer : NULL, wanted ? k->poll_ms : INT64_MAX };
	}
	int64_t began_us = relmq__now_us();
	relmq_code code = relmq__lists_due(&k->lists, k->due, k->env->queue_count, err);
	k->poll_cost_us = relmq__now_us() - began_us;
	return code;
}

/* `wait_ms` is lowered to the time until the next key is due. */
static relmq_code scan(scheduler *k, int64_t *wait_ms, relmq_error *err)
{
	bool all = relmq__now_ms() >= k->wake_at_ms, leftovers = false;
	bool for_dead = k->lists.lock[0] != '\0' && relmq__now_ms() >= k->dead_at_ms;
	relmq_code code = all ? wake(k, err) : RELMQ_OK;
	if (for_dead)
		k->dead_at_ms = relmq__now_ms() + DEAD_MS;
	if (code == RELMQ_OK)
		code = read_due_times(k, all, err);
	for (unsigned i = 0; i < k->env->queue_count && code == RELMQ_OK; i++) {
		int64_t due_ms = k->due[i].wait_ms;
		if (due_ms == 0)
			code = pause_if_locked(k, i, take_due(k, i, &due_ms, err), err);
		if (code == RELMQ_OK && for_dead && due_ms <= k->lists.lease_ms && !is_paused(k, i))
			code = pause_if_locked(
			    k, i, relmq__lists_end_dead_leases(&k->lists, k->env->queues[i].consumer, err), err);
		*wait_ms = due_ms < *wait_ms ? due_ms : *wait_ms;
		leftovers = leftovers || (!has_lists(k, i) && due_ms != INT64_MAX);
	}
	if (code == RELMQ_OK)
		k->leftovers = leftovers;
	return code;
}

/* --- the thread ------------------------------------------------------------------------------- */

static bool is_needed(const scheduler *k)
{
	return k->holds || k->leftovers || !TAILQ_EMPTY(&k->in_flight) || !TAILQ_EMPTY(&k->ended);
}

/* What has cost this thread its session may have cost the other processes their locks. So after an outage their leases
 * decide. */
static void take_lock(scheduler *k)
{
	relmq_error ignored; /* the next statement fails too */
	char prefix[RELMQ__LOCK_NAME_SIZE];
	const char *process = relmq__reporter_id(k->env->sessions->reporter);
	bool has_column = false;
	if (k->opened_ms != 0)
		k->dead_at_ms = relmq__now_ms() + k->lists.lease_ms;
	k->opened_ms = k->slot.opened_ms;
	k->lists.lock[0] = '\0';
	relmq__liveness_prefix(prefix, process);
	if (relmq__liveness_take(&k->db, process, RELMQ__AS_SCHEDULER) &&
	    relmq__schema_has(&k->db, "message_deferred", "lease_lock", &has_column, &ignored) == RELMQ_OK &&
	    has_column)
		(void) snprintf(k->lists.lock, sizeof(k->lists.lock), "%s.%d", prefix, RELMQ__AS_SCHEDULER);
}

/* The workers log an outage. This thread connects during one only if it has work. */
static bool may_work(scheduler *k)
{
	const relmq__scheduler_env *e = k->env;
	if (!is_needed(k) && (relmq__now_ms() < k->wake_at_ms || !relmq__session_pool_ready(e->sessions)))
		return false;
	if (e->without_broker && TAILQ_EMPTY(&k->in_flight) && TAILQ_EMPTY(&k->ended) &&
	    !relmq__session_pool_ready(e->sessions))
		return false; /* the receiver wakes this thread */
	if (!relmq__session_pool_open(e->sessions, &k->db, &k->slot, &k->outage, &k->waiting))
		return false;
	if (k->opened_ms != k->slot.opened_ms)
		take_lock(k);
	return relmq__outage_wait_ms(&k->work_outage) == 0;
}

static void follow_clock(scheduler *k)
{
	int64_t ahead_us = atomic_load(&k->env->stats->clock_ahead_us);
	if (ahead_us < k->clock_ahead_us - STEP_US)
		k->wake_at_ms = 0;
	k->clock_ahead_us = ahead_us;
}

static void follow_queues(scheduler *k)
{
	k->holds = false;
	for (size_t i = 0; i < k->env->queue_count; i++) {
		k->holds = k->holds || has_lists(k, i);
		k->leftovers = atomic_exchange(&k->env->queues[i].has_lists, false) || k->leftovers;
	}
}

/* Returns how long there is nothing to do. */
static int64_t turn(scheduler *k)
{
	relmq_error err;
	int64_t wait_ms = k->env->without_broker ? arrival_poll_ms(k) : k->poll_ms;
	take_back(k);
	follow_clock(k);
	follow_queues(k);
	int64_t gather_ms = k->work_at_ms - relmq__now_ms(); /* a transaction costs much the same for many keys */
	if (gather_ms > 0 && atomic_load(&k->env->mailboxes->held_in_flight) > 0)
		return gather_ms;
	if (!may_work(k))
		return k->slot.refused_ms != 0 ? relmq__earlier(wait_ms, SESSION_RETRY_MS) : wait_ms;
	k->work_at_ms = relmq__now_ms() + (k->env->without_broker ? ARRIVAL_MIN_MS : GATHER_MS);
	relmq_code code = settle(k, &err);
	if (code == RELMQ_OK)
		code = renew(k, &err);
	if (code == RELMQ_OK && !atomic_load(&k->env->control->draining))
		code = scan(k, &wait_ms, &err);
	if (code != RELMQ_OK) {
		recover(k, &err);
		return 0;
	}
	relmq__outage_over(&k->work_outage);
	if (!is_needed(k)) {
		relmq__db_close(&k->db);
		k->opened_ms = 0;
	}
	int64_t now = relmq__now_ms();
	if (k->locked_at_ms > now && k->locked_at_ms - now < wait_ms)
		wait_ms = k->locked_at_ms - now;
	int64_t renew_ms = TAILQ_EMPTY(&k->in_flight) ? INT64_MAX : k->renew_at_ms - now;
	return renew_ms < wait_ms ? renew_ms : wait_ms;
}

/* Half of the shortest retry delay, between POLL_MIN_MS and POLL_MAX_MS. */
static int64_t poll_interval(const scheduler *k)
{
	const relmq__scheduler_env *e = k->env;
	int64_t poll_ms = POLL_MAX_MS;
	for (size_t i = 0; i < e->queue_count; i++) {
		const relmq__dlx_queue *q = e->queues[i].dlx;
		int64_t half = q->tier_count > 0 ? relmq__duration_ms(q->tiers[0]) / 2 : poll_ms;
		if (has_lists(k, i) && half < poll_ms)
			poll_ms = half;
	}
	return poll_ms < POLL_MIN_MS ? POLL_MIN_MS : poll_ms;
}

/* False: out of memory. */
static bool init(scheduler *k, const relmq__scheduler_env *e)
{
	memset(k, 0, sizeof(*k));
	k->env = e;
	k->lists.db = &k->db;
	k->recorder = e->recorder;
	k->recorder.db = &k->db;
	k->lists.lease_ms = e->lease_ms;
	k->outage = (relmq__outage) RELMQ__OUTAGE_INIT("key scheduler", "the database");
	k->work_outage = (relmq__outage) RELMQ__OUTAGE_INIT("key scheduler", "message_deferred");
	k->outage.where = k->work_outage.where = k->db.hosts.text;
	k->poll_ms = poll_interval(k);
	TAILQ_INIT(&k->in_flight);
	TAILQ_INIT(&k->ended);
	k->locked_ms = LOCKED_MS;
	k->listener.wake = e->mailboxes->to_scheduler;
	relmq__arrivals_listen(&k->listener);
	k->due = calloc(e->queue_count, sizeof(*k->due));
	k->sizes = calloc(e->queue_count, sizeof(*k->sizes));
	for (size_t i = 0; k->sizes != NULL && i < e->queue_count; i++) {
		const relmq__work_queue *q = &e->queues[i];
		relmq__take_size_init(
		    &k->sizes[i], q->concurrency > 0 ? q->concurrency : e->mailboxes->ordinary_count, q->prefetch);
	}
	return k->due != NULL && k->sizes != NULL;
}

/* The other threads have ended and given back their deliveries. If an outcome cannot be recorded, the inbox still knows
 * the effect, and the row is free when its lease ends. */
static void fini(scheduler *k)
{
	relmq_error err;
	k->locked_at_ms = k->isolated_at_ms = 0; /* now or never */
	take_back(k);
	relmq__series *s;
	TAILQ_FOREACH(s, &k->in_flight, link) /* handed over when there was no worker any more */
	for (size_t i = 0; i < s->count; i++)
		relmq__delivery_drop(s->ds[i]);
	TAILQ_CONCAT(&k->ended, &k->in_flight, link);
	if (k->db.mysql != NULL && settle(k, &err) != RELMQ_OK)
		LOG_WARN("key scheduler", "%s; what waits is free when its lease is over", err.text);
	TAILQ_CONCAT(&k->ended, &k->in_flight, link);
	forget(k, &k->ended);
	relmq__arrivals_leave(&k->listener);
	free(k->due);
	free(k->sizes);
	relmq__lists_free(&k->lists);
	relmq__db_close(&k->db);
	mysql_thread_end(); /* frees what the client library keeps for a thread */
}

void *relmq__scheduler_main(void *arg)
{
	scheduler k;
	relmq_error err = { RELMQ_ENOMEM, RELMQ_F_FATAL, RELMQ_FROM_LIB, 0, "", "out of memory" };
	bool ready = init(&k, arg);
	if (!ready)
		relmq__control_fail(k.env->control, &err);
	relmq__loop_begin("key scheduler");
	while (ready && !atomic_load(&k.env->control->scheduler_quit)) {
		relmq__loop_turn();
		int64_t wait_ms = turn(&k);
		if (wait_ms > 0)
			relmq__queue_wait(k.env->mailboxes->to_scheduler, (int) wait_ms);
	}
	relmq__loop_end();
	fini(&k);
	return NULL;
}
