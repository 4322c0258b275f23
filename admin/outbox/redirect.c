/* admin/outbox/redirect.c - `relmq outbox retry --to-...`: gives unsent rows another destination.
 *
 * Rows change in id order, whatever their state, and FAILED and ABANDONED rows become PENDING. So the rows of a key are
 * sent in id order, also when the command is killed half-way and run again. A relay notices the change by itself
 * (publisher/scan/recheck.h), and does not record a refusal by the old destination. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "admin/outbox/outbox.h"
#include "base/cell.h"
#include "base/error.h"
#include "db/list.h"
#include "db/literal.h"
#include "outbox/status.h"
#include "program/program.h"
#include "program/table.h"

enum { CHUNK_ROWS = 500, SAY_ROWS = 100 };

static const char columns[] = "o.id, o.msg_id, o.status, o.exchange, o.routing_key";
enum { COL_ID, COL_MSG_ID, COL_STATUS, COL_EXCHANGE, COL_ROUTING_KEY };

typedef struct redirect {
	relmq__db *db;
	const relmq__outbox_request *request;
	const char *exchange, *routing_key; /* the new ones; NULL: each row keeps its own */
	uint64_t chunk[CHUNK_ROWS];
	size_t chunk_count;
	int64_t found, changed;
	relmq_code code;
	relmq_error err;
} redirect;

static void add_assignment(relmq__buf *sql, const char *column, const char *value)
{
	if (value == NULL)
		return;
	relmq__buf_addf(sql, ", o.%s = ", column);
	relmq__sql_bytes(sql, value, strlen(value));
}

/* One statement serves all states, because a relay may refuse a row after the row was found. */
static void flush(redirect *d)
{
	relmq__buf sql = { 0 };
	uint64_t changed = 0;
	if (d->code != RELMQ_OK || d->chunk_count == 0)
		return;
	relmq__list_begin(&sql, "UPDATE");
	for (size_t i = 0; i < d->chunk_count; i++)
		relmq__list_number(&sql, d->chunk[i]);
	relmq__list_end(&sql, RELMQ__LIST_ID, RELMQ__JOIN_BY_ID("message_outbox", "o"));
	relmq__buf_adds(&sql,
	    " AND o.status <> 1"
	    " SET o.next_retry_at = IF(o.status = 4, o.next_retry_at, NULL), o.status = IF(o.status = 4, 4, 0),"
	    " o.retry_count = 0, o.updated_at = NOW(6)");
	add_assignment(&sql, "exchange", d->exchange);
	add_assignment(&sql, "routing_key", d->routing_key);
	d->code = sql.failed ? relmq__fail_nomem(&d->err) : relmq__outbox_update(d->db, sql.data, &changed, &d->err);
	if (d->code == RELMQ_OK)
		d->changed += (int64_t) changed;
	d->chunk_count = 0;
	relmq__buf_free(&sql);
}

static void say_name(const char *label, const char *name, size_t len)
{
	(void) printf(" %s \"", label);
	relmq__cell_print_whole(stdout, name, len);
	(void) printf("\"");
}

static void say_row(MYSQL_ROW row, const unsigned long *lengths)
{
	static const relmq__table_column layout[] = { { "", .whole = true }, { "", 8, .whole = true },
		{ "", .width = 36 }, { "", .width = 9 }, { "", .open = true }, { 0 } };
	relmq__table t = { stdout, .columns = layout };
	relmq__table_text(&t, "would redirect");
	relmq__table_text(&t, row[COL_ID]);
	relmq__table_bytes(&t, row[COL_MSG_ID], lengths[COL_MSG_ID]);
	relmq__table_text(&t, relmq__outbox_state_of(row[COL_STATUS]));
	(void) printf("from");
	say_name("exchange", row[COL_EXCHANGE], lengths[COL_EXCHANGE]);
	say_name("routing key", row[COL_ROUTING_KEY], lengths[COL_ROUTING_KEY]);
	(void) printf("\n");
}

static void say_sum(const redirect *d)
{
	bool yes = d->request->yes;
	(void) printf("%" PRId64 " row(s) %sredirected to", yes ? d->changed : d->found, yes ? "" : "would be ");
	if (d->request->to_queue == NULL && d->exchange != NULL)
		say_name("exchange", d->exchange, strlen(d->exchange));
	if (d->routing_key != NULL)
		say_name(
		    d->request->to_queue != NULL ? "queue" : "routing key", d->routing_key, strlen(d->routing_key));
	if (!yes && d->found > 0)
		(void) printf("; add --yes to do it");
	if (yes && d->code == RELMQ_OK && d->changed < d->found)
		(void) printf("; %" PRId64 " more had been sent meanwhile", d->found - d->changed);
	(void) printf("\n");
}

static bool take_row(void *arg, MYSQL_ROW row, const unsigned long *lengths)
{
	redirect *d = arg;
	if (d->request->yes)
		d->chunk[d->chunk_count++] = strtoull(row[COL_ID], NULL, 10);
	else if (d->found < SAY_ROWS)
		say_row(row, lengths);
	else if (d->found == SAY_ROWS)
		(void) printf("...\n");
	d->found++;
	if (d->chunk_count == CHUNK_ROWS)
		flush(d);
	return d->code == RELMQ_OK && (d->request->limit == 0 || d->found < d->request->limit);
}

/* Bounded by the rows that exist at the start. */
static void take_filtered(redirect *d)
{
	relmq__outbox_filter filter = d->request->filter;
	int64_t last = 0;
	if (filter.states == 0)
		filter.states = RELMQ__OUTBOX_UNSENT;
	relmq_code code = relmq__db_number(d->db, "SELECT MAX(id) FROM message_outbox", 0, &last, &d->err);
	filter.up_to = (uint64_t) last;
	if (code == RELMQ_OK && last > 0)
		code = relmq__outbox_each(d->db, &filter, columns, take_row, d, &d->err);
	if (code != RELMQ_OK)
		d->code = code;
}

static int take_named(void *arg, uint64_t id)
{
	redirect *d = arg;
	MYSQL_RES *res = NULL;
	int status = RELMQ__EXIT_OK;
	if (d->code == RELMQ_OK)
		d->code = relmq__outbox_named(d->db, &(relmq__outbox_ref){ .id = id }, columns, 1, &res, &d->err);
	if (d->code != RELMQ_OK)
		return status; /* the caller reports d->err once */
	MYSQL_ROW row = mysql_fetch_row(res);
	if (row == NULL)
		status = relmq__program_fail("row %" PRIu64 " is gone: it was sent and deleted, or never was", id);
	else if (strtol(row[COL_STATUS], NULL, 10) == RELMQ__SENT)
		status = relmq__program_fail("row %" PRIu64 " is already sent", id);
	else
		(void) take_row(d, row, mysql_fetch_lengths(res));
	mysql_free_result(res);
	return status;
}

int relmq__outbox_redirect(relmq__db *db, const relmq__outbox_request *r)
{
	redirect d = {
		.db = db,
		.request = r,
		.exchange = r->to_queue != NULL ? "" : r->to_exchange,
		.routing_key = r->to_queue != NULL ? r->to_queue : r->to_routing_key,
		.err = RELMQ_ERROR_INIT,
	};
	int status = RELMQ__EXIT_OK;
	if (r->all)
		take_filtered(&d);
	else
		status = relmq__outbox_each_named(db, "retry", r, take_named, &d);
	flush(&d);
	if (d.code == RELMQ_OK || d.changed > 0)
		say_sum(&d);
	return d.code == RELMQ_OK ? status : relmq__program_fail("outbox retry: %s; run the command again", d.err.text);
}
