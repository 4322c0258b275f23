/* verdict.h - checks a delivery after an external handler has answered. */
#ifndef RELMQ_FUZZ_VERDICT_H
#define RELMQ_FUZZ_VERDICT_H

#include "base/utf8.h"
#include "consumer/delivery/delivery.h"
#include "fuzz.h"

static inline relmq_delivery *fuzz_delivery(const char *id)
{
	relmq__msg *m = relmq__msg_new();
	m->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG;
	m->props.message_id = relmq__msg_text(m, id);
	relmq_delivery *d = relmq__delivery_new(m);
	d->queue = d->consumer = "orders";
	return d;
}

/* The reason must be fit for headers and the log. Only DONE may come with messages to send. */
static inline void fuzz_check_verdict(const relmq_delivery *d)
{
	size_t len = strnlen(d->reason, sizeof(d->reason));
	FUZZ_CHECK(d->verdict == RELMQ_DONE || d->verdict == RELMQ_RETRY || d->verdict == RELMQ_REJECT, "verdict %d",
	    (int) d->verdict);
	FUZZ_CHECK(len < sizeof(d->reason) && relmq__utf8_ok(d->reason, len), "%.*s", (int) len, d->reason);
	FUZZ_CHECK(d->handler.emit == NULL || d->verdict == RELMQ_DONE, "messages are sent without DONE");
	FUZZ_CHECK(d->handler.retry_after_ms >= 0 && d->handler.retry_after_ms <= INT64_C(30) * 86400000,
	    "after %lld ms", (long long) d->handler.retry_after_ms);
}

#endif
