/* consumer/report/stats.h - the counters of a consumer, and their JSON form. Any thread may count and read. Knows no
 * database and no AMQP. */
#ifndef RELMQ_CONSUMER_REPORT_STATS_H
#define RELMQ_CONSUMER_REPORT_STATS_H

#include <stdatomic.h>

#include <relmq/consumer.h>

#include "base/buf.h"
#include "base/histogram.h"

/* The members of relmq_consumer_stats that are kept here; relmq/consumer.h says what they mean. */
#define RELMQ__CONSUMER_COUNTERS(X) \
	X(received)                 \
	X(effects)                  \
	X(duplicates)               \
	X(retried)                  \
	X(parked)                   \
	X(deferred)                 \
	X(dropped)                  \
	X(batches)                  \
	X(purged)                   \
	X(ids_reused)
#define RELMQ__CONSUMER_GAUGES(X) \
	X(in_flight)              \
	X(ladder_up)              \
	X(ladder_blocked)         \
	X(ladder_refusing)        \
	X(queues_failing)

typedef struct relmq__totals {
#define X(name) _Atomic uint64_t name;
	RELMQ__CONSUMER_COUNTERS(X)
	RELMQ__CONSUMER_GAUGES(X)
#undef X
	_Atomic uint64_t retried_by_tier[RELMQ_TIERS_MAX];
	_Atomic int64_t clock_ahead_us; /* the database's clock minus the monotonic clock; 0: not known yet */
	relmq__histogram handler, latency, due_latency;
	atomic_bool purge_refused; /* a worker has logged that the server refuses the purge */
} relmq__totals;

/** The time since 1970 by the database's clock. For a moment after the start, this host's clock stands in. */
int64_t relmq__totals_clock_us(const relmq__totals *s);

void relmq__totals_read(const relmq__totals *s, unsigned workers_up, bool broker_up, relmq_consumer_stats *out);
/** Writes one JSON object. Means and percentiles cover the time since `before`. */
void relmq__totals_json(relmq__buf *out, const relmq_consumer_stats *before, const relmq_consumer_stats *now);

#endif
