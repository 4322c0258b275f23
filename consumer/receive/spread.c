/* consumer/receive/spread.c - spreads the work queues over several channels, when the broker limits the consumers of
 * one channel (consumer_max_per_channel).
 *
 * The broker does not announce that limit: it closes the connection at the first consumer too many. So a process begins
 * with one channel, and needs no more connections than before where there is no limit. Each further channel has a
 * connection of its own, so channel_max does not matter. */
#include <stdlib.h>

#include "base/log.h"
#include "consumer/receive/parts.h"

relmq__channel *relmq__spread_channel_of(const relmq__receiver *r, unsigned index)
{
	for (size_t i = 0; i < r->channel_count; i++) {
		relmq__channel *c = r->channels[i];
		if (!c->is_partition && index >= c->queue_index && index < c->queue_end)
			return c;
	}
	abort(); /* every work queue has a channel */
}

/* The only other cause of 530 is a consumer tag that is in use, and the receiver repeats none. */
bool relmq__spread_note_refusal(relmq__channel *c, const relmq__error *err)
{
	if (err->origin != RELMQ_FROM_AMQP || err->native != AMQP_NOT_ALLOWED || c->consumers == 0)
		return false;
	c->receiver->consumers_max = c->consumers;
	return true;
}

/* The channel's state lies in its first queue, because workers may still read it after the receiver has ended. */
static bool split_off(relmq__channel *c, unsigned first)
{
	relmq__receiver *r = c->receiver;
	relmq__channel *further = calloc(1, sizeof(*further));
	if (further == NULL || !relmq__channel_add(r, further, &r->env->queues[first].channel)) {
		free(further);
		return false;
	}

	further->queue_index = first;
	further->queue_end = c->queue_end;
	further->outage.what = "a further connection to rabbitmq";
	c->queue_end = first;
	return true;
}

bool relmq__spread_queues(relmq__channel *c)
{
	unsigned most = c->receiver->consumers_max;
	unsigned queues = c->queue_end - c->queue_index;
	unsigned channels = (queues + most - 1) / most;

	LOG_INFO("receiver", "the broker allows %u consumer(s) on a channel, so %u queues get %u connections", most,
	    queues, channels);
	for (unsigned i = channels - 1; i > 0; i--)
		if (!split_off(c, c->queue_index + i * most))
			return false;
	return true;
}
