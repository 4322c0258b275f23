/* records/waiting/append.h - what takes the place of a publish when there is no broker: appends messages to their keys'
 * lists in message_deferred, once for each queue that gets them. The COMMIT is the confirm. The relay and all replays
 * send through relmq__append(). consumer/held_keys/README.md explains the lists. One thread. */
#ifndef RELMQ_RECORDS_WAITING_APPEND_H
#define RELMQ_RECORDS_WAITING_APPEND_H

#include "mq/item.h"
#include "records/waiting/deferred_table.h"

enum { RELMQ__APPEND_MAX = 500 }; /* messages in one transaction */

typedef enum relmq__append_result {
	RELMQ__APPENDED,
	RELMQ__APPEND_NO_ROUTE, /* no queue gets the message */
	RELMQ__APPEND_TOO_BIG,  /* too big for message_deferred or message_parked; no retry can help */
	RELMQ__APPEND_HELD_BACK /* an earlier message of its chain was not appended */
} relmq__append_result;

typedef struct relmq__append_item {
	relmq__msg *msg;   /* borrowed; is routed by its exchange and routing key */
	const void *chain; /* not NULL: append this item only if all earlier items of the chain were */
	bool may_drop;     /* without a route, the message counts as appended: it is not mandatory */
	/* results */
	relmq__append_result result;
	char reason[RELMQ__REFUSAL_MAX];
} relmq__append_item;

typedef struct relmq__appender { /* set `db` and `settings`, and zero the rest */
	relmq__db *db;
	const relmq__settings *settings;
	bool checked; /* relmq_broker has been checked to say "none" */
	relmq__multi_query multi;
	relmq__deferred_table table;
} relmq__appender;

void relmq__appender_free(relmq__appender *a);

/** Appends up to RELMQ__APPEND_MAX messages in their order, in one transaction of three round trips. A copy of a
 *  message that is in message_deferred already only raises that row's `copies`. After a failure the results are void,
 *  and if the session was lost, the messages may have been appended all the same.
 *  @retval RELMQ_ECONFIG the outbox uses RabbitMQ: see broker_row.h */
[[nodiscard]] relmq_code relmq__append(relmq__appender *a, relmq__append_item *items, size_t count, relmq__error *err);

#endif
