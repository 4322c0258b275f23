/* dlx/operate/edit.c - replaces the body and headers, and describes each change in words. */
#include "dlx/operate/edit.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/error.h"
#include "base/fit.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "dlx/ladder/ladder.h"
#include "mq/encoding.h"
#include "mq/fields.h"
#include "mq/message.h"
#include "mq/table.h"
#include "json/text.h"

enum {
	EXCERPT = 200, /* bytes of changed text that the header keeps */
	WORD = 24      /* an excerpt grows by up to so many bytes to reach the edge of a word */
};

/* --- the new body ---------------------------------------------------------------------------- */

static bool ends_with(amqp_bytes_t b, const char *end)
{
	return b.len >= strlen(end) && memcmp((const char *) b.bytes + b.len - strlen(end), end, strlen(end)) == 0;
}

static amqp_bytes_t without_bom(amqp_bytes_t b)
{
	size_t bom = relmq__utf8_bom(b.bytes, b.len);
	return bom > 0 ? (amqp_bytes_t){ b.len - bom, (char *) b.bytes + bom } : b;
}

/* Text in UTF-8, or in a character set of one byte. */
static bool is_plain(amqp_bytes_t b)
{
	const unsigned char *c = b.bytes;
	for (size_t i = 0; i < b.len; i++)
		if (c[i] < ' ' && !isspace(c[i]))
			return false;
	return true;
}

/* The first byte that is no white space, or 0. */
static char first_of(amqp_bytes_t b)
{
	const char *start = b.len > 0 ? b.bytes : "", *at = relmq__json_skip_blanks(start, start + b.len);
	return (char) (at < start + b.len ? *at : '\0');
}

/* A body is often parked because it is broken JSON, so without a content type a leading brace is enough. */
static bool is_json(const relmq__msg *m)
{
	char type[256] = "", why[96];
	amqp_bytes_t given = m->props.content_type;
	if ((m->props._flags & AMQP_BASIC_CONTENT_TYPE_FLAG) != 0 && given.len > 0)
		(void) snprintf(type, sizeof(type), "%.*s", (int) given.len, (const char *) given.bytes);
	type[strcspn(type, "; \t")] = '\0';
	if (fnmatch("*[/+]json", type, FNM_CASEFOLD) == 0)
		return true;

	amqp_bytes_t old = without_bom(m->body);
	char first = first_of(old);
	bool is_untyped = type[0] == '\0' || strcasecmp(type, "application/octet-stream") == 0;
	if (is_untyped && first == '{')
		return true;
	return (first == '{' || first == '[') && relmq__json_check(old.bytes, old.len, why, sizeof(why));
}

/* The file without what editors add to a text: a final line end and a byte order mark. Binary data stays whole. */
static amqp_bytes_t without_additions(const relmq__msg *m, amqp_bytes_t file)
{
	bool json = is_json(m);
	if (!is_plain(file) || (!json && !is_plain(m->body)))
		return file;

	if (ends_with(file, "\n") && !ends_with(m->body, "\n"))
		file.len -= ends_with(file, "\r\n") ? 2 : 1;
	return json || relmq__utf8_bom(m->body.bytes, m->body.len) == 0 ? without_bom(file) : file;
}

static relmq_code check_body(const relmq__edit *e, const relmq__msg *m, amqp_bytes_t body, relmq__error *err)
{
	char why[128], syntax[96];
	amqp_bytes_t encodings = relmq__encoding_of(m);
	const char *compression = relmq__encoding_next(&encodings);
	const char *other = body.len > 0 ? relmq__utf8_other_encoding(body.bytes, body.len) : NULL;

	if (compression != NULL)
		(void) relmq__fit_text(why, sizeof(why),
		    "cannot be checked, because the message is compressed: compress it with %s too", compression);
	else if (other != NULL)
		(void) relmq__fit_text(why, sizeof(why), "is %s text: save it as UTF-8", other);
	else if (!relmq__utf8_ok(body.bytes, body.len))
		(void) relmq__fit_text(why, sizeof(why), "is no UTF-8 text: save it as UTF-8");
	else if (first_of(without_bom(body)) == '\0')
		(void) relmq__fit_text(why, sizeof(why), "is empty");
	else if (is_json(m) && !relmq__json_check(body.bytes, body.len, syntax, sizeof(syntax)))
		(void) relmq__fit_text(why, sizeof(why), "is no JSON (%s)", syntax);
	else
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_EINVAL, 0, "%s %s; %s sends it anyway", e->source, why, e->force);
}

/* --- what is asked for ----------------------------------------------------------------------- */

/* Splits "NAME=VALUE": copies NAME and returns VALUE, or NULL if there is no "=". */
static const char *split(const char *header, char name[256])
{
	size_t n = strcspn(header, "=");
	(void) snprintf(name, 256, "%.*s", (int) (relmq__min(n, 255)), header);
	return header[n] == '=' ? header + n + 1 : NULL;
}

relmq_code relmq__edit_check(const relmq__edit *e, relmq__error *err)
{
	for (int i = 0; i < e->header_count; i++) {
		char name[256];
		(void) split(e->headers[i], name);
		if (name[0] == '\0' || relmq__ladder_rewrites(name) || strcmp(name, RELMQ__EDITED) == 0)
			return relmq__fail(err, RELMQ_EINVAL, 0, "header \"%s\" is not a person's to change", name);
	}
	return RELMQ_OK;
}

/* --- what was changed, in words -------------------------------------------------------------- */

/* The length of the excerpt, which never ends inside a character. */
static size_t cut(const char *text, size_t n)
{
	if (n <= EXCERPT)
		return n;
	for (n = EXCERPT; n > 0 && ((unsigned char) text[n] & 0xc0) == 0x80;)
		n--;
	return n;
}

static void add_excerpt(relmq__buf *out, const char *text, size_t n)
{
	relmq__buf_add_json(out, text, cut(text, n));
	relmq__buf_adds(out, n > EXCERPT ? "..." : "");
}

static void add_author(relmq__buf *out, const char *who)
{
	char when[32];
	time_t now = time(NULL);
	struct tm utc;
	(void) strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&now, &utc));
	relmq__buf_addf(out, "%s %s: ", when, who != NULL ? who : "");
}

static bool is_word(char c)
{
	return isalnum((unsigned char) c) || (unsigned char) c >= 0x80 || (c != '\0' && strchr("._-+", c) != NULL);
}

/* Leaves out the common start and end of the two bodies, but keeps words whole. */
static void add_difference(relmq__buf *out, const char *a, size_t a_len, const char *b, size_t b_len)
{
	size_t least = relmq__min(a_len, b_len);
	size_t from = 0, behind = 0;
	while (from < least && a[from] == b[from])
		from++;
	while (behind < least - from && a[a_len - behind - 1] == b[b_len - behind - 1])
		behind++;

	for (int i = 0; i < WORD && from > 0 && is_word(a[from - 1]); i++)
		from--;
	for (int i = 0; i < WORD && behind > 0 && is_word(a[a_len - behind]); i++)
		behind--;

	relmq__buf_addf(out, "body of %zu bytes, at byte %zu ", a_len, from);
	add_excerpt(out, a + from, a_len - behind - from);
	relmq__buf_adds(out, " to ");
	add_excerpt(out, b + from, b_len - behind - from);
	relmq__buf_adds(out, "; ");
}

/* Appends the header as {"name":value}, cut to EXCERPT bytes. */
static void add_header(relmq__buf *out, const char *name, const amqp_field_value_t *value)
{
	relmq__buf json = { 0 };
	amqp_table_entry_t entry = { amqp_cstring_bytes(name), *value };
	relmq__table_to_json(&json, &(amqp_table_t){ 1, &entry });
	relmq__buf_add(out, json.data, cut(json.data, json.len));
	relmq__buf_adds(out, json.len > EXCERPT ? "..." : "");
	relmq__buf_free(&json);
}

/* --- changing -------------------------------------------------------------------------------- */

static relmq_code edit_body(const relmq__edit *e, relmq__msg *m, relmq__buf *what, relmq__error *err)
{
	amqp_bytes_t given = { e->action->body_len, (void *) (uintptr_t) e->action->body };
	amqp_bytes_t old = m->body, body = e->is_typed ? given : without_additions(m, given);
	if (relmq__bytes_equal(body, old))
		return RELMQ_OK;

	relmq_code code = e->action->forced ? RELMQ_OK : check_body(e, m, body, err);
	if (code != RELMQ_OK)
		return code;

	add_difference(what, old.bytes, old.len, body.bytes, body.len);
	return relmq__msg_set_body(m, body.len > 0 ? body.bytes : "", body.len) ? RELMQ_OK : relmq__fail_nomem(err);
}

/* A header keeps its type: a number stays a number. False: `text` is no value of that type. */
static bool convert(const amqp_field_value_t *old, const char *text, amqp_field_value_t *out)
{
	int64_t number;
	char *end = NULL;
	errno = 0;
	if (old == NULL || old->kind == AMQP_FIELD_KIND_UTF8 || old->kind == AMQP_FIELD_KIND_BYTES) {
		out->kind = old != NULL ? old->kind : AMQP_FIELD_KIND_UTF8;
		out->value.bytes = amqp_cstring_bytes(text);
		return true;
	}

	*out = *old;
	if (old->kind == AMQP_FIELD_KIND_BOOLEAN) {
		out->value.boolean = strcmp(text, "true") == 0;
		return out->value.boolean || strcmp(text, "false") == 0;
	}

	if (relmq__field_int(old, &number)) {
		out->kind = AMQP_FIELD_KIND_I64;
		out->value.i64 = strtoll(text, &end, 10);
	} else if (old->kind == AMQP_FIELD_KIND_F64 || old->kind == AMQP_FIELD_KIND_F32) {
		out->kind = AMQP_FIELD_KIND_F64;
		out->value.f64 = strtod(text, &end);
	}
	return end != NULL && end != text && *end == '\0' && errno == 0;
}

static relmq_code edit_header(relmq__msg *m, const char *header, relmq__buf *what, relmq__error *err)
{
	char name[256];
	const char *const names[] = { name };
	const char *text = split(header, name);
	const amqp_field_value_t *old = relmq__msg_header(m, name);
	amqp_table_entry_t entry = { .key = amqp_cstring_bytes(name) };

	if (text == NULL && old == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "it has no header \"%s\"", name);
	if (text != NULL && !convert(old, text, &entry.value))
		return relmq__fail(err, RELMQ_EINVAL, 0,
		    "header \"%s\" is no text, and cannot become \"%s\"; --no-header takes"
		    " it off",
		    name, text);

	relmq__buf_adds(what, "header ");
	if (old != NULL)
		add_header(what, name, old);
	if (text == NULL) {
		relmq__buf_adds(what, " taken off");
	} else {
		relmq__buf_adds(what, old != NULL ? " to " : "added ");
		add_header(what, name, &entry.value);
	}
	relmq__buf_adds(what, "; ");

	return relmq__msg_edit_headers(m, names, 1, &entry, text != NULL) ? RELMQ_OK : relmq__fail_nomem(err);
}

/* Appends the description of this edit to those of earlier edits. */
static bool note(relmq__msg *m, const relmq__buf *what)
{
	static const char *const names[] = { RELMQ__EDITED };
	const amqp_field_value_t *old = relmq__msg_header(m, RELMQ__EDITED);
	int count = old != NULL && old->kind == AMQP_FIELD_KIND_ARRAY ? old->value.array.num_entries : 0;
	amqp_field_value_t *all = calloc((size_t) count + 1, sizeof(*all));
	amqp_table_entry_t entry = { .key = amqp_cstring_bytes(RELMQ__EDITED) };
	if (all == NULL)
		return false;

	if (count > 0)
		memcpy(all, old->value.array.entries, (size_t) count * sizeof(*all));
	all[count].kind = AMQP_FIELD_KIND_UTF8;
	all[count].value.bytes = (amqp_bytes_t){ what->len, what->data };

	entry.value.kind = AMQP_FIELD_KIND_ARRAY;
	entry.value.value.array = (amqp_array_t){ count + 1, all };

	bool ok = relmq__msg_edit_headers(m, names, 1, &entry, 1);
	free(all);
	return ok;
}

relmq_code relmq__edit_apply(const relmq__edit *e, relmq__msg *m, relmq__buf *what, relmq__error *err)
{
	const relmq__action *a = e->action;
	add_author(what, a->who);
	size_t before = what->len;

	relmq_code code = a->body != NULL ? edit_body(e, m, what, err) : RELMQ_OK;
	for (int i = 0; i < e->header_count && code == RELMQ_OK; i++)
		code = edit_header(m, e->headers[i], what, err);
	if (code != RELMQ_OK)
		return code;
	if (what->len == before)
		return relmq__fail(err, RELMQ_EINVAL, 0, "%s is what the body is already", e->source);

	relmq__buf_adds(what, a->why != NULL ? "why: " : "why was not said");
	if (a->why != NULL)
		relmq__buf_add_json(what, a->why, strlen(a->why));

	return !what->failed && note(m, what) ? RELMQ_OK : relmq__fail_nomem(err);
}
