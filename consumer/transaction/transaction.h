/* consumer/transaction/transaction.h - runs deliveries inside transactions: claim, handler, COMMIT. This gives each
 * message its effect exactly once. Knows a database session, and no AMQP and no threads. */
#ifndef RELMQ_CONSUMER_TRANSACTION_TRANSACTION_H
#define RELMQ_CONSUMER_TRANSACTION_TRANSACTION_H

#include "consumer/queue/work_queue.h"
#include "consumer/report/tally.h"
#include "consumer/transaction/step.h"
#include "db/trip.h"

typedef struct relmq__transaction {
	relmq__db *db;
	relmq__buf sql;     /* the inbox's statements */
	relmq__buf scratch; /* the handler's */
	relmq__steps steps; /* `beside` is set: db */
	relmq__trip trip;
	relmq__work_queue *queue;
	uint64_t turn;  /* see queue/turns.h */
	uint64_t stamp; /* see inbox/inbox.h */
	int64_t batch_time_ms;
	const atomic_bool *draining;
	relmq__histogram *handler_time;
	relmq__tally *tally;
	unsigned read_first_batches; /* batches that still ask which ids are known before they claim */
} relmq__transaction;

/** Runs as many of `ds[0..n)` as fit into one transaction (all OPEN, one queue, distinct ids, all with may_crash
 *  or none). The first `*ran` become COMMITTED or DUPLICATE; the others stay OPEN.
 *
 * *ran == 0: something failed and all was rolled back; try smaller batches. RELMQ_EDB: an outage or a conflict. */
RELMQ_CHECK relmq_code relmq__transaction_batch(
    relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *ran, relmq_error *err);

/** Runs one OPEN delivery in a transaction of its own. It becomes COMMITTED or DUPLICATE; or RETRY or REJECT, with a
 *  rollback and a reason. If the handler asks for a pause (pause_ms), it stays OPEN after the rollback.
 *
 * After an error it stays OPEN. RELMQ_EDB: an outage or a conflict; run it again, on a new session if need be. */
RELMQ_CHECK relmq_code relmq__transaction_single(relmq__transaction *t, relmq_delivery *d, relmq_error *err);

void relmq__transaction_free(relmq__transaction *t);

#endif
