/* consumer/inbox/done.c - the upsert that makes PROCESSING claims DONE, and moves the token to the next claim. */
#include "consumer/inbox/inbox.h"

/* Begins an upsert that makes the inbox rows of `ds` DONE, and puts the token into the row of `next`. The claim has
 * inserted all those rows, so the upsert only updates them, and can leave out their time and payload hash. */
static void build_rows(relmq__buf *sql, uint64_t txn_token, relmq_delivery *const *ds, size_t n, relmq_delivery *next)
{
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "INSERT INTO message_inbox (consumer, msg_id, state, lease_owner) VALUES ");
	for (size_t i = 0; i < n + (next != NULL); i++) {
		relmq__inbox_add_row(sql, i, relmq__inbox_key_of(i < n ? ds[i] : next));
		relmq__buf_adds(sql, i < n ? "," RELMQ__SQL_INBOX_DONE "," : "," RELMQ__SQL_INBOX_PROCESSING ",");
		relmq__inbox_add_txn_token(sql, i < n ? 0 : txn_token);
		relmq__buf_adds(sql, ")");
	}
	relmq__buf_adds(sql, " ON DUPLICATE KEY UPDATE ");
}

void relmq__inbox_build_done(
    relmq__buf *sql, uint64_t txn_token, relmq_delivery *const *ds, size_t n, relmq_delivery *next)
{
	build_rows(sql, txn_token, ds, n, next);
	relmq__buf_adds(sql, "state = VALUES(state), lease_owner = VALUES(lease_owner)");
}

relmq_code relmq__inbox_move_txn_token(relmq__db *db, relmq__buf *sql, uint64_t txn_token, relmq_delivery *done,
    relmq_delivery *next, bool *moved, relmq__error *err)
{
	enum { BOTH_CHANGED = 4 }; /* an upsert counts each changed row as two */
	uint64_t affected = 0;

	build_rows(sql, txn_token, &done, 1, next);
	relmq__buf_adds(sql, "state = IF(lease_owner = ");
	relmq__inbox_add_txn_token(sql, txn_token);
	relmq__buf_adds(sql,
	    ", VALUES(state), state), lease_owner = IF(state = VALUES(state) AND " RELMQ__SQL_INBOX_NEVER_EXTERNAL
	    " AND lease_owner IN ('',");
	relmq__inbox_add_txn_token(sql, txn_token);
	relmq__buf_adds(sql, "), VALUES(lease_owner), lease_owner)");

	relmq_code code = relmq__db_run(db, sql, &affected, err);
	*moved = affected == BOTH_CHANGED;
	return code;
}
