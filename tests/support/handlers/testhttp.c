/* support/handlers/testhttp.c - opens the http handler against the scripted server. */
#include "support/handlers/testhttp.h"

#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "consumer/handlers/http/http.h"

web server;
relmq__consumer_queue queue;
relmq__handler *handler;
int64_t paused_until_ms;
int ticks;

static void *own;
static char url[128];
static int most;

static bool more(void *arg)
{
	(void) arg;
	return --most > 0;
}

static void tick(void *arg)
{
	(void) arg;
	ticks++;
}

static void pause_queue(void *arg, int64_t until_ms)
{
	(void) arg;
	paused_until_ms = until_ms;
}

static const relmq__external_call call = { more, tick, pause_queue, NULL };

void run(relmq_delivery **ds, size_t n)
{
	paused_until_ms = 0;
	most = 1000;
	handler->ops->run_external(handler, own, ds, n, &call);
}

relmq_delivery *message(const char *id, const void *body, size_t len)
{
	relmq__msg *m = relmq__msg_new();
	cr_assert_not_null(m);
	m->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG;
	m->props.message_id = relmq__msg_text(m, id);
	cr_assert(relmq__msg_set_body(m, body, len));
	relmq_delivery *d = relmq__delivery_new(m);
	cr_assert_not_null(d);
	d->queue = "orders";
	return d;
}

static void open_to(const char *path, int64_t port)
{
	relmq_error err = RELMQ_ERROR_INIT;
	(void) snprintf(url, sizeof(url), "http://127.0.0.1:%lld%s", (long long) port, path);
	queue.handler.url = url;
	queue.handler_timeout_ms = PATIENT_MS;
	cr_assert_eq(relmq__handler_http_open(&handler, &queue, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(handler->ops->attach(handler, 0, &own, &err), RELMQ_OK, "%s", err.text);
}

void start(web_script script, const void *arg)
{
	server.script = script;
	server.arg = arg;
	web_start(&server);
	open_to("/hooks/orders?a=b", server.port);
}

void http_set_up(void)
{
	static char none[] = "", name[] = "orders";
	(void) unsetenv("http_proxy");
	(void) signal(SIGPIPE, SIG_IGN); /* real workers block this signal */
	queue.queue = name;
	queue.handler.headers_file = none;
	queue.handler.tls = (relmq__tls_settings){ false, true, none, none, none };
}

void http_tear_down(void)
{
	if (handler != NULL) {
		handler->ops->detach(handler, own);
		relmq__handler_close(handler);
	}
	if (server.port != 0)
		web_stop(&server);
	web_free(&server);
}
