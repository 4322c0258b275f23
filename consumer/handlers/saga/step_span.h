/* consumer/handlers/saga/step_span.h - the span of a step or of its undo: from the command to the answer or the
 * time-out. It is a child of the traceparent in the plan. Its id follows from the saga's row, so one coordinator can
 * write the command and another end the span, and nothing more is stored. */
#ifndef RELMQ_CONSUMER_HANDLERS_SAGA_STEP_SPAN_H
#define RELMQ_CONSUMER_HANDLERS_SAGA_STEP_SPAN_H

#include "base/buf.h"
#include "consumer/handlers/saga/record.h"

/** Makes s->message a child of the awaited step's span, if there is one. */
void relmq__saga_step_span_adopt(relmq__saga *s);
/** Writes that span as if s->input ended it now; nothing if there is none. */
void relmq__saga_step_span_encode(const relmq__saga *s, relmq__buf *out);

#endif
