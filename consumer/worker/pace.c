/* consumer/worker/pace.c - holds a queue's deliveries back while it is paused by hand, or until its rate allows. */
#include "base/clock.h"
#include "consumer/worker/parts.h"

enum {
	PAUSED_MS = 100, /* between two checks of a pause by hand, until the receiver has left the queue */
	LOCKED_MS = 1000 /* other queues go first this long, after a wait for the queue's row */
};

static relmq__pick_limits *limits_of(relmq__worker_context *w)
{
	return &w->queue.queues[w->transaction.queue->index];
}

/* A paused queue's deliveries are not dropped: if the pause ended before their channel closed, later ones would
 * overtake them. A queue counts as paused until its row is first read, because the key scheduler may bring messages
 * earlier. */
size_t relmq__pace_obey_pause(relmq__worker_context *w)
{
	if (atomic_load(&w->env->sessions->checked) && !atomic_load(&w->transaction.queue->agreed.paused))
		return w->picked_count;

	limits_of(w)->not_before_ms = relmq__now_ms() + PAUSED_MS;
	return 0;
}

static bool rate_permits(relmq__worker_context *w, size_t calls)
{
	relmq__error err;
	relmq__work_queue *q = w->transaction.queue;
	relmq__pick_limits *limits = limits_of(w);
	if (q->rate.burst == 0)
		return true;

	if (relmq__call_rate_ask(&q->rate, &w->db, q->settings->queue, calls, &w->permit, &err) != RELMQ_OK) {
		relmq__worker_recover(w, &err);
		limits->not_before_ms = relmq__now_ms() + LOCKED_MS;
		return false;
	}

	int64_t wait_ms = w->permit.wait_ms;
	bool has_backlog = atomic_load(&q->unacked) + atomic_load(&q->held_in_flight) > calls;
	relmq__tally_rate(w->transaction.tally, w->self->index, q->index, wait_ms, has_backlog);
	limits->not_before_ms = relmq__now_ms() + wait_ms;
	return wait_ms == 0;
}

size_t relmq__pace_obey_rate(relmq__worker_context *w)
{
	if (!rate_permits(w, w->picked_count))
		return 0;

	w->run.permitted = w->picked_count;
	w->run.queued = w->queue.count;
	return w->picked_count;
}

void relmq__pace_give_back(relmq__worker_context *w)
{
	relmq__work_queue *q = w->transaction.queue;
	if (q->rate.burst > 0)
		relmq__call_rate_give_back(&w->db, q->settings->queue, &w->permit);
}

/* Shrinks the next pick if a slow handler got to only a part of its batch, because the rest of the rate's permit is
 * lost. */
void relmq__pace_adapt(relmq__worker_context *w)
{
	size_t burst = w->transaction.queue->rate.burst;
	if (burst == 0 || w->self->is_caller)
		return;

	size_t *most = &limits_of(w)->most;
	size_t finished = w->run.queued > w->queue.count ? w->run.queued - w->queue.count : 0;
	*most = finished < w->run.permitted ? finished : *most + *most / 8 + 1;

	if (*most == 0)
		*most = 1;
	if (*most > burst)
		*most = burst;
}
