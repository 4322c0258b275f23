/* consumer/queue/throttle.h - decides whether a failed call is the fault of its message or of the service, and how many
 * calls the service gets at once. One for each queue; any thread. Knows no handler, no database and no clock.
 *
 * A single answer cannot tell the two apart, so it is compared with the other calls. Until those show that the message
 * is the cause, it keeps its place and is charged no attempt. */
#ifndef RELMQ_CONSUMER_QUEUE_THROTTLE_H
#define RELMQ_CONSUMER_QUEUE_THROTTLE_H

#include <pthread.h>
#include <stdatomic.h>

#include "consumer/delivery/delivery.h"

typedef enum relmq__call_end {
	RELMQ__CALL_ANSWERED,    /* with any verdict: the service works */
	RELMQ__CALL_BAD_MESSAGE, /* with RETRY: the message is the cause of a failure */
	RELMQ__CALL_UNSENT,      /* without a verdict: the service never had the message */
	RELMQ__CALL_LOST,        /* without a verdict: the service ended, perhaps because of this message */
	RELMQ__CALL_FAILED,      /* with RETRY: the service is overloaded, or broke off */
	RELMQ__CALL_TIMED_OUT,   /* with RETRY: no answer within handler_timeout */
	RELMQ__CALL_DENIED,      /* with REJECT: the service refuses the message, or the caller */
	RELMQ__CALL_PROXY_DENIED /* with or without a verdict: a proxy refuses the caller */
} relmq__call_end;

typedef enum relmq__service_state {
	RELMQ__SERVICE_UP,
	RELMQ__SERVICE_DOWN,   /* the next call would fail too: pause the queue */
	RELMQ__SERVICE_REFUSES /* the same, because the service refuses the caller */
} relmq__service_state;

enum { RELMQ__FAILURE_STREAK = 3 }; /* after so many different messages fail in a row, the service is at fault */

typedef struct relmq__throttle {
	size_t concurrency;                   /* 0: not set; the window is not used */
	int64_t timeout_ms;                   /* handler_timeout */
	_Atomic size_t allowed;               /* with `concurrency`: calls at once, now */
	_Atomic int64_t retry_after_until_ms; /* the service has asked for a pause */
	pthread_mutex_t lock;                 /* guards the members below */
	double window, threshold;     /* the window doubles with each round up to the threshold, then grows slowly */
	bool recovers;                /* a call has succeeded since the window last shrank */
	uint64_t begun;               /* calls; the count gives each call its number */
	uint64_t shrunk_at, accepted; /* the last call begun before the window shrank; the newest that was DONE */
	int64_t accepted_begun_ms;
	relmq__call_counts counts;
	uint64_t
	    streak[RELMQ__FAILURE_STREAK]; /* hashed ids of the different messages that failed since the last answer */
	unsigned streak_count, in_a_row;   /* their number; that of the failed calls */
} relmq__throttle;

void relmq__throttle_init(relmq__throttle *p, size_t concurrency, int64_t timeout_ms);
void relmq__throttle_free(relmq__throttle *p);

void relmq__throttle_begin(relmq__throttle *p, relmq_delivery *d);
/** Notes the end of d's call, while `others` calls of its worker are open. An uncharged delivery is OPEN afterwards,
 *  with `call.backoff_ms` as its pause. */
relmq__service_state relmq__throttle_end(relmq__throttle *p, relmq_delivery *d, relmq__call_end end, size_t others);

#endif
