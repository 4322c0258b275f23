/* consumer/report/reporter.h - the thread that writes a consumer's reports. It has its own database session, because
 * all workers may be in handlers for hours. It owns all memory that it uses, so a consumer can stop and be freed while
 * the reporter still waits for a silent server. */
#ifndef RELMQ_CONSUMER_REPORT_REPORTER_H
#define RELMQ_CONSUMER_REPORT_REPORTER_H

#include "base/failpoint.h"
#include "consumer/report/tally.h"
#include "db/session.h"
#include "settings/settings.h"

typedef struct relmq__reporter relmq__reporter;

/** NULL: out of memory. Call relmq__reporter_name_queue() for each queue before relmq__reporter_start(). */
relmq__reporter *relmq__reporter_new(
    const relmq__settings *settings, relmq__totals *stats, size_t queues, size_t workers);
void relmq__reporter_name_queue(relmq__reporter *r, size_t queue, const relmq__consumer_queue *settings);
/** The id of this process in its rows of relmq_consumer. */
const char *relmq__reporter_id(const relmq__reporter *r);
/** Borrowed until relmq__reporter_release(). */
relmq__tally *relmq__reporter_tally(relmq__reporter *r);
bool relmq__reporter_start(relmq__reporter *r);

/** Notes that a worker has opened or lost its session. The reporter connects only while all workers have one, so that
 *  it does not take the last session that the server allows. */
void relmq__reporter_worker_up(relmq__reporter *r, bool up);
/** Notes why a thread got no session. If the server's limit is the reason, then until all threads have one the reports
 *  say so, and the reporter gives its own session up. */
void relmq__reporter_refused(relmq__reporter *r, const relmq__error *err);
/** Notes why a thread has no broker connection. If the broker's limit is the reason, the reports say so for twice
 *  RELMQ__ASK_BROKER_AGAIN_MS, within which each thread tries again. */
void relmq__reporter_broker_failed(relmq__reporter *r, const relmq__error *err);
/** The same for a thread that publishes. The reports also tell of refused credentials, because the process stays
 *  subscribed with an expired token, and would look healthy. */
void relmq__reporter_sender_failed(relmq__reporter *r, const relmq__error *err);
#define RELMQ__ASK_BROKER_AGAIN_MS RELMQ_FAIL_NUMBER("receiver.ask_again_ms", 10000)
/** When a limit of the broker last refused a connection; 0: never. */
int64_t relmq__reporter_at_limit_ms(const relmq__reporter *r);
/** A reporter without a session writes the reports that are due through `db`, on the caller's thread. Call often, with
 *  an open session and outside a transaction. A failure is left to the caller's next statement. */
void relmq__reporter_lend(relmq__reporter *r, relmq__db *db);
/** Notes whether the queue is subscribed. A change is reported at once. */
void relmq__reporter_subscribed(relmq__reporter *r, size_t queue, bool subscribed);
/** Notes the state of the queue's partitions. A change of the subscriptions or of the number is reported at once. The
 *  partitions below `highest` count as part of the queue. */
void relmq__reporter_partitions(
    relmq__reporter *r, size_t queue, const relmq__report_partitions *now, unsigned highest);
/** Notes what this process wants for the queue. A change of `failing` or `stopped_for_us` is reported at once. */
void relmq__reporter_wants(relmq__reporter *r, size_t queue, const relmq__report_wants *now);
/** Notes the queue's unacknowledged deliveries; `at_ms` is by the monotonic clock. */
void relmq__reporter_unacked(relmq__reporter *r, size_t queue, relmq__report_unacked now);
/** Whether `relmq run --until-idle` waits for this process to report that it is idle. */
bool relmq__reporter_is_awaited(const relmq__reporter *r);
/** For how long the reporter has now been waiting for the database. Its statements are short, unlike a handler's. */
int64_t relmq__reporter_waits_ms(const relmq__reporter *r);

/** Asks for the last report. Does not block. */
void relmq__reporter_stop(relmq__reporter *r);
/** Waits up to a second for the reporter's thread. After that the thread logs nothing, and ends by its own
 *  time-outs. */
void relmq__reporter_await(relmq__reporter *r);
void relmq__reporter_release(relmq__reporter *r); /* NULL is a no-op */

#endif
