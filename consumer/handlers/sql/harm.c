/* consumer/handlers/sql/harm.c - finds statements that are valid, but do something in a handler's session that their
 * author hardly expects. Reads only their tokens, so it does not see into routines and triggers. */
#include <stdlib.h>

#include "consumer/handlers/sql/statement.h"

/* Whether a SET assigns the session's time_zone, with any of its prefixes. SET STATEMENT of MariaDB counts too. */
static bool sets_time_zone(const relmq__sql_tokens *s)
{
	if (!relmq__sql_among(s, 1, "SET"))
		return false;

	for (int i = 2; i <= s->count; i++) {
		relmq__sql_token t = relmq__sql_at(s, i).token;
		bool names_it = relmq__sql_is_word(t, "TIME_ZONE") || relmq__sql_is_word(t, "@@TIME_ZONE");
		if (names_it && relmq__sql_among(s, i + 1, "= :="))
			return true;
	}
	return false;
}

/* Whether a FROM belongs to a SELECT, and names rows that the server keeps. EXTRACT() and TRIM() have a FROM too. */
static bool reads_stored_rows(const relmq__sql_tokens *s, int from)
{
	int select = relmq__sql_seek(s, from, -1, "SELECT");
	return relmq__sql_among(s, select, "SELECT") && !relmq__sql_among(s, from + 1, "DUAL JSON_TABLE (");
}

/* Above READ COMMITTED, InnoDB takes a shared lock on each row that a SELECT reads for another kind of statement. So it
 * does for the tables that an UPDATE or a DELETE only joins. An author who writes a locking clause means it. */
static bool locks_what_it_reads(const relmq__sql_tokens *s, bool writes)
{
	bool reads = false;
	if (!writes && !relmq__sql_among(s, 1, "SET DO"))
		return false;

	for (int i = 1; i <= s->count; i++) {
		if (relmq__sql_among(s, i, "FOR LOCK") && relmq__sql_among(s, i + 1, "UPDATE SHARE IN"))
			return false;
		if (relmq__sql_among(s, i, "FROM") && reads_stored_rows(s, i))
			reads = true;
		if (relmq__sql_among(s, i, "JOIN STRAIGHT_JOIN") && !relmq__sql_among(s, i + 1, "JSON_TABLE ("))
			reads = true;
	}
	return reads;
}

/* A queue that names its level has been thought about. */
static bool inherits_locking_reads(const relmq__consumer_queue *q, const relmq__db *db)
{
	relmq__isolation_level level = db->server_defaults.level;
	return q->isolation == RELMQ__LEVEL_SERVER &&
	    (level == RELMQ__LEVEL_REPEATABLE_READ || level == RELMQ__LEVEL_SERIALIZABLE);
}

const char *relmq__sql_harm(const relmq__sql_statement *statement, const relmq__consumer_queue *q, const relmq__db *db)
{
	const char *harm = NULL;
	relmq__sql_tokens s;
	(void) relmq__sql_tokens_read(&s, &statement->text); /* without memory there are no tokens, and no warning */

	if (relmq__zone_is_utc(q->time_zone) && sets_time_zone(&s))
		harm =
		    "it sets time_zone, but parameters still arrive in UTC, so a TIMESTAMP column gets a wrong time unless"
		    " CONVERT_TZ() corrects it; remove the SET, and give the queue the key \"time_zone\"";
	else if (inherits_locking_reads(q, db) && locks_what_it_reads(&s, statement->counts_changes))
		harm =
		    "at the server's isolation level it locks all rows that it reads, so your application can wait or get"
		    " deadlocks; give the queue \"isolation\": \"read committed\", or \"repeatable read\" if it needs"
		    " those locks";

	free(s.nodes);
	return harm;
}
