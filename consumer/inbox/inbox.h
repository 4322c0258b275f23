/* consumer/inbox/inbox.h - message_inbox: claims ids and records starts, on the worker's own session. Knows no
 * AMQP.
 *
 * Only DONE makes a duplicate. PROCESSING says that a start was recorded. With 0 attempts it is only a **shared
 * start**: the message has started beside others, where a crash proves nothing about it.
 *
 * A transaction's **token** is a random number in the `lease_owner` of the message that is running. Only handlers that
 * can end their transaction have one (transaction/done_cursor.h). If the token outlasts a rollback or a crash, the
 * handler has committed; if it is gone before the COMMIT, the handler has rolled back. 0 is no token.
 *
 * Statements by id name the primary key. The index for retention also begins with the consumer, and a server that
 * chooses that index reads and locks all rows of the consumer. */
#ifndef RELMQ_CONSUMER_INBOX_INBOX_H
#define RELMQ_CONSUMER_INBOX_INBOX_H

#include "consumer/delivery/delivery.h"
#include "consumer/inbox/keys.h"
#include "db/multi_query.h"
#include "records/message/inbox.h"

/** Reads the states of `n` ids of one consumer, without a lock. Sets inbox.known_hash of each delivery that has a
 *  row. */
[[nodiscard]] relmq_code relmq__inbox_known(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, relmq__inbox_state *states, relmq__error *err);

/** Builds the claim of `n` new ids: one INSERT, sorted by id so that two workers cannot deadlock. The INSERT fails with
 *  ER_DUP_ENTRY if an id has a row already. Without a token the rows are DONE. With a token they are PROCESSING, and
 *  the row of ds[0] has the token, or all rows have it if the messages run `together`. */
void relmq__inbox_claims(
    const relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, uint64_t txn_token, bool together);
/** For a claim that `multi` has right behind the beginning of its transaction: sends it ahead, if it has a token.
 *  Should the transaction fail to begin, such a claim is committed by itself. It is not DONE, so its message still
 *  runs. The caller drops it, or status would name the message as one that may take effect twice. */
void relmq__inbox_send_claim_ahead(relmq__multi_query *multi, uint64_t txn_token);
/** Counts the PROCESSING rows with this token, and finds the first such delivery. In a transaction, locks those
 *  rows. */
[[nodiscard]] relmq_code relmq__inbox_find_txn_token(relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds,
    size_t n, uint64_t txn_token, size_t *first, size_t *count, relmq__error *err);
/** Builds the statement that takes back the claims of deliveries that did not run. */
void relmq__inbox_unclaims(relmq__buf *sql, relmq_delivery *const *ds, size_t n);
/** Like relmq__inbox_unclaims(), but spares claims that another worker has taken since the handler committed. Also
 *  spares a row that an external handler has had, because its service may still commit. */
void relmq__inbox_drop_token_claims(relmq__buf *sql, relmq_delivery *const *ds, size_t n, uint64_t txn_token);

/** Records that messages which may crash the consumer start beside others. The rows are committed by themselves, so
 *  they survive the crash. A row that is there stays as it is. */
[[nodiscard]] relmq_code relmq__inbox_add_shared_starts(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, relmq__error *err);
/** Records a shared start of one message that runs without a batch; such a row has a processed_at. Not *is_first: the
 *  row had one already, and stays as it is. */
[[nodiscard]] relmq_code relmq__inbox_add_single_start(
    relmq__db *db, relmq__buf *sql, relmq_delivery *d, bool *is_first, relmq__error *err);
/** Builds the DELETE of the rows of relmq__inbox_add_shared_starts(), so that the same transaction can insert the
 *  claims. */
void relmq__inbox_drop_shared_starts(relmq__buf *sql, relmq_delivery *const *ds, size_t n);

/** Claims one id, and waits for any transaction that has it. State DONE: the message is a duplicate. EXTERNAL:
 *  nothing was claimed. Otherwise the claim is part of the caller's transaction. */
[[nodiscard]] relmq_code relmq__inbox_claim_one(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, relmq__inbox_state *state, relmq__error *err);

/** Runs `multi`, which begins a transaction, and claims one id in the same round trip. */
[[nodiscard]] relmq_code relmq__inbox_begin_with(relmq__db *db, relmq__multi_query *multi, relmq__buf *sql,
    relmq__inbox_key key, relmq__inbox_state *state, relmq__error *err);

/** Records the start of a message that may crash the consumer. The row is committed by itself, so it survives the
 *  crash. Returns the state and the number of recorded starts. */
[[nodiscard]] relmq_code relmq__inbox_record_start(
    relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq__inbox_state *state, unsigned *starts, relmq__error *err);
/** Sets the message's recorded starts to 0, as for a fresh copy from a replay. */
[[nodiscard]] relmq_code relmq__inbox_reset_starts(
    relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq__error *err);

/* --- done.c ----------------------------------------------------------------------------------- */

/** Builds the statement that makes PROCESSING claims DONE, and moves the token to `next`, which may be NULL. */
void relmq__inbox_build_done(
    relmq__buf *sql, uint64_t txn_token, relmq_delivery *const *ds, size_t n, relmq_delivery *next);
/** Makes `done` DONE if its row still has the token, and moves the token to `next` unless another worker has taken that
 *  claim. *moved: both rows have changed. */
[[nodiscard]] relmq_code relmq__inbox_move_txn_token(relmq__db *db, relmq__buf *sql, uint64_t txn_token,
    relmq_delivery *done, relmq_delivery *next, bool *moved, relmq__error *err);

/* --- service.c -------------------------------------------------------------------------------- */

/* A service's claim is the row that an external handler's service writes with its effect (records/message/inbox.h).
 * After a change of the handler's kind, only that row tells whether an unanswered call had its effect. `key` is the
 * consumer's. */

/** Has the service committed its claim? Locks nothing. */
[[nodiscard]] relmq_code relmq__service_is_done(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, bool *done, relmq__error *err);
/** Inside a transaction: waits for a service that has the message, and blocks a late service until the transaction
 *  ends. Writes the service's claim, unless `key` has a token: then relmq__service_claim() must follow when the id
 *  is marked DONE. */
[[nodiscard]] relmq_code relmq__service_lock(
    relmq__db *db, relmq__buf *sql, relmq__inbox_key key, bool *done, relmq__error *err);
/** Builds the service's claim, after which a late call is a duplicate. */
void relmq__service_claim(relmq__buf *sql, relmq__inbox_key key);

#endif
