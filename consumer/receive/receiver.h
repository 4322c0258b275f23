/* consumer/receive/receiver.h - the loop of the receiver, which owns the AMQP connections that consume. It takes
 * deliveries, hands them to workers, and acks the finished ones. Knows no database. */
#ifndef RELMQ_CONSUMER_RECEIVE_RECEIVER_H
#define RELMQ_CONSUMER_RECEIVE_RECEIVER_H

#include "consumer/threads/control.h"
#include "consumer/threads/session_pool.h"

/* What the receiver borrows until it ends. */
typedef struct relmq__receiver_env {
	const relmq__settings *settings;
	relmq__work_queue *queues;
	size_t queue_count;
	relmq__control *control;
	relmq__mailboxes *mailboxes;
	relmq__session_pool *sessions;
	relmq__reporter *reporter;
	relmq__totals *stats;
} relmq__receiver_env;

/** Runs on the calling thread until the consumer stops. RELMQ_ETIMEDOUT: deliveries outlasted shutdown_timeout. */
[[nodiscard]] relmq_code relmq__receiver_run(const relmq__receiver_env *e, relmq__error *err);

#endif
