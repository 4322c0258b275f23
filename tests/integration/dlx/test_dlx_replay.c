/* test_dlx_replay.c - replay: targets, rate, long runs, edits, refusals, lost connections, signals and kills.
 * Afterwards a message is in one place, or in two places under one id. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testdlx.h"
#include "support/fakes/testgate.h"
#include "support/outbox/testoutbox.h"

/* Names may have any character in them. */
#define EXCHANGE "shop: \"new\" / orders"

static env e;
static arrived got;
static char exchange[160];

static void close_env(void)
{
	if (exchange[0] != '\0')
		(void) amqp_exchange_delete(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(exchange), 0);
	arrived_free(&got);
	free(output);
	consumer_close(&e);
}

TestSuite(replay, .fini = close_env, .timeout = 120);

static int lines_with(const char *text)
{
	int lines = 0;
	for (const char *at = output; (at = strstr(at, text)) != NULL; at++)
		lines++;
	return lines;
}

static void park_numbered(int first, int count)
{
	put_numbered(&e, parked(&e), first, count, 5, NULL);
}

/* Everything that is in the two queues. */
static void take_all(void)
{
	queue_take(&e, e.queue, &got);
	queue_take(&e, parked(&e), &got);
}

/* --- where to --------------------------------------------------------------------------------- */

static void bind_exchange(const char *key)
{
	(void) snprintf(exchange, sizeof(exchange), "%s " EXCHANGE, e.name);
	cr_assert_not_null(amqp_exchange_declare(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(exchange),
	    amqp_cstring_bytes("topic"), 0, 1, 0, 0, amqp_empty_table));
	cr_assert_not_null(amqp_queue_bind(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue),
	    amqp_cstring_bytes(exchange), amqp_cstring_bytes(key), amqp_empty_table));
}

static void publish_to_exchange(const char *id, const char *key)
{
	amqp_basic_properties_t props = { ._flags = AMQP_BASIC_MESSAGE_ID_FLAG, .message_id = amqp_cstring_bytes(id) };
	cr_assert_eq(amqp_basic_publish(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(exchange),
	                 amqp_cstring_bytes(key), 1, 0, &props, amqp_cstring_bytes("reject")),
	    AMQP_STATUS_OK);
}

static void let_it_fail(int64_t count)
{
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == count);
	consumer_stop(&p);
}

/* A consumer other than relmq rejects the message, so the broker parks it. */
static void reject_one(void)
{
	amqp_envelope_t got_one;
	amqp_bytes_t tag = amqp_cstring_bytes("strict");
	struct timeval wait = { SOON_MS / 1000, 0 };
	cr_assert_not_null(amqp_basic_consume(
	    e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue), tag, 0, 0, 0, amqp_empty_table));
	cr_assert_eq(amqp_consume_message(e.mq.state, &got_one, &wait, 0).reply_type, AMQP_RESPONSE_NORMAL);
	cr_assert_eq(amqp_basic_reject(e.mq.state, RELMQ__CHANNEL, got_one.delivery_tag, 0), 0);
	cr_assert_not_null(amqp_basic_cancel(e.mq.state, RELMQ__CHANNEL, tag));
	amqp_destroy_envelope(&got_one);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
}

/* After two failures with a replay between them, the message still knows its first destination. */
Test(replay, to_its_origin, QUICK)
{
	consumer_open(&e, &(setup){ 0 });
	bind_exchange("order.*");
	publish_to_exchange("strange-topic", "order.new");
	reject_one();
	publish_to_exchange("by-topic", "order.new");
	put(&e, e.queue, &(note){ .id = "by-default", .order = "reject" }, 1);
	let_it_fail(3);
	RUN(0, "replay", "--yes");
	let_it_fail(3);
	RUN(0, "replay", "--to", "origin");
	cr_assert(printed(exchange) && printed(", routing key order.new\n"), "%s", output);
	RUN(0, "replay", "--to", "origin", "--yes");
	queue_take(&e, e.queue, &got);
	cr_assert_eq(got.count, 3);
	for (size_t i = 0; i < got.count; i++) {
		const relmq__msg *m = got.msgs[i];
		bool topic = strcmp(text_of(m->props.message_id), "by-default") != 0;
		cr_expect_str_eq(text_of(m->exchange), topic ? exchange : "");
		cr_expect_str_eq(text_of(m->routing_key), topic ? "order.new" : e.queue);
	}
}

Test(replay, to_another_queue_or_exchange)
{
	char other[160], to[200];
	consumer_open(&e, &(setup){ 0 });
	park_numbered(1, 2);
	(void) snprintf(other, sizeof(other), "%s.a/b: c", e.name);
	(void) snprintf(to, sizeof(to), "queue:%s", other);
	env_declare(&e, other, NULL);
	RUN(0, "replay", "--yes", "--to", to, "m-000001");
	int64_t there = env_ready(&e, other);
	env_delete_queue(&e, other);
	cr_expect_eq(there, 1); /* it arrived once */
	bind_exchange("late");
	(void) snprintf(to, sizeof(to), "exchange:%s", exchange);
	RUN(1, "replay", "--yes", "--to", to);
	cr_expect(printed("not known"), "it was never published but to parking: %s", output);
	RUN(0, "replay", "--yes", "--to", to, "--routing-key", "late");
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 2, 1, 1, 1);
	RUN(2, "replay", "--to", "elsewhere");
	RUN(2, "replay", "--routing-key", "x");
}

/* One missing destination does not stop the messages for other destinations. */
Test(replay, a_binding_that_is_gone)
{
	enum { COUNT = 30 };
	consumer_open(&e, &(setup){ 0 });
	bind_exchange("#");
	for (int i = 0; i < COUNT; i++) {
		char id[16];
		(void) snprintf(id, sizeof(id), "m-%06d", i + 1);
		publish_to_exchange(id, i < COUNT / 2 ? "gone" : "kept");
	}
	let_it_fail(COUNT);
	cr_assert_not_null(amqp_queue_unbind(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue),
	    amqp_cstring_bytes(exchange), amqp_cstring_bytes("#"), amqp_empty_table));
	cr_assert_not_null(amqp_queue_bind(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue),
	    amqp_cstring_bytes(exchange), amqp_cstring_bytes("kept"), amqp_empty_table));
	RUN(1, "replay", "--yes", "--to", "origin");
	cr_expect(printed("15 of 30 parked message(s) replayed"), "%s", output);
	cr_expect(printed("NO_ROUTE"), "%s", output);
	cr_expect_eq(lines_with("stays parked"), 1, "the reason once: %s", output);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT / 2);
	queue_take(&e, e.queue, &got);
	cr_expect_eq(got.count, COUNT / 2);
	for (size_t i = 0; i < got.count; i++)
		cr_expect_str_eq(text_of(got.msgs[i]->routing_key), "kept");
}

/* --- refusals ----------------------------------------------------------------------------------- */

Test(replay, one_that_is_too_large_does_not_stop_the_others, GATE)
{
	enum { SMALL = 100, LARGE = 12, BYTES = 20000 }; /* more than may be refused in a row */
	static char body[BYTES];
	memset(body, 'x', BYTES);
	consumer_open(&e, &(setup){ 0 });
	park_numbered(1, 5);
	for (int i = 0; i < LARGE; i++)
		put(&e, parked(&e), &(note){ .id = "large", .body = { BYTES, body } }, 1);
	park_numbered(6, SMALL - 5);
	env_message_limit(BYTES / 2);
	free(output);
	int status = dlx(&e, &output, "replay", "--yes", NULL);
	env_message_limit(0); /* before any assertion: other tests need the default */
	cr_expect_eq(status, 1);
	cr_expect(printed("100 of 112 parked message(s) replayed, 12 refused"), "%s", output);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 1, SMALL, 1, 2); /* twice, if in flight when the channel closed */
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == LARGE);
}

/* Each message gets its own ack, and the broker must have handled all acks before the channel closes. */
Test(replay, every_fifth, GATE)
{
	enum { COUNT = 5000 };
	consumer_open(&e, &(setup){ 0 });
	park_numbered(1, COUNT);
	RUN(0, "replay", "--yes", "--key", "k-0");
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT - COUNT / 5);
	take_all();
	arrived_check(&got, 1, COUNT, 1, 1);
}

Test(replay, a_missing_target_stops_it_soon, QUICK)
{
	enum { COUNT = 10000 };
	consumer_open(&e, &(setup){ 0 });
	park_numbered(1, COUNT);
	RUN(1, "replay", "--yes", "--to", "queue:nobody-has-this");
	const char *refused = strstr(output, "replayed, ");
	cr_assert(printed("0 of 10000 parked") && refused != NULL, "%s", output);
	cr_expect_lt(strtol(refused + 10, NULL, 10), COUNT / 4, "%s", output);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT);
	RUN(1, "replay", "--yes", "--to", "exchange:nobody-has-this", "--routing-key", "x");
	cr_expect(printed("404") && printed("0 of 10000 parked"), "%s", output);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT);
}

/* --- long work -------------------------------------------------------------------------------- */

Test(replay, no_faster_than_asked_for, QUICK)
{
	consumer_open(&e, &(setup){ 0 });
	park_numbered(1, 30);
	int64_t began = now_ms();
	RUN(0, "replay", "--yes", "--rate", "20");
	cr_expect_geq(now_ms() - began, 1400);
	cr_expect(printed("30 of 30 parked message(s) replayed"), "%s", output);
	RUN(2, "replay", "--rate", "0");
}

/* Kept messages come first again in each session, and are not decided again. */
Test(replay, longer_than_the_consumer_timeout, .fini = env_default_timeout)
{
	enum { COUNT = 30 };
	consumer_open(&e, &(setup){ 0 });
	put(&e, parked(&e), (note[]){ { .id = "stays-1", .key = "a" }, { .id = "stays-2", .key = "a" } }, 2);
	put_numbered(&e, parked(&e), 1, COUNT, 1, NULL);
	put(&e, parked(&e), &(note){ .id = "stays-3", .key = "a" }, 1);
	env_consumer_timeout("1500", "300");
	RUN(0, "replay", "--yes", "--rate", "6", "--key", "k-0");
	cr_expect(printed("30 of 33 parked message(s) replayed") && printed("may still be parked"), "%s", output);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 1, COUNT, 1, 1);
	arrived_free(&got);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) >= 3);
	queue_take(&e, parked(&e), &got);
	/* What is in flight when the channel goes stays parked, too. How many those are depends on the broker's speed. */
	cr_expect_lt(got.count, 3 + COUNT / 2, "%zu are still parked", got.count);
	int stayed = 0;
	for (size_t i = 0; i < got.count; i++) {
		char id[24];
		const char *other = text_of(got.msgs[i]->props.message_id);
		(void) snprintf(id, sizeof(id), "stays-%d", stayed + 1);
		stayed += strcmp(other, id) == 0;
	}
	cr_expect_eq(stayed, 3, "in their order");
}

static proc start_slow(char *rate)
{
	char *args[] = { "replay", "--yes", "--rate", rate, NULL };
	proc r = env_start(&e, "relmq parked", NULL, args);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) >= 5);
	return r;
}

Test(replay, a_signal_ends_it_well, QUICK)
{
	enum { COUNT = 2000 };
	char said[64];
	consumer_open(&e, &(setup){ 0 });
	park_numbered(1, COUNT);
	proc r = start_slow("50");
	proc_signal(&r, SIGINT);
	cr_expect_eq(proc_wait(&r, SOON_MS), 3);
	int64_t sent = env_ready(&e, e.queue);
	(void) snprintf(said, sizeof(said), "%lld of %d parked message(s) replayed", (long long) sent, (int) COUNT);
	cr_expect(proc_said(&r, said) && proc_said(&r, "stopped"));
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT - sent);
	take_all();
	arrived_check(&got, 1, COUNT, 1, 1);
}

/* The same command continues the replay. */
Test(replay, the_broker_hangs_up_in_the_middle, GATE)
{
	enum { COUNT = 500 };
	static gate door;
	consumer_open(&e, &(setup){ 0 });
	park_numbered(1, COUNT);
	gate_start(&door, e.settings.rabbitmq.port);
	int64_t port = e.settings.rabbitmq.port;
	e.settings.rabbitmq.port = door.port;
	consumer_config(&e, &(setup){ 0 });
	e.settings.rabbitmq.port = port;
	gate_set(&door, true);
	proc r = start_slow("3"); /* all that is sent during a stall of the broker may come twice */
	gate_set(&door, false);
	cr_expect_eq(proc_wait(&r, SOON_MS), 1);
	cr_expect(proc_said(&r, "the rest stays parked: run it again"));
	gate_set(&door, true);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) + env_ready(&e, e.queue) >= COUNT);
	RUN(0, "replay", "--yes");
	gate_stop(&door);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 1, COUNT, 1, 2);
	cr_expect_leq(got.count, COUNT + 20, "%zu came twice", got.count - COUNT);
}

Test(replay, a_hundred_lines_and_no_more)
{
	consumer_open(&e, &(setup){ 0 });
	park_numbered(1, 150);
	RUN(0, "replay");
	cr_expect_eq(lines_with("would replay"), 100);
	cr_expect(printed("\n...\n150 of 150 parked"), "%s", output);
	RUN(0, "replay", "--verbose");
	cr_expect_eq(lines_with("would replay"), 150);
}

/* --- corrected ------------------------------------------------------------------------------------ */

static const char *write_body(const char *text)
{
	static char path[300];
	(void) snprintf(path, sizeof(path), "%s/%s.body", e.dir, e.name);
	FILE *f = fopen(path, "w");
	cr_assert(f != NULL && fputs(text, f) >= 0 && fclose(f) == 0);
	return path;
}

static amqp_table_entry_t number_header(const char *name, int value)
{
	amqp_table_entry_t header = { .key = amqp_cstring_bytes(name) };
	header.value.kind = AMQP_FIELD_KIND_I32;
	header.value.value.i32 = value;
	return header;
}

/* The text of edit N, from 0. */
static const char *edit_of(const relmq__msg *m, int n)
{
	const amqp_field_value_t *v = relmq__msg_header(m, "x-relmq-edited");
	cr_assert(v != NULL && v->kind == AMQP_FIELD_KIND_ARRAY && v->value.array.num_entries > n);
	return text_of(v->value.array.entries[n].value.bytes);
}

static void expect_edit(const char *text, const char *part)
{
	cr_expect_not_null(strstr(text, part), "no '%s' in: %s", part, text);
}

Test(replay, corrected, QUICK)
{
	const amqp_table_entry_t shop = number_header("shop", 7);
	char *body = (char *) "{\"amount\":1000,\"to\":\"anna\"}";
	consumer_open(&e, &(setup){ 0 });
	note one = {
		.id = "order-1", .key = "anna", .order = "reject", .header = &shop, .body = { strlen(body), body }
	};
	put(&e, parked(&e), &one, 1);
	const char *file = write_body("{\"amount\":10.50,\"to\":\"anna\"}\n");
	RUN(0, "replay", "--edit", file, "order-1");
	cr_expect(printed("edited: ") && printed("would be replayed"), "%s", output);
	RUN(0, "replay", "--yes", "--edit", file, "--header", "shop=8", "--header", "new=a=b", "--no-header",
	    "x-test-verdict", "--why", "ticket 17", "order-1");
	queue_take(&e, e.queue, &got);
	cr_assert_eq(got.count, 1);
	const relmq__msg *m = got.msgs[0];
	cr_expect_str_eq(text_of(m->props.message_id), "order-1");
	cr_expect_str_eq(
	    text_of(m->body), "{\"amount\":10.50,\"to\":\"anna\"}", "without the newline that editors add");
	cr_expect_eq(relmq__msg_header_int(m, "shop", 0), 8, "a number stays one");
	cr_expect_str_eq(header_of(m, "new"), "a=b");
	cr_expect_null(relmq__msg_header(m, "x-test-verdict"));
	cr_expect_str_eq(header_of(m, "x-relmq-key"), "anna");
	const char *said = edit_of(m, 0);
	expect_edit(said, "@");
	expect_edit(said, "\"1000\" to \"10.50\"");
	expect_edit(said, "{\"shop\":7} to {\"shop\":8}");
	expect_edit(said, "{\"x-test-verdict\":\"reject\"} taken off");
	expect_edit(said, "why: \"ticket 17\"");
}

Test(replay, corrections_that_cannot_be, QUICK)
{
	const amqp_table_entry_t shop = number_header("shop", 7);
	consumer_open(&e, &(setup){ 0 });
	put(&e, parked(&e), &(note){ .id = "a", .header = &shop }, 1);
	const char *file = write_body("a");
	RUN(1, "replay", "--yes", "--edit", file, "a");
	cr_expect(printed("is what the body is already"), "%s", output);
	RUN(1, "replay", "--yes", "--header", "shop=seven", "a");
	RUN(1, "replay", "--yes", "--no-header", "nothing", "a");
	RUN(1, "replay", "--yes", "--header", "x-relmq-attempt=1", "a");
	RUN(1, "replay", "--yes", "--edit", "/no/such/file", "a");
	RUN(2, "replay", "--yes", "--edit", file);
	RUN(2, "replay", "--yes", "--edit", file, "a", "b");
	RUN(2, "replay", "--yes", "--header", "shop", "a");
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	cr_expect_eq(env_ready(&e, e.queue), 0);
}

/* Neither the message's earlier attempts nor the consumer crashes that it caused count after the replay. */
Test(replay, what_killed_its_consumers_is_corrected_and_done_once)
{
	consumer_open(&e, &(setup){ .queue = "\"max_attempts\":2" });
	put(&e, e.queue, &(note){ .id = "mean", .order = "abort" }, 1);
	for (int64_t end = now_ms() + (int64_t) SOON_MS * RELMQ_TEST_SLOWER; env_ready(&e, parked(&e)) == 0;) {
		proc p = consumer_start(&e, NULL);
		EVENTUALLY(SOON_MS, !proc_running(&p) || env_ready(&e, parked(&e)) == 1);
		if (p.pid != 0)
			consumer_stop(&p);
		cr_assert_lt(now_ms(), end, "it was not parked");
	}
	RUN(0, "replay", "--yes", "--no-header", "x-test-verdict", "mean");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects_of(&e, "mean") == 1);
	consumer_stop(&p);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
	cr_expect_eq(env_ready(&e, e.queue), 0);
}

/* --- killed -------------------------------------------------------------------------------------------- */

/* After a kill at any fail point no message is lost, and the same command finishes the work. */
static void is_killed_at(const char *fail, char *const *args, int count)
{
	proc r = env_start(&e, "relmq parked", fail, args);
	cr_assert_eq(proc_wait(&r, SOON_MS), 128 + SIGKILL, "%s", fail);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) + env_ready(&e, e.queue) >= count);
	r = env_start(&e, "relmq parked", NULL, args);
	int status = proc_wait(&r, SOON_MS);
	cr_expect(status == 0 || env_ready(&e, parked(&e)) == 0, "%s: %d", fail, status);
	take_all();
	arrived_check(&got, 1, count, 1, 2);
}

Test(replay, killed_at_any_line)
{
	static const char *const points[] = { "dlx.decided=kill@4", "dlx.sent=kill@4", "dlx.replayed=kill@4",
		"dlx.given_back=kill" };
	char *all[] = { "replay", "--yes", NULL };
	consumer_open(&e, &(setup){ 0 });
	for (size_t i = 0; i < sizeof(points) / sizeof(points[0]); i++) {
		park_numbered(1, 10);
		is_killed_at(points[i], all, 10);
		cr_expect_eq(env_ready(&e, parked(&e)), 0);
		arrived_free(&got);
	}
}

/* The old or the edited message always exists, and the edited message records its edit. */
Test(replay, a_correction_that_is_killed_at_any_line)
{
	static const char *const points[] = { "dlx.decided=kill", "dlx.sent=kill", "dlx.replayed=kill",
		"dlx.given_back=kill" };
	char *edits[] = { "replay", "--yes", "--header", "x-test-verdict=", "m-000001", NULL };
	consumer_open(&e, &(setup){ 0 });
	for (size_t i = 0; i < sizeof(points) / sizeof(points[0]); i++) {
		put_numbered(&e, parked(&e), 1, 1, 1, "reject");
		is_killed_at(points[i], edits, 1);
		for (size_t n = 0; n < got.count; n++)
			cr_expect(relmq__msg_header(got.msgs[n], "x-relmq-edited") != NULL &&
			        header_of(got.msgs[n], "x-test-verdict")[0] == '\0',
			    "%s", points[i]);
		arrived_free(&got);
	}
}
