/* schema/ddl.c - cuts DDL into tokens, and the tokens into tables, columns and keys. */
#include "schema/ddl.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

typedef relmq__ddl_text text;

static text between(const char *from, const char *to)
{
	return (text){ from, (int) (to - from) };
}

static text inside(text group)
{
	return group.len >= 2 ? between(group.at + 1, group.at + group.len - 1) : group;
}

/* --- tokens ----------------------------------------------------------------------------------- */

static bool is_letter(char c)
{
	return (c & 0x80) != 0 || c == '_' || c == '$' || (c >= '0' && c <= '9') ||
	    ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
}

static const char *skip_blanks(const char *at, const char *end)
{
	for (bool comment = false; at < end; at++) {
		comment = *at != '\n' &&
		    (comment || (end - at >= 3 && memcmp(at, "-- ", 3) == 0) ||
		        (end - at >= 3 && memcmp(at, "--\n", 3) == 0));
		if (!comment && (unsigned char) *at > ' ')
			break;
	}
	return at;
}

/* A doubled quote stands for itself. */
static const char *skip_quoted(const char *at, const char *end)
{
	const char quote = *at++;
	while (at < end) {
		bool escaped = at + 1 < end && ((*at == '\\' && quote != '`') || (*at == quote && at[1] == quote));
		if (!escaped && *at == quote)
			return at + 1;
		at += escaped ? 2 : 1;
	}
	return end;
}

/* Steps over one word, quoted text or sign. A backslash takes the next byte along, because MySQL escapes the quotes of
 * a string in some expressions. */
static const char *skip_one(const char *at, const char *end)
{
	if (*at == '\'' || *at == '`' || *at == '"')
		return skip_quoted(at, end);
	if (!is_letter(*at))
		return at + (*at == '\\' && at + 1 < end ? 2 : 1);
	while (at < end && is_letter(*at))
		at++;
	return at;
}

text relmq__ddl_next(text *rest)
{
	const char *end = rest->at + rest->len, *from = skip_blanks(rest->at, end), *at = from;
	for (int depth = 0; at < end;) {
		depth += (*at == '(') - (*at == ')');
		at = skip_one(at, end);
		if (depth <= 0)
			break;
		at = skip_blanks(at, end);
	}

	*rest = between(at, end);
	return from < end && *from == '`' ? inside(between(from, at)) : between(from, at);
}

bool relmq__ddl_same(text a, text b)
{
	return a.len == b.len && (a.len == 0 || strncasecmp(a.at, b.at, (size_t) a.len) == 0);
}

bool relmq__ddl_is(text t, const char *word)
{
	return relmq__ddl_same(t, (text){ word, (int) strlen(word) });
}

/* Takes the next token if that is `word` without quotes. */
static bool accept(text *rest, const char *word)
{
	text after = *rest, token = relmq__ddl_next(&after);
	bool found = relmq__ddl_is(token, word) && token.at + token.len == after.at;
	if (found)
		*rest = after;
	return found;
}

static bool skip_past(text *rest, const char *word)
{
	while (!accept(rest, word)) {
		if (rest->len == 0)
			return false;
		(void) relmq__ddl_next(rest);
	}
	return true;
}

bool relmq__ddl_has(text t, const char *word)
{
	return skip_past(&t, word);
}

text relmq__ddl_after(text t, const char *word)
{
	(void) skip_past(&t, word);
	(void) accept(&t, "=");
	return relmq__ddl_next(&t);
}

/* --- statements and their elements ------------------------------------------------------------ */

relmq__ddl_statement relmq__ddl_statement_of(const char *sql, size_t len)
{
	text rest = between(skip_blanks(sql, sql + len), sql + len);
	relmq__ddl_statement s = { .text = rest };

	bool creates = accept(&rest, "CREATE");
	if (creates && accept(&rest, "TABLE")) {
		s.kind = RELMQ__DDL_TABLE;
		if (accept(&rest, "IF"))
			(void) skip_past(&rest, "EXISTS");
	} else if (creates && skip_past(&rest, "VIEW")) {
		s.kind = RELMQ__DDL_VIEW;
	} else if (accept(&rest, "ALTER") && accept(&rest, "TABLE")) {
		s.kind = RELMQ__DDL_ALTER;
	} else if (accept(&rest, "INSERT") && skip_past(&rest, "INTO")) {
		s.kind = RELMQ__DDL_ROWS;
	}

	s.table = relmq__ddl_next(&rest);
	if (s.kind == RELMQ__DDL_ALTER && accept(&rest, "ALTER"))
		s.kind = RELMQ__DDL_DEFAULT;
	if (s.kind == RELMQ__DDL_ALTER && accept(&rest, "COMMENT"))
		s.kind = RELMQ__DDL_COMMENT;
	if (s.kind == RELMQ__DDL_VIEW || s.kind == RELMQ__DDL_ROWS)
		(void) skip_past(&rest, s.kind == RELMQ__DDL_VIEW ? "AS" : "VALUES");

	s.body = s.kind == RELMQ__DDL_TABLE ? inside(relmq__ddl_next(&rest)) : rest;
	s.options = rest;
	return s;
}

bool relmq__ddl_next_statement(const char **script, relmq__ddl_statement *out)
{
	const char *end = strstr(*script, ";\n");
	if (end == NULL)
		return false;
	*out = relmq__ddl_statement_of(*script, (size_t) (end - *script));
	*script = end + 2;
	return true;
}

relmq__ddl_name relmq__ddl_name_of(text name)
{
	relmq__ddl_name out;
	(void) snprintf(out.text, sizeof(out.text), "%.*s", name.len, name.at);
	return out;
}

static void read_column(text rest, relmq__ddl_element *out)
{
	out->kind = RELMQ__DDL_COLUMN;
	out->name = relmq__ddl_next(&rest);

	const char *from = relmq__ddl_next(&rest).at;
	if (rest.len > 0 && rest.at[0] == '(')
		(void) relmq__ddl_next(&rest);
	(void) accept(&rest, "UNSIGNED");

	out->type = between(from, rest.at);
	out->rest = rest;
}

static void read_key(text rest, bool primary, relmq__ddl_element *out)
{
	out->kind = RELMQ__DDL_KEY;
	out->name = primary ? (text){ "PRIMARY", (int) strlen("PRIMARY") } : relmq__ddl_next(&rest);
	out->type = inside(relmq__ddl_next(&rest));
	out->rest = rest;
}

/* False: `item` defines nothing that relmq needs, such as a foreign key. */
static bool read_element(text item, relmq__ddl_element *out)
{
	if (accept(&item, "DROP"))
		return false;
	if (accept(&item, "ADD"))
		(void) accept(&item, "COLUMN");

	*out = (relmq__ddl_element){ .text = between(skip_blanks(item.at, item.at + item.len), item.at + item.len) };
	bool primary = accept(&item, "PRIMARY");
	out->unique = primary || accept(&item, "UNIQUE");

	if (accept(&item, "KEY")) {
		read_key(item, primary, out);
	} else if (accept(&item, "CONSTRAINT")) {
		out->kind = RELMQ__DDL_CHECK;
		out->name = relmq__ddl_next(&item);
		return accept(&item, "CHECK");
	} else {
		read_column(item, out);
	}
	return true;
}

bool relmq__ddl_next_element(text *body, relmq__ddl_element *out)
{
	while (body->len > 0) {
		const char *from = body->at, *to = from;
		while (!accept(body, ",") && relmq__ddl_next(body).len > 0)
			to = body->at;
		if (to > from && read_element(between(from, to), out))
			return true;
	}
	return false;
}

bool relmq__ddl_find(text body, const relmq__ddl_element *like, relmq__ddl_element *out)
{
	while (relmq__ddl_next_element(&body, out))
		if (out->kind == like->kind && relmq__ddl_same(out->name, like->name))
			return true;
	return false;
}
