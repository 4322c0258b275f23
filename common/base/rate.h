/* base/rate.h - limits events to a number per second, evenly spaced and without a timer. For one thread. */
#ifndef RELMQ_BASE_RATE_H
#define RELMQ_BASE_RATE_H

#include <stdbool.h>
#include <stdint.h>

typedef struct relmq__rate {
	int64_t per_s;   /* 0: no limit                                   */
	int64_t next_ns; /* when the next event is due */
} relmq__rate;

/** True when an event is allowed at `now_us`; the event is then counted. Events not used in the last 20 ms stay
 *  available: without that, a caller that sleeps for whole milliseconds could not reach the rate. */
bool relmq__rate_take(relmq__rate *r, int64_t now_us);
/** Microseconds until the next event is allowed; 0: now. */
int64_t relmq__rate_wait_us(const relmq__rate *r, int64_t now_us);

#endif
