/* consumer/transaction/preempt.c - locks an id's row in message_inbox, and judges the state that it finds. */
#include "consumer/transaction/preempt.h"

#include <string.h>

#include "base/error.h"
#include "db/literal.h"

/* Unlike INSERT IGNORE, this statement locks an existing row exclusively, so no lock has to be upgraded later. */
static relmq_code insert_or_lock(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, const char *owner, uint64_t *inserted, relmq_error *err)
{
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "INSERT INTO message_inbox (consumer, msg_id, state, processed_at, lease_owner) VALUES (");
	relmq__sql_bytes(sql, key.consumer, strlen(key.consumer));
	relmq__buf_adds(sql, ",");
	relmq__sql_bytes(sql, key.id.bytes, key.id.len);
	relmq__buf_addf(sql, ",%d,NOW(6),'%s') ON DUPLICATE KEY UPDATE state = state", RELMQ__INBOX_DONE, owner);
	return relmq__db_run_impatiently(db, sql, inserted, err);
}

static relmq_code read_history(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, relmq__id_history *found, relmq_error *err)
{
	int64_t history = RELMQ__ID_LEASED;
	relmq__buf_reset(sql);
	relmq__buf_addf(sql,
	    "SELECT CASE WHEN lease_owner = '" RELMQ__INBOX_PREEMPTED "' THEN %d WHEN state = %d THEN %d"
	    " WHEN lease_until > NOW(6) THEN %d ELSE %d END FROM message_inbox",
	    RELMQ__ID_PREEMPTED, RELMQ__INBOX_DONE, RELMQ__ID_DONE, RELMQ__ID_LEASED, RELMQ__ID_BEGUN);
	relmq__inbox_add_where(sql, key);
	relmq__buf_adds(sql, " FOR UPDATE");
	if (sql->failed)
		return relmq__fail_nomem(err);
	relmq_code code = relmq__db_number(db, sql->data, history, &history, err);
	*found = (relmq__id_history) history;
	return code;
}

relmq_code relmq__inbox_preempt(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, bool has_effect, relmq__id_history *found, relmq_error *err)
{
	const char *owner = has_effect ? "" : RELMQ__INBOX_PREEMPTED;
	uint64_t inserted = 0;
	*found = RELMQ__ID_UNKNOWN;
	relmq_code code = insert_or_lock(db, sql, key, owner, &inserted, err);
	if (code == RELMQ_OK && inserted == 0)
		code = read_history(db, sql, key, found, err);
	if (code != RELMQ_OK || *found != RELMQ__ID_BEGUN)
		return code;
	relmq__buf_reset(sql);
	relmq__buf_addf(sql,
	    "UPDATE message_inbox SET state = %d, processed_at = NOW(6), lease_until = NULL, lease_owner = '%s'",
	    RELMQ__INBOX_DONE, owner);
	relmq__inbox_add_where(sql, key);
	return relmq__db_run(db, sql, NULL, err);
}

#define IS_REPLACED "lease_owner LIKE '" RELMQ__INBOX_REPLACED "%'"

/* An external handler that failed or died may have had its effect all the same, so a start counts like an end. */
static relmq_code is_settled(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, int64_t settled_us, bool *settled, relmq_error *err)
{
	int64_t answer = 0;
	relmq__buf_reset(sql);
	relmq__buf_addf(sql,
	    "SELECT %s OR (lease_owner <> '" RELMQ__INBOX_PREEMPTED "' AND"
	    " UNIX_TIMESTAMP(COALESCE(lease_until, processed_at, created_at)) * 1000000 < %lld) FROM message_inbox",
	    IS_REPLACED, (long long) settled_us);
	relmq__inbox_add_where(sql, key);
	relmq__buf_adds(sql, " FOR UPDATE");
	if (sql->failed)
		return relmq__fail_nomem(err);
	relmq_code code = relmq__db_number(db, sql->data, 0, &answer, err);
	*settled = answer != 0;
	return code;
}

relmq_code relmq__inbox_replace(relmq__db *db, relmq__buf *sql, relmq__inbox_key key, const char *repair_id,
    int64_t settled_us, bool *replaced, relmq_error *err)
{
	*replaced = false;
	relmq_code code = insert_or_lock(db, sql, key, RELMQ__INBOX_REPLACED, NULL, err);
	if (code == RELMQ_OK)
		code = is_settled(db, sql, key, settled_us, replaced, err);
	if (code != RELMQ_OK || !*replaced)
		return code;
	relmq__buf_reset(sql);
	relmq__buf_addf(sql,
	    "UPDATE message_inbox SET state = %d, processed_at = NOW(6), lease_until = NULL, lease_owner = CONCAT('%s',",
	    RELMQ__INBOX_DONE, RELMQ__INBOX_REPLACED);
	relmq__sql_bytes(sql, repair_id, strlen(repair_id));
	relmq__buf_adds(sql, ")");
	relmq__inbox_add_where(sql, key);
	relmq__buf_addf(sql, " AND (state = %d OR %s)", RELMQ__INBOX_PROCESSING, IS_REPLACED);
	return relmq__db_run(db, sql, NULL, err);
}
