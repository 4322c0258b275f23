/* db/last_error.c - reads a session's last error from the server, by SHOW WARNINGS and GET DIAGNOSTICS. */
#include "db/last_error.h"

#include <stdio.h>
#include <string.h>

/* Copies the number and the text of the session's last error from the server into `error`. Returns the error's place
 * among the server's conditions, from 1; 0: there is no error. */
static unsigned read_first_error(relmq__db *db, NET *error)
{
	enum { LEVEL, NUMBER, TEXT };
	relmq__error ignored; /* the caller looks at the session's own error */
	MYSQL_RES *rows = NULL;
	if (relmq__db_askf(db, &rows, &ignored, "SHOW WARNINGS") != RELMQ_OK)
		return 0;

	unsigned place = 1;
	MYSQL_ROW row = mysql_fetch_row(rows);
	for (; row != NULL && strcmp(row[LEVEL], "Error") != 0; place++)
		row = mysql_fetch_row(rows);

	bool is_found = row != NULL;
	if (is_found) {
		error->last_errno = (unsigned) relmq__field_number(row[NUMBER]);
		(void) snprintf(error->last_error, sizeof(error->last_error), "%s", row[TEXT]);
	}

	mysql_free_result(rows);
	return is_found ? place : 0;
}

/* Only GET DIAGNOSTICS shows a SQLSTATE, and only through a variable. */
static void read_sqlstate(relmq__db *db, unsigned place, NET *error)
{
	relmq__error ignored; /* the error's number alone tells the cause in many cases */
	MYSQL_RES *rows = NULL;

	relmq_code code = relmq__db_runf(
	    db, NULL, &ignored, "GET DIAGNOSTICS CONDITION %u @relmq_sqlstate = RETURNED_SQLSTATE", place);
	if (code == RELMQ_OK)
		code = relmq__db_askf(db, &rows, &ignored, "SELECT COALESCE(@relmq_sqlstate, 'HY000')");

	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	(void) snprintf(error->sqlstate, sizeof(error->sqlstate), "%s", row != NULL ? row[0] : "HY000");
	mysql_free_result(rows);
}

/* Closing a statement leaves no count of affected rows. With such a count, the application's last statement has
 * succeeded. */
void relmq__db_recover_error(relmq__db *db)
{
	if (mysql_errno(db->mysql) != 0 || mysql_affected_rows(db->mysql) != UINT64_MAX)
		return;

	NET error = db->mysql->net;
	unsigned place = read_first_error(db, &error);
	if (place > 0)
		read_sqlstate(db, place, &error);

	/* If the session was lost meanwhile, that is the error to act on. */
	if (!relmq__db_is_outage(relmq__db_classify(mysql_errno(db->mysql))))
		relmq__db_put_error_back(db->mysql, &error);
}
