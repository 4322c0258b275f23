/* consumer/inbox/lease.h - claims for external handlers: PROCESSING rows in message_inbox with a lease and an epoch.
 * Knows no handler and no AMQP.
 *
 * While another worker's lease runs, the message is neither run nor acked here. When the lease has run out (its owner
 * died or stalled), the claim is taken over under a higher epoch, and writes of the earlier owner change nothing.
 * The lease of a redelivered message also ends when the server has freed its owner's lock: see threads/liveness.h. */
#ifndef RELMQ_CONSUMER_INBOX_LEASE_H
#define RELMQ_CONSUMER_INBOX_LEASE_H

#include "consumer/delivery/delivery.h"
#include "consumer/threads/liveness.h"

enum { RELMQ__CLAIM_OWNER_SIZE = 96 };

typedef struct relmq__claimer {
	relmq__db *db;
	relmq__buf sql;
	char owner[RELMQ__CLAIM_OWNER_SIZE];     /* this worker's lease_owner; unique among all processes */
	char any_owner[RELMQ__CLAIM_OWNER_SIZE]; /* a LIKE pattern for `owner` with and without the named lock */
	const char *process;                     /* the id of this process's reports */
	unsigned worker;
	bool in_grace; /* the database was away, so no other worker's lease counts as ended */
	bool renamed;  /* `owner` has changed, and the open claims are not renewed yet */
	bool has_lock; /* the current session holds the worker's named lock */
	int64_t lease_ms;
	unsigned upsert_batches; /* batches that still skip the plain INSERT, because an id was known */
} relmq__claimer;

typedef enum relmq__claim {
	RELMQ__CLAIM_OURS,  /* this worker has the claim, and runs the message */
	RELMQ__CLAIM_DONE,  /* the message is a duplicate */
	RELMQ__CLAIM_OTHERS /* another worker has the claim: try again at not_before_ms */
} relmq__claim;

void relmq__claimer_init(relmq__claimer *c, relmq__db *db, int64_t lease_ms, const char *process, unsigned worker);
/** Call for each new session, before its first claim. May set `renamed`. */
void relmq__claimer_opened(relmq__claimer *c);
void relmq__claimer_free(relmq__claimer *c);

/** Claims deliveries of one consumer (no id twice, epoch 0). Sets the epoch and the recorded starts of the claimed
 *  ones. The count of starts goes on for a message with may_crash, and begins at zero for a fresh copy. */
[[nodiscard]] relmq_code relmq__claim_take(
    relmq__claimer *c, relmq_delivery *const *ds, size_t n, relmq__claim *claims, relmq__error *err);
/** Reads claims that this worker took. RELMQ__CLAIM_OURS: the claim, released or not, was not taken over. */
[[nodiscard]] relmq_code relmq__claim_read(
    relmq__claimer *c, relmq_delivery *const *ds, size_t n, relmq__claim *claims, relmq__error *err);
/** Sets `inbox.locked` of each delivery whose claim another session has locked. Waits for no row. */
[[nodiscard]] relmq_code relmq__claim_find_locked(
    relmq__claimer *c, relmq_delivery *const *ds, size_t n, relmq__error *err);
/** Extends the leases of this worker's claims. */
[[nodiscard]] relmq_code relmq__claim_renew(relmq__claimer *c, relmq_delivery *const *ds, size_t n, relmq__error *err);
/** Marks the claims DONE. *all is false if some were marked before, or were taken over. */
[[nodiscard]] relmq_code relmq__claim_finish(
    relmq__claimer *c, relmq_delivery *const *ds, size_t n, bool *all, relmq__error *err);
/** For messages whose calls have certainly had no effect: records that, so that once_per may give them another
 *  idempotency key. */
[[nodiscard]] relmq_code relmq__claim_note_untouched(
    relmq__claimer *c, relmq_delivery *const *ds, size_t n, relmq__error *err);
/** Releases unfinished claims, so that any worker may take them at once, and records `inbox.is_untouched`. *all is
 *  false if some were released or taken over. */
[[nodiscard]] relmq_code relmq__claim_release(
    relmq__claimer *c, relmq_delivery *const *ds, size_t n, bool *all, relmq__error *err);

#endif
