/* consumer/report/tally.h - what the threads of a consumer note about each queue, for the reporter. Any thread may note
 * and read. Knows no database and no connection. */
#ifndef RELMQ_CONSUMER_REPORT_TALLY_H
#define RELMQ_CONSUMER_REPORT_TALLY_H

#include "consumer/delivery/delivery.h"
#include "consumer/report/last_effect.h"
#include "consumer/report/stats.h"
#include "records/reports/report.h"

typedef struct relmq__tally relmq__tally;

/** Only relmq__tally_count() uses `stats`. A limit is a bottleneck only after `burst_ms`. NULL: out of memory. */
relmq__tally *relmq__tally_new(relmq__totals *stats, size_t queues, size_t workers, int64_t burst_ms);
void relmq__tally_free(relmq__tally *t); /* NULL is a no-op */

/** Counts a delivery in a final state, for its queue and in `stats`. */
void relmq__tally_count(relmq__tally *t, const relmq_delivery *d);
/** Notes that a handler has ended its transaction, and whether the effect may happen twice. `t` may be NULL. */
void relmq__tally_ended(relmq__tally *t, const relmq_delivery *d, bool may_repeat);
/** Notes that the delivery's own id has overruled id_from. */
void relmq__tally_id_from_unused(relmq__tally *t, const relmq_delivery *d);
/** Notes that once_per does not apply to the delivery, which is a saga's. */
void relmq__tally_once_per_unused(relmq__tally *t, const relmq_delivery *d);
/** Notes a worker's oldest delivery of each queue. `first` is the head of the worker queue, or NULL. A delivery's time
 *  runs from when it became the oldest, so a long worker queue that moves does not look stuck. */
void relmq__tally_oldest(relmq__tally *t, unsigned worker, const relmq_delivery *first);
/** Call after each turn of a worker, except of one that serves queues with `concurrency`. `behind`: the turn did some
 *  work, and left deliveries that wait for the worker. */
void relmq__tally_behind(relmq__tally *t, unsigned worker, bool behind);
/** Notes a transaction of a queue with `could_batch`, and how much of its time the handler took. */
void relmq__tally_single_run(relmq__tally *t, size_t queue, int64_t run_us, int64_t handler_us);
/** Notes the calls of a queue. `concurrency` is the configured value, or 0; `allowed` is less while the service is
 *  overloaded. `waiting`: a message could start, but for `allowed`. */
void relmq__tally_calls(relmq__tally *t, size_t queue, size_t concurrency, size_t allowed, bool waiting);
/** `too_few_keys`: there is room for more calls, but all of the `prefetch` deliveries wait for their keys. */
void relmq__tally_prefetch(relmq__tally *t, size_t queue, size_t prefetch, bool too_few_keys);
/** Notes how long the queue's rate makes a worker wait. That wait does not count as time of the worker's oldest
 *  delivery. `has_backlog`: the process has further deliveries of the queue. */
void relmq__tally_rate(relmq__tally *t, unsigned worker, size_t queue, int64_t wait_ms, bool has_backlog);
/** Notes when a pause by hand has ended, by the database's clock. No latency counts from an earlier time. */
void relmq__tally_resumed(relmq__tally *t, size_t queue, int64_t at_us);
/** Notes a pause of a queue, which ends by itself. */
void relmq__tally_pause(relmq__tally *t, size_t queue, int64_t until_ms, const char *reason);
/** Notes a failure that the service may have caused. It shows as a pause until a message is done, or until soon after
 *  `probed_ms`. `refused`: the service refuses the caller. */
void relmq__tally_failure(relmq__tally *t, size_t queue, int64_t probed_ms, bool refused, const char *reason);
/** Notes that the database has refused the statement of the delivery's handler, through no fault of the message. */
void relmq__tally_database_fault(relmq__tally *t, const relmq_delivery *d);
/** Ends what relmq__tally_failure() has noted: the service works, and the message was at fault. */
void relmq__tally_failure_over(relmq__tally *t, size_t queue);
/** Notes that no message waits, so no probe will come. Another process may have done the failed ones. */
void relmq__tally_nothing_waits(relmq__tally *t, size_t queue);
/** Notes whether the queue is subscribed. Returns true if that is a change. */
bool relmq__tally_subscribed(relmq__tally *t, size_t queue, bool subscribed);

/** For how many queues a pause or a failure, as noted above, still lasts. */
size_t relmq__tally_failing_queues(relmq__tally *t);
/** How many ids of the queue this process has made DONE: by their effects, or as duplicates by once_per. */
uint64_t relmq__tally_done(relmq__tally *t, size_t queue);
/** Has a worker ever had a delivery of the queue? */
bool relmq__tally_had_work(relmq__tally *t, size_t queue);
relmq__last_effect *relmq__tally_last_effect(relmq__tally *t);
/** Sets `subscribed`, `total`, `successes`, `failure`, `uncertain`, `ended`, `bottleneck` and
 *  `longest_*`. The times are by the monotonic clock. */
void relmq__tally_read(relmq__tally *t, size_t queue, relmq__report *out);

#endif
