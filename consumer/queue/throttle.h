/* consumer/queue/throttle.h - decides whether a failed call is the fault of its message or of the service, and how many
 * calls the service gets at once. One for each queue; any thread. Knows no handler, no database and no clock.
 *
 * One answer cannot tell the two apart. A failure is a proof against a message only if the service has accepted a call
 * that began after the message's previous failure. Until the third proof the message keeps its place, and is charged
 * nothing. Where no other message gives proofs, a time limit decides. */
#ifndef RELMQ_CONSUMER_QUEUE_THROTTLE_H
#define RELMQ_CONSUMER_QUEUE_THROTTLE_H

#include <pthread.h>
#include <stdatomic.h>

#include "consumer/delivery/delivery.h"

typedef enum relmq__call_end {
	/* The verdict stands. */
	RELMQ__CALL_ANSWERED,    /* the service works */
	RELMQ__CALL_BAD_MESSAGE, /* the message cannot be sent */
	/* The service may be at fault. The last two are refusals: they mostly mean the message. */
	RELMQ__CALL_FAILED,  /* the service is overloaded, breaks off or is late; a C handler asks for a pause */
	RELMQ__CALL_REFUSED, /* the service does not know the message, or its program ended with it */
	RELMQ__CALL_DENIED,  /* the service forbids the message, or the caller */
	/* No message is ever charged. */
	RELMQ__CALL_UNSENT,      /* the service never had the message */
	RELMQ__CALL_LOST,        /* the service ended, perhaps because of this message */
	RELMQ__CALL_PROXY_DENIED /* a proxy refuses the caller */
} relmq__call_end;

typedef enum relmq__service_state {
	RELMQ__SERVICE_UP,
	RELMQ__SERVICE_DOWN,   /* the next call would fail too: pause the queue */
	RELMQ__SERVICE_REFUSES /* the same, because the service refuses the caller */
} relmq__service_state;

enum { RELMQ__SEVERAL = 3 }; /* when so many different messages fail alike, the service is the likely cause */

typedef struct relmq__few_ids {
	uint64_t hashes[RELMQ__SEVERAL];
	unsigned count;
} relmq__few_ids;

typedef struct relmq__service_health { /* as this process sees it; a time of 0 means never */
	uint64_t accepted;             /* the number of the newest call that was DONE */
	unsigned in_a_row;             /* failures since the last answer */
	int64_t since_ms, failed_ms;   /* the first of them; the last failure */
	relmq__few_ids failed;         /* the messages of those that were no proofs */
	int64_t outage_since_ms;       /* the first failure after the last acceptance, in any process */
} relmq__service_health;

typedef struct relmq__throttle {
	size_t concurrency; /* 0: not set; the window is not used */
	int64_t outage_limit_ms;
	_Atomic size_t allowed;               /* with `concurrency`: calls at once, now */
	_Atomic int64_t retry_after_until_ms; /* the service has asked for a pause */
	_Atomic uint64_t begun;               /* calls; the count gives each call its number */
	pthread_mutex_t lock;                 /* guards the members below */
	double window, threshold; /* the window doubles with each round up to the threshold, then grows slowly */
	bool recovers;            /* a call has succeeded since the window last shrank */
	uint64_t shrunk_at;       /* the last call begun before that */
	relmq__service_health health;
	relmq__few_ids refused;   /* messages after whose first refusal no call was accepted */
	int64_t refused_since_ms; /* the first refusal after the last acceptance, or the newest of `refused` */
} relmq__throttle;

void relmq__throttle_init(relmq__throttle *p, size_t concurrency, int64_t outage_limit_ms);
void relmq__throttle_free(relmq__throttle *p);

/** Call before the handler gets the deliveries. A batch in a transaction is one call. */
void relmq__throttle_begin(relmq__throttle *p, relmq_delivery *const *ds, size_t n);
/** Notes the end of d's call, while `others` calls of its worker are open. After a failure that is not charged the
 *  delivery is OPEN, with `call.backoff_ms` as its pause. */
relmq__service_state relmq__throttle_end(
    relmq__throttle *p, relmq_delivery *d, relmq__call_end end, size_t others, int64_t now_ms);
/** Notes that this process could not even begin a call, because the database refuses its statements. */
void relmq__throttle_unable(relmq__throttle *p, int64_t now_ms);

relmq__service_health relmq__throttle_health(relmq__throttle *p);
/** Takes the outage's beginning from the queue's row, unless a call was accepted since `seen` was read. */
void relmq__throttle_set_outage(relmq__throttle *p, const relmq__service_health *seen, int64_t since_ms);
/** Forgets the failures in a row, which are too old to say anything about the service. */
void relmq__throttle_forget(relmq__throttle *p);
/** The same during a pause by hand, which also stops the clocks of an outage and of refusals. */
void relmq__throttle_rest(relmq__throttle *p);

#endif
