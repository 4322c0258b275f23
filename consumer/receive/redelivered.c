/* consumer/receive/redelivered.c - derives the attempt and the risk of a crash from the broker's headers. */
#include "consumer/receive/redelivered.h"

#include "base/clock.h"

bool relmq__redelivered_may_crash(const relmq__msg *m, bool redelivered)
{
	enum { UNKNOWN = 2 };
	/* RabbitMQ 4.3 also sends x-acquired-count, and leaves out x-delivery-count while that is 0. */
	int64_t otherwise = relmq__msg_header_int(m, "x-acquired-count", 0) > 0 ? 0 : UNKNOWN;
	return redelivered && relmq__msg_header_int(m, "x-delivery-count", otherwise) > 1;
}

/* x-acquired-count says how often the broker got the message back, and x-delivery-count how often because a consumer
 * was lost or left without beginning it. The difference is the number of failed attempts. A consumer timeout would look
 * like an attempt, so the receiver asks for one that does not run out. A partition of the cluster that cuts the
 * consumer's node off from the queue for longer than consumer-disconnected-timeout does cost an attempt. */
bool relmq__redelivered_read(const relmq__redelivered *r, relmq_delivery *d)
{
	int64_t lost = relmq__msg_header_int(d->msg, "x-delivery-count", 0);
	int64_t all = relmq__msg_header_int(d->msg, "x-acquired-count", lost);
	if (all > lost && all - lost < INT32_MAX)
		d->attempt += (unsigned) (all - lost);
	return relmq__now_ms() >= r->until_ms || d->attempt <= r->attempt || relmq__delivery_id_hash(d) != r->hash;
}

/* Keeps one requeued message as a sample: a queue that delays no message will not delay this one either. */
void relmq__redelivered_note(relmq__redelivered *r, const relmq_delivery *d)
{
	int64_t now_ms = relmq__now_ms();
	if (now_ms >= r->until_ms)
		*r = (relmq__redelivered){ relmq__delivery_id_hash(d), d->attempt, now_ms + d->worker.delay_ms / 2 };
}
