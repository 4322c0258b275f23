/* consumer/handlers/sql/procedures.c - judges the code that a handler's statements lead to. Only a procedure can end
 * the transaction: functions and triggers cannot. */
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "consumer/handlers/sql/reach.h"
#include "sql/lexer.h"

typedef relmq__sql_token token;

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

/* --- one routine or trigger -------------------------------------------------------------------- */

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

/* The verb of an INSERT or UPDATE with IGNORE; an END token if the code has none. The server only warns of a value that
 * it cuts there, and that warning does not leave a routine or trigger. */
static token find_ignoring(const char *code, const char *end, bool reads_strings)
{
	token t = next((token){ RELMQ__SQL_BLANK, code, 0 }, end);

	for (; t.kind != RELMQ__SQL_END; t = next(t, end)) {
		if (reads_strings && t.kind == RELMQ__SQL_QUOTED && *t.at != '`') {
			token inner = find_ignoring(t.at + 1, t.at + t.len - 1, false);
			if (inner.kind != RELMQ__SQL_END)
				return inner;
		}

		token modifier = next(t, end);
		if (IS(modifier, "LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED"))
			modifier = next(modifier, end);
		if (IS(t, "INSERT", "UPDATE") && IS(modifier, "IGNORE"))
			break;
	}
	return t;
}

/* --- all the code ------------------------------------------------------------------------------ */

static relmq_code check_stored_code(const relmq__sql_unit *p, relmq__error *err)
{
	token word = find_ending(p->text);
	if (p->is_called && word.kind != RELMQ__SQL_END)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "%.*s in procedure %s would end the transaction that relmq runs it in, so a retry could repeat its effect;"
		    " call a procedure without that statement",
		    (int) word.len, word.at, p->name);

	word = find_ignoring(p->text, p->text + strlen(p->text), p->runs_strings);
	if (word.kind != RELMQ__SQL_END)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "%.*s IGNORE in %s %s would cut a value that does not fit, and relmq could not see that; remove"
		    " IGNORE, and skip a duplicate by ON DUPLICATE KEY UPDATE id = id, or by a handler for error 1062",
		    (int) word.len, word.at, p->kind, p->name);
	return RELMQ_OK;
}

relmq_code relmq__sql_reach_check(const relmq__sql_reach *reach, size_t *statement, relmq__error *err)
{
	/* With 0, a test plays procedures that have changed since they were read. */
	bool reads_procedures = RELMQ_FAIL_NUMBER("sql.reads_procedures", 1) != 0;

	for (size_t i = 0; reads_procedures && i < reach->count; i++) {
		relmq_code code = reach->units[i].name != NULL ? check_stored_code(&reach->units[i], err) : RELMQ_OK;
		*statement = reach->units[i].statement;
		if (code != RELMQ_OK)
			return code;
	}

	*statement = reach->lasting.statement;
	if (reach->lasting.text[0] == '\0')
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "it writes to %s, where no rollback undoes the write, so each retry would repeat it; convert that table with"
	    " ALTER TABLE .. ENGINE = InnoDB",
	    reach->lasting.text);
}
