/* base/histogram.h - a histogram of durations. Any thread may add and read. */
#ifndef RELMQ_BASE_HISTOGRAM_H
#define RELMQ_BASE_HISTOGRAM_H

#include <stdatomic.h>

#include <relmq/histogram.h>

/* A zeroed struct is an empty histogram. */
typedef struct relmq__histogram {
	_Atomic uint64_t sum_us;
	_Atomic uint64_t buckets[RELMQ_LATENCY_BUCKETS];
} relmq__histogram;

/** Adds `count` durations of `us` each. A negative duration counts as 0. */
void relmq__histogram_add(relmq__histogram *h, int64_t us, uint64_t count);
void relmq__histogram_read(const relmq__histogram *h, relmq_histogram *out);
/** The quantile `of` (0.5, 0.99) of the durations added between two readings, as its bucket's upper bound in
 *  milliseconds. -1: no duration was added, or the quantile is above the last bound. */
int64_t relmq__histogram_quantile_ms(const relmq_histogram *before, const relmq_histogram *now, double of);

#endif
