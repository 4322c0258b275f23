/* consumer/receive/arrivals.h - remembers what a subscription has delivered, to tell when the broker has changed the
 * order of a key. Knows no connection.
 *
 * A relay numbers its messages (records/message/sequence.h). When the broker's nodes lose touch, a queue takes its
 * messages back without closing the channel, and serves the subscription again. So a lower number shows a changed order
 * only if the message is no copy of one that the subscription has delivered.
 *
 * Other publishers send no number, nor did relays before 0.5.0. A message has been delivered at least as often as each
 * later one of its queue, so there a count that rises within a key is the sign. But the count also rises for the
 * messages that follow such copies. */
#ifndef RELMQ_CONSUMER_RECEIVE_ARRIVALS_H
#define RELMQ_CONSUMER_RECEIVE_ARRIVALS_H

#include "consumer/delivery/delivery.h"

typedef struct relmq__arrivals { /* of one subscription; all zero: nothing has arrived */
	uint64_t generation;     /* of the subscription's channel */
	uint64_t count;
	uint64_t steady_from; /* the first arrival since the queue last seemed to interrupt the subscription */
	int64_t last_ms;
	uint32_t *ids; /* a ring with the hashed ids of the latest arrivals */
	size_t id_count;
} relmq__arrivals;

typedef struct relmq__last_arrival { /* a key's latest delivery; keys may share an entry, which hides a reordering */
	const relmq__arrivals *subscription;
	uint64_t generation, order;
	uint64_t number;   /* the delivery's number among the subscription's arrivals */
	uint64_t sequence; /* the relay's number; 0: none */
	int64_t redeliveries;
	int64_t due_us; /* when the message's outbox row could first be sent; 0: not known */
} relmq__last_arrival;

/** Notes a new delivery. True: the subscription has delivered a later message of its key before it. */
bool relmq__arrivals_add(
    relmq__arrivals *a, relmq__last_arrival *last, const relmq_delivery *d, size_t prefetch, int64_t now_ms);
void relmq__arrivals_free(relmq__arrivals *a);

#endif
