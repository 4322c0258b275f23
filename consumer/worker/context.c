/* consumer/worker/context.c - opens a worker's session, checks the schema, and backs off after failures. */
#include "base/clock.h"
#include "base/contact.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/fallback.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/inbox/inbox.h"
#include "consumer/inbox/once_per.h"
#include "consumer/worker/parts.h"
#include "db/literal.h"
#include "records/homes/upgrade.h"
#include "records/saga/saga_needs.h"
#include "schema/migrate.h"

enum { CALLER_LOCK_WAIT_S = 1 }; /* short: all open calls wait with the caller, and their leases run */
enum {
	SCHEMA_MS = 10000, /* between two readings of the triggers, routines and foreign keys that a handler meets */
	SCHEMA_REST_FACTOR = 100, /* times the last reading's duration, in addition */
	SCHEMA_MAX_MS = 60000
};

void relmq__worker_take_new(relmq__worker_context *w)
{
	void *items[256];
	size_t n;
	while ((n = relmq__queue_pop_many(w->self->in, items, sizeof(items) / sizeof(items[0]))) > 0) {
		int64_t now_ms = relmq__now_ms();

		for (size_t i = 0; i < n; i++) {
			relmq_delivery *d = items[i];
			d->worker.taken_ms = now_ms;
			relmq__worker_queue_add(&w->queue, d);
			w->deferrals[d->queue_index].often_redelivered |= d->broker.delivered == RELMQ__DELIVERED_OFTEN;
		}
	}
}

void relmq__worker_set_up(relmq__worker_context *w, bool up)
{
	if (w->up == up)
		return;

	w->up = up;
	if (!up && w->db.class == RELMQ__DB_FAIL_OVER)
		atomic_fetch_add(&w->env->sessions->failovers, 1);
	if (!up) /* the steps' session must follow this one, perhaps to another server */
		relmq__db_close(&w->transaction.steps.db);

	relmq__reporter_worker_up(w->env->reporter, up);
	if (up)
		atomic_fetch_add(&w->env->sessions->workers_up, 1);
	else
		atomic_fetch_sub(&w->env->sessions->workers_up, 1);

	relmq__mailboxes_wake_receiver(w->env->mailboxes); /* the receiver consumes only when a worker is up */
}

static void release_session(relmq__worker_context *w)
{
	relmq__db_close(&w->db);
	relmq__worker_set_up(w, false);
	atomic_store(&w->self->lacks_session, true);
	relmq__mailboxes_wake_receiver(w->env->mailboxes);
}

/* Whether the worker needs a session. One worker does even if none has messages, or the receiver would never
 * subscribe. */
static bool has_work(const relmq__worker_context *w)
{
	const relmq__worker_env *e = w->env;
	bool is_needed = atomic_load(&e->sessions->workers_up) == (w->up ? 1U : 0U);
	for (size_t i = 0; is_needed && i < e->mailboxes->worker_count; i++)
		is_needed = atomic_load(&e->mailboxes->workers[i].load) == 0; /* a worker with messages asks itself */
	return w->queue.count > 0 || is_needed;
}

int64_t relmq__worker_open_wait_ms(const relmq__worker_context *w)
{
	const relmq__worker_env *e = w->env;
	int64_t now_ms = relmq__now_ms();
	int64_t wait_ms = relmq__session_wait_ms(&w->slot, e->sessions, has_work(w), now_ms);
	bool may_be_over = w->recoveries != atomic_load(&e->sessions->recoveries) ||
	    (w->slot.refused_ms != 0 && relmq__session_pool_rotates(e->sessions, now_ms));
	return wait_ms > 0 || may_be_over ? wait_ms : relmq__outage_wait_ms(&w->outage);
}

static relmq_code check_queue(relmq__worker_context *w, const relmq__work_queue *q, relmq__error *err)
{
	relmq__error why = {};
	relmq_code code = q->once_per.part_count > 0 ? relmq__once_check(&w->db, &why) : RELMQ_OK;
	if (code != RELMQ_OK)
		return relmq__work_queue_error(q, &why, err);

	/* One broken table must not stop the other queues. Its messages fail at no cost, and status reports that. */
	code = relmq__work_queue_check(q, &w->db, err);
	if (code != RELMQ_ECONFIG || err->flags != RELMQ_F_RETRY)
		return code;

	LOG_ERROR("worker", "%s; its messages wait until that is fixed", err->text);
	return RELMQ_OK;
}

static void put_off_schema(relmq__work_queue *q, int64_t took_ms)
{
	int64_t rest_ms = RELMQ_FAIL_NUMBER("worker.schema_ms", SCHEMA_MS + SCHEMA_REST_FACTOR * took_ms);
	atomic_store(&q->read_schema_at_ms, relmq__now_ms() + relmq__min(rest_ms, SCHEMA_MAX_MS));
}

/* Joins the queues' other consumers, unless the file could give waiting messages a new meaning. */
static relmq_code confirm_and_join(relmq__worker_context *w, relmq__error *err)
{
	const relmq__worker_env *e = w->env;
	relmq__buf queues = { 0 };
	bool must_record = false;

	for (size_t i = 0; i < e->queue_count; i++)
		relmq__sql_addf(&queues, "%s%s:bytes", i > 0 ? "," : "", e->queues[i].settings->queue);

	relmq_code code = queues.failed ? relmq__fail_nomem(err)
	                                : relmq__upgrade_check(&w->db, e->settings, queues.data, &must_record, err);
	if (code == RELMQ_OK && must_record)
		code = relmq__upgrade_check_consumer(&w->db, err);

	/* Before the join, or another consumer of this file would take a new queue for one of an earlier release. And
	 * after it, because the join adds the rows that are missing. */
	if (code == RELMQ_OK && must_record)
		code = relmq__upgrade_record(&w->db, queues.data, err);
	if (code == RELMQ_OK)
		code = relmq__agreement_join(e->agreement, &w->db, err);
	if (code == RELMQ_OK && must_record)
		code = relmq__upgrade_record(&w->db, queues.data, err);

	relmq__buf_free(&queues);
	return code;
}

static relmq_code check_once(relmq__worker_context *w, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < w->env->queue_count && code == RELMQ_OK; i++) {
		code = check_queue(w, &w->env->queues[i], err);
		relmq__work_queue_size_batches(&w->env->queues[i], &w->env->settings->consumer);
		if (code == RELMQ_OK && atomic_load(&w->env->queues[i].handler->needs_reset))
			LOG_INFO("worker",
			    "queue %s: relmq cannot see all that the handler does to its session, so each message gets a reset"
			    " session and no batch, which is slower; see \"Change the session\" in the manual",
			    w->env->queues[i].settings->queue);
		if (code == RELMQ_OK)
			relmq__share_check_rollback(w, &w->env->queues[i]);
		put_off_schema(&w->env->queues[i], 0);
	}

	if (code == RELMQ_OK)
		code = relmq__sagas_fit(&w->db, w->env->settings, true, err);
	if (code == RELMQ_OK)
		code = confirm_and_join(w, err);
	return code == RELMQ_OK ? relmq__worker_read_layouts(w->env, &w->db, err) : code;
}

/* Reads only for a queue that has messages, so an idle consumer costs the server nothing. */
void relmq__worker_read_schemas(relmq__worker_context *w)
{
	relmq__error ignored; /* the handler keeps what it knew, and a lost session fails the next statement too */

	for (relmq__work_queue *q = w->env->queues; q < w->env->queues + w->env->queue_count; q++) {
		if (w->queue.queues[q->index].count == 0 || q->handler->ops->read_schema == NULL)
			continue;

		int64_t now_ms = relmq__now_ms(), due_ms = atomic_load(&q->read_schema_at_ms);
		if (now_ms < due_ms || !atomic_compare_exchange_strong(&q->read_schema_at_ms, &due_ms, INT64_MAX))
			continue;

		if (q->handler->ops->read_schema(q->handler, &w->db, &ignored) == RELMQ_OK)
			relmq__work_queue_size_batches(q, &w->env->settings->consumer);
		relmq__share_check_rollback(w, q);
		put_off_schema(q, relmq__now_ms() - now_ms);
	}
}

/* The first worker that has a session checks the handlers and reads the queues' rows. The receiver waits for that. */
static relmq_code check_handlers(relmq__worker_context *w, relmq__error *err)
{
	const relmq__worker_env *e = w->env;
	if (atomic_load(&e->sessions->checked) || atomic_exchange(&e->sessions->checking, true))
		return RELMQ_OK;

	relmq_code code = atomic_load(&e->sessions->checked) ? RELMQ_OK : check_once(w, err);
	atomic_store(&e->sessions->checked, code == RELMQ_OK);
	atomic_store(&e->sessions->checking, false);
	relmq__mailboxes_wake_receiver(e->mailboxes);
	return code;
}

/* Each session may be another server's, or follow a SET GLOBAL. What stops a consumer's start is an outage later, which
 * costs no message an attempt. */
static relmq_code check_server(relmq__worker_context *w, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < w->env->queue_count && code == RELMQ_OK; i++)
		code = relmq__handler_session_check(&w->env->queues[i], &w->db, err);

	if (code == RELMQ_OK)
		relmq__fallback_end(RELMQ__FALLBACK_REFUSED_SERVER, "");
	if (code == RELMQ_ECONFIG && atomic_load(&w->env->sessions->checked)) {
		(void) relmq__fallback_note(RELMQ__FALLBACK_REFUSED_SERVER, "", "all messages wait: %s", err->text);
		err->flags = RELMQ_F_RETRY;
	}
	return code;
}

static relmq_code open_and_check(relmq__worker_context *w, relmq__error *err)
{
	w->recoveries = atomic_load(&w->env->sessions->recoveries);
	w->failovers = atomic_load(&w->env->sessions->failovers);

	unsigned lock_wait_s = w->self->is_caller ? CALLER_LOCK_WAIT_S : RELMQ__LOCK_WAIT_S;
	w->mysql = w->env->settings->mysql;

	/* Only a session with a handler's time-out reads the server's defaults. A caller needs those if it is the worker
	 * that checks the handlers, but it must not wait as long as they may. */
	bool meets_handlers = !w->self->is_caller || !atomic_load(&w->env->sessions->checked);
	for (size_t i = 0; i < w->env->queue_count && meets_handlers; i++) {
		int64_t limit_ms = relmq__handler_session_limit(&w->env->queues[i], &w->mysql).ms;
		if (w->self->is_caller)
			limit_ms = relmq__min(limit_ms, w->mysql.read_timeout_ms);
		if (limit_ms > w->mysql.handler_timeout_ms)
			w->mysql.handler_timeout_ms = limit_ms;
	}

	relmq_code code = relmq__db_open(&w->db, &w->mysql, lock_wait_s, err);
	if (code == RELMQ_OK && !w->self->is_caller)
		code = relmq__server_defaults_note(&w->db, err);
	if (code == RELMQ_OK)
		code = relmq__needs_check_session(&w->env->sessions->needs, RELMQ__FOR_CONSUMER, &w->db,
		    w->env->settings, atomic_load(&w->env->sessions->checked), err);
	if (code == RELMQ_OK && meets_handlers)
		code = check_server(w, err);
	if (code == RELMQ_OK)
		relmq__claimer_opened(&w->external.claimer);
	if (code == RELMQ_OK)
		relmq__session_pool_note_outage(w->env->sessions, &w->db, w->outage.down);
	return code == RELMQ_OK ? check_handlers(w, err) : code;
}

/* To the reporter, a missing session for steps counts like a worker without a session. */
static void set_lacks_second(relmq__worker_context *w, bool lacks)
{
	if (atomic_exchange(&w->self->lacks_second, lacks) != lacks)
		relmq__reporter_worker_up(w->env->reporter, !lacks);
}

/* Two workers that have one session each would refuse each other's steps for ever. So a worker whose step was once
 * refused asks for its second session itself, and runs the messages that waited as soon as it has both. */
static void open_for_steps(relmq__worker_context *w)
{
	relmq__error err;
	const relmq__worker_env *e = w->env;
	relmq__db *second = &w->transaction.steps.db;

	bool lacks = w->needs_two && second->mysql == NULL && w->queue.count > 0;
	set_lacks_second(w, lacks);
	if (!lacks || relmq__session_second_wait_ms(&w->second_slot, relmq__now_ms()) > 0)
		return;

	second->hosts = w->db.hosts;
	if (relmq__db_open(second, w->db.settings, RELMQ__LOCK_WAIT_S / 2, &err) != RELMQ_OK) {
		(void) relmq__session_pool_at_limit(e->sessions, second, &w->second_slot, true, &err);
		w->needs_two = relmq__db_too_many_sessions(&err); /* the step itself meets any other failure */
		return;
	}

	set_lacks_second(w, false);
	relmq__session_opened(&w->slot, e->sessions, relmq__now_ms());
	relmq__worker_queue_end_backoffs(&w->queue);
	w->work_outage.retry_at_ms = 0;
}

/* At the end of an outage, wakes the other workers to connect at once. Otherwise this worker would get all keys. */
static void note_opened(relmq__worker_context *w)
{
	const relmq__worker_env *e = w->env;
	atomic_store(&e->sessions->answered_ms, relmq__now_ms());
	atomic_store(&e->sessions->server_at, w->db.hosts.at);

	if (w->outage.down) {
		atomic_fetch_add(&e->sessions->recoveries, 1);
		for (size_t i = 0; i < e->mailboxes->worker_count; i++)
			relmq__queue_wake(e->mailboxes->workers[i].in);
	}

	relmq__outage_over(&w->outage);
	relmq__contact_made(RELMQ__WITH_DATABASE);

	relmq__session_opened(&w->slot, e->sessions, relmq__now_ms());
	atomic_store(&w->self->lacks_session, false);
	relmq__worker_set_up(w, true);
}

static void note_failure(relmq__worker_context *w, const relmq__error *err)
{
	release_session(w);

	bool refused = err->code == RELMQ_ESCHEMA || err->code == RELMQ_ECONFIG || err->code == RELMQ_EINVAL;
	if (refused && (err->flags & RELMQ_F_FATAL) != 0) {
		relmq__control_fail(w->env->control, err);
	} else if (!relmq__session_pool_at_limit(w->env->sessions, &w->db, &w->slot, has_work(w), err)) {
		relmq__outage_failed(&w->outage, err);
		relmq__contact_lost(RELMQ__WITH_DATABASE, err->text);
	}
}

bool relmq__worker_open_session(relmq__worker_context *w)
{
	relmq__error err;
	const relmq__worker_env *e = w->env;
	if (w->db.mysql != NULL && relmq__session_should_release(&w->slot, e->sessions, has_work(w), relmq__now_ms()))
		release_session(w);

	if (w->queue.count > 0)
		relmq__db_close_if_dropped(&w->db);
	else if (w->failovers !=
	    atomic_load(&e->sessions->failovers)) /* an idle session would not notice the failover */
		relmq__db_close(&w->db);

	/* A caller's session holds the locks that keep its open calls from being repeated. */
	if (w->queue.count > 0 && !w->self->is_caller && !relmq__external_unsettled(&w->external))
		relmq__db_close_if_outdated(&w->db);

	bool was_open = w->db.mysql != NULL;
	if (!was_open) {
		relmq__worker_set_up(w, false);
		if (relmq__worker_open_wait_ms(w) > 0 || atomic_load(&e->control->fatal))
			return false;
	}

	if ((was_open ? check_handlers(w, &err) : open_and_check(w, &err)) != RELMQ_OK) {
		note_failure(w, &err);
		return false;
	}

	if (!was_open)
		note_opened(w);
	open_for_steps(w);
	relmq__reporter_lend(e->reporter, &w->db);
	return true;
}

/* The messages stay in the worker queue. Only a successful transaction ends `work_outage`; a new session does not. */
void relmq__worker_recover(relmq__worker_context *w, const relmq__error *err)
{
	if (w->db.class == RELMQ__DB_RETRY_TX) {
		w->conflicts++;
		relmq__queue_wait(w->self->in, (int) relmq__jitter_ms(5 * (int64_t) w->conflicts));
		return;
	}

	relmq__outage_failed(&w->work_outage, err);
	if (w->db.class == RELMQ__DB_PERMANENT && w->transaction.queue != NULL) /* another account may have the right */
		relmq__breaker_unable(&w->transaction.queue->breaker, relmq__now_us());

	if (relmq__db_too_many_sessions(err) && w->db.mysql != NULL && mysql_errno(w->db.mysql) == 0) {
		w->needs_two = true; /* the server refused the session for a step, not the worker's own */
		return;
	}

	relmq__db_close(&w->db);
	relmq__worker_set_up(w, false);
}

void relmq__worker_succeeded(relmq__worker_context *w)
{
	w->conflicts = 0;
	w->passed++;
	atomic_store(&w->env->sessions->answered_ms, relmq__now_ms());
	relmq__outage_over(&w->work_outage);
}
