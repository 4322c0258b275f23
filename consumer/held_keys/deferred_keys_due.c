/* consumer/held_keys/deferred_keys_due.c - says when each queue's next new row, and its next waiting row, is due.
 *
 * The index `due` does not tell a new row from one that waits for the service, and a queue may have 100,000 of those.
 * A further index would slow every message down. So the key scheduler remembers a time before which all due rows wait,
 * and moves that time over the waiting rows once.
 *
 * An open snapshot keeps a deleted entry in that index for each due time and each lease of the past. A quick poll
 * reads only the entries around the present. */
#include <stdio.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "consumer/held_keys/deferred_keys.h"
#include "db/times.h"
#include "records/queues/sift.h"

enum {
	PAGE_ROWS = 500,
	AHEAD_MS = 1000,      /* how far a poll reads ahead, if it does not read all */
	COMMIT_US = 1'000'000 /* a new row is expected to be committed this long after its due time at the latest */
};
enum { INDEX, NOW_US, FIRST_US, NEW_US, WAITING_US, LAST_US, ROWS, COLUMNS };

#define OF_CONSUMER  " FROM message_deferred FORCE INDEX (due) WHERE consumer = %s:bytes"
#define FIRST_DUE_US RELMQ__EPOCH_US("MIN(next_attempt_at)")

/* `column` is not in the index. Otherwise MySQL would read the whole index of a table that seems to be empty. */
static void add_page(relmq__buf *sql, const char *column, const char *consumer, int64_t from_us, int rows)
{
	relmq__buf_addf(sql, " FROM (SELECT " RELMQ__ENDS_AT_RANGE " next_attempt_at AS t, %s", column);
	relmq__sql_addf(
	    sql, OF_CONSUMER " AND next_attempt_at >= " RELMQ__TIME_AT("%lld"), consumer, (long long) from_us);
	relmq__buf_addf(sql, " AND next_attempt_at <= " RELMQ__NOW_PLUS("%d") " ORDER BY next_attempt_at LIMIT %d) s)",
	    AHEAD_MS * 1000, rows);
}

static bool reads_all(const relmq__next_due *due, bool quick)
{
	return !quick || due->empty_before_us == 0 || due->waits_before_us != 0;
}

static void add_select(relmq__buf *sql, size_t index, const relmq__next_due *due, bool quick)
{
	relmq__buf_addf(
	    sql, "%s(SELECT %zu, " RELMQ__EPOCH_US("NOW(6)") ", ", sql->len > 0 ? " UNION ALL " : "", index);
	if (due->waits_before_us != 0) {
		relmq__sql_addf(sql, "(SELECT " FIRST_DUE_US OF_CONSUMER "), ", due->consumer);
		relmq__buf_adds(sql, RELMQ__EPOCH_US("MIN(IF(judged_at IS NULL, t, NULL))") ", ");
		relmq__buf_adds(sql,
		    RELMQ__EPOCH_US("MIN(IF(judged_at IS NULL, NULL, t))") ", " RELMQ__EPOCH_US("MAX(t)") ", COUNT(*)");
		add_page(sql, "judged_at", due->consumer, due->waits_before_us, PAGE_ROWS);
	} else if (reads_all(due, quick)) {
		relmq__sql_addf(sql, FIRST_DUE_US ", 0, 0, 0, 0" OF_CONSUMER ")", due->consumer);
	} else {
		relmq__buf_adds(sql, RELMQ__EPOCH_US("MIN(t)") ", 0, 0, 0, 0");
		add_page(sql, "attempts", due->consumer, due->empty_before_us, 1);
	}
}

static int64_t wait_ms(int64_t at_us, int64_t now_us)
{
	if (at_us == 0)
		return INT64_MAX;
	return at_us > now_us ? (at_us - now_us) / 1000 + 1 : 0;
}

static void read_times(relmq__next_due *due, const int64_t n[COLUMNS], bool quick)
{
	int64_t latest_ms = reads_all(due, quick) ? INT64_MAX : AHEAD_MS;
	due->empty_before_us = relmq__min(n[FIRST_US] != 0 ? n[FIRST_US] : INT64_MAX, n[NOW_US] - COMMIT_US);

	/* Waiting rows with the same due time as the first new row may fill a take of new rows. */
	bool new_is_first = n[FIRST_US] == n[NEW_US] && (n[FIRST_US] == 0 || n[FIRST_US] != n[WAITING_US]);
	if (due->waits_before_us == 0 || new_is_first) { /* no waiting row is in front, or no row at all */
		due->waits_before_us = 0;
		due->new_us = n[FIRST_US];
		due->new_ms = relmq__min(wait_ms(n[FIRST_US], n[NOW_US]), latest_ms);
		return;
	}

	bool may_be_more = n[NEW_US] == 0 && n[ROWS] == PAGE_ROWS;
	int64_t passed_us = n[NOW_US];
	if (n[NEW_US] != 0)
		passed_us = n[NEW_US];
	else if (may_be_more)
		passed_us = n[LAST_US] + 1;
	passed_us = relmq__min(passed_us, n[NOW_US] - COMMIT_US);

	due->new_us = n[NEW_US];
	due->new_ms = may_be_more && passed_us > n[LAST_US] ? 1 : wait_ms(n[NEW_US], n[NOW_US]);
	due->waiting_ms = wait_ms(n[FIRST_US], n[NOW_US]);

	if (due->waits_before_us > n[NOW_US] + 1) /* the database's clock has gone back */
		due->waits_before_us = RELMQ__BEFORE_ALL_ROWS_US;
	else if (passed_us > due->waits_before_us)
		due->waits_before_us = passed_us;
}

relmq_code relmq__deferred_keys_due(
    relmq__deferred_keys *keys, relmq__next_due *due, size_t count, bool quick, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq__deferred_keys_begin(keys, "");

	for (size_t i = 0; i < count; i++) {
		if (due[i].consumer == NULL)
			continue;
		due[i].new_ms = due[i].waiting_ms = INT64_MAX;
		due[i].new_us = 0;
		add_select(&keys->sql, i, &due[i], quick);
	}

	relmq_code code =
	    keys->sql.len > 0 || keys->sql.failed ? relmq__db_ask(keys->db, &keys->sql, &rows, err) : RELMQ_OK;

	for (MYSQL_ROW row; rows != NULL && (row = mysql_fetch_row(rows)) != NULL;) {
		int64_t numbers[COLUMNS];
		for (int i = 0; i < COLUMNS; i++)
			numbers[i] = relmq__field_number(row[i]);
		if ((size_t) numbers[INDEX] < count)
			read_times(&due[numbers[INDEX]], numbers, quick);
	}
	mysql_free_result(rows);

	return code;
}

relmq_code relmq__deferred_keys_sift_due(
    relmq__deferred_keys *keys, const char **consumers, size_t count, relmq__error *err)
{
	char soon[64];
	relmq__sought_rows rows = relmq__any_deferred_row;
	(void) snprintf(soon, sizeof(soon), "next_attempt_at <= " RELMQ__NOW_PLUS("%d"), AHEAD_MS * 1000);
	rows.condition = soon;
	return relmq__sift(keys->db, &rows, consumers, count, err);
}

/* Reads upwards to the end of the index, and so passes none of the deleted entries of older rows. */
relmq_code relmq__deferred_keys_newest(relmq__deferred_keys *keys, int64_t *position, bool *too_many,
    void (*fn)(void *arg, const char *consumer, int64_t due_us), void *arg, relmq__error *err)
{
	enum { POSITION, CONSUMER, DUE_US };
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(keys->db, &rows, err,
	    "SELECT position, consumer, CASE WHEN next_attempt_at <= NOW(6) THEN %s"
	    " WHEN next_attempt_at IS NOT NULL AND starts = 0 THEN 0 END"
	    " FROM message_deferred FORCE INDEX (position) WHERE position > %lld ORDER BY position LIMIT %d",
	    RELMQ__EPOCH_US("next_attempt_at"), (long long) *position, PAGE_ROWS);

	*too_many = code == RELMQ_OK && mysql_num_rows(rows) == PAGE_ROWS;
	for (MYSQL_ROW row; code == RELMQ_OK && !*too_many && (row = mysql_fetch_row(rows)) != NULL;) {
		*position = relmq__field_number(row[POSITION]);
		if (row[DUE_US] != NULL)
			fn(arg, row[CONSUMER], relmq__field_number(row[DUE_US]));
	}
	mysql_free_result(rows);

	return *too_many ? relmq__db_number(keys->db, 0, position, err, "SELECT MAX(position) FROM message_deferred")
	                 : code;
}
