/* base/instant.c - parses each form of a time into fields, and applies the offset. */
#include "base/instant.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/minmax.h"

#define DIGITS "0123456789"

enum { TEXT_MAX = 127, NS_DIGITS = 9, MILLION = 1'000'000 };

/* The text and the fields read so far. Each take function advances `at` over its part, and returns whether it is
 * there. */
typedef struct reader {
	const char *at;
	int year, month, day, hour, minute, second, ns, digits, places, offset_s;
	bool has_clock, has_zone;
} reader;

static bool take(reader *r, const char *text)
{
	bool found = strncmp(r->at, text, strlen(text)) == 0;
	r->at += found ? strlen(text) : 0;
	return found;
}

static bool take_one_of(reader *r, const char *bytes)
{
	bool found = *r->at != '\0' && strchr(bytes, *r->at) != NULL;
	r->at += found;
	return found;
}

static bool take_number(reader *r, size_t least, size_t most, int *out)
{
	size_t n = strspn(r->at, DIGITS);
	if (n < least)
		return false;
	*out = 0;
	for (size_t i = 0; i < n && i < most; i++)
		*out = *out * 10 + (*r->at++ - '0');
	return true;
}

/* Reads one of `names`, which have three letters each. Sets *out to its number, from 1. */
static bool take_name(reader *r, const char *names, int *out)
{
	for (*out = 1; *names != '\0'; names += 3, ++*out)
		if (take(r, (char[]){ names[0], names[1], names[2], '\0' }))
			return true;
	return false;
}

static bool take_fraction(reader *r)
{
	if (!take_one_of(r, ".,"))
		return true;

	size_t n = strspn(r->at, DIGITS);
	for (size_t i = 0; i < NS_DIGITS; i++)
		r->ns = r->ns * 10 + (i < n ? r->at[i] - '0' : 0);
	r->digits = (int) n;
	r->places = relmq__min(r->digits, RELMQ__INSTANT_PLACES);
	r->at += n;
	return n > 0;
}

static bool take_clock(reader *r)
{
	r->has_clock = true;
	if (strspn(r->at, DIGITS) == 6)
		return take_number(r, 2, 2, &r->hour) && take_number(r, 2, 2, &r->minute) &&
		    take_number(r, 2, 2, &r->second) && take_fraction(r);
	return take_number(r, 1, 2, &r->hour) && take(r, ":") && take_number(r, 1, 2, &r->minute) &&
	    (!take(r, ":") || (take_number(r, 1, 2, &r->second) && take_fraction(r)));
}

/* Reads the time zone; also true if there is none. A zone's name behind an offset is skipped. */
static bool take_zone(reader *r)
{
	int hours = 0, minutes = 0, seconds = 0;

	(void) take(r, " ");
	bool utc = take_one_of(r, "Zz") || take(r, "UTC") || take(r, "GMT"), west = *r->at == '-';
	bool offset = take_one_of(r, "+-");

	if (offset && !take_number(r, 2, 2, &hours))
		return false;
	if (offset && (take(r, ":") || strspn(r->at, DIGITS) > 0) && !take_number(r, 2, 2, &minutes))
		return false;
	if (offset && take(r, ":") && !take_number(r, 2, 2, &seconds))
		return false;
	r->offset_s = (west ? -1 : 1) * (hours * 3600 + minutes * 60 + seconds);
	r->has_zone = r->has_zone || utc || offset;

	bool go_name = offset && r->at[0] == ' ' && r->at[1] != '\0' && strchr(DIGITS, r->at[1]) == NULL;
	if (go_name || ((utc || offset) && r->at[0] == '['))
		r->at += strlen(r->at);

	return hours < 24 && minutes < 60 && seconds < 60;
}

static bool take_numeric(reader *r)
{
	bool compact = strspn(r->at, DIGITS) >= 8;
	if (!take_number(r, 4, 4, &r->year) || (!compact && !take_one_of(r, "-/.")) ||
	    !take_number(r, 1, 2, &r->month) || (!compact && !take_one_of(r, "-/.")) || !take_number(r, 1, 2, &r->day))
		return false;
	return *r->at == '\0' || ((take_one_of(r, "Tt ") || compact) && take_clock(r) && take_zone(r));
}

/* Reads a date with a month's name. Starts behind the day of the week. */
static bool take_worded(reader *r)
{
	static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
	bool has_day = take(r, ", ")
	    ? take_number(r, 1, 2, &r->day) && take(r, " ") && take_name(r, months, &r->month)
	    : take(r, " ") && take_name(r, months, &r->month) && take(r, " ") && take_number(r, 1, 2, &r->day);

	if (!has_day || !take(r, " "))
		return false;
	if (take_number(r, 4, 4, &r->year))
		return take(r, " ") && take_clock(r) && take_zone(r);
	return take_clock(r) && take_zone(r) && take(r, " ") && take_number(r, 4, 4, &r->year);
}

static bool start(reader *r, char copy[TEXT_MAX + 1], const char *text, size_t len)
{
	if (len == 0 || len > TEXT_MAX || memchr(text, '\0', len) != NULL)
		return false;
	memcpy(copy, text, len);
	copy[len] = '\0';
	*r = (reader){ .at = copy };
	return true;
}

bool relmq__instant_read(relmq__instant *t, const char *text, size_t len)
{
	char copy[TEXT_MAX + 1];
	reader r;
	int weekday;
	if (!start(&r, copy, text, len) ||
	    !(take_name(&r, "MonTueWedThuFriSatSun", &weekday) ? take_worded(&r) : take_numeric(&r)))
		return false;

	struct tm day = { .tm_year = r.year - 1900, .tm_mon = r.month - 1, .tm_mday = r.day };
	int64_t seconds = (int64_t) timegm(&day) + r.hour * 3600 + r.minute * 60 + r.second - r.offset_s;
	*t = (relmq__instant){ seconds * MILLION + r.ns / 1000, r.places, !r.has_clock, r.has_zone, r.offset_s, r.ns,
		r.digits };

	/* A day that does not exist shows by timegm() having moved it into another month. */
	return *r.at == '\0' && day.tm_mon == r.month - 1 && day.tm_mday == r.day && r.hour < 24 && r.minute < 60 &&
	    r.second < 60;
}

size_t relmq__instant_write(const relmq__instant *t, char out[RELMQ__INSTANT_SIZE])
{
	struct tm tm;
	int us = (int) ((t->us % MILLION + MILLION) % MILLION);
	time_t seconds = (time_t) ((t->us - us) / MILLION);
	if (gmtime_r(&seconds, &tm) == NULL || tm.tm_year < 1 - 1900 || tm.tm_year > 9999 - 1900 ||
	    snprintf(out, RELMQ__INSTANT_SIZE, "%04d-%02d-%02d %02d:%02d:%02d.%06d", tm.tm_year + 1900, tm.tm_mon + 1,
	        tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, us) >= RELMQ__INSTANT_SIZE)
		return 0;

	if (t->day_only)
		return strlen("2026-05-06");
	return strlen("2026-05-06 07:08:09") + (size_t) (t->places > 0 ? t->places + 1 : 0);
}

size_t relmq__instant_clock_length(const char *text, size_t len, int places)
{
	char copy[TEXT_MAX + 1];
	reader r;
	if (!start(&r, copy, text, len))
		return 0;

	(void) take(&r, "-");
	if (!take_number(&r, 1, 3, &r.hour) || (take(&r, " ") && !take_number(&r, 1, 2, &r.hour)) || !take(&r, ":") ||
	    !take_number(&r, 1, 2, &r.minute) || (take(&r, ":") && !take_number(&r, 1, 2, &r.second)))
		return 0;

	size_t whole = (size_t) (r.at - copy);
	if (*r.at == ',' || !take_fraction(&r) || *r.at != '\0' || r.minute >= 60 || r.second >= 60)
		return 0;

	places = relmq__min(places, r.places);
	return whole + (size_t) (places > 0 ? places + 1 : 0);
}
