/* test_consumer_hold.c - on_retry "hold_key": a message with RETRY waits in message_deferred, and later messages of its
 * key wait behind it, while other keys go on. Also with crashes, stops and an operator's changes. */
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testconsumer.h"
#include "support/consumer/testhold.h"
#include "support/handlers/testexec.h"
#include "support/outbox/testoutbox.h"

enum { KILLED = 128 + SIGKILL };
#define HOLDS "\"on_retry\":\"hold_key\""

static env e;

static void close_env(void)
{
	consumer_close(&e);
}

TestSuite(consumer_hold, .fini = close_env, .timeout = 120);

static int64_t waiting(void)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_deferred");
}

/* Without the index a server may scan so small a table, and then waits for other rows or keeps them locked. */
#define BY_ID "message_deferred FORCE INDEX (msg_id)"
#define OF_ID " WHERE consumer = '%s' AND msg_id = '%s'"

/* Messages 1, 2, ... of key "k", each with its instruction for the handler; "" is none. */
static void put_orders(const char *const *orders, int count)
{
	static char ids[32][16];
	note notes[32] = { 0 };
	cr_assert_leq(count, 32);
	for (int i = 0; i < count; i++) {
		(void) snprintf(ids[i], sizeof(ids[i]), "m-%06d", i + 1);
		notes[i] = (note){ .id = ids[i], .key = "k", .order = orders[i][0] != '\0' ? orders[i] : NULL };
	}
	put(&e, e.queue, notes, (size_t) count);
}
#define PUT(...)                                         \
	put_orders((const char *const[]){ __VA_ARGS__ }, \
	    (int) (sizeof((const char *const[]){ __VA_ARGS__ }) / sizeof(const char *)))

/* The ids that have their effect, in the order of the effects: "1 2 4". */
static void expect_effects(const char *ids)
{
	char *got = env_text(&e,
	    "SELECT GROUP_CONCAT(CAST(SUBSTR(id, 3) AS UNSIGNED) ORDER BY seq SEPARATOR ' ')"
	    " FROM effects");
	cr_assert_str_eq(got, ids);
	free(got);
}

static void expect_parked(const char *id, int attempt, const char *reason)
{
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_assert_not_null(msg, "%s is not parked", id);
	cr_assert_str_eq(text_of(msg->props.message_id), id);
	cr_assert_str_eq(text_of(msg->body), id);
	cr_assert_str_eq(header_of(msg, "x-relmq-key"), "k");
	cr_assert_eq(relmq__msg_header_int(msg, "x-relmq-attempt", 0), attempt);
	cr_assert_not_null(
	    strstr(header_of(msg, "x-relmq-reason"), reason), "reason: %s", header_of(msg, "x-relmq-reason"));
	cr_assert_str_eq(header_of(msg, "x-relmq-queue"), e.queue);
	cr_assert_str_eq(header_of(msg, "x-relmq-exchange"), "");
	cr_assert_str_eq(header_of(msg, "x-relmq-routing-key"), e.queue);
	relmq__msg_free(msg);
}

/* --- delays ------------------------------------------------------------------------------- */

/* The second delay lasts until the test ends it, so the other keys finish first on any machine. */
Test(consumer_hold, key_waits_and_the_others_go_on, QUICK)
{
	static const char in_second_delay[] =
	    "SELECT COUNT(*) FROM message_deferred WHERE attempts = 2 AND next_attempt_at > NOW(6) + INTERVAL 50 MINUTE";
	consumer_open(&e, &(setup){ .tiers = "\"1s\",\"1h\"", .queue = HOLDS, .consumer = "\"workers\":2" });
	put_numbered(&e, e.queue, 1, 1, 10, "until:3");
	put_numbered(&e, e.queue, 2, 199, 10, NULL);
	int64_t from = now_ms();
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, in_second_delay) == 1);
	cr_assert_geq(now_ms() - from, 1000, "the first delay must have passed");
	EVENTUALLY(SOON_MS, effects(&e) == 180 && waiting() == 20);
	cr_assert_eq(env_number(&e, "SELECT COUNT(*) FROM effects WHERE `key` = 'k-1'"), 0);
	env_sql(&e, "UPDATE message_deferred SET next_attempt_at = NOW(6) WHERE msg_id = 'm-000001'");
	EVENTUALLY(SOON_MS, effects(&e) == 200);
	EVENTUALLY(SOON_MS, waiting() == 0);
	consumer_stop(&p);
	effects_are(&e, 1, 200);
	effects_in_order(&e);
	cr_assert_eq(env_number(&e, "SELECT attempt FROM effects WHERE id = 'm-000001'"), 3);
	cr_assert_eq(env_number(&e, "SELECT MAX(attempt) FROM effects WHERE id > 'm-000001'"), 1);
	cr_assert_eq(consumer_total(&p, "retried"), 2);
	cr_assert_eq(consumer_total(&p, "deferred"), 20);
	cr_assert_eq(env_ready(&e, e.queue), 0);
}

/* A key can wait for hours and through restarts, until an operator makes it due. */
Test(consumer_hold, a_key_that_is_held_for_long)
{
	consumer_open(&e, &(setup){ .tiers = "\"1h\"", .queue = HOLDS });
	PUT("until:2", "", "");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, waiting() == 3 && env_ready(&e, e.queue) == 0);
	env_stack("restart-db");
	env_reopen_db(&e);
	put(&e, e.queue, &(note){ .id = "m-000004", .key = "k" }, 1);
	EVENTUALLY(SOON_MS, waiting() == 4);
	consumer_stop(&p);
	cr_assert_eq(env_number(&e,
	                 "SELECT COUNT(*) FROM message_deferred WHERE next_attempt_at"
	                 " BETWEEN NOW(6) + INTERVAL 50 MINUTE AND NOW(6) + INTERVAL 1 HOUR"),
	    1, "only the first row has a time");
	p = consumer_start(&e, NULL);
	consumer_consumes(&p);
	cr_assert_eq(effects(&e), 0);
	env_sql(&e, "UPDATE message_deferred SET next_attempt_at = NOW(6) WHERE attempts > 0");
	EVENTUALLY(SOON_MS, waiting() == 0);
	consumer_stop(&p);
	expect_effects("1 2 3 4");
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}

/* --- ends that are none --------------------------------------------------------------------- */

Test(consumer_hold, parked_ones_let_the_next_run, GATE)
{
	consumer_open(&e, &(setup){ .tiers = "\"200ms\"", .queue = HOLDS ",\"max_attempts\":2" });
	PUT("retry", "", "reject", "", "retry", "until:2", "");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 4 && waiting() == 0);
	consumer_stop(&p);
	expect_effects("2 4 6 7");
	expect_parked("m-000001", 2, "told to retry");
	expect_parked("m-000003", 1, "told to reject");
	expect_parked("m-000005", 2, "told to retry");
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	cr_assert_eq(consumer_total(&p, "parked"), 3);
}

/* A message without a key gets a list of its own. One whose key does not fit the table is parked, with the reason. */
Test(consumer_hold, what_cannot_be_held, QUICK)
{
	char key[300];
	memset(key, 'k', sizeof(key) - 1);
	key[sizeof(key) - 1] = '\0';
	consumer_open(&e, &(setup){ .tiers = "\"1h\"", .queue = HOLDS });
	env_sql(&e, "ALTER TABLE effects MODIFY `key` VARBINARY(300)");
	put(&e, e.queue,
	    (note[]){ { .id = "free", .order = "retry" }, { .id = "long", .key = key, .order = "retry" },
	        { .id = "next", .key = key } },
	    3);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects_of(&e, "next") == 1 && attempts_in_row(&e, "free") == 1);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&p);
	cr_assert_eq(waiting(), 1);
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_assert_str_eq(text_of(msg->props.message_id), "long");
	cr_assert_str_eq(
	    header_of(msg, "x-relmq-reason"), "its key cannot be held: it is longer than 255 bytes; told to retry");
	relmq__msg_free(msg);
}

/* A thousand keys before "k" wait for tomorrow, and an open transaction has locked one of them. */
static void lock_one_of_many_lists(relmq__db *forgotten)
{
	relmq__error err;
	env_sql(&e,
	    "INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers,"
	    " payload, next_attempt_at) WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1"
	    " FROM n WHERE i < 1000) SELECT '%s', CONCAT('a', i), CONCAT('a', i), '', '', '',"
	    " NOW(6) + INTERVAL 1 DAY FROM n",
	    e.queue);
	env_session(&e, forgotten);
	cr_assert_eq(relmq__db_runf(forgotten, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(forgotten, NULL, &err,
	                 "UPDATE message_deferred SET reason = 'x' WHERE consumer = '%s'"
	                 " AND business_key = 'a7'",
	                 e.queue),
	    RELMQ_OK, "%s", err.text);
}

/* An operator changes a list while no consumer runs: deletes 1, gives up 2, and damages the properties of 3. */
Test(consumer_hold, person_at_work_in_the_table)
{
	consumer_open(&e, &(setup){ .tiers = "\"1h\"", .queue = HOLDS });
	PUT("retry", "", "", "", "");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, waiting() == 5);
	consumer_stop(&p);
	env_sql(&e, "DELETE FROM message_deferred WHERE msg_id = 'm-000001'");
	env_sql(&e, "UPDATE message_deferred SET attempts = 1000 WHERE msg_id = 'm-000002'");
	env_sql(&e, "UPDATE message_deferred SET properties = 'x' WHERE msg_id = 'm-000003'");
	relmq__db forgotten;
	lock_one_of_many_lists(&forgotten);
	p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, waiting() == 1000);
	consumer_stop(&p);
	relmq__db_close(&forgotten);
	expect_effects("4 5");
	expect_parked("m-000002", 1000, "");
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_assert_str_eq(text_of(msg->props.message_id), "m-000003");
	cr_assert_str_eq(text_of(msg->body), "m-000003");
	relmq__msg_free(msg);
}

/* --- other handlers, other settings ---------------------------------------------------------- */

/* An external effect cannot be undone. So the second message of a key starts only after the first has finished, whether
 * it comes from the broker or from a list. */
Test(consumer_hold, external_handler_gets_one_of_a_key_at_a_time)
{
	char begun[64] = "";
	exec_open(&e, "\"workers\":1", ON_ERROR_ATTEMPT ",\"max_attempts\":2", "");
	PUT("retry", "", "retry", "", "");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 3 && waiting() == 0);
	consumer_stop(&p);
	record r = record_read(&e);
	for (size_t i = 0; i < r.count && i < 10; i++)
		(void) snprintf(begun + strlen(begun), sizeof(begun) - strlen(begun), "%s%ld", i > 0 ? " " : "",
		    strtol(r.runs[i].id + 2, NULL, 10));
	record_free(&r);
	cr_assert_str_eq(begun, "1 1 2 3 3 4 5"); /* the order of the calls */
	expect_parked("m-000001", 2, "told to retry");
	expect_parked("m-000003", 2, "told to retry");
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}

/* Held messages are run in order even if the queue no longer holds keys. */
Test(consumer_hold, queue_that_holds_no_longer)
{
	char *output;
	consumer_open(&e, &(setup){ .tiers = "\"1h\"", .queue = HOLDS });
	PUT("until:3", "", "");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, waiting() == 3);
	consumer_stop(&p);
	char *args[] = { (char *) "status", (char *) "--json", NULL };
	cr_assert_eq(env_run(&e, &output, "relmq", args), 0, "%s", output);
	cr_assert_not_null(strstr(output, "\"deferred\":{\"messages\":3,\"keys\":1,\"oldest_age_s\":"), "%s", output);
	free(output);
	consumer_config(&e, &(setup){ .tiers = "\"1s\"", .queue = ON_RETRY_PASS });
	cr_assert_eq(env_run(&e, NULL, DECLARE, NULL), 0);
	retry_now(&e, "m-000001");
	p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 3 && waiting() == 0);
	consumer_stop(&p);
	expect_effects("1 2 3");
}

Test(consumer_hold, shared_queue_is_told)
{
	consumer_open(&e, &(setup){ .undeclared = true, .queue = HOLDS });
	env_declare(&e, e.queue, NULL);
	env_declare(&e, parked(&e), NULL);
	proc p = consumer_start(&e, NULL);
	consumer_consumes(&p);
	cr_assert(proc_said(&p, "consumed only while it has no other consumer"));
	consumer_stop(&p);
}

/* An open transaction locks so many lists that the first is due again before the worker has tried the last. */
Test(consumer_hold, locked_lists_keep_no_other_key)
{
	enum { KEYS = 500, OTHERS = 5 };
	relmq__db person;
	relmq__error err;
	consumer_open(&e, &(setup){ .tiers = "\"1h\"", .queue = HOLDS, .consumer = "\"workers\":1,\"prefetch\":1000" });
	put_numbered(&e, e.queue, 1, KEYS, KEYS, "retry");
	proc p = consumer_start(&e, "consumer.list_locked=delay:2");
	EVENTUALLY(60000, waiting() == KEYS);
	env_session(&e, &person);
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "UPDATE message_deferred SET reason = 'mine'"), RELMQ_OK);
	put_numbered(&e, e.queue, 1 + KEYS, KEYS, KEYS, NULL);
	for (int i = 0; i < OTHERS; i++) {
		char id[16];
		(void) snprintf(id, sizeof(id), "m-%06d", 101 + i);
		put(&e, e.queue, &(note){ .id = id, .key = "free" }, 1);
		EVENTUALLY(SOON_MS, effects(&e) == i + 1); /* the locks stay, so a starved message never runs */
	}
	cr_assert_eq(waiting(), KEYS);
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "ROLLBACK"), RELMQ_OK);
	relmq__db_close(&person);
	EVENTUALLY(30000, waiting() == 2 * KEYS);
	consumer_stop(&p);
	effects_are(&e, 101, OTHERS);
}

/* An open transaction locks a row in the middle of one list, and the first row of another that is in flight. The key
 * scheduler meets the one when it takes and settles a key batch, and the other at each renewal. */
Test(consumer_hold, locked_rows_keep_no_other_list)
{
	relmq__db person;
	relmq__error err;
	consumer_open(&e, &(setup){ .tiers = "\"1h\"", .queue = HOLDS, .consumer = "\"workers\":2,\"lease\":\"1s\"" });
	hold refused = hold_at(&e, "consumer.refused", 1 + 1 + 5 + 1);
	PUT("until:2", "", "", "");
	put(&e, e.queue, &(note){ .id = "slow", .key = "slow", .order = "retry" }, 1);
	put_numbered(&e, e.queue, 101, 5, 5, "until:2");
	proc p = consumer_start(&e, refused.fail);
	EVENTUALLY(SOON_MS, waiting() == 4 + 1 + 5);
	retry_now(&e, "slow");
	EVENTUALLY(SOON_MS, hold_reached(&refused));
	env_session(&e, &person);
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	for (int i = 0; i < 2; i++)
		cr_assert_eq(relmq__db_runf(&person, NULL, &err, "DELETE message_deferred FROM " BY_ID OF_ID, e.queue,
		                 i == 0 ? "slow" : "m-000003"),
		    RELMQ_OK, "%s", err.text);
	retry_now(&e, "m-000001");
	EVENTUALLY(7000, effects(&e) == 2);
	for (int i = 1; i <= 5; i++) {
		char id[16];
		(void) snprintf(id, sizeof(id), "m-%06d", 100 + i);
		retry_now(&e, id);
		EVENTUALLY(7000, effects(&e) == 2 + i);
	}
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "COMMIT"), RELMQ_OK);
	relmq__db_close(&person);
	hold_end(&refused);
	EVENTUALLY(SOON_MS, waiting() == 0);
	consumer_stop(&p);
	expect_effects("1 2 101 102 103 104 105 4");
}

/* A message is parked and replayed before its row is removed. The copy joins that row, so the row must stay. */
Test(consumer_hold, comes_back_from_parking_at_once, GATE)
{
	consumer_open(&e, &(setup){ .tiers = "\"200ms\"", .queue = HOLDS ",\"max_attempts\":2" });
	hold forwarded = hold_at(&e, "consumer.forwarded", 1);
	PUT("retry", "");
	proc p = consumer_start(&e, forwarded.fail);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	cr_assert_eq(dlx(&e, NULL, "replay", "--yes", NULL), 0);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT SUM(copies) FROM message_deferred") == 1);
	hold_end(&forwarded);
	EVENTUALLY(SOON_MS, effects(&e) == 1 && waiting() == 0);
	consumer_stop(&p);
	expect_parked("m-000001", 2, "told to retry");
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}

/* --- death ------------------------------------------------------------------------------------ */

/* Message 3 waits in a list. It kills the process twice in a batch, uncharged, and then once for each attempt. */
Test(consumer_hold, message_that_kills_its_process, GATE)
{
	int ends = 0;
	consumer_open(&e,
	    &(setup){ .tiers = "\"200ms\"",
	        .queue = "\"max_attempts\":2," IN_BATCHES,
	        .consumer = "\"workers\":1,\"lease\":\"8s\"" });
	PUT("until:2", "", "abort", "", "");
	proc p = consumer_start(&e, NULL);
	int64_t until = now_ms() + 60000 * RELMQ_TEST_SLOWER;
	while (effects(&e) < 4 || waiting() > 0) {
		cr_assert_lt(now_ms(), until, "%lld effects after %d ends", (long long) effects(&e), ends);
		if (!proc_running(&p)) {
			ends++;
			p = consumer_start(&e, NULL);
		}
		pause_ms(10);
	}
	consumer_stop(&p);
	expect_effects("1 2 4 5");
	cr_assert_eq(ends, 2 + 2, "it ended %d times", ends);
	expect_parked("m-000003", 1, "the consumer ended 2 times while this message was with it");
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
	cr_assert_eq(env_ready(&e, e.queue), 0);
}

typedef struct blow {
	char fail[48];
} blow;

ParameterizedTestParameters(consumer_hold, killed_between_any_two_lines)
{
	static blow blows[] = {
		{ "consumer.refused=kill" },                               /* RETRY, not yet in the table */
		{ "consumer.deferred=kill" },                              /* in the table, not yet acked */
		{ "consumer.before_ack=kill" }, { "consumer.taken=kill" }, /* leased, not yet run */
		{ "consumer.committed=kill" },                             /* run, and still in the table */
		{ "consumer.settled=kill" },                               /* removed, and the next row is due */
		{ "consumer.refused=kill@2" },                             /* REJECT, not yet parked */
		{ "consumer.forwarded=kill" },                             /* parked, and still in the table */
	};
	return cr_make_param_array(blow, blows, sizeof(blows) / sizeof(blows[0]));
}

ParameterizedTest(blow *b, consumer_hold, killed_between_any_two_lines)
{
	consumer_open(&e, &(setup){ .tiers = "\"300ms\"", .queue = HOLDS, .consumer = "\"lease\":\"1s\"" });
	PUT("until:2", "", "", "reject", "", "");
	proc p = consumer_start(&e, b->fail);
	cr_assert_eq(proc_wait(&p, SOON_MS), KILLED);
	p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 5 && waiting() == 0);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 0);
	consumer_stop(&p);
	expect_effects("1 2 3 5 6");
	expect_parked("m-000004", 1, "told to reject");
	if (strcmp(b->fail, "consumer.forwarded=kill") == 0) /* once more, under the same id */
		expect_parked("m-000004", 1, "told to reject");
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}

/* message_failure has the second attempt, and message_deferred does not know of it yet. */
Test(consumer_hold, killed_when_a_held_failure_is_only_recorded, GATE)
{
	consumer_open(&e, &(setup){ .tiers = "\"300ms\"", .queue = HOLDS, .consumer = "\"lease\":\"8s\"" });
	PUT("until:3", "", "");
	proc p = consumer_start(&e, "consumer.held_recorded=kill");
	cr_assert_eq(proc_wait(&p, SOON_MS), KILLED);
	cr_assert_eq(env_number(&e, "SELECT MAX(attempt) FROM message_failure"), 2);
	cr_assert_eq(effects(&e), 0);
	p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 3 && waiting() == 0);
	consumer_stop(&p);
	expect_effects("1 2 3");
	cr_assert_eq(env_number(&e, "SELECT attempt FROM effects WHERE id = 'm-000001'"), 3);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}

/* Both run what is due; the broker gives its messages to one of them at a time. */
Test(consumer_hold, two_consumers_and_one_dies)
{
	enum { MESSAGES = 600, KEYS = 11 };
	consumer_open(&e,
	    &(setup){ .tiers = "\"200ms\"",
	        .queue = "\"batch_max\":10",
	        .consumer = "\"workers\":2,\"lease\":\"1s\"",
	        .keeps_order = true });
	proc first = consumer_start(&e, NULL);
	consumer_consumes(&first);
	proc second = consumer_start(&e, NULL);
	consumer_consumes(&second);
	for (int i = 0; i < MESSAGES; i += 50) {
		put_numbered(&e, e.queue, i + 1, 3, KEYS, "until:2");
		put_numbered(&e, e.queue, i + 4, 47, KEYS, i == 250 ? "sleep:10" : NULL);
		if (i == 250)
			proc_kill(&first);
	}
	EVENTUALLY(30000, effects(&e) == MESSAGES && waiting() == 0);
	consumer_stop(&second);
	effects_are(&e, 1, MESSAGES);
	effects_in_order(&e);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}
