/* consumer/partitions/router.h - the thread that forwards the deliveries of work queues to their partitions, follows
 * the other processes, and resizes. It connects to no server until a queue has or wants partitions. */
#ifndef RELMQ_CONSUMER_PARTITIONS_ROUTER_H
#define RELMQ_CONSUMER_PARTITIONS_ROUTER_H

#include "consumer/report/stats.h"
#include "consumer/threads/control.h"
#include "consumer/threads/session_pool.h"

/* What the router thread borrows until it ends. */
typedef struct relmq__router_env {
	const relmq__settings *settings;
	relmq__work_queue *queues;
	size_t queue_count;
	relmq__control *control;
	relmq__mailboxes *mailboxes;
	relmq__session_pool *sessions;
	relmq__reporter *reporter;
	const relmq__totals *stats;
} relmq__router_env;

void *relmq__router_main(void *arg); /* `arg` is a relmq__router_env * */

#endif
