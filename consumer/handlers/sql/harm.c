/* consumer/handlers/sql/harm.c - finds statements that are valid, but do something in a handler's session that their
 * author hardly expects. Reads only their tokens, so it does not see into routines and triggers. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/error.h"
#include "consumer/handlers/sql/statement.h"

/* --- wrong values ----------------------------------------------------------------------------- */

/* Whether a JSON_TABLE reads a parameter. One in a subquery may only choose the row that holds the document. */
static bool has_json_table_on_parameter(const relmq__sql_template *t)
{
	relmq__sql_tokens s;
	bool found = false;
	(void) relmq__sql_tokens_read(&s, t); /* without memory there are no tokens, and no finding */

	for (int i = 1, document_end = 0; i <= s.count && !found; i++) {
		if (relmq__sql_among(&s, i, "JSON_TABLE") && relmq__sql_among(&s, i + 1, "("))
			document_end = relmq__sql_item(&s, i + 1, 0).last;
		else if (relmq__sql_among(&s, i, "FROM"))
			document_end = 0;
		found = i <= document_end && s.nodes[i].token.kind == RELMQ__SQL_PARAM;
	}

	free(s.nodes);
	return found;
}

relmq_code relmq__sql_check_values(const relmq__sql_statement *s, relmq__error *err)
{
	relmq__sql_token quoted = relmq__sql_template_quoted(&s->text);
	if (quoted.kind != RELMQ__SQL_END)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "%.*s stands inside quotes, so it is plain text and gets no value; remove the quotes, or if you mean that"
		    " text, join the colon and the word by CONCAT()",
		    (int) quoted.len, quoted.at);

	if (has_json_table_on_parameter(&s->text))
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "JSON_TABLE on a parameter rounds a value that does not fit, or makes it NULL;"
		    " use \"for_each\", which refuses the message");
	return RELMQ_OK;
}

/* --- the time zone ---------------------------------------------------------------------------- */

static bool is_string(relmq__sql_token t, const char *text)
{
	return t.kind == RELMQ__SQL_QUOTED && t.len == strlen(text) + 2 && strncasecmp(t.at + 1, text, t.len - 2) == 0;
}

/* Whether a SET gives the session's time_zone, with any of its prefixes, another value than UTC. SET STATEMENT of
 * MariaDB counts too. */
static bool leaves_utc(const relmq__sql_tokens *s)
{
	if (!relmq__sql_among(s, 1, "SET"))
		return false;

	for (int i = 2; i <= s->count && !relmq__sql_among(s, i, "FOR"); i++) {
		relmq__sql_token t = relmq__sql_at(s, i).token, value = relmq__sql_at(s, i + 2).token;
		bool names_it = relmq__sql_is_word(t, "TIME_ZONE") || relmq__sql_is_word(t, "@@TIME_ZONE");
		bool is_utc = is_string(value, "+00:00") || is_string(value, "UTC");
		if (names_it && relmq__sql_at(s, i).parent == 0 && relmq__sql_among(s, i + 1, "= :=") && !is_utc)
			return true;
	}
	return false;
}

/* Whether a hint SET_VAR gives time_zone another value than UTC. A hint is a comment, and so has no tokens. */
static bool hints_other_zone(const char *sql)
{
	const char *hints = strstr(sql, "/*+");
	const char *end = hints != NULL ? strstr(hints, "*/") : NULL;
	if (end == NULL)
		return false;

	bool names_it = false;
	relmq__sql_token t = relmq__sql_next(hints + strlen("/*+"), end);
	for (; t.kind != RELMQ__SQL_END; t = relmq__sql_next(t.at + t.len, end)) {
		if (names_it && t.kind != RELMQ__SQL_BLANK && !relmq__sql_is(t, '='))
			return !is_string(t, "+00:00") && !is_string(t, "UTC") && !relmq__sql_is_word(t, "UTC");
		names_it = names_it || relmq__sql_is_word(t, "TIME_ZONE");
	}
	return false;
}

/* Whether a parameter becomes local time by its named type, and goes on by a variable or a derived table. */
static bool carries_local_time(const relmq__sql_statement *all, size_t count)
{
	for (const relmq__sql_statement *st = all; st < all + count; st++)
		for (size_t i = 0; i < st->text.count; i++) {
			relmq__sql_cast_kind cast = st->text.parts[i].cast;
			bool is_time =
			    cast == RELMQ__CAST_DATETIME || cast == RELMQ__CAST_EPOCH_S || cast == RELMQ__CAST_EPOCH_MS;
			if (is_time && st->uses[i].role == RELMQ__SQL_OTHER && !st->uses[i].is_converted)
				return true;
		}
	return false;
}

/* Whether the CONVERT_TZ at `i` takes its time for one of the queue's zone. */
static bool converts_from_local_time(const relmq__sql_tokens *s, int i, const char *zone)
{
	relmq__sql_token from = relmq__sql_at(s, relmq__sql_item(s, i + 1, 1).last).token;
	return relmq__sql_is_word(from, "TIME_ZONE") || relmq__sql_is_word(from, "@@TIME_ZONE") ||
	    is_string(from, zone);
}

/* Only a parameter inside CONVERT_TZ() arrives in UTC. One that gets there by a variable or a derived table is local
 * time already. */
static bool converts_twice(const relmq__sql_tokens *s, const char *zone)
{
	bool selects_parameter = false, converts_name = false;

	for (int i = 1; i <= s->count; i++) {
		relmq__sql_node node = relmq__sql_at(s, i);
		if (node.token.kind == RELMQ__SQL_PARAM && relmq__sql_among(s, i - 1, "SELECT ,") && node.parent != 0 &&
		    relmq__sql_among(s, node.parent + 1, "SELECT"))
			selects_parameter = true;

		if (!relmq__sql_among(s, i, "CONVERT_TZ") || converts_from_local_time(s, i, zone))
			continue;
		relmq__sql_token first = relmq__sql_at(s, i + 2).token;
		if (first.at[0] == '@')
			return true;
		if (first.kind != RELMQ__SQL_PARAM && !relmq__sql_among(s, i + 3, "("))
			converts_name = true;
	}
	return selects_parameter && converts_name;
}

static bool computes_time(const relmq__sql_tokens *s)
{
	static const char words[] = "INTERVAL TIMESTAMPADD ADDDATE ADDTIME FROM_UNIXTIME NOW SYSDATE CURRENT_TIMESTAMP"
	                            " LOCALTIME LOCALTIMESTAMP UTC_TIMESTAMP";
	for (int i = 1; i <= s->count; i++)
		if (relmq__sql_among(s, i, words) || relmq__sql_at(s, i).token.at[0] == '@')
			return true;
	return false;
}

/* A hint is a comment, so the text is searched, and not its tokens. */
static bool schedules_in_local_time(const relmq__sql_statement *statement, const relmq__sql_tokens *s)
{
	const char *sql = statement->text.sql;
	bool schedules = strcasestr(sql, "message_outbox") != NULL && strcasestr(sql, "next_retry_at") != NULL;
	return statement->counts_changes && schedules && computes_time(s) && strcasestr(sql, "time_zone") == NULL;
}

static const char *harm_of_zone(
    const relmq__sql_statement *all, size_t index, const relmq__sql_tokens *s, const char *zone, relmq__db *db)
{
	bool obeys_hint = !db->is_mariadb && hints_other_zone(all[index].text.sql);
	if (relmq__zone_is_utc(zone) && (leaves_utc(s) || obeys_hint))
		return "it sets time_zone, but parameters still arrive in UTC, so a TIMESTAMP column would get a wrong"
		       " time; remove the SET, and give the queue the key \"time_zone\"";
	if (relmq__zone_is_utc(zone))
		return NULL;

	if (carries_local_time(all, index + 1) && converts_twice(s, zone))
		return "a time from the message is in the queue's time_zone already, so CONVERT_TZ() would convert it"
		       " twice; remove the call, or write the parameter directly into it";
	if (!schedules_in_local_time(&all[index], s))
		return NULL;
	if (relmq__db_zone_has_summer_time(db, zone))
		return "it sets next_retry_at in a zone with summer time, so it would fail or be an hour off when the"
		       " clocks change; run this statement in UTC: see \"Use local time\" in the guide to handlers";
	return NULL;
}

/* --- the server's sql_mode -------------------------------------------------------------------- */

/* Whether the NOT at `i` stands before an operand that a comparison follows, as in NOT a BETWEEN 1 AND 2. */
static bool negates_comparison(const relmq__sql_tokens *s, int i)
{
	static const char comparisons[] = "= <=> <> != < <= > >= IS IN BETWEEN LIKE REGEXP RLIKE";
	if (!relmq__sql_among(s, i, "NOT") || relmq__sql_among(s, i - 1, "IS") ||
	    relmq__sql_among(s, i + 1, comparisons))
		return false;
	return relmq__sql_among(s, relmq__sql_operand(s, i + 1).last + 1, comparisons);
}

/* Whether an assignment of the SET or ON DUPLICATE KEY UPDATE at `list` reads a column that an earlier one has set. */
static bool reads_assigned_column(const relmq__sql_tokens *s, int list)
{
	int end = relmq__sql_seek(s, list + 1, 1, "WHERE ORDER LIMIT RETURNING ON");

	for (int item = list; item < end; item = relmq__sql_seek(s, item + 1, 1, ",")) {
		relmq__sql_token column = relmq__sql_at(s, relmq__sql_name(s, item + 1).last).token;

		for (int i = relmq__sql_seek(s, item + 1, 1, ","); i < end; i++) {
			relmq__sql_token t = relmq__sql_at(s, i).token;
			bool is_new_value =
			    relmq__sql_among(s, i - 2, "VALUES VALUE") && relmq__sql_among(s, i - 1, "(");
			if (t.len == column.len && strncasecmp(t.at, column.at, t.len) == 0 && !is_new_value)
				return true;
		}
	}
	return false;
}

/* In that mode, text functions treat NULL and '' alike, LENGTH() counts characters, and the type DATE has a time. */
static bool differs_in_oracle_mode(const relmq__sql_tokens *s, int i)
{
	static const char functions[] =
	    "CONCAT DECODE LENGTH LPAD RPAD TRIM LTRIM RTRIM SUBSTR SUBSTRING MID REPLACE REGEXP_REPLACE";
	if (relmq__sql_among(s, i, "DATE"))
		return relmq__sql_among(s, i - 1, "AS ,") && relmq__sql_among(s, i + 1, ")");
	return relmq__sql_among(s, i, "||") || (relmq__sql_among(s, i, functions) && relmq__sql_among(s, i + 1, "("));
}

static bool lacks_mode(const relmq__db *db, const char *mode)
{
	return strstr(db->server_defaults.lacking_modes, mode) != NULL;
}

/* The mode of the server without which token `i` has another meaning; or NULL. */
static const char *mode_of_token(const relmq__sql_tokens *s, int i, const relmq__db *db)
{
	relmq__sql_token t = relmq__sql_at(s, i).token;
	bool is_text = t.kind == RELMQ__SQL_QUOTED && *t.at != '`';
	bool begins_assignments = relmq__sql_among(s, i, "UPDATE") ? relmq__sql_among(s, i - 1, "KEY")
	                                                           : i > 1 && relmq__sql_among(s, i, "SET");

	if (lacks_mode(db, "ANSI_QUOTES") && is_text && *t.at == '"')
		return "ANSI_QUOTES";
	if (lacks_mode(db, "NO_BACKSLASH_ESCAPES") && is_text && memchr(t.at, '\\', t.len) != NULL)
		return "NO_BACKSLASH_ESCAPES";
	if (lacks_mode(db, "EMPTY_STRING_IS_NULL") && is_text && t.len == 2)
		return "EMPTY_STRING_IS_NULL";
	if (lacks_mode(db, "HIGH_NOT_PRECEDENCE") && negates_comparison(s, i))
		return "HIGH_NOT_PRECEDENCE";
	if (lacks_mode(db, "SIMULTANEOUS_ASSIGNMENT") && begins_assignments && reads_assigned_column(s, i))
		return "SIMULTANEOUS_ASSIGNMENT";
	if (lacks_mode(db, "ORACLE") && differs_in_oracle_mode(s, i))
		return "ORACLE";
	return NULL;
}

/* --- the refusals ----------------------------------------------------------------------------- */

relmq_code relmq__sql_check_session(
    relmq__db *db, const relmq__sql_statement *all, size_t index, const char *zone, relmq__error *err)
{
	relmq__sql_tokens s;
	if (!relmq__sql_tokens_read(&s, &all[index].text))
		return relmq__fail_nomem(err);

	const char *harm = harm_of_zone(all, index, &s, zone, db);
	const char *mode = NULL;
	for (int i = 1; i <= s.count && mode == NULL; i++)
		mode = mode_of_token(&s, i, db);
	free(s.nodes);

	if (harm != NULL)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "%s", harm);
	if (mode != NULL)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "it would mean something else than in your application, because handlers run without the server's"
		    " sql_mode %s; write it so that the mode does not matter, or put it into a procedure",
		    mode);
	return RELMQ_OK;
}

/* --- locks ------------------------------------------------------------------------------------ */

/* Whether token `i` is the first of an item in a list of tables. */
static bool begins_table(const relmq__sql_tokens *s, int i)
{
	int before = i - 1;
	if (relmq__sql_among(s, i, "SELECT WITH VALUES TABLE LATERAL"))
		return false;

	if (relmq__sql_among(s, before, ","))
		before = relmq__sql_seek(s, before, -1, "FROM UPDATE SELECT SET WHERE BY RETURNING");

	if (relmq__sql_among(s, before, "("))
		return begins_table(s, before);
	if (relmq__sql_among(s, before, "FROM")) /* EXTRACT() and TRIM() have a FROM too */
		return relmq__sql_among(s, relmq__sql_seek(s, before, -1, "SELECT DELETE"), "SELECT DELETE");
	if (relmq__sql_among(s, before, "UPDATE TABLE"))
		return !relmq__sql_among(s, before - 1, "KEY TEMPORARY");
	return relmq__sql_among(s, before, "JOIN STRAIGHT_JOIN");
}

/* Whether a WITH defines the name at `i`, with or without a list of columns. */
static bool is_defined_by_with(const relmq__sql_tokens *s, int i)
{
	relmq__sql_token name = relmq__sql_at(s, i).token;

	for (int at = 2; at <= s->count; at++) {
		relmq__sql_token t = relmq__sql_at(s, at).token;
		int end = relmq__sql_among(s, at + 1, "(") ? relmq__sql_at(s, at + 1).other_end : at;
		bool is_same = t.len == name.len && memcmp(t.at, name.at, t.len) == 0;
		if (is_same && relmq__sql_among(s, end + 1, "AS") && relmq__sql_among(s, end + 2, "("))
			return true;
	}
	return false;
}

/* Counts the tables whose rows the server keeps, except the target of an INSERT or a REPLACE. */
static int count_tables(const relmq__sql_tokens *s)
{
	int count = 0;
	for (int i = 1; i <= s->count; i++)
		if (begins_table(s, i) && !relmq__sql_among(s, i, "( DUAL JSON_TABLE") && !is_defined_by_with(s, i))
			count++;
	return count;
}

static bool has_locking_clause(const relmq__sql_tokens *s)
{
	for (int i = 1; i <= s->count; i++)
		if (relmq__sql_among(s, i, "FOR LOCK") && relmq__sql_among(s, i + 1, "UPDATE SHARE IN"))
			return true;
	return false;
}

static int find_verb(const relmq__sql_tokens *s)
{
	int first = 1;
	if (relmq__sql_among(s, 1, "SET") && relmq__sql_among(s, 2, "STATEMENT"))
		first = relmq__sql_seek(s, 1, 1, "FOR");
	return relmq__sql_seek(s, first, 1, "SELECT INSERT REPLACE UPDATE DELETE SET DO CALL");
}

/* InnoDB takes a shared lock on each row that any statement but a SELECT only reads. An author who writes a locking
 * clause means it. */
static bool locks_what_it_reads(const relmq__sql_tokens *s)
{
	int verb = find_verb(s);
	if (verb > s->count || relmq__sql_among(s, verb, "SELECT") || has_locking_clause(s))
		return false;

	int targets = relmq__sql_among(s, verb, "UPDATE DELETE");
	return count_tables(s) > targets;
}

/* READ COMMITTED spares those locks only for INSERT .. SELECT, and for the subqueries in an UPDATE of one table. */
static bool locks_at_every_level(const relmq__sql_tokens *s)
{
	int verb = find_verb(s);
	if (relmq__sql_among(s, verb, "INSERT REPLACE"))
		return relmq__sql_among(
		    s, relmq__sql_seek(s, verb, 1, "SELECT ON VALUES VALUE SET"), "VALUES VALUE SET");
	if (relmq__sql_among(s, verb, "UPDATE"))
		return !relmq__sql_among(s, relmq__sql_seek(s, verb, 1, "SET , JOIN STRAIGHT_JOIN"), "SET");
	return true;
}

/* A queue that names its level has been thought about. */
static bool inherits_locking_reads(const relmq__consumer_queue *q, const relmq__db *db)
{
	relmq__isolation_level level = db->server_defaults.level;
	return q->isolation == RELMQ__LEVEL_SERVER &&
	    (level == RELMQ__LEVEL_REPEATABLE_READ || level == RELMQ__LEVEL_SERIALIZABLE);
}

static const char *harm_of_locks(const relmq__sql_tokens *s, const relmq__consumer_queue *q, const relmq__db *db)
{
	if (!inherits_locking_reads(q, db) || !locks_what_it_reads(s))
		return NULL;

	if (locks_at_every_level(s))
		return "at any isolation level it locks all rows that it reads, so your application can wait or get"
		       " deadlocks; read them first with SELECT .. INTO @name, or give the queue an \"isolation\" to"
		       " accept those locks";
	return "at the server's isolation level it locks all rows that it reads, so your application can wait or get"
	       " deadlocks; give the queue \"isolation\": \"read committed\", or \"repeatable read\" if it needs"
	       " those locks";
}

const char *relmq__sql_locks_warning(
    const relmq__sql_statement *statement, const relmq__consumer_queue *q, const relmq__db *db)
{
	relmq__sql_tokens s;
	(void) relmq__sql_tokens_read(&s, &statement->text); /* without memory there are no tokens, and no warning */

	const char *harm = harm_of_locks(&s, q, db);
	free(s.nodes);
	return harm;
}
