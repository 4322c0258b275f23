/* db/writable.c - reads @@read_only and the account's grants, and recognizes statements that commit. */
#include "db/writable.h"

#include <string.h>

#include "base/clock.h"
#include "db/classify.h"

enum { EVERY_MS = 1000 };

static MYSQL_RES *rows_of(MYSQL *mysql, const char *sql)
{
	return mysql_real_query(mysql, sql, (unsigned long) strlen(sql)) == 0 ? mysql_store_result(mysql) : NULL;
}

relmq__answer relmq__writable_ask(relmq__writable *w, MYSQL *mysql)
{
	uint64_t insert_id = mysql->insert_id, affected = mysql->affected_rows;
	unsigned warnings = mysql->warning_count;
	/* In newer MariaDB versions @@read_only is text with more than two values. */
	MYSQL_RES *res = rows_of(mysql, "SELECT CONCAT(@@read_only) NOT IN ('0', 'OFF') OR @@innodb_read_only");
	if (res == NULL)
		return RELMQ__NO_ANSWER;
	MYSQL_ROW row = mysql_fetch_row(res);
	bool read_only = row != NULL && row[0] != NULL && row[0][0] != '0';
	mysql_free_result(res);
	mysql->insert_id = insert_id;
	mysql->affected_rows = affected;
	mysql->warning_count = warnings;
	w->asked_ms = read_only ? 0 : relmq__now_ms();
	return read_only ? RELMQ__READ_ONLY : RELMQ__WRITABLE;
}

/* SUPER, MariaDB's READ_ONLY ADMIN and MySQL's CONNECTION_ADMIN lift read_only. A false yes costs only round trips. */
static bool lifts_read_only(const char *grant)
{
	static const char *const rights[] = { "ALL PRIVILEGES", "SUPER", "ADMIN" };
	const char *global = strstr(grant, " ON *.* ");
	for (size_t i = 0; global != NULL && i < sizeof(rights) / sizeof(rights[0]); i++)
		if (memmem(grant, (size_t) (global - grant), rights[i], strlen(rights[i])) != NULL)
			return true;
	return false;
}

/* Unlike information_schema, SHOW GRANTS includes the rights of active roles. An account whose rights are not shown
 * (--skip-grant-tables, a proxy) counts as exempt. */
relmq__answer relmq__writable_begin(relmq__writable *w, MYSQL *mysql)
{
	MYSQL_RES *grants = rows_of(mysql, "SHOW GRANTS");
	if (grants == NULL && relmq__db_classify(mysql_errno(mysql)) == RELMQ__DB_RECONNECT)
		return RELMQ__NO_ANSWER;
	*w = (relmq__writable){ .watched = true, .exempt = grants == NULL };
	for (MYSQL_ROW row; grants != NULL && (row = mysql_fetch_row(grants)) != NULL;)
		w->exempt = w->exempt || (row[0] != NULL && lifts_read_only(row[0]));
	mysql_free_result(grants);
	return relmq__writable_ask(w, mysql);
}

static bool in_transaction(const MYSQL *mysql)
{
	return (mysql->server_status & SERVER_STATUS_IN_TRANS) != 0;
}

bool relmq__writable_due(const relmq__writable *w, const MYSQL *mysql)
{
	return w->watched && !in_transaction(mysql) && (w->asked_ms == 0 || relmq__now_ms() - w->asked_ms >= EVERY_MS);
}

static bool begins(const char *sql, size_t len, const char *word)
{
	return len >= strlen(word) && memcmp(sql, word, strlen(word)) == 0;
}

/* Outside a transaction the statements are relmq's own, which it writes in capitals. */
bool relmq__writable_guards(const relmq__writable *w, const MYSQL *mysql, const char *sql, size_t len)
{
	if (!w->exempt)
		return false;
	if (in_transaction(mysql))
		return begins(sql, len, "COMMIT");
	return !begins(sql, len, "START ") && !begins(sql, len, "BEGIN") && !begins(sql, len, "ROLLBACK") &&
	    !begins(sql, len, "SET ");
}
