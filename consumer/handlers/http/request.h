/* consumer/handlers/http/request.h - one POST: a libcurl handle that serves one call after the other, and what it has
 * sent and received. Decides no outcome. */
#ifndef RELMQ_CONSUMER_HANDLERS_HTTP_REQUEST_H
#define RELMQ_CONSUMER_HANDLERS_HTTP_REQUEST_H

#include "consumer/external/calls.h"
#include "consumer/handlers/http/answer.h"
#include "consumer/handlers/http/pool.h"
#include "http/client.h"

typedef struct relmq__http_site { /* what the requests of a worker share */
	relmq__calls *calls;
	const relmq__tls_settings *tls;   /* NULL for http:// */
	const struct curl_slist *headers; /* of headers_file ... */
	unsigned headers_version;         /* ... and how often they have changed */
	size_t connecting;                /* requests that run, and have sent nothing yet */
	bool speaks_http1, needs_http2;   /* what the service has shown */
	bool needs_decompression;         /* it has answered in a compression that only libcurl knows */
	bool emits;                       /* so a body behind a malformed header may be needed */
	bool logged_unread;
	relmq__http_pool pool;
} relmq__http_site;

typedef struct relmq__http_request {
	relmq__http_site *site;
	CURLM *multi;
	CURL *easy;
	struct relmq__http_request *next; /* the owner's */
	/* Set by the owner, before a start. */
	relmq_delivery *delivery;
	bool fresh;       /* needs a new connection */
	bool repeated;    /* with a newer headers_file */
	bool sent_before; /* some bytes were sent on a connection that was lost */
	bool tries_http2; /* after HTTP/1.1 was refused */
	/* Since the start: */
	struct curl_slist *headers; /* NULL: the request does not run */
	unsigned headers_version;
	size_t offset; /* in a body that is read from the file */
	bool connecting, offers_http2;
	bool sent;                  /* some bytes were sent on the current connection */
	bool cert_refused;          /* the server refused the client certificate */
	char text[CURL_ERROR_SIZE]; /* libcurl's error text */
	relmq__http_answer answer;
} relmq__http_request;

/** `slot` counts the site's requests, from 0. NULL: out of memory or of descriptors. */
relmq__http_request *relmq__http_request_new(relmq__http_site *site, size_t slot);
void relmq__http_request_free(relmq__http_request *r);

/** The pool runs the request from now on. False: out of memory. */
bool relmq__http_request_start(relmq__http_request *r);
/** Takes the request out of the pool, ended or not. */
void relmq__http_request_stop(relmq__http_request *r);
/** Whether the answer gives the outcome, even if libcurl reports a failure. */
bool relmq__http_request_is_answered(const relmq__http_request *r, CURLcode result);
/** Call it for each request that ends. True: the service may speak only HTTP/2, which the next start offers. */
bool relmq__http_request_turn_to_http2(relmq__http_request *r, CURLcode result);
/** Whether the server had closed the idle connection before this request. */
bool relmq__http_request_was_stale(const relmq__http_request *r, CURLcode result);

#endif
