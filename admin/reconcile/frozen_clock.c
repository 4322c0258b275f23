/* admin/reconcile/frozen_clock.c - replaces each call of a clock function in the text of a SELECT. */
#include "admin/reconcile/frozen_clock.h"

#include <inttypes.h>
#include <string.h>

#include "sql/lexer.h"

typedef struct function {
	const char *name, *type; /* NULL: a number of seconds */
	bool is_utc;
	bool is_reserved; /* the name alone calls the function */
} function;

/* SYSDATE() is missing, because SET timestamp does not stop it either. */
static const function functions[] = {
	{ "NOW", .type = "DATETIME" },
	{ "CURRENT_TIMESTAMP", "DATETIME", .is_reserved = true },
	{ "LOCALTIME", "DATETIME", .is_reserved = true },
	{ "LOCALTIMESTAMP", "DATETIME", .is_reserved = true },
	{ "CURDATE", .type = "DATE" },
	{ "CURRENT_DATE", "DATE", .is_reserved = true },
	{ "CURTIME", .type = "TIME" },
	{ "CURRENT_TIME", "TIME", .is_reserved = true },
	{ "UTC_TIMESTAMP", "DATETIME", .is_utc = true, .is_reserved = true },
	{ "UTC_DATE", "DATE", .is_utc = true, .is_reserved = true },
	{ "UTC_TIME", "TIME", .is_utc = true, .is_reserved = true },
	{ "UNIX_TIMESTAMP", .type = NULL },
};

static const function *function_of(relmq__sql_token t)
{
	for (size_t i = 0; i < sizeof(functions) / sizeof(functions[0]); i++)
		if (relmq__sql_is_word(t, functions[i].name))
			return &functions[i];
	return NULL;
}

static relmq__sql_token after(relmq__sql_token t, const char *end)
{
	do
		t = relmq__sql_next(t.at + t.len, end);
	while (t.kind == RELMQ__SQL_BLANK);
	return t;
}

/* Returns the last token of the call that `name` begins; of the kind END if there is no call for the present time. */
static relmq__sql_token read_call(const function *f, relmq__sql_token name, const char *end, char *digits)
{
	const relmq__sql_token none = { RELMQ__SQL_END, end, 0 };
	relmq__sql_token t = after(name, end);
	if (!relmq__sql_is(t, '('))
		return f->is_reserved ? name : none;
	t = after(t, end);
	if (f->type != NULL && t.len == 1 && *t.at >= '0' && *t.at <= '6') {
		*digits = *t.at;
		t = after(t, end);
	}
	return relmq__sql_is(t, ')') ? t : none;
}

static void add_value(relmq__buf *out, const function *f, char digits, int64_t at_s)
{
	if (f->type == NULL) {
		relmq__buf_addf(out, "(%" PRId64 ")", at_s);
		return;
	}
	if (f->is_utc)
		relmq__buf_addf(out, "CAST(TIMESTAMP '1970-01-01 00:00:00' + INTERVAL %" PRId64 " SECOND", at_s);
	else
		relmq__buf_addf(out, "CAST(FROM_UNIXTIME(%" PRId64 ")", at_s);
	relmq__buf_addf(out, " AS %s", f->type);
	if (digits != '0')
		relmq__buf_addf(out, "(%c)", digits);
	relmq__buf_adds(out, ")");
}

void relmq__clock_stop(relmq__buf *out, const char *sql, int64_t at_s)
{
	const char *end = sql + strlen(sql);
	bool qualified = false; /* after a dot, every word is a name */
	for (relmq__sql_token t = relmq__sql_next(sql, end); t.kind != RELMQ__SQL_END;) {
		char digits = '0';
		const function *f = qualified ? NULL : function_of(t);
		relmq__sql_token last = f != NULL ? read_call(f, t, end, &digits) : t;
		if (f != NULL && last.kind != RELMQ__SQL_END) {
			add_value(out, f, digits, at_s);
			t = last;
		} else {
			relmq__buf_add(out, t.at, t.len);
		}
		qualified = relmq__sql_is(t, '.');
		t = relmq__sql_next(t.at + t.len, end);
	}
}
