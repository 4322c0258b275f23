/* consumer/handlers/sql/convert.c - the rules for each pair of a value's type and a column's type. */
#include "consumer/handlers/sql/convert.h"

#include <float.h>
#include <stdio.h>
#include <string.h>

#include "base/instant.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "json/text.h"

constexpr int64_t DAY_US = 86'400'000'000;

enum { ANY_PLACES = -1, SECOND_DIGITS = 6, MILLISECOND_DIGITS = 3 };

typedef relmq__sql_datum datum;

static const char no_number[] = "is no number";
static const char no_time[] = "is no time such as 2026-05-06T07:08:09Z";
static const char too_long[] = "has more digits than the database can hold";

const char relmq__sql_ordered_against_text[] = "is a number, but is ordered against a text column, whose other rows"
                                               " could fail it; CAST the column to DECIMAL, or write ::text";

static const char *become(datum *v, relmq__sql_value_kind kind, const char *text, size_t len)
{
	v->kind = kind;
	v->text = text;
	v->len = len;
	return NULL;
}

static bool is_number(const datum *v)
{
	return v->kind == RELMQ__VALUE_NUMBER || v->kind == RELMQ__VALUE_SECONDS;
}

static bool says(const datum *v, const char *text)
{
	return v->len == strlen(text) && memcmp(v->text, text, v->len) == 0;
}

/* --- numbers ---------------------------------------------------------------------------------- */

static bool read_number(const datum *v, relmq__decimal *d)
{
	if (v->kind == RELMQ__VALUE_BOOLEAN)
		return relmq__decimal_read(d, says(v, "true") ? "1" : "0", 1);
	return relmq__decimal_read(d, v->text, v->len);
}

static const char *check_places(const relmq__decimal *d, int places)
{
	if (places == ANY_PLACES || -d->exponent <= places)
		return NULL;
	return places == 0 ? "is no whole number" : "has more decimal places than its column; ROUND() would allow that";
}

static const char *to_exact(datum *v, int places)
{
	relmq__decimal d;
	if (!read_number(v, &d))
		return no_number;
	const char *wrong = check_places(&d, places);
	if (wrong != NULL)
		return wrong;

	if (places != ANY_PLACES && d.scale > places)
		d.scale = places;
	size_t len = relmq__decimal_write(&d, v->room);
	return len > 0 ? become(v, RELMQ__VALUE_NUMBER, v->room, len) : too_long;
}

static const char *to_real(datum *v, bool single, int places)
{
	relmq__decimal d;
	if (!read_number(v, &d))
		return no_number;
	const char *wrong = check_places(&d, places);
	if (wrong != NULL)
		return wrong;

	size_t len = relmq__decimal_write_real(&d, single, v->room);
	if (len == 0)
		return single ? "does not fit a FLOAT" : "does not fit a DOUBLE";
	return become(v, RELMQ__VALUE_NUMBER, v->room, len);
}

/* A FLOAT's 0.1 differs from the double 0.1, and the servers allow for that only between two numbers with a fixed
 * scale. So without such a scale the value is rounded as the column rounds. */
static const char *to_compared_real(datum *v, const relmq__sql_type *type)
{
	bool single = type->family == RELMQ__FAMILY_FLOAT;
	const char *wrong = type->places != ANY_PLACES ? to_exact(v, ANY_PLACES) : to_real(v, single, ANY_PLACES);
	if (wrong == NULL && single && type->places == ANY_PLACES)
		v->kind = RELMQ__VALUE_FLOAT;
	return wrong;
}

/* Writes the number exactly if a DECIMAL holds it. A number beyond that, such as 1e300, becomes a double if that keeps
 * its digits. */
static const char *to_number(datum *v)
{
	relmq__decimal d;
	const char *wrong = to_exact(v, ANY_PLACES);
	if (wrong != too_long || !read_number(v, &d) || d.count > DBL_DECIMAL_DIG)
		return wrong;
	return to_real(v, false, ANY_PLACES);
}

/* Refuses 1 to 99, which the servers would take for a year near 2000. */
static const char *to_year(datum *v)
{
	const char *wrong = to_exact(v, 0);
	return wrong == NULL && v->len <= 2 && !says(v, "0") ? "is no year of four digits" : wrong;
}

static const char *to_boolean(datum *v)
{
	if (!says(v, "true") && !says(v, "false") && (to_exact(v, 0) != NULL || (!says(v, "1") && !says(v, "0"))))
		return "is neither true nor false";
	const char *text = says(v, "true") || says(v, "1") ? "true" : "false";
	return become(v, RELMQ__VALUE_BOOLEAN, text, strlen(text));
}

/* --- times ------------------------------------------------------------------------------------ */

static const char *write_instant(datum *v, const relmq__instant *t)
{
	size_t len = relmq__instant_write(t, v->room);
	if (len == 0)
		return "is a time outside the years 1 to 9999";

	/* The first and the last day stand for "always" and "never", and another zone could move them out of range. */
	bool is_at_edge = strncmp(v->room, "0001-01-01", 10) == 0 || strncmp(v->room, "9999-12-31", 10) == 0;
	bool is_instant = t->has_zone && !t->day_only && !is_at_edge;
	(void) snprintf(v->instant, sizeof(v->instant), "%.*s", is_instant ? (int) len : 0, v->room);
	return become(v, RELMQ__VALUE_TEXT, v->room, len);
}

/* Converts a count since 1970 to a time. The count's unit has 10^`digits` microseconds. */
static const char *from_epoch(datum *v, int digits)
{
	relmq__decimal d;
	if (!relmq__decimal_read(&d, v->text, v->len))
		return no_number;

	long places = d.scale + RELMQ__INSTANT_PLACES - digits, whole = d.count > 0 ? d.count + d.exponent + digits : 0;
	relmq__instant t = { .places = places < RELMQ__INSTANT_PLACES ? (int) places : RELMQ__INSTANT_PLACES,
		.has_zone = true };
	for (long i = 0; i < whole && t.us < INT64_MAX / 20; i++) /* a count that hits the bound is past 9999 */
		t.us = t.us * 10 + (relmq__decimal_digit(&d, i) - '0');
	t.us = d.negative ? -t.us : t.us;

	return write_instant(v, &t);
}

/* Cuts the digits of a second beyond `places`. MySQL would round them, perhaps into the next day. */
static const char *to_instant(datum *v, int places, bool day_only)
{
	relmq__instant t;
	const char *wrong = v->kind == RELMQ__VALUE_SECONDS ? from_epoch(v, SECOND_DIGITS) : NULL;
	if (wrong != NULL)
		return wrong;

	if (is_number(v) &&
	    ((v->len != strlen("20260506") && v->len < strlen("20260506070809")) ||
	        memchr(v->text, '.', strlen("20260506")) != NULL))
		return "is a number, not a time; name its unit with ::epoch_s or ::epoch_ms";
	if (!relmq__instant_read(&t, v->text, v->len))
		return no_time;
	t.has_zone = t.has_zone || v->instant[0] != '\0'; /* a named type has removed the offset */

	/* The queue's zone is known only to the server. So there, a date is a midnight in the value's own zone. */
	if (day_only && v->is_for_zone)
		t.us += t.offset_s * INT64_C(1'000'000);
	if (day_only && t.us % DAY_US != 0)
		return v->is_for_zone ? "has a time of day, which a date cannot hold; DATE() would cut it"
		                      : "has a time of day in UTC, which a date cannot hold; DATE() would cut it";

	t.day_only = t.day_only || day_only;
	t.places = places != ANY_PLACES && places < t.places ? places : t.places;
	return write_instant(v, &t);
}

/* A value that a DATE column would store must find that date again. */
static const char *to_compared_date(datum *v)
{
	if (v->is_for_zone && to_instant(v, ANY_PLACES, true) == NULL)
		return NULL;
	return to_instant(v, ANY_PLACES, false);
}

static const char *to_clock(datum *v, int places)
{
	size_t len =
	    relmq__instant_clock_length(v->text, v->len, places != ANY_PLACES ? places : RELMQ__INSTANT_PLACES);
	return len > 0 ? become(v, RELMQ__VALUE_TEXT, v->text, len) : "is no time of day such as 07:08:09";
}

static const char *to_time(datum *v, const relmq__sql_type *type, int places)
{
	return type->family == RELMQ__FAMILY_TIME ? to_clock(v, places) : to_instant(v, places, false);
}

/* A time must find the row in which it was stored, although the column holds fewer digits. A handler has cut those
 * digits, but the server may have rounded them for the application. If the two differ, either row may be meant. */
static const char *to_matched_time(datum *v, const relmq__sql_type *type)
{
	const char *wrong = to_time(v, type, ANY_PLACES);
	if (wrong != NULL || type->places == ANY_PLACES)
		return wrong;

	const char *point = memchr(v->text, '.', v->len);
	bool is_too_long = point != NULL && v->text + v->len - (point + 1) > type->places;
	if (type->rounds && is_too_long && point[1 + type->places] >= '5')
		return "has a fraction of a second that the server rounds up and a handler cuts, so it may find a wrong"
		       " row; round it by CAST(), or cut it by DATE_FORMAT()";
	return to_time(v, type, type->places);
}

/* --- text ------------------------------------------------------------------------------------- */

static const char *to_json(datum *v)
{
	if (v->kind != RELMQ__VALUE_TEXT)
		return become(v, RELMQ__VALUE_JSON, v->text, v->len);
	if (!relmq__utf8_ok(v->text, v->len))
		return "is not UTF-8, which JSON needs";
	relmq__buf_reset(v->quoted);
	relmq__buf_add_json(v->quoted, v->len > 0 ? v->text : "", v->len);
	return become(v, RELMQ__VALUE_JSON, v->quoted->data, v->quoted->len);
}

/* Whether the text is a JSON object or array. Senders often put one into a string, and a JSON column stores it as
 * JSON. */
static bool holds_document(const datum *v)
{
	char why[96];
	return v->len > 0 && relmq__json_check(v->text, v->len, why, sizeof(why)) &&
	    strchr("{[", *relmq__json_skip_blanks(v->text, v->text + v->len)) != NULL;
}

static const char *to_text(datum *v, bool stored)
{
	if (v->kind != RELMQ__VALUE_BOOLEAN)
		return become(v, RELMQ__VALUE_TEXT, v->text, v->len);
	if (!stored)
		return "is a boolean, but is compared with text; write ::text for 'true', or ::integer for '1'";
	return become(v, RELMQ__VALUE_TEXT, says(v, "true") ? "1" : "0", 1);
}

/* For < or > against an expression that gives text, such as JSON_VALUE(), a number stays a number: as text, 10 comes
 * before 9. Text that is no number causes a warning. */
static const char *to_ordered(datum *v, const relmq__sql_type *type)
{
	relmq__decimal d;
	if (type->is_column)
		return relmq__sql_ordered_against_text;
	if (type->as_doubles && read_number(v, &d) && d.count > DBL_DIG)
		return "has too many digits to be compared with text; CAST the text to DECIMAL";
	return to_number(v);
}

/* Refuses digits that are no member of the ENUM or SET: the servers would take them for a member's position. */
static const char *to_member(datum *v, const char *members)
{
	relmq__decimal d;
	char quoted[RELMQ__DECIMAL_SIZE];
	(void) to_text(v, true);
	if (members == NULL || !relmq__decimal_read(&d, v->text, v->len))
		return NULL;

	(void) snprintf(quoted, sizeof(quoted), "'%.*s'", /* not SQL */
	    (int) (relmq__min(v->len, sizeof(quoted))), v->text);
	return strstr(members, quoted) != NULL ? NULL : "is no member of its ENUM or SET";
}

/* --- choosing the conversion ------------------------------------------------------------------ */

const char *relmq__sql_cast(relmq__sql_datum *v, relmq__sql_cast_kind cast)
{
	if (v->kind == RELMQ__VALUE_NULL)
		cast = RELMQ__CAST_NONE;

	switch (cast) {
	case RELMQ__CAST_NONE:
		break;
	case RELMQ__CAST_TEXT:
		return become(v, RELMQ__VALUE_TEXT, v->text, v->len);
	case RELMQ__CAST_NUMBER:
		return to_number(v);
	case RELMQ__CAST_INTEGER:
		return to_exact(v, 0);
	case RELMQ__CAST_BOOLEAN:
		return to_boolean(v);
	case RELMQ__CAST_JSON:
		return to_json(v);
	case RELMQ__CAST_DATE:
	case RELMQ__CAST_DATETIME:
		return to_instant(v, ANY_PLACES, cast == RELMQ__CAST_DATE);
	case RELMQ__CAST_EPOCH_S:
	case RELMQ__CAST_EPOCH_MS:
		return from_epoch(v, cast == RELMQ__CAST_EPOCH_S ? SECOND_DIGITS : MILLISECOND_DIGITS);
	}
	return NULL;
}

/* Without a known column type, a value keeps its own type. A number that the servers would change is sent as text. */
static const char *to_unknown(datum *v)
{
	return is_number(v) && to_number(v) != NULL ? to_text(v, true) : NULL;
}

static const char *to_type(datum *v, relmq__sql_role role, const relmq__sql_type *type)
{
	bool stored = role == RELMQ__SQL_STORED || role == RELMQ__SQL_PASSED;
	int places = stored ? type->places : ANY_PLACES;

	switch (type->family) {
	case RELMQ__FAMILY_UNKNOWN:
		break;
	case RELMQ__FAMILY_TEXT:
		return role == RELMQ__SQL_ORDERED && is_number(v) ? to_ordered(v, type) : to_text(v, stored);
	case RELMQ__FAMILY_CHOICE:
		return stored ? to_member(v, type->members) : to_text(v, false);
	case RELMQ__FAMILY_JSON:
		if (!stored)
			break;
		return v->kind == RELMQ__VALUE_TEXT && holds_document(v) ? NULL : to_json(v);
	case RELMQ__FAMILY_EXACT:
		return to_exact(v, places);
	case RELMQ__FAMILY_FLOAT:
	case RELMQ__FAMILY_DOUBLE:
		if (stored)
			return to_real(v, type->family == RELMQ__FAMILY_FLOAT, places);
		return to_compared_real(v, type);
	case RELMQ__FAMILY_YEAR:
		return to_year(v);
	case RELMQ__FAMILY_DATE:
		return stored ? to_instant(v, places, true) : to_compared_date(v);
	case RELMQ__FAMILY_DATETIME:
	case RELMQ__FAMILY_TIME:
		return role == RELMQ__SQL_MATCHED ? to_matched_time(v, type) : to_time(v, type, places);
	}
	return to_unknown(v);
}

static const char *to_use(datum *v, const relmq__sql_use *use, const relmq__sql_type *type)
{
	if (use->computed)
		return type->family == RELMQ__FAMILY_EXACT ? to_exact(v, type->places) : to_number(v);
	if (use->role == RELMQ__SQL_COUNTED)
		return to_exact(v, 0);
	if (use->role == RELMQ__SQL_DATED)
		return to_instant(v, ANY_PLACES, false);
	return to_type(v, use->role, type);
}

const char *relmq__sql_convert(relmq__sql_datum *v, const relmq__sql_use *use, const relmq__sql_type *type)
{
	const char *wrong = v->kind != RELMQ__VALUE_NULL ? to_use(v, use, type) : NULL;
	if (wrong == NULL && use->quoted && v->kind != RELMQ__VALUE_NULL)
		return to_text(v, true);
	/* Text in a branch of IF or CASE may be no number or time, as in IF(:x = '', NULL, :x). If it is used, the
	 * server objects. */
	return use->guarded && v->kind == RELMQ__VALUE_TEXT && (wrong == no_number || wrong == no_time) ? NULL : wrong;
}
