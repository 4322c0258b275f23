/* consumer/handlers/sql/self_contained.c - finds out whether a statement can do anything that outlasts a rollback.
 *
 * The search does not tell tables from other names. It looks every name up as a table, and every name before a "." as a
 * database. So it misses no table, and a column that is named like a view only costs speed. */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "consumer/handlers/sql/statement.h"
#include "db/literal.h"

/* Keywords and built-in functions that can stand before a "(" outside a plain INSERT. */
static const char query_words[] =
    "SELECT FROM JOIN STRAIGHT_JOIN LATERAL ON USING WHERE HAVING BY AS SET UPDATE UNION ALL ANY SOME EXISTS DISTINCT"
    " INDEX KEY OVER COUNT SUM MIN MAX AVG GROUP_CONCAT JSON_ARRAYAGG JSON_OBJECTAGG ROW_NUMBER ROW_COUNT FIND_IN_SET";

/* Built into MySQL only. Users of MariaDB write stored functions with these names. */
static const char only_mysql[] = "UUID_TO_BIN BIN_TO_UUID";

/* --- the statement's text --------------------------------------------------------------------- */

/* Whether token `i` ends the name of the table that an INSERT or a REPLACE writes to. */
static bool is_target(const relmq__sql_tokens *s, int i)
{
	bool is_qualified = relmq__sql_among(s, i - 1, ".");
	int before = is_qualified ? i - 3 : i - 1;
	return relmq__sql_among(s, before, "INSERT REPLACE IGNORE INTO");
}

static bool has_foreign_effect(const relmq__db *db, const relmq__sql_tokens *s)
{
	for (int i = 1; i <= s->count; i++) {
		if (relmq__sql_among(s, i, "OUTFILE DUMPFILE"))
			return true;
		if (db->is_mariadb && relmq__sql_among(s, i, only_mysql))
			return true;
		if (relmq__sql_is_unknown_call(s, i) && !relmq__sql_among(s, i, query_words) && !is_target(s, i))
			return true;
	}
	return false;
}

/* --- its tables ------------------------------------------------------------------------------- */

static bool is_name(const relmq__sql_tokens *s, int i)
{
	relmq__sql_token t = relmq__sql_at(s, i).token;
	return t.kind == RELMQ__SQL_WORD || (t.kind == RELMQ__SQL_QUOTED && *t.at == '`');
}

static bool is_qualifier(const relmq__sql_tokens *s, int i)
{
	return is_name(s, i) && relmq__sql_among(s, i + 1, ".");
}

static bool repeats_qualifier(const relmq__sql_tokens *s, int i)
{
	relmq__sql_token t = relmq__sql_at(s, i).token;

	for (int before = 1; before < i; before++) {
		relmq__sql_token other = relmq__sql_at(s, before).token;
		if (is_qualifier(s, before) && other.len == t.len && memcmp(other.at, t.at, t.len) == 0)
			return true;
	}
	return false;
}

/* Appends the condition that the columns `schema` and `table` name a table that the statement may mean. The database is
 * that of token `qualifier`, or with 0 the session's. Without the "=", MariaDB would read every database's folder. */
static void add_is_named(
    relmq__buf *sql, const char *schema, const char *table, const relmq__sql_tokens *s, int qualifier)
{
	relmq__buf_addf(sql, "%s = ", schema);
	if (qualifier > 0)
		relmq__sql_add_name(sql, s, qualifier);
	else
		relmq__buf_adds(sql, "DATABASE()");

	relmq__buf_addf(sql, " AND %s IN (''", table);
	for (int i = 1; i <= s->count; i++) {
		if (!is_name(s, i) || (qualifier > 0 && !is_qualifier(s, i - 2)))
			continue;
		relmq__buf_adds(sql, ", ");
		relmq__sql_add_name(sql, s, i);
	}
	relmq__buf_adds(sql, ")");
}

static void add_search(relmq__buf *sql, const relmq__db *db, const relmq__sql_tokens *s, int qualifier)
{
	relmq__buf_adds(sql, "SELECT 1 FROM information_schema.TRIGGERS WHERE ");
	add_is_named(sql, "EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE", s, qualifier);

	relmq__buf_adds(sql, " UNION SELECT 1 FROM information_schema.TABLES t WHERE ");
	add_is_named(sql, "TABLE_SCHEMA", "TABLE_NAME", s, qualifier);
	relmq__buf_adds(sql, " AND (TABLE_TYPE <> 'BASE TABLE' OR NOT ENGINE <=> 'InnoDB'");
	if (!db->is_mariadb) {
		relmq__buf_adds(sql, " OR ");
		relmq__sql_add_hides_triggers(sql);
	}
	relmq__buf_adds(sql, ")");
}

static relmq_code check_tables(relmq__db *db, const relmq__sql_tokens *s, bool *are_plain, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *rows = NULL;

	add_search(&sql, db, s, 0);
	for (int i = 1; i <= s->count; i++) {
		if (!is_qualifier(s, i) || repeats_qualifier(s, i))
			continue;
		relmq__buf_adds(&sql, " UNION ");
		add_search(&sql, db, s, i);
	}

	relmq_code code = relmq__db_ask(db, &sql, &rows, err);
	*are_plain = rows != NULL && mysql_num_rows(rows) == 0;
	mysql_free_result(rows);
	relmq__buf_free(&sql);

	bool is_refused = code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT;
	return is_refused ? RELMQ_OK : code;
}

relmq_code relmq__sql_check_self_contained(
    relmq__db *db, const relmq__sql_statement *statement, bool *is_self_contained, relmq__error *err)
{
	relmq__sql_tokens s;
	if (!relmq__sql_tokens_read(&s, &statement->text))
		return relmq__fail_nomem(err);

	relmq_code code = RELMQ_OK;
	bool sets_session = relmq__sql_among(&s, 1, "SET") && statement->results != RELMQ__MULTI_VARIABLES;
	if (statement->may_end || sets_session || has_foreign_effect(db, &s))
		*is_self_contained = false;
	if (*is_self_contained)
		code = check_tables(db, &s, is_self_contained, err);

	free(s.nodes);
	return code;
}
