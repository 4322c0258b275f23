/* consumer/handlers/sql/carry.c - when use.c finds that a value gets a name, follows each mention of that name. */
#include "consumer/handlers/sql/carry.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/idset.h"

#define VERBS    "SELECT UPDATE DELETE"
#define LIST_END "FROM INTO WHERE GROUP HAVING ORDER LIMIT UNION EXCEPT INTERSECT"
#define CHOOSERS "GREATEST LEAST NULLIF MAX MIN ANY_VALUE FIRST_VALUE LAST_VALUE NTH_VALUE LAG LEAD"

typedef relmq__sql_span span;

typedef struct flow {
	relmq__sql_tokens tokens;
	relmq__buf *variables;
	relmq__sql_use *uses;
	size_t count;
	int origin;                    /* the token of the parameter or variable that is being followed */
	const relmq__sql_part *source; /* the parameter whose value `origin` has */
	relmq__idset seen; /* pairs of a token and a name that were followed; ends the loop of a recursive WITH */
	bool failed;
} flow;

static void follow(flow *f, span value, bool is_carrier);
static void follow_column(flow *f, int table, int name);

static bool is(const flow *f, int i, const char *words)
{
	return relmq__sql_among(&f->tokens, i, words);
}

static int seek(const flow *f, int i, int direction, const char *words)
{
	return relmq__sql_seek(&f->tokens, i, direction, words);
}

static relmq__sql_node at(const flow *f, int i)
{
	return relmq__sql_at(&f->tokens, i);
}

/* --- names ------------------------------------------------------------------------------------ */

/* The name at token `i`, without back quotes. Empty for a token that is no name. */
static relmq__sql_token name_at(const flow *f, int i)
{
	relmq__sql_token t = at(f, i).token;
	if (t.kind == RELMQ__SQL_QUOTED && (*t.at == '`' || is(f, i - 1, "AS")))
		return (relmq__sql_token){ RELMQ__SQL_WORD, t.at + 1, t.len - 2 };
	t.len = t.kind == RELMQ__SQL_WORD && strspn(t.at, "0123456789") < t.len && !is(f, i, "END NULL") ? t.len : 0;
	return t;
}

static bool is_named(const flow *f, int i, relmq__sql_token name)
{
	relmq__sql_token t = name_at(f, i);
	return t.len > 0 && t.len == name.len && strncasecmp(t.at, name.at, t.len) == 0;
}

static bool is_set(const flow *f, int i)
{
	return is(f, i + 1, ":=") || (is(f, 1, "SET") && is(f, i - 1, "SET ,") && is(f, i + 1, "=")) ||
	    (is(f, 1, "SELECT") && is(f, seek(f, i, -1, "INTO FROM"), "INTO"));
}

/* Is token `i` a variable that holds a parameter's value? Notes whether the statement reads or EXECUTEs it. */
static bool meet_variable(flow *f, int i)
{
	relmq__sql_variable *all = (void *) f->variables->data;
	bool found = false, executes = is(f, 1, "EXECUTE");

	for (size_t k = 0; k < f->variables->len / sizeof(*all); k++) {
		if (!is_named(f, i, all[k].name) || is(f, i + 1, "."))
			continue;

		found = true;
		f->source = all[k].source;
		all[k].is_read = all[k].is_read || (!executes && !is_set(f, i));
		all[k].is_executed = all[k].is_executed || executes;
	}
	return found;
}

static bool meet_parameter(flow *f, const relmq__sql_part *part)
{
	relmq__sql_variable executed = { .source = part, .is_executed = true };
	bool may_be_number = part->kind == RELMQ__SQL_PAYLOAD_PATH || part->kind == RELMQ__SQL_HEADER ||
	    part->kind == RELMQ__SQL_ATTEMPT || part->kind == RELMQ__SQL_INDEX;
	if (!may_be_number || part->cast != RELMQ__CAST_NONE)
		return false;

	f->source = part;
	if (is(f, 1, "EXECUTE"))
		relmq__buf_add(f->variables, &executed, sizeof(executed));
	return true;
}

static void note_variable(flow *f, int i)
{
	relmq__sql_token t = at(f, i).token;
	if (t.len > 1 && t.at[0] == '@' && t.at[1] != '@')
		relmq__buf_add(f->variables, &(relmq__sql_variable){ .name = t, .source = f->source },
		    sizeof(relmq__sql_variable));
}

/* Adds `use` to f->uses if it compares a carrier for equality, and frees it otherwise. */
static void keep_if_matched(flow *f, relmq__sql_use *use, span carrier)
{
	bool matched = use->is_carrier && use->role == RELMQ__SQL_MATCHED;
	if (!matched || !relmq__array_extend(&f->uses, f->count, sizeof(*f->uses))) {
		f->failed = f->failed || matched;
		relmq__sql_use_clear(use);
		return;
	}

	use->from = at(f, carrier.first).token.at;
	use->to = at(f, carrier.last).token.at + at(f, carrier.last).token.len;
	f->uses[f->count++] = *use;
}

/* --- derived tables --------------------------------------------------------------------------- */

/* The verb of the innermost query block around token `i`. */
static int block_of(const flow *f, int i)
{
	do
		i = seek(f, i - 1, -1, VERBS);
	while (i > 0 && !is(f, i, VERBS));
	return i;
}

static bool has_tables(const flow *f, int verb)
{
	int from = seek(f, verb + 1, 1, "FROM SELECT");
	return !is(f, verb, "SELECT") || (is(f, from, "FROM") && !is(f, from + 1, "DUAL"));
}

/* Whether the column at token `i` is of the table `alias`. False also if only the server can tell: see
 * follow_outer_name(). */
static bool belongs_to(const flow *f, int i, int alias)
{
	if (is(f, i - 1, "."))
		return is_named(f, i - 2, name_at(f, alias));
	int block = block_of(f, i);
	while (!has_tables(f, block))
		block = block_of(f, at(f, block).parent);
	return block == block_of(f, alias);
}

/* In a subquery, an unqualified name means the outer table's column unless an inner table has it. `shadows` asks
 * that. */
static void follow_outer_name(flow *f, int i, int alias)
{
	relmq__sql_use use = { .is_carrier = true };
	relmq__sql_occurrence end = { .value = { i, i } };
	int block = block_of(f, i), outer = block_of(f, alias);

	for (size_t n = 0; block != outer && at(f, block).parent > 0 && n < RELMQ__SQL_PROBES_MAX;) {
		if (has_tables(f, block)) {
			use.shadows[n] = relmq__sql_probe_column(&f->tokens, block, 0, i);
			f->failed = use.shadows[n++] == NULL || f->failed;
		}
		block = block_of(f, at(f, block).parent);
	}

	if (block == outer)
		f->failed = !relmq__sql_use_find(&f->tokens, &end, &use) || f->failed;
	keep_if_matched(f, &use, (span){ i, i });
}

/* USING and NATURAL leave no place for a conversion, so the value is converted at its origin. `right` is the alias of
 * the join's right table. If that equals `alias`, the probe has no qualifier, and so finds the left table's column. */
static void follow_join(flow *f, int right, int alias, int name)
{
	relmq__sql_use use = { .is_carrier = true, .role = RELMQ__SQL_MATCHED };
	use.probes[0] = relmq__sql_probe_column(&f->tokens, block_of(f, alias), right != alias ? right : 0, name);
	f->failed = f->failed || use.probes[0] == NULL;
	keep_if_matched(f, &use, (span){ f->origin, f->origin });
}

static int joined_table(const flow *f, int natural)
{
	span table = relmq__sql_name(&f->tokens, seek(f, natural, 1, "JOIN") + 1);
	return relmq__sql_alias(&f->tokens, at(f, table.last).other_end);
}

static void follow_star(flow *f, int star, int name)
{
	int group = at(f, star).parent;
	if (relmq__sql_is_table(&f->tokens, group)) {
		follow_column(f, group, name);
	} else {
		relmq__sql_use use = { .is_carrier = true };
		relmq__sql_occurrence end = { .value = { is(f, star - 1, ".") ? star - 2 : star, star } };
		f->failed = !relmq__sql_use_find(&f->tokens, &end, &use) || f->failed;
		keep_if_matched(f, &use, (span){ f->origin, f->origin });
	}
}

static bool is_new(flow *f, int i, int name)
{
	uint64_t pair = (uint64_t) i << 32 | (uint32_t) name;
	if (relmq__idset_has(&f->seen, pair))
		return false;
	f->failed = f->failed || !relmq__idset_add(&f->seen, pair);
	return !f->failed;
}

/* Follows each mention of the column `name` of the table `alias`, inside the brackets of that table's query block. */
static void follow_mentions(flow *f, int alias, int name)
{
	int scope = at(f, block_of(f, alias)).parent, last = scope > 0 ? at(f, scope).other_end : f->tokens.count;
	for (int i = scope + 1; i <= last; i++) {
		bool is_star = is(f, i, "*") && is(f, i - 1, "SELECT DISTINCT , .");
		bool is_mention = is_named(f, i, name_at(f, name)) && !is(f, i + 1, ". (");
		if (!is_star && !is_mention && !is(f, i, "NATURAL"))
			continue;

		bool belongs = belongs_to(f, i, alias);
		if (!belongs && is_mention && !is(f, i - 1, ".") && is_new(f, i, -name))
			follow_outer_name(f, i, alias);
		if (!belongs || !is_new(f, i, name))
			continue;

		if (is_star)
			follow_star(f, i, name);
		else if (!is_mention)
			follow_join(f, joined_table(f, i), alias, name);
		else if (is(f, at(f, i).parent - 1, "USING"))
			follow_join(f, at(f, i).parent - 2, alias, name);
		else
			follow(f, (span){ is(f, i - 1, ".") ? i - 2 : i, i }, true);
	}
}

/* The token that names the table in the brackets at `open`. A list of columns may follow it. */
static int name_of_table(const flow *f, int open)
{
	if (!is(f, open - 1, "AS"))
		return relmq__sql_alias(&f->tokens, at(f, open).other_end);
	return is(f, open - 2, ")") ? at(f, open - 2).other_end - 1 : open - 2;
}

static void follow_column(flow *f, int table, int name)
{
	int title = name_of_table(f, table);
	if (title > table)
		follow_mentions(f, title, name);
	for (int i = table; title < table && i <= f->tokens.count; i++) /* each use of a WITH has its own alias */
		if (is_named(f, i, name_at(f, title)) && !is(f, i + 1, ".") && relmq__sql_is_table(&f->tokens, i))
			follow_mentions(f, relmq__sql_alias(&f->tokens, i), name);
}

/* The last token of an item of the list that starts behind `before`; 0: the list is shorter. */
static int end_of_item(const flow *f, int before, int position)
{
	int end = seek(f, before + 1, 1, ", FOR LOCK " LIST_END);
	for (; position > 0 && is(f, end, ","); position--)
		end = seek(f, end + 1, 1, ", FOR LOCK " LIST_END);
	return position == 0 ? end - 1 : 0;
}

/* Follows an item of a SELECT into its INTO variable or its derived table. In a UNION, the first SELECT names the
 * columns. */
static void follow_item(flow *f, int list, int position)
{
	int table = at(f, list).parent, into = seek(f, list, 1, "INTO");
	if (is(f, into, "INTO"))
		note_variable(f, end_of_item(f, into, position));

	if (!relmq__sql_is_table(&f->tokens, table))
		return;

	int columns = name_of_table(f, table) + 1;
	int name = end_of_item(f, is(f, columns, "(") ? columns : seek(f, table + 1, 1, "SELECT"), position);
	if (name > 0)
		follow_column(f, table, name);
}

/* --- following a value ------------------------------------------------------------------------ */

/* Follows a value through one of the CHOOSERS, which return one of their arguments unchanged. */
static void follow_call(flow *f, int open, int argument)
{
	int last = at(f, open).other_end;
	if (is(f, last + 1, "OVER"))
		last = at(f, last + 2).other_end;
	if (last > open && last <= f->tokens.count && (argument == open + 1 || is(f, open - 1, "GREATEST LEAST")))
		follow(f, (span){ open - 1, last }, true);
}

/* Follows a value to its use, and on into a variable or a column. Stops at arithmetic, which asks for a number
 * anyway. */
static void follow(flow *f, span value, bool is_carrier)
{
	relmq__sql_use use = { .is_carrier = is_carrier };
	relmq__sql_occurrence end = { .value = value };
	f->failed = !relmq__sql_use_find(&f->tokens, &end, &use) || f->failed;

	int left = end.value.first - 1, right = end.value.last + 1, open = at(f, end.value.first).parent;
	bool goes_on = !use.computed && !f->failed,
	     is_whole = is(f, right, ", ) AS " LIST_END) || right > f->tokens.count;
	keep_if_matched(f, &use, value);

	if (goes_on && end.list > 0)
		follow_item(f, end.list, end.position);
	else if (goes_on && is_whole && (is(f, left, ":=") || (is(f, left, "=") && is(f, 1, "SET") && open == 0)))
		note_variable(f, left - 1);
	else if (goes_on && is_whole && is(f, left, "( ,") && is(f, open - 1, CHOOSERS))
		follow_call(f, open, left + 1);
}

bool relmq__sql_carriers_find(const relmq__sql_template *t, relmq__buf *variables, relmq__sql_use **uses, size_t *count)
{
	flow f = { .variables = variables, .uses = *uses, .count = *count };
	const relmq__sql_part *part = t->parts;

	f.failed = !relmq__sql_tokens_read(&f.tokens, t) || !relmq__idset_init(&f.seen, t->count);
	for (f.origin = 1; !f.failed && f.origin <= f.tokens.count; f.origin++) {
		relmq__sql_token token = at(&f, f.origin).token;
		while (part + 1 < t->parts + t->count && part[1].text <= token.at)
			part++;

		bool is_parameter = part->kind != RELMQ__SQL_TEXT;
		if (is_parameter ? meet_parameter(&f, part) : meet_variable(&f, f.origin))
			follow(&f, (span){ f.origin, f.origin }, !is_parameter);
	}

	*uses = f.uses;
	*count = f.count;
	relmq__idset_free(&f.seen);
	free(f.tokens.nodes);
	return !f.failed && !variables->failed;
}
