/* publisher/row.h - one row of message_outbox in memory. The store thread reads the row, the wire thread
 * publishes it, and the store thread settles it. One thread owns the row at a time; the queues hand it over. */
#ifndef RELMQ_PUBLISHER_ROW_H
#define RELMQ_PUBLISHER_ROW_H

#include <stdint.h>

#include "mq/message.h"
#include "mq/sender.h"
#include "outbox/status.h"

typedef struct relmq__row {
	relmq__item item; /* must be first: the sender's callback casts the item to the row */
	relmq__msg *msg;  /* owns all bytes of the item                */
	uint64_t id;
	uint64_t epoch;      /* of the shard's lease when the row was read */
	uint64_t created_us; /* since 1970, the database's clock           */
	uint32_t key_hash;
	uint32_t msg_hash;    /* CRC32 of msg_id, because another row may have the same `id` by now */
	uint32_t retry_count; /* as read */
	uint32_t recalls;     /* relmq__relay.recalls at the time of the scan */
	uint8_t shard;
	uint8_t status; /* as read */
	relmq__outcome outcome;
	uint64_t destination; /* relmq__destination_hash() */
	/* Set by the store thread for the wire thread: */
	bool silent_probe; /* the destination gave no answer before */
	/* Set by the wire thread for the store thread: */
	bool slow;         /* the destination still counts as slow */
	uint64_t throttle; /* not 0: unsent, since this destination or exchange has its share in flight */
	bool notice;       /* not a row of the table, but a report that the destination is silent */
	/* Used by the store thread only: */
	int64_t outcome_ms;      /* when the settler took the row */
	bool locked;             /* by another session; the row waits without its payload */
	struct relmq__row *next; /* in followers.h */
} relmq__row;

relmq__row *relmq__row_new(void); /* NULL: out of memory */
void relmq__row_free(relmq__row *row);

/** These hashes identify a destination, and all destinations of an exchange. They are never 0. */
uint64_t relmq__destination_hash(amqp_bytes_t exchange, amqp_bytes_t routing_key);
uint64_t relmq__exchange_hash(amqp_bytes_t exchange);

#endif
