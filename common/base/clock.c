/* base/clock.c - reads CLOCK_MONOTONIC; parses and prints durations by one table of units. */
#include "base/clock.h"

#include <ctype.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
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
	const char *name;
	int64_t ms;
} unit;

static const unit units[] = { { "d", 86'400'000 }, { "h", 3'600'000 }, { "m", 60000 }, { "s", 1000 }, { "ms", 1 } };
enum { UNIT_COUNT = sizeof(units) / sizeof(units[0]) };

int64_t relmq__duration_ms(const char *text)
{
	int64_t n = 0;
	size_t i = 0;
	for (; isdigit((unsigned char) text[i]); i++) {
		if (n > (INT64_MAX - 9) / 10)
			return -1;
		n = n * 10 + (text[i] - '0');
	}

	if (i == 0 || (text[0] == '0' && i > 1))
		return -1;

	for (size_t u = 0; u < UNIT_COUNT; u++)
		if (strcmp(text + i, units[u].name) == 0)
			return n <= INT64_MAX / units[u].ms ? n * units[u].ms : -1;
	return -1;
}

void relmq__duration_text(int64_t ms, char out[RELMQ__DURATION_SIZE])
{
	size_t u = 0;
	while (u + 1 < UNIT_COUNT && (ms == 0 || ms % units[u].ms != 0))
		u++;
	(void) snprintf(out, RELMQ__DURATION_SIZE, "%lld%s", (long long) (ms / units[u].ms), units[u].name);
}
