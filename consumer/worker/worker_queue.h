/* consumer/worker/worker_queue.h - the deliveries of one worker in order of arrival, and which of them can share a
 * transaction. A delivery that waits or is isolated delays only the later ones of its key. A whole work queue can be
 * paused, too. Knows no database and no connection. One thread. */
#ifndef RELMQ_CONSUMER_WORKER_WORKER_QUEUE_H
#define RELMQ_CONSUMER_WORKER_WORKER_QUEUE_H

#include "base/idset.h"
#include "consumer/delivery/delivery.h"
#include "consumer/queue/breaker.h"

typedef struct relmq__pick_limits { /* what limits the picks of one work queue */
	int64_t paused_until_ms;    /* the handler has paused the queue until then */
	int64_t not_before_ms;      /* the rate or a pause by hand holds the queue back until then */
	int64_t yields_until_ms;    /* the worker is kept free for a quicker queue until then: see share.c */
	int64_t used_us;   /* the worker's time that the queue has had; only differences between queues count */
	size_t most;       /* deliveries that the rate allows in one pick; 0: any number */
	size_t count;      /* the work queue's deliveries in this worker queue */
	size_t batch_size; /* the most deliveries in one pick; may be 0 */
	bool busy;         /* calls of earlier picks have not finished */
	relmq__gate gate;  /* as it was just before the last pick */
	bool is_tried;     /* used only during a pick */
	/* Set whenever a pick tries this work queue. */
	bool wants_more; /* a delivery could have run if `batch_size` were larger */
	bool drains;     /* a delivery that is isolated or in a small group waits for earlier picks */
} relmq__pick_limits;

typedef struct relmq__worker_queue {
	TAILQ_HEAD(relmq__worker_queue_list, relmq_delivery) all;
	size_t count;
	relmq__pick_limits *queues; /* by work queue; the worker sets `batch_size`, `busy` and `gate` before a pick */
	size_t queue_count;
	size_t next_queue; /* of work queues with equal `used_us`, the next pick tries this one first */
	int64_t picked_ms; /* the time of the last pick */
	/* Used only during a pick. */
	relmq__idset blocked_keys; /* keys of skipped deliveries, whose later deliveries must wait too */
	relmq__idset ids;          /* hashes of the picked ids */
} relmq__worker_queue;

/** `batch_size`: the largest pick. False: out of memory. */
bool relmq__worker_queue_init(relmq__worker_queue *q, size_t batch_size, size_t queues);
void relmq__worker_queue_free(relmq__worker_queue *q); /* does not free the deliveries */

void relmq__worker_queue_add(relmq__worker_queue *q, relmq_delivery *d);
void relmq__worker_queue_remove(relmq__worker_queue *q, relmq_delivery *d);

/** Picks at most `max` deliveries from the front that can run now and together: one queue, no id twice, each key in
 *  order, an isolated one by itself, and bodies of a few MiB in all (a single one may be larger). Returns how many.
 *  They stay in the worker queue. A delivery that is in a call is not picked, and keeps its key waiting. The work
 *  queue that has had the least time comes first. If no delivery passes a queue's gate, one may be picked as the
 *  probe. */
size_t relmq__worker_queue_pick(relmq__worker_queue *q, relmq_delivery **out, size_t max, int64_t now_ms);
/** Counts the time that a pick of this work queue has taken. */
void relmq__worker_queue_charge(relmq__worker_queue *q, unsigned queue_index, int64_t took_us);
/** No delivery of this queue is picked before `until_ms`, including those that arrive later. */
void relmq__worker_queue_pause(relmq__worker_queue *q, unsigned queue_index, int64_t until_ms);
/** Call when these deliveries failed together. From now on they run in halves, or isolated if they are few or are held
 *  after a failure. If the handler has isolated one, the deliveries before it stay together. */
void relmq__worker_queue_halve(relmq_delivery **ds, size_t n);
/** Delays a delivery that has wasted `cost_ms`, and may do so again. From `from_ms` on it waits until the healthy
 *  deliveries have had at least as much time as all delayed ones take together. */
void relmq__worker_queue_back_off(relmq__worker_queue *q, relmq_delivery *d, int64_t from_ms, int64_t cost_ms);
/** Ends the waits of relmq__worker_queue_back_off(). Call when one delayed delivery has finished: the cause may be
 *  gone. */
void relmq__worker_queue_end_backoffs(relmq__worker_queue *q);
/** When the first delivery is due that was not due at the last pick; INT64_MAX: there is none. */
int64_t relmq__worker_queue_due_ms(const relmq__worker_queue *q);

#endif
