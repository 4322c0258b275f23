/* consumer/receive/unacked.c - tells the reporter which deliveries of each queue are not finished. */
#include "base/clock.h"
#include "base/minmax.h"
#include "consumer/receive/parts.h"

enum { TELL_UNACKED_MS = 250 };

/* When the channel last had messages that were neither ready in the broker nor in the list `unacked`, or may have. */
static int64_t unsteady_ms(const relmq__channel *c, int64_t now_ms)
{
	bool ends = atomic_load(&c->state->leaving) || atomic_load(&c->receiver->env->control->draining);
	return c->conn.state != NULL && ends ? now_ms : c->steady_ms;
}

static relmq__report_unacked describe_unacked(const relmq__receiver *r, unsigned index, int64_t now_ms, bool is_idle)
{
	const relmq__queue_deliveries *in = &r->by_queue[index];
	const relmq__channel *c = relmq__spread_channel_of(r, index);
	relmq__report_unacked unacked = { .at_ms = now_ms, .changes = r->changes, .is_idle = is_idle };
	unacked.steady_ms = relmq__min(now_ms - in->unsteady_ms, now_ms - unsteady_ms(c, now_ms));

	for (size_t i = 0; i < RELMQ__PARTITIONS_MAX; i++)
		if (in->partitions[i] != NULL)
			unacked.steady_ms =
			    relmq__min(unacked.steady_ms, now_ms - unsteady_ms(in->partitions[i], now_ms));

	for (const relmq_delivery *d = LIST_FIRST(&in->unacked); d != NULL; d = LIST_NEXT(d, broker.unacked)) {
		if (d->broker.due_us <= 0)
			continue;
		if (unacked.oldest_us == 0 || d->broker.due_us < unacked.oldest_us)
			unacked.oldest_us = d->broker.due_us;
		if (!d->broker.has_priority && d->broker.path == RELMQ__PARTITION_TO_WORKER)
			unacked.partitions_in_order |= UINT64_C(1) << d->broker.partition;
		else if (!d->broker.has_priority)
			unacked.in_order = true;
	}

	return unacked;
}

static bool has_finished_all(relmq__receiver *r)
{
	if (r->in_flight > 0 || atomic_load(&r->env->control->draining))
		return false;

	for (size_t i = 0; i < r->channel_count; i++) {
		if (r->channels[i]->conn.state == NULL)
			continue;
		if (!relmq__channel_is_drained(r->channels[i]))
			return false;
	}
	return true;
}

void relmq__receiver_tell_unacked(relmq__receiver *r)
{
	int64_t now_ms = relmq__now_ms();
	if (now_ms < r->tell_unacked_at_ms)
		return;

	bool is_awaited = relmq__reporter_is_awaited(r->env->reporter);
	bool is_idle = false;
	if (is_awaited)
		is_idle = has_finished_all(r);
	r->tell_unacked_at_ms = now_ms + (is_awaited ? RELMQ__IDLE_REPORT_MS : TELL_UNACKED_MS);

	for (unsigned i = 0; i < r->env->queue_count; i++)
		relmq__reporter_unacked(r->env->reporter, i, describe_unacked(r, i, now_ms, is_idle));
}
