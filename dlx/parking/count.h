/* dlx/parking/count.h - how many messages a queue has: a number, or not known.
 *
 * RabbitMQ counts 0 messages in a quorum queue whose leader is missing or slow, and never counts messages that a reader
 * holds. So a count of 0 is confirmed with a short-lived consumer, which needs the right to read the queue. */
#ifndef RELMQ_DLX_PARKING_COUNT_H
#define RELMQ_DLX_PARKING_COUNT_H

#include "dlx/parking/fetch.h"

enum { /* `native` of an error: why the messages of a queue are not known */
	RELMQ__PARKING_BUSY = AMQP_RESOURCE_LOCKED,     /* none is ready, and another reader may hold some */
	RELMQ__PARKING_UNANSWERED = AMQP_INTERNAL_ERROR /* no leader answered within connect_timeout */
};

/** The ready messages of `queue`, a parking queue or a retry tier; 0 is certain. Uses a connection of its own. If a
 *  message reaches the confirming consumer, the call ends as slowly as relmq__parking_close(). `err` is required.
 *  @retval RELMQ_EBROKER the number is not known: native 404 (no such queue), one of the two above, or no broker */
RELMQ_CHECK relmq_code relmq__parking_count(
    const relmq__rabbitmq_settings *settings, const char *queue, uint64_t *ready, relmq_error *err);
/** The same, but after success the session stays open, with the number in `p->there`. */
RELMQ_CHECK relmq_code relmq__parking_open_counted(
    relmq__parking *p, const relmq__rabbitmq_settings *settings, const char *queue, relmq_error *err);

#endif
