/* tests/integration/handlers/test_sql_consumer.c - the sql kind through relmq-consumer: a refused start, hostile
 * messages, and the unchanged example of examples/sql. */
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "settings/config.h"
#include "support/consumer/testconsumer.h"
#include "support/outbox/testoutbox.h"

static env e;

static void close_env(void)
{
	consumer_close(&e);
}

TestSuite(sql_consumer, .fini = close_env, .timeout = 120);

/* --- the start -------------------------------------------------------------------------------- */

typedef struct wrong {
	char handler[300], what[100];
} wrong;

ParameterizedTestParameters(sql_consumer, wrong_statement_ends_the_consumer)
{
	static wrong all[] = {
		{ "\"statements\":[\"INSERT INTO effects (id) VALUES (:msg_id)\","
		  "\"INSERT INTO nowhere VALUES (:type)\",\"DO +\"]",
		    "statement 3: error 1064: " },
		{ "\"when\":[{\"type\":\"a\",\"statements\":[\"INSERT INTO effects (id) VALUS (1)\"]}]",
		    "type \"a\", statement 1: error 1064: " },
		{ "\"statements\":[\"INSERT INTO effects (id) VALUES (:msgid)\"]",
		    "statement 1: unknown parameter :msgid" },
		{ "\"statements\":[\"DO 1\",{\"sql\":\"CALL p()\",\"changes\":\"required\"}]",
		    "statement 2: \"changes\": \"required\" needs an INSERT" },
	};
	return cr_make_param_array(wrong, all, sizeof(all) / sizeof(all[0]));
}

/* The consumer exits before any message loses an attempt; one line names the queue and the statement. */
ParameterizedTest(wrong *w, sql_consumer, wrong_statement_ends_the_consumer)
{
	char handler[400], what[300];
	(void) snprintf(handler, sizeof(handler), "{\"kind\":\"sql\",%s}", w->handler);
	consumer_open(&e, &(setup){ .handler = handler, .consumer = "\"workers\":4" });
	put_numbered(&e, e.queue, 1, 5, 1, NULL);
	proc p = consumer_start(&e, NULL);
	cr_assert_eq(proc_wait(&p, SOON_MS), 2);
	char *log = proc_log(&p);
	(void) snprintf(what, sizeof(what), "queue %s: %s", e.queue, w->what);
	char *line = strstr(log, what);
	cr_assert_not_null(line, "%s", log);
	cr_assert_null(strstr(line, "Z error "), "%s", log);
	cr_assert_null(strstr(log, "Z warn "), "%s", log);
	free(log);
	cr_assert_eq(env_ready(&e, e.queue), 5, "nothing may be taken or lost");
}

/* --- hostile messages ------------------------------------------------------------------------- */

#define BYTES(literal)                                                \
	{                                                             \
		.len = sizeof(literal) - 1, .bytes = (char *) literal \
	}
enum { DEEP = 1000, HUGE = 4 << 20 }; /* RabbitMQ 4 takes up to 16 MiB */

/* With its default packet limit MySQL accepts every message that RabbitMQ does. */
static void small_packets(void)
{
	admin_sql(&e, "SET GLOBAL max_allowed_packet = 4194304");
}

static void default_packets(void)
{
	admin_sql(&e, "SET GLOBAL max_allowed_packet = DEFAULT");
}

/* `head`, `count` times `fill`, `tail`. */
static amqp_bytes_t build(const char *head, const char *fill, size_t count, const char *tail)
{
	relmq__buf b = { 0 };
	relmq__buf_adds(&b, head);
	for (size_t i = 0; i < count; i++)
		relmq__buf_adds(&b, fill);
	relmq__buf_adds(&b, tail);
	cr_assert(!b.failed);
	return (amqp_bytes_t){ b.len, b.data };
}

/* The message is parked with this reason and its original bytes. */
static void expect_parked(const arrived *got, const note *n, const char *reason)
{
	for (size_t i = 0; i < got->count; i++) {
		const relmq__msg *msg = got->msgs[i];
		if (!bytes_are(msg->props.message_id, n->id))
			continue;
		cr_expect_not_null(strstr(header_of(msg, "x-relmq-reason"), reason), "%s: %s", n->id,
		    header_of(msg, "x-relmq-reason"));
		cr_expect(msg->body.len == n->body.len && memcmp(msg->body.bytes, n->body.bytes, n->body.len) == 0,
		    "%s is not what was sent", n->id);
		return;
	}
	cr_expect_fail("%s is not parked", n->id);
}

/* Each malformed or oversized payload takes effect, or is parked at once with a reason. The other messages of the
 * batch take effect, and the process survives. */
Test(sql_consumer, hostile_payloads, .fini = default_packets)
{
	const note bad[] = {
		{ .id = "no utf-8", .body = BYTES("{\"n\":1,\"s\":\"\xff\xfe\x80\"}") },
		{ .id = "no json", .body = BYTES("\xff\xfe\x80\0") },
		{ .id = "empty", .hollow = true, .body = BYTES("") },
		{ .id = "nul", .body = BYTES("{\"n\":1,\"s\":\"x\"}\0") },
		{ .id = "twice", .body = BYTES("{\"n\":1,\"s\":\"x\",\"n\":100}") },
		{ .id = "missing", .body = BYTES("{\"n\":1}") },
		{ .id = "deep", .body = build("{\"n\":1,\"s\":", "[", DEEP, "") },
		{ .id = "huge", .body = build("{\"n\":1,\"s\":\"", "0123456789abcdef", HUGE / 16, "\"}") },
	};
	static const char *const reasons[] = { "a string is not UTF-8", "payload is not JSON", "it is empty",
		"something stands behind", "statement 1: :payload.n is there twice",
		"statement 1: :payload.s is missing", "nested too deep", "max_allowed_packet" };
	enum { BAD = sizeof(bad) / sizeof(bad[0]) };
	const note good[] = {
		{ .id = "quotes", .body = BYTES("{\"n\":1,\"s\":\"'); DROP TABLE s; -- \\\\\"}") },
		{ .id = "nul inside", .body = BYTES("{\"n\":2,\"s\":\"a\\u0000b\"}") },
		{ .id = "huge aside",
		    .body = build("{\"n\":3,\"s\":\"x\",\"t\":\"", "0123456789abcdef", HUGE / 16, "\"}") },
	};
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1",
	        .handler = "{\"kind\":\"sql\",\"missing\":\"reject\",\"statements\":"
	                   "[\"INSERT INTO s (id, n, s) VALUES (:msg_id, :payload.n, :payload.s)\"]}" });
	env_sql(&e, "CREATE TABLE s (id VARBINARY(99), n INT, s LONGBLOB)");
	small_packets();
	put(&e, e.queue, good, 2);
	put(&e, e.queue, bad, BAD);
	put(&e, e.queue, good + 2, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(60000, env_ready(&e, parked(&e)) == BAD);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM s") == 3);
	consumer_stop(&p);
	cr_expect_eq(consumer_total(&p, "retried"), 0);
	cr_expect_eq(env_number(&e, "SELECT COUNT(DISTINCT id, n) FROM s"), 3);
	cr_expect_eq(env_number(&e, "SELECT s = X'610062' FROM s WHERE n = 2"), 1);
	arrived got = { 0 };
	queue_take(&e, parked(&e), &got);
	for (size_t i = 0; i < BAD; i++)
		expect_parked(&got, &bad[i], reasons[i]);
	arrived_free(&got);
	free(bad[BAD - 1].body.bytes);
	free(bad[BAD - 2].body.bytes);
	free(good[2].body.bytes);
}

/* --- required changes ------------------------------------------------------------------------- */

/* The stock runs out in the middle of a batch. The first statement of each refused message is rolled back. */
Test(sql_consumer, orders_beyond_the_stock_are_parked_at_once, QUICK)
{
	consumer_open(&e,
	    &(setup){ .queue = "\"max_attempts\":1",
	        .handler = "{\"kind\":\"sql\",\"statements\":[\"INSERT INTO sold VALUES (:msg_id)\","
	                   "{\"sql\":\"UPDATE stock SET n = n - 1 WHERE n > 0\",\"changes\":\"required\"}]}" });
	env_sql(&e, "CREATE TABLE sold (id VARBINARY(99))");
	env_sql(&e, "CREATE TABLE stock (n INT)");
	env_sql(&e, "INSERT INTO stock VALUES (13)");
	put_numbered(&e, e.queue, 1, 20, 1, NULL);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(60000, env_ready(&e, parked(&e)) == 7);
	consumer_stop(&p);
	cr_expect_eq(consumer_total(&p, "retried"), 0);
	cr_expect_eq(env_number(&e, "SELECT n FROM stock"), 0);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM sold"), 13);
	cr_expect_eq(env_number(&e, "SELECT MAX(id) = 'm-000013' FROM sold"), 1);
	arrived got = { 0 };
	queue_take(&e, parked(&e), &got);
	expect_parked(&got, &(note){ .id = "m-000014", .body = BYTES("m-000014") },
	    "statement 2 changed no row: UPDATE stock SET n = n - 1 WHERE n > 0");
	arrived_free(&got);
}

/* --- the example ------------------------------------------------------------------------------ */

static char *example(const char *name)
{
	char path[300];
	relmq__error err;
	relmq__buf text = { 0 };
	(void) snprintf(path, sizeof(path), "%s/examples/sql/%s", RELMQ_SOURCE_DIR, name);
	cr_assert_eq(relmq__config_file_text(path, 1 << 20, &text, &err), RELMQ_OK, "%s", err.text);
	relmq__buf_add(&text, "", 1);
	return text.data;
}

/* Statement by statement, as a client does. */
static void run_example(const char *name)
{
	char *text = example(name), *rest = text, *end;
	for (; (end = strstr(rest, ";\n")) != NULL; rest = end + 2) {
		*end = '\0';
		env_sql(&e, "%s", rest);
	}
	cr_assert_str_eq(rest, "", "%s does not end with a statement", name);
	free(text);
}

/* Only the servers' addresses differ from the example. */
static void configure_example(void)
{
	char *text = example("relmq.json"), *end = strrchr(text, '}');
	cr_assert(text[0] == '{' && end != NULL);
	*end = '\0';
	env_config(&e, "%s", text + 1);
	free(text);
}

/* The example's queues have fixed names, so an earlier run may have left messages in them. */
static void delete_queues(void)
{
	static const char *const queues[] = { "orders", "orders.parked", "invoices", "invoices.parked" };
	for (size_t i = 0; i < sizeof(queues) / sizeof(queues[0]); i++)
		env_delete_queue(&e, queues[i]);
}

static void close_example(void)
{
	delete_queues();
	env_close(&e);
}

TestSuite(sql_example, .fini = close_example, .timeout = 120);

/* examples/sql as it stands: an order comes in, a reservation and an invoice come out. */
Test(sql_example, runs_as_it_stands)
{
	env_open(&e);
	delete_queues();
	configure_example();
	run_example("schema.sql");
	cr_assert_eq(env_run(&e, NULL, DECLARE, NULL), 0);
	proc publisher = relay_start(&e, NULL);
	proc consumer = consumer_start(&e, NULL);
	run_example("message.sql");
	EVENTUALLY(
	    SOON_MS, env_number(&e, "SELECT COUNT(*) FROM invoices WHERE order_id = 4711 AND total = 19.90") == 1);
	cr_assert_eq(env_number(&e,
	                 "SELECT COUNT(*) FROM reservations WHERE order_id = 4711 AND total = 19.90"
	                 " AND customer = 'Zo\xc3\xab'"),
	    1);
	EVENTUALLY(10000, outbox_rows(&e) == 0);
	consumer_stop(&consumer);
	cr_assert_eq(proc_stop(&publisher, SOON_MS), 0);
	cr_assert_eq(consumer_total(&consumer, "effects"), 2);
}
