/* consumer/held_keys/deferred_keys_wake.c - restarts stalled lists. Other sessions work in the lists, and there
 * may be one for each key. So they are read without a lock, a page at a time, and locked rows are skipped. A single
 * UPDATE would lock all lists: an UPDATE of several tables also locks what it only reads, even in READ COMMITTED. */
#include <stdio.h>
#include <stdlib.h>

#include "consumer/held_keys/deferred_keys.h"
#include "db/list.h"
#include "db/literal.h"
#include "db/times.h"
#include "dlx/table/placeholder.h"
#include "records/message/inbox.h"

enum { HEALTHY, STALLED, LEASED_TOO_FAR, PLACEHOLDER };
enum { LIST_POSITION, LIST_KEY, LIST_STATE };

#define LEASED RELMQ__SQL_DEFERRED_LEASED("d")

/* Selects the next page of lists in the order of their keys, and the state of each. A row that has never failed is due
 * at once. So if it was created in the future, the clock has gone back, and the list counts as stalled. */
static void build_page(relmq__deferred_keys *keys, const char *consumer, size_t lists)
{
	relmq__deferred_keys_begin(keys, "");
	relmq__buf_addf(&keys->sql,
	    "SELECT f.position, f.business_key, CASE WHEN d.next_attempt_at IS NULL OR (d.starts = 0 AND"
	    " (d.attempts = 0 AND d.created_at > NOW(6) OR " RELMQ__SQL_DEFERRED_IS_DONE ")) THEN %d"
	    " WHEN " RELMQ__SQL_IS_PLACEHOLDER("d") " THEN %d WHEN " LEASED " + INTERVAL %lld MICROSECOND",
	    STALLED, PLACEHOLDER, relmq__deferred_keys_longest_lease_us(keys));

	/* A live process has leased its rows for a long time. */
	relmq__buf_adds(&keys->sql, " AND (SELECT 1 FROM relmq_lease WHERE owner = d.lease_lock AND NOT (");
	relmq__deferred_keys_add_is_dead(keys, &keys->sql);
	relmq__buf_adds(&keys->sql, ")) IS NULL");

	relmq__buf_addf(&keys->sql,
	    " THEN %d ELSE %d END"
	    " FROM (SELECT business_key, MIN(position) AS position FROM message_deferred"
	    " WHERE consumer = ",
	    LEASED_TOO_FAR, HEALTHY);

	relmq__deferred_keys_add_consumer(keys, consumer);
	relmq__buf_adds(&keys->sql, " AND business_key > ");
	relmq__sql_bytes(&keys->sql, keys->woken.data, keys->woken.len);
	relmq__buf_addf(&keys->sql,
	    " GROUP BY business_key ORDER BY business_key LIMIT %zu) f"
	    " STRAIGHT_JOIN message_deferred d ON d.position = f.position ORDER BY f.business_key",
	    lists);
}

/* Names the stalled lists' first rows for the next change, and lists the positions of placeholders in
 * `placeholders`. */
static relmq_code find_stalled(
    relmq__deferred_keys *keys, const char *consumer, size_t *left, relmq__buf *placeholders, relmq__error *err)
{
	MYSQL_RES *lists;
	build_page(keys, consumer, *left);

	relmq_code code = relmq__db_ask(keys->db, &keys->sql, &lists, err);
	if (code != RELMQ_OK) {
		relmq__buf_reset(&keys->woken); /* the next call may be for another consumer, so start over */
		return code;
	}

	*left -= (size_t) mysql_num_rows(lists);
	relmq__buf_reset(&keys->woken);

	for (MYSQL_ROW row; (row = mysql_fetch_row(lists)) != NULL;) {
		uint64_t state = strtoull(row[LIST_STATE], NULL, 10);
		uint64_t position = strtoull(row[LIST_POSITION], NULL, 10);
		if (state == PLACEHOLDER)
			relmq__list_number(placeholders, position);
		else if (state != HEALTHY)
			relmq__deferred_keys_name(keys, position, state);

		relmq__buf_reset(&keys->woken);
		if (*left == 0)
			relmq__buf_add(&keys->woken, row[LIST_KEY], mysql_fetch_lengths(lists)[LIST_KEY]);
	}

	mysql_free_result(lists);
	return RELMQ_OK;
}

static relmq_code restart_stalled(relmq__deferred_keys *keys, relmq__error *err)
{
	char how[320]; /* checks each state again: a row may have been taken or settled meanwhile */
	(void) snprintf(how, sizeof(how),
	    " AND IF(j.n = %d, d.next_attempt_at IS NULL OR d.starts = 0, " LEASED ")"
	    " SET d.next_attempt_at = " RELMQ__NOW_PLUS("IF(j.n = %d, 0, %lld)"),
	    STALLED, STALLED, relmq__deferred_keys_longest_lease_us(keys));
	return relmq__deferred_keys_change(keys, how, err);
}

/* A DELETE or a replay by SQL changes only message_parked. If the parked message was dropped
 * so, its key goes on. If it was replayed so, it runs in its place, and the copy that was sent is a duplicate. A
 * placeholder that has counted a copy also runs, because that copy may have been sent anew after the drop. */
static relmq_code follow_parked_rows(relmq__deferred_keys *keys, const relmq__buf *placeholders, relmq__error *err)
{
	enum { POSITION, PARKED_ID, IS_GONE };
	MYSQL_RES *rows = NULL;

	relmq__deferred_keys_begin(keys, "");
	relmq__list_join(&keys->sql, "SELECT d.position, d.parked_id, p.id IS NULL AND d.copies = 0 FROM", placeholders,
	    RELMQ__LIST_ID,
	    RELMQ__JOIN_BY_POSITION " LEFT JOIN message_parked p ON p.id = d.parked_id AND p.placeholder = d.position"
	                            " WHERE d.parked_id IS NOT NULL AND (p.id IS NULL OR p.replayed_at IS NOT NULL)");
	relmq_code code = relmq__db_ask(keys->db, &keys->sql, &rows, err);
	if (code == RELMQ_EDB &&
	    keys->db->class == RELMQ__DB_PERMANENT) /* the queue may have lost on_park and its right */
		return RELMQ_OK;

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		const relmq__placeholder p = { .position = strtoull(row[POSITION], NULL, 10),
			.parked_id = strtoull(row[PARKED_ID], NULL, 10) };
		if (row[IS_GONE][0] == '1')
			code = relmq__placeholders_remove(keys->db, &p, 1, err);
		else
			code = relmq__db_runf(keys->db, NULL, err,
			    "UPDATE message_deferred d SET parked_id = NULL, attempts = 0, reason = NULL,"
			    " next_attempt_at = NOW(6) WHERE position = %llu AND parked_id = %llu",
			    (unsigned long long) p.position, (unsigned long long) p.parked_id);
	}

	mysql_free_result(rows);
	return code;
}

relmq_code relmq__deferred_keys_wake(relmq__deferred_keys *keys, const char *consumer, size_t *lists, relmq__error *err)
{
	relmq__buf placeholders = { 0 };
	relmq_code code = find_stalled(keys, consumer, lists, &placeholders, err);
	if (code == RELMQ_OK)
		code = restart_stalled(keys, err);
	if (code == RELMQ_OK && placeholders.len > 0)
		code = follow_parked_rows(keys, &placeholders, err);

	relmq__buf_free(&placeholders);
	return code;
}
