/* test_tls.c - TLS to both servers: which certificates are refused and why, no fall-back to plain text, and a bound on
 * every wait. The servers' certificate is valid only for the name localhost. */
#include <criterion/criterion.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "db/guest.h"
#include "db/multi_query.h"
#include "support/env/testenv.h"
#include "support/fakes/testgate.h"

enum { LOCK_WAIT_S = 5, MIB = 1 << 20 };

static env e;

static relmq_code try_db(relmq__error *err)
{
	relmq__db db = { 0 };
	relmq_code code = relmq__db_open(&db, &e.settings.mysql, LOCK_WAIT_S, err);
	relmq__db_close(&db);
	return code;
}

static relmq_code try_mq(relmq__error *err)
{
	relmq__conn conn = { 0 };
	relmq_code code = relmq__conn_open(&conn, &e.settings.rabbitmq, "test", err);
	relmq__conn_close(&conn, true);
	return code;
}

static void set(char **at, const char *text)
{
	free(*at);
	*at = strdup(text);
	cr_assert_not_null(*at);
}

static const char *in_tls_folder(const char *file)
{
	static char path[2][512];
	static int turn;
	turn ^= 1;
	(void) snprintf(path[turn], sizeof(path[turn]), "%s/%s", getenv("RELMQ_TLS_DIR"), file);
	return path[turn];
}

/* --- names and certificates ---------------------------------------------------------------- */

/* False: the database keeps its old certificate, because MySQL checks the date itself. */
static bool show_certificate(const char *file)
{
	char line[1200];
	(void) snprintf(line, sizeof(line), "cp %s %s", in_tls_folder(file), in_tls_folder("server.pem"));
	cr_assert_eq(system(line), 0);
	cr_assert_eq(env_ctl("eval 'ssl:clear_pem_cache().'"), 0);
	relmq__settings plain = e.settings;
	plain.mysql.tls.enabled = false;
	relmq__db db = { 0 };
	relmq__error err;
	plain.mysql.user = getenv("RELMQ_MYSQL_ADMIN_USER");
	plain.mysql.password = getenv("RELMQ_MYSQL_ADMIN_PASSWORD");
	cr_assert_eq(relmq__db_open(&db, &plain.mysql, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
	bool changes = db.is_mariadb;
	if (changes)
		cr_assert_eq(relmq__db_runf(&db, NULL, &err, "FLUSH SSL"), RELMQ_OK, "%s", err.text);
	relmq__db_close(&db);
	return changes;
}

static void start(void)
{
	env_open(&e);
	env_use_tls(&e.settings);
}

static void stop(void)
{
	env_close(&e);
}

static void restore(void) /* and then stop() */
{
	(void) show_certificate("good.pem");
}

TestSuite(tls, .init = start, .fini = stop, .timeout = 120);

static void expect_mq_refused(const char *what, const char *reason)
{
	relmq__error err = {};
	cr_expect_eq(try_mq(&err), RELMQ_EBROKER, "%s: the broker was believed", what);
	cr_expect_not_null(strstr(err.text, "TLS refused: "), "%s: %s", what, err.text);
	cr_expect_not_null(strstr(err.text, reason), "%s: %s", what, err.text);
}

static void expect_db_refused(const char *what, const char *reason)
{
	relmq__error err = {};
	cr_expect_eq(try_db(&err), RELMQ_EDB, "%s: the database was believed", what);
	cr_expect_eq(err.native, 2026, "%s: %s", what, err.text);
	cr_expect_not_null(strstr(err.text, reason), "%s: %s", what, err.text);
}

static void expect_refused(const char *what, const char *mq_reason, const char *db_reason)
{
	expect_mq_refused(what, mq_reason);
	expect_db_refused(what, db_reason);
}

static void expect_accepted(const char *what)
{
	relmq__error err = {};
	cr_expect_eq(try_mq(&err), RELMQ_OK, "%s: %s", what, err.text);
	cr_expect_eq(try_db(&err), RELMQ_OK, "%s: %s", what, err.text);
}

Test(tls, only_the_right_name_passes, QUICK)
{
	expect_accepted("localhost");
	set(&e.settings.mysql.host, "127.0.0.1");
	set(&e.settings.rabbitmq.host, "127.0.0.1");
	expect_refused("an address", "IP address mismatch", "certificate for 127.0.0.1");
	/* a name that reaches the server but is not in the certificate */
	set(&e.settings.mysql.host, "127.1");
	set(&e.settings.rabbitmq.host, "127.1");
	expect_refused("another name", "hostname mismatch", "certificate for 127.1");
	e.settings.mysql.tls.verify = e.settings.rabbitmq.tls.verify = false;
	expect_accepted("not verified");
}

Test(tls, only_a_known_authority_passes)
{
	set(&e.settings.mysql.tls.ca_file, in_tls_folder("other-ca.pem"));
	set(&e.settings.rabbitmq.tls.ca_file, in_tls_folder("other-ca.pem"));
	expect_refused("a stranger", "certificate", "certificate");
	/* the test's authority is not among the system's authorities */
	set(&e.settings.mysql.tls.ca_file, "");
	set(&e.settings.rabbitmq.tls.ca_file, "");
	expect_refused("the system", "certificate", "certificate");
	/* unless the environment adds that authority */
	(void) setenv("SSL_CERT_FILE", in_tls_folder("ca.pem"), 1);
	expect_accepted("the environment");
}

Test(tls, an_expired_certificate_is_refused, .fini = restore)
{
	bool both = show_certificate("expired.pem");
	expect_mq_refused("expired", "certificate has expired");
	if (both)
		expect_db_refused("expired", "certificate has expired");
	(void) show_certificate("good.pem");
	expect_accepted("renewed");
}

Test(tls, the_programs_own_certificate, QUICK)
{
	relmq__tls_settings *both[] = { &e.settings.mysql.tls, &e.settings.rabbitmq.tls };
	for (int i = 0; i < 2; i++) {
		set(&both[i]->cert_file, in_tls_folder("client.pem"));
		set(&both[i]->key_file, in_tls_folder("client.key"));
	}
	expect_accepted("with a certificate");
	relmq__error err = {};
	for (int i = 0; i < 2; i++)
		set(&both[i]->key_file, in_tls_folder("server.key"));
	cr_expect_eq(try_mq(&err), RELMQ_EBROKER);
	cr_expect_not_null(strstr(err.text, "tls.key_file"), "%s", err.text);
	cr_expect_not_null(strstr(err.text, "mismatch"), "%s", err.text);
	cr_expect_eq(try_db(&err), RELMQ_EDB);
	cr_expect_not_null(strstr(err.text, "key"), "%s", err.text);
	/* a key that is encrypted after the settings were checked causes no passphrase prompt either */
	for (int i = 0; i < 2; i++)
		set(&both[i]->key_file, in_tls_folder("encrypted.key"));
	cr_expect_eq(try_mq(&err), RELMQ_EBROKER);
	cr_expect_not_null(strstr(err.text, "tls.key_file"), "%s", err.text);
}

Test(tls, an_unverified_connection_causes_a_warning)
{
	char *const status[] = { "status", NULL };
	char *text = NULL;
	e.settings.rabbitmq.tls.enabled = true;
	e.settings.rabbitmq.tls.verify = false;
	env_config(&e, "\"log\":{\"level\":\"warn\"}");
	(void) env_run(&e, &text, "relmq", status);
	cr_expect_not_null(strstr(text, "rabbitmq.tls.verify is false"), "%s", text);
	free(text);
}

/* --- no plain text instead ------------------------------------------------------------------- */

static const char *const secrets[] = { "AMQP", "PLAIN", "relmq" };

static void expect_nothing_said(gate *g)
{
	for (size_t i = 0; i < sizeof(secrets) / sizeof(secrets[0]); i++)
		cr_expect_not(gate_heard(g, secrets[i]), "\"%s\" was said in plain text", secrets[i]);
	cr_expect_not(gate_heard(g, e.settings.mysql.password));
	cr_expect_not(gate_heard(g, e.settings.rabbitmq.password));
}

Test(tls, a_broker_without_tls_is_told_nothing, QUICK)
{
	gate g;
	relmq__error err = {};
	gate_start(&g, strtoll(getenv("RELMQ_AMQP_PORT"), NULL, 10));
	gate_set(&g, true);
	e.settings.rabbitmq.port = g.port;
	for (int verify = 0; verify < 2; verify++) {
		e.settings.rabbitmq.tls.verify = verify;
		cr_expect_eq(try_mq(&err), RELMQ_EBROKER);
		cr_expect_not_null(strstr(err.text, "the server does not speak TLS on this port"), "%s", err.text);
	}
	cr_expect_gt(g.heard_len, 0);
	cr_expect_eq(g.heard[0], 0x16, "the first byte is no TLS handshake");
	gate_stop(&g);
	expect_nothing_said(&g);
}

/* The gate changes the greeting to say that the server has no TLS, as an attacker on the network would. */
Test(tls, a_database_that_seems_to_have_no_tls_is_told_nothing, QUICK)
{
	gate g;
	relmq__error err = {};
	gate_start(&g, e.settings.mysql.port);
	gate_set(&g, true);
	gate_misbehave(&g, GATE_STRIP_TLS);
	e.settings.mysql.port = g.port;
	cr_expect_eq(try_db(&err), RELMQ_EDB);
	cr_expect_eq(err.native, 2026, "%d %s", err.native, err.text);
	cr_expect_gt(g.callers, 0);
	expect_nothing_said(&g);
	/* Without verification the client library logs in, but relmq closes the session before any statement. */
	set(&e.settings.mysql.user, getenv("RELMQ_MYSQL_USER"));
	e.settings.mysql.tls.verify = false;
	cr_expect_eq(try_db(&err), RELMQ_EDB);
	cr_expect_eq(err.native, 2026, "%d %s", err.native, err.text);
	cr_expect_not(gate_heard(&g, e.settings.mysql.password));
	cr_expect_not(gate_heard(&g, "SET NAMES"), "a statement in plain text");
	/* Control: without TLS the same gate works, so the failures above were refusals. */
	e.settings.mysql.tls.enabled = false;
	cr_expect_eq(try_db(&err), RELMQ_OK, "%s", err.text);
	cr_expect(gate_heard(&g, "SET NAMES"));
	gate_stop(&g);
}

/* --- time limits ------------------------------------------------------------------------------- */

Test(tls, a_handshake_that_never_ends_is_bounded)
{
	gate mq, db;
	relmq__error err = {};
	gate_start(&mq, e.settings.rabbitmq.port);
	gate_start(&db, e.settings.mysql.port);
	gate_set(&mq, true);
	gate_set(&db, true);
	e.settings.rabbitmq.port = mq.port;
	e.settings.mysql.port = db.port;
	e.settings.rabbitmq.connect_timeout_ms = 1000;
	e.settings.mysql.connect_timeout_ms = 1000;
	e.settings.mysql.read_timeout_ms = 2000;
	static const gate_fault faults[] = { GATE_SILENT, GATE_DEAF };
	for (int i = 0; i < 2; i++) {
		gate_misbehave(&mq, faults[i]);
		gate_misbehave(&db, faults[i]);
		int64_t began = now_ms();
		cr_expect_eq(try_mq(&err), RELMQ_EBROKER);
		cr_expect_lt(now_ms() - began, INT64_C(3000) * RELMQ_TEST_SLOWER, "fault %d: %s", i, err.text);
		began = now_ms();
		cr_expect_eq(try_db(&err), RELMQ_EDB);
		cr_expect_lt(now_ms() - began, INT64_C(5000) * RELMQ_TEST_SLOWER, "fault %d: %s", i, err.text);
	}
	gate_misbehave(&mq, GATE_FAIR);
	gate_misbehave(&db, GATE_FAIR);
	expect_accepted("fair again");
	gate_stop(&mq);
	gate_stop(&db);
}

/* Oracle's library begins a handshake also when the settings ask for no TLS. */
Test(tls, a_handshake_that_nobody_asked_for_is_bounded)
{
	gate db;
	relmq__error err = {};
	gate_start(&db, e.settings.mysql.port);
	gate_set(&db, true);
	gate_misbehave(&db, GATE_DEAF);
	e.settings.mysql.port = db.port;
	e.settings.mysql.tls.enabled = false;
	e.settings.mysql.connect_timeout_ms = 1000;
	int64_t began = now_ms();
	cr_expect_eq(try_db(&err), RELMQ_EDB);
	cr_expect_lt(now_ms() - began, 8000, "%s", err.text); /* after 10 s the server itself hangs up */
	gate_stop(&db);
}

/* The peer stops reading during a large send. The watchdog ends the send, with or without TLS. A write to the closed
 * socket must not kill the process, although SIGPIPE is not ignored here. */
static int publish_until_it_fails(relmq__conn *c, relmq__error *err)
{
	static char body[MIB];
	amqp_bytes_t bytes = { sizeof(body), body };
	for (int i = 0; i < 1000; i++) {
		relmq__conn_begin(c);
		int rc = amqp_basic_publish(c->state, RELMQ__CHANNEL, amqp_empty_bytes,
		    amqp_cstring_bytes("relmq-no-such-queue"), 0, 0, NULL, bytes);
		relmq__conn_end(c);
		if (rc != AMQP_STATUS_OK) {
			(void) relmq__conn_fail_status(c, rc, "publish", err);
			return i;
		}
	}
	return 1000;
}

Test(tls, a_peer_that_stands_still_ends_a_send)
{
	gate g;
	relmq__error err = {};
	relmq__conn conn = { 0 };
	gate_start(&g, e.settings.rabbitmq.port);
	gate_set(&g, true);
	e.settings.rabbitmq.port = g.port;
	e.settings.rabbitmq.send_timeout_ms = 1000;
	(void) signal(SIGPIPE, SIG_DFL);
	for (int hangs_up = 0; hangs_up < 2; hangs_up++) {
		cr_assert_eq(relmq__conn_open(&conn, &e.settings.rabbitmq, "test", &err), RELMQ_OK, "%s", err.text);
		if (hangs_up)
			gate_set(&g, false);
		else
			gate_misbehave(&g, GATE_SILENT);
		int64_t began = now_ms();
		cr_expect_lt(publish_until_it_fails(&conn, &err), 1000);
		cr_expect_lt(now_ms() - began, INT64_C(5000) * RELMQ_TEST_SLOWER, "%s", err.text);
		began = now_ms();
		relmq__conn_close(&conn, true);
		cr_expect_lt(now_ms() - began, INT64_C(8000) * RELMQ_TEST_SLOWER, "closing took long");
		gate_misbehave(&g, GATE_FAIR);
	}
	gate_stop(&g);
}

Test(tls, a_database_that_hangs_up_or_stands_still_ends_a_statement)
{
	gate g;
	relmq__error err = {};
	relmq__db db = { 0 };
	gate_start(&g, e.settings.mysql.port);
	gate_set(&g, true);
	e.settings.mysql.port = g.port;
	e.settings.mysql.read_timeout_ms = 1000;
	(void) signal(SIGPIPE, SIG_IGN); /* see program/sigpipe.h */
	for (int hangs_up = 0; hangs_up < 2; hangs_up++) {
		cr_assert_eq(relmq__db_open(&db, &e.settings.mysql, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
		if (hangs_up)
			gate_set(&g, false);
		else
			gate_misbehave(&g, GATE_SILENT);
		int64_t began = now_ms();
		for (int i = 0; i < 2; i++) {
			cr_expect_eq(relmq__db_runf(&db, NULL, &err, "DO 1"), RELMQ_EDB);
			cr_expect_eq(db.class, RELMQ__DB_RECONNECT, "%d %s", err.native, err.text);
		}
		cr_expect_lt(now_ms() - began, INT64_C(8000) * RELMQ_TEST_SLOWER, "%s", err.text);
		relmq__db_close(&db);
		gate_misbehave(&g, GATE_FAIR);
	}
	gate_stop(&g);
}

/* --- errors that other code has left in OpenSSL -------------------------------------------- */

/* The client library asks OpenSSL for an error only if an answer is not there at once. */
#define LATE_ANSWER "DO SLEEP(0.05)"

static void leave_an_error(void)
{
	const unsigned char *no_certificate = (const unsigned char *) "none";
	cr_assert_null(d2i_X509(NULL, &no_certificate, 4));
	cr_assert_neq(ERR_peek_error(), 0);
}

Test(tls, a_stale_error_does_not_end_a_session, QUICK)
{
	relmq__db db = { 0 };
	relmq__error err = {};
	leave_an_error();
	cr_assert_eq(relmq__db_open(&db, &e.settings.mysql, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
	leave_an_error();
	cr_expect_eq(relmq__db_runf(&db, NULL, &err, LATE_ANSWER), RELMQ_OK, "%s", err.text);
	relmq__db_close(&db);
}

Test(tls, a_stale_error_of_a_handler_does_not_reach_the_next, QUICK)
{
	relmq__db db = { 0 };
	relmq__error err = {};
	cr_assert_eq(relmq__db_open(&db, &e.settings.mysql, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
	leave_an_error();
	cr_expect(relmq__multi_query_take_back(&db));
	cr_expect_eq(mysql_query(db.mysql, LATE_ANSWER), 0, "%s", mysql_error(db.mysql));
	relmq__db_close(&db);
}

Test(tls, a_stale_error_does_not_end_the_applications_transaction, QUICK)
{
	relmq__db db = { 0 };
	relmq__error err = {};
	cr_assert_eq(relmq__db_open(&db, &e.settings.mysql, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(mysql_query(db.mysql, "START TRANSACTION"), 0);
	leave_an_error();
	cr_expect_eq(relmq__guest_check(db.mysql, "outbox", &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(mysql_query(db.mysql, LATE_ANSWER), 0, "%s", mysql_error(db.mysql));
	relmq__db_close(&db);
}
