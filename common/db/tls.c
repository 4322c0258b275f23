/* db/tls.c - connects with each client library's TLS options, and bounds the handshake. */
#include "db/tls.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <poll.h>
#include <pthread.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/thread.h"
#include "settings/tls.h"

static const char *or_null(const char *path)
{
	return path != NULL && path[0] != '\0' ? path : NULL;
}

/* Without authorities, MariaDB's library would not verify the chain, and Oracle's would refuse to connect. With
 * `verify` off no authority may be set: since 3.4, MariaDB's library verifies whenever one is set. */
static void set_authorities(MYSQL *mysql, const relmq__tls_settings *t)
{
	const char *file = or_null(t->ca_file);
	const char *folder = NULL;
	if (!t->verify)
		return;

	if (file == NULL) {
		file = relmq__tls_system_file();
		folder = relmq__tls_system_folder();
	}

	if (file != NULL)
		(void) mysql_options(mysql, MYSQL_OPT_SSL_CA, file);
	if (folder != NULL)
		(void) mysql_options(mysql, MYSQL_OPT_SSL_CAPATH, folder);
}

/* Neither library keeps its socket from child processes. A child that outlives a killed process would keep the session
 * open, and with it the locks. */
static void close_on_exec(int socket)
{
	(void) fcntl(socket, F_SETFD, FD_CLOEXEC);
}

static bool connect_directly(
    MYSQL *mysql, const relmq__mysql_settings *s, const char *password, const char *host, unsigned port)
{
	if (mysql_real_connect(mysql, host, s->user, password, s->database, port, or_null(s->socket), 0) == NULL)
		return false;
	close_on_exec(mysql->net.fd);
	return true;
}

#if defined(MARIADB_BASE_VERSION) || defined(LIBMARIADB)
/* Since 3.4.2 a callback may judge the certificate. A program that was built with older headers may run with such a
 * library, where the same byte of NET holds what the handshake has found wrong with the certificate. */
#if MARIADB_PACKAGE_VERSION_ID >= 30402
#define OPT_JUDGE             MARIADB_OPT_TLS_VERIFICATION_CALLBACK
#define CERTIFICATE_FAULTS(m) ((m)->net.tls_verify_status)
#else
#define OPT_JUDGE             ((enum mysql_option) 7031)
#define CERTIFICATE_FAULTS(m) (((unsigned char *) &(m)->net)[offsetof(NET, unused_1) + 1])
#endif

static _Thread_local MYSQL *connecting;

/* The handshake has checked the chain; the library's own callback would check the name too. */
static int refuse_bad_chain(void *tls, unsigned flags)
{
	(void) tls, (void) flags;
	return CERTIFICATE_FAULTS(connecting) != 0;
}

/* The library's own callback would compare the certificate with the empty fingerprint of require_tls(). */
static int accept_certificate(void *tls, unsigned flags)
{
	(void) tls, (void) flags;
	CERTIFICATE_FAULTS(connecting) = 0;
	return 0;
}

static void set_judge(MYSQL *mysql, int (*judge)(void *tls, unsigned flags))
{
	unsigned long version = mysql_get_client_version();
	if (version < 30402 || version >= 100000) /* old releases report the server's version, 10.x */
		return;

	connecting = mysql;
	(void) mysql_optionsv(mysql, OPT_JUDGE, judge);
}

/* Unless it verifies, MariaDB's library logs in at a server without TLS, and some of its plugins then send the password
 * as it is. It refuses such a server if a fingerprint is set, and an empty one fits every certificate. */
static void require_tls(MYSQL *mysql)
{
	(void) mysql_options(mysql, MARIADB_OPT_TLS_PEER_FP, "");
}

/* Makes MariaDB's library check the certificate's chain but not its name. The library has no such mode, so where the
 * following tricks do not work, the name stays checked. Before 3.4, an authority alone has the chain checked. */
static void accept_any_name(MYSQL *mysql)
{
	const char *library = "";
	my_bool off = 0;
	(void) mariadb_get_infov(mysql, MARIADB_TLS_LIBRARY, &library);
	if (strncmp(library, "OpenSSL", strlen("OpenSSL")) != 0)
		return;

	if (mysql_get_client_version() / 100 == 303) {
		require_tls(mysql);
		(void) mysql_options(mysql, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &off);
	}
	set_judge(mysql, refuse_bad_chain);
}

static void set_mode(MYSQL *mysql, const relmq__tls_settings *t)
{
	my_bool on = 1;
	my_bool verify = t->enabled && t->verify; /* on by default since 3.4, which breaks plain connections */
	(void) mysql_options(mysql, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verify);
	if (!t->enabled)
		return;

	(void) mysql_options(mysql, MYSQL_OPT_SSL_ENFORCE, &on);
	if (!verify) {
		require_tls(mysql);
		set_judge(mysql, accept_certificate);
	} else if (t->any_name) {
		accept_any_name(mysql);
	}
}

/* Since 3.4 MariaDB's library accepts any certificate name at 127.0.0.1 and ::1, although a tunnel may end there. The
 * library compares only the spelling, so another spelling restores the check. */
static const char *respelled(const char *host)
{
	if (host != NULL && strcmp(host, "127.0.0.1") == 0)
		return "127.0.0.01";
	if (host != NULL && strcmp(host, "::1") == 0)
		return "0::1";
	return host;
}

/* Waits for the library during a login, only to learn its socket before the first round trip. 0 ms: no time-out. */
static int wait_in_login(my_socket socket, my_bool is_read, int timeout_ms)
{
	struct pollfd wanted = { .fd = socket, .events = is_read ? POLLIN : POLLOUT };
	int64_t until_ms = relmq__now_ms() + timeout_ms;
	close_on_exec(socket);

	for (int64_t left_ms = timeout_ms; timeout_ms <= 0 || left_ms > 0; left_ms = until_ms - relmq__now_ms()) {
		int ready = poll(&wanted, 1, timeout_ms > 0 ? (int) left_ms : -1);
		if (ready > 0 || (ready < 0 && errno != EINTR))
			return ready;
	}

	errno = ETIMEDOUT;
	return 0;
}

bool relmq__db_connect(MYSQL *mysql, const relmq__mysql_settings *s, const relmq__tls_settings *t, const char *password,
    const char *host, unsigned port, bool *bounded)
{
	*bounded = false; /* the library bounds the handshake itself */
	(void) mysql_optionsv(mysql, MARIADB_OPT_IO_WAIT, wait_in_login);
	if (!connect_directly(mysql, s, password, t->enabled ? respelled(host) : host, port))
		return false;
	(void) mysql_optionsv(mysql, MARIADB_OPT_IO_WAIT, NULL);
	return true;
}
#else
static void set_mode(MYSQL *mysql, const relmq__tls_settings *t)
{
	unsigned mode = SSL_MODE_REQUIRED;
	if (t->verify)
		mode = t->any_name ? SSL_MODE_VERIFY_CA : SSL_MODE_VERIFY_IDENTITY;
	if (t->enabled)
		(void) mysql_options(mysql, MYSQL_OPT_SSL_MODE, &mode);
}

/* A thread that shuts the socket down when the connect takes longer than `ms`. */
typedef struct bound {
	MYSQL *mysql;
	int64_t ms;
	int ends[2]; /* a pipe: the connect is over when its writing end is closed */
	bool fired;
} bound;

static void *bound_main(void *arg)
{
	bound *b = arg;
	struct pollfd over = { .fd = b->ends[0], .events = POLLIN };
	bool timed_out = poll(&over, 1, (int) b->ms) == 0;
	if (timed_out && b->mysql->net.fd > STDERR_FILENO) {
		b->fired = true;
		(void) shutdown(b->mysql->net.fd, SHUT_RDWR);
	}
	return NULL;
}

static bool start_bound(bound *b, pthread_t *thread)
{
	if (pipe2(b->ends, O_CLOEXEC) != 0)
		return false;

	bool started = relmq__thread_start_masked(thread, "tls-timer", bound_main, b) == 0;
	if (!started) {
		(void) close(b->ends[0]);
		(void) close(b->ends[1]);
	}
	return started;
}

/* Over TCP, Oracle's library also uses TLS unasked if the server offers it, so that handshake needs a bound too. The
 * bound is then three times as long: the library's own time-outs for the connection and the greeting must expire first,
 * or their errors would be blamed on TLS. */
bool relmq__db_connect(MYSQL *mysql, const relmq__mysql_settings *s, const relmq__tls_settings *t, const char *password,
    const char *host, unsigned port, bool *bounded)
{
	pthread_t thread;
	bound b = { .mysql = mysql, .ms = s->connect_timeout_ms * (t->enabled ? 1 : 3) };

	*bounded = false;
	if ((!t->enabled && host == NULL) || !start_bound(&b, &thread))
		return connect_directly(mysql, s, password, host, port);

	bool connected = connect_directly(mysql, s, password, host, port);
	(void) close(b.ends[1]);
	(void) pthread_join(thread, NULL);
	(void) close(b.ends[0]);
	*bounded = b.fired;
	return connected && !b.fired;
}
#endif

void relmq__db_set_tls(MYSQL *mysql, const relmq__tls_settings *t)
{
	set_mode(mysql, t);
	if (!t->enabled)
		return;

	(void) mysql_options(
	    mysql, MYSQL_OPT_TLS_VERSION, t->min_version == RELMQ__TLS_1_3 ? "TLSv1.3" : "TLSv1.2,TLSv1.3");
	set_authorities(mysql, t);

	if (or_null(t->cert_file) != NULL)
		(void) mysql_options(mysql, MYSQL_OPT_SSL_CERT, t->cert_file);
	if (or_null(t->key_file) != NULL)
		(void) mysql_options(mysql, MYSQL_OPT_SSL_KEY, t->key_file);
}

/* The capabilities are those of the server's greeting, and 0 if none has come. */
bool relmq__db_lacks_tls(const MYSQL *mysql, const relmq__tls_settings *t)
{
	return t->enabled && mysql->server_capabilities != 0 && (mysql->server_capabilities & CLIENT_SSL) == 0;
}

void relmq__db_clear_tls_errors(void)
{
	ERR_clear_error();
}
