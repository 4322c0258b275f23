/* consumer/threads/left_node.h - the node of the broker that the receiver has found to be cut off from its cluster. The
 * threads that publish keep away from it for a minute; by themselves they would first wait 30 s for a confirm. */
#ifndef RELMQ_CONSUMER_THREADS_LEFT_NODE_H
#define RELMQ_CONSUMER_THREADS_LEFT_NODE_H

#include <stdatomic.h>

#include "mq/sender.h"

typedef struct relmq__left_node {          /* zero at first */
	_Atomic size_t host;               /* its place in rabbitmq.hosts */
	_Atomic(const char *) probe_queue; /* for relmq__majority_probe(); NULL: the account may not probe */
	_Atomic int64_t left_ms;           /* 0: the receiver has left no node */
} relmq__left_node;

/** For the receiver. `probe_queue` is borrowed, and may be NULL. */
void relmq__left_node_note(relmq__left_node *n, size_t host, const char *probe_queue);
/** Closes the sender if it is connected to that host. The host may have recovered or be the only one, so this happens
 *  once for each note, which `followed_ms` records. */
void relmq__left_node_follow(relmq__left_node *n, relmq__sender *s, int64_t *followed_ms);
/** Call for a sender that was just opened: a load balancer may have led it to the same node. Blocks for one answer of
 *  the broker, and only within that minute. After a failure, call relmq__sender_lost(). */
[[nodiscard]] relmq_code relmq__left_node_check(relmq__left_node *n, relmq__sender *s, relmq__error *err);

#endif
