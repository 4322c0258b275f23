/* test_consumer_unsendable.c - a failed message that the broker does not take into its parking queue. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "consumer/delivery/crashes.h"
#include "support/consumer/testconsumer.h"

enum { SIZE = 200000 };

static env e;
static proc consumer;

static int64_t in_table(const char *id)
{
	return env_number(&e,
	    "SELECT COUNT(*) FROM message_parked WHERE msg_id = '%s' AND queue = '%s'"
	    " AND reason LIKE 'told to re%%'",
	    id, e.queue);
}

/* The work queue has no dead-letter argument: the broker would throw a rejected message away. */
static void make_queue_plain(void)
{
	env_delete_queue(&e, e.queue);
	env_declare(&e, e.queue, NULL);
}

/* --- a size limit that was lowered ---------------------------------------------------------------- */

static void lift_limit(void)
{
	proc_kill(&consumer);
	env_message_limit(0);
	consumer_close(&e);
}

TestSuite(too_large, .fini = lift_limit, .timeout = 120);

static void start_with_a_large_message(const char *order)
{
	static char body[SIZE];
	put(&e, e.queue,
	    (note[]){ { .id = "big", .key = "k", .order = order, .body = { SIZE, body } },
	        { .id = "next", .key = "k", .order = "until:2" } },
	    2);
	env_message_limit(SIZE / 2);
	consumer = consumer_start(&e, NULL);
}

static void expect_it_whole_in_the_table(void)
{
	EVENTUALLY(SOON_MS, in_table("big") == 1 && effects_of(&e, "next") == 1);
	consumer_stop(&consumer);
	cr_expect_eq(env_number(&e, "SELECT OCTET_LENGTH(payload) FROM message_parked"), SIZE);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_deferred"), 0);
	cr_expect_eq(consumer_total(&consumer, "parked"), 1);
	cr_expect_eq(env_ready(&e, e.queue), 0);
}

Test(too_large, a_held_key_goes_on, GATE)
{
	consumer_open(&e, &(setup){ .queue = "\"on_retry\":\"hold_key\",\"max_attempts\":2" });
	start_with_a_large_message("retry");
	expect_it_whole_in_the_table();
}

Test(too_large, a_plain_queue_keeps_the_message_until_the_table_has_it, GATE)
{
	consumer_open(&e, &(setup){ .queue = ON_RETRY_PASS });
	make_queue_plain();
	env_sql(&e, "ALTER TABLE message_parked ADD CONSTRAINT shut CHECK (queue IS NULL)");
	start_with_a_large_message("reject");
	EVENTUALLY(SOON_MS, proc_said(&consumer, "message big waits"));
	EVENTUALLY(SOON_MS, effects_of(&e, "next") == 1);
	env_sql(&e, "ALTER TABLE message_parked DROP CONSTRAINT shut");
	expect_it_whole_in_the_table();
}

/* --- crashes -------------------------------------------------------------------------------------- */

/* A faulty plugin for the test's broker, which is at work until the test ends. The body "crash" makes the channel
 * crash (541), and the body "cut" ends the connection without a word. */
static void install_faulty_plugin(void)
{
	static const char source[] = "-module(relmq_faulty). -behaviour(rabbit_channel_interceptor).\n"
	                             "-export([description/0, init/1, applies_to/0, intercept/3]).\n"
	                             "description() -> []. init(_) -> none. applies_to() -> ['basic.publish'].\n"
	                             "intercept(Method, none, _) -> {Method, none};\n"
	                             "intercept(Method, Content, _) -> fail(element(6, Content)), {Method, Content}.\n"
	                             "fail([<<\"crash\">>]) -> error(faulty);\n"
	                             "fail([<<\"cut\">>]) -> Connection = lists:nth(4, get('$ancestors')),\n"
	                             "  exit(rabbit_connection_sup:reader(Connection), kill), error(faulty);\n"
	                             "fail(_) -> ok.\n";
	cr_assert_eq(setenv("FAULTY", source, 1), 0);
	cr_assert_eq(env_ctl("eval 'F = filename:join(rabbit_mnesia:dir(), \"relmq_faulty.erl\"),"
	                     " ok = file:write_file(F, base64:decode(\"'$(printf %s \"$FAULTY\" | base64 -w0)'\")),"
	                     " {ok, M, B} = compile:file(F, [binary]), file:delete(F), code:load_binary(M, F, B),"
	                     " rabbit_registry:register(channel_interceptor, <<\"faulty\">>, M).'"),
	    0);
}

static void remove_faulty_plugin(void)
{
	proc_kill(&consumer);
	(void) env_ctl("eval 'rabbit_registry:unregister(channel_interceptor, <<\"faulty\">>).'");
	consumer_close(&e);
}

TestSuite(crashes, .fini = remove_faulty_plugin, .timeout = 180);

static bool is_parked(int number)
{
	char line[40];
	(void) snprintf(line, sizeof(line), "message m-%06d is parked", number);
	return proc_said(&consumer, line);
}

Test(crashes, the_messages_that_cause_them_are_parked_and_no_other)
{
	int others = 10;
	consumer_open(&e, &(setup){ .consumer = "\"workers\":1", .logs_each = true });
	make_queue_plain();
	put(&e, e.queue, (note[]){ { .id = "crash", .order = "reject" }, { .id = "cut", .order = "reject" } }, 2);
	put_numbered(&e, e.queue, 1, others, NO_KEY, "reject");
	install_faulty_plugin();
	consumer = consumer_start(&e, NULL);
	while (in_table("crash") + in_table("cut") < 2) {
		cr_assert_lt(others, 100, "they are tried for ever");
		put_numbered(&e, e.queue, ++others, 1, NO_KEY, "reject");
		EVENTUALLY(SOON_MS, is_parked(others));
	}
	consumer_stop(&consumer);
	cr_expect(proc_said(&consumer, "541 INTERNAL_ERROR"));
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_parked"), 2);
	cr_expect_geq(env_ready(&e, parked(&e)), others);
}

/* --- the decision --------------------------------------------------------------------------------- */

Test(blame, without_other_traffic_only_after_five_minutes)
{
	relmq__crashes c = { 0 };
	int64_t at_ms = 0;
	while (!relmq__crashes_note(&c, 7, at_ms) && c.count < 1000)
		at_ms += relmq__crashes_pause_ms(&c);
	cr_expect(at_ms >= 300000 && at_ms <= 310000, "%lld ms", (long long) at_ms);
}

Test(blame, a_few_outages_far_apart_prove_nothing)
{
	relmq__crashes c = { 0 };
	for (int64_t hour = 0; hour < 10; hour++)
		cr_expect_not(relmq__crashes_note(&c, 7, hour * 3600000));
}
