/* consumer/engine/engine.c - connects the threads with each other, and starts and ends them in order. */
#include "consumer/engine/engine.h"

#include <signal.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/log.h"
#include "base/thread.h"
#include "consumer/failure/failure_publisher.h"
#include "consumer/held_keys/scheduler.h"
#include "consumer/partitions/router.h"
#include "consumer/queue/reply_guard.h"
#include "consumer/receive/receiver.h"
#include "consumer/worker/worker.h"
#include "db/timeout.h"
#include "program/sigpipe.h"

typedef struct thread {
	pthread_t id;
	bool started;
} thread;

typedef struct relmq__engine_threads {
	relmq__reporter *reporter;
	relmq__agreement *agreement;
	relmq__slow_runs slow_runs;
	relmq__reply_guard reply_guard;
	thread failure_publisher, router, scheduler;
	relmq__failure_publisher_env failure_publisher_env;
	relmq__router_env router_env;
	relmq__scheduler_env scheduler_env;
	struct {
		thread thread;
		relmq__worker_env env;
	} workers[];
} threads;

/* --- the shared parts ------------------------------------------------------------------------ */

static bool open_parts(relmq__engine *e)
{
	relmq__mailboxes *m = &e->mailboxes;
	for (unsigned i = 0; i < e->queue_count; i++) {
		relmq__work_queue_begin(&e->queues[i], i, &e->settings->consumer);
		e->queues[i].handler->signal_mask = &e->handler_mask;
	}
	if (!relmq__mailboxes_open(m, &e->settings->consumer, e->queues, e->queue_count))
		return false;
	atomic_store(&e->control.to_wake, m->to_receiver);

	threads *t = e->threads = calloc(1, sizeof(*t) + m->worker_count * sizeof(t->workers[0]));
	if (t == NULL)
		return false;
	(void) pthread_mutex_init(&t->slow_runs.lock, NULL);

	/* Without a broker, each sender writes to the outbox, and so can reach every queue anyway. */
	t->reply_guard = (relmq__reply_guard){ e->settings, .lock = PTHREAD_MUTEX_INITIALIZER };
	for (size_t i = 0; i < e->queue_count; i++)
		e->queues[i].reply_guard = e->queues[i].without_broker ? NULL : &t->reply_guard;

	t->reporter = relmq__reporter_new(e->settings, &e->stats, e->queue_count, m->worker_count);
	if (t->reporter == NULL)
		return false;
	for (size_t i = 0; i < e->queue_count; i++)
		relmq__reporter_name_queue(t->reporter, i, e->queues[i].settings);
	m->tally = relmq__reporter_tally(t->reporter);

	e->sessions.mysql = &e->settings->mysql;
	e->sessions.workers = m->workers;
	e->sessions.lease_ms = e->settings->consumer.lease_ms;
	e->sessions.worker_count = m->worker_count;
	e->sessions.reporter = t->reporter;
	t->agreement = relmq__agreement_new(e->settings, e->queues, e->queue_count, &e->sessions);
	return t->agreement != NULL;
}

static void close_parts(relmq__engine *e)
{
	if (e->threads != NULL) {
		relmq__reporter_release(e->threads->reporter);
		free(e->threads->agreement);
		relmq__reply_guard_end(&e->threads->reply_guard);
		(void) pthread_mutex_destroy(&e->threads->slow_runs.lock);
	}
	free(e->threads);
	e->threads = NULL;

	for (size_t i = 0; i < e->queue_count; i++)
		relmq__work_queue_end(&e->queues[i]);

	relmq__mailboxes_close(&e->mailboxes);
}

/* --- the threads ----------------------------------------------------------------------------- */

static bool start(thread *t, const char *name, void *(*run)(void *), void *env)
{
	t->started = relmq__thread_start(&t->id, name, run, env) == 0;
	return t->started;
}

static void join(const thread *t)
{
	if (t->started)
		(void) pthread_join(t->id, NULL);
}

static relmq__recorder recorder_of(relmq__engine *e)
{
	return (relmq__recorder){ .mysql = &e->settings->mysql, .error_logged = &e->recorder_error_logged };
}

static bool start_failure_publisher(relmq__engine *e, threads *t)
{
	t->failure_publisher_env = (relmq__failure_publisher_env){ .rabbitmq = &e->settings->rabbitmq,
		.queues = e->queues,
		.queue_count = e->queue_count,
		.control = &e->control,
		.mailboxes = &e->mailboxes,
		.sessions = &e->sessions,
		.reporter = t->reporter,
		.stats = &e->stats };
	return start(&t->failure_publisher, "failures", relmq__failure_publisher_main, &t->failure_publisher_env);
}

static bool start_router(relmq__engine *e, threads *t)
{
	t->router_env = (relmq__router_env){ .settings = e->settings,
		.queues = e->queues,
		.queue_count = e->queue_count,
		.control = &e->control,
		.mailboxes = &e->mailboxes,
		.sessions = &e->sessions,
		.reporter = t->reporter,
		.stats = &e->stats };
	return start(&t->router, "router", relmq__router_main, &t->router_env);
}

static bool start_scheduler(relmq__engine *e, threads *t)
{
	t->scheduler_env = (relmq__scheduler_env){ .lease_ms = e->settings->consumer.lease_ms,
		.without_broker = e->settings->broker == RELMQ__BROKER_NONE,
		.stats = &e->stats,
		.queues = e->queues,
		.queue_count = e->queue_count,
		.control = &e->control,
		.mailboxes = &e->mailboxes,
		.sessions = &e->sessions,
		.recorder = recorder_of(e) };
	return start(&t->scheduler, "scheduler", relmq__scheduler_main, &t->scheduler_env);
}

static bool start_worker(relmq__engine *e, threads *t, size_t i)
{
	t->workers[i].env = (relmq__worker_env){ .self = &e->mailboxes.workers[i],
		.settings = e->settings,
		.queues = e->queues,
		.queue_count = e->queue_count,
		.control = &e->control,
		.mailboxes = &e->mailboxes,
		.slow_runs = &t->slow_runs,
		.sessions = &e->sessions,
		.reporter = t->reporter,
		.stats = &e->stats,
		.agreement = t->agreement,
		.recorder = recorder_of(e) };
	return start(&t->workers[i].thread, "worker", relmq__worker_main, &t->workers[i].env);
}

static relmq_code run_receiver(relmq__engine *e, threads *t, relmq__error *err)
{
	const relmq__receiver_env env = { .settings = e->settings,
		.queues = e->queues,
		.queue_count = e->queue_count,
		.control = &e->control,
		.mailboxes = &e->mailboxes,
		.sessions = &e->sessions,
		.reporter = t->reporter,
		.stats = &e->stats };
	return relmq__receiver_run(&env, err);
}

/* The new threads block signals, so that those go to the application's own threads. */
static bool start_threads(relmq__engine *e, threads *t)
{
	sigset_t old;
	relmq__thread_block_signals(&old);

	bool ok = relmq__reporter_start(t->reporter);
	bool has_broker = e->settings->broker != RELMQ__BROKER_NONE;
	if (ok && has_broker)
		ok = start_failure_publisher(e, t);
	if (ok && has_broker)
		ok = start_router(e, t);
	for (size_t i = 0; ok && i < e->mailboxes.worker_count; i++)
		ok = start_worker(e, t, i);
	if (ok)
		ok = start_scheduler(e, t); /* last, because the key scheduler needs the workers */

	(void) pthread_sigmask(SIG_SETMASK, &old, NULL);
	return ok;
}

static void join_threads(relmq__engine *e, const threads *t)
{
	atomic_store(&e->control.quit, true);
	relmq__mailboxes_wake_all(&e->mailboxes);

	for (size_t i = 0; i < e->mailboxes.worker_count; i++)
		join(&t->workers[i].thread);
	join(&t->failure_publisher);
	join(&t->router);

	atomic_store(&e->control.scheduler_quit, true);
	relmq__queue_wake(e->mailboxes.to_scheduler);
	join(&t->scheduler);
}

/* --- a run ----------------------------------------------------------------------------------- */

static void log_totals(const relmq__engine *e)
{
	LOG_INFO("consumer",
	    "stopped: %llu received, %llu effects, %llu duplicates, %llu retried, %llu deferred, "
	    "%llu parked, %llu dropped",
	    (unsigned long long) e->stats.received, (unsigned long long) e->stats.effects,
	    (unsigned long long) e->stats.duplicates, (unsigned long long) e->stats.retried,
	    (unsigned long long) e->stats.deferred, (unsigned long long) e->stats.parked,
	    (unsigned long long) e->stats.dropped);
}

relmq_code relmq__engine_run(relmq__engine *e, relmq__error *err)
{
	if (!open_parts(e)) {
		close_parts(e);
		return relmq__fail_nomem(err);
	}

	threads *t = e->threads;
	relmq__sigpipe sigpipe;
	relmq__sigpipe_hold(&sigpipe); /* for the calling thread, which is the receiver */

	relmq_code code = start_threads(e, t) ? run_receiver(e, t, err) : relmq__fail_nomem(err);
	if (code == RELMQ_ETIMEDOUT) /* the statements would keep their locks, and the next consumer waiting */
		relmq__timeout_end_running(&e->settings->mysql);
	relmq__sigpipe_release(&sigpipe);

	log_totals(e);
	relmq__reporter_stop(t->reporter);
	if (code == RELMQ_ETIMEDOUT) {
		relmq__reporter_await(t->reporter);
		return code; /* handlers still run: their memory stays */
	}

	join_threads(e, t);
	relmq__reporter_await(t->reporter);
	close_parts(e);

	if (!atomic_load(&e->control.fatal))
		return code;
	if (err != NULL)
		*err = e->control.fatal_error;
	return e->control.fatal_error.code;
}

bool relmq__engine_free(relmq__engine *e)
{
	if (e->threads != NULL)
		return false;
	relmq__queue_free(e->mailboxes.to_receiver);
	e->mailboxes.to_receiver = NULL;
	return true;
}

void relmq__engine_stats_read(const relmq__engine *e, relmq_consumer_stats *out)
{
	bool broker_up = atomic_load(&e->mailboxes.main_channel.generation) != 0;
	relmq__totals_read(&e->stats, atomic_load(&e->sessions.workers_up), broker_up, out);
}
