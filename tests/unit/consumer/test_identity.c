/* test_identity.c - ids of messages that came without one: the same each time, whole, or none. */
#include <criterion/criterion.h>
#include <string.h>

#include "consumer/delivery/identity.h"
#include "mq/table.h"

#define BYTES(literal)    literal, sizeof(literal) - 1
#define FIFTY             "12345678901234567890123456789012345678901234567890"
#define LONGEST           FIFTY FIFTY FIFTY FIFTY FIFTY "12345"
#define EVENT(source, id) "{\"specversion\":\"1.0\",\"type\":\"t\",\"source\":\"" source "\",\"id\":\"" id "\"}"

static relmq__error err;

static relmq_delivery *deliver(const char *headers, const void *body, size_t len)
{
	char why[100];
	amqp_basic_properties_t props = { ._flags = AMQP_BASIC_HEADERS_FLAG };
	relmq__msg *m = relmq__msg_new();
	cr_assert_not_null(m);
	cr_assert(relmq__table_from_json(m, headers, strlen(headers), &props.headers, why, sizeof(why)), "%s", why);
	cr_assert(relmq__msg_set_props(m, &props));
	cr_assert(relmq__msg_set_body(m, body, len));
	relmq_delivery *d = relmq__delivery_new(m);
	cr_assert_not_null(d);
	return d;
}

static const struct {
	const char *from, *headers, *body;
	size_t len;
	const char *id; /* NULL: none, and `why` is in the reason */
	size_t id_len;
	const char *why;
} cases[] = {
	{ "header.x-id", "{\"x-id\":\"a b\"}", BYTES("no JSON"), BYTES("a b"), NULL },
	{ "header.x-id", "{\"x-id\":-17}", BYTES(""), BYTES("-17"), NULL },
	{ "header.x.y", "{\"x.y\":\"" LONGEST "\"}", BYTES(""), BYTES(LONGEST), NULL },
	{ "payload.id", "{}", BYTES("{\"id\":\"A-1\"}"), BYTES("A-1"), NULL },
	{ "payload.id", "{}", BYTES("{\"id\":18446744073709551616}"), BYTES("18446744073709551616"), NULL },
	{ "payload.id", "{}", BYTES("{\"id\":1.50}"), BYTES("1.50"), NULL },
	{ "payload.a[1].\"b c\"", "{}", BYTES("{\"a\":[0,{\"b c\":7}]}"), BYTES("7"), NULL },
	{ "payload[0]", "{}", BYTES("[\"x\"]"), BYTES("x"), NULL },
	{ "payload.id", "{}", BYTES("{\"id\":\"\\u00e9\\u0000\"}"), BYTES("\xc3\xa9\0"), NULL },
	{ "payload.id", "{}", BYTES("{\"id\":\"" LONGEST "\"}"), BYTES(LONGEST), NULL },

	{ "", "{}", BYTES("{}"), NULL, 0, "no message_id, and its queue no id_from" },
	{ "correlation_id", "{}", BYTES("{}"), NULL, 0, "correlation_id is missing" },
	{ "header.x-id", "{}", BYTES("{}"), NULL, 0, "header.x-id is missing" },
	{ "header.x-id", "{\"x-id\":\"\"}", BYTES("{}"), NULL, 0, "header.x-id is empty" },
	{ "header.x-id", "{\"x-id\":true}", BYTES("{}"), NULL, 0, "neither text nor a whole" },
	{ "header.x-id", "{\"x-id\":null}", BYTES("{}"), NULL, 0, "neither text nor a whole" },
	{ "header.x-id", "{\"x-id\":[1]}", BYTES("{}"), NULL, 0, "neither text nor a whole" },
	{ "header.x-id", "{\"x-id\":\"" LONGEST "6\"}", BYTES("{}"), NULL, 0, "more than 255 bytes" },
	{ "payload.id", "{}", BYTES(""), NULL, 0, "payload.id cannot be read, the payload is not JSON" },
	{ "payload.id", "{}", BYTES("{\"id\":\"\xff\"}"), NULL, 0, "not JSON: a string is not UTF-8" },
	{ "", "{\"ce-specversion\":\"1.0\",\"ce-id\":\"#1\",\"ce-source\":\"/a\",\"ce-type\":\"t\"}", BYTES(""),
	    BYTES("/a##1"), NULL },
	{ "", "{}", BYTES(EVENT("/a", "\\u0031")), BYTES("/a#1"), NULL },
	{ "", "{}", BYTES(EVENT("/a#", "1")), BYTES("455eb750100d6397b0e6c792bd5d2b1c7ea240eba4da2b8e2a9f8e93ac92ee39"),
	    NULL },
	{ "cloudevent", "{}", BYTES(EVENT("/a", LONGEST)),
	    BYTES("65decbf10e56c2df094fd4ec90a18d0bd6d44a287c4d8767c41750bf4bb9e1f4"), NULL },
	{ "payload.id", "{}", BYTES(EVENT("/a", "1")), BYTES("1"), NULL },
	{ "", "{}", BYTES(EVENT("", "1")), NULL, 0, "is a CloudEvent that lacks" },
	{ "", "{\"ce-specversion\":\"1.0\",\"id\":\"1\"}", BYTES(""), NULL, 0, "is a CloudEvent that lacks" },
	{ "cloudevent", "{}", BYTES("[" EVENT("/a", "1") "]"), NULL, 0, "is no CloudEvent" },
	{ "", "{}", BYTES("{\"id\":\"1\",\"source\":\"a\",\"type\":\"t\"}"), NULL, 0, "its queue no id_from" },
	{ "payload.id", "{}", BYTES("{}"), NULL, 0, "payload.id is missing" },
	{ "payload.id", "{}", BYTES("{\"id\":\"\"}"), NULL, 0, "payload.id is empty" },
	{ "payload.id", "{}", BYTES("{\"id\":null}"), NULL, 0, "is null" },
	{ "payload.id", "{}", BYTES("{\"id\":{}}"), NULL, 0, "neither text nor a number" },
	{ "payload.id", "{}", BYTES("{\"id\":1,\"id\":2}"), NULL, 0, "payload.id is there twice" },
	{ "payload.id", "{}", BYTES("{\"id\":\"" LONGEST "6\"}"), NULL, 0, "more than 255 bytes" },
	{ "payload.id", "{}", BYTES("{\"id\":\"" LONGEST LONGEST LONGEST LONGEST LONGEST "\"}"), NULL, 0,
	    "more than 255 bytes" },
};

Test(identity, gives_an_id_or_says_why_not)
{
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		relmq__source identity;
		cr_assert_eq(relmq__identity_parse(&identity, cases[i].from, &err), RELMQ_OK);
		relmq_delivery *d = deliver(cases[i].headers, cases[i].body, cases[i].len);
		relmq__identity_give(&identity, d);
		amqp_bytes_t id = relmq__delivery_id_bytes(d);
		cr_expect_eq(id.len, cases[i].id_len, "case %zu: %s", i, d->reason);
		if (cases[i].id != NULL) {
			cr_expect(id.len == cases[i].id_len && !memcmp(id.bytes, cases[i].id, id.len));
			cr_expect_str_eq(d->reason, "");
		} else {
			cr_expect_eq(d->msg->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG, 0U);
			cr_expect_not_null(strstr(d->reason, cases[i].why), "case %zu: %s", i, d->reason);
		}
		relmq__delivery_free(d);
	}
}

Test(identity, leaves_a_message_id_alone)
{
	relmq__source identity;
	relmq_delivery *d = deliver("{\"x-id\":\"other\"}", BYTES("x"));
	d->msg->props._flags |= AMQP_BASIC_MESSAGE_ID_FLAG;
	d->msg->props.message_id = amqp_cstring_bytes("own");
	cr_assert_eq(relmq__identity_parse(&identity, "header.x-id", &err), RELMQ_OK);
	relmq__identity_give(&identity, d);
	cr_expect_str_eq(relmq_delivery_id(d), "own");
	/* an empty one is none */
	d->msg->props.message_id = amqp_empty_bytes;
	relmq__identity_give(&identity, d);
	cr_expect_str_eq(relmq_delivery_id(d), "other");
	relmq__delivery_free(d);
}

Test(identity, an_event_loses_its_message_id_only_on_request_and_never_one_of_relmq)
{
	static const char *const rows[][4] = { { "", "{}", "own", "" }, { "header.x", "{}", "own", "" },
		{ "cloudevent", "{}", "/a#1", "t" }, { "cloudevent", "{\"x-relmq-created-us\":1}", "own", "t" } };
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		relmq__source identity;
		relmq_delivery *d = deliver(rows[i][1], BYTES(EVENT("/a", "1")));
		d->msg->props._flags |= AMQP_BASIC_MESSAGE_ID_FLAG;
		d->msg->props.message_id = amqp_cstring_bytes("own");
		cr_assert_eq(relmq__identity_parse(&identity, rows[i][0], &err), RELMQ_OK);
		relmq__identity_give(&identity, d);
		cr_expect_str_eq(relmq_delivery_id(d), rows[i][2]);
		cr_expect_str_eq(relmq_delivery_type(d), rows[i][3]);
		relmq__delivery_free(d);
	}
}

Test(identity, refuses_what_names_nothing)
{
	static const char *const wrong[] = { "x-id", "header", "header.", "payload", "payload.", "payload.a.",
		"payload.a b", "payload.a[x]", "payloads.a", "Header.x", ":payload.a" };
	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
		relmq__source identity;
		cr_expect_eq(relmq__identity_parse(&identity, wrong[i], &err), RELMQ_ECONFIG, "%s", wrong[i]);
		cr_expect_not_null(strstr(err.text, wrong[i]), "%s", err.text);
	}
}

Test(identity, takes_the_correlation_id)
{
	relmq__source identity;
	relmq_delivery *d = deliver("{}", BYTES("no JSON"));
	d->msg->props._flags |= AMQP_BASIC_CORRELATION_ID_FLAG;
	d->msg->props.correlation_id = amqp_cstring_bytes("call-1");
	cr_assert_eq(relmq__identity_parse(&identity, "correlation_id", &err), RELMQ_OK);
	relmq__identity_give(&identity, d);
	cr_expect_str_eq(relmq_delivery_id(d), "call-1");
	relmq__delivery_free(d);
}

Test(identity, equal_messages_get_different_random_ids)
{
	relmq__source identity;
	relmq_delivery *a = deliver("{}", BYTES("x")), *b = deliver("{}", BYTES("x"));
	cr_assert_eq(relmq__identity_parse(&identity, "random", &err), RELMQ_OK);
	relmq__identity_give(&identity, a);
	relmq__identity_give(&identity, b);
	cr_expect_eq(strlen(relmq_delivery_id(a)), 36);
	cr_expect(strcmp(relmq_delivery_id(a), relmq_delivery_id(b)) != 0);
	relmq__delivery_free(a);
	relmq__delivery_free(b);
}

Test(identity, gives_a_type_only_to_a_message_without_one)
{
	relmq__source type;
	relmq_delivery *d = deliver("{\"task\":\"first\"}", BYTES("{\"pattern\":\"second\"}"));
	cr_expect_eq(relmq__identity_parse_type(&type, "random", &err), RELMQ_ECONFIG);
	cr_assert_eq(relmq__identity_parse_type(&type, "header.other", &err), RELMQ_OK);
	cr_expect(!relmq__identity_give_type(&type, d));
	cr_expect_str_eq(d->reason, "the message has no type, and header.other is missing");
	cr_assert_eq(relmq__identity_parse_type(&type, "header.task", &err), RELMQ_OK);
	cr_expect(relmq__identity_give_type(&type, d));
	cr_assert_eq(relmq__identity_parse_type(&type, "payload.pattern", &err), RELMQ_OK);
	cr_expect(relmq__identity_give_type(&type, d));
	cr_expect_str_eq(relmq_delivery_type(d), "first");
	relmq__delivery_free(d);
}
