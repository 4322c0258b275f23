/* consumer/handlers/saga/operate.c - locks a saga, applies the order and commits; decides whether a skip must be
 * confirmed. */
#include "consumer/handlers/saga/operate.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "consumer/handlers/saga/parts.h"
#include "consumer/inbox/preempt.h"
#include "db/list.h"
#include "outbox/edit.h"
#include "records/queues/queue_row.h"

/* The awaited step's command and undos that are still in the outbox. */
typedef struct unsent {
	relmq__buf rows; /* the ids of these outbox rows, as a SQL list */
	bool command_refused;
	size_t undos_refused;
} unsent;

/* --- a skip without the participant ------------------------------------------------------- */

/* The ids of the awaited undo and of its command. The saga's own undo has no command, and an id of a command's form. */
typedef struct step_ids {
	char command[RELMQ_ID_SIZE], undo[RELMQ_ID_SIZE + sizeof("/undo")];
} step_ids;

static step_ids awaited_ids(const relmq__saga *s)
{
	step_ids ids;
	(void) snprintf(ids.command, sizeof(ids.command), "%s/%s/%s", s->id, s->name, relmq__saga_awaited(s));
	(void) snprintf(ids.undo, sizeof(ids.undo), "%s%s", ids.command, s->at >= 0 ? "/undo" : "");
	return ids;
}

/* Finds the awaited step's unsent rows. A row counts as refused when any row of its destination is, because the relay
 * soon pauses such a destination and then tries no further row. */
static relmq_code find_unsent(relmq__db *db, const relmq__saga *s, unsent *out, relmq__error *err)
{
	const step_ids ids = awaited_ids(s);
	MYSQL_RES *res = NULL;

	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT o.id, EXISTS (SELECT 1 FROM message_outbox f WHERE f.status IN (%d, %d) AND f.exchange = o.exchange"
	    " AND f.routing_key = o.routing_key), o.msg_id FROM message_outbox o WHERE o.status <> %d"
	    " AND o.msg_id IN (%s:bytes, %s:bytes)",
	    RELMQ__FAILED, RELMQ__ABANDONED, RELMQ__SENT, ids.command, ids.undo);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		bool refused = row[1][0] == '1', is_undo = strcmp(row[2], ids.undo) == 0;
		relmq__list_number(&out->rows, strtoull(row[0], NULL, 10));
		out->command_refused |= refused && !is_undo;
		out->undos_refused += refused && is_undo;
	}

	mysql_free_result(res);
	return code == RELMQ_OK && out->rows.failed ? relmq__fail_nomem(err) : code;
}

static size_t undos_written(const relmq__saga *s)
{
	size_t count = 0;
	for (size_t i = 0; i < json_array_size(s->history); i++) {
		const json_t *entry = json_array_get(s->history, i);
		const char *sent = relmq__saga_text(entry, "sent");
		count += (strcmp(sent, "undo") == 0 || strcmp(sent, "skip") == 0) &&
		    strcmp(relmq__saga_text(entry, "sent_step"), relmq__saga_awaited(s)) == 0;
	}
	return count;
}

/* Why a skip needs no confirmation; NULL: the participant must be asked. Its confirmation keeps an earlier undo from
 * running after the operator's. None is needed if no undo has left the outbox, or if there is nothing to undo. */
static const char *why_unconfirmed(const relmq__saga *s, const unsent *u, bool forced)
{
	if (forced)
		return "forced, without the participant's confirmation";
	if (s->state != RELMQ__SAGA_STUCK)
		return NULL;
	if (u->command_refused && !relmq__saga_flag(relmq__saga_step_in(s->progress, s->at), "done"))
		return "the broker has refused the step's command";
	return u->undos_refused > 0 && u->undos_refused >= undos_written(s) ? "the broker has refused the undo" : NULL;
}

/* Deletes the unsent rows: a refused command would hold its business key, and run without an undo once its queue
 * exists. */
static relmq_code withdraw(relmq__db *db, const unsent *u, relmq__error *err)
{
	relmq__outbox_edit edit = { .kind = RELMQ__EDIT_WITHDRAW };
	return u->rows.len > 0 ? relmq__outbox_edit_rows(db, edit, &u->rows, NULL, err) : RELMQ_OK;
}

/* Claims the id in the queue's inbox, if a consumer of the queue has used this database. */
static relmq_code claim_id(
    relmq__db *db, const relmq__queue_rows *rows, const char *queue, const char *id, relmq__error *err)
{
	const relmq__queue_row *row = relmq__queue_rows_find(rows, queue);
	if (row == NULL || row->inbox[0] == '\0')
		return RELMQ_OK;

	relmq__buf sql = { 0 };
	relmq__preemption claim = { .key = { .consumer = row->inbox, .id = amqp_cstring_bytes(id) }, .wanted = true };
	relmq__preemption *claims[] = { &claim };

	relmq_code code = relmq__preempt_read(db, &sql, claims, 1, err);
	if (code == RELMQ_OK)
		code = relmq__preempt_write(db, &sql, claims, 1, err);

	relmq__buf_free(&sql);
	return code;
}

/* Claims the step's ids as the participant would when it confirms a skip. Otherwise a queued or replayed undo would
 * repeat what the operator undoes by hand. A claimed undo no longer stops its command, so that is claimed too. */
static relmq_code claim_step(relmq__db *db, const relmq__saga *s, relmq__error *err)
{
	const json_t *plan = s->at >= 0 ? relmq__saga_step_in(s->plan, s->at) : s->plan;
	const step_ids ids = awaited_ids(s);
	relmq__queue_rows rows = { 0 };

	relmq_code code = relmq__queue_rows_read(db, &rows, err);
	if (code == RELMQ_OK)
		code = claim_id(db, &rows, relmq__saga_text(plan, "command"), ids.command, err);
	if (code == RELMQ_OK)
		code = claim_id(db, &rows, relmq__saga_text(plan, "undo"), ids.undo, err);

	relmq__queue_rows_free(&rows);
	return code;
}

static bool awaits_undo(relmq__saga_state state)
{
	return state == RELMQ__SAGA_UNDOING || state == RELMQ__SAGA_STUCK;
}

static relmq_code prepare_skip(relmq__db *db, relmq__saga *s, bool forced, relmq__saga_change *out, relmq__error *err)
{
	unsent u = { 0 };
	if (!awaits_undo(s->state))
		return RELMQ_OK;

	relmq_code code = find_unsent(db, s, &u, err);
	out->why_passed = code == RELMQ_OK ? why_unconfirmed(s, &u, forced) : NULL;

	if (out->why_passed != NULL) {
		s->input.unconfirmed = true;
		(void) snprintf(s->input.reason, sizeof(s->input.reason), "%s", out->why_passed);
		(void) snprintf(out->passed, sizeof(out->passed), "%s", relmq__saga_awaited(s));
		code = withdraw(db, &u, err);
	}

	relmq__buf_free(&u.rows);
	return code;
}

/* --- any order ---------------------------------------------------------------------------- */

/* A forced skip counts as the participant's answer `undone`. */
bool relmq__saga_order_applies(const relmq__saga_order *order, relmq__saga_state state)
{
	if (order->event == RELMQ__SAGA_ON_SKIP && order->forced)
		return awaits_undo(state);
	return relmq__saga_transition(state, order->event, RELMQ__SAGA_REQUIRED) != RELMQ__SAGA_IGNORE;
}

relmq_code relmq__saga_operate(
    relmq__db *db, const relmq__saga_order *order, relmq__saga_change *out, relmq__error *err)
{
	relmq__saga saga = { .id = order->id, .name = order->name, .input = { .event = order->event } };
	relmq__saga_store store = { .db = db, .sagas = &saga, .count = 1 };

	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = relmq__saga_store_lock(&store, err);
	*out = (relmq__saga_change){ .found = saga.state != RELMQ__SAGA_NEW, .before = saga.state };

	bool meant = code == RELMQ_OK && out->found &&
	    (order->step == NULL || strcmp(order->step, relmq__saga_awaited(&saga)) == 0);
	if (meant && order->event == RELMQ__SAGA_ON_SKIP)
		code = prepare_skip(db, &saga, order->forced, out, err);
	if (code == RELMQ_OK && saga.input.unconfirmed)
		code = claim_step(db, &saga, err);

	if (meant && code == RELMQ_OK) {
		saga.input.step = relmq__saga_awaited(&saga);
		out->changed = relmq__saga_apply(&saga);
		out->after = saga.state;
		(void) snprintf(out->step, sizeof(out->step), "%s", relmq__saga_awaited(&saga));
		relmq__saga_store_take(&store, &saga);
		code = relmq__saga_store_write(&store, err);
	}

	relmq__saga_store_free(&store);
	RELMQ_FAIL_POINT("saga.operated");
	return relmq__db_finish(db, code, err);
}
