/* admin/health/inspect/unheld.c - counts the rows that wait behind each destination, and finds the oldest ready row
 * that no failed or locked row and no paused destination holds. Both read the first rows of each shard. */
#include "admin/health/inspect/parts.h"
#include "db/literal.h"
#include "db/times.h"
#include "outbox/indexes.h"
#include "outbox/status.h"

static void add_equals(relmq__buf *sql, const char *column, const json_t *breaker)
{
	const json_t *value = json_object_get(breaker, column);
	if (json_is_string(value))
		relmq__sql_addf(
		    sql, " AND %s = %.*s:bytes", column, (int) json_string_length(value), json_string_value(value));
}

/* Appends conditions that leave out the paused destinations. False: a relay may have paused a destination that its
 * report does not name. */
static bool leave_out_paused(relmq__buf *sql, const relmq__seen_relays *relays)
{
	for (size_t i = 0; i < relays->count; i++) {
		const json_t *breakers = json_object_get(relays->items[i].report, "breakers");
		size_t named = json_array_size(breakers);
		if (relmq__seen_relay_number(&relays->items[i], "stats", "breakers_open") > (int64_t) named)
			return false;

		for (size_t b = 0; b < named; b++) {
			relmq__buf_adds(sql, " AND NOT (TRUE");
			add_equals(sql, "exchange", json_array_get(breakers, b));
			add_equals(sql, "routing_key", json_array_get(breakers, b));
			relmq__buf_adds(sql, ")");
		}
	}
	return relays->part.known;
}

/* A relay names one of its locked rows, and counts the rest. Returns how many are not named. */
static int64_t leave_out_locked(relmq__buf *sql, const relmq__seen_relays *relays)
{
	int64_t unnamed = 0;
	for (size_t i = 0; i < relays->count; i++) {
		int64_t rows = relmq__seen_relay_number(&relays->items[i], "locked", "rows");
		if (rows <= 0)
			continue;
		relmq__buf_addf(
		    sql, " AND o.id <> %lld", (long long) relmq__seen_relay_number(&relays->items[i], "locked", "id"));
		unnamed += rows - 1;
	}
	return unnamed;
}

/* Appends `SELECT columns` for each key in the first PENDING rows of each shard, and a last UNION ALL. With order, only
 * the first row of a key counts: later rows wait for it, whatever their own destination is. */
static void add_pending(relmq__buf *sql, const char *columns, bool ordered)
{
	for (int shard = 0; shard < RELMQ__SHARDS; shard++)
		relmq__buf_addf(sql,
		    "(SELECT %s FROM (SELECT id, key_hash FROM message_outbox FORCE INDEX (ready)"
		    " WHERE status = " RELMQ__SQL_PENDING
		    " AND shard = %d ORDER BY id LIMIT %d) AS sample GROUP BY %s) UNION ALL ",
		    columns, shard, RELMQ__ROWS_SAMPLED, ordered ? "key_hash" : "sample.id");
}

void relmq__inspect_holders(relmq__db *db, relmq__snapshot *s)
{
	enum { EXCHANGE, ROUTING_KEY, STATUS, KEYS, ROWS, EXAMPLE };
	relmq__seen_rows *out = &s->holders;
	relmq__buf sql = { 0 };
	relmq__error ignored = {};
	MYSQL_RES *res = NULL;
	int64_t rows = 0;
	bool ordered = s->settings->publisher.ordering != RELMQ__ORDER_NONE;

	relmq__buf_addf(&sql,
	    "SELECT o.exchange, o.routing_key, o.status, SUM(%d AND o.business_key <> ''), SUM(k.n),"
	    " MIN(IF(k.last <> o.id, CONCAT(k.last, ' ', o.id), NULL)) FROM"
	    " (SELECT COALESCE(MIN(failed), MIN(pending)) AS head, MAX(last) AS last, SUM(n) AS n FROM (",
	    ordered);
	add_pending(&sql,
	    "MIN(key_hash) AS key_hash, NULL AS failed, MIN(id) AS pending, MAX(id) AS last, COUNT(*) AS n", ordered);
	relmq__buf_addf(&sql,
	    "(SELECT key_hash, id, NULL, id, 1 FROM message_outbox FORCE INDEX (ready) WHERE status = " RELMQ__SQL_FAILED
	    " LIMIT %d)) AS unsent GROUP BY %s) AS k STRAIGHT_JOIN message_outbox o ON o.id = k.head"
	    " GROUP BY 1, 2, 3 ORDER BY 5 DESC LIMIT %d",
	    RELMQ__ROWS_SAMPLED, ordered ? "key_hash" : "unsent.last", RELMQ__ROWS_SAMPLED);

	if (relmq__db_ask(db, &sql, &res, &ignored) == RELMQ_OK)
		out->items = calloc((size_t) mysql_num_rows(res) + 1, sizeof(*out->items));
	for (MYSQL_ROW row; out->items != NULL && (row = mysql_fetch_row(res)) != NULL;) {
		relmq__seen_destination *d = &out->items[out->count++];
		char *rest = NULL;

		relmq__field_name(&d->exchange, res, row, EXCHANGE);
		relmq__field_name(&d->routing_key, res, row, ROUTING_KEY);
		d->failed = relmq__field_number(row[STATUS]) == RELMQ__FAILED;
		d->keys = relmq__field_number(row[KEYS]);
		rows += d->rows = relmq__field_number(row[ROWS]);
		d->waiter = row[EXAMPLE] != NULL ? strtoll(row[EXAMPLE], &rest, 10) : 0;
		d->holder = relmq__field_number(rest);
	}

	out->capped = rows >= RELMQ__ROWS_SAMPLED;

	mysql_free_result(res);
	relmq__buf_free(&sql);
}

int64_t relmq__inspect_oldest_unheld(relmq__db *db, const relmq__snapshot *s)
{
	relmq__buf sql = { 0 };
	relmq__error err = {};
	int64_t age_us = -1;
	bool ordered = s->settings->publisher.ordering != RELMQ__ORDER_NONE;

	relmq__buf_adds(&sql, "SELECT " RELMQ__AGE_US(RELMQ__READY_SINCE) " AS age FROM (");
	add_pending(&sql, "MIN(id) AS id", ordered);
	relmq__buf_addf(&sql,
	    "(SELECT id FROM message_outbox FORCE INDEX (%s)"
	    " WHERE status = " RELMQ__SQL_SCHEDULED " AND next_retry_at <= NOW(6) ORDER BY next_retry_at LIMIT %d)",
	    relmq__index_to_force(db, RELMQ__INDEX_DUE), RELMQ__ROWS_SAMPLED);
	relmq__buf_adds(&sql, ") AS candidate STRAIGHT_JOIN message_outbox o WHERE o.id = candidate.id");

	if (ordered)
		relmq__buf_adds(&sql,
		    " AND key_hash NOT IN (SELECT key_hash FROM message_outbox FORCE INDEX (ready)"
		    " WHERE status = " RELMQ__SQL_FAILED ")");

	bool known = leave_out_paused(&sql, &s->relays);
	int64_t unnamed = leave_out_locked(&sql, &s->relays); /* locked rows with unknown ids may be the oldest */
	relmq__buf_addf(&sql, " ORDER BY age DESC LIMIT %lld, 1", (long long) unnamed);

	if (sql.failed)
		known = false;
	if (known)
		known = relmq__db_number(db, -1, &age_us, &err, "%s", sql.data) == RELMQ_OK;
	relmq__buf_free(&sql);
	return known ? age_us : -1;
}
