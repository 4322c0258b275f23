/* consumer/delivery/expiration.c - counts from the earliest time at which the message is known to have been due. */
#include "consumer/delivery/expiration.h"

#include <stdlib.h>

#include "base/minmax.h"
#include "mq/fields.h"

#define H_ARRIVED "x-relmq-arrived-us"

/* An expiration of 0 asks for a consumer that is ready at once. The relay and the key scheduler poll, so a message gets
 * a least time. The upper bound is the broker's, and keeps the sums below in range. */
constexpr int64_t LEAST_MS = 1000;
constexpr int64_t MOST_MS = 315'360'000'000;

/* A copy in a partition has its expiration in a header, so that the broker does not act on it. */
static amqp_bytes_t expiration_of(const relmq__msg *m)
{
	bool has_property = (m->props._flags & AMQP_BASIC_EXPIRATION_FLAG) != 0;
	return has_property ? m->props.expiration : relmq__msg_header_bytes(m, "x-relmq-expiration");
}

bool relmq__expiration_applies(const relmq_delivery *d)
{
	return !d->order.is_replay && expiration_of(d->msg).len > 0;
}

/* A time of 0 or less is not known. */
static int64_t earlier(int64_t known_us, int64_t other_us)
{
	return other_us > 0 ? relmq__min(known_us, other_us) : known_us;
}

void relmq__expiration_read(relmq_delivery *d, int64_t clock_us)
{
	const relmq__msg *m = d->msg;
	if (d->worker.expires_ms != 0 || !relmq__expiration_applies(d))
		return;

	int64_t since_us = clock_us - 1000 * (relmq__now_ms() - d->worker.taken_ms);
	since_us = earlier(since_us, (int64_t) d->row.born_us);
	since_us = earlier(since_us, relmq__msg_header_int(m, H_ARRIVED, 0));

	/* An exchange of the delayed-message plugin has kept the message on purpose. */
	int64_t created_us = relmq__msg_header_int(m, "x-relmq-created-us", 0);
	if (relmq__msg_header(m, "x-delay") == NULL)
		since_us = earlier(since_us, relmq__msg_header_int(m, "x-relmq-due-us", created_us));

	char digits[24];
	int64_t lasts_ms = strtoll(relmq__bytes_text(expiration_of(m), digits, sizeof(digits)), NULL, 10);
	lasts_ms = relmq__min(relmq__max(lasts_ms, LEAST_MS), MOST_MS);
	d->worker.expires_ms = relmq__max(relmq__now_ms() + lasts_ms - (clock_us - since_us) / 1000, INT64_C(1));
}

bool relmq__expiration_note_arrival(relmq_delivery *d, int64_t clock_us)
{
	static const char *const names[] = { H_ARRIVED };
	if ((d->msg->props._flags & AMQP_BASIC_EXPIRATION_FLAG) == 0)
		return true;

	const amqp_table_entry_t arrived = relmq__entry_int(H_ARRIVED, clock_us);
	return relmq__msg_edit_headers(d->msg, names, 1, &arrived, 1);
}
