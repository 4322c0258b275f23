/* admin/audit/rounds/store.c - the statements that change relmq_audit, message_sought and relmq_exchange. */
#include <string.h>

#include "admin/audit/rounds/parts.h"
#include "admin/health/inspect/obstacles.h"
#include "base/error.h"
#include "base/fit.h"
#include "db/list.h"
#include "db/literal.h"
#include "db/lock.h"
#include "db/purger.h"
#include "db/times.h"
#include "outbox/indexes.h"
#include "outbox/status.h"
#include "records/waiting/failure_table.h"
#include "schema/migrate.h"

#define OF_QUEUE " WHERE queue = %s:bytes"
/* The due_at of a message that has moved, and has not been sought since. Its state is RELMQ__SOUGHT_PARKED. */
#define UNSOUGHT RELMQ__EPOCH

enum { ROUND_WAIT_S = 20, EXAMPLES = 3, EMPTY_LAGS = 8, ROUNDS_APART_S = 60, PURGE_ROWS = 5000 };

relmq_code relmq__audit_begin(relmq__db *db, const char *queue, const char *inbox, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_audit (queue, inbox, began_at, cursor_at) VALUES (%s:bytes, %s:bytes, NOW(6), NOW(6))"
	    " ON DUPLICATE KEY UPDATE queue = queue",
	    queue, inbox);
}

relmq_code relmq__audit_note_exchange(relmq__db *db, const char *exchange, const char *type, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_exchange (exchange, type) VALUES (%s:bytes, %s:bytes)"
	    " ON DUPLICATE KEY UPDATE type = VALUES(type)",
	    exchange, type);
}

/* The messages that were done under a queue's earlier name in the inbox would look missing. */
static relmq_code begin_anew(relmq__db *db, const relmq__subscriber *to, relmq__error *err)
{
	const char *service = to->answer.service != NULL ? to->answer.service->name : "";
	uint64_t changed = 0;
	relmq_code code = relmq__db_runf(db, &changed, err,
	    "UPDATE relmq_audit SET began_at = NOW(6), cursor_at = NOW(6), cursor_id = 0, inbox = %s:bytes,"
	    " service = %s:bytes" OF_QUEUE " AND (%d OR inbox <> %s:bytes OR service <> %s:bytes)",
	    to->inbox, service, to->queue, to->watermark.begins_anew, to->inbox, service);
	if (code != RELMQ_OK || changed == 0)
		return code;

	return relmq__db_runf(db, NULL, err,
	    "DELETE FROM message_sought" OF_QUEUE " AND state < %d AND due_at < " RELMQ__SQL_NEVER, to->queue,
	    RELMQ__SOUGHT_MISSING);
}

/* Between set-up and the first round, a relay without `audit` may have sent rows that no round can find. So the audit
 * begins with the first row that a relay has dated. */
static relmq_code begin_at_first_row(relmq__db *db, const char *queue, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE relmq_audit SET began_at = GREATEST(began_at, COALESCE((SELECT MIN(next_retry_at)"
	    " FROM message_outbox FORCE INDEX (due) WHERE status = " RELMQ__SQL_SENT "), NOW(6))),"
	    " cursor_at = began_at" OF_QUEUE " AND looked_at IS NULL AND cursor_at = began_at",
	    queue);
}

/* A restore of another service's database does not take the cursor back with it, and may have undone any message.
 * The cursor judges the parked and held ones anew, because a row that vanishes would otherwise count as purged. */
static relmq_code follow_restore(relmq__db *db, const relmq__subscriber *to, relmq__error *err)
{
	uint64_t changed = 0;
	relmq_code code = relmq__db_runf(db, &changed, err,
	    "UPDATE relmq_audit SET began_at = LEAST(cursor_at, GREATEST(began_at, " RELMQ__MOMENT ")),"
	    " cursor_at = began_at, cursor_id = 0, restored_us = %lld" OF_QUEUE " AND restored_us <> %lld",
	    (long long) to->forgotten_us, (long long) to->restored_us, to->queue, (long long) to->restored_us);
	if (code != RELMQ_OK || changed == 0)
		return code;

	return relmq__db_runf(db, NULL, err,
	    "DELETE m FROM relmq_audit a STRAIGHT_JOIN message_sought m ON m.queue = a.queue WHERE a.queue = %s:bytes"
	    " AND m.state = %d AND m.due_at < " RELMQ__SQL_NEVER " AND m.sent_at > a.cursor_at",
	    to->queue, RELMQ__SOUGHT_PARKED);
}

/* Both queues may seek an event. If a person has given it up for either, it is given up. */
relmq_code relmq__audit_hand_over(relmq__db *db, const char *queue, const char *renamed_to, relmq__error *err)
{
	relmq_code code = relmq__db_runf(db, NULL, err,
	    "UPDATE relmq_audit a JOIN relmq_audit former USING (inbox, service)"
	    " SET a.began_at = LEAST(a.began_at, former.began_at), a.cursor_at = LEAST(a.cursor_at, former.cursor_at),"
	    " a.cursor_id = 0, a.accounted_at = NULL, a.unjudged = a.unjudged + former.unjudged,"
	    " a.looked_at = COALESCE(a.looked_at, former.looked_at) WHERE former.queue = %s:bytes AND a.queue = %s:bytes",
	    queue, renamed_to);

	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err,
		    "DELETE a FROM message_sought m JOIN message_sought a ON a.queue = %s:bytes AND a.msg_id = m.msg_id"
		    " WHERE m.queue = %s:bytes AND " RELMQ__SQL_GIVEN_UP " AND a.sent_at <= m.sent_at",
		    renamed_to, queue);
	if (code != RELMQ_OK)
		return code;

	return relmq__db_runf(
	    db, NULL, err, "UPDATE IGNORE message_sought SET queue = %s:bytes" OF_QUEUE, renamed_to, queue);
}

/* Another service has retired these queues, so only a round can hand their audits over. */
static relmq_code take_former_queues(relmq__db *db, const relmq__subscriber *to, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (const struct relmq__former_queue *f = to->former.all;
	     code == RELMQ_OK && f < to->former.all + to->former.count; f++) {
		int64_t is_left = 0;
		code = relmq__db_number(db, 0, &is_left, err,
		    "SELECT 1 FROM relmq_audit" OF_QUEUE " AND service = %s:bytes AND cursor_at < " RELMQ__MOMENT,
		    f->queue, to->answer.service->name, (long long) f->until_us);

		if (code == RELMQ_OK && is_left != 0)
			code = relmq__audit_hand_over(db, f->queue, to->queue, err);
		if (code == RELMQ_OK && is_left != 0)
			code = relmq__audit_delete(db, f->queue, err);
	}
	return code;
}

/* The cursor must not lie before the sent rows that are still kept, nor in the future after the clock went back. */
relmq_code relmq__cursor_open(
    relmq__db *db, const relmq__settings *s, const relmq__subscriber *to, relmq__cursor *out, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	long long kept_s = s->publisher.sent_retention_ms / 1000;

	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = relmq__audit_begin(db, to->queue, to->inbox, err);
	if (code == RELMQ_OK)
		code = begin_anew(db, to, err);
	if (code == RELMQ_OK)
		code = begin_at_first_row(db, to->queue, err);
	if (code == RELMQ_OK && to->answer.service != NULL)
		code = take_former_queues(db, to, err);
	if (code == RELMQ_OK && to->restored_us != 0)
		code = follow_restore(db, to, err);

	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err,
		    "UPDATE relmq_audit SET began_at = NOW(6) - INTERVAL IF(cursor_at > NOW(6), 0, %lld) SECOND,"
		    " cursor_at = began_at, cursor_id = 0" OF_QUEUE
		    " AND (cursor_at > NOW(6) OR %lld > 0 AND cursor_at < NOW(6) - INTERVAL %lld SECOND)",
		    kept_s * 9 / 10, to->queue, kept_s, kept_s);

	if (code == RELMQ_OK)
		code = relmq__db_askf(db, &rows, err,
		    "SELECT " RELMQ__EPOCH_US("cursor_at") ", cursor_id FROM relmq_audit" OF_QUEUE, to->queue);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	if (row != NULL)
		*out = (relmq__cursor){ relmq__field_number(row[0]), relmq__field_number(row[1]) };
	mysql_free_result(rows);

	return relmq__db_finish(db, code, err);
}

static void add_row(relmq__buf *sql, const char *queue, const relmq__sought *m, long long grace_us)
{
	relmq__buf_adds(sql,
	    sql->len > 0
	        ? ","
	        : "INSERT INTO message_sought (queue, msg_id, state, due_at, written_at, sent_at, has_priority,"
	          " may_vanish) VALUES ");

	relmq__sql_addf(sql,
	    "(%s:bytes, %.*s:bytes, %d, GREATEST(" RELMQ__FROM_NOW ", " RELMQ__MOMENT "),"
	    " " RELMQ__MOMENT ", " RELMQ__MOMENT ", %d, %d)",
	    queue, (int) m->id_len, m->id, m->state, m->state == RELMQ__SOUGHT_MISSING ? 0 : grace_us,
	    (long long) m->retry_us, (long long) m->written_us, (long long) m->sent_us, m->has_priority, m->may_vanish);
}

/* A row that the cursor meets again gets the later times. A message that was sent after it was given up is
 * sought anew. The assignments see each other's results, so their order matters. */
#define IS_SENT_ANEW "message_sought.due_at = " RELMQ__SQL_NEVER " AND VALUES(sent_at) > message_sought.sent_at"
#define ON_MEETING_AGAIN                                                                                        \
	" ON DUPLICATE KEY UPDATE state = IF(" IS_SENT_ANEW ", VALUES(state), state),"                          \
	" due_at = IF(" IS_SENT_ANEW ", VALUES(due_at), due_at), sent_at = GREATEST(sent_at, VALUES(sent_at))," \
	" written_at = GREATEST(written_at, VALUES(written_at))"

relmq_code relmq__sought_store(
    relmq__db *db, const relmq__settings *s, const char *queue, const relmq__sought_page *page, relmq__error *err)
{
	bool deletes = page->may_have_rows && page->count > 0;
	relmq__buf insert = { 0 }, delete = { 0 };

	relmq__list_begin(&delete, "DELETE m FROM");
	for (const relmq__sought *m = page->all; m < page->all + page->count; m++) {
		bool is_found = m->state == RELMQ__SOUGHT_NO_MORE || m->state <= RELMQ__SOUGHT_RETRYING;
		if (deletes && (!page->are_new || is_found))
			relmq__list_bytes(&delete, m->id, m->id_len);
		if (m->state != RELMQ__SOUGHT_NO_MORE)
			add_row(&insert, queue, m, RELMQ__AUDIT_GRACE_US(s));
	}

	relmq__list_end(&delete, "id VARCHAR(512)", " STRAIGHT_JOIN message_sought m FORCE INDEX (PRIMARY)");
	relmq__sql_addf(&delete, " ON m.queue = %s:bytes AND m.msg_id = UNHEX(j.id)", queue);
	bool inserts = insert.len > 0 || insert.failed;
	relmq__buf_adds(&insert, ON_MEETING_AGAIN);

	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK && deletes)
		code = relmq__db_run(db, &delete, NULL, err);
	if (code == RELMQ_OK && inserts)
		code = relmq__db_run(db, &insert, NULL, err);
	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err,
		    "UPDATE relmq_audit SET unjudged = unjudged + %lld, cursor_id = %lld,"
		    " cursor_at = " RELMQ__MOMENT OF_QUEUE,
		    (long long) page->unjudged, (long long) page->cursor.id, (long long) page->cursor.at_us, queue);

	relmq__buf_free(&insert);
	relmq__buf_free(&delete);
	return relmq__db_finish(db, code, err);
}

relmq_code relmq__sought_purge(relmq__db *db, const char *queue, bool *had_given_up, relmq__error *err)
{
	int64_t kept_us = 0;
	relmq_code code = relmq__db_number(db, 0, &kept_us, err,
	    "SELECT %s FROM message_sought m FORCE INDEX (due)" OF_QUEUE " AND " RELMQ__SQL_GIVEN_UP " LIMIT 1",
	    RELMQ__EPOCH_US("COALESCE((SELECT MIN(next_retry_at) FROM message_outbox FORCE INDEX (due)"
	                    " WHERE status = " RELMQ__SQL_SENT "), m.sent_at + INTERVAL 1 SECOND)"),
	    queue);

	*had_given_up = kept_us != 0;
	if (code != RELMQ_OK || kept_us == 0)
		return code;

	return relmq__db_runf(db, NULL, err,
	    "DELETE FROM message_sought" OF_QUEUE " AND state = %d AND due_at = " RELMQ__SQL_NEVER
	    " AND sent_at < " RELMQ__MOMENT " LIMIT %d",
	    queue, RELMQ__SOUGHT_PARKED, (long long) kept_us, PURGE_ROWS);
}

relmq_code relmq__sought_add_failed(
    relmq__db *db, const char *queue, int64_t from_us, int64_t until_us, relmq__error *err)
{
	bool has_index = false;
	relmq_code code = relmq__index_exists(db, RELMQ__INDEX_MSG_ID, &has_index, err);
	if (code != RELMQ_OK || !has_index)
		return code;

	return relmq__db_in_pages(db, RELMQ__PAGES_ALL, err,
	    "INSERT INTO message_sought (queue, msg_id, state, due_at, written_at, sent_at, has_priority, may_vanish)"
	    " SELECT f.queue, f.msg_id, %d, " UNSOUGHT ", o.created_at, o.updated_at, %s, %s"
	    " FROM message_failure f FORCE INDEX (state) STRAIGHT_JOIN message_outbox o FORCE INDEX (msg_id)"
	    " ON o.msg_id = f.msg_id AND o.id = (SELECT MAX(id) FROM message_outbox same FORCE INDEX (msg_id)"
	    " WHERE same.msg_id = f.msg_id) AND o.status = " RELMQ__SQL_SENT " WHERE f.queue = %s:bytes"
	    " AND f.state IN (%d, %d, %d) AND f.state_at >= " RELMQ__MOMENT " AND f.state_at < " RELMQ__MOMENT
	    " AND (SELECT 1 FROM message_sought m WHERE m.queue = f.queue AND m.msg_id = f.msg_id) IS NULL",
	    RELMQ__SOUGHT_PARKED, RELMQ__HAS_PROPERTY("priority"), RELMQ__HAS_PROPERTY("expiration"), queue,
	    RELMQ__FAILURE_RETRYING, RELMQ__FAILURE_PARKED, RELMQ__FAILURE_REPLAYED, (long long) from_us,
	    (long long) until_us);
}

static relmq_code make_due(relmq__db *db, const char *queue, MYSQL_RES *ids, uint64_t *changed, relmq__error *err)
{
	relmq__buf sql = { 0 };

	relmq__list_begin(&sql, "UPDATE");
	for (MYSQL_ROW row; (row = mysql_fetch_row(ids)) != NULL;)
		relmq__list_bytes(&sql, row[0], mysql_fetch_lengths(ids)[0]);
	relmq__list_end(&sql, "id VARCHAR(512)", " STRAIGHT_JOIN message_sought m FORCE INDEX (PRIMARY)");
	relmq__sql_addf(&sql,
	    " ON m.queue = %s:bytes AND m.msg_id = UNHEX(j.id) SET m.state = %d, m.due_at = " UNSOUGHT, queue,
	    RELMQ__SOUGHT_PARKED);

	relmq_code code = relmq__db_run(db, &sql, changed, err);
	relmq__buf_free(&sql);
	return code;
}

/* Reads the ids first, because an UPDATE with this join would lock the consumers' rows of message_failure. */
relmq_code relmq__sought_note_moves(
    relmq__db *db, const char *queue, int64_t from_us, int64_t until_us, relmq__error *err)
{
	uint64_t changed;
	relmq_code code;
	do {
		MYSQL_RES *ids = NULL;
		code = relmq__db_askf(db, &ids, err,
		    "SELECT DISTINCT m.msg_id FROM message_failure f FORCE INDEX (state)"
		    " STRAIGHT_JOIN message_sought m FORCE INDEX (PRIMARY) ON m.queue = f.queue AND m.msg_id = f.msg_id"
		    " WHERE f.queue = %s:bytes AND f.state IN (%d, %d)"
		    " AND f.state_at >= " RELMQ__MOMENT " AND f.state_at < " RELMQ__MOMENT
		    " AND (m.state = %d OR m.state = %d AND f.state = %d)"
		    " AND m.due_at > " UNSOUGHT " AND m.due_at < " RELMQ__SQL_NEVER " LIMIT %d",
		    queue, RELMQ__FAILURE_PARKED, RELMQ__FAILURE_REPLAYED, (long long) from_us, (long long) until_us,
		    RELMQ__SOUGHT_RETRYING, RELMQ__SOUGHT_PARKED, RELMQ__FAILURE_REPLAYED, RELMQ__PAGE_ROWS);

		changed = 0;
		if (code == RELMQ_OK && mysql_num_rows(ids) > 0)
			code = make_due(db, queue, ids, &changed, err);
		mysql_free_result(ids);
	} while (code == RELMQ_OK && changed == RELMQ__PAGE_ROWS);
	return code;
}

/* A program that reads the parked messages hides them for a moment. So the queue must be empty in each round of a
 * longer time, and the watermark must have passed that time: a message is recorded as parked while it is still in
 * hand. */
relmq_code relmq__audit_note_parking(
    relmq__db *db, const char *queue, bool is_empty, int64_t watermark_us, int64_t *emptied_us, relmq__error *err)
{
	long long before_us = watermark_us != 0 ? watermark_us - EMPTY_LAGS * RELMQ__AUDIT_LAG_US : 0;
	relmq_code code = relmq__db_runf(db, NULL, err,
	    "UPDATE relmq_audit SET empty_since = IF(%d, COALESCE(IF(looked_at > NOW(6) - INTERVAL %d SECOND,"
	    " empty_since, NULL), NOW(6)), NULL), emptied_at = IF(empty_since < " RELMQ__MOMENT ", " RELMQ__MOMENT
	    ", IF(emptied_at > NOW(6), NULL, emptied_at))" OF_QUEUE,
	    is_empty, ROUNDS_APART_S, before_us, before_us, queue);
	if (code != RELMQ_OK)
		return code;

	return relmq__db_number(
	    db, 0, emptied_us, err, "SELECT " RELMQ__EPOCH_US("emptied_at") " FROM relmq_audit" OF_QUEUE, queue);
}

/* Call before looked_at moves. A harmless obstacle stops the time and does not reset it, because on a busy queue it may
 * alternate with a lasting one. */
static relmq_code note_stall(relmq__db *db, const char *queue, const char *obstacle, relmq__error *err)
{
	const char *since;
	if (obstacle[0] == '\0')
		since = "NULL";
	else if (relmq__obstacle_is_harmless(obstacle))
		since = "stalled_at + INTERVAL " RELMQ__AGE_US("looked_at") " MICROSECOND";
	else
		since = "LEAST(COALESCE(stalled_at, NOW(6)), NOW(6))";

	return relmq__db_runf(db, NULL, err, "UPDATE relmq_audit SET stalled_at = %s" OF_QUEUE, since, queue);
}

relmq_code relmq__audit_sum_up(
    relmq__db *db, const char *queue, const char *obstacle, bool moves_on, int64_t patience_ms, relmq__error *err)
{
	int64_t has_unsought = 0;
	relmq_code code = note_stall(db, queue, obstacle, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(db, 0, &has_unsought, err,
		    "SELECT 1 FROM message_sought FORCE INDEX (due)" OF_QUEUE " AND state = %d AND due_at = " UNSOUGHT
		    " LIMIT 1",
		    queue, RELMQ__SOUGHT_PARKED);
	if (code != RELMQ_OK)
		return code;

	code = relmq__db_runf(db, NULL, err,
	    "UPDATE relmq_audit, (SELECT COUNT(*) AS n, MIN(sent_at) AS first, MAX(sent_at) AS last"
	    " FROM message_sought FORCE INDEX (due)" OF_QUEUE
	    " AND state = %d) m, (SELECT GROUP_CONCAT(msg_id ORDER BY msg_id SEPARATOR"
	    " ', ') AS ids FROM (SELECT msg_id FROM message_sought" OF_QUEUE " AND state = %d ORDER BY msg_id LIMIT %d)"
	    " few) e, (SELECT MIN(sent_at) AS first FROM message_sought FORCE INDEX (due)" OF_QUEUE
	    " AND state IN (%d, %d)) o"
	    " SET missing = m.n, first_sent_at = m.first, last_sent_at = m.last, examples = e.ids, looked_at = NOW(6),"
	    " accounted_at = IF(%d, IF(cursor_at > began_at, LEAST(cursor_at, COALESCE(o.first, cursor_at)), NULL),"
	    " accounted_at)" OF_QUEUE,
	    queue, RELMQ__SOUGHT_MISSING, queue, RELMQ__SOUGHT_MISSING, EXAMPLES, queue, RELMQ__SOUGHT_UNSURE,
	    RELMQ__SOUGHT_ABSENT, moves_on && has_unsought == 0, queue);
	if (code != RELMQ_OK)
		return code;

	char stored[320]; /* as the column */
	(void) relmq__fit_text(stored, sizeof(stored), "%s", obstacle);
	return relmq__db_runf(db, NULL, err,
	    "UPDATE relmq_audit SET obstacle = IF(accounted_at > NOW(6) - INTERVAL %lld SECOND, '', %s:text)" OF_QUEUE,
	    (long long) patience_ms / 1000, stored, queue);
}

static relmq_code give_up(
    relmq__db *db, const char *queue, const char *who, const char *why, int64_t *count, relmq__error *err)
{
	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(db, 0, count, err,
		    "SELECT SUM(missing + unjudged) FROM relmq_audit WHERE %s:bytes IN ('', queue)", queue);

	/* An account that acknowledges only other losses needs no right to change the audit's tables. */
	if (code == RELMQ_OK && *count == 0)
		return relmq__db_finish(db, code, err);

	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err,
		    "UPDATE relmq_audit a STRAIGHT_JOIN message_sought m ON m.queue = a.queue AND m.state = %d"
		    " SET m.state = %d, m.due_at = " RELMQ__SQL_NEVER
		    " WHERE a.missing > 0 AND %s:bytes IN ('', a.queue)",
		    RELMQ__SOUGHT_MISSING, RELMQ__SOUGHT_PARKED, queue);
	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err,
		    "UPDATE relmq_audit SET missing = 0, unjudged = 0, first_sent_at = NULL, last_sent_at = NULL,"
		    " examples = NULL, began_at = COALESCE(accounted_at, began_at), acknowledged_at = NOW(6),"
		    " who = %.*s:text, why = %.*s:text WHERE missing + unjudged > 0 AND %s:bytes IN ('', queue)",
		    (int) strnlen(who, 255), who, (int) strnlen(why, 1024), why, queue);

	return relmq__db_finish(db, code, err);
}

const char *relmq__audit_lock_of(relmq__buf *name, const char *service)
{
	relmq__sql_addf(
	    name, "LEFT(CONCAT('relmq.audit.', SHA2(CONCAT(DATABASE(), '/', %s:bytes), 256)), 64)", service);
	return relmq__buf_text(name);
}

/* Takes the lock of each service, until the session ends. */
static relmq_code lock_services(relmq__db *db, bool *mine, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code =
	    relmq__db_askf(db, &rows, err, "SELECT DISTINCT service FROM relmq_audit WHERE service <> ''");

	*mine = true;
	for (MYSQL_ROW row; code == RELMQ_OK && *mine && (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__buf name = { 0 };
		code = relmq__lock_take(db, relmq__audit_lock_of(&name, row[0]), ROUND_WAIT_S, mine, err);
		relmq__buf_free(&name);
	}

	mysql_free_result(rows);
	return code;
}

/* Takes the lock of the rounds, because a round that runs meanwhile would write the missing messages again. */
relmq_code relmq__audit_acknowledge(
    relmq__db *db, const char *queue, const char *who, const char *why, int64_t *count, relmq__error *err)
{
	bool has = false, mine = false;
	*count = 0;

	relmq_code code = relmq__schema_has(db, "message_sought", "state", &has, err);
	if (code == RELMQ_OK && has)
		code = relmq__lock_take(db, RELMQ__AUDIT_LOCK, ROUND_WAIT_S, &mine, err);
	if (code != RELMQ_OK || !has)
		return code;

	if (mine)
		code = lock_services(db, &mine, err);
	if (code != RELMQ_OK)
		return code;
	if (!mine)
		return relmq__fail(err, RELMQ_ETIMEDOUT, 0, "the audit is busy: try again");

	code = give_up(db, queue != NULL ? queue : "", who, why, count, err);
	relmq__lock_release(db, RELMQ__AUDIT_LOCK);
	return code;
}

relmq_code relmq__audit_delete(relmq__db *db, const char *queue, relmq__error *err)
{
	bool has = false;
	relmq_code code = relmq__schema_has(db, "message_sought", "state", &has, err);
	if (code == RELMQ_OK && has)
		code = relmq__db_runf(db, NULL, err, "DELETE FROM relmq_audit" OF_QUEUE, queue);
	return code == RELMQ_OK && has ? relmq__db_runf(db, NULL, err, "DELETE FROM message_sought" OF_QUEUE, queue)
	                               : code;
}
