/* db/expiry_range.c - deletes a page of expired rows as a range of the primary key, with their time as a filter.
 *
 * A DELETE waits for each locked row in its range, also for one that it would not delete, and meanwhile keeps the locks
 * that it has. So a read with NOWAIT goes first, and the DELETE ends at the last row that this read has locked. */
#include "db/expiry.h"

#include "base/error.h"
#include "base/failpoint.h"
#include "db/classify.h"
#include "db/literal.h"
#include "db/times.h"

enum { WIDTH_MAX = 3 }; /* rows in a range, for each row of its page */

typedef struct range {
	const relmq__expired *expired;
	relmq__buf condition; /* names all rows from the page's lowest id to its highest */
	int64_t found;        /* the rows of the page */
	int64_t until_us;     /* the time of the page's newest row */
	uint64_t deleted;
} range;

/* Reads only the index of the times, and so does not know which rows the further condition keeps. */
static relmq_code find_oldest(
    relmq__db *db, relmq__buf *sql, const relmq__expiry_page *page, range *r, relmq_error *err)
{
	const relmq__expiring *t = r->expired->rows;
	MYSQL_RES *res = NULL;

	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "SELECT MIN(id), MAX(id), COUNT(*), " RELMQ__EPOCH_US("MAX(since)"));
	relmq__buf_addf(
	    sql, " FROM (SELECT %s AS id, %s AS since FROM %s FORCE INDEX (%s)", t->id, t->since, t->table, t->index);
	relmq__sql_addf(sql, " WHERE %s%s:bytes AND %s < " RELMQ__BEFORE_NOW, t->of_name, r->expired->name, t->since,
	    (long long) r->expired->retention_ms * 1000);
	if (page->after_us != 0) /* skips the index entries that were just deleted */
		relmq__buf_addf(sql, " AND %s >= " RELMQ__MOMENT, t->since, (long long) page->after_us);
	relmq__buf_addf(sql, " ORDER BY %s LIMIT %zu) oldest", t->since, page->limit);

	relmq_code code = relmq__db_ask(db, sql, &res, err);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	if (row != NULL && row[0] != NULL) {
		const unsigned long *len = mysql_fetch_lengths(res);
		relmq__sql_addf(&r->condition, "%s%s:bytes AND %s BETWEEN %.*s:bytes AND %.*s:bytes", t->of_name,
		    r->expired->name, t->id, (int) len[0], row[0], (int) len[1], row[1]);
		r->found = relmq__field_number(row[2]);
		r->until_us = relmq__field_number(row[3]);
	}

	mysql_free_result(res);
	return r->condition.failed ? relmq__fail_nomem(err) : code;
}

/* Where ids do not rise, the range covers nearly the whole table. So this statement stops early. */
static relmq_code check_width(relmq__db *db, const range *r, bool *is_narrow, relmq_error *err)
{
	const relmq__expiring *t = r->expired->rows;
	int64_t has_more = 0;

	relmq_code code = relmq__db_number(db, 0, &has_more, err,
	    "SELECT 1 FROM %s FORCE INDEX (PRIMARY) WHERE %s LIMIT 1 OFFSET %lld", t->table, r->condition.data,
	    (long long) r->found * WIDTH_MAX);
	*is_narrow = has_more == 0;
	return code;
}

/* The sum keeps the server from using the index of the times. */
static void add_filter(relmq__buf *sql, const range *r)
{
	const relmq__expiring *t = r->expired->rows;
	relmq__buf_addf(sql, " WHERE %s AND %s + INTERVAL 0 SECOND <= " RELMQ__MOMENT "%s", r->condition.data, t->since,
	    (long long) r->until_us, t->only);
}

static relmq_code lock_rows(relmq__db *db, relmq__buf *sql, const range *r, int64_t *locked, relmq_error *err)
{
	relmq__buf_reset(sql);
	add_filter(sql, r);
	if (sql->failed)
		return relmq__fail_nomem(err);

	return relmq__db_number(db, 0, locked, err, "SELECT COUNT(*) FROM %s FORCE INDEX (PRIMARY)%s FOR UPDATE NOWAIT",
	    r->expired->rows->table, sql->data);
}

/* Another session may have written into the range since the rows were locked. MariaDB then fails at once. MySQL has no
 * DELETE that waits for less than a second. */
static relmq_code delete_rows(
    relmq__db *db, relmq__buf *sql, const range *r, int64_t locked, uint64_t *deleted, relmq_error *err)
{
	const relmq__expiring *t = r->expired->rows;

	relmq__buf_reset(sql);
	if (db->is_mariadb)
		relmq__buf_addf(sql, "SET STATEMENT innodb_lock_wait_timeout = 0 FOR DELETE FROM %s", t->table);
	else
		relmq__buf_addf(sql, "DELETE /*+ INDEX(%s `PRIMARY`) */ FROM %s", t->table, t->table);
	add_filter(sql, r);
	relmq__buf_addf(sql, " ORDER BY %s LIMIT %lld", t->id, (long long) locked);

	return db->is_mariadb ? relmq__db_run(db, sql, deleted, err) : relmq__db_run_short_wait(db, sql, deleted, err);
}

/* Deletes nothing if the further condition keeps most of the page: ranges might then never get past those rows. */
static relmq_code lock_and_delete(relmq__db *db, relmq__buf *sql, range *r, relmq_error *err)
{
	int64_t locked = 0;

	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = lock_rows(db, sql, r, &locked, err);

	if (code == RELMQ_OK && 2 * locked > r->found) {
		RELMQ_FAIL_POINT("purge.range_locked");
		code = delete_rows(db, sql, r, locked, &r->deleted, err);
	}
	return relmq__db_finish(db, code, err);
}

relmq_code relmq__expiry_delete_range(
    relmq__db *db, relmq__purger *p, const relmq__expired *e, relmq__expiry_page *page, bool *is_done, relmq_error *err)
{
	range r = { .expired = e };
	bool is_narrow = false;

	relmq_code code = find_oldest(db, &p->sql, page, &r, err);
	if (code == RELMQ_OK && r.found > 0)
		code = check_width(db, &r, &is_narrow, err);
	if (code == RELMQ_OK && is_narrow)
		code = lock_and_delete(db, &p->sql, &r, err);
	relmq__buf_free(&r.condition);

	*is_done = code == RELMQ_OK && (r.found == 0 || r.deleted > 0);
	if (*is_done)
		*page = (relmq__expiry_page){ page->limit, r.until_us, (size_t) r.found, r.deleted };

	bool met_lock = code != RELMQ_OK && db->mysql != NULL && relmq__db_met_lock(err);
	return met_lock ? RELMQ_OK : code;
}
