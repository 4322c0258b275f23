/* publisher/stats.h - the numbers of a relay: counted by its two threads, read by any.
 * Knows no database and no AMQP. */
#ifndef RELMQ_PUBLISHER_STATS_H
#define RELMQ_PUBLISHER_STATS_H

#include <stdatomic.h>

#include <relmq/publisher.h>

#include "base/buf.h"
#include "base/histogram.h"

/* The relay's counters and gauges. relmq_publisher_stats in relmq/publisher.h explains each. */
#define RELMQ__COUNTERS(X)  \
	X(read)             \
	X(published)        \
	X(confirmed)        \
	X(refused_nack)     \
	X(refused_returned) \
	X(refused_channel)  \
	X(refused_local)    \
	X(abandoned)        \
	X(in_doubt)         \
	X(held)             \
	X(gone)             \
	X(purged)           \
	X(overtaken)
#define RELMQ__GAUGES(X) \
	X(in_flight)     \
	X(out)           \
	X(breakers_open) \
	X(shards)        \
	X(relays)        \
	X(database_up)   \
	X(broker_up)     \
	X(blocked)

typedef struct relmq__relay_stats {
#define X(name) _Atomic uint64_t name;
	RELMQ__COUNTERS(X)
	RELMQ__GAUGES(X)
#undef X
	_Atomic int64_t oldest_ready_age_us;
	_Atomic int64_t clock_ahead_us; /* the database's clock minus the process's monotonic clock */
	relmq__histogram latency;
} relmq__relay_stats;

/** Sets the members that do not start at 0; `s` must be zeroed. Other threads may already read `s`. */
void relmq__stats_init(relmq__relay_stats *s);
/** A row created at `created_us` (the database's clock, since 1970) was confirmed just now. */
void relmq__stats_confirmed(relmq__relay_stats *s, uint64_t created_us);
void relmq__stats_read(const relmq__relay_stats *s, relmq_publisher_stats *out);
/** Appends `now` as one JSON object. p50_ms and p99_ms cover the time since `before`. */
void relmq__stats_json(relmq__buf *out, const relmq_publisher_stats *before, const relmq_publisher_stats *now);

#endif
