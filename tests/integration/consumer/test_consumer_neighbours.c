/* test_consumer_neighbours.c - one queue or message may cost the others of its consumer time, and nothing else. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testconsumer.h"

static env e;
static proc consumer;
static char other[128]; /* a second work queue */

static void close_env(void)
{
	static const char *const ladder[] = { "", ".parked" };
	char name[160];
	proc_kill(&consumer);
	for (size_t i = 0; other[0] != '\0' && i < sizeof(ladder) / sizeof(ladder[0]); i++) {
		(void) snprintf(name, sizeof(name), "%s%s", other, ladder[i]);
		env_delete_queue(&e, name);
	}
	consumer_close(&e);
}

TestSuite(neighbours, .fini = close_env, .timeout = 60);

/* --- queues ------------------------------------------------------------------------------------ */

/* One worker serves both queues; the second has the plugin. `both`: more keys, each followed by a comma. */
static void open_two(const char *handler, const char *both)
{
	char *output;
	consumer_open(&e, &(setup){ 0 });
	(void) snprintf(other, sizeof(other), "%s.other", e.queue);
	env_config(&e,
	    "\"consumer\":{\"workers\":1,\"prefetch\":8,\"queues\":["
	    "{\"queue\":\"%s\",%s\"handler\":%s},"
	    "{\"queue\":\"%s\",%s\"handler\":" PLUGIN "}]},"
	    "\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"200ms\"]},"
	    "{\"queue\":\"%s\",\"tiers\":[\"200ms\"]}]}" LOGS_EACH,
	    e.queue, both, handler, other, both, e.queue, other);
	cr_assert_eq(env_run(&e, &output, DECLARE, NULL), 0, "%s", output);
	free(output);
}

/* A stalled queue does not block the other: neither by keys that both use, nor by deliveries that stay unacked while
 * thousands pass. */
Test(neighbours, a_queue_that_stands_still)
{
	enum { COUNT = 1500, STUCK = 8 };
	(void) setenv("no_proxy", "*", 1);
	open_two("{\"kind\":\"http\",\"url\":\"http://127.0.0.1:1/\"}", ""); /* no server listens there */
	put_numbered(&e, e.queue, 1, STUCK, STUCK, NULL);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "http: http://127.0.0.1:1"));
	put_numbered(&e, other, 1, COUNT, STUCK, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == COUNT);
	consumer_stop(&consumer);
	cr_expect_eq(consumer_total(&consumer, "received"), COUNT + STUCK, "none came twice");
	effects_in_order(&e);
}

/* The queue is missing at the start, and is deleted again later. */
Test(neighbours, a_queue_that_is_missing, QUICK)
{
	open_two(PLUGIN, "");
	env_delete_queue(&e, e.queue);
	put_numbered(&e, other, 1, 10, 3, NULL);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 10);
	cr_assert_eq(env_run(&e, NULL, DECLARE, NULL), 0);
	put_numbered(&e, e.queue, 11, 10, 3, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 20);
	env_delete_queue(&e, e.queue);
	put_numbered(&e, other, 21, 10, 3, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 30);
	cr_assert_eq(env_run(&e, NULL, DECLARE, NULL), 0);
	put_numbered(&e, e.queue, 31, 10, 3, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 40);
	consumer_stop(&consumer);
	effects_are(&e, 1, 40);
}

/* Failed messages that cannot leave one queue do not delay the other queue. */
Test(neighbours, a_queue_without_its_parking)
{
	enum { COUNT = 200 };
	char name[160];
	open_two(PLUGIN, "");
	consumer = consumer_start(&e, NULL);
	consumer_consumes(&consumer);
	env_delete_queue(&e, parked(&e));
	put_numbered(&e, e.queue, 1, 8, 3, "reject");
	EVENTUALLY(SOON_MS, proc_said(&consumer, "refused message"));
	put_numbered(&e, other, 101, COUNT, 50, "reject");
	(void) snprintf(name, sizeof(name), "%s.parked", other);
	EVENTUALLY(SOON_MS, env_ready(&e, name) == COUNT);
	consumer_stop(&consumer);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 8);
}

/* The same with more held keys than a queue may have in flight. */
Test(neighbours, held_keys_of_a_queue_without_its_parking)
{
	enum { KEYS = 30 };
	open_two(PLUGIN, "\"on_retry\":\"hold_key\",\"max_attempts\":2,");
	consumer = consumer_start(&e, NULL);
	consumer_consumes(&consumer);
	env_delete_queue(&e, parked(&e));
	put_numbered(&e, e.queue, 1, KEYS, KEYS, "retry");
	EVENTUALLY(SOON_MS, proc_said(&consumer, "refused message"));
	put_numbered(&e, other, 101, KEYS, KEYS, "until:2");
	EVENTUALLY(SOON_MS, effects(&e) == KEYS);
	consumer_stop(&consumer);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_deferred"), KEYS);
}

/* A parking queue without a leader gives no answer, and the broker delays all later publishes: once for the whole
 * confirm time-out, then only briefly. A confirm from another parking queue does not count for the silent one. Retries
 * need no parking queue, and go on. */
Test(neighbours, a_parking_queue_that_gives_no_answer, .timeout = 180)
{
	enum { COUNT = 50, ONCE_MS = 45000 };
	char name[160];
	open_two(PLUGIN, "");
	consumer = consumer_start(&e, NULL);
	consumer_consumes(&consumer);
	(void) snprintf(name, sizeof(name), "%s.parked", other);

	env_silence(parked(&e), true);
	put_numbered(&e, e.queue, 11, 4, NO_KEY, "reject");
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_failure") == 4);
	put_numbered(&e, other, 101, COUNT, 50, "reject");
	EVENTUALLY(ONCE_MS, env_ready(&e, name) >= COUNT);

	int64_t from = now_ms();
	for (int i = 1; i <= 5; i++) {
		put_numbered(&e, e.queue, i, 1, NO_KEY, "until:2");
		EVENTUALLY(SOON_MS, effects(&e) == i);
		put_numbered(&e, other, 1000 * i, COUNT, 50, "reject");
		EVENTUALLY(SOON_MS, env_ready(&e, name) >= COUNT * (i + 1));
	}
	int64_t took = now_ms() - from;

	env_silence(parked(&e), false);
	for (int i = 11; i <= 14; i++) {
		char line[40];
		(void) snprintf(line, sizeof(line), "message m-%06d is parked", i);
		EVENTUALLY(ONCE_MS, proc_said(&consumer, line));
	}
	cr_expect_lt(took, ONCE_MS / 2 * RELMQ_TEST_SLOWER);
	cr_expect(proc_said(&consumer, "gives no answer"));
	consumer_stop(&consumer);
	cr_expect_geq(env_ready(&e, parked(&e)), 4);
	effects_are(&e, 1, 5);
}

/* --- messages ---------------------------------------------------------------------------------- */

/* A slow message delays only those that were queued behind it when it started. */
Test(neighbours, one_that_takes_its_time)
{
	enum { COUNT = 500, PREFETCH = 20 };
	char order[20];
	(void) snprintf(order, sizeof(order), "sleep:%d", 6000 + 4000 * RELMQ_TEST_SLOWER);
	consumer_open(&e, &(setup){ .consumer = "\"workers\":2,\"prefetch\":20" });
	put(&e, e.queue, &(note){ .id = "slow", .key = "slow", .order = order }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects_begun(&e) == 1);
	put_numbered(&e, e.queue, 1, COUNT, COUNT, NULL);
	EVENTUALLY(SOON_MS, effects(&e) >= COUNT - PREFETCH);
	cr_expect_eq(effects_of(&e, "slow"), 0, "they waited for it");
	EVENTUALLY(SOON_MS, effects(&e) == COUNT + 1);
	consumer_stop(&consumer);
}

static void put_heavy(const char *id, const char *order, size_t size)
{
	static char text[1 << 17];
	amqp_table_entry_t header = { .key = amqp_cstring_bytes("heavy") };
	memset(text, 'h', size);
	header.value.kind = AMQP_FIELD_KIND_UTF8;
	header.value.value.bytes = (amqp_bytes_t){ size, text };
	put(&e, e.queue, &(note){ .id = id, .order = order, .header = &header }, 1);
}

/* The broker's own headers make the frame longer than agreed, and relmq's headers do not fit. Neither may end the
 * connection repeatedly, or keep the message in the consumer for ever. */
Test(neighbours, headers_that_fill_a_frame)
{
	char *output;
	consumer_open(&e, &(setup){ .queue = "\"max_attempts\":2" });
	put_heavy("heavy", "retry", 130800);
	put_heavy("heavier", "reject", 130900);
	put(&e, e.queue, &(note){ .id = "light" }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 2);
	consumer_stop(&consumer);
	cr_expect_eq(effects(&e), 1);
	for (int i = 0; i < 2; i++) { /* reading a parked message adds headers, too */
		cr_expect_eq(dlx(&e, &output, "list", NULL), 0, "%s", output);
		cr_expect_not_null(strstr(output, "its header heavy was left out"), "%s", output);
		free(output);
		EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 2);
	}
}

/* Each lost session seems an outage, but other messages succeed meanwhile. There are two such messages, so that one
 * could always be due when the other has failed. */
Test(neighbours, two_that_end_their_session_each_time, .timeout = 120)
{
	int count = 50;
	consumer_open(&e, &(setup){ .consumer = "\"workers\":1", .queue = "\"max_attempts\":1" });
	put_numbered(&e, e.queue, 1, count, 50, NULL);
	put(&e, e.queue,
	    (note[]){
	        { .id = "bad", .key = "k-1", .order = "kill" }, { .id = "worse", .key = "k-2", .order = "kill" } },
	    2);
	consumer = consumer_start(&e, NULL);
	for (int64_t until = deadline_ms(4 * SOON_MS); env_ready(&e, parked(&e)) == 0 && now_ms() < until;) {
		put_numbered(&e, e.queue, ++count, 1, 1, NULL);
		EVENTUALLY(SOON_MS, effects(&e) == count);
	}
	consumer_stop(&consumer);
	effects_are(&e, 1, count);
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_assert_not_null(msg, "it stays for ever");
	cr_expect_not_null(strstr(header_of(msg, "x-relmq-reason"), "handler"), "%s", header_of(msg, "x-relmq-reason"));
	relmq__msg_free(msg);
}

/* At this isolation level an open UPDATE locks the gaps between the rows that it has read. Until it ends, a message
 * with RETRY cannot begin the list of its key. */
Test(neighbours, one_that_cannot_be_laid_aside)
{
	enum { COUNT = 50 };
	static const char held[] = "SELECT COUNT(*) FROM message_deferred WHERE attempts = 1";
	relmq__db person;
	relmq__error err;
	consumer_open(
	    &e, &(setup){ .tiers = "\"1h\"", .consumer = "\"workers\":1", .queue = "\"on_retry\":\"hold_key\"" });
	put(&e, e.queue, &(note){ .id = "first", .key = "m", .order = "retry" }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "%s", held) == 1);
	env_session(&e, &person);
	cr_assert_eq(
	    relmq__db_runf(&person, NULL, &err, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "UPDATE message_deferred SET reason = 'mine'"), RELMQ_OK);
	put(&e, e.queue, &(note){ .id = "bad", .key = "bad", .order = "retry" }, 1);
	put_numbered(&e, e.queue, 1, COUNT, COUNT, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == COUNT);
	cr_expect_eq(env_number(&e, "%s", held), 1);
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "ROLLBACK"), RELMQ_OK);
	relmq__db_close(&person);
	EVENTUALLY(2 * SOON_MS, env_number(&e, "%s", held) == 2);
	consumer_stop(&consumer);
}
