/* admin/checks/line.c - splits a JSON array into its items; numbers keep their digits. */
#include "admin/checks/line.h"

#include <string.h>

#include "base/error.h"
#include "base/utf8.h"
#include "json/path.h"
#include "json/text.h"

static relmq__check_value item_of(relmq__json_value v, relmq__buf *decoded)
{
	if (v.kind == RELMQ__JSON_NULL)
		return (relmq__check_value){};
	if (v.kind == RELMQ__JSON_TRUE || v.kind == RELMQ__JSON_FALSE)
		return (relmq__check_value){ v.kind == RELMQ__JSON_TRUE ? "1" : "0", 1, true };
	if (v.kind == RELMQ__JSON_NUMBER || memchr(v.text, '\\', v.len) == NULL)
		return (relmq__check_value){ v.text, v.len, v.kind == RELMQ__JSON_NUMBER };

	relmq__buf_reset(decoded);
	relmq__json_unescape(decoded, v.text, v.len);
	return (relmq__check_value){ decoded->data, decoded->len, false };
}

static relmq_code take_items(relmq__check_line *line, relmq__json_value array, relmq__error *err)
{
	relmq__json_value v = relmq__json_take_element(&array);
	while (v.kind != RELMQ__JSON_MISSING && line->count < RELMQ__CHECK_COLUMNS) {
		if (v.kind == RELMQ__JSON_ARRAY || v.kind == RELMQ__JSON_OBJECT)
			return relmq__fail(
			    err, RELMQ_EINVAL, 0, "has an array or object as an item; join its parts into one string");

		unsigned i = line->count++;
		line->items[i] = item_of(v, &line->decoded[i]);
		if (line->decoded[i].failed)
			return relmq__fail_nomem(err);
		v = relmq__json_take_element(&array);
	}

	if (line->count == 0 || v.kind != RELMQ__JSON_MISSING)
		return relmq__fail(err, RELMQ_EINVAL, 0, "must have one to three items: key, value, message id");
	return RELMQ_OK;
}

relmq_code relmq__check_line_parse(relmq__check_line *line, const char *text, size_t len, relmq__error *err)
{
	char why[96] = "no array";
	const char *end = text + len, *at = relmq__json_skip_blanks(text + relmq__utf8_bom(text, len), end);

	memset(line->items, 0, sizeof(line->items));
	line->count = 0;
	if (at == end)
		return RELMQ_OK;

	if (*at == '[' && relmq__json_check(at, (size_t) (end - at), why, sizeof(why)))
		return take_items(line, (relmq__json_value){ RELMQ__JSON_ARRAY, at, (size_t) (end - at) }, err);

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
