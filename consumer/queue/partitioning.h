/* consumer/queue/partitioning.h - what the receiver, the workers and the router share about one queue's partitions. */
#ifndef RELMQ_CONSUMER_QUEUE_PARTITIONING_H
#define RELMQ_CONSUMER_QUEUE_PARTITIONING_H

#include <stdatomic.h>

#include "consumer/delivery/delivery.h"
#include "records/queues/layout.h"

#define RELMQ__H_MARKER "x-relmq-marker"              /* the header of a marker; its value is the epoch */
constexpr int64_t RELMQ__PROBE_EPOCH = INT64_MAX - 1; /* marks a probe: does the partition have room? */

enum {
	RELMQ__DIRECT_MS = 1000, /* workers trust "no partitions" this long after the read began */
	RELMQ__RESIZE_MS = 1100  /* the shortest resize: it must outlast RELMQ__DIRECT_MS */
};

typedef struct relmq__partition {
	relmq__channel_state channel;
	_Atomic int64_t reached;       /* set by the receiver: 1 + the epoch of a marker to answer; 0: none */
	_Atomic int64_t owner_seen_ms; /* set by the router: when the owner reported its subscription; 0: it has none */
} relmq__partition;

typedef struct relmq__partitioning { /* zero at first */
	atomic_bool in_use;          /* the configuration or the layout has partitions */
	/* Tells the side that has the work queue's deliveries (workers or router) to return them to the receiver. That
	 * side sets the flag when the layout has changed, and the receiver clears it when all are back or finished. */
	atomic_bool recalled;
	_Atomic int64_t direct_until_ms;       /* until then workers may run deliveries straight from the work queue */
	atomic_bool resizes;                   /* the last read of the layout showed a resize */
	_Atomic relmq__partition_set refusing; /* partitions that take no messages, by the queue's row */
	/* Written by the receiver. */
	atomic_bool consumed; /* the work queue is subscribed, or will be when the resize has ended */
	atomic_bool routes;   /* the work queue's deliveries go to the router */
	_Atomic relmq__partition_set subscribed, active;
	/* Written by the router. */
	_Atomic relmq__partition_set owned, backed;
	_Atomic unsigned count; /* of partitions in the layout */
	relmq__partition all[RELMQ__PARTITIONS_MAX];
} relmq__partitioning;

static inline relmq__partition_set relmq__partition_bit(unsigned partition)
{
	return UINT64_C(1) << partition;
}

#endif
