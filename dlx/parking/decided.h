/* dlx/parking/decided.h - the messages that a walk has decided and that are still parked, so that its next session can
 * pass them. An id does not identify a message, and two messages may even be equal in every byte. But a queue gives
 * back what was read before what was not. So if N equal messages have stayed, a session passes the first N. Knows no
 * connection. */
#ifndef RELMQ_DLX_PARKING_DECIDED_H
#define RELMQ_DLX_PARKING_DECIDED_H

#include "base/idset.h"
#include "dlx/ladder/parked.h"

typedef struct relmq__decided {
	struct relmq__decided_entry *all; /* 24 bytes for each message */
	size_t earlier, count, room;      /* the first `earlier` entries are of earlier sessions, and sorted */
	relmq__idset leaving;             /* delivery tags that this session acks */
	uint64_t doubts; /* messages that this session has skipped only because they equal an acked one */
} relmq__decided;

/** A hash of the reason, and of what the sender has set: id, key, body, properties and headers. What a broker or relmq
 *  may rewrite while the message is parked does not count, nor does the order of the headers. */
uint64_t relmq__decided_hash(const relmq__msg *msg, const relmq__parked *what);

/** False: out of memory. Free `k` in any case. */
bool relmq__decided_init(relmq__decided *k);
void relmq__decided_free(relmq__decided *k);
/** Did an earlier session decide this message? If not, it counts as decided from now on, provided there is memory. */
bool relmq__decided_pass(relmq__decided *k, const relmq__msg *msg, const relmq__parked *what, uint64_t tag);
/** Notes that the message with this delivery tag is going to be acked, and so leaves the queue. */
void relmq__decided_leaves(relmq__decided *k, uint64_t tag);
/** Ends a session. If its acks may be lost, the acked messages may come again, so the next session skips one equal
 *  message for each. */
void relmq__decided_end(relmq__decided *k, bool acks_arrived);
/** Call between two sessions: the messages whose acks may have been lost count as gone, and are no longer skipped. */
void relmq__decided_end_doubts(relmq__decided *k);

#endif
