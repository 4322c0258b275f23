/* db/server.c - one statement that uses every needed feature, and a message for each way it fails. */
#include "db/server.h"

#include <string.h>

#include "base/error.h"

static relmq_code fail_too_old(relmq__db *db, relmq_error *err)
{
	static const char sql[] = "SELECT VERSION()";
	MYSQL_RES *res = NULL;
	relmq_code code = relmq__db_query(db, sql, sizeof(sql) - 1, &res, err);
	if (code != RELMQ_OK)
		return code;
	MYSQL_ROW row = mysql_fetch_row(res);
	(void) relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
	    "database server %.80s is too old (%.60s): relmq needs MySQL 8.0.16 or MariaDB 10.6, or "
	    "later",
	    db->hosts.text, row != NULL && row[0] != NULL ? row[0] : "no version");
	mysql_free_result(res);
	return RELMQ_ESCHEMA;
}

/* The relay's statements need JSON_TABLE and SKIP LOCKED. Also, relmq's sessions are READ COMMITTED, and such sessions
 * may not write when the binary log holds statements (error 1665). */
relmq_code relmq__server_check(relmq__db *db, relmq_error *err)
{
	static const char sql[] = "SELECT @@log_bin AND @@binlog_format = 'STATEMENT'"
	                          " FROM (SELECT n FROM JSON_TABLE('[1]', '$[*]' COLUMNS"
	                          " (n INT PATH '$')) one) j"
	                          " FOR UPDATE SKIP LOCKED";
	int64_t by_statement = 0;
	relmq_error failure = RELMQ_ERROR_INIT;
	relmq_code code = relmq__db_number(db, sql, 0, &by_statement, &failure);
	if (code == RELMQ_EDB && failure.native == ER_PARSE_ERROR)
		return fail_too_old(db, err);
	if (code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT)
		return RELMQ_OK; /* a server without binlog_format; any other cause shows at the next statement */
	if (code != RELMQ_OK && err != NULL)
		*err = failure;
	if (code != RELMQ_OK || by_statement == 0)
		return code;
	return relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
	    "database server %.80s has binlog_format = STATEMENT, which refuses relmq's transactions: set "
	    "it to ROW or MIXED",
	    db->hosts.text);
}
