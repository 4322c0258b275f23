/* consumer/held_keys/scheduler.h - the key scheduler thread. It takes due messages from message_deferred as from a
 * second broker, hands them to workers, renews their leases, and records their outcomes. Owns a database session; knows
 * no AMQP.
 *
 * Without a broker, the thread is the source of all messages. With one, and if no queue holds keys, it has a session
 * only while a queue has lists, and for a scan each minute. */
#ifndef RELMQ_CONSUMER_HELD_KEYS_SCHEDULER_H
#define RELMQ_CONSUMER_HELD_KEYS_SCHEDULER_H

#include "consumer/failure/recorder.h"
#include "consumer/threads/control.h"
#include "consumer/threads/session_pool.h"

/* What the thread borrows until its end. */
typedef struct relmq__scheduler_env {
	int64_t lease_ms;
	bool without_broker;
	relmq__work_queue *queues;
	size_t queue_count;
	relmq__control *control;
	relmq__mailboxes *mailboxes;
	relmq__session_pool *sessions;
	relmq__totals *stats;
	relmq__recorder recorder; /* without its `db` */
} relmq__scheduler_env;

void *relmq__scheduler_main(void *arg); /* relmq__scheduler_env * */

#endif
