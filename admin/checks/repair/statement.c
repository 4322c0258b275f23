/* admin/checks/repair/statement.c - fills in the parameters of a user's statement. Knows no session. */
#include <string.h>

#include "admin/checks/repair/parts.h"
#include "base/utf8.h"
#include "db/literal.h"
#include "sql/checks.h"

static bool is_plain_number(relmq__check_value v)
{
	for (size_t i = 0; i < v.len; i++)
		if (v.bytes[i] == '\0' || strchr("0123456789.eE+-", v.bytes[i]) == NULL)
			return false;
	return v.is_number && v.len > 0;
}

/* Appends a value as a literal. A number is not quoted: a server may compare text and a long number as two doubles, and
 * so match a neighbouring row. */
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
	const relmq__check_value values[RELMQ__REPAIR_PARAMS] = {
		[RELMQ__PARAM_KEY] = f->key,
		[RELMQ__PARAM_REPAIR_ID] = { repair_id, strlen(repair_id), false },
		[RELMQ__PARAM_ORIGINAL_ID] = { f->msg_id.bytes, f->msg_id.len, false },
		[RELMQ__PARAM_KIND] = { kind, strlen(kind), false },
	};

	relmq__sql_token t = relmq__sql_next(statement, end);
	for (; t.kind != RELMQ__SQL_END && !relmq__sql_is(t, ';'); t = relmq__sql_next(t.at + t.len, end)) {
		size_t i = relmq__repair_parameter(t);
		if (i < RELMQ__REPAIR_PARAMS)
			add_value(out, values[i]);
		else
			relmq__buf_add(out, t.at, t.len);
	}
}
