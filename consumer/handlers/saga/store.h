/* consumer/handlers/saga/store.h - the SQL of transitions, inside the caller's transaction. Any number of sagas and
 * transitions takes two round trips: one to lock, and one to write. After a failure the caller must roll back. */
#ifndef RELMQ_CONSUMER_HANDLERS_SAGA_STORE_H
#define RELMQ_CONSUMER_HANDLERS_SAGA_STORE_H

#include "consumer/handlers/saga/record.h"
#include "db/trip.h"

typedef struct relmq__saga_store {
	relmq__db *db;
	relmq__saga *sagas; /* borrowed; no saga twice; locked in this order */
	size_t count;
	MYSQL_RES *rows;
	relmq__buf sql;
	relmq__buf messages; /* rows for the outbox, in the order of the transitions */
	relmq__trip trip;
} relmq__saga_store;

/** Locks and reads the row of each saga, by id and name. RELMQ_EINVAL: a row is damaged. */
RELMQ_CHECK relmq_code relmq__saga_store_lock(relmq__saga_store *store, relmq_error *err);
/** Call after each transition: takes the saga's message. No I/O. */
void relmq__saga_store_take(relmq__saga_store *store, relmq__saga *s);
/** Writes the changed rows, their messages and time-outs, and deletes obsolete time-outs. RELMQ_ETOOBIG: a statement
 *  exceeds max_allowed_packet. */
RELMQ_CHECK relmq_code relmq__saga_store_write(relmq__saga_store *store, relmq_error *err);
/** Also frees what each saga owns. */
void relmq__saga_store_free(relmq__saga_store *store);

/** Changes nothing. RELMQ_ECONFIG with RELMQ_F_FATAL: the table or a right is missing. RELMQ_EDB: call again. */
RELMQ_CHECK relmq_code relmq__saga_store_check(relmq__db *db, relmq_error *err);

#endif
