/* consumer/inbox/inbox.h - message_inbox: claims ids and records starts, on the worker's own session. Knows no
 * AMQP.
 *
 * Only DONE makes a duplicate. PROCESSING says that a start was recorded. With 0 attempts it is only a **note**: the
 * message has started in a batch, where a crash proves nothing about it.
 *
 * A **stamp** is a transaction's random number, in the `lease_owner` of the message that is running. Only handlers that
 * can end their transaction have one (transaction/marks.h). If the stamp outlasts a rollback or a crash, the handler
 * has committed; if it is gone before the COMMIT, the handler has rolled back. 0 is no stamp.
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

/** Builds the claim of `n` ids that are not known: one INSERT sorted by id (so that two workers cannot deadlock). It
 *  fails with ER_DUP_ENTRY when one is there already. Without a stamp the rows are DONE. With one they are PROCESSING,
 *  and the first has the stamp, or all have if they run `together`. */
void relmq__inbox_claims(
    const relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, uint64_t stamp, bool together);
/** Counts the PROCESSING rows with this stamp, and finds the first such delivery. Locks inside a transaction. */
RELMQ_CHECK relmq_code relmq__inbox_find_stamp(relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n,
    uint64_t stamp, size_t *first, size_t *count, relmq_error *err);
/** Builds the statement that takes back the claims of deliveries that did not run. */
void relmq__inbox_unclaims(relmq__buf *sql, relmq_delivery *const *ds, size_t n);
/** The same for claims with a stamp, which another worker may have taken since the handler committed. A row that
 *  an external handler has had stays, because its service may still commit. */
void relmq__inbox_drop_stamped(relmq__buf *sql, relmq_delivery *const *ds, size_t n, uint64_t stamp);

/** Notes that messages which may crash the consumer start in a batch. The notes are committed by themselves, so they
 *  survive the crash. A row that is there stays as it is. */
RELMQ_CHECK relmq_code relmq__inbox_note_starts(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, relmq_error *err);
/** Builds the statement that removes those notes, and so makes room for the claims of the same transaction. */
void relmq__inbox_drop_notes(relmq__buf *sql, relmq_delivery *const *ds, size_t n);

typedef struct relmq__inbox_past { /* what earlier runs have left of a message that is not DONE */
	bool stamped;              /* a handler has committed, and was cut off before its mark */
	bool external;             /* an external handler has had the message */
	bool served;               /* and its service has committed, so the claim is DONE and no handler may run */
} relmq__inbox_past;

/* A row's primary key, borrowed, and the hashes that go with it (payload_hash.h). */
typedef struct relmq__inbox_key {
	const char *consumer;
	amqp_bytes_t id;
	uint64_t payload_hash;   /* to be stored with DONE */
	uint64_t *known_hash;    /* gets the hash of a row that is there; may be NULL */
	bool skips_external;     /* relmq__inbox_claim_one() leaves an external handler's claim as it is */
	uint64_t stamp;          /* makes the claim PROCESSING */
	relmq__inbox_past *past; /* if not NULL, a claim respects a lease and a service's own claim, and fills this */
} relmq__inbox_key;

relmq__inbox_key relmq__inbox_key_of(relmq_delivery *d);
/** Appends the key's two values. */
void relmq__inbox_add_key(relmq__buf *sql, relmq__inbox_key key);
/** Appends the lease_owner of a row with this stamp. */
void relmq__inbox_add_stamp(relmq__buf *sql, uint64_t stamp);
/** Appends the WHERE clause that selects the key's row. */
void relmq__inbox_add_where(relmq__buf *sql, relmq__inbox_key key);

/** Claims one id, and waits for any transaction that has it. State DONE: the message is a duplicate. EXTERNAL:
 *  nothing was claimed. Otherwise the claim is part of the caller's transaction. */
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

/* --- service.c -------------------------------------------------------------------------------- */

/* The row that an external handler's service writes with its effect (records/inbox.h). After a change of the handler's
 * kind, only that row tells whether a call without an answer has had its effect. Each `key` is the consumer's own. */

/** Has the service committed its claim? Locks nothing. */
RELMQ_CHECK relmq_code relmq__service_is_done(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, bool *done, relmq_error *err);
/** Inside a transaction: waits for a service that is at work, and keeps a late one waiting until the transaction ends.
 *  That makes the service's claim, unless the key has a stamp: then the claim must wait for the mark. */
RELMQ_CHECK relmq_code relmq__service_lock(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, bool *done, relmq_error *err);
/** Builds the service's claim, after which a late call is a duplicate. */
void relmq__service_claim(relmq__buf *sql, relmq__inbox_key key);

#endif
