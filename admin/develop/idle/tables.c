/* admin/develop/idle/tables.c - finds what is left in the tables. Each query gives a row for each thing: its state, its
 * id, its place, a reason or NULL, and the seconds until it is due or NULL. */
#include "admin/develop/idle/parts.h"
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

enum { STATE, ID, PLACE, REASON, DUE_S };

/* In the order of their kinds, so that a query's limit cuts off only what cannot decide the exit status. */
typedef enum state {
	UNSENT,
	UNREAD,
	UNHANDLED,
	ABANDONED,
	PARKED,
	STUCK,
	REFUSED,
	UNREADABLE,
	RETRYING,
	NO_SERVICE,
	UNTRIED,
	SCHEDULED,
	BEHIND_REFUSED,
	BEHIND_FAILED,
	DELAYED,
	UNCONSUMED,
	OPEN_SAGA
} state;

static const struct {
	relmq__left_kind kind;
	const char *thing, *before_place, *words;
} states[] = {
	[UNSENT] = { RELMQ__LEFT_DUE, "message", "for", "is not sent yet" },
	[UNREAD] = { RELMQ__LEFT_DUE, "row", "of", "is not sent yet" },
	[UNHANDLED] = { RELMQ__LEFT_DUE, "message", "in", "is not handled yet" },
	[ABANDONED] = { RELMQ__LEFT_PARKED, "message", "for", "is abandoned in the outbox" },
	[PARKED] = { RELMQ__LEFT_PARKED, "message", "in", "has failed for good" },
	[STUCK] = { RELMQ__LEFT_PARKED, "saga", "at", "is stuck" },
	[REFUSED] = { RELMQ__LEFT_FAILED, "message", "for", "was refused, and is sent again" },
	[UNREADABLE] = { RELMQ__LEFT_FAILED, "row", "of", "cannot be sent" },
	[RETRYING] = { RELMQ__LEFT_FAILED, "message", "in", "is retried" },
	[NO_SERVICE] = { RELMQ__LEFT_FAILED, "message", "in", "is retried as in an outage" },
	[UNTRIED] = { RELMQ__LEFT_FAILED, "message", "in", "waits for the end of an outage" },
	[SCHEDULED] = { RELMQ__LEFT_WAITS, "message", "for", "is scheduled, and due" },
	[BEHIND_REFUSED] = { RELMQ__LEFT_WAITS, "message", "for", "is behind a refused message" },
	[BEHIND_FAILED] = { RELMQ__LEFT_WAITS, "message", "in", "is behind an earlier message of its key" },
	[DELAYED] = { RELMQ__LEFT_WAITS, "message", "in", "is delayed, and due" },
	[UNCONSUMED] = { RELMQ__LEFT_WAITS, "message", "in", "is not handled" },
	[OPEN_SAGA] = { RELMQ__LEFT_WAITS, "saga", "at", "awaits an answer" },
};

#define SECONDS_TO(due) "CEIL(" RELMQ__UNTIL_US(due) " / 1000000)"

static long long horizon_us(const relmq__idle *idle)
{
	return idle->now_us + idle->options->within_ms * 1000;
}

static void add_line(relmq__left *left, state is, MYSQL_ROW row, const char *obstacle)
{
	const char *reason = is == UNCONSUMED ? obstacle : row[REASON];
	int64_t due_s = relmq__field_number(row[DUE_S]);
	bool has_reason = reason != NULL && reason[0] != '\0';
	bool has_time = is == REFUSED || is == RETRYING || is == SCHEDULED || is == DELAYED;
	const relmq__age due = relmq__age_of(relmq__max(due_s, 0));

	relmq__left_add(left, states[is].kind, "%s %s %s %s %s%s%s%s%s", states[is].thing,
	    row[ID] != NULL ? row[ID] : "without an id", states[is].before_place, row[PLACE], states[is].words,
	    has_time ? " in " : "", has_time ? due.text : "", has_reason ? ": " : "", has_reason ? reason : "");
}

/* Runs and frees `sql`. Lowers *unlisted, unless that is NULL, by the number of lines. */
static relmq_code list(relmq__idle *idle, relmq__buf *sql, const char *obstacle, int64_t *unlisted)
{
	MYSQL_RES *rows = NULL;
	int64_t count = 0;

	relmq__buf_addf(sql, " ORDER BY 1, 2 LIMIT %d", RELMQ__LEFT_LINES + 1);
	relmq_code code = relmq__db_ask(&idle->servers.db, sql, &rows, &idle->servers.err);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		state is = (state) relmq__field_number(row[STATE]);
		count++;
		if (count <= RELMQ__LEFT_LINES)
			add_line(&idle->left, is, row, obstacle);
		else
			relmq__left_add(
			    &idle->left, states[is].kind, "more %ss, which are not listed", states[is].thing);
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

	relmq__sql_addf(&sql,
	    " SELECT CASE WHEN status = " RELMQ__SQL_ABANDONED " THEN %d"
	    " WHEN status <> " RELMQ__SQL_PENDING " AND next_retry_at > " RELMQ__MOMENT
	    " THEN IF(status = " RELMQ__SQL_FAILED ", %d, %d)"
	    " WHEN held.id < o.id OR status <> " RELMQ__SQL_FAILED
	    " AND (exchange, routing_key) IN (SELECT * FROM paused) THEN %d ELSE %d END,"
	    " msg_id, CONCAT_WS(' ', NULLIF(exchange, ''), routing_key), last_error, " SECONDS_TO("next_retry_at"),
	    ABANDONED, horizon_us(idle), REFUSED, SCHEDULED, BEHIND_REFUSED, UNSENT);

	relmq__sql_addf(&sql,
	    " FROM message_outbox o FORCE INDEX (ready) LEFT JOIN held USING (key_hash)"
	    " WHERE status <> " RELMQ__SQL_SENT " AND NOT (status = " RELMQ__SQL_SCHEDULED
	    " AND type = '" RELMQ__SAGA_TIMEOUT_TYPE "' AND next_retry_at > " RELMQ__MOMENT ")",
	    horizon_us(idle));

	return list(idle, &sql, NULL, NULL);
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
		relmq__sql_addf(&sql, "SELECT %d, %s, %s:text, %s:text, NULL FROM %s:name.%s:name AS NEW WHERE %s",
		    t[ERROR] != NULL ? UNREADABLE : UNREAD, t[ROW_ID], t[NAME], t[ERROR] != NULL ? t[ERROR] : "",
		    t[DATABASE], t[NAME], t[IS_UNSENT]);
		code = list(idle, &sql, NULL, NULL);
	}

	mysql_free_result(tables);
	return code;
}

relmq_code relmq__idle_read_tables(relmq__idle *idle)
{
	relmq__buf sql = { 0 };
	relmq__sql_addf(&sql,
	    "SELECT %d, msg_id, queue, reason, NULL FROM message_parked WHERE replayed_at IS NULL UNION ALL"
	    " SELECT IF(state = " RELMQ__SQL_SAGA_STUCK ", %d, %d), id, CONCAT(name, '/', step), reason, NULL"
	    " FROM message_saga WHERE state <= " RELMQ__SQL_SAGA_STUCK,
	    PARKED, STUCK, OPEN_SAGA);

	relmq_code code = list(idle, &sql, NULL, NULL);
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
	relmq__buf sql = { 0 };
	state due = q->obstacle != NULL ? UNCONSUMED : UNHANDLED;

	relmq__sql_addf(&sql, "SELECT CASE WHEN " RELMQ__SQL_DEFERRED_LEASED("f") " THEN %d", due);
	relmq__sql_addf(&sql,
	    " WHEN f.next_attempt_at > " RELMQ__MOMENT " AND (f.attempts > 0 OR f.judged_at IS NULL)"
	    " THEN IF(d.position <> f.position, %d, IF(f.attempts > 0, %d, %d))",
	    horizon_us(idle), BEHIND_FAILED, RETRYING, DELAYED);
	relmq__sql_addf(&sql,
	    " WHEN f.judged_at IS NOT NULL AND COALESCE(f.failing_since, f.judged_at) <= " RELMQ__MOMENT
	    " AND EXISTS (SELECT 1" IN_OUTAGE " AND consumer = %s:bytes AND next_attempt_at > " RELMQ__MOMENT ")"
	    " THEN IF(d.position <> f.position, %d, IF(d.reason <> '', %d, %d)) ELSE %d END,",
	    (long long) (idle->now_us - idle->options->within_ms * 1000), q->inbox, (long long) idle->old_probes_us,
	    BEHIND_FAILED, NO_SERVICE, UNTRIED, due);

	relmq__sql_addf(&sql, " d.msg_id, %s:bytes, d.reason, " SECONDS_TO("f.next_attempt_at"), q->name);
	relmq__sql_addf(&sql,
	    " FROM message_deferred d" RELMQ__SQL_JOIN_FIRST_ROW " WHERE d.consumer = %s:bytes"
	    " AND NOT " RELMQ__SQL_IS_PLACEHOLDER("d"),
	    q->inbox);

	bool has_sharer = relmq__queue_rows_sharer(&idle->servers.rows, q->name, q->inbox) != NULL;
	if (has_sharer && idle->settings->broker != RELMQ__BROKER_NONE)
		relmq__sql_addf(&sql, " AND " RELMQ__SQL_IS_OWN_ROW("d"), q->name);

	return list(idle, &sql, q->obstacle, NULL);
}

/* The row of a message that was parked before this run may have outlasted a purge of the parking queue. */
relmq_code relmq__idle_read_parked(relmq__idle *idle, const relmq__idle_queue *q, int64_t *parked)
{
	relmq__buf parkings = { 0 };
	relmq__sql_addf(&parkings,
	    "SELECT %d, msg_id, queue, reason, NULL FROM message_failure f WHERE queue = %s:bytes"
	    " AND state = " RELMQ__SQL_FAILURE_PARKED " AND (%d OR failed_at >= " RELMQ__MOMENT
	    ") AND NOT EXISTS (SELECT 1"
	    " FROM message_parked p WHERE p.msg_id = f.msg_id AND p.queue = f.queue AND p.replayed_at IS NULL)",
	    PARKED, q->name, *parked > 0, (long long) idle->began_us);
	return list(idle, &parkings, NULL, parked);
}
