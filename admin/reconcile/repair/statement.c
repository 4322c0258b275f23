/* admin/reconcile/repair/statement.c - checks a user's statement, and fills in its parameters. Knows no session. */
#include <string.h>

#include "admin/reconcile/repair/parts.h"
#include "base/utf8.h"
#include "db/literal.h"
#include "sql/lexer.h"

enum { KEY, REPAIR_ID, ORIGINAL_ID, KIND, PARAMETERS };

static bool reads(relmq__sql_token t, const char *text)
{
	return t.len == strlen(text) && memcmp(t.at, text, t.len) == 0;
}

/* PARAMETERS: the token is none of them. */
static size_t parameter(relmq__sql_token t)
{
	static const char *const names[PARAMETERS] = { ":key", ":repair_id", ":original_id", ":kind" };
	size_t i = 0;
	while (i < PARAMETERS && !reads(t, names[i]))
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

/* Any other statement might do something that the rollback of a dry run does not undo. */
static bool inserts_into_outbox(relmq__sql_token first, const char *end)
{
	relmq__sql_token table = after(first, end);
	if (relmq__sql_is_word(table, "INTO"))
		table = after(table, end);
	return relmq__sql_is_word(first, "INSERT") &&
	    (reads(table, "message_outbox") || reads(table, "`message_outbox`"));
}

const char *relmq__repair_statement_fault(const char *statement)
{
	const char *end = statement + strlen(statement);
	bool has[PARAMETERS + 1] = { false };
	relmq__sql_token t = after((relmq__sql_token){ .at = statement }, end);
	if (!inserts_into_outbox(t, end))
		return "must begin with INSERT INTO message_outbox";
	for (; t.kind != RELMQ__SQL_END; t = after(t, end)) {
		if (t.kind == RELMQ__SQL_OPEN)
			return "has a quote or a comment that does not end";
		if (relmq__sql_is(t, ';') && after(t, end).kind != RELMQ__SQL_END)
			return "must be one statement";
		if (t.kind == RELMQ__SQL_PARAM)
			has[parameter(t)] = true;
	}
	if (has[PARAMETERS])
		return "has an unknown parameter; use :key, :repair_id, :original_id or :kind";
	if (!has[REPAIR_ID])
		return "must set msg_id to :repair_id";
	return has[KEY] ? NULL : "must choose its row by :key";
}

static bool is_plain_number(relmq__check_value v)
{
	for (size_t i = 0; i < v.len; i++)
		if (v.bytes[i] == '\0' || strchr("0123456789.eE+-", v.bytes[i]) == NULL)
			return false;
	return v.is_number && v.len > 0;
}

/* A number stays a number: a server may compare text and a long number as two doubles, and so choose a neighbour. */
static void add_value(relmq__buf *out, relmq__check_value v)
{
	relmq__buf_adds(out, " ");
	if (v.bytes == NULL)
		relmq__buf_adds(out, "NULL");
	else if (is_plain_number(v))
		relmq__buf_add(out, v.bytes, v.len);
	else if (relmq__utf8_ok(v.bytes, v.len))
		relmq__sql_text(out, v.bytes, v.len);
	else
		relmq__sql_bytes(out, v.bytes, v.len);
	relmq__buf_adds(out, " ");
}

void relmq__repair_render(relmq__buf *out, const char *statement, const relmq__check_finding *f, const char *repair_id)
{
	const char *end = statement + strlen(statement), *kind = relmq__check_kind_name(f->kind);
	const relmq__check_value values[PARAMETERS] = {
		[KEY] = f->key,
		[REPAIR_ID] = { repair_id, strlen(repair_id), false },
		[ORIGINAL_ID] = { f->msg_id.bytes, f->msg_id.len, false },
		[KIND] = { kind, strlen(kind), false },
	};
	relmq__sql_token t = relmq__sql_next(statement, end);
	for (; t.kind != RELMQ__SQL_END && !relmq__sql_is(t, ';'); t = relmq__sql_next(t.at + t.len, end)) {
		size_t i = parameter(t);
		if (i < PARAMETERS)
			add_value(out, values[i]);
		else
			relmq__buf_add(out, t.at, t.len);
	}
}
