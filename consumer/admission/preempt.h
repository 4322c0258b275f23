/* consumer/admission/preempt.h - claims the id of a message in its place, so that the message is a duplicate whenever
 * it comes. Respects the claims of every kind of handler, with a lock or with a lease. Knows no sagas and no AMQP. */
#ifndef RELMQ_CONSUMER_ADMISSION_PREEMPT_H
#define RELMQ_CONSUMER_ADMISSION_PREEMPT_H

#include "consumer/inbox/inbox.h"

typedef enum relmq__id_history {
	/* The id can be claimed. */
	RELMQ__ID_UNKNOWN, /* the message never came, was rolled back, or is forgotten */
	RELMQ__ID_BEGUN,   /* a start was recorded, and no end */
	/* It cannot. The last two are final. */
	RELMQ__ID_LEASED,   /* an external handler has the message now */
	RELMQ__ID_DONE,     /* the message has had its effect */
	RELMQ__ID_PREEMPTED /* the id was claimed in its place */
} relmq__id_history;

typedef struct relmq__preemption {
	relmq__inbox_key key;
	relmq__id_history found;
	bool wanted;     /* claim the id, if it can be claimed */
	bool has_effect; /* later reads find DONE, and not PREEMPTED */
} relmq__preemption;

/** Sets `found` of each, by one read that locks nothing. Sorts `ps` as a batch's claims are sorted. Sets
 *  `has_effect` of a BEGUN message whose handler or service has committed by itself. */
RELMQ_CHECK relmq_code relmq__preempt_read(
    relmq__db *db, relmq__buf *sql, relmq__preemption **ps, size_t n, relmq_error *err);
/** Will the id be claimed? */
bool relmq__preempt_claims(const relmq__preemption *p);
/** Makes the claims inside a transaction. Waits a second for a transaction that has one of the ids. RELMQ_EDB as a
 *  conflict: that wait was in vain, or a row is no longer as it was read. */
RELMQ_CHECK relmq_code relmq__preempt_write(
    relmq__db *db, relmq__buf *sql, relmq__preemption *const *ps, size_t n, relmq_error *err);

/** The same claim for a repair, inside a transaction. `replaced`: the message will not run, and no handler has had it
 *  since `settled_us`. Otherwise nothing was changed. The row of a message that was done before that time stays as it
 *  is. */
RELMQ_CHECK relmq_code relmq__inbox_replace(relmq__db *db, relmq__buf *sql, relmq__inbox_key key, const char *repair_id,
    int64_t settled_us, bool *replaced, relmq_error *err);

#endif
