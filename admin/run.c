/* admin/run.c - `relmq run`: serve has the main thread, and the relay and the consumer get a thread each.
 *
 * Whatever can refuse the start comes before the first message: the handlers, the virtual host, then the port. All
 * parts stop at the same time, so one shutdown_timeout bounds the stop, and serve raises no alarm about the other
 * two. */
#include <mysql.h>
#include <pthread.h>

#include "admin/admin.h"
#include "base/log.h"
#include "base/thread.h"
#include "consumer/daemon.h"
#include "publisher/daemon.h"
#include "spans/exporter.h"

typedef struct part {
	const char *name;
	int (*run)(const relmq__settings *s);
	pthread_t thread;
	int status;
} part;

static int run_consumer(const relmq__settings *s)
{
	return relmq__relay_daemon_await_check() ? relmq__consumer_daemon_run(s) : RELMQ__EXIT_OK;
}

static part parts[] = {
	{ "relay", .run = relmq__relay_daemon_run },
	{ "consumer", .run = run_consumer },
};
static size_t wanted, started;
static const relmq__settings *settings;

/* The thread of the relay or the consumer. If it returns unasked, it has met an error that no waiting fixes, so the
 * whole process stops, and a supervisor notices. */
static void *run_part(void *arg)
{
	part *p = arg;
	relmq__thread_set_part(p->name);
	p->status = p->run(settings);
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

int relmq__admin_run(const relmq__settings *s, const relmq__args *a)
{
	(void) a;
	bool consumes = s->consumer.queue_count > 0;
	settings = s;
	wanted = consumes ? 2 : 1;
	if (!consumes)
		LOG_INFO("relmq", "consumer.queues is empty, so only the relay and serve run");
	relmq__exporter_start(s);
	int status = consumes ? relmq__consumer_daemon_open(s) : RELMQ__EXIT_OK;
	if (status == RELMQ__EXIT_OK)
		status = relmq__relay_daemon_check(s);
	if (status == RELMQ__EXIT_OK)
		status = relmq__serve_run(s, start_parts);
	relmq__admin_stop();
	for (size_t i = 0; i < started; i++) {
		(void) pthread_join(parts[i].thread, NULL);
		status = parts[i].status > status ? parts[i].status : status; /* the highest exit status wins */
	}
	relmq__exporter_stop();
	relmq__consumer_daemon_close();
	return status;
}

void relmq__admin_stop(void)
{
	relmq__serve_stop();
	relmq__relay_daemon_stop();
	relmq__consumer_daemon_stop();
}
