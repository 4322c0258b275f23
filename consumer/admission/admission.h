/* consumer/admission/admission.h - whether a saga's message, a repair or a copy goes to its handler. */
#ifndef RELMQ_CONSUMER_ADMISSION_ADMISSION_H
#define RELMQ_CONSUMER_ADMISSION_ADMISSION_H

#include "consumer/delivery/delivery.h"
#include "consumer/failure/recorder.h"
#include "consumer/queue/work_queue.h"
#include "db/session.h"

/* --- participant.c --------------------------------------------------------------------------- */

/* Decides whether a saga's command or undo goes to its handler. If so, it runs like any other message, with every kind
 * of handler and in batches. README.md has the rules. Knows no AMQP and no thread. */

typedef struct relmq__participant {
	const relmq__consumer_settings *settings;
	relmq__work_queue *queue;
	int64_t clock_ahead_us; /* the database's clock minus the monotonic clock; 0: not known yet */
} relmq__participant;

/** Call outside a transaction, before each run of ds[0..*n) (all QUEUED, one queue, no id twice). Keeps in `ds`, in
 *  their order, the deliveries that may go to the handler. Commands cost no round trip, and all undos together one
 *  read and at most one transaction.
 *
 * Each of the others is COMMITTED or DUPLICATE and answered, which sets *finished; or REJECT with a reason; or still
 *  QUEUED, and waits until not_before_ms or behind an earlier delivery of its key.
 *
 * After an error `ds` and its deliveries are unchanged. RELMQ_EDB: an outage or a conflict. */
[[nodiscard]] relmq_code relmq__participant_admit(const relmq__participant *p, relmq__db *db, relmq__buf *sql,
    relmq_delivery **ds, size_t *n, bool *finished, relmq__error *err);

/* --- repair.c -------------------------------------------------------------------------------- */

/* Decides whether a repair goes to its handler. The claim of the original is committed first, so no kind of handler has
 * to know of a second id. admin/checks/repair/README.md has the rules. Knows no thread. */

/** Call after the look for a delivery's step of once_per. No repair is a duplicate by its step: it finds that step
 *  unfinished, or moves to REJECT with a reason. */
void relmq__repair_judge_step(relmq_delivery *d);

/** Call outside a transaction, before each run of a QUEUED repair. It stays QUEUED if it may run. Otherwise it is
 *  DUPLICATE, or REJECT with a reason, and has claimed nothing. RELMQ_EDB: an outage or a conflict. */
[[nodiscard]] relmq_code relmq__repair_admit(relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq__error *err);

/* --- copies.c -------------------------------------------------------------------------------- */

/* Lets the copies of a failing message share one series of attempts and one parking. README.md has the rules. Both
 * functions are called outside a transaction. If message_failure cannot be read, they drop nothing. */

/** Call before QUEUED deliveries of one queue run. True: some have become DUPLICATE or REJECT. Usually needs no
 *  round trip. */
bool relmq__copies_drop(relmq__recorder *r, relmq__work_queue *q, relmq_delivery *const *ds, size_t n);
/** Call after RETRY or REJECT, before the failure is recorded. True: the delivery is DUPLICATE now. */
bool relmq__copies_drop_failed(relmq__recorder *r, relmq__work_queue *q, relmq_delivery *d, bool retries);

#endif
