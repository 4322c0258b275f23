/* admin/broker/verify/verify.h - what relmq demands of the broker, of a queue and of an exchange. `relmq setup` and the
 * inspection behind `relmq status` both call these functions, so a new demand is written once, and both make it.
 * Nothing here prints. rabbit-policies/lib/verify.jq has the same rules for verify.sh. */
#ifndef RELMQ_ADMIN_BROKER_VERIFY_VERIFY_H
#define RELMQ_ADMIN_BROKER_VERIFY_VERIFY_H

#include "admin/broker/verify/flaw.h"
#include "dlx/ladder/ladder.h"
#include "http/management.h"

/** One queue of a ladder. */
typedef struct relmq__ladder_queue {
	const relmq__dlx_queue *ladder;
	relmq__ladder_part part;
	relmq__policy policy;
	const json_t *listed; /* the queue as the management API lists it; NULL: not listed */
} relmq__ladder_queue;

/** Verifies the broker's version. No text of these functions names its subject. */
void relmq__verify_broker(const relmq__verifier *v);
/** Verifies a queue that is listed, or in a dry run one that is yet to be declared. Where the cluster's policies are
 *  not known, verifies only what does not depend on them. */
void relmq__verify_queue(const relmq__verifier *v, const relmq__ladder_queue *at);
/** Verifies that among the `listed` queues, only partitions have the name of one of the work queue's partitions. */
void relmq__verify_partition_names(const relmq__verifier *v, const relmq__dlx_queue *q, const json_t *listed);
/** The number of a listed queue among the work queue's partitions; -1: it is none of them. */
int64_t relmq__listed_partition(const relmq__dlx_queue *q, const json_t *queue);
/** Verifies that an exchange which routes as `type` can serve a binding's routing key. The type "" passes. */
void relmq__verify_binding(const relmq__verifier *v, const char *routing_key, const char *type);

/* --- the facts about an exchange ------------------------------------------------------------- */

typedef struct relmq__exchange_kind {
	char routes_as[RELMQ__EXCHANGE_TYPE_SIZE]; /* "topic", "direct" and so on; "": not known */
	bool delays;                               /* it is an exchange of the delayed-message plugin */
	char alternate[256];                       /* its argument alternate-exchange, or "" */
	char policy[256];                          /* the name of its policy, or "" */
} relmq__exchange_kind;

/** Asks the management API. `err` is required. */
[[nodiscard]] relmq_code relmq__exchange_kind_ask(
    relmq__management *api, const char *exchange, relmq__exchange_kind *out, relmq__error *err);
/** The type of an exchange that exists, by AMQP alone; "" for a plugin's exchange, for one with an alternate exchange,
 *  and if the account may not configure it. AMQP can only declare the exchange again with each type; without `conn`,
 *  the type is known only for the broker's own exchanges. */
const char *relmq__exchange_type_try(relmq__conn *conn, const char *exchange);

#endif
