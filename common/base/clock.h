/* base/clock.h - the monotonic clock of this process, and durations as people write them: "5s", "1h30m", "1.5 s". This
 * clock only ever makes a program stop work earlier; the database's clock decides what is due or expired. */
#ifndef RELMQ_BASE_CLOCK_H
#define RELMQ_BASE_CLOCK_H

#include <pthread.h>
#include <stdint.h>

int64_t relmq__now_us(void);
int64_t relmq__now_ms(void);

/** Initializes a condition variable whose pthread_cond_timedwait() takes a time of this clock. */
void relmq__cond_init(pthread_cond_t *cond);

enum { RELMQ__DURATION_SIZE = 24, RELMQ__DURATION_PATTERN_SIZE = 512 };

/** Parses a duration: numbers with units, the largest unit first. A number may have decimals, and blanks may stand
 *  around it. Returns NULL, or why the text is refused, as advice; *ms is then -1. */
const char *relmq__duration_parse(const char *text, int64_t *ms);
/** The milliseconds of relmq__duration_parse(). */
int64_t relmq__duration_ms(const char *text);
/** Writes a regular expression that every duration matches. */
void relmq__duration_pattern(char out[RELMQ__DURATION_PATTERN_SIZE]);
/** Writes the shortest exact form of a duration: 60000 is "1m". */
void relmq__duration_text(int64_t ms, char out[RELMQ__DURATION_SIZE]);

#endif
