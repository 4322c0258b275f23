/* publisher/store/settle.c - the statements for confirmed, refused and taken rows, and for finding locked ones. */
#include "publisher/store/settle.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/failpoint.h"
#include "db/list.h"
#include "db/times.h"
#include "outbox/status.h"

/* The database can reuse ids: after TRUNCATE, a restored backup, or a failover to a replica that lagged. An outcome
 * must not be applied to another row that has the same id now. */
#define ROW_COLUMNS "id BIGINT UNSIGNED, epoch BIGINT UNSIGNED, msg INT UNSIGNED"
#define JOIN_ROW    RELMQ__JOIN_BY_ID("message_outbox", "o") " AND CRC32(o.msg_id) = j.msg"
#define JOIN_LEASE  " STRAIGHT_JOIN outbox_lease l ON l.shard = o.shard AND l.epoch = j.epoch"

static void name_row(relmq__buf *list, const relmq__lease *lease, const relmq__row *row)
{
	relmq__list_row(list);
	relmq__list_number(list, row->id);
	relmq__list_number(list, relmq__lease_epoch(lease, row->shard, row->epoch));
	relmq__list_number(list, row->msg_hash);
}

enum { RUN_ROWS = 16 }; /* a shorter run is no cheaper as a range */

static int by_id(const void *a, const void *b)
{
	uint64_t x = (*(relmq__row *const *) a)->id, y = (*(relmq__row *const *) b)->id;
	return x < y ? -1 : x > y;
}

/* A run has no gap, so its range holds no row that is not committed yet. But the server also locks the row behind a
 * range: the range ends one row early, and that row is named by id. */
void relmq__settle_add_ids(relmq__buf *sql, const uint64_t *ids, size_t n)
{
	relmq__buf singles = { 0 };

	relmq__buf_adds(sql, "(");
	for (size_t first = 0, last; first < n; first = last + 1) {
		for (last = first; last + 1 < n && ids[last + 1] == ids[last] + 1;)
			last++;

		if (last - first + 1 >= RUN_ROWS) {
			RELMQ_FAIL_POINT("publisher.range");
			relmq__buf_addf(sql, "o.id BETWEEN %llu AND %llu OR ", (unsigned long long) ids[first],
			    (unsigned long long) ids[last - 1]);
			first = last;
		}
		for (size_t i = first; i <= last; i++)
			relmq__buf_addf(&singles, ",%llu", (unsigned long long) ids[i]);
	}

	sql->failed = sql->failed || singles.failed;
	relmq__buf_addf(sql, "o.id IN (%s))", singles.len > 0 ? singles.data + 1 : "");
	relmq__buf_free(&singles);
}

/* Appends the conditions that a row is still the same message, and its shard still this relay's. A row's id and message
 * id make one signed number, which the server finds in a list fastest. The server reads and locks the leases once, as a
 * bit for each shard. */
static void add_fences(relmq__buf *sql, const relmq__lease *lease, relmq__row *const *rows, size_t n)
{
	uint32_t shards = 0;

	relmq__buf_adds(sql, " AND CAST((o.id & 2147483647) << 32 | CRC32(o.msg_id) AS SIGNED) IN (-1");
	for (size_t i = 0; i < n; i++) {
		unsigned shard = rows[i]->shard;
		unsigned long long identity = (rows[i]->id & INT32_MAX) << 32 | rows[i]->msg_hash;
		shards |= 1U << shard;
		if (relmq__lease_epoch(lease, shard, rows[i]->epoch) == lease->shards[shard].epoch)
			relmq__buf_addf(sql, ",%llu", identity);
	}

	relmq__sql_addf(sql,
	    ") AND (SELECT BIT_OR(1 << l.shard) FROM outbox_lease l FORCE INDEX (PRIMARY)"
	    " WHERE l.owner = %s:text AND (FALSE",
	    lease->owner);
	for (unsigned i = 0; i < RELMQ__SHARDS; i++)
		if ((shards >> i & 1U) != 0)
			relmq__buf_addf(
			    sql, " OR l.shard = %u AND l.epoch = %llu", i, (unsigned long long) lease->shards[i].epoch);
	relmq__buf_adds(sql, ") LOCK IN SHARE MODE) >> o.shard & 1");
}

/* `by_ranges`: with the outbox as the statement's only table, the server changes each row as it meets the row, and
 * FORCE INDEX keeps it from reading the whole table. Otherwise a join from a list looks each row up twice, but can
 * touch no other row. */
relmq_code relmq__settle_confirmed(relmq__db *db, const relmq__lease *lease, relmq__buf *sql, relmq__row **rows,
    size_t n, const relmq__settings *settings, bool by_ranges, uint64_t *settled, relmq__error *err)
{
	bool keep_sent = settings->publisher.keep_sent;
	relmq__buf set_sent = { 0 };

	/* A dropped event keeps a last_error, which tells `relmq trace` that no queue has it. */
	relmq__buf_addf(&set_sent,
	    " SET o.status = " RELMQ__SQL_SENT ", o.next_retry_at = %s, o.last_error = IF(o.id IN (0",
	    settings->audit ? "NOW(6)" : "NULL");
	for (size_t i = 0; i < n; i++)
		if (rows[i]->unroutable == RELMQ__UNROUTABLE_DROP)
			relmq__buf_addf(&set_sent, ",%llu", (unsigned long long) rows[i]->id);
	relmq__buf_adds(&set_sent, "), '" RELMQ__DROPPED_ERROR "', NULL)");
	const char *set = keep_sent && !set_sent.failed ? set_sent.data : "";

	/* The statement changes a row only while this relay's lease has the epoch under which the row was read. */
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, keep_sent ? "UPDATE" : "DELETE o FROM");
	if (by_ranges) {
		uint64_t ids[RELMQ__SETTLE_MAX] = { 0 };
		assert(n <= RELMQ__SETTLE_MAX);
		qsort(rows, n, sizeof(*rows), by_id);
		for (size_t i = 0; i < n; i++)
			ids[i] = rows[i]->id;
		relmq__buf_addf(sql, " message_outbox o FORCE INDEX (PRIMARY)%s WHERE ", set);
		relmq__settle_add_ids(sql, ids, n);
		add_fences(sql, lease, rows, n);
	} else {
		relmq__list_begin(sql, "");
		for (size_t i = 0; i < n; i++)
			name_row(sql, lease, rows[i]);
		relmq__list_end(sql, ROW_COLUMNS, JOIN_ROW JOIN_LEASE);
		relmq__sql_addf(sql, "%s WHERE l.owner = %s:text", set, lease->owner);
	}

	sql->failed = sql->failed || set_sent.failed;
	relmq__buf_free(&set_sent);
	return relmq__db_run(db, sql, settled, err);
}

bool relmq__settle_abandons(const relmq__row *row, const relmq__publisher_settings *settings)
{
	return row->item.permanent || (int64_t) row->retry_count + 1 >= settings->max_attempts;
}

static int64_t delay_us(const relmq__row *row, const relmq__publisher_settings *s)
{
	size_t step = row->retry_count < s->retry_delay_count ? row->retry_count : s->retry_delay_count - 1;
	return relmq__jitter_ms(s->retry_delays_ms[step]) * 1000;
}

static void add_refused(
    relmq__buf *list, const relmq__lease *lease, const relmq__row *row, const relmq__publisher_settings *settings)
{
	bool abandon = relmq__settle_abandons(row, settings);

	name_row(list, lease, row);
	relmq__list_number(list, row->status == RELMQ__SCHEDULED ? RELMQ__PENDING : row->status); /* it was taken */
	relmq__list_number(list, row->retry_count);
	relmq__list_number(list, abandon ? RELMQ__ABANDONED : RELMQ__FAILED);
	relmq__list_number(list, abandon ? 0 : (uint64_t) delay_us(row, settings));

	relmq__list_text(list, row->item.reason);
	relmq__list_bytes(list, row->item.exchange.bytes, row->item.exchange.len);
	relmq__list_bytes(list, row->item.routing_key.bytes, row->item.routing_key.len);
}

relmq_code relmq__settle_refused(relmq__db *db, const relmq__lease *lease, relmq__buf *sql, relmq__row *const *rows,
    size_t n, const relmq__publisher_settings *settings, uint64_t *settled, relmq__error *err)
{
	relmq__buf list = { 0 };

	for (size_t i = 0; i < n; i++)
		add_refused(&list, lease, rows[i], settings);

	relmq__buf_reset(sql);
	relmq__list_join(sql, "UPDATE", &list,
	    ROW_COLUMNS ", was INT, tries INT UNSIGNED, becomes INT, delay BIGINT,"
	                " why VARCHAR(1024) CHARACTER SET utf8mb4, exchange VARCHAR(2048) CHARACTER SET ascii,"
	                " routing_key VARCHAR(2048) CHARACTER SET ascii",
	    /* A row that an operator has retried, redirected or skipped since the read stays unchanged. */
	    JOIN_ROW " AND o.status = j.was AND o.retry_count = j.tries"
	             " AND o.exchange = UNHEX(j.exchange) AND o.routing_key = UNHEX(j.routing_key)" JOIN_LEASE);

	relmq__sql_addf(sql,
	    " SET o.status = j.becomes, o.retry_count = o.retry_count + 1, o.last_error = j.why,"
	    " o.next_retry_at = CASE WHEN j.becomes = %d THEN %s END WHERE l.owner = %s:text",
	    RELMQ__FAILED, RELMQ__NOW_PLUS("j.delay"), lease->owner);
	relmq__buf_free(&list);

	return relmq__db_run(db, sql, settled, err);
}

/* The rows are locked, but their new index entries may fall into a gap that an application has locked. MariaDB then
 * gives up at once; MySQL has no wait of under a second. */
relmq_code relmq__settle_make_pending(relmq__db *db, relmq__buf *sql, const uint64_t *ids, size_t n, relmq__error *err)
{
	relmq__buf_reset(sql);
	relmq__list_begin(sql, db->is_mariadb ? "SET STATEMENT innodb_lock_wait_timeout = 0 FOR UPDATE" : "UPDATE");
	for (size_t i = 0; i < n; i++)
		relmq__list_number(sql, ids[i]);
	relmq__list_end(
	    sql, RELMQ__LIST_ID, RELMQ__JOIN_BY_ID("message_outbox", "o") " SET o.status = " RELMQ__SQL_PENDING);
	return db->is_mariadb ? relmq__db_run(db, sql, NULL, err) : relmq__db_run_short_wait(db, sql, NULL, err);
}

relmq_code relmq__settle_make_scheduled(
    relmq__db *db, relmq__buf *sql, const relmq__buf *ids, uint64_t *changed, relmq__error *err)
{
	relmq__buf_reset(sql);
	relmq__list_join(sql, "UPDATE", ids, RELMQ__LIST_ID,
	    RELMQ__JOIN_BY_ID("message_outbox", "o") " SET o.status = " RELMQ__SQL_SCHEDULED " WHERE " RELMQ__IS_EARLY);
	return relmq__db_run_short_wait(db, sql, changed, err);
}

/* --- what others have locked --------------------------------------------------------- */

/* Runs the query, and sets returned[i] for each row whose id it returns. */
static relmq_code find_returned(
    relmq__db *db, const relmq__buf *sql, relmq__row *const *rows, size_t n, bool *returned, relmq__error *err)
{
	MYSQL_RES *res = NULL;

	memset(returned, 0, n * sizeof(*returned));
	relmq_code code = relmq__db_ask(db, sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		uint64_t id = strtoull(row[0], NULL, 10);
		for (size_t i = 0; i < n; i++)
			if (rows[i]->id == id)
				returned[i] = true;
	}
	mysql_free_result(res);
	return code;
}

static void build_select(relmq__buf *sql, relmq__row *const *rows, size_t n, const char *end)
{
	relmq__buf_reset(sql);
	relmq__list_begin(sql, "SELECT o.id FROM" RELMQ__DERIVED);
	for (size_t i = 0; i < n; i++)
		relmq__list_number(sql, rows[i]->id);
	relmq__list_end(sql, RELMQ__LIST_ID, RELMQ__DERIVED_END RELMQ__JOIN_BY_ID("message_outbox", "o"));
	relmq__buf_adds(sql, end);
}

relmq_code relmq__settle_find_locked(
    relmq__db *db, relmq__buf *sql, relmq__row *const *rows, size_t n, bool *locked, relmq__error *err)
{
	bool acquired[RELMQ__SETTLE_MAX];
	assert(n <= RELMQ__SETTLE_MAX);

	build_select(sql, rows, n, " FOR UPDATE SKIP LOCKED");
	relmq_code code = find_returned(db, sql, rows, n, acquired, err);
	if (code != RELMQ_OK)
		return code;

	build_select(sql, rows, n, ""); /* a plain read does not wait for locks either */
	code = find_returned(db, sql, rows, n, locked, err);

	for (size_t i = 0; code == RELMQ_OK && i < n; i++)
		locked[i] = locked[i] && !acquired[i];
	return code;
}
