/* consumer/inbox/once_per.h - the rows of message_step by which a queue's once_per recognises a second message about
 * the same thing. README.md has the rules. Knows no handler and no AMQP.
 *
 * A message claims its step right after its id, in the same transaction, by a plain INSERT. That fails if the step has
 * a row, and all is rolled back. The worker then looks at the row. It drops the message, lets it wait, or lets its next
 * claim replace exactly the row that it has seen.
 *
 * Each function takes deliveries of one consumer, no step twice, and passes over those that have no step. */
#ifndef RELMQ_CONSUMER_INBOX_ONCE_PER_H
#define RELMQ_CONSUMER_INBOX_ONCE_PER_H

#include "consumer/delivery/delivery.h"
#include "db/multi_query.h"

/** Checks that the tables have the columns, and the account the rights. RELMQ_ESCHEMA with RELMQ_F_FATAL: they do
 *  not. */
[[nodiscard]] relmq_code relmq__once_check(relmq__db *db, relmq__error *err);

/* --- claiming --------------------------------------------------------------------------------- */

bool relmq__once_any_step(relmq_delivery *const *ds, size_t n);

/** Adds the claim of the steps to a multi-query that has claimed the ids. Its last statement is the INSERT. */
void relmq__once_add_claims(relmq__multi_query *multi, relmq__buf *sql, relmq_delivery *const *ds, size_t n);
/** For the statement that relmq__once_add_claims() has added last, after it has failed: did a step have a row? If so,
 *  the deliveries must be looked up before their next claim. */
bool relmq__once_met_row(const relmq__error *failure, relmq_delivery *const *ds, size_t n);

/* --- the idempotency key ---------------------------------------------------------------------- */

/** The hash of the entity and the step, as message_inbox.step_hash stores it; 0: the delivery has no step. */
uint64_t relmq__once_step_hash(const relmq_delivery *d);
/** The idempotency key of earlier calls for the delivery's step, whose effect is not known; empty: there were none. */
amqp_bytes_t relmq__once_earlier_key(const relmq_delivery *d);

/** The columns of message_inbox that tell of a message's earlier calls. */
#define RELMQ__ONCE_CALL_COLUMNS "idempotency_key, step_hash, once_per_hash, untouched_epoch"
/** Reads these columns into `inbox`, also if the queue no longer has once_per. RELMQ_ENOMEM. */
[[nodiscard]] relmq_code relmq__once_read_calls(
    relmq_delivery *d, MYSQL_ROW row, const unsigned long *lengths, relmq__error *err);
/** Sets `inbox` as a claim of the id would, but writes and locks nothing. */
[[nodiscard]] relmq_code relmq__once_preview_claim(
    relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq__error *err);
/** Once the id is claimed: whether a call under an earlier claim may have had an effect. Needs no once_per. */
bool relmq__once_may_have_had_effect(const relmq_delivery *d);
/** The same, and the next call would have that call's idempotency key. */
bool relmq__once_continues_calls(const relmq_delivery *d);
/** For an external handler, once the id is claimed: sets inbox.idempotency_key, mostly to the key of the step's earlier
 *  calls. True: the key or the step has changed, which relmq__once_build_key() must store. */
bool relmq__once_choose_key(relmq_delivery *d);
/** Builds the statement that stores the key and the step in the message's row of message_inbox. */
void relmq__once_build_key(relmq__buf *sql, relmq_delivery *d);

/* --- giving back ------------------------------------------------------------------------------ */

/** Builds the statement that deletes the steps' rows, for deliveries that have had no effect. Spares a row that another
 *  message has taken, and the row of a message that another worker has taken. */
void relmq__once_build_unclaims(relmq__buf *sql, relmq_delivery *const *ds, size_t n);

/* --- looking ---------------------------------------------------------------------------------- */

typedef struct relmq__once_look {
	relmq__db *db;
	relmq__buf *sql;
	int64_t handler_timeout_ms; /* so long a handler that has committed by itself counts as running */
	bool keeps_leases;          /* no lease counts as run out, so nothing is written */
} relmq__once_look;

/** Call outside a transaction. Sets `once.found` of each delivery, by one read that locks nothing. Ends a lease that
 *  has run out, if it keeps another message from its step. */
[[nodiscard]] relmq_code relmq__once_look_up(
    const relmq__once_look *look, relmq_delivery *const *ds, size_t n, relmq__error *err);

/** Call outside a transaction. Makes the id of each delivery DONE whose step was found done, as a duplicate. */
[[nodiscard]] relmq_code relmq__once_record_duplicates(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, relmq__error *err);

#endif
