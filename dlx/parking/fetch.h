/* dlx/parking/fetch.h - a session with a queue: its connections, and the messages that it fetches and holds
 * unacked. One thread. Knows no database. */
#ifndef RELMQ_DLX_PARKING_FETCH_H
#define RELMQ_DLX_PARKING_FETCH_H

#include "dlx/parking/order.h"
#include "mq/acks.h"
#include "mq/dispatcher.h"
#include "mq/topology.h"
#include "settings/settings.h"

enum {
	RELMQ__PARKING_TAG_BITS = 48,     /* of a delivery tag; the bits above are the holder's index */
	RELMQ__PARKING_REQUEUE_MS = 1000, /* longest wait for held messages to be ready again */
	RELMQ__PARKING_POLL_MS = 5        /* between two counts */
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
	size_t place; /* holders are closed in this order */
} relmq__holder;

typedef struct relmq__parking {
	relmq__rabbitmq_settings settings;
	char queue[256];  /* the queue that is read */
	uint64_t there;   /* messages that were ready when the session began */
	uint64_t left;    /* of those, not yet handed to the caller */
	uint64_t portion; /* a slow caller sets a small block size, so other readers see the rest; 0: none */
	relmq__holder **holders;
	size_t holder_count; /* the last holder fetches */
	/* The current block: fetched whole, then handed to the caller message by message. */
	relmq__parked_msg *block;
	size_t count, next, room;
	uint64_t fetched, bytes, acked; /* totals of the session */
	bool failed;                    /* the broker closed a channel, or exceeded the prefetch */
	int closed_code;
	char closed_text[96];
	bool shared;         /* another reader may hold messages that `there` leaves out */
	bool lost;           /* the session can fetch no more */
	bool fresh;          /* a first delivery came, so the session holds all requeued messages */
	const char *counter; /* the header that says how often a message was given back */
	relmq__order order;
} relmq__parking;

/** The next of the messages that were ready at the start, or NULL after the last. The caller frees the message.
 *  Blocks while the broker sends a block, for at most 30 s without a delivery. */
RELMQ_CHECK relmq_code relmq__parking_next(relmq__parking *p, relmq__msg **msg, uint64_t *tag, relmq_error *err);

/* --- single steps, for counting, acking and closing ------------------------------------------ */

/** The connection that fetches. */
relmq__holder *relmq__parking_holder(const relmq__parking *p);
/** Opens the first connection and asks for the queue. A count of 0 in `info` is not certain. */
RELMQ_CHECK relmq_code relmq__parking_begin(relmq__parking *p, relmq__queue_info *info, relmq_error *err);
/** Opens one more connection, which fetches from now on. */
RELMQ_CHECK relmq_code relmq__parking_next_holder(relmq__parking *p, relmq_error *err);
/** Makes room for the acks of `count` messages. */
RELMQ_CHECK relmq_code relmq__parking_expect_messages(relmq__parking *p, uint32_t count, relmq_error *err);
/** Begins a block of up to `size` messages. */
RELMQ_CHECK relmq_code relmq__parking_make_room(relmq__parking *p, size_t size, relmq_error *err);
/** Starts the consumer `name` with a prefetch of `size`. */
RELMQ_CHECK relmq_code relmq__parking_consume(
    relmq__holder *h, const char *queue, const char *name, size_t size, relmq_error *err);
/** Reads deliveries until the block has `size` messages. */
RELMQ_CHECK relmq_code relmq__parking_receive(relmq__parking *p, size_t size, relmq_error *err);
/** Counts while the consumer runs. Blocks for up to connect_timeout. */
RELMQ_CHECK relmq_code relmq__parking_count_as_consumer(relmq__parking *p, relmq__queue_info *info, relmq_error *err);
/** Cancels the consumer `name`. Its messages stay unacked. */
RELMQ_CHECK relmq_code relmq__parking_end_block(relmq__parking *p, const char *name, relmq_error *err);
/** Reads the frames that have arrived. */
RELMQ_CHECK relmq_code relmq__parking_read_frames(relmq__parking *p, relmq__holder *h, relmq_error *err);
/** Blocks until the queue has handled the acks that were sent. */
void relmq__parking_wait_for_acks(const relmq__parking *p, relmq__holder *h);

#endif
