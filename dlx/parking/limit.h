/* dlx/parking/limit.h - opens and closes a session so that the broker's default delivery limit deletes nothing.
 *
 * Each session counts as a delivery of the messages that it gives back, and RabbitMQ 4 deletes a message at the 21st,
 * unless an argument or a policy lifts the limit. AMQP shows only the argument. So where that is missing, the queue is
 * renewed in time: each message is published to the queue again, which resets its count, and acked after the confirm.
 * Knows no database. */
#ifndef RELMQ_DLX_PARKING_LIMIT_H
#define RELMQ_DLX_PARKING_LIMIT_H

#include "dlx/parking/session.h"

typedef enum relmq__limit { /* what to do about a parking queue that may have a delivery limit */
	RELMQ__LIMIT_RENEW,
	RELMQ__LIMIT_REFUSE, /* read no message, and fail */
	RELMQ__LIMIT_IGNORE  /* the queue is known to have no limit, or cannot be renewed */
} relmq__limit;

enum { RELMQ__PARKING_LIMITED = 1000 }; /* `native` of the error of a queue that is not read; no AMQP code */

/** As relmq__parking_open(), and sets `portion`. If messages are near the delivery limit, first publishes all to the
 *  queue again. That renewal logs a warning, and takes as long as a replay of the whole queue; its failure is only a
 *  warning too. Sets `limit` to IGNORE if the queue has no limit or its renewal has failed. Reads nothing, and fails,
 *  if the queue may have a limit and the broker takes no message. */
[[nodiscard]] relmq_code relmq__limit_open(relmq__parking *p, const relmq__rabbitmq_settings *settings,
    const char *work_queue, uint64_t portion, relmq__limit *limit, relmq__error *err);
/** As relmq__parking_close(). Then renews the queue if the session has met a message near the delivery limit. */
void relmq__limit_close(relmq__parking *p, const char *work_queue, relmq__limit *limit);

#endif
