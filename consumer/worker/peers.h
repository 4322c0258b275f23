/* consumer/worker/peers.h - what the live reports say about the other processes of each queue. */
#ifndef RELMQ_CONSUMER_WORKER_PEERS_H
#define RELMQ_CONSUMER_WORKER_PEERS_H

#include "consumer/queue/work_queue.h"

typedef struct relmq__peers { /* of one queue, in this virtual host */
	size_t count;
	int64_t prefetch, in_hand;       /* the most that one wants, and has */
	relmq__partition_set subscribed; /* by any of them */
	bool holds_keys;                 /* one wants that */
	bool can_work;                   /* one is subscribed, and does not fail */
	bool other_inbox;                /* one has another `name` */
	bool older, older_works;         /* one is of 0.3.0 or earlier; it has finished messages lately */
} relmq__peers;

/** Fills out[0..count), also after a failure. `process` is the id of this process's reports. */
RELMQ_CHECK relmq_code relmq__peers_read(relmq__db *db, const relmq__settings *s, const char *process,
    const relmq__work_queue *queues, size_t count, relmq__peers *out, relmq_error *err);

#endif
