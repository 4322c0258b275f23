/* db/session.c - opens, sets up and closes a session, and translates its errors. */
#include "db/session.h"

#include <openssl/crypto.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/code_span.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "base/redact.h"
#include "db/cleartext.h"
#include "db/client.h"
#include "db/tls.h"
#include "settings/login.h"
#include "settings/tls.h"

/* --- errors ------------------------------------------------------------------------ */

/* Server texts quote the statement, line ends included. */
static void make_one_line(char *text)
{
	for (; *text != '\0'; text++)
		if ((unsigned char) *text < 0x20 || *text == 0x7f)
			*text = ' ';
}

bool relmq__db_lacks_right(unsigned number)
{
	return number == ER_TABLEACCESS_DENIED_ERROR || number == ER_COLUMNACCESS_DENIED_ERROR ||
	    number == ER_PROCACCESS_DENIED_ERROR;
}

static relmq_code fail_as(
    relmq__db *db, unsigned number, const char *state, const char *doing, const char *text, relmq__error *err)
{
	db->class = relmq__db_classify(number);
	if (number == RELMQ__ER_MYSQL_CLIENT_IDLE && db->is_mariadb)
		db->class = RELMQ__DB_PERMANENT; /* on MariaDB this number means "no such trigger" */
	if (db->class == RELMQ__DB_FAIL_OVER)
		relmq__hosts_leave(&db->hosts);
	if (relmq__db_lacks_right(number) && db->denied_ms == 0)
		db->denied_ms = relmq__now_ms();
	relmq__db_count_refusal(number);

	unsigned flags = db->class == RELMQ__DB_PERMANENT ? 0 : RELMQ_F_RETRY | RELMQ_F_TX_LOST;
	if (err == NULL)
		return RELMQ_EDB;

	(void) relmq__fail_from(
	    err, RELMQ_EDB, flags, RELMQ_FROM_MYSQL, (int) number, "%s: error %u: %s", doing, number, text);
	make_one_line(err->text);
	(void) snprintf(err->sqlstate, sizeof(err->sqlstate), "%s", state);
	return RELMQ_EDB;
}

static relmq_code fail_last(relmq__db *db, const char *doing, relmq__error *err)
{
	if (db->mysql == NULL)
		return fail_as(db, CR_SERVER_GONE_ERROR, "HY000", doing, "not connected", err);
	if (db->writable.cut_off)
		return fail_as(db, ER_READ_ONLY_MODE, "HY000", doing,
		    "the server cannot commit: no majority of its group answers within connect_timeout", err);

	unsigned number = mysql_errno(db->mysql);
	if (number == 0) /* no error number: assume that the result could not be allocated */
		return fail_as(db, CR_OUT_OF_MEMORY, "HY000", doing, "no result", err);

	char text[MYSQL_ERRMSG_SIZE];
	(void) snprintf(text, sizeof(text), "%s", mysql_error(db->mysql));
	(void) relmq__redact(text);
	relmq__code_unmark_commands(text); /* the error may quote a value of a message */

	/* The client library explains these only by the number of an errno. */
	if (number == CR_CONNECTION_ERROR || number == CR_CONN_HOST_ERROR)
		(void) relmq__fit_text(text, sizeof(text), "%s; check that the database listens there", text);
	return fail_as(db, number, mysql_sqlstate(db->mysql), doing, text, err);
}

/* An error that means an outage names the server. */
relmq_code relmq__db_fail(relmq__db *db, const char *doing, relmq__error *err)
{
	char at[RELMQ__ERROR_TEXT_SIZE];
	unsigned number = db->mysql != NULL ? mysql_errno(db->mysql) : 0;
	if (number == CR_SERVER_LOST && db->settings != NULL)
		db->timed_out |= relmq__now_ms() - db->used_ms >= db->settings->read_timeout_ms;

	if (db->hosts.text[0] == '\0' || !relmq__db_is_outage(relmq__db_classify(number)))
		return fail_last(db, doing, err);
	(void) relmq__fit_text(at, sizeof(at), "%s: %s", db->hosts.text, doing);
	return fail_last(db, at, err);
}

/* Only a deadlock ends the transaction, which the next reply shows. */
bool relmq__db_lost_auto_increment(relmq__db *db, relmq__error *err)
{
	MYSQL *m = db->mysql;
	if (m == NULL || mysql_errno(m) != ER_AUTOINC_READ_FAILED || db->isolation.level == RELMQ__LEVEL_READ_COMMITTED)
		return false;

	const NET last = m->net;
	if (relmq__db_runf(db, NULL, err, "DO 0") != RELMQ_OK)
		return true;
	if ((m->server_status & SERVER_STATUS_IN_TRANS) == 0)
		return fail_as(db, ER_LOCK_DEADLOCK, "40001", "handler", "deadlock over an AUTO-INC lock", err) !=
		    RELMQ_OK;

	relmq__db_put_error_back(m, &last);
	return false;
}

void relmq__db_put_error_back(MYSQL *mysql, const NET *last)
{
	mysql->net.last_errno = last->last_errno;
	memcpy(mysql->net.last_error, last->last_error, sizeof(last->last_error));
	memcpy(mysql->net.sqlstate, last->sqlstate, sizeof(last->sqlstate));
}

relmq_code relmq__db_fail_read_only(relmq__db *db, const char *doing, relmq__error *err)
{
	return fail_as(db, ER_READ_ONLY_MODE, "HY000", doing, "the server is read-only", err);
}

/* --- open and close ---------------------------------------------------------------- */

static pthread_once_t library_once = PTHREAD_ONCE_INIT;
static int library_failed;

/* mysql_init() would initialize the library at its first call, but that is not thread-safe.
 * A thread that has outlived its bound may still use OpenSSL at exit(), so OpenSSL must free nothing then.
 * Both client libraries set SIGPIPE to be ignored, which the application's own connections rely on. A function that
 * the application had installed for the signal serves them too, and is put back. */
static void start_library(void)
{
	(void) OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
	struct sigaction before;
	bool is_caught = sigaction(SIGPIPE, NULL, &before) == 0 && before.sa_handler != SIG_DFL;
	library_failed = mysql_library_init(0, NULL, NULL);
	if (is_caught)
		(void) sigaction(SIGPIPE, &before, NULL);
}

static bool given(const char *text)
{
	return text != NULL && text[0] != '\0';
}

static unsigned whole_seconds(int64_t ms)
{
	return ms <= 0 ? 1 : (unsigned) ((ms + 999) / 1000);
}

/* An application's connection (db/guest.h) has no settings, so its time-outs are unknown. */
void relmq__db_announce_wait(const relmq__db *db)
{
	const relmq__mysql_settings *s = db->settings;
	if (s != NULL)
		relmq__loop_wait_for_server(s->connect_timeout_ms + s->write_timeout_ms + s->read_timeout_ms);
	relmq__timeout_wait(db, true);
	relmq__db_clear_tls_errors();
}

void relmq__db_end_wait(const relmq__db *db)
{
	relmq__loop_resume();
	relmq__timeout_wait(db, false);
}

/* MYSQL_OPT_RECONNECT is not set: off is the default, and newer Oracle clients print a warning about the option. */
static void set_options(MYSQL *mysql, const relmq__mysql_settings *s)
{
	unsigned connect_s = whole_seconds(s->connect_timeout_ms);
	int64_t longest_ms = relmq__max(s->handler_timeout_ms, s->read_timeout_ms);
	/* db/timeout.c ends the waits of a session for handlers, and needs the time for a connection of its own. */
	unsigned read_s = whole_seconds(longest_ms + (s->handler_timeout_ms > 0 ? s->connect_timeout_ms : 0));
	unsigned write_s = whole_seconds(s->write_timeout_ms);
	unsigned protocol = given(s->socket) ? MYSQL_PROTOCOL_SOCKET : MYSQL_PROTOCOL_TCP;
	unsigned local_infile = 0; /* otherwise a server could ask for any local file */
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

relmq_code relmq__db_limit_lock_waits(relmq__db *db, bool on, relmq__error *err)
{
	unsigned wait_s = on ? 1 : db->usual_lock_wait_s;
	if (wait_s == db->lock_wait_s)
		return RELMQ_OK;

	relmq_code code = relmq__db_runf(
	    db, NULL, err, "SET SESSION innodb_lock_wait_timeout = %u, SESSION lock_wait_timeout = %u", wait_s, wait_s);
	if (code == RELMQ_OK)
		db->lock_wait_s = wait_s;
	return code;
}

enum { SILENCE_SIZE = 48 };

/* On MariaDB, each of these variables that is not 0 replaces wait_timeout inside a transaction. */
#define IDLE_VARIABLES(X) \
	X(idle_transaction_timeout) X(idle_write_transaction_timeout) X(idle_readonly_transaction_timeout)
#define AS_SHORT(name)   ", SESSION " #name " = LEAST(@@global." #name ", 8)"
#define AS_DEFAULT(name) ", SESSION " #name " = DEFAULT"
#define SHORT_SILENCE    "SESSION wait_timeout = 8, SESSION net_read_timeout = 8, SESSION net_write_timeout = 8"
#define USUAL_SILENCE    AS_DEFAULT(net_read_timeout) AS_DEFAULT(net_write_timeout)

/* The server waits by one of three variables: for the next statement, for the rest of one, or for room to send rows. */
static const char *silence_limits(const relmq__db *db, char sql[SILENCE_SIZE])
{
	if (db->limits_silence)
		return db->is_mariadb ? SHORT_SILENCE IDLE_VARIABLES(AS_SHORT) : SHORT_SILENCE;

	(void) snprintf(
	    sql, SILENCE_SIZE, "SESSION wait_timeout = %lld", (long long) relmq__db_idle_ms(db->settings) / 1000);
	return sql;
}

relmq_code relmq__db_limit_silence(relmq__db *db, bool on, relmq__error *err)
{
	char limits[SILENCE_SIZE];
	if (on == db->limits_silence)
		return RELMQ_OK;

	const char *usual = db->is_mariadb ? USUAL_SILENCE IDLE_VARIABLES(AS_DEFAULT) : USUAL_SILENCE;
	db->limits_silence = on;
	relmq_code code = relmq__db_runf(db, NULL, err, "SET %s%s", silence_limits(db, limits), on ? "" : usual);

	bool is_refused_by_proxy = code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT;
	relmq__db_note_feature(
	    is_refused_by_proxy, "refuses wait_timeout, so a frozen consumer keeps its locks longer");
	return is_refused_by_proxy ? RELMQ_OK : code;
}

/* A session inherits these from the server's global variables or its init_connect. Any other value would refuse one of
 * relmq's statements, cut its result, or change what COMMIT or IS NULL does. */
#define OWN_VALUES                                                                       \
	"SESSION sql_safe_updates = 0, SESSION sql_select_limit = 18446744073709551615," \
	" SESSION max_join_size = 18446744073709551615, SESSION sql_big_selects = 1,"    \
	" SESSION completion_type = 0, SESSION sql_auto_is_null = 0, SESSION sql_quote_show_create = 1"

/* SET NAMES repeats the option of the handshake: a server may be set to ignore the client's character set.
 * The hypergraph optimizer of MySQL 9 scans tables in spite of FORCE INDEX, and so waits for other sessions' rows. */
const char *relmq__db_settings_sql(const relmq__db *db, char sql[RELMQ__DB_SETTINGS_SIZE])
{
	static const char own_mode[] = "'" RELMQ__DB_STRICT_MODES RELMQ__DB_ZERO_DATE_MODES "'";
	bool has_hypergraph = !db->is_mariadb && mysql_get_server_version(db->mysql) >= 90000;
	char limits[SILENCE_SIZE];

	/* A `sql` handler must see all warnings of an IGNORE. MariaDB would list only 64; MySQL lets no account raise its
	 * 1,024. */
	bool lists_more_warnings = db->is_mariadb && db->server_defaults.sql_mode[0] != '\0';

	(void) snprintf(sql, RELMQ__DB_SETTINGS_SIZE,
	    "SET NAMES utf8mb4, SESSION time_zone = '+00:00',"
	    " SESSION sql_mode = %s,"
	    " %s, SESSION innodb_lock_wait_timeout = %u,"
	    " SESSION lock_wait_timeout = %u, " OWN_VALUES "%s%s",
	    db->server_defaults.sql_mode[0] != '\0' ? db->server_defaults.sql_mode : own_mode,
	    silence_limits(db, limits), db->lock_wait_s, db->lock_wait_s,
	    has_hypergraph ? ", SESSION optimizer_switch = 'hypergraph_optimizer=off'" : "",
	    lists_more_warnings ? ", SESSION max_error_count = 65535" : "");
	return sql;
}

static relmq_code set_session(relmq__db *db, unsigned lock_wait_s, const char *doing, relmq__error *err)
{
	/* The isolation level gets a statement of its own, because its variable's name differs between servers. */
	static const char isolation[] = "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED";
	char settings[RELMQ__DB_SETTINGS_SIZE], sql[RELMQ__DB_SETTINGS_SIZE + 32];

	db->lock_wait_s = db->usual_lock_wait_s = bound_lock_wait(db->settings, lock_wait_s);
	(void) snprintf(sql, sizeof(sql), "%s, SESSION autocommit = 1", relmq__db_settings_sql(db, settings));

	relmq__db_announce_wait(db);
	if (mysql_real_query(db->mysql, sql, (unsigned long) strlen(sql)) != 0)
		return fail_last(db, doing, err);
	if (mysql_real_query(db->mysql, isolation, sizeof(isolation) - 1) != 0)
		return fail_last(db, doing, err);
	return RELMQ_OK;
}

/* Whether a proxy has sent the question for read_only to a replica. Such a proxy sends a transaction to the primary.
 * The last question rules out a server that was promoted just now. */
static bool splits_reads(relmq__db *db)
{
	relmq__writable w = { 0 };
	if (mysql_query(db->mysql, "START TRANSACTION") != 0)
		return false;
	if (relmq__writable_ask(&w, db->mysql) != RELMQ__WRITABLE)
		return false;

	if (mysql_query(db->mysql, "ROLLBACK") != 0)
		return false;
	return relmq__writable_ask(&w, db->mysql) == RELMQ__READ_ONLY;
}

/* relmq leaves a replica even if the account could write there. */
static relmq_code refuse_read_only(relmq__db *db, const char *doing, relmq__error *err)
{
	bool may_have_group = db->settings->host_count > 1 && !db->is_mariadb;
	relmq__answer answer =
	    relmq__writable_begin(&db->writable, db->mysql, may_have_group ? db->settings->connect_timeout_ms : 0);
	if (answer == RELMQ__NO_ANSWER)
		return fail_last(db, doing, err);

	if (answer == RELMQ__WRITABLE)
		return RELMQ_OK;

	if (splits_reads(db))
		return fail_as(db, ER_NOT_SUPPORTED_YET, "HY000", doing,
		    "a proxy sends reads to a replica: route all statements of this account to the primary", err);
	return relmq__db_fail_read_only(db, doing, err);
}

static void pick_server(relmq__db *db, const relmq__mysql_settings *s)
{
	const relmq__servers servers = { s->hosts, s->host_count, s->host, s->port };
	if (given(s->socket)) {
		(void) snprintf(db->hosts.text, sizeof(db->hosts.text), "%s", s->socket);
	} else {
		/* Start at the first server: the list is in order of preference, and usually only one is writable. */
		relmq__hosts_pick(&db->hosts, &servers, false);
	}
}

static bool is_refused(MYSQL *mysql)
{
	return mysql != NULL &&
	    (mysql_errno(mysql) == ER_ACCESS_DENIED_ERROR || mysql_errno(mysql) == ER_ACCESS_DENIED_NO_PASSWORD_ERROR);
}

/* Describes the attempt for error texts. */
static const char *describe(const relmq__db *db, const char *remark, char *doing, size_t size)
{
	const relmq__mysql_settings *s = db->settings;
	const relmq__tls_settings tls = relmq__tls_of_database(s, db->hosts.name);
	bool named = tls.enabled && tls.verify && !tls.any_name;
	(void) relmq__fit_text(doing, size, "connect to %s as %s%s%s%s%s", db->hosts.text, s->user, remark,
	    named ? " (TLS, certificate for " : "", named ? db->hosts.name : "", named ? ")" : "");
	return doing;
}

static const char *explain_no_tls(const relmq__mysql_settings *s)
{
	if (s->tls.enabled)
		return "the server does not offer TLS: turn it on there, or in the proxy before it";
	return "the server does not offer TLS: turn it on there, or allow payloads in the clear by "
	       "mysql.tls.enabled = false, in a URL ?ssl-mode=DISABLED";
}

/* The capabilities come with the server's greeting. A server that greets with an error, such as "too many
 * connections", has another number. libmariadb takes the greeting of the X protocol for one that offers no TLS. */
static bool lacks_greeting(MYSQL *mysql)
{
	unsigned number = mysql_errno(mysql);
	bool has_misread = number == CR_SERVER_LOST || number == CR_VERSION_ERROR || number == CR_MALFORMED_PACKET ||
	    number == CR_SSL_CONNECTION_ERROR;
	return has_misread && mysql->server_capabilities == 0;
}

static relmq_code fail_login(relmq__db *db, const char *doing, relmq__error *err)
{
	const char *remedy = NULL;
	if (lacks_greeting(db->mysql))
		remedy =
		    "the server does not greet as MySQL: check that the database runs, and that this is its classic "
		    "port (usually 3306), not that of the X protocol (33060) or of another server";
	else if (is_refused(db->mysql))
		remedy = "check the account's name and password";
	else if (mysql_errno(db->mysql) == ER_BAD_DB_ERROR)
		remedy = "check the database's name";

	relmq_code code = fail_last(db, doing, err);
	if (remedy != NULL && err != NULL)
		(void) relmq__fit_text(err->text, sizeof(err->text), "%s; %s", err->text, remedy);
	return code;
}

static relmq_code log_in(relmq__db *db, const relmq__login *login, const relmq__tls_settings *tls, relmq__error *err)
{
	char doing[320];
	const relmq__mysql_settings *s = db->settings;
	bool by_socket = given(s->socket);
	bool in_cleartext = relmq__cleartext_is_allowed(s, db->hosts.name);

	(void) pthread_once(&library_once, start_library);
	db->mysql = library_failed == 0 ? mysql_init(NULL) : NULL;
	if (db->mysql == NULL) {
		db->class = RELMQ__DB_BACK_OFF;
		return relmq__fail_nomem(err);
	}

	/* A static relmq, or a static client library in the program, can send relmq's own calls to the wrong library. */
	relmq_code code = relmq__client_check(db->mysql, RELMQ__CLIENT_PREPARED, "database", err);
	if (code != RELMQ_OK) {
		db->class = RELMQ__DB_PERMANENT;
		return code;
	}

	set_options(db->mysql, s);
	relmq__db_set_tls(db->mysql, tls);
	relmq__cleartext_set(db->mysql, in_cleartext);

	relmq__db_announce_wait(db);
	bool bounded;
	bool connected = relmq__db_connect(db->mysql, s, tls, login->password, by_socket ? NULL : db->hosts.name,
	    by_socket ? 0 : (unsigned) db->hosts.port, &bounded);
	(void) describe(db, is_refused(db->mysql) ? login->remark : "", doing, sizeof(doing));

	if (bounded)
		return fail_as(db, CR_SERVER_LOST, "HY000", doing, "no TLS handshake within connect_timeout", err);
	if (relmq__db_lacks_tls(db->mysql, tls))
		return fail_as(db, CR_SSL_CONNECTION_ERROR, "HY000", doing, explain_no_tls(s), err);
	if (!connected && !in_cleartext && relmq__cleartext_was_refused(db->mysql))
		return fail_as(db, CR_AUTH_PLUGIN_CANNOT_LOAD, "HY000", doing,
		    "the server asks for the password in cleartext: set mysql.tls.enabled to true, or use a socket",
		    err);
	if (!connected)
		return fail_login(db, doing, err);

	db->is_mariadb = strstr(mysql_get_server_info(db->mysql), "MariaDB") != NULL;
	return RELMQ_OK;
}

static relmq_code log_in_with_any(relmq__db *db, relmq__error *err)
{
	relmq__login login;
	relmq__login_mysql(&login, db->settings);
	const relmq__tls_settings tls = relmq__tls_of_database(db->settings, db->hosts.name);
	relmq_code code = log_in(db, &login, &tls, err);

	while (code != RELMQ_OK && is_refused(db->mysql) && relmq__login_next(&login)) {
		RELMQ_FAIL_POINT("db.login_refused");
		relmq__db_close(db);
		db->class = RELMQ__DB_OK;
		code = log_in(db, &login, &tls, err);
	}

	if (code == RELMQ_OK)
		relmq__login_note_success(&login);
	else
		relmq__login_blame_certificate(&tls, "mysql", err);
	relmq__login_end(&login);
	return code;
}

static relmq_code open_next(
    relmq__db *db, const relmq__mysql_settings *s, unsigned lock_wait_s, bool to_write, relmq__error *err)
{
	char doing[320];
	*db = (relmq__db){ .settings = s, .hosts = db->hosts };
	pick_server(db, s);
	(void) describe(db, "", doing, sizeof(doing));

	relmq_code code = log_in_with_any(db, err);
	if (code == RELMQ_OK && s->handler_timeout_ms > 0) /* the session is for handlers */
		code = relmq__server_defaults_read(db, err);
	if (code == RELMQ_OK)
		code = set_session(db, lock_wait_s, doing, err);
	if (code == RELMQ_OK && to_write)
		code = refuse_read_only(db, doing, err);
	if (code == RELMQ_OK)
		code = relmq__timeout_open(db, err);

	relmq__db_end_wait(db);
	db->used_ms = relmq__now_ms();
	if (code == RELMQ_OK)
		return RELMQ_OK;

	if (db->class == RELMQ__DB_PERMANENT && err != NULL)
		err->flags |= RELMQ_F_FATAL; /* wrong password, database or plugin: an operator must act */
	relmq__hosts_leave(&db->hosts);
	relmq__db_close(db);
	return code;
}

relmq_code relmq__db_open(relmq__db *db, const relmq__mysql_settings *s, unsigned lock_wait_s, relmq__error *err)
{
	return open_next(db, s, lock_wait_s, true, err);
}

static relmq_code try_each(relmq__db *db, const relmq__mysql_settings *s, unsigned lock_wait_s, bool to_write,
    bool *read_only, relmq__error *err)
{
	relmq__error refusal = {};
	size_t left = s->host_count > 0 ? s->host_count : 1;
	relmq_code code = open_next(db, s, lock_wait_s, to_write, err);
	while (code != RELMQ_OK) {
		*read_only = *read_only || db->class == RELMQ__DB_FAIL_OVER;
		left--;
		if (left == 0)
			break;

		LOG_WARN("database", "%s; trying the next server", err->text);
		if (relmq__db_refuses_login(err))
			refusal = *err;
		code = open_next(db, s, lock_wait_s, to_write, err);
	}

	if (code == RELMQ_EDB && refusal.code != RELMQ_OK && !*read_only) /* it says more than a server that is down */
		*err = refusal;
	return code;
}

relmq_code relmq__db_open_any(
    relmq__db *db, const relmq__mysql_settings *s, unsigned lock_wait_s, bool to_write, relmq__error *err)
{
	relmq__error last;
	bool read_only = false;

	*db = (relmq__db){ .settings = s };
	relmq_code code = try_each(db, s, lock_wait_s, true, &read_only, &last);
	if (code != RELMQ_OK && read_only && !to_write) {
		code = try_each(db, s, lock_wait_s, false, &read_only, &last);
		db->read_only = code == RELMQ_OK;
	}

	if (!to_write)
		db->writable = (relmq__writable){ 0 };
	if (code != RELMQ_OK && err != NULL)
		*err = last;
	return code;
}

void relmq__db_log_less(relmq__db *db)
{
	static atomic_flag told = ATOMIC_FLAG_INIT;
	relmq__error err;
	if (!db->settings->minimal_row_images)
		return;
	if (relmq__db_runf(db, NULL, &err, "SET SESSION binlog_row_image = MINIMAL") == RELMQ_OK)
		return;

	/* A lost session is not reported here, because it fails the next statement too. */
	if (db->class == RELMQ__DB_PERMANENT && !atomic_flag_test_and_set(&told))
		LOG_WARN("database",
		    "mysql.minimal_row_images has no effect, because %s refuses it (error %d): GRANT %s ON *.* to "
		    "%s, or remove the key",
		    db->hosts.text, err.native, db->is_mariadb ? "BINLOG ADMIN" : "SESSION_VARIABLES_ADMIN",
		    db->settings->user);
}

void relmq__db_close(relmq__db *db)
{
	if (db->mysql == NULL)
		return;

	relmq__db_announce_wait(db);
	relmq__kept_release(db);
	if (db->leases != NULL)
		db->end_leases(db->leases);
	db->leases = NULL;

	mysql_close(db->mysql);
	relmq__db_end_wait(db);
	db->mysql = NULL;
	relmq__timeout_close(db);
}

void relmq__db_close_if_dropped(relmq__db *db)
{
	enum { QUIET_MS = 2000 };
	int64_t now_ms = relmq__now_ms();
	if (db->mysql == NULL || now_ms - db->used_ms < QUIET_MS)
		return;

	db->used_ms = now_ms;
	relmq__db_announce_wait(db);

	bool is_usable;
	if (db->writable.watched)
		is_usable = relmq__writable_ask(&db->writable, db->mysql) == RELMQ__WRITABLE;
	else
		is_usable = mysql_ping(db->mysql) == 0;

	if (!is_usable) {
		if (mysql_errno(db->mysql) == 0 || db->writable.cut_off) /* read-only or cut off, not merely gone */
			(void) relmq__db_fail_read_only(db, "", NULL);
		relmq__db_close(db);
	}

	relmq__db_end_wait(db);
}
