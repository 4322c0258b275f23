/* consumer/handlers/saga/step_span.c - derives a step's span id from the saga, the step and the time of its
 * beginning. */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "consumer/handlers/saga/parts.h"
#include "spans/span.h"

static const char *header_of(const relmq__saga *s, int header)
{
	return relmq__saga_text(json_object_get(s->plan, "headers"), relmq__context_names[header]);
}

static bool has_span(const relmq__saga *s)
{
	return relmq__spans_on() && (s->state == RELMQ__SAGA_RUNNING || s->state == RELMQ__SAGA_UNDOING) &&
	    relmq__spans_wanted(header_of(s, RELMQ__TRACEPARENT));
}

/* When the awaited step or undo began, by the database's clock. An undo begins anew when its saga stops being STUCK. */
static int64_t began_us(const relmq__saga *s)
{
	int64_t undo_us = relmq__saga_number(s->progress, "undo_us");
	if (s->state == RELMQ__SAGA_RUNNING)
		return relmq__saga_number(relmq__saga_step_in(s->progress, s->at), "command_us");
	return relmq__max(undo_us, s->state_us);
}

static void write_id(const relmq__saga *s, char out[RELMQ__SPAN_ID_LEN])
{
	const int64_t parts[] = { began_us(s), s->state, s->at, (int64_t) relmq__hash(s->id, strlen(s->id)),
		(int64_t) relmq__hash(s->name, strlen(s->name)) };
	relmq__span_id(out, relmq__hash(parts, sizeof(parts)) + 1);
}

void relmq__saga_step_span_set_parent(relmq__saga *s)
{
	char traceparent[RELMQ__TRACEPARENT_LEN + 1];
	if (!has_span(s))
		return;
	(void) snprintf(traceparent, sizeof(traceparent), "%.55s", header_of(s, RELMQ__TRACEPARENT));
	write_id(s, traceparent + RELMQ__SPAN_ID_AT);
	relmq__saga_set_text(s, s->message.headers, relmq__context_names[RELMQ__TRACEPARENT], traceparent);
}

void relmq__saga_step_span_encode(const relmq__saga *s, relmq__buf *out)
{
	char id[RELMQ__SPAN_ID_LEN], subject[2 * RELMQ__SAGA_NAME_MAX + 2];
	if (!has_span(s))
		return;

	const char *traceparent = header_of(s, RELMQ__TRACEPARENT), *tracestate = header_of(s, RELMQ__TRACESTATE);
	const char *event = relmq__saga_event_name(s->input.event);
	int64_t now_us = relmq__now_us();
	write_id(s, id);
	(void) snprintf(subject, sizeof(subject), "%s/%s", s->name, relmq__saga_awaited(s));

	relmq__span_facts step = { .traceparent = traceparent,
		.tracestate = relmq__context_is_valid(RELMQ__TRACESTATE, tracestate) ? tracestate : NULL,
		.id = id,
		.parent = traceparent + RELMQ__SPAN_ID_AT,
		.kind = RELMQ__SPAN_INTERNAL,
		.operation = s->state == RELMQ__SAGA_RUNNING ? "step" : "undo",
		.subject = subject,
		.began_us = now_us - (s->now_us - began_us(s)),
		.ended_us = now_us,
		.error =
		    s->input.event == RELMQ__SAGA_ON_DONE || s->input.event == RELMQ__SAGA_ON_UNDONE ? NULL : event,
		.attributes = { { "relmq.saga.id", .text = s->id }, { "relmq.saga.name", .text = s->name },
		    { "relmq.saga.step", .text = relmq__saga_awaited(s) }, { "relmq.outcome", .text = event } } };
	relmq__span_encode(out, &step);
}
