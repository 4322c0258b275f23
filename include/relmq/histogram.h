/* relmq/histogram.h - a histogram of durations, used in the statistics of a relay and of a consumer. */
#ifndef RELMQ_HISTOGRAM_H
#define RELMQ_HISTOGRAM_H

#include <stdint.h>

#include <relmq/error.h>

#ifdef __cplusplus
extern "C" {
#endif

/* clang-format off */
/** Upper bounds of the buckets, in milliseconds. One more bucket counts all longer durations. */
#define RELMQ_LATENCY_BOUNDS_MS(X) \
	X(1) X(2) X(3) X(5) X(7) X(10) X(15) X(20) X(30) X(50) X(70) X(100) X(150) \
	X(200) X(300) X(500) X(1000) X(2000) X(5000) X(10000) X(30000) X(60000)
/* clang-format on */
enum {
#define X(ms) +1
	/** The number of buckets. */
	RELMQ_LATENCY_BUCKETS = RELMQ_LATENCY_BOUNDS_MS(X) + 1
#undef X
};

/** Durations, counted in the buckets of RELMQ_LATENCY_BOUNDS_MS. */
typedef struct relmq_histogram {
	/** The number of durations, and their sum in microseconds. */
	uint64_t count, sum_us;
	uint64_t buckets[RELMQ_LATENCY_BUCKETS]; /**< the count of each bucket; not cumulative */
} relmq_histogram;
/** The initializer of a relmq_histogram. */
#define RELMQ_HISTOGRAM_INIT \
	{                    \
		0, 0,        \
		{            \
			0    \
		}            \
	}

/**
 * Find a quantile of the durations that were added between two readings. Any thread; never blocks.
 *
 * @param before the earlier reading; NULL: all durations count.
 * @param now    the later reading.
 * @param of     above 0 and at most 1, such as 0.99.
 * @return the upper bound of the quantile's bucket, in milliseconds; INT64_MAX for the last bucket. -1: no duration was
 *     added.
 */
RELMQ_API int64_t relmq_histogram_quantile_ms(const relmq_histogram *before, const relmq_histogram *now, double of);

#ifdef __cplusplus
}
#endif
#endif
