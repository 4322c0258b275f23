/* consumer/handlers/sql/tokens.c - lists a statement's tokens, and pairs their brackets. */
#include "consumer/handlers/sql/tokens.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/minmax.h"
#include "db/literal.h"

/* The tokens that end an operand. All these words are reserved, so no column has such a name without quotes. */
static const char borders[] =
    ", = <=> <> != < <= > >= := && || AND OR XOR NOT IS IN BETWEEN LIKE REGEXP RLIKE WHEN THEN"
    " ELSE SELECT DISTINCT AS INTO FROM JOIN STRAIGHT_JOIN INNER CROSS NATURAL LEFT RIGHT ON"
    " SET UPDATE WHERE GROUP HAVING ORDER BY ASC DESC LIMIT UNION EXCEPT INTERSECT FOR LOCK"
    " RETURNING DO";

relmq__sql_node relmq__sql_at(const relmq__sql_tokens *s, int i)
{
	return i >= 1 && i <= s->count ? s->nodes[i] : (relmq__sql_node){ { RELMQ__SQL_END, "", 0 }, 0, i };
}

bool relmq__sql_among(const relmq__sql_tokens *s, int i, const char *words)
{
	relmq__sql_token t = relmq__sql_at(s, i).token;
	if (t.kind != RELMQ__SQL_SYMBOL &&
	    (t.kind != RELMQ__SQL_WORD || relmq__sql_is(relmq__sql_at(s, i - 1).token, '.')))
		return false;

	for (size_t n; *words != '\0'; words += n + (words[n] == ' ')) {
		n = strcspn(words, " ");
		if (n == t.len && strncasecmp(words, t.at, n) == 0)
			return true;
	}
	return false;
}

/* --- reading ---------------------------------------------------------------------------------- */

static size_t operator_length(const char *at)
{
	static const char *const operators[] = { "<=>", "->>", "<=", ">=", "<>", "!=", "<<", ">>", "->", "&&", "||" };
	for (size_t i = 0; i < sizeof(operators) / sizeof(operators[0]); i++)
		if (strncmp(at, operators[i], strlen(operators[i])) == 0)
			return strlen(operators[i]);
	return 1;
}

static void link_groups(relmq__sql_tokens *s)
{
	int open = 0;
	for (int i = 1; i <= s->count; i++) {
		if (open > 0 && relmq__sql_among(s, i, relmq__sql_among(s, open, "(") ? ")" : "END")) {
			s->nodes[i].other_end = open;
			s->nodes[open].other_end = i;
			open = s->nodes[open].parent;
		}
		s->nodes[i].parent = open;
		if (relmq__sql_among(s, i, "( CASE"))
			open = i;
	}
}

bool relmq__sql_tokens_read(relmq__sql_tokens *s, const relmq__sql_template *t)
{
	const char *end = t->sql + strlen(t->sql);
	const relmq__sql_part *part = t->parts, *parts_end = t->count > 0 ? t->parts + t->count : t->parts;
	*s = (relmq__sql_tokens){ .nodes = calloc((size_t) (end - t->sql) + 1, sizeof(*s->nodes)) };

	for (const char *at = t->sql; s->nodes != NULL && at < end && *at != ';';) {
		relmq__sql_token token = relmq__sql_next(at, end);

		while (part < parts_end && part->kind == RELMQ__SQL_TEXT)
			part++;
		if (part < parts_end && part->text == at)
			token.len = part++->len;
		else if (token.kind == RELMQ__SQL_SYMBOL && token.len == 1)
			token.len = operator_length(at);
		at += token.len;

		if (token.kind == RELMQ__SQL_BLANK)
			continue;
		s->count++;
		s->nodes[s->count] = (relmq__sql_node){ token, 0, s->count };
	}

	link_groups(s);
	return s->nodes != NULL;
}

/* --- landmarks -------------------------------------------------------------------------------- */

int relmq__sql_seek(const relmq__sql_tokens *s, int i, int direction, const char *words)
{
	while (i >= 1 && i <= s->count && !relmq__sql_among(s, i, words)) {
		int other_end = s->nodes[i].other_end;
		if ((other_end - i) * direction < 0)
			break;
		i = other_end + direction;
	}
	return i;
}

static int find_border(const relmq__sql_tokens *s, int i, int direction)
{
	i = relmq__sql_seek(s, i, direction, borders);
	while (relmq__sql_among(s, i, "LEFT RIGHT") && relmq__sql_among(s, i + 1, "(")) /* a function, not a join */
		i = relmq__sql_seek(s, i + direction, direction, borders);
	return i;
}

relmq__sql_span relmq__sql_operand(const relmq__sql_tokens *s, int i)
{
	int other_end = relmq__sql_at(s, i).other_end;
	return (relmq__sql_span){ find_border(s, relmq__max(other_end, i), -1) + 1,
		find_border(s, relmq__min(other_end, i), 1) - 1 };
}

relmq__sql_span relmq__sql_item(const relmq__sql_tokens *s, int open, int index)
{
	for (; index > 0; index--) {
		open = relmq__sql_seek(s, open + 1, 1, ",");
		if (!relmq__sql_among(s, open, ","))
			return (relmq__sql_span){ 1, 0 };
	}
	return (relmq__sql_span){ open + 1, relmq__sql_seek(s, open + 1, 1, ",") - 1 };
}

relmq__sql_span relmq__sql_name(const relmq__sql_tokens *s, int i)
{
	relmq__sql_span name = { i, i };
	while (relmq__sql_among(s, name.last + 1, "."))
		name.last += 2;
	return name;
}

bool relmq__sql_is_table(const relmq__sql_tokens *s, int i)
{
	int before = i - 1;
	if (relmq__sql_among(s, before, ","))
		before = relmq__sql_seek(s, before, -1, "FROM UPDATE SELECT SET WHERE BY");
	return relmq__sql_among(s, before, "FROM UPDATE JOIN STRAIGHT_JOIN LATERAL USING AS");
}

int relmq__sql_alias(const relmq__sql_tokens *s, int last)
{
	int next = last + 1 + relmq__sql_among(s, last + 1, "AS");
	relmq__sql_token_kind kind = relmq__sql_at(s, next).token.kind;
	bool is_keyword = relmq__sql_among(s, next, borders) || relmq__sql_among(s, next, "USING WINDOW");
	return (kind == RELMQ__SQL_WORD || kind == RELMQ__SQL_QUOTED) && !is_keyword ? next : last;
}

/* --- text ------------------------------------------------------------------------------------- */

void relmq__sql_add_span(relmq__buf *out, const relmq__sql_tokens *s, relmq__sql_span span)
{
	for (int i = span.first; i <= span.last; i++) {
		relmq__sql_token t = relmq__sql_at(s, i).token, before = relmq__sql_at(s, i - 1).token;
		bool is_count = relmq__sql_among(s, i - 1, "LIMIT OFFSET") || relmq__sql_among(s, i - 3, "LIMIT");
		if (i > span.first && before.at + before.len != t.at)
			relmq__buf_adds(out, " ");
		if (t.kind == RELMQ__SQL_PARAM)
			relmq__buf_adds(out, is_count ? " 0 " : " NULL ");
		else
			relmq__buf_add(out, t.at, t.len);
	}
}

char *relmq__sql_unquoted(const relmq__sql_tokens *s, int i)
{
	relmq__sql_token t = relmq__sql_at(s, i).token;
	size_t quotes = t.kind == RELMQ__SQL_QUOTED, n = 0;
	char *name = calloc(t.len + 1, 1);
	for (size_t at = quotes; name != NULL && at + quotes < t.len; at += t.at[at] == '`' ? 2 : 1)
		name[n++] = t.at[at];
	return name;
}

void relmq__sql_add_name(relmq__buf *sql, const relmq__sql_tokens *s, int i)
{
	char *name = relmq__sql_unquoted(s, i);
	if (name != NULL)
		relmq__sql_text(sql, name, strlen(name));
	else
		sql->failed = true;
	free(name);
}
