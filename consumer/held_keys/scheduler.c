/* consumer/held_keys/scheduler.c - the loop that settles key batches, renews their leases, and takes due keys. */
#include "consumer/held_keys/scheduler.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/loops.h"
#include "consumer/threads/liveness.h"
#include "schema/migrate.h"

enum {
	SESSION_RETRY_MS = 100, /* between tries to open a session, which another thread may have released */
	GATHER_MS = 20,         /* between two turns at message_deferred, while workers still have held messages */
	ADDITIONS_MS = 60000,   /* between two checks of the schema */
	STEP_US = 1000000       /* if the database's clock goes back by more, leases may end too late */
};

/* A conflict is tried again after a moment, and is not logged. */
static void recover(relmq__scheduler *k, const relmq_error *err)
{
	if (k->db.class == RELMQ__DB_RETRY_TX) {
		relmq__queue_wait(k->env->mailboxes->to_scheduler, (int) relmq__jitter_ms(5));
		return;
	}
	relmq__outage_failed(&k->work_outage, err);
	relmq__db_close(&k->db);
}

static bool is_needed(const relmq__scheduler *k)
{
	return k->holds || k->leftovers || !TAILQ_EMPTY(&k->in_flight) || !TAILQ_EMPTY(&k->ended);
}

/* Takes the new session's named lock. Without it, the rows in flight get another owner at once: they must not go on
 * naming the lock of an earlier session, which is free. */
static void take_lock(relmq__scheduler *k)
{
	relmq_error ignored; /* a lost session fails the next statement too */
	relmq__deferred_keys *h = &k->keys;
	char prefix[RELMQ__LOCK_NAME_SIZE];
	const char *process = relmq__reporter_id(k->env->sessions->reporter);
	bool has_column = false, had_lock = h->has_lock;
	if (k->opened_ms != 0) { /* other processes may have lost their sessions too */
		h->trusts_locks_at_ms = relmq__now_ms() + h->lease_ms;
		relmq__scheduler_doubt_leases(k);
	}
	k->opened_ms = h->opened_ms = k->slot.opened_ms;
	relmq__liveness_prefix(prefix, process);
	h->has_lock = relmq__liveness_take(&k->db, process, RELMQ__AS_SCHEDULER);
	h->owner[0] = '\0';
	if (relmq__schema_has(&k->db, "message_deferred", "lease_lock", &has_column, &ignored) == RELMQ_OK &&
	    has_column)
		(void) snprintf(
		    h->owner, sizeof(h->owner), "%s%s.%d", h->has_lock ? "" : "none.", prefix, RELMQ__AS_SCHEDULER);
	for (relmq__key_batch *s = TAILQ_FIRST(&k->in_flight); s != NULL && h->has_lock != had_lock;
	     s = TAILQ_NEXT(s, link))
		s->leased_until_ms = 0;
	k->renew_at_ms = k->additions_at_ms = k->dead.check_at_ms = 0;
}

/* `relmq migrate` may add what the table lacks at any time, and a restore may take it away. */
static relmq_code find_additions(relmq__scheduler *k, relmq_error *err)
{
	if (relmq__now_ms() < k->additions_at_ms)
		return RELMQ_OK;
	relmq_code code = relmq__schema_has(&k->db, "message_deferred", "strikes", &k->keys.keeps_history, err);
	if (code == RELMQ_OK)
		code = relmq__deferred_keys_tidy_leases(&k->keys, err);
	if (code != RELMQ_OK)
		return code;
	atomic_store(&k->env->sessions->keeps_history, k->keys.keeps_history);
	k->additions_at_ms = relmq__now_ms() + ADDITIONS_MS;
	k->dead.is_wanted = true;
	k->newest = 0; /* the positions may have gone back */
	return RELMQ_OK;
}

/* Opens the session if it is needed. During an outage, which the workers log, this thread connects only if it has
 * work. */
static bool may_work(relmq__scheduler *k)
{
	const relmq__scheduler_env *e = k->env;
	if (!is_needed(k) && (relmq__now_ms() < k->wake_at_ms || !relmq__session_pool_ready(e->sessions)))
		return false;
	if (e->without_broker && TAILQ_EMPTY(&k->in_flight) && TAILQ_EMPTY(&k->ended) &&
	    !relmq__session_pool_ready(e->sessions))
		return false; /* the receiver wakes this thread when the workers are ready */
	if (!relmq__session_pool_open(e->sessions, &k->db, &k->slot, &k->outage, &k->waiting))
		return false;
	if (k->opened_ms != k->slot.opened_ms)
		take_lock(k);
	return relmq__outage_wait_ms(&k->work_outage) == 0;
}

static void follow_clock(relmq__scheduler *k)
{
	int64_t ahead_us = atomic_load(&k->env->stats->clock_ahead_us);
	if (ahead_us < k->clock_ahead_us - STEP_US) {
		k->wake_at_ms = k->additions_at_ms = 0;
		relmq__scheduler_doubt_leases(k);
	}
	k->clock_ahead_us = ahead_us;
}

static void follow_queues(relmq__scheduler *k)
{
	k->holds = k->keys.beside_older = false;
	for (size_t i = 0; i < k->env->queue_count; i++) {
		k->holds = k->holds || has_deferred_keys(k, i);
		k->keys.beside_older = k->keys.beside_older || atomic_load(&k->env->queues[i].agreed.renews_rows);
		k->leftovers = atomic_exchange(&k->env->queues[i].has_deferred_keys, false) || k->leftovers;
	}
}

/* Settles, renews and takes what is due. Returns how long the thread may sleep. */
static int64_t turn(relmq__scheduler *k)
{
	relmq_error err;
	int64_t wait_ms = k->env->without_broker ? relmq__scheduler_arrival_poll_ms(k) : k->poll_ms;
	relmq__scheduler_take_back(k);
	follow_clock(k);
	follow_queues(k);
	int64_t gather_ms = k->work_at_ms - relmq__now_ms(); /* gather outcomes: one transaction serves many keys */
	if (gather_ms > 0 && atomic_load(&k->env->mailboxes->held_in_flight) > 0)
		return gather_ms;
	if (!may_work(k))
		return k->slot.refused_ms != 0 ? relmq__earlier(wait_ms, SESSION_RETRY_MS) : wait_ms;
	k->work_at_ms = relmq__now_ms() + (k->env->without_broker ? ARRIVAL_MIN_MS : GATHER_MS);
	relmq_code code = find_additions(k, &err);
	if (code == RELMQ_OK)
		code = relmq__scheduler_settle(k, &err);
	if (code == RELMQ_OK)
		code = relmq__scheduler_renew(k, &err);
	if (code == RELMQ_OK && !atomic_load(&k->env->control->draining))
		code = relmq__scheduler_scan(k, &wait_ms, &err);
	if (code == RELMQ_OK && !is_needed(k))
		code = relmq__deferred_keys_end_lease(&k->keys, &err);
	if (code != RELMQ_OK) {
		recover(k, &err);
		return 0;
	}
	relmq__outage_over(&k->work_outage);
	if (!is_needed(k)) {
		relmq__db_close(&k->db);
		k->opened_ms = k->took_ms = 0;
	}
	int64_t now = relmq__now_ms();
	if (k->locked_at_ms > now && k->locked_at_ms - now < wait_ms)
		wait_ms = k->locked_at_ms - now;
	int64_t renew_ms = TAILQ_EMPTY(&k->in_flight) && !k->keys.has_lease ? INT64_MAX : k->renew_at_ms - now;
	return renew_ms < wait_ms ? renew_ms : wait_ms;
}

/* Half of the shortest retry delay, between POLL_MIN_MS and POLL_MAX_MS. */
static int64_t poll_interval(const relmq__scheduler *k)
{
	const relmq__scheduler_env *e = k->env;
	int64_t poll_ms = POLL_MAX_MS;
	for (size_t i = 0; i < e->queue_count; i++) {
		const relmq__dlx_queue *q = e->queues[i].dlx;
		int64_t half = q->tier_count > 0 ? relmq__duration_ms(q->tiers[0]) / 2 : poll_ms;
		if (has_deferred_keys(k, i) && half < poll_ms)
			poll_ms = half;
	}
	return poll_ms < POLL_MIN_MS ? POLL_MIN_MS : poll_ms;
}

static bool init(relmq__scheduler *k, const relmq__scheduler_env *e)
{
	memset(k, 0, sizeof(*k));
	k->env = e;
	k->keys.db = &k->db;
	k->recorder = e->recorder;
	k->recorder.db = &k->db;
	k->keys.lease_ms = e->lease_ms;
	k->keys.without_broker = e->without_broker;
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
	k->polled = calloc(e->queue_count, sizeof(*k->polled));
	k->to_wake = calloc(e->queue_count, sizeof(*k->to_wake));
	k->dead.consumers = calloc(e->queue_count, sizeof(*k->dead.consumers));
	for (size_t i = 0; k->sizes != NULL && i < e->queue_count; i++) {
		const relmq__work_queue *q = &e->queues[i];
		relmq__take_size_init(
		    &k->sizes[i], q->concurrency > 0 ? q->concurrency : e->mailboxes->ordinary_count, q->prefetch);
	}
	return k->due != NULL && k->sizes != NULL && k->polled != NULL && k->to_wake != NULL &&
	    k->dead.consumers != NULL;
}

/* The other threads have ended and given back their deliveries. If an outcome cannot be recorded, the inbox still knows
 * the effect, and the row is free because the process's lease has ended. */
static void fini(relmq__scheduler *k)
{
	relmq_error err;
	k->locked_at_ms = k->isolated_at_ms = 0; /* the last chance to settle locked key batches */
	relmq__scheduler_take_back(k);
	relmq__key_batch *s;
	TAILQ_FOREACH (s, &k->in_flight, link) /* handed over after the workers had ended */
		for (size_t i = 0; i < s->count; i++)
			relmq__delivery_drop(s->ds[i]);
	TAILQ_CONCAT(&k->ended, &k->in_flight, link);
	if (k->db.mysql != NULL && relmq__scheduler_settle(k, &err) != RELMQ_OK)
		LOG_WARN("key scheduler", "%s; what waits is free when its lease is over", err.text);
	TAILQ_CONCAT(&k->ended, &k->in_flight, link);
	/* A lease that is left makes the next process search all held keys for its rows. */
	if (k->db.mysql != NULL && TAILQ_EMPTY(&k->ended) && !k->dead.runs && !k->dead.is_wanted)
		(void) !relmq__deferred_keys_end_lease(&k->keys, &err);
	relmq__scheduler_free_batches(k, &k->ended);
	relmq__arrivals_leave(&k->listener);
	free(k->due);
	free(k->sizes);
	free(k->polled);
	free(k->to_wake);
	free(k->dead.consumers);
	relmq__deferred_keys_free(&k->keys);
	relmq__db_close(&k->db);
	mysql_thread_end(); /* frees what the client library keeps for a thread */
}

void *relmq__scheduler_main(void *arg)
{
	relmq__scheduler k;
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
