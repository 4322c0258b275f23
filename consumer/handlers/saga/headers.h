/* consumer/handlers/saga/headers.h - the headers of a start that the saga's later messages repeat. No I/O. */
#ifndef RELMQ_CONSUMER_HANDLERS_SAGA_HEADERS_H
#define RELMQ_CONSUMER_HANDLERS_SAGA_HEADERS_H

#include "consumer/handlers/saga/record.h"
#include "mq/message.h"

/** Returns NULL, or why the start must be parked. Allocates nothing. */
const char *relmq__saga_headers_check(const relmq__msg *start);
/** Puts the headers into s->plan. s->input.reason names those that cannot be repeated. */
void relmq__saga_headers_keep(relmq__saga *s, const relmq__msg *start);

#endif
