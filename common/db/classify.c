/* db/classify.c - the tables of error numbers and SQLSTATEs, with the class and the cause of each. */
#include "db/classify.h"

#include <stddef.h>
#include <string.h>

/* Numbers from 2000 to 2999 come from the client library, the others from the server. A number that is not listed is
 * RELMQ__DB_PERMANENT. That includes 1153 (packet too large) and 1038 (a row is too large for the sort buffer): the
 * statement would meet the same limit again. */
static const struct {
	unsigned number;
	relmq__db_class class;
} known_errors[] = {
	{ 1020, RELMQ__DB_RETRY_TX },  /* record changed since last read: snapshot conflict   */
	{ 1180, RELMQ__DB_RETRY_TX },  /* error during COMMIT                                 */
	{ 1205, RELMQ__DB_RETRY_TX },  /* lock wait timeout                                   */
	{ 1213, RELMQ__DB_RETRY_TX },  /* deadlock                                            */
	{ 1317, RELMQ__DB_RETRY_TX },  /* query interrupted: KILL QUERY                       */
	{ 1614, RELMQ__DB_RETRY_TX },  /* XA deadlock                                         */
	{ 1689, RELMQ__DB_RETRY_TX },  /* wait on a lock was aborted                          */
	{ 3101, RELMQ__DB_RETRY_TX },  /* group replication rolled back at COMMIT             */
	{ 3572, RELMQ__DB_RETRY_TX },  /* NOWAIT                                              */
	{ 1043, RELMQ__DB_RECONNECT }, /* bad handshake                                       */
	{ 1053, RELMQ__DB_RECONNECT }, /* server shutdown in progress                         */
	{ 1080, RELMQ__DB_RECONNECT }, /* forcing close of thread                             */
	{ 1152, RELMQ__DB_RECONNECT }, /* aborted connection                                  */
	{ 1184, RELMQ__DB_RECONNECT }, /* new aborting connection                             */
	{ 1835, RELMQ__DB_RECONNECT }, /* malformed packet                                    */
	{ 1927, RELMQ__DB_RECONNECT }, /* connection was killed (MariaDB)                     */
	{ 2002, RELMQ__DB_RECONNECT }, /* cannot connect: socket                              */
	{ 2003, RELMQ__DB_RECONNECT }, /* cannot connect: TCP                                 */
	{ 2004, RELMQ__DB_RECONNECT }, /* cannot create TCP socket                            */
	{ 2005, RELMQ__DB_RECONNECT }, /* unknown host: name service may come back            */
	{ 2006, RELMQ__DB_RECONNECT }, /* gone away                                           */
	{ 2012, RELMQ__DB_RECONNECT }, /* handshake                                           */
	{ 2013, RELMQ__DB_RECONNECT }, /* lost connection                                     */
	{ 2014, RELMQ__DB_RECONNECT }, /* out of sync: this connection cannot be used again   */
	{ 2026, RELMQ__DB_RECONNECT }, /* TLS                                                 */
	{ 2027, RELMQ__DB_RECONNECT }, /* malformed packet                                    */
	{ 2055, RELMQ__DB_RECONNECT }, /* lost connection, with the system's number           */
	{ 3169, RELMQ__DB_RECONNECT }, /* session was killed (MySQL)                          */
	{ 4031, RELMQ__DB_RECONNECT }, /* idle for too long (MySQL; see relmq__db_fail)       */
	{ 1021, RELMQ__DB_BACK_OFF },  /* disk full                                           */
	{ 1026, RELMQ__DB_BACK_OFF },  /* error writing file                                  */
	{ 1030, RELMQ__DB_BACK_OFF },  /* error from the storage engine: no space, mostly     */
	{ 1037, RELMQ__DB_BACK_OFF },  /* out of memory                                       */
	{ 1040, RELMQ__DB_BACK_OFF },  /* too many connections                                */
	{ 1041, RELMQ__DB_BACK_OFF },  /* out of resources                                    */
	{ 1042, RELMQ__DB_BACK_OFF },  /* server cannot resolve the client's host name */
	{ 1114, RELMQ__DB_BACK_OFF },  /* table is full: disk or temporary space              */
	{ 1129, RELMQ__DB_BACK_OFF },  /* host is blocked                                     */
	{ 1135, RELMQ__DB_BACK_OFF },  /* cannot create a thread                              */
	{ 1203, RELMQ__DB_BACK_OFF },  /* too many connections of this user                   */
	{ 1206, RELMQ__DB_BACK_OFF },  /* lock table is full                                  */
	{ 1226, RELMQ__DB_BACK_OFF },  /* quota of this user                                  */
	{ 1637, RELMQ__DB_BACK_OFF },  /* too many transactions                               */
	{ 1969, RELMQ__DB_BACK_OFF },  /* statement time-out (MariaDB)                        */
	{ 2008, RELMQ__DB_BACK_OFF },  /* client out of memory                                */
	{ 3024, RELMQ__DB_BACK_OFF },  /* statement time-out (MySQL)                          */
	{ 1047, RELMQ__DB_FAIL_OVER }, /* Galera: node is not ready                           */
	{ 1290, RELMQ__DB_FAIL_OVER }, /* --read-only                                         */
	{ 1792, RELMQ__DB_FAIL_OVER }, /* read-only transaction                               */
	{ 1836, RELMQ__DB_FAIL_OVER }, /* read-only mode                                      */
	{ 3032, RELMQ__DB_FAIL_OVER }, /* offline mode                                        */
	{ 3100, RELMQ__DB_FAIL_OVER }, /* group replication refuses the transaction           */
};

relmq__db_class relmq__db_classify(unsigned error_number)
{
	if (error_number == 0)
		return RELMQ__DB_OK;
	if (error_number >= 1155 && error_number <= 1161)
		return RELMQ__DB_RECONNECT; /* network errors */

	for (size_t i = 0; i < sizeof(known_errors) / sizeof(known_errors[0]); i++)
		if (known_errors[i].number == error_number)
			return known_errors[i].class;
	return RELMQ__DB_PERMANENT;
}

/* The errors whose SQLSTATE is a general one, HY000 or 42000, or points to the wrong cause. A syntax error has no known
 * cause: a value can give one too, such as "a@b" in a full-text search. */
static const struct {
	unsigned number;
	relmq__db_cause cause;
} causes_by_number[] = {
	{ 1038, RELMQ__CAUSED_BY_MESSAGE },  /* a row is too large for the sort buffer */
	{ 1118, RELMQ__CAUSED_BY_MESSAGE },  /* row size too large */
	{ 1139, RELMQ__CAUSED_BY_MESSAGE },  /* invalid regular expression */
	{ 1172, RELMQ__CAUSED_BY_MESSAGE },  /* SELECT .. INTO has found several rows */
	{ 1260, RELMQ__CAUSED_BY_MESSAGE },  /* GROUP_CONCAT() was cut */
	{ 1300, RELMQ__CAUSED_BY_MESSAGE },  /* invalid character string */
	{ 1301, RELMQ__CAUSED_BY_MESSAGE },  /* a result is larger than max_allowed_packet */
	{ 1366, RELMQ__CAUSED_BY_MESSAGE },  /* incorrect value for a column */
	{ 1369, RELMQ__CAUSED_BY_MESSAGE },  /* a view's CHECK OPTION */
	{ 1411, RELMQ__CAUSED_BY_MESSAGE },  /* incorrect value for a function */
	{ 1525, RELMQ__CAUSED_BY_MESSAGE },  /* incorrect date or time */
	{ 1644, RELMQ__CAUSED_BY_MESSAGE },  /* SIGNAL */
	{ 3819, RELMQ__CAUSED_BY_MESSAGE },  /* CHECK constraint (MySQL) */
	{ 3854, RELMQ__CAUSED_BY_MESSAGE },  /* a string cannot be converted (MySQL) */
	{ 3988, RELMQ__CAUSED_BY_MESSAGE },  /* a parameter cannot be converted (MySQL) */
	{ 4037, RELMQ__CAUSED_BY_MESSAGE },  /* a JSON text ends early (MariaDB) */
	{ 4038, RELMQ__CAUSED_BY_MESSAGE },  /* a JSON text is invalid (MariaDB) */
	{ 144, RELMQ__CAUSED_BY_DATABASE },  /* a table has crashed, and its repair has failed */
	{ 145, RELMQ__CAUSED_BY_DATABASE },  /* a table has crashed */
	{ 167, RELMQ__CAUSED_BY_DATABASE },  /* an AUTO_INCREMENT column has run out (MariaDB) */
	{ 1467, RELMQ__CAUSED_BY_DATABASE }, /* one of 64 bits has run out */
	{ 1036, RELMQ__CAUSED_BY_DATABASE }, /* a table is read-only */
	{ 1044, RELMQ__CAUSED_BY_DATABASE }, /* access to a database is denied */
	{ 1049, RELMQ__CAUSED_BY_DATABASE }, /* unknown database */
	{ 1052, RELMQ__CAUSED_BY_DATABASE }, /* a column's name is ambiguous */
	{ 1055, RELMQ__CAUSED_BY_DATABASE }, /* a column is not in GROUP BY */
	{ 1142, RELMQ__CAUSED_BY_DATABASE }, /* a command is denied */
	{ 1143, RELMQ__CAUSED_BY_DATABASE }, /* access to a column is denied */
	{ 1176, RELMQ__CAUSED_BY_DATABASE }, /* unknown index */
	{ 1191, RELMQ__CAUSED_BY_DATABASE }, /* a FULLTEXT index is missing */
	{ 1194, RELMQ__CAUSED_BY_DATABASE }, /* a table has crashed */
	{ 1222, RELMQ__CAUSED_BY_DATABASE }, /* two SELECTs have different numbers of columns */
	{ 1227, RELMQ__CAUSED_BY_DATABASE }, /* a privilege is missing */
	{ 1241, RELMQ__CAUSED_BY_DATABASE }, /* an operand has the wrong number of columns */
	{ 1288, RELMQ__CAUSED_BY_DATABASE }, /* a view is not updatable */
	{ 1305, RELMQ__CAUSED_BY_DATABASE }, /* unknown routine */
	{ 1318, RELMQ__CAUSED_BY_DATABASE }, /* a routine has another number of arguments */
	{ 1328, RELMQ__CAUSED_BY_DATABASE }, /* a FETCH has another number of variables */
	{ 1347, RELMQ__CAUSED_BY_DATABASE }, /* a table has become a view, or the reverse */
	{ 1348, RELMQ__CAUSED_BY_DATABASE }, /* a column of a view is not updatable */
	{ 1356, RELMQ__CAUSED_BY_DATABASE }, /* a view has lost a table, a column or a right */
	{ 1364, RELMQ__CAUSED_BY_DATABASE }, /* a column has no default */
	{ 1370, RELMQ__CAUSED_BY_DATABASE }, /* access to a routine is denied */
	{ 1393, RELMQ__CAUSED_BY_DATABASE }, /* a write changes several tables of a view */
	{ 1394, RELMQ__CAUSED_BY_DATABASE }, /* an INSERT into a view of several tables names no columns */
	{ 1395, RELMQ__CAUSED_BY_DATABASE }, /* a DELETE from such a view */
	{ 1412, RELMQ__CAUSED_BY_DATABASE }, /* a table has changed during the transaction */
	{ 1414, RELMQ__CAUSED_BY_DATABASE }, /* an argument has become an OUT parameter */
	{ 1423, RELMQ__CAUSED_BY_DATABASE }, /* a column below a view has no default */
	{ 1442, RELMQ__CAUSED_BY_DATABASE }, /* a trigger writes its own table */
	{ 1449, RELMQ__CAUSED_BY_DATABASE }, /* a DEFINER does not exist */
	{ 1471, RELMQ__CAUSED_BY_DATABASE }, /* a view is not insertable */
	{ 1526, RELMQ__CAUSED_BY_DATABASE }, /* a table lacks the partition for a value */
	{ 1630, RELMQ__CAUSED_BY_DATABASE }, /* unknown function */
	{ 1712, RELMQ__CAUSED_BY_DATABASE }, /* an index is corrupt */
	{ 1735, RELMQ__CAUSED_BY_DATABASE }, /* unknown partition */
	{ 1785, RELMQ__CAUSED_BY_DATABASE }, /* a table without transactions is written, with GTIDs (MySQL) */
	{ 1812, RELMQ__CAUSED_BY_DATABASE }, /* a tablespace is missing */
	{ 1814, RELMQ__CAUSED_BY_DATABASE }, /* a tablespace was discarded */
	{ 1906, RELMQ__CAUSED_BY_DATABASE }, /* a value for a generated column (MariaDB) */
	{ 3105, RELMQ__CAUSED_BY_DATABASE }, /* a value for a generated column (MySQL) */
	{ 4084, RELMQ__CAUSED_BY_DATABASE }, /* a sequence has run out (MariaDB) */
};

/* The first entry that a SQLSTATE begins with counts. */
static const struct {
	const char *prefix;
	relmq__db_cause cause;
} causes_by_state[] = {
	{ "01", RELMQ__CAUSED_BY_MESSAGE },     /* a warning that strict mode makes an error: a truncated value */
	{ "02", RELMQ__CAUSED_BY_MESSAGE },     /* no row was found */
	{ "20", RELMQ__CAUSED_BY_MESSAGE },     /* no branch of a CASE fits */
	{ "21S01", RELMQ__CAUSED_BY_DATABASE }, /* the number of values differs from that of the columns */
	{ "21", RELMQ__CAUSED_BY_MESSAGE },     /* a subquery has several rows */
	{ "22", RELMQ__CAUSED_BY_MESSAGE },     /* a value is too long, out of range or invalid */
	{ "23", RELMQ__CAUSED_BY_MESSAGE },     /* a unique key, a foreign key, NOT NULL or a CHECK */
	{ "44", RELMQ__CAUSED_BY_MESSAGE },     /* a view's CHECK OPTION */
	{ "28", RELMQ__CAUSED_BY_DATABASE },    /* access is denied */
	{ "3D", RELMQ__CAUSED_BY_DATABASE },    /* no database */
	{ "42S", RELMQ__CAUSED_BY_DATABASE },   /* an unknown table or column */
};

bool relmq__db_is_signal(const char *sqlstate)
{
	return strncmp(sqlstate, "45", 2) == 0;
}

relmq__db_cause relmq__db_cause_of(unsigned error_number, const char *sqlstate)
{
	if (relmq__db_is_signal(sqlstate))
		return RELMQ__CAUSED_BY_MESSAGE;

	for (size_t i = 0; i < sizeof(causes_by_number) / sizeof(causes_by_number[0]); i++)
		if (causes_by_number[i].number == error_number)
			return causes_by_number[i].cause;

	for (size_t i = 0; i < sizeof(causes_by_state) / sizeof(causes_by_state[0]); i++)
		if (strncmp(sqlstate, causes_by_state[i].prefix, strlen(causes_by_state[i].prefix)) == 0)
			return causes_by_state[i].cause;
	return RELMQ__CAUSED_BY_UNKNOWN;
}

bool relmq__db_took_too_long(const relmq__error *err)
{
	return err->native == RELMQ__ER_MYSQL_QUERY_TIMEOUT || err->native == RELMQ__ER_MARIADB_STATEMENT_TIMEOUT;
}

bool relmq__db_met_lock(const relmq__error *err)
{
	return err->code == RELMQ_EDB &&
	    (err->native == ER_LOCK_WAIT_TIMEOUT || err->native == RELMQ__ER_MYSQL_LOCK_NOWAIT);
}

bool relmq__db_too_many_sessions(const relmq__error *err)
{
	return err->code == RELMQ_EDB &&
	    (err->native == ER_CON_COUNT_ERROR || err->native == ER_TOO_MANY_USER_CONNECTIONS ||
	        err->native == ER_USER_LIMIT_REACHED);
}

bool relmq__db_refuses_password(const relmq__error *err)
{
	return err->code == RELMQ_EDB &&
	    (err->native == ER_ACCESS_DENIED_ERROR || err->native == ER_ACCESS_DENIED_NO_PASSWORD_ERROR);
}

bool relmq__db_refuses_login(const relmq__error *err)
{
	enum { MYSQL_LOCKED = 3118, MYSQL_LOCKED_BY_FAILURES = 3955, MARIADB_BLOCKED = 4150, MARIADB_LOCKED = 4151 };
	static const int numbers[] = { ER_DBACCESS_DENIED_ERROR, ER_BAD_DB_ERROR, ER_HOST_NOT_PRIVILEGED,
		ER_MUST_CHANGE_PASSWORD, ER_MUST_CHANGE_PASSWORD_LOGIN, MYSQL_LOCKED, MYSQL_LOCKED_BY_FAILURES,
		MARIADB_BLOCKED, MARIADB_LOCKED };

	for (size_t i = 0; err->code == RELMQ_EDB && i < sizeof(numbers) / sizeof(numbers[0]); i++)
		if (err->native == numbers[i])
			return true;
	return relmq__db_refuses_password(err);
}

bool relmq__db_is_outage(relmq__db_class c)
{
	return c == RELMQ__DB_RECONNECT || c == RELMQ__DB_BACK_OFF || c == RELMQ__DB_FAIL_OVER;
}
