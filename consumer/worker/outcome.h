/* consumer/worker/outcome.h - how a delivery leaves its worker: back to the receiver or the key scheduler, or first to
 * the failure publisher. Records failures in message_failure. Knows no handler. */
#ifndef RELMQ_CONSUMER_WORKER_OUTCOME_H
#define RELMQ_CONSUMER_WORKER_OUTCOME_H

#include "consumer/admission/deferred.h"
#include "consumer/failure/recorder.h"
#include "consumer/threads/mailboxes.h"
#include "consumer/worker/worker_queue.h"

typedef struct relmq__outcomes {
	relmq__work_queue *queues;
	relmq__mailboxes *mailboxes;
	relmq__totals *stats;
	relmq__worker *worker;
	relmq__worker_queue *queue;
	relmq__deferred deferred;
	relmq__recorder recorder;
	relmq__failure_list recovered; /* messages that are done after a failure ... */
	int64_t record_at_ms;          /* ... and when a busy worker records them */
	bool gave;                     /* deliveries were given back, and the receiver is not woken yet */
	bool effects;                  /* this turn had an effect */
} relmq__outcomes;

/** Takes a delivery with an outcome from the worker queue, and gives it to the next thread, which then owns it.
 *  RELMQ_EDB: the failure cannot be recorded now. The delivery stays in the worker queue in that state; try again. */
RELMQ_CHECK relmq_code relmq__outcomes_pass(relmq__outcomes *o, relmq_delivery *d, relmq_error *err);
/** Passes on a stale delivery. Unless its state is final already, the message is delivered again. */
void relmq__outcomes_drop(relmq__outcomes *o, relmq_delivery *d);
/** Gives an OPEN delivery back to the receiver, for the router. */
void relmq__outcomes_recall(relmq__outcomes *o, relmq_delivery *d);
/** Call after each turn: wakes the receiver once for all deliveries of the turn. */
void relmq__outcomes_tell(relmq__outcomes *o);

#endif
