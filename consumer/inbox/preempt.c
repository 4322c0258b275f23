/* consumer/inbox/preempt.c - reads the rows of ids in message_inbox, and claims those that are still as read. */
#include "consumer/inbox/preempt.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "consumer/inbox/hashes.h"
#include "db/list.h"
#include "db/literal.h"
#include "db/times.h"
#include "mq/fields.h"

#define PREEMPTED "'" RELMQ__INBOX_PREEMPTED "'"
#define REPLACED  "'" RELMQ__INBOX_REPLACED "'"

/* --- the ids of a batch ------------------------------------------------------------------- */

#define KEY_COLUMNS "n INT, c VARCHAR(510), id VARCHAR(510)"
#define JOIN_BY_KEY \
	" STRAIGHT_JOIN message_inbox i FORCE INDEX (PRIMARY) ON i.consumer = UNHEX(j.c) AND i.msg_id = UNHEX(j.id)"

static void list_key(relmq__buf *sql, size_t n, relmq__inbox_key key)
{
	relmq__list_row(sql);
	relmq__list_number(sql, n);
	relmq__list_bytes(sql, key.consumer, strlen(key.consumer));
	relmq__list_bytes(sql, key.id.bytes, key.id.len);
}

static int by_key(const void *a, const void *b)
{
	relmq__inbox_key x = (*(relmq__preemption *const *) a)->key, y = (*(relmq__preemption *const *) b)->key;
	int order = strcmp(x.consumer, y.consumer);
	return order != 0 ? order : relmq__bytes_compare(x.id, y.id);
}

relmq_code relmq__preempt_read(relmq__db *db, relmq__buf *sql, relmq__preemption **ps, size_t n, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	qsort(ps, n, sizeof(relmq__preemption *), by_key);

	relmq__buf_reset(sql);
	relmq__buf_addf(sql,
	    "SELECT j.n, CASE WHEN lease_owner = " PREEMPTED " THEN %d WHEN state = %d THEN %d"
	    " WHEN lease_until > NOW(6) THEN %d ELSE %d END, lease_owner LIKE '" RELMQ__INBOX_TXN_TOKEN
	    "%%', " RELMQ__SQL_INBOX_WAS_EXTERNAL,
	    RELMQ__ID_PREEMPTED, RELMQ__INBOX_DONE, RELMQ__ID_DONE, RELMQ__ID_LEASED, RELMQ__ID_BEGUN);

	relmq__list_begin(sql, " FROM");
	for (size_t i = 0; i < n; i++) {
		ps[i]->found = RELMQ__ID_UNKNOWN;
		ps[i]->has_token = false;
		list_key(sql, i, ps[i]->key);
	}
	relmq__list_end(sql, KEY_COLUMNS, JOIN_BY_KEY);

	relmq_code code = relmq__db_ask(db, sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		relmq__preemption *p = ps[strtoul(row[0], NULL, 10)];
		p->found = (relmq__id_history) strtoul(row[1], NULL, 10);
		p->has_token = p->found == RELMQ__ID_BEGUN && *row[2] == '1';
		if (p->found == RELMQ__ID_BEGUN && !p->has_effect && *row[3] == '1')
			code = relmq__service_is_done(db, sql, p->key, &p->has_effect, err);
	}

	mysql_free_result(res);
	return code;
}

bool relmq__preempt_claims(const relmq__preemption *p)
{
	return p->wanted && (p->found == RELMQ__ID_UNKNOWN || p->found == RELMQ__ID_BEGUN);
}

/* Builds the claim of the unknown ids, and returns their number. The primary key refuses an id that has got a row
 * since. */
static size_t build_insert(relmq__buf *sql, relmq__preemption *const *ps, size_t n)
{
	size_t rows = 0;
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "INSERT INTO message_inbox (consumer, msg_id, lease_owner) VALUES ");

	for (size_t i = 0; i < n; i++) {
		if (!ps[i]->wanted || ps[i]->found != RELMQ__ID_UNKNOWN)
			continue;
		relmq__inbox_add_row(sql, rows++, ps[i]->key);
		relmq__buf_adds(sql, ps[i]->has_effect ? ",'')" : "," PREEMPTED ")");
	}
	return rows;
}

/* Builds the claim of the ids that are BEGUN. Returns the number of rows that the statement must change. */
static size_t build_update(relmq__buf *sql, relmq__preemption *const *ps, size_t n)
{
	size_t rows = 0;
	relmq__buf_reset(sql);
	relmq__list_begin(sql, "UPDATE");

	for (size_t i = 0; i < n; i++) {
		if (!ps[i]->wanted || ps[i]->found != RELMQ__ID_BEGUN)
			continue;
		list_key(sql, ps[i]->has_effect, ps[i]->key);
		rows++;
	}

	relmq__list_end(sql, KEY_COLUMNS, JOIN_BY_KEY);
	relmq__buf_addf(sql,
	    " SET state = %d, processed_at = NOW(6), lease_until = NULL, lease_owner = IF(j.n, '', " PREEMPTED ")"
	    " WHERE state <> %d AND (lease_until IS NULL OR lease_until <= NOW(6))",
	    RELMQ__INBOX_DONE, RELMQ__INBOX_DONE);
	return rows;
}

static relmq_code change(relmq__db *db, const relmq__buf *sql, size_t rows, relmq__error *err)
{
	uint64_t changed = 0;
	relmq_code code = rows > 0 ? relmq__db_run_short_wait(db, sql, &changed, err) : RELMQ_OK;
	if (code == RELMQ_OK ? changed == rows : code != RELMQ_EDB || err->native != ER_DUP_ENTRY)
		return code;
	db->class = RELMQ__DB_RETRY_TX;
	return relmq__fail(err, RELMQ_EDB, RELMQ_F_RETRY, "another session has changed an id's row in message_inbox");
}

relmq_code relmq__preempt_write(
    relmq__db *db, relmq__buf *sql, relmq__preemption *const *ps, size_t n, relmq__error *err)
{
	relmq_code code = change(db, sql, build_insert(sql, ps, n), err);
	return code == RELMQ_OK ? change(db, sql, build_update(sql, ps, n), err) : code;
}

/* --- a repair ----------------------------------------------------------------------------- */

/* Unlike INSERT IGNORE, this statement locks an existing row exclusively, so no lock has to be upgraded later. */
static relmq_code insert_or_lock(relmq__db *db, relmq__buf *sql, relmq__inbox_key key, relmq__error *err)
{
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "INSERT INTO message_inbox (consumer, msg_id, state, processed_at, lease_owner) VALUES ");
	relmq__inbox_add_row(sql, 0, key);
	relmq__buf_adds(sql, "," RELMQ__SQL_INBOX_DONE ",NOW(6)," REPLACED ") ON DUPLICATE KEY UPDATE state = state");
	return relmq__db_run_short_wait(db, sql, NULL, err);
}

#define IS_REPLACED "lease_owner LIKE '" RELMQ__INBOX_REPLACED "%'"

/* Sets *settled if the message was replaced before, or no handler has had it since `settled_us`. A start counts like an
 * end, because an external handler that failed or died may have had its effect. */
static relmq_code is_settled(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, int64_t settled_us, bool *settled, relmq__error *err)
{
	int64_t answer = 0;

	relmq__buf_reset(sql);
	relmq__buf_addf(sql,
	    "SELECT %s OR (lease_owner <> " PREEMPTED " AND"
	    " " RELMQ__DECIMAL_US("COALESCE(lease_until, processed_at, created_at)") " < %lld) FROM message_inbox",
	    IS_REPLACED, (long long) settled_us);
	relmq__inbox_add_where(sql, key);
	relmq__buf_adds(sql, " FOR UPDATE");

	relmq_code code = relmq__db_number(db, 0, &answer, err, "%s", relmq__buf_text(sql));
	*settled = answer != 0;
	return code;
}

relmq_code relmq__inbox_replace(relmq__db *db, relmq__buf *sql, relmq__inbox_key key, const char *repair_id,
    int64_t settled_us, bool *replaced, relmq__error *err)
{
	*replaced = false;
	relmq_code code = insert_or_lock(db, sql, key, err);
	if (code == RELMQ_OK)
		code = is_settled(db, sql, key, settled_us, replaced, err);
	if (code != RELMQ_OK || !*replaced)
		return code;

	relmq__buf_reset(sql);
	relmq__buf_addf(sql,
	    "UPDATE message_inbox SET state = %d, processed_at = NOW(6), lease_until = NULL,"
	    " lease_owner = CONCAT(" REPLACED ",",
	    RELMQ__INBOX_DONE);
	relmq__sql_bytes(sql, repair_id, strlen(repair_id));
	relmq__buf_adds(sql, ")");
	relmq__inbox_add_where(sql, key);
	relmq__buf_addf(sql, " AND (state = %d OR %s)", RELMQ__INBOX_PROCESSING, IS_REPLACED);
	return relmq__db_run(db, sql, NULL, err);
}
