/* test_row_replay.c - the replay of due rows of message_parked leases no row that it will not send, and reports a
 * database that fails. Needs no broker. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "dlx/table/row_replay.h"
#include "records/homes/broker_row.h"
#include "support/env/testenv.h"

static env e;
static relmq__parked_table table;
static relmq__row_replay replay;
static volatile sig_atomic_t stopped;
static relmq__error err;

static void start(void)
{
	env_open(&e);
	e.settings.broker = RELMQ__BROKER_NONE;
	cr_assert_eq(relmq__broker_row_require_none(&e.db, &err), RELMQ_OK, "%s", err.text);
	env_sql(&e, "INSERT INTO relmq_binding VALUES ('orders', 'shop', '#')");
	table.db = &e.db;
	replay = (relmq__row_replay){ .settings = &e.settings,
		.stop = &stopped,
		.table = &table,
		.outage = RELMQ__OUTAGE_INIT("test", "replay") };
}

static void stop(void)
{
	relmq__parked_table_free(&table);
	env_close(&e);
}

TestSuite(row_replay, .init = start, .fini = stop, .timeout = 60);

static void park_due(int count)
{
	for (int i = 0; i < count; i++) {
		char id[16];
		(void) snprintf(id, sizeof(id), "m-%d", i);
		amqp_basic_properties_t props = { ._flags = AMQP_BASIC_MESSAGE_ID_FLAG,
			.message_id = amqp_cstring_bytes(id) };
		relmq__msg *m = relmq__msg_new();
		cr_assert(m != NULL && relmq__msg_set_props(m, &props) && relmq__msg_set_body(m, "{}", 2));
		cr_assert_eq(relmq__parked_table_add(&table, m, "orders", &err), RELMQ_OK, "%s", err.text);
		relmq__msg_free(m);
	}
	cr_assert_eq(relmq__parked_table_write(&table, &err), RELMQ_OK, "%s", err.text);
	env_sql(&e, "UPDATE message_parked SET replay_at = NOW(6) - INTERVAL 1 MINUTE");
}

/* A row that is leased and not sent would wait a minute for the next process. */
Test(row_replay, a_stop_sends_the_leased_rows_and_leases_no_more, QUICK)
{
	park_due(RELMQ__TAKE_MAX + 1);
	stopped = 1;
	cr_assert_eq(relmq__row_replay_run(&replay, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_deferred"), RELMQ__TAKE_MAX);
	cr_expect_eq(
	    env_number(&e, "SELECT COUNT(*) FROM message_parked WHERE replayed_at IS NULL AND replay_at < NOW(6)"), 1);
}

Test(row_replay, a_table_that_cannot_be_read_is_a_failure, GATE)
{
	env_sql(&e, "RENAME TABLE message_parked TO away");
	cr_expect_eq(relmq__row_replay_run(&replay, &err), RELMQ_EDB);
}

Test(row_replay, rows_that_cannot_be_leased_are_not_sent, QUICK)
{
	park_due(1);
	env_sql(&e, "SET SESSION TRANSACTION READ ONLY");
	cr_expect_eq(relmq__row_replay_run(&replay, &err), RELMQ_EDB);
	env_sql(&e, "SET SESSION TRANSACTION READ WRITE");
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_deferred"), 0);
}
