/* consumer/held_keys/scheduler.c - the loop that settles key batches, renews their leases, and takes due keys. */
#include "consumer/held_keys/scheduler.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "consumer/threads/liveness.h"
#include "schema/migrate.h"

enum {
	SESSION_RETRY_MS = 100, /* between tries to open a session, which another thread may have released */
	GATHER_MS = 20,         /* between two turns at message_deferred, while workers still have held messages */
	TIDY_MS = 60000,        /* between two purges of relmq_lease */
	STEP_US = 1'000'000     /* if the database's clock goes back by more, leases may end too late */
};

/* A conflict is tried again after a moment, and is not logged. */
static void recover(relmq__scheduler *scheduler, const relmq__error *err)
{
	if (scheduler->db.class == RELMQ__DB_RETRY_TX) {
		relmq__queue_wait(scheduler->env->mailboxes->to_scheduler, (int) relmq__jitter_ms(5));
		return;
	}
	relmq__outage_failed(&scheduler->work_outage, err);
	relmq__db_close(&scheduler->db);
}

static bool is_needed(const relmq__scheduler *scheduler)
{
	return scheduler->holds || scheduler->leftovers || !TAILQ_EMPTY(&scheduler->in_flight) ||
	    !TAILQ_EMPTY(&scheduler->ended);
}

/* Takes the new session's named lock. Without it, the rows in flight get another owner at once: they must not go on
 * naming the lock of an earlier session, which is free. */
static void take_lock(relmq__scheduler *scheduler)
{
	relmq__deferred_keys *keys = &scheduler->keys;
	char prefix[RELMQ__LOCK_NAME_SIZE];
	const char *process = relmq__reporter_id(scheduler->env->sessions->reporter);
	bool had_lock = keys->has_lock;

	if (scheduler->opened_ms != 0) { /* other processes may have lost their sessions too */
		keys->trusts_locks_at_ms = relmq__now_ms() + keys->lease_ms;
		relmq__scheduler_doubt_leases(scheduler);
	}

	scheduler->opened_ms = keys->opened_ms = scheduler->slot.opened_ms;
	relmq__liveness_prefix(prefix, process);
	keys->has_lock = relmq__liveness_take(&scheduler->db, process, RELMQ__AS_SCHEDULER);

	(void) snprintf(
	    keys->owner, sizeof(keys->owner), "%s%s.%d", keys->has_lock ? "" : "none.", prefix, RELMQ__AS_SCHEDULER);

	for (relmq__key_batch *batch = TAILQ_FIRST(&scheduler->in_flight); batch != NULL && keys->has_lock != had_lock;
	     batch = TAILQ_NEXT(batch, link))
		batch->leased_until_ms = 0;

	scheduler->renew_at_ms = scheduler->tidy_at_ms = scheduler->dead.check_at_ms = 0;
}

static relmq_code tidy_leases(relmq__scheduler *scheduler, relmq__error *err)
{
	if (relmq__now_ms() < scheduler->tidy_at_ms)
		return RELMQ_OK;

	relmq_code code = relmq__deferred_keys_tidy_leases(&scheduler->keys, err);
	if (code != RELMQ_OK)
		return code;

	scheduler->tidy_at_ms = relmq__now_ms() + TIDY_MS;
	scheduler->dead.is_wanted = true;
	scheduler->newest = 0; /* the positions may have gone back */
	return RELMQ_OK;
}

/* Opens the session if it is needed. During an outage, which the workers log, this thread connects only if it has
 * work. */
static bool may_work(relmq__scheduler *scheduler)
{
	const relmq__scheduler_env *e = scheduler->env;
	if (!is_needed(scheduler) &&
	    (relmq__now_ms() < scheduler->wake_at_ms || !relmq__session_pool_ready(e->sessions)))
		return false;
	bool has_batches = !TAILQ_EMPTY(&scheduler->in_flight) || !TAILQ_EMPTY(&scheduler->ended);
	if (e->without_broker && !has_batches && !relmq__session_pool_ready(e->sessions))
		return false; /* the receiver wakes this thread when the workers are ready */

	if (!relmq__session_pool_open(
	        e->sessions, &scheduler->db, &scheduler->slot, &scheduler->outage, &scheduler->waiting))
		return false;

	if (scheduler->opened_ms != scheduler->slot.opened_ms)
		take_lock(scheduler);
	return relmq__outage_wait_ms(&scheduler->work_outage) == 0;
}

static void follow_clock(relmq__scheduler *scheduler)
{
	int64_t ahead_us = atomic_load(&scheduler->env->stats->clock_ahead_us);
	if (ahead_us < scheduler->clock_ahead_us - STEP_US) {
		scheduler->wake_at_ms = scheduler->tidy_at_ms = 0;
		relmq__scheduler_doubt_leases(scheduler);
	}
	scheduler->clock_ahead_us = ahead_us;
}

static void follow_queues(relmq__scheduler *scheduler)
{
	scheduler->holds = false;
	for (size_t i = 0; i < scheduler->env->queue_count; i++) {
		scheduler->holds = scheduler->holds || has_deferred_keys(scheduler, i);
		if (atomic_exchange(&scheduler->env->queues[i].has_deferred_keys, false))
			scheduler->leftovers = true;
	}
}

/* Settles, renews and takes what is due. Returns how long the thread may sleep. */
static int64_t turn(relmq__scheduler *scheduler)
{
	relmq__error err;
	int64_t wait_ms =
	    scheduler->env->without_broker ? relmq__scheduler_arrival_poll_ms(scheduler) : scheduler->poll_ms;

	relmq__scheduler_take_back(scheduler);
	follow_clock(scheduler);
	follow_queues(scheduler);

	/* Outcomes are gathered, so that one transaction serves many keys. */
	int64_t gather_ms = scheduler->work_at_ms - relmq__now_ms();
	if (gather_ms > 0 && atomic_load(&scheduler->env->mailboxes->held_in_flight) > 0)
		return gather_ms;

	if (!may_work(scheduler))
		return scheduler->slot.refused_ms != 0 ? relmq__min(wait_ms, SESSION_RETRY_MS) : wait_ms;
	scheduler->work_at_ms = relmq__now_ms() + (scheduler->env->without_broker ? ARRIVAL_MIN_MS : GATHER_MS);

	relmq_code code = tidy_leases(scheduler, &err);
	if (code == RELMQ_OK)
		code = relmq__scheduler_settle(scheduler, &err);
	if (code == RELMQ_OK)
		code = relmq__scheduler_renew(scheduler, &err);
	if (code == RELMQ_OK && !atomic_load(&scheduler->env->control->draining))
		code = relmq__scheduler_scan(scheduler, &wait_ms, &err);
	if (code == RELMQ_OK && !is_needed(scheduler))
		code = relmq__deferred_keys_end_lease(&scheduler->keys, &err);

	if (code != RELMQ_OK) {
		recover(scheduler, &err);
		return 0;
	}
	relmq__outage_over(&scheduler->work_outage);

	if (!is_needed(scheduler)) {
		relmq__db_close(&scheduler->db);
		scheduler->opened_ms = scheduler->took_ms = 0;
	}

	int64_t now = relmq__now_ms();
	if (scheduler->locked_at_ms > now && scheduler->locked_at_ms - now < wait_ms)
		wait_ms = scheduler->locked_at_ms - now;
	int64_t renew_ms =
	    TAILQ_EMPTY(&scheduler->in_flight) && !scheduler->keys.has_lease ? INT64_MAX : scheduler->renew_at_ms - now;
	return relmq__min(renew_ms, wait_ms);
}

/* Half of the shortest retry delay, between POLL_MIN_MS and POLL_MAX_MS. */
static int64_t poll_interval(const relmq__scheduler *scheduler)
{
	const relmq__scheduler_env *e = scheduler->env;
	int64_t poll_ms = POLL_MAX_MS;

	for (size_t i = 0; i < e->queue_count; i++) {
		const relmq__dlx_queue *q = e->queues[i].dlx;
		int64_t half = q->tier_count > 0 ? relmq__duration_ms(q->tiers[0]) / 2 : poll_ms;
		if (has_deferred_keys(scheduler, i) && half < poll_ms)
			poll_ms = half;
	}

	return relmq__max(poll_ms, POLL_MIN_MS);
}

static bool init(relmq__scheduler *scheduler, const relmq__scheduler_env *e)
{
	memset(scheduler, 0, sizeof(*scheduler));
	scheduler->env = e;

	scheduler->keys.db = &scheduler->db;
	scheduler->recorder = e->recorder;
	scheduler->recorder.db = &scheduler->db;
	scheduler->keys.lease_ms = e->lease_ms;
	scheduler->keys.without_broker = e->without_broker;

	scheduler->outage = (relmq__outage) RELMQ__OUTAGE_INIT("key scheduler", "the database");
	scheduler->work_outage = (relmq__outage) RELMQ__OUTAGE_INIT("key scheduler", "message_deferred");
	scheduler->outage.where = scheduler->work_outage.where = scheduler->db.hosts.text;
	scheduler->poll_ms = poll_interval(scheduler);

	TAILQ_INIT(&scheduler->in_flight);
	TAILQ_INIT(&scheduler->ended);
	scheduler->locked_ms = LOCKED_MS;
	scheduler->listener.wake = e->mailboxes->to_scheduler;
	relmq__arrivals_listen(&scheduler->listener);

	scheduler->due = calloc(e->queue_count, sizeof(*scheduler->due));
	scheduler->sizes = calloc(e->queue_count, sizeof(*scheduler->sizes));
	scheduler->polled = calloc(e->queue_count, sizeof(*scheduler->polled));
	scheduler->to_wake = calloc(e->queue_count, sizeof(*scheduler->to_wake));
	scheduler->dead.consumers = calloc(e->queue_count, sizeof(*scheduler->dead.consumers));
	for (size_t i = 0; scheduler->sizes != NULL && i < e->queue_count; i++) {
		const relmq__work_queue *q = &e->queues[i];
		relmq__take_size_init(&scheduler->sizes[i],
		    q->concurrency > 0 ? q->concurrency : e->mailboxes->ordinary_count, q->prefetch);
	}

	return scheduler->due != NULL && scheduler->sizes != NULL && scheduler->polled != NULL &&
	    scheduler->to_wake != NULL && scheduler->dead.consumers != NULL;
}

/* The other threads have ended and given back their deliveries. If an outcome cannot be recorded, the inbox still knows
 * the effect, and the row is free because the process's lease has ended. */
static void fini(relmq__scheduler *scheduler)
{
	relmq__error err;
	scheduler->locked_at_ms = scheduler->isolated_at_ms = 0; /* the last chance to settle locked key batches */
	relmq__scheduler_take_back(scheduler);

	relmq__key_batch *batch;
	TAILQ_FOREACH (batch, &scheduler->in_flight, link) /* handed over after the workers had ended */
		for (size_t i = 0; i < batch->count; i++)
			relmq__delivery_drop(batch->ds[i]);
	TAILQ_CONCAT(&scheduler->ended, &scheduler->in_flight, link);

	relmq_code code = RELMQ_OK;
	if (scheduler->db.mysql != NULL)
		code = relmq__scheduler_settle(scheduler, &err);
	if (code != RELMQ_OK)
		LOG_WARN("key scheduler",
		    "%s; this process stops with a lease on messages in message_deferred, and another consumer"
		    " takes them when that lease is over",
		    err.text);
	TAILQ_CONCAT(&scheduler->ended, &scheduler->in_flight, link);

	/* A lease that is left makes the next process search all held keys for its rows. */
	bool leaves_rows = !TAILQ_EMPTY(&scheduler->ended) || scheduler->dead.runs || scheduler->dead.is_wanted;
	if (scheduler->db.mysql != NULL && !leaves_rows)
		(void) relmq__deferred_keys_end_lease(&scheduler->keys, &err);
	relmq__scheduler_free_batches(scheduler, &scheduler->ended);

	relmq__arrivals_leave(&scheduler->listener);
	free(scheduler->due);
	free(scheduler->sizes);
	free(scheduler->polled);
	free(scheduler->to_wake);
	free(scheduler->dead.consumers);

	relmq__deferred_keys_free(&scheduler->keys);
	relmq__db_close(&scheduler->db);
	mysql_thread_end(); /* frees what the client library keeps for a thread */
}

void *relmq__scheduler_main(void *arg)
{
	relmq__scheduler scheduler;
	relmq__error err = { RELMQ_ENOMEM, RELMQ_F_FATAL, RELMQ_FROM_LIB, 0, "", "out of memory" };

	bool ready = init(&scheduler, arg);
	if (!ready)
		relmq__control_fail(scheduler.env->control, &err);

	relmq__loop_begin("key scheduler");
	while (ready && !atomic_load(&scheduler.env->control->scheduler_quit)) {
		relmq__loop_turn();
		int64_t wait_ms = turn(&scheduler);
		if (wait_ms > 0)
			relmq__queue_wait(scheduler.env->mailboxes->to_scheduler, (int) wait_ms);
	}

	relmq__loop_end();
	fini(&scheduler);
	return NULL;
}
