/* consumer/delivery/state.h - the states of a delivery, and the transitions that are allowed between them.
 * relmq__delivery_move() in delivery.h makes the transitions, and ARCHITECTURE.md draws them. */
#ifndef RELMQ_CONSUMER_DELIVERY_STATE_H
#define RELMQ_CONSUMER_DELIVERY_STATE_H

#include <relmq/consumer.h>

/* X(state, its verdict, what the receiver tells the broker, the states that may follow). The verdict SAME is that of
 * the state before. A new delivery has the first state. The pending states come before JOINING. */
/* clang-format off */
#define RELMQ__DELIVERY_STATES(X) \
	/* On its way to a worker, or in the worker's queue. Admission may end it without running the handler. */ \
	X(QUEUED,         NONE,   NOTHING, TO(IN_TRANSACTION) TO(CLAIMED) TO(FOR_PARTITION) TO(JOINING) TO(RETRY) \
	                                   TO(REJECT) TO(COMMITTED) TO(DUPLICATE) TO(DROPPED)) \
	/* An open transaction has claimed the id for the handler. Only a trial, which never commits, goes to DONE. */ \
	X(IN_TRANSACTION, NONE,   NOTHING, TO(QUEUED) TO(COMMITTED) TO(DONE) TO(RETRY) TO(REJECT)) \
	/* The id is leased for an external handler. The call has not begun, or has left no verdict that counts. */ \
	X(CLAIMED,        NONE,   NOTHING, TO(QUEUED) TO(IN_CALL) TO(RETRY) TO(DUPLICATE) TO(DROPPED)) \
	X(IN_CALL,        NONE,   NOTHING, TO(CLAIMED) TO(DONE) TO(RETRY) TO(REJECT) TO(DROPPED)) \
	/* With the router. CONFIRMED: the partition has a copy, which counts only if no resize has begun. */ \
	X(FOR_PARTITION,  NONE,   NOTHING, TO(QUEUED) TO(PUBLISHED) TO(REJECT) TO(DROPPED)) \
	X(PUBLISHED,      NONE,   NOTHING, TO(FOR_PARTITION) TO(CONFIRMED) TO(DROPPED)) \
	X(CONFIRMED,      NONE,   NOTHING, TO(QUEUED) TO(FOR_PARTITION) TO(ROUTED) TO(DROPPED)) \
	/* The worker is about to append the message to its key's list in message_deferred. */ \
	X(JOINING,        NONE,   NOTHING, TO(QUEUED) TO(REJECT) TO(DEFERRED) TO(DUPLICATE)) \
	/* A verdict that is not recorded yet. It is void if the service is at fault, or the claim was taken over. */ \
	X(DONE,           DONE,   NOTHING, TO(CLAIMED) TO(RETRY) TO(COMMITTED) TO(DUPLICATE) TO(DROPPED)) \
	X(RETRY,          RETRY,  NOTHING, TO(QUEUED) TO(CLAIMED) TO(REJECT) TO(FOR_PARKING) TO(DEFERRED) \
	                                   TO(ANSWERED) TO(DUPLICATE) TO(DROPPED)) \
	X(REJECT,         REJECT, NOTHING, TO(QUEUED) TO(CLAIMED) TO(FOR_PARKING) TO(ANSWERED) TO(DUPLICATE) \
	                                   TO(DROPPED)) \
	/* With the failure publisher. UNSENDABLE: the broker will not take the message. */ \
	X(FOR_PARKING,    REJECT, NOTHING, TO(UNSENDABLE) TO(FORWARDED) TO(DROPPED)) \
	X(UNSENDABLE,     REJECT, NOTHING, TO(FOR_PARKING) TO(DEAD_LETTERED) TO(DROPPED)) \
	/* Final states. A state with ACK says where the message, or its effect, is safe. */ \
	X(COMMITTED,      DONE,   ACK,     FINAL) /* the inbox has the effect on record */ \
	X(DUPLICATE,      NONE,   ACK,     FINAL) /* another delivery had the effect, or goes on failing */ \
	X(DEFERRED,       SAME,   ACK,     FINAL) /* the message waits in message_deferred */ \
	X(FORWARDED,      REJECT, ACK,     FINAL) /* the parking queue or message_parked has it */ \
	X(ROUTED,         NONE,   ACK,     FINAL) /* its partition has it */ \
	X(ANSWERED,       REJECT, ACK,     FINAL) /* a saga's command is given up, and the outbox has `failed` */ \
	X(DEAD_LETTERED,  REJECT, NACK,    FINAL) /* the work queue parks the message */ \
	X(DROPPED,        NONE,   NOTHING, FINAL) /* the message is redelivered */
/* clang-format on */

typedef enum relmq__delivery_state {
#define X(state, verdict, reply, next) RELMQ__DELIVERY_##state,
	RELMQ__DELIVERY_STATES(X)
#undef X
	    RELMQ__DELIVERY_STATE_COUNT
} relmq__delivery_state;

typedef enum relmq__broker_reply { RELMQ__SEND_NOTHING, RELMQ__SEND_ACK, RELMQ__SEND_NACK } relmq__broker_reply;

/** True while the message still needs its handler or the router, and has no verdict. */
static inline bool relmq__state_is_pending(relmq__delivery_state state)
{
	return state < RELMQ__DELIVERY_JOINING;
}

const char *relmq__state_name(relmq__delivery_state state);
bool relmq__state_allows(relmq__delivery_state from, relmq__delivery_state to);
bool relmq__state_is_final(relmq__delivery_state state);
/** What the receiver tells the broker about a delivery that ends in this state. */
relmq__broker_reply relmq__state_reply(relmq__delivery_state state);
/** The verdict of a delivery that enters `state` with the verdict `before`; 0: none. */
relmq_verdict relmq__state_verdict(relmq__delivery_state state, relmq_verdict before);

#endif
