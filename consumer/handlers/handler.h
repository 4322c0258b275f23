/* consumer/handlers/handler.h - what a worker asks of a handler, whatever its kind. */
#ifndef RELMQ_CONSUMER_HANDLERS_HANDLER_H
#define RELMQ_CONSUMER_HANDLERS_HANDLER_H

#include <stdbool.h>

#include <relmq/consumer.h>

#include "base/buf.h"
#include "db/session.h"
#include "settings/settings.h"

typedef struct relmq__handler relmq__handler;

/* The worker's functions that a handler calls during run_external. */
typedef struct relmq__external_call {
	/** Whether the handler may begin another message. Once false, the result stays false for this call: finish the
	 *  messages in flight and leave the others. The first message may always be begun. */
	bool (*more)(void *arg);
	/** Renews the messages' leases, which may be as short as a second; call at least every 200 ms. Usually returns
	 *  at once, but may block for the database's read_timeout, so read pending input before you report a
	 *  time-out. */
	void (*tick)(void *arg);
	/** Pauses the queue until `until_ms` (relmq__now_ms), because the handler's server or program is unavailable.
	 *  Messages that were not begun keep their place and lose no attempt. */
	void (*pause)(void *arg, int64_t until_ms);
	void *arg;
} relmq__external_call;

/* One handler object serves all workers at once and is read-only after open, but for what it guards with a
 * lock. A call writes to memory of its worker (`scratch`). */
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
	 *  RELMQ_ECONFIG with RELMQ_F_FATAL: not ready, and the program exits. RELMQ_EDB: an outage or a conflict, so
	 *  call again. */
	relmq_code (*check)(relmq__handler *h, relmq__db *db, relmq_error *err);
	void (*close)(relmq__handler *h);
	/** `run` calls the application, which may commit steps or act outside the database. */
	bool runs_user_code;

	/* External handlers (exec, http) have the next three operations instead of `run` and `run_batch`. The worker
	 * claims their messages as PROCESSING, with a lease, before run_external, and marks them DONE afterwards: see
	 * consumer/external/external.h. */

	/** Creates one worker's own state, such as a child or a connection. Called once on the worker's thread, before
	 *  its first run_external; must not block. NULL if the kind has no such state. */
	relmq_code (*attach)(relmq__handler *h, unsigned worker, void **own, relmq_error *err);
	/** Runs ds[0..n), keeping the order within each key. The handler answers for each delivery (with a reason and
	 *  `emit`). A delivery that was not begun, or whose outcome is unknown, gets no answer and runs again. After a
	 *  failure with several messages in flight the handler isolates them all, so that the next run shows which one
	 *  is the cause. The only message in flight gets RETRY and a reason if no valid answer comes within the
	 *  handler's time-out. */
	void (*run_external)(
	    relmq__handler *h, void *own, relmq_delivery **ds, size_t n, const relmq__external_call *call);
	void (*detach)(relmq__handler *h, void *own);
} relmq__handler_ops;

struct relmq__handler {
	const relmq__handler_ops *ops;
};

/** `sql`: statements with named parameters. Checks the templates; no I/O. `settings` must outlive the handler.
 *  RELMQ_ECONFIG. */
RELMQ_CHECK relmq_code relmq__handler_sql_open(
    relmq__handler **out, const relmq__handler_settings *settings, relmq_error *err);
/** `plugin`: loads the shared object, checks the ABI and calls the plugin's open(). RELMQ_ECONFIG. */
RELMQ_CHECK relmq_code relmq__handler_plugin_open(
    relmq__handler **out, const char *path, const char *argument, relmq_error *err);
/** `exec`: one long-lived child process per worker. `s` is borrowed. RELMQ_ECONFIG: there is no such program. */
RELMQ_CHECK relmq_code relmq__handler_exec_open(
    relmq__handler **out, const relmq__handler_settings *s, int64_t timeout_ms, relmq_error *err);
/** The C callbacks of relmq/consumer.h; `batch` may be NULL. */
RELMQ_CHECK relmq_code relmq__handler_callback_open(
    relmq__handler **out, relmq_handler_fn fn, relmq_batch_fn batch, void *arg, relmq_error *err);

static inline void relmq__handler_close(relmq__handler *h)
{
	if (h != NULL)
		h->ops->close(h);
}

#endif
