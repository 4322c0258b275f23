/* consumer/delivery/expiration.h - when a message's AMQP property `expiration` runs out. The broker judges only the
 * time in the work queue, and knows nothing of the outbox, a partition or message_deferred. Does no I/O.
 *
 * `clock_us` is the time by the database's clock, since 1970. */
#ifndef RELMQ_CONSUMER_DELIVERY_EXPIRATION_H
#define RELMQ_CONSUMER_DELIVERY_EXPIRATION_H

#include "base/clock.h"
#include "consumer/delivery/delivery.h"

/** Whether the message can expire. A replay cannot: a person wants it to run now. */
bool relmq__expiration_applies(const relmq_delivery *d);

/** Sets d->worker.expires_ms, unless that is set or the message cannot expire. */
void relmq__expiration_read(relmq_delivery *d, int64_t clock_us);

/** False until relmq__expiration_read() has been called. */
static inline bool relmq__expiration_has_passed(const relmq_delivery *d)
{
	return d->worker.expires_ms != 0 && relmq__now_ms() >= d->worker.expires_ms;
}

/** Call before a message that can expire is sent to a partition, so that it takes the time of its arrival along. False:
 *  out of memory. */
bool relmq__expiration_note_arrival(relmq_delivery *d, int64_t clock_us);

#endif
