/* admin/show/page/body.c - JSON is laid out token by token and never parsed into values, so no digit changes. */
#include "admin/show/page/body.h"

#include <stdio.h>
#include <string.h>

#include "admin/show/page/html.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "json/text.h"

enum { HEX_SHOWN = 16 << 10, HEX_LINE = 16, INDENT_GROWTH = 8 };

bool relmq__body_is_text(const char *bytes, size_t len)
{
	for (size_t at = 0, width; at < len; at += width) {
		width = relmq__utf8_width(bytes + at, len - at);
		if (!relmq__html_is_blank(bytes + at, len - at) && !relmq__utf8_plain(bytes + at, width))
			return false;
	}
	return true;
}

bool relmq__body_indent(relmq__buf *out, const char *bytes, size_t len)
{
	char why[160];
	const size_t room = (len + 128) * INDENT_GROWTH;

	char *to = len > 0 && relmq__json_check(bytes, len, why, sizeof(why)) ? relmq__buf_reserve(out, room) : NULL;
	FILE *file = to != NULL ? fmemopen(to, room, "w") : NULL;
	if (file == NULL)
		return false;

	relmq__json_print(file, bytes, len);
	bool flushed = fflush(file) == 0;
	bool fits = flushed && !ferror(file) && (size_t) ftell(file) < room - 1;
	out->len += fits ? (size_t) ftell(file) - 1 : 0; /* without the last newline */

	(void) fclose(file);
	out->data[out->len] = '\0';
	return fits;
}

static void write_hex(relmq__buf *out, const char *bytes, size_t len)
{
	for (size_t at = 0; at < len; at += HEX_LINE) {
		const size_t n = relmq__min(len - at, HEX_LINE);
		char text[HEX_LINE];

		relmq__buf_addf(out, "%04zx ", at);
		for (size_t i = 0; i < n; i++) {
			relmq__buf_addf(out, " %02x", (unsigned char) bytes[at + i]);
			text[i] = bytes[at + i] >= ' ' && bytes[at + i] <= '~' ? bytes[at + i] : '.';
		}

		RELMQ__HTML(out, "<span>%.*s%.*s</span>\n", (int) (HEX_LINE - n) * 3 + 2,
		    "                                                  ", (int) n, text);
	}
}

void relmq__page_body(relmq__buf *out, const char *bytes, size_t len, uint64_t size)
{
	relmq__buf json = { 0 };
	size_t shown = relmq__min(len, RELMQ__BODY_SHOWN);

	if (shown < size && shown > 0)
		shown = relmq__utf8_cut(bytes, shown, shown - 1); /* the last character may have lost its end */

	if (size == 0) {
		RELMQ__HTML(out, "<p class='quiet'>The body is empty.</p>");
	} else if (shown == size && relmq__body_indent(&json, bytes, len)) {
		RELMQ__HTML(out, "<pre>%s</pre>", json.data);
	} else if (relmq__body_is_text(bytes, shown)) {
		RELMQ__HTML(out, "<pre>\n"); /* browsers drop the first newline after <pre> */
		relmq__html_lines(out, bytes, shown);
		RELMQ__HTML(out, "</pre>");
	} else {
		shown = relmq__min(len, HEX_SHOWN);
		RELMQ__HTML(out, "<pre class='hex'>");
		write_hex(out, bytes, shown);
		RELMQ__HTML(out, "</pre>");
	}

	if (shown < size)
		RELMQ__HTML(out, "<p class='quiet'>The first %s of %s bytes.</p>",
		    relmq__label_count((int64_t) shown).text, relmq__label_count((int64_t) size).text);
	relmq__buf_free(&json);
}

/* --- editing --------------------------------------------------------------------------------- */

/* The ways in which writers put JSON in one line: {"a":1,"b":2} and {"a": 1, "b": 2}. */
typedef enum layout { AS_TYPED, TIGHT, SPACED } layout;

static void join_lines(relmq__buf *out, const char *json, size_t len, layout how)
{
	bool quoted = false;
	for (const char *at = json; at < json + len; at++) {
		if (!quoted && strchr(" \t\r\n", *at) != NULL)
			continue;

		relmq__buf_add(out, at, 1);
		if (*at == '\\')
			relmq__buf_add(out, ++at, 1);
		else if (*at == '"')
			quoted = !quoted;
		else if (!quoted && how == SPACED && (*at == ',' || *at == ':'))
			relmq__buf_adds(out, " ");
	}
}

static layout layout_of(const relmq__buf *body)
{
	relmq__buf indented = { 0 }, joined = { 0 };
	layout how = relmq__body_indent(&indented, body->data, body->len) ? SPACED : AS_TYPED;

	for (; how != AS_TYPED; how--) {
		relmq__buf_reset(&joined);
		join_lines(&joined, indented.data, indented.len, how);
		if (joined.len == body->len && memcmp(joined.data, body->data, body->len) == 0)
			break;
	}

	relmq__buf_free(&indented);
	relmq__buf_free(&joined);
	return how;
}

static bool has_crlf(const relmq__buf *body)
{
	return body->len > 0 && memchr(body->data, '\r', body->len) != NULL;
}

/* A browser sends every line end as CRLF, so a body that mixes LF and CRLF could not be restored. */
bool relmq__body_is_editable(const relmq__buf *body, uint64_t size)
{
	if (body->len != size || size > RELMQ__BODY_SHOWN || !relmq__body_is_text(body->data, body->len))
		return false;
	const bool crlf = has_crlf(body);
	for (size_t i = 0; crlf && i < body->len; i++)
		if (body->data[i] == '\n' && (i == 0 || body->data[i - 1] != '\r'))
			return false;
	return true;
}

void relmq__body_to_text(relmq__buf *out, const relmq__buf *body)
{
	if (layout_of(body) == AS_TYPED || !relmq__body_indent(out, body->data, body->len))
		relmq__buf_add(out, body->len > 0 ? body->data : "", body->len);
}

void relmq__body_edited_to_text(relmq__buf *out, const relmq__buf *old, const char *bytes, size_t len)
{
	if (layout_of(old) == AS_TYPED || !relmq__body_indent(out, bytes, len))
		relmq__buf_add(out, bytes, len);
}

void relmq__body_from_text(relmq__buf *out, const relmq__buf *old, const char *text, size_t len)
{
	char why[160];
	const layout how = layout_of(old);

	if (how != AS_TYPED && relmq__json_check(text, len, why, sizeof(why))) {
		join_lines(out, text, len, how);
		return;
	}

	const bool crlf = has_crlf(old);
	for (size_t i = 0; i < len; i++)
		if (crlf || text[i] != '\r' || i + 1 == len || text[i + 1] != '\n')
			relmq__buf_add(out, text + i, 1);
}
