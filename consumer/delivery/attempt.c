/* consumer/delivery/attempt.c - the span of an attempt: from the handler's first run to the outcome, with the commit.
 * A message that runs again without an outcome, as in half a batch, keeps its span.
 *
 * Meanwhile the message's traceparent names that span, for every kind of handler. The message goes on to its retry,
 * a held key or parking with the header that it came with, so its attempts are siblings. The reason of a failure is
 * left out, because a database or a service may quote the payload in it. */
#include "base/clock.h"
#include "consumer/delivery/delivery.h"

static const char *const outcomes[RELMQ__DELIVERY_STATE_COUNT] = { [RELMQ__DELIVERY_COMMITTED] = "done",
	[RELMQ__DELIVERY_DUPLICATE] = "duplicate",
	[RELMQ__DELIVERY_RETRY] = "retry",
	[RELMQ__DELIVERY_REJECT] = "reject" };

void relmq__attempts_begin(relmq_delivery *const *ds, size_t n)
{
	for (size_t i = 0; relmq__spans_on() && i < n; i++)
		relmq__span_open(&ds[i]->traced.span, ds[i]->msg);
}

static void record(const relmq_delivery *d, relmq__delivery_state to)
{
	char destination[RELMQ__DESTINATION_SIZE];
	const relmq__open_span *s = &d->traced.span;
	const char *queue = relmq_delivery_queue(d), *routing_key = relmq_delivery_routing_key(d);
	relmq__span_destination(destination, relmq_delivery_exchange(d), routing_key, queue);

	bool has_failed = to == RELMQ__DELIVERY_RETRY || to == RELMQ__DELIVERY_REJECT;
	relmq__span_facts process = { .traceparent = s->traceparent,
		.tracestate = relmq__context_of(d->msg, RELMQ__TRACESTATE),
		.id = s->traceparent + RELMQ__SPAN_ID_AT,
		.parent = s->parent,
		.kind = RELMQ__SPAN_CONSUMER,
		.operation = "process",
		.subject = queue,
		.began_us = s->began_us,
		.ended_us = relmq__now_us(),
		.error = has_failed ? outcomes[to] : NULL,
		.attributes = { { "messaging.system", .text = relmq__spans_system() },
		    { "messaging.operation.name", .text = "process" },
		    { "messaging.operation.type", .text = "process" },
		    { "messaging.destination.name", .text = destination },
		    { "messaging.rabbitmq.destination.routing_key", .text = routing_key },
		    { "messaging.message.id", .text = relmq_delivery_id(d) },
		    { "http.response.status_code", .number = (uint64_t) d->traced.http_status },
		    { "relmq.attempt", .number = relmq_delivery_attempt(d) },
		    { "relmq.outcome", .text = outcomes[to] != NULL ? outcomes[to] : "none" } } };

	relmq__span_record(&process);
}

/* An outcome for which no handler ran, such as that of a duplicate, gets a span of zero length. */
void relmq__attempt_move(relmq_delivery *d, relmq__delivery_state to)
{
	if (!relmq__spans_on() || relmq__state_is_pending(to) || to == RELMQ__DELIVERY_DONE)
		return;

	if (relmq__state_is_pending(d->state) && outcomes[to] != NULL)
		relmq__span_open(&d->traced.span, d->msg);
	if (d->traced.span.traceparent != NULL) {
		record(d, to);
		relmq__span_close(&d->traced.span);
	}

	if (d->traced.step.len > 0 && to == RELMQ__DELIVERY_COMMITTED)
		relmq__span_record_encoded(&d->traced.step);
	relmq__buf_free(&d->traced.step);
	d->traced.http_status = 0;
}
