/* records/waiting/deferred_table.c - builds the INSERTs into message_deferred, counts copies, and deletes moved
 * rows. */
#include "records/waiting/deferred_table.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "db/times.h"
#include "mq/encode.h"
#include "mq/fields.h"
#include "records/message/conflict.h"
#include "records/waiting/deferred_row.h"

void relmq__deferred_table_free(relmq__deferred_table *t)
{
	relmq__buf_free(&t->sql);
	relmq__buf_free(&t->properties);
	relmq__buf_free(&t->headers);
}

/* A row's headers have the message's first destination. */
static uint32_t type_hash_of(const relmq__deferred_row *row)
{
	return relmq__type_hash(&(relmq__msg){ .props = *row->props });
}

/* Appends "(" and the row's values, except the last, msg_id. */
static void begin_values(relmq__deferred_table *t, const relmq__deferred_row *row)
{
	relmq__buf *sql = &t->sql;
	const relmq__deferred_history *history = row->tries != NULL ? row->tries->history : NULL;

	if (sql->len == 0)
		relmq__buf_addf(sql,
		    "INSERT INTO message_deferred (consumer, business_key, properties, headers, payload, type_hash,"
		    " next_attempt_at,%s%s msg_id) VALUES (",
		    history != NULL ? " judged_at, failing_since, strikes," : "",
		    row->tries != NULL ? " attempts, starts, reason," : "");
	else
		relmq__buf_adds(sql, ",(");

	relmq__buf_reset(&t->properties);
	relmq__buf_reset(&t->headers);
	relmq__props_encode(row->props, &t->properties, &t->headers);
	sql->failed = sql->failed || t->properties.failed || t->headers.failed;

	const amqp_bytes_t columns[] = { amqp_cstring_bytes(row->consumer), row->key,
		{ t->properties.len, t->properties.data }, { t->headers.len, t->headers.data }, row->body };
	for (size_t i = 0; i < sizeof(columns) / sizeof(columns[0]); i++) {
		relmq__sql_bytes(sql, columns[i].bytes, columns[i].len);
		relmq__buf_adds(sql, ",");
	}

	uint32_t type_hash = type_hash_of(row);
	if (type_hash != 0)
		relmq__buf_addu(sql, type_hash);
	relmq__buf_adds(sql, type_hash != 0 ? "," : "NULL,");

	if (row->due_in_ms > 0)
		relmq__buf_addf(sql, RELMQ__FROM_NOW ",", (long long) row->due_in_ms * 1000);
	else
		relmq__buf_adds(sql, row->due_in_ms == 0 ? "NOW(6)," : "NULL,");

	if (row->tries == NULL)
		return;
	if (history != NULL)
		relmq__buf_addf(sql, RELMQ__SQL_AGO("%llu") "," RELMQ__SQL_AGO("%llu") ",NULLIF(%llu, 0) - 1,",
		    (unsigned long long) history->judged_ago_us, (unsigned long long) history->failing_ago_us,
		    (unsigned long long) history->failures);

	relmq__buf_addf(sql, "%u,%u,", row->tries->attempts, row->tries->starts);
	if (row->tries->reason != NULL)
		relmq__sql_any_text(sql, row->tries->reason, strlen(row->tries->reason));
	relmq__buf_adds(sql, row->tries->reason != NULL ? "," : "NULL,");
}

/* Appends the msg_id of the row for the case that its id has a row with another payload or type. */
static void add_other_id(relmq__buf *sql, const relmq__deferred_row *row, unsigned long long hash)
{
	char suffix[32];
	unsigned long long of_both = hash ^ type_hash_of(row);
	size_t suffix_len = (size_t) snprintf(suffix, sizeof(suffix), RELMQ__DEFERRED_OTHER_PAYLOAD, of_both);
	int kept = (int) relmq__min(row->id.len, RELMQ__DEFERRED_NAME_BYTES - suffix_len);
	relmq__sql_addf(sql, "CONCAT(%.*s:bytes, %s:bytes)", kept, (const char *) row->id.bytes, suffix);
}

void relmq__deferred_table_add(relmq__deferred_table *t, const relmq__deferred_row *row)
{
	begin_values(t, row);
	if (row->is_other_payload)
		add_other_id(&t->sql, row, relmq__payload_hash(row->body.bytes, row->body.len));
	else
		relmq__sql_bytes(&t->sql, row->id.bytes, row->id.len);
	relmq__buf_adds(&t->sql, ")");
}

#define COUNT_COPY " ON DUPLICATE KEY UPDATE copies = copies + 1"

/* ~0 + 1 overflows, which is an error in every sql_mode. */
void relmq__deferred_table_or_join(relmq__deferred_table *t)
{
	relmq__buf_adds(&t->sql, COUNT_COPY " + ~0 * ((payload <> VALUES(payload) OR ");
	relmq__buf_adds(&t->sql, RELMQ__SQL_TYPES_DIFFER("type_hash", "VALUES(type_hash)") ") IS TRUE)");
}

/* Follows the assignment to `copies`, and notes a copy that was written at `us`. */
#define NOTE_COPY(us) ", copy_created_us = GREATEST(COALESCE(copy_created_us, 0), " us ")"

/* A copy without a time may have been written after any drop. */
static long long created_us(const relmq__msg *msg)
{
	int64_t us = relmq__msg_header_int(msg, "x-relmq-created-us", 0);
	return us > 0 ? us : INT64_MAX;
}

void relmq__deferred_table_add_or_join(
    relmq__deferred_table *t, relmq__multi_query *multi, const relmq__deferred_row *row, const relmq__msg *msg)
{
	relmq__buf *sql = &t->sql;
	const char *id = row->id.bytes;
	unsigned long long hash = relmq__payload_hash(row->body.bytes, row->body.len);

	relmq__buf_reset(sql);
	relmq__sql_addf(sql,
	    "SET @relmq_other = (SELECT CAST(" RELMQ__PAYLOAD_HASH_SQL " AS UNSIGNED) <> %llu"
	    " OR " RELMQ__SQL_HAS_OTHER_TYPE
	    " FROM message_deferred WHERE consumer = %s:bytes AND msg_id = %.*s:bytes)",
	    hash, type_hash_of(row), row->consumer, (int) row->id.len, id);
	(void) relmq__multi_query_add(multi, sql, RELMQ__MULTI_PLAIN);

	relmq__buf_reset(sql);
	begin_values(t, row);
	relmq__buf_adds(sql, "IF(@relmq_other, ");
	add_other_id(sql, row, hash);
	relmq__sql_addf(sql, ", %.*s:bytes))" COUNT_COPY, (int) row->id.len, id);
	relmq__buf_addf(sql, NOTE_COPY("%lld"), created_us(msg));
	(void) relmq__multi_query_add(multi, sql, RELMQ__MULTI_PLAIN);
}

void relmq__deferred_table_list_copy(relmq__buf *copies, uint64_t position, const relmq__msg *msg)
{
	relmq__list_row(copies);
	relmq__list_number(copies, position);
	relmq__list_number(copies, (uint64_t) created_us(msg));
}

void relmq__deferred_table_join(relmq__deferred_table *t, relmq__multi_query *multi, const relmq__buf *copies)
{
	if (copies->len == 0 && !copies->failed)
		return;

	relmq__buf_reset(&t->sql);
	relmq__list_join(&t->sql, "UPDATE", copies, RELMQ__LIST_ID ", us BIGINT",
	    RELMQ__JOIN_BY_POSITION " SET d.copies = d.copies + 1");
	relmq__buf_adds(&t->sql, NOTE_COPY("j.us"));
	(void) relmq__multi_query_add(multi, &t->sql, RELMQ__MULTI_PLAIN);
}

int64_t relmq__deferred_table_last_copy_us(relmq__db *db, uint64_t position)
{
	relmq__error ignored;
	int64_t us = 0;
	relmq_code code = relmq__db_number(db, 0, &us, &ignored,
	    "SELECT COALESCE(copy_created_us, 0) FROM message_deferred WHERE position = %llu",
	    (unsigned long long) position);
	return code == RELMQ_OK && us > 0 ? us : INT64_MAX;
}

relmq_code relmq__deferred_table_remove(
    relmq__db *db, const char *consumer, const relmq__row_name *rows, size_t count, relmq__error *err)
{
	unsigned long long last = rows[count - 1].id;
	relmq__buf sql = { 0 };
	relmq__list_begin(&sql, "DELETE d FROM");
	for (size_t i = 0; i < count; i++)
		relmq__list_name(&sql, rows[i]);
	relmq__list_end(&sql, RELMQ__LIST_NAMES, RELMQ__JOIN_BY_POSITION " AND " RELMQ__IS_BORN("d.created_at"));

	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err,
		    "UPDATE (SELECT DISTINCT (SELECT MIN(position) FROM message_deferred n WHERE n.consumer = g.consumer"
		    " AND n.business_key = g.business_key AND n.position > %llu) AS head FROM message_deferred g"
		    " FORCE INDEX (position) WHERE consumer = %s:bytes AND position <= %llu) AS heads"
		    " JOIN message_deferred d ON d.position = head SET d.next_attempt_at = NOW(6)",
		    last, consumer, last);
	if (code == RELMQ_OK)
		code = relmq__db_run(db, &sql, NULL, err);

	relmq__buf_free(&sql);
	return relmq__db_finish(db, code, err);
}

relmq_code relmq__deferred_table_clear(relmq__db *db, const char *consumer, uint64_t *count, relmq__error *err)
{
	uint64_t rows = 1;
	relmq_code code = RELMQ_OK;
	for (*count = 0; code == RELMQ_OK && rows > 0; *count += code == RELMQ_OK ? rows : 0)
		code = relmq__db_runf(
		    db, &rows, err, "DELETE FROM message_deferred WHERE consumer = %s:bytes LIMIT 1000", consumer);
	return code;
}

#define FIRST_ROW                                                                                                \
	" FROM message_deferred d FORCE INDEX (PRIMARY) WHERE consumer = %s:bytes AND business_key = %.*s:bytes" \
	" ORDER BY consumer, business_key, position LIMIT 1 FOR UPDATE"

/* The reason of a failure that the service may have caused goes with its strikes: a reason alone means a RETRY that
 * holds the key. */
relmq_code relmq__deferred_table_retry(relmq__db *db, uint64_t position, bool *changed, relmq__error *err)
{
	uint64_t rows = 0;
	relmq_code code = relmq__db_runf(db, &rows, err,
	    "UPDATE message_deferred d FORCE INDEX (position) SET reason = IF(strikes IS NULL, reason, NULL),"
	    " next_attempt_at = NOW(6), judged_at = NULL, strikes = NULL"
	    " WHERE position = %llu AND next_attempt_at <> " RELMQ__SQL_NEVER_DUE " AND NOT (%s)",
	    (unsigned long long) position, RELMQ__SQL_DEFERRED_LEASED("d"));

	*changed = rows > 0;
	return code;
}

relmq_code relmq__deferred_table_lock_list(
    relmq__db *db, const char *consumer, amqp_bytes_t key, bool *leased, relmq__error *err)
{
	int64_t answer = 0;
	relmq_code code = relmq__db_number(
	    db, 0, &answer, err, "SELECT " RELMQ__SQL_DEFERRED_LEASED("d") FIRST_ROW, consumer, RELMQ__BYTES(key));
	*leased = answer != 0;
	return code;
}

relmq_code relmq__deferred_table_delete(relmq__db *db, uint64_t position, relmq__error *err)
{
	return relmq__db_runf(
	    db, NULL, err, "DELETE FROM message_deferred WHERE position = %llu", (unsigned long long) position);
}

relmq_code relmq__deferred_table_resume_list(relmq__db *db, const char *consumer, amqp_bytes_t key, relmq__error *err)
{
	int64_t position = 0;
	relmq_code code = relmq__db_number(db, 0, &position, err,
	    "SELECT IF(next_attempt_at IS NULL, position, 0)" FIRST_ROW, consumer, RELMQ__BYTES(key));
	if (code != RELMQ_OK || position == 0)
		return code;
	return relmq__db_runf(db, NULL, err,
	    "UPDATE message_deferred SET next_attempt_at = NOW(6) WHERE position = %lld", (long long) position);
}

relmq_code relmq__deferred_table_keep_place(relmq__db *db, uint64_t position, uint64_t parked_id, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE message_deferred SET parked_id = %llu, next_attempt_at = " RELMQ__SQL_NEVER_DUE ","
	    " attempts = GREATEST(attempts, 1), starts = 0, judged_at = NULL, failing_since = NULL, strikes = NULL"
	    " WHERE position = %llu",
	    (unsigned long long) parked_id, (unsigned long long) position);
}

relmq_code relmq__deferred_table_share(
    relmq__db *db, const relmq__deferred_row *row, uint64_t payload_hash, const char *queue, relmq__error *err)
{
	relmq__deferred_table t = { 0 };
	relmq__props_encode(row->props, &t.properties, &t.headers);
	t.sql.failed = t.headers.failed;

	relmq__buf_adds(&t.sql, "UPDATE message_deferred SET headers = ");
	relmq__sql_bytes(&t.sql, t.headers.data, t.headers.len);
	relmq__sql_addf(&t.sql,
	    " WHERE consumer = %s:bytes AND msg_id = %.*s:bytes AND " RELMQ__PAYLOAD_HASH_SQL " = %llu"
	    " AND NOT " RELMQ__SQL_IS_OWN_ROW("message_deferred"),
	    row->consumer, RELMQ__BYTES(row->id), (unsigned long long) payload_hash, queue);

	relmq_code code = relmq__db_run_short_wait(db, &t.sql, NULL, err);
	relmq__deferred_table_free(&t);
	return code;
}

relmq_code relmq__deferred_table_renew(relmq__db *db, uint64_t position, const relmq__msg *msg, relmq__error *err)
{
	relmq__deferred_table t = { 0 };
	relmq__props_encode(&msg->props, &t.properties, &t.headers);
	t.sql.failed = t.properties.failed || t.headers.failed;

	relmq__buf_adds(&t.sql, "UPDATE message_deferred SET properties = ");
	relmq__sql_bytes(&t.sql, t.properties.data, t.properties.len);
	relmq__buf_adds(&t.sql, ", headers = ");
	relmq__sql_bytes(&t.sql, t.headers.data, t.headers.len);
	relmq__buf_adds(&t.sql, ", payload = ");
	relmq__sql_bytes(&t.sql, msg->body.bytes, msg->body.len);
	relmq__buf_addf(&t.sql,
	    ", parked_id = NULL, attempts = 0, starts = 0, reason = NULL, judged_at = NULL, failing_since = NULL,"
	    " strikes = NULL, next_attempt_at = IF(next_attempt_at IS NULL, NULL, NOW(6)) WHERE position = %llu",
	    (unsigned long long) position);

	relmq_code code = relmq__db_check_size(db, t.sql.len, err);
	if (code == RELMQ_OK)
		code = relmq__db_run(db, &t.sql, NULL, err);
	relmq__deferred_table_free(&t);
	return code;
}
