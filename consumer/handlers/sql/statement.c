/* consumer/handlers/sql/statement.c - opens a statement, renews its types, and renders it under a read lock. */
#include "consumer/handlers/sql/statement.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "consumer/handlers/sql/carry.h"
#include "sql/lexer.h"

enum { TYPES_LAST_MS = 1000 };

/* --- "changes": "required" ---------------------------------------------------------------- */

/* The next word outside parentheses, or the end. A word after a dot is a name, and is left out. */
static relmq__sql_token next_outer_word(relmq__sql_token t, const char *end)
{
	int depth = 0;
	bool is_name;
	do {
		is_name = relmq__sql_is(t, '.');
		t = relmq__sql_next(t.at + t.len, end);
		depth += relmq__sql_is(t, '(') - relmq__sql_is(t, ')');
	} while (t.kind != RELMQ__SQL_END && (t.kind != RELMQ__SQL_WORD || depth != 0 || is_name));
	return t;
}

static bool writes(relmq__sql_token t)
{
	return relmq__sql_is_word(t, "INSERT") || relmq__sql_is_word(t, "UPDATE") || relmq__sql_is_word(t, "DELETE") ||
	    relmq__sql_is_word(t, "REPLACE");
}

/* The word that names the kind of statement. FOR begins the FOR UPDATE of a query in parentheses. */
static relmq__sql_token find_verb(const char *sql, const char *end)
{
	relmq__sql_token t = next_outer_word((relmq__sql_token){ RELMQ__SQL_BLANK, sql, 0 }, end);
	if (!relmq__sql_is_word(t, "WITH"))
		return t;
	while (
	    t.kind != RELMQ__SQL_END && !writes(t) && !relmq__sql_is_word(t, "SELECT") && !relmq__sql_is_word(t, "FOR"))
		t = next_outer_word(t, end);
	return t;
}

/* RELMQ_ECONFIG unless the server answers `sql` with the number of rows that it changed. After CALL, MySQL counts the
 * procedure's last statement and MariaDB all of them, and SELECT .. INTO counts rows that it only read. */
static relmq_code check_counts_changes(const char *sql, relmq__error *err)
{
	const char *end = sql + strlen(sql);
	relmq__sql_token t = find_verb(sql, end);
	if (!writes(t))
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "\"changes\": \"required\" needs an INSERT, UPDATE, DELETE or REPLACE;"
		    " the server does not count the changes of other statements");

	for (; t.kind != RELMQ__SQL_END; t = next_outer_word(t, end))
		if (relmq__sql_is_word(t, "RETURNING"))
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "RETURNING hides the count that \"changes\": \"required\" needs;"
			    " remove it, or put a column of that name in back quotes");
	return RELMQ_OK;
}

/* --- the statement ------------------------------------------------------------------------ */

static void note_words(relmq__sql_statement *s)
{
	const char *end = s->text.sql + strlen(s->text.sql);
	relmq__sql_token t = relmq__sql_next(s->text.sql, end);
	for (; t.kind != RELMQ__SQL_END; t = relmq__sql_next(t.at + t.len, end)) {
		if (t.kind == RELMQ__SQL_PARAM || *t.at == '@')
			s->takes_values = true;
		if (relmq__sql_is_word(t, "ROW_COUNT") || relmq__sql_is_word(t, "FOUND_ROWS"))
			s->reads_a_count = true;
		if (relmq__sql_is_word(t, "ROW_COUNT"))
			s->reads_row_count = true;
	}
}

/* Whether each item of the SET that begins with `set` assigns a user variable. */
static bool sets_only_user_variables(relmq__sql_token set, const char *end)
{
	int depth = 0;
	for (relmq__sql_token t = set; t.kind != RELMQ__SQL_END; t = relmq__sql_next(t.at + t.len, end)) {
		depth += relmq__sql_is(t, '(') - relmq__sql_is(t, ')');
		if (t.at != set.at && (depth != 0 || !relmq__sql_is(t, ',')))
			continue;
		const char *name = next_outer_word(t, end).at;
		if (name[0] != '@' || name[1] == '@')
			return false;
	}
	return true;
}

/* The IGNORE of a DELETE does not count: all that it can be meant for is to keep the rows that others refer to. */
static bool has_ignore(relmq__sql_token verb, const char *end)
{
	relmq__sql_token t = next_outer_word(verb, end);
	if (relmq__sql_is_word(t, "LOW_PRIORITY") || relmq__sql_is_word(t, "HIGH_PRIORITY") ||
	    relmq__sql_is_word(t, "DELAYED"))
		t = next_outer_word(t, end);
	return writes(verb) && !relmq__sql_is_word(verb, "DELETE") && relmq__sql_is_word(t, "IGNORE");
}

/* Notes whether the statement may end the transaction. A write or a SELECT cannot: functions and triggers can neither
 * commit nor return rows. DO can, because on MariaDB it hides a deadlock, which rolls back. */
static void note_verb(relmq__sql_statement *s)
{
	const char *sql = s->text.sql, *end = sql + strlen(sql);
	relmq__sql_token verb = find_verb(sql, end), next = next_outer_word(verb, end);
	bool sets = relmq__sql_is_word(verb, "SET") && !relmq__sql_is_word(next, "STATEMENT");
	bool sets_its_own = sets && *next.at == '@' && strcasestr(sql, "autocommit") == NULL;

	s->counts_changes = writes(verb);
	s->ignores = has_ignore(verb, end);
	s->may_end = !writes(verb) && !relmq__sql_is_word(verb, "SELECT") && !sets_its_own;

	if (relmq__sql_is_word(verb, "CALL"))
		s->results = RELMQ__MULTI_CALL;
	else if (sets_its_own && sets_only_user_variables(verb, end))
		s->results = RELMQ__MULTI_VARIABLES;
	else if (s->may_end && !sets && !relmq__sql_is_word(verb, "DO"))
		s->results = RELMQ__MULTI_ANY;
}

/* A routine may have been written for NO_BACKSLASH_ESCAPES, so text in a string can look like a variable. Such a name
 * must not break the SET. */
static bool is_plain_name(const char *name, size_t len)
{
	enum { NAME_BYTES = 64 };
	bool is_quoted = len > 3 && strchr("'\"`", name[1]) != NULL && name[len - 1] == name[1];
	for (size_t i = 1 + is_quoted; i < len - is_quoted; i++)
		if (!isalnum((unsigned char) name[i]) && (unsigned char) name[i] < 0x80 &&
		    strchr(is_quoted ? "_$.- " : "_$.", name[i]) == NULL)
			return false;
	return len > 1 && name[len - 1 - is_quoted] != ' ' && len - 1 - 2 * (size_t) is_quoted <= NAME_BYTES;
}

static void add_variable(relmq__buf *clear, const char *name, size_t len)
{
	char entry[300];
	if (!is_plain_name(name, len))
		return;
	(void) snprintf(entry, sizeof(entry), " %.*s = NULL", (int) len, name);
	if (clear->len == 0 || strstr(clear->data, entry) == NULL)
		relmq__buf_addf(clear, "%s%s", clear->len == 0 ? "SET" : ",", entry);
}

static bool is_user_variable(relmq__sql_token t)
{
	return t.kind == RELMQ__SQL_WORD && t.at[0] == '@' && t.at[1] != '@';
}

/* The token at `at`, or behind the blanks there. A user variable is one token, also if its name has quotes or dots. */
static relmq__sql_token next_item(const char *at, const char *end)
{
	relmq__sql_token t = relmq__sql_next(at, end);
	while (t.kind == RELMQ__SQL_BLANK)
		t = relmq__sql_next(t.at + t.len, end);
	if (!is_user_variable(t))
		return t;

	if (t.len == 1)
		t.len += relmq__sql_next(t.at + 1, end).len;
	while (relmq__sql_is(relmq__sql_next(t.at + t.len, end), '.'))
		t.len += 1 + relmq__sql_next(t.at + t.len + 1, end).len;
	return t;
}

/* Whether an item of SET or GET DIAGNOSTICS may begin behind `t`, which may be the number in "CONDITION 1". */
static bool precedes_item(relmq__sql_token t)
{
	bool is_number = *t.at >= '1' && *t.at <= '9';
	return relmq__sql_is_word(t, "SET") || relmq__sql_is_word(t, "DIAGNOSTICS") || relmq__sql_is(t, ',') ||
	    is_number;
}

/* Adds the variables among the targets of an INTO, which begin with `t`. */
static void add_targets(relmq__buf *clear, relmq__sql_token t, const char *end)
{
	while (t.kind == RELMQ__SQL_WORD) {
		if (is_user_variable(t))
			add_variable(clear, t.at, t.len);

		t = next_item(t.at + t.len, end);
		if (!relmq__sql_is(t, ','))
			return;
		t = next_item(t.at + t.len, end);
	}
}

/* A variable may be assigned by SET, GET DIAGNOSTICS or ":=", in the list after INTO, or as an argument of a CALL. */
void relmq__sql_add_assigned(relmq__buf *clear, const char *sql)
{
	const char *end = sql + strlen(sql);
	bool in_call = false, in_set = false; /* each lasts to the end of its statement */
	relmq__sql_token before = { RELMQ__SQL_BLANK, " ", 1 };

	for (relmq__sql_token t = next_item(sql, end); t.kind != RELMQ__SQL_END;) {
		relmq__sql_token next = next_item(t.at + t.len, end);

		if (relmq__sql_is(t, ';')) {
			in_call = in_set = false;
		} else if (relmq__sql_is_word(t, "CALL")) {
			in_call = true;
		} else if (relmq__sql_is_word(t, "SET") || relmq__sql_is_word(t, "DIAGNOSTICS")) {
			in_set = true;
		} else if (relmq__sql_is_word(t, "INTO")) {
			add_targets(clear, next, end);
		} else if (is_user_variable(t)) {
			bool is_item = in_set && precedes_item(before) && relmq__sql_is(next, '=');
			if (in_call || is_item || strncmp(next.at, ":=", 2) == 0)
				add_variable(clear, t.at, t.len);
		}

		before = t;
		t = next;
	}
}

static relmq_code parse(relmq__sql_statement *s, const relmq__statement *given, relmq__error *err)
{
	if (given->for_each == NULL || given->for_each[0] == '\0')
		return relmq__sql_template_parse(&s->text, given->sql, err);
	relmq_code code = relmq__sql_array_parse(&s->array, given->for_each, err);
	return code == RELMQ_OK ? relmq__sql_template_parse_repeated(&s->text, given->sql, err) : code;
}

relmq_code relmq__sql_statement_open(
    relmq__sql_statement *s, const relmq__statement *given, relmq__buf *variables, relmq__error *err)
{
	*s = (relmq__sql_statement){ .must_change = given->changes == RELMQ__CHANGES_REQUIRED };
	relmq_code code = s->must_change ? check_counts_changes(given->sql, err) : RELMQ_OK;
	if (code == RELMQ_OK)
		code = parse(s, given, err);
	if (code != RELMQ_OK)
		return code;

	s->uses = relmq__sql_uses_find(&s->text);
	s->use_count = s->text.count;
	s->lacks = calloc(s->text.count + 1, sizeof(*s->lacks));
	if (s->uses == NULL || s->lacks == NULL ||
	    !relmq__sql_carriers_find(&s->text, variables, &s->uses, &s->use_count)) {
		free(s->lacks);
		relmq__sql_uses_free(s->uses, s->use_count);
		relmq__sql_template_free(&s->text);
		return relmq__fail_nomem(err);
	}

	note_words(s);
	note_verb(s);
	s->merges_elements = s->text.repeats && s->text.tuple_to > 0 && s->use_count == s->text.count &&
	    relmq__sql_is_plain_insert(&s->text);

	(void) pthread_rwlock_init(&s->lock, NULL);
	return RELMQ_OK;
}

void relmq__sql_statement_close(relmq__sql_statement *s)
{
	(void) pthread_rwlock_destroy(&s->lock);
	free(s->lacks);
	relmq__sql_types_free(s->types, s->use_count);
	relmq__sql_uses_free(s->uses, s->use_count);
	relmq__sql_template_free(&s->text);
}

relmq_code relmq__sql_statement_refresh_types(relmq__sql_statement *s, relmq__db *db, bool at_once, relmq__error *err)
{
	relmq__sql_type *types = NULL;
	bool lasting = false;
	int64_t now = relmq__now_ms();
	if (!at_once && now < atomic_load(&s->types_until_ms))
		return RELMQ_OK;

	relmq_code code = relmq__sql_types_ask(db, s->uses, s->use_count, &types, &lasting, err);
	if (code != RELMQ_OK)
		return code;

	(void) pthread_rwlock_wrlock(&s->lock);
	relmq__sql_type *old = s->types;
	s->types = types;
	(void) pthread_rwlock_unlock(&s->lock);

	atomic_store(&s->types_until_ms, lasting ? now + TYPES_LAST_MS : 0);
	relmq__sql_types_free(old, s->use_count);
	return RELMQ_OK;
}

relmq_code relmq__sql_statement_check_types(const relmq__sql_statement *s, relmq__db *db, relmq__error *err)
{
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; i < s->text.count && code == RELMQ_OK; i++) {
		const relmq__sql_part *p = &s->text.parts[i];
		bool is_number = p->cast == RELMQ__CAST_NUMBER || p->cast == RELMQ__CAST_INTEGER;
		if (!is_number || s->uses[i].role != RELMQ__SQL_ORDERED)
			continue;

		relmq__sql_type *type = NULL;
		bool lasting = false;
		code = relmq__sql_types_ask(db, &s->uses[i], 1, &type, &lasting, err);
		if (code == RELMQ_OK && type->family == RELMQ__FAMILY_TEXT && type->is_column)
			code = relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "%.*s %s", (int) p->len, p->text,
			    relmq__sql_ordered_against_text);
		relmq__sql_types_free(type, 1);
	}
	return code;
}

/* Wraps each carrier that meets text in CONCAT(COALESCE(..)): adds the part that belongs at `at`, and returns the next
 * such place up to `end`. CONCAT() makes a number text, and leaves text as it is, with its collation. Without
 * COALESCE(), MySQL gives a number in a variable a collation that may clash with the column's. */
static const char *convert_carriers(const relmq__sql_statement *s, const char *at, const char *end, relmq__buf *out)
{
	for (size_t i = s->text.count; i < s->use_count; i++) {
		const relmq__sql_use *use = &s->uses[i];
		if (s->types[i].family != RELMQ__FAMILY_TEXT && s->types[i].family != RELMQ__FAMILY_CHOICE)
			continue;

		const char *inserted = "";
		if (use->from == at)
			inserted = " CONCAT(COALESCE(";
		else if (use->to == at)
			inserted = "))";
		relmq__buf_adds(out, inserted);

		const char *next = use->from > at ? use->from : use->to;
		end = next > at && next < end ? next : end;
	}
	return end;
}

static void render_with_carriers(const relmq__sql_statement *s, relmq__sql_source *source, relmq__buf *out)
{
	const char *at = NULL;
	for (const relmq__sql_part *part = s->text.parts; part < s->text.parts + s->text.count; part++) {
		for (at = part->text; at < part->text + part->len;) {
			const char *next = convert_carriers(s, at, part->text + part->len, out);
			if (part->kind == RELMQ__SQL_TEXT)
				relmq__buf_add(out, at, (size_t) (next - at));
			else
				relmq__sql_value(out, part, source);
			at = next;
		}
	}
	(void) convert_carriers(s, at, at, out);
}

void relmq__sql_statement_render(
    relmq__sql_statement *s, size_t from, size_t to, relmq__sql_source *source, relmq__buf *out)
{
	(void) pthread_rwlock_rdlock(&s->lock);

	source->parts = s->text.parts;
	source->uses = s->uses;
	source->types = s->types;
	if (s->use_count > s->text.count)
		render_with_carriers(s, source, out);
	else
		relmq__sql_template_render(&s->text, from, to, out, relmq__sql_value, source);

	(void) pthread_rwlock_unlock(&s->lock);
}
