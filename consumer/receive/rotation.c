/* consumer/receive/rotation.c - when the broker allows too few connections, the partitions take turns with the
 * connections that the other threads leave. A turn ends like the release of a partition, so each key stays in order. */
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/receive/parts.h"

enum {
	SPARE = 2,        /* connections left to the router, the failure publisher and other programs */
	COUNTED_MS = 500, /* until the broker no longer counts a connection that was closed */
	EMPTY_MS = 500,   /* a partition's turn ends after so long without a delivery */
	TURN_MS = 10000   /* the turn of a busy partition; its end raises the unacked messages' delivery count */
};

typedef struct census {
	size_t known, open, leaving;
	relmq__channel *next;  /* the closed channel that has waited longest */
	relmq__channel *first; /* the open channel that gives up its connection first */
} census;

static bool waits(const relmq__channel *c)
{
	const relmq__work_queue *q = &c->receiver->env->queues[c->queue_index];
	relmq__partition_set wanted = atomic_load(&q->partitioning.owned) | atomic_load(&q->partitioning.backed);
	return (wanted & relmq__partition_bit(c->partition)) != 0 && !atomic_load(&q->agreed.leaves) &&
	    relmq__now_ms() >= c->gone_until_ms && relmq__channel_may_open(c);
}

static int64_t turn_ends_ms(const relmq__channel *c)
{
	int64_t latest_ms = c->opened_ms + RELMQ_FAIL_NUMBER("receiver.turn_ms", TURN_MS);
	return c->in_flight > 0 ? latest_ms : relmq__min(latest_ms, c->last_delivery_ms + EMPTY_MS);
}

static census count(const relmq__receiver *r)
{
	census all = { 0 };

	for (size_t i = 1; i < r->channel_count; i++) {
		relmq__channel *c = r->channels[i];
		if (!c->is_partition)
			continue;
		all.known++;

		if (c->conn.state == NULL) {
			if (waits(c) && (all.next == NULL || c->turn_ms < all.next->turn_ms))
				all.next = c;
			continue;
		}

		all.open++;
		if (atomic_load(&c->state->leaving))
			all.leaving++;
		else if (relmq__channel_may_release(c) &&
		    (all.first == NULL || turn_ends_ms(c) < turn_ends_ms(all.first)))
			all.first = c;
	}

	return all;
}

/* Sets how many partitions may have a connection. The broker tells its limit only by refusing one, so the receiver asks
 * for all connections again from time to time. */
static void follow_refusals(relmq__rotation *t, int64_t refused_ms, size_t open)
{
	int64_t now_ms = relmq__now_ms();

	if (refused_ms > t->judged_ms && (t->most == 0 || open <= t->most)) {
		if (t->judged_ms == 0)
			LOG_WARN("receiver",
			    "the broker allows too few connections, so partitions take turns; " RELMQ__MORE_CONNECTIONS);
		if (t->most == 0)
			t->until_ms = now_ms + RELMQ__ASK_BROKER_AGAIN_MS;
		t->most = open > SPARE ? open - SPARE : 1;
		t->judged_ms = now_ms;
	}

	if (t->most > 0 && now_ms >= t->until_ms) {
		t->most = 0;
		t->judged_ms = now_ms;
	} else if (t->most > 0 && open > t->most) {
		t->judged_ms = now_ms + COUNTED_MS;
	}
}

void relmq__rotation_tick(relmq__receiver *r)
{
	relmq__rotation *t = &r->rotation;
	int64_t refused_ms = relmq__reporter_at_limit_ms(r->env->reporter);
	if (t->most == 0 && refused_ms <= t->judged_ms)
		return;

	census all = count(r);
	if (all.known == 0)
		return;
	follow_refusals(t, refused_ms, all.open);
	t->next = all.open < t->most ? all.next : NULL;

	if (t->most == 0 || all.first == NULL)
		return;
	size_t staying = all.open - all.leaving;
	bool turn_is_over = staying == t->most && all.next != NULL && relmq__now_ms() >= turn_ends_ms(all.first);
	if (staying > t->most || turn_is_over)
		relmq__channel_leave(all.first, r->env->settings->consumer.shutdown_timeout_ms);
}

bool relmq__rotation_allow(const relmq__channel *c)
{
	return c->receiver->rotation.most == 0 || c == c->receiver->rotation.next;
}
