/* consumer/report/stats.c - reads a consumer's counters, and writes the statistics line. */
#include "consumer/report/stats.h"

#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "json/write.h"

int64_t relmq__totals_clock_us(const relmq__totals *s)
{
	int64_t ahead_us = atomic_load(&s->clock_ahead_us);
	return ahead_us != 0 ? relmq__now_us() + ahead_us : (int64_t) time(NULL) * 1'000'000;
}

void relmq__totals_read(const relmq__totals *s, unsigned workers_up, bool broker_up, relmq_consumer_stats *out)
{
	memset(out, 0, sizeof(*out));
	out->struct_size = sizeof(*out);
#define X(name) out->name = (__typeof__(out->name)) atomic_load(&s->name);
	RELMQ__CONSUMER_COUNTERS(X)
	RELMQ__CONSUMER_GAUGES(X)
#undef X
	for (size_t i = 0; i < RELMQ_TIERS_MAX; i++)
		out->retried_by_tier[i] = atomic_load(&s->retried_by_tier[i]);
	out->workers_up = workers_up;
	out->broker_up = broker_up;

	relmq__histogram_read(&s->handler, &out->handler);
	relmq__histogram_read(&s->latency, &out->latency);
	relmq__histogram_read(&s->due_latency, &out->due_latency);
}

static void add_tiers(relmq__buf *out, const relmq_consumer_stats *now)
{
	size_t n = RELMQ_TIERS_MAX;
	while (n > 0 && now->retried_by_tier[n - 1] == 0)
		n--;
	relmq__json_array(out, "retried_by_tier");
	for (size_t i = 0; i < n; i++)
		relmq__json_uint(out, NULL, now->retried_by_tier[i]);
	relmq__json_end_array(out);
}

static uint64_t per(uint64_t sum, uint64_t count)
{
	return count > 0 ? sum / count : 0;
}

void relmq__totals_json(relmq__buf *out, const relmq_consumer_stats *before, const relmq_consumer_stats *now)
{
	const relmq_histogram *h = &now->handler, *was = &before->handler;

	relmq__json_object(out, NULL);
#define X(name) relmq__json_uint(out, #name, now->name);
	RELMQ__CONSUMER_COUNTERS(X)
	RELMQ__CONSUMER_GAUGES(X)
	X(workers_up)
	X(broker_up)
#undef X
	add_tiers(out, now);
	uint64_t tenths = per(10 * (now->effects - before->effects), now->batches - before->batches);
	relmq__json_fixed(out, "batch_mean", (int64_t) tenths, 1);
	relmq__json_uint(out, "handler_mean_us", per(h->sum_us - was->sum_us, h->count - was->count));
	relmq__json_int(out, "handler_p99_ms", relmq__histogram_quantile_ms(was, h, 0.99));
	relmq__json_int(out, "p50_ms", relmq__histogram_quantile_ms(&before->latency, &now->latency, 0.5));
	relmq__json_int(out, "p99_ms", relmq__histogram_quantile_ms(&before->latency, &now->latency, 0.99));
	relmq__json_end_object(out);
}
