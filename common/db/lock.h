/* db/lock.h - named locks that hold for a whole installation.
 *
 * GET_LOCK holds on one server only. So in a cluster with several writable members (Galera, multi-primary Group
 * Replication), a lock is also a lease in the table relmq_lock, of whose concurrent changes the cluster commits only
 * one. A lock ends with its session; after a kill -9, its lease lasts up to 30 s more. */
#ifndef RELMQ_DB_LOCK_H
#define RELMQ_DB_LOCK_H

#include "db/session.h"

typedef enum relmq__primaries {
	RELMQ__ONE_PRIMARY, /* all programs write to this server */
	RELMQ__GALERA,
	RELMQ__MULTI_PRIMARY
} relmq__primaries;

/** Asks whether other servers take writes too. */
[[nodiscard]] relmq_code relmq__db_cluster(relmq__db *db, relmq__primaries *cluster, relmq__error *err);

/* `name` is SQL that gives at most 64 characters. NULL stands for a lack of memory. */

/** Takes a lock, outside any transaction. *mine is false if another session has kept the lock for `wait_s`. */
[[nodiscard]] relmq_code relmq__lock_take(relmq__db *db, const char *name, int wait_s, bool *mine, relmq__error *err);
/** If the release fails, closes the session, which releases all its locks. */
void relmq__lock_release(relmq__db *db, const char *name);

enum { RELMQ__LOCK_SQL_SIZE = 256 };

/** Returns the SQL condition that nobody holds the lock `name`, in `out`. On a read-only server the
 *  condition is false, because a replica does not have its primary's locks. */
const char *relmq__lock_is_free(relmq__db *db, const char *name, char out[RELMQ__LOCK_SQL_SIZE]);

/** Whether a free lock shows that its owner's session is gone. It does not where the owner may use another server of a
 *  cluster, nor behind a proxy that shares sessions. Such a proxy greets its clients with connection ids of its own. */
bool relmq__db_locks_show_liveness(relmq__db *db);

#endif
