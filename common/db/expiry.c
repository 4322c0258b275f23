/* db/expiry.c - a locking read finds a page of expired rows by their time, and a DELETE names them by their key. */
#include "db/expiry.h"

#include "db/list.h"
#include "db/literal.h"
#include "db/times.h"

static void add_from(relmq__buf *sql, const relmq__expired *e)
{
	const relmq__expiring *t = e->rows;
	relmq__sql_addf(sql, " FROM %s t FORCE INDEX (%s) WHERE %s%s:bytes AND %s < " RELMQ__BEFORE_NOW "%s", t->table,
	    t->index, t->of_name, e->name, t->since, (long long) e->retention_ms * 1000, t->only);
}

void relmq__expiry_add_look(relmq__buf *sql, const relmq__expired *e)
{
	relmq__buf_addf(sql, "%s (SELECT 1", sql->len == 0 ? "SELECT" : ",");
	add_from(sql, e);
	relmq__buf_addf(sql, " LIMIT 1) expired");
}

static void build_lock(relmq__buf *sql, const relmq__expired *e, const relmq__expiry_page *page)
{
	const relmq__expiring *t = e->rows;
	relmq__buf_reset(sql);
	relmq__buf_addf(
	    sql, "SELECT %s, %s, " RELMQ__EPOCH_US("%s"), t->id, t->more_id != NULL ? t->more_id : "''", t->since);
	add_from(sql, e);

	if (page->after_us != 0) /* skips the index entries that were just deleted */
		relmq__buf_addf(sql, " AND %s >= " RELMQ__TIME_AT("%lld"), t->since, (long long) page->after_us);
	relmq__buf_addf(sql, " ORDER BY %s LIMIT %zu FOR UPDATE SKIP LOCKED", t->since, page->limit);
}

/* Locks the oldest rows that no other session has locked, and lists them in p->ids. */
static relmq_code lock_page(
    relmq__db *db, relmq__purger *p, const relmq__expired *e, relmq__expiry_page *page, relmq_error *err)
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

relmq_code relmq__expiry_delete(
    relmq__db *db, relmq__purger *p, const relmq__expired *e, relmq__expiry_page *page, relmq_error *err)
{
	const relmq__expiring *rows = e->rows;
	page->found = page->deleted = 0;
	relmq_code code = lock_page(db, p, e, page, err);
	if (code != RELMQ_OK || page->found == 0)
		return code;

	relmq__buf_reset(&p->sql);
	relmq__list_join(&p->sql, "DELETE t FROM", &p->ids, "id VARCHAR(510), more_id VARCHAR(510)", "");
	relmq__buf_addf(
	    &p->sql, " STRAIGHT_JOIN %s t FORCE INDEX (PRIMARY) ON t.%s = UNHEX(j.id)", rows->table, rows->id);
	if (rows->more_id != NULL)
		relmq__buf_addf(&p->sql, " AND t.%s = UNHEX(j.more_id)", rows->more_id);
	relmq__sql_addf(&p->sql, " AND %s%s:bytes", rows->of_name, e->name);

	return relmq__db_run(db, &p->sql, &page->deleted, err);
}
