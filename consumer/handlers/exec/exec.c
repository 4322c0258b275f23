/* consumer/handlers/exec/exec.c - the `exec` kind: one long-lived child process per worker. This file starts and stops
 * the child, and decides which message caused a failure. talk.c has the protocol. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/outage.h"
#include "child/child.h"
#include "consumer/handlers/exec/talk.h"
#include "consumer/handlers/handler.h"

enum {
	EXIT_MS = 1000, /* time for the child to exit after closing its stdout */
	STOP_MS = 2000, /* time for the child to exit after its stdin was closed */
};

typedef struct exec_handler {
	relmq__handler base; /* must be the first member */
	relmq__child_command command;
	int64_t timeout_ms;
} exec_handler;

typedef struct exec_worker { /* one worker's own state */
	const relmq__child_command *command;
	relmq__child child;
	relmq__talk talk;
	relmq__outage outage; /* the child ended, or had to be ended */
} exec_worker;

/* --- when the child fails --------------------------------------------------------------------- */

/* `then` tells the consequence in the log line, or is "". */
static void end_child(exec_worker *p, const char *then)
{
	relmq_error err;
	char how[RELMQ__CHILD_END_SIZE];
	relmq__talk *t = &p->talk;
	relmq__child_end(&p->child, t->silent ? EXIT_MS : 0, t->call->tick, t->call->arg, how);
	if (t->fault[0] == '\0')
		(void) snprintf(t->fault, sizeof(t->fault), "%s",
		    strcmp(how, RELMQ__CHILD_WAS_ENDED) == 0 ? "closed its output" : how);
	int number = (int) relmq__hash(t->fault, strlen(t->fault)); /* each distinct fault is logged once */
	(void) relmq__fail_from(&err, RELMQ_ETIMEDOUT, RELMQ_F_RETRY, RELMQ_FROM_LIB, number,
	    "queue %.60s: the handler %.110s%s", t->ds[0]->queue, t->fault, then);
	relmq__outage_failed(&p->outage, &err);
}

/* Collects the unanswered messages of which the child has read at least one byte. */
static size_t find_unanswered(const exec_worker *p, relmq_delivery **unanswered)
{
	size_t n = 0;
	const relmq__talk *t = &p->talk;
	uint64_t unread = relmq__child_unread(&p->child);
	uint64_t seen = t->given > unread ? t->given - unread : 0;
	for (size_t i = t->oldest; i < t->begun; i++)
		if (t->ds[i]->verdict == 0 && t->ds[i]->begun_at < seen)
			unanswered[n++] = t->ds[i];
	return n;
}

/* If the child had read one unanswered message, that message loses an attempt. Several such messages are isolated. If
 * the child had read nothing, no message is blamed: a program that cannot start must not park every message. */
static void blame(exec_worker *p)
{
	relmq_delivery **unanswered = calloc(p->talk.begun + 1, sizeof(*unanswered));
	size_t n = unanswered != NULL ? find_unanswered(p, unanswered) : 0;
	end_child(p, n == 0 ? "; no message is charged" : n > 1 ? "; the messages in flight are tried one by one" : "");
	for (size_t i = 0; i < n; i++)
		unanswered[i]->isolated = true;
	if (n == 1) {
		relmq_delivery_reason(unanswered[0], "the handler %s", p->talk.fault);
		relmq__delivery_answer(unanswered[0], RELMQ_RETRY);
	}
	free(unanswered);
}

/* --- a call ----------------------------------------------------------------------------------- */

/* Returns whether a child is ready, starting one if needed. No message is blamed for what an idle child did. */
static bool ensure_child(exec_worker *p)
{
	relmq_error err;
	if (p->child.pid != 0 && relmq__talk_is_quiet(&p->talk))
		return true;
	if (p->child.pid != 0)
		end_child(p, ", between two messages");
	if (relmq__outage_wait_ms(&p->outage) > 0)
		return false;
	if (relmq__child_start(&p->child, p->command, &err) != RELMQ_OK) {
		relmq__outage_failed(&p->outage, &err);
		return false;
	}
	p->talk.to = p->child.to;
	p->talk.from = p->child.from;
	LOG_DEBUG(
	    "handler", "queue %s: started %s, pid %ld", p->talk.ds[0]->queue, p->command->argv[0], (long) p->child.pid);
	return true;
}

static void run_external(relmq__handler *h, void *own, relmq_delivery **ds, size_t n, const relmq__external_call *call)
{
	exec_worker *p = own;
	(void) h;
	relmq__talk_open(&p->talk, ds, n, call);
	bool there = ensure_child(p);
	bool ok = there && relmq__talk_run(&p->talk);
	if (p->talk.answered > 0)
		relmq__outage_over(&p->outage);
	if (there && !ok)
		blame(p);
	if (!ok) /* pause until the next child may be started */
		call->pause(call->arg, relmq__now_ms() + relmq__outage_wait_ms(&p->outage));
	relmq__talk_close(&p->talk);
}

/* --- the handler ------------------------------------------------------------------------------ */

static relmq_code attach(relmq__handler *h, unsigned worker, void **own, relmq_error *err)
{
	const exec_handler *e = (const exec_handler *) h;
	exec_worker *p = calloc(1, sizeof(*p));
	(void) worker;
	if (p == NULL)
		return relmq__fail_nomem(err);
	p->command = &e->command;
	p->outage = (relmq__outage) RELMQ__OUTAGE_INIT("handler", "the handler");
	relmq__talk_init(&p->talk, e->timeout_ms);
	*own = p;
	return RELMQ_OK;
}

/* Closes the child's stdin and gives the child time to finish. */
static void detach(relmq__handler *h, void *own)
{
	char how[RELMQ__CHILD_END_SIZE];
	exec_worker *p = own;
	(void) h;
	if (p->child.pid != 0) {
		relmq__child_end(&p->child, STOP_MS, NULL, NULL, how);
		LOG_DEBUG("handler", "%s %s", p->command->argv[0], how);
	}
	relmq__talk_free(&p->talk);
	free(p);
}

static void close_exec(relmq__handler *h)
{
	exec_handler *e = (exec_handler *) h;
	relmq__child_command_free(&e->command);
	free(e);
}

relmq_code relmq__handler_exec_open(
    relmq__handler **out, const relmq__handler_settings *s, int64_t timeout_ms, relmq_error *err)
{
	static const relmq__handler_ops ops = {
		.attach = attach, .run_external = run_external, .detach = detach, .close = close_exec
	};
	exec_handler *e = calloc(1, sizeof(*e));
	if (e == NULL)
		return relmq__fail_nomem(err);
	e->base.ops = &ops;
	e->timeout_ms = timeout_ms;
	relmq_code code = relmq__child_command_init(&e->command, s->command, s->command_count, s->directory, err);
	if (code == RELMQ_OK)
		*out = &e->base;
	else
		close_exec(&e->base);
	return code;
}
