/* consumer/receive/channel.h - the private data of the receiver, and its AMQP channel: opening, consuming, acking,
 * closing.
 *
 * To stop or to pause, the receiver closes the channel. It never cancels its consumer, because after a cancel the next
 * consumer gets later messages first. */
#ifndef RELMQ_CONSUMER_RECEIVE_CHANNEL_H
#define RELMQ_CONSUMER_RECEIVE_CHANNEL_H

#include "base/outage.h"
#include "consumer/receive/presence.h"
#include "consumer/receive/redelivered.h"
#include "mq/acks.h"
#include "mq/dispatcher.h"

enum { RELMQ__KEY_SLOTS = 4096 }; /* for keys that are in flight at the same time */

typedef struct relmq__key_slot { /* shared by keys, by their hash */
	relmq__worker *worker;
	size_t in_flight; /* deliveries */
} relmq__key_slot;

typedef struct relmq__receiver {
	relmq__engine *engine;
	relmq__conn conn;
	relmq__dispatcher dispatcher;
	relmq__acks acks;
	relmq__outage outage;
	int64_t opened_ms;
	relmq__key_slot key_slots[RELMQ__KEY_SLOTS];
	size_t in_flight; /* with workers and the failure publisher, of any generation */
	relmq__redelivered requeued;
	relmq_error broken; /* why the channel cannot be used any more */
	bool is_broken;
	relmq__presence presence;
	bool renews;                 /* the receiver closed the connection itself: reopening is not logged */
	uint64_t generation;         /* counts openings; the engine's copy is 0 between them */
	relmq_consumer_stats logged; /* in the last stats line */
	int64_t log_at_ms;           /* of the next one; 0: not planned yet */
} relmq__receiver;

/** Opens the connection and consumes, unless the receiver has to wait. */
void relmq__receiver_open_if_due(relmq__receiver *r);
/** Also consumes the queues that were missing and exist now. */
RELMQ_CHECK relmq_code relmq__receiver_consume_found(relmq__receiver *r, relmq_error *err);
/** Sends the acks that are due, or `all` that are ready. */
RELMQ_CHECK relmq_code relmq__receiver_send_acks(relmq__receiver *r, bool all, relmq_error *err);
/** Notes that the channel cannot be used any more. The first reason is kept. */
void relmq__receiver_break(relmq__receiver *r, int code, const char *what, const char *text);
/** Closes the connection after a failure, and ends its generation. */
void relmq__receiver_lost(relmq__receiver *r, const relmq_error *err);
/** Sends the last acks, and closes the connection. */
void relmq__receiver_close(relmq__receiver *r);

#endif
