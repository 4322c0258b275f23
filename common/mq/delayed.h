/* mq/delayed.h - what AMQP can tell of RabbitMQ's delayed-message plugin.
 *
 * An exchange of that plugin keeps a message that has the header x-delay, and routes it later. For the moment it routes
 * the message nowhere, so the broker returns it with NO_ROUTE, exactly as it returns a message that it has dropped. */
#ifndef RELMQ_MQ_DELAYED_H
#define RELMQ_MQ_DELAYED_H

#include "mq/connection.h"
#include "mq/message.h"

#define RELMQ__DELAYED_EXCHANGE_TYPE "x-delayed-message"

/** For how long the plugin would keep the message; 0: it would route the message at once. */
int64_t relmq__msg_delay_ms(const relmq__msg *m);

typedef enum relmq__delaying {
	RELMQ__DELAYING_NOT_KNOWN,  /* the broker did not answer */
	RELMQ__DELAYING_NO_PLUGIN,  /* no exchange of this broker delays */
	RELMQ__DELAYING_OTHER_TYPE, /* the exchange does not delay, but an exchange that is bound to it may */
	RELMQ__DELAYING_NO_RIGHT,   /* the broker has the plugin, and the account may not configure the exchange */
	RELMQ__DELAYING_YES
} relmq__delaying;

/** Asks whether the exchange is one of the plugin's, by declarations that cannot create anything. Blocks for up to five
 *  answers of the broker, which logs each refusal. The broker may close the connection. */
relmq__delaying relmq__exchange_delays(relmq__conn *c, const char *exchange);

#endif
