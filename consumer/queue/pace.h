/* consumer/queue/pace.h - decides whether a failed call is the fault of its message or of the service, and how many
 * calls the service gets at once. One for each queue; any thread. Knows no handler, no database and no clock.
 *
 * A single answer cannot tell the two apart, so the other calls are the evidence. Until they speak against a message,
 * it is spared: it keeps its place and loses no attempt. */
#ifndef RELMQ_CONSUMER_QUEUE_PACE_H
#define RELMQ_CONSUMER_QUEUE_PACE_H

#include <pthread.h>
#include <stdatomic.h>

#include "consumer/delivery/delivery.h"

typedef enum relmq__call_end {
	RELMQ__CALL_ANSWERED, /* with any verdict: the service works */
	RELMQ__CALL_BLAMED,   /* with RETRY: the message is the cause of a failure */
	RELMQ__CALL_UNSENT,   /* without a verdict: the service never had the message */
	RELMQ__CALL_LOST,     /* without a verdict: the service ended, perhaps because of this message */
	RELMQ__CALL_FAILED,   /* with RETRY: the service is overloaded, or broke off */
	RELMQ__CALL_LATE,     /* with RETRY: no answer within handler_timeout */
	RELMQ__CALL_DENIED,   /* with REJECT: the service refuses the message, or the caller */
	RELMQ__CALL_BARRED    /* with or without a verdict: a proxy refuses the caller */
} relmq__call_end;

typedef enum relmq__trouble {
	RELMQ__TROUBLE_NONE,
	RELMQ__TROUBLE_DOWN,   /* the next call would fail too: pause the queue */
	RELMQ__TROUBLE_REFUSED /* the same, because the service refuses the caller */
} relmq__trouble;

enum { RELMQ__PACE_ROW = 3 }; /* so many different messages that fail in a row speak against the service */

typedef struct relmq__pace {
	size_t concurrency;             /* 0: not set; the window is not used */
	int64_t timeout_ms;             /* handler_timeout */
	_Atomic size_t allowed;         /* with `concurrency`: calls at once, now */
	_Atomic int64_t quiet_until_ms; /* the service has asked for a pause */
	pthread_mutex_t lock;           /* guards the members below */
	double window, threshold;       /* the window doubles with each round up to the threshold, then grows slowly */
	bool recovers;                  /* a call has succeeded since the window last shrank */
	uint64_t begun;                 /* calls; the count gives each call its number */
	uint64_t shrunk_at, accepted;   /* the last call begun before the window shrank; the newest that was DONE */
	int64_t accepted_begun_ms;
	relmq__call_counts counts;
	uint64_t row[RELMQ__PACE_ROW]; /* hashed ids of the different messages that failed since the last answer */
	unsigned row_count, in_a_row;  /* their number; that of the failed calls */
} relmq__pace;

void relmq__pace_init(relmq__pace *p, size_t concurrency, int64_t timeout_ms);
void relmq__pace_free(relmq__pace *p);

void relmq__pace_begin(relmq__pace *p, relmq_delivery *d);
/** Judges the end of d's call, while `others` calls of its worker are open. A spared delivery is OPEN afterwards, with
 *  `call.spared_ms` as its pause. */
relmq__trouble relmq__pace_end(relmq__pace *p, relmq_delivery *d, relmq__call_end end, size_t others);

#endif
