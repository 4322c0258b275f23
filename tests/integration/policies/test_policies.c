/* test_policies.c - rabbit-policies on a real broker: apply.sh sets only the missing policies, verify.sh names each
 * difference, the exit statuses are right, and the policies do what their files say. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mq/dispatcher.h"
#include "support/consumer/testconsumer.h"
#include "support/env/testscript.h"
#include "support/outbox/testoutbox.h"

static env e;

static void close_env(void)
{
	free(output);
	env_reopen_db(&e); /* rabbitmqctl outlasts the idle timeouts of both servers */
	env_reopen_mq(&e);
	consumer_close(&e);
}

TestSuite(policies, .fini = close_env, .timeout = 180);

/* The first run sets all policies, and the second changes nothing. */
Test(policies, apply_and_verify)
{
	consumer_open(&e, &(setup){ 0 });
	cr_assert_eq(script("verify.sh", "%s", e.queue), 1, "%s", output);
	expect("%s: policy: none applies, must be \"relmq.work.%s\"", e.queue, e.queue);
	expect("%s.parked: policy: none applies", e.queue);

	script_does("apply.sh", "--dry-run %s", e.queue);
	expect("relmq.work.%s: would run: rabbitmqctl", e.queue);

	script_does("apply.sh", "%s", e.queue);
	expect("relmq.work.%s: set\n", e.queue); /* the dry run had set nothing */
	expect("relmq.parked.%s: set\n", e.queue);
	script_does("verify.sh", "--config %s", e.config);
	expect("OK: %s with its parking queue", e.queue);
	cr_assert_eq(lines(), 1, "%s", output);

	script_does("apply.sh", "--config=%s", e.config);
	expect("relmq.work.%s: unchanged\n", e.queue);
	cr_assert_null(strstr(output, ": set"), "%s", output);
}

/* Only one policy applies to a queue, so another policy with a higher priority hides relmq's. Its keys delete queues
 * with their messages, and send dead letters round until the broker drops them. */
Test(policies, another_policy_hides_relmqs, GATE)
{
	consumer_open(&e, &(setup){ 0 });
	script_does("apply.sh", "--nodes 1 %s", e.queue);
	ctl("set_policy --priority 200 --apply-to queues foreign.%s '^%s'"
	    " '{\"expires\":600000,\"message-ttl\":60000,\"delivery-limit\":3,"
	    "\"overflow\":\"drop-head\","
	    "\"dead-letter-strategy\":\"at-least-once\",\"dead-letter-exchange\":\"\","
	    "\"dead-letter-routing-key\":\"%s\"}'",
	    e.name, e.name, e.queue);
	int status = script("verify.sh", "%s", e.queue);
	ctl("set_policy --priority 100 --apply-to all foreign.%s '^%s' '{\"delivery-limit\":3}'", e.name, e.name);
	cr_assert_eq(status, 1, "%s", output);
	expect(
	    "%s: policy: \"foreign.%s\" (priority 200) applies and hides \"relmq.work.%s\"", e.queue, e.name, e.queue);
	expect("%s: delivery-limit: 3, must be 50; else ", e.queue);
	expect("%s: message-ttl: 60000 by policy, must not be set: ", e.queue);
	expect("%s: dead-letter-strategy: at-least-once falls back to at-most-once", e.queue);
	expect("%s: dead letters: go round (%s -> %s.parked -> %s)", e.queue, e.queue, e.queue, e.queue);
	expect("%s.parked: overflow: \"drop-head\", must be \"reject-publish\"", e.queue);
	expect("%s.parked: expires: 600000 by policy, must not be set: deletes the queue", e.queue);
	expect("%s.parked: delivery-limit: 3", e.queue);
	expect("%s.parked: dead-letter-exchange: \"\" by policy, must not be set", e.queue);

	status = script("verify.sh", "%s", e.queue);
	ctl("clear_policy foreign.%s", e.name);
	cr_assert_eq(status, 1, "%s", output);
	expect("%s.parked: policy: ", e.queue);
	expect("same priority (100): which one applies is chance");
}

/* --- what they do ---------------------------------------------------------------------------- */

/* A message over the limit is parked by the broker itself. */
static void parked_by_the_broker(void)
{
	relmq__error err;
	put(&e, e.queue, &(note){ .id = "a", .key = "k" }, 1);
	for (int i = 0; i <= 50; i++) { /* each consumer dies with the message */
		relmq__conn conn = { 0 };
		cr_assert_eq(relmq__conn_open(&conn, &e.settings.rabbitmq, "test", &err), RELMQ_OK, "%s", err.text);
		cr_assert_not_null(amqp_basic_consume(conn.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue),
		    amqp_empty_bytes, 0, 0, 0, amqp_empty_table));
		EVENTUALLY(5000, env_ready(&e, e.queue) == 0);
		cr_assert_eq(env_ready(&e, parked(&e)), 0, "parked after %d deliveries", i);
		relmq__conn_close(&conn, true);
		EVENTUALLY(5000, env_ready(&e, e.queue) + env_ready(&e, parked(&e)) == 1);
	}
	EVENTUALLY(10000, env_ready(&e, parked(&e)) == 1);
	char *listed;
	cr_assert_eq(dlx(&e, &listed, "list", NULL), 0, "%s", listed);
	cr_assert_not_null(strstr(listed, "delivery_limit"), "the broker's reason: %s", listed);
	free(listed);
	relmq__msg_free(env_get(&e, parked(&e)));
}

static int rejected;

static void on_delivery(void *arg, relmq__msg *msg, amqp_bytes_t consumer_tag, uint64_t tag, bool redelivered)
{
	relmq__conn *conn = arg;
	(void) consumer_tag;
	(void) redelivered;
	relmq__msg_free(msg);
	rejected += amqp_basic_reject(conn->state, RELMQ__CHANNEL, tag, false) == AMQP_STATUS_OK;
}

static void reject(const char *queue, int count)
{
	static const relmq__events events = { .deliver = on_delivery };
	relmq__conn conn = { 0 };
	relmq__dispatcher d;
	relmq__error err;
	cr_assert_eq(relmq__conn_open(&conn, &e.settings.rabbitmq, "test", &err), RELMQ_OK, "%s", err.text);
	relmq__dispatcher_init(&d, &conn, &events, &conn);
	cr_assert_not_null(amqp_basic_consume(
	    conn.state, RELMQ__CHANNEL, amqp_cstring_bytes(queue), amqp_empty_bytes, 0, 0, 0, amqp_empty_table));
	EVENTUALLY(10000, relmq__dispatch(&d, 1000, &err) != RELMQ_OK || rejected == count);
	relmq__conn_close(&conn, true);
}

/* A message is rejected while the parking queue is missing, and then while it is full. */
static void wait_for_parking(void)
{
	arrived got = { 0 };
	env_delete_queue(&e, parked(&e));
	put_numbered(&e, e.queue, 1, 3, 1, NULL);
	reject(e.queue, 3);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	env_declare(&e, parked(&e), &(queue_args){ .max_length = 1 });
	for (int64_t end = now_ms() + (int64_t) 20000 * RELMQ_TEST_SLOWER; got.count < 3 && now_ms() < end;
	     pause_ms(10))
		queue_sip(&e, parked(&e), &got);
	arrived_check(&got, 1, 3, 1, 2);
	arrived_free(&got);
}

/* How long the broker waits until it tries a dead letter again; read when a queue is set up. */
static void retry_dead_letters_after(int ms)
{
	ctl("eval 'application:set_env(rabbit, dead_letter_worker_publisher_confirm_timeout, %d).'", ms);
}

/* With the policies in place a message leaves a queue only for the next queue. */
Test(policies, nothing_is_dropped)
{
	retry_dead_letters_after(500);
	consumer_open(&e, &(setup){ 0 });
	env_delete_queue(&e, e.queue); /* without arguments, the queue has its dead-letter target from the policy */
	env_declare(&e, e.queue, &(queue_args){ .single_active = true });
	script_does("apply.sh", "--nodes 1 %s", e.queue);
	retry_dead_letters_after(180000);
	env_reopen_mq(&e);
	parked_by_the_broker();
	wait_for_parking();
}

/* --- options ---------------------------------------------------------------------------------- */

enum { STUFFED = 6 /* one more than the queue's limit */, ROWS = 60 };

/* A full queue keeps all its messages, and the publisher keeps the refused ones. */
static void refuses_when_full(void)
{
	arrived got = { 0 };
	env_config(&e,
	    "\"publisher\":{\"lease\":\"2s\",\"breaker_pause\":\"100ms\",\"breaker_pause_max\":\"200ms\","
	    "\"retry_delays\":[\"100ms\"]}");
	/* The queue is filled before the relay starts, because the broker accepts a whole burst. */
	for (int n = 0; n < STUFFED; n++)
		put_numbered(&e, e.queue, n, 1, 1, NULL);
	outbox_fill(&e, e.queue, STUFFED, ROWS - STUFFED, ROWS);
	proc relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&relay, "its rows wait and lose no attempt"));
	cr_assert_gt(outbox_rows(&e), 0);
	for (int64_t end = now_ms() + (int64_t) 30000 * RELMQ_TEST_SLOWER; got.count < ROWS && now_ms() < end;
	     pause_ms(10))
		queue_sip(&e, e.queue, &got);
	cr_assert_eq(proc_stop(&relay, SOON_MS), 0);
	arrived_check(&got, 0, ROWS, 1, 1);
	arrived_free(&got);
}

static void verify_for_three_nodes(void)
{
	bool three = env_ctl("eval 'true = length(nodes()) >= 2.'") == 0;
	int status = script("verify.sh", "--nodes 3 %s", e.queue);
	cr_assert_eq(status, three ? 0 : 1, "%s", output);
	if (three)
		return;
	expect("%s: members: 1, must be 3", e.queue);
	cr_assert_eq(lines(), 2, "and nothing else: %s", output);
}

/* The operator's own limits, and what is right for three nodes. */
Test(policies, options_of_apply)
{
	consumer_open(&e, &(setup){ 0 });
	script_does("apply.sh", "--nodes 1 --max-length 5 --max-length-bytes=1G %s", e.queue);
	script_does("apply.sh", "--nodes 3 --max-length-bytes none --dry-run %s", e.queue);
	expect("\"max-length\":5}"); /* stays until it is changed */
	expect("\"queue-leader-locator\":\"balanced\"");
	script_does("apply.sh", "--nodes 3 %s", e.queue);
	expect("relmq.parked.%s: set", e.queue);
	verify_for_three_nodes();
	env_reopen_mq(&e);
	env_reopen_db(&e);
	env_delete_queue(&e, e.queue); /* a policy applies to any queue of that name */
	env_declare(&e, e.queue, NULL);
	refuses_when_full();
}

Test(policies, the_consumer_timeout_outlasts_the_handler)
{
	consumer_open(&e,
	    &(setup){
	        .queue = "\"handler_timeout\":\"45m\"", .handler = "{\"kind\":\"exec\",\"command\":[\"/bin/cat\"]}" });
	bool has_policy_key = relmq__conn_version(&e.mq) >= 31200;
	cr_assert_eq(script("verify.sh", "--config %s", e.config), 1, "%s", output);
	expect("%s: consumer-timeout: 30m, must be longer than the longest handler, 45m", e.queue);
	if (!has_policy_key) {
		expect("raise consumer_timeout in rabbitmq.conf");
		return;
	}
	script_does("apply.sh", "--config %s", e.config);
	script_does("verify.sh", "--config %s", e.config);
}

/* --- what is not as relmq declares it -------------------------------------------------------- */

/* verify.sh names missing queues, and the missing arguments of other queues. */
Test(policies, wrong_queues)
{
	consumer_open(&e, &(setup){ .undeclared = true });
	env_declare(&e, e.queue, NULL);
	cr_assert_eq(script("verify.sh", "%s", e.queue), 1, "%s", output);
	expect("%s.parked: queue: missing (relmq setup declares it)", e.queue);
	expect("%s: x-single-active-consumer: not given, must be true", e.queue);
	expect("its order is lost, also with on_retry hold_key");

	/* Now the parking queue is a classic one, and the configuration asks for no order. */
	env_reopen_mq(&e);
	cr_assert_not_null(amqp_queue_declare(
	    e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(parked(&e)), 0, 1, 0, 0, amqp_empty_table));
	env_config(&e,
	    "\"publisher\":{\"ordering\":\"none\"},"
	    "\"dlx\":{\"queues\":[{\"queue\":\"%s\"}]}",
	    e.queue);
	cr_assert_eq(script("verify.sh", "--config %s", e.config), 1, "%s", output);
	expect("%s.parked: type: classic, must be quorum", e.queue);
	cr_assert_null(strstr(output, "x-single-active-consumer"), "%s", output);
}

/* Exit status 2 means not known, which is neither right nor wrong. */
Test(policies, usage_and_no_broker)
{
	consumer_open(&e, &(setup){ .undeclared = true });
	cr_assert_eq(script("verify.sh", " "), 2);
	expect("usage: verify.sh");
	cr_assert_eq(script("apply.sh", "--wrong q"), 2);
	expect("unknown option --wrong");
	cr_assert_eq(script("verify.sh", "--vhost nowhere q"), 2, "%s", output);
	cr_assert_eq(lines(), 1, "one line: %s", output);
	cr_assert_eq(script("apply.sh", "--node nobody@localhost q"), 2, "%s", output);
	expect("nobody@localhost cannot be reached");
	cr_assert_eq(lines(), 1, "one line: %s", output);
}
