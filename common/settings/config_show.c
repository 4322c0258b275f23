/* settings/config_show.c - prints values as JSON, lists the keys that changed, and writes the text of --help-config. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "settings/config.h"
#include "settings/config_inside.h"

#define HIDDEN "(hidden)"

static const char hidden[] = HIDDEN;
static const char none[] = "(none)";

bool relmq__config_is_placeholder(const char *text)
{
	return strcmp(text, hidden) == 0 || strcmp(text, none) == 0;
}

/* --- values ------------------------------------------------------------------------- */

static void show_value(const relmq__config_key *k, const char *at, unsigned depth, relmq__buf *out);

static void show_line(unsigned depth, relmq__buf *out)
{
	relmq__buf_addf(out, "\n%*s", (int) depth * 2, "");
}

static void show_text(const char *text, relmq__buf *out)
{
	relmq__buf_add_json(out, text != NULL ? text : "", text != NULL ? strlen(text) : 0);
}

static bool is_hidden(const relmq__config_key *k, const char *text)
{
	return (k->flags & RELMQ__CONFIG_HIDDEN) != 0 && text != NULL && text[0] != '\0';
}

static void show_string(const relmq__config_key *k, const char *text, relmq__buf *out)
{
	bool has_parts = (k->flags & RELMQ__CONFIG_PARTS) != 0 && text != NULL && strchr(text, '\n') != NULL;
	if (!has_parts) {
		show_text(is_hidden(k, text) ? hidden : text, out);
		return;
	}

	relmq__buf_adds(out, "[");
	for (const char *end; (end = strchr(text, '\n')) != NULL; text = end + 1) {
		relmq__buf_add_json(out, text, (size_t) (end - text));
		relmq__buf_adds(out, ", ");
	}
	show_text(text, out);
	relmq__buf_adds(out, "]");
}

static void show_secret(const char *text, relmq__buf *out)
{
	show_text(text != NULL && text[0] != '\0' ? hidden : none, out);
}

static void show_duration(int64_t ms, relmq__buf *out)
{
	char text[RELMQ__DURATION_SIZE];
	relmq__duration_text(ms, text);
	show_text(text, out);
}

/* Plain items share one line; each object starts a new line. */
static void show_list(const relmq__config_key *k, const char *base, unsigned depth, relmq__buf *out)
{
	const char *items = *(char *const *) (const void *) (base + k->offset);
	size_t count = *(const size_t *) (const void *) (base + k->count_offset);
	bool one_per_line =
	    k->sub->type == RELMQ__CONFIG_OBJECT && (k->sub->flags & RELMQ__CONFIG_OR_TEXT) == 0 && count > 0;

	relmq__buf_adds(out, "[");
	for (size_t i = 0; i < count; i++) {
		if (i > 0)
			relmq__buf_adds(out, one_per_line ? "," : ", ");
		if (one_per_line)
			show_line(depth + 1, out);
		show_value(k->sub, items + i * k->size, depth + 1, out);
	}

	if (one_per_line)
		show_line(depth, out);
	relmq__buf_adds(out, "]");
}

/* A key that a list replaces is not in force, and the reader would refuse the two together. */
static bool is_replaced(const relmq__config_key *table, const relmq__config_key *k, const char *base)
{
	const relmq__config_key *other = table;
	while (k->instead != NULL && strcmp(other->key, k->instead) != 0)
		other++;
	return k->instead != NULL && *(const size_t *) (const void *) (base + other->count_offset) > 0;
}

/* Where the host decides about TLS, a default that is written out would take that decision from it. */
static bool is_left_to_host(const relmq__config_key *table, const relmq__config_key *k, const char *base)
{
	return (table->flags & RELMQ__CONFIG_BY_HOST) != 0 && relmq__config_is_unset(table, base) &&
	    relmq__config_is_unset(k, base);
}

static bool has_short_form(const relmq__config_key *object, const char *base)
{
	if ((object->flags & RELMQ__CONFIG_OR_TEXT) == 0)
		return false;

	for (const relmq__config_key *k = object->sub + 1; k->key != NULL; k++) {
		const void *at = base + k->offset;
		const char *value = k->choices != NULL ? k->choices[*(const int *) at] : *(char *const *) at;
		if (value != NULL && strcmp(value, k->fallback) != 0)
			return false;
	}
	return true;
}

static void show_object(const relmq__config_key *table, const char *base, unsigned depth, relmq__buf *out)
{
	const char *separator = "";
	relmq__buf_adds(out, "{");

	for (const relmq__config_key *k = table; k->key != NULL; k++) {
		if (is_replaced(table, k, base) || is_left_to_host(table, k, base))
			continue;
		relmq__buf_adds(out, separator);
		separator = ",";
		show_line(depth + 1, out);
		show_text(k->key, out);
		relmq__buf_adds(out, ": ");
		show_value(k, base + k->offset, depth + 1, out);
	}

	show_line(depth, out);
	relmq__buf_adds(out, "}");
}

static void show_value(const relmq__config_key *k, const char *at, unsigned depth, relmq__buf *out)
{
	char decimal[RELMQ__CONFIG_DECIMAL_SIZE];
	const void *value = at;
	switch (k->type) {
	case RELMQ__CONFIG_STRING:
	case RELMQ__CONFIG_PATH:
	case RELMQ__CONFIG_DURATION_TEXT:
		show_string(k, *(char *const *) value, out);
		break;
	case RELMQ__CONFIG_SECRET:
		show_secret(*(char *const *) value, out);
		break;
	case RELMQ__CONFIG_BOOL:
		relmq__buf_adds(out, *(const bool *) value ? "true" : "false");
		break;
	case RELMQ__CONFIG_INT:
		relmq__buf_addf(out, "%lld", (long long) *(const int64_t *) value);
		break;
	case RELMQ__CONFIG_DECIMAL:
		relmq__buf_adds(out, relmq__config_decimal(*(const int64_t *) value, decimal));
		break;
	case RELMQ__CONFIG_DURATION:
		show_duration(*(const int64_t *) value, out);
		break;
	case RELMQ__CONFIG_CHOICE:
		show_text(k->choices[*(const int *) value], out);
		break;
	case RELMQ__CONFIG_LIST:
		show_list(k, at - k->offset, depth, out);
		break;
	case RELMQ__CONFIG_OBJECT:
		if (has_short_form(k, at))
			show_value(k->sub, at + k->sub->offset, depth, out);
		else
			show_object(k->sub, at, depth, out);
		break;
	}
}

void relmq__config_show(const relmq__config_key *table, const void *in, relmq__buf *out)
{
	show_object(table, in, 0, out);
	relmq__buf_adds(out, "\n");
}

/* --- URLs --------------------------------------------------------------------------- */

/* The length of a URL's `rest` inside a JSON string. `quote`, as JSON writes it, ends the URL too. */
static size_t url_length(const char *rest, const char *quote)
{
	size_t len = 0;
	while (rest[len] != '\0' && rest[len] != '"' && rest[len] != ' ' &&
	    strncmp(rest + len, quote, strlen(quote)) != 0) {
		if (strncmp(rest + len, "\\u00", strlen("\\u00")) == 0) /* a control character, such as a line end */
			break;
		len += rest[len] == '\\' ? 2 : 1;
	}
	return len;
}

/* Appends what follows a URL's "://". People do not encode their passwords, so only the last @ is sure to end one. */
static void add_url_without_secrets(const char *rest, size_t len, relmq__buf *out)
{
	const char *at = memrchr(rest, '@', len), *query = memchr(rest, '?', len);
	if (at != NULL)
		relmq__buf_adds(out, HIDDEN);
	if (at != NULL && query != NULL && query < at) /* either the password has a ?, or the query an @ */
		return;

	const char *from = at != NULL ? at : rest, *end = query != NULL ? query : rest + len;
	relmq__buf_add(out, from, (size_t) (end - from));
	if (query != NULL)
		relmq__buf_adds(out, "?" HIDDEN);
}

void relmq__config_hide_urls(const char *json, relmq__buf *out)
{
	const char *done = json;
	for (const char *rest; (rest = strstr(done, "://")) != NULL;) {
		const char *scheme = rest;
		while (scheme > done && isalnum((unsigned char) scheme[-1]))
			scheme--;

		const char *quote = " "; /* a URL in SQL stands between quotes */
		if (scheme > done && scheme[-1] == '\'')
			quote = "'";
		else if (scheme > done + 1 && strncmp(scheme - 2, "\\\"", 2) == 0)
			quote = "\\\"";

		rest += strlen("://");
		size_t len = url_length(rest, quote);
		relmq__buf_add(out, done, (size_t) (rest - done));
		add_url_without_secrets(rest, len, out);
		done = rest + len;
	}
	relmq__buf_adds(out, done);
}

bool relmq__config_has_hidden_url(const char *text)
{
	const char *rest = strstr(text, "://");
	return rest != NULL && (strstr(rest, "://" HIDDEN) != NULL || strstr(rest, "?" HIDDEN) != NULL);
}

/* --- changes ------------------------------------------------------------------------ */

static bool differs(const relmq__config_key *k, const void *a, const void *b)
{
	relmq__buf one = { 0 }, other = { 0 };
	if (k->type == RELMQ__CONFIG_SECRET || (k->flags & RELMQ__CONFIG_HIDDEN) != 0)
		return strcmp(*(char *const *) a, *(char *const *) b) != 0;

	show_value(k, a, 0, &one);
	show_value(k, b, 0, &other);
	bool same =
	    one.data != NULL && other.data != NULL && !one.failed && !other.failed && strcmp(one.data, other.data) == 0;

	relmq__buf_free(&one);
	relmq__buf_free(&other);
	return !same;
}

static void add_change(const relmq__config_key *k, const char *prefix, relmq__buf *out)
{
	relmq__buf_addf(out, "%s%s%s", out->len > 0 ? ", " : "", prefix, k->key);
}

static void list_changes(const relmq__config_key *k, const char *prefix, const char *a, const char *b, relmq__buf *out)
{
	if (k->type == RELMQ__CONFIG_OBJECT) {
		char path[128];
		(void) snprintf(path, sizeof(path), "%.80s%.40s.", prefix, k->key);
		for (const relmq__config_key *sub = k->sub; sub->key != NULL; sub++) {
			const char *one = a + k->offset, *other = b + k->offset;
			if (is_left_to_host(k->sub, sub, one) != is_left_to_host(k->sub, sub, other))
				add_change(sub, path, out);
			else
				list_changes(sub, path, one, other, out);
		}
	} else if (differs(k, a + k->offset, b + k->offset)) {
		add_change(k, prefix, out);
	}
}

void relmq__config_changes(const relmq__config_key *key, const void *a, const void *b, relmq__buf *out)
{
	list_changes(key, "", a, b, out);
}

/* --- the reference ------------------------------------------------------------------ */

static void refer_default(const relmq__config_key *k, relmq__buf *out)
{
	bool quoted = !relmq__config_is_bare(k);
	const char *text = k->fallback != NULL ? k->fallback : "";
	if ((k->flags & RELMQ__CONFIG_REQUIRED) != 0) {
		relmq__buf_adds(out, " (required)");
		return;
	}
	if ((k->flags & RELMQ__CONFIG_BY_HOST) != 0) {
		relmq__buf_adds(out, " (by host)");
		return;
	}

	relmq__buf_adds(out, " = ");
	if (k->type == RELMQ__CONFIG_LIST)
		relmq__buf_addf(out, "[%s]", text);
	else if (quoted)
		show_text(text, out);
	else
		relmq__buf_adds(out, text);
}

/* `prefix` is the path of the table, "consumer.queues[]." */
static void refer(const relmq__config_key *table, const char *prefix, relmq__buf *out)
{
	for (const relmq__config_key *k = table; k->key != NULL; k++) {
		char path[128];
		bool list = k->type == RELMQ__CONFIG_LIST && k->sub->type == RELMQ__CONFIG_OBJECT;
		(void) snprintf(path, sizeof(path), "%s%s%s.", prefix, k->key, list ? "[]" : "");

		if (k->type == RELMQ__CONFIG_SECRET)
			continue;
		if (k->type == RELMQ__CONFIG_OBJECT) {
			refer(k->sub, path, out);
			continue;
		}

		relmq__buf_addf(out, "%s%s", prefix, k->key);
		refer_default(k, out);
		relmq__buf_addf(out, "\n    %s; ", k->help);
		relmq__config_allowed(k, out);
		relmq__buf_adds(out, "\n");

		if (list)
			refer(k->sub->sub, path, out);
	}
}

void relmq__config_reference(const relmq__config_key *table, relmq__buf *out)
{
	refer(table, "", out);
}
