/* test_multi_query.c - several statements in one round trip, on a real server behind a proxy that counts. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "db/guest.h"
#include "db/multi_query.h"
#include "support/env/testdb.h"
#include "support/fakes/testgate.h"

enum { SYNTAX = 1064 };

static gate proxy;
static relmq__mysql_settings far_settings;
static relmq__db far;
static relmq__multi_query multi;

static void open_far(gate_fault fault)
{
	relmq__db_close(&far);
	gate_misbehave(&proxy, fault);
	cr_assert_eq(relmq__db_open(&far, &far_settings, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq__db_begin(&far, &err), RELMQ_OK); /* so that no question about read_only is counted */
}

static void start(void)
{
	create_database();
	run_sql("CREATE TABLE t (n INT PRIMARY KEY, b LONGBLOB)");
	run_sql("CREATE PROCEDURE p (n INT) BEGIN SELECT 1; SELECT 2; INSERT INTO t (n) VALUES (n); END");
	gate_start(&proxy, settings.port);
	gate_set(&proxy, true);
	far_settings = settings;
	far_settings.port = proxy.port;
	open_far(GATE_FAIR);
}

static void stop(void)
{
	relmq__multi_query_free(&multi);
	relmq__db_close(&far);
	gate_stop(&proxy);
	drop_database();
}

TestSuite(multi_query, .init = start, .fini = stop, .timeout = 60);

static size_t add(const char *sql, relmq__multi_query_kind kind)
{
	relmq__buf text = { 0 };
	relmq__buf_adds(&text, sql);
	size_t at = relmq__multi_query_add(&multi, &text, kind);
	relmq__buf_free(&text);
	return at;
}

/* Returns the round trips. */
static int run(relmq__db *session, relmq_code expected)
{
	int before = proxy.trips;
	cr_assert_eq(relmq__multi_query_run(session, &multi, &err), expected, "%s", err.text);
	return proxy.trips - before;
}

static int run_nothing(size_t statements)
{
	relmq__multi_query_reset(&multi);
	for (size_t i = 0; i < statements; i++)
		(void) relmq__multi_query_say(&multi, "DO 0");
	return run(&far, RELMQ_OK);
}

static int64_t far_number(const char *sql)
{
	int64_t value = -1;
	cr_assert_eq(relmq__db_number(&far, -1, &value, &err, "%s", sql), RELMQ_OK, "%s", err.text);
	return value;
}

static int expect_results(relmq__db *session)
{
	relmq__multi_query_reset(&multi);
	size_t two = add("INSERT INTO t (n) VALUES (1), (2) -- a comment without its line end", RELMQ__MULTI_PLAIN);
	(void) add("SELECT 1 UNION SELECT 2 # another", RELMQ__MULTI_PLAIN);
	(void) add("CALL p(3)", RELMQ__MULTI_CALL);
	size_t ignored = add("INSERT IGNORE INTO t (n) VALUES (3)", RELMQ__MULTI_PLAIN);
	size_t sum = add("SELECT SUM(n) FROM t", RELMQ__MULTI_ROWS);
	size_t three = add("DELETE FROM t", RELMQ__MULTI_PLAIN);
	int trips = run(session, RELMQ_OK);
	cr_expect_eq(multi.done, multi.count);
	cr_expect(multi.results[two].affected == 2 && multi.results[two].warnings == 0);
	cr_expect(multi.results[ignored].affected == 0 && multi.results[ignored].warnings == 1);
	cr_expect_str_eq(mysql_fetch_row(multi.results[sum].rows)[0], "6");
	cr_expect_eq(multi.results[three].affected, 3);
	return trips;
}

Test(multi_query, each_statement_has_its_result, QUICK)
{
	cr_expect_eq(expect_results(&far), 3, "switch on, try, run");
	cr_expect_eq(expect_results(&far), 1);
}

Test(multi_query, goes_one_by_one_where_it_must)
{
	for (gate_fault fault = GATE_NO_OPTION; fault <= GATE_ONE_BY_ONE; fault++) {
		open_far(fault);
		int state = far.hosts.state;
		(void) expect_results(&far);
		cr_expect_eq(expect_results(&far), 6);
		cr_expect_eq(far.hosts.state, state, "a refusal is no reason to change the server");
	}
	open_far(GATE_FAIR);
	relmq__db guest = relmq__guest_session(far.mysql);
	cr_expect_eq(expect_results(&guest), 6);
}

Test(multi_query, stops_at_the_failure_and_stays_in_step)
{
	static const char *const failing[] = { "INSERT INTO t (n) VALUES (1)", "CALL p(1)", "no sql",
		"SELECT (SELECT n FROM t WHERE n <= o.n) FROM t o ORDER BY o.n" /* after its first row */ };
	for (size_t i = 0; i < 3 * sizeof(failing) / sizeof(failing[0]); i++) {
		size_t before = i % 2, after = i % 3; /* the first, the last, or between */
		cr_assert_eq(relmq__db_runf(&far, NULL, &err, "REPLACE INTO t (n) VALUES (1), (2)"), RELMQ_OK);
		relmq__multi_query_reset(&multi);
		if (before > 0)
			(void) add("SELECT 5", RELMQ__MULTI_ROWS);
		(void) add(failing[i / 3], i / 3 == 1 ? RELMQ__MULTI_CALL : RELMQ__MULTI_PLAIN);
		if (after > 0)
			(void) relmq__multi_query_say(&multi, "DELETE FROM t");
		if (after > 1)
			relmq__multi_query_commit(&multi);
		(void) run(&far, RELMQ_EDB);
		cr_expect_eq(multi.done, before, "%s", err.text);
		cr_expect_eq(strncmp(err.text, failing[i / 3], 4), 0, "%s", err.text);
		cr_expect_eq(far_number("SELECT COUNT(*) FROM t"), 2);
		cr_expect_eq(number("SELECT COUNT(*) FROM t"), 0);
	}
}

/* Otherwise the caller would commit and ack a message whose procedure has failed. */
Test(multi_query, a_single_call_that_fails_behind_its_first_results_is_a_failure)
{
	enum { DUPLICATE = 1062 };
	cr_assert_eq(relmq__db_runf(&far, NULL, &err, "CALL p(1)"), RELMQ_OK, "%s", err.text);
	cr_expect_eq(relmq__db_runf(&far, NULL, &err, "CALL p(1)"), RELMQ_EDB);
	cr_expect_eq(err.native, DUPLICATE);
	cr_expect_eq(far_number("SELECT COUNT(*) FROM t"), 1);
}

Test(multi_query, unknown_results_end_a_text)
{
	(void) run_nothing(2);
	relmq__multi_query_reset(&multi);
	(void) relmq__multi_query_say(&multi, "PREPARE s FROM 'CALL p(1)'");
	(void) add("EXECUTE s", RELMQ__MULTI_ANY);
	size_t seven = add("SELECT 7", RELMQ__MULTI_ROWS);
	cr_expect_eq(run(&far, RELMQ_OK), 2);
	cr_expect_str_eq(mysql_fetch_row(multi.results[seven].rows)[0], "7");
}

Test(multi_query, a_swallowed_statement_is_a_failure)
{
	(void) relmq__multi_query_say(&multi, "DO '");
	(void) relmq__multi_query_say(&multi, "'");
	(void) run(&far, RELMQ_EDB);
	cr_expect_eq(far_number("SELECT 7"), 7);
}

Test(multi_query, is_split_by_the_servers_packet, QUICK)
{
	relmq__buf sql = { 0 };
	(void) run_nothing(2);
	cr_expect_eq((int64_t) far.together.max_packet, far_number("SELECT @@max_allowed_packet"));
	far.together.max_packet = 1024;
	relmq__multi_query_reset(&multi);
	for (int i = 0; i <= 10; i++) {
		relmq__buf_reset(&sql);
		relmq__buf_addf(&sql, "INSERT INTO t VALUES (%d, '%*s')", i, i < 10 ? 400 : 1024, "");
		(void) relmq__multi_query_add(&multi, &sql, RELMQ__MULTI_PLAIN);
	}
	cr_expect_eq(run(&far, RELMQ_ETOOBIG), 5);
	cr_expect_eq(multi.done, 10);
	cr_expect_eq(far_number("SELECT COUNT(*) FROM t"), 10);
	relmq__buf_free(&sql);
}

Test(multi_query, a_lost_connection_is_an_outage)
{
	(void) run_nothing(2);
	(void) relmq__multi_query_say(&multi, "DO 1");
	relmq__multi_query_commit(&multi);
	gate_misbehave(&proxy, GATE_CUT);
	(void) run(&far, RELMQ_EDB);
	cr_expect_eq(far.class, RELMQ__DB_RECONNECT);
	relmq__db_close(&far);
	(void) run(&far, RELMQ_EDB);
}

Test(multi_query, a_connection_lost_amid_the_rows_is_an_outage, QUICK)
{
	static const char *const asks[] = { "SELECT REPEAT('x', 12000)", "CALL long_rows()" };
	static const relmq__multi_query_kind kinds[] = { RELMQ__MULTI_ROWS, RELMQ__MULTI_CALL };
	run_sql("CREATE PROCEDURE long_rows () SELECT REPEAT('x', 12000)");
	for (size_t i = 0; i < 2; i++) {
		open_far(GATE_HALF);
		relmq__multi_query_reset(&multi);
		(void) add(asks[i], kinds[i]);
		cr_expect_eq(relmq__multi_query_run(&far, &multi, &err), RELMQ_EDB, "multi-query: %s", asks[i]);
		cr_expect_eq(far.class, RELMQ__DB_RECONNECT);
		cr_expect_eq(multi.done, 0);

		open_far(GATE_HALF);
		cr_expect_eq(relmq__db_runf(&far, NULL, &err, "%s", asks[i]), RELMQ_EDB, "alone: %s", asks[i]);
		cr_expect_eq(far.class, RELMQ__DB_RECONNECT);
	}
}

Test(multi_query, an_exempt_account_asks_around_its_commit, QUICK)
{
	(void) run_nothing(2);
	far.writable.exempt = true;
	(void) relmq__multi_query_say(&multi, "INSERT INTO t (n) VALUES (1)");
	relmq__multi_query_commit(&multi);
	cr_expect_eq(run(&far, RELMQ_OK), 3);
	cr_expect_eq(number("SELECT COUNT(*) FROM t"), 1);
}

static bool takes_two(void)
{
	return relmq__db_runf(&far, NULL, &err, "DO 1; DO 2") == RELMQ_OK;
}

Test(multi_query, multi_statements_are_on_only_where_needed)
{
	(void) run_nothing(1);
	cr_expect(!takes_two() && err.native == SYNTAX);
	(void) run_nothing(2);
	cr_expect(takes_two());
	cr_assert_eq(relmq__multi_query_lend(&far, &err), RELMQ_OK);
	cr_expect(!takes_two());
	cr_expect_eq(run_nothing(50), 50);
	cr_expect(!takes_two());
	relmq__multi_query_end_lending(&far);
	cr_expect_eq(run_nothing(3), 3);
	cr_expect(!takes_two());
	cr_expect_eq(run_nothing(50), 2);
}

/* --- sending ahead ------------------------------------------------------------------------------ */

static void lend_far(void)
{
	cr_assert_eq(relmq__multi_query_lend(&far, &err), RELMQ_OK);
	relmq__multi_query_reset(&multi);
}

static size_t add_ahead(const char *sql)
{
	size_t at = add(sql, RELMQ__MULTI_ROWS);
	relmq__multi_query_send_ahead(&multi);
	return at;
}

Test(multi_query, marked_statements_share_a_round_trip_without_multi_statements, QUICK)
{
	lend_far();
	size_t insert = add("INSERT INTO t (n) VALUES (1), (2)", RELMQ__MULTI_PLAIN);
	size_t rows = add_ahead("SELECT n FROM t");
	size_t warns = add_ahead("DO 1 / 0");
	(void) add("DO 0", RELMQ__MULTI_PLAIN);

	cr_expect_eq(run(&far, RELMQ_OK), 2);
	cr_expect_eq(multi.results[insert].affected, 2);
	cr_expect_eq(mysql_num_rows(multi.results[rows].rows), 2);
	cr_expect_eq(multi.results[warns].warnings, 1);
	cr_expect(!takes_two());
}

Test(multi_query, a_run_that_sends_ahead_ends_at_its_first_failure, QUICK)
{
	lend_far();
	(void) add("DO 0", RELMQ__MULTI_PLAIN);
	size_t fails = add_ahead("SELEC 1");
	(void) add_ahead("SELECT 2");
	(void) add_ahead("SELECT no_such_column");
	(void) add("INSERT INTO t (n) VALUES (1)", RELMQ__MULTI_PLAIN);

	cr_expect_eq(run(&far, RELMQ_EDB), 1);
	cr_expect_eq(multi.done, fails);
	cr_expect_eq(err.native, SYNTAX);
	cr_expect_eq(mysql_errno(far.mysql), SYNTAX);
	cr_expect_eq(far_number("SELECT 7 + COUNT(*) FROM t"), 7);
}

static int run_two_ahead(relmq_code expected)
{
	lend_far();
	(void) add("DO 0", RELMQ__MULTI_PLAIN);
	(void) add_ahead("SELECT 1");
	return run(&far, expected);
}

Test(multi_query, nothing_is_sent_ahead_through_a_proxy_with_its_own_ids, QUICK)
{
	far.self.id = 0;
	cr_expect_eq(run_two_ahead(RELMQ_OK), 2);
}

/* The test costs two round trips, once. */
Test(multi_query, a_killed_session_does_not_stop_sending_ahead, QUICK)
{
	lend_far();
	(void) add("DO 0", RELMQ__MULTI_PLAIN);
	(void) add_ahead("KILL CONNECTION_ID()");
	(void) add_ahead("DO 0");
	(void) run(&far, RELMQ_EDB);

	open_far(GATE_FAIR);
	cr_expect_eq(run_two_ahead(RELMQ_OK), 3);
	cr_expect_eq(run_two_ahead(RELMQ_OK), 1);
}

Test(multi_query, a_proxy_that_drops_harmless_requests_too_stops_sending_ahead, QUICK)
{
	for (int lost = 0; lost < 2; lost++) {
		open_far(GATE_NO_AHEAD);
		(void) run_two_ahead(RELMQ_EDB);
		cr_expect_eq(far.class, RELMQ__DB_RECONNECT);
	}

	open_far(GATE_NO_AHEAD);
	cr_expect_eq(run_two_ahead(RELMQ_OK), 2);
}
