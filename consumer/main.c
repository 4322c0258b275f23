/* consumer/main.c - relmq-consumer: opens the handler of each configured queue, and runs the engine. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <unistd.h>

#include "base/error.h"
#include "base/log.h"
#include "consumer/engine.h"
#include "consumer/handlers/http/http.h"
#include "consumer/saga/coordinator.h"
#include "program/manual/manual.h"
#include "settings/sagas.h"

static relmq__engine engine;

static relmq_code open_sql(relmq__handler **out, const relmq__consumer_queue *q, relmq_error *err)
{
	return relmq__handler_sql_open(out, &q->handler, err);
}

static relmq_code open_plugin(relmq__handler **out, const relmq__consumer_queue *q, relmq_error *err)
{
	return relmq__handler_plugin_open(out, q->handler.path, q->handler.argument, err);
}

static relmq_code open_http(relmq__handler **out, const relmq__consumer_queue *q, relmq_error *err)
{
	return relmq__handler_http_open(out, q, err);
}

static relmq_code open_exec(relmq__handler **out, const relmq__consumer_queue *q, relmq_error *err)
{
	return relmq__handler_exec_open(out, &q->handler, err);
}

static relmq_code open_saga(relmq__handler **out, const relmq__consumer_queue *q, relmq_error *err)
{
	return relmq__handler_saga_open(out, relmq__settings_saga(engine.settings, q->queue), err);
}

typedef relmq_code (*open_fn)(relmq__handler **out, const relmq__consumer_queue *q, relmq_error *err);

#define OPEN_FN(id, name) open_##name,

static relmq_code open_handler(relmq__handler **out, const relmq__consumer_queue *q, relmq_error *err)
{
	static const open_fn by_kind[] = { RELMQ__HANDLER_KINDS(OPEN_FN) };
	return by_kind[q->handler.kind](out, q, err);
}

static relmq_code fail_queue(const relmq__consumer_queue *q, const relmq_error *why, relmq_error *err)
{
	return relmq__fail_from(
	    err, why->code, why->flags, why->origin, why->native, "queue %.80s: %s", q->queue, why->text);
}

static relmq_code open_queue(
    relmq__engine_queue *to, const relmq__settings *s, const relmq__consumer_queue *q, relmq_error *err)
{
	relmq_error why = RELMQ_ERROR_INIT;
	to->settings = q;
	to->dlx = relmq__settings_dlx(s, q->queue);
	to->consumer = q->name[0] != '\0' ? q->name : q->queue;
	relmq_code code = relmq__identity_parse(&to->identity, q->id_from, &why);
	if (code == RELMQ_OK)
		code = open_handler(&to->handler, q, &why);
	return code == RELMQ_OK ? code : fail_queue(q, &why, err);
}

/* Checks as much as is possible without running the user's code. Loading a plugin would run it. */
static relmq_code check_handler(const relmq__consumer_queue *q, relmq_error *err)
{
	relmq__handler *h = NULL;
	if (q->handler.kind == RELMQ__HANDLER_SAGA) /* loading has checked everything */
		return RELMQ_OK;
	if (q->handler.kind == RELMQ__HANDLER_PLUGIN)
		return access(q->handler.path, R_OK) == 0
		    ? RELMQ_OK
		    : relmq__fail_from(err, RELMQ_ECONFIG, RELMQ_F_FATAL, RELMQ_FROM_OS, errno, "plugin %.150s: %s",
		          q->handler.path, strerror(errno));
	relmq_code code = open_handler(&h, q, err);
	relmq__handler_close(h);
	return code;
}

static relmq_code check(const relmq__settings *s, relmq_error *err)
{
	relmq_error why = RELMQ_ERROR_INIT;
	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		const relmq__consumer_queue *q = &s->consumer.queues[i];
		relmq__identity identity;
		relmq_code code = relmq__identity_parse(&identity, q->id_from, &why);
		if (code == RELMQ_OK)
			code = check_handler(q, &why);
		if (code != RELMQ_OK)
			return fail_queue(q, &why, err);
	}
	return RELMQ_OK;
}

/* RabbitMQ closes the channel of a consumer that keeps a message too long, and redelivers all its messages. */
static void warn_slow(const relmq__engine_queue *q)
{
	static const int64_t consumer_timeout_ms = INT64_C(30) * 60 * 1000; /* RabbitMQ's default */
	if (relmq__handler_is_external(q->handler) && q->settings->handler_timeout_ms >= consumer_timeout_ms)
		LOG_WARN("relmq-consumer",
		    "queue %s: handler_timeout is not below RabbitMQ's consumer_timeout (30m unless it"
		    " was changed): a message that takes so long is delivered again while it runs",
		    q->settings->queue);
}

/* Each call of an http handler may need a socket, and libcurl a few more for each group of calls. The limit is raised
 * no further, because programs inherit it. */
static relmq_code allow_open_files(const relmq__consumer_settings *s, relmq_error *err)
{
	enum { OTHER_FILES = 256, SPARE_PART = 16 };
	struct rlimit limit;
	rlim_t calls = 0;
	for (size_t i = 0; i < s->queue_count; i++)
		calls += s->queues[i].handler.kind == RELMQ__HANDLER_HTTP ? (rlim_t) s->queues[i].concurrency : 0;
	rlim_t least = calls + calls / SPARE_PART + OTHER_FILES, wanted = least + FD_SETSIZE;
	if (calls == 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= wanted)
		return RELMQ_OK;
	limit.rlim_cur = wanted < limit.rlim_max ? wanted : limit.rlim_max;
	if (limit.rlim_cur >= least && setrlimit(RLIMIT_NOFILE, &limit) == 0)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "%llu http calls need %llu open files, but the hard limit is %llu: raise it (LimitNOFILE, ulimit -Hn), or "
	    "lower concurrency",
	    (unsigned long long) calls, (unsigned long long) least, (unsigned long long) limit.rlim_max);
}

static relmq_code open_queues(relmq__engine *e, const relmq__settings *s, relmq_error *err)
{
	if (s->consumer.queue_count == 0)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "consumer.queues is empty: name at least one queue and its handler");
	e->queues = calloc(s->consumer.queue_count, sizeof(*e->queues));
	if (e->queues == NULL)
		return relmq__fail_nomem(err);
	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		relmq_code code = open_queue(&e->queues[i], s, &s->consumer.queues[i], err);
		if (code != RELMQ_OK)
			return code;
		e->queue_count++;
		warn_slow(&e->queues[i]);
	}
	return allow_open_files(&s->consumer, err);
}

static void close_queues(relmq__engine *e)
{
	for (size_t i = 0; i < e->queue_count; i++)
		relmq__handler_close(e->queues[i].handler);
	free(e->queues);
}

static int run(const relmq__settings *settings)
{
	relmq_error err;
	/* If the parent process ignored SIGCHLD, the exit status of children would be lost. */
	(void) signal(SIGCHLD, SIG_DFL);
	engine.settings = settings;
	relmq_code code = open_queues(&engine, settings, &err);
	if (code == RELMQ_OK)
		code = relmq__engine_run(&engine, &err);
	if (code != RELMQ_OK)
		LOG_ERROR("relmq-consumer", "%s", err.text);
	if (code == RELMQ_ETIMEDOUT)
		_Exit(1); /* handlers still run, so nothing may be freed */
	close_queues(&engine);
	if (code == RELMQ_OK)
		return RELMQ__EXIT_OK;
	return code == RELMQ_ECONFIG ? RELMQ__EXIT_USAGE : RELMQ__EXIT_FAILED;
}

static void stop(void)
{
	relmq__engine_stop(&engine);
}

static const relmq__term examples[] = {
	{ "relmq-consumer --config relmq.json --check-config", "check the handlers without contacting a server" },
	{ "relmq-consumer --config relmq.json", "run a consumer in the foreground" },
	{ "systemctl enable --now relmq-consumer", "run the packaged service, now and after each boot" },
	{ 0 },
};

static const relmq__term environment[] = {
	{ "PATH", "where the program of an exec handler is searched, if its name has no slash" },
	{ 0 },
};

static const relmq__manual manual = {
	.description =
	    "relmq-consumer runs a handler for each message of the queues in consumer.queues, and coordinates the "
	    "configured sagas. An sql or plugin handler commits its effect together with the message's id, so a copy "
	    "has no second effect. An http or exec handler acts outside the transaction, and a crash can repeat its "
	    "call.\n"
	    "A message that fails is retried, and parked after its last attempt. Run \"relmq migrate\" and "
	    "\"relmq-dlx declare\" before the first start.\n"
	    "The consumer stays in the foreground and logs to standard error.",
	.examples = examples,
	.environment = environment,
};

static const relmq__program program = {
	.name = "relmq-consumer",
	.summary = "give each message its effect once, in order per key",
	.manual = &manual,
	.unused = { "publisher", "serve", "checks", "reconcile" },
	.run = run,
	.check = check,
	.stop = stop,
};

int main(int argc, char **argv)
{
	return relmq__manual_main(&program, argc, argv);
}
