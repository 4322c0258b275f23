/* sql.c - no message can inject SQL into a statement with parameters. Each value is one literal, outside the
 * statement's own quotes and comments. In a multi-query, the statement neither swallows the next one nor
 * becomes two. Parts: statement, payload, message id, type, business key, the header "h", for_each.
 * The types that the parameters meet follow from the length of the input. */
#include "consumer/delivery/delivery.h"
#include "consumer/handlers/sql/array.h"
#include "consumer/handlers/sql/carry.h"
#include "consumer/handlers/sql/statement.h"
#include "consumer/handlers/sql/value.h"
#include "db/multi_query.h"
#include "fuzz/fuzz.h"
#include "json/text.h"

enum { PARTS = 7, VALUES_MAX = 256 };

typedef struct rendered {
	relmq__sql_source source;
	size_t count;
	struct {
		size_t from, to;
	} values[VALUES_MAX]; /* their positions in the statement */
} rendered;

static void note_value(relmq__buf *out, const relmq__sql_part *param, void *arg)
{
	rendered *r = arg;
	size_t from = out->len;
	relmq__sql_value(out, param, &r->source);
	if (r->count < VALUES_MAX) {
		r->values[r->count].from = from;
		r->values[r->count++].to = out->len;
	}
}

/* --- a literal: _utf8mb4 X'00ff', X'00ff', TRUE, FALSE, NULL, a number, CAST(number AS FLOAT) ------ */

static bool skip_start(const char **at, size_t *len, const char *start)
{
	size_t n = strlen(start);
	if (*len < n || memcmp(*at, start, n) != 0)
		return false;
	*at += n;
	*len -= n;
	return true;
}

static bool is_literal(const char *at, size_t len)
{
	char why[96];
	static const char *const words[] = { "TRUE", "FALSE", "NULL" };
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (len == strlen(words[i]) && memcmp(at, words[i], len) == 0)
			return true;
	if (skip_start(&at, &len, "CAST("))
		len -= strlen(" AS FLOAT)");
	(void) skip_start(&at, &len, "_utf8mb4 ");
	if (skip_start(&at, &len, "X'"))
		return len % 2 == 1 && at[len - 1] == '\'' && strspn(at, "0123456789abcdefABCDEF") == len - 1;
	return len > 0 && strchr("-0123456789", *at) != NULL && relmq__json_check(at, len, why, sizeof(why));
}

/* --- an independent tokenizer that reads a statement as the servers do ----------------------------------- */

static size_t behind_quote(const relmq__buf *sql, size_t at)
{
	char quote = sql->data[at++];
	for (; at < sql->len; at++) {
		if (sql->data[at] == '\\' && quote != '`')
			at++;
		else if (sql->data[at] == quote && sql->data[at + 1] == quote)
			at++;
		else if (sql->data[at] == quote)
			return at + 1;
	}
	return at;
}

static size_t behind_comment(const relmq__buf *sql, size_t at)
{
	const char *text = sql->data + at;
	bool line =
	    *text == '#' || (strncmp(text, "--", 2) == 0 && ((unsigned char) text[2] <= ' ' || text[2] == 0x7f));
	bool block = strncmp(text, "/*", 2) == 0 && text[2] != '!' && strncmp(text, "/*M!", 4) != 0;
	const char *end = line ? strchr(text, '\n') : block ? strstr(text + 2, "*/") : text;
	if (end == NULL)
		return sql->len;
	return (size_t) (end - sql->data) + (line ? 1 : block ? 2 : 0);
}

static bool joins(char c)
{
	return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
	    (unsigned char) c >= 0x80 || (c != '\0' && strchr("_$@\"'`.", c) != NULL);
}

static size_t behind_token(const relmq__buf *sql, size_t at)
{
	size_t next = behind_comment(sql, at);
	if (next > at)
		return next;
	return strchr("'\"`", sql->data[at]) != NULL ? behind_quote(sql, at) : at + 1;
}

/* The only ";" that the server sees are those that the multi-query has put behind its statements. */
static void check_ends(const relmq__buf *sql)
{
	relmq__multi_query multi = { 0 };
	size_t ends = 0;
	(void) relmq__multi_query_add(&multi, sql, RELMQ__MULTI_PLAIN);
	(void) relmq__multi_query_add(&multi, sql, RELMQ__MULTI_PLAIN);
	FUZZ_CHECK(!multi.sql.failed && strlen(multi.sql.data) == multi.sql.len, "a NUL: %.*s", FUZZ_TEXT(sql));
	for (size_t at = 0; at < multi.sql.len; at = behind_token(&multi.sql, at)) {
		if (multi.sql.data[at] != ';')
			continue;
		FUZZ_CHECK(ends < multi.count && at == multi.results[ends].to + 1, "a stray end: %.*s", FUZZ_TEXT(sql));
		ends++;
	}
	FUZZ_CHECK(ends == multi.count, "a statement is swallowed: %.*s", FUZZ_TEXT(sql));
	relmq__multi_query_free(&multi);
}

/* Each value begins at a token boundary and does not merge with a neighbouring token. */
static void check_places(const relmq__buf *sql, const rendered *r)
{
	size_t at = 0;
	for (size_t i = 0; i < r->count; i++) {
		size_t from = r->values[i].from, to = r->values[i].to;
		while (at < from)
			at = behind_token(sql, at);
		FUZZ_CHECK(at == from, "value %zu is in a quote or a comment: %.*s", i, FUZZ_TEXT(sql));
		FUZZ_CHECK(is_literal(sql->data + from, to - from), "value %zu is no literal: %.*s", i,
		    (int) (to - from), sql->data + from);
		FUZZ_CHECK((from == 0 || !joins(sql->data[from - 1])) && !joins(sql->data[to]),
		    "value %zu has grown together: %.*s", i, FUZZ_TEXT(sql));
		at = to;
	}
}

/* --- the message ------------------------------------------------------------------------------------------ */

static relmq_delivery *message(const relmq__buf *parts)
{
	relmq__msg *m = relmq__msg_new();
	amqp_table_entry_t entries[2] = { { .key = amqp_cstring_bytes("x-relmq-key") },
		{ .key = amqp_cstring_bytes("h") } };
	for (int i = 0; i < 2; i++) {
		entries[i].value.kind = AMQP_FIELD_KIND_UTF8;
		entries[i].value.value.bytes = (amqp_bytes_t){ parts[4 + i].len, parts[4 + i].data };
	}
	m->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG | AMQP_BASIC_TYPE_FLAG;
	m->props.message_id = relmq__msg_bytes(m, parts[2].data, parts[2].len);
	m->props.type = relmq__msg_bytes(m, parts[3].data, parts[3].len);
	FUZZ_CHECK(
	    relmq__msg_edit_headers(m, NULL, 0, entries, 2) && relmq__msg_set_body(m, parts[1].data, parts[1].len),
	    "no memory");
	return relmq__delivery_new(m);
}

/* The walk gives the same elements as a search by index. Leaves the source at the element `wanted`, or at the last. */
static void walk(relmq__sql_source *s, const relmq__sql_array *a, const relmq__sql_template *t, size_t wanted)
{
	relmq__json_value all = relmq__json_find(s->body.bytes, s->body.len, a->steps, a->step_count);
	const char *wrong = relmq__sql_array_begin(s, a, t);
	FUZZ_CHECK(all.kind == RELMQ__JSON_ARRAY ? wrong == NULL : wrong != NULL || a->is_optional, "the array");
	for (relmq__sql_source at = *s; all.kind == RELMQ__JSON_ARRAY; relmq__sql_array_next(&at)) {
		relmq__json_value v = relmq__json_find_in(all, &(relmq__json_step){ .index = at.index }, 1);
		FUZZ_CHECK(v.kind == at.item.kind && v.len == at.item.len && memcmp(v.text, at.item.text, v.len) == 0,
		    "element %zu", at.index);
		if (!relmq__sql_source_has_item(&at) || at.index > wanted)
			break;
		*s = at;
	}
}

/* `tuples` is the number of messages in the statement. Only an INSERT takes more than one. */
static void render(
    const relmq__sql_template *t, const relmq__sql_array *a, relmq_delivery *d, size_t tuples, size_t seed)
{
	relmq__buf sql = { 0 };
	relmq__sql_use *uses = relmq__sql_uses_find(t);
	relmq__sql_type *types = calloc(t->count, sizeof(*types));
	rendered r = { .source = { .parts = t->parts, .uses = uses, .types = types } };
	FUZZ_CHECK(uses != NULL && types != NULL && relmq__sql_source_begin(&r.source, d, t->reads_json), "no memory");
	for (size_t i = 0; i < t->count; i++)
		types[i] = (relmq__sql_type){ .family = (relmq__sql_family) (seed % (RELMQ__FAMILY_TIME + 1)),
			.places = (int) ((seed + i) % 7) - 1 };
	if (t->repeats)
		walk(&r.source, a, t, seed % VALUES_MAX);
	relmq__sql_template_render(t, 0, t->tuple_to, &sql, note_value, &r);
	for (size_t i = 1; i < tuples; i++) {
		relmq__buf_add(&sql, ",", 1);
		relmq__sql_template_render(t, t->tuple_from, t->tuple_to, &sql, note_value, &r);
	}
	relmq__sql_template_render(t, t->tuple_to, t->count, &sql, note_value, &r);
	FUZZ_CHECK(!sql.failed, "no memory");
	if (r.source.fault == NULL && sql.len > 0) {
		check_places(&sql, &r);
		check_ends(&sql);
	}
	relmq__sql_source_free(&r.source);
	size_t count = t->count;
	relmq__buf variables = { 0 };
	FUZZ_CHECK(relmq__sql_carriers_find(t, &variables, &uses, &count), "no memory");
	for (size_t i = t->count; i < count; i++)
		FUZZ_CHECK(t->sql <= uses[i].from && uses[i].from < uses[i].to && uses[i].to <= t->sql + strlen(t->sql),
		    "a carrier lies outside its statement");
	relmq__buf_free(&variables);
	relmq__sql_uses_free(uses, count);
	free(types);
	relmq__buf_free(&sql);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	relmq__buf parts[PARTS];
	relmq__sql_template t;
	relmq__error err = {};
	fuzz_input in = fuzz_begin(data, size);
	for (size_t i = 0; i < PARTS; i++)
		parts[i] = fuzz_next(&in);
	relmq__sql_array a = { 0 };
	bool repeats = parts[6].len > 0 && relmq__sql_array_parse(&a, parts[6].data, &err) == RELMQ_OK;
	if ((repeats ? relmq__sql_template_parse_repeated : relmq__sql_template_parse)(&t, parts[0].data, &err) ==
	    RELMQ_OK) {
		char why[96];
		relmq_delivery *d = message(parts);
		(void) relmq__sql_is_plain_insert(&t);
		if (!t.reads_json || relmq__json_check(d->msg->body.bytes, d->msg->body.len, why, sizeof(why))) {
			render(&t, &a, d, 1, 0);
			render(&t, &a, d, 1, size);
			if (t.tuple_to > 0)
				render(&t, &a, d, 3, size);
		}
		relmq__delivery_free(d);
		relmq__sql_template_free(&t);
	}
	for (size_t i = 0; i < PARTS; i++)
		relmq__buf_free(&parts[i]);
	return 0;
}
