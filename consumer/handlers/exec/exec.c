/* consumer/handlers/exec/exec.c - the `exec` kind: a long-lived child process for each worker, or several for a caller.
 * This file starts and stops the children, and decides which message caused a failure. protocol.c has the protocol. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/minmax.h"
#include "child/child.h"
#include "consumer/handlers/exec/protocol.h"
#include "consumer/handlers/factory.h"

enum {
	EXIT_MS = 1000,           /* time for the child to exit after closing its stdout */
	STOP_MS = 2000,           /* time for the child to exit after its stdin was closed */
	RESTART_RETRIES = 5,      /* answers "retry" without a "done", after which a child is restarted */
	RESTART_PAUSE_MS = 60000, /* after such a restart that has not helped */
};

typedef struct exec_handler {
	relmq__handler base; /* must be the first member */
	relmq__child_command command;
} exec_handler;

typedef struct program {
	relmq__protocol protocol; /* must be the first member */
	relmq__child child;
	int64_t next_restart_ms; /* the earliest time of a restart for RESTART_RETRIES */
} program;

typedef struct exec_worker { /* one worker's own state */
	const relmq__child_command *command;
	relmq__calls *calls;
	program programs[];
} exec_worker;

/* --- when a child fails ----------------------------------------------------------------------- */

/* Ends the child, and pauses the queue until the next may start. `then` is appended to the log line, and may be "". */
static void end_child(program *p, const char *then)
{
	char how[RELMQ__CHILD_END_SIZE];
	relmq__protocol *protocol = &p->protocol;
	relmq__child_end(&p->child, protocol->silent ? EXIT_MS : 0, protocol->calls->tick, protocol->calls->arg, how);

	if (protocol->fault[0] == '\0')
		(void) snprintf(protocol->fault, sizeof(protocol->fault), "%s",
		    strcmp(how, RELMQ__CHILD_WAS_ENDED) == 0 ? "closed its output" : how);

	char cause[RELMQ_REASON_SIZE];
	int own = (int) strcspn(protocol->fault, ":"); /* what the program wrote follows */
	int kind = (int) relmq__hash(protocol->fault, strlen(protocol->fault));
	(void) relmq__fit_text(cause, sizeof(cause), "queue %s: the handler %.*s%s", protocol->calls->queue->queue, own,
	    protocol->fault, then);

	if (protocol->fault[own] == '\0')
		relmq__calls_pause(protocol->calls, kind, "%s", cause);
	else
		relmq__calls_pause_quoting(protocol->calls, kind, cause, protocol->fault + own + strlen(": "));
}

/* Ends the open calls of a failed child. If it had read one unanswered message, or a part of it, that message may be
 * the cause. Several such messages count as lost calls. If the child had read nothing, no message is charged: a program
 * that cannot start must not park every message. */
static void charge_failure(program *p)
{
	relmq__protocol *protocol = &p->protocol;
	uint64_t unread = relmq__child_unread(&p->child);
	uint64_t seen = protocol->given > unread ? protocol->given - unread : 0;
	size_t n = 0;

	for (const relmq_delivery *d = TAILQ_FIRST(&protocol->calls->open); d != NULL; d = TAILQ_NEXT(d, call.link))
		n += d->call.with == protocol && d->call.begun_at < seen;

	/* An answer that is too large would be so again. */
	bool is_final = protocol->said_too_much && protocol->abandoned == 0;

	if (n == 0)
		end_child(p, "; no message loses an attempt");
	else if (n > 1)
		end_child(p, "; the messages in flight are tried again separately");
	else
		end_child(p, "");

	for (relmq_delivery *d = TAILQ_FIRST(&protocol->calls->open), *next; d != NULL; d = next) {
		next = TAILQ_NEXT(d, call.link);
		if (d->call.with != protocol)
			continue;

		relmq__call_end how = n > 1 ? RELMQ__CALL_LOST : RELMQ__CALL_CRASHED;
		if (d->call.begun_at >= seen) {
			how = RELMQ__CALL_UNSENT;
		} else if (n == 1) {
			relmq_delivery_reason(d, "the handler %s", protocol->fault);
			relmq__delivery_answer(d, is_final ? RELMQ_REJECT : RELMQ_RETRY);
			how = is_final ? RELMQ__CALL_BAD_MESSAGE : how;
		}

		relmq__calls_end(protocol->calls, d, how);
	}

	protocol->open = 0;
}

/* One error can leave a program unable to do any message, as when its ORM has closed the session. Its failures would
 * park good messages, so it is stopped while it has no call. */
static void stop_if_only_retrying(program *p)
{
	char how[RELMQ__CHILD_END_SIZE];
	const relmq__protocol *protocol = &p->protocol;
	if (p->child.pid == 0 || protocol->retries < RESTART_RETRIES || protocol->open + protocol->abandoned > 0)
		return;

	/* A child that has done no message shows that the last restart did not help, as in an outage. */
	if (!protocol->has_done && relmq__now_ms() < p->next_restart_ms)
		return;

	LOG_INFO("handler", "queue %s: restarting pid %ld, which has answered \"retry\" %zu times without a \"done\"",
	    protocol->calls->queue->queue, (long) p->child.pid, protocol->retries);
	relmq__child_end(&p->child, STOP_MS, protocol->calls->tick, protocol->calls->arg, how);
	p->next_restart_ms = relmq__now_ms() + RESTART_PAUSE_MS;
}

/* --- calls ------------------------------------------------------------------------------------ */

/* Returns whether a child is ready, starting one if needed. No message is charged for what an idle child did. */
static bool ensure_child(const exec_worker *w, program *p)
{
	relmq__error err;
	stop_if_only_retrying(p);

	if (p->child.pid != 0) {
		if (p->protocol.open > 0)
			return true;
		if (relmq__protocol_is_quiet(&p->protocol))
			return true;
		end_child(p, ", between two messages");
		return false;
	}

	if (relmq__child_start(&p->child, w->command, &err) != RELMQ_OK) {
		relmq__calls_pause(w->calls, (int) err.native, "%s", err.text);
		return false;
	}

	relmq__protocol_open(&p->protocol, p->child.to, p->child.from);
	LOG_DEBUG("handler", "queue %s: started %s, pid %ld", w->calls->queue->queue, w->command->argv[0],
	    (long) p->child.pid);
	return true;
}

/* Of the programs that have room, the one with the fewest calls; or NULL. */
static program *idlest(exec_worker *w)
{
	program *best = NULL;
	for (program *p = w->programs; p < w->programs + w->calls->programs; p++)
		if (relmq__protocol_has_room(&p->protocol) && (best == NULL || p->protocol.open < best->protocol.open))
			best = p;
	return best;
}

static bool has_room(void *own)
{
	return idlest(own) != NULL;
}

static void begin(void *own, relmq_delivery *d)
{
	exec_worker *w = own;
	program *p = idlest(w);
	d->call.with = NULL;
	if (ensure_child(w, p))
		relmq__protocol_begin(&p->protocol, d);
	else
		relmq__calls_end(w->calls, d, RELMQ__CALL_UNSENT);
}

/* Without `concurrency` a message may wait its turn inside the child, so only the child's silence is timed. */
static void advance(void *own)
{
	exec_worker *w = own;
	for (program *p = w->programs; p < w->programs + w->calls->programs; p++) {
		if (p->protocol.open == 0)
			continue;
		if (!relmq__protocol_advance(&p->protocol))
			charge_failure(p);
	}

	if (w->calls->breaker->concurrency == 0)
		return;
	for (relmq_delivery *d; (d = relmq__calls_overdue(w->calls)) != NULL;)
		if (!relmq__protocol_abandon(d->call.with, d))
			charge_failure(d->call.with);
}

static int64_t watch(void *own, struct pollfd *fds, size_t *count)
{
	const exec_worker *w = own;
	int64_t wait_ms = INT64_MAX;
	for (const program *p = w->programs; p < w->programs + w->calls->programs; p++)
		if (p->protocol.open > 0)
			wait_ms = relmq__min(wait_ms, relmq__protocol_watch(&p->protocol, fds, count));
	return wait_ms;
}

/* --- the handler ------------------------------------------------------------------------------ */

static relmq_code attach(relmq__handler *h, relmq__calls *calls, void **own, relmq__error *err)
{
	exec_worker *w = calloc(1, sizeof(*w) + calls->programs * sizeof(w->programs[0]));
	if (w == NULL)
		return relmq__fail_nomem(err);

	w->command = &((const exec_handler *) h)->command;
	w->calls = calls;
	for (size_t i = 0; i < calls->programs; i++)
		relmq__protocol_init(&w->programs[i].protocol, calls);
	*own = w;
	return RELMQ_OK;
}

/* Closes the stdin of all children, and gives them time to finish. */
static void detach(void *own)
{
	char how[RELMQ__CHILD_END_SIZE];
	exec_worker *w = own;
	int64_t end_ms = relmq__now_ms() + STOP_MS;

	for (program *p = w->programs; p < w->programs + w->calls->programs; p++)
		if (p->child.pid != 0)
			relmq__child_close_input(&p->child);

	for (program *p = w->programs; p < w->programs + w->calls->programs; p++) {
		if (p->child.pid != 0) {
			relmq__child_end(&p->child, end_ms - relmq__now_ms(), NULL, NULL, how);
			LOG_DEBUG("handler", "%s %s", w->command->argv[0], how);
		}
		relmq__protocol_free(&p->protocol);
	}

	free(w);
}

static void close_exec(relmq__handler *h)
{
	exec_handler *e = (exec_handler *) h;
	relmq__child_command_free(&e->command);
	free(e);
}

static relmq_code open_exec(
    relmq__handler **out, const relmq__settings *s, const relmq__consumer_queue *q, relmq__error *err)
{
	static const relmq__external_ops ops = { .base = { .close = close_exec, .external = true },
		.attach = attach,
		.has_room = has_room,
		.begin = begin,
		.advance = advance,
		.watch = watch,
		.detach = detach };
	const relmq__handler_settings *h = &q->handler;
	(void) s;

	exec_handler *e = calloc(1, sizeof(*e));
	if (e == NULL)
		return relmq__fail_nomem(err);

	e->base.ops = &ops.base;
	relmq_code code = relmq__child_command_init(&e->command, h->command, h->command_count, h->directory, err);
	if (code == RELMQ_OK)
		*out = &e->base;
	else
		close_exec(&e->base);
	return code;
}

const relmq__handler_factory relmq__exec_factory = { .open = open_exec };
