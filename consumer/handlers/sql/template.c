/* consumer/handlers/sql/template.c - finds the parameters with the SQL lexer, and renders the parts. */
#include "consumer/handlers/sql/template.h"

#include <ctype.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/error.h"
#include "base/minmax.h"
#include "base/nearest.h"
#include "base/utf8.h"
#include "sql/lexer.h"

static const struct {
	const char *name; /* as written, with the leading colon */
	relmq__sql_part_kind kind;
} params[] = {
	{ ":msg_id", RELMQ__SQL_MSG_ID },
	{ ":business_key", RELMQ__SQL_BUSINESS_KEY },
	{ ":type", RELMQ__SQL_TYPE },
	{ ":attempt", RELMQ__SQL_ATTEMPT },
	{ ":queue", RELMQ__SQL_QUEUE },
	{ ":exchange", RELMQ__SQL_EXCHANGE },
	{ ":routing_key", RELMQ__SQL_ROUTING_KEY },
	{ ":reply_to", RELMQ__SQL_REPLY_TO },
	{ ":correlation_id", RELMQ__SQL_CORRELATION_ID },
	{ ":content_encoding", RELMQ__SQL_CONTENT_ENCODING },
	{ ":header", RELMQ__SQL_HEADER },
	{ ":payload", RELMQ__SQL_PAYLOAD },
	{ ":item", RELMQ__SQL_PAYLOAD_PATH },
	{ ":index", RELMQ__SQL_INDEX },
};

static bool may_have(const relmq__sql_template *t, size_t param)
{
	return t->repeats || (params[param].kind != RELMQ__SQL_PAYLOAD_PATH && params[param].kind != RELMQ__SQL_INDEX);
}

static const char allowed[] = ":msg_id :business_key :type :attempt :queue :exchange :routing_key :header.NAME"
                              " :payload :payload.path.to[0].field :reply_to :correlation_id :content_encoding"
                              " :item :index";

static const char *const casts[] = { [RELMQ__CAST_TEXT] = "text",
	[RELMQ__CAST_NUMBER] = "number",
	[RELMQ__CAST_INTEGER] = "integer",
	[RELMQ__CAST_BOOLEAN] = "boolean",
	[RELMQ__CAST_JSON] = "json",
	[RELMQ__CAST_DATE] = "date",
	[RELMQ__CAST_DATETIME] = "datetime",
	[RELMQ__CAST_EPOCH_S] = "epoch_s",
	[RELMQ__CAST_EPOCH_MS] = "epoch_ms" };

/* First words of statements that end the transaction, explicitly or by an implicit commit. After such a statement the
 * inbox row and the effect would no longer be committed together. */
static const char *const forbidden[] = { "BEGIN", "START", "COMMIT", "ROLLBACK", "CREATE", "ALTER", "DROP", "TRUNCATE",
	"RENAME", "LOCK", "UNLOCK", "GRANT", "REVOKE", "ANALYZE", "OPTIMIZE", "REPAIR" };

/* --- an INSERT for many messages ------------------------------------------------------------- */

/* Recognises an INSERT that can serve many messages at once:
 *
 *   INSERT [IGNORE] INTO t [(columns)] VALUES (one tuple) [AS ..] [ON DUPLICATE KEY UPDATE ..]
 *
 * One such statement with many tuples writes the same rows as separate statements do, unless the statement reads the
 * results of earlier ones, as SELECT and LAST_INSERT_ID do.
 */

typedef struct cursor {
	relmq__sql_token t; /* the current token; never a blank */
	const char *behind; /* the end of the last token before t */
	const char *end;
	bool keeps_id; /* LAST_INSERT_ID() is the same for all tuples, as with for_each */
} cursor;

static void step(cursor *c)
{
	c->behind = c->t.at + c->t.len;
	do
		c->t = relmq__sql_next(c->t.at + c->t.len, c->end);
	while (c->t.kind == RELMQ__SQL_BLANK);
}

static bool take_word(cursor *c, const char *word)
{
	if (!relmq__sql_is_word(c->t, word))
		return false;
	step(c);
	return true;
}

/* Whether the token gives the same result in one merged statement as in separate statements. */
static bool is_local(const cursor *c)
{
	relmq__sql_token t = c->t;
	return t.kind != RELMQ__SQL_OPEN && !relmq__sql_is_word(t, "SELECT") &&
	    (!relmq__sql_is_word(t, "LAST_INSERT_ID") || (c->keeps_id && strncmp(t.at + t.len, "()", 2) == 0));
}

/* Skips a table's name: table, `table` or db.table. */
static bool take_table(cursor *c)
{
	for (;;) {
		if (c->t.kind != RELMQ__SQL_WORD && (c->t.kind != RELMQ__SQL_QUOTED || *c->t.at != '`'))
			return false;
		step(c);
		if (!relmq__sql_is(c->t, '.'))
			return true;
		step(c);
	}
}

/* Skips from "(" past the matching ")". */
static bool take_group(cursor *c, bool may_have_params)
{
	size_t open = 0;
	if (!relmq__sql_is(c->t, '('))
		return false;

	do {
		if (c->t.kind == RELMQ__SQL_END || !is_local(c))
			return false;
		if (c->t.kind == RELMQ__SQL_PARAM && !may_have_params)
			return false;

		if (relmq__sql_is(c->t, '('))
			open++;
		else if (relmq__sql_is(c->t, ')'))
			open--;
		step(c);
	} while (open > 0);
	return true;
}

static bool take_tail(cursor *c)
{
	if (c->t.kind != RELMQ__SQL_END && !relmq__sql_is_word(c->t, "AS") && !relmq__sql_is_word(c->t, "ON"))
		return false;
	for (; c->t.kind != RELMQ__SQL_END; step(c))
		if (c->t.kind == RELMQ__SQL_PARAM || !is_local(c))
			return false;
	return true;
}

/* Finds the VALUES tuple with its parentheses. False unless the statement is an INSERT of one tuple that many messages
 * can share, with all parameters inside the tuple. */
static bool find_tuple(const relmq__sql_template *t, const char *end, const char **from, const char **to)
{
	cursor c = { { RELMQ__SQL_BLANK, t->sql, 0 }, t->sql, end, t->repeats };

	step(&c);
	if (!take_word(&c, "INSERT"))
		return false;
	(void) take_word(&c, "IGNORE");
	if (!take_word(&c, "INTO") || !take_table(&c))
		return false;
	if (relmq__sql_is(c.t, '(') && !take_group(&c, false))
		return false;
	if (!take_word(&c, "VALUES"))
		return false;

	*from = c.t.at;
	if (!take_group(&c, true))
		return false;
	*to = c.behind; /* leaves out a trailing "--" comment, which would swallow the next tuple */
	return take_tail(&c);
}

/* --- checking the statement ------------------------------------------------------------------ */

static relmq_code check_first_word(relmq__sql_token word, relmq__error *err)
{
	for (size_t i = 0; i < sizeof(forbidden) / sizeof(forbidden[0]); i++)
		if (relmq__sql_is_word(word, forbidden[i]))
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "%s would end the transaction that relmq runs the statement in", forbidden[i]);
	return RELMQ_OK;
}

/* The servers execute the content of a comment that begins with "!" or "M!", and it can contain quotes of its own. */
static bool is_executable_comment(relmq__sql_token t)
{
	return t.kind == RELMQ__SQL_BLANK && (strncmp(t.at, "/*!", 3) == 0 || strncmp(t.at, "/*M!", 4) == 0);
}

/* How much of the SQL from `at` on an error quotes, to show the place. */
static int excerpt_bytes(const char *at)
{
	enum { MOST = 40 };
	return (int) relmq__utf8_cut(at, strnlen(at, MOST + 1), MOST);
}

/* Finds the end of the only statement: its ";" or the end of the text. */
static relmq_code find_end(const char *sql, const char **end, relmq__error *err)
{
	const char *text_end = sql + strlen(sql);
	relmq__sql_token first = { RELMQ__SQL_END, sql, 0 };
	*end = text_end;

	for (const char *at = sql; at < text_end;) {
		relmq__sql_token t = relmq__sql_next(at, text_end);
		at += t.len;

		if (t.kind == RELMQ__SQL_OPEN)
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "a quote or comment does not end: %.*s",
			    excerpt_bytes(t.at), t.at);
		if (is_executable_comment(t))
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "the server runs what is in this comment; write it without one: %.*s", excerpt_bytes(t.at),
			    t.at);
		if (t.kind == RELMQ__SQL_BLANK)
			continue;

		if (*end != text_end)
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "only one statement in a text, but after ';' comes: %.*s", excerpt_bytes(t.at), t.at);
		if (relmq__sql_is(t, ';'))
			*end = t.at;
		else if (first.kind == RELMQ__SQL_END)
			first = t;
	}

	if (first.kind == RELMQ__SQL_END)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "the statement is empty");
	return check_first_word(first, err);
}

/* --- parts ----------------------------------------------------------------------------------- */

static relmq__sql_part *add_part(relmq__sql_template *t, relmq__sql_part_kind kind)
{
	if (!relmq__array_make_room(&t->parts, t->count, &t->capacity, sizeof(*t->parts)))
		return NULL;
	relmq__sql_part *part = &t->parts[t->count++];
	*part = (relmq__sql_part){ .kind = kind };
	return part;
}

static bool add_text(relmq__sql_template *t, const char *from, size_t len)
{
	if (len == 0)
		return true;
	relmq__sql_part *part = add_part(t, RELMQ__SQL_TEXT);
	if (part == NULL)
		return false;
	part->text = from;
	part->len = len;
	return true;
}

static relmq_code fail_param(const char *what, const char *at, size_t len, relmq__error *err)
{
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "%s parameter %.*s (allowed: %s)", what,
	    (int) (relmq__min(len, 60)), at, allowed);
}

static relmq_code fail_unknown(relmq__sql_token name, relmq__error *err)
{
	char word[61];
	relmq__nearest near = { .word = word };
	(void) snprintf(word, sizeof(word), "%.*s", (int) name.len, name.at);
	for (size_t i = 0; i < sizeof(params) / sizeof(params[0]); i++)
		relmq__nearest_offer(&near, params[i].name);

	if (near.best == NULL)
		return fail_param("unknown", name.at, name.len, err);
	return relmq__fail(
	    err, RELMQ_ECONFIG, RELMQ_F_FATAL, "unknown parameter %s; did you mean %s?", word, near.best);
}

/* Parses ".NAME" after ":header". */
static relmq_code add_header(relmq__sql_part *part, relmq__sql_token *name, const char *end, relmq__error *err)
{
	static const char bytes[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
	const char *at = name->at + name->len;
	size_t n = at < end && *at == '.' ? strspn(at + 1, bytes) : 0;
	if (n == 0)
		return fail_param("malformed", name->at, name->len + (at < end), err);

	name->len += n + 1;
	part->header = strndup(at + 1, n);
	return part->header != NULL ? RELMQ_OK : relmq__fail_nomem(err);
}

/* Parses the path after ":payload" or ":item", if any. */
static relmq_code add_path(
    relmq__sql_template *t, relmq__sql_part *part, relmq__sql_token *name, const char *end, relmq__error *err)
{
	relmq__json_step steps[RELMQ__JSON_STEPS_MAX];
	const char *at = name->at + name->len;
	size_t n = relmq__json_steps(at, (size_t) (end - at), steps, &part->step_count);
	name->len += n;

	if (part->step_count == SIZE_MAX)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "malformed path in parameter %.*s (write .member or [0]; for all elements, use for_each)",
		    (int) (name->len < 60 ? name->len + 1 : 60), name->at);
	if (part->step_count == 0)
		return RELMQ_OK;

	part->kind = RELMQ__SQL_PAYLOAD_PATH;
	t->reads_json = true;
	part->steps = malloc(part->step_count * sizeof(steps[0]));
	if (part->steps == NULL)
		return relmq__fail_nomem(err);
	memcpy(part->steps, steps, part->step_count * sizeof(steps[0]));
	return RELMQ_OK;
}

/* Parses "::TYPE", if any. */
static relmq_code add_cast(relmq__sql_part *part, relmq__sql_token *name, const char *end, relmq__error *err)
{
	const char *at = name->at + name->len;
	if (end - at < 2 || memcmp(at, "::", 2) != 0)
		return RELMQ_OK;

	relmq__sql_token word = relmq__sql_next(at + 2, end);
	name->len += 2 + word.len;
	for (size_t i = RELMQ__CAST_TEXT; i < sizeof(casts) / sizeof(casts[0]); i++)
		if (relmq__sql_is_word(word, casts[i]))
			part->cast = (relmq__sql_cast_kind) i;

	if (part->cast != RELMQ__CAST_NONE)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "unknown type in %.*s (allowed: text number integer boolean json date datetime epoch_s epoch_ms)",
	    (int) (relmq__min(name->len, 60)), name->at);
}

/* Parses "?", if any. */
static void add_optional(relmq__sql_part *part, relmq__sql_token *name)
{
	if (!part->is_optional && name->at[name->len] == '?') {
		part->is_optional = true;
		name->len++;
	}
}

/* Whether a quote or comment that SQL sees in the parameter goes on behind it, as in :payload."a\" or :header.a--. Then
 * find_end(), which reads the parameter as SQL, has checked another text than the server would get. */
static bool ends_inside_token(relmq__sql_token name, const char *end)
{
	const char *behind = name.at + name.len;
	relmq__sql_token t = relmq__sql_next(name.at, end);
	while (t.at + t.len < behind)
		t = relmq__sql_next(t.at + t.len, end);
	return t.at + t.len > behind && t.kind != RELMQ__SQL_WORD && t.kind != RELMQ__SQL_SYMBOL;
}

/* Extends `name` over the parameter's path or header name, and its type. */
static relmq_code add_param(relmq__sql_template *t, relmq__sql_token *name, const char *end, relmq__error *err)
{
	size_t i = 0, known = sizeof(params) / sizeof(params[0]);
	while (i < known && (strlen(params[i].name) != name->len || memcmp(params[i].name, name->at, name->len) != 0))
		i++;

	if (i == known)
		return fail_unknown(*name, err);
	if (!may_have(t, i))
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "%s needs an array; write the statement as {\"for_each\": \"payload.NAME\", \"sql\": \"...\"}",
		    params[i].name);

	relmq__sql_part *part = add_part(t, params[i].kind);
	if (part == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = RELMQ_OK;
	part->in_item = part->kind == RELMQ__SQL_PAYLOAD_PATH;
	if (part->kind == RELMQ__SQL_PAYLOAD || part->in_item)
		code = add_path(t, part, name, end, err);
	else if (part->kind == RELMQ__SQL_HEADER)
		code = add_header(part, name, end, err);

	add_optional(part, name);
	if (code == RELMQ_OK)
		code = add_cast(part, name, end, err);
	add_optional(part, name);

	if (code == RELMQ_OK && part->is_optional && part->kind != RELMQ__SQL_PAYLOAD_PATH &&
	    part->kind != RELMQ__SQL_HEADER)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "%s is never missing; only a path or a header takes a ?", params[i].name);

	const char *behind = name->at + name->len;
	part->text = name->at;
	part->len = name->len;
	if (code == RELMQ_OK && behind < end && (*behind == '.' || *behind == '[' || ends_inside_token(*name, end)))
		return fail_param("malformed", name->at, name->len + 1, err);
	return code;
}

/* --- parsing and rendering ------------------------------------------------------------------- */

/* A value must not merge with the text beside it, as in 1:payload.n or 'x':msg_id. No blank is added after an
 * operator, because a blank would turn "--" into a comment. */
static bool needs_blank(char neighbour)
{
	return isalnum((unsigned char) neighbour) || (unsigned char) neighbour >= 0x80 ||
	    strchr("_$@.:]'\"`", neighbour) != NULL;
}

static relmq_code add_spaced_param(relmq__sql_template *t, relmq__sql_token *name, const char *end, relmq__error *err)
{
	if (name->at > t->sql && needs_blank(name->at[-1]) && !add_text(t, " ", 1))
		return relmq__fail_nomem(err);
	relmq_code code = add_param(t, name, end, err);
	const char *behind = name->at + name->len;
	if (code == RELMQ_OK && behind < end && needs_blank(*behind) && !add_text(t, " ", 1))
		return relmq__fail_nomem(err);
	return code;
}

/* Cuts the statement into parts, at each parameter and at both ends of a shared INSERT's tuple. */
static relmq_code cut(relmq__sql_template *t, const char *end, relmq__error *err)
{
	const char *tuple_from = NULL, *tuple_to = NULL, *text = t->sql;
	bool has_tuple = find_tuple(t, end, &tuple_from, &tuple_to);
	for (const char *at = t->sql;;) {
		relmq__sql_token token = relmq__sql_next(at, end);
		bool edge = has_tuple && (at == tuple_from || at == tuple_to);
		bool param = token.kind == RELMQ__SQL_PARAM, done = token.kind == RELMQ__SQL_END;

		if (edge || param || done) {
			if (!add_text(t, text, (size_t) (at - text)))
				return relmq__fail_nomem(err);
			text = at;
		}
		if (edge)
			*(at == tuple_from ? &t->tuple_from : &t->tuple_to) = t->count;

		relmq_code code = param ? add_spaced_param(t, &token, end, err) : RELMQ_OK;
		if (code != RELMQ_OK || done)
			return code;

		at += token.len;
		if (param)
			text = at;
	}
}

static relmq_code parse(relmq__sql_template *t, const char *sql, bool repeats, relmq__error *err)
{
	*t = (relmq__sql_template){ .sql = strdup(sql), .repeats = repeats, .reads_json = repeats };
	if (t->sql == NULL)
		return relmq__fail_nomem(err);

	const char *end;
	relmq_code code = find_end(t->sql, &end, err);
	if (code == RELMQ_OK)
		code = cut(t, end, err);
	if (code != RELMQ_OK)
		relmq__sql_template_free(t);
	return code;
}

relmq_code relmq__sql_template_parse(relmq__sql_template *t, const char *sql, relmq__error *err)
{
	return parse(t, sql, false, err);
}

relmq_code relmq__sql_template_parse_repeated(relmq__sql_template *t, const char *sql, relmq__error *err)
{
	return parse(t, sql, true, err);
}

void relmq__sql_template_free(relmq__sql_template *t)
{
	for (size_t i = 0; i < t->count; i++) {
		free(t->parts[i].header);
		free(t->parts[i].steps);
	}
	free(t->parts);
	free(t->sql);
	*t = (relmq__sql_template){ 0 };
}

/* A colon behind a word, as in 'urn:type', begins no parameter. */
static bool names_parameter(const relmq__sql_template *t, const char *at, relmq__sql_token name)
{
	for (size_t i = 0; !isalnum((unsigned char) at[-1]) && i < sizeof(params) / sizeof(params[0]); i++)
		if (name.len == strlen(params[i].name) && memcmp(at, params[i].name, name.len) == 0)
			return may_have(t, i);
	return false;
}

relmq__sql_token relmq__sql_template_quoted(const relmq__sql_template *t)
{
	const char *end = t->sql + strlen(t->sql);
	relmq__sql_token token = relmq__sql_next(t->sql, end);
	for (; token.kind != RELMQ__SQL_END; token = relmq__sql_next(token.at + token.len, end))
		for (const char *at = token.at; token.kind == RELMQ__SQL_QUOTED && at < token.at + token.len; at++)
			if (*at == ':' && names_parameter(t, at, relmq__sql_next(at, end)))
				return relmq__sql_next(at, end);
	return token;
}

void relmq__sql_template_render(
    const relmq__sql_template *t, size_t from, size_t to, relmq__buf *out, relmq__sql_value_fn value, void *arg)
{
	for (size_t i = from; i < to; i++) {
		if (t->parts[i].kind == RELMQ__SQL_TEXT)
			relmq__buf_add(out, t->parts[i].text, t->parts[i].len);
		else
			value(out, &t->parts[i], arg);
	}
}
