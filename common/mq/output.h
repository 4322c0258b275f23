/* mq/output.h - write messages to a connection without ever waiting for its socket.
 *
 * A send of rabbitmq-c blocks until the socket has taken the whole message, and meanwhile the thread hears
 * nothing: no confirm, no connection.blocked, no other connection. So rabbitmq-c gets only as much as the socket
 * has room for, and a large message leaves in several turns, frame by frame. Knows no confirms. */
#ifndef RELMQ_MQ_OUTPUT_H
#define RELMQ_MQ_OUTPUT_H

#include "mq/connection.h"
#include "mq/item.h"

enum { RELMQ__BURST_BYTES = 64 << 10 };

/* Whole messages that leave in one write. rabbitmq-c makes three system calls for each message. */
typedef struct relmq__burst {
	size_t len;
	unsigned char bytes[RELMQ__BURST_BYTES];
} relmq__burst;

/* Zero this struct for each new connection. */
typedef struct relmq__output {
	/* The message that is being written; borrowed. props is NULL when there is none. */
	const amqp_basic_properties_t *props;
	amqp_bytes_t exchange, routing_key;
	bool mandatory;
	amqp_bytes_t rest; /* the part of the body that is not written yet */
	size_t head_bytes; /* of the method and header frames; 0 once they are written */

	relmq__burst *burst; /* borrowed, from relmq__output_gather() to relmq__output_flush(); else NULL */

	size_t room;       /* bytes that the socket takes for certain */
	uint64_t written;  /* bytes of messages that the socket took */
	uint64_t received; /* of `written`, the bytes that the peer's TCP has acknowledged */
	int64_t moved_ms;  /* when `written` or `received` last grew */
} relmq__output;

/** Begin a publish; the output must not be busy. `props_bytes` is relmq__props_size().
 *  Returns the value that `received` has when the peer has the whole message. */
uint64_t relmq__output_begin(relmq__output *o, const relmq__item *item, size_t props_bytes);
/** Write as much of the message as the socket takes now. RELMQ_EBROKER: the connection is lost. */
[[nodiscard]] relmq_code relmq__output_write(relmq__output *o, relmq__conn *conn, relmq__error *err);
/** Until the flush, messages are kept back and leave together. Nothing else may be sent or read in between. */
void relmq__output_gather(relmq__output *o, const relmq__conn *conn, relmq__burst *burst);
/** Sends the messages kept back since relmq__output_gather(). RELMQ_EBROKER: the connection is lost. */
[[nodiscard]] relmq_code relmq__output_flush(relmq__output *o, relmq__conn *conn, relmq__error *err);
/** Bring `received` up to date. True if it grew. */
bool relmq__output_measure(relmq__output *o, const relmq__conn *conn);

/** A message is begun and not written whole. */
static inline bool relmq__output_busy(const relmq__output *o)
{
	return o->props != NULL;
}

#endif
