/* consumer/worker/worker_queue.h - the deliveries of one worker in order of arrival, and which of them can share a
 * transaction. A delivery that waits or is isolated delays only the later ones of its key. A whole work queue can be
 * paused, too. Knows no database and no connection. One thread. */
#ifndef RELMQ_CONSUMER_WORKER_WORKER_QUEUE_H
#define RELMQ_CONSUMER_WORKER_WORKER_QUEUE_H

#include "base/idset.h"
#include "consumer/delivery/delivery.h"

typedef struct relmq__pick_limits { /* one work queue */
	int64_t paused_until_ms;    /* by the handler */
	int64_t not_before_ms;      /* for the rate, or a pause by hand */
	size_t most;                /* in one pick, for the rate; 0: any number */
	size_t count;               /* its deliveries */
	size_t batch_size;          /* of those in one pick; may be 0 */
	bool busy;                  /* earlier picks have not finished */
	/* Set in the queue's turn. */
	bool wants_more; /* a delivery could have run, but for `batch_size` */
	bool drains;     /* a delivery that is isolated or in a small group waits for earlier picks */
} relmq__pick_limits;

typedef struct relmq__worker_queue {
	TAILQ_HEAD(relmq__worker_queue_list, relmq_delivery) all;
	size_t count;
	relmq__pick_limits *queues; /* the owner sets `batch_size` and `busy` before a pick */
	size_t queue_count;
	size_t next_queue; /* whose turn it is */
	int64_t picked_ms; /* the time of the last pick */
	/* while picking */
	relmq__idset blocked_keys; /* keys of skipped deliveries: their later ones wait, too */
	relmq__idset ids;          /* picked */
} relmq__worker_queue;

/** `batch_size`: the largest pick. False: out of memory. */
bool relmq__worker_queue_init(relmq__worker_queue *q, size_t batch_size, size_t queues);
void relmq__worker_queue_free(relmq__worker_queue *q); /* the deliveries are the caller's */

void relmq__worker_queue_add(relmq__worker_queue *q, relmq_delivery *d);
void relmq__worker_queue_remove(relmq__worker_queue *q, relmq_delivery *d);

/** Picks at most `max` deliveries from the front that can run now and together: one queue, no id twice, each key in
 *  order, an isolated one by itself, and bodies of a few MiB in all (a single one may be larger). Returns how many.
 *  They stay in the worker queue. A delivery that is in a call is not picked, and keeps its key waiting. The work
 *  queues take turns. */
size_t relmq__worker_queue_pick(relmq__worker_queue *q, relmq_delivery **out, size_t max, int64_t now_ms);
/** No delivery of this queue is picked before `until_ms`, including those that arrive later. */
void relmq__worker_queue_pause(relmq__worker_queue *q, unsigned queue_index, int64_t until_ms);
/** Moves all deliveries of the keys of `ds` to the end, so that other keys are tried first. */
void relmq__worker_queue_to_back(relmq__worker_queue *q, relmq_delivery *const *ds, size_t n);
/** Moves the queue's newest key that has not failed to the front. The messages before it may all be bad. */
void relmq__worker_queue_newest_to_front(relmq__worker_queue *q, unsigned queue_index);
/** These deliveries failed together. From now on they run in halves, or isolated if they are few or
 *  are held after a failure. If the handler has isolated one, those before it stay together. */
void relmq__worker_queue_halve(relmq_delivery **ds, size_t n);
/** The delivery wasted `cost_ms`, and may do so again. From `from_ms` on it waits until the others have had at least as
 *  much time as all deliveries in back-off take together. */
void relmq__worker_queue_back_off(relmq__worker_queue *q, relmq_delivery *d, int64_t from_ms, int64_t cost_ms);
/** Ends those waits. Call when such a delivery has finished: what blocked it may have blocked the others, too. */
void relmq__worker_queue_end_backoffs(relmq__worker_queue *q);
/** When the first delivery is due that was not due at the last pick; INT64_MAX: there is none. */
int64_t relmq__worker_queue_due_ms(const relmq__worker_queue *q);

#endif
