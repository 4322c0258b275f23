/* base/histogram.c - counts in fixed buckets, and finds a quantile in them. */
#include "base/histogram.h"

#include <stddef.h>

#include "base/minmax.h"

static const int64_t bounds_ms[] = {
#define X(ms) ms,
	RELMQ_LATENCY_BOUNDS_MS(X)
#undef X
};
enum { BOUNDS = RELMQ_LATENCY_BUCKETS - 1 };

void relmq__histogram_add(relmq__histogram *h, int64_t us, uint64_t count)
{
	size_t at = 0;
	us = relmq__max(us, 0);
	while (at < BOUNDS && us > bounds_ms[at] * 1000)
		at++;
	atomic_fetch_add_explicit(&h->buckets[at], count, memory_order_relaxed);
	atomic_fetch_add_explicit(&h->sum_us, (uint64_t) us * count, memory_order_relaxed);
}

void relmq__histogram_read(const relmq__histogram *h, relmq_histogram *out)
{
	out->count = 0;
	out->sum_us = atomic_load(&h->sum_us);
	for (size_t i = 0; i < RELMQ_LATENCY_BUCKETS; i++) {
		out->buckets[i] = atomic_load(&h->buckets[i]);
		out->count += out->buckets[i];
	}
}

int64_t relmq__histogram_quantile_ms(const relmq_histogram *before, const relmq_histogram *now, double of)
{
	uint64_t total = now->count - before->count;
	uint64_t seen = 0;
	for (size_t i = 0; i < BOUNDS && total > 0; i++) {
		seen += now->buckets[i] - before->buckets[i];
		if ((double) seen >= of * (double) total)
			return bounds_ms[i];
	}
	return -1;
}

int64_t relmq_histogram_quantile_ms(const relmq_histogram *before, const relmq_histogram *now, double of)
{
	static const relmq_histogram empty = RELMQ_HISTOGRAM_INIT;
	before = before != NULL ? before : &empty;
	int64_t ms = relmq__histogram_quantile_ms(before, now, of);
	return ms < 0 && now->count != before->count ? INT64_MAX : ms;
}
