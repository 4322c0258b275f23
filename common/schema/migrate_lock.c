/* schema/migrate_lock.c - takes, renews and releases the named lock or the lease. */
#include "schema/migrate_lock.h"

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "db/lock.h"
#include "db/renewer.h"
#include "db/table_lock.h"

enum {
	WAIT_S =
	    2 * RELMQ__TABLE_LOCK_PATIENCE_S, /* the other migration may wait for a table, and then build an index */
	SILENT_S = 5,                         /* of that wait, before a warning tells of it */
	CONFLICT_TRIES = 10
};

/* A lock name is global to the server and has at most 64 characters. A database name alone can be that long. */
#define LOCK_NAME "CONCAT('relmq.migrate.', LEFT(SHA2(DATABASE(), 256), 32))"
#define SET_LEASE "UPDATE relmq_migration_lock SET owner = @relmq_owner, expires_at = " RELMQ__LEASE_END

/* The cluster rolls back a statement that conflicts with one of another node. */
static relmq_code run_past_conflicts(relmq__db *db, const char *sql, uint64_t *affected, relmq__error *err)
{
	for (int tries = 1;; tries++) {
		relmq_code code = relmq__db_runf(db, affected, err, "%s", sql);
		if (code != RELMQ_EDB || db->class != RELMQ__DB_RETRY_TX || tries == CONFLICT_TRIES)
			return code;
	}
}

/* Prepares the lease that a migration takes in a cluster. Also creates relmq_lock, for all other locks (db/lock.h). */
static relmq_code prepare_lease(relmq__migrate_lock *lock, relmq__primaries cluster, relmq__error *err)
{
	static const char *const statements[] = {
		"CREATE TABLE IF NOT EXISTS relmq_migration_lock (id TINYINT UNSIGNED NOT NULL PRIMARY KEY,"
		" owner VARBINARY(255) NULL, expires_at DATETIME(6) NULL) ENGINE=InnoDB",
		"CREATE TABLE IF NOT EXISTS relmq_lock (name VARBINARY(64) NOT NULL PRIMARY KEY,"
		" owner VARBINARY(255) NOT NULL, expires_at DATETIME(6) NOT NULL) ENGINE=InnoDB",
		"INSERT IGNORE INTO relmq_migration_lock (id) VALUES (1)"
	};
	relmq__db *db = lock->db;
	relmq_code code = RELMQ_OK;

	/* TOI: DDL reaches every node, whatever this node's default is. sync_wait: see what other nodes committed. */
	if (cluster == RELMQ__GALERA)
		code =
		    relmq__db_runf(db, NULL, err, "SET SESSION wsrep_OSU_method = 'TOI', SESSION wsrep_sync_wait = 7");
	for (size_t i = 0; i < sizeof(statements) / sizeof(statements[0]) && code == RELMQ_OK; i++)
		code = run_past_conflicts(db, statements[i], NULL, err);
	if (code != RELMQ_OK) /* in Group Replication, an account that may not create a table cannot migrate either */
		return cluster == RELMQ__MULTI_PRIMARY && db->class == RELMQ__DB_PERMANENT ? RELMQ_OK : code;

	lock->lease =
	    relmq__renewer_start(db->settings, "relmq_migration_lock", "UPDATE relmq_migration_lock SET owner = NULL");
	if (lock->lease == NULL)
		return relmq__fail_nomem(err);
	return relmq__db_runf(db, NULL, err, "SET @relmq_owner = %s:bytes", relmq__renewer_owner(lock->lease));
}

/* Tries to take the migration's lock for a second at most: one long wait could outlast the session's read time-out. In
 * Group Replication the named lock comes before the lease, because programs up to 0.4.0 take no lease there. */
static relmq_code try_lock(relmq__migrate_lock *lock, relmq__primaries cluster, int64_t *mine, relmq__error *err)
{
	if (cluster != RELMQ__GALERA && !lock->is_named) {
		relmq_code code = relmq__db_number(lock->db, 0, mine, err, "SELECT GET_LOCK(" LOCK_NAME ", 1)");
		lock->is_named = *mine == 1;
		if (!lock->is_named || lock->lease == NULL)
			return code;
	}

	uint64_t changed = 0;
	relmq_code code =
	    run_past_conflicts(lock->db, SET_LEASE " WHERE owner IS NULL OR expires_at < NOW(6)", &changed, err);
	*mine = changed == 1;

	if (code == RELMQ_OK && changed == 0) /* shorten a lease that a backward clock step has made too long */
		code = run_past_conflicts(lock->db,
		    "UPDATE relmq_migration_lock SET expires_at = " RELMQ__LEASE_END
		    " WHERE expires_at > NOW(6) + INTERVAL 35 SECOND",
		    NULL, err);
	if (code == RELMQ_OK && changed == 0)
		code = run_past_conflicts(lock->db, "DO SLEEP(0.2)", NULL, err);
	return code;
}

static relmq_code try_lock_for(
    relmq__migrate_lock *lock, relmq__primaries cluster, int64_t seconds, int64_t *mine, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	int64_t deadline_ms = relmq__now_ms() + seconds * 1000;
	while (code == RELMQ_OK && *mine != 1 && relmq__now_ms() < deadline_ms)
		code = try_lock(lock, cluster, mine, err);
	return code;
}

relmq_code relmq__migrate_lock_take(relmq__migrate_lock *lock, relmq__db *db, relmq__error *err)
{
	*lock = (relmq__migrate_lock){ .db = db };
	relmq__primaries cluster = RELMQ__ONE_PRIMARY;
	relmq_code code = relmq__db_cluster(db, &cluster, err);
	if (code == RELMQ_OK && cluster != RELMQ__ONE_PRIMARY)
		code = prepare_lease(lock, cluster, err);

	int64_t mine = 0;
	if (code == RELMQ_OK)
		code = try_lock_for(lock, cluster, SILENT_S, &mine, err);
	if (code == RELMQ_OK && mine != 1) {
		LOG_WARN("schema", "database %s: another migration is running, and this one waits up to %d s for it",
		    db->settings->database, WAIT_S);
		code =
		    try_lock_for(lock, cluster, RELMQ_FAIL_NUMBER("schema.lock_wait_s", WAIT_S) - SILENT_S, &mine, err);
	}

	if (code != RELMQ_OK || mine != 1)
		relmq__migrate_lock_release(lock);
	if (code != RELMQ_OK || mine == 1)
		return code;
	return relmq__fail(err, RELMQ_ETIMEDOUT, RELMQ_F_RETRY,
	    "database %s: another migration has been running for %d s: check that migration, or try again",
	    db->settings->database, WAIT_S);
}

/* On Galera, DDL may outlast the lease, because the cluster commits no renewal while DDL runs. The lease can change
 * hands only after that statement, and the former owner learns of it here, before its next one. */
relmq_code relmq__migrate_lock_renew(const relmq__migrate_lock *lock, relmq__error *err)
{
	if (lock->lease == NULL)
		return RELMQ_OK;

	uint64_t changed = 0;
	relmq_code code = run_past_conflicts(lock->db, SET_LEASE " WHERE owner = @relmq_owner", &changed, err);
	if (code != RELMQ_OK || changed == 1)
		return code;

	return relmq__fail(err, RELMQ_ETIMEDOUT, RELMQ_F_RETRY,
	    "database %s: another migration has taken over: run `relmq migrate` again", lock->db->settings->database);
}

void relmq__migrate_lock_release(const relmq__migrate_lock *lock)
{
	relmq__db_class class = lock->db->class;
	relmq__renewer_stop(lock->lease);
	if (lock->is_named)
		(void) run_past_conflicts(lock->db, "DO RELEASE_LOCK(" LOCK_NAME ")", NULL, NULL);
	lock->db->class = class;
}
