/* consumer/daemon.c - opens the handler of each configured queue, and runs the engine. */
#include "consumer/daemon.h"

#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/select.h>

#include "base/error.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/engine/engine.h"
#include "consumer/external/twice.h"
#include "consumer/handlers/factory.h"
#include "program/usage.h"

static relmq__engine engine;

static bool is_embedded(const relmq__consumer_queue *entry)
{
	return entry->handler.kind == RELMQ__HANDLER_EMBEDDED;
}

bool relmq__consumer_daemon_has_work(const relmq__settings *s)
{
	for (size_t i = 0; i < s->consumer.queue_count; i++)
		if (!is_embedded(&s->consumer.queues[i]))
			return true;
	return false;
}

static relmq_code open_queue(
    relmq__work_queue *q, const relmq__settings *s, const relmq__consumer_queue *entry, relmq__error *err)
{
	relmq__error why = {};
	if (relmq__work_queue_configure(q, s, entry, &why) != RELMQ_OK ||
	    relmq__handler_factory_of(entry)->open(&q->handler, s, entry, &why) != RELMQ_OK)
		return relmq__work_queue_error(q, &why, err);
	assert(relmq__handler_is_external(q->handler) == relmq__handler_kind_is_external(entry->handler.kind));
	return RELMQ_OK;
}

static relmq_code check_queue(const relmq__settings *s, const relmq__consumer_queue *entry, relmq__error *err)
{
	relmq__error why = {};
	relmq__work_queue q = { 0 };
	const relmq__handler_factory *factory = relmq__handler_factory_of(entry);

	relmq_code code = relmq__work_queue_configure(&q, s, entry, &why);
	if (code == RELMQ_OK && !is_embedded(entry))
		code = factory->check != NULL ? factory->check(entry, &why) : factory->open(&q.handler, s, entry, &why);
	relmq__handler_close(q.handler);
	return code == RELMQ_OK ? code : relmq__work_queue_error(&q, &why, err);
}

relmq_code relmq__consumer_daemon_check(const relmq__settings *s, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < s->consumer.queue_count && code == RELMQ_OK; i++)
		code = check_queue(s, &s->consumer.queues[i], err);
	return code;
}

/* RabbitMQ closes the channel of a consumer that keeps a message too long, and redelivers all its messages. */
static void warn_slow(const relmq__work_queue *q)
{
	constexpr int64_t consumer_timeout_ms = INT64_C(30) * 60 * 1000; /* RabbitMQ's default */
	if (q->settings->handler_timeout_ms >= consumer_timeout_ms)
		LOG_WARN("consumer",
		    "queue %s: handler_timeout is not below RabbitMQ's consumer_timeout (30m unless it"
		    " was changed): a message that takes so long is delivered again while it runs",
		    q->settings->queue);
}

/* Raises the limit of open files: each call of an http handler may need a socket, and libcurl a few more for each group
 * of calls. The limit is raised only as needed, because child processes inherit it. */
static relmq_code allow_open_files(const relmq__consumer_settings *s, relmq__error *err)
{
	enum { OTHER_FILES = 256, SPARE_PART = 16 };
	struct rlimit limit;
	rlim_t calls = 0;

	for (size_t i = 0; i < s->queue_count; i++)
		calls +=
		    relmq__handler_factory_of(&s->queues[i])->socket_per_call ? (rlim_t) s->queues[i].concurrency : 0;

	rlim_t least = calls + calls / SPARE_PART + OTHER_FILES, wanted = least + FD_SETSIZE;
	if (calls == 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= wanted)
		return RELMQ_OK;

	limit.rlim_cur = relmq__min(wanted, limit.rlim_max);
	if (limit.rlim_cur >= least && setrlimit(RLIMIT_NOFILE, &limit) == 0)
		return RELMQ_OK;

	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "%llu http calls need %llu open files, but the hard limit is %llu: raise it (LimitNOFILE, ulimit -Hn), or "
	    "lower concurrency",
	    (unsigned long long) calls, (unsigned long long) least, (unsigned long long) limit.rlim_max);
}

static relmq_code open_queues(relmq__engine *e, const relmq__settings *s, relmq__error *err)
{
	if (s->consumer.queue_count == 0)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "consumer.queues is empty: name at least one queue and its handler");
	if (!relmq__consumer_daemon_has_work(s))
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "every handler in consumer.queues is embedded: start your service instead of relmq-consumer");

	e->queues = calloc(s->consumer.queue_count, sizeof(*e->queues));
	if (e->queues == NULL)
		return relmq__fail_nomem(err);

	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		const relmq__consumer_queue *entry = &s->consumer.queues[i];
		relmq__work_queue *q = &e->queues[e->queue_count];
		if (is_embedded(entry)) {
			LOG_INFO("consumer", "queue %s is left to the service that embeds its handler", entry->queue);
			continue;
		}

		relmq_code code = open_queue(q, s, entry, err);
		if (code != RELMQ_OK)
			return code;
		e->queue_count++;
		if (s->broker != RELMQ__BROKER_NONE)
			warn_slow(q);
	}
	return allow_open_files(&s->consumer, err);
}

static int exit_status(relmq_code code, const relmq__error *err)
{
	if (code == RELMQ_OK)
		return RELMQ__EXIT_OK;
	if (err->code == RELMQ_ECONFIG)
		relmq__log_whole(RELMQ_LOG_ERROR, "consumer", err->text);
	else
		LOG_ERROR("consumer", "%s", err->text);
	return code == RELMQ_ECONFIG ? RELMQ__EXIT_USAGE : RELMQ__EXIT_FAILED;
}

int relmq__consumer_daemon_open(const relmq__settings *s)
{
	relmq__error err;
	/* If the parent process ignored SIGCHLD, the exit status of children would be lost. */
	(void) signal(SIGCHLD, SIG_DFL);
	return exit_status(open_queues(&engine, s, &err), &err);
}

int relmq__consumer_daemon_call_twice(void)
{
	relmq__error err;

	for (size_t i = 0; i < engine.queue_count; i++) {
		relmq__work_queue *q = &engine.queues[i];
		if (!relmq__handler_is_external(q->handler))
			continue;

		q->twice = relmq__twice_new(q->settings->queue);
		if (q->twice == NULL)
			return exit_status(relmq__fail_nomem(&err), &err);
	}
	return RELMQ__EXIT_OK;
}

int relmq__consumer_daemon_print_twice(void)
{
	relmq__twice_result result = RELMQ__TWICE_PASSED;
	size_t repeated = 0;

	for (size_t i = 0; i < engine.queue_count; i++) {
		relmq__twice *twice = engine.queues[i].twice;
		if (twice == NULL)
			continue;
		result = relmq__twice_worse(result, relmq__twice_print(twice));
		repeated += relmq__twice_repeated(twice);
	}

	LOG_INFO("consumer", "--twice: messages that an http or exec handler has accepted twice: %zu", repeated);
	return (int) result;
}

int relmq__consumer_daemon_run(const relmq__settings *s)
{
	relmq__error err;
	engine.settings = s;
	(void) sigemptyset(&engine.handler_mask);
	(void) sigaddset(&engine.handler_mask, SIGHUP); /* the reload thread waits for it */
	return exit_status(relmq__engine_run(&engine, &err), &err);
}

void relmq__consumer_daemon_stop(void)
{
	relmq__control_stop(&engine.control);
}

void relmq__consumer_daemon_close(void)
{
	if (engine.threads != NULL)
		_Exit(RELMQ__EXIT_FAILED);

	for (size_t i = 0; i < engine.queue_count; i++) {
		relmq__handler_close(engine.queues[i].handler);
		relmq__twice_free(engine.queues[i].twice);
	}
	free(engine.queues);
}
