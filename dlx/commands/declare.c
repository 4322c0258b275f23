/* dlx/commands/declare.c - `relmq-dlx declare`: compares the existing queues, then declares and binds. */
#include "dlx/commands/commands.h"

#include <stdio.h>
#include <string.h>

#include "dlx/commands/select.h"
#include "dlx/ladder/ladder.h"

static bool is_wanted(const char *only, const relmq__dlx_queue *q)
{
	return only == NULL || strcmp(only, q->queue) == 0;
}

static void say_declared(const relmq__dlx_queue *q)
{
	(void) printf(
	    "%s: %s", q->queue, q->work_queue == RELMQ__QUEUE_OWN ? "work queue, " : "the work queue is foreign; ");
	if (q->partitions > 1)
		(void) printf("%d partitions, ", (int) q->partitions);
	(void) printf(
	    "%zu tier(s) and %s.parked are declared\n", q->retry == RELMQ__RETRY_NATIVE ? 0 : q->tier_count, q->queue);
}

/* The first wanted queue that has bindings, or NULL. */
static const char *queue_with_bindings(const relmq__settings *s, const char *only)
{
	for (const relmq__dlx_queue *q = s->dlx.queues; q < s->dlx.queues + s->dlx.queue_count; q++) {
		const relmq__consumer_queue *entry = relmq__settings_consumed(s, q->queue);
		if (is_wanted(only, q) && entry != NULL && entry->binding_count > 0)
			return q->queue;
	}
	return NULL;
}

int relmq__dlx_declare(const relmq__settings *s, const relmq__args *a)
{
	const char *only = relmq__args_text(a, "--queue");
	relmq_error err;
	relmq__conn conn = { 0 };
	int status = relmq__selector_check_queue(s, only);
	if (status != RELMQ__EXIT_OK)
		return status;

	if (s->broker == RELMQ__BROKER_NONE) {
		(void) puts(
		    "without a broker there is nothing to declare; `relmq setup` makes the tables and bindings");
		return RELMQ__EXIT_OK;
	}

	/* This command knows no database, so it cannot postpone a binding until all handlers know its events, nor record
	 * it for the audit and `relmq resend`. */
	const char *bound = queue_with_bindings(s, only);
	if (bound != NULL && s->defaults >= RELMQ__DEFAULTS_0_7)
		return relmq__program_fail(
		    "queue %s has bindings, whose events could be lost unless they are recorded in the database: "
		    "run `relmq setup` instead; nothing was changed",
		    bound);

	relmq_code code = relmq__conn_open_any(&conn, &s->rabbitmq, "relmq-dlx declare", &err);
	for (size_t i = 0; i < s->dlx.queue_count && code == RELMQ_OK; i++)
		if (is_wanted(only, &s->dlx.queues[i]))
			code = relmq__ladder_compare(&conn, &s->dlx.queues[i], &err);

	for (size_t i = 0; i < s->dlx.queue_count && code == RELMQ_OK; i++) {
		const relmq__dlx_queue *q = &s->dlx.queues[i];
		if (!is_wanted(only, q))
			continue;
		code = relmq__ladder_declare(&conn, q, &err);
		if (code == RELMQ_OK)
			code = relmq__ladder_bind(&conn, s, q, &err);
		if (code == RELMQ_OK)
			say_declared(q);
	}

	relmq__conn_close(&conn, true);
	if (code == RELMQ_EBROKER && err.native == AMQP_PRECONDITION_FAILED)
		return relmq__program_fail("%s (it exists with other arguments; nothing was changed)", err.text);
	return code == RELMQ_OK ? RELMQ__EXIT_OK : relmq__program_fail("%s", err.text);
}
