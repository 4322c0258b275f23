/* admin/reconcile/precision.c - takes the precision of a column out of a TIME, and out of the items of JSON. */
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "admin/reconcile/form.h"
#include "json/text.h"

#define TWO  "[0-9][0-9]"
#define DATE TWO TWO "-" TWO "-" TWO

static bool is_like(relmq__check_value v, const char *pattern)
{
	char text[32];
	return v.len < sizeof(text) && snprintf(text, sizeof(text), "%.*s", (int) v.len, v.bytes) == (int) v.len &&
	    fnmatch(pattern, text, 0) == 0;
}

/* A TIME may be negative or above 99 hours. MySQL's zero date is no time for form.c, and so ends up here. */
static relmq__check_value trim_fraction(relmq__check_value v)
{
	const char *point = memchr(v.bytes, '.', v.len);
	if (point == NULL)
		return v;
	size_t whole = (size_t) (point - v.bytes), sign = v.bytes[0] == '-';
	const relmq__check_value clock = { v.bytes + sign, whole - sign, false };
	bool is_time = is_like(clock, TWO ":" TWO ":" TWO) || is_like(clock, "[0-9]" TWO ":" TWO ":" TWO) ||
	    is_like(clock, DATE " " TWO ":" TWO ":" TWO);
	for (size_t i = whole + 1; i < v.len; i++)
		is_time = is_time && v.bytes[i] >= '0' && v.bytes[i] <= '9';
	if (!is_time || v.len == whole + 1)
		return v;
	while (v.bytes[v.len - 1] == '0')
		v.len--;
	v.len -= v.len == whole + 1;
	return v;
}

/* The add functions read checked JSON inside an array or object, and return the end of the item. JSON has no type for
 * times, so a string counts as a time when it is spelled like one. A string never counts as a number. */
static const char *add_string(const relmq__form *column, const char *start, relmq__buf *out)
{
	const relmq__form form = {
		.times = true, .dates = true, .has_offset = column->has_offset, .offset_s = column->offset_s
	};
	char room[RELMQ__FORM_SIZE];
	relmq__buf decoded = { 0 };
	const char *end = ++start;
	while (*end != '"')
		end += *end == '\\' ? 2 : 1;
	relmq__check_value v = { start, (size_t) (end - start), false };
	if (memchr(v.bytes, '\\', v.len) != NULL) {
		relmq__json_unescape(&decoded, v.bytes, v.len);
		v = (relmq__check_value){ decoded.failed ? "" : decoded.data, decoded.failed ? 0 : decoded.len, false };
	}
	v = trim_fraction(relmq__form_apply(&form, v, room));
	if (is_like(v, DATE " 00:00:00")) /* so that a key with dates does not grow */
		v.len -= strlen(" 00:00:00");
	relmq__buf_add_json(out, v.bytes, v.len);
	out->failed |= decoded.failed;
	relmq__buf_free(&decoded);
	return end + 1;
}

static const char *add_word(const char *start, relmq__buf *out)
{
	char room[RELMQ__FORM_SIZE];
	const char *end = start;
	while (*end > ' ' && *end != ',' && *end != ']' && *end != '}')
		end++;
	relmq__check_value v = { start, (size_t) (end - start), true };
	if (*start == 't' || *start == 'f')
		v = (relmq__check_value){ *start == 't' ? "1" : "0", 1, true };
	v = relmq__form_apply(&(relmq__form){ 0 }, v, room);
	relmq__buf_add(out, v.bytes, v.len);
	return end;
}

static bool has_items(relmq__check_value v)
{
	char why[96];
	return (v.bytes[0] == '[' || v.bytes[0] == '{') && relmq__json_check(v.bytes, v.len, why, sizeof(why));
}

relmq__check_value relmq__precision_drop(const relmq__form *form, relmq__check_value v, relmq__buf *room)
{
	if (v.bytes == NULL || v.len == 0)
		return v;
	if (!form->json || !has_items(v))
		return form->clocks || form->times ? trim_fraction(v) : v;
	relmq__buf_reset(room);
	for (const char *at = v.bytes, *end = at + v.len; at < end; at = relmq__json_skip_blanks(at, end)) {
		if (*at == '"')
			at = add_string(form, at, room);
		else if (strchr("[]{},:", *at) != NULL)
			relmq__buf_add(room, at++, 1);
		else
			at = add_word(at, room);
	}
	return room->failed ? v : (relmq__check_value){ room->data, room->len, false };
}
