/* admin/problems/no_route.c - compares a destination with the queues and bindings that relmq knows. */
#include "admin/problems/no_route.h"

#include <stdio.h>
#include <string.h>

#include "admin/shell.h"
#include "base/nearest.h"
#include "records/routes.h"

#define NO_ROUTE    "312 NO_ROUTE"
#define SAY(n, ...) (void) snprintf((n)->text, sizeof((n)->text), __VA_ARGS__)

bool relmq__is_no_route(const char *last_error)
{
	return strstr(last_error, NO_ROUTE) != NULL || strstr(last_error, "NOT_FOUND - no exchange") != NULL;
}

int relmq__no_route_lead(const char *last_error)
{
	const char *code = strstr(last_error, NO_ROUTE);
	return (int) (code != NULL ? (size_t) (code - last_error) + strlen(NO_ROUTE) : strlen(last_error));
}

static void explain_queue(relmq__no_route *n, const relmq__settings *s, const relmq__queue_rows *rows, const char *name)
{
	relmq__nearest near = { .word = name };
	bool known = relmq__settings_dlx(s, name) != NULL || relmq__queue_rows_find(rows, name) != NULL;
	for (size_t i = 0; i < s->dlx.queue_count; i++)
		relmq__nearest_offer(&near, s->dlx.queues[i].queue);
	for (size_t i = 0; i < rows->count; i++)
		relmq__nearest_offer(&near, rows->all[i].queue);
	n->option = known ? NULL : "--to-queue";
	n->value = near.best != NULL ? near.best : "QUEUE";
	if (known)
		SAY(n, "queue \"%.255s\" was not set up", name);
	else if (near.best != NULL)
		SAY(n, "relmq knows no queue \"%.255s\"; did you mean \"%.255s\"?", name, near.best);
	else
		SAY(n, "relmq knows no queue \"%.255s\": add it to consumer.queues%s, or name another queue", name,
		    s->broker == RELMQ__BROKER_NONE ? " and run `relmq setup`"
		                                    : " and run `relmq setup`, start the program that declares it");
}

typedef struct bindings_seen {
	relmq__nearest exchange, key; /* a pattern is no routing key to send to */
	bool has_exchange, matches;
} bindings_seen;

static void note_binding(bindings_seen *seen, const relmq__binding *b)
{
	relmq__nearest_offer(&seen->exchange, b->exchange);
	if (strcmp(b->exchange, seen->exchange.word) != 0)
		return;
	seen->has_exchange = true;
	seen->matches = seen->matches ||
	    relmq__topic_matches(amqp_cstring_bytes(b->routing_key), amqp_cstring_bytes(seen->key.word));
	if (strpbrk(b->routing_key, "*#") == NULL)
		relmq__nearest_offer(&seen->key, b->routing_key);
}

static void explain_exchange(relmq__no_route *n, const relmq__settings *s, const char *exchange, const char *key)
{
	bindings_seen seen = { .exchange.word = exchange, .key.word = key };
	for (const relmq__consumer_queue *q = s->consumer.queues; q < s->consumer.queues + s->consumer.queue_count; q++)
		for (size_t i = 0; i < q->binding_count; i++)
			note_binding(&seen, &q->bindings[i]);
	if (seen.matches) {
		SAY(n, "the binding to exchange \"%.255s\" was not set up", exchange);
	} else if (!seen.has_exchange && seen.exchange.best != NULL) {
		*n = (relmq__no_route){ .option = "--to-exchange", .value = seen.exchange.best };
		SAY(n, "relmq knows no exchange \"%.255s\"; did you mean \"%.255s\"?", exchange, n->value);
	} else if (seen.key.best != NULL) {
		*n = (relmq__no_route){ .option = "--to-routing-key", .value = seen.key.best };
		SAY(n, "no binding matches \"%.255s\"; did you mean \"%.255s\"?", key, n->value);
	} else {
		*n = (relmq__no_route){ .option = "--to-queue", .value = "QUEUE" };
		SAY(n,
		    "no queue is bound to exchange \"%.255s\" for \"%.255s\": add that to a queue's `bindings` and run"
		    " `relmq setup`, or name a queue",
		    exchange, key);
	}
}

relmq__no_route relmq__no_route_explain(
    const relmq__settings *s, const relmq__queue_rows *rows, const char *exchange, const char *routing_key)
{
	relmq__no_route n = { .option = NULL };
	if (exchange[0] == '\0')
		explain_queue(&n, s, rows, routing_key);
	else
		explain_exchange(&n, s, exchange, routing_key);
	return n;
}

void relmq__no_route_command(const relmq__no_route *n, const char *retry, relmq__buf *out)
{
	relmq__buf_addf(out, "%s%s", n->option == NULL ? "relmq setup && " : "", retry);
	if (n->option == NULL)
		return;
	relmq__buf_addf(out, " %s ", n->option);
	relmq__shell_word(out, n->value, strlen(n->value));
}
