/* db/expiry.c - a locking read finds a page of expired rows by their time, and a DELETE names them.
 *
 * A DELETE waits for each locked row that it meets, and meanwhile keeps the locks that it has, so a writer could
 * deadlock with it. So each DELETE here meets only rows that the read before it has locked. */
#include "db/expiry.h"

#include "base/failpoint.h"
#include "db/classify.h"
#include "db/list.h"
#include "db/literal.h"
#include "db/times.h"

/* `after_us`, unless it is 0, skips the index entries that were just deleted. */
static void add_from(relmq__buf *sql, const relmq__expired *e, int64_t after_us)
{
	const relmq__expiring *t = e->rows;
	relmq__sql_addf(sql, " FROM %s t FORCE INDEX (%s) WHERE %s%s:bytes AND %s < " RELMQ__BEFORE_NOW, t->table,
	    t->index, t->of_name, e->name, t->since, (long long) e->retention_ms * 1000);
	if (after_us != 0)
		relmq__buf_addf(sql, " AND %s >= " RELMQ__MOMENT, t->since, (long long) after_us);
}

void relmq__expiry_add_look(relmq__buf *sql, const relmq__expired *e)
{
	relmq__buf_addf(sql, "%s (SELECT 1", sql->len == 0 ? "SELECT" : ",");
	add_from(sql, e, 0);
	relmq__buf_addf(sql, "%s LIMIT 1) expired", e->rows->only);
}

/* --- a range of times ------------------------------------------------------------------------- */

/* Locks the oldest rows without waiting. Sets `*until_us` to the time of the newest, or to 0 if one must stay. */
static relmq_code lock_range(relmq__db *db, relmq__buf *sql, const relmq__expired *e, const relmq__expiry_page *page,
    int64_t *until_us, relmq__error *err)
{
	const relmq__expiring *t = e->rows;
	MYSQL_RES *res = NULL;

	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "SELECT IF(MIN(may_go), " RELMQ__EPOCH_US("MAX(since)") ", 0)");
	relmq__buf_addf(sql, " FROM (SELECT %s AS since, (TRUE%s) IS TRUE AS may_go", t->since, t->only);
	add_from(sql, e, page->after_us);
	relmq__buf_addf(sql, " ORDER BY %s LIMIT %zu FOR UPDATE NOWAIT) oldest", t->since, page->limit);

	relmq_code code = relmq__db_ask(db, sql, &res, err);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	*until_us = row != NULL ? relmq__field_number(row[0]) : 0;

	mysql_free_result(res);
	return code;
}

/* The server also locks the row behind a range, so the range leaves out the rows of the newest time. No new row comes
 * into it, because that has the time of its INSERT. */
static relmq_code delete_before(relmq__db *db, relmq__buf *sql, const relmq__expired *e, relmq__expiry_page *page,
    int64_t until_us, relmq__error *err)
{
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "DELETE t");
	add_from(sql, e, page->after_us);
	relmq__buf_addf(sql, " AND %s < " RELMQ__MOMENT "%s", e->rows->since, (long long) until_us, e->rows->only);

	relmq_code code = relmq__db_run(db, sql, &page->deleted, err);
	page->found = (size_t) page->deleted;
	page->after_us = until_us;
	return code;
}

/* Deletes most of the page. Deletes nothing if one of its rows is locked by another session, or must stay. */
static relmq_code delete_range(
    relmq__db *db, relmq__buf *sql, const relmq__expired *e, relmq__expiry_page *page, relmq__error *err)
{
	int64_t until_us = 0;

	relmq_code code = lock_range(db, sql, e, page, &until_us, err);
	if (code == RELMQ_OK && until_us != 0) {
		RELMQ_FAIL_POINT("purge.range_locked");
		return delete_before(db, sql, e, page, until_us, err);
	}

	bool met_lock = code != RELMQ_OK && db->mysql != NULL && relmq__db_met_lock(err);
	if (code != RELMQ_OK && !met_lock)
		return code;

	/* A new transaction frees the rows that must stay. With innodb_rollback_on_timeout, the old one has ended. */
	code = relmq__db_give_up(db, RELMQ_OK);
	return code == RELMQ_OK ? relmq__db_begin(db, err) : code;
}

/* --- a list of keys --------------------------------------------------------------------------- */

static void build_lock(relmq__buf *sql, const relmq__expired *e, const relmq__expiry_page *page)
{
	const relmq__expiring *t = e->rows;
	relmq__buf_reset(sql);
	relmq__buf_addf(
	    sql, "SELECT %s, %s, " RELMQ__EPOCH_US("%s"), t->id, t->more_id != NULL ? t->more_id : "''", t->since);
	add_from(sql, e, page->after_us);
	relmq__buf_addf(
	    sql, "%s ORDER BY %s LIMIT %zu FOR UPDATE SKIP LOCKED", t->only, t->since, page->limit - page->found);
}

/* Fills the page with the oldest rows that no other session has locked. Locks them, and lists them in p->ids. */
static relmq_code lock_list(
    relmq__db *db, relmq__purger *p, const relmq__expired *e, relmq__expiry_page *page, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	build_lock(&p->sql, e, page);
	relmq_code code = relmq__db_ask(db, &p->sql, &res, err);

	relmq__buf_reset(&p->ids);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL; page->found++) {
		const unsigned long *len = mysql_fetch_lengths(res);
		relmq__list_row(&p->ids);
		relmq__list_bytes(&p->ids, row[0], len[0]);
		relmq__list_bytes(&p->ids, row[1], len[1]);
		page->after_us = relmq__field_number(row[2]);
	}

	mysql_free_result(res);
	return code;
}

static relmq_code delete_list(
    relmq__db *db, relmq__purger *p, const relmq__expired *e, relmq__expiry_page *page, relmq__error *err)
{
	const relmq__expiring *rows = e->rows;
	size_t found_before = page->found;
	uint64_t deleted = 0;

	relmq_code code = lock_list(db, p, e, page, err);
	if (code != RELMQ_OK || page->found == found_before)
		return code;

	relmq__buf_reset(&p->sql);
	relmq__list_join(&p->sql, "DELETE t FROM", &p->ids, "id VARCHAR(510), more_id VARCHAR(510)", "");
	relmq__buf_addf(
	    &p->sql, " STRAIGHT_JOIN %s t FORCE INDEX (PRIMARY) ON t.%s = UNHEX(j.id)", rows->table, rows->id);
	if (rows->more_id != NULL)
		relmq__buf_addf(&p->sql, " AND t.%s = UNHEX(j.more_id)", rows->more_id);
	relmq__sql_addf(&p->sql, " AND %s%s:bytes", rows->of_name, e->name);

	code = relmq__db_run(db, &p->sql, &deleted, err);
	page->deleted += deleted;
	return code;
}

/* --- a page ----------------------------------------------------------------------------------- */

relmq_code relmq__expiry_delete(
    relmq__db *db, relmq__purger *p, const relmq__expired *e, relmq__expiry_page *page, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	page->found = page->deleted = 0;

	if (e->rows->takes_ranges)
		code = delete_range(db, &p->sql, e, page, err);
	if (code == RELMQ_OK && page->found < page->limit)
		code = delete_list(db, p, e, page, err);
	return code;
}
