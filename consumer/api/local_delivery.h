/* consumer/api/local_delivery.h - the delivery that the relay and the broker would make of a message. No I/O. */
#ifndef RELMQ_CONSUMER_API_LOCAL_DELIVERY_H
#define RELMQ_CONSUMER_API_LOCAL_DELIVERY_H

#include <relmq/consumer.h>
#include <relmq/outbox.h>

#include "base/error.h"

/** `default_content_type` is the relay's setting, or NULL. Returns NULL on failure; `err` is set unless memory ran
 *  out. */
relmq_delivery *relmq__local_delivery(const relmq_msg *msg, const char *default_content_type, relmq__error *err);

#endif
