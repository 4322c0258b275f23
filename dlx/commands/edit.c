/* dlx/commands/edit.c - replaces the body and headers, and describes each change in words. */
#include "dlx/commands/edit.h"

#include <ctype.h>
#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/error.h"
#include "dlx/commands/body.h"
#include "dlx/ladder/ladder.h"
#include "mq/table.h"

enum {
	EXCERPT = 200, /* bytes of changed text that the header keeps */
	WORD = 24      /* an excerpt grows by up to so many bytes to reach the edge of a word */
};

/* --- what is asked for --------------------------------------------------------------------- */

const char *relmq__edit_init(relmq__edit *e, const relmq__args *a)
{
	*e = (relmq__edit){ .file = relmq__args_text(a, "--edit"),
		.why = relmq__args_text(a, "--why"),
		.forced = relmq__args_has(a, "--force") };
	for (const relmq__arg *o = a->options; o < a->options + a->option_count; o++) {
		bool set = strcmp(o->name, "--header") == 0;
		if (!set && strcmp(o->name, "--no-header") != 0)
			continue;
		if (set != (strchr(o->text, '=') != NULL))
			return set ? "--header takes NAME=VALUE" : "--no-header takes a name";
		if (e->header_count == RELMQ__EDIT_HEADERS_MAX)
			return "too many headers";
		e->headers[e->header_count++] = o->text;
	}
	if (relmq__edit_is_wanted(e) && a->operand_count != 1)
		return "an edit is for one message: name its id";
	if (e->forced && e->file == NULL)
		return "--force goes with --edit";
	return !relmq__edit_is_wanted(e) && e->why != NULL ? "--why goes with an edit" : NULL;
}

bool relmq__edit_is_wanted(const relmq__edit *e)
{
	return e->file != NULL || e->header_count > 0;
}

/* "NAME=VALUE"; returns VALUE, or NULL. */
static const char *split(const char *header, char name[256])
{
	size_t n = strcspn(header, "=");
	(void) snprintf(name, 256, "%.*s", (int) (n < 255 ? n : 255), header);
	return header[n] == '=' ? header + n + 1 : NULL;
}

static relmq_code read_body(relmq__edit *e, relmq_error *err)
{
	FILE *f = fopen(e->file, "rb");
	size_t n = 1;
	while (f != NULL && n > 0) {
		char *to = relmq__buf_reserve(&e->body, BUFSIZ);
		n = to != NULL ? fread(to, 1, BUFSIZ, f) : 0;
		e->body.len += n;
	}
	bool ok = f != NULL && !ferror(f);
	relmq_code code = RELMQ_OK;
	if (!ok)
		code = relmq__fail_from(
		    err, RELMQ_EINVAL, 0, RELMQ_FROM_OS, errno, "cannot read %.120s: %s", e->file, strerror(errno));
	else if (e->body.failed)
		code = relmq__fail_nomem(err);
	if (f != NULL)
		(void) fclose(f);
	return code;
}

relmq_code relmq__edit_load(relmq__edit *e, relmq_error *err)
{
	for (int i = 0; i < e->header_count; i++) {
		char name[256];
		(void) split(e->headers[i], name);
		if (name[0] == '\0' || relmq__ladder_rewrites(name) || strcmp(name, RELMQ__EDITED) == 0)
			return relmq__fail(err, RELMQ_EINVAL, 0, "header \"%.100s\" is not a person's to change", name);
	}
	return e->file != NULL ? read_body(e, err) : RELMQ_OK;
}

void relmq__edit_free(relmq__edit *e)
{
	relmq__buf_free(&e->body);
}

/* --- what was changed, in words ------------------------------------------------------------- */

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

static void add_author(relmq__buf *out)
{
	char when[32], host[64] = "";
	time_t now = time(NULL);
	struct tm utc;
	const char *sudo = getenv("SUDO_USER");
	const struct passwd *user = getpwuid(getuid());
	(void) strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&now, &utc));
	(void) gethostname(host, sizeof(host) - 1);
	relmq__buf_addf(out, "%s ", when);
	if (sudo != NULL && getuid() == 0)
		relmq__buf_adds(out, sudo);
	else if (user != NULL)
		relmq__buf_adds(out, user->pw_name);
	else
		relmq__buf_addf(out, "uid %ld", (long) getuid());
	relmq__buf_addf(out, "@%s: ", host);
}

static bool is_word(char c)
{
	return isalnum((unsigned char) c) || (unsigned char) c >= 0x80 || (c != '\0' && strchr("._-+", c) != NULL);
}

/* Leaves out the common start and end of the two bodies, but keeps words whole. */
static void add_difference(relmq__buf *out, const char *a, size_t a_len, const char *b, size_t b_len)
{
	size_t least = a_len < b_len ? a_len : b_len;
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

/* As {"name":value}. */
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

/* Leaves room in an error for the reason. */
static const char *file_end(const char *path)
{
	enum { SHOWN = 70 };
	return strlen(path) > SHOWN ? path + strlen(path) - SHOWN : path;
}

static relmq_code edit_body(const relmq__edit *e, relmq__msg *m, relmq__buf *what, relmq_error *err)
{
	char why[RELMQ__BODY_WHY_SIZE];
	amqp_bytes_t old = m->body, body = relmq__body_trim(m, (amqp_bytes_t){ e->body.len, e->body.data });
	if (body.len == old.len && (body.len == 0 || memcmp(body.bytes, old.bytes, body.len) == 0))
		return RELMQ_OK;
	if (!e->forced && !relmq__body_fits(m, body, why))
		return relmq__fail(err, RELMQ_EINVAL, 0, "%s %s; --force sends it anyway", file_end(e->file), why);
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

static relmq_code edit_header(relmq__msg *m, const char *header, relmq__buf *what, relmq_error *err)
{
	char name[256];
	const char *const names[] = { name };
	const char *text = split(header, name);
	const amqp_field_value_t *old = relmq__msg_header(m, name);
	amqp_table_entry_t entry = { .key = amqp_cstring_bytes(name) };
	if (text == NULL && old == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "it has no header \"%.100s\"", name);
	if (text != NULL && !convert(old, text, &entry.value))
		return relmq__fail(err, RELMQ_EINVAL, 0,
		    "header \"%.100s\" is no text, and cannot become \"%.60s\"; --no-header takes"
		    " it off",
		    name, text);
	relmq__buf_adds(what, "header ");
	if (old != NULL)
		add_header(what, name, old);
	relmq__buf_adds(what, text == NULL ? " taken off" : old != NULL ? " to " : "added ");
	if (text != NULL)
		add_header(what, name, &entry.value);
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

relmq_code relmq__edit_apply(const relmq__edit *e, relmq__msg *m, relmq__buf *what, relmq_error *err)
{
	add_author(what);
	size_t before = what->len;
	relmq_code code = e->file != NULL ? edit_body(e, m, what, err) : RELMQ_OK;
	for (int i = 0; i < e->header_count && code == RELMQ_OK; i++)
		code = edit_header(m, e->headers[i], what, err);
	if (code != RELMQ_OK)
		return code;
	if (what->len == before)
		return relmq__fail(err, RELMQ_EINVAL, 0, "%.120s is what the body is already", e->file);
	relmq__buf_adds(what, e->why != NULL ? "why: " : "why was not said");
	if (e->why != NULL)
		relmq__buf_add_json(what, e->why, strlen(e->why));
	return !what->failed && note(m, what) ? RELMQ_OK : relmq__fail_nomem(err);
}
