/* test_dlx.c - relmq declares queues, shows parked messages, and replays without loss after a refusal or a kill. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "mq/topology.h"
#include "support/consumer/testdlx.h"
#include "support/outbox/testoutbox.h"

static env e;
static arrived work; /* taken from the work queue */

static void close_env(void)
{
	arrived_free(&work);
	free(output);
	consumer_close(&e);
}

TestSuite(dlx, .fini = close_env, .timeout = 120);

#define BYTES(literal)                                                \
	{                                                             \
		.len = sizeof(literal) - 1, .bytes = (char *) literal \
	}

static void park_numbered(int count)
{
	put_numbered(&e, parked(&e), 1, count, 5, NULL);
}

/* A queue with a single active consumer refuses basic.get, so the test consumes all messages. */
static void take_work(size_t count)
{
	queue_take(&e, e.queue, &work);
	cr_assert_eq(work.count, count);
}

/* --- declare ------------------------------------------------------------------------------- */

Test(dlx, declare_twice, QUICK)
{
	char old_tier[128];
	consumer_open(&e, &(setup){ .tiers = "\"200ms\",\"1s\"", .undeclared = true });
	RUN_DECLARE(0);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
	(void) snprintf(old_tier, sizeof(old_tier), "%s.retry.200ms", e.queue);
	cr_assert_eq(env_ready(&e, old_tier), -1, "a delay needs no queue");
	put_numbered(&e, e.queue, 1, 3, 1, NULL);
	RUN_DECLARE(0);
	cr_assert_eq(env_ready(&e, e.queue), 3, "a queue that is there keeps what it has");
}

/* One line names the difference, and no queue is made, not even a missing one. */
static void declare_refuses(const char *what)
{
	RUN_DECLARE(1);
	cr_assert(printed("inequivalent arg") && printed(what), "%s", output);
	cr_assert_eq(strchr(output, '\n'), output + strlen(output) - 1, "one line: %s", output);
}

Test(dlx, declare_against_another_work_queue, QUICK)
{
	consumer_open(&e, &(setup){ .undeclared = true });
	env_declare(&e, e.queue, NULL); /* without single active consumer */
	declare_refuses("x-single-active-consumer");
	cr_assert(printed(e.queue));
	cr_assert_eq(env_ready(&e, parked(&e)), -1);
}

Test(dlx, declare_against_another_parking_queue)
{
	relmq__error err;
	consumer_open(&e, &(setup){ .undeclared = true });
	cr_assert_eq(relmq__queue_declare(&e.mq, parked(&e), amqp_empty_table, &err), RELMQ_OK, "%s", err.text);
	declare_refuses(parked(&e)); /* it is a classic queue */
	cr_assert_eq(env_ready(&e, e.queue), -1);
}

/* --- list and show -------------------------------------------------------------------------- */

Test(dlx, list_and_show)
{
	consumer_open(&e, &(setup){ .queue = "\"max_attempts\":1" });
	put(&e, e.queue, &(note){ .id = "order-17", .key = "anna", .order = "reject" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(10000, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&p);
	RUN(0, "list");
	cr_assert(printed("order-17") && printed("anna") && printed("told to reject"), "%s", output);
	cr_assert(printed("1 parked message(s)"));
	RUN(0, "show", "order-17");
	cr_assert(printed("id           order-17\n") && printed("key          anna\n") && printed("attempts     1\n") &&
	        printed("reason       told to reject\n") && printed("body         8 bytes\norder-17\n") &&
	        printed("\"x-test-verdict\""),
	    "%s", output);
	RUN(1, "show", "order-18");
	cr_assert(printed("no parked message has id order-18"));
	RUN(1, "replay", "--yes", "order-18");
	cr_assert(printed("no parked message has id order-18"));
	RUN(1, "replay", "order-18", "order-17");
	cr_assert(printed("1 of 1 parked message(s) would be replayed; add --yes") &&
	        printed("no parked message has id order-18"),
	    "%s", output);
	EVENTUALLY(10000, env_ready(&e, parked(&e)) == 1); /* reading removes no message */
}

Test(dlx, usage)
{
	consumer_open(&e, &(setup){ 0 });
	RUN(0, "list");
	cr_assert(printed("0 parked message(s)"));
	RUN(2, "show");
	RUN(2, "replay", "--sure");
	RUN(2, "forget");
	RUN(1, "list", "--queue", "elsewhere");
	cr_assert(printed("queue elsewhere is not configured"));
	env_delete_queue(&e, parked(&e));
	RUN(1, "list");
	cr_assert(printed("run `relmq setup"), "%s", output);
	env_config(&e, "\"dlx\":{\"queues\":[]}");
	RUN(1, "list");
	cr_assert(printed("no queue is configured: name the file that does with --config"));
}

Test(dlx, a_thousand_are_listed_and_kept)
{
	int lines = 0;
	consumer_open(&e, &(setup){ 0 });
	park_numbered(1000);
	for (int i = 0; i < 2; i++) {
		RUN(0, "list");
		cr_assert(printed("1000 parked message(s)"));
		EVENTUALLY(10000, env_ready(&e, parked(&e)) == 1000);
	}
	for (const char *at = output; (at = strstr(at, "m-")) != NULL; at++)
		lines++;
	cr_assert_eq(lines, 1000); /* each once */
	arrived got = { 0 };
	queue_take(&e, parked(&e), &got);
	arrived_check(&got, 1, 1000, 1, 1);
	arrived_free(&got);
}

/* Control bytes of a message must not reach a terminal. */
Test(dlx, hostile_bytes_are_not_printed)
{
	amqp_table_entry_t header = { .key = BYTES("x-relmq-reason") };
	static const note hostile = { .id = "id\x1b[2J\n\xff",
		.key = "k\r\x07",
		.type = BYTES("\x1b]0;title\x07"),
		.body = BYTES("\x1b[31mred\0\xff") };
	static const note invisible = { .id = "c1",
		.key = "a\xc2\x9b"
		       "31mb", /* CSI as one character, U+009B */
		.body = BYTES("back\rover\x08, \xc2\x9b"
		              "31m, \xe2\x80\xae") };
	note first = hostile;
	header.value.kind = AMQP_FIELD_KIND_UTF8;
	header.value.value.bytes = amqp_cstring_bytes("why\x1b[1A\nforged line");
	first.header = &header;
	consumer_open(&e, &(setup){ 0 });
	put(&e, parked(&e), (note[]){ first, invisible }, 2);
	char *const commands[][3] = { { "list", NULL }, { "show", (char *) (uintptr_t) first.id }, { "show", "c1" },
		{ "replay", NULL } };
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		RUN(0, commands[i][0], commands[i][1]);
		for (const char *c = output; *c != '\0'; c++)
			cr_assert((unsigned char) *c >= 0x20 || *c == '\n', "byte %02x of %s: %s", (unsigned char) *c,
			    commands[i][0], output);
		cr_assert_null(strstr(output, "\xc2\x9b"), "a control character in %s", output);
		cr_assert_null(strchr(output, '\xff'));
		cr_assert_null(strstr(output, "\nforged"));
	}
}

/* --- replay ---------------------------------------------------------------------------------- */

Test(dlx, replay_takes_the_chosen_ones, GATE)
{
	consumer_open(&e, &(setup){ 0 });
	park_numbered(5);
	RUN(0, "replay", "m-000002", "m-000004");
	cr_assert(printed("2 of 5 parked message(s) would be replayed"), "%s", output);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 5);
	cr_assert_eq(env_ready(&e, e.queue), 0, "a dry run changes nothing");
	RUN(0, "replay", "--yes", "m-000002", "m-000004");
	cr_assert(printed("2 of 5 parked message(s) replayed"), "%s", output);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 3);
	take_work(2);
	cr_assert_str_eq(text_of(work.msgs[0]->props.message_id), "m-000002");
	cr_assert_str_eq(text_of(work.msgs[1]->props.message_id), "m-000004");
	cr_assert_eq(work.msgs[0]->props.delivery_mode, AMQP_DELIVERY_PERSISTENT);
	cr_assert_str_eq(header_of(work.msgs[0], "x-relmq-key"), "k-2", "its headers go with it");
}

static amqp_table_entry_t created_ago(int64_t seconds)
{
	amqp_table_entry_t header = { .key = amqp_cstring_bytes("x-relmq-created-us") };
	header.value.kind = AMQP_FIELD_KIND_I64;
	header.value.value.i64 = ((int64_t) time(NULL) - seconds) * 1000000;
	return header;
}

/* The inbox would not recognise such messages as duplicates. */
Test(dlx, replay_refuses_messages_older_than_the_inbox_remembers)
{
	const amqp_table_entry_t old = created_ago(7200), young = created_ago(60);
	consumer_open(&e, &(setup){ .consumer = "\"inbox_retention\":\"1h\",\"parking_age\":\"30m\"" });
	put(&e, parked(&e), (note[]){ { .id = "old", .header = &old }, { .id = "young", .header = &young } }, 2);
	RUN(1, "replay");
	cr_assert(printed("stays parked  old\n") && printed("the inbox may have forgotten"), "%s", output);
	RUN(0, "replay", "--yes", "young");
	cr_assert_not(printed("warning"), "%s", output);
	RUN(1, "replay", "--yes", "old");
	RUN(0, "replay", "--yes", "--force", "old");
	take_work(2);
}

/* The copy loses the headers of earlier attempts, and neither expires nor fans out. */
Test(dlx, replay_resets_the_counters)
{
	consumer_open(&e, &(setup){ .queue = "\"max_attempts\":2" });
	put(&e, e.queue, &(note){ .id = "a", .key = "k", .order = "retry" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(10000, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&p);
	RUN(0, "replay", "--yes");
	take_work(1);
	const relmq__msg *msg = work.msgs[0];
	cr_assert_str_eq(text_of(msg->props.message_id), "a");
	cr_assert_null(relmq__msg_header(msg, "x-relmq-attempt"));
	cr_assert_null(relmq__msg_header(msg, "x-relmq-reason"));
	cr_assert_null(relmq__msg_header(msg, "x-death"));
	cr_assert_str_eq(header_of(msg, "x-relmq-key"), "k");
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}

/* The handler still fails during the replay. Only the messages that were parked at the start are replayed. */
Test(dlx, replay_ends_though_they_come_back, GATE)
{
	consumer_open(&e, &(setup){ 0 });
	put_numbered(&e, e.queue, 1, 20, 5, "reject");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 20);
	RUN(0, "replay", "--yes");
	cr_assert(printed("20 of 20 parked message(s) replayed"), "%s", output);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 20);
	consumer_stop(&p);
	cr_assert_eq(consumer_total(&p, "parked"), 40);
	arrived got = { 0 };
	queue_take(&e, parked(&e), &got);
	arrived_check(&got, 1, 20, 1, 1);
	arrived_free(&got);
}

/* A message without a destination stays parked. */
Test(dlx, replay_to_a_missing_queue, GATE)
{
	consumer_open(&e, &(setup){ 0 });
	park_numbered(3);
	env_delete_queue(&e, e.queue);
	RUN(1, "replay", "--yes");
	cr_assert(printed("NO_ROUTE") && printed("stays parked"), "%s", output);
	cr_assert(printed("0 of 3 parked message(s) replayed"), "%s", output);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 3);
}

Test(dlx, replay_to_a_full_queue, GATE)
{
	enum { COUNT = 5000 }; /* a quorum queue takes some hundred more before it refuses */
	consumer_open(&e, &(setup){ .undeclared = true });
	env_declare(&e, e.queue, &(queue_args){ .max_length = 1 });
	env_declare(&e, parked(&e), NULL);
	park_numbered(COUNT);
	RUN(1, "replay", "--yes");
	cr_assert(printed("did not take it back: nack"), "%s", output);
	int64_t taken = env_ready(&e, e.queue);
	cr_assert(taken >= 1 && taken < COUNT);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT - taken);
	arrived got = { 0 };
	queue_take(&e, e.queue, &got);
	queue_take(&e, parked(&e), &got);
	arrived_check(&got, 1, COUNT, 1, 1);
	arrived_free(&got);
}

/* After a kill between the confirm and the ack the message is in both queues, and still takes effect once. */
Test(dlx, replay_is_killed)
{
	char *args[] = { "replay", "--yes", NULL };
	consumer_open(&e, &(setup){ 0 });
	park_numbered(5);
	proc r = env_start(&e, "relmq parked", "dlx.replayed=kill@3", args);
	cr_assert_eq(proc_wait(&r, SOON_MS), 128 + SIGKILL);
	int64_t sent = env_ready(&e, e.queue);
	cr_assert(sent >= 3);
	EVENTUALLY(10000, env_ready(&e, parked(&e)) >= 3);
	int64_t left = env_ready(&e, parked(&e));
	RUN(0, "replay", "--yes");
	cr_assert_eq(env_ready(&e, e.queue), sent + left);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
	put_numbered(&e, e.queue, 6, 5, 5, NULL); /* one of each key, behind the copies */
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(10000, effects(&e) == 10);
	consumer_stop(&p);
	effects_are(&e, 1, 10);
	cr_assert_eq(consumer_total(&p, "duplicates"), sent + left - 5);
	cr_assert_eq(env_ready(&e, e.queue), 0);
}

/* Messages go back to their place after every command that reads them, however the command ends. */
Test(dlx, walks_keep_the_order)
{
	enum { COUNT = 5000 };
	char *args[] = { "list", NULL };
	consumer_open(&e, &(setup){ 0 });
	park_numbered(COUNT);
	RUN(0, "show", "m-002000");
	RUN(0, "replay"); /* dry */
	proc l = env_start(&e, "relmq parked", "dlx.decided=kill@4000", args);
	cr_assert_eq(proc_wait(&l, SOON_MS), 128 + SIGKILL);
	EVENTUALLY(10000, env_ready(&e, parked(&e)) == COUNT);
	RUN(0, "list");
	cr_assert(printed("5000 parked message(s)"));
	EVENTUALLY(10000, env_ready(&e, parked(&e)) == COUNT);
	queue_take(&e, parked(&e), &work);
	for (size_t i = 0; i < COUNT; i++) {
		char id[40];
		(void) snprintf(id, sizeof(id), "m-%06zu", i + 1);
		cr_assert_str_eq(text_of(work.msgs[i]->props.message_id), id);
	}
}
