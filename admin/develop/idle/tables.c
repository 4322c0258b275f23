/* admin/develop/idle/tables.c - finds what is left in the tables. Each query gives a row for each thing: its state, its
 * id, its queue or table, a reason or NULL, and the seconds until it is due or NULL. */
#include <stdio.h>
#include <string.h>

#include "admin/develop/idle/parts.h"
#include "admin/lookup/state.h"
#include "base/cell.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "db/times.h"
#include "outbox/status.h"
#include "records/reports/adoption.h"
#include "records/saga/saga.h"
#include "records/saga/transitions.h"
#include "records/waiting/deferred_state.h"
#include "records/waiting/failure_table.h"

enum { STATE, ID, QUEUE, REASON, DUE_S };

/* What it means for the run that a thing is left in some state. */
typedef struct verdict {
	relmq__left_kind kind;
	const char *words;
	bool has_time;              /* the words go on with the time until the thing is due */
	const char *without_reason; /* other words for a row that has no reason; or NULL */
	const char *reason;         /* in place of the row's own; or NULL */
} verdict;

typedef struct things {
	const char *name, *preposition;
	const verdict *verdicts; /* by the column STATE */
	size_t count;
} things;

static const verdict of_messages[RELMQ__MESSAGE_STATES] = {
	[RELMQ__IS_UNSENT] = { RELMQ__LEFT_DUE, .words = "is not sent yet" },
	[RELMQ__IS_SCHEDULED] = { RELMQ__LEFT_WAITS, "is scheduled, and due", .has_time = true },
	[RELMQ__IS_BEHIND] = { RELMQ__LEFT_WAITS, .words = "is behind a refused message" },
	[RELMQ__IS_REFUSED] = { RELMQ__LEFT_FAILED, "was refused, and is sent again", .has_time = true },
	[RELMQ__IS_ABANDONED] = { RELMQ__LEFT_PARKED, .words = "is abandoned in the outbox" },
	[RELMQ__IS_PARKED] = { RELMQ__LEFT_PARKED, .words = "has failed for good" },
	[RELMQ__IS_PARKED_IN_TABLE] = { RELMQ__LEFT_PARKED, .words = "has failed for good" },
	[RELMQ__IS_WAITING] = { RELMQ__LEFT_DUE, .words = "is not handled yet" },
	[RELMQ__IS_RETRYING] = { RELMQ__LEFT_FAILED, "is retried", .has_time = true },
	[RELMQ__IS_AWAITING_SERVICE] = { RELMQ__LEFT_FAILED, "is retried as in an outage",
	    .without_reason = "waits for the end of an outage" },
	[RELMQ__IS_HELD] = { RELMQ__LEFT_WAITS, .words = "is behind an earlier message of its key" },
	[RELMQ__IS_DELAYED] = { RELMQ__LEFT_WAITS, "is delayed, and due", .has_time = true },
};
static const verdict of_sagas[] = {
	[false] = { RELMQ__LEFT_WAITS, .words = "awaits an answer" },
	[true] = { RELMQ__LEFT_PARKED, .words = "is stuck" },
};
static const verdict of_adopted_rows[] = {
	[false] = { RELMQ__LEFT_DUE, .words = "is not sent yet" },
	[true] = { RELMQ__LEFT_FAILED, .words = "cannot be sent" },
};

static const things unsent_messages = { "message", "for", of_messages, RELMQ__MESSAGE_STATES };
static const things sent_messages = { "message", "in", of_messages, RELMQ__MESSAGE_STATES };
static const things sagas = { "saga", "at", of_sagas, 2 };
static const things adopted_rows = { "row", "of", of_adopted_rows, 2 };

#define AS_STATE        " AS relmq_state" /* no adopted table has a column of this name */
#define SECONDS_TO(due) "CEIL(" RELMQ__UNTIL_US(due) " / 1000000)"

static long long horizon_us(const relmq__idle *idle)
{
	return idle->now_us + idle->options->within_ms * 1000;
}

static void add_line(relmq__left *left, const things *t, const verdict *v, MYSQL_ROW row)
{
	const char *reason = v->reason != NULL ? v->reason : row[REASON];
	bool has_reason = reason != NULL && reason[0] != '\0';
	const char *words = has_reason || v->without_reason == NULL ? v->words : v->without_reason;
	const relmq__age due = relmq__age_of(relmq__max(relmq__field_number(row[DUE_S]), 0));

	relmq__left_add(left, v->kind, "%s %s %s %s %s%s%s%s%s", t->name, row[ID] != NULL ? row[ID] : "without an id",
	    t->preposition, row[QUEUE], words, v->has_time ? " in " : "", v->has_time ? due.text : "",
	    has_reason ? ": " : "", has_reason ? reason : "");
}

/* Runs and frees `sql`. Lowers *unlisted, unless that is NULL, by the number of lines. */
static relmq_code list(relmq__idle *idle, relmq__buf *sql, const things *t, int64_t *unlisted)
{
	MYSQL_RES *rows = NULL;
	int64_t count = 0;

	/* In the order of their kinds, so that the limit cuts off only what cannot decide the exit status. */
	relmq__buf_adds(sql, " ORDER BY ELT(relmq_state + 1");
	for (size_t i = 0; i < t->count; i++)
		relmq__buf_addf(sql, ", %d", t->verdicts[i].kind);
	relmq__buf_addf(sql, "), 1, 2 LIMIT %d", RELMQ__LEFT_LINES + 1);
	relmq_code code = relmq__db_ask(&idle->servers.db, sql, &rows, &idle->servers.err);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		const verdict *v = &t->verdicts[relmq__field_number(row[STATE])];
		count++;
		if (count <= RELMQ__LEFT_LINES)
			add_line(&idle->left, t, v, row);
		else
			relmq__left_add(&idle->left, v->kind, "more %ss, which are not listed", t->name);
	}

	if (unlisted != NULL)
		*unlisted = count > RELMQ__LEFT_LINES ? 0 : *unlisted - count;

	mysql_free_result(rows);
	relmq__buf_free(sql);
	return code;
}

/* A refusal pauses its destination in the relay that has met it. So an older refusal counts only beside another relay.
 * A FAILED row holds its key, as does a row that waits for its destination. An open saga stands for its time-out. */
static relmq_code read_outbox(relmq__idle *idle)
{
	relmq__buf sql = { 0 };
	relmq__sql_addf(&sql,
	    "WITH paused AS (SELECT DISTINCT exchange, routing_key FROM message_outbox"
	    " WHERE status = " RELMQ__SQL_FAILED " AND (updated_at >= " RELMQ__MOMENT
	    " OR (SELECT COUNT(*) FROM outbox_relay WHERE expires_at > NOW(6)) > 1)),"
	    " held AS (SELECT key_hash, MIN(id) AS id FROM message_outbox WHERE %d AND (status = " RELMQ__SQL_FAILED
	    " OR status = " RELMQ__SQL_PENDING " AND (exchange, routing_key) IN (SELECT * FROM paused))"
	    " GROUP BY key_hash)",
	    (long long) idle->began_us, idle->settings->publisher.ordering != RELMQ__ORDER_NONE);

	char is_delayed[128];
	(void) snprintf(is_delayed, sizeof(is_delayed), "next_retry_at > " RELMQ__MOMENT, horizon_us(idle));
	relmq__buf_adds(&sql, " SELECT ");
	relmq__state_in_outbox(&sql, is_delayed,
	    "held.id < o.id OR status <> " RELMQ__SQL_FAILED " AND (exchange, routing_key) IN (SELECT * FROM paused)");
	relmq__buf_adds(&sql,
	    AS_STATE
	    ", msg_id, CONCAT_WS(' ', NULLIF(exchange, ''), routing_key), last_error, " SECONDS_TO("next_retry_at"));

	relmq__sql_addf(&sql,
	    " FROM message_outbox o FORCE INDEX (ready) LEFT JOIN held USING (key_hash)"
	    " WHERE status <> " RELMQ__SQL_SENT " AND NOT (status = " RELMQ__SQL_SCHEDULED
	    " AND type = '" RELMQ__SAGA_TIMEOUT_TYPE "' AND next_retry_at > " RELMQ__MOMENT ")",
	    horizon_us(idle));

	return list(idle, &sql, &unsent_messages, NULL);
}

/* An error counts once a pass of this run has recorded it, which sets expected_at more than a second ahead. */
static relmq_code read_adopted(relmq__idle *idle)
{
	enum { DATABASE, NAME, ROW_ID, IS_UNSENT, ERROR };
	MYSQL_RES *tables = NULL;
	relmq_code code = relmq__db_askf(&idle->servers.db, &tables, &idle->servers.err,
	    "SELECT " RELMQ__ADOPTED_DATABASE ", name, row_id, unsent,"
	    " IF(expected_at - INTERVAL 2 SECOND > " RELMQ__MOMENT ", last_error, NULL)"
	    " FROM relmq_adoption WHERE NOT " RELMQ__ADOPTION_IS_COPY,
	    (long long) idle->began_us);

	for (MYSQL_ROW t; code == RELMQ_OK && (t = mysql_fetch_row(tables)) != NULL;) {
		relmq__buf sql = { 0 };
		relmq__sql_addf(&sql,
		    "SELECT %d" AS_STATE ", %s, %s:text, %s:text, NULL FROM %s:name.%s:name AS NEW WHERE %s",
		    t[ERROR] != NULL, t[ROW_ID], t[NAME], t[ERROR] != NULL ? t[ERROR] : "", t[DATABASE], t[NAME],
		    t[IS_UNSENT]);
		code = list(idle, &sql, &adopted_rows, NULL);
	}

	mysql_free_result(tables);
	return code;
}

relmq_code relmq__idle_read_tables(relmq__idle *idle)
{
	relmq__buf parked = {}, open_sagas = {};
	relmq__sql_addf(&parked,
	    "SELECT %d" AS_STATE ", msg_id, queue, reason, NULL FROM message_parked WHERE replayed_at IS NULL",
	    RELMQ__IS_PARKED_IN_TABLE);
	relmq_code code = list(idle, &parked, &sent_messages, NULL);
	if (code != RELMQ_OK)
		return code;

	relmq__buf_adds(&open_sagas,
	    "SELECT state = " RELMQ__SQL_SAGA_STUCK AS_STATE ", id, CONCAT(name, '/', step), reason, NULL"
	    " FROM message_saga WHERE state <= " RELMQ__SQL_SAGA_STUCK);
	code = list(idle, &open_sagas, &sagas, NULL);
	if (code == RELMQ_OK)
		code = read_outbox(idle);
	return code == RELMQ_OK ? read_adopted(idle) : code;
}

#define IN_OUTAGE " FROM message_deferred WHERE judged_at IS NOT NULL AND starts = 0"

relmq_code relmq__idle_read_old_probes(relmq__idle *idle)
{
	enum { BACKOFF_MAX_S = 10 }; /* a longer delay is one that the service has asked for */
	return relmq__db_number(&idle->servers.db, 0, &idle->old_probes_us, &idle->servers.err,
	    "SELECT " RELMQ__EPOCH_US("MAX(next_attempt_at)") IN_OUTAGE
	    " AND next_attempt_at < NOW(6) + INTERVAL %d SECOND",
	    BACKOFF_MAX_S);
}

/* A row that waits for its service is due until a call of this run has failed, because the service may be back.
 * Each failed call renews next_attempt_at. */
relmq_code relmq__idle_read_deferred(relmq__idle *idle, const relmq__idle_queue *q)
{
	relmq__buf sql = {}, is_down = {}, state = {};
	char due_by[96];

	(void) snprintf(due_by, sizeof(due_by), RELMQ__MOMENT, horizon_us(idle));
	relmq__sql_addf(&is_down,
	    "COALESCE(f.failing_since, f.judged_at) <= " RELMQ__MOMENT " AND EXISTS (SELECT 1" IN_OUTAGE
	    " AND consumer = %s:bytes AND next_attempt_at > " RELMQ__MOMENT ")",
	    (long long) (idle->now_us - idle->options->within_ms * 1000), q->inbox, (long long) idle->old_probes_us);
	if (!is_down.failed)
		relmq__deferred_add_state_by(&state, due_by, is_down.data);

	relmq__buf_adds(&sql, "SELECT ");
	sql.failed = sql.failed || is_down.failed || state.failed;
	if (!sql.failed)
		relmq__state_in_deferred(&sql, state.data);
	relmq__buf_free(&is_down);
	relmq__buf_free(&state);

	relmq__sql_addf(&sql, AS_STATE ", d.msg_id, %s:bytes, d.reason, " SECONDS_TO("f.next_attempt_at"), q->name);
	relmq__sql_addf(&sql,
	    " FROM message_deferred d" RELMQ__SQL_JOIN_FIRST_ROW " WHERE d.consumer = %s:bytes"
	    " AND NOT " RELMQ__SQL_IS_PLACEHOLDER("d"),
	    q->inbox);

	bool has_sharer = relmq__queue_rows_sharer(&idle->servers.rows, q->name, q->inbox) != NULL;
	if (has_sharer && idle->settings->broker != RELMQ__BROKER_NONE)
		relmq__sql_addf(&sql, " AND " RELMQ__SQL_IS_OWN_ROW("d"), q->name);

	/* A due message that nothing takes does not go on by itself. */
	verdict verdicts[RELMQ__MESSAGE_STATES];
	things messages = sent_messages;
	messages.verdicts = memcpy(verdicts, of_messages, sizeof(verdicts));
	if (q->obstacle != NULL)
		verdicts[RELMQ__IS_WAITING] = (verdict){ RELMQ__LEFT_WAITS, "is not handled", .reason = q->obstacle };
	return list(idle, &sql, &messages, NULL);
}

/* The row of a message that was parked before this run may have outlasted a purge of the parking queue. */
relmq_code relmq__idle_read_parked(relmq__idle *idle, const relmq__idle_queue *q, int64_t *parked)
{
	relmq__buf parkings = { 0 };
	relmq__sql_addf(&parkings,
	    "SELECT %d" AS_STATE ", msg_id, queue, reason, NULL FROM message_failure f WHERE queue = %s:bytes"
	    " AND state = " RELMQ__SQL_FAILURE_PARKED " AND (%d OR failed_at >= " RELMQ__MOMENT
	    ") AND NOT EXISTS (SELECT 1"
	    " FROM message_parked p WHERE p.msg_id = f.msg_id AND p.queue = f.queue AND p.replayed_at IS NULL)",
	    RELMQ__IS_PARKED, q->name, *parked > 0, (long long) idle->began_us);
	return list(idle, &parkings, &sent_messages, parked);
}
