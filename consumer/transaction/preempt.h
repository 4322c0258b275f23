/* consumer/transaction/preempt.h - claims the id of a message in its place, so that the message is a duplicate whenever
 * it comes. Respects the claims of every kind of handler, with a lock or with a lease. Knows no sagas and no AMQP. */
#ifndef RELMQ_CONSUMER_TRANSACTION_PREEMPT_H
#define RELMQ_CONSUMER_TRANSACTION_PREEMPT_H

#include "consumer/transaction/inbox.h"

typedef enum relmq__id_history {
	/* The caller's transaction has now claimed the id. */
	RELMQ__ID_UNKNOWN, /* the message never came, was rolled back, or is forgotten */
	RELMQ__ID_BEGUN,   /* a start was recorded, and no end */
	/* Nothing was changed. */
	RELMQ__ID_LEASED,   /* an external handler has the message now */
	RELMQ__ID_DONE,     /* the message has had its effect */
	RELMQ__ID_PREEMPTED /* an earlier call has claimed the id */
} relmq__id_history;

/** Call inside a transaction, which keeps the row locked; a rollback takes the claim back. After a claim with
 *  `has_effect`, later calls find DONE, and otherwise PREEMPTED. Waits a second for a transaction that has the id, and
 *  then returns RELMQ_EDB as a conflict. */
RELMQ_CHECK relmq_code relmq__inbox_preempt(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, bool has_effect, relmq__id_history *found, relmq_error *err);

/** The same claim for a repair. `replaced`: the message will not run, and no handler has had it since `settled_us`.
 *  Otherwise nothing was changed. The row of a message that was done before that time stays as it is. */
RELMQ_CHECK relmq_code relmq__inbox_replace(relmq__db *db, relmq__buf *sql, relmq__inbox_key key, const char *repair_id,
    int64_t settled_us, bool *replaced, relmq_error *err);

#endif
