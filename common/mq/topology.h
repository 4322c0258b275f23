/* mq/topology.h - declares queues, exchanges and bindings, and asks and waits for queues, on an open connection. */
#ifndef RELMQ_MQ_TOPOLOGY_H
#define RELMQ_MQ_TOPOLOGY_H

#include "mq/connection.h"

#define RELMQ__PATTERN_SIGNS "\\.^$|?*+()[]{}" /* in the pattern of a policy or permission, each needs a backslash */

/** What to do about a missing permission or tag. A bare set_permissions would replace the account's other patterns. */
#define RELMQ__PERMISSIONS_REMEDY "have the broker's administrator run what `relmq setup --print broker` prints"

/* 0 messages with 0 consumers can mean "not known": a quorum queue answers so when it has no leader, or when the leader
 * takes over 250 ms. Messages that a consumer holds are not in `ready`. relmq__parking_count() verifies such an
 * answer. */
typedef struct relmq__queue_info {
	uint32_t ready; /* messages ready for delivery */
	uint32_t consumers;
} relmq__queue_info;

/** Passive declare. After a refusal the channel is open again.
 *  @retval RELMQ_EBROKER native 404: no such queue; 403: no permission; 405: exclusive to another connection;
 *          RELMQ__QUEUE_DOWN */
[[nodiscard]] relmq_code relmq__queue_inspect(
    relmq__conn *c, const char *queue, relmq__queue_info *info, relmq__error *err);

/**
 * Declare a durable queue with `args`. Harmless when it exists with the same arguments.
 * @retval RELMQ_EBROKER native 406: it exists with other arguments (the text names which)
 */
[[nodiscard]] relmq_code relmq__queue_declare(relmq__conn *c, const char *queue, amqp_table_t args, relmq__error *err);
/** Like relmq__queue_declare(), for a queue that was missing. `err` is required.
 *  @retval RELMQ_EBROKER native 506: the queue still does not exist, and the broker refuses it, as at max-queues */
[[nodiscard]] relmq_code relmq__queue_create(relmq__conn *c, const char *queue, amqp_table_t args, relmq__error *err);

/** Passive declare, with the refusals of relmq__queue_inspect(). */
[[nodiscard]] relmq_code relmq__exchange_inspect(relmq__conn *c, const char *exchange, relmq__error *err);
/** A durable exchange without arguments. @retval RELMQ_EBROKER native 406: it exists, and differs */
[[nodiscard]] relmq_code relmq__exchange_declare(
    relmq__conn *c, const char *exchange, const char *type, relmq__error *err);

typedef struct relmq__exchange_form {
	const char *type;
	bool passive, transient, auto_delete;
} relmq__exchange_form;

/** The general form of the last two functions. */
[[nodiscard]] relmq_code relmq__exchange_declare_as(
    relmq__conn *c, const char *name, relmq__exchange_form form, relmq__error *err);

enum { RELMQ__HELD_SIZE = 256 };
/** Declares an exchange that holds `value`, as its alternate exchange: that is the one argument which the broker
 *  compares. So to create it, the account must also read `exchange` and write `value`. `err` is required.
 *  @retval RELMQ_EBROKER native 406: it holds another value. `held` has that from the broker's text, so it may be cut
 *  or empty, and must decide nothing. Native 506: the broker refuses a new exchange. */
[[nodiscard]] relmq_code relmq__exchange_hold(
    relmq__conn *c, const char *exchange, const char *value, char held[RELMQ__HELD_SIZE], relmq__error *err);
/** A missing exchange is no failure. */
[[nodiscard]] relmq_code relmq__exchange_delete(relmq__conn *c, const char *exchange, relmq__error *err);
/** Only the broker may declare an exchange of this name. */
bool relmq__exchange_is_reserved(const char *exchange);

/** Bind and unbind may be repeated without harm. Binding needs the queue and the exchange to exist. */
[[nodiscard]] relmq_code relmq__queue_bind(
    relmq__conn *c, const char *queue, const char *exchange, const char *key, relmq__error *err);
[[nodiscard]] relmq_code relmq__queue_unbind(
    relmq__conn *c, const char *queue, const char *exchange, const char *key, relmq__error *err);
/** Asks for write on the default exchange, and for read on the exchange `source`, by removing a binding that cannot
 *  exist. A publish would ask too, but blocks during an alarm. @retval RELMQ_EBROKER native 403: one is missing */
[[nodiscard]] relmq_code relmq__default_exchange_try(relmq__conn *c, const char *source, relmq__error *err);
/** Has a binding's routing key the word * or #? */
bool relmq__key_is_pattern(const char *key);
/** Makes the bindings of a configured queue, and a topic exchange for each exchange that is missing. `err` is required.
 *  @retval RELMQ_ECONFIG a pattern is meant for a direct exchange */
[[nodiscard]] relmq_code relmq__queue_bind_all(relmq__conn *c, const relmq__consumer_queue *q, relmq__error *err);

/** Subscribes, with acks. Unlike basic.get, this works with a single active consumer. Ends the subscription of an
 *  earlier call first, because the broker may limit the consumers of a channel. */
[[nodiscard]] relmq_code relmq__queue_consume(relmq__conn *c, const char *queue, uint16_t prefetch, relmq__error *err);
/** Ends that subscription, if there is one. Its unacked messages go back when the channel closes. */
[[nodiscard]] relmq_code relmq__queue_cancel(relmq__conn *c, relmq__error *err);

/** Has a quorum queue commit a command, by a basic.get. Call only for a queue that seems empty. If a message comes all
 *  the same, or no answer within `within_ms`, close the connection next; the message then goes back to its place.
 *  @retval RELMQ_EBROKER native 403 or 404: the channel is open again; 541 or a time-out: no leader with a majority */
[[nodiscard]] relmq_code relmq__queue_ask_leader(
    relmq__conn *c, const char *queue, int64_t within_ms, relmq__error *err);

/** Wait until every message that was acked on this channel has left the queue. Blocks for six answers of the broker.
 *  Prefetch is 1 afterwards. A message that comes meanwhile goes back when the channel closes; `tag` (up to 250 bytes)
 *  decides its place in the queue, because the broker takes messages back in the order of their consumers' tags. */
[[nodiscard]] relmq_code relmq__queue_finish_acks(
    relmq__conn *c, const char *queue, const char *tag, relmq__error *err);
/** Stands in for relmq__queue_finish_acks() on a channel that may start no consumer: blocks until half a second after
 *  `acked_ms`, the time of the last ack. */
void relmq__queue_await_acks(int64_t acked_ms);

#endif
