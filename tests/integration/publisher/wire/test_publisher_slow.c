/* test_publisher_slow.c - one destination never stops the others: not when its queue is silent or slow, and not
 * when its rows are locked. A slow line is no silence. */
#include <criterion/criterion.h>
#include <criterion/logging.h>
#include <stdio.h>

#include "support/fakes/testgate.h"
#include "support/outbox/testrelay.h"

enum {
	TURNS_MS = 30000, /* for the others, if they must take turns at a connection */
	OTHERS_MS = 5000, /* the other destinations have their rows within this time, ... */
	NAMED_MS = 15000, /* ... and the silent one is named within this */
	OTHERS = 50
};

static char silent[128];
static int others; /* rows that were written for e.queue */
static bool limited;
static relmq__db forgotten; /* a session with an open transaction */

static void start(void)
{
	relay_setup(NULL);
	(void) snprintf(silent, sizeof(silent), "%s.silent", e.name);
	env_declare(&e, silent, NULL);
	env_config(&e, "\"publisher\":{\"lease\":\"8s\",\"breaker_pause\":\"500ms\"}");
}

static void stop(void)
{
	proc_kill(&relay);
	relmq__db_close(&forgotten);
	if (limited)
		cr_expect_eq(env_ctl("clear_vhost_limits"), 0);
	env_silence(silent, false);
	env_delete_queue(&e, silent);
	relay_teardown();
}

TestSuite(slow, .init = start, .fini = stop, .timeout = 120);

/* At most a thousand. `routing_key` is SQL and may use the row's number i. */
static void write_rows(const char *exchange, const char *routing_key, int rows, int bytes)
{
	env_sql(&e,
	    "INSERT INTO message_outbox (exchange, routing_key, payload)"
	    " WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)"
	    " SELECT '%s', %s, REPEAT('x', %d) FROM n",
	    rows, exchange, routing_key, bytes);
}

static void write_silent(int rows, int bytes)
{
	char quoted[140];
	(void) snprintf(quoted, sizeof(quoted), "'%s'", silent);
	write_rows("", quoted, rows, bytes);
}

static void expect_others_within(int ms)
{
	outbox_fill(&e, e.queue, others, OTHERS, OTHERS / 2);
	others += OTHERS;
	int64_t began = now_ms();
	EVENTUALLY(ms, env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE msg_id LIKE 'm-0%%'") == 0);
	cr_log_info("the other queue waited for %lld ms", (long long) (now_ms() - began));
}

/* The broker stops a channel at its first message to a silent queue; a channel that knows the queue, only later. */
static void start_relay(bool knows_the_queue)
{
	relay = relay_start(&e, NULL);
	if (knows_the_queue)
		write_silent(1, 1);
	expect_others_within(TURNS_MS);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
}

static void expect_recovery(int silent_rows)
{
	cr_expect_eq(env_number(&e, "SELECT COALESCE(SUM(retry_count), 0) FROM message_outbox"), 0);
	env_silence(silent, false);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	EVENTUALLY(SOON_MS, env_ready(&e, silent) >= silent_rows);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	queue_sip(&e, e.queue, &got);
	arrived_check(&got, 0, others, 1, 2);
	arrived_in_order(&got);
}

static void beside_a_silent_queue(int rows, int bytes, bool knows_the_queue)
{
	char named[200];
	(void) snprintf(named, sizeof(named), "\"%s\" gives no answer", silent);
	start_relay(knows_the_queue);
	env_silence(silent, true);
	write_silent(rows, bytes);
	expect_others_within(OTHERS_MS);
	EVENTUALLY(NAMED_MS - OTHERS_MS, proc_said(&relay, named));
	expect_others_within(OTHERS_MS);
	expect_recovery(rows);
}

Test(slow, a_silent_queue_with_a_few_rows)
{
	beside_a_silent_queue(100, 2000, false);
}

Test(slow, a_silent_queue_with_a_full_window_and_socket)
{
	beside_a_silent_queue(1000, 8000, true);
}

Test(slow, a_silent_queue_with_large_payloads)
{
	beside_a_silent_queue(5, 9000000, false);
}

Test(slow, a_silent_queue_with_a_backlog_shows_in_the_report)
{
	enum { ROWS = 10000 };
	start_relay(true);
	env_silence(silent, true);
	outbox_fill(&e, silent, 100000, ROWS, 0);
	int64_t began = now_ms();
	expect_others_within(OTHERS_MS);
	EVENTUALLY(SOON_MS,
	    env_number(&e,
	        "SELECT COUNT(*) FROM outbox_relay WHERE JSON_VALUE(report, '$.breakers[0].routing_key') = '%s'",
	        silent) == 1);
	cr_expect_lt(now_ms() - began, NAMED_MS * RELMQ_TEST_SLOWER);
	expect_recovery(ROWS);
}

static void bind_silent(void)
{
	char key[100];
	(void) snprintf(key, sizeof(key), "%s.*", e.name);
	cr_assert_not_null(amqp_queue_bind(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(silent),
	    amqp_cstring_bytes("amq.topic"), amqp_cstring_bytes(key), amqp_empty_table));
}

Test(slow, a_silent_queue_behind_a_thousand_routing_keys)
{
	char key[100];
	bind_silent();
	start_relay(false);
	env_silence(silent, true);
	for (int round = 0; round < 3; round++) {
		(void) snprintf(key, sizeof(key), "CONCAT('%s.%d-', i)", e.name, round);
		write_rows("amq.topic", key, 400, 100);
		expect_others_within(OTHERS_MS);
	}
	expect_recovery(1200);
}

/* The queue answers twice in three seconds, for some hundred rows each time. */
Test(slow, a_slow_queue_does_not_set_the_pace)
{
	enum { ROWS = 15000 };
	char command[500];
	start_relay(true);
	(void) snprintf(command, sizeof(command),
	    "eval 'Q = list_to_atom(\"%%2F_%s\"), sys:suspend(Q), spawn(fun() -> [begin sys:suspend(Q),"
	    " timer:sleep(1500), sys:resume(Q), timer:sleep(5) end || _ <- lists:seq(1, 5)] end).'",
	    silent);
	cr_assert_eq(env_ctl(command), 0);
	outbox_fill(&e, silent, 100000, ROWS, 0);
	expect_others_within(OTHERS_MS);
	expect_others_within(OTHERS_MS);
	expect_recovery(ROWS);
}

Test(slow, destinations_take_turns_where_the_broker_allows_one_connection)
{
	start_relay(true);
	limited = true;
	cr_assert_eq(env_ctl("set_vhost_limits '{\"max-connections\":2}'"), 0); /* one is the test's */
	env_silence(silent, true);
	write_silent(1, 1);
	EVENTUALLY(NAMED_MS, proc_said(&relay, "gives no answer"));
	expect_others_within(TURNS_MS / 2);
	expect_recovery(1);
}

/* A turn for each key would take five minutes. `caught`: the healthy rows are in flight behind the silent ones, and so
 * wait for a connection of their own; otherwise they wait for the shared one. */
static void beside_silent_keys_on_one_connection(bool caught)
{
	enum { KEYS = 100 };
	char key[100];
	(void) snprintf(key, sizeof(key), "CONCAT('%s.', i)", e.name);
	bind_silent();
	start_relay(false);
	limited = true;
	cr_assert_eq(env_ctl("set_vhost_limits '{\"max-connections\":2}'"), 0); /* one is the test's */
	env_silence(silent, true);
	write_rows("amq.topic", key, KEYS, 1);
	if (!caught)
		EVENTUALLY(SOON_MS, proc_said(&relay, "gives no answer"));
	expect_others_within(TURNS_MS);
	expect_recovery(KEYS);
}

Test(slow, one_connection_is_shared_between_the_turns_of_silent_keys)
{
	beside_silent_keys_on_one_connection(false);
}

Test(slow, one_connection_goes_to_each_exchange_in_turn)
{
	beside_silent_keys_on_one_connection(true);
}

Test(slow, locked_rows_take_no_room)
{
	enum { ROWS = 5000 };
	relmq__error err;
	outbox_fill(&e, silent, 100000, ROWS, 0);
	env_session(&e, &forgotten);
	cr_assert_eq(relmq__db_runf(&forgotten, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(&forgotten, NULL, &err, "UPDATE message_outbox SET type = 'x'"), RELMQ_OK);
	relay = relay_start(&e, NULL);
	expect_others_within(TURNS_MS);
	EVENTUALLY(SOON_MS, env_ready(&e, silent) == ROWS);
	expect_others_within(OTHERS_MS);
	relmq__db_close(&forgotten);
	expect_recovery(ROWS);
	EVENTUALLY(SOON_MS, env_ready(&e, silent) == ROWS); /* each went once */
}

/* The message needs longer than both time-outs. */
Test(slow, a_large_message_over_a_slow_line_goes_once)
{
	static gate line;
	gate_start(&line, e.settings.rabbitmq.port);
	gate_set(&line, true);
	gate_misbehave(&line, GATE_SLOW);
	e.settings.rabbitmq.port = line.port;
	e.settings.rabbitmq.send_timeout_ms = 2000;
	env_config(&e, "\"publisher\":{\"confirm_timeout\":\"4s\"}");
	write_silent(1, 16000000);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_eq(atomic_load(&line.callers), 1);
	e.settings.rabbitmq.port = line.server;
	gate_stop(&line);
}
