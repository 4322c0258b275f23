/* db/session.c - see session.h. */
#include "db/session.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/time/clock.h"
#include "base/vitals/loops.h"
#include "db/tls.h"

/* --- errors ------------------------------------------------------------------------ */

/* Server texts quote the statement, line ends included. */
static void make_one_line(char *text)
{
	for (; *text != '\0'; text++)
		if ((unsigned char) *text < 0x20 || *text == 0x7f)
			*text = ' ';
}

static relmq_code fail_as(
    relmq__db *db, unsigned number, const char *state, const char *doing, const char *text, relmq_error *err)
{
	db->class = relmq__db_classify(number);
	if (number == 4031 && db->is_mariadb)
		db->class = RELMQ__DB_PERMANENT; /* on MariaDB: a trigger does not exist */
	if (db->class == RELMQ__DB_FAIL_OVER)
		relmq__hosts_leave(&db->hosts);
	unsigned flags = db->class == RELMQ__DB_PERMANENT ? 0 : RELMQ_F_RETRY | RELMQ_F_TX_LOST;
	(void) relmq__fail_from(
	    err, RELMQ_EDB, flags, RELMQ_FROM_MYSQL, (int) number, "%s: error %u: %s", doing, number, text);
	if (err != NULL) {
		(void) snprintf(err->sqlstate, sizeof(err->sqlstate), "%s", state);
		make_one_line(err->text);
	}
	return RELMQ_EDB;
}

static relmq_code fail_last(relmq__db *db, const char *doing, relmq_error *err)
{
	if (db->mysql == NULL)
		return fail_as(db, 2006, "HY000", doing, "not connected", err);
	unsigned number = mysql_errno(db->mysql);
	if (number == 0) /* at worst, the result could not be allocated */
		return fail_as(db, 2008, "HY000", doing, "no result", err);
	return fail_as(db, number, mysql_sqlstate(db->mysql), doing, mysql_error(db->mysql), err);
}

/* An error that means an outage names the server. */
relmq_code relmq__db_fail(relmq__db *db, const char *doing, relmq_error *err)
{
	char at[128];
	unsigned number = db->mysql != NULL ? mysql_errno(db->mysql) : 0;
	if (db->hosts.text[0] == '\0' || !relmq__db_is_outage(relmq__db_classify(number)))
		return fail_last(db, doing, err);
	(void) snprintf(at, sizeof(at), "%.64s: %.60s", db->hosts.text, doing);
	return fail_last(db, at, err);
}

/* --- open and close ---------------------------------------------------------------- */

static pthread_once_t library_once = PTHREAD_ONCE_INIT;
static int library_failed;

/* mysql_init() would initialize the library at its first call, but that is not thread-safe. */
static void start_library(void)
{
	library_failed = mysql_library_init(0, NULL, NULL);
}

static bool given(const char *text)
{
	return text != NULL && text[0] != '\0';
}

static unsigned whole_seconds(int64_t ms)
{
	return ms <= 0 ? 1 : (unsigned) ((ms + 999) / 1000);
}

/* A borrowed connection has no settings. */
void relmq__db_announce_wait(const relmq__db *db)
{
	const relmq__mysql_settings *s = db->settings;
	if (s != NULL)
		relmq__loop_wait_for_server(s->connect_timeout_ms + s->write_timeout_ms + s->read_timeout_ms);
}

/* MYSQL_OPT_RECONNECT is not set: off is the default, and newer Oracle clients print a warning about the option. */
static void set_options(MYSQL *mysql, const relmq__mysql_settings *s)
{
	unsigned connect_s = whole_seconds(s->connect_timeout_ms);
	unsigned read_s = whole_seconds(s->read_timeout_ms);
	unsigned write_s = whole_seconds(s->write_timeout_ms);
	unsigned protocol = given(s->socket) ? MYSQL_PROTOCOL_SOCKET : MYSQL_PROTOCOL_TCP;
	unsigned local_infile = 0; /* a server may ask for any file otherwise */
	unsigned long packet = 1UL << 30;
	(void) mysql_options(mysql, MYSQL_OPT_CONNECT_TIMEOUT, &connect_s);
	(void) mysql_options(mysql, MYSQL_OPT_READ_TIMEOUT, &read_s);
	(void) mysql_options(mysql, MYSQL_OPT_WRITE_TIMEOUT, &write_s);
	(void) mysql_options(mysql, MYSQL_OPT_PROTOCOL, &protocol);
	(void) mysql_options(mysql, MYSQL_OPT_LOCAL_INFILE, &local_infile);
	(void) mysql_options(mysql, MYSQL_OPT_MAX_ALLOWED_PACKET, &packet);
	(void) mysql_options(mysql, MYSQL_SET_CHARSET_NAME, "utf8mb4");
#if !defined(MARIADB_BASE_VERSION) && !defined(LIBMARIADB)
	/* For caching_sha2_password without TLS, MariaDB's client fetches the server's key by itself, and Oracle's only
	 * on request. By default Oracle's client also retries after a time-out. */
	bool get_key = true;
	unsigned tries = 1;
	(void) mysql_options(mysql, MYSQL_OPT_GET_SERVER_PUBLIC_KEY, &get_key);
	(void) mysql_options(mysql, MYSQL_OPT_RETRY_COUNT, &tries);
#endif
}

/* The server drops a session that is silent for this long, which frees the locks of a dead host. The time lets a live
 * client wait for its own reads and be idle for a while. */
int64_t relmq__db_idle_ms(const relmq__mysql_settings *s)
{
	unsigned read_s = whole_seconds(s->read_timeout_ms);
	return RELMQ_FAIL_NUMBER("db.idle_ms", (read_s < 30 ? 60 : 2 * (int64_t) read_s) * 1000);
}

/* A lock wait that outlasts the read time-out would look like a lost session. */
static unsigned bound_lock_wait(const relmq__mysql_settings *s, unsigned wanted_s)
{
	unsigned read_s = whole_seconds(s->read_timeout_ms);
	unsigned lock_s = wanted_s < read_s ? wanted_s : read_s / 2;
	return lock_s > 0 ? lock_s : 1;
}

static relmq_code set_session(relmq__db *db, unsigned lock_wait_s, const char *doing, relmq_error *err)
{
	/* A separate statement, because the variable's name differs between servers. */
	static const char isolation[] = "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED";
	char sql[512];
	unsigned lock_s = bound_lock_wait(db->settings, lock_wait_s);
	db->lock_wait_s = lock_s;
	/* NAMES again: a server may be told to ignore what the client asked for. */
	int n = snprintf(sql, sizeof(sql),
	    "SET NAMES utf8mb4, SESSION autocommit = 1, SESSION time_zone = '+00:00',"
	    " SESSION sql_mode = "
	    "'STRICT_TRANS_TABLES,STRICT_ALL_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,"
	    "ERROR_FOR_DIVISION_BY_ZERO,NO_ENGINE_SUBSTITUTION',"
	    " SESSION wait_timeout = %lld, SESSION innodb_lock_wait_timeout = %u,"
	    " SESSION lock_wait_timeout = %u",
	    (long long) relmq__db_idle_ms(db->settings) / 1000, lock_s, lock_s);
	if (mysql_real_query(db->mysql, sql, (unsigned long) n) != 0 ||
	    mysql_real_query(db->mysql, isolation, sizeof(isolation) - 1) != 0)
		return fail_last(db, doing, err);
	return RELMQ_OK;
}

/* relmq leaves a replica even if the account could write there. */
static relmq_code refuse_read_only(relmq__db *db, const char *doing, relmq_error *err)
{
	int64_t read_only = 0;
	/* In newer MariaDB versions @@read_only is text with more than two values. */
	static const char sql[] = "SELECT CONCAT(@@read_only) NOT IN ('0', 'OFF') OR @@innodb_read_only";
	relmq_code code = relmq__db_number(db, sql, 0, &read_only, err);
	if (code != RELMQ_OK || read_only == 0)
		return code;
	return fail_as(db, 1836, "HY000", doing, "the server is read-only", err);
}

/* Picks the server to try, and describes the attempt in `doing` for error texts. */
static void pick_server(relmq__db *db, const relmq__mysql_settings *s, char *doing, size_t size)
{
	const relmq__servers servers = { s->hosts, s->host_count, s->host, s->port };
	if (given(s->socket)) {
		(void) snprintf(db->hosts.text, sizeof(db->hosts.text), "%s", s->socket);
	} else {
		/* Start at the first server: the list is in order of preference, and usually only one is writable. */
		relmq__hosts_pick(&db->hosts, &servers, false);
	}
	bool named = s->tls.enabled && s->tls.verify;
	(void) snprintf(doing, size, "connect to %.80s as %.40s%s%.40s%s", db->hosts.text, s->user,
	    named ? " (TLS, certificate for " : "", named ? db->hosts.name : "", named ? ")" : "");
}

static relmq_code connect_session(
    relmq__db *db, unsigned lock_wait_s, bool to_write, const char *doing, relmq_error *err)
{
	const relmq__mysql_settings *s = db->settings;
	bool by_socket = given(s->socket);
	set_options(db->mysql, s);
	relmq__db_set_tls(db->mysql, &s->tls);
	bool bounded;
	if (!relmq__db_connect(
	        db->mysql, s, by_socket ? NULL : db->hosts.name, by_socket ? 0 : (unsigned) db->hosts.port, &bounded)) {
		if (!bounded)
			return fail_last(db, doing, err);
		return fail_as(db, 2013, "HY000", doing, "no TLS handshake within connect_timeout", err);
	}
	if (!relmq__db_tls_kept(db->mysql, &s->tls))
		return fail_as(db, 2026, "HY000", doing, "the server does not offer TLS", err);
	db->is_mariadb = strstr(mysql_get_server_info(db->mysql), "MariaDB") != NULL;
	relmq_code code = set_session(db, lock_wait_s, doing, err);
	return code == RELMQ_OK && to_write ? refuse_read_only(db, doing, err) : code;
}

static relmq_code open_next(
    relmq__db *db, const relmq__mysql_settings *s, unsigned lock_wait_s, bool to_write, relmq_error *err)
{
	char doing[200];
	*db = (relmq__db){ .settings = s, .hosts = db->hosts };
	pick_server(db, s, doing, sizeof(doing));
	(void) pthread_once(&library_once, start_library);
	db->mysql = library_failed == 0 ? mysql_init(NULL) : NULL;
	if (db->mysql == NULL) {
		db->class = RELMQ__DB_BACK_OFF;
		return relmq__fail_nomem(err);
	}
	relmq__db_announce_wait(db);
	relmq_code code = connect_session(db, lock_wait_s, to_write, doing, err);
	relmq__loop_resume();
	if (code == RELMQ_OK)
		return RELMQ_OK;
	if (db->class == RELMQ__DB_PERMANENT && err != NULL)
		err->flags |= RELMQ_F_FATAL; /* wrong password, database or plugin: an operator must act */
	relmq__hosts_leave(&db->hosts);
	relmq__db_close(db);
	return code;
}

relmq_code relmq__db_open(relmq__db *db, const relmq__mysql_settings *s, unsigned lock_wait_s, relmq_error *err)
{
	return open_next(db, s, lock_wait_s, true, err);
}

static relmq_code try_each(relmq__db *db, const relmq__mysql_settings *s, unsigned lock_wait_s, bool to_write,
    bool *read_only, relmq_error *err)
{
	size_t left = s->host_count > 0 ? s->host_count : 1;
	relmq_code code = open_next(db, s, lock_wait_s, to_write, err);
	while (code != RELMQ_OK) {
		*read_only = *read_only || db->class == RELMQ__DB_FAIL_OVER;
		if (--left == 0)
			break;
		LOG_WARN("database", "%s; trying the next server", err->text);
		code = open_next(db, s, lock_wait_s, to_write, err);
	}
	return code;
}

relmq_code relmq__db_open_any(
    relmq__db *db, const relmq__mysql_settings *s, unsigned lock_wait_s, bool to_write, relmq_error *err)
{
	relmq_error last;
	bool read_only = false;
	*db = (relmq__db){ .settings = s };
	relmq_code code = try_each(db, s, lock_wait_s, true, &read_only, &last);
	if (code != RELMQ_OK && read_only && !to_write) {
		code = try_each(db, s, lock_wait_s, false, &read_only, &last);
		db->read_only = code == RELMQ_OK;
	}
	if (code != RELMQ_OK && err != NULL)
		*err = last;
	return code;
}

void relmq__db_close(relmq__db *db)
{
	if (db->mysql == NULL)
		return;
	relmq__db_announce_wait(db);
	mysql_close(db->mysql);
	relmq__loop_resume();
	db->mysql = NULL;
}

void relmq__db_close_if_dropped(relmq__db *db)
{
	enum { QUIET_MS = 2000 };
	int64_t now_ms = relmq__now_ms();
	if (db->mysql == NULL || now_ms - db->used_ms < QUIET_MS)
		return;
	db->used_ms = now_ms;
	relmq__db_announce_wait(db);
	if (mysql_ping(db->mysql) != 0)
		relmq__db_close(db);
	relmq__loop_resume();
}

/* --- statements -------------------------------------------------------------------- */

/* Returns the first words of a statement, without values, which may be secret. */
static const char *summary(const char *sql, size_t len, char *out, size_t size)
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_.` ";
	size_t n = 0;
	while (n < len && n + 1 < size && sql[n] != '\0' && strchr(plain, sql[n]) != NULL)
		n++;
	while (n > 0 && sql[n - 1] == ' ')
		n--;
	(void) snprintf(out, size, "%.*s", (int) n, sql);
	return n > 0 ? out : "statement";
}

static relmq_code fail_statement(relmq__db *db, const char *sql, size_t len, relmq_error *err)
{
	char doing[64];
	relmq__loop_resume();
	return relmq__db_fail(db, summary(sql, len, doing, sizeof(doing)), err);
}

static relmq_code send_statement(relmq__db *db, const char *sql, size_t len, relmq_error *err)
{
	db->used_ms = relmq__now_ms();
	relmq__db_announce_wait(db);
	if (db->mysql == NULL || mysql_real_query(db->mysql, sql, (unsigned long) len) != 0)
		return fail_statement(db, sql, len, err);
	return RELMQ_OK;
}

/* Reads every result (a CALL has several). An unread result would be taken for the result of the next statement. */
relmq_code relmq__db_exec(relmq__db *db, const char *sql, size_t len, uint64_t *affected, relmq_error *err)
{
	uint64_t rows = 0;
	relmq_code code = send_statement(db, sql, len, err);
	for (int more = 0; code == RELMQ_OK && more == 0;) {
		MYSQL_RES *res = mysql_store_result(db->mysql);
		if (res == NULL && mysql_field_count(db->mysql) > 0)
			return fail_statement(db, sql, len, err);
		if (res == NULL)
			rows = (uint64_t) mysql_affected_rows(db->mysql);
		mysql_free_result(res);
		more = mysql_next_result(db->mysql);
		if (more > 0)
			code = fail_statement(db, sql, len, err);
	}
	relmq__loop_resume();
	if (code == RELMQ_OK && affected != NULL)
		*affected = rows;
	return code;
}

relmq_code relmq__db_run(relmq__db *db, const relmq__buf *sql, uint64_t *affected, relmq_error *err)
{
	return sql->failed ? relmq__fail_nomem(err) : relmq__db_exec(db, sql->data, sql->len, affected, err);
}

relmq_code relmq__db_execf(relmq__db *db, uint64_t *affected, relmq_error *err, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	char *sql = NULL;
	int n = vasprintf(&sql, fmt, args);
	va_end(args);
	if (n < 0)
		return relmq__fail_nomem(err);
	relmq_code code = relmq__db_exec(db, sql, (size_t) n, affected, err);
	free(sql);
	return code;
}

static relmq_code set_lock_wait(relmq__db *db, unsigned seconds, relmq_error *err)
{
	return relmq__db_execf(db, NULL, err, "SET SESSION innodb_lock_wait_timeout = %u", seconds);
}

relmq_code relmq__db_run_impatiently(relmq__db *db, const relmq__buf *sql, uint64_t *affected, relmq_error *err)
{
	relmq_code code = set_lock_wait(db, 1, err);
	if (code == RELMQ_OK)
		code = relmq__db_run(db, sql, affected, err);
	if (code == RELMQ_EDB && db->class == RELMQ__DB_RECONNECT)
		return code;
	relmq_code restored = set_lock_wait(db, db->lock_wait_s, err);
	return restored == RELMQ_OK ? code : restored;
}

relmq_code relmq__db_insert_ignore(relmq__db *db, const relmq__buf *sql, bool *inserted, relmq_error *err)
{
	char doing[64];
	uint64_t affected = 0;
	*inserted = false;
	relmq_code code = relmq__db_run(db, sql, &affected, err);
	if (code != RELMQ_OK)
		return code;
	*inserted = affected == 1;
	if (*inserted && mysql_warning_count(db->mysql) > 0)
		return relmq__fail(err, RELMQ_EINTERNAL, 0, "%s: the table changed a value",
		    summary(sql->data, sql->len, doing, sizeof(doing)));
	return RELMQ_OK;
}

relmq_code relmq__db_give_up(relmq__db *db, relmq_code code)
{
	static const char sql[] = "ROLLBACK";
	relmq_error ignored;
	relmq__db_class class = db->class;
	if (relmq__db_exec(db, sql, sizeof(sql) - 1, NULL, &ignored) != RELMQ_OK)
		relmq__db_close(db);
	db->class = class;
	return code;
}

relmq_code relmq__db_check_size(relmq__db *db, size_t len, relmq_error *err)
{
	enum { ALWAYS = 1 << 20, HEAD_ROOM = 64 }; /* every server's default limit is above ALWAYS */
	int64_t max = INT64_MAX;
	if (len <= ALWAYS)
		return RELMQ_OK;
	relmq_code code = relmq__db_number(db, "SELECT @@max_allowed_packet", INT64_MAX, &max, err);
	if (code != RELMQ_OK || (uint64_t) len + HEAD_ROOM <= (uint64_t) max)
		return code;
	return relmq__fail(err, RELMQ_ETOOBIG, 0,
	    "%zu bytes of SQL do not fit into the server's max_allowed_packet of %lld", len, (long long) max);
}

relmq_code relmq__db_query(relmq__db *db, const char *sql, size_t len, MYSQL_RES **out, relmq_error *err)
{
	relmq_code code = send_statement(db, sql, len, err);
	*out = code == RELMQ_OK ? mysql_store_result(db->mysql) : NULL;
	relmq__loop_resume();
	if (code == RELMQ_OK && *out == NULL)
		return fail_statement(db, sql, len, err);
	return code;
}

relmq_code relmq__db_ask(relmq__db *db, const relmq__buf *sql, MYSQL_RES **out, relmq_error *err)
{
	*out = NULL;
	return sql->failed ? relmq__fail_nomem(err) : relmq__db_query(db, sql->data, sql->len, out, err);
}

relmq_code relmq__db_stream(relmq__db *db, const char *sql, size_t len, MYSQL_RES **out, relmq_error *err)
{
	relmq_code code = send_statement(db, sql, len, err);
	*out = code == RELMQ_OK ? mysql_use_result(db->mysql) : NULL;
	if (code == RELMQ_OK && *out == NULL)
		return fail_statement(db, sql, len, err);
	return code;
}

relmq_code relmq__db_end(relmq__db *db, MYSQL_RES *res, relmq_error *err)
{
	if (res == NULL)
		return RELMQ_OK;
	while (mysql_errno(db->mysql) == 0 && mysql_fetch_row(res) != NULL) {
	}
	relmq__loop_resume();
	relmq_code code = mysql_errno(db->mysql) != 0 ? relmq__db_fail(db, "read rows", err) : RELMQ_OK;
	mysql_free_result(res);
	return code;
}

relmq_code relmq__db_number(relmq__db *db, const char *sql, int64_t otherwise, int64_t *out, relmq_error *err)
{
	MYSQL_RES *res = NULL;
	relmq_code code = relmq__db_query(db, sql, strlen(sql), &res, err);
	if (code != RELMQ_OK)
		return code;
	MYSQL_ROW row = mysql_fetch_row(res);
	*out = row != NULL && row[0] != NULL ? strtoll(row[0], NULL, 10) : otherwise;
	mysql_free_result(res);
	return RELMQ_OK;
}
