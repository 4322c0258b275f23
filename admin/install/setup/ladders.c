/* admin/install/setup/ladders.c - compares and declares the queues of all ladders through AMQP.
 *
 * A new quorum queue takes the broker many milliseconds, and a connection declares one queue at a time. So many ladders
 * are shared among several connections. Each ladder stays on one of them, so its queues are made in their order. */
#include <stdatomic.h>
#include <string.h>

#include "admin/install/setup/broker.h"
#include "base/failpoint.h"
#include "base/thread.h"

enum { CONNECTIONS_MAX = 4 };

typedef struct job {
	relmq__setup *setup;
	atomic_size_t next; /* the first ladder that no connection has taken */
	atomic_bool has_failed;
} job;

/* What one connection does of a job. */
typedef struct share {
	job *job;
	pthread_t thread;
	bool has_failed;
	size_t ladder; /* the last one that it has taken */
} share;

bool relmq__setup_compare_ladders(relmq__setup *setup)
{
	relmq__error err = {};

	for (size_t i = 0; i < setup->settings->dlx.queue_count; i++) {
		if (relmq__ladder_compare(&setup->conn, &setup->ladders[i], &err) != RELMQ_OK)
			return relmq__setup_fail_amqp(setup, true, &err);
	}
	return true;
}

static relmq_code declare(relmq__setup *setup, relmq__conn *conn, size_t ladder, relmq__error *err)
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

static void take_ladders(share *s, relmq__conn *conn)
{
	relmq__error ignored = {};
	job *j = s->job;

	while (!atomic_load(&j->has_failed)) {
		s->ladder = atomic_fetch_add(&j->next, 1);
		if (s->ladder >= j->setup->settings->dlx.queue_count)
			return;

		s->has_failed = declare(j->setup, conn, s->ladder, &ignored) != RELMQ_OK;
		if (s->has_failed)
			atomic_store(&j->has_failed, true);
	}
}

/* A connection that the broker refuses, as at max-connections, leaves its share to the others. */
static void *run_further_connection(void *arg)
{
	share *s = arg;
	relmq__error ignored = {};
	relmq__conn conn = { 0 };

	if (relmq__conn_open_idle(&conn, &s->job->setup->settings->rabbitmq, "relmq setup", &ignored) == RELMQ_OK)
		take_ladders(s, &conn);
	relmq__conn_close(&conn, true);
	return NULL;
}

/* Stops at the first failure. Its cause may be the number of connections, as with max-channels, so the ladders that
 * have failed get a second try on one new connection. */
static relmq_code declare_side_by_side(job *j, relmq__error *err)
{
	relmq__setup *setup = j->setup;
	share shares[CONNECTIONS_MAX] = { { .job = j } };

	size_t count = 1;
	for (; count < CONNECTIONS_MAX; count++) {
		shares[count].job = j;
		if (relmq__thread_start(&shares[count].thread, "declare", run_further_connection, &shares[count]) != 0)
			break;
	}

	take_ladders(&shares[0], &setup->conn);
	for (size_t i = 1; i < count; i++)
		(void) pthread_join(shares[i].thread, NULL);
	if (!atomic_load(&j->has_failed))
		return RELMQ_OK;

	relmq__conn_close(&setup->conn, true);
	relmq_code code = relmq__conn_open_idle(&setup->conn, &setup->settings->rabbitmq, "relmq setup", err);
	for (size_t i = 0; code == RELMQ_OK && i < count; i++) {
		if (shares[i].has_failed)
			code = declare(setup, &setup->conn, shares[i].ladder, err);
	}
	return code;
}

bool relmq__setup_declare_ladders(relmq__setup *setup)
{
	const relmq__settings *s = setup->settings;
	relmq__error err = {};
	relmq_code code = RELMQ_OK;
	job j = { .setup = setup };

	bool shares = !setup->dry_run && s->dlx.queue_count >= RELMQ__LADDERS_MANY;
	if (shares)
		code = declare_side_by_side(&j, &err);

	for (size_t ladder = atomic_load(&j.next); code == RELMQ_OK && ladder < s->dlx.queue_count; ladder++)
		code = declare(setup, &setup->conn, ladder, &err);
	return code == RELMQ_OK || relmq__setup_fail_amqp(setup, true, &err);
}
