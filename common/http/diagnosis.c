/* http/diagnosis.c - turns libcurl's results, and the answers of ordinary reverse proxies, into causes. */
#include "http/diagnosis.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/fit.h"
#include "http/client.h"

const char *relmq__http_diagnose_failure(CURLcode result, const char *ca_key, char out[RELMQ__DIAGNOSIS_SIZE])
{
	const char *cause;

	switch (result) {
	case CURLE_PEER_FAILED_VERIFICATION:
		(void) relmq__fit_text(out, RELMQ__DIAGNOSIS_SIZE,
		    "its certificate cannot be verified; name its authority in %s, and write a host name that it has",
		    ca_key);
		return out;
	case CURLE_SSL_CONNECT_ERROR:
		cause = "the TLS handshake fails; if this port has no TLS, write http:// or the port of TLS";
		break;
	case CURLE_UNSUPPORTED_PROTOCOL: /* libcurl takes any other protocol for HTTP/0.9 */
	case CURLE_WEIRD_SERVER_REPLY:
		cause = "the server on this port does not speak HTTP; correct the port";
		break;
	case CURLE_GOT_NOTHING:
	case CURLE_RECV_ERROR:
		cause = "the server hangs up; check the port, and whether it needs https:// or a client certificate";
		break;
	case CURLE_COULDNT_CONNECT:
		cause = "the connection is refused or the host is unreachable; check that the server listens there";
		break;
	case CURLE_COULDNT_RESOLVE_HOST:
		cause = "its host name is not known; correct that";
		break;
	default:
		cause = curl_easy_strerror(result);
	}

	(void) snprintf(out, RELMQ__DIAGNOSIS_SIZE, "%s", cause);
	return out;
}

/* Whether `to` is the http:// address `from` with TLS, on any host and port. */
static bool only_adds_tls(const char *from, const char *to)
{
	if (strncasecmp(from, "http://", strlen("http://")) != 0 ||
	    strncasecmp(to, "https://", strlen("https://")) != 0)
		return false;

	const char *path = strchr(from + strlen("http://"), '/'), *new_path = strchr(to + strlen("https://"), '/');
	return path != NULL && new_path != NULL && strcmp(path, new_path) == 0;
}

/* A login page's address may hold a secret, so only the target's server is shown. */
static const char *diagnose_redirect(CURL *easy, char out[RELMQ__DIAGNOSIS_SIZE])
{
	char *from = NULL, *to = NULL, server[RELMQ__HTTP_SERVER_SIZE];
	(void) curl_easy_getinfo(easy, CURLINFO_EFFECTIVE_URL, &from);
	(void) curl_easy_getinfo(easy, CURLINFO_REDIRECT_URL, &to);

	if (from == NULL || to == NULL || !only_adds_tls(from, to) || !relmq__http_server(to, server))
		return "a redirect, as to a login page, which relmq does not follow; write the final address, or let the "
		       "proxy pass relmq's requests without its login";

	(void) relmq__fit_text(out, RELMQ__DIAGNOSIS_SIZE,
	    "a redirect to TLS, which relmq does not follow; begin the URL with %s", server);
	return out;
}

const char *relmq__http_diagnose_answer(CURL *easy, const char *body, char out[RELMQ__DIAGNOSIS_SIZE])
{
	long status = 0;
	(void) curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
	if (status / 100 == 3)
		return diagnose_redirect(easy, out);

	switch (status) {
	case 400: /* only the text tells; nginx, Apache and Go's servers all name HTTPS in it */
		return strstr(body, "HTTPS") != NULL ? "this port speaks TLS; write https://" : NULL;
	case 401:
	case 407:
		return "a proxy or another server asks for a login of its own; check the URL, and let a proxy pass "
		       "relmq's header Authorization on unchecked";
	case 403:
	case 405:
		return "a proxy or another server refuses the request; check the URL, and let a proxy pass this "
		       "machine's requests, with any method";
	case 413:
		return "a proxy finds the request too large; raise its limit, in nginx client_max_body_size";
	case 502:
	case 503:
	case 504:
		return "a proxy gets no answer from the server behind it; check that this server runs, and the proxy's "
		       "address for it";
	default:
		return NULL;
	}
}
