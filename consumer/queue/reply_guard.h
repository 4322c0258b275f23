/* consumer/queue/reply_guard.h - keeps a request from directing its reply into a work queue of this database. A reply
 * goes out with the relay's rights, so it would reach a queue to which the request's sender may not publish. README.md
 * has the rule. Any thread may call these functions. */
#ifndef RELMQ_CONSUMER_QUEUE_REPLY_GUARD_H
#define RELMQ_CONSUMER_QUEUE_REPLY_GUARD_H

#include <pthread.h>

#include "consumer/delivery/delivery.h"
#include "records/queues/queue_row.h"
#include "records/queues/replies.h"
#include "settings/settings.h"

/** One for all queues of a consumer. Starts with `settings` and `lock`, and else as zero. */
typedef struct relmq__reply_guard {
	const relmq__settings *settings; /* which answers for its own queues */
	pthread_mutex_t lock;
	relmq__reply_target *recorded; /* answers for the queues of other files */
	size_t count;
} relmq__reply_guard;

/** Reads what the database's queues take, if `rows` has one that the configuration lacks. After a failure, the guard
 *  keeps what it knew. */
[[nodiscard]] relmq_code relmq__reply_guard_renew(
    relmq__reply_guard *guard, relmq__db *db, const relmq__queue_rows *rows, relmq__error *err);
/** Moves a delivery of the queue `entry` to REJECT if its reply_to is not allowed. It then has no role in a saga, so
 *  relmq sends no answer there either. Asks no server. */
void relmq__reply_guard_judge(relmq__reply_guard *guard, const relmq__consumer_queue *entry, relmq_delivery *d);
void relmq__reply_guard_end(relmq__reply_guard *guard);

#endif
