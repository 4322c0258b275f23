/* consumer/inbox/inbox.c - the claims and recorded starts of handlers that run in a transaction. */
#include "consumer/inbox/inbox.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "consumer/inbox/hashes.h"
#include "db/guest.h"
#include "db/list.h"
#include "db/literal.h"
#include "schema/migrate.h"

static bool has_id(const relmq_delivery *d, const char *id, size_t len)
{
	amqp_bytes_t have = relmq__delivery_id_bytes(d);
	return have.len == len && memcmp(have.bytes, id, len) == 0;
}

static void note_state(relmq_delivery *const *ds, size_t n, relmq__inbox_state *states, MYSQL_ROW row, size_t id_len)
{
	for (size_t i = 0; i < n; i++) {
		if (!has_id(ds[i], row[0], id_len))
			continue;
		states[i] = (relmq__inbox_state) strtoul(row[1], NULL, 10);
		ds[i]->inbox.known = relmq__hashes_read_known(row + 2);
	}
}

relmq_code relmq__inbox_known(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, relmq__inbox_state *states, relmq__error *err)
{
	MYSQL_RES *res;
	for (size_t i = 0; i < n; i++)
		states[i] = RELMQ__INBOX_NONE;

	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "SELECT msg_id, state, payload_hash, type_hash FROM message_inbox FORCE INDEX (PRIMARY)");
	relmq__inbox_add_where_in(sql, ds, n);

	relmq_code code = relmq__db_ask(db, sql, &res, err);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;)
		note_state(ds, n, states, row, mysql_fetch_lengths(res)[0]);
	mysql_free_result(res);
	return RELMQ_OK;
}

/* A claim runs in its handler's time zone. If that has summer time, a local time of autumn stands for two instants.
 * MariaDB still stores a plain NOW(6) as the right one, but not the column's default. MySQL needs the hint below. */
static bool has_named_zone(const relmq__db *db)
{
	return db->time_zone[0] != '\0' && strchr("+-", db->time_zone[0]) == NULL;
}

static const char *utc_hint(const relmq__db *db)
{
	return has_named_zone(db) && !db->is_mariadb ? " /*+ SET_VAR(time_zone = '+00:00') */" : "";
}

void relmq__inbox_claims(
    const relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, uint64_t txn_token, bool together)
{
	relmq_delivery **sorted = relmq__inbox_begin_sorted(sql, ds, n, relmq__delivery_by_id);

	/* The columns' defaults make a row DONE as of now, which spares the server parsing two values of five. */
	const char *columns = has_named_zone(db) ? ", processed_at" : "";
	if (txn_token != 0)
		columns = ", state, processed_at, lease_owner";
	relmq__buf_addf(sql,
	    "INSERT%s INTO message_inbox (consumer, msg_id, payload_hash, type_hash, business_key_hash%s) VALUES ",
	    utc_hint(db), columns);

	for (size_t i = 0; sorted != NULL && i < n; i++) {
		relmq__inbox_add_row(sql, i, relmq__inbox_key_of(sorted[i]));
		relmq__hash_add_value(sql, sorted[i]->inbox.payload_hash);
		relmq__hash_add_value(sql, sorted[i]->inbox.type_hash);
		relmq__hash_add_value(sql, sorted[i]->inbox.key_hash);
		if (txn_token != 0) {
			relmq__buf_adds(sql, "," RELMQ__SQL_INBOX_PROCESSING ",NOW(6),");
			relmq__inbox_add_txn_token(sql, together || sorted[i] == ds[0] ? txn_token : 0);
		} else if (has_named_zone(db)) {
			relmq__buf_adds(sql, ",NOW(6)");
		}
		relmq__buf_add(sql, ")", 1);
	}

	free(sorted);
}

void relmq__inbox_send_claim_ahead(relmq__multi_query *multi, uint64_t txn_token)
{
	if (txn_token != 0)
		relmq__multi_query_send_ahead(multi);
}

relmq_code relmq__inbox_find_txn_token(relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n,
    uint64_t txn_token, size_t *first, size_t *count, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	*first = n;
	*count = 0;

	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "SELECT msg_id FROM message_inbox FORCE INDEX (PRIMARY)");
	relmq__inbox_add_where_in(sql, ds, n);
	relmq__buf_adds(sql, " AND state = " RELMQ__SQL_INBOX_PROCESSING " AND lease_owner = ");
	relmq__inbox_add_txn_token(sql, txn_token);
	relmq__buf_adds(sql, relmq__guest_in_transaction(db->mysql) ? " FOR UPDATE" : "");

	relmq_code code = relmq__db_ask(db, sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL; ++*count)
		for (size_t i = 0; i < *first; i++)
			if (has_id(ds[i], row[0], mysql_fetch_lengths(res)[0]))
				*first = i;
	mysql_free_result(res);

	return code;
}

void relmq__inbox_unclaims(relmq__buf *sql, relmq_delivery *const *ds, size_t n)
{
	relmq__buf_reset(sql);
	relmq__list_begin(sql, "DELETE i FROM");

	for (size_t i = 0; i < n; i++) {
		amqp_bytes_t id = relmq__delivery_id_bytes(ds[i]);
		relmq__list_bytes(sql, id.bytes, id.len);
	}
	relmq__list_end(sql, "id VARCHAR(510)",
	    " STRAIGHT_JOIN message_inbox i FORCE INDEX (PRIMARY) ON i.msg_id = UNHEX(j.id) AND i.consumer = ");
	relmq__sql_bytes(sql, ds[0]->consumer, strlen(ds[0]->consumer));
}

void relmq__inbox_drop_token_claims(relmq__buf *sql, relmq_delivery *const *ds, size_t n, uint64_t txn_token)
{
	relmq__inbox_unclaims(sql, ds, n);
	relmq__buf_adds(sql,
	    " WHERE i.state = " RELMQ__SQL_INBOX_PROCESSING " AND i." RELMQ__SQL_INBOX_NEVER_EXTERNAL
	    " AND i.lease_owner IN ('',");
	relmq__inbox_add_txn_token(sql, txn_token);
	relmq__buf_adds(sql, ")");
}

relmq_code relmq__inbox_add_shared_starts(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, relmq__error *err)
{
	relmq_delivery **sorted = relmq__inbox_begin_sorted(sql, ds, n, relmq__delivery_by_id);

	relmq__buf_adds(sql, "INSERT INTO message_inbox (consumer, msg_id, state, attempts) VALUES ");
	for (size_t i = 0; sorted != NULL && i < n; i++) {
		relmq__inbox_add_row(sql, i, relmq__inbox_key_of(sorted[i]));
		relmq__buf_addf(sql, ",%d,0)", RELMQ__INBOX_PROCESSING);
		sorted[i]->inbox.has_shared_start = true; /* set before the INSERT, whose outcome may stay unknown */
	}
	free(sorted);

	relmq__buf_adds(sql, " ON DUPLICATE KEY UPDATE state = state");
	return relmq__db_run(db, sql, NULL, err);
}

relmq_code relmq__inbox_add_single_start(
    relmq__db *db, relmq__buf *sql, relmq_delivery *d, bool *is_first, relmq__error *err)
{
	uint64_t changed = 0;

	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "INSERT INTO message_inbox (consumer, msg_id, state, processed_at) VALUES ");
	relmq__inbox_add_row(sql, 0, relmq__inbox_key_of(d));
	relmq__buf_adds(sql,
	    "," RELMQ__SQL_INBOX_PROCESSING ",NOW(6))"
	    " ON DUPLICATE KEY UPDATE processed_at = IFNULL(processed_at, NOW(6))");

	relmq_code code = relmq__db_run(db, sql, &changed, err);
	d->inbox.has_shared_start = *is_first = changed > 0;
	return code;
}

void relmq__inbox_drop_shared_starts(relmq__buf *sql, relmq_delivery *const *ds, size_t n)
{
	relmq__inbox_unclaims(sql, ds, n);
	relmq__buf_addf(sql,
	    " WHERE i.state = %d AND i." RELMQ__SQL_INBOX_NO_STARTS " AND i." RELMQ__SQL_INBOX_NEVER_EXTERNAL
	    " AND i.lease_owner = ''",
	    RELMQ__INBOX_PROCESSING);
}

/* A lease whose start lies in the future is ignored: the clock has gone back, and a dead owner's lease could last
 * hours. */
static relmq_code read_row(relmq__db *db, relmq__buf *sql, relmq__inbox_key key, const char *lock,
    relmq__inbox_state *state, unsigned *starts, relmq__error *err)
{
	enum { STATE, ATTEMPTS, PAYLOAD_HASH, TYPE_HASH, EXTERNAL, LEASED, HAS_TOKEN };
	MYSQL_RES *res;
	*state = RELMQ__INBOX_NONE;
	*starts = 0;

	relmq__buf_reset(sql);
	relmq__buf_addf(sql,
	    "SELECT state, attempts, %s, " RELMQ__SQL_INBOX_WAS_EXTERNAL
	    ", (NOW(6) BETWEEN processed_at AND lease_until) IS TRUE,"
	    " lease_owner LIKE '" RELMQ__INBOX_TXN_TOKEN "%%' FROM message_inbox",
	    key.through_view ? "NULL, NULL" : "payload_hash, type_hash");
	relmq__inbox_add_where(sql, key);
	relmq__buf_adds(sql, lock);

	relmq_code code = relmq__db_ask(db, sql, &res, err);
	if (code != RELMQ_OK)
		return code;

	MYSQL_ROW row = mysql_fetch_row(res);
	if (row != NULL) {
		*state = (relmq__inbox_state) strtoul(row[STATE], NULL, 10);
		*starts = (unsigned) strtoul(row[ATTEMPTS], NULL, 10);
		if (key.known != NULL)
			*key.known = relmq__hashes_read_known(row + PAYLOAD_HASH);
	}

	if (row != NULL && *state == RELMQ__INBOX_PROCESSING) {
		bool is_skipped = key.skips_external && *row[EXTERNAL] == '1';
		bool is_leased = key.past != NULL && *row[LEASED] == '1';
		if (is_skipped || is_leased)
			*state = RELMQ__INBOX_EXTERNAL;
		if (key.past != NULL)
			*key.past = (relmq__inbox_past){ .has_token = *row[HAS_TOKEN] == '1',
				.external = *row[EXTERNAL] == '1' };
	}

	mysql_free_result(res);
	return RELMQ_OK;
}

static relmq__inbox_state claimed_state(relmq__inbox_key key)
{
	return key.txn_token != 0 ? RELMQ__INBOX_PROCESSING : RELMQ__INBOX_DONE;
}

/* Claims an existing row. Raises a nonzero epoch, which tells a stalled worker of an external handler that it has
 * lost. */
static relmq_code take_over(relmq__db *db, relmq__buf *sql, relmq__inbox_key key, relmq__error *err)
{
	relmq__buf_reset(sql);
	relmq__buf_addf(sql,
	    "UPDATE%s message_inbox SET state = %d, processed_at = NOW(6),"
	    " epoch = epoch + (" RELMQ__SQL_INBOX_WAS_EXTERNAL "), lease_until = NULL, lease_owner = ",
	    utc_hint(db), claimed_state(key));
	relmq__inbox_add_txn_token(sql, key.txn_token);

	if (key.payload_hash != 0)
		relmq__buf_addf(sql, ", payload_hash = %llu, type_hash = NULLIF(%u, 0)",
		    (unsigned long long) key.payload_hash, key.type_hash);
	if (key.key_hash != 0)
		relmq__buf_addf(sql, ", business_key_hash = %llu", (unsigned long long) key.key_hash);
	if (!key.through_view)
		relmq__buf_adds(sql, ", idempotency_key = NULL");
	relmq__inbox_add_where(sql, key);

	return relmq__db_run(db, sql, NULL, err);
}

static void build_claim(const relmq__db *db, relmq__buf *sql, relmq__inbox_key key)
{
	relmq__buf_reset(sql);
	relmq__buf_addf(sql, "INSERT%s IGNORE INTO message_inbox (consumer, msg_id%s, state, processed_at%s) VALUES ",
	    utc_hint(db), key.through_view ? "" : ", payload_hash, type_hash, business_key_hash",
	    key.txn_token != 0 ? ", lease_owner" : "");

	relmq__inbox_add_row(sql, 0, key);
	if (!key.through_view) {
		relmq__hash_add_value(sql, key.payload_hash);
		relmq__hash_add_value(sql, key.type_hash);
		relmq__hash_add_value(sql, key.key_hash);
	}
	relmq__buf_addf(sql, ",%d,NOW(6)%s", claimed_state(key), key.txn_token != 0 ? "," : "");
	if (key.txn_token != 0)
		relmq__inbox_add_txn_token(sql, key.txn_token);
	relmq__buf_adds(sql, ")");
}

/* Reads the idempotency key that once_per has given the message, also if the queue no longer has once_per. */
static relmq_code read_called_as(relmq__db *db, relmq__buf *sql, relmq__inbox_key key, relmq__error *err)
{
	MYSQL_RES *res = NULL;

	relmq__buf_reset(sql);
	relmq__buf_addf(sql, "SELECT LEFT(idempotency_key, %zu) FROM message_inbox", sizeof(key.past->called_as));
	relmq__inbox_add_where(sql, key);
	relmq__buf_adds(sql, " LOCK IN SHARE MODE");

	relmq_code code = relmq__db_ask(db, sql, &res, err);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	if (row != NULL && row[0] != NULL) {
		key.past->called_as_len = mysql_fetch_lengths(res)[0];
		memcpy(key.past->called_as, row[0], key.past->called_as_len);
	}

	mysql_free_result(res);
	return code;
}

/* For an id that has a row already. The INSERT IGNORE has taken a shared lock on that row. The read takes a shared lock
 * too, so that two sessions that ask for the same id do not block each other. */
static relmq_code claim_known(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, relmq__inbox_state *state, relmq__error *err)
{
	unsigned starts;

	/* A locking read sees the latest commit, also one that this transaction's snapshot lacks. */
	relmq_code code = read_row(db, sql, key, " LOCK IN SHARE MODE", state, &starts, err);
	if (code != RELMQ_OK || *state == RELMQ__INBOX_DONE || *state == RELMQ__INBOX_EXTERNAL)
		return code;
	if (*state == RELMQ__INBOX_NONE)
		return relmq__fail(err, RELMQ_EINTERNAL, 0, "the inbox refused the message id");

	if (key.past != NULL && key.past->external) {
		code = read_called_as(db, sql, key, err);
		if (code == RELMQ_OK)
			code = relmq__service_lock(
			    db, sql, relmq__inbox_key_of_calls(key, key.past), &key.past->served, err);
		if (key.past->served)
			key.txn_token = 0;
	}
	return code == RELMQ_OK ? take_over(db, sql, key, err) : code;
}

relmq_code relmq__inbox_claim_one(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, relmq__inbox_state *state, relmq__error *err)
{
	bool inserted = false;
	uint64_t affected = 0;
	*state = RELMQ__INBOX_NONE;

	build_claim(db, sql, key);
	relmq_code code = relmq__db_run(db, sql, &affected, err);
	if (code == RELMQ_OK)
		code = relmq__db_inserted(db, sql, affected, &inserted, err);

	return code != RELMQ_OK || inserted ? code : claim_known(db, sql, key, state, err);
}

relmq_code relmq__inbox_begin_with(relmq__db *db, relmq__multi_query *multi, relmq__buf *sql, relmq__inbox_key key,
    relmq__inbox_state *state, relmq__error *err)
{
	bool inserted = false;
	*state = RELMQ__INBOX_NONE;

	build_claim(db, sql, key);
	size_t claim = relmq__multi_query_add(multi, sql, RELMQ__MULTI_PLAIN);
	relmq__inbox_send_claim_ahead(multi, key.txn_token);

	relmq_code code = relmq__multi_query_run(db, multi, err);
	if (code == RELMQ_OK)
		code = relmq__db_inserted(db, sql, multi->results[claim].affected, &inserted, err);
	return code != RELMQ_OK || inserted ? code : claim_known(db, sql, key, state, err);
}

relmq_code relmq__inbox_record_start(
    relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq__inbox_state *state, unsigned *starts, relmq__error *err)
{
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "INSERT INTO message_inbox (consumer, msg_id, state, processed_at, attempts) VALUES ");
	relmq__inbox_add_row(sql, 0, relmq__inbox_key_of(d));

	relmq__buf_addf(sql,
	    ",%d,NOW(6),1) ON DUPLICATE KEY UPDATE"
	    " processed_at = CASE WHEN state = %d THEN NOW(6) ELSE processed_at END,"
	    " attempts = CASE WHEN state = %d THEN attempts + 1 ELSE attempts END",
	    RELMQ__INBOX_PROCESSING, RELMQ__INBOX_PROCESSING, RELMQ__INBOX_PROCESSING);

	relmq_code code = relmq__db_run(db, sql, NULL, err);
	return code == RELMQ_OK ? read_row(db, sql, relmq__inbox_key_of(d), "", state, starts, err) : code;
}

relmq_code relmq__inbox_reset_starts(relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq__error *err)
{
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "UPDATE message_inbox SET " RELMQ__SQL_INBOX_NO_STARTS);
	relmq__inbox_add_where(sql, relmq__inbox_key_of(d));
	relmq__buf_addf(sql, " AND state = %d", RELMQ__INBOX_PROCESSING);
	return relmq__db_run(db, sql, NULL, err);
}
