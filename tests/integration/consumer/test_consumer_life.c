/* test_consumer_life.c - what a consumer's connection goes through in a long life: handlers that
 * take longer than a heartbeat or than the broker allows, and messages that no memory would hold. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testconsumer.h"
#include "support/consumer/testhold.h"

static env e;

static void close_env(void)
{
	consumer_close(&e);
}

TestSuite(life, .fini = close_env, .timeout = 120);

/* Heartbeats go on while the handler runs. */
Test(life, a_handler_longer_than_the_heartbeat_runs_once)
{
	consumer_open(&e, &(setup){ 0 });
	e.settings.rabbitmq.heartbeat_ms = 1000;
	consumer_config(&e, &(setup){ 0 });
	put(&e, e.queue, (note[]){ { .id = "long", .order = "sleep:5000" } }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 1);
	consumer_stop(&p);
	cr_expect_eq(consumer_total(&p, "received"), 1);
	cr_expect_eq(env_ready(&e, e.queue), 0);
}

/* The broker ends the channel (RabbitMQ 4.3: the consumer) while the handler runs. The effect stays, the copy is a
 * duplicate, and a new channel consumes the later messages. */
Test(life, a_handler_longer_than_the_consumer_timeout, .fini = env_default_timeout)
{
	consumer_open(&e, &(setup){ .consumer = "\"workers\":1" });
	env_consumer_timeout("1500", "300");
	proc p = consumer_start(&e, NULL);
	consumer_consumes(&p);
	env_consumer_timeout("1800000", "300"); /* only the first channel keeps the short time-out */
	put(&e, e.queue, (note[]){ { .id = "late", .order = "sleep:4000" } }, 1);
	EVENTUALLY(SOON_MS, effects(&e) == 1);
	put_numbered(&e, e.queue, 1, 10, 3, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 11 && env_ready(&e, e.queue) == 0);
	consumer_stop(&p);
	cr_expect(proc_said(&p, "closed the channel") || proc_said(&p, "consumer_timeout ran out"));
	cr_expect_eq(consumer_total(&p, "effects"), 11);
	cr_expect_eq(consumer_total(&p, "duplicates"), 1);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
}

/* A second consumer is ready when message 1 times out. The first consumer, whose ack is held, has the later messages 2
 * to 5 in flight. Message 6 must not take effect before them. */
Test(life, the_consumer_timeout_keeps_the_order, .fini = env_default_timeout)
{
	enum { COUNT = 20 };
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1,\"batch_max\":1,\"prefetch\":5",
	        .queue = "\"on_retry\":\"hold_key\"",
	        .keeps_order = true });
	env_consumer_timeout("3000", "300");
	hold ack = hold_at(&e, "consumer.before_ack", 1);
	proc first = consumer_start(&e, ack.fail);
	consumer_consumes(&first);
	proc second = consumer_start(&e, NULL);
	consumer_consumes(&second);
	put_numbered(&e, e.queue, 1, 1, 1, "sleep:2000");
	put_numbered(&e, e.queue, 2, 1, 1, "sleep:3000");
	put_numbered(&e, e.queue, 3, COUNT - 2, 1, NULL);
	EVENTUALLY(SOON_MS, effects_of(&e, "m-000002") == 1);
	hold_end(&ack);
	EVENTUALLY(SOON_MS, effects(&e) == COUNT && env_ready(&e, e.queue) == 0);
	consumer_stop(&first);
	consumer_stop(&second);
	effects_are(&e, 1, COUNT);
	effects_in_order(&e);
}

/* The key scheduler takes a held message just when the workers end. The message goes back unchanged. */
Test(life, a_stop_when_a_held_message_is_due, QUICK)
{
	consumer_open(&e, &(setup){ .queue = "\"on_retry\":\"hold_key\"", .consumer = "\"lease\":\"10m\"" });
	hold taken = hold_at(&e, "consumer.taken", 1);
	put(&e, e.queue, &(note){ .id = "held", .key = "k", .order = "until:2" }, 1);
	proc p = consumer_start(&e, taken.fail);
	EVENTUALLY(SOON_MS, hold_reached(&taken));
	proc_signal(&p, SIGTERM);
	EVENTUALLY(SOON_MS,
	    env_number(&e,
	        "SELECT COUNT(*) FROM information_schema.processlist"
	        " WHERE db = '%s' AND id <> CONNECTION_ID()",
	        e.name) == 1);
	hold_end(&taken);
	cr_assert_eq(proc_wait(&p, SOON_MS), 0);
	cr_expect_eq(env_number(&e, "SELECT starts FROM message_deferred"), 0);
	p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 1);
	consumer_stop(&p);
}

/* One worker is slow, so others finish what came behind its messages: hundreds of acks, each by itself, and then the
 * channel closes. RabbitMQ forgets those that it has not passed on to the queue. */
Test(life, a_stop_gives_back_only_what_has_had_no_effect)
{
	enum { SLEEPERS = 300, COUNT = 12000, ROUNDS = 4 };
	consumer_open(&e, &(setup){ .consumer = "\"workers\":4,\"prefetch\":2000" });
	put_numbered(&e, e.queue, 1, SLEEPERS, 1, "sleep:30");
	put_numbered(&e, e.queue, SLEEPERS + 1, COUNT - SLEEPERS, 500, NULL);
	for (int round = 1; round <= ROUNDS; round++) {
		int64_t before = effects(&e);
		proc p = consumer_start(&e, NULL);
		EVENTUALLY(SOON_MS, effects(&e) > before + 200);
		consumer_stop(&p);
		EVENTUALLY(SOON_MS, env_ready(&e, e.queue) >= COUNT - effects(&e));
		cr_expect_eq(env_ready(&e, e.queue), COUNT - effects(&e));
		cr_expect_eq(consumer_total(&p, "duplicates"), 0);
	}
	cr_expect_lt(effects(&e), COUNT, "no stop came in the middle");
}

/* --- memory ------------------------------------------------------------------------------ */

static int64_t peak_kib(const proc *p)
{
	char path[64], line[128];
	long long kib = -1;
	(void) snprintf(path, sizeof(path), "/proc/%d/status", (int) p->pid);
	FILE *f = fopen(path, "r");
	cr_assert_not_null(f);
	while (kib < 0 && fgets(line, sizeof(line), f) != NULL)
		(void) sscanf(line, "VmHWM: %lld", &kib);
	(void) fclose(f);
	return kib;
}

/* Each message has its own key. */
static void put_large(int count, size_t size)
{
	note *notes = calloc((size_t) count, sizeof(*notes));
	char(*ids)[24] = calloc((size_t) count, sizeof(*ids));
	char *body = malloc(size);
	cr_assert(notes != NULL && ids != NULL && body != NULL);
	memset(body, 'x', size);
	for (int i = 0; i < count; i++) {
		(void) snprintf(ids[i], sizeof(ids[i]), "large-%d", i);
		notes[i] = (note){ .id = ids[i], .key = ids[i], .body = { size, body } };
	}
	put(&e, e.queue, notes, (size_t) count);
	free(notes);
	free(ids);
	free(body);
}

/* Prefetch bounds the number of waiting messages, and `memory` their bytes. A table is locked, and 200 MiB wait. */
Test(life, messages_that_wait_do_not_fill_the_memory, .timeout = 600)
{
	enum { COUNT = 200, MIB = 1 << 20 };
	static const setup s = { .consumer = "\"prefetch\":200,\"memory\":8388608",
		.handler = "{\"kind\":\"sql\",\"statements\":[\"INSERT INTO effects (id, body, attempt)"
		           " VALUES (:msg_id, SHA2(:payload, 256), :attempt)\"]}" };
	consumer_open(&e, &s);
	put_large(COUNT, MIB);
	env_sql(&e, "LOCK TABLES effects READ");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(30000, env_ready(&e, e.queue) == 0);
	cr_expect(peak_kib(&p) < 64 * 1024 || !MEMORY_IS_ITS_OWN);
	env_sql(&e, "UNLOCK TABLES");
	for (int done = 20; done <= COUNT; done += 20) /* the deadline is for progress, not for the machine's speed */
		EVENTUALLY(30000, effects(&e) >= done);
	cr_expect_eq(effects(&e), COUNT);
	cr_expect(peak_kib(&p) < 96 * 1024 || !MEMORY_IS_ITS_OWN);
	consumer_stop(&p);
	cr_expect_eq(env_number(&e, "SELECT COUNT(DISTINCT body) FROM effects"), 1, "one was damaged");
	cr_expect_eq(consumer_total(&p, "effects"), COUNT);
	cr_expect_eq(env_ready(&e, e.queue), 0);
}

/* The same when the list of each message is locked, so that the worker tries all of them again and again. */
Test(life, messages_behind_locked_lists_do_not_fill_the_memory)
{
	enum { COUNT = 150, MIB = 1 << 20 };
	relmq__db person;
	relmq__error err;
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1,\"prefetch\":200,\"memory\":8388608",
	        .queue = "\"on_retry\":\"hold_key\"" });
	env_sql(&e,
	    "INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers,"
	    " payload, next_attempt_at) WITH RECURSIVE n AS (SELECT 0 AS i UNION ALL SELECT i + 1"
	    " FROM n WHERE i < %d) SELECT '%s', CONCAT('large-', i), CONCAT('first-', i), '', '', '',"
	    " NOW(6) + INTERVAL 1 DAY FROM n",
	    COUNT - 1, e.queue);
	env_session(&e, &person);
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "UPDATE message_deferred SET reason = 'mine'"), RELMQ_OK);
	put_large(COUNT, MIB);
	hold looked = hold_at(&e, "consumer.list_locked", 2 * COUNT);
	proc p = consumer_start(&e, looked.fail);
	EVENTUALLY(60000, hold_reached(&looked));
	cr_expect(peak_kib(&p) < 96 * 1024 || !MEMORY_IS_ITS_OWN, "%lld KiB", (long long) peak_kib(&p));
	hold_end(&looked);
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "ROLLBACK"), RELMQ_OK);
	relmq__db_close(&person);
	consumer_stop(&p);
}
