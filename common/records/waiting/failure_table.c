/* records/waiting/failure_table.c - INSERTs for new failures and parked messages, and joined UPDATEs for their later
 * states. */
#include "records/waiting/failure_table.h"

#include <string.h>

#include "base/error.h"
#include "db/list.h"
#include "db/literal.h"
#include "db/times.h"
#include "records/losses/loss.h"
#include "records/message/inbox.h"

enum { SHORT_MAX = 255, STATEMENT_BYTES = 256 << 10 };

/* A failure is recorded before the message is parked. After this time, the parking queue should have the message. */
#define ARRIVED    "f.state = " RELMQ__SQL_FAILURE_PARKED " AND f.state_at < NOW(6) - INTERVAL 2 SECOND"

#define IS_DROPPED "f.state = " RELMQ__SQL_FAILURE_DROPPED

/* The message of the row `f` has a row in message_parked, whose replay has not begun. */
#define IN_TABLE                                                                                               \
	"(SELECT 1 FROM message_parked p FORCE INDEX (msg_id) WHERE p.msg_id = f.msg_id AND p.queue = f.queue" \
	" AND p.digest IS NOT NULL AND p.replayed_at IS NULL LIMIT 1)"

/* Assignments for a row `f` whose message is over. A row with a follower stays watched, because that follower counts
 * for the earlier dead letters of the key too. */
#define UNWATCH "f.order_hash = IF(f.followed_by IS NULL, NULL, f.order_hash)"

/* Assignments for an existing row. A message that is parked once more keeps its place in the order of its key. They run
 * in their order, so order_hash comes after the one that reads it. */
#define IS_NEWLY_WATCHED "VALUES(order_hash) IS NOT NULL AND order_hash IS NULL AND overtaken_by IS NULL"
#define BEGIN_WATCH                                                           \
	"parked_at = IF(" IS_NEWLY_WATCHED ", VALUES(parked_at), parked_at)," \
	" order_hash = IF(" IS_NEWLY_WATCHED ", VALUES(order_hash), order_hash)"

/* Ends a row with order_hash and parked_at. NOW(6) is the same in all rows of a statement, so each message gets a
 * microsecond more than the one that was parked before it. A replay has its place in the order already. */
static void add_watch(relmq__buf *sql, const relmq__failure *f)
{
	if (f->is_replay)
		relmq__buf_addf(sql, ",NULL," RELMQ__MOMENT ")", (long long) RELMQ__PARKED_LONG_AGO_US);
	else if (f->order_hash == 0)
		relmq__buf_adds(sql, ",NULL,NULL)");
	else if (f->is_unwatched)
		relmq__buf_addf(sql, ",NULL," RELMQ__FROM_NOW ")", (long long) f->parked_before);
	else
		relmq__buf_addf(sql, ",%llu," RELMQ__FROM_NOW ")", (unsigned long long) f->order_hash,
		    (long long) f->parked_before);
}

/* The values that name the copy which has failed. */
static void add_copy(relmq__buf *sql, const relmq__failure *f)
{
	relmq__buf_addf(sql, ",%lld,%llu,NULLIF(%u, 0),NOW(6)", (long long) f->created_us,
	    (unsigned long long) f->payload_hash, f->type_hash);
}

/* A key that is longer than its column, as a foreign publisher may send, is stored as empty. */
static void add_failure(relmq__buf *sql, const relmq__failure *f)
{
	relmq__sql_addf(sql, "(%s:bytes,%.*s:bytes,%s:bytes,%.*s:bytes,%s:text,%s:text,%u,%d," RELMQ__FROM_NOW,
	    f->consumer, RELMQ__BYTES(f->id), f->queue, f->key.len <= SHORT_MAX ? (int) f->key.len : 0,
	    (const char *) f->key.bytes, f->reason, f->reason, f->attempt, (int) f->state,
	    (long long) f->delay_ms * 1000);
	add_copy(sql, f);
	add_watch(sql, f);
}

relmq_code relmq__failure_write(relmq__db *db, const relmq__failure *failures, size_t count, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__buf_adds(&sql,
	    "INSERT INTO message_failure (consumer, msg_id, queue, business_key, first_reason, reason, attempt, state,"
	    " state_at, copy_created_us, copy_hash, copy_type_hash, copy_failed_at, order_hash, parked_at) VALUES ");

	for (size_t i = 0; i < count; i++) {
		relmq__buf_adds(&sql, i > 0 ? "," : "");
		add_failure(&sql, &failures[i]);
	}

	relmq__buf_adds(&sql,
	    " ON DUPLICATE KEY UPDATE failures = failures + 1, failed_at = NOW(6), queue = VALUES(queue),"
	    " business_key = VALUES(business_key), reason = VALUES(reason), attempt = VALUES(attempt),"
	    " state = VALUES(state), state_at = VALUES(state_at), copy_created_us = VALUES(copy_created_us),"
	    " copy_hash = VALUES(copy_hash), copy_type_hash = VALUES(copy_type_hash), copy_failed_at = NOW(6),"
	    " " BEGIN_WATCH);

	relmq_code code = relmq__db_run_short_wait(db, &sql, NULL, err);
	relmq__buf_free(&sql);
	return code;
}

/* A NUL follows each row, so that a long list can be written by several statements. */
void relmq__failure_add_moved(relmq__buf *rows, const relmq__failure *f)
{
	if (f->id.len == 0)
		return;

	if (f->consumer != NULL)
		relmq__sql_addf(rows, "(%s:bytes", f->consumer);
	else
		relmq__sql_addf(rows, "((SELECT NULLIF(inbox, '') FROM relmq_layout WHERE queue = %s:bytes)", f->queue);

	relmq__sql_addf(rows, ",%.*s:bytes,%s:bytes,%.*s:bytes,%s:text,%s:text,%u,0,%d", RELMQ__BYTES(f->id), f->queue,
	    f->key.len <= SHORT_MAX ? (int) f->key.len : 0, (const char *) f->key.bytes, f->reason, f->reason,
	    f->attempt, (int) f->state);
	add_copy(rows, f);
	add_watch(rows, f);
	relmq__buf_add(rows, "", 1);
}

/* The assignments run in their order, so `state` and `queue` come after those that read them. */
static void add_parked_again(relmq__buf *sql)
{
	relmq__buf_addf(sql,
	    "state_at = IF(state = %d OR state = VALUES(state) AND queue = VALUES(queue), state_at, NOW(6)),"
	    " state = IF(state = %d, state, VALUES(state)), queue = VALUES(queue),"
	    " copy_created_us = VALUES(copy_created_us), copy_hash = VALUES(copy_hash), copy_failed_at = failed_at,"
	    " copy_type_hash = VALUES(copy_type_hash), " BEGIN_WATCH,
	    RELMQ__FAILURE_DONE, RELMQ__FAILURE_DONE);
}

relmq_code relmq__failure_write_moved(
    relmq__db *db, relmq__buf *rows, relmq__failure_state state, bool in_transaction, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq_code code = rows->failed ? relmq__fail_nomem(err) : RELMQ_OK;
	for (size_t at = 0; code == RELMQ_OK && at < rows->len;) {
		relmq__buf_reset(&sql);
		relmq__buf_adds(&sql,
		    "INSERT INTO message_failure (consumer, msg_id, queue, business_key, first_reason, reason, attempt,"
		    " failures, state, copy_created_us, copy_hash, copy_type_hash, copy_failed_at, order_hash, parked_at)"
		    " VALUES ");
		for (size_t first = at; at < rows->len && at - first < STATEMENT_BYTES;
		     at += strlen(rows->data + at) + 1)
			relmq__buf_addf(&sql, "%s%s", at > first ? "," : "", rows->data + at);

		relmq__buf_adds(&sql, " ON DUPLICATE KEY UPDATE ");
		if (state == RELMQ__FAILURE_PARKED)
			add_parked_again(&sql);
		else
			relmq__buf_adds(&sql, "state = state");

		code =
		    in_transaction ? relmq__db_run(db, &sql, NULL, err) : relmq__db_run_short_wait(db, &sql, NULL, err);
	}

	relmq__buf_free(&sql);
	relmq__buf_free(rows);
	return code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT ? RELMQ_OK : code;
}

void relmq__failure_begin_select(const relmq__db *db, relmq__buf *sql)
{
	relmq__buf_adds(
	    sql, db->is_mariadb ? RELMQ__DB_MARIADB_SHORT_SELECT : "SELECT /*+ SET_VAR(lock_wait_timeout = 1) */");
}

/* A retry that is a minute overdue may have been lost, so it no longer counts as waiting. */
relmq_code relmq__failure_read_waiting(
    relmq__db *db, const char *consumer, const relmq__buf *ids, bool any_in_table, MYSQL_RES **rows, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__failure_begin_select(db, &sql);
	relmq__list_join(&sql,
	    " j.n, f.copy_created_us, f.copy_hash, f.copy_type_hash, IF(j.in_table = 0 AND " ARRIVED
	    ", f.queue, NULL), "
	    "IF(" IS_DROPPED ", " RELMQ__TIMESTAMP_US("f.state_at") ", NULL), f.queue, "
	                                                            "f.state = " RELMQ__SQL_FAILURE_PARKED " FROM",
	    ids, "n INT, id VARCHAR(510), in_table INT",
	    " STRAIGHT_JOIN message_failure f FORCE INDEX (PRIMARY) ON f.msg_id = UNHEX(j.id)");

	relmq__sql_addf(&sql,
	    " AND f.consumer = %s:bytes WHERE f.copy_failed_at = f.failed_at AND (f.state = " RELMQ__SQL_FAILURE_PARKED
	    " OR f.state = " RELMQ__SQL_FAILURE_RETRYING " AND f.state_at > NOW(6) - INTERVAL 1 MINUTE"
	    " OR " IS_DROPPED ")",
	    consumer);
	if (any_in_table)
		relmq__buf_adds(&sql, " AND (j.in_table = 0 OR " IS_DROPPED " OR " IN_TABLE ")");

	relmq_code code = relmq__db_ask(db, &sql, rows, err);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__failure_exists(relmq__db *db, const char *consumer, amqp_bytes_t id, bool *exists, relmq__error *err)
{
	relmq__buf sql = { 0 };
	int64_t count = 0;
	relmq__failure_begin_select(db, &sql);
	relmq__sql_addf(&sql, " COUNT(*) FROM message_failure WHERE consumer = %s:bytes AND msg_id = %.*s:bytes",
	    consumer, RELMQ__BYTES(id));

	relmq_code code = sql.failed ? relmq__fail_nomem(err) : relmq__db_number(db, 0, &count, err, "%s", sql.data);
	relmq__buf_free(&sql);
	*exists = count > 0;
	return code;
}

relmq_code relmq__failure_read_parked(
    relmq__db *db, const char *queue, const char *consumer, int most, MYSQL_RES **rows, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__failure_begin_select(db, &sql);
	relmq__sql_addf(&sql,
	    " NULL, NULL, %s FROM message_failure FORCE INDEX (state) WHERE queue = %s:bytes"
	    " AND state = " RELMQ__SQL_FAILURE_DROPPED,
	    RELMQ__TIMESTAMP_US("MAX(state_at)"), queue);
	relmq__sql_addf(&sql,
	    " UNION ALL (SELECT msg_id, NULL, NULL FROM message_failure FORCE INDEX (state) WHERE queue = %s:bytes"
	    " AND state = " RELMQ__SQL_FAILURE_PARKED " LIMIT %d)",
	    queue, most);
	relmq__sql_addf(&sql,
	    " UNION ALL (SELECT NULL, order_hash, NULL FROM message_failure FORCE INDEX (watched)"
	    " WHERE consumer = %s:bytes AND order_hash IS NOT NULL LIMIT %d)",
	    consumer, most);

	relmq_code code = relmq__db_ask(db, &sql, rows, err);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__failure_count_parked(
    relmq__db *db, const char *queue, int64_t most, int64_t *count, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__failure_begin_select(db, &sql);
	relmq__sql_addf(&sql,
	    " COUNT(*) FROM (SELECT 1 FROM message_failure f WHERE f.queue = %s:bytes AND " ARRIVED " AND " IN_TABLE
	    " IS NULL LIMIT %lld) few",
	    queue, (long long) most);

	relmq_code code = sql.failed ? relmq__fail_nomem(err) : relmq__db_number(db, 0, count, err, "%s", sql.data);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__failure_count_in_broker(
    relmq__db *db, const char *queue, relmq__retries which, int64_t *count, relmq__error *err)
{
	return relmq__db_number(db, 0, count, err,
	    "SELECT COUNT(*) FROM message_failure f WHERE queue = %s:bytes AND state = " RELMQ__SQL_FAILURE_RETRYING
	    " AND state_at %s NOW(6)"
	    " AND NOT EXISTS (SELECT 1 FROM message_deferred d WHERE d.consumer = f.consumer AND d.msg_id = f.msg_id)"
	    " AND NOT EXISTS (SELECT 1 FROM message_inbox i WHERE i.consumer = f.consumer AND i.msg_id = f.msg_id"
	    " AND i.state = " RELMQ__SQL_INBOX_DONE ")",
	    queue, which == RELMQ__RETRIES_DUE ? "<=" : ">");
}

void relmq__failure_list_add(relmq__failure_list *list, amqp_bytes_t queue, amqp_bytes_t id)
{
	if (id.len == 0)
		return;
	relmq__list_row(&list->json);
	relmq__list_bytes(&list->json, queue.bytes, queue.len);
	relmq__list_bytes(&list->json, id.bytes, id.len);
	list->count++;
}

void relmq__failure_list_free(relmq__failure_list *list)
{
	relmq__buf_free(&list->json);
	*list = (relmq__failure_list){ 0 };
}

static void begin_update(relmq__buf *sql, const relmq__failure_list *list)
{
	relmq__list_join(sql, "UPDATE", &list->json, "queue VARCHAR(510), id VARCHAR(510)",
	    " STRAIGHT_JOIN message_failure f FORCE INDEX (msg_id)"
	    " ON f.msg_id = UNHEX(j.id) AND f.queue = UNHEX(j.queue) SET ");
}

relmq_code relmq__failure_move(
    relmq__db *db, const relmq__failure_list *list, relmq__failure_state to, const char *at, relmq__error *err)
{
	relmq__buf sql = { 0 };
	if (list->json.failed)
		return relmq__fail_nomem(err);

	begin_update(&sql, list);
	if (to == RELMQ__FAILURE_DONE || to == RELMQ__FAILURE_DROPPED)
		relmq__buf_adds(&sql, UNWATCH ", ");
	relmq__buf_addf(&sql, "f.state = %d, f.state_at = %s WHERE f.state <> %d AND f.failed_at <= %s", (int) to, at,
	    RELMQ__FAILURE_DONE, at);

	relmq_code code = relmq__db_run_short_wait(db, &sql, NULL, err);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__failure_unwatch(relmq__db *db, const relmq__failure_list *list, relmq__error *err)
{
	relmq__buf sql = { 0 };
	begin_update(&sql, list);
	relmq__buf_adds(&sql, UNWATCH);

	/* The command that has replayed these messages may be writing their rows now, in another order. */
	enum { TRIES = 3 };
	unsigned tries = 0;
	relmq_code code;
	do
		code = relmq__db_run_short_wait(db, &sql, NULL, err);
	while (relmq__db_again(db, code, &tries, TRIES) && !relmq__db_met_lock(err));

	relmq__buf_free(&sql);
	return code;
}

/* A parked message that was lost with its queue is left out, or it would seem to be parked at `heir`. Under
 * another name, nobody has watched the key of a parked message. */
relmq_code relmq__failures_hand_over(
    relmq__db *db, const char *queue, const char *heir, const char *inbox, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE IGNORE message_failure f SET order_hash = IF(consumer = %s:bytes, order_hash, NULL),"
	    " followed_by = IF(order_hash IS NULL, NULL, followed_by), queue = %s:bytes, consumer = %s:bytes,"
	    " state_at = IF(state = " RELMQ__SQL_FAILURE_RETRYING ", NOW(6), state_at),"
	    " state = IF(state = " RELMQ__SQL_FAILURE_RETRYING ", %d, state) WHERE queue = %s:bytes"
	    " AND IF(state = " RELMQ__SQL_FAILURE_PARKED ", NOT EXISTS (SELECT 1 FROM relmq_loss l"
	    " WHERE l.queue = f.queue AND l.noticed_at > f.state_at AND " RELMQ__SQL_TOOK_PARKED
	    "), consumer = %s:bytes)",
	    inbox, heir, inbox, RELMQ__FAILURE_REPLAYED, queue, inbox);
}

relmq_code relmq__failures_delete(relmq__db *db, const char *queue, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err, "DELETE FROM message_failure WHERE queue = %s:bytes", queue);
}
