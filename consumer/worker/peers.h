/* consumer/worker/peers.h - what the live reports say about the other processes of each queue. */
#ifndef RELMQ_CONSUMER_WORKER_PEERS_H
#define RELMQ_CONSUMER_WORKER_PEERS_H

#include "consumer/queue/work_queue.h"

typedef struct relmq__peers { /* the other processes of one queue, in this virtual host */
	size_t count;
	int64_t prefetch, unacked;       /* the highest prefetch that a peer wants; the most deliveries that one has */
	relmq__partition_set subscribed; /* the partitions that any peer subscribes to */
	bool holds_keys;                 /* a peer wants on_retry "hold_key" */
	bool can_work;                   /* a peer is subscribed, and its handler does not fail */
	bool other_inbox;                /* a peer has another `name` in message_inbox */
	bool is_older;                   /* a peer's release does not note the followers of dead letters */
} relmq__peers;

/** Reads the peers of each queue into out[0..count), which is valid also after a failure. `process` is this process's
 *  id. */
[[nodiscard]] relmq_code relmq__peers_read(relmq__db *db, const relmq__settings *s, const char *process,
    const relmq__work_queue *queues, size_t count, relmq__peers *out, relmq__error *err);

#endif
