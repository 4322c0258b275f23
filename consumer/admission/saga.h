/* consumer/admission/saga.h - decides whether a command or an undo goes to its handler. A message that does is
 * run like any other, by every kind of handler and in batches. README.md has the rules. Knows no AMQP and no thread. */
#ifndef RELMQ_CONSUMER_ADMISSION_SAGA_H
#define RELMQ_CONSUMER_ADMISSION_SAGA_H

#include "consumer/queue/work_queue.h"

typedef struct relmq__participant {
	const relmq__consumer_settings *settings;
	const relmq__work_queue *queue;
	int64_t clock_ahead_us; /* the database's clock minus the monotonic clock; 0: not known yet */
} relmq__participant;

/** Call outside a transaction, before each run of ds[0..*n) (all OPEN, one queue, no id twice). Keeps in `ds`, in
 *  their order, the deliveries that may go to the handler. Commands cost no round trip, and all undos together one
 *  read and at most one transaction.
 *
 * Each of the others is COMMITTED or DUPLICATE and answered, which sets *finished; or REJECT with a reason; or still
 *  OPEN, and waits until not_before_ms or behind an earlier delivery of its key.
 *
 * After an error `ds` and its deliveries are unchanged. RELMQ_EDB: an outage or a conflict. */
RELMQ_CHECK relmq_code relmq__participant_admit(const relmq__participant *p, relmq__db *db, relmq__buf *sql,
    relmq_delivery **ds, size_t *n, bool *finished, relmq_error *err);

#endif
