/* support/handlers/testhttp.c - opens the http handler against the scripted server. */
#include "consumer/external/calls.h" /* first, because a parameter there would shadow `queue` */

#include "support/handlers/testhttp.h"

#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "consumer/handlers/http/http.h"

web server;
relmq__consumer_queue queue;
relmq__handler *handler;
int64_t paused_until_ms;
int ticks;

static relmq__breaker breaker;
static relmq__calls calls;
static char url[128];

void run(relmq_delivery **ds, size_t n)
{
	struct pollfd fds[RELMQ__WATCHED_MAX];
	calls.paused_until_ms = 0; /* as if every pause were over */
	relmq__breaker_resume(&breaker, relmq__now_us());
	for (size_t i = 0; i < n; i++) {
		ds[i]->history.waits = false;
		relmq__calls_add(&calls, ds[i], true);
	}
	for (relmq__calls_step(&calls); relmq__calls_busy(&calls); relmq__calls_step(&calls)) {
		size_t count = 0;
		int64_t wait_ms = relmq__calls_watch(&calls, fds, &count);
		(void) poll(fds, count, (int) relmq__min(wait_ms, 100));
		ticks++;
	}
	for (size_t i = 0; i < n; i++)
		relmq__calls_remove(&calls, ds[i]);
	paused_until_ms = relmq__calls_paused_until_ms(&calls);
	if (paused_until_ms == 0 && breaker.gate.paused)
		paused_until_ms = breaker.gate.probe_at_us / 1000;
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
	d->queue = d->consumer = "orders";
	return d;
}

static void open_to(const char *path, int64_t port)
{
	relmq__error err = {};
	(void) snprintf(url, sizeof(url), "http://127.0.0.1:%lld%s", (long long) port, path);
	queue.handler.url = url;
	queue.handler_timeout_ms = PATIENT_MS;
	cr_assert_eq(relmq__handler_http_open(&handler, &queue, &err), RELMQ_OK, "%s", err.text);
	relmq__breaker_init(&breaker, (size_t) queue.concurrency, queue.outage_limit_ms);
	calls = (relmq__calls){ .handler = handler, .queue = &queue, .breaker = &breaker };
	relmq__calls_init(&calls);
	cr_assert_eq(relmq__calls_attach(&calls, &err), RELMQ_OK, "%s", err.text);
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
	queue.handler.tls =
	    (relmq__tls_settings){ .verify = true, .ca_file = none, .cert_file = none, .key_file = none };
}

void http_tear_down(void)
{
	if (handler != NULL) {
		relmq__calls_free(&calls);
		relmq__handler_close(handler);
	}
	if (server.port != 0)
		web_stop(&server);
	web_free(&server);
}
