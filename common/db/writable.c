/* db/writable.c - reads @@read_only and the account's grants, and recognizes statements that commit. */
#include "db/writable.h"

#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "db/classify.h"

enum { EVERY_MS = 1000, GROUP_EVERY_MS = 5000 };

static MYSQL_RES *rows_of(MYSQL *mysql, const char *sql)
{
	if (mysql_real_query(mysql, sql, (unsigned long) strlen(sql)) != 0)
		return NULL;
	return mysql_store_result(mysql);
}

static bool in_transaction(const MYSQL *mysql)
{
	return (mysql->server_status & SERVER_STATUS_IN_TRANS) != 0;
}

static bool is_lost(MYSQL *mysql)
{
	return relmq__db_classify(mysql_errno(mysql)) == RELMQ__DB_RECONNECT;
}

/* Tests whether the server still has a majority in Group Replication. The table of the group's members needs a right
 * that relmq's account lacks. But a read with the consistency BEFORE waits for a majority, as a commit does, and holds
 * no lock meanwhile. False: the connection has an error. */
static bool ask_group(relmq__writable *w, MYSQL *mysql)
{
	static const char nothing[] = "SELECT 1 FROM information_schema.engines LIMIT 0";
	if (w->group_ms == 0 || in_transaction(mysql) || relmq__now_ms() < w->ask_group_at_ms)
		return true;

	w->ask_group_at_ms = relmq__now_ms() + GROUP_EVERY_MS;
	if (mysql_query(mysql, "SET SESSION group_replication_consistency = 'BEFORE'") != 0)
		return !is_lost(mysql);
	if (mysql_send_query(mysql, nothing, sizeof(nothing) - 1) != 0)
		return !is_lost(mysql);

	w->cut_off = poll(&(struct pollfd){ .fd = mysql->net.fd, .events = POLLIN }, 1, (int) w->group_ms) == 0;
	if (w->cut_off)
		(void) shutdown(mysql->net.fd, SHUT_RDWR);
	if (!mysql_read_query_result(mysql))
		mysql_free_result(mysql_store_result(mysql));

	if (is_lost(mysql))
		return false;
	return mysql_query(mysql, "SET SESSION group_replication_consistency = DEFAULT") == 0;
}

static bool has_group(MYSQL *mysql)
{
	MYSQL_RES *res = rows_of(mysql, "SELECT 1 FROM DUAL WHERE @@group_replication_group_name <> ''");
	bool found = res != NULL && mysql_num_rows(res) > 0;
	mysql_free_result(res);
	return found;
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

	if (!read_only) {
		if (!ask_group(w, mysql))
			return RELMQ__NO_ANSWER;
	}

	mysql->insert_id = insert_id;
	mysql->affected_rows = affected;
	mysql->warning_count = warnings;

	w->asked_ms = read_only ? 0 : relmq__now_ms();
	return read_only ? RELMQ__READ_ONLY : RELMQ__WRITABLE;
}

/* CONNECTION_ADMIN is MySQL's right, and READ_ONLY ADMIN is MariaDB's. SUPER lifts nothing since MariaDB 10.11, where
 * it only costs the checks. */
static bool lifts_read_only(const char *right, size_t len)
{
	static const char *const rights[] = { "ALL PRIVILEGES", "SUPER", "CONNECTION_ADMIN", "READ_ONLY ADMIN" };

	for (size_t i = 0; i < sizeof(rights) / sizeof(rights[0]); i++)
		if (len == strlen(rights[i]) && memcmp(right, rights[i], len) == 0)
			return true;
	return false;
}

/* Reads a row of SHOW GRANTS, such as "GRANT SELECT, SUPER ON *.* TO ...". */
static bool grant_lifts_read_only(const char *grant)
{
	static const char verb[] = "GRANT ";
	const char *end = strstr(grant, " ON *.* ");
	if (end == NULL || strncmp(grant, verb, strlen(verb)) != 0)
		return false;

	for (const char *right = grant + strlen(verb); right < end;) {
		const char *comma = memchr(right, ',', (size_t) (end - right));
		const char *right_end = comma != NULL ? comma : end;
		if (lifts_read_only(right, (size_t) (right_end - right)))
			return true;
		right = right_end + strspn(right_end, ", ");
	}
	return false;
}

/* Unlike information_schema, SHOW GRANTS includes the rights of active roles. An account whose rights are not shown
 * (--skip-grant-tables, a proxy) counts as exempt. */
relmq__answer relmq__writable_begin(relmq__writable *w, MYSQL *mysql, int64_t group_ms)
{
	MYSQL_RES *grants = rows_of(mysql, "SHOW GRANTS");
	if (grants == NULL && is_lost(mysql))
		return RELMQ__NO_ANSWER;

	*w = (relmq__writable){ .watched = true, .exempt = grants == NULL };
	for (MYSQL_ROW row; grants != NULL && (row = mysql_fetch_row(grants)) != NULL;)
		w->exempt = w->exempt || (row[0] != NULL && grant_lifts_read_only(row[0]));
	mysql_free_result(grants);

	if (group_ms > 0)
		w->group_ms = has_group(mysql) ? group_ms : 0;
	return relmq__writable_ask(w, mysql);
}

bool relmq__writable_due(const relmq__writable *w, const MYSQL *mysql)
{
	return w->watched && !in_transaction(mysql) && (w->asked_ms == 0 || relmq__now_ms() - w->asked_ms >= EVERY_MS);
}

static bool begins(const char *sql, size_t len, const char *word)
{
	return len >= strlen(word) && memcmp(sql, word, strlen(word)) == 0;
}

/* Outside a transaction all statements are relmq's own, which are in capitals, so the comparison may mind case. */
bool relmq__writable_guards(const relmq__writable *w, const MYSQL *mysql, const char *sql, size_t len)
{
	if (!w->exempt)
		return false;
	if (in_transaction(mysql))
		return begins(sql, len, "COMMIT");
	return !begins(sql, len, "START ") && !begins(sql, len, "BEGIN") && !begins(sql, len, "ROLLBACK") &&
	    !begins(sql, len, "SET ");
}
