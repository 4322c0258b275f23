/* base/clock.c - reads CLOCK_MONOTONIC; parses and prints durations by one table of units. */
#include "base/clock.h"

#include <stdckdint.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

int64_t relmq__now_us(void)
{
	struct timespec now;
	(void) clock_gettime(CLOCK_MONOTONIC, &now);
	return (int64_t) now.tv_sec * 1'000'000 + now.tv_nsec / 1000;
}

int64_t relmq__now_ms(void)
{
	return relmq__now_us() / 1000;
}

void relmq__cond_init(pthread_cond_t *cond)
{
	pthread_condattr_t attr;
	(void) pthread_condattr_init(&attr);
	(void) pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	(void) pthread_cond_init(cond, &attr);
	(void) pthread_condattr_destroy(&attr);
}

typedef struct unit {
	const char *names; /* with | between them; relmq writes the first */
	int64_t ms;
} unit;

static const unit units[] = {
	{ "w|week|weeks", 604'800'000 },
	{ "d|day|days", 86'400'000 },
	{ "h|hr|hrs|hour|hours", 3'600'000 },
	{ "m|min|mins|minute|minutes", 60000 },
	{ "s|sec|secs|second|seconds", 1000 },
	{ "ms|msec|msecs|millisecond|milliseconds", 1 },
};
enum { DAYS = 1, UNIT_COUNT = sizeof(units) / sizeof(units[0]) };

static const char digits[] = "0123456789";
static const char too_long[] = "it is too long";
static const char too_fine[] = "it is no whole number of milliseconds";

/* Is the word of `len` bytes among the names, in any case? */
static bool is_named(const char *names, const char *word, size_t len)
{
	for (size_t n; (n = strcspn(names, "|")) > 0; names += n + (names[n] == '|'))
		if (n == len && strncasecmp(names, word, len) == 0)
			return true;
	return false;
}

/* Reads the unit behind a number, and steps over it. */
static const char *read_unit(const char **at, const unit **found)
{
	const char *word = *at + strspn(*at, " ");
	size_t len = strspn(word, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");
	*at = word + len;

	if (*word == ',')
		return "write decimals with a point, and thousands without a separator";
	if (len == 0)
		return "each number needs its unit";
	if (is_named("mo|month|months|y|yr|year|years", word, len))
		return "months and years differ in length: write days";

	for (const unit *u = units; u < units + UNIT_COUNT; u++)
		if (is_named(u->names, word, len)) {
			*found = u;
			bool is_lower = strspn(word, "abcdefghijklmnopqrstuvwxyz") == len;
			return is_lower ? NULL : "write the unit in lower case; m is minutes"; /* M is often a month */
		}
	return "relmq does not know this unit";
}

/* The milliseconds that `count` digits behind a point stand for. No double is used, so that 4.35s is exact. */
static const char *read_decimals(const char *decimals, size_t count, const unit *u, int64_t *ms)
{
	enum { DECIMALS_MAX = 10 }; /* more never give whole milliseconds, not even of a week */
	int64_t numerator = 0, denominator = 1;

	if (count > 0 && u->ms == 1) /* to many people, 1.000ms is a second */
		return "milliseconds take no decimals";
	while (count > 0 && decimals[count - 1] == '0')
		count--;
	if (count > DECIMALS_MAX)
		return too_fine;

	for (size_t i = 0; i < count; i++) {
		numerator = numerator * 10 + (decimals[i] - '0');
		denominator *= 10;
	}
	*ms = numerator * u->ms / denominator;
	return numerator * u->ms % denominator == 0 ? NULL : too_fine;
}

/* Reads one number with its unit, and steps over them. */
static const char *read_part(const char **at, const unit **u, int64_t *ms)
{
	int64_t whole = 0, fraction = 0;
	const char *c = *at;
	if (strspn(c, digits) == 0)
		return "write a number and a unit, such as 90s, 1.5h or 1h30m";

	for (; *c >= '0' && *c <= '9'; c++)
		if (ckd_mul(&whole, whole, 10) || ckd_add(&whole, whole, *c - '0'))
			return too_long;

	size_t decimals = *c == '.' ? strspn(c + 1, digits) : 0;
	*at = decimals > 0 ? c + 1 + decimals : c;
	const char *why = read_unit(at, u);
	if (why == NULL)
		why = read_decimals(c + 1, decimals, *u, &fraction);
	if (why != NULL)
		return why;

	return ckd_mul(ms, whole, (*u)->ms) || ckd_add(ms, *ms, fraction) ? too_long : NULL;
}

const char *relmq__duration_parse(const char *text, int64_t *ms)
{
	int64_t sum = 0;
	const unit *last = NULL;
	*ms = -1;

	text += strspn(text, " ");
	do {
		int64_t part = 0;
		const unit *u = NULL;
		const char *why = read_part(&text, &u, &part);
		if (why != NULL)
			return why;
		if (last != NULL && u <= last)
			return "write each unit once, and the largest first";
		if (ckd_add(&sum, sum, part))
			return too_long;

		last = u;
		text += strspn(text, " ");
	} while (*text != '\0');

	*ms = sum;
	return NULL;
}

int64_t relmq__duration_ms(const char *text)
{
	int64_t ms = -1;
	(void) relmq__duration_parse(text, &ms);
	return ms;
}

void relmq__duration_pattern(char out[RELMQ__DURATION_PATTERN_SIZE])
{
	int len = snprintf(out, RELMQ__DURATION_PATTERN_SIZE, "^ *");
	for (const unit *u = units; u < units + UNIT_COUNT; u++)
		len += snprintf(out + len, RELMQ__DURATION_PATTERN_SIZE - (size_t) len, "([0-9]+%s *(%s) *)?%s",
		    u->ms > 1 ? "(\\.[0-9]+)?" : "", u->names, u->ms > 1 ? "" : "$");
}

void relmq__duration_text(int64_t ms, char out[RELMQ__DURATION_SIZE])
{
	const unit *u = &units[DAYS];
	while (u->ms > 1 && (ms == 0 || ms % u->ms != 0))
		u++;
	(void) snprintf(
	    out, RELMQ__DURATION_SIZE, "%lld%.*s", (long long) (ms / u->ms), (int) strcspn(u->names, "|"), u->names);
}
