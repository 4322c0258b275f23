/* db/lock.c - takes a named lock and, in a cluster, its lease. */
#include "db/lock.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "db/renewer.h"

enum { CONFLICT_TRIES = 10 };

relmq_code relmq__db_cluster(relmq__db *db, relmq__primaries *cluster, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	size_t galera = 0;
	*cluster = RELMQ__ONE_PRIMARY;

	relmq_code code = relmq__db_askf(db, &res, err,
	    "SHOW VARIABLES WHERE Variable_name = 'group_replication_single_primary_mode' AND Value = 'OFF'"
	    " OR Variable_name = 'wsrep_on' AND Value = 'ON' OR Variable_name = 'wsrep_provider' AND Value <> 'none'");

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		if (strncmp(row[0], "wsrep_", 6) != 0) {
			*cluster = RELMQ__MULTI_PRIMARY;
			continue;
		}

		galera++;
		if (galera == 2)
			*cluster = RELMQ__GALERA;
	}

	mysql_free_result(res);
	return code;
}

/* Tries once to take the lease `name` in relmq_lock. Also deletes expired leases, and shortens another owner's lease
 * that a backward clock step has made too long. */
static relmq_code try_lease(relmq__db *db, const char *name, bool *mine, relmq__error *err)
{
	const char *owner = relmq__renewer_owner(db->leases);
	int64_t owned = 0;
	relmq_code code = relmq__db_runf(db, NULL, err, "DELETE FROM relmq_lock WHERE expires_at < NOW(6)");
	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err,
		    "INSERT INTO relmq_lock (name, owner, expires_at) VALUES (%s, %s:bytes, " RELMQ__LEASE_END ")"
		    " ON DUPLICATE KEY UPDATE expires_at = LEAST(expires_at, VALUES(expires_at))",
		    name, owner);

	if (code == RELMQ_OK)
		code = relmq__db_number(db, 0, &owned, err,
		    "SELECT owner = %s:bytes FROM relmq_lock WHERE name = CAST(%s AS BINARY)", owner, name);
	*mine = owned == 1;
	return code;
}

/* Waits for the lease until `end_ms`. */
static relmq_code take_lease(relmq__db *db, const char *name, int64_t end_ms, bool *mine, relmq__error *err)
{
	relmq_code code = RELMQ_OK;

	db->end_leases = relmq__renewer_stop;
	if (db->leases == NULL)
		db->leases = relmq__renewer_start(db->settings, "relmq_lock", "DELETE FROM relmq_lock");
	if (db->leases == NULL)
		return relmq__fail_nomem(err);

	for (bool waits = true; waits;) {
		unsigned tries = 0;
		do
			code = try_lease(db, name, mine, err);
		while (relmq__db_again(db, code, &tries, CONFLICT_TRIES));
		waits = code == RELMQ_OK && !*mine && relmq__now_ms() < end_ms;
		if (waits)
			code = relmq__db_runf(db, NULL, err, "DO SLEEP(0.2)");
	}

	if (code != RELMQ_EDB || !relmq__db_is_refusal((unsigned) err->native))
		return code;
	return relmq__fail(err, RELMQ_ESCHEMA, 0,
	    "a lock in a cluster needs the table relmq_lock (error %d): run `relmq setup`, and grant the account SELECT,"
	    " INSERT, UPDATE and DELETE on it",
	    err->native);
}

relmq_code relmq__lock_take(relmq__db *db, const char *name, int wait_s, bool *mine, relmq__error *err)
{
	relmq__error ignored;
	relmq__primaries cluster = RELMQ__ONE_PRIMARY;
	int64_t named = 0, end_ms = relmq__now_ms() + wait_s * INT64_C(1000);

	relmq_code code = relmq__db_cluster(db, &cluster, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(db, 0, &named, err, "SELECT GET_LOCK(%s, %d)", name, wait_s);
	*mine = named == 1;
	if (!*mine || cluster == RELMQ__ONE_PRIMARY)
		return code;

	code = take_lease(db, name, end_ms, mine, err);
	*mine = *mine && code == RELMQ_OK;
	if (!*mine) /* RELEASE_LOCK may fail: a lost session has lost its named locks anyway */
		(void) relmq__db_runf(db, NULL, &ignored, "DO RELEASE_LOCK(%s)", name);
	return code;
}

void relmq__lock_release(relmq__db *db, const char *name)
{
	relmq_code code = RELMQ_OK;
	unsigned tries = 0;

	for (bool again = db->leases != NULL; again; again = relmq__db_again(db, code, &tries, CONFLICT_TRIES))
		code = relmq__db_runf(db, NULL, NULL,
		    "DELETE FROM relmq_lock WHERE name = CAST(%s AS BINARY) AND owner = %s:bytes", name,
		    relmq__renewer_owner(db->leases));

	if (code == RELMQ_OK || db->class == RELMQ__DB_PERMANENT)
		code = relmq__db_runf(db, NULL, NULL, "DO RELEASE_LOCK(%s)", name);
	if (code != RELMQ_OK)
		relmq__db_close(db);
}

const char *relmq__lock_is_free(relmq__db *db, const char *name, char out[RELMQ__LOCK_SQL_SIZE])
{
	if (db->read_only)
		return "FALSE";

	int len = snprintf(out, RELMQ__LOCK_SQL_SIZE, "IS_FREE_LOCK(%s)", name);
	if (relmq__db_runf(db, NULL, NULL, "SELECT 1 FROM relmq_lock LIMIT 0") != RELMQ_OK)
		return db->class == RELMQ__DB_PERMANENT ? out : "FALSE"; /* only a cluster has relmq_lock */

	(void) snprintf(out + len, RELMQ__LOCK_SQL_SIZE - (size_t) len,
	    " AND CAST(%s AS BINARY) NOT IN (SELECT name FROM relmq_lock WHERE expires_at > NOW(6))", name);
	return out;
}

bool relmq__db_locks_show_liveness(relmq__db *db)
{
	relmq__error ignored;
	relmq__primaries cluster = RELMQ__ONE_PRIMARY;
	relmq_code code = relmq__db_cluster(db, &cluster, &ignored);
	if (code != RELMQ_OK || cluster != RELMQ__ONE_PRIMARY)
		return false;

	int64_t id = 0;
	code = relmq__db_number(db, 0, &id, &ignored, "SELECT 0 + CONNECTION_ID()");
	return code == RELMQ_OK && id == (int64_t) mysql_thread_id(db->mysql);
}
