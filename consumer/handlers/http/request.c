/* consumer/handlers/http/request.c - sets libcurl up for a message, and takes what libcurl tells. */
#include "consumer/handlers/http/request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/fit.h"
#include "base/minmax.h"
#include "consumer/handlers/http/headers.h"

enum : long {
	CONNECT_MS = 5000,            /* for DNS, TCP and TLS together */
	UPLOAD_BYTES = 16 << 10,      /* with `concurrency`: the smallest upload buffer that libcurl allows */
	ANSWER_BYTES = 4 << 10,       /* with `concurrency`: the buffer for answers; TLS keeps a larger one */
	TRUST_S = 60,                 /* with `concurrency`: how long the CA certificates stay in memory */
	HTTP2_HEADER_BYTES = 64 << 10 /* the most that nghttp2 sends for a request */
};

/* --- what libcurl tells and asks -------------------------------------------------------------- */

static bool refuses_version(int status)
{
	enum { UPGRADE_REQUIRED = 426, VERSION_NOT_SUPPORTED = 505 };
	return status == UPGRADE_REQUIRED || status == VERSION_NOT_SUPPORTED;
}

static size_t on_header(char *line, size_t size, size_t n, void *arg)
{
	relmq__http_request *r = arg;
	bool reads_on = relmq__http_answer_header(&r->answer, line, size * n);
	/* libcurl would also send the requests that offer HTTP/2 on this connection. */
	if (refuses_version(r->answer.status))
		(void) RELMQ__HTTP_SET(r->easy, FORBID_REUSE, 1L);
	return reads_on ? size * n : 0;
}

static size_t on_body(char *bytes, size_t size, size_t n, void *arg)
{
	relmq__http_request *r = arg;
	return relmq__http_answer_body(&r->answer, bytes, size * n) ? size * n : 0;
}

static size_t on_read(char *out, size_t size, size_t n, void *arg)
{
	relmq__http_request *r = arg;
	size_t left = r->delivery->msg->body.len - r->offset, part = relmq__min(size * n, left);
	if (part == 0)
		return 0;

	if (!relmq__bodies_read(r->site->calls->bodies, r->delivery, r->offset, out, part))
		return CURL_READFUNC_ABORT;
	r->offset += part;
	return part;
}

static int on_seek(void *arg, curl_off_t offset, int origin)
{
	relmq__http_request *r = arg;
	if (origin != SEEK_SET || offset != 0)
		return CURL_SEEKFUNC_CANTSEEK;
	r->offset = 0;
	return CURL_SEEKFUNC_OK;
}

/* A new connection: libcurl repeats a request by itself when a kept connection turns out to be closed. */
static int on_connect(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	relmq__http_request *r = arg;
	(void) fd;
	(void) purpose;
	r->sent_before = r->sent_before || r->sent;
	r->sent = false;
	return CURL_SOCKOPT_OK;
}

/* Whether a TLS alert refuses the client certificate. With TLS 1.3 it comes only after the first request has been
 * sent. */
static bool is_about_certificate(int alert)
{
	enum { BAD_CERTIFICATE = 42, ACCESS_DENIED = 49, CERTIFICATE_REQUIRED = 116 };
	return (alert >= BAD_CERTIFICATE && alert <= ACCESS_DENIED) || alert == CERTIFICATE_REQUIRED;
}

static void set_connecting(relmq__http_request *r, bool connecting)
{
	r->site->connecting = r->site->connecting + connecting - r->connecting;
	r->connecting = connecting;
}

static int on_debug(CURL *easy, curl_infotype type, char *data, size_t size, void *arg)
{
	static const char post[] = "POST "; /* with a proxy, a CONNECT may come first */
	enum { ALERT_SIZE = 2 };
	relmq__http_request *r = arg;
	(void) easy;

	if (type == CURLINFO_HEADER_OUT && strncmp(data, post, sizeof(post) - 1) == 0) {
		r->sent = true;
		set_connecting(r, false);
	} else if (type == CURLINFO_HEADER_OUT) {
		r->asked_proxy = !r->sent;
	} else if (type == CURLINFO_SSL_DATA_IN && size == ALERT_SIZE) {
		r->cert_refused = is_about_certificate((unsigned char) data[1]);
	}
	return 0;
}

/* --- the handle ------------------------------------------------------------------------------- */

static bool set_callbacks(relmq__http_request *r)
{
	CURL *e = r->easy;
	return RELMQ__HTTP_SET(e, HEADERFUNCTION, on_header) && RELMQ__HTTP_SET(e, HEADERDATA, r) &&
	    RELMQ__HTTP_SET(e, WRITEFUNCTION, on_body) && RELMQ__HTTP_SET(e, WRITEDATA, r) &&
	    RELMQ__HTTP_SET(e, READFUNCTION, on_read) && RELMQ__HTTP_SET(e, READDATA, r) &&
	    RELMQ__HTTP_SET(e, SEEKFUNCTION, on_seek) && RELMQ__HTTP_SET(e, SEEKDATA, r) &&
	    RELMQ__HTTP_SET(e, DEBUGFUNCTION, on_debug) && RELMQ__HTTP_SET(e, DEBUGDATA, r) &&
	    RELMQ__HTTP_SET(e, SOCKOPTFUNCTION, on_connect) && RELMQ__HTTP_SET(e, SOCKOPTDATA, r) &&
	    RELMQ__HTTP_SET(e, ERRORBUFFER, r->text) && RELMQ__HTTP_SET(e, PRIVATE, r);
}

static void set_up_for_many(const relmq__http_request *r)
{
	(void) RELMQ__HTTP_SET(r->easy, UPLOAD_BUFFERSIZE, UPLOAD_BYTES);
	if (r->site->tls == NULL) {
		(void) RELMQ__HTTP_SET(r->easy, BUFFERSIZE, ANSWER_BYTES);
		return;
	}
	relmq__http_keep_authorities(r->easy, r->site->tls, TRUST_S);
}

static bool set_up(relmq__http_request *r)
{
	CURL *e = r->easy;
	const relmq__consumer_queue *q = r->site->calls->queue;
	return set_callbacks(r) && relmq__http_set_url(e, q->handler.url) &&
	    RELMQ__HTTP_SET(e, ACCEPT_ENCODING, "identity") && RELMQ__HTTP_SET(e, HTTP_CONTENT_DECODING, 0L) &&
	    RELMQ__HTTP_SET(e, POST, 1L) && RELMQ__HTTP_SET(e, SUPPRESS_CONNECT_HEADERS, 1L) &&
	    RELMQ__HTTP_SET(e, CONNECTTIMEOUT_MS, (long) relmq__min(q->handler_timeout_ms, CONNECT_MS)) &&
	    RELMQ__HTTP_SET(e, VERBOSE, 1L); /* libcurl's verbose output goes to on_debug() only */
}

relmq__http_request *relmq__http_request_new(relmq__http_site *site, size_t slot)
{
	relmq__http_request *r = calloc(1, sizeof(*r));
	if (r == NULL)
		return NULL;

	r->site = site;
	r->multi = relmq__http_pool_multi(&site->pool, slot);
	r->easy = relmq__http_new(site->tls);
	if (r->multi == NULL || r->easy == NULL || !set_up(r)) {
		relmq__http_request_free(r);
		return NULL;
	}

	if (site->calls->breaker->concurrency > 0)
		set_up_for_many(r);
	return r;
}

void relmq__http_request_free(relmq__http_request *r)
{
	if (r->headers != NULL)
		relmq__http_request_stop(r);
	curl_easy_cleanup(r->easy);
	relmq__http_answer_free(&r->answer);
	free(r);
}

/* --- the version of HTTP ---------------------------------------------------------------------- */

static bool may_choose(const relmq__http_site *s)
{
	return s->tls != NULL && s->calls->queue->handler.http2 == RELMQ__HTTP2_AUTO &&
	    s->calls->breaker->concurrency > 0;
}

/* Counts as nghttp2 does, which adds 10 bytes to each line. */
static size_t count_header_bytes(const relmq__http_request *r)
{
	enum { BYTES_PER_LINE = 10, LIBCURLS_OWN_BYTES = 512 };
	size_t bytes = strlen(r->site->calls->queue->handler.url) + LIBCURLS_OWN_BYTES;
	for (const struct curl_slist *line = r->headers; line != NULL; line = line->next)
		bytes += strlen(line->data) + BYTES_PER_LINE;
	return bytes;
}

/* libcurl 8.13 to 8.21 leave out a header of over 300 KiB, and report no error. False: `text` says so. */
static bool check_header_lengths(relmq__http_request *r)
{
	enum { MAX_BYTES = 300 << 10, FIRST_WITH_FAULT = 0x080d00, FIRST_MENDED = 0x081600 };
	const struct curl_slist *line = r->headers;

	while (line != NULL && strlen(line->data) <= MAX_BYTES)
		line = line->next;
	if (line == NULL)
		return true;

	const curl_version_info_data *curl = curl_version_info(CURLVERSION_NOW);
	if (curl->version_num < FIRST_WITH_FAULT || curl->version_num >= FIRST_MENDED)
		return true;

	(void) relmq__fit_text(
	    r->text, sizeof(r->text), "libcurl %s sends no header of over 300 KiB; 8.22 does", curl->version);
	return false;
}

static bool fits_http2(const relmq__http_request *r)
{
	return r->header_bytes <= HTTP2_HEADER_BYTES;
}

/* A libcurl without HTTP/2 refuses CURL_HTTP_VERSION_2TLS, and keeps to HTTP/1.1.
 * With PIPEWAIT, calls wait until an opening connection shows whether it can carry them all. Newer versions of libcurl
 * wait for its first response, so a service with HTTP/1.1 would get one call at a time. */
static void set_version(relmq__http_request *r)
{
	const relmq__http_site *s = r->site;
	bool wanted = s->tls != NULL && s->calls->queue->handler.http2 == RELMQ__HTTP2_OFFER;
	bool expects_http2 = fits_http2(r) && (wanted || r->tries_http2 || s->needs_http2);
	r->offers_http2 = expects_http2 || (fits_http2(r) && may_choose(s) && relmq__http2_is_sound());
	if (RELMQ__HTTP_SET(
	        r->easy, HTTP_VERSION, (long) (r->offers_http2 ? CURL_HTTP_VERSION_2TLS : CURL_HTTP_VERSION_1_1)))
		(void) RELMQ__HTTP_SET(r->easy, PIPEWAIT, (long) expects_http2);
}

/* A service without HTTP/1.1 fails the TLS handshake, hangs up, sends an HTTP/2 frame, or answers 426 or 505. */
static bool refuses_http1(const relmq__http_request *r, CURLcode result)
{
	if (r->answer.status != 0)
		return refuses_version(r->answer.status);
	return result == CURLE_SSL_CONNECT_ERROR || result == CURLE_GOT_NOTHING || result == CURLE_SEND_ERROR ||
	    result == CURLE_RECV_ERROR || result == CURLE_UNSUPPORTED_PROTOCOL;
}

bool relmq__http_request_turn_to_http2(relmq__http_request *r, CURLcode result)
{
	relmq__http_site *s = r->site;
	long version = 0;
	if (!may_choose(s) || s->speaks_http1 || !fits_http2(r))
		return false;

	if (!r->offers_http2 && !r->cert_refused && refuses_http1(r, result)) {
		r->tries_http2 = true;
		return true;
	}

	if (r->answer.status != 0 && curl_easy_getinfo(r->easy, CURLINFO_HTTP_VERSION, &version) == CURLE_OK) {
		s->needs_http2 = version == CURL_HTTP_VERSION_2_0;
		s->speaks_http1 = !s->needs_http2;
	}
	return false;
}

static bool ended_at_proxy(const relmq__http_request *r)
{
	long tunnel = 0;
	(void) curl_easy_getinfo(r->easy, CURLINFO_HTTP_CONNECTCODE, &tunnel);
	return r->asked_proxy && tunnel / 100 != 2;
}

/* libcurl sends at most 1 MiB of headers, and older versions then report a lack of memory. */
bool relmq__http_request_may_be_too_large(const relmq__http_request *r, CURLcode result)
{
	enum { TOO_LARGE = 100 }; /* CURLE_TOO_LARGE since libcurl 8.6 */
	bool is_unsendable = r->answer.status == 0 && (result == CURLE_OUT_OF_MEMORY || (int) result == TOO_LARGE);
	return !fits_http2(r) && !ended_at_proxy(r) && (is_unsendable || refuses_http1(r, result));
}

/* --- one message ------------------------------------------------------------------------------ */

static bool build_headers(relmq__http_request *r)
{
	r->headers = curl_slist_append(NULL, "Expect:"); /* do not wait for "100 Continue" */

	const struct curl_slist *own = r->site->headers.lines;
	bool ok = r->headers != NULL;
	for (; ok && own != NULL; own = own->next)
		ok = curl_slist_append(r->headers, own->data) != NULL;

	relmq__bodies *bodies = r->site->calls->bodies;
	const char *source = r->site->calls->queue->handler.cloudevents_source;
	bool fetches = source != NULL && source[0] != '\0' && r->delivery->body.storage == RELMQ__BODY_IN_FILE;
	if (ok && fetches)
		ok = relmq__bodies_fetch(bodies, r->delivery, NULL) == RELMQ_OK;
	if (ok)
		ok = relmq__http_headers_of(&r->headers, r->delivery, &r->site->calls->queue->handler);
	if (fetches)
		relmq__bodies_store(bodies, r->delivery);
	return ok;
}

static void set_certificate(relmq__http_request *r)
{
	const relmq__tls_files *files = &r->site->tls_files;
	relmq__tls_files_apply(files, r->easy, &r->tls_applied);
	r->certificate = files->pair.validity;
	r->certificate_was_invalid = files->pair.is_invalid;
}

/* Without POSTFIELDS, libcurl asks on_read() for the body. */
bool relmq__http_request_start(relmq__http_request *r)
{
	bool has_headers = build_headers(r); /* may move the body between memory and file */
	size_t len = r->delivery->msg->body.len;
	const void *body =
	    r->delivery->body.storage != RELMQ__BODY_IN_FILE ? relmq_delivery_body(r->delivery, &len) : NULL;

	relmq__http_answer_reset(&r->answer);
	r->text[0] = '\0';
	r->offset = 0;
	r->sent = r->cert_refused = r->asked_proxy = false;
	r->files_version = relmq__http_files_version(r->site);
	set_certificate(r);

	set_connecting(r, true);
	r->header_bytes = count_header_bytes(r);
	set_version(r);
	bool closes = relmq__calls_never_repeat(r->site->calls) || !fits_http2(r); /* keeps others off HTTP/1.1 */

	if (has_headers && check_header_lengths(r) && RELMQ__HTTP_SET(r->easy, HTTPHEADER, r->headers) &&
	    RELMQ__HTTP_SET(r->easy, FRESH_CONNECT, (long) r->fresh) &&
	    RELMQ__HTTP_SET(r->easy, FORBID_REUSE, (long) closes) &&
	    RELMQ__HTTP_SET(r->easy, POSTFIELDSIZE_LARGE, (curl_off_t) len) &&
	    RELMQ__HTTP_SET(r->easy, POSTFIELDS, body) && curl_multi_add_handle(r->multi, r->easy) == CURLM_OK)
		return true;

	relmq__http_request_stop(r);
	return false;
}

void relmq__http_request_stop(relmq__http_request *r)
{
	(void) curl_multi_remove_handle(r->multi, r->easy);
	(void) curl_easy_setopt(r->easy, CURLOPT_HTTPHEADER, NULL);
	curl_slist_free_all(r->headers);
	r->headers = NULL;
	set_connecting(r, false);
}

/* libcurl keeps an HTTP/2 connection whose call was cut off, and would send all later calls into a dead one. */
void relmq__http_request_give_up(relmq__http_request *r)
{
	(void) RELMQ__HTTP_SET(r->easy, FORBID_REUSE, 1L);
	relmq__http_request_stop(r);
}

bool relmq__http_request_is_answered(const relmq__http_request *r, CURLcode result)
{
	bool interrupted = result == CURLE_OPERATION_TIMEDOUT || result == CURLE_RECV_ERROR ||
	    result == CURLE_SEND_ERROR || result == CURLE_PARTIAL_FILE || result == CURLE_GOT_NOTHING;
	if (result == CURLE_OK)
		return relmq__http_answer_is_whole(&r->answer, r->site->emits);
	return relmq__http_answer_suffices(&r->answer, interrupted || r->site->emits);
}

/* libcurl itself repeats a request on a closed idle connection, but only a limited number of times for each handle. */
bool relmq__http_request_was_stale(const relmq__http_request *r, CURLcode result)
{
	long made = 1;
	(void) curl_easy_getinfo(r->easy, CURLINFO_NUM_CONNECTS, &made);
	return made == 0 && r->answer.header_bytes == 0 &&
	    (result == CURLE_SEND_ERROR || result == CURLE_RECV_ERROR || result == CURLE_GOT_NOTHING);
}

bool relmq__http_request_was_hung_up(const relmq__http_request *r, CURLcode result)
{
	return !r->sent && (result == CURLE_SEND_ERROR || result == CURLE_RECV_ERROR) && !ended_at_proxy(r);
}
