/* consumer/worker/loop.c - the worker's loop: take, drop what is stale, pick, run, wait. */
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "consumer/worker/parts.h"
#include "consumer/worker/worker.h"
#include "outbox/parent.h"

enum {
	IDLE_MS = 200,
	QUIET_MS = 1000 /* without a statement, after which the session gets its long limit of silence back */
};

/* --- what is next ------------------------------------------------------------------------- */

static bool is_stale(const relmq__worker_context *w, const relmq_delivery *d)
{
	return relmq__delivery_stale(d, &w->env->control->draining) ||
	    (d->row.key_batch != NULL && atomic_load(&w->env->queues[d->queue_index].agreed.leaves));
}

/* Drops stale deliveries, which will be delivered again, and returns recalled ones to the receiver. A delivery that an
 * external handler was given stays until its outcome is recorded. */
static void drop_stale(relmq__worker_context *w)
{
	relmq_delivery *d = TAILQ_FIRST(&w->queue.all);
	while (d != NULL) {
		relmq_delivery *next = TAILQ_NEXT(d, link);
		if (is_stale(w, d) && !relmq__delivery_is_leased(d))
			relmq__outcomes_drop(&w->outcomes, d);
		else if (relmq__worker_must_return(w->env, d) && !relmq__delivery_is_leased(d))
			relmq__outcomes_recall(&w->outcomes, d);
		d = next;
	}
}

static bool has_calls_for(const relmq__worker_context *w, unsigned queue_index)
{
	const relmq__work_queue *q = &w->env->queues[queue_index];
	return q->concurrency > 0 ? q->caller == w->self->index
	                          : !w->self->is_caller && relmq__handler_is_external(q->handler);
}

static void follow_calls(relmq__worker_context *w, unsigned queue_index)
{
	relmq__calls *c = &w->external.queues[queue_index].calls;
	relmq__pick_limits *limits = &w->queue.queues[queue_index];
	limits->paused_until_ms = relmq__calls_paused_until_ms(c);
	limits->batch_size = relmq__external_room(&w->external, queue_index);
	limits->busy = relmq__calls_busy(c) || !TAILQ_EMPTY(&c->ended);
}

static void report_calls(relmq__worker_context *w, unsigned queue_index)
{
	const relmq__calls *c = &w->external.queues[queue_index].calls;
	size_t allowed = atomic_load(&c->breaker->allowed);
	bool waiting = w->queue.queues[queue_index].wants_more && c->count >= allowed;
	relmq__tally_calls(c->tally, queue_index, c->breaker->concurrency, allowed, waiting);
	size_t prefetch = atomic_load(&w->env->queues[queue_index].agreed.prefetch);
	bool nearly_full = w->queue.queues[queue_index].count >= prefetch - prefetch / 8; /* others are in transit */
	relmq__tally_prefetch(c->tally, queue_index, prefetch, nearly_full && c->count < allowed);
}

static void read_gates(relmq__worker_context *w)
{
	for (size_t i = 0; i < w->env->queue_count; i++) {
		relmq__pick_limits *limits = &w->queue.queues[i];
		int64_t failed_probe_us = limits->gate.failed_probe_us;
		if (limits->count == 0)
			continue;

		limits->gate = relmq__breaker_gate(&w->env->queues[i].breaker);
		if (limits->gate.failed_probe_us != failed_probe_us)
			relmq__worker_note_waiting(w, (unsigned) i);
	}
}

static size_t pick(relmq__worker_context *w)
{
	for (unsigned i = 0; i < w->env->queue_count; i++) {
		size_t batch_max = w->env->queues[i].batch_max;
		if (has_calls_for(w, i))
			follow_calls(w, i);
		else if (w->queue.queues[i].batch_size > batch_max)
			w->queue.queues[i].batch_size = batch_max;
	}

	/* A queue that must yield is not picked again at the same time, so the loop ends. */
	int64_t now_ms = relmq__now_ms();
	do
		w->picked_count = relmq__worker_queue_pick(&w->queue, w->picked, w->batch_max, now_ms);
	while (w->picked_count > 0 && !relmq__share_begin_run(w, w->picked[0]->queue_index));
	return w->picked_count;
}

/* The first worker that can have a session purges and reads the clock for all. */
static bool does_upkeep(const relmq__worker_context *w)
{
	unsigned first = 0;
	while (first < w->self->index && atomic_load(&w->env->mailboxes->workers[first].lacks_session))
		first++;
	return first == w->self->index;
}

/* False: the session is lost. That loss is logged only if no new session can be opened. */
static bool run_upkeep(relmq__worker_context *w)
{
	relmq__error err;

	relmq_code code = relmq__handler_session_free_overdue_locks(&w->db, &err);
	if (code == RELMQ_OK && relmq__now_ms() - w->db.used_ms >= QUIET_MS)
		code = relmq__db_limit_silence(&w->db, false, &err);
	if (code == RELMQ_OK)
		code = relmq__agreement_tick(w->env->agreement, &w->db, &err);
	if (code == RELMQ_OK && does_upkeep(w))
		code = relmq__upkeep_tick(&w->upkeep, &w->db, &err);
	if (code == RELMQ_OK && !w->self->is_caller)
		code = relmq__worker_purge_keep_up(&w->upkeep.purge, &w->db, &err);
	if (code == RELMQ_OK)
		return true;

	relmq__db_close(&w->db);
	relmq__worker_set_up(w, false);
	return false;
}

bool relmq__worker_run_next(relmq__worker_context *w)
{
	drop_stale(w);

	if (!relmq__worker_open_session(w))
		return false;
	if (relmq__outage_wait_ms(&w->work_outage) > 0)
		return false;

	relmq__external_retry_locked(&w->external);
	if (relmq__external_must_settle(&w->external)) {
		bool is_settled = relmq__worker_settle_external(w);
		if (!is_settled || !w->self->is_caller)
			return true;

		/* Ack now, so that the broker sends more while the next calls are claimed. */
		relmq__outcomes_flush(&w->outcomes);
		drop_stale(w); /* drops the rest of a key batch whose message has just failed */
	}

	if (!run_upkeep(w))
		return false;
	relmq__worker_read_schemas(w);
	read_gates(w);
	if (relmq__worker_defer(w, false))
		return true;

	int64_t began_us = relmq__now_us();
	bool picked = pick(w) > 0;
	if (picked) {
		unsigned queue_index = w->picked[0]->queue_index;
		relmq__worker_run(w, began_us);
		relmq__share_end_run(w, queue_index, began_us);
	}

	for (unsigned i = 0; w->self->is_caller && i < w->env->queue_count; i++)
		if (has_calls_for(w, i))
			report_calls(w, i);
	return picked || relmq__external_must_settle(&w->external);
}

/* --- the thread ---------------------------------------------------------------------------- */

bool relmq__worker_init(relmq__worker_context *w, const relmq__worker_env *e)
{
	relmq__worker *self = e->self;
	const relmq__consumer_settings *s = &e->settings->consumer;

	relmq__outbox_derive_ids(s->written_ids == RELMQ__IDS_DERIVED);

	memset(w, 0, sizeof(*w));
	w->env = e;
	w->self = self;
	w->outage = (relmq__outage) RELMQ__OUTAGE_INIT("worker", "the database");
	w->work_outage = (relmq__outage) RELMQ__OUTAGE_INIT("worker", "work on messages");
	w->outage.where = w->work_outage.where = w->db.hosts.text;

	w->outcomes = (relmq__outcomes){ .queues = e->queues,
		.mailboxes = e->mailboxes,
		.stats = e->stats,
		.recorder = e->recorder,
		.worker = self,
		.queue = &w->queue };

	w->transaction.db = w->outcomes.deferred.db = w->outcomes.recorder.db = &w->db;
	w->outcomes.recorder.rabbitmq = &e->settings->rabbitmq;
	w->outcomes.deferred.bodies = &e->mailboxes->bodies;
	w->transaction.steps.beside = &w->db;
	w->transaction.batch_time_ms = s->batch_time_ms;
	w->transaction.draining = &w->env->control->draining;
	w->transaction.tally = relmq__reporter_tally(w->env->reporter);
	w->transaction.handler_time = &w->env->stats->handler;

	w->external = (relmq__external){ .settings = e->settings,
		.process = relmq__reporter_id(e->reporter),
		.worker = self,
		.db = &w->db,
		.draining = &e->control->draining,
		.bodies = &e->mailboxes->bodies,
		.tally = w->transaction.tally,
		.handler_time = &e->stats->handler };

	relmq__upkeep_init(&w->upkeep, w->env);
	w->passed = 1; /* differs from the 0 of a delivery that never met a database failure */
	w->deferrals = calloc(e->queue_count, sizeof(*w->deferrals));
	w->shares = calloc(e->queue_count, sizeof(*w->shares));

	w->batch_max = self->is_caller ? RELMQ__CLAIMS_MAX : (size_t) s->batch_max;
	for (size_t i = 0; i < e->queue_count && !self->is_caller; i++)
		if (e->queues[i].batch_max > w->batch_max)
			w->batch_max = e->queues[i].batch_max;
	w->picked = calloc(w->batch_max, sizeof(relmq_delivery *));

	bool ok = w->deferrals != NULL && w->shares != NULL &&
	    relmq__worker_queue_init(&w->queue, w->batch_max, w->env->queue_count);
	for (size_t i = 0; ok && i < e->queue_count; i++)
		w->queue.queues[i].most = e->queues[i].rate.burst;
	return relmq__external_init(&w->external, e->queues, e->queue_count) && ok && w->picked != NULL;
}

void relmq__worker_free(relmq__worker_context *w)
{
	relmq__worker_set_up(w, false);

	free(w->picked);
	free(w->deferrals);
	free(w->shares);
	relmq__worker_queue_free(&w->queue);
	relmq__external_free(&w->external);
	relmq__upkeep_free(&w->upkeep);
	relmq__deferred_free(&w->outcomes.deferred);
	relmq__risk_free(&w->replays.facts);
	relmq__transaction_free(&w->transaction);

	relmq__db_close(&w->db);
	mysql_thread_end(); /* frees what the client library keeps for a thread */
}

static int64_t rest_ms(const relmq__worker_context *w)
{
	int64_t wait = IDLE_MS;
	bool up = w->db.mysql != NULL;
	int64_t outage = up ? relmq__outage_wait_ms(&w->work_outage) : relmq__worker_open_wait_ms(w);

	if (atomic_load(&w->env->control->fatal))
		wait = IDLE_MS;
	else if (!up || (w->queue.count > 0 && outage > 0))
		wait = relmq__min(wait, outage);
	else if (w->queue.count > 0)
		wait = relmq__min(wait, relmq__worker_queue_due_ms(&w->queue) - relmq__now_ms());

	if (up && w->needs_two && atomic_load(&w->self->lacks_second))
		wait = relmq__min(wait, relmq__session_second_wait_ms(&w->second_slot, relmq__now_ms()));
	if (up && outage == 0 && does_upkeep(w))
		wait = relmq__min(wait, relmq__upkeep_wait_ms(&w->upkeep));
	return wait;
}

/* A caller keeps its open calls going while it waits, even without a database session. */
static void wait_for_work(relmq__worker_context *w, bool ran)
{
	int64_t wait_ms = ran ? 0 : rest_ms(w);
	if (relmq__external_busy(&w->external))
		relmq__external_run(&w->external, wait_ms);
	else if (wait_ms > 0)
		relmq__queue_wait(w->self->in, (int) wait_ms);
}

void *relmq__worker_main(void *arg)
{
	relmq__worker_context w;
	if (!relmq__worker_init(&w, arg)) {
		relmq__error err = { RELMQ_ENOMEM, RELMQ_F_FATAL, RELMQ_FROM_LIB, 0, "", "out of memory" };
		relmq__control_fail(w.env->control, &err);
		return NULL;
	}

	relmq__tally *tally = relmq__reporter_tally(w.env->reporter);
	relmq__loop_begin("worker");

	while (!atomic_load(&w.env->control->quit)) {
		relmq__loop_turn();
		relmq__worker_take_new(&w);
		relmq__tally_oldest(tally, w.self->index, TAILQ_FIRST(&w.queue.all));
		atomic_store(&w.self->turn_ms, relmq__now_ms());

		bool ran = relmq__worker_run_next(&w);
		relmq__alone_note_turn_end(&w);
		atomic_store(&w.self->turn_ms, 0);

		if (!w.self->is_caller)
			relmq__tally_behind(tally, w.self->index, ran && w.queue.count > 0);
		relmq__outcomes_flush(&w.outcomes);
		wait_for_work(&w, ran);
	}

	relmq__worker_take_new(&w);
	while (!TAILQ_EMPTY(&w.queue.all))
		relmq__outcomes_drop(&w.outcomes, TAILQ_FIRST(&w.queue.all));
	relmq__outcomes_flush(&w.outcomes);

	relmq__loop_end();
	relmq__worker_free(&w);
	return NULL;
}
