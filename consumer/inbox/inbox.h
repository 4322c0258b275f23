/* consumer/inbox/inbox.h - message_inbox: claims ids and records starts, on the worker's own session. Knows no
 * AMQP.
 *
 * Only DONE makes a duplicate. PROCESSING says that a start was recorded. With 0 attempts it is only a **note**: the
 * message has started in a batch, where a crash proves nothing about it.
 *
 * A **stamp** is a random number in the `epoch` of a transaction's first claim. If the stamp outlasts a rollback, the
 * handler has committed; if it is gone before the COMMIT, the handler has rolled back. 0 is no stamp.
 *
 * Statements by id name the primary key. The index for retention also begins with the consumer, and a server that
 * chooses that index reads and locks all rows of the consumer. */
#ifndef RELMQ_CONSUMER_INBOX_INBOX_H
#define RELMQ_CONSUMER_INBOX_INBOX_H

#include "consumer/delivery/delivery.h"
#include "db/trip.h"
#include "records/inbox.h"

/** Is there an inbox at all? RELMQ_ESCHEMA, RELMQ_F_FATAL: no. */
RELMQ_CHECK relmq_code relmq__inbox_check(relmq__db *db, relmq_error *err);

/** States of `n` deliveries of one consumer, by a read that locks nothing. Sets their known_hash. */
RELMQ_CHECK relmq_code relmq__inbox_known(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, relmq__inbox_state *states, relmq_error *err);

/** Builds the claim of `n` ids that are not known, as DONE: one INSERT sorted by id (so that two workers cannot
 *  deadlock). It fails with ER_DUP_ENTRY when one is there already. */
void relmq__inbox_claims(const relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, uint64_t stamp);
/** Has the delivery's row this stamp? Locks nothing. */
RELMQ_CHECK relmq_code relmq__inbox_has_stamp(
    relmq__db *db, relmq__buf *sql, relmq_delivery *d, uint64_t stamp, bool *has, relmq_error *err);
/** Builds the statement that takes back the claims of deliveries that did not run. */
void relmq__inbox_unclaims(relmq__buf *sql, relmq_delivery *const *ds, size_t n);

/** Notes that messages which may crash the consumer start in a batch. The notes are committed by themselves, so they
 *  survive the crash. A row that is there stays as it is. */
RELMQ_CHECK relmq_code relmq__inbox_note_starts(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, relmq_error *err);
/** Builds the statement that removes those notes, and so makes room for the claims of the same transaction. */
void relmq__inbox_drop_notes(relmq__buf *sql, relmq_delivery *const *ds, size_t n);

/* A row's primary key, borrowed, and the hashes that go with it (payload_hash.h). */
typedef struct relmq__inbox_key {
	const char *consumer;
	amqp_bytes_t id;
	uint64_t payload_hash; /* to be stored with DONE */
	uint64_t *known_hash;  /* gets the hash of a row that is there; may be NULL */
	bool skips_external;   /* relmq__inbox_claim_one() leaves an external handler's claim as it is */
	uint64_t stamp;        /* to be stored with DONE */
} relmq__inbox_key;

relmq__inbox_key relmq__inbox_key_of(relmq_delivery *d);
/** Appends the WHERE clause that selects the key's row. */
void relmq__inbox_add_where(relmq__buf *sql, relmq__inbox_key key);

/** Claims one id, and waits for any transaction that has it. State DONE: the message is a duplicate. EXTERNAL:
 *  nothing was claimed. Otherwise the id becomes DONE with the caller's transaction. */
RELMQ_CHECK relmq_code relmq__inbox_claim_one(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, relmq__inbox_state *state, relmq_error *err);

/** Begins a transaction, and claims one id in the same round trip. */
RELMQ_CHECK relmq_code relmq__inbox_begin_with(relmq__db *db, relmq__trip *trip, relmq__buf *sql, relmq__inbox_key key,
    relmq__inbox_state *state, relmq_error *err);

/** Records the start of a message that may crash the consumer. The row is committed by itself, so it survives the
 *  crash. Returns the state and the number of recorded starts. */
RELMQ_CHECK relmq_code relmq__inbox_record_start(
    relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq__inbox_state *state, unsigned *starts, relmq_error *err);
/** A fresh copy (from the ladder, or replayed) starts counting anew. */
RELMQ_CHECK relmq_code relmq__inbox_reset_starts(relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq_error *err);

#endif
