/* mq/dispatcher.h - reads the frames of a connection and turns them into events.
 *
 * rabbitmq-c's own readers (amqp_consume_message, amqp_read_message) wait without a time-out and fail on frames that
 * they do not expect. The dispatcher takes every frame as it comes. */
#ifndef RELMQ_MQ_DISPATCHER_H
#define RELMQ_MQ_DISPATCHER_H

#include "mq/connection.h"
#include "mq/message.h"

/* What the owner wants to hear; NULL members are ignored. Called on the owner's thread
 * from relmq__dispatch(). Bytes are borrowed for the call. */
typedef struct relmq__events {
	void (*confirm)(void *arg, uint64_t tag, bool multiple, bool ack);
	void (*returned)(void *arg, int code, amqp_bytes_t text, const relmq__msg *msg);
	/** The callee owns `msg`. */
	void (*deliver)(void *arg, relmq__msg *msg, amqp_bytes_t consumer_tag, uint64_t tag, bool redelivered);
	void (*cancelled)(void *arg, amqp_bytes_t consumer_tag);
	/** The broker closed the channel, and close-ok has been sent. Do not reopen the channel in this callback. */
	void (*channel_closed)(void *arg, int code, amqp_bytes_t text);
	/** The broker closed the connection and close-ok has been sent; relmq__dispatch() fails next. */
	void (*connection_closed)(void *arg, int code, amqp_bytes_t text);
	void (*blocked)(void *arg, bool blocked, amqp_bytes_t reason);
	/** The answer to a request for which the owner does not block. */
	void (*answered)(void *arg, amqp_method_number_t method);
} relmq__events;

typedef struct relmq__dispatcher {
	relmq__conn *conn;
	const relmq__events *events;
	void *arg;
	uint64_t deliveries; /* that have begun to arrive, on all channels so far */
	/* a message whose method frame has come and whose content is not complete */
	amqp_method_number_t pending; /* 0: none */
	relmq__msg *msg;
	uint64_t body_left, body_size;
	bool header_seen;
	int return_code;
	char return_text[256];
	char consumer_tag[256];
	uint64_t delivery_tag;
	bool redelivered;
} relmq__dispatcher;

void relmq__dispatcher_init(relmq__dispatcher *d, relmq__conn *conn, const relmq__events *events, void *arg);
/** Forget a half-read message: the channel or the connection is gone. */
void relmq__dispatcher_reset(relmq__dispatcher *d);

/**
 * Handle what has arrived, at most `budget` frames, without waiting; sends heartbeats
 * that are due. RELMQ_EBROKER: the connection is lost, close it.
 */
[[nodiscard]] relmq_code relmq__dispatch(relmq__dispatcher *d, unsigned budget, relmq__error *err);
/** Like relmq__conn_call(). The frames that come before the answer become events, as in relmq__dispatch(). */
[[nodiscard]] relmq_code relmq__dispatch_call(relmq__dispatcher *d, relmq__method_call call, relmq__error *err);
/** Like relmq__conn_renew(), with events as above. */
[[nodiscard]] relmq_code relmq__dispatch_renew(relmq__dispatcher *d, relmq__error *err);

#endif
