/* admin/show/page/html.c - a small printf that escapes every argument, and the labels for counts and times. */
#include "admin/show/page/html.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/code_span.h"
#include "base/utf8.h"
#include "program/proposal.h"

static void add_escaped(relmq__buf *out, const char *text, size_t len)
{
	for (size_t at = 0, width; at < len; at += width) {
		width = relmq__utf8_width(text + at, len - at);
		if (text[at] != '\n' && !relmq__utf8_plain(text + at, width)) {
			relmq__buf_addf(out, "\\x%02x", (unsigned char) text[at]);
			width = 1;
		} else if (strchr("<>&\"'", text[at]) != NULL) {
			relmq__buf_addf(out, "&#%d;", text[at]);
		} else {
			relmq__buf_add(out, text + at, width);
		}
	}
}

/* The number of the character at `text`; 0 if it is malformed. */
static uint32_t point_at(const char *text, size_t width)
{
	if (width <= 1)
		return width == 1 ? (unsigned char) text[0] : 0;

	uint32_t point = (unsigned char) text[0] & (0xffU >> (width + 1));
	for (size_t i = 1; i < width; i++)
		point = point << 6 | ((unsigned char) text[i] & 0x3fU);
	return point;
}

/* The blocks that Unicode keeps for scripts from right to left, without the mark U+061C, which is escaped. */
static bool is_right_to_left(uint32_t c)
{
	return (c >= 0x590 && c <= 0x8ff && c != 0x61c) || (c >= 0xfb1d && c <= 0xfdff) ||
	    (c >= 0xfe70 && c <= 0xfefe) || (c >= 0x10800 && c <= 0x10fff) || (c >= 0x1e800 && c <= 0x1efff);
}

/* What may stand inside one phrase, before the byte `next`. Quotes, colons, brackets and a comma without a space, as in
 * CSV, may part two values, so they end it. */
static bool joins_words(uint32_t c, char next)
{
	if (c == ',')
		return next == ' ';
	if (c == '.' || c == '/' || c == '!' || c == '?')
		return true;
	return (c >= '0' && c <= '9') || c == ' ' || c == '-' || c == '_' || c == 0xa0 || c == 0x200c || c == 0x200d;
}

/* The bytes of the phrase from right to left with which `text` begins; 0 if it begins with another character. */
static size_t phrase_length(const char *text, size_t len)
{
	size_t end = 0;
	for (size_t at = 0, width; at < len; at += width) {
		width = relmq__utf8_width(text + at, len - at);
		const uint32_t c = point_at(text + at, width);
		const char next = at + width < len ? text[at + width] : '\0';

		/* A full stop may be that of relmq's sentence around the phrase, unless a quote follows. */
		const bool ends_sentence = end > 0 && end == at && (c == '!' || c == '?' || (c == '.' && next == '"'));
		if (is_right_to_left(c) || ends_sentence)
			end = at + width;
		else if (end == 0 || !joins_words(c, next))
			break;
	}
	return end;
}

/* Would a tag be markup at the end of `out`? It would be text in an attribute, in the title and in a field. */
static bool takes_tags(const relmq__buf *out)
{
	const char *tag = out->len > 0 ? memrchr(out->data, '<', out->len) : NULL;
	if (tag == NULL)
		return true;
	return strchr(tag, '>') != NULL && strncmp(tag, "<title", strlen("<title")) != 0 &&
	    strncmp(tag, "<textarea", strlen("<textarea")) != 0;
}

/* A browser moves the numbers, signs and other such phrases beside a phrase from right to left. <bdi> prevents that,
 * and adds no character to what is copied. It goes around each phrase, and not around the whole text, because a
 * sentence, a command or a payload has several values. */
static void add_text(relmq__buf *out, const char *text, size_t len)
{
	size_t from = 0;
	for (size_t at = 0; at < len;) {
		const size_t phrase = phrase_length(text + at, len - at);
		if (phrase == 0) {
			at++;
			continue;
		}
		if (from == 0 && !takes_tags(out))
			break;

		add_escaped(out, text + from, at - from);
		relmq__buf_adds(out, "<bdi>");
		add_escaped(out, text + at, phrase);
		relmq__buf_adds(out, "</bdi>");
		at += phrase;
		from = at;
	}

	if (from < len)
		add_escaped(out, text + from, len - from);
}

void relmq__html_format(relmq__buf *out, const char *markup, ...)
{
	va_list args;

	va_start(args, markup);
	for (const char *placeholder; !out->failed && (placeholder = strchr(markup, '%')) != NULL;) {
		relmq__buf_add(out, markup, (size_t) (placeholder - markup));
		if (placeholder[1] == 's') {
			const char *text = va_arg(args, const char *);
			add_text(out, text, text != NULL ? strlen(text) : 0);
			markup = placeholder + 2;
		} else if (placeholder[1] == 'd') {
			relmq__buf_addf(out, "%d", va_arg(args, int));
			markup = placeholder + 2;
		} else if (strncmp(placeholder, "%.*s", 4) == 0) {
			int len = va_arg(args, int);
			add_text(out, va_arg(args, const char *), len > 0 ? (size_t) len : 0);
			markup = placeholder + 4;
		} else {
			out->failed = true;
		}
	}

	va_end(args);
	relmq__buf_adds(out, markup);
}

void relmq__html_prose(relmq__buf *out, const char *text)
{
	for (const char *open, *close; (open = relmq__code_span(text, &close)) != NULL; text = close + 1)
		RELMQ__HTML(
		    out, "%.*s<code>%.*s</code>", (int) (open - text), text, (int) (close - open - 1), open + 1);
	RELMQ__HTML(out, "%s", text);
}

void relmq__html_url_value(relmq__buf *out, const char *bytes, size_t len)
{
	for (size_t i = 0; i < len; i++) {
		unsigned char c = (unsigned char) bytes[i];
		if ((c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' || c == '.')
			relmq__buf_add(out, &c, 1);
		else
			relmq__buf_addf(out, "%%%02X", c);
	}
}

void relmq__html_parameter(relmq__buf *out, const char *name, const char *value)
{
	if (value == NULL || out->failed)
		return;
	relmq__buf_addf(out, "%s%s=", out->data[out->len - 1] == '?' ? "" : "&amp;", name);
	relmq__html_url_value(out, value, strlen(value));
}

bool relmq__html_is_blank(const char *text, size_t len)
{
	return text[0] == '\t' || text[0] == '\n' || (text[0] == '\r' && len > 1 && text[1] == '\n');
}

void relmq__html_lines(relmq__buf *out, const char *text, size_t len)
{
	for (size_t at = 0, from = 0; len > 0 && at <= len; at++) {
		if (at < len && !relmq__html_is_blank(text + at, len - at))
			continue;
		add_text(out, text + from, at - from);
		relmq__buf_add(out, text + at, at < len ? 1 : 0);
		from = at + 1;
	}
}

/* --- labels ---------------------------------------------------------------------------------- */

static const relmq__label not_known = { "–" };

relmq__label relmq__label_count(int64_t count)
{
	if (count < 0)
		return not_known;

	relmq__label label = { "" };
	char digits[24];
	int len = snprintf(digits, sizeof(digits), "%" PRId64, count);
	for (int from = 0, to = 0; from < len; from++) {
		if (from > 0 && (len - from) % 3 == 0)
			label.text[to++] = ',';
		label.text[to++] = digits[from];
	}
	return label;
}

relmq__label relmq__label_number(uint64_t number)
{
	relmq__label label;
	(void) snprintf(label.text, sizeof(label.text), "%" PRIu64, number);
	return label;
}

relmq__label relmq__label_span(int64_t ms)
{
	if (ms < 0)
		return not_known;

	relmq__label label;
	const size_t size = sizeof(label.text);
	const int64_t seconds = ms / 1000, tenths = ms % 1000 / 100, minutes = seconds / 60, hours = minutes / 60;

	if (ms > 0 && seconds == 0)
		(void) snprintf(label.text, size, "%" PRId64 " ms", ms);
	else if (seconds < 10 && tenths > 0)
		(void) snprintf(label.text, size, "%" PRId64 ".%" PRId64 " s", seconds, tenths);
	else if (minutes == 0)
		(void) snprintf(label.text, size, "%" PRId64 " s", seconds);
	else if (hours == 0)
		(void) snprintf(label.text, size, "%" PRId64 " min", minutes);
	else if (hours >= 48)
		(void) snprintf(label.text, size, "%" PRId64 " days", hours / 24);
	else if (minutes % 60 == 0)
		(void) snprintf(label.text, size, "%" PRId64 " h", hours);
	else
		(void) snprintf(label.text, size, "%" PRId64 " h %" PRId64 " min", hours, minutes % 60);
	return label;
}

relmq__label relmq__label_time(int64_t unix_us)
{
	relmq__label label;
	const time_t seconds = (time_t) (unix_us / 1'000'000);
	struct tm utc;
	if (unix_us < 0 || gmtime_r(&seconds, &utc) == NULL ||
	    strftime(label.text, sizeof(label.text), "%Y-%m-%d %H:%M:%S", &utc) == 0)
		return not_known;
	return label;
}
