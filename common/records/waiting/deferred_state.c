/* records/waiting/deferred_state.c - the SQL that gives a row of message_deferred its state. */
#include "records/waiting/deferred_state.h"

#include <stdio.h>

#include "schema/migrate.h"

#define NAME(constant, name, words)  name,
#define WORDS(constant, name, words) words,

const char *const relmq__deferred_state_names[] = { RELMQ__DEFERRED_STATE_LIST(NAME) };
const char *const relmq__deferred_state_words[] = { RELMQ__DEFERRED_STATE_LIST(WORDS) };

#define IS_LEASED  RELMQ__SQL_DEFERRED_LEASED("f")
#define IS_DELAYED "(f.starts = 0 AND f.next_attempt_at > NOW(6)) IS TRUE"

static void write_states(relmq__deferred_sql *out, const char *awaits_service)
{
	(void) snprintf(
	    out->holds_key, sizeof(out->holds_key), "(f.attempts > 0 OR %s OR " IS_DELAYED ")", awaits_service);

	/* A failure that has cost an attempt is followed by a retry's delay, also during an outage. */
	(void) snprintf(out->first_state, sizeof(out->first_state),
	    "CASE WHEN " RELMQ__SQL_IS_PLACEHOLDER("f") " THEN %d"
	                                                " WHEN " IS_LEASED " THEN %d WHEN " IS_DELAYED
	                                                " AND (f.attempts > 0 OR NOT (%s)) THEN %d"
	                                                " WHEN %s THEN %d ELSE %d END",
	    RELMQ__DEFERRED_PLACEHOLDER, RELMQ__DEFERRED_RUNNING, awaits_service, RELMQ__DEFERRED_RETRYING,
	    awaits_service, RELMQ__DEFERRED_SERVICE, RELMQ__DEFERRED_WAITING);

	(void) snprintf(out->state, sizeof(out->state),
	    "CASE WHEN " RELMQ__SQL_CALL_IS_OPEN " THEN %d WHEN d.position = f.position THEN %s"
	    " WHEN %s THEN %d ELSE %d END",
	    RELMQ__DEFERRED_RUNNING, out->first_state, out->holds_key, RELMQ__DEFERRED_HELD, RELMQ__DEFERRED_WAITING);
}

relmq_code relmq__deferred_sql_make(relmq__db *db, relmq__deferred_sql *out, relmq__error *err)
{
	bool has_column = false; /* status and trace work on any schema */
	relmq_code code = relmq__schema_has(db, "message_deferred", "judged_at", &has_column, err);

	out->outage_since =
	    has_column ? "IF(f.judged_at IS NULL, NULL, COALESCE(f.failing_since, f.judged_at))" : "NULL";
	out->failing_since = has_column ? "IF(f.judged_at IS NULL, NULL, f.failing_since)" : "NULL";
	write_states(out, has_column ? "f.judged_at IS NOT NULL" : "FALSE");
	return code;
}
