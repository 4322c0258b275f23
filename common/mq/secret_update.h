/* mq/secret_update.h - AMQP's connection.update-secret, which gives an open connection a new token.
 *
 * rabbitmq-c 0.11 can neither write that method nor read its answer, and is stuck after a frame that it does not know.
 * So from the request until the answer, relmq reads the socket itself, and hands all other bytes to rabbitmq-c's
 * parser. It does so with every version of rabbitmq-c. Knows no files, and does not decide when to update. */
#ifndef RELMQ_MQ_SECRET_UPDATE_H
#define RELMQ_MQ_SECRET_UPDATE_H

#include "base/buf.h"
#include "mq/amqp.h"
#include "mq/tls.h"
#include "settings/expiry.h"

#define RELMQ__UPDATE_SECRET_OK ((amqp_method_number_t) 0x000A0047)

enum { RELMQ__UPDATE_ANSWER_BYTES = 12 };

typedef struct relmq__secret_update {  /* all zero while no update is in flight */
	amqp_connection_state_t state; /* borrowed */
	const relmq__tls_session *tls; /* borrowed; NULL without TLS */
	int64_t began_ms;
	relmq__validity token;                          /* of the new token */
	relmq__buf request;                             /* the whole frame; empty once it is sent */
	int64_t heard_ms;                               /* when the last byte came */
	int64_t beat_ms;                                /* when the request or the last heartbeat left */
	size_t head_len;                                /* bytes in `head` */
	unsigned char head[RELMQ__UPDATE_ANSWER_BYTES]; /* the start of a frame that may be the answer */
} relmq__secret_update;

static inline bool relmq__update_is_in_flight(const relmq__secret_update *u)
{
	return u->began_ms != 0;
}

/** Prepares the request, which leaves with one of the next reads. Until the answer, only relmq__update_read_frame() may
 *  read the connection, so no request of rabbitmq-c's own may be made. False: the token fits no frame, or no memory. */
bool relmq__update_begin(relmq__secret_update *u, amqp_connection_state_t state, const relmq__tls_session *tls,
    const char *token, size_t frame_max);
/** In place of amqp_simple_wait_frame_noblock(), while an update is in flight. Returns the answer as the method
 *  RELMQ__UPDATE_SECRET_OK; the caller then ends the update. */
int relmq__update_read_frame(relmq__secret_update *u, amqp_frame_t *frame, int64_t wait_ms);
/** Wipes the request, and zeroes `u`. */
void relmq__update_end(relmq__secret_update *u);

#endif
