/* consumer/worker/context.h - the private data of a worker thread, and its database session: opening the session, and
 * recovering after a failure. */
#ifndef RELMQ_CONSUMER_WORKER_CONTEXT_H
#define RELMQ_CONSUMER_WORKER_CONTEXT_H

#include "base/outage.h"
#include "consumer/external/external.h"
#include "consumer/transaction/transaction.h"
#include "consumer/worker/outcome.h"
#include "consumer/worker/upkeep.h"

typedef struct relmq__worker_context {
	const relmq__worker_env *env;
	relmq__worker *self;
	relmq__db db;
	relmq__transaction transaction;
	relmq__external external;
	relmq__outcomes outcomes;
	relmq__outage outage;                  /* no session can be opened */
	relmq__outage trouble;                 /* a session opens, but fails at work */
	relmq__session_slot slot, second_slot; /* of its own session, and of that for steps */
	unsigned recoveries, failovers;        /* the engine's, at the last try to open a session */
	bool up;
	bool inbox_seen;
	bool needs_two, lacks_second; /* a step was once refused its session; the worker waits for it now */
	unsigned conflicts;
	uint64_t passed;           /* transactions that succeeded */
	relmq__worker_queue queue; /* all deliveries of this worker */
	relmq_delivery **picked;   /* those that run now or next */
	size_t picked_count, batch_max;
	relmq__upkeep upkeep;
} relmq__worker_context;

/** Tells the receiver whether this worker has a database session. */
void relmq__worker_set_up(relmq__worker_context *w, bool up);
/** For a worker without a session: the time until its next try. */
int64_t relmq__worker_open_wait_ms(const relmq__worker_context *w);
/** Call between transactions. False: there is no session now. A fatal fault in the schema or in a handler stops the
 *  consumer. */
bool relmq__worker_open_session(relmq__worker_context *w);
/** After a transaction that failed through no fault of its messages. */
void relmq__worker_recover(relmq__worker_context *w, const relmq_error *err);
/** After a transaction that succeeded. */
void relmq__worker_succeeded(relmq__worker_context *w);

#endif
