/* test_session_state.c - the statements and the state that a C handler lets its session keep. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include <relmq/step.h>

#include "support/consumer/testapp.h"

TestSuite(session_state, .init = open_env, .fini = close_env, .timeout = 120);

enum { MESSAGES = 5 };

/* Only the one worker changes these while the consumer runs. */
static int made, released, done;
static unsigned long first_session, last_session;
static void (*before_third)(MYSQL *tx);

static void release(void *writer)
{
	relmq_outbox_close(writer);
	released++;
}

static bool write_message(MYSQL *tx)
{
	const relmq_msg m = { sizeof(m), .routing_key = "next" };
	relmq_outbox *writer = relmq_session_get(tx, &made);
	if (writer == NULL && relmq_outbox_open(&writer, tx, NULL, NULL) == RELMQ_OK)
		made += relmq_session_set(tx, &made, writer, release, NULL) == RELMQ_OK;
	return relmq_outbox_add(writer, &m, NULL, NULL) == RELMQ_OK;
}

static relmq_verdict insert(MYSQL *tx, void *d)
{
	MYSQL_STMT *stmt, *again;
	char sql[] = "INSERT INTO effects (id, `key`, attempt) VALUES (?, '', 1)";
	MYSQL_BIND id = { .buffer_type = MYSQL_TYPE_STRING, .buffer = (void *) relmq_delivery_id(d) };
	id.buffer_length = strlen(id.buffer);
	if (done == 2 && before_third != NULL) {
		before_third(tx);
		before_third = NULL;
	}
	if (!write_message(tx) || relmq_session_prepare(tx, sql, &stmt, NULL) != RELMQ_OK ||
	    relmq_session_prepare(tx, sql, &again, NULL) != RELMQ_OK || again != stmt ||
	    mysql_stmt_bind_param(stmt, &id) != 0 || mysql_stmt_execute(stmt) != 0)
		return RELMQ_RETRY;
	last_session = mysql_thread_id(tx);
	first_session = done == 0 ? last_session : first_session;
	if (++done == MESSAGES)
		relmq_consumer_stop(consumer);
	return RELMQ_DONE;
}

static relmq_verdict in_handler(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) arg;
	return insert(tx, d);
}

static relmq_verdict in_step(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) tx, (void) arg;
	return relmq_step(d, NULL, "insert", insert, d);
}

static void expect_effects(relmq_handler_fn handler, void (*event)(MYSQL *tx), int states)
{
	relmq_consumer_opts o = options();
	o.workers = o.batch_max = 1;
	before_third = event;
	put_numbered(&e, e.queue, 1, MESSAGES, 1, NULL);
	cr_assert_eq(relmq_consumer_open(&consumer, &o, NULL), RELMQ_OK);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, handler, NULL, NULL), RELMQ_OK);
	run_well();
	cr_expect_eq(effects(&e), MESSAGES);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox"), MESSAGES);
	cr_expect_eq(made, states, "%d states", made);
	cr_expect_eq(released, made);
}

static void kill_session(MYSQL *tx)
{
	(void) mysql_query(tx, "KILL CONNECTION_ID()");
}

static void change_session(MYSQL *tx)
{
	(void) mysql_query(tx, "SET time_zone = '+01:00'");
}

static void prepare_many(MYSQL *tx)
{
	for (int i = 0; i < 100; i++) {
		char sql[20];
		MYSQL_STMT *stmt;
		(void) snprintf(sql, sizeof(sql), "DO %d", i);
		(void) !relmq_session_prepare(tx, sql, &stmt, NULL);
	}
}

Test(session_state, lasts_as_long_as_the_session)
{
	expect_effects(in_handler, NULL, 1);
}

Test(session_state, is_made_again_after_a_reconnect, QUICK)
{
	expect_effects(in_handler, kill_session, 2);
	cr_expect_neq(first_session, last_session);
}

Test(session_state, of_a_step_is_made_again_after_a_reconnect)
{
	expect_effects(in_step, kill_session, 2);
}

Test(session_state, is_made_again_after_a_reset_on_the_same_connection)
{
	expect_effects(in_handler, change_session, 2);
	cr_expect_eq(first_session, last_session);
}

Test(session_state, too_many_statements_are_released)
{
	expect_effects(in_handler, prepare_many, 2);
}

static void count(void *counter)
{
	++*(int *) counter;
}

static relmq_verdict replace_state(relmq_delivery *d, MYSQL *tx, void *arg)
{
	int *counts = arg;
	(void) d;
	for (int i = 0; i < 3; i++) /* the first state twice */
		cr_assert_eq(relmq_session_set(tx, counts, &counts[i / 2], count, NULL), RELMQ_OK);
	cr_expect(relmq_session_get(tx, counts) == &counts[1] && counts[0] == 1 && counts[1] == 0);
	cr_assert_eq(relmq_session_set(tx, &made, &counts[2], count, NULL), RELMQ_OK);
	cr_assert_eq(relmq_session_set(tx, counts, NULL, NULL, NULL), RELMQ_OK);
	cr_expect(relmq_session_get(tx, counts) == NULL && counts[1] == 1 && counts[2] == 0);
	cr_expect_eq(relmq_session_set(tx, NULL, counts, count, NULL), RELMQ_EINVAL);
	return RELMQ_DONE;
}

Test(session_state, each_state_is_released_once)
{
	int counts[3] = { 0 };
	const relmq_msg m = { sizeof(m), .routing_key = "orders" };
	cr_assert_eq(relmq_test_deliver(replace_state, counts, &m, 1, NULL, NULL), RELMQ_DONE);
	cr_expect(counts[0] == 1 && counts[1] == 1 && counts[2] == 1);
}

static relmq_verdict prepare_before_the_table(relmq_delivery *d, MYSQL *tx, void *sql)
{
	MYSQL_STMT *stmt;
	relmq_error err;
	(void) d;
	cr_assert_eq(relmq_session_prepare(tx, sql, &stmt, &err), RELMQ_EDB);
	cr_expect(stmt == NULL && err.native == 1146 && mysql_errno(tx) == 1146);
	cr_assert_eq(mysql_query(tx, "CREATE TABLE later (n INT)"), 0);
	cr_assert_eq(relmq_session_prepare(tx, sql, &stmt, &err), RELMQ_OK, "%s", err.text);
	return mysql_stmt_execute(stmt) == 0 ? RELMQ_DONE : RELMQ_RETRY;
}

Test(session_state, a_failed_statement_is_prepared_again_and_only_in_a_handler)
{
	MYSQL_STMT *stmt;
	char sql[] = "DELETE FROM later";
	const relmq_msg m = { sizeof(m), .routing_key = "orders" };
	cr_expect_eq(relmq_test_deliver(prepare_before_the_table, sql, &m, 1, e.db.mysql, NULL), RELMQ_DONE);
	cr_expect_null(e.db.mysql->stmts);
	cr_expect_eq(relmq_session_prepare(e.db.mysql, sql, &stmt, NULL), RELMQ_EINVAL);
	cr_expect_eq(relmq_session_set(e.db.mysql, sql, sql, NULL, NULL), RELMQ_EINVAL);
}

static bool execute(MYSQL *tx, const char *sql)
{
	MYSQL_STMT *stmt;
	if (relmq_session_prepare(tx, sql, &stmt, NULL) != RELMQ_OK)
		return false;
	bool ran = mysql_stmt_execute(stmt) == 0 && mysql_stmt_store_result(stmt) == 0;
	(void) mysql_stmt_free_result(stmt); /* clears the statement's error */
	return ran;
}

static relmq_verdict read_all_columns(relmq_delivery *d, MYSQL *tx, void *arg)
{
	static int calls;
	if (++calls == 3)
		env_sql(&e, "ALTER TABLE grows ADD more INT");
	return execute(tx, "SELECT * FROM grows") ? in_handler(d, tx, arg) : RELMQ_RETRY;
}

Test(session_state, a_statement_recovers_from_a_new_column)
{
	env_sql(&e, "CREATE TABLE grows (n INT)");
	expect_effects(read_all_columns, NULL, 1);
}

static relmq_verdict use_a_statement_twice(relmq_delivery *d, MYSQL *tx, void *arg)
{
	MYSQL_STMT *stmt;
	MYSQL_BIND text = { .buffer_type = MYSQL_TYPE_BLOB };
	(void) d, (void) arg;
	for (int i = 0; i < 2; i++) {
		cr_assert_eq(relmq_session_prepare(tx, "INSERT INTO texts VALUES (?)", &stmt, NULL), RELMQ_OK);
		cr_assert(mysql_stmt_bind_param(stmt, &text) == 0 && mysql_stmt_send_long_data(stmt, 0, "abc", 3) == 0);
	}
	cr_assert_eq(mysql_stmt_execute(stmt), 0, "%s", mysql_stmt_error(stmt));
	for (int i = 0; i < 3; i++) {
		cr_assert_eq(mysql_select_db(tx, i == 1 ? "information_schema" : e.name), 0);
		cr_expect_eq(execute(tx, "SELECT * FROM texts"), i != 1);
	}
	return RELMQ_DONE;
}

static relmq_verdict change_the_database_unseen(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) d, (void) arg;
	cr_expect(execute(tx, "SELECT * FROM texts"));
	cr_assert_eq(mysql_query(tx, "USE information_schema"), 0);
	cr_expect_not(execute(tx, "SELECT * FROM texts"));
	cr_assert_eq(mysql_select_db(tx, e.name), 0);
	return RELMQ_DONE;
}

Test(session_state, a_statement_follows_a_use_that_the_server_does_not_report)
{
	const relmq_msg m = { sizeof(m), .routing_key = "orders" };
	env_sql(&e, "CREATE TABLE texts (t BLOB)");
	env_sql(&e, "SET session_track_schema = OFF");
	cr_expect_eq(relmq_test_deliver(change_the_database_unseen, NULL, &m, 1, e.db.mysql, NULL), RELMQ_DONE);
}

Test(session_state, a_statement_keeps_neither_the_data_nor_the_database_of_its_last_use)
{
	const relmq_msg m = { sizeof(m), .routing_key = "orders" };
	env_sql(&e, "CREATE TABLE texts (t BLOB)");
	cr_expect_eq(relmq_test_deliver(use_a_statement_twice, NULL, &m, 1, e.db.mysql, NULL), RELMQ_DONE);
	cr_expect_eq(env_number(&e, "SELECT LENGTH(t) FROM texts"), 3);
}
