/* base/backoff.h - how long to wait: before the next try, after background work, and to keep to a rate. */
#ifndef RELMQ_BASE_BACKOFF_H
#define RELMQ_BASE_BACKOFF_H

#include <stdint.h>

/* Delays for reconnects: random, below a doubling and capped bound, so that many processes do not reach a recovering
 * server at the same moment. */
typedef struct relmq__backoff {
	int64_t first_ms;
	int64_t cap_ms;
	unsigned failures;
} relmq__backoff;

/** Next delay: uniform in [bound/2, bound], bound = min(first << failures, cap). */
int64_t relmq__backoff_next_ms(relmq__backoff *b);
void relmq__backoff_reset(relmq__backoff *b);

/** Returns `ms`, made up to a fifth shorter or longer at random. */
int64_t relmq__jitter_ms(int64_t ms);

/** The pause after background work that took `took_ms`: `factor` times as long, but ten seconds at most, because the
 *  time may be that of a stalled server. */
int64_t relmq__rest_ms(int64_t took_ms, int64_t factor);

/** Uniform in [0, bound); a per-thread generator seeded by the kernel; not for secrets. */
uint64_t relmq__random_below(uint64_t bound);

/* Limits events to a number per second, evenly spaced and without a timer. For one thread. */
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
