/* mq/item.h - one message that is handed to the sender, and its outcome. */
#ifndef RELMQ_MQ_ITEM_H
#define RELMQ_MQ_ITEM_H

#include <stdint.h>

#include "mq/amqp.h"

enum { RELMQ__REFUSAL_MAX = 256 };

typedef enum relmq__outcome {
	RELMQ__CONFIRMED, /* the broker has taken responsibility                          */
	RELMQ__REFUSED,   /* by a nack, a return or a channel error; or AMQP cannot carry the item */
	RELMQ__UNKNOWN    /* may or may not have arrived: send again under the same id    */
} relmq__outcome;

typedef enum relmq__refusal {     /* where a refusal came from */
	RELMQ__REFUSED_LOCAL = 0, /* the sender: AMQP cannot carry the item */
	RELMQ__REFUSED_NACK,      /* a queue refused the item */
	RELMQ__REFUSED_RETURNED,  /* no queue took the item */
	RELMQ__REFUSED_CHANNEL    /* the item made the broker close the channel or the connection */
} relmq__refusal;

/* What is published; embedded in the owner's record. All bytes are borrowed until the outcome. */
typedef struct relmq__item {
	amqp_bytes_t exchange, routing_key, body;
	const amqp_basic_properties_t *props; /* with message_id, by which returns are matched */
	int64_t timeout_ms;                   /* not 0: the item is isolated, and its confirm may take this long */
	bool not_mandatory;                   /* the broker confirms and drops the item if no queue takes it */
	/* set by the sender, valid in the outcome callback */
	int code; /* REFUSED: AMQP reply code; 0 for a nack or a local refusal */
	relmq__refusal refusal;
	bool permanent; /* REFUSED: no later attempt can help                      */
	char reason[RELMQ__REFUSAL_MAX];
	bool late;    /* UNKNOWN: the item was in flight when some item's confirm was overdue */
	bool overdue; /* UNKNOWN: its own confirm was overdue, and its destination seems to be the cause */
	bool silent;  /* `overdue`, and no other destination had an item in flight */
	int64_t sent_ms;
	uint64_t end; /* the value of output.written after the item's last byte */
	bool returned;
} relmq__item;

/** Did the outcome come from the broker? Only such an outcome says something about the destination. */
static inline bool relmq__is_answer(const relmq__item *item, relmq__outcome outcome)
{
	return outcome == RELMQ__CONFIRMED || (outcome == RELMQ__REFUSED && item->refusal != RELMQ__REFUSED_LOCAL);
}

#endif
