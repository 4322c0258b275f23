/* http/diagnosis.h - says why a request did not get through to the server that a URL of the configuration means: the
 * URL is wrong, or a reverse proxy stands in the way. Each text has the cause and what to do, and quotes no path. */
#ifndef RELMQ_HTTP_DIAGNOSIS_H
#define RELMQ_HTTP_DIAGNOSIS_H

#include <curl/curl.h>

enum { RELMQ__DIAGNOSIS_SIZE = 176 };

/** Writes and returns why a transfer has ended without an answer. `ca_key` is the key that names the authorities. */
const char *relmq__http_diagnose_failure(CURLcode result, const char *ca_key, char out[RELMQ__DIAGNOSIS_SIZE]);

/** For the handle's last answer, which the server that was meant has not written. Writes and returns why a proxy
 *  answers so. NULL: the status does not tell, as with 404. */
const char *relmq__http_diagnose_answer(CURL *easy, const char *body, char out[RELMQ__DIAGNOSIS_SIZE]);

#endif
