/* consumer/stats.c - see stats.h. */
#include "consumer/stats.h"

#include "base/clock.h"

void relmq__engine_stats_effect(relmq__engine_stats *s, int64_t created_us)
{
	int64_t ahead_us = atomic_load_explicit(&s->clock_ahead_us, memory_order_relaxed);
	if (ahead_us != 0)
		relmq__histogram_add(&s->latency, relmq__now_us() + ahead_us - created_us, 1);
}

static void add_tiers(relmq__buf *out, const relmq_consumer_stats *now)
{
	size_t n = RELMQ_TIERS_MAX;
	while (n > 0 && now->retried_by_tier[n - 1] == 0)
		n--;
	relmq__buf_adds(out, ",\"retried_by_tier\":[");
	for (size_t i = 0; i < n; i++)
		relmq__buf_addf(out, "%s%llu", i > 0 ? "," : "", (unsigned long long) now->retried_by_tier[i]);
	relmq__buf_adds(out, "]");
}

static unsigned long long per(uint64_t sum, uint64_t count)
{
	return count > 0 ? sum / count : 0;
}

void relmq__engine_stats_json(relmq__buf *out, const relmq_consumer_stats *before, const relmq_consumer_stats *now)
{
	const relmq_histogram *h = &now->handler, *was = &before->handler;
	const char *between = "{";
#define X(name)                                                                                \
	relmq__buf_addf(out, "%s\"" #name "\":%llu", between, (unsigned long long) now->name); \
	between = ",";
	RELMQ__CONSUMER_COUNTERS(X)
	RELMQ__CONSUMER_GAUGES(X)
	X(workers_up)
	X(broker_up)
#undef X
	add_tiers(out, now);
	/* No %f: an application's locale may write a comma. */
	unsigned long long tenths = per(10 * (now->effects - before->effects), now->batches - before->batches);
	relmq__buf_addf(out,
	    ",\"batch_mean\":%llu.%llu,\"handler_mean_us\":%llu,\"handler_p99_ms\":%lld,"
	    "\"p50_ms\":%lld,\"p99_ms\":%lld}",
	    tenths / 10, tenths % 10, per(h->sum_us - was->sum_us, h->count - was->count),
	    (long long) relmq__histogram_quantile_ms(was, h, 0.99),
	    (long long) relmq__histogram_quantile_ms(&before->latency, &now->latency, 0.5),
	    (long long) relmq__histogram_quantile_ms(&before->latency, &now->latency, 0.99));
}
