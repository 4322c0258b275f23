/* consumer/handlers/http/http.h - the `http` kind. Only relmq-consumer contains this kind, so the library does not
 * need libcurl. */
#ifndef RELMQ_CONSUMER_HANDLERS_HTTP_HTTP_H
#define RELMQ_CONSUMER_HANDLERS_HTTP_HTTP_H

#include "consumer/queue/handler.h"
#include "settings/settings.h"

/** Reads the configured files and makes no connection. `queue` is borrowed until the handler is closed. Do not call
 *  while another thread may be initialising libcurl. RELMQ_ECONFIG names the key. */
[[nodiscard]] relmq_code relmq__handler_http_open(
    relmq__handler **out, const relmq__consumer_queue *queue, relmq__error *err);

#endif
