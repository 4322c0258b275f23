/* consumer/handlers/sql/hidden.c - looks for a variable in routines and triggers. In a condition it is harmless only
 * before IS, beside < or >, or matched with a number or a numeric column. */
#include "consumer/handlers/sql/hidden.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/error.h"
#include "base/minmax.h"
#include "consumer/handlers/sql/carry.h"
#include "consumer/handlers/sql/reach.h"
#include "db/literal.h"

typedef relmq__sql_token token;
typedef enum finding { ABSENT, HARMLESS, MATCHED } finding;

typedef relmq__sql_unit unit;

typedef struct search {
	relmq__db *db;
	const relmq__sql_reach *reach;
	const unit *unit; /* the code that is being read */
	token name;
	relmq_code code;
	relmq__error *err;
} search;

/* Runs and frees `sql`. NULL: no result. A query that the server refuses does not fail the search. */
static MYSQL_RES *ask(search *s, relmq__buf *sql)
{
	relmq__error why = {};
	MYSQL_RES *res = NULL;
	relmq_code code = s->code == RELMQ_OK ? relmq__db_ask(s->db, sql, &res, &why) : RELMQ_OK;

	if (code != RELMQ_OK && (code != RELMQ_EDB || s->db->class != RELMQ__DB_PERMANENT)) {
		s->code = code;
		if (s->err != NULL)
			*s->err = why;
	}

	relmq__buf_free(sql);
	return res;
}

static bool is_letter(char c)
{
	return isalnum((unsigned char) c) != 0 || c == '_';
}

static bool has_word(const char *text, const char *word)
{
	if (*word == '\0')
		return false;

	for (const char *at = strcasestr(text, word); at != NULL; at = strcasestr(at + 1, word))
		if ((at == text || !is_letter(at[-1])) && !is_letter(at[strlen(word)]))
			return true;
	return false;
}

/* --- one mention of the variable -------------------------------------------------------------- */

static bool is_among(token t, const char *words)
{
	char word[sizeof("HAVING")] = "";
	if (t.kind == RELMQ__SQL_WORD && t.len < sizeof(word))
		memcpy(word, t.at, t.len);
	return has_word(words, word);
}

static token next(token t, const char *end)
{
	do
		t = relmq__sql_next(t.at + t.len, end);
	while (t.kind == RELMQ__SQL_BLANK);
	return t;
}

static bool is_operator(token t)
{
	return t.kind == RELMQ__SQL_SYMBOL && t.len == 1 && strchr("=<>!", *t.at) != NULL;
}

/* Whether `t` is a number, or a name that only numeric columns have, among the tables that the current code names. */
static bool is_numeric(search *s, token t)
{
	relmq__buf sql = { 0 };
	bool any = false, all = true;
	if (t.kind == RELMQ__SQL_QUOTED && *t.at == '`')
		t = (token){ RELMQ__SQL_WORD, t.at + 1, t.len - 2 };
	if (t.kind != RELMQ__SQL_WORD || strspn(t.at, "0123456789") >= t.len)
		return t.kind == RELMQ__SQL_WORD;

	relmq__buf_adds(&sql,
	    "SELECT TABLE_NAME, NUMERIC_PRECISION FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = DATABASE()"
	    " AND COLUMN_NAME = ");
	relmq__sql_text(&sql, t.at, t.len);
	MYSQL_RES *res = ask(s, &sql);

	for (MYSQL_ROW row; res != NULL && (row = mysql_fetch_row(res)) != NULL;) {
		if (!has_word(s->unit->text, row[0]) && (s->unit->name == NULL || strcmp(s->unit->name, row[0]) != 0))
			continue;
		any = true;
		all = all && row[1] != NULL;
	}

	mysql_free_result(res);
	return any && all;
}

typedef struct context {
	bool in_condition;
	token operand; /* the last token that is no operator */
	char sign[4];  /* the operator that follows `operand` */
} context;

static void advance(context *c, token t)
{
	if (is_among(t, "WHERE ON HAVING AND OR NOT IF ELSEIF CASE WHEN WHILE UNTIL USING"))
		c->in_condition = true;
	else if (relmq__sql_is(t, ';') || is_among(t, "THEN DO UPDATE LIMIT"))
		c->in_condition = false;

	size_t len = strlen(c->sign);
	if (is_operator(t) && len + 1 < sizeof(c->sign))
		c->sign[len] = *t.at;
	else if (!relmq__sql_is(t, '(') && !relmq__sql_is_word(t, "IN") && *t.at != ':')
		*c = (context){ c->in_condition, t, "" };
}

static bool is_harmless_against(search *s, const char *sign, token other)
{
	bool orders = (*sign == '<' || *sign == '>') && strchr(sign + 1, '>') == NULL;
	if (orders)
		return true;
	return is_numeric(s, other);
}

static bool is_harmless(search *s, const context *before, token t, const char *end)
{
	context after = { 0 };
	if (!before->in_condition) /* harmless outside a condition, unless copied to another variable */
		return before->operand.len == 0 || *before->operand.at != '@';

	for (t = next(t, end); is_operator(t); t = next(t, end))
		advance(&after, t);
	if (after.sign[0] == '\0') {
		if (is_among(t, "IS"))
			return true;
		return is_harmless_against(s, before->sign, before->operand);
	}

	while (relmq__sql_is(next(t, end), '.'))
		t = next(next(t, end), end);
	return is_harmless_against(s, after.sign, t);
}

/* --- all mentions ----------------------------------------------------------------------------- */

/* The worst finding for s->name in this text. Strings are read as code too, because they may be prepared. */
static finding find_in(search *s, const char *at, const char *end, bool only_strings)
{
	finding worst = ABSENT;
	context c = { 0 };
	token t = next((token){ RELMQ__SQL_BLANK, at, 0 }, end);

	for (; t.kind != RELMQ__SQL_END && worst != MATCHED; t = next(t, end)) {
		finding here = ABSENT;
		if (t.kind == RELMQ__SQL_QUOTED && *t.at != '`')
			here = find_in(s, t.at + 1, t.at + t.len - 1, false);
		else if (!only_strings && t.len == s->name.len && strncasecmp(t.at, s->name.at, t.len) == 0)
			here = is_harmless(s, &c, t, end) ? HARMLESS : MATCHED;

		worst = relmq__max(here, worst);
		advance(&c, t);
	}
	return worst;
}

/* Searches all reached code. Of the handler's own statements only the strings: carry.c has followed the rest. */
static finding find(search *s, token name, bool in_handler_only)
{
	finding worst = ABSENT;
	s->name = name;

	for (size_t i = 0; i < s->reach->count; i++) {
		const unit *u = &s->reach->units[i];
		if (in_handler_only && u->name != NULL)
			continue;

		s->unit = u;
		finding here = find_in(s, u->text, u->text + strlen(u->text), u->name == NULL);
		worst = relmq__max(here, worst);
	}
	return worst;
}

/* A variable that no visible code reads counts as hidden: it must be meant for code that the account may not see. */
static bool is_hidden(search *s, const relmq__sql_variable *v)
{
	if (v->is_executed) {
		finding as_placeholder = find(s, (token){ RELMQ__SQL_SYMBOL, "?", 1 }, true);
		if (as_placeholder != HARMLESS)
			return true;
	}

	finding found = v->name.len > 0 ? find(s, v->name, false) : ABSENT;
	return found == MATCHED || (found == ABSENT && !v->is_read && !v->is_executed);
}

static bool goes_to_hidden_variable(search *s, const relmq__sql_set *set, const relmq__sql_part *part)
{
	const relmq__sql_variable *vs = (const void *) set->variables.data;
	for (size_t k = 0; k < set->variables.len / sizeof(*vs); k++) {
		if (vs[k].source != part)
			continue;
		if (is_hidden(s, &vs[k]))
			return true;
	}
	return false;
}

static void mark_hidden_uses(search *s, relmq__sql_set *set)
{
	for (relmq__sql_statement *st = set->all; st < set->all + set->count; st++)
		for (size_t i = 0; i < st->text.count; i++) {
			bool hidden = goes_to_hidden_variable(s, set, &st->text.parts[i]);
			if (s->code == RELMQ_OK)
				st->uses[i].is_hidden = hidden;
		}
}

/* --- a variable that holds a document ---------------------------------------------------------- */

/* The variable that gets the parameter as it is, by SET or SELECT .. INTO. An END token if there is none. */
static token variable_of(const relmq__sql_statement *st, const relmq__sql_part *param)
{
	relmq__sql_tokens s;
	(void) relmq__sql_tokens_read(&s, &st->text); /* without memory there are no tokens, and no variable */

	int i = 1, name = 0;
	while (i <= s.count && s.nodes[i].token.at != param->text)
		i++;
	if (relmq__sql_among(&s, i - 1, "= :=") && relmq__sql_among(&s, i - 3, "SET SELECT DO ,"))
		name = i - 2;
	else if (relmq__sql_among(&s, i - 1, "SELECT") && relmq__sql_among(&s, i + 1, "INTO"))
		name = i + 2;

	token t = relmq__sql_at(&s, name).token;
	free(s.nodes);
	return *t.at == '@' ? t : (token){ RELMQ__SQL_END, "", 0 };
}

/* Whether the variable is an argument of a function whose name begins with `prefix`. */
static bool is_argument(const char *code, token variable, const char *prefix)
{
	const char *end = code + strlen(code);
	token before = { RELMQ__SQL_BLANK, code, 0 };

	/* A bit for each open bracket, the innermost lowest. It is set if the bracket belongs to such a function. */
	uint64_t calls = 0;

	for (token t = next(before, end); t.kind != RELMQ__SQL_END; before = t, t = next(t, end)) {
		bool is_variable = t.len == variable.len && strncasecmp(t.at, variable.at, t.len) == 0;
		if (is_variable && (calls & 1) != 0 && (relmq__sql_is(before, '(') || relmq__sql_is(before, ',')))
			return true;

		if (relmq__sql_is(t, '('))
			calls = calls << 1 | (strncasecmp(before.at, prefix, strlen(prefix)) == 0);
		else if (relmq__sql_is(t, ')'))
			calls >>= 1;
	}
	return false;
}

/* The first code in which the parameter, by way of a variable, is an argument of such a function; or NULL. */
static const unit *find_reader(
    const relmq__sql_reach *reach, const relmq__sql_statement *st, const relmq__sql_part *param, const char *prefix)
{
	token variable = variable_of(st, param);

	for (size_t i = 0; variable.kind != RELMQ__SQL_END && i < reach->count; i++)
		if (is_argument(reach->units[i].text, variable, prefix))
			return &reach->units[i];
	return NULL;
}

/* A body that is read as JSON must be decompressed, and lose its byte order mark. */
static void mark_parsed_bodies(const relmq__sql_reach *reach, relmq__sql_set *set)
{
	for (relmq__sql_statement *st = set->all; st < set->all + set->count; st++)
		for (size_t i = 0; i < st->text.count; i++) {
			const relmq__sql_part *part = &st->text.parts[i];
			if (part->kind == RELMQ__SQL_PAYLOAD && find_reader(reach, st, part, "JSON") != NULL)
				st->uses[i].parsed = true;
		}
}

static void refuse_json_table(const relmq__sql_reach *reach, const relmq__sql_set *set, relmq__sql_needs *needs)
{
	for (const relmq__sql_statement *st = set->all; st < set->all + set->count; st++)
		for (const relmq__sql_part *part = st->text.parts; part < st->text.parts + st->text.count; part++) {
			const unit *u =
			    part->kind != RELMQ__SQL_TEXT ? find_reader(reach, st, part, "JSON_TABLE") : NULL;
			if (u == NULL)
				continue;

			needs->refused_statement = u->statement;
			(void) relmq__fail(&needs->refusal, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "JSON_TABLE on a variable that holds %.*s rounds a value that does not fit, or makes it NULL;"
			    " use \"for_each\", which refuses the message",
			    (int) part->len, part->text);
			return;
		}
}

/* --- what the statements need ------------------------------------------------------------------ */

/* Replaces set->found, unless the code that the statements lead to needs the same as before. */
static relmq_code renew_needs(const relmq__sql_reach *reach, relmq__sql_set *set, relmq__error *err)
{
	relmq__sql_needs now = { .reads_id = set->may_end || reach->has_hidden_code,
		.has_hidden_code = reach->has_hidden_code };
	for (size_t i = 0; i < reach->count; i++) {
		relmq__sql_add_assigned(&now.clear, reach->units[i].text);
		now.reads_id = now.reads_id || has_word(reach->units[i].text, "LAST_INSERT_ID");
	}
	if (relmq__sql_reach_check(reach, &now.refused_statement, &now.refusal) == RELMQ_OK)
		refuse_json_table(reach, set, &now);

	if (reach->ask_ids.len > 0)
		relmq__buf_adds(&now.ask_ids, reach->ask_ids.data);

	const relmq__sql_needs *before = relmq__sql_set_needs(set);
	bool lacks_memory = now.clear.failed || now.ask_ids.failed;
	bool is_same = !lacks_memory && now.reads_id == before->reads_id &&
	    now.has_hidden_code == before->has_hidden_code && strcmp(now.refusal.text, before->refusal.text) == 0 &&
	    strcmp(relmq__buf_text(&now.clear), relmq__buf_text(&before->clear)) == 0 &&
	    strcmp(relmq__buf_text(&now.ask_ids), relmq__buf_text(&before->ask_ids)) == 0;
	relmq__sql_needs *kept = is_same || lacks_memory ? NULL : malloc(sizeof(*kept));
	if (kept == NULL) {
		relmq__buf_free(&now.clear);
		relmq__buf_free(&now.ask_ids);
		return is_same ? RELMQ_OK : relmq__fail_nomem(err);
	}

	*kept = now;
	kept->replaced = atomic_exchange(&set->found, kept);
	return RELMQ_OK;
}

void relmq__sql_hidden_free(relmq__sql_set *set)
{
	for (relmq__sql_needs *needs = set->found, *next; needs != NULL; needs = next) {
		next = needs->replaced;
		relmq__buf_free(&needs->clear);
		relmq__buf_free(&needs->ask_ids);
		free(needs);
	}
}

relmq_code relmq__sql_hidden_find(relmq__db *db, relmq__sql_set *set, relmq__error *err)
{
	relmq__sql_reach reach = {};
	search s = { .db = db, .reach = &reach, .err = err };

	s.code = relmq__sql_reach_find(&reach, db, set->all, set->count, err);
	if (s.code == RELMQ_OK)
		s.code = renew_needs(&reach, set, err);
	if (s.code == RELMQ_OK) {
		mark_hidden_uses(&s, set);
		mark_parsed_bodies(&reach, set);
	}

	relmq__sql_reach_free(&reach);
	return s.code;
}
