/* consumer/handlers/http/http.c - the `http` kind: each message is POSTed to an address, and the answer gives the
 * outcome (answer.h). A worker has one request open, or with `concurrency` that many.
 *
 * A failure before the first byte of the request is sent on the current connection is an outage: the message keeps its
 * place, and the queue is paused until the server is back. After that byte the message may have crashed the server.
 */
#include "consumer/handlers/http/http.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/code_span.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/minmax.h"
#include "base/redact.h"
#include "consumer/handlers/factory.h"
#include "consumer/handlers/http/request.h"

enum {
	CONNECTING_MAX = 64, /* requests that connect at once; more would overflow the server's backlog */
	RETRY_AFTER_MAX_MS = 3600 * 1000,
	NEWS_MS = 10000 /* a shorter Retry-After is logged at debug level only */
};

typedef struct http_handler {
	relmq__handler base; /* must be the first member */
	const relmq__consumer_queue *queue;
	relmq__tls_settings tls;       /* its strings are borrowed from the settings */
	struct curl_slist *headers;    /* the lines of headers_file at the start */
	relmq__tls_files tls_files;    /* at the start */
	_Atomic int64_t ignored_end_s; /* see relmq__http_site */
	_Atomic uint64_t proven;       /* likewise */
	char server[RELMQ__HTTP_SERVER_SIZE];
} http_handler;

typedef struct http_worker {
	const http_handler *handler;
	relmq__http_site site;
	size_t made, most;         /* the entries of `requests` that exist, and that may */
	relmq__http_request *idle; /* a stack, so that a few calls keep reusing a few connections */
	relmq__http_request *requests[];
} http_worker;

enum { UNAUTHORIZED = 401, FORBIDDEN = 403, NOT_FOUND = 404, PROXY_UNAUTHORIZED = 407 };

/* --- the outcome ------------------------------------------------------------------------------ */

static const char *text_of(const relmq__http_request *r, CURLcode result)
{
	return r->text[0] != '\0' ? r->text : curl_easy_strerror(result);
}

static relmq__call_end broke_off(const http_handler *h, const relmq__http_request *r, CURLcode result)
{
	char timeout[RELMQ__DURATION_SIZE];
	relmq_delivery *d = r->delivery;
	relmq__duration_text(h->queue->handler_timeout_ms, timeout);

	relmq__delivery_answer(d, RELMQ_RETRY);
	if (result == CURLE_OPERATION_TIMEDOUT)
		relmq_delivery_reason(d, "%s: no whole answer within %s", h->server, timeout);
	else if (result == CURLE_OK)
		relmq_delivery_reason(d, "%s: closes the connection within its answer%s", h->server,
		    r->answer.encoding[0] != '\0' ? ", or the body is not what its Content-Encoding says" : "");
	else if (r->answer.too_much)
		relmq_delivery_reason(d, "%s: answers with headers without end", h->server);
	else if (relmq__http_request_may_be_too_large(r, result))
		relmq_delivery_reason(d, "%s: %zu KiB of headers may be too many: %s", h->server, r->header_bytes >> 10,
		    text_of(r, result));
	else
		relmq_delivery_reason(d, "%s: %s", h->server, text_of(r, result));

	return result == CURLE_OPERATION_TIMEDOUT ? RELMQ__CALL_TIMED_OUT : RELMQ__CALL_FAILED;
}

/* Pauses the whole queue, because its other messages would not reach the server either. Depending on timing, a refused
 * client certificate shows as a TLS alert or only as a closed connection. */
static relmq__call_end found_no_server(const http_worker *w, const relmq__http_request *r, CURLcode result)
{
	const http_handler *h = w->handler;
	char why[RELMQ__HTTP_FAILURE_SIZE], proxy[RELMQ__HTTP_SERVER_SIZE];
	long refusal = relmq__http_proxy_refusal(r->easy);

	if (refusal != 0)
		(void) relmq__http_failure(r->easy, result, why);
	else if (h->tls.enabled && (r->cert_refused || relmq__http_request_was_hung_up(r, result)))
		(void) snprintf(why, sizeof(why),
		    "the server hangs up after the TLS handshake: is handler.tls.cert_file what it wants?");
	else if (r->asked_proxy)
		(void) relmq__fit_text(
		    why, sizeof(why), "through the proxy %s: %s", relmq__http_proxy(proxy), text_of(r, result));
	else
		(void) relmq__fit_text(why, sizeof(why), "%s", text_of(r, result));

	if ((refusal == FORBIDDEN || refusal == PROXY_UNAUTHORIZED) && !r->sent_before) {
		relmq_delivery_reason(r->delivery, "%s", why);
		return RELMQ__CALL_DENIED;
	}

	relmq__calls_pause(w->site.calls, (int) result, "%s: %s", h->server, why);
	return r->sent_before ? RELMQ__CALL_LOST : RELMQ__CALL_UNSENT;
}

/* Retry-After describes the server, so the pause applies to all messages, up to RETRY_AFTER_MAX_MS. */
static void obey_retry_after(const http_worker *w, const relmq__http_request *r)
{
	int64_t wait = relmq__min(r->answer.retry_after_ms, RETRY_AFTER_MAX_MS);
	bool is_news = wait >= NEWS_MS && relmq__calls_paused_until_ms(w->site.calls) <= relmq__now_ms();
	if (wait == 0)
		return;
	relmq__calls_retry_after(w->site.calls, wait, r->delivery->reason);
	RELMQ_LOG(is_news ? RELMQ_LOG_INFO : RELMQ_LOG_DEBUG, "http", "%s: answers %d and asks for a pause of %lld s",
	    w->handler->server, r->answer.status, (long long) wait / 1000);
}

/* Adds to a refusal of HTTP/1.1 why the request did not take HTTP/2, if a smaller one could have. */
static void note_large_headers(const relmq__http_request *r, CURLcode result)
{
	char answer[sizeof(r->delivery->reason)];
	bool allows_http2 = r->site->tls != NULL && r->site->calls->queue->handler.http2 != RELMQ__HTTP2_NEVER;
	if (!allows_http2 || !relmq__http_request_may_be_too_large(r, result))
		return;
	(void) snprintf(answer, sizeof(answer), "%s", r->delivery->reason);
	relmq_delivery_reason(
	    r->delivery, "%zu KiB of headers are too many for HTTP/2: %s", r->header_bytes >> 10, answer);
}

static relmq__call_end classify_end(const http_worker *w, const relmq__http_request *r, CURLcode result)
{
	int status = r->answer.status;
	if (relmq__http_blame_certificate(r, result))
		return RELMQ__CALL_DENIED;

	if (!relmq__http_request_is_answered(r, result)) {
		bool may_be_the_message =
		    !r->cert_refused && (r->sent || relmq__http_request_may_be_too_large(r, result));
		return may_be_the_message ? broke_off(w->handler, r, result) : found_no_server(w, r, result);
	}

	bool needs_verdict = w->handler->queue->handler.verdict == RELMQ__VERDICT_REQUIRED;
	bool is_foreign = needs_verdict && relmq__http_answer_distrust(&r->answer, r->delivery);
	if (!is_foreign)
		relmq__http_answer_apply(&r->answer, r->delivery);
	relmq__code_unmark_commands(r->delivery->reason);
	r->site->emits = r->site->emits || r->delivery->handler.emit != NULL;
	note_large_headers(r, result);

	if (status / 100 == 2 && is_foreign) /* the handler is not there, as in an outage */
		return RELMQ__CALL_FAILED;
	if (status / 100 == 2 && r->delivery->verdict == RELMQ_REJECT) /* the answer is too large */
		return RELMQ__CALL_BAD_MESSAGE;
	if (status == 429 || (status >= 502 && status <= 504)) { /* too many requests, or nothing behind the gateway */
		obey_retry_after(w, r);
		return RELMQ__CALL_FAILED;
	}
	if (status == UNAUTHORIZED && relmq__http_answer_has_verdict(&r->answer, r->delivery, "retry"))
		return RELMQ__CALL_DENIED; /* the handler refuses the token, before it looks at the message */
	if (status == UNAUTHORIZED || status == FORBIDDEN)
		return status == FORBIDDEN ? RELMQ__CALL_FORBIDDEN : RELMQ__CALL_UNAUTHORIZED;
	if (relmq__http_doubt_rejection(r))
		return RELMQ__CALL_FORBIDDEN;
	if (status == NOT_FOUND || is_foreign) /* a gateway also answers 404 while it has no route to the service */
		return RELMQ__CALL_REFUSED;
	return status == PROXY_UNAUTHORIZED ? RELMQ__CALL_DENIED : RELMQ__CALL_ANSWERED;
}

static void end_as(http_worker *w, relmq__http_request *r, relmq__call_end how)
{
	relmq__calls_end(w->site.calls, r->delivery, how);
	relmq__http_answer_reset(&r->answer);
	r->next = w->idle;
	w->idle = r;
}

static void end(http_worker *w, relmq__http_request *r, CURLcode result)
{
	end_as(w, r, classify_end(w, r, result));
}

/* A request is repeated at once, one time for each reason: a stale connection, a refused HTTP/1.1, or credentials. */
static void on_done(void *arg, void *request, CURLcode result)
{
	http_worker *w = arg;
	relmq__http_request *r = request;
	bool turned = relmq__http_request_turn_to_http2(r, result);
	bool stale = turned || (!r->fresh && relmq__http_request_was_stale(r, result));
	relmq__http_request_stop(r);

	bool renewed = false;
	if (!stale)
		renewed = relmq__http_has_newer_credentials(r);
	if ((!stale && !renewed) || (r->sent && relmq__calls_never_repeat(w->site.calls))) {
		end(w, r, result);
		return;
	}

	r->fresh = r->fresh || (stale && !turned);
	r->repeated = r->repeated || renewed;
	r->sent_before = stale && (r->sent || r->sent_before);

	if (!relmq__http_request_start(r))
		end(w, r, CURLE_OUT_OF_MEMORY);
}

/* --- the operations --------------------------------------------------------------------------- */

static bool has_room(void *own)
{
	const http_worker *w = own;
	return w->site.calls->open_count < w->most && w->site.connecting < CONNECTING_MAX;
}

static relmq__http_request *take_idle(http_worker *w)
{
	relmq__http_request *r = w->idle;
	if (r != NULL) {
		w->idle = r->next;
		return r;
	}

	r = relmq__http_request_new(&w->site, w->made);
	if (r != NULL)
		w->requests[w->made++] = r;
	return r;
}

/* An isolated message may have crashed the server. It gets a new connection, so that no stale one can explain a
 * failure. So does a call that must not be repeated: libcurl sends a request again when a kept connection breaks. */
static void begin(void *own, relmq_delivery *d)
{
	http_worker *w = own;
	relmq__calls *c = w->site.calls;
	relmq__http_request *r = take_idle(w);
	if (r == NULL) {
		relmq__calls_pause(c, CURLE_OUT_OF_MEMORY, "%s: out of memory or of open files", w->handler->server);
		relmq__calls_end(c, d, RELMQ__CALL_UNSENT);
		return;
	}

	if (c->bodies != NULL)
		relmq__bodies_store(c->bodies, d);
	d->call.with = r;
	r->delivery = d;
	r->fresh = d->worker.isolated || relmq__calls_never_repeat(c);
	r->repeated = r->sent_before = r->tries_http2 = false;

	relmq__http_look_at_files(&w->site);
	if (relmq__http_blame_files(r))
		end_as(w, r, RELMQ__CALL_DENIED);
	else if (!relmq__http_request_start(r))
		end(w, r, CURLE_OUT_OF_MEMORY);
}

static void advance(void *own)
{
	http_worker *w = own;
	relmq__http_pool_advance(&w->site.pool, on_done, w);
	for (const relmq_delivery *d; (d = relmq__calls_overdue(w->site.calls)) != NULL;) {
		relmq__http_request_give_up(d->call.with);
		end(w, d->call.with, CURLE_OPERATION_TIMEDOUT);
	}
}

static int64_t watch(void *own, struct pollfd *fds, size_t *count)
{
	const http_worker *w = own;
	fds[(*count)++] = (struct pollfd){ .fd = w->site.pool.epoll, .events = POLLIN };
	return relmq__http_pool_wait_ms(&w->site.pool);
}

static void detach(void *own)
{
	http_worker *w = own;
	for (size_t i = 0; i < w->made; i++)
		relmq__http_request_free(w->requests[i]);
	relmq__http_pool_free(&w->site.pool);
	relmq__headers_file_free(&w->site.headers);
	relmq__tls_files_free(&w->site.tls_files);
	free(w);
}

static relmq_code attach(relmq__handler *base, relmq__calls *calls, void **own, relmq__error *err)
{
	http_handler *h = (http_handler *) base;
	size_t most = calls->breaker->concurrency > 0 ? calls->breaker->concurrency : 1;
	http_worker *w = calloc(1, sizeof(*w) + most * sizeof(relmq__http_request *));
	if (w == NULL)
		return relmq__fail_nomem(err);

	w->handler = h;
	w->most = most;
	w->site = (relmq__http_site){ .calls = calls,
		.tls = h->tls.enabled ? &h->tls : NULL,
		.ignored_end_s = &h->ignored_end_s,
		.proven = &h->proven };

	if (!relmq__http_pool_init(&w->site.pool, most) || !relmq__tls_files_copy(&w->site.tls_files, &h->tls_files) ||
	    !relmq__headers_file_init(&w->site.headers, h->queue->handler.headers_file, h->headers)) {
		detach(w);
		return relmq__fail_nomem(err);
	}

	calls->outage = (relmq__outage) RELMQ__OUTAGE_INIT("http", "the server");
	calls->outage.where = h->server;
	*own = w;
	return RELMQ_OK;
}

static void close_http(relmq__handler *base)
{
	http_handler *h = (http_handler *) base;
	relmq__http_headers_wipe(h->headers);
	relmq__tls_files_free(&h->tls_files);
	free(h);
	curl_global_cleanup();
}

/* --- opening ---------------------------------------------------------------------------------- */

static relmq_code refuse(const char *key, const char *why, relmq__error *err)
{
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "handler.%s: %s", key, why);
}

static relmq_code read_settings(http_handler *h, relmq__error *err)
{
	char why[RELMQ__TLS_TEXT_SIZE];
	relmq__error inner = {};
	const relmq__handler_settings *s = &h->queue->handler;
	h->tls = s->tls;

	if (!relmq__http_server(s->url, h->server))
		return refuse("url", "is not a valid address", err);
	h->tls.enabled = strncmp(h->server, "https:", strlen("https:")) == 0;
	if (!relmq__tls_check(&h->tls, why))
		return refuse("tls", why, err);

	relmq__redact_note_url(s->url, s->url + strcspn(s->url, "?"));
	h->tls_files.settings = &h->tls;
	if (h->tls.enabled)
		relmq__tls_files_update(&h->tls_files);
	if (h->tls.enabled && !h->tls.verify)
		LOG_WARN("http", "%s: tls.verify is false: the server's identity is not checked", h->server);

	if (s->headers_file[0] == '\0')
		return RELMQ_OK;
	if (relmq__http_headers_read(&h->headers, s->headers_file, &inner) != RELMQ_OK)
		return refuse("headers_file", inner.text, err);
	if (h->headers == NULL)
		LOG_WARN("http", "%s: headers_file %s has no header: write its lines, or remove the key", h->server,
		    s->headers_file);
	return RELMQ_OK;
}

relmq_code relmq__handler_http_open(relmq__handler **out, const relmq__consumer_queue *queue, relmq__error *err)
{
	static const relmq__external_ops ops = { .base = { .close = close_http, .external = true },
		.attach = attach,
		.has_room = has_room,
		.begin = begin,
		.advance = advance,
		.watch = watch,
		.detach = detach };

	if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
		return relmq__fail_nomem(err);

	http_handler *h = calloc(1, sizeof(*h));
	if (h == NULL) {
		curl_global_cleanup();
		return relmq__fail_nomem(err);
	}

	h->base.ops = &ops.base;
	h->queue = queue;
	relmq_code code = read_settings(h, err);
	if (code == RELMQ_OK)
		*out = &h->base;
	else
		close_http(&h->base);
	return code;
}

static relmq_code open_http(
    relmq__handler **out, const relmq__settings *s, const relmq__consumer_queue *q, relmq__error *err)
{
	(void) s;
	return relmq__handler_http_open(out, q, err);
}

const relmq__handler_factory relmq__http_factory = { .open = open_http, .socket_per_call = true };
