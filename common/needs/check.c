/* needs/check.c - prepares a statement for each table and right. The server checks both, although nothing runs. */
#include "needs/check.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "needs/tables.h"
#include "schema/migrate.h"

/* Sets *refusal to the server's error, if the table, the column or the right is missing. Any other lasting error says
 * nothing about them: a view may take no UPDATE, and max_prepared_stmt_count may be 0. */
static relmq_code try_right(
    relmq__db *db, const relmq__table_need *n, unsigned right, unsigned *refusal, relmq__error *err)
{
	char sql[128];
	if (right == RELMQ__SELECT)
		(void) snprintf(sql, sizeof(sql), "SELECT %s FROM %s", n->column, n->table);
	else if (right == RELMQ__INSERT)
		(void) snprintf(sql, sizeof(sql), "INSERT INTO %s (%s) VALUES (?)", n->table, n->column);
	else if (right == RELMQ__UPDATE)
		(void) snprintf(sql, sizeof(sql), "UPDATE %s SET %s = ? WHERE FALSE", n->table, n->column);
	else
		(void) snprintf(sql, sizeof(sql), "DELETE FROM %s WHERE FALSE", n->table);

	MYSQL_STMT *statement = mysql_stmt_init(db->mysql);
	if (statement == NULL)
		return relmq__fail_nomem(err);

	relmq__db_announce_wait(db);
	bool is_prepared = mysql_stmt_prepare(statement, sql, strlen(sql)) == 0;
	relmq_code code = is_prepared ? RELMQ_OK : relmq__db_fail(db, "check the account's rights", err);
	(void) mysql_stmt_close(statement);
	relmq__db_end_wait(db);

	if (code == RELMQ_OK || db->class != RELMQ__DB_PERMANENT)
		return code;
	if (relmq__db_is_refusal((unsigned) err->native))
		*refusal = (unsigned) err->native;
	return RELMQ_OK;
}

static relmq_code refuse_account(
    relmq__db *db, const relmq__table_need *first, unsigned tables, unsigned flags, relmq__error *err)
{
	relmq__buf grant = { 0 };
	MYSQL_RES *res = NULL;

	/* Only the server knows the account's host. */
	relmq_code code = relmq__db_askf(db, &res, err, "SELECT SUBSTRING_INDEX(CURRENT_USER(), '@', -1)");
	if (code != RELMQ_OK)
		return code;
	MYSQL_ROW host = mysql_fetch_row(res);
	relmq__table_need_add_grant(
	    &grant, first, db->settings->database, db->settings->user, host != NULL && host[0] != NULL ? host[0] : "%");
	mysql_free_result(res);

	if (tables > 1)
		code = relmq__fail(err, RELMQ_ESCHEMA, flags,
		    "the account lacks rights on %u tables, and `relmq setup --print grants` prints them all; begin with: %s",
		    tables, relmq__buf_text(&grant));
	else
		code = relmq__fail(err, RELMQ_ESCHEMA, flags, "the account lacks a right: %s", relmq__buf_text(&grant));
	relmq__buf_free(&grant);
	return code;
}

/* With `needs_tables`, a missing table or column is refused too. */
static relmq_code check(relmq__needer program, relmq__db *db, const relmq__settings *s, bool needs_tables,
    unsigned flags, relmq__error *err)
{
	relmq__table_need need, first_denied = {};
	unsigned denied_tables = 0;

	for (size_t at = 0; relmq__table_needs_next(program, s, &at, &need);) {
		unsigned refusal = 0;
		for (unsigned right = RELMQ__SELECT; right <= RELMQ__DELETE && refusal == 0; right *= 2) {
			relmq_code code =
			    (need.rights & right) != 0 ? try_right(db, &need, right, &refusal, err) : RELMQ_OK;
			if (code != RELMQ_OK)
				return code;
		}

		if (refusal == ER_NO_SUCH_TABLE && needs_tables)
			return relmq__fail(err, RELMQ_ESCHEMA, flags,
			    "database %s has no table %s: run `relmq setup`, but if the table was lost, restore it first",
			    db->settings->database, need.table);
		if (refusal == ER_BAD_FIELD_ERROR && needs_tables)
			return relmq__fail(err, RELMQ_ESCHEMA, flags,
			    "database %s has the table %s of an earlier release: run `relmq setup`",
			    db->settings->database, need.table);

		if (relmq__db_lacks_right(refusal) && denied_tables++ == 0)
			first_denied = need;
	}

	return denied_tables > 0 ? refuse_account(db, &first_denied, denied_tables, flags, err) : RELMQ_OK;
}

relmq_code relmq__rights_check(relmq__needer program, relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	return check(program, db, s, false, RELMQ_F_FATAL, err);
}

relmq_code relmq__needs_check(
    relmq__needs *needs, relmq__needer daemon, relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	uint64_t passed_at = atomic_load(&needs->passed_at), now = 1 + relmq__db_refusals();
	if (passed_at == now)
		return RELMQ_OK;

	relmq_code code = check(daemon, db, s, true, passed_at == 0 ? RELMQ_F_FATAL : RELMQ_F_RETRY, err);
	if (code == RELMQ_OK)
		atomic_store(&needs->passed_at, now);
	return code;
}

relmq_code relmq__needs_check_session(relmq__needs *needs, relmq__needer daemon, relmq__db *db,
    const relmq__settings *s, bool has_passed, relmq__error *err)
{
	relmq_code code = relmq__schema_check_version(db, has_passed, err);
	if (code != RELMQ_OK && err->native != ER_TABLEACCESS_DENIED_ERROR)
		return code;

	relmq_code named = relmq__needs_check(needs, daemon, db, s, err); /* after a refusal, it has the GRANT */
	return named != RELMQ_OK ? named : code;
}
