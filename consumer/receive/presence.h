/* consumer/receive/presence.h - checks that the queues and their ladders exist, with the arguments that a consumer
 * needs. A missing queue does not delay the others. The broker answers "no" by closing the channel, so checks during
 * consumption use a separate connection. */
#ifndef RELMQ_CONSUMER_RECEIVE_PRESENCE_H
#define RELMQ_CONSUMER_RECEIVE_PRESENCE_H

#include "consumer/queue/work_queue.h"
#include "mq/connection.h"

typedef struct relmq__presence {
	const relmq__settings *settings;
	relmq__work_queue *queues;
	size_t queue_count;

	bool *absent; /* by index of the queue */
	size_t count; /* of absent queues */
	int64_t check_at_ms;
	int64_t *heard_ms; /* when the queue last sent something, or was consumed */
	bool checked;      /* the arguments of the queues were checked */
} relmq__presence;

bool relmq__presence_init(relmq__presence *p, const relmq__settings *s, relmq__work_queue *queues, size_t count);
void relmq__presence_free(relmq__presence *p);

/** Call before consuming on the channel. RELMQ_EBROKER: an outage, or none of the queues exists. */
RELMQ_CHECK relmq_code relmq__presence_check(relmq__presence *p, relmq__conn *c, relmq_error *err);
/** True if an absent queue exists now. Asks the broker every few seconds, while a queue is absent. */
bool relmq__presence_found(relmq__presence *p, unsigned *index);
/** True if a queue has been silent for `renew_after`. RabbitMQ can count messages as delivered that never arrive: 3.10
 *  after a queue is deleted and declared again at once, and any node whose member of a quorum queue has crashed. The
 *  receiver cannot tell that from an empty queue. Closing the connection frees the messages. */
bool relmq__presence_silent(const relmq__presence *p);

#endif
