/* admin/run.c - `relmq run`: serve has the main thread, and the relay and the consumer get a thread each.
 *
 * Whatever can refuse the start comes before the first message: the handlers, the virtual host, then the port. All
 * parts stop at the same time, so one shutdown_timeout bounds the stop, and serve raises no alarm about the other
 * two. With --until-idle, admin/develop/idle takes the place of serve. */
#include <mysql.h>
#include <pthread.h>
#include <stdlib.h>

#include "admin/admin.h"
#include "admin/develop/idle/idle.h"
#include "base/log.h"
#include "base/log_output.h"
#include "base/minmax.h"
#include "base/thread.h"
#include "consumer/daemon.h"
#include "program/program.h"
#include "publisher/daemon.h"
#include "spans/exporter.h"

enum { IDLE_TIMEOUT_MS = 30000 };

typedef struct part {
	const char *name;
	int (*run)(const relmq__settings *s);
	pthread_t thread;
	int status;
} part;

static int run_consumer(const relmq__settings *s)
{
	if (!relmq__relay_daemon_await_check())
		return RELMQ__EXIT_OK;
	return relmq__consumer_daemon_run(s);
}

static part parts[] = {
	{ "relay", .run = relmq__relay_daemon_run },
	{ "consumer", .run = run_consumer },
};
static size_t wanted, started;
static atomic_bool stops, part_failed;
static const relmq__settings *settings;

/* The thread of the relay or the consumer. If it returns unasked, it has met an error that no waiting fixes, so the
 * whole process stops, and a supervisor notices. */
static void *run_part(void *arg)
{
	part *p = arg;

	relmq__thread_set_part(p->name);
	p->status = p->run(settings);
	if (p->status != RELMQ__EXIT_OK && !atomic_load(&stops))
		atomic_store(&part_failed, true);

	relmq__admin_stop();
	mysql_thread_end();
	return NULL;
}

static int start_parts(void)
{
	for (; started < wanted; started++) {
		int error = relmq__thread_start(&parts[started].thread, parts[started].name, run_part, &parts[started]);
		if (error != 0)
			return error;
	}
	return 0;
}

/* `idle` is NULL without --until-idle. */
static int run_all(const relmq__settings *s, const relmq__idle_options *idle, bool calls_twice)
{
	bool consumes = relmq__consumer_daemon_has_work(s);
	int parts_status = RELMQ__EXIT_OK;

	settings = s;
	wanted = consumes ? 2 : 1;

	if (!consumes)
		LOG_INFO("relmq", "%s, so only the relay %s",
		    s->consumer.queue_count > 0 ? "all handlers are embedded" : "consumer.queues is empty",
		    idle != NULL ? "runs" : "and serve run");

	relmq__exporter_start(s);
	int status = consumes ? relmq__consumer_daemon_open(s) : RELMQ__EXIT_OK;
	if (status == RELMQ__EXIT_OK && calls_twice)
		status = relmq__consumer_daemon_call_twice();
	if (status == RELMQ__EXIT_OK)
		status = relmq__relay_daemon_check(s);
	if (status == RELMQ__EXIT_OK)
		status = idle != NULL ? relmq__idle_run(s, idle, start_parts) : relmq__serve_run(s, start_parts);

	relmq__admin_stop();
	for (size_t i = 0; i < started; i++) {
		(void) pthread_join(parts[i].thread, NULL);
		parts_status = relmq__max(parts[i].status, parts_status);
	}
	relmq__exporter_stop();

	/* The highest status wins. With --until-idle, that of a part counts only if the part has ended the run. */
	if (idle != NULL ? atomic_load(&part_failed) : parts_status > status)
		status = parts_status;

	if (calls_twice && started > 0) {
		int services_status = relmq__consumer_daemon_print_twice();
		if (status == RELMQ__EXIT_OK)
			status = services_status;
	}

	if (idle != NULL && parts_status == RELMQ__EXIT_FAILED) {
		relmq__log_output_flush();
		_Exit(status); /* a handler may still run, and closing the consumer would then exit with 1 */
	}

	relmq__consumer_daemon_close();
	return status;
}

int relmq__admin_run(const relmq__settings *s, const relmq__args *a)
{
	static relmq__settings bounded;
	const relmq__idle_options idle = { .timeout_ms = relmq__args_number(a, "--timeout", IDLE_TIMEOUT_MS),
		.within_ms = relmq__args_number(a, "--due-within", 0),
		.stop = &stops };

	if (relmq__args_has(a, "--until-idle")) {
		bounded = relmq__idle_settings(s, &idle);
		return run_all(&bounded, &idle, relmq__args_has(a, "--twice"));
	}

	if (relmq__args_has(a, "--timeout") || relmq__args_has(a, "--due-within"))
		return relmq__program_misuse("run: --timeout and --due-within need --until-idle");
	if (relmq__args_has(a, "--twice"))
		return relmq__program_misuse("run: --twice is only for tests, and needs --until-idle");
	return run_all(s, NULL, false);
}

void relmq__admin_stop(void)
{
	atomic_store(&stops, true);
	relmq__serve_stop();
	relmq__relay_daemon_stop();
	relmq__consumer_daemon_stop();
}
