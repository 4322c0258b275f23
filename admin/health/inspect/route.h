/* admin/health/inspect/route.h - follows the broker's own bindings from an exchange to a queue, through the management
 * API. That a message was returned does not prove that nothing is bound: see mq/delayed.h. */
#ifndef RELMQ_ADMIN_HEALTH_INSPECT_ROUTE_H
#define RELMQ_ADMIN_HEALTH_INSPECT_ROUTE_H

struct relmq__management;

/* SQL for a row of message_outbox: would the delayed-message plugin keep its message? */
#define RELMQ__ROW_HAS_DELAY \
	"(JSON_UNQUOTE(JSON_EXTRACT(headers, '$.\"x-delay\"')) + 0 BETWEEN 1 AND 4294967295) IS TRUE"

typedef enum relmq__route_state { /* of two results, the later in this list counts */
	RELMQ__ROUTE_UNBOUND,
	RELMQ__ROUTE_NOT_KNOWN,  /* the management API gave no answer, or the bindings are too many */
	RELMQ__ROUTE_BY_CONTENT, /* an exchange on the way has bindings, and does not route by the routing key */
	RELMQ__ROUTE_BOUND
} relmq__route_state;

typedef struct relmq__broker_route {
	relmq__route_state state;
	bool delays;    /* for BOUND and BY_CONTENT: an exchange on the way is one of the delayed-message plugin */
	char name[256]; /* for BOUND a queue that is reached, and for BY_CONTENT that exchange */
} relmq__broker_route;

/** Follows bindings between exchanges too, and alternate exchanges. Makes at most 48 requests.
 *  With `routing_key` NULL, any binding matches. */
relmq__broker_route relmq__broker_route_ask(
    struct relmq__management *api, const char *exchange, const char *routing_key);

#endif
