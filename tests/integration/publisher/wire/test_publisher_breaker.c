/* test_publisher_breaker.c - a destination that refuses everything is paused: its rows are not charged and keep their
 * order, other destinations go on, and the pause ends by itself. Also tests the rate limit. */
#include <criterion/criterion.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/fakes/fakebroker.h"
#include "support/outbox/testrelay.h"

enum { AFTER = 5 };

static char down[128]; /* a queue that is not there, yet */

static void start(void)
{
	relay_setup(NULL);
	(void) snprintf(down, sizeof(down), "%s.down", e.name);
	env_config(&e,
	    "\"publisher\":{" STEADY_LEASE ",\"retry_delays\":[\"50ms\"],\"max_attempts\":3,"
	    "\"breaker_after\":%d,\"breaker_pause\":\"100ms\",\"breaker_pause_max\":\"200ms\"}",
	    AFTER);
}

static void stop(void)
{
	proc_kill(&relay);
	env_delete_queue(&e, down);
	relay_teardown();
}

TestSuite(breaker, .init = start, .fini = stop, .timeout = 120);

static int64_t attempts_charged(void)
{
	return env_number(&e, "SELECT COALESCE(SUM(retry_count), 0) FROM message_outbox");
}

/* How often the relay has sent something and had it returned, as its status says. */
static int64_t returned(void)
{
	return env_number(&e,
	    "SELECT COALESCE(SUM(JSON_VALUE(report, '$.stats.refused_returned')), 0)"
	    " FROM outbox_relay");
}

/* `relmq status` shows which destination is paused, and why. */
static void expect_status(void)
{
	char *text = NULL;
	char *const plain[] = { "status", NULL };
	char *const json[] = { "status", "--json", NULL };
	cr_expect_eq(env_run(&e, &text, "relmq", plain), 0);
	cr_expect_not_null(strstr(text, "paused: exchange \"\" routing key"), "%s", text);
	cr_expect_not_null(strstr(text, "312 NO_ROUTE"), "%s", text);
	free(text);
	cr_expect_eq(env_run(&e, &text, "relmq", json), 0);
	json_t *root = json_loads(text, 0, NULL);
	json_t *relays = json_object_get(root, "relays");
	json_t *report = json_object_get(json_array_get(relays, 0), "report");
	cr_expect_eq(json_array_size(json_object_get(report, "breakers")), 1, "%s", text);
	json_decref(root);
	free(text);
}

/* Many probes later the rows have no more attempts than opened the breaker. */
Test(breaker, an_outage_of_a_destination_uses_up_no_attempts, QUICK)
{
	outbox_fill(&e, down, 0, 2000, 0);
	relay = relay_start(&e, FAKE_NEVER_LATE);
	EVENTUALLY(SOON_MS, returned() > AFTER + 15 && attempts_charged() >= AFTER);
	cr_expect_eq(attempts_charged(), AFTER);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 3"), 0);
	cr_expect_eq(outbox_rows(&e), 2000);
	expect_status();
	env_declare(&e, down, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	cr_expect(proc_said(&relay, "is paused after 5 refusals (returned: 312 NO_ROUTE)"));
	cr_expect(proc_said(&relay, "accepts messages again"));
	queue_take(&e, down, &got);
	arrived_check(&got, 0, 2000, 1, 1);
}

/* The rows of the dead destination stand in front, twenty thousand of them, each with a key of
 * its own. */
Test(breaker, the_others_go_on)
{
	outbox_fill(&e, down, 100000, 20000, 0);
	relay = relay_start(&e, NULL);
	EVENTUALLY(60000,
	    env_number(&e,
	        "SELECT COALESCE(SUM(JSON_VALUE(report, '$.breakers[0].held')), 0)"
	        " FROM outbox_relay") > 19000);
	outbox_fill(&e, e.queue, 0, 5000, 1000);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 5000);
	cr_expect_eq(attempts_charged(), AFTER);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 5000, 1, 1);
	arrived_in_order(&got);
}

/* Row N goes to the dead destination if N is even, and there are ten keys: each key has rows of
 * both. None may pass another of its key. */
Test(breaker, keys_keep_their_order)
{
	enum { ROWS = 400, KEYS = 10 };
	for (int n = 0; n < ROWS; n++) {
		char id[16];
		char key[16];
		(void) snprintf(id, sizeof(id), "m-%06d", n);
		(void) snprintf(key, sizeof(key), "'k-%d'", n % KEYS);
		outbox_row(&e, id, n / KEYS % 2 == 0 ? down : e.queue, "business_key", key);
	}
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, returned() > AFTER + 5);
	cr_expect_eq(env_ready(&e, e.queue), 0, "each key begins with a row that cannot go");
	cr_expect_eq(outbox_rows(&e), ROWS);
	cr_expect_leq(attempts_charged(), AFTER);
	env_declare(&e, down, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	cr_expect_eq(got.count, ROWS / 2);
	arrived_in_order(&got);
	arrived_free(&got);
	got = (arrived){ 0 };
	queue_take(&e, down, &got);
	cr_expect_eq(got.count, ROWS / 2);
	arrived_in_order(&got);
}

/* At a channel's first message to a silent quorum queue, the broker stops all later messages of that channel too. */
Test(breaker, a_queue_that_does_not_answer_stops_no_other)
{
	env_config(&e,
	    "\"publisher\":{\"confirm_timeout\":\"3s\",\"breaker_pause\":\"100ms\","
	    "\"breaker_pause_max\":\"500ms\"}");
	env_declare(&e, down, NULL);
	env_silence(down, true);
	outbox_fill(&e, down, 100000, 30, 0);
	relay = relay_start(&e, NULL);
	for (int i = 0; i < 5; i++) {
		outbox_fill(&e, e.queue, i * 1000, 1000, 100);
		EVENTUALLY(SOON_MS, outbox_rows(&e) == 30);
	}
	cr_expect_eq(attempts_charged(), 0);
	EVENTUALLY(SOON_MS, proc_said(&relay, "has its queue a leader?"));
	env_silence(down, false);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 5000, 1, 3);
	arrived_in_order(&got);
}

static int64_t breakers_open(void)
{
	return env_number(&e, "SELECT COALESCE(SUM(JSON_VALUE(report, '$.stats.breakers_open')), 0) FROM outbox_relay");
}

static int64_t nacked(void)
{
	return env_number(&e, "SELECT COALESCE(SUM(JSON_VALUE(report, '$.stats.refused_nack')), 0) FROM outbox_relay");
}

/* All places for circuit breakers are taken, and their pause is long. */
Test(breaker, a_breaker_whose_rows_are_gone_closes_and_leaves_its_place)
{
	enum { PLACES = 256, EACH = 8 };
	env_config(&e,
	    "\"publisher\":{" SHORT_LEASE ",\"retry_delays\":[\"1h\"],\"breaker_after\":1,"
	    "\"breaker_pause\":\"1h\",\"breaker_pause_max\":\"1h\"}");
	outbox_fill(&e, down, 0, PLACES * EACH, 0);
	env_sql(&e, "UPDATE message_outbox SET routing_key = CONCAT(routing_key, id MOD %d)", PLACES);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, breakers_open() == PLACES && attempts_charged() == PLACES);
	env_sql(&e, "DELETE FROM message_outbox");
	EVENTUALLY(SOON_MS, breakers_open() == 0);
	outbox_fill(&e, down, 0, EACH, 0);
	EVENTUALLY(SOON_MS, breakers_open() == 1 && attempts_charged() > 0);
	cr_expect_eq(attempts_charged(), 1);
}

/* Each row for a missing exchange closes the channel, until the exchange is paused. */
Test(breaker, an_exchange_that_is_missing)
{
	for (int n = 0; n < 200; n++)
		env_sql(&e,
		    "INSERT INTO message_outbox (exchange, routing_key, payload)"
		    " VALUES ('%s.nope', 'k', 'x')",
		    e.name);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, breakers_open() == 1);
	outbox_fill(&e, e.queue, 0, 1000, 10);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1000);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 200);
	cr_expect_eq(attempts_charged(), AFTER);
	expect_stopped(SOON_MS);
}

/* The queue is full, with reject-publish. Waiting rows are not charged, and all arrive. While the queue is emptied it
 * accepts and refuses in turns, and each turn charges the rows that it refuses first: by chance, one row many times.
 * The window is small, because a queue accepts all that is in flight when it becomes full. */
Test(breaker, a_full_queue)
{
	const queue_args tight = { .max_length = 10 };
	env_config(&e,
	    "\"publisher\":{" SHORT_LEASE ",\"retry_delays\":[\"50ms\"],\"max_attempts\":1000,\"window\":20,"
	    "\"breaker_after\":%d,\"breaker_pause\":\"100ms\",\"breaker_pause_max\":\"200ms\"}",
	    AFTER);
	env_declare(&e, down, &tight);
	outbox_fill(&e, down, 0, 300, 0);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, breakers_open() == 1);
	int64_t charged = attempts_charged();
	int64_t then = nacked();
	EVENTUALLY(SOON_MS, nacked() > then + 10);
	cr_expect_leq(attempts_charged(), charged + AFTER);
	int64_t end = deadline_ms(60000);
	while (outbox_rows(&e) > 0 || env_ready(&e, down) > 0) {
		cr_assert_lt(now_ms(), end, "%zu have arrived", got.count);
		queue_sip(&e, down, &got);
	}
	expect_stopped(SOON_MS);
	arrived_check(&got, 0, 300, 1, 1);
}

/* RabbitMQ tells a publisher when a queue is full and when it has room again, but not when the policy with the limit is
 * removed. The queue then refuses on that connection for ever. */
Test(breaker, a_queue_whose_limit_is_lifted)
{
	char order[300];
	(void) snprintf(order, sizeof(order),
	    "set_policy --apply-to queues little '^%s$' '{\"max-length\":2,\"overflow\":\"reject-publish\"}'", e.queue);
	cr_assert_eq(env_ctl(order), 0);
	relay = relay_start(&e, NULL);
	outbox_fill(&e, e.queue, 0, 5000, 0);
	EVENTUALLY(SOON_MS, proc_said(&relay, "is paused after"));
	cr_assert_eq(env_ctl("clear_policy little"), 0);
	EVENTUALLY(30000, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
}

/* Scheduled rows that come due behind an open breaker leave room for the others that do. */
Test(breaker, scheduled_rows_of_a_dead_destination_hide_no_other)
{
	outbox_fill(&e, down, 100000, 20, 0);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, returned() >= AFTER);
	env_sql(&e,
	    "INSERT INTO message_outbox (routing_key, payload, next_retry_at)"
	    " SELECT '%s', 'x', NOW(6) - INTERVAL 1 HOUR FROM"
	    " (SELECT 1 FROM message_outbox a, message_outbox b, message_outbox c LIMIT 3000) n",
	    down);
	env_sql(&e,
	    "INSERT INTO message_outbox (routing_key, payload, next_retry_at)"
	    " VALUES ('%s', 'x', NOW(6))",
	    e.queue);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1);
	cr_expect_eq(attempts_charged(), AFTER);
	expect_stopped(SOON_MS);
}

/* --- rate limit ---------------------------------------------------------------------------- */

Test(breaker, no_more_than_so_many_a_second)
{
	env_config(&e, "\"publisher\":{" SHORT_LEASE ",\"rate_limit\":200}");
	outbox_fill(&e, e.queue, 0, 600, 10);
	int64_t began = now_ms();
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_gt(now_ms() - began, 2800, "600 rows at 200/s take three seconds");
	outbox_fill(&e, e.queue, 600, 2000, 10);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) > 700);
	began = now_ms();
	expect_stopped(SOON_MS); /* what is read ahead is given back, not waited for */
	cr_expect_lt(now_ms() - began, 3000 * RELMQ_TEST_SLOWER);
	cr_expect_gt(outbox_rows(&e), 0);
}
