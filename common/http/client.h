/* http/client.h - the set-up of libcurl that the http handler, the alerts and the policy probe share. Only the programs
 * link this folder, so that the library needs no libcurl. */
#ifndef RELMQ_HTTP_CLIENT_H
#define RELMQ_HTTP_CLIENT_H

#include <curl/curl.h>

#include "settings/tls.h"

enum { RELMQ__HTTP_SERVER_SIZE = 300, RELMQ__HTTP_FAILURE_SIZE = 400 };

/** Sets CURLOPT_<option>. A number must be a long. */
#define RELMQ__HTTP_SET(easy, option, value) (curl_easy_setopt(easy, CURLOPT_##option, value) == CURLE_OK)

/** A handle that uses no signals, follows no redirect, and speaks TLS 1.2 or newer. Uses all of `tls` but `enabled`,
 *  because the address decides that; `tls` may be NULL for an http:// address. The caller frees the handle with
 *  curl_easy_cleanup(). NULL: out of memory, or libcurl lacks an option. */
CURL *relmq__http_new(const relmq__tls_settings *tls);
/** Whether the URL's host is on this machine's loopback. */
bool relmq__http_is_on_loopback(const char *url);
/** Sets the address. The environment's proxy does not apply to loopback, where it would reach its own machine. */
bool relmq__http_set_url(CURL *easy, const char *url);
/** For one of many handles: new connections share the parsed CA certificates, which are read again after `seconds`. */
void relmq__http_keep_authorities(CURL *easy, const relmq__tls_settings *tls, long seconds);
/** Sets an option to a text. NULL and "" unset the option. */
bool relmq__http_set_text(CURL *easy, CURLoption option, const char *text);
/** Writes scheme://host:port, which is safe to log: a path may be secret. False: `url` is not valid. */
bool relmq__http_server(const char *url, char out[RELMQ__HTTP_SERVER_SIZE]);
/** Writes and returns host:port of the environment's proxy for https://, without its login; or "". */
const char *relmq__http_proxy(char out[RELMQ__HTTP_SERVER_SIZE]);
/** The status with which a proxy has refused the CONNECT of the handle's last transfer, or 0. */
long relmq__http_proxy_refusal(CURL *easy);
/** Writes and returns why a transfer has failed, and names a proxy that has refused it. Unlike libcurl's own error
 *  text, never quotes the address, which may be secret. */
const char *relmq__http_failure(CURL *easy, CURLcode result, char out[RELMQ__HTTP_FAILURE_SIZE]);
/** Notes the values of these lines "Name: value" in base/redact.h, except those of headers that hold no credential. */
void relmq__http_note_headers(const char *source, const struct curl_slist *lines);
/** False for a libcurl in which a large answer over HTTP/2 may stall. */
bool relmq__http2_is_sound(void);
/** The wait that a value of Retry-After asks for, at most 30 days. 0: none, or the value means nothing. */
int64_t relmq__http_retry_after_ms(const char *value);
/** Makes each answer's Retry-After go to `*wait_ms`, which the caller clears. Takes the handle's header callback. */
bool relmq__http_watch_retry_after(CURL *easy, int64_t *wait_ms);

#endif
