/* consumer/delivery/emit.h - messages that a handler's answer asks to have written to message_outbox, in
 * the transaction that marks the message DONE. Knows no handler kind and no AMQP. */
#ifndef RELMQ_CONSUMER_DELIVERY_EMIT_H
#define RELMQ_CONSUMER_DELIVERY_EMIT_H

#include <jansson.h>
#include <stddef.h>

#include "base/error.h"
#include "outbox/batch.h"

typedef struct relmq__emit relmq__emit;

/**
 * `list` is a JSON array of objects: routing_key (required), exchange, key, type, content_type,
 * id, body (text) or body_base64, headers (object), delay_ms, correlation_id, reply_to, app_id,
 * expiration_ms, priority, mandatory. Keeps a reference to `list`. *out is NULL for an empty one.
 * RELMQ_EINVAL names the entry and the member; what relmq_outbox_add would refuse is refused here.
 */
[[nodiscard]] relmq_code relmq__emit_parse(relmq__emit **out, json_t *list, relmq__error *err);
/** A hash of each message's exchange, routing key and type, in which their order does not count. 0 if `e` is NULL. */
uint64_t relmq__emit_hash_of_destinations(const relmq__emit *e);
/** Gathers the messages in the writer (outbox/batch.h), inside its connection's transaction; `e` must live until the
 *  flush. Messages without an id get one from `parent_id`. */
[[nodiscard]] relmq_code relmq__emit_gather(
    const relmq__emit *e, const char *parent_id, relmq_outbox *writer, relmq__error *err);
void relmq__emit_free(relmq__emit *e); /* NULL is a no-op */

#endif
