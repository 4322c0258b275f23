/* mq/isolation.h - which messages are sent only while nothing else is in flight.
 *
 * A closed channel does not name the message that caused it, and puts all messages in flight in doubt. So the sender
 * isolates what may be the cause, and the next failure has only one message to blame. One set holds hashes of message
 * ids and exchanges; an answer of the broker takes them out. A message that never comes back keeps no other message
 * waiting. No I/O. */
#ifndef RELMQ_MQ_ISOLATION_H
#define RELMQ_MQ_ISOLATION_H

#include "base/idset.h"
#include "mq/item.h"

/* Why an item is isolated; bits. */
typedef enum relmq__isolation {
	RELMQ__ID_IN_DOUBT = 1,     /* the message was one of several in flight when a channel closed */
	RELMQ__ID_BLAMED = 2,       /* the message closed a channel */
	RELMQ__EXCHANGE_BLAMED = 4, /* the exchange is missing or forbidden: each of its messages closes a channel */
	RELMQ__ANY_ISOLATION = 7
} relmq__isolation;

/** A full set starts anew. What is forgotten so, or for lack of memory, costs other messages one more copy. */
void relmq__isolate(relmq__idset *set, const relmq__item *item, relmq__isolation reason);
/** The reasons that hold for this item; 0: the item may be in flight beside others. */
unsigned relmq__isolation_of(const relmq__idset *set, const relmq__item *item);
/** These reasons no longer hold for the item's id and exchange. */
void relmq__isolation_end(relmq__idset *set, const relmq__item *item, unsigned reasons);

#endif
