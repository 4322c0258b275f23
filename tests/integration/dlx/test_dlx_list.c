/* test_dlx_list.c - relmq parked list and show: the filters, and the output for people and scripts. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "mq/topology.h"
#include "records/message/pattern.h"
#include "support/consumer/testdlx.h"
#include "support/outbox/testoutbox.h"

static env e;

static void close_env(void)
{
	free(output);
	consumer_close(&e);
}

TestSuite(dlx_list, .fini = close_env, .timeout = 60);

#define BYTES(literal)                                                \
	{                                                             \
		.len = sizeof(literal) - 1, .bytes = (char *) literal \
	}

enum { WORDS = 6 };
typedef char *const words[WORDS + 1]; /* ended by NULL */

/* Runs relmq parked COMMAND with these words, and keeps the output. */
static int run_command(const char *command, char *const *args)
{
	char *all[WORDS + 2] = { (char *) (uintptr_t) command };
	for (int i = 0; i < WORDS && args[i] != NULL; i++)
		all[i + 1] = args[i];
	free(output);
	return env_run(&e, &output, "relmq parked", all);
}

#define COMMAND(status, command, ...) cr_assert_eq(run_command(command, (words){ __VA_ARGS__ }), status, "%s", output)

static int lines(void)
{
	int n = 0;
	for (const char *c = output; *c != '\0'; c++)
		n += *c == '\n';
	return n;
}

static amqp_table_entry_t text_header(const char *name, const char *value)
{
	amqp_table_entry_t header = { .key = amqp_cstring_bytes(name) };
	header.value.kind = AMQP_FIELD_KIND_UTF8;
	header.value.value.bytes = amqp_cstring_bytes(value);
	return header;
}

static amqp_table_entry_t number_header(const char *name, int64_t value)
{
	amqp_table_entry_t header = { .key = amqp_cstring_bytes(name) };
	header.value.kind = AMQP_FIELD_KIND_I64;
	header.value.value.i64 = value;
	return header;
}

/* --- which of them ----------------------------------------------------------------------------- */

static void park_different_ones(void)
{
	const int64_t now_us = (int64_t) time(NULL) * 1000000;
	const amqp_table_entry_t why = text_header("x-relmq-reason", "no such customer: 17"),
	                         often = number_header("x-relmq-attempt", 5),
	                         old = number_header("x-relmq-created-us", now_us - 7200000000),
	                         young = number_header("x-relmq-created-us", now_us - 60000000);
	const note notes[] = { { .id = "why", .header = &why }, { .id = "often", .header = &often },
		{ .id = "old", .header = &old }, { .id = "young", .header = &young }, { .id = "keyed", .key = "anna" },
		{ .id = "typed", .type = BYTES("order") }, { .id = "-dash" } };
	put(&e, parked(&e), notes, sizeof(notes) / sizeof(notes[0]));
}

/* "why often ", from one JSON object a line. */
static const char *ids(void)
{
	static char all[200];
	all[0] = '\0';
	for (const char *at = output; (at = strstr(at, "{\"id\":\"")) != NULL;) {
		at += strlen("{\"id\":\"");
		size_t end = strlen(all);
		(void) snprintf(all + end, sizeof(all) - end, "%.*s ", (int) strcspn(at, "\""), at);
	}
	return all;
}

static const struct {
	words args;
	const char *ids;
} filters[] = {
	{ { NULL }, "why often old young keyed typed -dash " },
	{ { (char *) "--reason", (char *) "such customer" }, "why " },
	{ { (char *) "--attempts", (char *) "5" }, "often " },
	{ { (char *) "--older", (char *) "1h" }, "old " },
	{ { (char *) "--newer=1h" }, "young " },
	{ { (char *) "--key", (char *) "anna" }, "keyed " },
	{ { (char *) "--type=order" }, "typed " },
	{ { (char *) "--limit", (char *) "2" }, "why often " },
	{ { (char *) "typed", (char *) "why" }, "why typed " },
	{ { (char *) "--", (char *) "-dash" }, "-dash " },
	{ { (char *) "--key=", (char *) "--limit=1", (char *) "--older=1h" }, "old " },
	{ { (char *) "--key=anna", (char *) "--type=order" }, "" },
};

static const struct {
	words args;
	const char *said;
} mistakes[] = {
	{ { (char *) "--older", (char *) "soon" }, "--older takes a duration such as 90s, 5m or 3d" },
	{ { (char *) "--newer=0s" }, "--newer takes a duration" },
	{ { (char *) "--limit", (char *) "0" }, "--limit takes a number from 1 up, not 0" },
	{ { (char *) "--limit", (char *) "99999999999999999999" }, "--limit takes a number" },
	{ { (char *) "--attempts=-1" }, "--attempts takes a number from 1 up, not -1" },
	{ { (char *) "--key" }, "--key needs a value" },
	{ { (char *) "--by" }, "--by needs a value" },
	{ { (char *) "--colour=red" }, "no such option here: --colour=red" },
	{ { (char *) "--by", (char *) "size" }, "--by takes reason, type, queue or key, not size" },
};

Test(dlx_list, filters, QUICK)
{
	consumer_open(&e, &(setup){ 0 });
	park_different_ones();
	for (size_t i = 0; i < sizeof(filters) / sizeof(filters[0]); i++) {
		char *args[WORDS + 1] = { (char *) "--json" };
		for (int a = 0; a < WORDS - 1; a++)
			args[a + 1] = filters[i].args[a];
		cr_assert_eq(run_command("list", args), 0, "%s", output);
		cr_expect_str_eq(ids(), filters[i].ids, "case %zu: %s", i, output);
		EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 7);
	}
	for (size_t i = 0; i < sizeof(mistakes) / sizeof(mistakes[0]); i++) {
		cr_expect_eq(run_command("list", mistakes[i].args), 2, "%s", output);
		cr_expect(printed(mistakes[i].said) && lines() == 1, "case %zu: %s", i, output);
	}
}

/* --- what is told ------------------------------------------------------------------------------- */

Test(dlx_list, a_table_or_lines_of_json)
{
	const amqp_table_entry_t why = text_header("x-relmq-reason", "no \"such\" customer");
	consumer_open(&e, &(setup){ 0 });
	put(&e, parked(&e),
	    (note[]){ { .id = "0192f3ab-9c00-7000-8000-000000000001-and-more",
	                  .key = "anna",
	                  .type = BYTES("order"),
	                  .header = &why },
	        { .id = "\xff\xfe", .body = BYTES("four") } },
	    2);
	COMMAND(0, "list", NULL);
	cr_expect(printed("0192f3ab-9c00-7000-8000-000000000001-and-more  anna "), "%s", output);
	cr_expect(printed("  no \"such\" customer\n") && printed("\n2 parked message(s)\n"));
	cr_expect(!printed("QUEUE"), "there is one queue: %s", output);
	COMMAND(0, "list", (char *) "--key=anna");
	cr_expect(printed("\n1 of 2 parked message(s)\n"), "%s", output);
	COMMAND(0, "list", (char *) "--json");
	cr_expect_eq(lines(), 2, "%s", output); /* each once */
	cr_expect(printed("{\"id\":\"0192f3ab-9c00-7000-8000-000000000001-and-more\",\"key\":\"anna\","
	                  "\"type\":\"order\",\"queue\":\""));
	cr_expect(printed("\",\"exchange\":null,\"routing_key\":null,\"attempts\":1,\"age_s\":null,"
	                  "\"reason\":\"no \\\"such\\\" customer\",\"body_bytes\":45}\n"),
	    "%s", output);
	cr_expect(printed("{\"id\":\"0xfffe\",") && printed("\"body_bytes\":4}\n"), "%s", output);
}

/* The sum covers all queues, even if the walk ends in the first. A missing queue does not stop the others. */
Test(dlx_list, several_queues)
{
	char other[100], parking[120], ladder[200];
	consumer_open(&e, &(setup){ 0 });
	(void) snprintf(other, sizeof(other), "%s.b", e.queue);
	(void) snprintf(parking, sizeof(parking), "%s.parked", other);
	(void) snprintf(ladder, sizeof(ladder), "\"queue\":\"%s\"},{\"work_queue\":\"own\"", other);
	consumer_config(&e, &(setup){ .ladder = ladder });
	env_declare(&e, parking, NULL);
	put(&e, parking, &(note){ .id = "one" }, 1);
	put(&e, parked(&e), (note[]){ { .id = "two" }, { .id = "three" } }, 2);
	COMMAND(0, "list", (char *) "--limit=1");
	cr_expect(printed("QUEUE") && printed("one ") && printed("\n1 of 3 parked message(s)\n"), "%s", output);
	COMMAND(0, "list", (char *) "--queue", other);
	cr_expect(!printed("QUEUE") && printed("\n1 parked message(s)\n"), "%s", output);
	env_delete_queue(&e, parking);
	COMMAND(1, "list", NULL);
	cr_expect(printed("\n2 parked message(s)\n") && printed(parking) && printed("run `relmq setup"), "%s", output);
}

/* Reasons that differ in an order number form one group. Reasons that differ in a code do not. */
Test(dlx_list, how_many_of_each, QUICK)
{
	enum { COUNT = 5 };
	static const char *const reasons[COUNT] = { "no order 4200017", "HTTP 503", "no order 4200018", "HTTP 404",
		"no order 0192f3ab-9c00-7000" };
	amqp_table_entry_t headers[COUNT];
	note notes[COUNT] = { 0 };
	consumer_open(&e, &(setup){ 0 });
	for (int i = 0; i < COUNT; i++) {
		headers[i] = text_header("x-relmq-reason", reasons[i]);
		notes[i] = (note){ .id = reasons[i], .key = i < 2 ? "anna" : "bob", .header = &headers[i] };
	}
	put(&e, parked(&e), notes, COUNT);
	COMMAND(0, "list", (char *) "--by", (char *) "reason");
	char groups[400];
	(void) snprintf(groups, sizeof(groups),
	    "   COUNT  OLDEST  NEWEST  GROUP             REASON\n"
	    "       3  ?       ?       %016llx  no order *\n"
	    "       1  ?       ?       %016llx  HTTP 404\n"
	    "       1  ?       ?       %016llx  HTTP 503\n"
	    "5 parked message(s); --group GROUP selects one line\n",
	    (unsigned long long) relmq__pattern_of(reasons[0]).group,
	    (unsigned long long) relmq__pattern_of(reasons[3]).group,
	    (unsigned long long) relmq__pattern_of(reasons[1]).group);
	cr_expect_str_eq(output, groups);
	COMMAND(0, "list", (char *) "--by=key", (char *) "--json", (char *) "--reason=order");
	cr_expect_str_eq(output,
	    "{\"key\":\"bob\",\"count\":2,\"oldest_s\":null,\"newest_s\":null}\n"
	    "{\"key\":\"anna\",\"count\":1,\"oldest_s\":null,\"newest_s\":null}\n");
}

/* --- show ----------------------------------------------------------------------------------------- */

static void expect(const char *start, const char *middle, const char *end)
{
	char line[400];
	(void) snprintf(line, sizeof(line), "%s%s%s", start, middle, end);
	cr_expect(printed(line), "no \"%s\" in:\n%s", line, output);
}

Test(dlx_list, groups_without_room_are_told, QUICK)
{
	consumer_open(&e, &(setup){ 0 });
	put_numbered(&e, parked(&e), 1, 5, 5, NULL);
	proc p = env_start(&e, "relmq parked", "dlx.groups_max=3", (char *[]){ "list", "--by", "key", NULL });
	cr_expect_eq(proc_wait(&p, 30000), 1);
	cr_expect(proc_said(&p, "2 message(s) are in none"));
}

Test(dlx_list, show_tells_where_it_came_from)
{
	consumer_open(&e, &(setup){ .queue = "\"max_attempts\":2" });
	put(&e, e.queue, &(note){ .id = "a", .order = "retry" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(10000, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&p);
	COMMAND(0, "show", (char *) "a");
	expect("failed in    ", e.queue, "\n");
	expect("published to default exchange, routing key ", e.queue, "\n");
	expect("attempts     2\n", "", "");
}

/* A consumer other than relmq rejects a message, and the broker parks it. */
static void let_the_broker_park(const char *id)
{
	uint64_t tag = 0;
	relmq__error err;
	amqp_table_entry_t args[3] = { text_header("x-queue-type", "quorum"), text_header("x-dead-letter-exchange", ""),
		text_header("x-dead-letter-routing-key", parked(&e)) };
	env_declare(&e, parked(&e), NULL);
	cr_assert_eq(relmq__queue_declare(&e.mq, e.queue, (amqp_table_t){ 3, args }, &err), RELMQ_OK, "%s", err.text);
	put(&e, e.queue, &(note){ .id = id }, 1);
	relmq__msg *msg = env_get_unacked(&e, e.queue, &tag);
	cr_assert_not_null(msg);
	relmq__msg_free(msg);
	cr_assert_eq(amqp_basic_reject(e.mq.state, RELMQ__CHANNEL, tag, 0), AMQP_STATUS_OK);
	EVENTUALLY(10000, env_ready(&e, parked(&e)) == 1);
}

Test(dlx_list, show_tells_why_the_broker_parked_it)
{
	consumer_open(&e, &(setup){ .undeclared = true });
	let_the_broker_park("a");
	COMMAND(0, "show", (char *) "a");
	expect("reason       rejected: a consumer refused it and left no reason\n", "", "");
	expect("published to default exchange, routing key ", e.queue, "\n");
}

static const struct {
	words args;
	const char *printed;
} bodies[] = {
	{ { (char *) "json" },
	    "body         49 bytes\n{\n  \"price\": 19.990,\n"
	    "  \"id\": 18446744073709551615,\n  \"n\": []\n}\n" },
	{ { (char *) "json", (char *) "--body=text" },
	    "bytes\n{\"price\":19.990,\"id\":18446744073709551615,\"n\":[]}\n" },
	{ { (char *) "json", (char *) "--body", (char *) "hex" }, "bytes, in hex\n7b227072696365223a" },
	{ { (char *) "binary" }, "body         5 bytes, in hex\n000d0aff41\n" },
	{ { (char *) "binary", (char *) "--body=text" }, "bytes\n\\x00\\x0d\n\\xffA\n" },
	{ { (char *) "binary", (char *) "--body=json" },
	    "bytes, in hex, and no JSON: no JSON value (byte 0)\n000d0aff41\n" },
	{ { (char *) "binary", (char *) "--json" }, ",\"body_base64\":\"AA0K/0E=\"}\n" },
	{ { (char *) "json", (char *) "--json" }, "\"body\":\"{\\\"price\\\":19.990," },
};

Test(dlx_list, show_the_body)
{
	static const char raw[] = "\0\r\n\xff"
	                          "A";
	consumer_open(&e, &(setup){ 0 });
	put(&e, parked(&e),
	    (note[]){ { .id = "json", .body = BYTES("{\"price\":19.990,\"id\":18446744073709551615,\"n\":[]}") },
	        { .id = "binary",
	            .body = BYTES("\0\r\n\xff"
	                          "A") } },
	    2);
	for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
		cr_assert_eq(run_command("show", bodies[i].args), 0, "%s", output);
		expect(bodies[i].printed, "", "");
	}
	COMMAND(0, "show", (char *) "binary", (char *) "--body=raw");
	cr_expect_arr_eq(output, raw, sizeof(raw), "the bytes, and nothing behind them");
	COMMAND(2, "show", (char *) "binary", (char *) "--body=xml");
	cr_expect(printed("--body takes text, json, hex or raw, not xml") && lines() == 1);
	COMMAND(2, "show", NULL);
}

Test(dlx_list, show_several_of_one_id)
{
	consumer_open(&e, &(setup){ 0 });
	put(&e, parked(&e),
	    (note[]){ { .id = "a", .body = BYTES("first") }, { .id = "b" }, { .id = "a", .body = BYTES("second") } },
	    3);
	COMMAND(0, "show", (char *) "a");
	cr_expect(printed("\nfirst\n") && printed("\nsecond\n") && printed("\n2 parked messages\n"));
	COMMAND(1, "show", (char *) "a", (char *) "--body=raw");
	cr_expect(printed("2 parked messages are meant") && lines() == 1, "%s", output);
	COMMAND(0, "show", (char *) "a", (char *) "--body=raw", (char *) "--limit=1");
	cr_expect_str_eq(output, "first");
}
