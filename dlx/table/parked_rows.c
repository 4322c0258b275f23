/* dlx/table/parked_rows.c - keeps the session and the lock, and lists the ids of a queue's rows for a row walk. */
#include "dlx/table/parked_rows.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "db/literal.h"
#include "dlx/table/parked_table.h"
#include "dlx/table/row_walk.h"
#include "records/actions/action_table.h"

enum { LOCK_WAIT_S = 10, TURN_S = 3, HURRIED_CONNECT_MS = 2000, HURRIED_STATEMENT_MS = 5000 };

static relmq_code lock_queue(relmq__parked_rows *p, relmq__error *err)
{
	bool mine = false;
	relmq_code code =
	    relmq__subject_lock(&p->db, p->locked, (int) RELMQ_FAIL_NUMBER("dlx.turn_s", TURN_S), &mine, err);
	if (code != RELMQ_OK || mine)
		return code;
	return relmq__fail_from(err, RELMQ_EDB, RELMQ_F_RETRY, RELMQ_FROM_MYSQL, RELMQ__PARKING_BUSY,
	    "another action is at work on queue %s: try again when it has ended", p->locked);
}

relmq_code relmq__parked_rows_open(relmq__parked_rows *p, relmq__error *err)
{
	relmq__db_close_if_dropped(&p->db);
	if (p->db.mysql != NULL)
		return RELMQ_OK;

	p->mysql = p->settings->mysql;
	if (p->hurried) {
		p->mysql.connect_timeout_ms = RELMQ_FAIL_PATIENT(HURRIED_CONNECT_MS);
		p->mysql.read_timeout_ms = p->mysql.write_timeout_ms = HURRIED_STATEMENT_MS;
	}

	relmq_code code = relmq__db_open_any(&p->db, &p->mysql, LOCK_WAIT_S, p->changes, err);
	return code == RELMQ_OK && p->locked != NULL ? lock_queue(p, err) : code;
}

void relmq__parked_rows_close(relmq__parked_rows *p)
{
	relmq__db_close(&p->db);
}

/* --- the ids ---------------------------------------------------------------------------------- */

static void add_is_named(relmq__buf *sql, const relmq__parked_rows *p)
{
	relmq__buf_adds(sql, p->id_count > 0 ? "COALESCE(msg_id, '') IN (" : "(TRUE");
	for (size_t i = 0; i < p->id_count; i++) {
		relmq__sql_addf(sql, "%s%s:bytes", i > 0 ? "," : "", p->ids[i]);
	}
	relmq__buf_adds(sql, ")");
}

/* Appends FROM and WHERE for the queue's waiting rows. Replayed rows stay for ever, and only the index `replay` skips
 * them. */
static void add_waiting(relmq__buf *sql, const char *queue)
{
	relmq__sql_addf(
	    sql, " FROM message_parked FORCE INDEX (replay) WHERE replayed_at IS NULL AND queue = %s:bytes", queue);
}

relmq_code relmq__parked_rows_any(relmq__parked_rows *p, const char *queue, bool *any, relmq__error *err)
{
	relmq__buf sql = { 0 };
	int64_t found = 0;

	relmq__buf_adds(&sql, "SELECT 1");
	add_waiting(&sql, queue);
	relmq__buf_adds(&sql, " AND ");
	add_is_named(&sql, p);
	relmq__buf_adds(&sql, " LIMIT 1");

	relmq_code code = sql.failed ? relmq__fail_nomem(err) : relmq__parked_rows_open(p, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(&p->db, 0, &found, err, "%s", sql.data);
	relmq__buf_free(&sql);

	*any = found != 0;
	return code;
}

static int by_id(const void *a, const void *b)
{
	const relmq__chosen *x = a, *y = b;
	return x->handle < y->handle ? -1 : x->handle > y->handle;
}

/* Lists the ids and sizes of the queue's waiting rows. They are streamed and sorted here: a sort by the server could
 * outlast the read time-out. */
static relmq_code list_rows(
    relmq__parked_rows *p, const char *queue, relmq__buf *rows, uint64_t *others, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;
	relmq__buf_adds(&sql, "SELECT id, IF(");
	add_is_named(&sql, p);
	relmq__buf_adds(&sql, ", OCTET_LENGTH(payload) + OCTET_LENGTH(headers), NULL), " RELMQ__PARKED_BORN_US);
	add_waiting(&sql, queue);

	relmq_code code = relmq__db_stream(&p->db, &sql, &res, err);
	relmq__buf_free(&sql);
	if (code == RELMQ_EDB && err->native == ER_NO_SUCH_TABLE)
		return relmq__fail(err, RELMQ_ESCHEMA, 0, "database %s has no table message_parked: run `relmq setup`",
		    p->mysql.database);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;) {
		const relmq__chosen c = { strtoull(row[0], NULL, 10), row[1] != NULL ? strtoull(row[1], NULL, 10) : 0,
			strtoull(row[2], NULL, 10) };
		*others += row[1] == NULL;
		if (row[1] != NULL)
			relmq__buf_add(rows, &c, sizeof(c));
	}
	code = relmq__db_end(&p->db, res, err);

	if (code == RELMQ_OK && rows->failed)
		return relmq__fail_nomem(err);

	if (rows->len > 0)
		qsort(rows->data, rows->len / sizeof(relmq__chosen), sizeof(relmq__chosen), by_id);
	return code;
}

/* --- the walk --------------------------------------------------------------------------------- */

static relmq_code revive(void *arg, relmq__error *err)
{
	return relmq__parked_rows_open(arg, err);
}

relmq_code relmq__parked_rows_walk(relmq__parked_rows *p, relmq__walk *w, relmq__error *err)
{
	relmq__row_source from = { p->settings, &p->db, p->changes, revive, .arg = p };
	relmq__buf rows = { 0 };
	uint64_t others = 0;
	w->refusals = false;
	relmq_code code = relmq__parked_rows_open(p, err);
	if (code == RELMQ_OK)
		code = list_rows(p, w->queue, &rows, &others, err);
	p->locked = p->changes && !w->enough && rows.len > 0 ? w->queue : NULL;
	if (code == RELMQ_OK && p->locked != NULL)
		code = lock_queue(p, err);
	if (code == RELMQ_OK) {
		w->there += others;
		w->seen += others;
		code = relmq__row_walk_run(w, &from, (const void *) rows.data, rows.len / sizeof(relmq__chosen), err);
	}
	p->locked = NULL;
	p->damaged += from.damaged;
	relmq__buf_free(&rows);
	return code;
}
