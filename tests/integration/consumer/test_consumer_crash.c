/* test_consumer_crash.c - consumers that die between any two lines, and consumers that are
 * asked to stop: one effect each, at most one more copy in the parking queue, order kept. */
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mq/topology.h"
#include "support/consumer/testconsumer.h"
#include "support/outbox/testoutbox.h"

enum { KILLED = 128 + SIGKILL };

static env e;

static void close_env(void)
{
	consumer_close(&e);
}

TestSuite(consumer_crash, .fini = close_env, .timeout = 120);

/* --- kill -9 around COMMIT and ack ------------------------------------------------------ */

typedef struct blow {
	char fail[48];
	bool batch;   /* the crash hits a batch, not a single message */
	bool durable; /* behind COMMIT */
} blow;

ParameterizedTestParameters(consumer_crash, killed_around_commit)
{
	static blow blows[] = {
		{ "consumer.claimed=kill", false, false },
		{ "consumer.before_commit=kill", false, false },
		{ "consumer.before_commit=kill@2", true, false },
		{ "consumer.committed=kill", false, true },
		{ "consumer.committed=kill@2", true, true },
		{ "consumer.before_ack=kill", false, true },
		{ "consumer.before_ack=kill@2", true, true },
	};
	return cr_make_param_array(blow, blows, sizeof(blows) / sizeof(blows[0]));
}

ParameterizedTest(blow *b, consumer_crash, killed_around_commit)
{
	int total = b->batch ? 51 : 1;
	consumer_open(&e, &(setup){ .consumer = "\"workers\":1", .queue = "\"max_attempts\":1" });
	put_numbered(&e, e.queue, 1, 1, 1, b->batch ? "sleep:400" : NULL);
	proc p = consumer_start(&e, b->fail);
	if (b->batch) { /* while the first message runs, a batch gathers */
		EVENTUALLY(10000, effects_begun(&e) == 1);
		put_numbered(&e, e.queue, 2, 50, 1, NULL);
	}
	cr_assert_eq(proc_wait(&p, SOON_MS), KILLED);
	int64_t committed = effects(&e);
	if (b->durable)
		cr_assert_gt(committed, b->batch); /* all that had come by then */
	else
		cr_assert_eq(committed, b->batch);
	EVENTUALLY(10000, env_ready(&e, e.queue) >= (b->batch ? 50 : 1));
	int64_t returned = env_ready(&e, e.queue); /* the first message may have been acked */

	p = consumer_start(&e, NULL);
	consumer_consumes(&p);
	EVENTUALLY(10000, env_ready(&e, e.queue) == 0);
	put_numbered(&e, e.queue, total + 1, 1, 1, NULL); /* behind them */
	EVENTUALLY(SOON_MS, effects(&e) == total + 1);
	consumer_stop(&p);
	effects_are(&e, 1, total + 1);
	cr_assert_eq(consumer_total(&p, "duplicates"), returned - (total - committed));
	cr_assert_eq(env_ready(&e, e.queue), 0);
	cr_assert_eq(env_ready(&e, parked(&e)), 0, "no attempt was charged");
}

/* One by one they would be so slow that the next restart finds them again, until the broker parks them. */
Test(consumer_crash, messages_that_only_waited_at_a_crash_run_in_batches, GATE)
{
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1,\"prefetch\":100", .queue = "\"batch_max\":10", .keeps_order = true });
	put_numbered(&e, e.queue, 1, 100, 7, NULL);
	proc p;
	for (int i = 0; i < 4; i++) {
		p = consumer_start(&e, "consumer.before_commit=kill");
		cr_assert_eq(proc_wait(&p, SOON_MS), KILLED);
	}
	p = consumer_start(&e, NULL);
	EVENTUALLY(30000, effects(&e) == 100);
	consumer_stop(&p);
	effects_are(&e, 1, 100);
	effects_in_order(&e);
	cr_assert_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1"), 100);
	cr_assert_leq(env_number(&e, "SELECT SUM(attempts > 0) FROM message_inbox"), 30, "these ran by themselves");
}

/* A recorded start is no effect: the message still runs. */
Test(consumer_crash, killed_after_a_recorded_start, QUICK)
{
	consumer_open(&e, &(setup){ .consumer = "\"workers\":1" });
	put_numbered(&e, e.queue, 1, 3, 1, NULL);
	proc p;
	for (int i = 0; i < 2; i++) {
		p = consumer_start(&e, "consumer.before_commit=kill");
		cr_assert_eq(proc_wait(&p, SOON_MS), KILLED);
	}
	p = consumer_start(&e, "consumer.start_recorded=kill"); /* now they count as possible causes of a crash */
	cr_assert_eq(proc_wait(&p, SOON_MS), KILLED);
	cr_assert_eq(effects(&e), 0);
	cr_assert_eq(env_number(&e, "SELECT state FROM message_inbox"), 2);
	p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 3);
	consumer_stop(&p);
	effects_are(&e, 1, 3);
	cr_assert_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1"), 3);
	cr_assert_eq(env_ready(&e, e.queue), 0);
}

/* The unfinished work of a dead consumer is invisible, and blocks nothing. */
Test(consumer_crash, killed_inside_the_handler)
{
	consumer_open(&e, &(setup){ 0 });
	put(&e, e.queue, &(note){ .id = "long", .order = "sleep:2000" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(10000, effects_begun(&e) == 1);
	proc_kill(&p);
	EVENTUALLY(10000, effects_begun(&e) == 0);
	cr_assert_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1"), 0);
	p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 1);
	consumer_stop(&p);
	cr_assert_eq(effects_of(&e, "long"), 1);
	cr_assert_eq(env_ready(&e, e.queue), 0);
}

/* --- a retry that holds no key ---------------------------------------------------------- */

/* The broker delivers the message again, because it got no ack. That copy must neither add a row nor reset the
 * attempts, and each attempt that the row has used counts. */
static void killed_at_a_failure(const char *fail, const char *key, int attempts_then)
{
	consumer_open(&e, &(setup){ .tiers = "\"1h\"", .consumer = "\"workers\":1", .queue = ON_RETRY_PASS });
	put(&e, e.queue, &(note){ .id = "bad", .key = key, .order = "until:3" }, 1);
	proc p = consumer_start(&e, fail);
	cr_assert_eq(proc_wait(&p, SOON_MS), KILLED);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1); /* not lost */
	cr_assert_eq(attempts_in_row(&e, "bad"), attempts_then);

	p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 0);
	put(&e, e.queue, &(note){ .id = "later", .key = key }, 1);
	EVENTUALLY(SOON_MS, effects_of(&e, "later") == 1 && attempts_in_row(&e, "bad") == 1);
	cr_assert_eq(retries_waiting(&e), 1, "a row is doubled");

	retry_now(&e, "bad");
	EVENTUALLY(SOON_MS, attempts_in_row(&e, "bad") == 2);
	proc_kill(&p);

	p = consumer_start(&e, NULL);
	retry_now(&e, "bad");
	EVENTUALLY(SOON_MS, effects_of(&e, "bad") == 1 && retries_waiting(&e) == 0);
	consumer_stop(&p);
	cr_assert_eq(env_number(&e, "SELECT attempt FROM effects WHERE id = 'bad'"), 3);
	cr_assert_eq(effects(&e), 2);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}

Test(consumer_crash, killed_before_the_row_of_a_retry, QUICK)
{
	killed_at_a_failure("consumer.refused=kill", "k", 0);
}

Test(consumer_crash, killed_between_the_row_of_a_retry_and_its_record, QUICK)
{
	killed_at_a_failure("consumer.deferred=kill", "k", 1);
}

Test(consumer_crash, killed_between_the_row_of_a_keyless_retry_and_its_record)
{
	killed_at_a_failure("consumer.deferred=kill", NULL, 1);
}

Test(consumer_crash, killed_between_the_record_of_a_retry_and_the_ack)
{
	killed_at_a_failure("consumer.failure_recorded=kill", "k", 1);
}

Test(consumer_crash, killed_between_the_record_of_a_keyless_retry_and_the_ack)
{
	killed_at_a_failure("consumer.failure_recorded=kill", NULL, 1);
}

/* The row is due, and the broker delivers the message again. */
Test(consumer_crash, both_copies_come_back_to_one_effect, QUICK)
{
	consumer_open(&e, &(setup){ .tiers = "\"1ms\"", .consumer = "\"workers\":1" });
	put(&e, e.queue, &(note){ .id = "bad", .order = "until:2" }, 1);
	proc p = consumer_start(&e, "consumer.deferred=kill");
	cr_assert_eq(proc_wait(&p, SOON_MS), KILLED);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1); /* not lost */
	cr_assert_eq(retries_waiting(&e), 1);

	p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 1);
	put(&e, e.queue, &(note){ .id = "last" }, 1);
	EVENTUALLY(SOON_MS, effects_of(&e, "last") == 1 && retries_waiting(&e) == 0);
	consumer_stop(&p);
	cr_assert_eq(effects_of(&e, "bad"), 1);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}

/* --- parking ---------------------------------------------------------------------------- */

Test(consumer_crash, killed_between_parking_and_the_ack, QUICK)
{
	arrived got = { 0 };
	consumer_open(&e, &(setup){ 0 });
	put(&e, e.queue, &(note){ .id = "bad", .key = "k", .order = "reject" }, 1);
	proc p = consumer_start(&e, "consumer.forwarded=kill");
	cr_assert_eq(proc_wait(&p, SOON_MS), KILLED);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1); /* not lost */
	cr_assert_eq(env_ready(&e, parked(&e)), 1);

	p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 2);
	consumer_stop(&p);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	cr_assert_eq(effects(&e), 0);

	queue_take(&e, parked(&e), &got);
	cr_assert_eq(got.count, 2, "%zu copies are parked", got.count);
	for (size_t i = 0; i < got.count; i++) {
		const relmq__msg *msg = got.msgs[i];
		cr_assert_str_eq(text_of(msg->props.message_id), "bad");
		cr_assert_eq(relmq__msg_header_int(msg, "x-relmq-attempt", 0), 1);
		cr_assert_str_eq(header_of(msg, "x-relmq-reason"), "told to reject");
		cr_assert_str_eq(text_of(msg->body), "bad");
	}
	arrived_free(&got);
}

/* --- a message that kills its process ------------------------------------------------ */

/* The message first kills in batches, uncharged, and then by itself once for each allowed start. */
static void kills_its_process(int in_batches)
{
	int ends = 0;
	put_numbered(&e, e.queue, 1, 10, 5, NULL);
	put(&e, e.queue, &(note){ .id = "deadly", .order = "abort" }, 1);
	put_numbered(&e, e.queue, 11, 10, 5, NULL);
	proc p = { 0 };
	int64_t until = now_ms() + 60000 * RELMQ_TEST_SLOWER;
	while (env_ready(&e, parked(&e)) == 0 || effects(&e) < 20) {
		cr_assert_lt(now_ms(), until, "not parked after %d ends", ends);
		if (p.pid == 0)
			p = consumer_start(&e, NULL); /* a supervisor */
		if (!proc_running(&p))
			ends++;
		pause_ms(10);
	}
	consumer_stop(&p);
	cr_assert_eq(ends, in_batches + 3, "it ended %d times", ends);
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_assert_str_eq(text_of(msg->props.message_id), "deadly");
	cr_assert_str_eq(header_of(msg, "x-relmq-reason"), "the consumer ended 3 times while this message was with it");
	relmq__msg_free(msg);
	effects_are(&e, 1, 20);
	cr_assert_eq(env_ready(&e, parked(&e)), 0, "it alone");
	cr_assert_eq(env_number(&e, "SELECT MAX(attempts) FROM message_inbox WHERE msg_id <> 'deadly'"), 1,
	    "a neighbour was charged");
	cr_assert_eq(env_ready(&e, e.queue), 0);
}

static const setup mortal = { .consumer = "\"workers\":1", .queue = "\"max_attempts\":3," IN_BATCHES };

Test(consumer_crash, message_that_kills_its_process, QUICK)
{
	consumer_open(&e, &mortal);
	kills_its_process(3);
}

Test(consumer_crash, message_that_kills_its_process_on_a_classic_queue)
{
	relmq__error err;
	setup s = mortal;
	s.undeclared = true;
	consumer_open(&e, &s);
	cr_assert_eq(relmq__queue_declare(&e.mq, e.queue, amqp_empty_table, &err), RELMQ_OK, "%s", err.text);
	env_declare(&e, parked(&e), NULL);
	kills_its_process(2); /* a classic queue does not count redeliveries */
}

/* --- asked to stop -------------------------------------------------------------------- */

static bool a_handler_waits(void)
{
	return env_number(&e,
	    "SELECT COUNT(*) FROM information_schema.processlist WHERE db = '%s' AND info LIKE 'INSERT INTO effects%%'",
	    e.name);
}

Test(consumer_crash, stop_finishes_what_runs_and_returns_the_rest)
{
	consumer_open(&e, &(setup){ .consumer = "\"workers\":2,\"prefetch\":50", .keeps_order = true });
	put_numbered(&e, e.queue, 1, 60, 7, "sleep:120");
	env_sql(&e, "LOCK TABLES effects READ"); /* the handlers wait until the consumer has seen the signal */
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 10 && a_handler_waits());
	proc_signal(&p, SIGTERM);
	EVENTUALLY(SOON_MS, proc_said(&p, "stopping"));
	env_sql(&e, "UNLOCK TABLES");
	cr_assert_eq(proc_wait(&p, SOON_MS), 0);
	int64_t done = effects(&e);
	cr_assert(done >= 1 && done < 20, "%lld done: it must not work through what was prefetched", (long long) done);
	cr_assert_eq(effects_begun(&e), done, "what ran is finished");
	cr_assert_eq(consumer_total(&p, "effects"), done);
	EVENTUALLY(10000, env_ready(&e, e.queue) == 60 - done); /* those that ran are acked */
	p = consumer_start(&e, NULL);
	EVENTUALLY(30000, effects(&e) == 60);
	consumer_stop(&p);
	effects_are(&e, 1, 60);
	effects_in_order(&e);
	cr_assert_eq(consumer_total(&p, "duplicates"), 0);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}

Test(consumer_crash, second_signal_ends_at_once)
{
	consumer_open(&e, &(setup){ 0 });
	put(&e, e.queue, &(note){ .id = "long", .order = "sleep:60000" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(10000, effects_begun(&e) == 1);
	proc_signal(&p, SIGTERM);
	EVENTUALLY(5000, proc_said(&p, "stopping"));
	for (int64_t end = now_ms() + 300 * RELMQ_TEST_SLOWER; now_ms() < end;
	     pause_ms(20)) /* else it is the same signal */
		cr_assert(proc_running(&p), "it did not wait for the handler");
	proc_signal(&p, SIGTERM);
	cr_assert_eq(proc_wait(&p, 10000), 3);
	EVENTUALLY(10000, env_ready(&e, e.queue) == 1);
	EVENTUALLY(10000, effects_begun(&e) == 0);
}

Test(consumer_crash, handler_that_outlives_the_bound)
{
	consumer_open(&e, &(setup){ .consumer = "\"shutdown_timeout\":\"300ms\"" });
	put(&e, e.queue, &(note){ .id = "long", .order = "sleep:60000" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(10000, effects_begun(&e) == 1);
	cr_assert_eq(proc_stop(&p, 5000), 1);
	cr_assert(proc_said(&p, "not finished within shutdown_timeout"));
	EVENTUALLY(10000, env_ready(&e, e.queue) == 1);
	EVENTUALLY(10000, effects_begun(&e) == 0);
}
