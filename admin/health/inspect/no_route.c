/* admin/health/inspect/no_route.c - compares a destination with the queues and bindings that relmq knows. */
#include "admin/health/inspect/no_route.h"

#include <string.h>

#include "base/cell.h"
#include "base/nearest.h"
#include "base/sentence.h"
#include "program/proposal.h"
#include "records/routes/routes.h"
#include "json/write.h"

#define NO_ROUTE       "312 NO_ROUTE"
#define NEEDS_OWN_FILE ", which needs that queue's own configuration"

bool relmq__is_no_route(const char *last_error)
{
	return strstr(last_error, NO_ROUTE) != NULL || strstr(last_error, "NOT_FOUND - no exchange") != NULL;
}

int relmq__no_route_lead(const char *last_error)
{
	const char *code = strstr(last_error, NO_ROUTE);
	return (int) (code != NULL ? (size_t) (code - last_error) + strlen(NO_ROUTE) : strlen(last_error));
}

void relmq__destination_filters(relmq__buf *out, const char *exchange, const char *routing_key)
{
	relmq__buf_adds(out, " --exchange ");
	relmq__shell_word(out, exchange, strlen(exchange));
	if (routing_key == NULL)
		return;
	relmq__buf_adds(out, " --routing-key ");
	relmq__shell_word(out, routing_key, strlen(routing_key));
}

/* The line never gives up more than the next step: events that wait are set aside, and only those are dropped. */
static void add_line(relmq__buf *text, const char *exchange, const char *pattern, relmq__subscription now)
{
	bool waits = now.then == RELMQ__UNROUTABLE_WAIT;
	relmq__buf line = { 0 };

	relmq__json_object(&line, NULL);
	relmq__json_string(&line, "exchange", exchange);
	relmq__json_string(&line, "routing_key", pattern);
	relmq__json_string(&line, "then", waits ? "set_aside" : "drop");
	relmq__json_end_object(&line);

	relmq__sentence_add(text, "if nobody needs them, add %s to publisher.unroutable.events%s%s",
	    line.failed ? "a line" : line.data, now.by_entry ? " before the entry that matches now" : "",
	    waits ? ", or the same with \"drop\"" : "");
	relmq__buf_free(&line);
}

void relmq__no_route_warn(
    FILE *out, const relmq__settings *s, const relmq__bindings *bindings, const char *exchange, const char *pattern)
{
	static const char *const fates[] = { "will wait, and hold up the later rows of their keys; ",
		"will be set aside; ", "will be dropped" };
	/* The pattern is matched as a key, in which a binding's * must not cover a #. */
	static const char many[] = "#.#.#.#.#.#.#.#";
	relmq__buf text = { 0 };

	for (const char *c = pattern; *c != '\0'; c++)
		relmq__buf_add(&text, *c == '#' ? many : c, *c == '#' ? strlen(many) : 1);
	relmq__subscription found = relmq__subscription_of(
	    s, bindings, true, amqp_cstring_bytes(exchange), (amqp_bytes_t){ text.len, text.data });

	relmq__buf_reset(&text);
	relmq__buf_addf(&text, "note: events for exchange \"%s\"", exchange);
	if (strcmp(pattern, "#") != 0)
		relmq__buf_addf(&text, " with the routing key \"%s\"", pattern);
	relmq__buf_addf(&text, " that no binding matches %s", fates[found.then]);
	if (found.then != RELMQ__UNROUTABLE_DROP)
		add_line(&text, exchange, pattern, found);

	if (found.binding == NULL && !text.failed) {
		relmq__cell_print_whole(out, text.data, text.len);
		(void) putc('\n', out);
	}

	relmq__buf_free(&text);
}

static void add_retry(const relmq__no_route *n, bool sets_up, relmq__buf *command)
{
	relmq__buf_addf(command, "%srelmq outbox retry --all --status %s%s", sets_up ? "relmq setup && " : "",
	    n->abandoned ? "abandoned" : "failed", n->filters);
}

/* For events that nobody gets. Those that hold up their keys can be skipped. */
static void give_up(const relmq__no_route *n, relmq__buf *command)
{
	if (n->abandoned)
		add_retry(n, false, command);
	else
		relmq__buf_addf(command, "relmq outbox skip --all%s%s",
		    n->routing_key == NULL ? " --status pending,failed" : "", n->filters);
}

/* lib.return is not lib.reserve, nor is tenant1 tenant2. */
static bool looks_mistyped(const char *name, const char *known)
{
	return known != NULL && relmq__distance(name, known) <= 1 && strpbrk(name, "0123456789") == NULL;
}

/* A queue that relmq does not know gets no command. It may be new or another service's, whatever its name resembles,
 * and somebody waits for a message that names its queue: all commands, undos, replies and time-outs of sagas do. */
static void explain_queue(const relmq__no_route *n, const char *name, relmq__buf *text, relmq__buf *command)
{
	const relmq__settings *s = n->settings;
	relmq__nearest near = { .word = name };
	bool configured = relmq__settings_dlx(s, name) != NULL;

	if (configured || relmq__queue_rows_find(n->rows, name) != NULL) {
		relmq__sentence_add(text, "queue \"%s\" was not set up%s", name, configured ? "" : NEEDS_OWN_FILE);
		add_retry(n, configured, command);
		return;
	}

	for (size_t i = 0; i < s->dlx.queue_count; i++)
		relmq__nearest_offer(&near, s->dlx.queues[i].queue);
	for (size_t i = 0; i < n->rows->count; i++)
		relmq__nearest_offer(&near, n->rows->all[i].queue);

	relmq__sentence_add(text, "relmq knows no queue \"%s\": add it to consumer.queues and run `relmq setup`%s",
	    name, s->broker == RELMQ__BROKER_NONE ? "" : ", or set up the service that consumes it");
	if (looks_mistyped(name, near.best))
		relmq__sentence_add(text, "; or did you mean \"%s\"?", near.best);
}

/* No similar name is proposed: order.viewed is near order.paid, and its handler would take one for the other. */
static void explain_event(const relmq__no_route *n, relmq__buf *text, relmq__buf *command)
{
	const char *key = n->routing_key != NULL ? n->routing_key : "#";
	relmq__subscription found = relmq__subscription_of(
	    n->settings, n->bindings, false, amqp_cstring_bytes(n->exchange), amqp_cstring_bytes(key));

	for (size_t i = 0; n->routing_key == NULL && i < n->bindings->count; i++)
		if (strcmp(n->bindings->all[i].exchange, n->exchange) == 0)
			found.binding = &n->bindings->all[i];

	if (found.binding != NULL) {
		relmq__sentence_add(text, "the binding of queue \"%s\" to exchange \"%s\" %s%s", found.binding->queue,
		    n->exchange,
		    found.binding->holder[0] != '\0' ? "is postponed until all its consumers run with this file"
		                                     : "was not set up",
		    found.binding->configured ? "" : NEEDS_OWN_FILE);
		add_retry(n, found.binding->configured, command);
		return;
	}

	relmq__sentence_add(text,
	    "no queue is bound to exchange \"%s\" for \"%s\": add that to a queue's `bindings` and run `relmq setup`; ",
	    n->exchange, key);

	bool returned = strstr(n->error, NO_ROUTE) != NULL;
	bool passes =
	    returned && (n->abandoned ? found.then == RELMQ__UNROUTABLE_DROP : found.then != RELMQ__UNROUTABLE_WAIT);

	if (!returned)
		relmq__buf_adds(text, "the exchange does not exist, so publisher.unroutable does not apply");
	else if (passes)
		relmq__buf_adds(text,
		    "or else restart the relays with this configuration, so that publisher.unroutable applies, and retry");
	else
		add_line(text, n->exchange, key, found);

	if (passes)
		add_retry(n, false, command);
	else
		give_up(n, command);
}

static relmq__route_state state_of(const relmq__no_route *n)
{
	return n->route != NULL ? n->route->state : RELMQ__ROUTE_NOT_KNOWN;
}

bool relmq__no_route_may_be_delivered(const relmq__no_route *n)
{
	bool is_returned_event = n->exchange[0] != '\0' && strstr(n->error, NO_ROUTE) != NULL;
	if (!n->has_delay || !is_returned_event || n->settings->broker == RELMQ__BROKER_NONE)
		return false;
	return state_of(n) == RELMQ__ROUTE_NOT_KNOWN || n->route->delays;
}

static void explain_delayed(const relmq__no_route *n, relmq__buf *text)
{
	if (state_of(n) == RELMQ__ROUTE_BOUND)
		relmq__sentence_add(text,
		    "the delayed-message plugin returns a message with x-delay, and delivers it to queue \"%s\" all the "
		    "same",
		    n->route->name);
	else
		relmq__buf_adds(
		    text, "the delayed-message plugin returns a message with x-delay, and may deliver it all the same");

	if (state_of(n) == RELMQ__ROUTE_NOT_KNOWN)
		relmq__buf_adds(text, " (rabbitmq.management_url shows whether the exchange is one of the plugin's)");
	relmq__buf_adds(text,
	    ": a retry would send it twice, so delete the rows of messages that have arrived; next_retry_at delays a "
	    "message without the plugin");

	const char *advice = strstr(n->error, "; to find that out, ");
	if (advice != NULL)
		relmq__sentence_add(text, "; to count such rows as sent, %s", advice + strlen("; to find that out, "));
}

void relmq__no_route_explain(const relmq__no_route *n, relmq__buf *text, relmq__buf *command)
{
	if (n->exchange[0] == '\0' && n->routing_key != NULL) {
		explain_queue(n, n->routing_key, text, command);
	} else if (relmq__no_route_may_be_delivered(n)) {
		explain_delayed(n, text);
	} else if (state_of(n) == RELMQ__ROUTE_BOUND && n->routing_key != NULL) {
		relmq__sentence_add(text, "the broker's bindings now lead to queue \"%s\"", n->route->name);
		add_retry(n, false, command);
	} else if (state_of(n) == RELMQ__ROUTE_BY_CONTENT) {
		relmq__sentence_add(text,
		    "exchange \"%s\" has bindings, but does not route by the routing key: compare them with the headers "
		    "of the rows",
		    n->route->name);
	} else {
		explain_event(n, text, command);
	}
}
