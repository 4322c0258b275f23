/* consumer/report/tally.c - the counters and last events of each queue. */
#include "consumer/report/tally.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/histogram.h"
#include "consumer/reuse.h"

typedef struct queue_tally {
	_Atomic uint64_t done, retried, parked, duplicates, ids_reused;
	relmq__histogram latency;
	atomic_bool subscribed;
	relmq__report_failure failure; /* these two are under failure_lock */
	relmq__report_reuse reuse;
} queue_tally;

typedef struct oldest { /* of one worker and queue */
	uint64_t turn;  /* the worker's last turn with a delivery of this queue */
	int64_t since_ms;
	uint64_t tag;
	unsigned attempt;
	char id[RELMQ__REPORT_NAME_SIZE];
} oldest;

typedef struct worker_tally {
	pthread_mutex_t lock;
	uint64_t turn;
	oldest *by_queue;
} worker_tally;

struct relmq__tally {
	pthread_mutex_t failure_lock;
	queue_tally *queues;
	size_t queue_count, worker_count;
	worker_tally workers[];
};

relmq__tally *relmq__tally_new(size_t queues, size_t workers)
{
	relmq__tally *t = calloc(1, sizeof(*t) + workers * sizeof(t->workers[0]));
	if (t == NULL)
		return NULL;
	(void) pthread_mutex_init(&t->failure_lock, NULL);
	t->queue_count = queues;
	t->queues = calloc(queues, sizeof(*t->queues));
	bool ok = t->queues != NULL;
	while (ok && t->worker_count < workers) {
		worker_tally *w = &t->workers[t->worker_count++];
		(void) pthread_mutex_init(&w->lock, NULL);
		w->turn = 1; /* differs from the 0 of a queue that never had a delivery */
		w->by_queue = calloc(queues, sizeof(*w->by_queue));
		ok = w->by_queue != NULL;
	}
	if (ok)
		return t;
	relmq__tally_free(t);
	return NULL;
}

void relmq__tally_free(relmq__tally *t)
{
	if (t == NULL)
		return;
	for (size_t i = 0; i < t->worker_count; i++) {
		(void) pthread_mutex_destroy(&t->workers[i].lock);
		free(t->workers[i].by_queue);
	}
	(void) pthread_mutex_destroy(&t->failure_lock);
	free(t->queues);
	free(t);
}

/* A later attempt has waited on purpose, and so has a SCHEDULED row until it was due. */
static void count_effect(queue_tally *q, const relmq_delivery *d, int64_t clock_ahead_us)
{
	q->done++;
	int64_t created_us = relmq__msg_header_int(d->msg, "x-relmq-created-us", 0);
	if (created_us <= 0 || d->attempt > 1 || clock_ahead_us == 0)
		return;
	int64_t due_us = relmq__msg_header_int(d->msg, "x-relmq-due-us", 0);
	int64_t from_us = due_us > created_us ? due_us : created_us;
	relmq__histogram_add(&q->latency, relmq__now_us() + clock_ahead_us - from_us, 1);
}

static void count_failure(relmq__tally *t, queue_tally *q, const relmq_delivery *d)
{
	(void) pthread_mutex_lock(&t->failure_lock);
	q->failure.at_ms = relmq__now_ms();
	relmq__report_copy_text(q->failure.msg_id, sizeof(q->failure.msg_id), relmq_delivery_id(d));
	relmq__report_copy_text(q->failure.reason, sizeof(q->failure.reason), d->reason);
	(void) pthread_mutex_unlock(&t->failure_lock);
	if (d->verdict == RELMQ_RETRY)
		q->retried++;
	else if (d->state != RELMQ__DELIVERY_ANSWERED)
		q->parked++;
}

static void count_reuse(relmq__tally *t, queue_tally *q, const relmq_delivery *d)
{
	q->ids_reused++;
	(void) pthread_mutex_lock(&t->failure_lock);
	q->reuse.at_ms = relmq__now_ms();
	relmq__report_copy_text(q->reuse.msg_id, sizeof(q->reuse.msg_id), relmq_delivery_id(d));
	(void) pthread_mutex_unlock(&t->failure_lock);
}

void relmq__tally_count(relmq__tally *t, const relmq_delivery *d, int64_t clock_ahead_us)
{
	queue_tally *q = &t->queues[d->queue_index];
	if (relmq__reuse_found(d))
		count_reuse(t, q, d);
	if (d->state == RELMQ__DELIVERY_COMMITTED)
		count_effect(q, d, clock_ahead_us);
	else if (d->state == RELMQ__DELIVERY_DUPLICATE)
		q->duplicates++;
	else if (d->verdict == RELMQ_RETRY || d->verdict == RELMQ_REJECT)
		count_failure(t, q, d);
}

static void note_oldest(oldest *o, const relmq_delivery *d, uint64_t turn)
{
	const char *id = relmq_delivery_id(d);
	bool same =
	    o->turn == turn - 1 && o->tag == d->broker.tag && o->attempt == d->attempt && strcmp(o->id, id) == 0;
	o->turn = turn;
	if (same)
		return;
	size_t n = strnlen(id, sizeof(o->id) - 1);
	memcpy(o->id, id, n);
	o->id[n] = '\0';
	o->tag = d->broker.tag;
	o->attempt = d->attempt;
	o->since_ms = relmq__now_ms();
}

void relmq__tally_oldest(relmq__tally *t, unsigned worker, const relmq_delivery *first)
{
	worker_tally *w = &t->workers[worker];
	size_t found = 0;
	(void) pthread_mutex_lock(&w->lock);
	w->turn++;
	for (const relmq_delivery *d = first; d != NULL && found < t->queue_count; d = TAILQ_NEXT(d, link)) {
		if (w->by_queue[d->queue_index].turn == w->turn)
			continue;
		note_oldest(&w->by_queue[d->queue_index], d, w->turn);
		found++;
	}
	(void) pthread_mutex_unlock(&w->lock);
}

bool relmq__tally_subscribed(relmq__tally *t, size_t queue, bool subscribed)
{
	return atomic_exchange(&t->queues[queue].subscribed, subscribed) != subscribed;
}

static void read_longest(worker_tally *w, size_t queue, relmq__report *out)
{
	const oldest *o = &w->by_queue[queue];
	(void) pthread_mutex_lock(&w->lock);
	int64_t age_ms = relmq__now_ms() - o->since_ms;
	if (o->turn == w->turn && age_ms > out->longest_ms) {
		out->longest_ms = age_ms;
		relmq__report_copy_text(out->longest_id, sizeof(out->longest_id), o->id);
	}
	(void) pthread_mutex_unlock(&w->lock);
}

void relmq__tally_read(relmq__tally *t, size_t queue, relmq__report *out)
{
	queue_tally *q = &t->queues[queue];
	out->subscribed = atomic_load(&q->subscribed);
#define X(name) out->total.name = atomic_load(&q->name);
	RELMQ__REPORT_COUNTERS(X)
#undef X
	relmq__histogram_read(&q->latency, &out->total.latency);
	(void) pthread_mutex_lock(&t->failure_lock);
	out->failure = q->failure;
	out->reuse = q->reuse;
	(void) pthread_mutex_unlock(&t->failure_lock);
	out->longest_ms = 0;
	out->longest_id[0] = '\0';
	for (size_t i = 0; i < t->worker_count; i++)
		read_longest(&t->workers[i], queue, out);
}
