/* sql/checks.c - reads the statements of a check, as far as the lexer can. */
#include "sql/checks.h"

#include <string.h>

#include "base/error.h"

relmq_code relmq__select_check(const char *sql, relmq__error *err)
{
	const char *end = sql + strlen(sql), *wrong = NULL;
	bool begun = false, ended = false;
	relmq__sql_token t = relmq__sql_next(sql, end);

	for (; wrong == NULL && t.kind != RELMQ__SQL_END; t = relmq__sql_next(t.at + t.len, end)) {
		if (t.kind == RELMQ__SQL_BLANK || relmq__sql_is(t, '('))
			continue;
		if (!begun && !relmq__sql_is_word(t, "SELECT") && !relmq__sql_is_word(t, "WITH"))
			break;

		if (ended)
			wrong = "has several statements; write one SELECT";
		else if (t.kind == RELMQ__SQL_OPEN)
			wrong = "has a quote or a comment that does not end";
		else if (t.kind == RELMQ__SQL_PARAM)
			wrong = "takes no parameters; use NOW() or CURDATE() for the time of the run";
		else if (relmq__sql_is_word(t, "INTO"))
			wrong = "must return its rows; remove INTO";

		begun = true;
		ended = relmq__sql_is(t, ';');
	}

	if (!begun)
		wrong = "must begin with SELECT or WITH";
	return wrong == NULL ? RELMQ_OK : relmq__fail(err, RELMQ_ECONFIG, 0, "sql: %s", wrong);
}

/* --- repairs --------------------------------------------------------------------------------- */

static bool reads(relmq__sql_token t, const char *text)
{
	return t.len == strlen(text) && memcmp(t.at, text, t.len) == 0;
}

size_t relmq__repair_parameter(relmq__sql_token t)
{
	static const char *const names[RELMQ__REPAIR_PARAMS] = { ":key", ":repair_id", ":original_id", ":kind" };
	size_t i = 0;
	while (i < RELMQ__REPAIR_PARAMS && !reads(t, names[i]))
		i++;
	return i;
}

static relmq__sql_token after(relmq__sql_token t, const char *end)
{
	do
		t = relmq__sql_next(t.at + t.len, end);
	while (t.kind == RELMQ__SQL_BLANK);
	return t;
}

/* A repair may only insert into the outbox: another statement might do what the rollback of a dry run does not undo. */
static bool inserts_into_outbox(relmq__sql_token first, const char *end)
{
	relmq__sql_token table = after(first, end);
	if (relmq__sql_is_word(table, "INTO"))
		table = after(table, end);
	return relmq__sql_is_word(first, "INSERT") &&
	    (reads(table, "message_outbox") || reads(table, "`message_outbox`"));
}

static const char *repair_fault(const char *statement)
{
	const char *end = statement + strlen(statement);
	bool has[RELMQ__REPAIR_PARAMS + 1] = { false };
	relmq__sql_token t = after((relmq__sql_token){ .at = statement }, end);
	if (!inserts_into_outbox(t, end))
		return "must begin with INSERT INTO message_outbox";

	for (; t.kind != RELMQ__SQL_END; t = after(t, end)) {
		if (t.kind == RELMQ__SQL_OPEN)
			return "has a quote or a comment that does not end";
		if (relmq__sql_is(t, ';') && after(t, end).kind != RELMQ__SQL_END)
			return "must be one statement";
		if (t.kind == RELMQ__SQL_PARAM)
			has[relmq__repair_parameter(t)] = true;
	}

	if (has[RELMQ__REPAIR_PARAMS])
		return "has an unknown parameter; use :key, :repair_id, :original_id or :kind";
	if (!has[RELMQ__PARAM_REPAIR_ID])
		return "must set msg_id to :repair_id";
	return has[RELMQ__PARAM_KEY] ? NULL : "must choose its row by :key";
}

static relmq_code check_statement(const char *name, const char *key, const char *statement, relmq__error *err)
{
	const char *fault = statement[0] != '\0' ? repair_fault(statement) : NULL;
	return fault == NULL ? RELMQ_OK
	                     : relmq__fail(err, RELMQ_ECONFIG, 0, "check %s: repair.%s %s", name, key, fault);
}

relmq_code relmq__repair_check(const relmq__check_settings *check, relmq__error *err)
{
	if (check->repair.extra_sql[0] != '\0' && !check->repair.repeatable)
		return relmq__fail(err, RELMQ_ECONFIG, 0,
		    "check %s: repair.extra_sql needs repair.repeatable, because an extra key has no original",
		    check->name);
	relmq_code code = check_statement(check->name, "sql", check->repair.sql, err);
	return code == RELMQ_OK ? check_statement(check->name, "extra_sql", check->repair.extra_sql, err) : code;
}
