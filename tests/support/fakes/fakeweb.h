/* support/fakes/fakeweb.h - a scripted web server. The test writes every byte of an answer, and so can send half an
 * answer, a flood or nothing. The server reads whole requests and records them.
 *
 * The server speaks HTTP/1.1, with or without TLS, on a loopback port, with a thread for each client. This file uses no
 * Criterion, and only the buffers of relmq. */
#ifndef RELMQ_TEST_FAKE_WEB_H
#define RELMQ_TEST_FAKE_WEB_H

#include <pthread.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

typedef struct web_request {
	int number;      /* of all requests, from 1 */
	int caller;      /* of all connections, from 1 */
	int64_t at_ms;   /* when the request was complete */
	relmq__buf head; /* as it came, with the empty line */
	relmq__buf body;
} web_request;

typedef struct web_caller web_caller;

/** Answers a request on its caller's thread. False: hang up. */
typedef bool (*web_script)(web_caller *c, const web_request *r, const void *arg);

enum { WEB_CALLERS = 64, WEB_REQUESTS = 4096 };

typedef struct web {
	/* set before web_start(), or left zero */
	web_script script;
	const void *arg;
	const char *cert_file, *key_file; /* TLS                                 */
	const char *ca_file;              /* a client must show a certificate of this authority */
	bool silent;                      /* remembers no bodies                 */
	/* private */
	int64_t port;
	int listener;
	pthread_t thread;
	pthread_mutex_t lock;
	bool quit;
	void *tls; /* SSL_CTX */
	web_caller *callers[WEB_CALLERS];
	int caller_count, request_count;
	web_request *requests[WEB_REQUESTS];
} web;

/** Starts listening on a free port or, after web_stop(), on the same port as before. */
void web_start(web *w);
/** Closes all connections and refuses new ones. Recorded requests are kept. */
void web_stop(web *w);
void web_free(web *w);
/** Changes the script's argument, from the next request on. */
void web_tell(web *w, const void *arg);

/* --- what the server received --- */
int web_requests(web *w);
int web_callers(web *w);
/** The n-th, from 1; NULL: not yet. Kept until web_free(). */
const web_request *web_request_at(web *w, int n);
/** Value of a header, "" when there is none, and the first when there are several. Valid until the
 *  next few calls. */
const char *web_header(const web_request *r, const char *name);

/* --- what the server sends; false: the client is gone --- */
bool web_say(web_caller *c, const void *bytes, size_t n);
/** A whole answer; `headers` are lines with their ends, or "". */
bool web_answer(web_caller *c, int status, const char *headers, const char *body);
/** Say nothing until the caller hangs up, or the server stops. */
void web_stall(web_caller *c);
/** Makes the connection end with a reset when it is closed. */
void web_reset(web_caller *c);

#endif
