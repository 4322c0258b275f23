/* consumer/worker/worker.h - a worker thread: picks deliveries from its worker queue, runs them, and passes them on.
 * Owns a database session; knows no AMQP. */
#ifndef RELMQ_CONSUMER_WORKER_WORKER_H
#define RELMQ_CONSUMER_WORKER_WORKER_H

#include "consumer/failure/recorder.h"
#include "consumer/threads/control.h"
#include "consumer/worker/agreement.h"

typedef struct relmq__slow_runs { /* of all queues and workers: see share.c */
	pthread_mutex_t lock;     /* also guards each queue's share.slow_runs */
	unsigned waiter; /* the index of the worker that waits for a slow run, if waits_until_ms has not passed */
	int64_t waits_until_ms;
} relmq__slow_runs;

/* What a worker thread borrows until it ends. */
typedef struct relmq__worker_env {
	relmq__worker *self;
	const relmq__settings *settings;
	relmq__work_queue *queues;
	size_t queue_count;
	relmq__control *control;
	relmq__mailboxes *mailboxes;
	relmq__session_pool *sessions;
	relmq__slow_runs *slow_runs;
	relmq__reporter *reporter;
	relmq__totals *stats;
	relmq__agreement *agreement;
	relmq__recorder recorder; /* to be copied; the thread sets the copy's `db` */
} relmq__worker_env;

void *relmq__worker_main(void *arg); /* `arg` is a relmq__worker_env * */

#endif
