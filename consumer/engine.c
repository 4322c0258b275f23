/* consumer/engine.c - sizes the queues between the threads, and starts and ends the threads in order. */
#include "consumer/engine.h"

#include <assert.h>
#include <signal.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "consumer/failure/failure_publisher.h"
#include "consumer/held_keys/scheduler.h"
#include "consumer/partitions/router.h"
#include "consumer/receive/receiver.h"
#include "consumer/worker/worker.h"
#include "program/sigpipe.h"

/* For each call: its message, later ones of its key, and those whose ack waits for an earlier one. */
enum { PREFETCH_FACTOR = 4 };

static size_t prefetch_of(const relmq__consumer_settings *s, size_t concurrency)
{
	size_t usual = (size_t) relmq__earlier(2 * s->workers * s->batch_max, RELMQ__PREFETCH_MAX);
	if (s->prefetch != 0)
		return (size_t) s->prefetch;
	return usual > PREFETCH_FACTOR * concurrency ? usual : PREFETCH_FACTOR * concurrency;
}

/* An application may give a callback to a queue that its configuration has with another handler. */
static size_t concurrency_of(const relmq__engine_queue *q)
{
	return relmq__handler_is_external(q->handler) ? (size_t) q->settings->concurrency : 0;
}

/* The queues with `concurrency` get workers of their own. If there is no other queue, one ordinary worker is left for
 * the upkeep. */
static bool plan_workers(relmq__engine *e)
{
	size_t concurrent = 0, workers = (size_t) e->settings->consumer.workers;
	for (size_t i = 0; i < e->queue_count; i++)
		concurrent += concurrency_of(&e->queues[i]) > 0;
	assert(workers > 0);
	size_t ordinary = concurrent > 0 && concurrent == e->queue_count ? 1 : workers;
	size_t count = ordinary + (concurrent < workers ? concurrent : workers);
	e->workers = calloc(count, sizeof(*e->workers));
	if (e->workers == NULL)
		return false;
	e->worker_count = count;
	for (size_t i = 0; i < count; i++) {
		e->workers[i].engine = e;
		e->workers[i].index = (unsigned) i;
		e->workers[i].is_caller = i >= ordinary;
	}
	for (size_t i = 0, next = 0; i < e->queue_count; i++)
		e->queues[i].caller =
		    concurrency_of(&e->queues[i]) > 0 ? &e->workers[ordinary + next++ % workers] : NULL;
	return true;
}

static bool make_queues(relmq__engine *e)
{
	e->prefetch = prefetch_of(&e->settings->consumer, 0);
	e->prefetch_all = 0;
	for (size_t i = 0; i < e->queue_count; i++) {
		e->queues[i].prefetch = prefetch_of(&e->settings->consumer, concurrency_of(&e->queues[i]));
		e->prefetch_all += e->queues[i].prefetch;
	}
	e->room = e->prefetch_all * RELMQ__ROOM_FACTOR;
	e->held_room = e->prefetch_all;
	e->to_failure_publisher = relmq__queue_new(e->room + e->held_room);
	e->to_scheduler = relmq__queue_new(e->held_room);
	e->to_router = relmq__queue_new(e->room);
	if (e->finished == NULL)
		e->finished = relmq__queue_new(e->room);
	atomic_store(&e->to_wake, e->finished);
	if (e->to_failure_publisher == NULL || e->to_scheduler == NULL || e->to_router == NULL || e->finished == NULL ||
	    !plan_workers(e))
		return false;
	for (size_t i = 0; i < e->worker_count; i++) {
		e->workers[i].in = relmq__queue_new(e->room + e->held_room);
		if (e->workers[i].in == NULL)
			return false;
	}
	return true;
}

static bool make_reporter(relmq__engine *e)
{
	e->reporter = relmq__reporter_new(e->settings, e->queue_count, e->worker_count);
	for (size_t i = 0; e->reporter != NULL && i < e->queue_count; i++)
		relmq__reporter_name_queue(e->reporter, i, e->queues[i].settings);
	return e->reporter != NULL;
}

/* These threads block all signals, which belong to the application's threads. */
static bool start_threads(relmq__engine *e)
{
	sigset_t all, old;
	(void) sigfillset(&all);
	(void) pthread_sigmask(SIG_SETMASK, &all, &old);
	bool ok = pthread_create(&e->failure_publisher_thread, NULL, relmq__failure_publisher_main, e) == 0;
	ok = ok && relmq__reporter_start(e->reporter);
	ok = e->has_router = ok && pthread_create(&e->router_thread, NULL, relmq__router_main, e) == 0;
	while (ok && e->started < e->worker_count) {
		relmq__worker *w = &e->workers[e->started];
		ok = pthread_create(&w->thread, NULL, relmq__worker_main, w) == 0;
		if (ok)
			e->started++;
	}
	if (ok && e->held_room > 0) /* last, because the key scheduler needs the workers */
		ok = pthread_create(&e->scheduler_thread, NULL, relmq__scheduler_main, e) == 0;
	if (!ok)
		e->held_room = 0; /* there is no key scheduler to join */
	(void) pthread_sigmask(SIG_SETMASK, &old, NULL);
	return ok;
}

static void join_threads(relmq__engine *e)
{
	atomic_store(&e->quit, true);
	relmq__engine_wake_all(e);
	for (size_t i = 0; i < e->started; i++)
		(void) pthread_join(e->workers[i].thread, NULL);
	(void) pthread_join(e->failure_publisher_thread, NULL);
	if (e->has_router)
		(void) pthread_join(e->router_thread, NULL);
	if (e->held_room == 0)
		return;
	atomic_store(&e->scheduler_quit, true);
	relmq__queue_wake(e->to_scheduler);
	(void) pthread_join(e->scheduler_thread, NULL);
}

/* All but `finished`, which relmq__engine_stop() may still be waking. */
static void free_queues(relmq__engine *e)
{
	for (relmq_delivery *d; e->finished != NULL && (d = relmq__queue_pop(e->finished)) != NULL;)
		relmq__engine_free_delivery(e, d);
	relmq__queue_free(e->to_failure_publisher);
	relmq__queue_free(e->to_scheduler);
	relmq__queue_free(e->to_router);
	for (size_t i = 0; i < e->worker_count; i++)
		relmq__queue_free(e->workers[i].in);
	free(e->workers);
	e->to_failure_publisher = e->to_scheduler = e->to_router = NULL;
	e->workers = NULL;
	e->worker_count = e->started = 0;
}

static void begin_queues(relmq__engine *e)
{
	for (size_t i = 0; i < e->queue_count; i++) {
		relmq__engine_queue *q = &e->queues[i];
		atomic_store(&q->partitioning.in_use, q->settings->partitions > 1);
		relmq__pace_init(&q->pace, concurrency_of(q), q->settings->handler_timeout_ms);
		relmq__repeats_init(&e->queues[i].retry_log, RELMQ_LOG_INFO, "worker");
		relmq__repeats_init(&e->queues[i].parking_log, RELMQ_LOG_WARN, "failure publisher");
		relmq__repeats_init(&e->queues[i].answer_log, RELMQ_LOG_INFO, "worker");
		relmq__repeats_init(&e->queues[i].pause_log, RELMQ_LOG_WARN, "worker");
	}
}

static void end_queues(relmq__engine *e)
{
	for (size_t i = 0; i < e->queue_count; i++) {
		relmq__pace_free(&e->queues[i].pace);
		relmq__repeats_end(&e->queues[i].retry_log);
		relmq__repeats_end(&e->queues[i].parking_log);
		relmq__repeats_end(&e->queues[i].answer_log);
		relmq__repeats_end(&e->queues[i].pause_log);
	}
}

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

relmq_code relmq__engine_run(relmq__engine *e, relmq_error *err)
{
	if (!make_queues(e) || !make_reporter(e)) {
		free_queues(e);
		return relmq__fail_nomem(err);
	}
	relmq__sigpipe sigpipe;
	begin_queues(e);
	relmq__bodies_init(&e->bodies, e->settings->consumer.memory_bytes, e->settings->consumer.spill_directory);
	relmq__sigpipe_hold(&sigpipe); /* of the calling thread, which is the receiver */
	relmq_code code = start_threads(e) ? relmq__receiver_run(e, err) : relmq__fail_nomem(err);
	relmq__sigpipe_release(&sigpipe);
	log_totals(e);
	relmq__reporter_stop(e->reporter);
	if (code == RELMQ_ETIMEDOUT) {
		relmq__reporter_await(e->reporter);
		return code; /* handlers still run: their memory stays */
	}
	join_threads(e);
	relmq__reporter_await(e->reporter);
	relmq__reporter_release(e->reporter);
	e->reporter = NULL;
	end_queues(e);
	free_queues(e);
	relmq__bodies_free(&e->bodies);
	if (atomic_load(&e->fatal)) {
		if (err != NULL)
			*err = e->fatal_error;
		return e->fatal_error.code;
	}
	return code;
}

bool relmq__engine_free(relmq__engine *e)
{
	if (e->worker_count > 0)
		return false;
	relmq__queue_free(e->finished);
	e->finished = NULL;
	return true;
}
