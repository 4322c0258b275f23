/* consumer/transaction/done_cursor.h - writes DONE last, for a handler that can end its transaction.
 *
 * Such a handler's COMMIT makes all claims of the batch durable. So the claims are PROCESSING, and a row is marked
 * DONE only after its effect. The row of the running message has the transaction's token (inbox/inbox.h), which
 * moves on with each DONE. Whenever the handler commits, the rows therefore tell the truth:
 *
 *     DONE ... DONE    has the token             PROCESSING ... PROCESSING
 *     had its effect   may have had its effect   has not begun */
#ifndef RELMQ_CONSUMER_TRANSACTION_DONE_CURSOR_H
#define RELMQ_CONSUMER_TRANSACTION_DONE_CURSOR_H

#include "consumer/delivery/delivery.h"
#include "db/multi_query.h"

/* RELEASE fails with ER_SP_DOES_NOT_EXIST if the transaction has ended since SAVEPOINT. */
#define RELMQ__SAVEPOINT_SET     "SAVEPOINT relmq_open"
#define RELMQ__SAVEPOINT_RELEASE "RELEASE SAVEPOINT relmq_open"

typedef struct relmq__done_cursor {
	uint64_t txn_token;        /* 0: the handler cannot end a transaction, and its claims are DONE */
	relmq_delivery **unmarked; /* the first delivery of the batch that is not DONE; its row has the token */
	bool ended;                /* the handler has ended the transaction, and may have begun another */
	bool ran_unprotected; /* it has answered DONE outside a transaction, so its last statements are committed */
	bool has_broken_step; /* a step's function has committed, and the step has not finished */
} relmq__done_cursor;

/** Adds to the multi-query what must be committed with the effects of ds[0..n): DONE for their ids, and a saga's
 *  answers. The token moves to `next`, which may be NULL. */
void relmq__done_cursor_add(const relmq__done_cursor *m, relmq__multi_query *multi, relmq__buf *sql,
    relmq_delivery *const *ds, size_t n, relmq_delivery *next);

/** Marks one delivery DONE and moves the token to the next, in a round trip of its own. If the token is gone, sets
 *  m->ended instead: the handler has undone earlier effects, and the caller must roll back. */
[[nodiscard]] relmq_code relmq__done_cursor_advance(
    relmq__done_cursor *m, relmq__db *db, relmq__buf *sql, relmq__error *err);

#endif
