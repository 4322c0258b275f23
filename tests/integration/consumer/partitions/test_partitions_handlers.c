/* test_partitions_handlers.c - each kind of handler and of retry, with two processes and across a resize. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "records/message/repair.h"
#include "rig.h"
#include "support/fakes/fakeweb.h"
#include "support/handlers/testexec.h"

enum { KEYS = 20, STEP = 200 };

TestSuite(handlers, .init = rig_open, .fini = rig_close, .timeout = 300);

/* 3 * STEP messages: one process with 2 partitions; a second one that wants 5 joins; the first stops. */
static void flow_through_a_resize(const char *order)
{
	proc first = start_with_all(2, NULL);
	put_numbered(&e, e.queue, 0, STEP, KEYS, order);
	proc second = start(5, NULL);
	put_numbered(&e, e.queue, STEP, STEP, KEYS, NULL);
	consumer_stop(&first);
	first = start(5, NULL);
	put_numbered(&e, e.queue, 2 * STEP, STEP, KEYS, NULL);
	EVENTUALLY(3 * SOON_MS, layout_is(5, 5) && inbox_done(&e) == 3 * STEP);
	consumer_stop(&first);
	consumer_stop(&second);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
}

/* A call may be repeated, but never after a later one of its key. */
static void expect_next(int last[KEYS], const char *id)
{
	int number = (int) strtol(id + 2, NULL, 10), *before = &last[number % KEYS];
	cr_assert(number == *before || number == *before + KEYS || (number < KEYS && *before == 0), "%s after %d", id,
	    *before);
	*before = number;
}

Test(handlers, sql)
{
	base.handler =
	    "{\"kind\":\"sql\",\"statements\":[\"INSERT INTO effects (id, `key`) VALUES (:msg_id, :business_key)\"]}";
	flow_through_a_resize(NULL);
	all_done(3 * STEP);
}

Test(handlers, exec)
{
	char handler[1024];
	int last[KEYS] = { 0 };
	exec_handler(&e, handler, sizeof(handler), "");
	base.handler = handler;
	flow_through_a_resize("sleep:5");
	record r = record_read(&e);
	for (size_t i = 0; i < r.count; i++)
		expect_next(last, r.runs[i].id);
	cr_expect_eq(r.count, 3 * STEP);
	record_free(&r);
}

static bool answer_slowly(web_caller *c, const web_request *r, const void *arg)
{
	(void) r, (void) arg;
	pause_ms(30);
	return web_answer(c, 200, "", "");
}

Test(handlers, http_with_concurrency)
{
	char handler[128];
	int last[KEYS] = { 0 };
	static web server = { .script = answer_slowly };
	web_start(&server);
	(void) snprintf(
	    handler, sizeof(handler), "{\"kind\":\"http\",\"url\":\"http://127.0.0.1:%d/\"}", (int) server.port);
	base.handler = handler;
	base.queue = "\"concurrency\":8,";
	flow_through_a_resize(NULL);
	for (int i = 1; i <= web_requests(&server); i++)
		expect_next(last, web_request_at(&server, i)->body.data);
	cr_expect_eq(web_requests(&server), 3 * STEP);
	web_free(&server);
}

Test(handlers, held_keys_stay_in_order)
{
	has_retries = true;
	flow_through_a_resize("until:2");
	all_done(3 * STEP);
}

Test(handlers, retries_that_hold_no_key_keep_their_attempts)
{
	has_retries = true;
	base.queue = ON_RETRY_PASS ",";
	flow_through_a_resize("until:3");
	effects_are(&e, 0, 3 * STEP);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM effects WHERE attempt = 3"), STEP);
}

Test(handlers, attempts_count_on_across_a_resize_and_a_replay_is_routed)
{
	char *output;
	has_retries = true;
	base.tiers = "\"1s\"";
	base.queue = ON_RETRY_PASS ",";
	proc p = start_with_all(2, NULL);
	put(&e, e.queue, &(note){ .id = "bad", .key = "k", .order = "retry" }, 1);
	EVENTUALLY(SOON_MS, retries_waiting(&e) == 1);
	consumer_stop(&p);
	int64_t received = consumer_total(&p, "received");
	p = start_with_all(3, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	EVENTUALLY(SOON_MS, proc_said(&p, "message bad is parked after attempt 3"));
	cr_assert_eq(dlx(&e, &output, "replay", "--yes", "bad", NULL), 0, "%s", output);
	free(output);
	EVENTUALLY(SOON_MS, retries_waiting(&e) == 1);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&p);
	cr_expect_eq(received + consumer_total(&p, "received"), 2, "the message, and its replay");
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_expect_str_eq(header_of(msg, "x-relmq-queue"), e.queue);
	cr_expect_str_eq(header_of(msg, "x-relmq-routing-key"), e.queue);
	relmq__msg_free(msg);
}

Test(handlers, a_retry_from_before_the_partitions_keeps_its_attempts)
{
	has_retries = true;
	base.tiers = "\"1h\",\"200ms\"";
	base.queue = ON_RETRY_PASS ",";
	proc p = start(0, NULL);
	put(&e, e.queue, &(note){ .id = "bad", .order = "retry" }, 1);
	EVENTUALLY(SOON_MS, proc_said(&p, "failed (attempt 1)"));
	consumer_stop(&p);

	p = start_with_all(2, NULL);
	retry_now(&e, "bad");
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&p);
	cr_expect(proc_said(&p, "message bad is parked after attempt 3"));
	cr_expect_eq(consumer_total(&p, "retried"), 1);
}

/* The repair has no key, and so may be in another partition than its original. */
Test(handlers, a_repair_stands_in_for_an_original_that_comes_late)
{
	static const char id[] = "018f0000-0000-7000-8000-000000000001";
	proc p = start_with_all(4, NULL);
	env_sql(&e,
	    "INSERT INTO message_outbox (msg_id, routing_key, payload, headers) VALUES ('%s', '%s', '',"
	    " JSON_OBJECT('" RELMQ__REPAIR_H_ID "', '%s', '" RELMQ__REPAIR_H_ORIGINAL
	    "', 'm-000001', '" RELMQ__REPAIR_H_SETTLED_US "', 1))",
	    id, e.queue, id);
	proc relay = env_start(&e, "relmq-publisher", NULL, NULL);
	EVENTUALLY(SOON_MS, effects_of(&e, id) == 1);
	put_numbered(&e, e.queue, 1, 2, 1, NULL);
	EVENTUALLY(SOON_MS, effects_of(&e, "m-000002") == 1);
	cr_expect_eq(effects_of(&e, "m-000001"), 0);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	consumer_stop(&p);
}
