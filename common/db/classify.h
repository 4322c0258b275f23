/* db/classify.h - maps the error numbers of servers and client libraries to the caller's next action. Knows no
 * session. */
#ifndef RELMQ_DB_CLASSIFY_H
#define RELMQ_DB_CLASSIFY_H

#include <errmsg.h>
#include <mysqld_error.h>

#include "base/error.h"

/* The server errors that one of the two client libraries has no ER_* name for. */
enum {
	RELMQ__ER_NO_SUCH_INDEX = 1176,
	RELMQ__ER_MARIADB_DATA_OVERFLOW = 1916,
	RELMQ__ER_MARIADB_BAD_DATA = 1918,
	RELMQ__ER_MARIADB_RESULT_INCOMPLETE = 1931,
	RELMQ__ER_MARIADB_STATEMENT_TIMEOUT = 1969,
	RELMQ__ER_MYSQL_QUERY_TIMEOUT = 3024,
	RELMQ__ER_MYSQL_ROLLBACK_DURING_COMMIT = 3101,
	RELMQ__ER_MYSQL_LOCK_NOWAIT = 3572,
	RELMQ__ER_MYSQL_CLIENT_IDLE = 4031
};

/* What to do next, decided by the server's or client's error number, never by text. */
typedef enum relmq__db_class {
	RELMQ__DB_OK = 0,
	RELMQ__DB_RETRY_TX,  /* deadlock, lock wait, snapshot conflict: run the transaction again */
	RELMQ__DB_RECONNECT, /* connection lost or killed: reconnect and try again */
	RELMQ__DB_BACK_OFF,  /* server refuses for now: too many connections, disk full ... */
	RELMQ__DB_FAIL_OVER, /* read-only, not ready: leave this server for the next one    */
	RELMQ__DB_PERMANENT  /* the statement itself is wrong                               */
} relmq__db_class;

/** Error 4031 means "idle for too long" on MySQL and "no such trigger" on MariaDB. This function assumes MySQL;
 *  relmq__db_fail() knows the server. */
relmq__db_class relmq__db_classify(unsigned error_number);

/* Whose fault it is that a statement of a handler has failed. */
typedef enum relmq__db_cause {
	RELMQ__CAUSED_BY_UNKNOWN = 0,
	RELMQ__CAUSED_BY_MESSAGE, /* its data: the same statement would succeed with other values */
	RELMQ__CAUSED_BY_DATABASE /* the schema, the rights or the server: other values would fail too */
} relmq__db_cause;

/** The application's own SQL has raised the error, and may have given it any number. */
bool relmq__db_is_signal(const char *sqlstate);
/** For an error of the class RELMQ__DB_PERMANENT. `sqlstate` may be "". Code that has the session calls
 *  relmq__db_find_cause(), which knows one more. */
relmq__db_cause relmq__db_cause_of(unsigned error_number, const char *sqlstate);

/** The server ended a statement that took longer than the session, or the server's owner, allows. */
bool relmq__db_took_too_long(const relmq__error *err);
/** A statement gave up waiting for a lock of another session (or was told not to wait). A deadlock is not meant. */
bool relmq__db_met_lock(const relmq__error *err);
/** The server, or the account, has as many sessions as it may have. */
bool relmq__db_too_many_sessions(const relmq__error *err);
/** The server has refused a login's password, or knows no such account. */
bool relmq__db_refuses_password(const relmq__error *err);
/** The server has refused a login, for its password, its account or its database. */
bool relmq__db_refuses_login(const relmq__error *err);
/** True for the classes that mean an outage. An outage is not a message's fault, so no attempt is charged. */
bool relmq__db_is_outage(relmq__db_class c);

#endif
