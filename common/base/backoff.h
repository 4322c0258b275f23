/* base/backoff.h - how long to wait before the next try. */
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

#endif
