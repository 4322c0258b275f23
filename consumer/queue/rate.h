/* consumer/queue/rate.h - keeps a queue's calls within its `rate`, over all processes. One for each queue; any thread.
 *
 * The queue's row has the time of the next call. A worker that is about to begin calls moves that time on, if it has
 * come. Nothing is reserved ahead, so a standby takes no share, and neither a start nor a kill causes a burst. */
#ifndef RELMQ_CONSUMER_QUEUE_RATE_H
#define RELMQ_CONSUMER_QUEUE_RATE_H

#include "db/session.h"

typedef struct relmq__call_rate {
	size_t burst;   /* the most calls that begin together; 0: the queue has no rate */
	int64_t gap_us; /* how far each call moves the time of the next call */
} relmq__call_rate;

typedef struct relmq__permit {
	int64_t wait_ms;         /* 0: the calls may begin now; else ask again after this time */
	int64_t was_us, next_us; /* the time of the next call, before and after this permit */
} relmq__permit;

/** `thousandths` is the rate, in thousandths of a call per second; 0: no limit. */
void relmq__call_rate_init(relmq__call_rate *r, int64_t thousandths);
/** May `calls` calls begin at `now_us`, if the next call is due at `next_us`? Uses no clock and no database. */
relmq__permit relmq__call_rate_plan(const relmq__call_rate *r, size_t calls, int64_t next_us, int64_t now_us);

/** Asks to begin up to `burst` calls. Call outside a transaction. RELMQ_EDB: an outage, or the queue's row is
 *  locked. */
[[nodiscard]] relmq_code relmq__call_rate_ask(
    const relmq__call_rate *r, relmq__db *db, const char *queue, size_t calls, relmq__permit *out, relmq__error *err);
/** Takes back a permit whose calls were all unneeded. A database failure shows at the caller's next statement. */
void relmq__call_rate_give_back(relmq__db *db, const char *queue, const relmq__permit *permit);

#endif
