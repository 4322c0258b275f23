/* admin/show/serve/server.h - an HTTP server with a thread for each connection and one request on each connection. It
 * takes POST only from other services, and with serve.actions from its own pages. Knows no MySQL and no AMQP. */
#ifndef RELMQ_ADMIN_SHOW_SERVE_SERVER_H
#define RELMQ_ADMIN_SHOW_SERVE_SERVER_H

#include "admin/show/page/form.h"
#include "admin/show/serve/access.h"
#include "admin/show/serve/clients.h"
#include "base/buf.h"

typedef struct relmq__web_request {
	const char *path;
	bool post;
	relmq__form form;            /* the query; of a POST, the body */
	char user[RELMQ__USER_SIZE]; /* the user's name: any bytes, but never empty in a POST */
	/* The answer: 200 and plain text, unless the route changes them. */
	unsigned status;
	const char *type;
	relmq__buf body;
	char location[64]; /* where a status 303 redirects to */
	bool of_service;   /* the path is below RELMQ__SERVICE_ROUTES, where only the secret is accepted */
	bool live;         /* the page may run live.js, which fetches the page again */
	bool refresh;      /* the browser shall ask again in two seconds */
} relmq__web_request;

typedef struct relmq__web {
	/* Set by the caller. Many threads call `route` at once, and only for accepted requests. */
	const relmq__settings *settings;
	void (*route)(void *arg, relmq__web_request *request);
	void *arg;

	char where[RELMQ__ADDRESS_SIZE];
	bool on_loopback;
	relmq__clients clients;
	relmq__guesses guesses, secret_guesses; /* apart, so that a service's mistake locks no person out */
	struct MHD_Daemon *daemon;
} relmq__web;

[[nodiscard]] relmq_code relmq__web_start(relmq__web *web, relmq__error *err);
/** Drops slow clients, and logs how many logins were refused. Call several times a second. */
void relmq__web_tick(relmq__web *web);
/** Closes all connections, and waits for the calls of `route` that still run. */
void relmq__web_stop(relmq__web *web);

/** Replaces the answer by a status and one line of plain text. */
void relmq__web_request_refuse(relmq__web_request *request, unsigned status, const char *line);

#endif
