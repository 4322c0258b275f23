/* admin/checks/line.c - splits a JSON array into its items; numbers keep their digits. */
#include "admin/checks/line.h"

#include <string.h>

#include "base/error.h"
#include "base/utf8.h"
#include "json/text.h"

/* The take functions read checked JSON inside an array, and return the end of the item. */
static const char *take_string(const char *at, relmq__check_value *item, relmq__buf *decoded)
{
	const char *start = at + 1;
	bool escaped = false;

	for (at = start; *at != '"'; at++) {
		if (*at == '\\') {
			escaped = true;
			at++;
		}
	}

	*item = (relmq__check_value){ start, (size_t) (at - start), false };
	if (escaped) {
		relmq__buf_reset(decoded);
		relmq__json_unescape(decoded, start, item->len);
		*item = (relmq__check_value){ decoded->data, decoded->len, false };
	}
	return at + 1;
}

static const char *take_word(const char *start, relmq__check_value *item)
{
	const char *at = start;
	while (*at > ' ' && *at != ',' && *at != ']')
		at++;

	if (*start == 't' || *start == 'f')
		*item = (relmq__check_value){ *start == 't' ? "1" : "0", 1, true };
	else if (*start != 'n')
		*item = (relmq__check_value){ start, (size_t) (at - start), true };
	return at;
}

static relmq_code take_items(relmq__check_line *line, const char *at, const char *end, relmq_error *err)
{
	while (*at != ']') {
		at = relmq__json_skip_blanks(at + 1, end);

		if (*at == ']' || line->count == RELMQ__CHECK_COLUMNS)
			return relmq__fail(
			    err, RELMQ_EINVAL, 0, "must have one to three items: key, value, message id");
		if (*at == '[' || *at == '{')
			return relmq__fail(
			    err, RELMQ_EINVAL, 0, "has an array or object as an item; join its parts into one string");

		unsigned i = line->count++;
		at = *at == '"' ? take_string(at, &line->items[i], &line->decoded[i]) : take_word(at, &line->items[i]);
		if (line->decoded[i].failed)
			return relmq__fail_nomem(err);
		at = relmq__json_skip_blanks(at, end);
	}
	return RELMQ_OK;
}

relmq_code relmq__check_line_parse(relmq__check_line *line, const char *text, size_t len, relmq_error *err)
{
	char why[96] = "no array";
	const char *end = text + len, *at = relmq__json_skip_blanks(text + relmq__utf8_bom(text, len), end);

	memset(line->items, 0, sizeof(line->items));
	line->count = 0;
	if (at == end)
		return RELMQ_OK;

	if (*at == '[' && relmq__json_check(at, (size_t) (end - at), why, sizeof(why)))
		return take_items(line, at, end, err);

	const char *encoding = relmq__utf8_other_encoding(text, len);
	if (encoding != NULL || !relmq__utf8_ok(text, len))
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "is in %s; print UTF-8", encoding != NULL ? encoding : "another encoding");
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "is no row (%s); print one JSON array such as [\"key\", 1] a line, and all else to stderr", why);
}

void relmq__check_line_free(relmq__check_line *line)
{
	for (size_t i = 0; i < RELMQ__CHECK_COLUMNS; i++)
		relmq__buf_free(&line->decoded[i]);
}
