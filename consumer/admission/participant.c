/* consumer/admission/participant.c - reads what the inbox knows of a batch's undos and their commands, decides in
 * memory, and commits the claims and the answers of the undos that need no handler. */
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/admission/admission.h"
#include "consumer/delivery/saga_answer.h"
#include "consumer/inbox/preempt.h"
#include "db/literal.h"
#include "records/homes/vhost.h"
#include "records/saga/saga.h"
#include "spans/context.h"

enum {
	HELD_MS = 30000,           /* how long a held command is reported: a busy worker looks at it again late */
	RECHECK_MS = 500,          /* between two checks of the lease that an undo waits for */
	MARGIN_PARTS = 10,         /* a message counts as old a tenth of inbox_retention early, ... */
	MARGIN_MAX_MS = 3'600'000, /* ... but at most an hour early */
	TRIES = 3                  /* to read and claim, while other sessions change the rows */
};

typedef enum decision {
	RUN,          /* the handler gets the message */
	WAIT,         /* a handler is running the command, or a copy of the undo */
	HOLD,         /* the answer would go to another virtual host than the coordinator's */
	FINISH,       /* the undo is done without its handler */
	ANSWER_AGAIN, /* the undo was done before */
	REFUSE,
	BEHIND /* an earlier message of the key waits or is refused */
} decision;

typedef struct candidate {
	relmq_delivery *d;
	relmq__preemption own, command; /* the ids of the undo and its command; without key.consumer, not read */
	decision decision;
} candidate;

typedef struct admission {
	const relmq__participant *participant;
	relmq__db *db;
	relmq__buf *sql;
	int64_t horizon_us;                    /* the inbox may have purged the id of a message written before then */
	const relmq__consumer_queue *commands; /* the queue that `undoes` names, or NULL */
	candidate *all;
	size_t count;
	relmq__preemption **ids;
	size_t id_count;
	relmq_delivery **answered;
} admission;

static decision refuse(relmq_delivery *d, const char *why)
{
	relmq_delivery_reason(d, "%s", why);
	return REFUSE;
}

static bool says(const relmq_delivery *d, const char *header)
{
	const char *value = relmq_delivery_header(d, header);
	return value != NULL && strcmp(value, "true") == 0;
}

/* --- age ---------------------------------------------------------------------------------- */

/* Sets horizon_us: the start of inbox_retention plus a margin, which allows for a coordinator whose clock is ahead, and
 * for the time between this check and the claim. */
static relmq_code find_horizon(admission *a, relmq__error *err)
{
	int64_t retention_ms = a->participant->settings->inbox_retention_ms;
	int64_t ahead_us = a->participant->clock_ahead_us, now_us = relmq__now_us() + ahead_us;
	relmq_code code = RELMQ_OK;
	if (retention_ms == 0)
		return RELMQ_OK;

	if (ahead_us == 0) /* the first worker has not read the database's clock yet */
		code = relmq__db_number(a->db, 0, &now_us, err, "SELECT UNIX_TIMESTAMP() * 1000000");

	a->horizon_us = now_us - 1000 * (retention_ms - relmq__min(retention_ms / MARGIN_PARTS, MARGIN_MAX_MS));
	return code;
}

/* Whether the inbox may have purged the id of a message written at the time in `header`, or else at d's own
 * creation. */
static bool may_be_purged(const admission *a, const relmq_delivery *d, const char *header)
{
	const char *text = relmq_delivery_header(d, header);
	int64_t written_us =
	    text != NULL ? strtoll(text, NULL, 10) : relmq__msg_header_int(d->msg, "x-relmq-created-us", 0);
	return written_us > 0 && written_us < a->horizon_us;
}

/* --- undos -------------------------------------------------------------------------------- */

/* The queue that `undoes` names, or NULL. */
static const relmq__consumer_queue *queue_of_commands(const admission *a)
{
	const relmq__consumer_settings *s = a->participant->settings;
	for (size_t i = 0; i < s->queue_count; i++)
		if (strcmp(s->queues[i].queue, a->participant->queue->settings->undoes) == 0)
			return &s->queues[i];
	return NULL;
}

/* Lists the ids to read: the undo's own, and its command's if that went to the queue that `undoes` names. In another
 * queue's inbox, a command that was done would look as if it never came. */
static void list_ids(admission *a, candidate *c)
{
	const char *sent_to = relmq_delivery_header(c->d, RELMQ__SAGA_H_COMMAND_QUEUE);
	c->own.key = relmq__inbox_key_of(c->d);
	a->ids[a->id_count++] = &c->own;

	if (c->d->saga.role != RELMQ__ROLE_STEP_UNDO || a->commands == NULL)
		return;
	if (sent_to != NULL && strcmp(sent_to, a->commands->queue) != 0)
		return;

	c->command.key.consumer = a->commands->name[0] != '\0' ? a->commands->name : a->commands->queue;
	c->command.key.id = (amqp_bytes_t){ c->own.key.id.len - strlen("/undo"), c->own.key.id.bytes };
	c->command.has_effect = says(c->d, RELMQ__SAGA_H_DONE);
	a->ids[a->id_count++] = &c->command;
}

/* A C handler's steps (relmq/step.h) stay committed when its command fails. Sets `has_effect` of such commands, and
 * *found if it has changed one. A command that is DONE costs no query. */
static relmq_code look_for_steps(admission *a, bool *found, relmq__error *err)
{
	int kind = a->commands != NULL ? a->commands->handler.kind : RELMQ__HANDLER_SQL;
	if (kind != RELMQ__HANDLER_PLUGIN && kind != RELMQ__HANDLER_EMBEDDED)
		return RELMQ_OK;

	for (candidate *c = a->all; c < a->all + a->count; c++) {
		relmq__preemption *command = &c->command;
		if (command->key.consumer == NULL || command->found == RELMQ__ID_DONE || command->has_effect)
			continue;

		relmq__buf_reset(a->sql);
		relmq__sql_addf(a->sql,
		    "SELECT 1 FROM message_step WHERE consumer = %s:bytes AND entity = ", command->key.consumer);
		relmq__sql_bytes(a->sql, command->key.id.bytes, command->key.id.len);

		int64_t rows = 0;
		relmq_code code = relmq__db_number(a->db, 0, &rows, err, "%s LIMIT 1", relmq__buf_text(a->sql));
		if (code != RELMQ_OK)
			return code;

		command->has_effect = rows > 0;
		*found = *found || rows > 0;
	}
	return RELMQ_OK;
}

/* Call with the commands' ids claimed. A command's transaction may have committed a step and rolled back while the
 * claim waited for it. That is a conflict, after which the admission decides again. */
static relmq_code check_no_new_steps(admission *a, relmq__error *err)
{
	bool found = false;
	relmq_code code = look_for_steps(a, &found, err);
	if (code != RELMQ_OK || !found)
		return code;

	a->db->class = RELMQ__DB_RETRY_TX;
	return relmq__fail(err, RELMQ_EDB, RELMQ_F_RETRY, "a command has committed a step while its undo was admitted");
}

/* Decides on an undo by what the inbox knows of its command. `so_far` is RUN or FINISH, by the undo's own row. */
static decision decide_by_command(const admission *a, const candidate *c, decision so_far)
{
	if (c->command.key.consumer == NULL) {
		const char *sent_to = relmq_delivery_header(c->d, RELMQ__SAGA_H_COMMAND_QUEUE);
		relmq_delivery_reason(c->d, "the message undoes a step of a saga: set `undoes` of this queue to %s",
		    sent_to != NULL ? sent_to : "the queue of the step's command");
		return REFUSE;
	}

	if (c->command.found == RELMQ__ID_LEASED)
		return WAIT;
	if (so_far != RUN || c->command.found == RELMQ__ID_DONE || c->command.has_effect)
		return so_far;

	if (c->command.has_token && !relmq__handler_kind_is_external(a->commands->handler.kind))
		return refuse(c->d,
		    "the command's handler has ended its transaction and failed, so it may or may not have had an effect:"
		    " run relmq saga skip, then undo any effect by hand");
	if (c->command.found == RELMQ__ID_UNKNOWN && may_be_purged(a, c->d, RELMQ__SAGA_H_COMMAND_US))
		return refuse(c->d,
		    "the command is too old for inbox_retention, and may or may not have been done:"
		    " run relmq saga skip, then undo any effect by hand");

	/* Only an external handler can have left an effect that the database does not show. */
	return relmq__handler_kind_is_external(a->commands->handler.kind) ? RUN : FINISH;
}

/* Only an undo that is DONE already is answered again. If a copy finishes after this check, that copy sends the
 * answer. */
static decision decide_undo(const admission *a, const candidate *c)
{
	decision result = says(c->d, RELMQ__SAGA_H_SKIP) ? FINISH : RUN;
	if (c->own.found == RELMQ__ID_DONE || c->own.found == RELMQ__ID_PREEMPTED)
		return ANSWER_AGAIN;

	if (result == RUN && c->own.found == RELMQ__ID_UNKNOWN && may_be_purged(a, c->d, RELMQ__SAGA_H_UNDO_US))
		return refuse(c->d,
		    "the undo is too old for inbox_retention, and may or may not have been done:"
		    " run relmq saga skip, then undo any effect by hand");

	if (c->d->saga.role == RELMQ__ROLE_STEP_UNDO)
		result = decide_by_command(a, c, result);
	return result == FINISH && c->own.found == RELMQ__ID_LEASED ? WAIT : result;
}

/* --- the batch ---------------------------------------------------------------------------- */

/* The coordinator of a message from before the outbox's move is taken to have moved too, so that the old queue can be
 * emptied. */
static bool can_answer(const relmq__work_queue *q, const relmq_delivery *d)
{
	return !atomic_load(&q->agreed.cannot_answer) ||
	    relmq__msg_header_int(d->msg, "x-relmq-created-us", INT64_MAX) < atomic_load(&q->agreed.outbox_left_us);
}

static decision decide(const admission *a, const candidate *c)
{
	if (c->d->saga.role != RELMQ__ROLE_NONE && !can_answer(a->participant->queue, c->d))
		return HOLD;

	if (c->own.key.consumer != NULL)
		return decide_undo(a, c);
	if (c->d->saga.role == RELMQ__ROLE_COMMAND && may_be_purged(a, c->d, RELMQ__SAGA_H_COMMAND_US))
		return refuse(
		    c->d, "the command is too old for inbox_retention, and may have been done or undone before");
	return RUN;
}

static bool holds_back(const candidate *c)
{
	return c->decision == WAIT || c->decision == HOLD || c->decision == REFUSE;
}

/* Decides on each delivery, and lists in `answered` the undos that are answered without a handler. Returns their
 * number. */
static size_t decide_all(admission *a)
{
	size_t answered = 0;
	for (candidate *c = a->all; c < a->all + a->count; c++)
		c->decision = RUN;

	for (candidate *c = a->all; c < a->all + a->count; c++) {
		if (c->decision != BEHIND)
			c->decision = decide(a, c);
		for (candidate *later = c + 1; holds_back(c) && later < a->all + a->count; later++)
			if (later->d->key.order == c->d->key.order)
				later->decision = BEHIND;

		c->own.wanted = c->decision == FINISH;
		c->command.wanted = c->decision == FINISH || c->decision == RUN;
		if (c->decision == FINISH || c->decision == ANSWER_AGAIN)
			a->answered[answered++] = c->d;
	}

	return answered;
}

/* Commits the claims and answers, if there are any. Usually an undo's command is DONE, and nothing is written. */
static relmq_code commit(admission *a, size_t answered, relmq__error *err)
{
	relmq__multi_query multi = { 0 };
	bool writes = answered > 0;
	for (size_t i = 0; i < a->id_count; i++)
		writes = writes || relmq__preempt_claims(a->ids[i]);

	if (!writes)
		return RELMQ_OK;

	relmq_code code = relmq__db_begin(a->db, err);
	if (code == RELMQ_OK)
		code = relmq__preempt_write(a->db, a->sql, a->ids, a->id_count, err);
	if (code == RELMQ_OK)
		code = check_no_new_steps(a, err);
	if (code == RELMQ_OK) {
		RELMQ_FAIL_POINT("participant.claiming");
		relmq__participant_add_answers(&multi, a->sql, a->answered, answered);
		relmq__multi_query_commit(&multi);
		code = relmq__multi_query_run(a->db, &multi, err);
	}

	relmq__multi_query_free(&multi);
	return code == RELMQ_OK ? code : relmq__db_give_up(a->db, code);
}

static relmq_code decide_and_commit(admission *a, relmq__error *err)
{
	unsigned tries = 0;
	relmq_code code;

	do {
		bool has_steps = false;
		code = a->id_count > 0 ? relmq__preempt_read(a->db, a->sql, a->ids, a->id_count, err) : RELMQ_OK;
		if (code == RELMQ_OK)
			code = look_for_steps(a, &has_steps, err);
		if (code == RELMQ_OK)
			code = commit(a, decide_all(a), err);
	} while (relmq__db_again(a->db, code, &tries, TRIES) && !relmq__db_met_lock(err));

	if (code == RELMQ_OK && a->id_count > 0)
		RELMQ_FAIL_POINT("participant.claimed");
	return code;
}

static void wait_for_lease(relmq_delivery *d)
{
	if (relmq__delivery_first_wait(d, RELMQ__WAIT_FOR_LEASE))
		LOG_ABOUT(d->msg, d->queue,
		    LOG_INFO("worker", "queue %s: undo %s waits until the running handler of its step has ended",
		        d->queue, relmq_delivery_id(d)));
	d->not_before_ms = relmq__now_ms() + relmq__jitter_ms(RECHECK_MS);
}

/* The message stays unacknowledged, so a consumer that can answer gets it when this one stops. */
static void hold(relmq__work_queue *q, relmq_delivery *d)
{
	atomic_store(&q->holds_commands_until_ms, relmq__now_ms() + HELD_MS);
	if (relmq__delivery_first_wait(d, RELMQ__WAIT_FOR_OUTBOX))
		LOG_WARN("worker",
		    "queue %s: %s is not run, because the outbox would send its answer to another"
		    " virtual host: " RELMQ__VHOST_REMEDY,
		    d->queue, relmq_delivery_id(d));
	d->not_before_ms = relmq__now_ms() + relmq__jitter_ms(RECHECK_MS);
}

/* Acts on each decision. Returns the number of deliveries that stay in `ds`, to go to the handler. */
static size_t carry_out(const admission *a, relmq_delivery **ds, bool *finished)
{
	size_t admitted = 0;

	for (const candidate *c = a->all; c < a->all + a->count; c++) {
		if (c->decision == RUN)
			ds[admitted++] = c->d;
		else if (c->decision == WAIT)
			wait_for_lease(c->d);
		else if (c->decision == HOLD)
			hold(a->participant->queue, c->d);
		else if (c->decision == REFUSE)
			relmq__delivery_move(c->d, RELMQ__DELIVERY_REJECT);
		else if (c->decision == FINISH)
			relmq__delivery_move(c->d, RELMQ__DELIVERY_COMMITTED);
		else if (c->decision == ANSWER_AGAIN)
			relmq__delivery_move(c->d, RELMQ__DELIVERY_DUPLICATE);

		*finished = *finished || relmq__state_is_final(c->d->state);
	}
	return admitted;
}

static relmq_code admit(admission *a, relmq_delivery **ds, size_t *n, bool *finished, relmq__error *err)
{
	for (size_t i = 0; i < a->count; i++) {
		a->all[i].d = ds[i];
		if (ds[i]->saga.role != RELMQ__ROLE_NONE && ds[i]->saga.role != RELMQ__ROLE_COMMAND)
			list_ids(a, &a->all[i]);
	}

	relmq_code code = find_horizon(a, err);
	if (code == RELMQ_OK)
		code = decide_and_commit(a, err);
	if (code == RELMQ_OK)
		*n = carry_out(a, ds, finished);
	return code;
}

relmq_code relmq__participant_admit(const relmq__participant *p, relmq__db *db, relmq__buf *sql, relmq_delivery **ds,
    size_t *n, bool *finished, relmq__error *err)
{
	size_t ordinary = 0;
	*finished = false;
	while (ordinary < *n && ds[ordinary]->saga.role == RELMQ__ROLE_NONE)
		ordinary++;
	if (ordinary == *n)
		return RELMQ_OK;

	admission a = { .participant = p, .db = db, .sql = sql, .count = *n };
	a.commands = queue_of_commands(&a);
	a.all = calloc(*n, sizeof(*a.all));
	a.ids = calloc(2 * *n, sizeof(relmq__preemption *));
	a.answered = calloc(*n, sizeof(relmq_delivery *));
	bool has_memory = a.all != NULL && a.ids != NULL && a.answered != NULL;

	relmq_code code = has_memory ? admit(&a, ds, n, finished, err) : relmq__fail_nomem(err);

	free(a.answered);
	free(a.ids);
	free(a.all);
	return code;
}
