/* test_ladder.c - on every supported RabbitMQ a failed message waits for its retry, or is parked by the consumer or the
 * broker, and goes nowhere else. */
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mq/topology.h"
#include "support/consumer/testconsumer.h"
#include "support/consumer/testhold.h"
#include "support/fakes/testgate.h"
#include "support/handlers/testexec.h"
#include "support/outbox/testoutbox.h"

static env e;
static proc consumer;
static gate door;
static char *output;
static char beside[128]; /* a queue that is no part of the ladder */
static arrived got;

static void close_env(void)
{
	if (door.port != 0)
		gate_stop(&door);
	if (beside[0] != '\0')
		env_delete_queue(&e, beside);
	arrived_free(&got);
	free(output);
	env_reopen_mq(&e); /* rabbitmqctl outlasts the heartbeat timeout */
	env_reopen_db(&e);
	consumer_close(&e);
}

TestSuite(ladder, .fini = close_env, .timeout = 120);

/* Runs the program and keeps its output. */
#define RUN(status, ...)                                                                 \
	do {                                                                             \
		free(output);                                                            \
		cr_assert_eq(dlx(&e, &output, __VA_ARGS__, NULL), status, "%s", output); \
	} while (0)

#define PRINTED(text) cr_assert_not_null(strstr(output, text), "no \"%s\" in:\n%s", text, output)

static void ctl(const char *format, ...) __attribute__((format(printf, 1, 2)));
static void ctl(const char *format, ...)
{
	char line[600];
	va_list args;
	va_start(args, format);
	(void) vsnprintf(line, sizeof(line), format, args);
	va_end(args);
	cr_assert_eq(env_ctl(line), 0, "%s", line);
	env_reopen_mq(&e);
}

/* Plays a consumer that takes all messages and dies. */
static void lose(void)
{
	relmq__error err;
	relmq__conn conn = { 0 };
	int64_t there = env_ready(&e, e.queue) + env_ready(&e, parked(&e));
	cr_assert_eq(relmq__conn_open(&conn, &e.settings.rabbitmq, "test", &err), RELMQ_OK, "%s", err.text);
	cr_assert_not_null(amqp_basic_consume(
	    conn.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue), amqp_empty_bytes, 0, 0, 0, amqp_empty_table));
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 0);
	relmq__conn_close(&conn, true);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) + env_ready(&e, parked(&e)) == there);
}

/* --- what travels ------------------------------------------------------------------------- */

static amqp_field_value_t text_field(const char *text)
{
	amqp_field_value_t v = { .kind = AMQP_FIELD_KIND_UTF8 };
	v.value.bytes = amqp_cstring_bytes(text);
	return v;
}

/* The message has every property of a first publish, and a made-up x-death header. */
static void publish_laden(void)
{
	amqp_field_value_t cc_item = text_field(beside), death_item = { .kind = AMQP_FIELD_KIND_TABLE };
	amqp_table_entry_t death[] = { { amqp_cstring_bytes("queue"), text_field(e.queue) },
		{ amqp_cstring_bytes("reason"), text_field("expired") } };
	amqp_field_value_t cc = { .kind = AMQP_FIELD_KIND_ARRAY }, deaths = cc;
	death_item.value.table = (amqp_table_t){ 2, death };
	cc.value.array = (amqp_array_t){ 1, &cc_item };
	deaths.value.array = (amqp_array_t){ 1, &death_item };
	amqp_table_entry_t headers[] = { { amqp_cstring_bytes("CC"), cc }, { amqp_cstring_bytes("x-death"), deaths },
		{ amqp_cstring_bytes("x-test-verdict"), text_field("retry") } };
	amqp_basic_properties_t p = { .message_id = amqp_cstring_bytes("laden"),
		.expiration = amqp_cstring_bytes("60000"),
		.user_id = amqp_cstring_bytes(e.settings.rabbitmq.user),
		.reply_to = amqp_cstring_bytes("answers"),
		.correlation_id = amqp_cstring_bytes("c-1"),
		.delivery_mode = AMQP_DELIVERY_NONPERSISTENT,
		.priority = 7,
		.headers = { 3, headers } };
	p._flags = AMQP_BASIC_MESSAGE_ID_FLAG | AMQP_BASIC_EXPIRATION_FLAG | AMQP_BASIC_USER_ID_FLAG |
	    AMQP_BASIC_REPLY_TO_FLAG | AMQP_BASIC_CORRELATION_ID_FLAG | AMQP_BASIC_DELIVERY_MODE_FLAG |
	    AMQP_BASIC_PRIORITY_FLAG | AMQP_BASIC_HEADERS_FLAG;
	cr_assert_eq(amqp_basic_publish(e.mq.state, RELMQ__CHANNEL, amqp_empty_bytes, amqp_cstring_bytes(e.queue), 0, 0,
	                 &p, amqp_cstring_bytes("body")),
	    AMQP_STATUS_OK);
}

/* The copy neither expires nor fans out, whichever account published it. The original values stay readable. */
static void expect_what_a_copy_carries(int attempts)
{
	static const amqp_flags_t gone = AMQP_BASIC_EXPIRATION_FLAG | AMQP_BASIC_USER_ID_FLAG;
	char keys[32];
	(void) snprintf(keys, sizeof(keys), "\"max_attempts\":%d", attempts);
	consumer_open(&e, &(setup){ .queue = keys });
	(void) snprintf(beside, sizeof(beside), "%s.beside", e.name);
	env_declare(&e, beside, NULL);
	publish_laden();
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&consumer);
	relmq__msg *msg = env_get(&e, parked(&e));
	const amqp_basic_properties_t *p = &msg->props;
	cr_expect_eq(p->_flags & gone, 0);
	cr_expect_eq(p->delivery_mode, AMQP_DELIVERY_PERSISTENT);
	cr_expect_null(relmq__msg_header(msg, "CC"));
	cr_expect_null(relmq__msg_header(msg, "x-death"), "one that a publisher made up");
	cr_expect_str_eq(text_of(p->message_id), "laden");
	cr_expect_str_eq(text_of(p->reply_to), "answers");
	cr_expect_str_eq(text_of(p->correlation_id), "c-1");
	cr_expect_eq(relmq__msg_header_int(msg, "x-relmq-attempt", 0), attempts);
	cr_expect_str_eq(header_of(msg, "x-relmq-expiration"), "60000");
	cr_expect_str_eq(header_of(msg, "x-relmq-user-id"), e.settings.rabbitmq.user);
	const amqp_field_value_t *cc = relmq__msg_header(msg, "x-relmq-cc");
	cr_expect(cc != NULL && cc->kind == AMQP_FIELD_KIND_ARRAY && cc->value.array.num_entries == 1);
	relmq__msg_free(msg);
	cr_expect_eq(env_ready(&e, beside), 1, "its first publish went there, and nothing since");
}

Test(ladder, what_a_copy_carries)
{
	expect_what_a_copy_carries(1);
}

Test(ladder, what_a_copy_carries_after_a_retry, QUICK)
{
	expect_what_a_copy_carries(2);
}

/* --- delays --------------------------------------------------------------------------------- */

/* A message with a long delay does not block a message with a short delay. */
Test(ladder, a_short_wait_passes_a_long_one)
{
	amqp_table_entry_t second = { .key = amqp_cstring_bytes("x-relmq-attempt") };
	second.value.kind = AMQP_FIELD_KIND_I64;
	second.value.value.i64 = 2;
	consumer_open(&e, &(setup){ .tiers = "\"1h\",\"200ms\"" });
	put(&e, e.queue, &(note){ .id = "long", .order = "retry" }, 1);
	put(&e, e.queue, &(note){ .id = "short", .order = "until:3", .header = &second }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects_of(&e, "short") == 1);
	consumer_stop(&consumer);
	cr_assert_eq(attempts_in_row(&e, "long"), 1);
}

/* Other delays need no setup. A message that waits meanwhile keeps its count of attempts. */
Test(ladder, attempts_count_on_when_the_delays_change)
{
	consumer_open(&e, &(setup){ .tiers = "\"1h\"" });
	put(&e, e.queue, &(note){ .id = "a", .order = "until:3" }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, attempts_in_row(&e, "a") == 1);
	consumer_stop(&consumer);

	consumer_config(&e, &(setup){ .tiers = "\"300ms\"" });
	consumer = consumer_start(&e, NULL);
	retry_now(&e, "a");
	EVENTUALLY(SOON_MS, effects_of(&e, "a") == 1);
	consumer_stop(&consumer);
	cr_assert_eq(env_number(&e, "SELECT attempt FROM effects"), 3);
	cr_assert_eq(consumer_total(&consumer, "retried"), 1);
}

/* Until the failure costs an attempt, both messages wait in their key's list. Then the failed one leaves that list. */
Test(ladder, a_retry_leaves_its_list_and_lets_a_later_message_pass)
{
	char handler[1024];
	consumer_open(&e, &(setup){ 0 });
	exec_handler(&e, handler, sizeof(handler), "");
	consumer_config(&e,
	    &(setup){ .tiers = "\"1h\"",
	        .handler = handler,
	        .queue = "\"outage_limit\":\"1s\"," ON_RETRY_PASS ",\"max_attempts\":3" });
	put(&e, e.queue, &(note){ .id = "bad", .key = "k", .order = "retry" }, 1);
	put(&e, e.queue, &(note){ .id = "later", .key = "k" }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1") == 1);
	consumer_stop(&consumer);
	cr_assert_eq(env_number(&e, "SELECT attempts FROM message_deferred WHERE business_key = 'bad/'"), 1);

	env_sql(&e, "UPDATE message_deferred SET attempts = 2, next_attempt_at = NOW(6)");
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&consumer);
	cr_assert_eq(env_number(&e, "SELECT COUNT(*) FROM message_deferred"), 0);
}

/* --- nothing is dropped ----------------------------------------------------------------------- */

/* Messages expire in the work queue, and after a replay there again. A broker that saw a cycle in x-death would drop
 * them. */
Test(ladder, expiry_after_expiry_loses_none)
{
	enum { COUNT = 20 };
	consumer_open(&e, &(setup){ 0 });
	ctl("set_policy --apply-to queues test.%s '^%s$' '{\"message-ttl\":300}'", e.name, e.queue);
	put_numbered(&e, e.queue, 1, COUNT, 5, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT);
	RUN(0, "list");
	PRINTED("expired");
	RUN(0, "replay", "--yes");
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT);
	ctl("clear_policy test.%s", e.name);
	RUN(0, "replay", "--yes");
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == COUNT);
	consumer_stop(&consumer);
	effects_are(&e, 1, COUNT);
}

/* A policy for all queues deletes unused queues. A policy of its own protects the parking queue. That is older than
 * the unrelated queue, so without protection it would be deleted first. */
Test(ladder, the_parking_queue_outlives_a_policy_that_deletes_queues)
{
	consumer_open(&e, &(setup){ 0 });
	ctl("set_policy --priority 100 --apply-to queues test.%s '^%s' '{\"overflow\":\"reject-publish\"}'", e.name,
	    e.queue);
	ctl("set_policy --priority 0 --apply-to queues foreign.%s '^%s' '{\"expires\":1000}'", e.name, e.name);
	put(&e, parked(&e), &(note){ .id = "a" }, 1);
	(void) snprintf(beside, sizeof(beside), "%s.beside", e.name);
	env_declare(&e, beside, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, beside) == -1);
	cr_assert_eq(env_ready(&e, parked(&e)), 1);
}

/* --- queues of another make --------------------------------------------------------------------- */

static void declare_classic(const char *queue)
{
	relmq__error err;
	cr_assert_eq(relmq__queue_declare(&e.mq, queue, amqp_empty_table, &err), RELMQ_OK, "%s", err.text);
}

/* The difference is named, no queue is deleted or made, and work goes on. */
Test(ladder, queues_of_another_type)
{
	consumer_open(&e, &(setup){ .undeclared = true });
	declare_classic(e.queue);
	declare_classic(parked(&e));
	put_numbered(&e, e.queue, 1, 3, 1, NULL);
	cr_assert_eq(env_run(&e, &output, DECLARE, NULL), 1, "%s", output);
	PRINTED("x-queue-type");
	PRINTED(parked(&e));
	cr_assert_eq(env_ready(&e, e.queue), 3);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 3);
	consumer_stop(&consumer);
	cr_assert(proc_said(&consumer, "x-queue-type"));
	cr_assert(proc_said(&consumer, "what is parked may be lost there"));
}

/* --- between publish, confirm and ack ------------------------------------------------------------- */

typedef struct cut {
	char point[32]; /* the fail point at which the consumer loses its connections */
	bool confirmed; /* the broker has the copy by then */
} cut;

ParameterizedTestParameters(ladder, connections_end_midway)
{
	static cut cuts[] = { { "consumer.refused", false }, { "consumer.forwarded", true } };
	return cr_make_param_array(cut, cuts, 2);
}

/* "first" shows that the failure publisher is connected. Both messages were delivered twice before, so the inbox
 * shows when they run. */
static void run_to(const hold *h)
{
	put(&e, e.queue, &(note){ .id = "first", .order = "reject" }, 1);
	put(&e, e.queue, &(note){ .id = "bad", .order = "reject" }, 1);
	lose();
	lose();
	consumer = consumer_start(&e, h->fail);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "message first is parked"));
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE msg_id = 'bad'") == 1);
}

/* A lost confirm or ack loses no message, and adds at most one copy of the same attempt. test_consumer_crash.c
 * covers kill -9, and test_consumer_retry.c a missing or full parking queue. */
ParameterizedTest(cut *c, ladder, connections_end_midway)
{
	const setup s = { .consumer = "\"workers\":1" };
	consumer_open(&e, &s);
	int64_t port = e.settings.rabbitmq.port;
	gate_start(&door, port);
	gate_set(&door, true);
	e.settings.rabbitmq.port = door.port; /* only the consumer uses the proxy */
	consumer_config(&e, &s);
	e.settings.rabbitmq.port = port;
	hold h = hold_at(&e, c->point, 2);
	run_to(&h);
	if (c->confirmed) {
		EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 2);
		gate_set(&door, false);
		EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1);
		gate_set(&door, true);
	} else {
		gate_misbehave(&door, GATE_CUT);
	}
	hold_end(&h);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 3);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 0);
	consumer_stop(&consumer);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	queue_take(&e, parked(&e), &got);
	cr_assert_eq(got.count, 3);
	for (size_t i = 1; i < got.count; i++) {
		cr_assert_str_eq(text_of(got.msgs[i]->props.message_id), "bad");
		cr_assert_eq(relmq__msg_header_int(got.msgs[i], "x-relmq-attempt", 0), 1);
	}
}

/* --- what the broker parks -------------------------------------------------------------------------- */

/* The message crashes each consumer, and the delivery limit is reached before relmq's own count of starts. */
Test(ladder, the_broker_parks_what_crashes_its_consumer)
{
	consumer_open(&e, &(setup){ .queue = "\"max_attempts\":100" });
	ctl("set_policy --apply-to queues test.%s '^%s$' '{\"delivery-limit\":2}'", e.name, e.queue);
	env_reopen_db(&e);
	put(&e, e.queue, &(note){ .id = "deadly", .order = "abort" }, 1);
	for (int i = 0; i < 3; i++) {
		consumer = consumer_start(&e, NULL);
		cr_assert_eq(proc_wait(&consumer, SOON_MS), 128 + SIGABRT);
	}

	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	cr_assert_eq(effects(&e), 0);
	RUN(0, "list", "--reason", "delivery_limit");
	PRINTED("deadly");
}

/* The message has failed before, as one that a retry tier of 0.7.0 gives back, and then kills every consumer. The
 * broker parks it without a policy. Both reasons are shown, and the message can be replayed. */
Test(ladder, the_broker_parks_what_kills_every_consumer)
{
	const amqp_table_entry_t reason = { amqp_cstring_bytes("x-relmq-reason"), text_field("told to until:2") };
	consumer_open(&e, &(setup){ 0 });
	ctl("set_policy --apply-to queues test.%s '^%s$' '{\"delivery-limit\":2}'", e.name, e.queue);
	put(&e, e.queue, &(note){ .id = "deadly", .order = "until:2", .header = &reason }, 1);
	for (int i = 0; i < 3; i++)
		lose();
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	RUN(0, "list", "--reason", "delivery_limit");
	PRINTED("deadly");
	RUN(0, "show", "deadly");
	PRINTED("delivery_limit");
	PRINTED("\nbefore that  told to until:2\n");
	RUN(0, "replay", "--yes", "deadly");
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects_of(&e, "deadly") == 1);
	consumer_stop(&consumer);
	cr_assert_eq(consumer_total(&consumer, "retried"), 1);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}

/* The broker's size limit was lowered after the publish. No copy can be sent, and the message is parked whole. */
Test(ladder, what_became_too_large_is_parked, GATE)
{
	enum { SIZE = 200000 };
	char *body = calloc(1, SIZE);
	const note big = { .id = "big", .order = "reject", .body = { SIZE, body } };
	consumer_open(&e, &(setup){ 0 });
	put(&e, e.queue, &big, 1);
	put(&e, e.queue, &(note){ .id = "small", .order = "until:2" }, 1);
	env_message_limit(100000);
	consumer = consumer_start(&e, NULL);
	for (int64_t end = now_ms() + (int64_t) SOON_MS * RELMQ_TEST_SLOWER;
	     env_ready(&e, parked(&e)) < 1 && now_ms() < end;)
		pause_ms(10);
	env_message_limit(0); /* before any assertion: other tests need the default */
	EVENTUALLY(SOON_MS, effects_of(&e, "small") == 1);
	consumer_stop(&consumer);
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_assert_not_null(msg, "it waits for ever");
	cr_assert_str_eq(text_of(msg->props.message_id), "big");
	cr_assert_eq(msg->body.len, SIZE);
	relmq__msg_free(msg);
	free(body);
	cr_assert(proc_said(&consumer, "its queue parks it, without the reason: see relmq trace"));
	cr_assert_eq(env_number(&e, "SELECT COUNT(*) FROM message_failure WHERE reason = 'told to reject'"), 1);
	cr_assert_eq(env_ready(&e, e.queue), 0);
}

/* Empties the parking queue, and marks the number of each message in `seen`; any other id counts as 0. Returns how many
 * of the numbers up to `last` are marked. */
static int take_parked_ids(bool *seen, int last)
{
	for (relmq__msg *msg; (msg = env_get(&e, parked(&e))) != NULL; relmq__msg_free(msg))
		seen[strtol(text_of(msg->props.message_id) + 2, NULL, 10)] = true;

	int marked = 0;
	for (int i = 0; i <= last; i++)
		marked += seen[i];
	return marked;
}

/* One of hundreds of failed messages closes the channel. Its neighbours are sent once more, not at every close. */
Test(ladder, what_closes_the_channel_is_found_among_many)
{
	enum { COUNT = 400, SIZE = 200000 };
	bool seen[COUNT + 1] = { false };
	char *body = calloc(1, SIZE);
	const note big = { .id = "big", .order = "reject", .body = { SIZE, body } };
	consumer_open(&e, &(setup){ .consumer = "\"workers\":1,\"prefetch\":1000" });
	put_numbered(&e, e.queue, 1, 50, NO_KEY, "reject");
	put(&e, e.queue, &big, 1);
	put_numbered(&e, e.queue, 51, COUNT - 50, NO_KEY, "reject");
	free(body);
	hold first = hold_at(&e, "consumer.forwarded", 1);
	env_message_limit(100000);
	consumer = consumer_start(&e, first.fail);
	int64_t end = now_ms() + (int64_t) SOON_MS * RELMQ_TEST_SLOWER;
	while (env_number(&e, "SELECT COUNT(*) FROM message_failure") <= COUNT && now_ms() < end)
		pause_ms(10);
	hold_end(&first);
	while (!proc_said(&consumer, "its queue parks it") && now_ms() < end)
		pause_ms(10);
	env_message_limit(0); /* before any assertion: other tests need the default */
	EVENTUALLY(SOON_MS, take_parked_ids(seen, COUNT) == COUNT + 1); /* none is lost */
	consumer_stop(&consumer);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	cr_assert_eq(proc_said_times(&consumer, "its queue parks it"), 1);
	cr_assert_eq(proc_said_times(&consumer, "sending them one at a time"), 1);
}
