/* consumer/receive/leaving.c - closes the channels that another process should get, that have a paused queue, an old
 * prefetch or old credentials. Each close raises the delivery count of the unacked messages, so a channel stays while
 * the broker would soon park one of them. */
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/receive/parts.h"

enum {
	CUT_OFF_MS = 5000,   /* without the database until a channel closes; twice as long with deliveries */
	STEP_DOWN_MS = 1000, /* for running handlers to finish before their channel closes */
	PARKING_MS = 5000,   /* for a message to be parked after its call has failed */
	IDLE_MS = 1000,      /* without a backlog until a channel counts as idle */
	RENEWED_MS = 5000    /* after a change of the prefetch, until the standbys have subscribed anew */
};

void relmq__channel_leave(relmq__channel *c, int64_t within_ms)
{
	c->leave_by_ms = relmq__now_ms() + within_ms;
	atomic_store(&c->state->leaving, true);
	relmq__mailboxes_wake_all(c->receiver->env->mailboxes);
}

/* --- the prefetch ---------------------------------------------------------------------------- */

/* Closing an idle channel keeps the order: it returns next to nothing, and no returned message waits in the broker. */
static bool is_idle(const relmq__channel *c)
{
	return c->in_flight == 0 && relmq__now_ms() - c->backlog_ms >= IDLE_MS;
}

bool relmq__channel_may_release(const relmq__channel *c)
{
	const relmq__work_queue *q = &c->receiver->env->queues[c->queue_index];
	size_t agreed = atomic_load(&q->agreed.prefetch);
	int64_t changed_ms = atomic_load(&q->agreed.prefetch_changed_ms);
	bool others_have_it = changed_ms == 0 || relmq__now_ms() - changed_ms >= RENEWED_MS;
	bool fits = c->prefetch == agreed || (c->prefetch < agreed && !c->gets_returned);
	if (c->often_redelivered > 0)
		return false;
	return (others_have_it && fits) || is_idle(c);
}

/* The channel's prefetch for the queue with this index; 0: the channel does not consume that queue. */
static size_t prefetch_of(const relmq__channel *c, size_t index)
{
	const relmq__receiver *r = c->receiver;
	if (c->is_partition)
		return c->prefetch;
	return r->presence.absent[index] || r->by_queue[index].waits ? 0 : r->by_queue[index].prefetch;
}

/* The outcome of a call is lost with its channel, and the call is repeated. A queue with one attempt must not repeat a
 * call that fails, so its open calls are awaited. The channel closes as soon as they are settled. */
static int64_t time_to_finish_ms(const relmq__channel *c)
{
	int64_t most_ms = STEP_DOWN_MS;
	for (size_t i = c->queue_index; i < c->queue_end; i++) {
		const relmq__work_queue *q = &c->receiver->env->queues[i];
		if (q->settings->max_attempts == 1 && relmq__handler_is_external(q->handler))
			most_ms = relmq__max(most_ms, q->settings->handler_timeout_ms + PARKING_MS);
	}
	return most_ms;
}

static void follow_agreement(relmq__channel *c)
{
	const relmq__receiver_env *e = c->receiver->env;

	for (size_t i = c->queue_index; i < c->queue_end; i++) {
		const relmq__work_queue *q = &e->queues[i];
		size_t prefetch = prefetch_of(c, i), agreed = atomic_load(&q->agreed.prefetch);
		bool renews = prefetch != agreed && is_idle(c);
		if (prefetch == 0 || !(renews || atomic_load(&q->agreed.leaves)))
			continue;

		if (renews && !c->is_partition)
			LOG_INFO("receiver", "queue %s: this process subscribes anew with prefetch %zu",
			    q->settings->queue, agreed);

		c->renews = true;
		relmq__channel_leave(c, time_to_finish_ms(c));
		return;
	}
}

/* --- credentials ----------------------------------------------------------------------------- */

/* Only an idle channel takes credentials that need a new connection. Closing a busy one would discard the outcome of a
 * call that fails, and so repeat it; waiting for the calls would stop all of the channel's queues. */
static void follow_credentials(relmq__channel *c)
{
	if (!is_idle(c))
		return;
	if (!relmq__conn_is_outdated(&c->conn))
		return;
	c->renews = c->was_silent = true;
	relmq__channel_leave(c, 0);
}

/* --- the database ---------------------------------------------------------------------------- */

/* For how long this process has lacked its database. Workers may be silent because of slow handlers, so only the
 * reporter's wait shows a server that does not answer. */
static int64_t cut_off_for_ms(relmq__receiver *r, int64_t limit_ms)
{
	const relmq__session_pool *pool = r->env->sessions;
	int64_t now_ms = relmq__now_ms(), waits_ms = relmq__reporter_waits_ms(r->env->reporter);
	if (atomic_load(&pool->workers_up) == 0)
		return now_ms - r->had_session_ms;
	r->had_session_ms = now_ms;
	return waits_ms > limit_ms / 2 ? relmq__min(now_ms - atomic_load(&pool->answered_ms), waits_ms + limit_ms) : 0;
}

static void leave_for_database(relmq__channel *c)
{
	if (relmq__channel_is_main(c))
		LOG_WARN("receiver",
		    "this process has no database session, and leaves its queues to the other processes meanwhile");
	c->receiver->cut_off_ms = relmq__now_ms();
	relmq__channel_close(c);
}

/* A process without its database closes its channels, because other processes may still reach it, and the broker
 * replaces only a consumer that has gone. Channels with deliveries close last, or an outage of all processes would pass
 * their messages from one to the next. */
void relmq__leaving_tick(relmq__receiver *r)
{
	int64_t limit_ms = RELMQ_FAIL_NUMBER("receiver.leave_ms", CUT_OFF_MS), for_ms = cut_off_for_ms(r, limit_ms);

	for (size_t i = 0; i < r->channel_count; i++) {
		relmq__channel *c = r->channels[i];
		if (c->conn.state == NULL)
			continue;

		bool may_leave = c->often_redelivered == 0;
		if (may_leave && for_ms >= (c->in_flight > 0 ? 2 : 1) * limit_ms)
			leave_for_database(c);
		else if (may_leave && !atomic_load(&c->state->leaving))
			follow_agreement(c);
		if (may_leave && !atomic_load(&c->state->leaving))
			follow_credentials(c);

		if (atomic_load(&c->state->leaving) && (c->in_flight == 0 || relmq__now_ms() >= c->leave_by_ms))
			relmq__channel_close(c);
	}
}
