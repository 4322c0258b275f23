/* test_publisher_blocked.c - the relay during an alarm, when the broker reads nothing from publishers. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/outbox/testrelay.h"

enum { ROWS = 20000, MORE_ROWS = 100 };

static int rows;

static void start(void)
{
	relay_setup(STEADY_LEASE ",\"confirm_timeout\":\"8s\",\"shutdown_timeout\":\"2s\"");
	rows = 0;
}

static void stop(void)
{
	env_alarm(false);
	relay_teardown();
}

TestSuite(blocked, .init = start, .fini = stop, .timeout = 120);

static int64_t told(const char *member)
{
	return env_number(&e,
	    "SELECT COALESCE(MAX(JSON_VALUE(report, '$.stats.%s')), -1) FROM outbox_relay"
	    " WHERE expires_at > NOW(6)",
	    member);
}

static void fill(int count)
{
	outbox_fill(&e, e.queue, rows, count, 100);
	rows += count;
}

/* The broker reports an alarm only to a connection that publishes, so rows are written until the report comes. */
static bool is_blocked(void)
{
	fill(MORE_ROWS);
	return told("blocked") == 1;
}

/* The relay has no transaction open while it waits for the broker, so ALTER TABLE does not wait. */
static void expect_ddl_to_pass(void)
{
	int64_t began = now_ms();
	env_sql(&e, "SET SESSION lock_wait_timeout = 5");
	env_sql(&e, "ALTER TABLE message_outbox ADD COLUMN note INT NULL");
	cr_expect_lt(now_ms() - began, 5000 * RELMQ_TEST_SLOWER);
}

/* Longer than confirm_timeout, and longer than a lease: nothing is sent again, nothing is
 * charged, nothing more is read. */
Test(blocked, an_alarm_is_waited_out)
{
	fill(ROWS);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) > 100);
	env_alarm(true);
	EVENTUALLY(SOON_MS, is_blocked());
	cr_expect(proc_said(&relay, "rabbitmq blocks publishers"));
	int64_t before = told("read");
	int64_t until = now_ms() + 9000;
	EVENTUALLY(SOON_MS, now_ms() > until);
	cr_expect_eq(told("read"), before);
	cr_expect_eq(told("in_doubt"), 0);
	cr_expect_eq(outbox_owned(&e), 16, "it keeps its leases");
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status <> 0"), 0);
	expect_ddl_to_pass();
	env_alarm(false);
	EVENTUALLY(60000, outbox_rows(&e) == 0);
	int status = proc_stop(&relay, SOON_MS);
	cr_expect_eq(status, 0, "exit status %d", status);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, rows, 1, 1);
	arrived_in_order(&got);
}

/* The relay hears of the alarm in the middle of a message, with a full socket. */
Test(blocked, an_alarm_that_outlasts_send_timeout_keeps_the_connection)
{
	enum { LARGE_ROWS = 150 };
	e.settings.rabbitmq.send_timeout_ms = 2000;
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	fill(LARGE_ROWS);
	env_sql(&e, "UPDATE message_outbox SET payload = REPEAT('x', 100000)");
	env_alarm(true);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, told("blocked") == 1);
	for (int64_t end = now_ms() + 2 * e.settings.rabbitmq.send_timeout_ms; now_ms() < end; pause_ms(50))
		cr_assert_eq(told("in_doubt"), 0);
	env_alarm(false);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	cr_expect(proc_said(&relay, " 150 confirmed, 0 refused, 0 abandoned, 0 in doubt"));
}

/* The relay ends within its bound, and unsettled rows are sent again later. */
Test(blocked, sigterm_during_an_alarm)
{
	fill(ROWS);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) > 100);
	env_alarm(true);
	EVENTUALLY(SOON_MS, is_blocked());
	int64_t in_flight = told("in_flight");
	int64_t began = now_ms();
	(void) proc_stop(&relay, SOON_MS);
	cr_expect_lt(now_ms() - began, 6000 * RELMQ_TEST_SLOWER);
	cr_expect_eq(outbox_owned(&e), 0, "its leases are free at once");
	env_alarm(false);
	relay = relay_start(&e, NULL);
	EVENTUALLY(60000, outbox_rows(&e) == 0);
	(void) proc_stop(&relay, SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, rows, 1, 2);
	cr_expect_leq(
	    (int64_t) got.count, rows + in_flight, "no more than were in flight: %lld", (long long) in_flight);
}
