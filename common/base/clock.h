/* base/clock.h - the monotonic clock of this process, and durations as people write them: "20ms", "5s", "7d". This
 * clock only ever makes a program stop work earlier; the database's clock decides what is due or expired. */
#ifndef RELMQ_BASE_CLOCK_H
#define RELMQ_BASE_CLOCK_H

#include <pthread.h>
#include <stdint.h>

int64_t relmq__now_us(void);
int64_t relmq__now_ms(void);

/** Initializes a condition variable whose pthread_cond_timedwait() takes a time of this clock. */
void relmq__cond_init(pthread_cond_t *cond);

enum { RELMQ__DURATION_SIZE = 24 };

/** Parses a duration into milliseconds; -1: malformed. Leading zeros ("05s") are malformed. */
int64_t relmq__duration_ms(const char *text);
/** Writes the shortest exact form of a duration: 60000 is "1m". */
void relmq__duration_text(int64_t ms, char out[RELMQ__DURATION_SIZE]);

#endif
