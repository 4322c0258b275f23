/* consumer/trial/call.c - shows the request of an external handler, and makes one call as a worker would. */
#include <signal.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/minmax.h"
#include "consumer/external/calls.h"
#include "consumer/handlers/exec/protocol.h"
#include "consumer/handlers/http/headers.h"
#include "consumer/handlers/http/headers_file.h"
#include "consumer/trial/parts.h"
#include "http/client.h"

enum { STEP_MS = 100 };

/* Prints the request without the values of headers_file and the URL's login, path and query, which may be secret. */
static relmq_code say_http(const relmq__handler_settings *h, relmq_delivery *d, relmq__error *err)
{
	char server[RELMQ__HTTP_SERVER_SIZE];
	struct curl_slist *lines = NULL;
	size_t hidden = 0;

	relmq_code code =
	    h->headers_file[0] != '\0' ? relmq__http_headers_read(&lines, h->headers_file, err) : RELMQ_OK;
	for (const struct curl_slist *line = lines; line != NULL; line = line->next)
		hidden++;

	if (code == RELMQ_OK && (!relmq__http_server(h->url, server) || !relmq__http_headers_of(&lines, d, h)))
		code = relmq__fail_nomem(err);

	if (code == RELMQ_OK)
		relmq__trial_say("request: POST to %s, with the path of handler.url", server);
	for (const struct curl_slist *line = lines; code == RELMQ_OK && line != NULL; line = line->next) {
		if (hidden > 0)
			relmq__trial_say("    %.*s: (hidden)", (int) strcspn(line->data, ":"), line->data);
		else
			relmq__trial_say("    %s", line->data);
		hidden -= hidden > 0;
	}

	relmq__http_headers_wipe(lines);
	if (code == RELMQ_OK) {
		(void) putchar('\n');
		relmq__trial_say_body(d->msg->body.bytes, d->msg->body.len, d->msg->body.len);
	}
	return code;
}

/* Prints the program's whole input line, so that a user can pipe it, but not its arguments, which may be secret. */
static relmq_code say_exec(const relmq__handler_settings *h, const relmq_delivery *d, relmq__error *err)
{
	relmq__buf line = { 0 };

	relmq__delivery_json(&line, d);
	if (!line.failed) {
		relmq__trial_say("request: one line on the stdin of %s", h->command[0]);
		relmq__trial_say("    %.*s", (int) line.len - 1, line.data);
	}

	relmq_code code = line.failed ? relmq__fail_nomem(err) : RELMQ_OK;
	relmq__buf_free(&line);
	return code;
}

relmq_code relmq__trial_say_request(const relmq__trial *t, relmq_delivery *d, relmq__error *err)
{
	const relmq__handler_settings *h = &t->queue.settings->handler;
	return h->kind == RELMQ__HANDLER_HTTP ? say_http(h, d, err) : say_exec(h, d, err);
}

/* The breaker gets an outage_limit of 0, so that each failure that the service has seen keeps its verdict and
 * reason. */
relmq_code relmq__trial_call(relmq__trial *t, relmq_delivery *d, relmq__error *err)
{
	relmq__breaker breaker = { 0 };
	relmq__calls calls = {
		.handler = t->queue.handler, .queue = t->queue.settings, .breaker = &breaker, .programs = 1
	};

	(void) signal(SIGCHLD, SIG_DFL);
	relmq__breaker_init(&breaker, 1, 0);
	relmq__calls_init(&calls);

	relmq_code code = relmq__calls_attach(&calls, err);
	if (code == RELMQ_OK)
		relmq__calls_add(&calls, d, true);

	while (relmq__calls_busy(&calls)) {
		struct pollfd fds[RELMQ__WATCHED_MAX];
		size_t count = 0;
		relmq__calls_step(&calls);
		int64_t wait_ms = relmq__min(relmq__calls_watch(&calls, fds, &count), STEP_MS);
		(void) poll(fds, count, relmq__calls_busy(&calls) ? (int) wait_ms : 0);
	}

	if (d->traced.http_status != 0)
		relmq__trial_say("answer: HTTP %d", d->traced.http_status);

	relmq__calls_free(&calls);
	relmq__breaker_free(&breaker);
	return code;
}
