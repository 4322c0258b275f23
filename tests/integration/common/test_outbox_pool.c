/* test_outbox_pool.c - one writer and one inbox, kept through all that a pool does to their connection. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include <relmq/inbox.h>
#include <relmq/step.h>

#include "support/env/testenv.h"
#include "support/outbox/testwriter.h"

static char other[100];

static void run_for_other(const char *before, const char *after)
{
	char sql[300];
	(void) snprintf(sql, sizeof(sql), "%s %s%s", before, other, after);
	app_run(sql);
}

static void close_all(void)
{
	if (other[0] != '\0')
		run_for_other("DROP DATABASE", "");
	writer_close();
}

TestSuite(pool, .init = writer_open, .fini = close_all, .timeout = 60);

static void reset(void)
{
	cr_assert_eq(mysql_reset_connection(app), 0, "%s", mysql_error(app));
}

static void change_user(void)
{
	cr_assert_eq(mysql_change_user(app, settings.user, settings.password, database), 0, "%s", mysql_error(app));
}

static void connect_again(void)
{
	mysql_close(app);
	cr_assert_not_null(mysql_init(app));
	app_connect();
}

static void (*const renewals[])(void) = { reset, change_user, connect_again };
enum { RENEWALS = sizeof(renewals) / sizeof(renewals[0]) };

/* Moves the connection into a MYSQL that mysql_close() does not free. */
static void use_a_slot(void)
{
	static MYSQL slot;
	relmq_outbox_close(outbox);
	mysql_close(app);
	app = mysql_init(&slot);
	app_connect();
	cr_assert_eq(relmq_outbox_open(&outbox, app, NULL, &api_err), RELMQ_OK);
}

/* Commits two messages, one through each of the writer's statements. */
static void serve_a_request(void)
{
	static const relmq_error untouched = RELMQ_ERROR_INIT;
	relmq_error record = untouched;
	relmq_msg m = message("x");
	app_run("START TRANSACTION");
	for (m.delay_ms = 0; m.delay_ms < 2; m.delay_ms++)
		cr_assert_eq(relmq_outbox_add(outbox, &m, NULL, &record), RELMQ_OK, "%s", record.text);
	app_run("COMMIT");
	cr_expect_eq(memcmp(&record, &untouched, sizeof(record)), 0, "%s", record.text);
}

Test(pool, an_add_that_succeeds_leaves_the_error_alone, QUICK)
{
	use_a_slot();
	for (int i = 0; i < 10; i++) {
		serve_a_request();
		renewals[i % RENEWALS]();
	}
	cr_expect_eq(rows(), 20);
}

static relmq_verdict succeed(MYSQL *tx, void *arg)
{
	(void) tx, (void) arg;
	return RELMQ_DONE;
}

Test(pool, a_transaction_that_the_pool_has_ended_is_not_open)
{
	relmq_inbox *inbox;
	relmq_msg m = message("x");
	use_a_slot();
	cr_assert_eq(relmq_inbox_open(&inbox, app, "requests", &api_err), RELMQ_OK);
	for (int i = 0; i < 2 * RENEWALS; i++) {
		const char *begin = i < RENEWALS ? "START TRANSACTION" : "SET autocommit = 0";
		app_run(begin), app_refused("SELECT no_such_column"), renewals[i % RENEWALS]();
		cr_expect_eq(relmq_outbox_add(outbox, &m, NULL, &api_err), RELMQ_ENOTX, "%d: %s", i, api_err.text);
		app_run(begin), renewals[i % RENEWALS]();
		cr_expect_eq(relmq_inbox_claim(inbox, "id", 2, &api_err), RELMQ_ENOTX, "%d: %s", i, api_err.text);
		app_run(begin), renewals[i % RENEWALS]();
		cr_expect_eq(relmq_step_on(app, "own", "entity", "step", succeed, NULL, &api_err), RELMQ_OK, "%d: %s",
		    i, api_err.text);
	}
	relmq_inbox_close(inbox);
	cr_expect_eq(rows() + number("SELECT COUNT(*) FROM message_inbox"), 0);
}

static void create_other_database(void)
{
	(void) snprintf(other, sizeof(other), "%.60s_2", database);
	run_for_other("CREATE DATABASE", "");
}

Test(pool, a_message_goes_to_the_outbox_of_the_current_database)
{
	create_other_database();
	run_for_other("CREATE TABLE", ".message_outbox LIKE message_outbox");
	serve_a_request();
	run_for_other("USE", "");
	serve_a_request();
	cr_expect_eq(rows(), 2);
	cr_assert_eq(mysql_select_db(app, database), 0);
	serve_a_request();
	cr_expect_eq(rows(), 4);
	run_for_other("DELETE FROM", ".message_outbox");
	cr_expect_eq(mysql_affected_rows(app), 2);
}

static void expect_no_outbox(void)
{
	relmq_msg m = message("x");
	app_run("START TRANSACTION");
	for (m.delay_ms = 0; m.delay_ms < 2; m.delay_ms++) {
		cr_expect_eq(relmq_outbox_add(outbox, &m, NULL, &api_err), RELMQ_EDB);
		cr_expect_eq(api_err.native, 1146, "%s", api_err.text);
	}
	app_run("COMMIT");
}

static void use_other(void)
{
	run_for_other("USE", "");
}

static void select_other(void)
{
	cr_assert_eq(mysql_select_db(app, other), 0, "%s", mysql_error(app));
}

static void log_in_to_other(void)
{
	cr_assert_eq(mysql_change_user(app, settings.user, settings.password, other), 0, "%s", mysql_error(app));
}

static void connect_to_other(void)
{
	connect_again();
	use_other();
}

Test(pool, no_change_of_the_database_leaves_a_message_or_a_claim_in_the_former_one)
{
	static void (*const changes[])(void) = { use_other, select_other, log_in_to_other, connect_to_other };
	static const char *const tracking[] = { "SET session_track_schema = ON", "SET session_track_schema = OFF" };
	int64_t expected = 0;
	relmq_inbox *inbox;
	create_other_database();
	use_a_slot();
	cr_assert_eq(relmq_inbox_open(&inbox, app, "requests", &api_err), RELMQ_OK);

	for (int i = 0; i < 2 * 2 * 4; i++) {
		connect_again();
		app_run(tracking[i % 2]);
		for (int uses = 0; uses <= i / 2 % 2; uses++, expected += 2)
			serve_a_request();
		app_run("START TRANSACTION");
		cr_expect_eq(relmq_inbox_claim(inbox, "id", 2, &api_err), RELMQ_OK, "%d: %s", i, api_err.text);
		app_run("ROLLBACK");

		changes[i / 4]();
		expect_no_outbox();
		app_run("START TRANSACTION");
		cr_expect_eq(relmq_inbox_claim(inbox, "id", 2, &api_err), RELMQ_EDB, "%d", i);
		app_run("COMMIT");
		cr_expect_eq(rows(), expected, "%d", i);
	}

	relmq_inbox_close(inbox);
	cr_expect_eq(number("SELECT COUNT(*) FROM message_inbox"), 0);
}

Test(pool, a_writer_follows_a_use_that_the_server_does_not_report)
{
	create_other_database();
	run_for_other("CREATE TABLE", ".message_outbox LIKE message_outbox");
	app_run("SET session_track_schema = OFF");
	serve_a_request();
	use_other();
	serve_a_request();
	cr_expect_eq(rows(), 2);
	run_for_other("DELETE FROM", ".message_outbox");
	cr_expect_eq(mysql_affected_rows(app), 2);
}

Test(pool, a_database_without_an_outbox_takes_no_message)
{
	relmq_msg m = message("x");
	create_other_database();
	serve_a_request();
	run_for_other("USE", "");

	app_run("START TRANSACTION");
	cr_expect_eq(relmq_outbox_add(outbox, &m, NULL, &api_err), RELMQ_EDB);
	app_run("COMMIT");
	cr_expect_eq(rows(), 2);

	cr_assert_eq(mysql_select_db(app, database), 0);
	serve_a_request();
	cr_expect_eq(rows(), 4);
}
