/* consumer/queue/partitioning.h - what the receiver, the workers and the router share about one queue's partitions. */
#ifndef RELMQ_CONSUMER_QUEUE_PARTITIONING_H
#define RELMQ_CONSUMER_QUEUE_PARTITIONING_H

#include <stdatomic.h>

#include "consumer/delivery/delivery.h"
#include "records/layout.h"

#define RELMQ__H_MARKER    "x-relmq-marker" /* the header of a marker; its value is the epoch */
#define RELMQ__PROBE_EPOCH (INT64_MAX - 1)  /* of a marker that only asks whether its partition has room */

enum {
	RELMQ__DIRECT_MS = 1000, /* a layout without partitions is trusted this long after its read began */
	RELMQ__RESIZE_MS = 1100  /* so no resize ends sooner */
};

typedef struct relmq__partition {
	relmq__channel_state channel;
	_Atomic int64_t reached;       /* receiver: 1 + the epoch of a marker that is to be answered; 0: none */
	_Atomic int64_t owner_seen_ms; /* router: when the owner last reported its subscription; 0: it reports none */
} relmq__partition;

typedef struct relmq__partitioning { /* zero at first */
	atomic_bool in_use;          /* the configuration or the layout has partitions */
	/* The workers or the router, whichever have the work queue's deliveries, give them back. The side that has
	 * one sets this, and the receiver clears it when none is left. */
	atomic_bool recalled;
	_Atomic int64_t direct_until_ms;       /* workers: so long they may run the work queue's deliveries */
	atomic_bool resizes;                   /* workers and router: by the last read of the layout */
	_Atomic relmq__partition_set refusing; /* workers and router: by the queue's row */
	/* Written by the receiver. */
	atomic_bool consumed; /* the work queue is subscribed, or will be when the resize has ended */
	atomic_bool routes;   /* its deliveries go to the router */
	_Atomic relmq__partition_set subscribed, active;
	/* Written by the router. */
	_Atomic relmq__partition_set owned, backed;
	_Atomic unsigned count; /* of the layout */
	relmq__partition all[RELMQ__PARTITIONS_MAX];
} relmq__partitioning;

static inline relmq__partition_set relmq__only(unsigned partition)
{
	return UINT64_C(1) << partition;
}

#endif
