/* consumer/handlers/http/http.c - the `http` kind: each message is POSTed to an address, and the answer gives the
 * outcome (answer.h). A worker has one connection and one message in flight.
 *
 * A failure before the first byte of the request is sent on the current connection is an outage: the message keeps its
 * place, and the queue is paused until the server is back. After that byte the message may have crashed the server, so
 * the failure counts as an attempt.
 */
#include "consumer/handlers/http/http.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/outage.h"
#include "consumer/handlers/http/answer.h"
#include "consumer/handlers/http/headers.h"
#include "http/client.h"

/* A name lookup cannot be cancelled and blocks the worker for as long as the system's resolver takes: 10 s or more. */
enum {
	CONNECT_MS = 5000, /* DNS, TCP and TLS together      */
	TURN_MS = 200,     /* between two ticks, which renew the leases */
	QUIET_MAX_MS = 3600 * 1000,
	NEWS_MS = 10000 /* a shorter pause is logged at debug level only */
};

typedef struct http_handler {
	relmq__handler base; /* must be the first member */
	const relmq__consumer_queue *queue;
	relmq__tls_settings tls;    /* borrowed, except `enabled` */
	struct curl_slist *headers; /* of headers_file             */
	char server[RELMQ__HTTP_SERVER_SIZE];
	_Atomic int64_t quiet_until_ms; /* the server asked for a pause; shared by all workers */
} http_handler;

typedef struct http_worker {
	CURLM *multi; /* owns the connection */
	CURL *easy;
	char text[CURL_ERROR_SIZE]; /* libcurl's error text */
	struct curl_slist *headers; /* of headers_file, read again after a refusal; NULL: the handler's */
	relmq__outage outage;
	unsigned in_a_row; /* consecutive messages on which the server failed */
	/* The request in flight: */
	relmq__http_answer answer;
	bool sent;         /* some bytes were sent on the current connection */
	bool sent_before;  /* some bytes were sent on a connection that was lost */
	bool cert_refused; /* the server refused the client certificate */
} http_worker;

/* --- what libcurl tells ----------------------------------------------------------------------- */

static size_t on_header(char *line, size_t size, size_t n, void *arg)
{
	http_worker *w = arg;
	return relmq__http_answer_header(&w->answer, line, size * n) ? size * n : 0;
}

static size_t on_body(char *bytes, size_t size, size_t n, void *arg)
{
	http_worker *w = arg;
	return relmq__http_answer_body(&w->answer, bytes, size * n) ? size * n : 0;
}

/* libcurl repeats a request by itself when a kept connection turns out to be closed. */
static int on_connect(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	http_worker *w = arg;
	(void) fd;
	(void) purpose;
	w->sent_before = w->sent_before || w->sent;
	w->sent = false;
	return CURL_SOCKOPT_OK;
}

/* With TLS 1.3 the server checks the client certificate after the first request has been sent. */
static bool is_about_certificate(int alert)
{
	enum { BAD_CERTIFICATE = 42, ACCESS_DENIED = 49, CERTIFICATE_REQUIRED = 116 };
	return (alert >= BAD_CERTIFICATE && alert <= ACCESS_DENIED) || alert == CERTIFICATE_REQUIRED;
}

static int on_debug(CURL *easy, curl_infotype type, char *data, size_t size, void *arg)
{
	static const char post[] = "POST "; /* with a proxy, a CONNECT may come first */
	enum { ALERT_SIZE = 2 };
	http_worker *w = arg;
	(void) easy;
	if (type == CURLINFO_HEADER_OUT && strncmp(data, post, sizeof(post) - 1) == 0)
		w->sent = true;
	else if (type == CURLINFO_SSL_DATA_IN && size == ALERT_SIZE)
		w->cert_refused = is_about_certificate((unsigned char) data[1]);
	return 0;
}

/* --- one request ------------------------------------------------------------------------------ */

static CURLcode result_of(CURLM *multi)
{
	int left;
	const CURLMsg *msg = curl_multi_info_read(multi, &left);
	return msg != NULL ? msg->data.result : CURLE_FAILED_INIT;
}

/* Time spent in tick does not count against the server, and pending input is read before a time-out is reported. */
static CURLcode wait_for_end(http_worker *w, int64_t *left_ms, const relmq__external_call *call)
{
	int running = 1;
	while (curl_multi_perform(w->multi, &running) == CURLM_OK && running > 0) {
		int64_t from_ms = relmq__now_ms();
		if (*left_ms <= 0)
			return CURLE_OPERATION_TIMEDOUT;
		(void) curl_multi_poll(w->multi, NULL, 0, (int) (*left_ms < TURN_MS ? *left_ms : TURN_MS), NULL);
		*left_ms -= relmq__now_ms() - from_ms;
		call->tick(call->arg);
	}
	return result_of(w->multi);
}

static CURLcode request(http_worker *w, int64_t *left_ms, const relmq__external_call *call)
{
	w->text[0] = '\0';
	if (curl_multi_add_handle(w->multi, w->easy) != CURLM_OK)
		return CURLE_OUT_OF_MEMORY;
	CURLcode result = wait_for_end(w, left_ms, call);
	(void) curl_multi_remove_handle(w->multi, w->easy);
	return result;
}

/* Whether the server had closed the idle connection before this request. libcurl retries such a request itself, but
 * only a limited number of times in the life of a handle. */
static bool was_stale(const http_worker *w, CURLcode result)
{
	long made = 1;
	(void) curl_easy_getinfo(w->easy, CURLINFO_NUM_CONNECTS, &made);
	return made == 0 && w->answer.header_bytes == 0 &&
	    (result == CURLE_SEND_ERROR || result == CURLE_RECV_ERROR || result == CURLE_GOT_NOTHING);
}

static const struct curl_slist *file_headers(const http_handler *h, const http_worker *w)
{
	return w->headers != NULL ? w->headers : h->headers;
}

static struct curl_slist *build_headers(const http_handler *h, const http_worker *w, relmq_delivery *d)
{
	struct curl_slist *list = curl_slist_append(NULL, "Expect:"); /* no 100-continue */
	bool ok = list != NULL;
	for (const struct curl_slist *own = file_headers(h, w); ok && own != NULL; own = own->next)
		ok = curl_slist_append(list, own->data) != NULL;
	if (ok && relmq__http_headers_of(&list, d))
		return list;
	curl_slist_free_all(list);
	return NULL;
}

/* An isolated message may have crashed the server. It gets a new connection, so a failure there is its own. */
static CURLcode post(const http_handler *h, http_worker *w, relmq_delivery *d, const relmq__external_call *call)
{
	size_t len;
	const void *body = relmq_delivery_body(d, &len);
	int64_t left_ms = h->queue->handler_timeout_ms;
	struct curl_slist *headers = build_headers(h, w, d);
	CURLcode result = CURLE_OUT_OF_MEMORY;
	relmq__http_answer_reset(&w->answer);
	w->sent = w->sent_before = w->cert_refused = false;
	(void) RELMQ__HTTP_SET(w->easy, FRESH_CONNECT, (long) d->isolated);
	if (headers != NULL && RELMQ__HTTP_SET(w->easy, HTTPHEADER, headers) &&
	    RELMQ__HTTP_SET(w->easy, POSTFIELDSIZE_LARGE, (curl_off_t) len) &&
	    RELMQ__HTTP_SET(w->easy, POSTFIELDS, body))
		result = request(w, &left_ms, call);
	if (was_stale(w, result)) {
		(void) RELMQ__HTTP_SET(w->easy, FRESH_CONNECT, 1L);
		result = request(w, &left_ms, call);
	}
	(void) curl_easy_setopt(w->easy, CURLOPT_HTTPHEADER, NULL);
	curl_slist_free_all(headers);
	return result;
}

/* After a refused login the file may hold a new token. A file that is empty or wrong may be half written. */
static bool finds_new_headers(const http_handler *h, http_worker *w)
{
	struct curl_slist *lines = NULL;
	const char *file = h->queue->handler.headers_file;
	bool found = (w->answer.status == 401 || w->answer.status == 403) && file[0] != '\0' &&
	    relmq__http_headers_read(&lines, file, NULL) == RELMQ_OK && lines != NULL &&
	    !relmq__http_headers_equal(lines, file_headers(h, w));
	relmq__http_headers_wipe(found ? w->headers : lines);
	if (found) {
		LOG_INFO("http", "%s: answers %d; trying the new content of %s", h->server, w->answer.status, file);
		w->headers = lines;
	}
	return found;
}

/* --- the outcome ------------------------------------------------------------------------------ */

static const char *text_of(const http_worker *w, CURLcode result)
{
	return w->text[0] != '\0' ? w->text : curl_easy_strerror(result);
}

static void broke_off(const http_handler *h, const http_worker *w, relmq_delivery *d, CURLcode result)
{
	char timeout[RELMQ__DURATION_SIZE];
	relmq__duration_text(h->queue->handler_timeout_ms, timeout);
	relmq__delivery_answer(d, RELMQ_RETRY);
	if (result == CURLE_OPERATION_TIMEDOUT)
		relmq_delivery_reason(d, "%s: no whole answer within %s", h->server, timeout);
	else if (w->answer.too_much)
		relmq_delivery_reason(d, "%s: answers with headers without end", h->server);
	else
		relmq_delivery_reason(d, "%s: %s", h->server, text_of(w, result));
}

/* Depending on timing, a refused certificate shows as a TLS alert or only as a closed connection. */
static const char *name_outage(const http_handler *h, const http_worker *w, CURLcode result)
{
	bool shook_hands = h->tls.enabled && (result == CURLE_SEND_ERROR || result == CURLE_RECV_ERROR);
	return w->cert_refused || shook_hands
	    ? "the server hangs up after the TLS handshake: is handler.tls.cert_file what it wants?"
	    : text_of(w, result);
}

/* The whole queue waits, because its other messages would fail too and each would lose an attempt. */
static void pause_queue(
    const http_handler *h, http_worker *w, int native, const char *why, const relmq__external_call *call)
{
	relmq_error err;
	(void) relmq__fail_from(
	    &err, RELMQ_ECLOSED, RELMQ_F_RETRY, RELMQ_FROM_LIB, native, "%.90s: %.130s", h->server, why);
	relmq__outage_failed(&w->outage, &err);
	int64_t until = relmq__now_ms() + relmq__outage_wait_ms(&w->outage);
	int64_t quiet_until = atomic_load(&h->quiet_until_ms);
	call->pause(call->arg, until > quiet_until ? until : quiet_until);
}

/* Too many requests, or no application behind the gateway. */
static bool is_overwhelmed(int status)
{
	return status == 429 || (status >= 502 && status <= 504);
}

/* Retry-After describes the server, so the pause applies to all messages, up to QUIET_MAX_MS. */
static void obey_retry_after(http_handler *h, const http_worker *w)
{
	int64_t wait = w->answer.retry_after_ms;
	if (!is_overwhelmed(w->answer.status) || wait == 0)
		return;
	wait = wait < QUIET_MAX_MS ? wait : QUIET_MAX_MS;
	atomic_store(&h->quiet_until_ms, relmq__now_ms() + wait);
	RELMQ_LOG(wait < NEWS_MS ? RELMQ_LOG_DEBUG : RELMQ_LOG_INFO, "http",
	    "%s: answers %d and asks for a pause of %lld s", h->server, w->answer.status, (long long) wait / 1000);
}

/* Returns false when the queue is paused. */
static bool judge(http_handler *h, http_worker *w, relmq_delivery *d, CURLcode result, const relmq__external_call *call)
{
	char why[32];
	bool whole = result == CURLE_OK || w->answer.enough;
	if (!whole && (!w->sent || w->cert_refused)) {
		d->isolated = d->isolated || w->sent_before;
		pause_queue(h, w, (int) result, name_outage(h, w, result), call);
		return false;
	}
	if (whole)
		relmq__http_answer_apply(&w->answer, d);
	else
		broke_off(h, w, d, result);
	if (whole && !is_overwhelmed(w->answer.status)) {
		w->in_a_row = 0;
		relmq__outage_over(&w->outage);
		return true;
	}
	obey_retry_after(h, w);
	if (++w->in_a_row == 1) /* a single failure may be caused by the message */
		return true;
	(void) snprintf(why, sizeof(why), "HTTP %d", w->answer.status);
	pause_queue(h, w, whole ? w->answer.status : (int) result, whole ? why : text_of(w, result), call);
	return false;
}

/* --- the operations --------------------------------------------------------------------------- */

static void run_external(
    relmq__handler *base, void *own, relmq_delivery **ds, size_t n, const relmq__external_call *call)
{
	http_handler *h = (http_handler *) base;
	http_worker *w = own;
	for (size_t i = 0; i < n && (i == 0 || call->more(call->arg)); i++) {
		int64_t quiet_until = atomic_load(&h->quiet_until_ms);
		if (quiet_until > relmq__now_ms()) {
			call->pause(call->arg, quiet_until);
			return;
		}
		CURLcode result = post(h, w, ds[i], call);
		if (finds_new_headers(h, w))
			result = post(h, w, ds[i], call);
		if (!judge(h, w, ds[i], result, call))
			return;
	}
}

static bool set_callbacks(http_worker *w)
{
	CURL *e = w->easy;
	return RELMQ__HTTP_SET(e, HEADERFUNCTION, on_header) && RELMQ__HTTP_SET(e, HEADERDATA, w) &&
	    RELMQ__HTTP_SET(e, WRITEFUNCTION, on_body) && RELMQ__HTTP_SET(e, WRITEDATA, w) &&
	    RELMQ__HTTP_SET(e, DEBUGFUNCTION, on_debug) && RELMQ__HTTP_SET(e, DEBUGDATA, w) &&
	    RELMQ__HTTP_SET(e, SOCKOPTFUNCTION, on_connect) && RELMQ__HTTP_SET(e, SOCKOPTDATA, w) &&
	    RELMQ__HTTP_SET(e, ERRORBUFFER, w->text);
}

static bool set_up(const http_handler *h, http_worker *w)
{
	CURL *e = w->easy;
	return set_callbacks(w) && RELMQ__HTTP_SET(e, URL, h->queue->handler.url) &&
	    RELMQ__HTTP_SET(e, ACCEPT_ENCODING, "identity") && RELMQ__HTTP_SET(e, POST, 1L) &&
	    RELMQ__HTTP_SET(e, HTTP_VERSION, (long) CURL_HTTP_VERSION_1_1) &&
	    RELMQ__HTTP_SET(e, SUPPRESS_CONNECT_HEADERS, 1L) &&
	    RELMQ__HTTP_SET(e, CONNECTTIMEOUT_MS, (long) relmq__earlier(h->queue->handler_timeout_ms, CONNECT_MS)) &&
	    RELMQ__HTTP_SET(e, VERBOSE, 1L) && /* the output goes to on_debug only */
	    curl_multi_setopt(w->multi, CURLMOPT_MAXCONNECTS, 1L) == CURLM_OK;
}

static void detach(relmq__handler *base, void *own)
{
	http_worker *w = own;
	(void) base;
	if (w == NULL)
		return;
	curl_easy_cleanup(w->easy);
	(void) curl_multi_cleanup(w->multi);
	relmq__http_answer_free(&w->answer);
	relmq__http_headers_wipe(w->headers);
	free(w);
}

static relmq_code attach(relmq__handler *base, unsigned worker, void **own, relmq_error *err)
{
	http_handler *h = (http_handler *) base;
	http_worker *w = calloc(1, sizeof(*w));
	(void) worker;
	if (w == NULL)
		return relmq__fail_nomem(err);
	w->outage = (relmq__outage) RELMQ__OUTAGE_INIT("http", "the server");
	w->outage.where = h->server;
	w->easy = relmq__http_new(h->tls.enabled ? &h->tls : NULL);
	w->multi = curl_multi_init();
	if (w->easy == NULL || w->multi == NULL || !set_up(h, w)) {
		detach(base, w);
		return relmq__fail_nomem(err);
	}
	*own = w;
	return RELMQ_OK;
}

static void close_http(relmq__handler *base)
{
	http_handler *h = (http_handler *) base;
	relmq__http_headers_wipe(h->headers);
	free(h);
	curl_global_cleanup();
}

/* --- opening ---------------------------------------------------------------------------------- */

static relmq_code refuse(const char *key, const char *why, relmq_error *err)
{
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "handler.%s: %.150s", key, why);
}

static relmq_code read_settings(http_handler *h, relmq_error *err)
{
	char why[RELMQ__TLS_TEXT_SIZE];
	relmq_error inner = RELMQ_ERROR_INIT;
	const relmq__handler_settings *s = &h->queue->handler;
	h->tls = s->tls;
	if (!relmq__http_server(s->url, h->server))
		return refuse("url", "is not a valid address", err);
	h->tls.enabled = strncmp(h->server, "https:", strlen("https:")) == 0;
	if (!relmq__tls_check(&h->tls, why))
		return refuse("tls", why, err);
	if (h->tls.enabled && !h->tls.verify)
		LOG_WARN("http", "%s: tls.verify is false: the server's identity is not checked", h->server);
	if (s->headers_file[0] != '\0' && relmq__http_headers_read(&h->headers, s->headers_file, &inner) != RELMQ_OK)
		return refuse("headers_file", inner.text, err);
	if (s->headers_file[0] != '\0' && h->headers == NULL)
		LOG_WARN("http", "%s: headers_file %s has no header: write its lines, or remove the key", h->server,
		    s->headers_file);
	return RELMQ_OK;
}

relmq_code relmq__handler_http_open(relmq__handler **out, const relmq__consumer_queue *queue, relmq_error *err)
{
	static const relmq__handler_ops ops = {
		.close = close_http, .attach = attach, .run_external = run_external, .detach = detach
	};
	if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
		return relmq__fail_nomem(err);
	http_handler *h = calloc(1, sizeof(*h));
	if (h == NULL) {
		curl_global_cleanup();
		return relmq__fail_nomem(err);
	}
	h->base.ops = &ops;
	h->queue = queue;
	relmq_code code = read_settings(h, err);
	if (code == RELMQ_OK)
		*out = &h->base;
	else
		close_http(&h->base);
	return code;
}
