/* consumer/held_keys/deferred_keys_wake.c - restarts stalled lists. Other sessions work in the lists, and there
 * may be one for each key. So they are read without a lock, a page at a time, and locked rows are skipped. A single
 * UPDATE would lock all lists: an UPDATE of several tables also locks what it only reads, even in READ COMMITTED. */
#include <stdio.h>
#include <stdlib.h>

#include "consumer/held_keys/deferred_keys.h"
#include "db/literal.h"
#include "db/times.h"
#include "records/inbox.h"

enum { HEALTHY, STALLED, LEASED_TOO_FAR };
enum { LIST_POSITION, LIST_KEY, LIST_STATE };

#define LEASED RELMQ__SQL_DEFERRED_LEASED("d")

/* Selects the next page of lists in the order of their keys, and the state of each. A row that has never failed is due
 * at once. So if it was created in the future, the clock has gone back, and the list counts as stalled. */
static void build_page(relmq__deferred_keys *keys, const char *consumer, size_t lists)
{
	relmq__deferred_keys_begin(keys, "");
	relmq__buf_addf(&keys->sql,
	    "SELECT f.position, f.business_key, CASE WHEN d.next_attempt_at IS NULL OR (d.starts = 0 AND"
	    " (d.attempts = 0 AND d.created_at > NOW(6) OR"
	    " (SELECT i.state FROM message_inbox i WHERE i.consumer = d.consumer AND i.msg_id = d.msg_id)"
	    " = " RELMQ__SQL_INBOX_DONE ")) THEN %d"
	    " WHEN " LEASED " + INTERVAL %lld MICROSECOND",
	    STALLED, relmq__deferred_keys_longest_lease_us(keys));

	if (keys->may_lease) { /* a live process has leased its rows for a long time */
		relmq__buf_adds(&keys->sql, " AND (SELECT 1 FROM relmq_lease WHERE owner = d.lease_lock AND NOT (");
		relmq__deferred_keys_add_is_dead(keys, &keys->sql);
		relmq__buf_adds(&keys->sql, ")) IS NULL");
	}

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

static relmq_code find_stalled(relmq__deferred_keys *keys, const char *consumer, size_t *left, relmq_error *err)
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
		if (state != HEALTHY)
			relmq__deferred_keys_name(keys, strtoull(row[LIST_POSITION], NULL, 10), state);
		relmq__buf_reset(&keys->woken);
		if (*left == 0)
			relmq__buf_add(&keys->woken, row[LIST_KEY], mysql_fetch_lengths(lists)[LIST_KEY]);
	}

	mysql_free_result(lists);
	return RELMQ_OK;
}

relmq_code relmq__deferred_keys_wake(relmq__deferred_keys *keys, const char *consumer, size_t *lists, relmq_error *err)
{
	relmq_code code = find_stalled(keys, consumer, lists, err);
	if (code != RELMQ_OK)
		return code;

	char how[320]; /* checks each state again: a row may have been taken or settled meanwhile */
	(void) snprintf(how, sizeof(how),
	    " AND IF(j.n = %d, d.next_attempt_at IS NULL OR d.starts = 0, " LEASED ")"
	    " SET d.next_attempt_at = " RELMQ__NOW_PLUS("IF(j.n = %d, 0, %lld)"),
	    STALLED, STALLED, relmq__deferred_keys_longest_lease_us(keys));
	return relmq__deferred_keys_change(keys, how, err);
}
