/* consumer/inbox/keys.h - the key of a row in message_inbox, and the parts of SQL that name such rows. */
#ifndef RELMQ_CONSUMER_INBOX_KEYS_H
#define RELMQ_CONSUMER_INBOX_KEYS_H

#include "consumer/delivery/delivery.h"

typedef struct relmq__inbox_past { /* what earlier runs have left of a message that is not DONE */
	bool has_token;            /* a handler has committed, and was cut off before the id was DONE */
	bool external;             /* an external handler has had the message */
	bool served;               /* that handler's service has committed, so no handler may run again */
	char called_as[UINT8_MAX]; /* with `external`: the idempotency key of its calls, unless that was its id */
	size_t called_as_len;
} relmq__inbox_past;

/* The primary key of a row in message_inbox, borrowed, and what a claim of that row writes and reads. */
typedef struct relmq__inbox_key {
	const char *consumer;
	amqp_bytes_t id;
	uint64_t payload_hash; /* to be stored with DONE */
	uint64_t key_hash;     /* of the business key */
	uint32_t type_hash;
	relmq__known_hashes *known; /* gets the hashes of an existing row; may be NULL */
	bool through_view;          /* message_inbox may be a user's view, which lacks the invisible columns */
	bool skips_external;        /* relmq__inbox_claim_one() leaves an external handler's claim as it is */
	uint64_t txn_token;         /* if not 0, the claim is PROCESSING and has this token */
	relmq__inbox_past *past;    /* if set, gets the row's past; the claim then respects a lease and a service */
} relmq__inbox_key;

relmq__inbox_key relmq__inbox_key_of(relmq_delivery *d);
/** The key under which the service of an earlier external handler has claimed, if it has. Borrows from `past`. */
relmq__inbox_key relmq__inbox_key_of_calls(relmq__inbox_key key, const relmq__inbox_past *past);

/* Only for the files of this folder. */

/** Empties `sql`, and returns a copy of `ds` in the order of `compare`, to be freed. NULL: out of memory, and `sql`
 *  fails. Sessions that lock rows in one order cannot deadlock. */
relmq_delivery **relmq__inbox_begin_sorted(
    relmq__buf *sql, relmq_delivery *const *ds, size_t n, int (*compare)(const void *, const void *));
/** Begins a row of an INSERT with the key's consumer and id. `row` is the number of rows before this one. */
void relmq__inbox_add_row(relmq__buf *sql, size_t row, relmq__inbox_key key);
/** Appends the WHERE clause that selects the key's row. */
void relmq__inbox_add_where(relmq__buf *sql, relmq__inbox_key key);
/** Appends the WHERE clause that selects the rows of `n` deliveries of one consumer. */
void relmq__inbox_add_where_in(relmq__buf *sql, relmq_delivery *const *ds, size_t n);
/** Appends the lease_owner of a row with this token. */
void relmq__inbox_add_txn_token(relmq__buf *sql, uint64_t txn_token);

#endif
