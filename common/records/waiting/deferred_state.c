/* records/waiting/deferred_state.c - the SQL that gives a row of message_deferred its state. */
#include "records/waiting/deferred_state.h"

#include <stdio.h>

#include "schema/migrate.h"

#define NAME(constant, name, words)  name,
#define WORDS(constant, name, words) words,

const char *const relmq__deferred_state_names[] = { RELMQ__DEFERRED_STATE_LIST(NAME) };
const char *const relmq__deferred_state_words[] = { RELMQ__DEFERRED_STATE_LIST(WORDS) };

#define IS_DELAYED(due_by) "(f.starts = 0 AND f.next_attempt_at > " due_by ") IS TRUE"
#define IS_JUDGED          "f.judged_at IS NOT NULL"

/* A failure that has cost an attempt is followed by a retry's delay, also during an outage. */
static void add_first_state(relmq__buf *sql, const char *due_by, const char *is_judged, const char *is_down)
{
	relmq__buf_addf(sql, "CASE WHEN " RELMQ__SQL_IS_PLACEHOLDER("f") " THEN %d", RELMQ__DEFERRED_PLACEHOLDER);
	relmq__buf_addf(sql, " WHEN " RELMQ__SQL_DEFERRED_LEASED("f") " THEN %d", RELMQ__DEFERRED_RUNNING);
	relmq__buf_addf(sql, " WHEN " IS_DELAYED("%s") " AND (f.attempts > 0 OR NOT (%s))", due_by, is_judged);
	relmq__buf_addf(sql, " THEN %d", RELMQ__DEFERRED_RETRYING);
	relmq__buf_addf(sql, " WHEN %s AND %s THEN %d", is_judged, is_down, RELMQ__DEFERRED_SERVICE);
	relmq__buf_addf(sql, " ELSE %d END", RELMQ__DEFERRED_WAITING);
}

relmq_code relmq__deferred_sql_make(relmq__db *db, relmq__deferred_sql *out, relmq__error *err)
{
	bool has_column = false; /* status and trace work on any schema */
	relmq_code code = relmq__schema_has(db, "message_deferred", "judged_at", &has_column, err);
	const char *is_judged = has_column ? IS_JUDGED : "FALSE";

	out->outage_since =
	    has_column ? "IF(f.judged_at IS NULL, NULL, COALESCE(f.failing_since, f.judged_at))" : "NULL";
	out->failing_since = has_column ? "IF(f.judged_at IS NULL, NULL, f.failing_since)" : "NULL";
	(void) snprintf(
	    out->holds_key, sizeof(out->holds_key), "(f.attempts > 0 OR %s OR " IS_DELAYED("NOW(6)") ")", is_judged);

	relmq__buf first = {};
	add_first_state(&first, "NOW(6)", is_judged, "TRUE");
	if (first.failed && code == RELMQ_OK)
		code = relmq__fail_nomem(err);
	(void) snprintf(out->first_state, sizeof(out->first_state), "%s", first.failed ? "" : first.data);
	relmq__buf_free(&first);

	(void) snprintf(out->state, sizeof(out->state),
	    "CASE WHEN " RELMQ__SQL_CALL_IS_OPEN " THEN %d WHEN d.position = f.position THEN %s"
	    " WHEN %s THEN %d ELSE %d END",
	    RELMQ__DEFERRED_RUNNING, out->first_state, out->holds_key, RELMQ__DEFERRED_HELD, RELMQ__DEFERRED_WAITING);
	return code;
}

void relmq__deferred_add_state_by(relmq__buf *sql, const char *due_by, const char *is_down)
{
	relmq__buf_adds(sql, "CASE WHEN ");
	add_first_state(sql, due_by, IS_JUDGED, is_down);
	relmq__buf_addf(sql, " IN (%d, %d)", RELMQ__DEFERRED_WAITING, RELMQ__DEFERRED_RUNNING);
	relmq__buf_addf(sql, " THEN %d", RELMQ__DEFERRED_WAITING);
	relmq__buf_addf(sql, " WHEN d.position <> f.position THEN %d ELSE ", RELMQ__DEFERRED_HELD);
	add_first_state(sql, due_by, IS_JUDGED, is_down);
	relmq__buf_adds(sql, " END");
}
