/* db/table_lock.c - the tries and pauses of a statement that needs a table for itself, and the search for the
 * transactions that are in its way. */
#include "db/table_lock.h"

#include <poll.h>
#include <stdio.h>

#include "base/cell.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/minmax.h"

enum {
	PATIENCE_MS = 1000 * RELMQ__TABLE_LOCK_PATIENCE_S,
	FIRST_PAUSE_MS = 2000,
	LONGEST_PAUSE_MS = 15000, /* well below the idle time after which the server drops the session */
	DRAIN_MS = 250,           /* lets the transactions that only waited behind the statement end */
	BLOCKERS_NAMED = 3
};

static void pause_for(int64_t ms)
{
	for (int64_t end_ms = relmq__now_ms() + ms; ms > 0; ms = end_ms - relmq__now_ms())
		(void) poll(NULL, 0, (int) ms);
}

/* --- the blockers ----------------------------------------------------------------------------- */

enum { COL_CONNECTION, COL_ACCOUNT, COL_AGE };

/* trx_started is in the system's time zone. */
#define TRANSACTION_AGE "TIMESTAMPDIFF(SECOND, x.trx_started, CONVERT_TZ(UTC_TIMESTAMP(), '+00:00', 'SYSTEM'))"

/* The connections that hold a metadata lock on the table. MariaDB lists none, unless its performance schema is on. */
static relmq_code find_holders(relmq__db *db, const char *table, MYSQL_RES **out)
{
	return relmq__db_askf(db, out, NULL,
	    "SELECT DISTINCT p.ID, CONCAT(p.USER, '@', p.HOST), IFNULL(" TRANSACTION_AGE ", p.TIME) AS age"
	    " FROM performance_schema.metadata_locks l"
	    " JOIN performance_schema.threads t ON t.thread_id = l.owner_thread_id"
	    " JOIN information_schema.PROCESSLIST p ON p.ID = t.processlist_id"
	    " LEFT JOIN information_schema.INNODB_TRX x ON x.trx_mysql_thread_id = p.ID"
	    " WHERE l.object_type = 'TABLE' AND l.lock_status = 'GRANTED' AND l.object_schema = DATABASE()"
	    " AND l.object_name = %s:text HAVING age > 0 ORDER BY age DESC LIMIT %d",
	    table, BLOCKERS_NAMED);
}

/* The transactions that were open during the wait, first those of this database. Any of them may hold the lock. */
static relmq_code find_old_transactions(relmq__db *db, MYSQL_RES **out, relmq__error *err)
{
	return relmq__db_askf(db, out, err,
	    "SELECT x.trx_mysql_thread_id, CONCAT(p.USER, '@', p.HOST), " TRANSACTION_AGE " AS age"
	    " FROM information_schema.INNODB_TRX x"
	    " LEFT JOIN information_schema.PROCESSLIST p ON p.ID = x.trx_mysql_thread_id"
	    " WHERE " TRANSACTION_AGE " > 0 ORDER BY p.DB <=> DATABASE() DESC, age DESC LIMIT %d",
	    BLOCKERS_NAMED);
}

static void add_connections(relmq__buf *out, MYSQL_RES *res, const char *before, const char *between)
{
	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL; before = between) {
		relmq__age age = relmq__age_of(relmq__field_number(row[COL_AGE]));
		if (row[COL_ACCOUNT] == NULL)
			relmq__buf_addf(out, "%sa prepared XA transaction (for %s; see XA RECOVER)", before, age.text);
		else
			relmq__buf_addf(out, "%sconnection %s (%s, for %s)", before, row[COL_CONNECTION],
			    row[COL_ACCOUNT], age.text);
	}
}

/* Appends the words that follow "TABLE is in use". */
static void add_blockers(relmq__db *db, const char *table, relmq__buf *out)
{
	MYSQL_RES *res = NULL;
	relmq__error err = {};

	if (table != NULL) {
		if (find_holders(db, table, &res) == RELMQ_OK)
			add_connections(out, res, " by ", " and ");
		mysql_free_result(res);
	}
	if (out->len > 0)
		return;

	if (find_old_transactions(db, &res, &err) == RELMQ_OK)
		add_connections(out, res, ", probably by ", " or ");
	mysql_free_result(res);

	if (err.native == ER_SPECIFIC_ACCESS_DENIED_ERROR)
		relmq__buf_adds(out,
		    " by a transaction, which an account with the right PROCESS finds by"
		    " SELECT trx_mysql_thread_id, trx_started FROM information_schema.INNODB_TRX");
	else if (out->len == 0)
		relmq__buf_adds(out, " by a transaction that has just ended, or by LOCK TABLES or a backup's lock");
}

void relmq__db_log_blockers(relmq__db *db, const char *what, const char *table)
{
	relmq__buf blockers = { 0 };
	relmq__db_class class = db->class;

	pause_for(DRAIN_MS);
	add_blockers(db, table, &blockers);
	LOG_WARN("schema", "%s is in use%s; its other users go first, and relmq tries again", what,
	    blockers.len > 0 ? blockers.data : "");

	relmq__buf_free(&blockers);
	db->class = class;
}

/* --- the tries -------------------------------------------------------------------------------- */

/* DDL also waits for InnoDB's lock on the table, which a prepared XA transaction holds without a metadata lock. */
static relmq_code limit_waits(relmq__db *db, unsigned seconds, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "SET SESSION lock_wait_timeout = %u, SESSION innodb_lock_wait_timeout = %u", seconds, seconds);
}

/* A failure of `sql` keeps its error and its class. */
static relmq_code try_once(relmq__db *db, const char *sql, relmq__error *err)
{
	relmq_code code = limit_waits(db, 1, err);
	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err, "%s", sql);
	if (code == RELMQ_OK)
		return limit_waits(db, db->lock_wait_s, err);

	relmq__db_class class = db->class;
	if (!relmq__db_is_outage(class))
		(void) limit_waits(db, db->lock_wait_s, NULL);
	db->class = class;
	return code;
}

/* Not for every conflict: a statement that an administrator has ended by KILL QUERY must not come again. */
static bool was_in_use(const relmq__error *err)
{
	return relmq__db_met_lock(err) || (err->code == RELMQ_EDB && err->native == ER_LOCK_DEADLOCK);
}

relmq_code relmq__db_run_exclusive(relmq__db *db, const char *table, const char *sql, relmq__error *err)
{
	char what[RELMQ__ERROR_TEXT_SIZE];
	relmq__error failure = {};
	int64_t pause_ms = FIRST_PAUSE_MS, began_ms = relmq__now_ms();
	if (sql == NULL)
		return relmq__fail_nomem(err);

	(void) relmq__fit_text(what, sizeof(what), "%s.%s", db->settings->database, table);
	relmq_code code = try_once(db, sql, &failure);
	while (code != RELMQ_OK && was_in_use(&failure)) {
		relmq__db_log_blockers(db, what, table);
		pause_for(RELMQ_FAIL_NUMBER("table_lock.pause_ms", pause_ms));
		pause_ms = relmq__min(2 * pause_ms, LONGEST_PAUSE_MS);

		if (relmq__now_ms() - began_ms >= RELMQ_FAIL_NUMBER("table_lock.patience_ms", PATIENCE_MS)) {
			(void) relmq__fit_text(failure.text, sizeof(failure.text),
			    "%s has been in use for %s: repeat the command when that transaction has ended", what,
			    relmq__age_of((relmq__now_ms() - began_ms) / 1000).text);
			break;
		}
		code = try_once(db, sql, &failure);
	}

	if (code != RELMQ_OK && err != NULL)
		*err = failure;
	return code;
}
