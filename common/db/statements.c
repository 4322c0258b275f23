/* db/statements.c - runs statements and transactions on an open session. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "db/multi_query.h"

/* Returns the first words of a statement, without values, which may be secret. */
static const char *summary(const char *sql, size_t len, char *out, size_t size)
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_.` ";
	size_t n = 0;
	while (n < len && n < size && sql[n] != '\0' && strchr(plain, sql[n]) != NULL)
		n++;

	bool is_too_long = n == size;
	while (is_too_long && n > 0 && sql[n - 1] != ' ')
		n--;
	while (n > 0 && sql[n - 1] == ' ')
		n--;

	(void) snprintf(out, size, "%.*s", (int) n, sql);
	return n > 0 ? out : "statement";
}

relmq_code relmq__db_fail_statement(relmq__db *db, const char *sql, size_t len, relmq__error *err)
{
	char doing[64];
	relmq__db_end_wait(db);
	return relmq__db_fail(db, summary(sql, len, doing, sizeof(doing)), err);
}

/* On a read-only server the open transaction is rolled back, as the server does when it refuses a COMMIT. */
relmq_code relmq__db_confirm_writable(relmq__db *db, const char *sql, size_t len, relmq__error *err)
{
	static const char rollback[] = "ROLLBACK";
	relmq__db_announce_wait(db);
	relmq__answer answer = relmq__writable_ask(&db->writable, db->mysql);

	if (answer == RELMQ__NO_ANSWER)
		return relmq__db_fail_statement(db, sql, len, err);

	if (answer == RELMQ__READ_ONLY)
		(void) mysql_real_query(db->mysql, rollback, sizeof(rollback) - 1);
	relmq__db_end_wait(db);

	if (answer == RELMQ__WRITABLE)
		return RELMQ_OK;
	return relmq__db_fail_read_only(db, db->hosts.text, err);
}

/* An open session gets a GRANT for its whole database only when it chooses that database again. The delay leaves the
 * refusal's diagnostics to those who read them. A failure here shows at the next statement. */
static void take_new_rights(relmq__db *db)
{
	enum { DELAY_MS = 500 };
	if (db->denied_ms == 0 || db->mysql == NULL || db->settings == NULL)
		return;
	if (relmq__now_ms() < db->denied_ms + DELAY_MS || (db->mysql->server_status & SERVER_STATUS_IN_TRANS) != 0)
		return;

	db->denied_ms = 0;
	relmq__db_announce_wait(db);
	(void) mysql_select_db(db->mysql, db->settings->database);
	relmq__db_end_wait(db);
}

relmq_code relmq__db_prepare_to_send(relmq__db *db, const char *sql, size_t len, relmq__error *err)
{
	take_new_rights(db);

	relmq_code code = relmq__db_restore_level(db, sql, len, err);
	if (code == RELMQ_OK && db->mysql != NULL && relmq__writable_due(&db->writable, db->mysql))
		code = relmq__db_confirm_writable(db, sql, len, err);
	if (code != RELMQ_OK)
		return code;

	db->used_ms = relmq__now_ms();
	if (len > 4 && memcmp(sql, "SET ", 4) == 0)
		db->state.count = 0;

	relmq__db_announce_wait(db);
	if (db->mysql == NULL)
		return relmq__db_fail_statement(db, sql, len, err);
	return RELMQ_OK;
}

relmq_code relmq__db_send(relmq__db *db, const char *sql, size_t len, relmq__error *err)
{
	relmq_code code = relmq__db_prepare_to_send(db, sql, len, err);
	if (code != RELMQ_OK)
		return code;

	if (mysql_real_query(db->mysql, sql, (unsigned long) len) != 0)
		return relmq__db_fail_statement(db, sql, len, err);
	return RELMQ_OK;
}

/* The columns are counted first, because the client library forgets them when it loses the connection. */
bool relmq__db_store(MYSQL *mysql, MYSQL_RES **rows)
{
	bool has_columns = mysql_field_count(mysql) > 0;
	*rows = mysql_store_result(mysql);
	return *rows != NULL || !has_columns;
}

int relmq__db_next_result(MYSQL *mysql)
{
	return mysql_more_results(mysql) ? mysql_next_result(mysql) : -1;
}

/* Reads every result (a CALL has several). An unread result would be taken for the result of the next statement. */
static relmq_code execute(relmq__db *db, const char *sql, size_t len, uint64_t *affected, relmq__error *err)
{
	uint64_t rows = 0;
	bool guarded = db->mysql != NULL && relmq__writable_guards(&db->writable, db->mysql, sql, len);
	relmq_code code = guarded ? relmq__db_confirm_writable(db, sql, len, err) : RELMQ_OK;
	if (code == RELMQ_OK)
		code = relmq__db_send(db, sql, len, err);

	for (int more = 0; code == RELMQ_OK && more == 0;) {
		MYSQL_RES *res;
		if (!relmq__db_store(db->mysql, &res))
			return relmq__db_fail_statement(db, sql, len, err);
		if (res == NULL)
			rows = (uint64_t) mysql_affected_rows(db->mysql);
		mysql_free_result(res);

		more = relmq__db_next_result(db->mysql);
		if (more > 0)
			code = relmq__db_fail_statement(db, sql, len, err);
	}
	relmq__db_end_wait(db);

	if (code == RELMQ_OK && guarded && !db->writable.may_lose)
		code = relmq__db_confirm_writable(db, sql, len, err);
	if (code == RELMQ_OK && affected != NULL)
		*affected = rows;
	return code;
}

relmq_code relmq__db_run(relmq__db *db, const relmq__buf *sql, uint64_t *affected, relmq__error *err)
{
	return sql->failed ? relmq__fail_nomem(err) : execute(db, sql->data, sql->len, affected, err);
}

relmq_code relmq__db_runf(relmq__db *db, uint64_t *affected, relmq__error *err, const char *fmt, ...)
{
	relmq__buf sql = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&sql, fmt);
	relmq_code code = relmq__db_run(db, &sql, affected, err);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__db_run_short_wait(relmq__db *db, const relmq__buf *sql, uint64_t *affected, relmq__error *err)
{
	char restore[64];
	relmq__multi_query multi = { .commits = db->mysql != NULL &&
		    relmq__writable_guards(&db->writable, db->mysql, sql->data, sql->len) };

	(void) snprintf(restore, sizeof(restore), "SET SESSION innodb_lock_wait_timeout = %u", db->lock_wait_s);
	(void) relmq__multi_query_say(&multi, "SET SESSION innodb_lock_wait_timeout = 1");
	size_t at = relmq__multi_query_add(&multi, sql, RELMQ__MULTI_PLAIN);
	(void) relmq__multi_query_say(&multi, restore);

	relmq_code code = relmq__multi_query_run(db, &multi, err);
	if (code == RELMQ_OK && affected != NULL)
		*affected = multi.results[at].affected;
	bool has_short_wait = multi.done > 0 && multi.done < multi.count;
	relmq__multi_query_free(&multi);

	if (!has_short_wait || (code == RELMQ_EDB && db->class == RELMQ__DB_RECONNECT))
		return code;
	relmq_code restored = execute(db, restore, strlen(restore), NULL, err);
	return restored == RELMQ_OK ? code : restored;
}

relmq_code relmq__db_inserted(
    const relmq__db *db, const relmq__buf *sql, uint64_t affected, bool *inserted, relmq__error *err)
{
	char doing[64];
	*inserted = affected == 1;
	if (*inserted && mysql_warning_count(db->mysql) > 0)
		return relmq__fail(err, RELMQ_EINTERNAL, 0, "%s: the table changed a value",
		    summary(sql->data, sql->len, doing, sizeof(doing)));
	return RELMQ_OK;
}

relmq_code relmq__db_check_size(relmq__db *db, size_t len, relmq__error *err)
{
	enum { ALWAYS = 1 << 20, HEAD_ROOM = 64 }; /* every server's default limit is above ALWAYS */
	int64_t max = (int64_t) db->together.max_packet;
	if (max == 0 && len <= ALWAYS)
		return RELMQ_OK;

	relmq_code code =
	    max > 0 ? RELMQ_OK : relmq__db_number(db, INT64_MAX, &max, err, "SELECT @@max_allowed_packet");
	if (code != RELMQ_OK || (uint64_t) len + HEAD_ROOM <= (uint64_t) max)
		return code;

	return relmq__fail(err, RELMQ_ETOOBIG, 0,
	    "%zu bytes of SQL do not fit into the server's max_allowed_packet of %lld", len, (long long) max);
}

/* `take` is mysql_store_result or mysql_use_result. */
static relmq_code query(
    relmq__db *db, const relmq__buf *sql, MYSQL_RES *(*take)(MYSQL *), MYSQL_RES **out, relmq__error *err)
{
	relmq_code code = sql->failed ? relmq__fail_nomem(err) : relmq__db_send(db, sql->data, sql->len, err);
	*out = code == RELMQ_OK ? take(db->mysql) : NULL;
	return code == RELMQ_OK && *out == NULL ? relmq__db_fail_statement(db, sql->data, sql->len, err) : code;
}

relmq_code relmq__db_ask(relmq__db *db, const relmq__buf *sql, MYSQL_RES **out, relmq__error *err)
{
	relmq_code code = query(db, sql, mysql_store_result, out, err);
	relmq__db_end_wait(db);
	return code;
}

relmq_code relmq__db_askf(relmq__db *db, MYSQL_RES **out, relmq__error *err, const char *fmt, ...)
{
	relmq__buf sql = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&sql, fmt);
	relmq_code code = relmq__db_ask(db, &sql, out, err);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__db_stream(relmq__db *db, const relmq__buf *sql, MYSQL_RES **out, relmq__error *err)
{
	return query(db, sql, mysql_use_result, out, err);
}

relmq_code relmq__db_end(relmq__db *db, MYSQL_RES *res, relmq__error *err)
{
	if (res == NULL)
		return RELMQ_OK;

	while (mysql_errno(db->mysql) == 0 && mysql_fetch_row(res) != NULL) {
	}
	relmq__db_end_wait(db);

	relmq_code code = mysql_errno(db->mysql) != 0 ? relmq__db_fail(db, "read rows", err) : RELMQ_OK;
	mysql_free_result(res);
	return code;
}

relmq_code relmq__db_number(relmq__db *db, int64_t otherwise, int64_t *out, relmq__error *err, const char *fmt, ...)
{
	MYSQL_RES *res = NULL;
	relmq__buf sql = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&sql, fmt);
	relmq_code code = relmq__db_ask(db, &sql, &res, err);
	relmq__buf_free(&sql);

	if (code != RELMQ_OK)
		return code;

	MYSQL_ROW row = mysql_fetch_row(res);
	*out = row != NULL && row[0] != NULL ? strtoll(row[0], NULL, 10) : otherwise;
	mysql_free_result(res);
	return RELMQ_OK;
}

/* --- transactions ------------------------------------------------------------------------- */

static relmq_code say(relmq__db *db, const char *sql, relmq__error *err)
{
	return execute(db, sql, strlen(sql), NULL, err);
}

relmq_code relmq__db_begin(relmq__db *db, relmq__error *err)
{
	return say(db, "START TRANSACTION", err);
}

relmq_code relmq__db_begin_snapshot(relmq__db *db, bool read_only, relmq__error *err)
{
	relmq_code code = say(db, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", err);
	return code == RELMQ_OK ? say(db, read_only ? "START TRANSACTION READ ONLY" : "START TRANSACTION", err) : code;
}

relmq_code relmq__db_finish(relmq__db *db, relmq_code code, relmq__error *err)
{
	if (code == RELMQ_OK)
		code = say(db, "COMMIT", err);
	return code == RELMQ_OK ? code : relmq__db_give_up(db, code);
}

relmq_code relmq__db_give_up(relmq__db *db, relmq_code code)
{
	relmq__error ignored;
	relmq__db_class class = db->class;
	if (say(db, "ROLLBACK", &ignored) != RELMQ_OK)
		relmq__db_close(db);
	db->class = class;
	return code;
}

bool relmq__db_again(const relmq__db *db, relmq_code code, unsigned *tries, unsigned max)
{
	return code == RELMQ_EDB && db->mysql != NULL && db->class == RELMQ__DB_RETRY_TX && ++*tries < max;
}
