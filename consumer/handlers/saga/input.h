/* consumer/handlers/saga/input.h - reads what arrives in a saga's queue. No I/O. */
#ifndef RELMQ_CONSUMER_HANDLERS_SAGA_INPUT_H
#define RELMQ_CONSUMER_HANDLERS_SAGA_INPUT_H

#include "consumer/delivery/delivery.h"
#include "consumer/handlers/saga/record.h"
#include "settings/values.h"

/** Fills a zeroed input; allocates nothing. Returns NULL, or why the message must be parked. */
const char *relmq__saga_read(relmq__saga_input *in, const relmq__saga_settings *kind, const relmq_delivery *d);
/** Fills a saga that has no row yet from the configuration and the start. */
void relmq__saga_begin(relmq__saga *s, const relmq__saga_settings *kind, const relmq_delivery *start);

#endif
