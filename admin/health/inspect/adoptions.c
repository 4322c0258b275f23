/* admin/health/inspect/adoptions.c - finds the adoptions that are unfinished, whose triggers do not work, or whose rows
 * the relays do not read. */
#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "db/literal.h"
#include "db/lock.h"
#include "db/times.h"
#include "outbox/status.h"
#include "records/reports/adoption.h"
#include "records/reports/check_row.h"

/* The columns of this file's queries. FLOW is a value of relmq__adoption_flow. */
enum { TABLE, COMMAND, SINCE, FLOW, SCHEMA_NAME, TABLE_NAME, IS_OURS };
enum { TRIGGERS_MS = 1000 /* after this time no further table is asked for its triggers */ };

#define CREATED_US  RELMQ__EPOCH_US("created_at")
#define STAGED_ROWS "message_outbox WHERE status = " RELMQ__SQL_SCHEDULED " AND next_retry_at = " RELMQ__STAGED_AT

static void note(relmq__seen_adoptions *all, MYSQL_ROW row, const char *details, bool if_old)
{
	if (all->count == sizeof(all->items) / sizeof(all->items[0])) {
		(void) snprintf(
		    all->incomplete_reason, sizeof(all->incomplete_reason), "further adopted tables have this problem");
		return;
	}

	struct relmq__seen_adoption *seen = &all->items[all->count++];
	relmq__report_copy_text(seen->table, sizeof(seen->table), row[TABLE]);
	relmq__report_copy_text(seen->command, sizeof(seen->command), row[COMMAND]);
	relmq__report_copy_text(seen->details, sizeof(seen->details), details);
	seen->if_old = if_old;
	seen->since_us = relmq__field_number(row[SINCE]);
	seen->flow = (enum relmq__adoption_flow) relmq__field_number(row[FLOW]);
}

/* Finds unfinished adoptions by their markers in the outbox. Staged messages only wait while `relmq adopt` runs, and
 * are at a standstill otherwise. If the marker was deleted, the name of their table is not known. */
static relmq_code read_markers(relmq__db *db, relmq__seen_adoptions *out, relmq__error *err)
{
	enum { DETAILS = FLOW + 1 };
	char is_free[RELMQ__LOCK_SQL_SIZE];
	MYSQL_RES *res = NULL;

	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT " RELMQ__MARKER_TABLE ", " RELMQ__MARKER_COMMAND ", " CREATED_US ","
	    " IF(EXISTS (SELECT 1 FROM " STAGED_ROWS " AND INSTR(CAST(" RELMQ__STAGED_ORIGIN " AS BINARY),"
	    " m." RELMQ__MARKER_TAG ") = 1), IF(%s, %d, %d), %d),"
	    " 'its messages may wait; unless the command still runs, repeat it'"
	    " FROM message_outbox m WHERE " RELMQ__IS_MARKER
	    " UNION ALL (SELECT 'a table', 'relmq outbox list --status scheduled', " CREATED_US ", %d,"
	    " 'its marker was deleted, and its messages wait; end the adoption with --undo, and adopt the table again'"
	    " FROM " STAGED_ROWS " AND " RELMQ__STAGED_ORIGIN " LIKE '" RELMQ__ADOPTION_TAG "%%'"
	    " AND NOT EXISTS (SELECT 1 FROM message_outbox WHERE " RELMQ__IS_MARKER ") LIMIT 1)",
	    relmq__lock_is_free(db, RELMQ__ADOPT_LOCK, is_free), RELMQ__ROWS_STOPPED, RELMQ__ROWS_WAIT,
	    RELMQ__ROWS_MOVE, RELMQ__ROWS_STOPPED);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;)
		note(out, row, row[DETAILS], false);
	mysql_free_result(res);
	return code;
}

/* Appends each NEW.`column` of a trigger's body, after a comma. */
static void add_columns(relmq__buf *sql, const char *body)
{
	if (body == NULL)
		return;

	for (const char *end; (body = strstr(body, "NEW.`")) != NULL; body = end + 1) {
		for (end = strchr(body + 5, '`'); end != NULL && end[1] == '`';)
			end = strchr(end + 2, '`');
		if (end == NULL)
			return;
		relmq__buf_addf(sql, ", %.*s", (int) (end + 1 - body), body);
	}
}

/* Checks that the columns in `select` still exist: the server lets a migration rename or drop a column that a trigger
 * uses. */
static relmq_code check_columns(
    relmq__db *db, MYSQL_ROW row, relmq__buf *select, relmq__seen_adoptions *out, relmq__error *err)
{
	MYSQL_RES *res;

	relmq__sql_addf(select, " FROM %s:name.%s:name AS NEW LIMIT 0", row[SCHEMA_NAME], row[TABLE_NAME]);
	relmq_code code = relmq__db_ask(db, select, &res, err);
	mysql_free_result(res);

	if (code == RELMQ_EDB && err->native == ER_BAD_FIELD_ERROR)
		note(out, row,
		    "every INSERT fails, because a column that they use is gone; add --undo --yes, and adopt it again",
		    false);
	return code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT ? RELMQ_OK : code;
}

/* The server hides triggers from an account without the right TRIGGER. Only the account that created them is sure to
 * have that right. */
static relmq_code find_trigger(relmq__db *db, MYSQL_ROW row, relmq__seen_adoptions *out, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res;
	bool sends = false;

	relmq_code code =
	    relmq__db_askf(db, &res, err, "SELECT RIGHT(TRIGGER_NAME, 5), ACTION_STATEMENT FROM " RELMQ__OUR_TRIGGERS,
	        row[SCHEMA_NAME], row[TABLE_NAME]);

	relmq__buf_adds(&sql, "SELECT 1");
	for (MYSQL_ROW trigger; code == RELMQ_OK && (trigger = mysql_fetch_row(res)) != NULL;) {
		sends = sends || strcmp(trigger[0], "_send") == 0;
		add_columns(&sql, trigger[1]);
	}
	mysql_free_result(res);

	if (sends)
		code = check_columns(db, row, &sql, out, err);
	else if (code == RELMQ_OK && relmq__field_number(row[IS_OURS]) == 1)
		note(out, row,
		    "they are gone, and new rows are not sent; adopt it again, or end the adoption with --undo", false);
	else if (code == RELMQ_OK)
		(void) relmq__fit_text(out->incomplete_reason, sizeof(out->incomplete_reason),
		    "the trigger of %s is gone, or hidden from this account, which did not create it", row[TABLE]);

	relmq__buf_free(&sql);
	return code;
}

/* Checks the adopted tables in random order, so that repeated inspections reach all of them even if each runs out of
 * time. */
static relmq_code read_records(relmq__db *db, relmq__seen_adoptions *out, relmq__error *err)
{
	const int64_t end_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(TRIGGERS_MS);
	MYSQL_RES *res = NULL;

	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT " RELMQ__RECORD_FULL_NAME ", JSON_UNQUOTE(" RELMQ__RECORD_COMMAND "), 0, %d,"
	    " JSON_UNQUOTE(" RELMQ__RECORD_DATABASE "), JSON_UNQUOTE(" RELMQ__RECORD_TABLE "),"
	    " CAST(JSON_UNQUOTE(" RELMQ__RECORD_ACCOUNT ") AS BINARY) = CAST(CURRENT_USER() AS BINARY)"
	    " FROM message_check WHERE %s AND " RELMQ__RECORD_COMMAND " IS NOT NULL"
	    " ORDER BY RAND()",
	    RELMQ__ROWS_STOPPED, RELMQ__IS_RECORD);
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

/* Reads what the relays have recorded in relmq_adoption. Failures come first, and then the tables that have waited
 * longest. */
static relmq_code read_mappings(relmq__db *db, relmq__seen_adoptions *out, relmq__error *err)
{
	enum { FAILURE = FLOW + 1, WAIT };
	MYSQL_RES *res = NULL;

	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT CONCAT(" RELMQ__ADOPTED_DATABASE ", '.', name), command, %s AS since,"
	    " IF(" RELMQ__ADOPTION_IS_COPY " OR left_in IS NOT NULL OR last_error IS NOT NULL AND oldest_row IS NULL,"
	    " %d, %d),"
	    " IF(" RELMQ__ADOPTION_IS_COPY
	    ", CONCAT('the adoption is a copy of that in ', home, '; end it with --undo'),"
	    " COALESCE(NULLIF(CONCAT_WS('; ',"
	    " CONCAT(last_error, COALESCE(CONCAT('; the oldest unsent row is ', oldest_row), '')),"
	    " CONCAT('unsent rows were left in ', left_in, '; adopt that table too, or move them back')), ''),"
	    " CONCAT(NULLIF(unknown_rows, 0), ' row(s) have an unknown status; add it to --sent or --unsent')))"
	    " AS failure,"
	    " IF(expected_at < NOW(6) - INTERVAL 1 SECOND, 'no relay reads the table',"
	    " CONCAT('the oldest unsent row, ', oldest_row, ', is locked by a transaction')) AS waits"
	    " FROM relmq_adoption HAVING failure IS NOT NULL OR waits IS NOT NULL ORDER BY failure IS NULL, since",
	    RELMQ__EPOCH_US("IF(oldest_row IS NULL AND last_error IS NULL, LEAST(expected_at, NOW(6)), oldest_since)"),
	    RELMQ__ROWS_STOPPED, RELMQ__ROWS_WAIT);
	if (code != RELMQ_OK)
		return relmq__reports_remedy(err) != NULL ? RELMQ_OK : code;

	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;)
		note(out, row, row[row[FAILURE] != NULL ? FAILURE : WAIT], row[FAILURE] == NULL);
	mysql_free_result(res);
	return RELMQ_OK;
}

void relmq__inspect_adoptions(relmq__db *db, relmq__snapshot *s)
{
	relmq__error err = {};
	(void) relmq__known_set(&s->unfinished.part, read_markers(db, &s->unfinished, &err), &err);
	(void) relmq__known_set(&s->broken.part, read_records(db, &s->broken, &err), &err);
	(void) relmq__known_set(&s->stalled.part, read_mappings(db, &s->stalled, &err), &err);
}
