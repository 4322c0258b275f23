/* dlx/parking/session.h - reads the messages of a parking queue and takes some of them out.
 *
 * Call relmq__parking_open(), then _next(), _done() and _flush() as needed, then _close(). Unacked messages go back to
 * the queue when the session closes or the process dies. One thread. Knows no database.
 *
 * RabbitMQ counts 0 messages in a quorum queue whose leader is missing or slow, and never counts messages that a reader
 * holds. So a count of 0 is confirmed with a short-lived consumer, which needs the right to read the queue. */
#ifndef RELMQ_DLX_PARKING_SESSION_H
#define RELMQ_DLX_PARKING_SESSION_H

#include "dlx/parking/order.h"
#include "mq/message.h"
#include "settings/settings.h"

enum { /* `native` of an error: why the messages of a queue are not known */
	RELMQ__PARKING_BUSY = AMQP_RESOURCE_LOCKED,     /* no message is ready, and another reader may hold some */
	RELMQ__PARKING_UNANSWERED = AMQP_INTERNAL_ERROR /* no leader answered within connect_timeout */
};

typedef struct relmq__parking {
	relmq__rabbitmq_settings settings;
	char queue[256];  /* the queue that is read */
	uint64_t there;   /* messages that were ready when the session began */
	uint64_t left;    /* messages of `there` that the caller has not got yet */
	uint64_t portion; /* a slow caller's block size, so that other readers see the rest; 0: no limit */
	struct relmq__holder **holders;
	size_t holder_count; /* the last holder fetches */
	/* The current block: fetched whole, then handed to the caller message by message. */
	struct relmq__parked_msg *block;
	size_t count, next, room;
	uint64_t fetched, bytes, acked; /* totals of the session */
	bool failed;                    /* the broker closed a channel, or exceeded the prefetch */
	int closed_code;
	char closed_text[256];
	bool shared;              /* another reader may hold messages that `there` leaves out */
	bool lost;                /* the session can fetch no more */
	bool fresh;               /* a message came for the first time, so all requeued ones are already fetched */
	const char *counter;      /* the header that says how often a message was given back */
	int64_t max_redeliveries; /* the highest value of that header among the fetched messages */
	uint64_t parked_again;    /* set by the caller: messages that it has added to the queue */
	unsigned version;         /* of the broker */
	relmq__order order;
} relmq__parking;

/** The ready messages of the parking queue `queue`; 0 is certain. Uses a connection of its own. If a
 *  message reaches the confirming consumer, the call ends as slowly as relmq__parking_close(). `err` is required.
 *  @retval RELMQ_EBROKER the number is not known: native 404 (no such queue), RELMQ__PARKING_BUSY,
 *          RELMQ__PARKING_UNANSWERED, or no broker */
[[nodiscard]] relmq_code relmq__parking_count(
    const relmq__rabbitmq_settings *settings, const char *queue, uint64_t *ready, relmq__error *err);

/** Connects to the parking queue of `work_queue` and counts. Fails as relmq__parking_count() does. */
[[nodiscard]] relmq_code relmq__parking_open(
    relmq__parking *p, const relmq__rabbitmq_settings *settings, const char *work_queue, relmq__error *err);
/** The same for any queue, by its own name. */
[[nodiscard]] relmq_code relmq__parking_open_queue(
    relmq__parking *p, const relmq__rabbitmq_settings *settings, const char *queue, relmq__error *err);
/** Fetches a block if none is in memory. Blocks while the broker sends it, for at most 30 s without a delivery. */
[[nodiscard]] relmq_code relmq__parking_fetch(relmq__parking *p, relmq__error *err);
/** The next of the messages that were ready at the start, or NULL after the last. The caller frees the message.
 *  Fetches when needed. */
[[nodiscard]] relmq_code relmq__parking_next(relmq__parking *p, relmq__msg **msg, uint64_t *tag, relmq__error *err);
/** The message may leave the queue. relmq__parking_flush() sends the ack. */
void relmq__parking_done(relmq__parking *p, uint64_t tag);
/** Sends the acks once enough have gathered, or with `all` every ack.
 *  @retval RELMQ_EBROKER native 406: the broker's consumer_timeout is over, and the unacked messages are requeued */
[[nodiscard]] relmq_code relmq__parking_flush(relmq__parking *p, bool all, relmq__error *err);
/** Waits until the broker has handled the acks, and gives the other messages back in their order. For that it
 *  fetches the messages that only earlier sessions have read: a few seconds for 100,000. Idempotent. */
void relmq__parking_close(relmq__parking *p);

#endif
