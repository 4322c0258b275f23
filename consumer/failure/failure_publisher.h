/* consumer/failure/failure_publisher.h - the thread that publishes failed messages to their parking queue.
 * The receiver acks a message only after that publish is confirmed.
 *
 * An unconfirmed publish is repeated while the delivery's channel lives. A crash or a lost confirm leaves at most one
 * more copy with the same id and attempt, and loses nothing. */
#ifndef RELMQ_CONSUMER_FAILURE_FAILURE_PUBLISHER_H
#define RELMQ_CONSUMER_FAILURE_FAILURE_PUBLISHER_H

#include "consumer/threads/control.h"
#include "consumer/threads/session_pool.h"

/* What the failure publisher borrows until it ends. */
typedef struct relmq__failure_publisher_env {
	const relmq__rabbitmq_settings *rabbitmq;
	relmq__work_queue *queues;
	size_t queue_count;
	relmq__control *control;
	relmq__mailboxes *mailboxes;
	relmq__session_pool *sessions;
	relmq__reporter *reporter;
	relmq__totals *stats;
} relmq__failure_publisher_env;

void *relmq__failure_publisher_main(void *arg); /* `arg` is a relmq__failure_publisher_env * */

#endif
