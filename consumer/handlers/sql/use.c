/* consumer/handlers/sql/use.c - matches the tokens around each parameter against the forms that relmq knows. The search
 * starts at the parameter, and widens over whatever only hands the value on, such as brackets and COALESCE, until the
 * neighbours show a use. */
#include "consumer/handlers/sql/use.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define EQUALITY    "= <=> <> !="
#define ORDER       "< <= > >="
#define PRODUCT     "* / % DIV MOD & | ^ ~ << >>"
#define WHOLE_UNITS "MICROSECOND MINUTE HOUR DAY WEEK MONTH QUARTER YEAR"
#define MODIFIERS   "LOW_PRIORITY HIGH_PRIORITY DELAYED IGNORE INTO"

typedef relmq__sql_span span;

typedef struct search {
	const relmq__sql_tokens *tokens;
	relmq__sql_use *use;
	span value;         /* the parameter, or the expression that passes its value on */
	int element;        /* the parameter's index if `value` is a row such as (a, b); else -1 */
	int list, position; /* as in relmq__sql_occurrence */
	bool failed;
} search;

static bool is(const search *s, int i, const char *words)
{
	return relmq__sql_among(s->tokens, i, words);
}

static int seek(const search *s, int i, int direction, const char *words)
{
	return relmq__sql_seek(s->tokens, i, direction, words);
}

static relmq__sql_node at(const search *s, int i)
{
	return relmq__sql_at(s->tokens, i);
}

static span operand(const search *s, int i)
{
	return relmq__sql_operand(s->tokens, i);
}

static char *keep(search *s, char *text)
{
	s->failed = s->failed || text == NULL;
	return text;
}

static char *keep_buffer(search *s, relmq__buf *b)
{
	char *text = keep(s, b->failed ? NULL : strndup(b->len > 0 ? b->data : "", b->len));
	relmq__buf_free(b);
	return text;
}

/* --- tables ----------------------------------------------------------------------------------- */

static int skip_modifiers(const search *s, int i)
{
	while (is(s, i, MODIFIERS))
		i++;
	return i;
}

static bool is_insert(const search *s)
{
	return is(s, 1, "INSERT REPLACE");
}

static bool ends_tables(const search *s, int i)
{
	if (is(s, i, "ON"))
		return is(s, i + 1, "DUPLICATE");
	if (is(s, i, "FOR")) /* FOR UPDATE ends the tables, an index hint's FOR does not */
		return is(s, i + 1, "UPDATE SHARE");
	return !is(s, i - 1, "FOR");
}

/* The tables of the query block that starts with `verb`. */
static span tables_of(const search *s, int verb)
{
	static const char ends[] =
	    "WHERE GROUP HAVING WINDOW ORDER LIMIT UNION EXCEPT INTERSECT INTO FOR LOCK RETURNING ON";

	if (is(s, verb - 1, "KEY") || (verb == 1 && is_insert(s)))
		return relmq__sql_name(s->tokens, skip_modifiers(s, 2));
	if (is(s, verb, "UPDATE"))
		return (span){ skip_modifiers(s, verb + 1), seek(s, verb + 1, 1, "SET") - 1 };

	int from = seek(s, verb + 1, 1, "FROM SELECT"), using = seek(s, from + 1, 1, "USING");
	if (!is(s, from, "FROM"))
		return (span){ 1, 0 };
	if (is(s, verb, "DELETE") && is(s, using, "USING") && !is(s, using + 1, "("))
		from = using;

	int end = seek(s, from + 1, 1, ends);
	while (is(s, end, ends) && !ends_tables(s, end))
		end = seek(s, end + 1, 1, ends);
	return (span){ from + 1, end - 1 };
}

static char *probe(search *s, int qualifier, span column, span tables)
{
	relmq__buf sql = { 0 };
	int with = s->value.first;
	while (with > 0 && (!is(s, with, "WITH") || is(s, with + 1, "ROLLUP")))
		with--;

	if (with > 0)
		relmq__sql_add_span(&sql, s->tokens, (span){ with, seek(s, with, 1, "SELECT UPDATE DELETE") - 1 });

	relmq__buf_adds(&sql, " SELECT ");
	relmq__sql_add_span(&sql, s->tokens, (span){ qualifier, qualifier });
	relmq__buf_adds(&sql, qualifier > 0 ? "." : "");
	relmq__sql_add_span(&sql, s->tokens, column);
	relmq__buf_adds(&sql, tables.first <= tables.last ? " FROM " : "");
	relmq__sql_add_span(&sql, s->tokens, tables);
	relmq__buf_adds(&sql, " LIMIT 0");

	return keep_buffer(s, &sql);
}

char *relmq__sql_probe_column(const relmq__sql_tokens *tokens, int verb, int qualifier, int name)
{
	search s = { .tokens = tokens, .value = { verb, verb } };
	return probe(&s, qualifier, (span){ name, name }, tables_of(&s, verb));
}

static void add_probes(search *s, span column)
{
	size_t n = 0;
	for (int i = column.first - 1; i > 0 && n < RELMQ__SQL_PROBES_MAX; i--) {
		i = seek(s, i, -1, "SELECT UPDATE DELETE");
		if (is(s, i, "SELECT UPDATE DELETE"))
			s->use->probes[n++] = probe(s, 0, column, tables_of(s, i));
	}

	if (n < RELMQ__SQL_PROBES_MAX && (n == 0 || is_insert(s)))
		s->use->probes[n] = probe(s, 0, column, is_insert(s) ? tables_of(s, 1) : (span){ 1, 0 });
}

/* --- uses ------------------------------------------------------------------------------------- */

/* False for a variable, whose type changes between messages, and for JSON_EXTRACT, which has its own rules of
 * comparison. */
static bool has_fixed_type(const search *s, span other)
{
	return other.first <= other.last && *at(s, other.first).token.at != '@' && !is(s, other.first, "JSON_EXTRACT");
}

/* False if `other` has a variable, or is a quoted constant: a carrier may hold a time, which is rightly compared with
 * one. */
static bool suits_carrier(const search *s, span other)
{
	for (int i = other.first; i <= other.last && !is(s, i, "FROM"); i++)
		if (*at(s, i).token.at == '@')
			return false;
	return other.first < other.last || strchr("'\"", *at(s, other.first).token.at) == NULL;
}

static void compared(search *s, relmq__sql_role role, span other)
{
	other.first += is(s, other.first, "ANY SOME ALL") && is(s, other.first + 1, "(");
	if (s->element >= 0)
		other = relmq__sql_item(s->tokens, other.first + is(s, other.first, "ROW"), s->element);
	if (s->use->computed || !has_fixed_type(s, other) || (s->use->is_carrier && !suits_carrier(s, other)))
		return;
	s->use->role = role;
	add_probes(s, other);
}

/* Notes that the INSERT or UPDATE at `verb` stores the value. `column` is the token of the column's name, or 0. */
static void stored(search *s, int verb, int column)
{
	relmq__buf table = { 0 };
	relmq__sql_add_span(&table, s->tokens, relmq__sql_name(s->tokens, skip_modifiers(s, verb + 1)));
	s->use->role = RELMQ__SQL_STORED;
	s->use->table = keep_buffer(s, &table);
	if (column > 0)
		s->use->column = keep(s, relmq__sql_unquoted(s->tokens, column));
}

static void inserted(search *s, int position)
{
	int list = tables_of(s, 1).last + 1;
	if (is(s, list, "PARTITION"))
		list = at(s, list + 1).other_end + 1;
	bool named = is(s, list, "(") && !is(s, list + 1, ") SELECT");
	s->use->position = position;
	stored(s, 1, named ? relmq__sql_item(s->tokens, list, position).last : 0);
}

static bool is_assignment(const search *s, int equals)
{
	int before = operand(s, equals - 1).first - 1;
	return is(s, equals, "= :=") && at(s, equals).parent == 0 && is(s, before, ", SET UPDATE") &&
	    is(s, seek(s, before, -1, "SET UPDATE SELECT DO ORDER"), "SET UPDATE");
}

static void assigned(search *s, span column)
{
	int verb = is_insert(s) ? 1 : seek(s, column.first, -1, "UPDATE");
	if (verb == 0) /* SET of a variable, not of a column */
		return;
	stored(s, verb, column.last);
	if (!is_insert(s))
		add_probes(s, column);
}

static void passed(search *s, int position)
{
	span name = relmq__sql_name(s->tokens, 2);
	s->use->role = RELMQ__SQL_PASSED;
	s->use->position = position;
	s->use->table = keep(s, relmq__sql_unquoted(s->tokens, name.last));
	if (name.first < name.last)
		s->use->schema = keep(s, relmq__sql_unquoted(s->tokens, name.first));
}

/* --- neighbours: each function returns whether the search goes on ----------------------------- */

static bool widen(search *s, int first, int open)
{
	s->value = (span){ first, at(s, open).other_end };
	return s->value.last > open;
}

static bool end_as(search *s, relmq__sql_role role)
{
	s->use->role = s->use->computed ? RELMQ__SQL_OTHER : role;
	return false;
}

static span before_keyword(const search *s, int keyword)
{
	return operand(s, keyword - 1 - is(s, keyword - 1, "NOT"));
}

static bool in_function(search *s, int open, int position)
{
	int name = open - 1;
	s->use->parsed = strncasecmp(at(s, name).token.at, "JSON", strlen("JSON")) == 0 || is(s, name, "CAST CONVERT");

	if (is(s, name, "COALESCE IFNULL") || (is(s, name, "IF") && position > 0)) {
		s->use->guarded = s->use->guarded || is(s, name, "IF");
		return widen(s, name, open);
	}

	relmq__sql_token second = at(s, s->value.last + 2).token;
	if (is(s, name, "NULLIF") && !s->use->computed && second.kind == RELMQ__SQL_QUOTED && second.len == 2) {
		s->use->guarded = s->use->quoted = true;
		return widen(s, name, open);
	}

	if (is(s, name, "NULLIF FIELD GREATEST LEAST"))
		compared(s, is(s, name, "NULLIF FIELD") ? RELMQ__SQL_MATCHED : RELMQ__SQL_ORDERED,
		    relmq__sql_item(s->tokens, open, position == 0));
	else if (is(s, name, "ABS CEIL CEILING FLOOR ROUND TRUNCATE MOD SIGN FROM_UNIXTIME"))
		s->use->computed = s->use->computed || position == 0;
	else if (is(s, name, "DATEDIFF TIMESTAMPDIFF") ||
	    (position == 0 &&
	        is(s, name, "DATE TIMESTAMP DATE_ADD DATE_SUB DATE_FORMAT UNIX_TIMESTAMP YEAR MONTH DAY")))
		return end_as(s, RELMQ__SQL_DATED);
	return false;
}

static bool is_tuple(const search *s, int open)
{
	int before = open - 1 - is(s, open - 1, "ROW");
	return is_insert(s) && at(s, open).parent == 0 && is(s, before, ", VALUES VALUE") &&
	    is(s, seek(s, before, -1, "VALUES VALUE SELECT SET UPDATE"), "VALUES VALUE");
}

static bool in_brackets(search *s, int open, int position)
{
	bool alone = position == 0 && !is(s, s->value.last + 1, ",");

	if (is_tuple(s, open)) {
		inserted(s, position);
	} else if (at(s, open).parent > 0 && is(s, at(s, open).parent + 1, "VALUES") &&
	    relmq__sql_is_table(s->tokens, at(s, open).parent)) {
		s->list = at(s, open).parent + 1;
		s->position = position;
	} else if (is(s, 1, "CALL") && open == relmq__sql_name(s->tokens, 2).last + 1) {
		passed(s, position);
	} else if (is(s, open - 1, "IN")) {
		compared(s, RELMQ__SQL_MATCHED, before_keyword(s, open - 1));
	} else if (operand(s, open).first == open || at(s, open - 1).token.kind == RELMQ__SQL_SYMBOL ||
	    is(s, open - 1, "ROW INTERVAL")) {
		s->element = alone ? s->element : position;
		return widen(s, open - is(s, open - 1, "ROW"), open);
	} else {
		return in_function(s, open, position);
	}
	return false;
}

static bool in_list(search *s)
{
	static const char separators[] = ", SELECT FROM BY";
	int position = 0, start = seek(s, s->value.first - 1, -1, separators), open = at(s, s->value.first).parent;
	for (; is(s, start, ",") && !is(s, start - 1, "*"); position++)
		start = seek(s, start - 1, -1, separators);

	if (is(s, start, "("))
		return in_brackets(s, start, position);
	if (!is(s, start, "SELECT"))
		return false;

	if (is_insert(s) && open == 0)
		inserted(s, position);
	if (open == 0 || relmq__sql_is_table(s->tokens, open)) {
		s->list = start;
		s->position = position;
		return false;
	}

	bool is_row = position > 0 || is(s, seek(s, s->value.last + 1, 1, separators), ",");
	s->element = is_row ? position : s->element;
	return in_brackets(s, open, position);
}

static bool in_arithmetic(search *s, int left, int right)
{
	span whole = operand(s, s->value.first);
	if ((is(s, right, "+ -") && is(s, right + 1, "INTERVAL") && whole.first > left) ||
	    (is(s, whole.first, "INTERVAL") && is(s, left, "+") && is(s, left - 1, "SECOND " WHOLE_UNITS)))
		return end_as(s, RELMQ__SQL_DATED);
	s->use->computed = true;
	s->value = whole;
	return !is(s, left, PRODUCT) && !is(s, right, PRODUCT);
}

static bool before_comparison(search *s, int right)
{
	span other = operand(s, right + 1);
	if (is(s, right, "IN") && !is(s, right + 2, "SELECT WITH"))
		other = relmq__sql_item(s->tokens, right + 1, 0);
	compared(s, is(s, right, "BETWEEN " ORDER) ? RELMQ__SQL_ORDERED : RELMQ__SQL_MATCHED, other);
	return false;
}

static bool behind_keyword(search *s, int left)
{
	int open = at(s, s->value.first).parent;
	int between = is(s, left, "AND") ? operand(s, left - 1).first - 1 : left;

	if (is(s, between, "BETWEEN"))
		compared(s, RELMQ__SQL_ORDERED, before_keyword(s, between));
	else if (is(s, left, "CASE"))
		compared(s, RELMQ__SQL_MATCHED, operand(s, s->value.last + 2));
	else if (is(s, left, "WHEN") && !is(s, open + 1, "WHEN"))
		compared(s, RELMQ__SQL_MATCHED, operand(s, open + 1));

	if (!is(s, left, "THEN ELSE") || open == 0)
		return false;
	s->use->guarded = true;
	return widen(s, open, open);
}

static bool look_around(search *s)
{
	int left = s->value.first - 1, right = s->value.last + 1;
	bool goes_on = is(s, right, "IS NOT LIKE REGEXP RLIKE SOUNDS MEMBER COLLATE AND OR XOR && ||");

	if (s->use->is_carrier && (is_assignment(s, right) || is(s, left, "SET")))
		return false;
	if (is(s, left, "+ - " PRODUCT) || is(s, right, "+ - " PRODUCT))
		return in_arithmetic(s, left, right);

	if (is(s, left, "LIMIT OFFSET") || is(s, left - 2, "LIMIT") ||
	    (is(s, left, "INTERVAL") && is(s, right, WHOLE_UNITS)))
		return end_as(s, RELMQ__SQL_COUNTED);
	if (is(s, left, "INTERVAL")) {
		s->use->computed = s->use->computed || is(s, right, "SECOND");
		return false;
	}
	if (is(s, left - 1, "CAST") && is(s, right + 1, "DATE DATETIME"))
		return end_as(s, RELMQ__SQL_DATED);

	if (is(s, right + is(s, right, "NOT"), "IN BETWEEN " EQUALITY " " ORDER))
		return before_comparison(s, right + is(s, right, "NOT"));
	if (is_assignment(s, left)) {
		if (!goes_on)
			assigned(s, operand(s, left - 1));
		return false;
	}
	if (is(s, left, EQUALITY " " ORDER)) {
		compared(s, is(s, left, ORDER) ? RELMQ__SQL_ORDERED : RELMQ__SQL_MATCHED, operand(s, left - 1));
		return false;
	}

	if (is(s, left, "( , SELECT DISTINCT"))
		return !goes_on && in_list(s);
	return behind_keyword(s, left);
}

/* --- the uses of a statement ------------------------------------------------------------------ */

bool relmq__sql_use_find(const relmq__sql_tokens *tokens, relmq__sql_occurrence *occurrence, relmq__sql_use *use)
{
	search s = { .tokens = tokens, .use = use, .value = occurrence->value, .element = -1 };
	for (int steps = 0; steps < tokens->count && look_around(&s);) /* a wrong statement must not loop */
		steps++;
	*occurrence = (relmq__sql_occurrence){ s.value, s.list, s.position };
	return !s.failed;
}

static bool is_inside_convert_tz(const relmq__sql_tokens *tokens, int i)
{
	for (int open = relmq__sql_at(tokens, i).parent; open != 0; open = relmq__sql_at(tokens, open).parent)
		if (relmq__sql_among(tokens, open - 1, "CONVERT_TZ"))
			return true;
	return false;
}

relmq__sql_use *relmq__sql_uses_find(const relmq__sql_template *t)
{
	relmq__sql_tokens tokens;
	relmq__sql_use *uses = calloc(t->count, sizeof(*uses));
	bool failed = !relmq__sql_tokens_read(&tokens, t) || uses == NULL;
	int i = 1;

	for (size_t part = 0; part < t->count && !failed; part++) {
		if (t->parts[part].kind == RELMQ__SQL_TEXT)
			continue;
		while (i <= tokens.count && tokens.nodes[i].token.at != t->parts[part].text)
			i++;
		failed = !relmq__sql_use_find(&tokens, &(relmq__sql_occurrence){ .value = { i, i } }, &uses[part]);
		uses[part].is_converted = is_inside_convert_tz(&tokens, i);
	}

	free(tokens.nodes);
	if (failed)
		relmq__sql_uses_free(uses, t->count);
	return failed ? NULL : uses;
}

void relmq__sql_use_clear(relmq__sql_use *use)
{
	for (size_t i = 0; i < RELMQ__SQL_PROBES_MAX; i++) {
		free(use->probes[i]);
		free(use->shadows[i]);
	}
	free(use->table);
	free(use->schema);
	free(use->column);
}

void relmq__sql_uses_free(relmq__sql_use *uses, size_t count)
{
	for (size_t i = 0; uses != NULL && i < count; i++)
		relmq__sql_use_clear(&uses[i]);
	free(uses);
}
