/* consumer/threads/mailboxes.c - sizes the mailboxes, and hands deliveries from thread to thread. */
#include "consumer/threads/mailboxes.h"

#include <assert.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/minmax.h"

/* The queues with `concurrency` get workers of their own. If there is no other queue, one ordinary worker is left for
 * the upkeep. */
static bool plan_workers(relmq__mailboxes *m, size_t workers, relmq__work_queue *queues, size_t queue_count)
{
	size_t concurrent = 0;
	for (size_t i = 0; i < queue_count; i++)
		concurrent += queues[i].concurrency > 0;

	assert(workers > 0);
	m->ordinary_count = concurrent > 0 && concurrent == queue_count ? 1 : workers;
	size_t count = m->ordinary_count + relmq__min(concurrent, workers);

	m->workers = calloc(count, sizeof(*m->workers));
	if (m->workers == NULL)
		return false;
	m->worker_count = count;

	for (size_t i = 0; i < count; i++) {
		m->workers[i].index = (unsigned) i;
		m->workers[i].is_caller = i >= m->ordinary_count;
	}

	for (size_t i = 0, next = 0; i < queue_count; i++)
		if (queues[i].concurrency > 0)
			queues[i].caller = m->ordinary_count + next++ % workers;
	return true;
}

bool relmq__mailboxes_open(
    relmq__mailboxes *m, const relmq__consumer_settings *s, relmq__work_queue *queues, size_t count)
{
	size_t prefetch = 0;

	for (size_t i = 0; i < count; i++)
		prefetch += queues[i].prefetch;

	relmq__bodies_init(&m->bodies, s->memory_bytes, s->spill_directory);
	m->capacity = prefetch * RELMQ__IN_FLIGHT_FACTOR;
	m->held_capacity = prefetch;
	m->to_failure_publisher = relmq__queue_new(m->capacity + m->held_capacity);
	m->to_scheduler = relmq__queue_new(m->held_capacity);
	m->to_router = relmq__queue_new(m->capacity);

	if (m->to_receiver == NULL)
		m->to_receiver = relmq__queue_new(m->capacity);
	if (m->to_failure_publisher == NULL || m->to_scheduler == NULL || m->to_router == NULL ||
	    m->to_receiver == NULL || !plan_workers(m, (size_t) s->workers, queues, count))
		return false;

	for (size_t i = 0; i < m->worker_count; i++) {
		m->workers[i].in = relmq__queue_new(m->capacity + m->held_capacity);
		if (m->workers[i].in == NULL)
			return false;
	}
	return true;
}

void relmq__mailboxes_close(relmq__mailboxes *m)
{
	if (m->to_receiver != NULL)
		for (relmq_delivery *d; (d = relmq__queue_pop(m->to_receiver)) != NULL;)
			relmq__mailboxes_free_delivery(m, d);

	relmq__queue_free(m->to_failure_publisher);
	relmq__queue_free(m->to_scheduler);
	relmq__queue_free(m->to_router);

	for (size_t i = 0; i < m->worker_count; i++)
		relmq__queue_free(m->workers[i].in);
	free(m->workers);

	m->to_failure_publisher = m->to_scheduler = m->to_router = NULL;
	m->workers = NULL;
	m->worker_count = 0;
	relmq__bodies_free(&m->bodies);
}

bool relmq__mailboxes_grow(relmq__mailboxes *m, size_t prefetch)
{
	size_t capacity = m->capacity + RELMQ__IN_FLIGHT_FACTOR * prefetch;
	bool ok = relmq__queue_reserve(m->to_receiver, capacity) && relmq__queue_reserve(m->to_router, capacity) &&
	    relmq__queue_reserve(m->to_failure_publisher, capacity + m->held_capacity);
	for (size_t i = 0; ok && i < m->worker_count; i++)
		ok = relmq__queue_reserve(m->workers[i].in, capacity + m->held_capacity);
	m->capacity = ok ? capacity : m->capacity;
	return ok;
}

/* --- handing over ---------------------------------------------------------------------------- */

/* The work that waits for a worker, in messages. Each millisecond of its current turn counts as one more. */
static int64_t backlog(const relmq__worker *w, int64_t now_ms)
{
	int64_t turn_ms = atomic_load(&w->turn_ms);
	int64_t last = atomic_load(&w->lacks_session) ? INT64_MAX / 2 : 0;
	return last + (int64_t) atomic_load(&w->load) + (turn_ms != 0 ? now_ms - turn_ms : 0);
}

/* The search starts at a worker that depends on the key, so that keys spread over equally busy workers. */
relmq__worker *relmq__mailboxes_least_busy(relmq__mailboxes *m, const relmq__work_queue *q, const relmq_delivery *d)
{
	if (q->concurrency > 0)
		return &m->workers[q->caller];

	size_t count = m->ordinary_count;
	int64_t now_ms = relmq__now_ms();
	relmq__worker *best = &m->workers[d->key.hash % count];
	int64_t least = backlog(best, now_ms);

	for (size_t i = 0; i < count && least > 0; i++) {
		int64_t its_backlog = backlog(&m->workers[i], now_ms);
		if (its_backlog >= least)
			continue;
		best = &m->workers[i];
		least = its_backlog;
	}
	return best;
}

void relmq__worker_put(relmq__worker *w, relmq_delivery *d)
{
	atomic_fetch_add(&w->load, 1);
	if (!relmq__queue_put(w->in, d))
		abort();
}

void relmq__mailboxes_finish(relmq__mailboxes *m, relmq_delivery *d)
{
	assert(relmq__state_is_final(d->state));
	relmq__tally_count(m->tally, d);

	/* The receiver may be waiting for the broker. Meanwhile the workers would move all waiting bodies from the file
	 * into its mailbox. */
	if (d->row.key_batch == NULL && d->body.storage != RELMQ__BODY_IN_FILE) {
		relmq__bodies_forget(&m->bodies, d);
		relmq__msg_body_unload(d->msg);
	}

	/* Both mailboxes have room for all deliveries that can be in flight. */
	if (!(d->row.key_batch != NULL ? relmq__queue_push(m->to_scheduler, d) : relmq__queue_put(m->to_receiver, d)))
		abort();
}

void relmq__mailboxes_return(relmq__mailboxes *m, relmq_delivery *d)
{
	if (relmq__state_is_final(d->state)) {
		relmq__mailboxes_finish(m, d);
		return;
	}
	relmq__bodies_store(&m->bodies, d);
	if (!relmq__queue_put(m->to_receiver, d))
		abort();
}

void relmq__mailboxes_wake_receiver(relmq__mailboxes *m)
{
	relmq__queue_wake(m->to_receiver);
}

void relmq__mailboxes_wake_all(relmq__mailboxes *m)
{
	for (size_t i = 0; i < m->worker_count; i++)
		relmq__queue_wake(m->workers[i].in);
	relmq__queue_wake(m->to_failure_publisher);
	relmq__queue_wake(m->to_scheduler);
	relmq__queue_wake(m->to_router);
}

/* --- bodies ---------------------------------------------------------------------------------- */

bool relmq__mailboxes_load_body(relmq__mailboxes *m, relmq_delivery *d)
{
	relmq__error err;
	if (relmq__bodies_fetch(&m->bodies, d, &err) == RELMQ_OK)
		return true;

	LOG_ERROR("consumer", "%s; the message will be delivered again", err.text);
	relmq__channel_state *c = d->row.key_batch == NULL ? d->broker.channel : &m->main_channel;
	atomic_store(&c->generation, 0); /* drops the channel's later messages, which would overtake */
	atomic_store(&c->body_lost, true);
	return false;
}

void relmq__mailboxes_free_delivery(relmq__mailboxes *m, relmq_delivery *d)
{
	relmq__bodies_forget(&m->bodies, d);
	relmq__delivery_free(d);
}
