/* admin/problems/adoptions.c - finds the adoptions that are unfinished, and those whose trigger is gone. */
#include "admin/adopt/marker.h"
#include "admin/problems/parts.h"
#include "admin/problems/rule.h"
#include "base/clock.h"
#include "base/error.h"
#include "db/literal.h"

enum { TABLE, COMMAND, SINCE, SCHEMA_NAME, TABLE_NAME, IS_OURS };
enum { TRIGGERS_MS = 1000 /* after this time no further table is asked for its triggers */ };

static void note(relmq__seen_adoptions *all, MYSQL_ROW row)
{
	if (all->count == sizeof(all->items) / sizeof(all->items[0])) {
		(void) snprintf(
		    all->incomplete_reason, sizeof(all->incomplete_reason), "further adopted tables have this problem");
		return;
	}
	struct relmq__seen_adoption *seen = &all->items[all->count++];
	relmq__report_copy_text(seen->table, sizeof(seen->table), row[TABLE]);
	relmq__report_copy_text(seen->command, sizeof(seen->command), row[COMMAND]);
	seen->since_us = relmq__field_number(row[SINCE]);
}

static relmq_code read_markers(relmq__db *db, relmq__seen_adoptions *out, relmq_error *err)
{
	static const char sql[] =
	    "SELECT last_error, payload, " RELMQ__EPOCH_US("created_at") " FROM message_outbox WHERE " RELMQ__IS_MARKER;
	MYSQL_RES *res = NULL;
	relmq_code code = relmq__db_query(db, sql, strlen(sql), &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;)
		note(out, row);
	mysql_free_result(res);
	return code;
}

/* The server hides triggers from an account without the right. Only the triggers' own account is sure to have that. */
static relmq_code find_trigger(relmq__db *db, MYSQL_ROW row, relmq__seen_adoptions *out, relmq_error *err)
{
	relmq__buf schema = { 0 }, table = { 0 }, sql = { 0 };
	int64_t found = 0;
	relmq__sql_text(&schema, row[SCHEMA_NAME], strlen(row[SCHEMA_NAME]));
	relmq__sql_text(&table, row[TABLE_NAME], strlen(row[TABLE_NAME]));
	if (!schema.failed && !table.failed)
		relmq__buf_addf(&sql, "SELECT 1 FROM " RELMQ__OUR_TRIGGERS " AND RIGHT(TRIGGER_NAME, 5) = '_send'",
		    schema.data, table.data);
	relmq_code code =
	    sql.len == 0 || sql.failed ? relmq__fail_nomem(err) : relmq__db_number(db, sql.data, 0, &found, err);
	if (code == RELMQ_OK && found == 0 && relmq__field_number(row[IS_OURS]) == 1)
		note(out, row);
	else if (code == RELMQ_OK && found == 0)
		(void) snprintf(out->incomplete_reason, sizeof(out->incomplete_reason),
		    "the trigger of %.200s is gone, or hidden from this account, which did not create it", row[TABLE]);
	relmq__buf_free(&schema);
	relmq__buf_free(&table);
	relmq__buf_free(&sql);
	return code;
}

/* In random order, so that many inspections reach all of many tables. */
static relmq_code read_records(relmq__db *db, relmq__seen_adoptions *out, relmq_error *err)
{
	static const char sql[] =
	    "SELECT error, JSON_UNQUOTE(JSON_EXTRACT(examples, '$[3]')), 0,"
	    " JSON_UNQUOTE(JSON_EXTRACT(examples, '$[0]')), JSON_UNQUOTE(JSON_EXTRACT(examples, '$[1]')),"
	    " CAST(JSON_UNQUOTE(JSON_EXTRACT(examples, '$[2]')) AS BINARY) = CAST(CURRENT_USER() AS BINARY)"
	    " FROM message_check WHERE " RELMQ__IS_RECORD " AND JSON_EXTRACT(examples, '$[3]') IS NOT NULL"
	    " ORDER BY RAND()";
	const int64_t end_ms = relmq__now_ms() + TRIGGERS_MS;
	MYSQL_RES *res = NULL;
	relmq_code code = relmq__db_query(db, sql, strlen(sql), &res, err);
	if (code != RELMQ_OK) /* an installation without the table, or the right to it, is not told about adoptions */
		return relmq__reports_remedy(err) != NULL ? RELMQ_OK : code;
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		if (relmq__now_ms() < end_ms)
			code = find_trigger(db, row, out, err);
		else
			(void) snprintf(out->incomplete_reason, sizeof(out->incomplete_reason),
			    "reading the triggers of all adopted tables took too long");
	}
	mysql_free_result(res);
	return code;
}

void relmq__inspect_adoptions(relmq__db *db, relmq__snapshot *s)
{
	relmq_error err = RELMQ_ERROR_INIT;
	(void) relmq__known_set(&s->unfinished.part, read_markers(db, &s->unfinished, &err), &err);
	(void) relmq__known_set(&s->broken.part, read_records(db, &s->broken, &err), &err);
}

static void say_each(relmq__evaluation *j, const relmq__seen_adoptions *all, const char *details)
{
	if (!relmq__evaluation_knows(j, &all->part))
		return;
	if (all->incomplete_reason[0] != '\0')
		relmq__evaluation_not_known(j, all->incomplete_reason);
	for (const struct relmq__seen_adoption *seen = all->items; seen < all->items + all->count; seen++) {
		j->subject = seen->table;
		relmq__buf_reset(&j->command);
		relmq__buf_adds(&j->command, seen->command);
		relmq__evaluation_yes(j, seen->since_us, "%s", details);
	}
}

void relmq__find_adoption_unfinished(relmq__evaluation *j)
{
	say_each(j, &j->snapshot->unfinished, "its messages may wait; unless the command still runs, repeat it");
}

void relmq__find_adoption_broken(relmq__evaluation *j)
{
	say_each(j, &j->snapshot->broken, "its new rows are not sent; adopt it again, or end the adoption with --undo");
}
