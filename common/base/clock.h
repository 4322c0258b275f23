/* base/clock.h - the monotonic clock of this process. This clock only ever makes a program stop work earlier; the
 * database's clock decides what is due or expired. */
#ifndef RELMQ_BASE_CLOCK_H
#define RELMQ_BASE_CLOCK_H

#include <stdint.h>

int64_t relmq__now_us(void); /* monotonic microseconds */
int64_t relmq__now_ms(void); /* monotonic milliseconds */
int64_t relmq__earlier(int64_t a, int64_t b);

#endif
