/* dlx/parking/order.h - finds the original order of parked messages after a walk was killed.
 *
 * A quorum queue puts a requeued message behind all that were requeued earlier, and before those never delivered. So
 * a walk that takes all messages changes nothing, but a walk that dies after the first hundred leaves these behind
 * the others. The broker counts the redeliveries of each message, and walks take from the front. So an older message
 * never has a lower count than a younger one, and with equal counts the older still comes first. A stable sort by
 * that count therefore gives the original order. Knows no connection. */
#ifndef RELMQ_DLX_PARKING_ORDER_H
#define RELMQ_DLX_PARKING_ORDER_H

#include <stddef.h>
#include <stdint.h>

typedef struct relmq__piece { /* neighbouring messages that stay together when the order is restored */
	int64_t redeliveries;
	uint64_t count;
	size_t place; /* the piece's position in the original order */
} relmq__piece;

typedef struct relmq__order { /* zero: nothing was seen */
	relmq__piece *pieces;
	size_t count, room;
	bool failed; /* out of memory, so the order is not known */
} relmq__order;

/** Notes the next message of the queue. */
void relmq__order_add(relmq__order *o, int64_t redeliveries);
/** Is a message out of place? Then `pieces` holds the fewest possible pieces, in the queue's present order. Add no
 *  message after this call. */
bool relmq__order_is_lost(relmq__order *o);
void relmq__order_free(relmq__order *o);

#endif
