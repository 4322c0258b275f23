/* consumer/handlers/sql/check.c - prepares a statement with placeholders, and judges the server's error. */
#include "consumer/handlers/sql/check.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"

static void add_placeholder(relmq__buf *out, const relmq__sql_part *param, void *count)
{
	(void) param;
	relmq__buf_add(out, "?", 1);
	*(unsigned long *) count += 1;
}

/* In a syntax error only the position matters, and the position follows the server's advice about manuals. */
static const char *what_counts(unsigned number, const char *text)
{
	const char *place = number == ER_PARSE_ERROR ? strstr(text, "near '") : NULL;
	return place != NULL ? place : text;
}

static relmq_code refused(relmq__db *db, relmq_error *err)
{
	relmq_error why = RELMQ_ERROR_INIT;
	unsigned number = mysql_errno(db->mysql);
	/* Some statements can be run but not prepared, and the limit of prepared statements may well be 0. */
	if (number == ER_UNSUPPORTED_PS || number == ER_MAX_PREPARED_STMT_COUNT_REACHED)
		return RELMQ_OK;
	relmq_code code = relmq__db_fail(db, "check a statement", &why);
	if (db->class != RELMQ__DB_PERMANENT) {
		if (err != NULL)
			*err = why;
		return code;
	}
	return relmq__fail_from(err, RELMQ_ECONFIG, RELMQ_F_FATAL, RELMQ_FROM_MYSQL, (int) number, "error %u: %s%s",
	    number, number == ER_PARSE_ERROR ? "syntax error " : "", what_counts(number, mysql_error(db->mysql)));
}

static relmq_code prepare(relmq__db *db, const relmq__buf *sql, unsigned long params, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	MYSQL_STMT *stmt = mysql_stmt_init(db->mysql);
	if (stmt == NULL)
		return relmq__fail_nomem(err);
	relmq__db_announce_wait(db);
	if (mysql_stmt_prepare(stmt, sql->data, (unsigned long) sql->len) != 0)
		code = refused(db, err);
	else if (mysql_stmt_param_count(stmt) != params)
		code = relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "'?' stands for nothing here; parameters have names, such as :msg_id");
	(void) mysql_stmt_close(stmt);
	return code;
}

relmq_code relmq__sql_check(relmq__db *db, const relmq__sql_template *t, relmq_error *err)
{
	relmq__buf sql = { 0 };
	unsigned long params = 0;
	relmq__sql_template_render(t, 0, t->count, &sql, add_placeholder, &params);
	relmq_code code = sql.failed ? relmq__fail_nomem(err) : prepare(db, &sql, params, err);
	relmq__buf_free(&sql);
	return code;
}
