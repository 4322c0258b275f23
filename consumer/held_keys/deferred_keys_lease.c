/* consumer/held_keys/deferred_keys_lease.c - keeps the process's lease in relmq_lease, and frees the rows of dead
 * processes.
 *
 * Each UPDATE of a row in message_deferred writes its payload to the binary log twice. So a row is leased once, for a
 * long time, and names its owner. The owner renews only its own small row. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "consumer/held_keys/deferred_keys.h"
#include "consumer/threads/liveness.h"
#include "db/literal.h"
#include "db/times.h"
#include "records/queues/sift.h"

enum {
	PAGE_ROWS = 1000,
	ROW_LEASE_MS = 900000, /* the row of a killed process is freed sooner, when its owner's lease has ended */
	LEASE_LEAST_MS = 10000 /* assumed for another consumer's lease, whose setting is not known */
};

long long relmq__deferred_keys_longest_lease_us(const relmq__deferred_keys *keys)
{
	int64_t least_ms = RELMQ_FAIL_NUMBER("consumer.least_lease_ms", LEASE_LEAST_MS);
	return relmq__max(keys->lease_ms, least_ms) * 1000LL;
}

/* --- the process's lease ------------------------------------------------------------------ */

relmq_code relmq__deferred_keys_hold_lease(relmq__deferred_keys *keys, relmq__error *err)
{
	relmq_code code = relmq__db_runf(keys->db, NULL, err,
	    "INSERT INTO relmq_lease (owner, expires_at) VALUES (%s:bytes, " RELMQ__FROM_NOW ")"
	    " ON DUPLICATE KEY UPDATE expires_at = VALUES(expires_at)",
	    keys->owner, (long long) keys->lease_ms * 1000);

	keys->has_lease = keys->has_lease || code == RELMQ_OK;
	return code;
}

relmq_code relmq__deferred_keys_end_lease(relmq__deferred_keys *keys, relmq__error *err)
{
	if (!keys->has_lease)
		return RELMQ_OK;
	keys->has_lease = false;
	return relmq__db_runf(keys->db, NULL, err, "DELETE FROM relmq_lease WHERE owner = %s:bytes", keys->owner);
}

/* A live owner renews its lease before the cut one ends. */
relmq_code relmq__deferred_keys_tidy_leases(relmq__deferred_keys *keys, relmq__error *err)
{
	long long longest_us = relmq__deferred_keys_longest_lease_us(keys);
	int64_t any = 0;

	relmq_code code = relmq__db_number(keys->db, 0, &any, err, "SELECT 1 FROM relmq_lease LIMIT 1");
	if (code == RELMQ_OK && any)
		code = relmq__db_runf(
		    keys->db, NULL, err, "DELETE FROM relmq_lease WHERE expires_at < NOW(6) - INTERVAL 1 HOUR");
	if (code == RELMQ_OK && any)
		code = relmq__db_runf(keys->db, NULL, err,
		    "UPDATE relmq_lease SET expires_at = " RELMQ__FROM_NOW " WHERE expires_at > " RELMQ__FROM_NOW,
		    longest_us, longest_us);

	return code;
}

/* --- the leases of rows ------------------------------------------------------------------- */

/* The lease grows with the time in flight, so that even a call of a day needs only a few renewals. */
int64_t relmq__deferred_keys_set_lease(const relmq__deferred_keys *keys, int64_t taken_ms, relmq__buf *how)
{
	int64_t now_ms = relmq__now_ms(),
	        ms = keys->has_lease ? ROW_LEASE_MS + 3 * (now_ms - taken_ms) : keys->lease_ms;
	relmq__sql_addf(how, " SET d.next_attempt_at = " RELMQ__FROM_NOW ", d.lease_lock = %s:bytes",
	    (long long) ms * 1000, keys->owner);
	return now_ms + ms;
}

static bool needs_renewal(
    const relmq__deferred_keys *keys, const relmq__key_batch *batch, unsigned queue_index, int64_t now_ms)
{
	return batch->ds[0]->queue_index == queue_index &&
	    (!keys->has_lease || batch->leased_until_ms - now_ms < ROW_LEASE_MS / 3);
}

relmq_code relmq__deferred_keys_renew(
    relmq__deferred_keys *keys, struct relmq__key_batch_list *list, unsigned queue_index, relmq__error *err)
{
	relmq__buf how = { 0 };
	int64_t now_ms = relmq__now_ms(), taken_ms = now_ms;

	for (const relmq__key_batch *batch = TAILQ_FIRST(list); batch != NULL; batch = TAILQ_NEXT(batch, link)) {
		if (!needs_renewal(keys, batch, queue_index, now_ms))
			continue;
		relmq__deferred_keys_name_taken(keys, batch->ds[0], 0);
		taken_ms = relmq__min(taken_ms, batch->taken_ms);
		keys->has_far_leases = keys->has_far_leases || keys->has_lease;
	}

	int64_t until_ms = relmq__deferred_keys_set_lease(keys, taken_ms, &how);
	relmq_code code = relmq__deferred_keys_change(keys, relmq__buf_text(&how), err);

	for (relmq__key_batch *batch = TAILQ_FIRST(list); code == RELMQ_OK && batch != NULL;
	     batch = TAILQ_NEXT(batch, link))
		if (needs_renewal(keys, batch, queue_index, now_ms))
			batch->leased_until_ms = until_ms;

	relmq__buf_free(&how);
	return code;
}

/* --- dead processes ----------------------------------------------------------------------- */

void relmq__deferred_keys_add_is_dead(const relmq__deferred_keys *keys, relmq__buf *sql)
{
	relmq__sql_addf(sql,
	    "%d AND owner <> %s:bytes AND (expires_at <= NOW(6) OR %d AND owner LIKE '" RELMQ__LOCK_PREFIX "%%'"
	    " AND IS_FREE_LOCK(owner))",
	    !keys->in_grace, keys->owner, keys->has_lock && relmq__now_ms() >= keys->trusts_locks_at_ms);
}

relmq_code relmq__deferred_keys_find_dead(relmq__deferred_keys *keys, int64_t *checksum, relmq__error *err)
{
	relmq__deferred_keys_begin(keys, "SELECT SUM(1 + CRC32(CONCAT(owner, expires_at))) FROM relmq_lease WHERE ");
	relmq__deferred_keys_add_is_dead(keys, &keys->sql);
	return relmq__db_number(keys->db, 0, checksum, err, "%s", relmq__buf_text(&keys->sql));
}

static void add_range(const relmq__deferred_keys *keys, const relmq__lease_search *search, relmq__buf *sql)
{
	relmq__buf_adds(sql, "next_attempt_at > NOW(6)");
	if (search->after_us != 0)
		relmq__buf_addf(sql, " AND next_attempt_at > " RELMQ__TIME_AT("%lld"), (long long) search->after_us);
	if (!search->reads_all)
		relmq__buf_addf(sql, " AND next_attempt_at <= " RELMQ__FROM_NOW,
		    ROW_LEASE_MS * 1000LL + relmq__deferred_keys_longest_lease_us(keys));
}

relmq_code relmq__deferred_keys_sift_leases(relmq__deferred_keys *keys, const relmq__lease_search *search,
    const char **consumers, size_t count, relmq__error *err)
{
	relmq__sought_rows rows = relmq__any_deferred_row;
	relmq__deferred_keys_begin(keys, "");
	add_range(keys, search, &keys->sql);
	rows.condition = relmq__buf_text(&keys->sql);
	return relmq__sift(keys->db, &rows, consumers, count, err);
}

#define OF_CONSUMER " FROM message_deferred FORCE INDEX (due) WHERE consumer = %s:bytes AND "

/* Sets *end_us to the due time that ends the search's next page, or to 0 if that page is the last. */
static relmq_code find_page_end(relmq__deferred_keys *keys, const char *consumer, const relmq__lease_search *search,
    int64_t *end_us, relmq__error *err)
{
	relmq__deferred_keys_begin(keys, "");
	add_range(keys, search, &keys->sql);
	return relmq__db_number(keys->db, 0, end_us, err,
	    "SELECT %s" OF_CONSUMER "%s ORDER BY next_attempt_at LIMIT 1 OFFSET %d", RELMQ__EPOCH_US("next_attempt_at"),
	    consumer, relmq__buf_text(&keys->sql), PAGE_ROWS);
}

static relmq_code read_page(
    relmq__deferred_keys *keys, const char *consumer, relmq__lease_search *search, MYSQL_RES **rows, relmq__error *err)
{
	int64_t end_us = 0;
	relmq_code code = find_page_end(keys, consumer, search, &end_us, err);
	if (code != RELMQ_OK)
		return code;

	relmq__deferred_keys_begin(keys, "");
	relmq__sql_addf(
	    &keys->sql, "SELECT position, CRC32(lease_lock), lease_lock = %s:bytes" OF_CONSUMER, keys->owner, consumer);
	add_range(keys, search, &keys->sql);
	if (end_us != 0)
		relmq__buf_addf(&keys->sql, " AND next_attempt_at <= " RELMQ__TIME_AT("%lld"), (long long) end_us);
	relmq__sql_addf(&keys->sql,
	    " AND starts > 0 AND (lease_lock = %s:bytes OR lease_lock IN (SELECT owner FROM relmq_lease WHERE ",
	    keys->owner);
	relmq__deferred_keys_add_is_dead(keys, &keys->sql);
	relmq__buf_adds(&keys->sql, "))");

	search->after_us = end_us;
	return relmq__db_ask(keys->db, &keys->sql, rows, err);
}

/* A row is leased by this process but not in flight after a take whose COMMIT got no answer, or after the database has
 * gone back. The UPDATE checks each row's owner again: another process may have freed and taken the row meanwhile. */
relmq_code relmq__deferred_keys_end_dead_leases(relmq__deferred_keys *keys, const char *consumer,
    const relmq__idset *in_flight, relmq__lease_search *search, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = read_page(keys, consumer, search, &rows, err);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		uint64_t position = strtoull(row[0], NULL, 10);
		if (row[2][0] == '1' && relmq__idset_has(in_flight, position))
			continue;
		relmq__deferred_keys_name(keys, position, strtoull(row[1], NULL, 10));
		search->found = true;
	}
	mysql_free_result(rows);

	if (code != RELMQ_OK)
		return code;
	return relmq__deferred_keys_change(
	    keys, " AND d.starts > 0 AND CRC32(d.lease_lock) = j.n SET d.next_attempt_at = NOW(6)", err);
}
