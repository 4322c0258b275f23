/* consumer/handlers/sql/changes.c - see changes.h. */
#include "consumer/handlers/sql/changes.h"

#include <string.h>

#include "base/error.h"
#include "sql/lexer.h"

/* The next word outside parentheses, or the end. A word after a dot is a name, and is left out. */
static relmq__sql_token next_outer_word(relmq__sql_token t, const char *end)
{
	int depth = 0;
	bool is_name;
	do {
		is_name = relmq__sql_is(t, '.');
		t = relmq__sql_next(t.at + t.len, end);
		depth += relmq__sql_is(t, '(') - relmq__sql_is(t, ')');
	} while (t.kind != RELMQ__SQL_END && (t.kind != RELMQ__SQL_WORD || depth != 0 || is_name));
	return t;
}

static bool writes(relmq__sql_token t)
{
	return relmq__sql_is_word(t, "INSERT") || relmq__sql_is_word(t, "UPDATE") || relmq__sql_is_word(t, "DELETE") ||
	    relmq__sql_is_word(t, "REPLACE");
}

/* The word that names the kind of statement. FOR begins the FOR UPDATE of a query in parentheses. */
static relmq__sql_token find_verb(const char *sql, const char *end)
{
	relmq__sql_token t = next_outer_word((relmq__sql_token){ RELMQ__SQL_BLANK, sql, 0 }, end);
	if (!relmq__sql_is_word(t, "WITH"))
		return t;
	while (
	    t.kind != RELMQ__SQL_END && !writes(t) && !relmq__sql_is_word(t, "SELECT") && !relmq__sql_is_word(t, "FOR"))
		t = next_outer_word(t, end);
	return t;
}

relmq_code relmq__sql_check_counts_changes(const char *sql, relmq_error *err)
{
	const char *end = sql + strlen(sql);
	relmq__sql_token t = find_verb(sql, end);
	if (!writes(t))
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "\"changes\": \"required\" needs an INSERT, UPDATE, DELETE or REPLACE;"
		    " the server does not count the changes of other statements");
	for (; t.kind != RELMQ__SQL_END; t = next_outer_word(t, end))
		if (relmq__sql_is_word(t, "RETURNING"))
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "RETURNING hides the count that \"changes\": \"required\" needs;"
			    " remove it, or put a column of that name in back quotes");
	return RELMQ_OK;
}
