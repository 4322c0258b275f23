/* consumer/queue/handler.h - what a worker asks of a handler, whatever its kind. */
#ifndef RELMQ_CONSUMER_QUEUE_HANDLER_H
#define RELMQ_CONSUMER_QUEUE_HANDLER_H

#include <signal.h>
#include <stdatomic.h>

#include <relmq/consumer.h>

#include "base/buf.h"
#include "db/session.h"
#include "settings/settings.h"

typedef struct relmq__handler relmq__handler;

/* One handler object serves all workers at once. After it is opened, it is read-only, except for members that it guards
 * with a lock. An operation writes to its worker's buffer `scratch`. */
typedef struct relmq__handler_ops {
	/** Runs one delivery inside the open transaction. For RETRY and REJECT the handler gives a reason by
	 *  relmq_delivery_reason(). A database error stays visible in mysql_errno(db->mysql). */
	relmq_verdict (*run)(relmq__handler *h, relmq_delivery *d, relmq__db *db, relmq__buf *scratch);
	/** Runs ds[0] together with as many of the following deliveries as possible, and sets *ran to their number.
	 *  NULL if the kind has nothing faster than `run`. After any result but RELMQ_DONE the worker rolls back and
	 *  halves the batch (see relmq_batch_fn), or cuts it at the deliveries that the handler has isolated. A handler
	 *  that can stop between messages does so at `until_ms`. */
	relmq_verdict (*run_batch)(relmq__handler *h, relmq_delivery **ds, size_t n, size_t *ran, relmq__db *db,
	    relmq__buf *scratch, int64_t until_ms);
	/** Checks once, before consuming, that the database is ready for the handler; changes nothing. May be NULL.
	 *  RELMQ_ECONFIG with RELMQ_F_FATAL: not ready, and the program exits. RELMQ_ECONFIG with RELMQ_F_RETRY: the
	 *  handler may run, but its messages will wait for a table, a column or a right. RELMQ_EDB: an outage or a
	 *  conflict, so call again. */
	relmq_code (*check)(relmq__handler *h, relmq__db *db, relmq__error *err);
	/** Reads again what `check` has concluded from the schema, while other workers run the handler. Call outside a
	 *  transaction. After a failure, the earlier conclusions stay. May be NULL. */
	relmq_code (*read_schema)(relmq__handler *h, relmq__db *db, relmq__error *err);
	/** Before a transaction that may keep a snapshot: reads what the runs of these deliveries need for themselves. In
	 *  the transaction, such a read could fix the snapshot before the handler waits for a lock. May be NULL. */
	relmq_code (*read_ahead)(relmq__handler *h, relmq_delivery **ds, size_t n, relmq__db *db, relmq__error *err);
	/** False if `run` would have no effect for this delivery, because it ignores or rejects such messages. Gives the
	 *  delivery its type, as `run` does. Any thread may call it. May be NULL. */
	bool (*has_work)(const relmq__handler *h, relmq_delivery *d);
	void (*close)(relmq__handler *h);
	/** `run` calls the application, which may commit steps or act outside the database. */
	bool runs_user_code;
	/** `run` can send the claim with its first statements: see transaction/opening.h. */
	bool sends_opening;
	/** The struct is the first member of a relmq__external_ops, and has no `run` and no `run_batch`. */
	bool external;
} relmq__handler_ops;

struct relmq__handler {
	const relmq__handler_ops *ops;
	bool calls_procedures;       /* has a CALL or another statement that may end the transaction */
	bool only_inserts;           /* sql: every statement is a plain INSERT .. VALUES */
	atomic_bool changes_session; /* the handler has changed its session, and that was logged once */
	/* Set by `check` if `only_inserts`: a trigger, a view or a foreign key may make them lock existing rows. */
	atomic_bool inserts_lock_rows;
	/* sql, set by `check`: the statements reach no stored code and only InnoDB tables. So they take no named lock, and
	 * a rollback undoes all that they did. */
	atomic_bool is_self_contained;
	/* sql, set by `check`: the handler could leave a user variable or another change, and the server or a proxy would
	 * not tell. So the session is reset after each message. */
	atomic_bool needs_reset;
	const sigset_t *signal_mask; /* borrowed: a worker's while the application's code runs; NULL outside a worker */
};

static inline bool relmq__handler_is_external(const relmq__handler *h)
{
	return h->ops->external;
}

static inline void relmq__handler_close(relmq__handler *h)
{
	if (h != NULL)
		h->ops->close(h);
}

#endif
