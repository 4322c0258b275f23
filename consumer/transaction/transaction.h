/* consumer/transaction/transaction.h - runs deliveries inside transactions: claim, handler, COMMIT. This gives each
 * message its effect exactly once. Knows a database session, and no AMQP and no threads. */
#ifndef RELMQ_CONSUMER_TRANSACTION_TRANSACTION_H
#define RELMQ_CONSUMER_TRANSACTION_TRANSACTION_H

#include "consumer/inbox/inbox.h"
#include "consumer/inbox/once_per.h"
#include "consumer/queue/work_queue.h"
#include "consumer/report/tally.h"
#include "consumer/transaction/done_cursor.h"
#include "consumer/transaction/handler_session.h"
#include "consumer/transaction/opening.h"
#include "consumer/transaction/step.h"
#include "db/multi_query.h"

typedef struct relmq__transaction {
	relmq__db *db;
	relmq__buf sql;     /* buffer for the statements on message_inbox */
	relmq__buf scratch; /* buffer for the handler */
	relmq__steps steps; /* `steps.beside` is `db` */
	relmq__multi_query multi;
	relmq__work_queue *queue;
	uint64_t turn; /* the turn that this transaction holds, or 0: see queue/turns.h */
	relmq__done_cursor cursor;
	relmq__opening opening;
	bool met_duplicate;     /* the last single delivery was one, and duplicates come in bursts */
	bool met_step;          /* the last claim met a row of once_per, and was rolled back; cleared by the worker */
	bool waits_briefly;     /* set by the worker: a second for a lock; see worker/share.c */
	relmq_delivery *single; /* the delivery that runs by itself, as a batch of one */
	relmq__inbox_past past; /* what earlier runs of `single` have left in message_inbox */
	int64_t batch_time_ms;
	const atomic_bool *draining;
	relmq__histogram *handler_time;
	relmq__tally *tally;
	unsigned read_first_batches; /* batches that still ask which ids are known before they claim */
	int64_t handler_us;          /* how long the handler's last run for one message took */
} relmq__transaction;

/** Runs as many of `ds[0..n)` as fit into one transaction (all QUEUED, one queue, distinct ids, all with may_crash
 *  or none). The first `*ran` become COMMITTED or DUPLICATE; the others stay QUEUED.
 *
 * *ran == 0: something failed and all was rolled back; try smaller batches, unless met_step is set.
 * RELMQ_EDB: an outage or a conflict. */
[[nodiscard]] relmq_code relmq__transaction_batch(
    relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *ran, relmq__error *err);

/** Records a start that counts as a crash if it stays unfinished. Call before the delivery runs alone in the process.
 *  May move the delivery to DUPLICATE, or to REJECT after too many such starts. */
[[nodiscard]] relmq_code relmq__transaction_count_start(relmq__transaction *t, relmq_delivery *d, relmq__error *err);

/** Runs one QUEUED delivery in a transaction of its own. It becomes COMMITTED or DUPLICATE; or RETRY or REJECT, with a
 *  rollback and a reason. If the handler asks for a pause (pause_ms), it is QUEUED again after the rollback. Under an
 *  external handler's lease it stays QUEUED, and waits for not_before_ms. It also stays QUEUED if met_step is set.
 *
 * After an error it is QUEUED. RELMQ_EDB: an outage or a conflict; run it again, on a new session if need be. */
[[nodiscard]] relmq_code relmq__transaction_single(relmq__transaction *t, relmq_delivery *d, relmq__error *err);

/** Whether relmq__transaction_single() would let the handler send the opening. Only then may the caller set
 *  opening.checks_list. If that opening fails, the delivery stays QUEUED, and the answer here becomes false. */
bool relmq__transaction_has_opening(const relmq__transaction *t, const relmq_delivery *d);

/** False for a number of messages after the queue's handler has ended a transaction by itself. */
bool relmq__transaction_may_batch(const relmq__transaction *t);

void relmq__transaction_free(relmq__transaction *t);

/* --- cause.c ---------------------------------------------------------------------------------- */

/* For transaction.c: why a single delivery's handler has failed. */

/** Sets handler.cause of a delivery whose handler has said RETRY. The cause is known only with "on_error":
 *  "by_cause". */
void relmq__cause_of_retry(const relmq__transaction *t, relmq_delivery *d);
/** True, with a reason, if the session's failure `err` is the handler's doing, which each run would repeat: it took too
 *  long, or left rows half read or an XA transaction open. */
bool relmq__cause_is_handler(const relmq__transaction *t, relmq_delivery *d, const relmq__error *err);
/** For a run that is void, because a statement of the handler has met a conflict or an outage. True, with a reason and
 *  a cause: the run counts as a RETRY all the same, so that the message cannot wait for ever. */
bool relmq__cause_ends_void_runs(const relmq__transaction *t, relmq_delivery *d, const relmq__error *err);

/* --- ended.c ---------------------------------------------------------------------------------- */

/* For finish.c: what to do if a handler has run its own COMMIT or ROLLBACK. Only a transaction with a token
 * (done_cursor.h) needs any of this. */

/* Messages that run without batches after a handler has ended a transaction, or changed its session. */
enum { RELMQ__SINGLE_RUNS = 100 };

/** Tells the log and the report that the delivery runs again, although an effect of it may be committed. */
void relmq__ended_name_repeat(relmq__transaction *t, const relmq_delivery *d, const char *what_happened);
/** The same for a delivery whose row keeps its token, so that only a forced replay runs it again. */
void relmq__ended_name_parked(relmq__transaction *t, const relmq_delivery *d, const char *what_happened);
/** Puts the reason for parking such a message before the delivery's reason. */
void relmq__ended_give_reason(relmq_delivery *d);

/** Call before the ROLLBACK. If the running message's token is gone, the handler has rolled back. That is logged,
 *  because no row tells whether the handler has committed something since. True: it must be taken to have. */
bool relmq__ended_has_hidden_commit(relmq__transaction *t, relmq_delivery **ds, size_t n);
/** Call after the ROLLBACK. Commits a claim with the token for each running message, as if the handler had committed
 *  it. */
[[nodiscard]] relmq_code relmq__ended_restore_tokens(
    relmq__transaction *t, relmq_delivery **ds, size_t n, relmq__error *err);

/** Call after the ROLLBACK. A token that has outlasted it shows how far the handler has committed by itself. Sets *done
 *  to the number of deliveries before that token, whose ids are DONE, and removes the claims of the others. The
 *  failure of a delivery that has the token is blamed on its message, which keeps the token. */
[[nodiscard]] relmq_code relmq__ended_keep_committed(
    relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *done, relmq__error *err);

/** Sets cursor.ended if a C handler has ended the transaction. A `sql` handler checks savepoints of its own. */
[[nodiscard]] relmq_code relmq__ended_check_savepoint(relmq__transaction *t, relmq__error *err);

/** Goes on towards the COMMIT after the handler has ended the transaction. `unmarked` claimed deliveries have run and
 *  are not DONE yet. *intact: each effect is committed or in the open transaction, and those rows are locked. After a
 *  rollback by the handler that is never so, because a part of its effect may be gone. */
[[nodiscard]] relmq_code relmq__ended_resume(relmq__transaction *t, size_t unmarked, bool *intact, relmq__error *err);

/* --- finish.c --------------------------------------------------------------------------------- */

/* For transaction.c: ends a transaction whose handlers have run, even if they committed or rolled back themselves. */

/** Did an outage or a conflict end the handler's last statement, or one of its steps? Then no verdict counts, not even
 *  DONE. */
bool relmq__transaction_lost(relmq__transaction *t, relmq__error *err);

/** Commits. Call when the handler has said DONE for ds[0..*done), and the other claimed deliveries up to `n` have not
 *  run. Afterwards *done is the number of committed deliveries, which is lower if the handler has rolled back. */
[[nodiscard]] relmq_code relmq__transaction_commit(
    relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *done, relmq__error *err);

/** Rolls back. Returns `code`, or a database error if `code` is RELMQ_OK. Sets *done to the number of deliveries that
 *  the handler had committed by itself, and whose ids are DONE. */
[[nodiscard]] relmq_code relmq__transaction_roll_back(
    relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *done, relmq_code code, relmq__error *err);

/* --- past.c ----------------------------------------------------------------------------------- */

/* What a single delivery's transaction does about earlier runs of its step, after the claim of its id. */

/** Claims the step of a single delivery whose id the open transaction has claimed. Sets met_step if the step has a row,
 *  which is no error. Adds to t->past what another message has left of the step. */
[[nodiscard]] relmq_code relmq__transaction_claim_step(relmq__transaction *t, relmq_delivery *d, relmq__error *err);
/** Adds to t->multi the service's claims that make a late call of an earlier external handler a duplicate. */
void relmq__transaction_add_service_claims(relmq__transaction *t, relmq_delivery *d);

static inline bool relmq__transaction_has_batch_function(const relmq__transaction *t)
{
	return t->queue->handler->ops->runs_user_code && t->queue->handler->ops->run_batch != NULL;
}

static inline bool relmq__transaction_is_open(const relmq__transaction *t)
{
	return (t->db->mysql->server_status & SERVER_STATUS_IN_TRANS) != 0;
}

#endif
