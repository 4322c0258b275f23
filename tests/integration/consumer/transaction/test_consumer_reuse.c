/* test_consumer_reuse.c - a message id that comes again with another payload is parked. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "support/handlers/testexec.h"

#define REUSED "conflict; see relmq trace"

static env e;
static proc consumer;
static int parked_before;

static void close_env(void)
{
	proc_kill(&consumer);
	consumer_close(&e);
}

TestSuite(reuse, .fini = close_env, .timeout = 60);

#define ONE_WORKER "\"workers\":1,\"stats_interval\":\"1s\""

static note with_body(const char *id, const char *body)
{
	return (note){ .id = id, .key = "k", .body = amqp_cstring_bytes(body) };
}

/* The messages wait before the consumer starts, so that they form batches. */
static void consume(const note *notes, size_t count, int done)
{
	put(&e, e.queue, notes, count);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, inbox_done(&e) == done);
}

static void consume_originals(void)
{
	consume((note[]){ with_body("a", "first"), with_body("b", "same") }, 2, 2);
	consumer_stop(&consumer);
}

static void consume_copies(void)
{
	consume((note[]){ with_body("a", "second"), with_body("b", "same"), with_body("a", "second"),
	            with_body("a", "first"), with_body("c", "last") },
	    5, 3);
}

/* Nothing tells these two copies apart, so each is parked. */
static void expect_both_copies_parked(void)
{
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == parked_before + 2);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "\"ids_reused\":2,"));
	consumer_stop(&consumer);
	cr_expect(proc_said(&consumer, REUSED));
}

static void expect_no_line(void)
{
	consumer_stop(&consumer);
	cr_expect_not(proc_said(&consumer, REUSED));
	cr_expect_not(proc_said(&consumer, "error"));
}

static void reuse_an_id(void)
{
	consume_originals();
	consume_copies();
	expect_both_copies_parked();
	cr_expect_eq(consumer_total(&consumer, "duplicates"), 2);
}

Test(reuse, in_batches, QUICK)
{
	consumer_open(&e, &(setup){ .consumer = ONE_WORKER, .queue = IN_BATCHES });
	reuse_an_id();
}

Test(reuse, one_by_one, GATE)
{
	consumer_open(&e, &(setup){ .consumer = ONE_WORKER });
	reuse_an_id();
}

Test(reuse, with_an_external_handler, GATE)
{
	exec_open(&e, ONE_WORKER, NULL, "");
	reuse_an_id();
}

Test(reuse, after_a_recorded_start, GATE)
{
	consumer_open(&e, &(setup){ .consumer = ONE_WORKER });
	env_sql(&e, "INSERT INTO message_inbox (consumer, msg_id, state) VALUES ('%s', 'a', 2)", e.queue);
	reuse_an_id();
}

/* The payload that had the effect counts, not one that was parked and then corrected. */
Test(reuse, a_corrected_payload_is_none, GATE)
{
	exec_open(&e, ONE_WORKER, NULL, "");
	consume(&(note){ .id = "a", .order = "reject" }, 1, 0);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&consumer);
	parked_before = 1;
	reuse_an_id();
}

Test(reuse, behind_a_held_key, GATE)
{
	const note notes[] = { { .id = "head", .key = "k", .order = "retry" }, with_body("a", "first"),
		with_body("a", "first"), with_body("a", "second"), with_body("a", "second") };
	consumer_open(&e, &(setup){ .tiers = "\"1h\"", .consumer = ONE_WORKER, .queue = "\"on_retry\":\"hold_key\"" });
	consume(notes, 5, 0);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT SUM(copies) FROM message_deferred") == 2);
	expect_no_line();

	/* Neither payload has run, so each has a row. */
	char *rows = env_text(&e,
	    "SELECT GROUP_CONCAT(LEFT(msg_id, 2), payload ORDER BY position) FROM message_deferred WHERE copies = 1");
	cr_expect_str_eq(rows, "afirst,a#second");
	free(rows);
}

Test(reuse, rows_without_a_hash_say_nothing)
{
	consumer_open(&e, &(setup){ .consumer = ONE_WORKER });
	env_sql(&e, "INSERT INTO message_inbox (consumer, msg_id) VALUES ('%s', 'a')", e.queue);
	consume_copies();
	expect_no_line();
}
