/* consumer/saga/admit.c - checks a message's age, claims an undo's command, and finishes an undo without a handler. */
#include "consumer/saga/admit.h"

#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/saga/answer.h"
#include "consumer/transaction/preempt.h"
#include "records/saga.h"

enum {
	RECHECK_MS = 500,        /* between two looks at a lease */
	MARGIN_PARTS = 10,       /* the margin is this part of inbox_retention, */
	MARGIN_MAX_MS = 3600000, /* and an hour at most */
};

typedef enum decision {
	RUN,          /* the handler gets the message */
	WAIT,         /* another handler has the command, or a copy of the undo */
	FINISH,       /* the undo is done without its handler */
	ANSWER_AGAIN, /* the undo was done before */
	REFUSE
} decision;

typedef struct admission {
	const relmq__engine *engine;
	const relmq__engine_queue *queue;
	relmq__db *db;
	relmq__buf *sql;
	relmq_delivery *d;
	int64_t horizon_us; /* the inbox may have forgotten a message that was written before then */
	decision decision;
} admission;

static void refuse(admission *a, const char *why)
{
	relmq_delivery_reason(a->d, "%s", why);
	a->decision = REFUSE;
}

static bool says(const admission *a, const char *header)
{
	const char *value = relmq_delivery_header(a->d, header);
	return value != NULL && strcmp(value, "true") == 0;
}

/* --- age ---------------------------------------------------------------------------------- */

/* The margin allows for a coordinator whose clock is ahead, and for the time between this check and the claim. */
static relmq_code find_horizon(admission *a, relmq_error *err)
{
	int64_t retention_ms = a->engine->settings->consumer.inbox_retention_ms;
	int64_t ahead_us = atomic_load(&a->engine->stats.clock_ahead_us), now_us = relmq__now_us() + ahead_us;
	relmq_code code = RELMQ_OK;
	if (retention_ms == 0)
		return RELMQ_OK;
	if (ahead_us == 0) /* the first worker has not read the database's clock yet */
		code = relmq__db_number(a->db, "SELECT UNIX_TIMESTAMP() * 1000000", 0, &now_us, err);
	a->horizon_us = now_us - 1000 * (retention_ms - relmq__earlier(retention_ms / MARGIN_PARTS, MARGIN_MAX_MS));
	return code;
}

/* Without the header, the time of the message's outbox row counts. */
static bool may_be_forgotten(const admission *a, const char *header)
{
	const char *text = relmq_delivery_header(a->d, header);
	int64_t written_us =
	    text != NULL ? strtoll(text, NULL, 10) : relmq__msg_header_int(a->d->msg, "x-relmq-created-us", 0);
	return written_us > 0 && written_us < a->horizon_us;
}

/* --- undos -------------------------------------------------------------------------------- */

/* The name in message_inbox of the queue that `undoes` names, or NULL. */
static const char *consumer_of_commands(const admission *a)
{
	const relmq__consumer_settings *s = &a->engine->settings->consumer;
	for (size_t i = 0; i < s->queue_count; i++)
		if (strcmp(s->queues[i].queue, a->queue->settings->undoes) == 0)
			return s->queues[i].name[0] != '\0' ? s->queues[i].name : s->queues[i].queue;
	return NULL;
}

/* Can a command that never became DONE have left an effect? The handlers of a command and its undo are alike here. */
static bool may_leave_effects(const relmq__handler *h)
{
	return relmq__handler_is_external(h) || h->ops->runs_user_code;
}

static relmq_code claim_command(admission *a, relmq_error *err)
{
	relmq__inbox_key command = { .consumer = consumer_of_commands(a), .id = relmq__delivery_id_bytes(a->d) };
	relmq__id_history found = RELMQ__ID_UNKNOWN;
	bool answered_done = says(a, RELMQ__SAGA_H_DONE);
	const char *sent_to = relmq_delivery_header(a->d, RELMQ__SAGA_H_COMMAND_QUEUE);
	/* Among the ids of another queue, a command that was done would look as if it never came. */
	if (command.consumer == NULL || (sent_to != NULL && strcmp(sent_to, a->queue->settings->undoes) != 0)) {
		relmq_delivery_reason(a->d, "the message undoes a step of a saga: set `undoes` of this queue to %s",
		    sent_to != NULL ? sent_to : "the queue of the step's command");
		a->decision = REFUSE;
		return RELMQ_OK;
	}
	command.id.len -= strlen("/undo");
	relmq_code code = relmq__inbox_preempt(a->db, a->sql, command, answered_done, &found, err);
	if (found == RELMQ__ID_LEASED)
		a->decision = WAIT;
	if (code != RELMQ_OK || a->decision != RUN || found == RELMQ__ID_DONE || answered_done)
		return code;
	if (found == RELMQ__ID_UNKNOWN && may_be_forgotten(a, RELMQ__SAGA_H_COMMAND_US))
		refuse(a,
		    "the command is too old for inbox_retention, and may or may not have been done:"
		    " run relmq saga skip, then undo any effect by hand");
	else if (!may_leave_effects(a->queue->handler))
		a->decision = FINISH;
	return RELMQ_OK;
}

static relmq_code finish_without_handler(admission *a, relmq_error *err)
{
	relmq__id_history found = RELMQ__ID_UNKNOWN;
	relmq_code code = relmq__inbox_preempt(a->db, a->sql, relmq__inbox_key_of(a->d), false, &found, err);
	if (code != RELMQ_OK || found == RELMQ__ID_LEASED) {
		a->decision = WAIT;
		return code;
	}
	if (found == RELMQ__ID_DONE || found == RELMQ__ID_PREEMPTED)
		a->decision = ANSWER_AGAIN;
	return relmq__participant_succeeded(a->db, a->sql, &a->d, 1, err);
}

static relmq_code claim(admission *a, relmq_error *err)
{
	relmq_code code = relmq__db_begin(a->db, err);
	if (code == RELMQ_OK && a->d->saga.role == RELMQ__ROLE_STEP_UNDO)
		code = claim_command(a, err);
	if (code == RELMQ_OK && a->decision == FINISH)
		code = finish_without_handler(a, err);
	if (code != RELMQ_OK || a->decision == WAIT || a->decision == REFUSE)
		return relmq__db_give_up(a->db, code);
	RELMQ_FAIL_POINT("participant.claiming");
	code = relmq__db_finish(a->db, RELMQ_OK, err);
	if (code == RELMQ_OK)
		RELMQ_FAIL_POINT("participant.claimed");
	return code;
}

/* An undo that turns out to be a duplicate later than here needs no answer: its copy has answered since it came. */
static relmq_code decide_undo(admission *a, relmq_error *err)
{
	relmq__inbox_state own = RELMQ__INBOX_NONE;
	relmq_code code = relmq__inbox_known(a->db, a->sql, &a->d, 1, &own, err);
	if (code != RELMQ_OK)
		return code;
	if (own == RELMQ__INBOX_DONE) {
		a->decision = ANSWER_AGAIN;
		return relmq__participant_succeeded(a->db, a->sql, &a->d, 1, err);
	}
	if (says(a, RELMQ__SAGA_H_SKIP)) {
		a->decision = FINISH;
	} else if (own == RELMQ__INBOX_NONE && may_be_forgotten(a, RELMQ__SAGA_H_UNDO_US)) {
		refuse(a,
		    "the undo is too old for inbox_retention, and may or may not have been done:"
		    " run relmq saga skip, then undo any effect by hand");
		return RELMQ_OK;
	}
	return claim(a, err);
}

/* --- the decision ------------------------------------------------------------------------- */

static void wait_for_lease(relmq_delivery *d)
{
	if (!d->saga.told_wait)
		LOG_INFO("worker", "queue %s: undo %s waits until the running handler of its step has ended", d->queue,
		    relmq_delivery_id(d));
	d->saga.told_wait = true;
	d->not_before_ms = relmq__now_ms() + relmq__jitter_ms(RECHECK_MS);
}

relmq_code relmq__participant_admit(
    const relmq__engine *e, relmq__db *db, relmq__buf *sql, relmq_delivery *d, bool *admitted, relmq_error *err)
{
	admission a = {
		.engine = e, .queue = &e->queues[d->queue_index], .db = db, .sql = sql, .d = d, .decision = RUN
	};
	relmq_code code = find_horizon(&a, err);
	if (code == RELMQ_OK && d->saga.role != RELMQ__ROLE_COMMAND)
		code = decide_undo(&a, err);
	else if (code == RELMQ_OK && may_be_forgotten(&a, RELMQ__SAGA_H_COMMAND_US))
		refuse(&a, "the command is too old for inbox_retention, and may have been done or undone before");
	*admitted = code == RELMQ_OK && a.decision == RUN;
	if (code != RELMQ_OK || *admitted)
		return code;
	if (a.decision == WAIT)
		wait_for_lease(d);
	else if (a.decision == REFUSE)
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	else
		relmq__delivery_move(d, a.decision == FINISH ? RELMQ__DELIVERY_COMMITTED : RELMQ__DELIVERY_DUPLICATE);
	return RELMQ_OK;
}
