/* schema/migrate_lock.h - one migration of a database at a time.
 *
 * A single server has GET_LOCK for that. In a cluster GET_LOCK holds for one member only, or is refused, and two Galera
 * nodes that replace one view at once can stop a node's replication for good. There the lock is a lease: the one row
 * of relmq_migration_lock, of whose concurrent changes the cluster commits only one. */
#ifndef RELMQ_SCHEMA_MIGRATE_LOCK_H
#define RELMQ_SCHEMA_MIGRATE_LOCK_H

#include "db/session.h"

typedef struct relmq__migrate_lock {
	relmq__db *db;
	bool is_named;                /* the session holds the named lock */
	struct relmq__renewer *lease; /* NULL outside a cluster */
} relmq__migrate_lock;

/** Waits up to ten minutes for another migration. @retval RELMQ_ETIMEDOUT the other migration still runs */
[[nodiscard]] relmq_code relmq__migrate_lock_take(relmq__migrate_lock *lock, relmq__db *db, relmq__error *err);
/** Call before each statement. @retval RELMQ_ETIMEDOUT the lease ended and another migration took it */
[[nodiscard]] relmq_code relmq__migrate_lock_renew(const relmq__migrate_lock *lock, relmq__error *err);
/** Best effort: a named lock ends with its session, a lease after 30 s. Keeps db->class. */
void relmq__migrate_lock_release(const relmq__migrate_lock *lock);

#endif
