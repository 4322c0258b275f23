/* dlx/parking/holder.h - the connections of a session, for fetch.c and give_back.c alone. */
#ifndef RELMQ_DLX_PARKING_HOLDER_H
#define RELMQ_DLX_PARKING_HOLDER_H

#include "dlx/parking/session.h"
#include "mq/acks.h"
#include "mq/dispatcher.h"
#include "mq/topology.h"

enum {
	REQUEUE_MS = 1000, /* longest wait for held messages to be ready again */
	POLL_MS = 5        /* between two counts of the queue's messages */
};

typedef struct relmq__parked_msg {
	relmq__msg *msg;
	uint64_t tag;
} relmq__parked_msg;

/* A connection and its unacked messages. The session opens another before the broker would requeue out of order. */
typedef struct relmq__holder {
	relmq__conn conn;
	relmq__dispatcher dispatcher;
	relmq__acks acks;
	unsigned blocks;
	size_t place; /* holders are closed in ascending order of `place` */
} relmq__holder;

static inline relmq__holder *fetcher(const relmq__parking *p)
{
	return p->holders[p->holder_count - 1];
}

/** Opens the first connection and asks for the queue. A count of 0 in `info` is not certain. */
relmq_code relmq__holder_first(relmq__parking *p, relmq__queue_info *info, relmq__error *err);
/** Makes room for the acks. Call before the first delivery is read. */
relmq_code relmq__holder_expect(relmq__parking *p, uint32_t count, relmq__error *err);
/** Opens one more connection, which fetches from now on. Closes the connections that no longer hold a message. */
relmq_code relmq__holder_next(relmq__parking *p, relmq__error *err);
/** Blocks until the queue has handled the acks that were sent. */
void relmq__holder_wait_for_acks(const relmq__parking *p, relmq__holder *h);

#endif
