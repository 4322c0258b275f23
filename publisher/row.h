/* publisher/row.h - one row of message_outbox in memory. The store thread reads the row, the wire thread
 * publishes it, and the store thread settles it. One thread owns the row at a time; the queues hand it over. */
#ifndef RELMQ_PUBLISHER_ROW_H
#define RELMQ_PUBLISHER_ROW_H

#include <stdint.h>

#include "mq/message.h"
#include "mq/sender.h"
#include "outbox/status.h"
#include "publisher/stats.h"
#include "settings/values.h"
#include "spans/span.h"

enum { RELMQ__SLOW_PART = 2 }; /* a slow destination may fill 1/2 of a connection's window */

/* A row is in two windows: that of its destination, and that of its exchange. */
typedef enum relmq__extent { RELMQ__EXACT, RELMQ__EXCHANGE, RELMQ__EXTENTS } relmq__extent;

/* What the wire thread tells the store thread of a row. Until the outcome, the row stays the wire thread's: the store
 * thread reads only its destination and what it has set itself. */
typedef enum relmq__news {
	RELMQ__NEWS_OUTCOME,
	RELMQ__NEWS_LATE,   /* the row is in flight on the shared connection, which owes a confirm */
	RELMQ__NEWS_SLOW,   /* the row's destination is the cause of a late confirm */
	RELMQ__NEWS_SILENT, /* the destination has given no answer for so long that it is paused */
	RELMQ__NEWS_KINDS
} relmq__news;

/* Consecutive rows of one key that are in flight together. With a broker, they have one destination. */
typedef struct relmq__pipeline {
	struct relmq__row *first, *last; /* in the order of sending; only the store thread uses the list */
	size_t count, in_flight;
	const struct relmq__link *link; /* the connection of these rows; only the wire thread uses it */
	bool broken;                    /* a row came back without a confirm; only the wire thread uses it */
} relmq__pipeline;

typedef struct relmq__row {
	relmq__item item; /* must be first: the sender's callback casts the item to the row */
	relmq__msg *msg;  /* owns all bytes of the item                */
	uint64_t id;
	uint64_t epoch;      /* of the shard's lease when the row was read */
	uint64_t created_us; /* created_at, since 1970 by the database's clock */
	uint64_t updated_us; /* updated_at, if `to_take` */
	uint32_t key_hash;
	uint32_t msg_hash;    /* CRC32 of msg_id, because another row may have the same `id` by now */
	uint32_t retry_count; /* as the scan read it from the table */
	uint32_t recalls;     /* relmq__relay.recalls at the time of the scan */
	uint8_t shard;
	uint8_t status; /* as the scan read it; but SCHEDULED also for a row that a relay has taken, which is PENDING */
	bool to_take;   /* the table still said SCHEDULED at the read: see scan/take.c */
	relmq__outcome outcome;
	uint64_t destination;  /* relmq__destination_hash() */
	relmq__open_span span; /* open from the publish to its outcome */
	/* Each entry points to this row. The wire thread queues the address of an entry, so the store thread learns
	 * both the row and the kind of news. */
	struct relmq__row *news[RELMQ__NEWS_KINDS];
	/* Set by the store thread for the wire thread: */
	bool own_connection;       /* the row must not go on the shared connection */
	bool silent_probe;         /* the row probes a destination that is paused for giving no answer */
	uint64_t group;            /* the exchange's hash while the destination has not answered; else 0 */
	relmq__pipeline *pipeline; /* NULL: no other row of the key is in flight */
	/* Set by the wire thread for the store thread: */
	bool fast;        /* the answer shows that a slow destination has recovered */
	int64_t delay_ms; /* not 0: the row counts as confirmed, because an exchange keeps it for so long */
	bool unsent;      /* the destination had its share in flight, or found no connection */
	/* Used by the store thread only: */
	bool counted[RELMQ__EXTENTS]; /* the row counts as in flight in its destination's, or exchange's, window */
	bool probe, back;             /* probe: sent to a paused destination; back: has its outcome */
	relmq__unroutable unroutable; /* other than "wait": the row is an event that is set aside or dropped */
	int64_t outcome_ms;           /* when the settler took the row */
	bool locked;                  /* by another session; the row waits without its payload */
	struct relmq__row *next;      /* in the list of followers, and then in the pipeline or among the requests */
} relmq__row;

relmq__row *relmq__row_new(void); /* NULL: out of memory */
void relmq__row_free(relmq__row *row);

/** These hashes identify a destination, and all destinations of an exchange. They are never 0. */
uint64_t relmq__destination_hash(amqp_bytes_t exchange, amqp_bytes_t routing_key);
uint64_t relmq__exchange_hash(amqp_bytes_t exchange);

/* --- spans.c --------------------------------------------------------------------------------- */

/** Records the spans of a row that has its outcome, if the row's span is open. */
void relmq__row_end_span(relmq__row *row, const relmq__relay_stats *stats);

#endif
