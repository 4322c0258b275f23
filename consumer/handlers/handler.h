/* consumer/handlers/handler.h - what a worker asks of a handler, whatever its kind. */
#ifndef RELMQ_CONSUMER_HANDLERS_HANDLER_H
#define RELMQ_CONSUMER_HANDLERS_HANDLER_H

#include <poll.h>
#include <stdbool.h>

#include <relmq/consumer.h>

#include "base/buf.h"
#include "db/session.h"
#include "settings/settings.h"

typedef struct relmq__handler relmq__handler;
typedef struct relmq__calls relmq__calls; /* consumer/external/calls.h */

enum { RELMQ__WATCHED_MAX = 128 }; /* two pipes for each of the most programs */

/* One handler object serves all workers at once and is read-only after open, but for what it guards with a
 * lock. An operation writes to memory of its worker (`scratch`). */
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

	/* External handlers (exec, http) have the following operations instead of `run` and `run_batch`. They do not
	 * wait for their service. The worker claims a message before its call, and marks it DONE afterwards: see
	 * consumer/external/external.h. */

	/** Creates one worker's own state, such as children or connections, on that worker's thread. */
	relmq_code (*attach)(relmq__handler *h, relmq__calls *calls, void **own, relmq_error *err);
	/** Whether another call can begin now. True whenever no call is open. */
	bool (*has_room)(void *own);
	/** Begins a call. The handler ends it by relmq__calls_end(), here or in `advance`, at the latest soon after
	 *  handler_timeout. */
	void (*begin)(void *own, relmq_delivery *d);
	/** Sends and receives what it can, and then ends the calls that are overdue. */
	void (*advance)(void *own);
	/** Appends the descriptors that `advance` waits for. Returns the time until `advance` is due anyway. */
	int64_t (*watch)(void *own, struct pollfd *fds, size_t *count);
	void (*detach)(void *own);
} relmq__handler_ops;

struct relmq__handler {
	const relmq__handler_ops *ops;
	bool calls_procedures; /* or has other statements that may end the transaction */
};

/** `sql`: statements with named parameters. Checks the templates; no I/O. `settings` must outlive the handler.
 *  RELMQ_ECONFIG. */
RELMQ_CHECK relmq_code relmq__handler_sql_open(
    relmq__handler **out, const relmq__handler_settings *settings, relmq_error *err);
/** `plugin`: loads the shared object, checks the ABI and calls the plugin's open(). RELMQ_ECONFIG. */
RELMQ_CHECK relmq_code relmq__handler_plugin_open(
    relmq__handler **out, const char *path, const char *argument, relmq_error *err);
/** `exec`: long-lived child processes. `s` is borrowed. RELMQ_ECONFIG: there is no such program. */
RELMQ_CHECK relmq_code relmq__handler_exec_open(
    relmq__handler **out, const relmq__handler_settings *s, relmq_error *err);
/** The C callbacks of relmq/consumer.h; `batch` may be NULL. */
RELMQ_CHECK relmq_code relmq__handler_callback_open(
    relmq__handler **out, relmq_handler_fn fn, relmq_batch_fn batch, void *arg, relmq_error *err);

static inline bool relmq__handler_is_external(const relmq__handler *h)
{
	return h->ops->begin != NULL;
}

static inline void relmq__handler_close(relmq__handler *h)
{
	if (h != NULL)
		h->ops->close(h);
}

#endif
