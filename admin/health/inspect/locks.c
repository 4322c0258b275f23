/* admin/health/inspect/locks.c - provokes a lock wait to see who holds the lock.
 *
 * InnoDB shows the holder of a row lock only while another transaction waits for the row. So a second session waits for
 * a moment, and the first session reads which transaction blocks it. */
#include "admin/health/inspect/locks.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cell.h"
#include "base/error.h"
#include "base/fit.h"

enum {
	WAIT_MS = 300,
	FIRST_READ_MS = 20,
	NEXT_READ_MS = 110, /* InnoDB refreshes its tables only after 100 ms without a read */
	READS = 3,
};

enum { COL_CONNECTION, COL_ACCOUNT, COL_AGE };

static const char list_transactions[] = "SELECT trx_mysql_thread_id, trx_started, trx_rows_locked"
                                        " FROM information_schema.INNODB_TRX WHERE trx_rows_locked > 0"
                                        " ORDER BY trx_started";

/* MySQL refuses FOR UPDATE to an account that may only read. A shared lock still waits for every writer. */
static const char *strongest_lock(relmq__db *waiter)
{
	relmq__error ignored = {};
	int64_t none;
	relmq_code code =
	    relmq__db_number(waiter, 0, &none, &ignored, "SELECT id FROM message_outbox LIMIT 0 FOR UPDATE");
	return code == RELMQ_OK ? "FOR UPDATE" : "LOCK IN SHARE MODE";
}

/* Sends a locking read of the row, and does not wait for the answer. With autocommit, a lock that is granted ends at
 * once. */
static relmq_code begin_wait(relmq__db *waiter, uint64_t row_id, relmq__error *err)
{
	char select[80], sql[200];

	if (waiter->is_mariadb)
		(void) snprintf(
		    select, sizeof(select), "SET STATEMENT max_statement_time = 0.%03d FOR SELECT", WAIT_MS);
	else
		(void) snprintf(select, sizeof(select), "SELECT /*+ MAX_EXECUTION_TIME(%d) */", WAIT_MS);
	(void) snprintf(sql, sizeof(sql), "%s id FROM message_outbox WHERE id = %llu %s", select,
	    (unsigned long long) row_id, strongest_lock(waiter));

	relmq__db_announce_wait(waiter);
	if (mysql_send_query(waiter->mysql, sql, strlen(sql)) != 0)
		return relmq__db_fail(waiter, "waiting for a locked row", err);
	return RELMQ_OK;
}

/* Reads the answer to the locking read, or the server would log an aborted connection. */
static void end_wait(relmq__db *waiter)
{
	relmq__db_announce_wait(waiter);
	if (!mysql_read_query_result(waiter->mysql))
		mysql_free_result(mysql_store_result(waiter->mysql));
}

/* A transaction that only stands ahead in the lock's queue is left out. trx_started is in the system's time zone. */
static relmq_code read_blockers(relmq__db *db, int64_t waiter_id, MYSQL_RES **out, relmq__error *err)
{
	const char *id = db->is_mariadb ? "trx_id" : "engine_transaction_id";
	return relmq__db_askf(db, out, err,
	    "SELECT DISTINCT b.trx_mysql_thread_id, CONCAT(p.USER, '@', p.HOST),"
	    " GREATEST(0, TIMESTAMPDIFF(SECOND, b.trx_started, r.trx_started)) AS age FROM %s w"
	    " JOIN information_schema.INNODB_TRX r ON r.trx_id = w.requesting_%s"
	    " JOIN information_schema.INNODB_TRX b ON b.trx_id = w.blocking_%s"
	    " LEFT JOIN information_schema.PROCESSLIST p ON p.ID = b.trx_mysql_thread_id"
	    " WHERE r.trx_mysql_thread_id = %lld AND b.trx_rows_locked > 0 AND b.trx_state <> 'LOCK WAIT'"
	    " ORDER BY age DESC",
	    db->is_mariadb ? "information_schema.INNODB_LOCK_WAITS" : "performance_schema.data_lock_waits", id, id,
	    (long long) waiter_id);
}

/* KILL is named only for a single holder: MariaDB gives the id 0 to all transactions that have written nothing, so
 * one of several may not hold the lock. */
static void describe(MYSQL_ROW oldest, uint64_t count, relmq__lock_holder *out)
{
	unsigned long long connection = strtoull(oldest[COL_CONNECTION], NULL, 10);
	const char *account = oldest[COL_ACCOUNT] != NULL ? oldest[COL_ACCOUNT] : "?";
	relmq__age age = relmq__age_of(oldest[COL_AGE] != NULL ? strtoll(oldest[COL_AGE], NULL, 10) : -1);

	if (count > 1) {
		(void) relmq__fit_text(out->text, sizeof(out->text),
		    "%llu transactions may hold the lock; the oldest began %s ago on connection %llu (%s)",
		    (unsigned long long) count, age.text, connection, account);
	} else if (connection == 0) {
		(void) snprintf(out->text, sizeof(out->text),
		    "a transaction without a connection holds the lock, probably a prepared XA transaction");
		(void) snprintf(out->statement, sizeof(out->statement), "XA RECOVER");
	} else {
		out->connection = connection;
		(void) relmq__fit_text(out->text, sizeof(out->text),
		    "connection %llu (%s) holds the lock in a transaction that began %s ago; if its owner cannot end it,"
		    " KILL %llu rolls its work back",
		    connection, account, age.text, connection);
		(void) snprintf(out->statement, sizeof(out->statement),
		    "SELECT * FROM information_schema.PROCESSLIST WHERE id = %llu", connection);
	}
}

static relmq_code watch_waiter(relmq__db *db, int64_t waiter_id, relmq__lock_holder *out, relmq__error *err)
{
	for (int i = 0; i < READS; i++) {
		MYSQL_RES *res = NULL;
		(void) poll(NULL, 0, i == 0 ? FIRST_READ_MS : NEXT_READ_MS);

		relmq_code code = read_blockers(db, waiter_id, &res, err);
		if (code != RELMQ_OK)
			return code;

		uint64_t count = mysql_num_rows(res);
		if (count > 0)
			describe(mysql_fetch_row(res), count, out);
		mysql_free_result(res);
		if (count > 0)
			return RELMQ_OK;
	}

	return relmq__fail(err, RELMQ_ETIMEDOUT, 0, "the server shows no holder, so the lock may have just ended");
}

void relmq__lock_holder_find(relmq__db *db, uint64_t row_id, relmq__lock_holder *out)
{
	relmq__db waiter;
	relmq__error err = {};
	int64_t waiter_id = 0;

	memset(out, 0, sizeof(*out));
	(void) snprintf(out->statement, sizeof(out->statement), "%s", list_transactions);

	relmq_code code = relmq__db_open_any(&waiter, db->settings, 1, false, &err);
	if (code == RELMQ_OK)
		code = relmq__db_number(&waiter, 0, &waiter_id, &err, "SELECT CONNECTION_ID()");
	if (code == RELMQ_OK)
		code = begin_wait(&waiter, row_id, &err);
	if (code == RELMQ_OK) {
		code = watch_waiter(db, waiter_id, out, &err);
		end_wait(&waiter);
	}

	relmq__db_close(&waiter);

	if (code == RELMQ_OK)
		return;

	if (err.native == ER_SPECIFIC_ACCESS_DENIED_ERROR || err.native == ER_TABLEACCESS_DENIED_ERROR)
		(void) relmq__fit_text(out->text, sizeof(out->text),
		    "naming the lock's holder needs the right PROCESS%s",
		    db->is_mariadb ? "" : " and SELECT on performance_schema.data_lock_waits");
	else
		(void) relmq__fit_text(out->text, sizeof(out->text), "the lock's holder is not known: %s", err.text);
}
