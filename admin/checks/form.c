/* admin/checks/form.c - parses numbers and times digit by digit, and writes them anew. */
#include "admin/checks/form.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "admin/checks/zone.h"
#include "json/text.h"

enum { DIGITS_MAX = 400 }; /* before and after the point; enough for every DOUBLE. A longer number stays text. */

typedef struct cursor {
	const char *at, *end;
} cursor;

static bool take(cursor *c, char byte)
{
	bool there = c->at < c->end && *c->at == byte;
	c->at += there;
	return there;
}

static int take_sign(cursor *c)
{
	return take(c, '-') ? -1 : take(c, '+');
}

static bool at_digit(const cursor *c)
{
	return c->at < c->end && *c->at >= '0' && *c->at <= '9';
}

static int take_digits(cursor *c, char *out, int most)
{
	int count = 0;
	while (count < most && at_digit(c))
		out[count++] = *c->at++;
	return count;
}

static bool take_int(cursor *c, int fewest, int most, int *out)
{
	int count = 0;
	for (*out = 0; count < most && at_digit(c); count++)
		*out = *out * 10 + (*c->at++ - '0');
	return count >= fewest;
}

/* Writes the digits in their shortest form, with `point` of them before the decimal point. `point` may exceed `count`,
 * or be negative. Returns the length, or 0 if the number is too long. */
static size_t write_number(bool negative, const char *digits, int count, int point, char *out)
{
	size_t len = 0;

	for (; count > 0 && digits[0] == '0'; count--, point--)
		digits++;
	while (count > 0 && digits[count - 1] == '0')
		count--;

	if (count == 0)
		point = 0;
	if (point > DIGITS_MAX || count - point > DIGITS_MAX)
		return 0;

	if (negative && count > 0)
		out[len++] = '-';
	for (int i = point > 0 ? 0 : point - 1; i < count || i < point; i++) {
		if (i == point)
			out[len++] = '.';
		out[len++] = (char) (i >= 0 && i < count ? digits[i] : '0');
	}
	return len;
}

/* Returns the length, or 0 if the text is no number. */
static size_t spell_number(cursor c, char *out)
{
	char digits[2 * DIGITS_MAX];

	bool negative = take_sign(&c) < 0;
	int point = take_digits(&c, digits, DIGITS_MAX), count = point;
	if (take(&c, '.'))
		count += take_digits(&c, digits + count, DIGITS_MAX);

	if (take(&c, 'e') || take(&c, 'E')) {
		int sign = take_sign(&c), exponent = 0;
		if (!take_int(&c, 1, 4, &exponent))
			return 0;
		point += sign < 0 ? -exponent : exponent;
	}

	return count > 0 && c.at == c.end ? write_number(negative, digits, count, point, out) : 0;
}

/* Reads a date with a time of day, as seconds since 1970 without regard to any zone. */
static bool take_wall(cursor *c, bool date_is_enough, time_t *wall)
{
	struct tm t = { 0 };
	bool date = take_int(c, 4, 4, &t.tm_year) && take(c, '-') && take_int(c, 2, 2, &t.tm_mon) && take(c, '-') &&
	    take_int(c, 2, 2, &t.tm_mday);
	bool midnight = date && date_is_enough && c->at == c->end;
	bool whole = date && (take(c, ' ') || take(c, 'T')) && take_int(c, 2, 2, &t.tm_hour) && take(c, ':') &&
	    take_int(c, 2, 2, &t.tm_min) && (!take(c, ':') || take_int(c, 2, 2, &t.tm_sec));

	if ((!whole && !midnight) || t.tm_hour > 23 || t.tm_min > 59 || t.tm_sec > 59)
		return false;

	int month = --t.tm_mon;
	t.tm_year -= 1900;
	*wall = timegm(&t);
	return t.tm_mon == month; /* timegm() moves 30 February into March */
}

/* Takes Z, +08, +0800 or +08:00. */
static bool take_offset(cursor *c, int *offset_s)
{
	int sign = take_sign(c), hours = 0, minutes = 0;
	if (sign == 0)
		return take(c, 'Z');

	bool ok = take_int(c, 2, 2, &hours);
	if (ok && (take(c, ':') || at_digit(c)))
		ok = take_int(c, 2, 2, &minutes);
	*offset_s = sign * (hours * 3600 + minutes * 60);
	return ok && hours < 24 && minutes < 60;
}

/* Returns the length, or 0 if the text is no time. */
static size_t spell_time(const relmq__normal_form *form, cursor c, char *out)
{
	char fraction[10] = "";
	struct tm t;
	time_t wall = 0;

	if (!take_wall(&c, form->dates, &wall))
		return 0;

	int digits = take(&c, '.') ? take_digits(&c, fraction, sizeof(fraction) - 1) : 0;
	while (digits > 0 && fraction[digits - 1] == '0')
		fraction[--digits] = '\0';

	if (c.at < c.end) {
		int offset_s = 0;
		if (!take_offset(&c, &offset_s) || c.at < c.end)
			return 0;
		wall -= offset_s;
		wall += form->has_offset ? form->offset_s : relmq__zone_offset_s(wall);
	}

	(void) gmtime_r(&wall, &t);
	return (size_t) snprintf(out, RELMQ__FORM_SIZE, "%04d-%02d-%02d %02d:%02d:%02d%s%s", t.tm_year + 1900,
	    t.tm_mon + 1, t.tm_mday, t.tm_hour, t.tm_min, t.tm_sec, digits > 0 ? "." : "", fraction);
}

relmq__check_value relmq__normal_form_apply(
    const relmq__normal_form *form, relmq__check_value v, char room[RELMQ__FORM_SIZE])
{
	if (v.bytes == NULL)
		return v;
	const cursor text = { v.bytes, v.bytes + v.len };
	size_t len = v.is_number || form->numbers ? spell_number(text, room) : 0;
	if (len == 0 && form->times)
		len = spell_time(form, text, room);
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
