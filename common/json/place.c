/* json/place.c - scans the text for comments, for a common mistake, or for the line of a key. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "json/text.h"

/* Steps over a whole string, or else one byte. */
static const char *step(const char *at, const char *end)
{
	if (*at != '"')
		return at + 1;

	at++;
	while (at < end && *at != '"')
		at += *at == '\\' && at + 1 < end ? 2 : 1;
	return at < end ? at + 1 : end;
}

static bool starts(const char *at, const char *end, const char *with)
{
	return (size_t) (end - at) >= strlen(with) && memcmp(at, with, strlen(with)) == 0;
}

static int line_at(const char *text, const char *at)
{
	int line = 1;
	for (; text < at; text++)
		line += *text == '\n';
	return line;
}

/* The column of `at`, counted in characters, as jansson counts. */
static int column_at(const char *text, const char *at)
{
	int column = 1;
	for (; at > text && at[-1] != '\n'; at--)
		column += ((unsigned char) at[-1] & 0xc0) != 0x80;
	return column;
}

/* --- comments ----------------------------------------------------------------------- */

/* The end of the comment that begins at `at`; `at` if none begins there, or if it does not end. */
static const char *comment_end(const char *at, const char *end)
{
	if (starts(at, end, "/*")) {
		const char *close = memmem(at + 2, (size_t) (end - at - 2), "*/", 2);
		return close != NULL ? close + 2 : at;
	}

	if (*at == '#' || starts(at, end, "//"))
		while (at < end && *at != '\n' && *at != '\r')
			at++;
	return at;
}

void relmq__json_blank_comments(relmq__buf *text)
{
	if (text->len == 0)
		return;

	const char *at = text->data, *end = at + text->len;
	char *to = text->data; /* behind `at` once a comment had a character of several bytes */
	char *comma = NULL;    /* the last token, if that is a comma behind a value */
	char last = '[';       /* the first byte of the last token */

	while (at < end) {
		const char *behind = comment_end(at, end);
		if (behind > at) {
			for (; at < behind; at++)
				if (((unsigned char) *at & 0xc0) != 0x80)
					*to++ = *at == '\n' ? '\n' : ' ';
			continue;
		}

		if (comma != NULL && (*at == ']' || *at == '}'))
			*comma = ' ';
		if (relmq__json_skip_blanks(at, at + 1) == at) {
			comma = *at == ',' && strchr("[{:,", last) == NULL ? to : NULL;
			last = *at;
		}

		behind = starts(at, end, "/*") ? end : step(at, end);
		while (at < behind)
			*to++ = *at++;
	}

	*to = '\0';
	text->len = (size_t) (to - text->data);
}

/* --- mistakes ----------------------------------------------------------------------- */

static const char *mistake_at(const char *at, const char *end, bool is_blanked)
{
	if (is_blanked && starts(at, end, "/*"))
		return "this comment does not end: add */";
	if (*at == '#' || starts(at, end, "//") || starts(at, end, "/*"))
		return "a comment is not allowed: remove it";
	if (*at == '\'' || starts(at, end, "\u201c") || starts(at, end, "\u201e"))
		return "text needs straight double quotes (\")";
	if (starts(at, end, "\u00a0"))
		return "a no-break space is not allowed: use a plain space";
	if (starts(at, end, "```"))
		return "a Markdown fence is not allowed: remove it";

	const char *next = *at == ',' ? relmq__json_skip_blanks(at + 1, end) : end;
	if (starts(next, end, "}") || starts(next, end, "]"))
		return is_blanked ? "a value is missing before this comma"
		                  : "a trailing comma is not allowed: remove it";
	return NULL;
}

static bool explain(const char *text, size_t len, bool is_blanked, json_error_t *e)
{
	const char *end = text + len;
	if (relmq__json_skip_blanks(text, end) == end) {
		(void) snprintf(e->text, sizeof(e->text), "the text is empty");
		return true;
	}

	for (const char *at = text; at < end && at - text < e->position; at = step(at, end)) {
		const char *mistake = mistake_at(at, end, is_blanked);
		if (mistake == NULL)
			continue;
		(void) snprintf(e->text, sizeof(e->text), "%s", mistake);
		e->line = line_at(text, at);
		e->column = column_at(text, at);
		return true;
	}
	return false;
}

bool relmq__json_explain(const char *text, size_t len, json_error_t *e)
{
	return explain(text, len, false, e);
}

bool relmq__json_explain_blanked(const char *text, size_t len, json_error_t *e)
{
	return explain(text, len, true, e);
}

/* --- paths -------------------------------------------------------------------------- */

/* From the start of a member or item to the start of the next; `end` after the last. */
static const char *next_entry(const char *at, const char *end)
{
	for (int depth = 0; at < end && depth >= 0; at = step(at, end)) {
		if (*at == ',' && depth == 0)
			return relmq__json_skip_blanks(at + 1, end);
		depth += (*at == '{' || *at == '[') - (*at == '}' || *at == ']');
	}
	return end;
}

/* From the start of a member or item to the first entry of its value; `end` for a plain value. */
static const char *first_entry(const char *at, const char *end)
{
	for (; at < end && strchr(",]}", *at) == NULL; at = step(at, end))
		if (*at == '{' || *at == '[')
			return relmq__json_skip_blanks(at + 1, end);
	return end;
}

static const char *find_member(const char *at, const char *end, const char *key, size_t len)
{
	for (at = first_entry(at, end); starts(at, end, "\""); at = next_entry(at, end))
		if (relmq__json_string_equals(at + 1, (size_t) (step(at, end) - at) - 2, key, len))
			return at;
	return end;
}

static const char *find_item(const char *at, const char *end, size_t index)
{
	for (at = first_entry(at, end); index > 0; index--)
		at = next_entry(at, end);
	return at;
}

int relmq__json_line_of(const char *text, size_t len, const char *path, const char *key)
{
	const char *end = text + len;
	const char *at = relmq__json_skip_blanks(text, end);

	while (*path != '\0') {
		size_t n = 1 + strcspn(path + 1, ".[");
		const char *inner =
		    *path == '[' ? find_item(at, end, strtoul(path + 1, NULL, 10)) : find_member(at, end, path, n);
		if (inner == end)
			return line_at(text, at);
		at = inner;
		path += n + (path[n] == '.');
	}

	const char *member = key != NULL ? find_member(at, end, key, strlen(key)) : end;
	return line_at(text, member != end ? member : at);
}

const char *relmq__json_mistake(json_error_t *e)
{
	char *quote = strstr(e->text, " near '");
	if (quote != NULL)
		*quote = '\0';
	return e->text;
}
