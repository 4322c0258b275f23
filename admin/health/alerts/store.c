/* admin/health/alerts/store.c - one table of columns drives the SELECT, the INSERT and the JSON of a ticket. */
#include "admin/health/alerts/store.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <relmq/version.h>

#include "base/error.h"
#include "base/host.h"
#include "base/log_output.h"
#include "db/literal.h"
#include "db/purger.h"
#include "db/times.h"
#include "records/homes/home.h"
#include "records/reports/fallbacks.h"
#include "schema/schema.h"
#include "json/write.h"

#define PAUSE_MS RELMQ__EPOCH_MS(RELMQ__WATCH_PAUSE_FROM) ", " RELMQ__EPOCH_MS(RELMQ__WATCH_PAUSE_UNTIL)

typedef struct column {
	const char *name;
	enum { TEXT, BYTES, FLAG, TOLD, TIME } type;
	size_t offset, size;
} column;

#define AT(member) offsetof(relmq__ticket, member), sizeof(((relmq__ticket *) 0)->member)

static const column columns[] = {
	{ "id", TEXT, AT(id) },
	{ "name", TEXT, AT(name) },
	{ "subject", BYTES, AT(subject) },
	{ "sentence", TEXT, AT(sentence) },
	{ "command", TEXT, AT(command) },
	{ "stands_still", FLAG, AT(stands_still) },
	{ "since", TIME, AT(since) },
	{ "first_yes_at", TIME, AT(first_yes) },
	{ "last_yes_at", TIME, AT(last_yes) },
	{ "first_no_at", TIME, AT(first_no) },
	{ "last_no_at", TIME, AT(last_no) },
	{ "opened_at", TIME, AT(opened) },
	{ "closed_at", TIME, AT(closed) },
	{ "command_told", TOLD, AT(told[RELMQ__TO_COMMAND]) },
	{ "command_after", TIME, AT(after[RELMQ__TO_COMMAND]) },
	{ "url_told", TOLD, AT(told[RELMQ__TO_URL]) },
	{ "url_after", TIME, AT(after[RELMQ__TO_URL]) },
	{ "place", BYTES, AT(place) },
};
/* The tables and the files of 0.7.0 lack the last column. */
enum { COLUMNS = sizeof(columns) / sizeof(columns[0]), BEFORE_PLACE = COLUMNS - 1 };

typedef struct literal {
	char sql[96];
} literal;

static literal time_literal(int64_t ms)
{
	literal out = { "NULL" };
	if (ms > 0)
		(void) snprintf(out.sql, sizeof(out.sql), RELMQ__MOMENT, (long long) ms * 1000);
	return out;
}

static relmq_code explain(relmq_code rc, relmq__error *err)
{
	if (rc != RELMQ_EDB || (err->native != ER_NO_SUCH_TABLE && err->native != ER_BAD_FIELD_ERROR))
		return rc;
	return relmq__fail_from(
	    err, rc, 0, err->origin, err->native, "the database has no tables for tickets; run: relmq migrate");
}

/* --- reading ---------------------------------------------------------------------------------- */

static void read_value(const column *c, const char *text, void *to)
{
	if (c->type == TIME)
		*(int64_t *) to = relmq__field_number(text);
	else if (c->type == TOLD)
		*(relmq__told *) to = text != NULL ? (relmq__told) strtol(text, NULL, 10) : RELMQ__NO_RECIPIENT;
	else if (c->type == FLAG)
		*(bool *) to = text[0] != '0';
	else
		relmq__ticket_text(to, c->size, text != NULL ? text : "");
}

__attribute__((format(printf, 5, 6))) static relmq_code select_tickets(
    relmq__db *db, size_t column_count, relmq__tickets *out, relmq__error *err, const char *condition, ...)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;

	for (size_t i = 0; i < column_count; i++)
		relmq__buf_addf(&sql, columns[i].type == TIME ? "%s " RELMQ__EPOCH_MS("%s") : "%s %s",
		    i == 0 ? "SELECT" : ",", columns[i].name);
	relmq__buf_adds(&sql, " FROM relmq_problem WHERE ");
	RELMQ__SQL_ADD_ARGUMENTS(&sql, condition);

	relmq_code rc = explain(relmq__db_ask(db, &sql, &res, err), err);
	for (MYSQL_ROW row; rc == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		relmq__ticket t = { 0 };
		for (size_t i = 0; i < column_count; i++)
			read_value(&columns[i], row[i], (char *) &t + columns[i].offset);
		if (relmq__tickets_add(out, &t) == NULL)
			rc = relmq__fail_nomem(err);
	}

	mysql_free_result(res);
	relmq__buf_free(&sql);
	return rc;
}

relmq_code relmq__tickets_clock(relmq__db *db, int64_t *now, relmq__error *err)
{
	return relmq__db_number(db, 0, now, err, "SELECT " RELMQ__EPOCH_MS("NOW(6)"));
}

relmq_code relmq__tickets_place(relmq__db *db, char *place, size_t size, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;

	relmq__buf_adds(&sql, "SELECT ");
	relmq__place_add_sql(&sql, db, "NULL");
	relmq_code rc = relmq__db_ask(db, &sql, &res, err);
	MYSQL_ROW row = rc == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	if (row != NULL && row[0] != NULL)
		relmq__ticket_text(place, size, row[0]);

	mysql_free_result(res);
	relmq__buf_free(&sql);
	return rc;
}

relmq_code relmq__tickets_load(relmq__db *db, int64_t closed_from, relmq__tickets *out, relmq__error *err)
{
	return select_tickets(db, COLUMNS, out, err,
	    "closed_at IS NULL OR closed_at >= %s OR command_told < " RELMQ__SQL_TOLD_CLOSED
	    " OR url_told < " RELMQ__SQL_TOLD_CLOSED " OR (closed_at > %s AND url_after IS NOT NULL)"
	    " ORDER BY closed_at IS NULL, first_yes_at, id FOR UPDATE",
	    time_literal(closed_from).sql, time_literal(closed_from - RELMQ__OPENING_LASTS_MS).sql);
}

relmq_code relmq__pause_load(relmq__db *db, relmq__pause *out, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	relmq_code rc =
	    relmq__db_askf(db, &res, err, "SELECT " PAUSE_MS " FROM relmq_watch WHERE id = " RELMQ__WATCH_LOCK);

	MYSQL_ROW row = rc == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	if (row != NULL && row[0] != NULL && row[1] != NULL)
		*out = (relmq__pause){ strtoll(row[0], NULL, 10), strtoll(row[1], NULL, 10) };
	mysql_free_result(res);
	return rc;
}

relmq_code relmq__tickets_past(relmq__db *db, int64_t from, size_t limit, relmq__tickets *out, relmq__error *err)
{
	return select_tickets(db, BEFORE_PLACE, out, err,
	    "opened_at IS NOT NULL AND (closed_at IS NULL OR closed_at >= %s)"
	    " ORDER BY closed_at IS NOT NULL, closed_at DESC LIMIT %zu",
	    time_literal(from).sql, limit);
}

relmq_code relmq__watched_past(relmq__db *db, int64_t from, int64_t now, MYSQL_RES **out, relmq__error *err)
{
	relmq_code rc = relmq__db_askf(db, out, err,
	    "SELECT %s, IF(overdue_at > %s, %lld, %s)"
	    " FROM relmq_watch WHERE id <> " RELMQ__WATCH_LOCK " AND overdue_at >= %s ORDER BY started_at",
	    RELMQ__EPOCH_MS("started_at"), time_literal(now).sql, (long long) now, RELMQ__EPOCH_MS("last_at"),
	    time_literal(from).sql);
	return explain(rc, err);
}

/* --- writing ---------------------------------------------------------------------------------- */

/* The lock is a change of one row, so that Galera also refuses the second of two transactions on different nodes. */
relmq_code relmq__tickets_lock(relmq__db *db, relmq__error *err)
{
	relmq_code rc = relmq__db_begin(db, err);
	if (rc == RELMQ_OK)
		rc = relmq__db_runf(db, NULL, err,
		    "INSERT INTO relmq_watch (id, started_at, last_at, overdue_at)"
		    " VALUES (" RELMQ__WATCH_LOCK ", NOW(), NOW(), NOW())"
		    " ON DUPLICATE KEY UPDATE last_at = GREATEST(NOW(3), last_at + INTERVAL 1000 MICROSECOND)");
	return explain(rc, err);
}

static void add_value(relmq__buf *sql, const column *c, const void *value)
{
	if (c->type == TIME)
		relmq__buf_adds(sql, time_literal(*(const int64_t *) value).sql);
	else if (c->type == TOLD)
		relmq__buf_addf(sql, "NULLIF(%d, %d)", *(const relmq__told *) value, RELMQ__NO_RECIPIENT);
	else if (c->type == FLAG)
		relmq__buf_addu(sql, *(const bool *) value);
	else if (c->type == BYTES)
		relmq__sql_bytes(sql, value, strlen(value));
	else
		relmq__sql_any_text(sql, value, strlen(value));
}

static void add_assignments(relmq__buf *sql, const char *lead, const relmq__ticket *t)
{
	for (size_t i = 0; i < COLUMNS; i++) {
		relmq__buf_addf(sql, "%s %s = ", i == 0 ? lead : ",", columns[i].name);
		add_value(sql, &columns[i], (const char *) t + columns[i].offset);
	}
}

/* New tickets are last in the list, so the old ticket of a problem is closed before the new ticket is inserted. */
relmq_code relmq__tickets_save(relmq__db *db, const relmq__tickets *all, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq_code rc = RELMQ_OK;
	for (size_t i = 0; rc == RELMQ_OK && i < all->count; i++) {
		const relmq__ticket *t = &all->items[i];
		if (!t->changed)
			continue;

		relmq__buf_reset(&sql);
		if (t->deleted) {
			relmq__sql_addf(&sql, "DELETE FROM relmq_problem WHERE id = %s:text", t->id);
		} else {
			add_assignments(&sql, "INSERT INTO relmq_problem SET", t);
			add_assignments(&sql, " ON DUPLICATE KEY UPDATE", t);
		}

		rc = relmq__db_run(db, &sql, NULL, err);
	}

	relmq__buf_free(&sql);
	return rc;
}

relmq_code relmq__pause_save(relmq__db *db, relmq__pause pause, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE relmq_watch SET " RELMQ__WATCH_PAUSE_FROM " = %s, " RELMQ__WATCH_PAUSE_UNTIL " = %s"
	    " WHERE id = " RELMQ__WATCH_LOCK,
	    time_literal(pause.from).sql, time_literal(pause.until).sql);
}

/* A missing column is no failure, or the alert about the missing addition could not be stored. */
static relmq_code save_report(relmq__db *db, const relmq__watched *span, relmq__error *err)
{
	char host[256];
	relmq__host_name(host, sizeof(host));
	char *fallbacks = relmq__fallbacks_text();

	relmq_code rc = relmq__db_runf(db, NULL, err,
	    "UPDATE relmq_watch SET report = JSON_OBJECT('host', %s:text, 'pid', %d, 'version', %s:text, 'additions', %d,"
	    " 'log_dropped', %lld, 'fallbacks', JSON_EXTRACT(%s:text, '$')) WHERE id = %s:text",
	    host, (int) getpid(), RELMQ_VERSION, relmq__additions.count, (long long) relmq__log_dropped(),
	    fallbacks != NULL ? fallbacks : "[]", span->id);
	free(fallbacks);
	return rc == RELMQ_EDB && err->native == ER_BAD_FIELD_ERROR ? RELMQ_OK : rc;
}

relmq_code relmq__watched_save(relmq__db *db, const relmq__watched *span, relmq__error *err)
{
	relmq_code rc = relmq__db_runf(db, NULL, err,
	    "REPLACE INTO relmq_watch (id, started_at, last_at, overdue_at) VALUES (%s:text, %s, %s, %s)", span->id,
	    time_literal(span->started).sql, time_literal(span->last).sql, time_literal(span->overdue).sql);
	return rc == RELMQ_OK ? save_report(db, span, err) : rc;
}

relmq_code relmq__tickets_give_up(relmq__db *db, const char *subject, uint64_t *changed, relmq__error *err)
{
	return explain(
	    relmq__db_runf(db, changed, err,
	        "UPDATE relmq_problem SET command_told = NULL, url_told = NULL, closed_at = COALESCE(closed_at, NOW(3))"
	        " WHERE IF(closed_at IS NULL, %d AND subject = %s:bytes,"
	        " %d AND (command_told < " RELMQ__SQL_TOLD_CLOSED " OR url_told < " RELMQ__SQL_TOLD_CLOSED "))",
	        subject != NULL, subject != NULL ? subject : "", subject == NULL),
	    err);
}

/* A ticket that never opened is kept one day longer, because alerts.after can be up to a day. */
relmq_code relmq__tickets_purge(relmq__db *db, int64_t before, relmq__error *err)
{
	literal limit = time_literal(before);
	relmq_code rc = relmq__db_in_pages(db, RELMQ__PAGES_SOME, err,
	    "DELETE FROM relmq_problem WHERE closed_at < %s"
	    " OR (closed_at IS NULL AND opened_at IS NULL AND last_yes_at < %s - INTERVAL 1 DAY)",
	    limit.sql, limit.sql);

	if (rc == RELMQ_OK)
		rc = relmq__db_in_pages(
		    db, RELMQ__PAGES_SOME, err, "DELETE FROM relmq_watch WHERE last_at < %s", limit.sql);
	return explain(rc, err);
}

/* --- a row outside the table ------------------------------------------------------------------ */

void relmq__ticket_pack(const relmq__ticket *t, relmq__buf *out)
{
	relmq__json_object(out, NULL);
	for (const column *c = columns; c < columns + COLUMNS; c++) {
		const void *value = (const char *) t + c->offset;
		char number[24] = "";

		if (c->type == TIME)
			(void) snprintf(number, sizeof(number), "%lld", (long long) *(const int64_t *) value);
		else if (c->type == TOLD)
			(void) snprintf(number, sizeof(number), "%d", *(const relmq__told *) value);
		else if (c->type == FLAG)
			number[0] = *(const bool *) value ? '1' : '0';

		relmq__json_string(out, c->name, number[0] != '\0' ? number : value);
	}
	relmq__json_end_object(out);
}

bool relmq__ticket_unpack(const json_t *row, relmq__ticket *out)
{
	for (const column *c = columns; c < columns + COLUMNS; c++) {
		const char *text = json_string_value(json_object_get(row, c->name));
		if (text == NULL && c < columns + BEFORE_PLACE)
			return false;
		read_value(c, text, (char *) out + c->offset);
	}
	return true;
}
