/* test_inbox_api.c - relmq/inbox.h on a real server, from connections set up as badly as an
 * application's may be; and examples/inbox, a service that uses it. */
#include <criterion/criterion.h>
#include <criterion/logging.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include <relmq/inbox.h>

#include "support/env/testenv.h"
#include "support/fakes/testgate.h"
#include "support/outbox/testwriter.h"

static relmq_inbox *inbox;

static void open_inbox(void)
{
	writer_open();
	cr_assert_eq(relmq_inbox_open(&inbox, app, "pay", &api_err), RELMQ_OK, "%s", api_err.text);
}

static void close_inbox(void)
{
	relmq_inbox_close(inbox);
	writer_close();
}

TestSuite(inbox_api, .init = open_inbox, .fini = close_inbox, .timeout = 60);

static relmq_code claim(const char *id)
{
	return relmq_inbox_claim(inbox, id, strlen(id), &api_err);
}

/* Claims the id in a transaction of its own, together with a change. */
static relmq_code claim_and_commit(const char *id)
{
	app_run("START TRANSACTION");
	relmq_code code = claim(id);
	if (code == RELMQ_OK)
		app_run("INSERT INTO business VALUES (1)");
	app_run(code == RELMQ_OK ? "COMMIT" : "ROLLBACK");
	return code;
}

static int64_t effects(void)
{
	return number("SELECT COUNT(*) FROM business");
}

static int64_t claims(void)
{
	return number("SELECT COUNT(*) FROM message_inbox");
}

/* --- a claim ------------------------------------------------------------------------- */

/* An `http` handler of the same name calls the service. The consumer must still find its claim, to write `emit`. */
Test(inbox_api, leaves_the_claim_of_the_calling_consumer_alone, QUICK)
{
	app_run("INSERT INTO message_inbox (consumer, msg_id, state, epoch, lease_owner, lease_until)"
	        " VALUES ('pay', 'm', 2, 1, 'worker', NOW() + INTERVAL 1 HOUR)");
	cr_expect_eq(claim_and_commit("m"), RELMQ_OK);
	cr_expect_eq(claim_and_commit("m"), RELMQ_EDONE);
	cr_expect_eq(number("SELECT state FROM message_inbox WHERE consumer = 'pay'"), 2);
	cr_expect_eq(number("SELECT state FROM message_inbox WHERE consumer = 'pay/relmq-handler'"), 1);
	app_run("UPDATE message_inbox SET state = 1, processed_at = NOW() WHERE consumer = 'pay'");
	cr_expect_eq(claim_and_commit("m"), RELMQ_EDONE);
	cr_expect_eq(effects(), 1);
}

Test(inbox_api, an_id_is_claimed_once_by_each_name, QUICK)
{
	relmq_inbox *other = NULL;
	cr_assert_eq(claim_and_commit("id-1"), RELMQ_OK, "%s", api_err.text);
	cr_assert_eq(claim_and_commit("id-1"), RELMQ_EDONE);
	cr_expect_eq(api_err.flags, 0, "the transaction stands");
	cr_expect_str_eq(api_err.text, "inbox: pay has done it already");
	cr_assert_eq(effects(), 1);
	cr_assert_eq(number("SELECT COUNT(*) FROM message_inbox WHERE consumer = 'pay' AND"
	                    " msg_id = 'id-1' AND state = 1 AND processed_at IS NOT NULL"),
	    1);
	cr_assert_eq(relmq_inbox_open(&other, app, "mail", &api_err), RELMQ_OK);
	app_run("START TRANSACTION");
	cr_assert_eq(relmq_inbox_claim(other, "id-1", 4, NULL), RELMQ_OK);
	cr_assert_eq(relmq_inbox_claim(other, "id-1", 4, NULL), RELMQ_EDONE, "by itself");
	app_run("COMMIT");
	relmq_inbox_close(other);
	cr_assert_eq(claims(), 2);
}

Test(inbox_api, a_rolled_back_claim_is_none)
{
	app_run("START TRANSACTION");
	cr_assert_eq(claim("id-1"), RELMQ_OK, "%s", api_err.text);
	app_run("ROLLBACK");
	cr_assert_eq(claim_and_commit("id-1"), RELMQ_OK);
	cr_assert_eq(effects(), 1);
}

/* A message that a consumer has started and not finished is no duplicate. */
Test(inbox_api, only_done_is_done, GATE)
{
	app_run("INSERT INTO message_inbox (consumer, msg_id, state, attempts)"
	        " VALUES ('pay', 'begun', 2, 1)");
	cr_assert_eq(claim_and_commit("begun"), RELMQ_OK, "%s", api_err.text);
	cr_assert_eq(number("SELECT state FROM message_inbox"), 1);
	cr_assert_eq(claim_and_commit("begun"), RELMQ_EDONE);
}

Test(inbox_api, a_plain_insert_is_a_claim)
{
	static const char insert[] = "INSERT INTO message_inbox (consumer, msg_id) VALUES ('pay', 'request-4711')";
	app_run(insert);
	cr_assert_eq(claim_and_commit("request-4711"), RELMQ_EDONE);
	app_refused(insert);
	cr_assert_eq(mysql_errno(app), 1062);
}

Test(inbox_api, without_a_transaction_nothing_is_claimed)
{
	cr_assert_eq(claim("id-1"), RELMQ_ENOTX);
	cr_assert_eq(claims(), 0);
	app_run("SET autocommit = 0"); /* there is always one */
	cr_assert_eq(claim("id-1"), RELMQ_OK);
	cr_assert_eq(claims(), 0);
	app_run("COMMIT");
	cr_assert_eq(claims(), 1);
}

/* --- ids ------------------------------------------------------------------------------- */

static relmq_code claim_bytes(const void *id, size_t len)
{
	app_run("START TRANSACTION");
	relmq_code code = relmq_inbox_claim(inbox, id, len, &api_err);
	app_run("COMMIT");
	return code;
}

Test(inbox_api, ids_are_bytes)
{
	static const unsigned char binary[] = { 0, 0xff, '\'', '\\', 0 };
	static const char *const alike[] = { "a", "A", "a ", "\xc3\xa4", "a\xcc\x88", " a" };
	cr_expect_eq(claim_bytes(binary, sizeof(binary)), RELMQ_OK);
	cr_expect_eq(claim_bytes(binary, sizeof(binary) - 1), RELMQ_OK, "a byte shorter");
	cr_expect_eq(claim_bytes(binary, sizeof(binary)), RELMQ_EDONE);
	for (size_t i = 0; i < sizeof(alike) / sizeof(alike[0]); i++)
		cr_expect_eq(claim_bytes(alike[i], strlen(alike[i])), RELMQ_OK, "%s", alike[i]);
	expect_bytes("SELECT msg_id FROM message_inbox WHERE OCTET_LENGTH(msg_id) = 5", binary, sizeof(binary));
}

/* Two ids of 255 bytes, alike in the first 200. */
static void make_long_ids(char one[256], char other[256])
{
	memset(one, 'x', 255);
	memset(other, 'x', 255);
	other[254] = 'y';
	one[255] = other[255] = '\0';
}

Test(inbox_api, long_ids_are_told_apart_and_longer_ones_refused, QUICK)
{
	char one[256], other[256], longer[257] = "";
	make_long_ids(one, other);
	(void) snprintf(longer, sizeof(longer), "%sz", one);
	cr_expect_eq(claim_bytes(one, 255), RELMQ_OK);
	cr_expect_eq(claim_bytes(other, 255), RELMQ_OK);
	cr_expect_eq(claim_bytes(longer, 256), RELMQ_ETOOBIG);
	cr_expect_eq(api_err.flags, 0);
	cr_expect_eq(claim_bytes("", 0), RELMQ_EINVAL);
	cr_expect_eq(claim_bytes(NULL, 0), RELMQ_EINVAL);
	cr_expect_eq(claims(), 2);
}

/* The column was shortened, and the session allows cut values. Still no id is mistaken for another. */
Test(inbox_api, a_table_that_cuts_ids_is_noticed, QUICK)
{
	char one[256], other[256];
	make_long_ids(one, other);
	app_run("SET SESSION sql_mode = ''");
	app_run("ALTER TABLE message_inbox MODIFY msg_id VARBINARY(200) NOT NULL");
	app_run("START TRANSACTION");
	cr_expect_eq(claim(one), RELMQ_EINTERNAL);
	cr_expect_eq(api_err.flags, RELMQ_F_TX_LOST, "it must not be committed");
	app_run("COMMIT"); /* and if it is all the same */
	cr_assert_eq(claims(), 1);
	cr_expect_eq(claim_and_commit(other), RELMQ_EINTERNAL, "cut, it is there");
	cr_assert_eq(effects(), 0);
}

/* --- sessions -------------------------------------------------------------------------- */

/* Nothing depends on an error text, or on any setting of the session. */
Test(inbox_api, no_session_is_too_odd)
{
	static const char *const odd[] = {
		"SET SESSION lc_messages = 'fr_FR'",
		"SET SESSION sql_mode = ''",
		"SET SESSION sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES,PAD_CHAR_TO_FULL_LENGTH'",
		"SET NAMES gbk",
		"SET NAMES latin1",
		"SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE",
		"SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED",
		"SET SESSION time_zone = '+08:00'",
		"SET autocommit = 0",
	};
	size_t count = sizeof(odd) / sizeof(odd[0]);
	for (size_t i = 0; i < count; i++) {
		app_run(odd[i]);
		cr_expect_eq(claim_and_commit(odd[i]), RELMQ_OK, "%s: %s", odd[i], api_err.text);
		cr_expect_eq(claim_and_commit(odd[i]), RELMQ_EDONE, "%s: %s", odd[i], api_err.text);
	}
	cr_assert_eq(effects(), (int64_t) count);
	cr_assert_eq(number("SELECT MAX(ABS(TIMESTAMPDIFF(SECOND, created_at, NOW()))) < 60"
	                    " FROM message_inbox"),
	    1);
}

static MYSQL *second_connection(unsigned long flags)
{
	MYSQL *c = mysql_init(NULL);
	unsigned tcp = MYSQL_PROTOCOL_TCP;
	(void) mysql_options(c, MYSQL_OPT_PROTOCOL, &tcp);
	cr_assert_not_null(mysql_real_connect(
	    c, settings.host, settings.user, settings.password, database, (unsigned) settings.port, NULL, flags));
	return c;
}

/* Where a client counts the rows that it found, and not those that it changed. */
Test(inbox_api, found_rows_are_not_taken_for_inserted_ones)
{
	MYSQL *mine = app;
	app = second_connection(CLIENT_FOUND_ROWS);
	relmq_inbox_close(inbox);
	cr_assert_eq(relmq_inbox_open(&inbox, app, "pay", &api_err), RELMQ_OK);
	cr_expect_eq(claim_and_commit("id-1"), RELMQ_OK);
	cr_expect_eq(claim_and_commit("id-1"), RELMQ_EDONE);
	cr_expect_eq(effects(), 1);
	mysql_close(app);
	app = mine;
}

static int64_t claim_as_handler(MYSQL *c, const char *id)
{
	char sql[256];
	(void) snprintf(sql, sizeof(sql),
	    "INSERT INTO message_inbox (consumer, msg_id) VALUES ('pay', %s)"
	    " ON DUPLICATE KEY UPDATE attempts = attempts + 1",
	    id);
	return mysql_query(c, sql) == 0 ? (int64_t) mysql_affected_rows(c) : -1;
}

/* The statement of docs/guides/HANDLERS.md. A header that is missing must not look like a duplicate. */
Test(inbox_api, the_handlers_statement_counts_alike_under_every_driver)
{
	for (int found_rows = 0; found_rows < 2; found_rows++) {
		MYSQL *c = second_connection(found_rows ? CLIENT_FOUND_ROWS : 0);
		const char *id = found_rows ? "'a'" : "'b'";
		cr_assert_eq(mysql_query(c, "SET SESSION sql_mode = ''"), 0);
		cr_expect_eq(claim_as_handler(c, id), 1);
		cr_expect_eq(claim_as_handler(c, id), 2);
		cr_expect_eq(claim_as_handler(c, id), 2);
		cr_expect_eq(claim_as_handler(c, "NULL"), -1);
		cr_expect_eq(claim_as_handler(c, "''"), -1);
		mysql_close(c);
	}
}

/* --- two at once ------------------------------------------------------------------------ */

typedef struct rival {
	MYSQL *db;
	relmq_inbox *inbox;
	pthread_t thread;
	relmq_code code;
	relmq_error api_err;
} rival;

static void *compete(void *arg)
{
	rival *r = arg;
	r->code = relmq_inbox_claim(r->inbox, "id-1", 4, &r->api_err);
	return NULL;
}

static void rival_open(rival *r, const char *lock_wait)
{
	r->db = second_connection(0);
	cr_assert_eq(mysql_query(r->db, lock_wait), 0);
	cr_assert_eq(mysql_query(r->db, "START TRANSACTION"), 0);
	cr_assert_eq(relmq_inbox_open(&r->inbox, r->db, "pay", &api_err), RELMQ_OK);
}

static void rival_close(rival *r)
{
	relmq_inbox_close(r->inbox);
	mysql_close(r->db);
}

static bool waits(void)
{
	return number("SELECT COUNT(*) FROM information_schema.processlist"
	              " WHERE info LIKE 'INSERT IGNORE INTO message_inbox%'") == 1;
}

static relmq_code second_waits_until(const char *end)
{
	rival r = { 0 };
	rival_open(&r, "SET innodb_lock_wait_timeout = 20");
	app_run("START TRANSACTION");
	cr_assert_eq(claim("id-1"), RELMQ_OK, "%s", api_err.text);
	cr_assert_eq(pthread_create(&r.thread, NULL, compete, &r), 0);
	EVENTUALLY(SOON_MS, waits());
	app_run(end);
	(void) pthread_join(r.thread, NULL);
	rival_close(&r);
	return r.code;
}

Test(inbox_api, the_second_waits_for_the_first, GATE)
{
	cr_assert_eq(second_waits_until("ROLLBACK"), RELMQ_OK); /* not lost */
	cr_assert_eq(second_waits_until("COMMIT"), RELMQ_EDONE);
}

Test(inbox_api, the_wait_has_the_session_s_bound)
{
	rival r = { 0 };
	rival_open(&r, "SET innodb_lock_wait_timeout = 1");
	app_run("START TRANSACTION");
	cr_assert_eq(claim("id-1"), RELMQ_OK, "%s", api_err.text);
	int64_t from = now_ms();
	(void) compete(&r);
	cr_expect_lt(now_ms() - from, 5000 * RELMQ_TEST_SLOWER);
	cr_expect_eq(r.code, RELMQ_EDB);
	cr_expect_eq(r.api_err.native, 1205);
	cr_expect_eq(r.api_err.flags, RELMQ_F_TX_LOST | RELMQ_F_RETRY);
	app_run("ROLLBACK");
	rival_close(&r);
}

/* Several sessions claim an id that is DONE, and none waits for another. */
Test(inbox_api, duplicates_do_not_wait_for_each_other, GATE)
{
	rival r = { 0 };
	cr_assert_eq(claim_and_commit("id-1"), RELMQ_OK);
	rival_open(&r, "SET innodb_lock_wait_timeout = 1");
	app_run("START TRANSACTION");
	cr_expect_eq(claim("id-1"), RELMQ_EDONE);
	(void) compete(&r);
	cr_expect_eq(r.code, RELMQ_EDONE, "%s", r.api_err.text);
	app_run("ROLLBACK");
	rival_close(&r);
}

/* --- connections that break ----------------------------------------------------- */

static void reopen(void)
{
	relmq_inbox_close(inbox);
	mysql_close(app);
	app = mysql_init(NULL);
	app_connect();
	cr_assert_eq(relmq_inbox_open(&inbox, app, "pay", &api_err), RELMQ_OK);
}

static void kill_app(void)
{
	unsigned long id = mysql_thread_id(app);
	char sql[96];
	cr_assert_eq(relmq__db_runf(&db, NULL, &err, "KILL %lu", id), RELMQ_OK, "%s", err.text);
	(void) snprintf(sql, sizeof(sql), "SELECT COUNT(*) FROM information_schema.processlist WHERE id = %lu", id);
	EVENTUALLY(10000, number(sql) == 0);
}

/* The header forbids it; an application does it all the same. */
static void reconnect_silently(void)
{
#if defined(MARIADB_BASE_VERSION) || defined(LIBMARIADB)
	my_bool on = 1;
	(void) mysql_options(app, MYSQL_OPT_RECONNECT, &on);
	(void) shutdown(mysql_get_socket(app), SHUT_WR); /* the client notices as it sends */
#endif
}

/* A claim on a new connection would be committed at once, without its change. */
Test(inbox_api, a_lost_connection_loses_the_transaction)
{
	static const char *const begins[] = { "START TRANSACTION", "SET autocommit = 0" };
	for (size_t i = 0; i < 2; i++) {
		app_run(begins[i]);
		kill_app();
		reconnect_silently();
		cr_expect_eq(claim("id-1"), RELMQ_EDB, "%s", begins[i]);
		cr_expect_eq(api_err.flags, RELMQ_F_TX_LOST | RELMQ_F_RETRY, "%s", api_err.text);
		cr_expect_eq(claims(), 0, "%s", begins[i]);
		reopen();
	}
}

/* The transaction runs again, as the header says, and learns that its COMMIT had worked. */
Test(inbox_api, a_commit_without_an_answer_is_settled_by_the_next_claim)
{
	gate door;
	int64_t port = settings.port;
	gate_start(&door, port);
	gate_set(&door, true);
	settings.port = door.port;
	reopen();
	app_run("START TRANSACTION");
	cr_assert_eq(claim("id-1"), RELMQ_OK, "%s", api_err.text);
	app_run("INSERT INTO business VALUES (1)");
	gate_misbehave(&door, GATE_CUT);
	app_refused("COMMIT");
	reopen();
	cr_expect_eq(claim_and_commit("id-1"), RELMQ_EDONE);
	cr_expect_eq(effects(), 1);
	settings.port = port;
	gate_stop(&door);
}

/* --- the example ------------------------------------------------------------------------- */

static int pay(const char *request, int cents, int64_t port)
{
	char command[512];
	(void) snprintf(command, sizeof(command),
	    "RELMQ_MYSQL_DATABASE=%s RELMQ_MYSQL_PORT=%lld " PAY " %s anna %d >/dev/null", database, (long long) port,
	    request, cents);
	return system(command);
}

Test(inbox_api, example_takes_the_money_once)
{
	gate door;
	app_run("CREATE TABLE accounts (id VARCHAR(64) PRIMARY KEY, cents BIGINT NOT NULL)");
	app_run("INSERT INTO accounts VALUES ('anna', 1000)");
	cr_expect_eq(pay("r-1", 300, settings.port), 0);
	cr_expect_eq(pay("r-1", 300, settings.port), 0);
	cr_expect_eq(number("SELECT cents FROM accounts"), 700);
	cr_expect_neq(pay("r-2", 800, settings.port), 0, "not enough");
	app_run("UPDATE accounts SET cents = 900");
	cr_expect_eq(pay("r-2", 800, settings.port), 0, "what was refused may come again");
	cr_expect_eq(number("SELECT cents FROM accounts"), 100);
	gate_start(&door, settings.port);
	cr_expect_neq(pay("r-3", 50, door.port), 0, "no database");
	gate_stop(&door);
	cr_expect_eq(claims(), 2);
}
