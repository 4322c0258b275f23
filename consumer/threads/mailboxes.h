/* consumer/threads/mailboxes.h - the bounded queues that carry deliveries between a consumer's threads, and the choice
 * of a worker. Each mailbox has room for all deliveries in flight, so no hand-over can fail. Knows no thread's loop.
 * Any thread. */
#ifndef RELMQ_CONSUMER_THREADS_MAILBOXES_H
#define RELMQ_CONSUMER_THREADS_MAILBOXES_H

#include "base/queue.h"
#include "consumer/delivery/bodies.h"
#include "consumer/queue/work_queue.h"
#include "consumer/report/tally.h"
#include "consumer/threads/left_node.h"

/* A channel may have this many times its prefetch in flight, counting deliveries from before it was reopened. */
enum { RELMQ__IN_FLIGHT_FACTOR = 2 };

typedef struct relmq__worker { /* a worker thread, as other threads see it */
	unsigned index;
	bool is_caller;               /* serves only queues with `concurrency`, so no handler ever blocks it */
	bool needs_wake;              /* for the receiver: the worker got deliveries and was not woken */
	relmq__queue *in;             /* from the receiver and the key scheduler */
	_Atomic size_t load;          /* deliveries that the worker has not passed on yet */
	_Atomic int64_t turn_ms;      /* when the worker's turn began; 0: the worker is idle */
	_Atomic int64_t run_began_ms; /* when the worker last began a handler; 0: none runs */
	atomic_bool lacks_session;    /* the worker got no session at its last try, or has released its session */
	atomic_bool lacks_second;     /* the worker waits for a second session, for its steps */
} relmq__worker;

typedef struct relmq__mailboxes { /* zero at first; each relmq__queue holds relmq_delivery * */
	relmq__worker *workers;   /* the ordinary workers, and then the callers */
	size_t worker_count, ordinary_count;
	relmq__queue *to_receiver;          /* from all threads but the key scheduler */
	relmq__queue *to_router;            /* from the receiver */
	relmq__queue *to_failure_publisher; /* from workers */
	relmq__queue *to_scheduler;         /* the key scheduler's deliveries, when they are finished */

	size_t capacity;               /* deliveries of the receiver that can be in flight; grows with its partitions */
	size_t held_capacity;          /* deliveries of the key scheduler that can be in flight */
	_Atomic size_t held_in_flight; /* deliveries of the key scheduler that are not finished */
	_Atomic int64_t alone_until_ms;   /* others wait until then for a message that runs alone; 0: none does */
	_Atomic int64_t alone_timeout_ms; /* that message's handler_timeout, by which C handlers wait longer */
	_Atomic int64_t alone_from_ms;    /* the earliest time for the next such message: see worker/alone.c */
	relmq__channel_state main_channel;
	relmq__left_node left_node;
	relmq__bodies bodies;
	relmq__tally *tally; /* counts the finished deliveries; set by the engine */
} relmq__mailboxes;

/** Makes the mailboxes, and sets `caller` of each queue. Call after relmq__work_queue_begin(). False: out of memory;
 *  call relmq__mailboxes_close() all the same. */
bool relmq__mailboxes_open(
    relmq__mailboxes *m, const relmq__consumer_settings *s, relmq__work_queue *queues, size_t count);
/** Frees all but `to_receiver`, which relmq__control_stop() may still be waking. */
void relmq__mailboxes_close(relmq__mailboxes *m);
/** For the receiver: enlarges the mailboxes for `prefetch` more deliveries. False: out of memory. */
bool relmq__mailboxes_grow(relmq__mailboxes *m, size_t prefetch);

/** The queue's caller, or else the least busy other worker, for a key that has no delivery in flight. Workers without a
 *  session come last. */
relmq__worker *relmq__mailboxes_least_busy(relmq__mailboxes *m, const relmq__work_queue *q, const relmq_delivery *d);
/** Cannot fail: a worker has room for all deliveries in flight. Does not wake the worker. */
void relmq__worker_put(relmq__worker *w, relmq_delivery *d);
/** Gives a delivery in a final state back to the key scheduler or to the receiver. The receiver is woken separately, by
 *  relmq__mailboxes_wake_receiver(). */
void relmq__mailboxes_finish(relmq__mailboxes *m, relmq_delivery *d);
/** Gives a delivery from the broker back to the receiver, in any state. The receiver passes it on unless it is
 *  final. */
void relmq__mailboxes_return(relmq__mailboxes *m, relmq_delivery *d);
void relmq__mailboxes_wake_receiver(relmq__mailboxes *m);
/** Wakes the workers, the failure publisher, the key scheduler and the router. */
void relmq__mailboxes_wake_all(relmq__mailboxes *m);

/** Brings the body into memory. False: the body is lost and the channel will be closed; drop the delivery. */
bool relmq__mailboxes_load_body(relmq__mailboxes *m, relmq_delivery *d);
/** Frees a delivery in any state. */
void relmq__mailboxes_free_delivery(relmq__mailboxes *m, relmq_delivery *d);

#endif
