/* consumer/handlers/http/headers.h - the header lines that describe a message. No content of a message can
 * start a new line or a header of another name.
 *
 * Visible ASCII in a message is sent unchanged. Space, % and all other bytes are sent as %XX, so the server can decode
 * the exact bytes.
 */
#ifndef RELMQ_CONSUMER_HANDLERS_HTTP_HEADERS_H
#define RELMQ_CONSUMER_HANDLERS_HTTP_HEADERS_H

#include <curl/curl.h>

#include "consumer/delivery/delivery.h"
#include "settings/values.h"

/** Appends the message's headers to *list, which the caller frees. A Content-Encoding or a CloudEvent attribute that is
 *  in the list already wins. If the handler has a cloudevents_source, the body must be in memory. False: out of
 *  memory. */
[[nodiscard]] bool relmq__http_headers_of(
    struct curl_slist **list, relmq_delivery *d, const relmq__handler_settings *h);

/** False: out of memory. */
bool relmq__http_headers_append(struct curl_slist **list, const char *line);
/** What a header's name may be made of (RFC 9110: a token). */
bool relmq__http_is_token(char c);

#endif
