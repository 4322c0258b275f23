/* consumer/handlers/sql/procedures.c - follows a statement's CALLs through the procedures that the account may read,
 * and finds a statement there that ends the transaction. Functions and triggers cannot have one. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "consumer/handlers/sql/statement.h"
#include "sql/lexer.h"

enum { NAME_SIZE = 64 * 4 + 1, PROCEDURES_MAX = 1000 };

typedef relmq__sql_token token;

typedef struct procedure {
	char schema[NAME_SIZE]; /* "": the session's database */
	char name[NAME_SIZE];
} procedure;

static token next(token t, const char *end)
{
	do
		t = relmq__sql_next(t.at + t.len, end);
	while (t.kind == RELMQ__SQL_BLANK);
	return t;
}

static bool is_among(token t, const char *const *words)
{
	while (*words != NULL && !relmq__sql_is_word(t, *words))
		words++;
	return *words != NULL;
}
#define IS(t, ...) is_among(t, (const char *const[]){ __VA_ARGS__, NULL })

/* --- one procedure's code ---------------------------------------------------------------------- */

/* Whether a statement can begin behind this token. The last cases end the condition of a DECLARE .. HANDLER. */
static bool precedes_statement(token t)
{
	if (t.kind == RELMQ__SQL_BLANK || relmq__sql_is(t, ';'))
		return true;
	if (IS(t, "BEGIN", "ATOMIC", "THEN", "ELSE", "DO", "LOOP", "REPEAT", "SQLEXCEPTION", "SQLWARNING", "FOUND"))
		return true;
	return t.kind == RELMQ__SQL_QUOTED ? *t.at != '`' : t.kind == RELMQ__SQL_WORD && *t.at >= '0' && *t.at <= '9';
}

/* Whether the statement that may begin with `first` ends the transaction. Several of these words are not reserved, so
 * the next ones must tell a statement from a column or a function. */
static bool ends_transaction(token first, const char *end)
{
	token second = next(first, end);
	if (IS(first, "COMMIT", "ROLLBACK")) {
		if (IS(second, "WORK"))
			second = next(second, end);
		return second.kind == RELMQ__SQL_END || relmq__sql_is(second, ';') || IS(second, "NO", "RELEASE") ||
		    (IS(second, "AND") && IS(next(second, end), "CHAIN", "NO"));
	}

	if (IS(first, "CREATE", "DROP")) {
		if (IS(second, "OR"))
			second = next(next(second, end), end);
		return !IS(second, "TEMPORARY", "PREPARE");
	}

	if (IS(first, "START"))
		return IS(second, "TRANSACTION");
	if (IS(first, "TRUNCATE"))
		return !relmq__sql_is(second, '(');
	if (IS(first, "ANALYZE", "OPTIMIZE", "REPAIR"))
		return IS(second, "TABLE", "LOCAL", "NO_WRITE_TO_BINLOG");
	return IS(first, "ALTER", "RENAME", "GRANT", "REVOKE");
}

/* The first word of such a statement; an END token if the code has none. */
static token find_ending(const char *code)
{
	const char *end = code + strlen(code);
	token before = { RELMQ__SQL_BLANK, code, 0 }, t = next(before, end);

	while (t.kind != RELMQ__SQL_END && !(precedes_statement(before) && ends_transaction(t, end))) {
		before = t;
		t = next(t, end);
	}
	return t;
}

/* --- the procedures that are called ------------------------------------------------------------ */

static void copy_name(char out[NAME_SIZE], token t)
{
	size_t quotes = t.kind == RELMQ__SQL_QUOTED ? 1 : 0;
	(void) snprintf(out, NAME_SIZE, "%.*s", (int) (t.len - 2 * quotes), t.at + quotes);
}

/* Appends each procedure that the code calls, unless `called` has it. A name without a database is in `schema`. */
static void add_calls(relmq__buf *called, const char *code, const char *schema)
{
	const char *end = code + strlen(code);

	for (token t = next((token){ RELMQ__SQL_BLANK, code, 0 }, end); t.kind != RELMQ__SQL_END; t = next(t, end)) {
		if (!IS(t, "CALL"))
			continue;

		procedure p = {};
		token name = next(t, end);
		if (relmq__sql_is(next(name, end), '.')) {
			copy_name(p.schema, name);
			name = next(next(name, end), end);
		} else {
			(void) snprintf(p.schema, sizeof(p.schema), "%s", schema);
		}
		copy_name(p.name, name);

		bool is_new = true;
		for (size_t at = 0; is_new && at < called->len; at += sizeof(p))
			is_new = memcmp(called->data + at, &p, sizeof(p)) != 0;
		if (is_new && called->len < PROCEDURES_MAX * sizeof(p))
			relmq__buf_add(called, &p, sizeof(p));
	}
}

static relmq_code check_procedure(relmq__db *db, const procedure *p, relmq__buf *called, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT ROUTINE_DEFINITION FROM information_schema.ROUTINES WHERE ROUTINE_TYPE = 'PROCEDURE'"
	    " AND ROUTINE_SCHEMA = COALESCE(NULLIF(%s:text, ''), DATABASE()) AND LOWER(ROUTINE_NAME) = LOWER(%s:text)",
	    p->schema, p->name);
	if (code != RELMQ_OK)
		return code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT ? RELMQ_OK : code;

	MYSQL_ROW row = mysql_fetch_row(rows);
	const char *definition = row != NULL && row[0] != NULL ? row[0] : "";
	add_calls(called, definition, p->schema);

	token word = find_ending(definition);
	if (word.kind != RELMQ__SQL_END)
		code = relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "%.*s in procedure %s would end the transaction that relmq runs it in, so a retry could repeat its effect;"
		    " call a procedure without that statement",
		    (int) word.len, word.at, p->name);
	mysql_free_result(rows);
	return code;
}

relmq_code relmq__sql_check_procedures(relmq__db *db, const relmq__sql_statement *s, relmq__error *err)
{
	relmq__buf called = {};
	relmq_code code = RELMQ_OK;

	/* With 0, a test plays an account that may not read the procedures. */
	if (RELMQ_FAIL_NUMBER("sql.reads_procedures", 1) != 0)
		add_calls(&called, s->text.sql, "");

	for (size_t at = 0; code == RELMQ_OK && at < called.len; at += sizeof(procedure)) {
		procedure p; /* a copy, because `called` grows */
		memcpy(&p, called.data + at, sizeof(p));
		code = check_procedure(db, &p, &called, err);
	}

	if (code == RELMQ_OK && called.failed)
		code = relmq__fail_nomem(err);
	relmq__buf_free(&called);
	return code;
}
