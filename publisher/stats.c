/* publisher/stats.c - copies the atomic counters, and writes them as JSON. */
#include "publisher/stats.h"

#include <string.h>

#include "base/clock.h"
#include "json/write.h"

void relmq__stats_init(relmq__relay_stats *s)
{
	atomic_store(&s->oldest_ready_age_us, -1);
}

void relmq__stats_confirmed(relmq__relay_stats *s, uint64_t created_us)
{
	int64_t now = relmq__now_us() + atomic_load(&s->clock_ahead_us);
	relmq__histogram_add(&s->latency, now - (int64_t) created_us, 1);
}

void relmq__stats_read(const relmq__relay_stats *s, relmq_publisher_stats *out)
{
	memset(out, 0, sizeof(*out));
	out->struct_size = sizeof(*out);

#define X(name) out->name = atomic_load(&s->name);
	RELMQ__COUNTERS(X)
#undef X
#define X(name) out->name = (__typeof__(out->name)) atomic_load(&s->name);
	RELMQ__GAUGES(X)
#undef X
	out->oldest_ready_age_us = atomic_load(&s->oldest_ready_age_us);
	relmq__histogram_read(&s->latency, &out->latency);
}

void relmq__stats_json(relmq__buf *out, const relmq_publisher_stats *before, const relmq_publisher_stats *now)
{
	relmq__json_object(out, NULL);

#define X(name) relmq__json_uint(out, #name, (uint64_t) now->name);
	RELMQ__COUNTERS(X)
	RELMQ__GAUGES(X)
#undef X
	relmq__json_int(
	    out, "oldest_ready_age_ms", now->oldest_ready_age_us < 0 ? -1 : now->oldest_ready_age_us / 1000);
	relmq__json_int(out, "p50_ms", relmq__histogram_quantile_ms(&before->latency, &now->latency, 0.5));
	relmq__json_int(out, "p99_ms", relmq__histogram_quantile_ms(&before->latency, &now->latency, 0.99));
	relmq__json_end_object(out);
}
