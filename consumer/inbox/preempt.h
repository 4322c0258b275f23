/* consumer/inbox/preempt.h - lets one message claim the id of another, which is then a duplicate whenever it arrives.
 * Respects the claims of every kind of handler, with a lock or with a lease. Knows no sagas and no AMQP. */
#ifndef RELMQ_CONSUMER_INBOX_PREEMPT_H
#define RELMQ_CONSUMER_INBOX_PREEMPT_H

#include "consumer/inbox/inbox.h"

typedef enum relmq__id_history {
	/* With these two histories, the id can be claimed. */
	RELMQ__ID_UNKNOWN, /* the message never came, was rolled back, or its id is purged */
	RELMQ__ID_BEGUN,   /* a start was recorded, and no end */
	/* With these three, the id cannot be claimed. DONE and PREEMPTED never change. */
	RELMQ__ID_LEASED,   /* an external handler has the message now */
	RELMQ__ID_DONE,     /* the message has had its effect */
	RELMQ__ID_PREEMPTED /* the id was claimed in the message's place */
} relmq__id_history;

typedef struct relmq__preemption {
	relmq__inbox_key key;
	relmq__id_history found;
	bool has_token;  /* the message is BEGUN, and its handler has ended its transaction */
	bool wanted;     /* claim the id, if it can be claimed */
	bool has_effect; /* the claim is to read as RELMQ__ID_DONE, not as RELMQ__ID_PREEMPTED */
} relmq__preemption;

/** Sets `found` of each preemption, by one read that locks nothing. Sorts `ps` in the order in which a batch claims.
 *  Sets `has_effect` of a BEGUN message whose service has committed it. */
[[nodiscard]] relmq_code relmq__preempt_read(
    relmq__db *db, relmq__buf *sql, relmq__preemption **ps, size_t n, relmq__error *err);
/** Whether relmq__preempt_write() will claim this id. */
bool relmq__preempt_claims(const relmq__preemption *p);
/** Makes the claims inside a transaction. Waits a second for a transaction that has one of the ids. RELMQ_EDB as a
 *  conflict: that wait was in vain, or a row is no longer as it was read. */
[[nodiscard]] relmq_code relmq__preempt_write(
    relmq__db *db, relmq__buf *sql, relmq__preemption *const *ps, size_t n, relmq__error *err);

/** Claims a message's id for a repair, inside a transaction. *replaced: the message will not run, and no handler has
 *  had it since `settled_us`. Otherwise nothing was changed. The row of a message that was done before that time
 *  stays. */
[[nodiscard]] relmq_code relmq__inbox_replace(relmq__db *db, relmq__buf *sql, relmq__inbox_key key,
    const char *repair_id, int64_t settled_us, bool *replaced, relmq__error *err);

#endif
