/* admin/setup/ladders.c - compares and declares the queues of all ladders through AMQP.
 *
 * A new quorum queue takes the broker many milliseconds, and a connection declares one queue at a time. So many ladders
 * are shared among several connections. Each ladder stays on one of them, so its queues are made in their order. */
#include <stdatomic.h>
#include <string.h>

#include "admin/setup/broker.h"
#include "base/failpoint.h"
#include "base/thread.h"

enum { CONNECTIONS_MAX = 4 };

typedef struct job {
	relmq__setup *setup;
	atomic_size_t next; /* the first ladder that no connection has taken */
	atomic_bool has_failed;
	relmq_error err; /* of the connection that has set `has_failed` */
} job;

bool relmq__setup_compare_ladders(relmq__setup *setup)
{
	relmq_error err = RELMQ_ERROR_INIT;

	for (size_t i = 0; i < setup->settings->dlx.queue_count; i++) {
		if (relmq__ladder_compare(&setup->conn, &setup->ladders[i], &err) != RELMQ_OK)
			return relmq__setup_fail_amqp(setup, true, &err);
	}
	return true;
}

static relmq_code declare(relmq__setup *setup, relmq__conn *conn, size_t ladder, relmq_error *err)
{
	const relmq__dlx_queue *q = &setup->ladders[ladder];
	bool has_api = setup->settings->rabbitmq.management_url[0] != '\0';
	relmq__ladder_part part;
	relmq__queue_info info;

	for (size_t i = 0; relmq__ladder_part_at(q, setup->cluster.version, i, &part); i++) {
		relmq_code code = relmq__queue_inspect(conn, part.name, &info, err);
		if (code == RELMQ_OK && part.foreign && !has_api)
			relmq__setup_say_foreign(setup, q, NULL);

		if (code == RELMQ_OK)
			continue;
		if (err->native != AMQP_NOT_FOUND)
			return code;

		if (!part.foreign && !setup->dry_run) {
			code = relmq__ladder_create_part(conn, &part, err);
			if (code != RELMQ_OK)
				return err->code;
		}
		if (!part.foreign && strcmp(part.name, q->queue) == 0)
			setup->is_made[ladder] = true;

		relmq__setup_say(setup, !part.foreign, "queue", part.name,
		    part.foreign ? "missing; run `relmq setup` again when its own program has declared it" : "created");
		RELMQ_FAIL_POINT("setup.queue_declared");
	}
	return RELMQ_OK;
}

static void take_ladders(job *j, relmq__conn *conn)
{
	relmq_error err = RELMQ_ERROR_INIT;

	while (!atomic_load(&j->has_failed)) {
		size_t ladder = atomic_fetch_add(&j->next, 1);
		if (ladder >= j->setup->settings->dlx.queue_count)
			return;
		if (declare(j->setup, conn, ladder, &err) == RELMQ_OK)
			continue;

		if (!atomic_exchange(&j->has_failed, true))
			j->err = err;
	}
}

/* A connection that the broker refuses, as at max-connections, leaves its share to the others. */
static void *run_further_connection(void *arg)
{
	job *j = arg;
	relmq_error ignored = RELMQ_ERROR_INIT;
	relmq__conn conn = { 0 };

	if (relmq__conn_open_idle(&conn, &j->setup->settings->rabbitmq, "relmq setup", &ignored) == RELMQ_OK)
		take_ladders(j, &conn);
	relmq__conn_close(&conn, true);
	return NULL;
}

bool relmq__setup_declare_ladders(relmq__setup *setup)
{
	job j = { .setup = setup };
	pthread_t threads[CONNECTIONS_MAX - 1];
	size_t started = 0;

	bool shares = !setup->dry_run && setup->settings->dlx.queue_count >= RELMQ__LADDERS_MANY;
	for (; shares && started < CONNECTIONS_MAX - 1; started++) {
		if (relmq__thread_start(&threads[started], "declare", run_further_connection, &j) != 0)
			break;
	}

	take_ladders(&j, &setup->conn);
	for (size_t i = 0; i < started; i++)
		(void) pthread_join(threads[i], NULL);

	return !atomic_load(&j.has_failed) || relmq__setup_fail_amqp(setup, true, &j.err);
}
