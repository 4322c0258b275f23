/* admin/checks/form.c - reads numbers and times, and writes them anew. */
#include "admin/checks/form.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "admin/checks/zone.h"
#include "base/decimal.h"
#include "base/instant.h"
#include "base/minmax.h"
#include "json/text.h"

enum { DIGITS_MAX = 400 }; /* before and after the point; enough for every DOUBLE. A longer number stays text. */

enum { NS_DIGITS = 9 };

/* Returns the length, or 0 if the text is no number. */
static size_t spell_number(relmq__check_value v, char *out)
{
	relmq__decimal d;
	if (relmq__decimal_take(&d, v.bytes, v.len) != v.len || v.len == 0)
		return 0;

	long scale = relmq__max(-d.exponent, 0);
	if (relmq__decimal_whole_digits(&d) > DIGITS_MAX || scale > DIGITS_MAX)
		return 0;
	return relmq__decimal_spell(&d, scale, out);
}

/* Of the forms that base/instant.h reads, only "2026-05-06" and "2026-05-06 07:08:09.5+02:00" count. A form such as
 * 20260506 may be an id, and that reader skips the words behind an offset, in which two texts may differ. */
static bool is_spelled_as_time(const relmq__normal_form *form, relmq__check_value v)
{
	const size_t date_len = strlen("2026-05-06");
	if (v.len < date_len || v.bytes[4] != '-' || v.bytes[7] != '-')
		return false;
	if (v.len == date_len)
		return form->dates;

	bool has_clock =
	    v.len >= strlen("2026-05-06 07:08") && strchr(" T", v.bytes[date_len]) != NULL && v.bytes[13] == ':';
	for (size_t i = date_len + 1; has_clock && i < v.len; i++)
		has_clock = strchr("0123456789:.+-Z", v.bytes[i]) != NULL;
	return has_clock;
}

/* Returns the length, or 0 if the text is no time. */
static size_t spell_time(const relmq__normal_form *form, relmq__check_value v, char *out)
{
	relmq__instant t;
	if (!is_spelled_as_time(form, v) || !relmq__instant_read(&t, v.bytes, v.len) || t.digits > NS_DIGITS)
		return 0;

	struct tm parts;
	time_t wall = (time_t) ((t.us - t.ns / 1000) / 1'000'000);
	if (t.has_zone)
		wall += form->has_offset ? form->offset_s : relmq__zone_offset_s(wall);
	(void) gmtime_r(&wall, &parts);

	size_t len = (size_t) snprintf(out, RELMQ__FORM_SIZE, "%04d-%02d-%02d %02d:%02d:%02d.%09d",
	    parts.tm_year + 1900, parts.tm_mon + 1, parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec, t.ns);
	while (out[len - 1] == '0')
		len--;
	return out[len - 1] == '.' ? len - 1 : len;
}

relmq__check_value relmq__normal_form_apply(
    const relmq__normal_form *form, relmq__check_value v, char room[RELMQ__FORM_SIZE])
{
	if (v.bytes == NULL)
		return v;
	size_t len = v.is_number || form->numbers ? spell_number(v, room) : 0;
	if (len == 0 && form->times)
		len = spell_time(form, v, room);
	return len > 0 ? (relmq__check_value){ room, len, v.is_number } : v;
}

bool relmq__normal_form_equal(const relmq__normal_form *form, const relmq__check_value *a, const relmq__check_value *b)
{
	char a_room[RELMQ__FORM_SIZE], b_room[RELMQ__FORM_SIZE];
	if (relmq__check_same(a, b))
		return true;

	relmq__buf a_items = { 0 }, b_items = { 0 };
	relmq__check_value a_form = relmq__precision_drop(form, relmq__normal_form_apply(form, *a, a_room), &a_items);
	relmq__check_value b_form = relmq__precision_drop(form, relmq__normal_form_apply(form, *b, b_room), &b_items);
	bool equal = relmq__check_same(&a_form, &b_form);

	relmq__buf_free(&a_items);
	relmq__buf_free(&b_items);
	return equal;
}

/* --- the precision of a column, in a TIME and in the items of JSON --------------------------- */

#define TWO  "[0-9][0-9]"
#define DATE TWO TWO "-" TWO "-" TWO

static bool is_like(relmq__check_value v, const char *pattern)
{
	char text[32];
	return v.len < sizeof(text) && snprintf(text, sizeof(text), "%.*s", (int) v.len, v.bytes) == (int) v.len &&
	    fnmatch(pattern, text, 0) == 0;
}

/* Drops trailing zeros from the fraction of a TIME, which may be negative or above 99 hours. Also handles MySQL's zero
 * date, which spell_time() does not accept. */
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
static const char *add_string(const relmq__normal_form *column, const char *start, relmq__buf *out)
{
	const relmq__normal_form form = {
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

	v = trim_fraction(relmq__normal_form_apply(&form, v, room));
	if (is_like(v, DATE " 00:00:00")) /* a date stays short, so the key does not grow */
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

	v = relmq__normal_form_apply(&(relmq__normal_form){ 0 }, v, room);
	relmq__buf_add(out, v.bytes, v.len);
	return end;
}

static bool has_items(relmq__check_value v)
{
	char why[96];
	return (v.bytes[0] == '[' || v.bytes[0] == '{') && relmq__json_check(v.bytes, v.len, why, sizeof(why));
}

relmq__check_value relmq__precision_drop(const relmq__normal_form *form, relmq__check_value v, relmq__buf *room)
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
