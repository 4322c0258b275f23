/* consumer/worker/layout.h - whether a worker may run a delivery that came straight from its work queue. It may
 * only while the queue has no partitions, where earlier messages of the key could wait. Runs on a worker's thread and
 * session, so a queue without partitions needs no further session, and at most one statement a second. */
#ifndef RELMQ_CONSUMER_WORKER_LAYOUT_H
#define RELMQ_CONSUMER_WORKER_LAYOUT_H

#include "consumer/worker/worker.h"

/** Reads the layouts of all queues. Call now and then also without deliveries: partitions may hold a backlog. */
RELMQ_CHECK relmq_code relmq__worker_read_layouts(const relmq__worker_env *e, relmq__db *db, relmq_error *err);
/** Call before running deliveries of one queue. If they may not run, the queue's deliveries are recalled. */
RELMQ_CHECK relmq_code relmq__worker_check_layout(
    const relmq__worker_env *e, relmq__db *db, relmq_delivery *const *ds, size_t n, bool *may_run, relmq_error *err);
/** True if the worker must give the delivery back to the receiver, which passes it to the router. */
bool relmq__worker_must_return(const relmq__worker_env *e, const relmq_delivery *d);

#endif
