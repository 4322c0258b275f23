/* db/guest.c - reads the state of the application's transaction from the client library. */
#include "db/guest.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "db/tls.h"

/* The capability CLIENT_SESSION_TRACK, for which the two client libraries have different names. */
constexpr unsigned long SESSION_TRACKING = 1UL << 23;

/* Uses the status flags that the server sends with every answer. With autocommit off, a transaction is always open. */
bool relmq__guest_in_transaction(const MYSQL *mysql)
{
	return (mysql->server_status & SERVER_STATUS_IN_TRANS) != 0 ||
	    (mysql->server_status & SERVER_STATUS_AUTOCOMMIT) == 0;
}

relmq_code relmq__guest_fail(
    const char *subject, unsigned number, const char *state, const char *text, relmq__error *err)
{
	unsigned retry = relmq__db_classify(number) != RELMQ__DB_PERMANENT ? RELMQ_F_RETRY : 0;
	(void) relmq__fail_from(
	    err, RELMQ_EDB, RELMQ_F_TX_LOST | retry, RELMQ_FROM_MYSQL, (int) number, "%s: %s", subject, text);
	if (err != NULL)
		(void) snprintf(err->sqlstate, sizeof(err->sqlstate), "%s", state);
	return RELMQ_EDB;
}

/* The flags are stale after an error, whose packet has none, also once a closed statement has cleared that error.
 * libmariadb reads no flags after a reset or a ping either. Each of these leaves no count of affected rows. */
relmq_code relmq__guest_refresh(MYSQL *mysql, const char *subject, unsigned *last_error, relmq__error *err)
{
	*last_error = mysql_errno(mysql);
	if (*last_error == 0 && mysql_affected_rows(mysql) != UINT64_MAX)
		return RELMQ_OK;

	unsigned before = mysql->server_status;
	relmq__db_clear_tls_errors();
	relmq__guest_hold(mysql);

	MYSQL_RES *rows = NULL;
	if (mysql_query(mysql, "SHOW ERRORS LIMIT 1") == 0)
		rows = mysql_store_result(mysql);
	if (mysql_errno(mysql) != 0) {
		mysql->server_status &= before;
		return relmq__guest_fail(subject, mysql_errno(mysql), mysql_sqlstate(mysql), mysql_error(mysql), err);
	}

	MYSQL_ROW row = rows != NULL && mysql_num_fields(rows) > 1 ? mysql_fetch_row(rows) : NULL;
	if (row != NULL && *last_error == 0)
		*last_error = (unsigned) relmq__field_number(row[1]);
	mysql_free_result(rows);
	return RELMQ_OK;
}

/* After a deadlock the transaction has ended, and the next statement would commit by itself. With autocommit off it
 * would begin a transaction that lacks the application's earlier changes. */
relmq_code relmq__guest_check(MYSQL *mysql, const char *subject, relmq__error *err)
{
	static const char ended[] = "an earlier error has ended the transaction: roll back";
	relmq__db_clear_tls_errors();

	unsigned last = mysql_errno(mysql);
	if (last == ER_LOCK_DEADLOCK || last == ER_CHECKREAD || last == ER_XA_RBDEADLOCK ||
	    last == ER_ERROR_DURING_COMMIT || last == RELMQ__ER_MYSQL_ROLLBACK_DURING_COMMIT)
		return relmq__guest_fail(subject, last, mysql_sqlstate(mysql), ended, err);

	bool had_begun = (mysql->server_status & SERVER_STATUS_IN_TRANS) != 0;
	relmq_code code = relmq__guest_refresh(mysql, subject, &last, err);
	if (code != RELMQ_OK)
		return code;

	if (had_begun && last != 0 && (mysql->server_status & SERVER_STATUS_IN_TRANS) == 0) {
		relmq__guest_hold(mysql); /* with the next line, so that a second call finds the same */
		mysql->affected_rows = UINT64_MAX;
		return relmq__guest_fail(subject, last, "40000", ended, err);
	}

	if (relmq__guest_in_transaction(mysql))
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ENOTX, 0,
	    "%s: no transaction is open on this connection; start one, so that this belongs to it", subject);
}

/* No client library reconnects while SERVER_STATUS_IN_TRANS is set. With autocommit off, a transaction is open before
 * the server reports that flag. */
void relmq__guest_hold(MYSQL *mysql)
{
	mysql->server_status |= SERVER_STATUS_IN_TRANS;
}

/* A proxy that passes no session tracking on lacks the capability, whatever the variable says. */
relmq_code relmq__guest_sees_use(MYSQL *mysql, bool *sees, relmq__error *err)
{
	relmq__db db = relmq__guest_session(mysql);
	int64_t is_tracked = 0;

	*sees = false;
	if ((mysql->server_capabilities & SESSION_TRACKING) == 0)
		return RELMQ_OK;

	relmq__guest_hold(mysql);
	relmq_code code = relmq__db_number(&db, 0, &is_tracked, err, "SELECT @@session.session_track_schema");
	*sees = code == RELMQ_OK && is_tracked != 0;
	return code == RELMQ_EDB && db.class == RELMQ__DB_PERMANENT ? RELMQ_OK : code;
}

relmq__db relmq__guest_session(MYSQL *mysql)
{
	const char *server = mysql_get_server_info(mysql);
	return (relmq__db){ .mysql = mysql, .is_mariadb = server != NULL && strstr(server, "MariaDB") != NULL };
}
