/* test_sql_trips.c - the sql kind sends a batch's statements together: the round trips that a proxy counts, whose fault
 * a failure is, what stops the server, and what a message's text can do now that a ";" counts. */
#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "consumer/handlers/sql/batch.h"
#include "consumer/transaction/done_cursor.h"
#include "support/fakes/testgate.h"
#include "support/handlers/testsql.h"

enum { MOST = 100, STATEMENTS_MOST = 12 };

static gate proxy;
static relmq__mysql_settings far;
static relmq__handler *handler;
static relmq_delivery *ds[MOST];
static size_t count, ran;

static void reopen(gate_fault fault)
{
	relmq__db_close(&db);
	gate_misbehave(&proxy, fault);
	cr_assert_eq(relmq__db_open(&db, &far, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
}

static void forget_messages(void)
{
	while (count > 0)
		relmq__delivery_free(ds[--count]);
}

static void start(void)
{
	sql_open();
	run_sql("CREATE TABLE stock (item INT PRIMARY KEY, n INT)");
	run_sql("INSERT INTO stock VALUES (1, 1000)");
	run_sql("CREATE PROCEDURE talks (n INT) BEGIN SELECT n; SELECT 1, 2; INSERT INTO t (v) VALUES (n); END");
	gate_start(&proxy, settings.port);
	gate_set(&proxy, true);
	far = settings;
	far.port = proxy.port;
	reopen(GATE_FAIR);
}

static void stop(void)
{
	forget_messages();
	relmq__handler_close(handler);
	sql_close();
	gate_stop(&proxy);
}

TestSuite(sql_trips, .init = start, .fini = stop, .timeout = 60);

/* The list ends with NULL. A statement that begins with "!" must change a row. */
static void use(const char *first, ...)
{
	relmq__statement all[STATEMENTS_MOST] = { 0 };
	relmq__handler_settings s = { .statements = all };
	va_list args;
	va_start(args, first);
	for (const char *sql = first; sql != NULL; sql = va_arg(args, const char *)) {
		all[s.statement_count].sql = (char *) (uintptr_t) (sql + (*sql == '!'));
		all[s.statement_count++].changes = *sql == '!' ? RELMQ__CHANGES_REQUIRED : 0;
	}
	va_end(args);
	relmq__handler_close(handler);
	cr_assert_eq(relmq__handler_sql_open(&handler, &s, &err), RELMQ_OK, "%s", err.text);
}

/* Message i has the body {"n":i+1,"x":X}, where X is `odd_x` at position `odd`, and otherwise `x`. */
static void messages(size_t n, const char *x, size_t odd, const char *odd_x)
{
	char body[100];
	forget_messages();
	for (; count < n; count++) {
		int len = snprintf(body, sizeof(body), "{\"n\":%zu,\"x\":%s}", count + 1, count == odd ? odd_x : x);
		ds[count] = deliver("id", "{}", body, (size_t) len);
	}
}

static void like_messages(size_t n, const char *x)
{
	messages(n, x, n, NULL);
}

static relmq_verdict run_anew(void)
{
	run_sql("ROLLBACK");
	run_sql("START TRANSACTION");
	return run_together(handler, ds, count, &ran);
}

/* The least of several tries, because the first ones learn, and types are asked for once a second. */
static int trips_of_batch(void)
{
	int least = INT32_MAX;
	for (int i = 0; i < 20 && least > 1; i++) {
		int before = proxy.trips;
		bool whole = run_anew() == RELMQ_DONE && ran == count;
		int trips = proxy.trips - before - 2;
		least = whole && trips < least ? trips : least;
	}
	return least;
}

static void expect_blame(size_t at, relmq_verdict verdict, const char *reason)
{
	cr_expect_eq(run_anew(), verdict, "%s", reason);
	for (size_t i = 0; i < count; i++)
		cr_expect_eq(ds[i]->worker.isolated, i == at, "%s: message %zu", reason, i);
	cr_expect_eq(strncmp(ds[at]->reason, reason, strlen(reason)), 0, "%s", ds[at]->reason);
	cr_expect_eq(number("SELECT 7"), 7, "the session is in step");
}

/* --- round trips ------------------------------------------------------------------------------ */

static void use_every_kind(void)
{
	use("!UPDATE stock SET n = n - 1 WHERE item = :payload.x -- no line end", "SELECT :payload.n UNION SELECT 0;",
	    "CALL talks(:payload.n); # behind", "SET @n = :payload.n /* ; */", "DO @n",
	    "INSERT IGNORE INTO stock VALUES (:payload.x, 0)", "!INSERT INTO t (b) VALUES (CONCAT(';', @n)) --", NULL);
}

static void expect_every_effect(void)
{
	char rows[64];
	(void) snprintf(rows, sizeof(rows), "%zu|%zu|%zu", 1000 - count, count * (count + 1) / 2, count);
	expect_rows("SELECT (SELECT n FROM stock), SUM(v), COUNT(DISTINCT b) FROM t", rows);
}

Test(sql_trips, a_batch_takes_one_whatever_its_statements, QUICK)
{
	static const size_t sizes[] = { 1, 2, 30, MOST };
	use_every_kind();
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		like_messages(sizes[i], "1");
		cr_expect_eq(trips_of_batch(), 1, "%zu messages", count);
		expect_every_effect();
	}
}

Test(sql_trips, a_proxy_may_refuse)
{
	reopen(GATE_ONE_BY_ONE);
	use_every_kind();
	like_messages(5, "1");
	run_sql("START TRANSACTION");
	for (size_t done = 0; done < count; done += ran)
		cr_assert_eq(run_together(handler, ds + done, count - done, &ran), RELMQ_DONE, "%s", ds[done]->reason);
	cr_expect(db.together.refused);
	expect_every_effect();
}

/* --- whose fault ------------------------------------------------------------------------------ */

Test(sql_trips, a_failure_is_laid_at_its_message_and_statement)
{
	use("CALL talks(:payload.n)", "SELECT 1", "!UPDATE stock SET n = n - 1 WHERE item = :payload.x",
	    "INSERT INTO t (b) VALUES (:payload.x + 1)", NULL);
	like_messages(9, "1");
	cr_assert_eq(trips_of_batch(), 1);
	messages(9, "1", 4, "2");
	expect_blame(4, RELMQ_RETRY, "statement 3 changed no row: UPDATE");
	messages(9, "1", 8, "\"one\"");
	expect_blame(8, RELMQ_REJECT, "statement 3: :payload.x is no number");
	messages(9, "1", 6, "}");
	expect_blame(6, RELMQ_REJECT, "payload is not JSON");
	use("CALL talks(:payload.n)", "SELECT 1", "INSERT INTO stock VALUES (:payload.n + :payload.x, 0)", "DO 0",
	    NULL);
	like_messages(9, "1");
	cr_assert_eq(trips_of_batch(), 1);
	messages(9, "1", 5, "0");
	expect_blame(5, RELMQ_RETRY, "statement 3: error 1062");
}

Test(sql_trips, the_first_failure_of_a_message_is_its_reason)
{
	use("!DELETE FROM t", "INSERT INTO stock VALUES (:payload.x, 0)", NULL);
	like_messages(1, "1"); /* a duplicate */
	expect_blame(0, RELMQ_RETRY, "statement 1 changed no row");
	like_messages(1, "1.5"); /* no whole number */
	expect_blame(0, RELMQ_RETRY, "statement 1 changed no row");
}

Test(sql_trips, no_warning_is_missed)
{
	run_sql("CREATE TABLE p (c CHAR(2))");
	use("INSERT IGNORE INTO p VALUES (:payload.x)", "INSERT INTO t (n) VALUES (:payload.n)", NULL);
	messages(9, "\"ab\"", 3, "\"abc\"");
	cr_expect_eq(run_anew(), RELMQ_RETRY, "the next statement has wiped it");
	expect_blame(3, RELMQ_REJECT, "statement 1: the server changed a value");
}

Test(sql_trips, a_lack_of_memory_is_a_retry_and_no_fault_of_the_message, QUICK)
{
	like_messages(2, "1");
	relmq__sql_batch batch = { .db = &db, .sql = &scratch, .ds = ds, .n = count, .steps.failed = true };

	cr_expect_not(relmq__sql_batch_flush(&batch));
	cr_expect_eq(relmq__sql_batch_end(&batch, &ran), RELMQ_RETRY);
	cr_expect_str_eq(ds[0]->reason, "out of memory");
	cr_expect_not(ds[0]->worker.isolated);
}

/* --- what stops the server ---------------------------------------------------------------------- */

static void run_until(int64_t ms)
{
	run_sql("ROLLBACK");
	run_sql("START TRANSACTION");
	cr_assert_eq(
	    handler->ops->run_batch(handler, ds, count, &ran, &db, &scratch, relmq__now_ms() + ms), RELMQ_DONE);
	cr_expect_eq(number("SELECT COUNT(*) FROM t"), (int64_t) ran);
	cr_expect_eq(number("SELECT MAX(n) FROM t"), (int64_t) ran);
}

Test(sql_trips, the_time_ends_a_batch_between_messages)
{
	use("SELECT SLEEP(:payload.x)", "INSERT INTO t (n) VALUES (:payload.n)", NULL);
	like_messages(MOST, "0.02");
	run_until(50);
	cr_expect(ran >= 1 && ran <= 3, "%zu", ran);
	run_until(-1);
	cr_expect_eq(ran, 1);
	like_messages(MOST, "0");
	run_until(60000);
	cr_expect_eq(ran, MOST);
	like_messages(MOST, "0.02"); /* slow without notice */
	run_until(50);
	cr_expect_leq(ran, 8);
}

static void use_procedure_that_ends(const char *how)
{
	char sql[200];
	(void) snprintf(sql, sizeof(sql), "CREATE PROCEDURE ends (x INT) IF x = 1 THEN %s; END IF", how);
	run_sql(sql);
	use("!INSERT IGNORE INTO t (n) VALUES (:payload.n)", "CALL ends(:payload.x)", NULL);
}

Test(sql_trips, no_message_runs_after_a_procedure_has_rolled_back, QUICK)
{
	use_procedure_that_ends("ROLLBACK");
	like_messages(9, "0");
	cr_assert_eq(trips_of_batch(), 1);
	messages(9, "0", 3, "1");
	cr_expect_eq(run_anew(), RELMQ_DONE);
	cr_expect_eq(db.mysql->server_status & SERVER_STATUS_IN_TRANS, 0, "by which the worker notices it");
	cr_expect_eq(number("SELECT COUNT(*) FROM t"), 0);
}

Test(sql_trips, a_procedure_that_has_committed_ends_the_batch_and_is_not_trusted_again, GATE)
{
	use_procedure_that_ends("COMMIT");
	like_messages(9, "0");
	cr_assert_eq(trips_of_batch(), 1);
	messages(9, "0", 3, "1");
	cr_expect_eq(run_anew(), RELMQ_DONE);
	cr_expect_eq(ran, 4);
	run_sql("ROLLBACK");
	cr_expect_eq(number("SELECT COUNT(*) FROM t"), 4);
	run_sql("DELETE FROM t");
	like_messages(9, "0");
	cr_expect_eq(run_anew(), RELMQ_DONE);
	cr_expect_eq(ran, 1);
}

Test(sql_trips, a_procedure_commits_nothing_after_a_failed_check, GATE)
{
	run_sql("CREATE PROCEDURE commits () COMMIT");
	use("INSERT INTO t (n) VALUES (:payload.n)", "!DELETE FROM stock WHERE item = 2", "CALL commits()", NULL);
	like_messages(9, "0");
	expect_blame(0, RELMQ_RETRY, "statement 2 changed no row");
	run_sql("ROLLBACK");
	cr_expect_eq(number("SELECT COUNT(*) FROM t"), 0);
}

/* Runs the batch with a DONE cursor, and returns the position at which that cursor ends. */
static ptrdiff_t first_unmarked(void)
{
	relmq__done_cursor cursor = { .unmarked = ds };
	ds[0]->txn.cursor = &cursor;
	cr_assert_eq(run_anew(), RELMQ_DONE);
	ds[0]->txn.cursor = NULL;

	cr_assert_eq(ran, count);
	return cursor.unmarked - ds;
}

/* The commit writes DONE and a saga's answers from the cursor on, so it must pass only messages that have both. */
Test(sql_trips, the_done_cursor_moves_only_before_statements_that_may_commit, QUICK)
{
	use("UPDATE stock SET n = n - 1", "SELECT 1", NULL);
	like_messages(3, "0");
	cr_expect_eq(first_unmarked(), 0);

	use_procedure_that_ends("COMMIT");
	cr_assert_eq(run_anew(), RELMQ_DONE); /* shows that the procedure may run in batches */
	cr_expect_eq(first_unmarked(), 2);
}

/* --- text stays text ---------------------------------------------------------------------------- */

/* Pieces that matter in some sql_mode or character set. With `bytes`, also those that are not UTF-8. */
static void add_pieces(relmq__buf *out, bool bytes, unsigned *seed)
{
	static const char *const pieces[] = { "'", "\\", "\"", "`", ";", "\n;", "); DELETE FROM stock; -- ", "/*", "*/",
		"#", "\xe4\xb8\xad", "\xc2\xbf", "\x1a", "\\'", "\xbf", "\x81\x30", "\xf0\x9f" };
	for (int i = 0; i < 12; i++)
		relmq__buf_adds(
		    out, pieces[(unsigned) rand_r(seed) % (sizeof(pieces) / sizeof(pieces[0]) - (bytes ? 0 : 3))]);
}

static void expect_stored_as_sent(void)
{
	MYSQL_RES *res = NULL;
	cr_assert_eq(relmq__db_askf(&db, &res, &err, "SELECT b FROM t ORDER BY n"), RELMQ_OK, "%s", err.text);
	cr_assert_eq(mysql_num_rows(res), count);
	for (size_t i = 0; i < count; i++) {
		amqp_bytes_t sent = ds[i]->msg->body;
		MYSQL_ROW row = mysql_fetch_row(res);
		cr_expect(
		    mysql_fetch_lengths(res)[0] == sent.len && memcmp(row[0], sent.bytes, sent.len) == 0, "%zu", i);
	}
	mysql_free_result(res);
	cr_expect_eq(number("SELECT COUNT(*) FROM stock"), 1);
}

/* Each message changes the session, stores its body, and changes the session back. Every tenth is too large for hex. */
Test(sql_trips, text_stays_text_in_every_mode_and_character_set)
{
	static const char *const changes[] = { "DO 0", "SET sql_mode = 'NO_BACKSLASH_ESCAPES'", "SET sql_mode = 'ANSI'",
		"SET sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES'", "SET NAMES gbk", "SET character_set_client = sjis",
		"SET NAMES big5, sql_mode = 'NO_BACKSLASH_ESCAPES'", "SET NAMES latin1" };
	relmq__buf body = { 0 };
	unsigned seed = 1;
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		use(changes[i], "INSERT INTO t (b) VALUES (:payload)",
		    "SET NAMES utf8mb4, sql_mode = 'STRICT_ALL_TABLES'", NULL);
		for (forget_messages(); count < 30; count++) {
			relmq__buf_reset(&body);
			add_pieces(&body, count % 4 == 1, &seed);
			relmq__buf_addf(&body, "%*s", count % 10 == 9 ? 600000 : 0, "");
			add_pieces(&body, count % 4 == 1, &seed);
			ds[count] = deliver("id", "{}", body.data, body.len);
		}
		run_sql("START TRANSACTION");
		for (size_t done = 0; done < count; done += ran)
			cr_assert_eq(run_together(handler, ds + done, count - done, &ran), RELMQ_DONE, "%s: %s",
			    changes[i], ds[done + ran < count ? done + ran : done]->reason);
		expect_stored_as_sent();
		run_sql("ROLLBACK");
	}
	relmq__buf_free(&body);
}
