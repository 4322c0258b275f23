/* consumer/handlers/http/request.h - one POST: a libcurl handle that serves one call after the other, and what it has
 * sent and received. Decides no outcome. */
#ifndef RELMQ_CONSUMER_HANDLERS_HTTP_REQUEST_H
#define RELMQ_CONSUMER_HANDLERS_HTTP_REQUEST_H

#include "consumer/external/calls.h"
#include "consumer/handlers/http/answer.h"
#include "consumer/handlers/http/headers_file.h"
#include "consumer/handlers/http/pool.h"
#include "http/client.h"
#include "http/tls_files.h"

typedef struct relmq__http_site { /* what the requests of a worker share */
	relmq__calls *calls;
	const relmq__tls_settings *tls; /* NULL for http:// */
	relmq__tls_files tls_files;
	relmq__headers_file headers;
	int64_t looked_ms;              /* at those files */
	_Atomic int64_t *ignored_end_s; /* of all workers: the end of a certificate that the service has not minded */
	uint64_t credentials;           /* a hash of the headers and the client certificate; 0 before the first look */
	_Atomic uint64_t *proven; /* of all workers: a hash of the credentials that have worked last, or the first */
	size_t connecting;        /* requests that run, and have sent nothing yet */
	bool speaks_http1, needs_http2; /* the HTTP version that the service's answers have shown */
	bool emits;                     /* the service has sent `emit`, so a body behind a malformed header matters */
	relmq__http_pool pool;
} relmq__http_site;

typedef struct relmq__http_request {
	relmq__http_site *site;
	CURLM *multi;
	CURL *easy;
	struct relmq__http_request *next; /* in the worker's stack of idle requests */
	/* Set by http.c, before relmq__http_request_start(). */
	relmq_delivery *delivery;
	bool fresh;       /* the request needs a new connection */
	bool repeated;    /* the request was repeated with newer credentials */
	bool sent_before; /* some bytes were sent on a connection that was lost */
	bool tries_http2; /* offer HTTP/2, because the service has refused HTTP/1.1 */
	/* Set anew by each relmq__http_request_start(). */
	struct curl_slist *headers; /* the request's header lines; NULL: the request does not run */
	size_t header_bytes;        /* about what the URL and all headers take */
	unsigned files_version;     /* relmq__http_files_version() */
	unsigned tls_applied;
	relmq__validity certificate;  /* of the client certificate */
	bool certificate_was_invalid; /* at the handshake already */
	bool asked_proxy;             /* a CONNECT was sent */
	size_t offset;                /* the bytes sent of a body that is read from the spill file */
	bool connecting, offers_http2;
	bool sent;                  /* some bytes were sent on the current connection */
	bool cert_refused;          /* the server refused the client certificate */
	char text[CURL_ERROR_SIZE]; /* libcurl's error text */
	relmq__http_answer answer;
} relmq__http_request;

/** `slot` counts the site's requests, from 0. NULL: out of memory or of descriptors. */
relmq__http_request *relmq__http_request_new(relmq__http_site *site, size_t slot);
void relmq__http_request_free(relmq__http_request *r);

/** Starts the request, which the pool runs from now on. False: out of memory, or a header is too long. */
bool relmq__http_request_start(relmq__http_request *r);
/** Takes the request out of the pool, ended or not. */
void relmq__http_request_stop(relmq__http_request *r);
/** Stops a request that has timed out, and closes its connection unless other requests still use it. */
void relmq__http_request_give_up(relmq__http_request *r);
/** Whether the answer gives the outcome, even if libcurl reports a failure. */
bool relmq__http_request_is_answered(const relmq__http_request *r, CURLcode result);
/** Call for each request that ends. True: the service may speak only HTTP/2, which the request's next start offers. */
bool relmq__http_request_turn_to_http2(relmq__http_request *r, CURLcode result);
/** Whether a request may have failed for the size of its headers. */
bool relmq__http_request_may_be_too_large(const relmq__http_request *r, CURLcode result);
/** Whether the server had closed the idle connection before this request. */
bool relmq__http_request_was_stale(const relmq__http_request *r, CURLcode result);
/** Whether the server has closed the connection before the request was sent, and not a proxy. */
bool relmq__http_request_was_hung_up(const relmq__http_request *r, CURLcode result);

/* --- credentials.c ---------------------------------------------------------------------------- */

static inline unsigned relmq__http_files_version(const relmq__http_site *s)
{
	return s->headers.version + s->tls_files.version;
}
/** Takes up what is new in headers_file and the TLS files. Call before a request. */
void relmq__http_look_at_files(relmq__http_site *s);
/** Call after that look. True: a file is unusable, so no call may be made. The delivery has that as its reason. */
bool relmq__http_blame_files(const relmq__http_request *r);
/** Call for each request that ends. True: the files have newer credentials, which may get another answer. */
bool relmq__http_has_newer_credentials(const relmq__http_request *r);
/** Call for each call that is answered. True: the status would reject the message, but may concern the credentials. */
bool relmq__http_doubt_rejection(const relmq__http_request *r);
/** Call for each call that ends. True: the client certificate is out of date, and the request has ended as gateways
 *  then end it. The delivery has that as its reason. */
bool relmq__http_blame_certificate(const relmq__http_request *r, CURLcode result);

#endif
