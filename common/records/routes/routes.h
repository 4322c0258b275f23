/* records/routes/routes.h - which queues get a message when there is no broker. The queues are those of the
 * configuration and of relmq_layout, and the bindings those of the configuration and of relmq_binding. So a relay also
 * serves the queues that another service's file has set up. Every exchange is a topic exchange. */
#ifndef RELMQ_RECORDS_ROUTES_ROUTES_H
#define RELMQ_RECORDS_ROUTES_ROUTES_H

#include "db/multi_query.h"
#include "mq/message.h"
#include "records/routes/bindings.h"

typedef struct relmq__route_queue {
	const char *queue;
	const char *consumer; /* the queue's name in message_deferred */
	const char *key_from; /* or NULL */
	bool chosen;          /* by the last relmq__routes_choose() */
} relmq__route_queue;

typedef struct relmq__routes { /* borrows from the settings and from the multi-query */
	relmq__route_queue *queues;
	size_t queue_count;
	struct relmq__route_binding *bindings;
	size_t binding_count, configured_count; /* the configured bindings come first */
} relmq__routes;

/** Adds the SELECTs of queues and bindings to a multi-query, and returns the position of the first. */
size_t relmq__routes_ask(relmq__multi_query *multi);
/** Reads the results of relmq__routes_ask() after the multi-query has run. False: out of memory; free `r` all the
 *  same. */
bool relmq__routes_read(relmq__routes *r, const relmq__settings *s, const relmq__multi_query *multi, size_t at);
/** Leaves out each configured binding without a row that is postponed, or that a live consumer lacks. */
[[nodiscard]] relmq_code relmq__routes_withhold(
    relmq__routes *r, relmq__db *db, const relmq__settings *s, relmq__error *err);
void relmq__routes_free(relmq__routes *r);

/** Marks the queues that get the message, also by its headers CC and BCC, and returns their number. */
size_t relmq__routes_choose(relmq__routes *r, const relmq__msg *msg);
/** Says why no queue was chosen, and what to do. */
void relmq__routes_explain(const relmq__routes *r, const relmq__msg *msg, char *why, size_t size);

/** RabbitMQ's rule: words are separated by dots, * stands for one word, and # for any number. */
bool relmq__topic_matches(amqp_bytes_t pattern, amqp_bytes_t routing_key);

typedef struct relmq__subscription {
	const relmq__queue_binding *binding; /* the first that matches the event; or NULL */
	relmq__unroutable then;              /* "wait" if a binding matches, or the exchange does not exist */
	bool by_entry;                       /* an entry of publisher.unroutable.events has decided */
} relmq__subscription;

/** What becomes of an event that no queue has got, with either broker. Without one, an exchange exists if a binding or
 *  publisher.unroutable names it. `pruned` leaves out the bindings that are marked as dropped. */
relmq__subscription relmq__subscription_of(const relmq__settings *s, const relmq__bindings *bindings, bool pruned,
    amqp_bytes_t exchange, amqp_bytes_t routing_key);

#endif
