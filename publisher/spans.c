/* publisher/spans.c - names a row's spans and attributes as OpenTelemetry's conventions for RabbitMQ do. */
#include <string.h>

#include "base/clock.h"
#include "publisher/row.h"

static const char *text(amqp_bytes_t bytes)
{
	return bytes.len > 0 ? bytes.bytes : "";
}

static const char *error_of(const relmq__row *row)
{
	static const char *const refusals[] = { [RELMQ__REFUSED_LOCAL] = "unsendable",
		[RELMQ__REFUSED_NACK] = "nack",
		[RELMQ__REFUSED_RETURNED] = "returned",
		[RELMQ__REFUSED_CHANNEL] = "channel-error" };
	if (row->outcome == RELMQ__CONFIRMED)
		return NULL;
	return row->outcome == RELMQ__REFUSED ? refusals[row->item.refusal] : "unconfirmed";
}

/* Records the span of the row's wait in the outbox: from created_at, converted from the database's clock, to the
 * publish that was confirmed. */
static void record_wait(const relmq__row *row, const relmq__span_facts *send, const relmq__relay_stats *stats)
{
	char id[RELMQ__SPAN_ID_LEN];
	relmq__span_id(id, 0);

	relmq__span_facts wait = { .traceparent = send->traceparent,
		.tracestate = send->tracestate,
		.id = id,
		.parent = send->parent,
		.kind = RELMQ__SPAN_INTERNAL,
		.operation = "outbox",
		.subject = send->subject,
		.began_us = (int64_t) row->created_us - atomic_load(&stats->clock_ahead_us),
		.ended_us = send->began_us,
		.attributes = { { "messaging.message.id", .text = row->msg->props.message_id.bytes },
		    { "relmq.outbox.row", .number = row->id } } };

	relmq__span_record(&wait);
}

/* The name of a reply queue is new each time, and must not become the name of a span. */
void relmq__row_end_span(relmq__row *row, const relmq__relay_stats *stats)
{
	char destination[RELMQ__DESTINATION_SIZE];
	if (row->span.traceparent == NULL)
		return;

	const char *exchange = text(row->msg->exchange), *routing_key = text(row->msg->routing_key);
	bool is_temporary = exchange[0] == '\0' && strncmp(routing_key, "amq.", 4) == 0;
	relmq__span_destination(destination, exchange, routing_key, "");

	relmq__span_facts send = { .traceparent = row->span.traceparent,
		.tracestate = relmq__context_of(row->msg, RELMQ__TRACESTATE),
		.id = row->span.traceparent + RELMQ__SPAN_ID_AT,
		.parent = row->span.parent,
		.kind = RELMQ__SPAN_PRODUCER,
		.operation = "send",
		.subject = is_temporary ? "" : destination,
		.began_us = row->span.began_us,
		.ended_us = relmq__now_us(),
		.error = error_of(row),
		.attributes = { { "messaging.system", .text = relmq__spans_system() },
		    { "messaging.operation.name", .text = "send" }, { "messaging.operation.type", .text = "send" },
		    { "messaging.destination.name", .text = destination },
		    { "messaging.rabbitmq.destination.routing_key", .text = routing_key },
		    { "messaging.message.id", .text = row->msg->props.message_id.bytes },
		    { "relmq.attempt", .number = row->retry_count + UINT64_C(1) } } };

	if (row->outcome == RELMQ__CONFIRMED)
		record_wait(row, &send, stats);
	relmq__span_record(&send);
	relmq__span_close(&row->span);
}
