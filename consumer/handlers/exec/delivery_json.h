/* consumer/handlers/exec/delivery_json.h - a delivery as one line of JSON, for the child.
 *
 *   {"id":"..","key":"..","type":"..","queue":"..","headers":{..},"attempt":1,"content_type":"..",
 *    "correlation_id":"..","created_us":1760000000000000,"body":".."}
 *
 * A missing value is "", except that correlation_id and created_us are left out. A body that is not UTF-8, or contains
 * a NUL, is sent as "body_base64"; other text that is not UTF-8 is sent as "base64:...". Headers have the form that
 * mq/table.h describes.
 */
#ifndef RELMQ_CONSUMER_HANDLERS_EXEC_DELIVERY_JSON_H
#define RELMQ_CONSUMER_HANDLERS_EXEC_DELIVERY_JSON_H

#include "base/buf.h"
#include "consumer/delivery/delivery.h"

/** Appends the object and a newline. */
void relmq__delivery_json(relmq__buf *out, const relmq_delivery *d);
/** Whether `id` equals the member "id" of d's object. */
bool relmq__delivery_json_is(const relmq_delivery *d, const char *id, size_t len);

#endif
