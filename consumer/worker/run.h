/* consumer/worker/run.h - runs the deliveries that a worker has picked, and decides what a failure costs them: a
 * smaller batch, a pause, or an attempt. */
#ifndef RELMQ_CONSUMER_WORKER_RUN_H
#define RELMQ_CONSUMER_WORKER_RUN_H

#include "consumer/worker/context.h"

/** Runs w->picked, whose bodies are in memory. Deliveries without a recorded outcome stay in the worker queue. */
void relmq__worker_run(relmq__worker_context *w);
/** Records the outcomes of calls that have ended, and passes their deliveries on. False: the database failed. */
bool relmq__worker_settle_external(relmq__worker_context *w);

#endif
