/* consumer/worker/agreement.h - keeps this process in line with each queue's row and with the queue's other processes:
 * the inbox's name, the prefetch, on_retry, the clock of an outage, who steps down, a pause by hand, and new bindings.
 * It writes `agreed` of each work queue. Any worker that has a session and is between two turns does this;
 * ../queue/README.md has the rules. */
#ifndef RELMQ_CONSUMER_WORKER_AGREEMENT_H
#define RELMQ_CONSUMER_WORKER_AGREEMENT_H

#include "consumer/threads/session_pool.h"
#include "records/queues/queue_row.h"
#include "records/routes/bindings.h"

typedef struct relmq__agreement relmq__agreement;

/** Borrows its arguments, and tells the pool's reporter what this process wants. NULL: out of memory. To be freed. */
relmq__agreement *relmq__agreement_new(
    const relmq__settings *s, relmq__work_queue *queues, size_t count, relmq__session_pool *sessions);
/** Runs the first round. Call until it succeeds, before the first subscription.
 *  RELMQ_ECONFIG: a queue's `name` has changed when that is not safe. */
[[nodiscard]] relmq_code relmq__agreement_join(relmq__agreement *a, relmq__db *db, relmq__error *err);
/** Runs a round if one is due and no other worker runs it. RELMQ_EDB: the session is unusable.
 *  RELMQ_ESCHEMA: a table or a right is missing. */
[[nodiscard]] relmq_code relmq__agreement_tick(relmq__agreement *a, relmq__db *db, relmq__error *err);

/** Notes the queue's guarded bindings that this process's file lacks. */
void relmq__foreign_bindings_note(relmq__work_queue *q, const relmq__queue_rows *rows, const relmq__bindings *bindings);
/** Reads those bindings now, and not with the next round. */
[[nodiscard]] relmq_code relmq__foreign_bindings_renew(
    relmq__db *db, const relmq__settings *s, relmq__work_queue *q, relmq__error *err);
/** Is the delivery an event that only such a binding matches? */
bool relmq__foreign_bindings_match(relmq__work_queue *q, const relmq_delivery *d);
/** Does RabbitMQ give copies of an event to two queues with this queue's name in the inbox, as during a rename? */
bool relmq__bindings_give_copies(const relmq__work_queue *q, const relmq__queue_rows *rows, const relmq__bindings *all);
/** Makes the queue's postponed bindings that all live consumers have, for which it connects to the broker. */
[[nodiscard]] relmq_code relmq__own_bindings_complete(
    relmq__db *db, const relmq__settings *s, const relmq__work_queue *q, const relmq__bindings *all, relmq__error *err);

#endif
