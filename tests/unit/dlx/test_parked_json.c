/* test_parked_json.c - any parked message survives JSON byte for byte, and a damaged line is refused with a reason. */
#include <criterion/criterion.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "dlx/table/parked_json.h"
#include "mq/encode.h"

enum { MANY = 1200, DEEP = 40 };

#define BYTES(literal)                                                \
	{                                                             \
		.len = sizeof(literal) - 1, .bytes = (char *) literal \
	}

static relmq__buf line;
static char why[200];

static void free_line(void)
{
	relmq__buf_free(&line);
}

TestSuite(parked_json, .fini = free_line);

static bool same(amqp_bytes_t a, amqp_bytes_t b)
{
	return a.len == b.len && (a.len == 0 || memcmp(a.bytes, b.bytes, a.len) == 0);
}

static const char *write_line(const relmq__msg *m)
{
	relmq__buf_reset(&line);
	relmq__parked_to_json(&line, m, "orders");
	cr_assert_not(line.failed);
	cr_assert_eq(strchr(line.data, '\n'), line.data + line.len - 1, "one line: %s", line.data);
	return line.data;
}

static int by_name(const void *a, const void *b)
{
	return strcmp(((const amqp_table_entry_t *) a)->key.bytes, ((const amqp_table_entry_t *) b)->key.bytes);
}

/* Compares the messages as AMQP would send them: every type and digit counts. The order of headers counts only among
 * equal names. */
static void check_same(const relmq__msg *a, const relmq__msg *b)
{
	relmq__buf encoded[4] = { 0 };
	const amqp_table_t *headers = &a->props.headers;
	if (headers->num_entries > 3)
		qsort(headers->entries, (size_t) headers->num_entries, sizeof(*headers->entries), by_name);
	relmq__props_encode(&a->props, &encoded[0], &encoded[1]);
	relmq__props_encode(&b->props, &encoded[2], &encoded[3]);
	for (int i = 0; i < 2; i++)
		cr_expect(same((amqp_bytes_t){ encoded[i].len, encoded[i].data },
		              (amqp_bytes_t){ encoded[i + 2].len, encoded[i + 2].data }),
		    "%s differ: %s", i == 0 ? "properties" : "headers", line.data);
	cr_expect(same(a->body, b->body), "%s", line.data);
	for (int i = 0; i < 4; i++)
		relmq__buf_free(&encoded[i]);
}

static void comes_back(const relmq__msg *m)
{
	const char *queue;
	(void) write_line(m);
	relmq__msg *back = relmq__parked_from_json(line.data, line.len, &queue, why, sizeof(why));
	cr_assert_not_null(back, "%s: %s", why, line.data);
	cr_expect_str_eq(queue, "orders");
	check_same(m, back);
	relmq__msg_free(back);
}

static void headers_come_back(amqp_table_entry_t *entries, int count)
{
	relmq__msg *m = relmq__msg_new();
	m->props._flags = AMQP_BASIC_HEADERS_FLAG;
	m->props.headers = (amqp_table_t){ count, entries };
	comes_back(m);
	relmq__msg_free(m);
}

static amqp_table_entry_t entry(const char *key, uint8_t kind)
{
	amqp_table_entry_t e = { .key = amqp_cstring_bytes(key) };
	e.value.kind = kind;
	return e;
}

static amqp_table_entry_t integer(const char *key, uint8_t kind, uint64_t bits)
{
	amqp_table_entry_t e = entry(key, kind);
	e.value.value.u64 = bits; /* narrower types use the first bytes */
	return e;
}

static amqp_table_entry_t real(const char *key, double value)
{
	amqp_table_entry_t e = entry(key, AMQP_FIELD_KIND_F64);
	e.value.value.f64 = value;
	return e;
}

static amqp_table_entry_t text(const char *key, amqp_bytes_t value)
{
	amqp_table_entry_t e = entry(key, AMQP_FIELD_KIND_UTF8);
	e.value.value.bytes = value;
	return e;
}

/* --- what comes back ------------------------------------------------------------------------- */

Test(parked_json, every_property)
{
	static const amqp_basic_properties_t all = { ._flags = AMQP_BASIC_CONTENT_TYPE_FLAG |
		    AMQP_BASIC_CONTENT_ENCODING_FLAG | AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_PRIORITY_FLAG |
		    AMQP_BASIC_CORRELATION_ID_FLAG | AMQP_BASIC_REPLY_TO_FLAG | AMQP_BASIC_EXPIRATION_FLAG |
		    AMQP_BASIC_MESSAGE_ID_FLAG | AMQP_BASIC_TIMESTAMP_FLAG | AMQP_BASIC_TYPE_FLAG |
		    AMQP_BASIC_USER_ID_FLAG | AMQP_BASIC_APP_ID_FLAG | AMQP_BASIC_CLUSTER_ID_FLAG,
		.content_type = BYTES("application/json"),
		.content_encoding = BYTES(""),
		.delivery_mode = 2,
		.priority = 255,
		.correlation_id = BYTES("\xff\0 \xfe"),
		.reply_to = BYTES("r\xc3\xa4t"),
		.expiration = BYTES("60000"),
		.message_id = BYTES("id \"1\"\n\x7f"),
		.timestamp = UINT64_MAX,
		.type = BYTES("t"),
		.user_id = BYTES("u"),
		.app_id = BYTES("a"),
		.cluster_id = BYTES("c") };
	relmq__msg *m = relmq__msg_new();
	m->props = all;
	cr_assert(relmq__msg_set_body(m, "text \xe2\x82\xac\r\n\"\\", 12));
	comes_back(m);
	cr_expect_not_null(strstr(line.data, "\"priority\":255"));
	cr_expect_not_null(strstr(line.data, "\"body\":\"text \xe2\x82\xac"), "%s", line.data);
	m->props._flags = 0; /* no property, not even an id */
	comes_back(m);
	cr_expect_not_null(strstr(line.data, "{\"id\":null,\"queue\":\"orders\""), "%s", line.data);
	relmq__msg_free(m);
}

Test(parked_json, bodies_of_any_bytes)
{
	char all[256];
	relmq__msg *m = relmq__msg_new();
	for (int i = 0; i < 256; i++)
		all[i] = (char) i;
	cr_assert(relmq__msg_set_body(m, all, sizeof(all)));
	comes_back(m);
	cr_expect_not_null(strstr(line.data, "\"body_base64\":\"AAEC"), "%s", line.data);
	cr_assert(relmq__msg_set_body(m, "a\0b", 3)); /* many readers end a text there */
	comes_back(m);
	cr_assert(relmq__msg_set_body(m, "", 0));
	comes_back(m);
	relmq__msg_free(m);
}

Test(parked_json, every_type_of_header)
{
	amqp_table_entry_t inner[] = { entry("v", AMQP_FIELD_KIND_VOID),
		integer("n", AMQP_FIELD_KIND_I64, (uint64_t) INT64_MIN) };
	amqp_field_value_t items[2] = { inner[1].value, { .kind = AMQP_FIELD_KIND_TABLE } };
	items[1].value.table = (amqp_table_t){ 2, inner };
	amqp_table_entry_t all[] = { integer("i8", AMQP_FIELD_KIND_I8, 0x80), integer("u8", AMQP_FIELD_KIND_U8, 0xff),
		integer("i16", AMQP_FIELD_KIND_I16, 0x8000), integer("u16", AMQP_FIELD_KIND_U16, 0xffff),
		integer("i32", AMQP_FIELD_KIND_I32, 0x80000000), integer("u32", AMQP_FIELD_KIND_U32, 0xffffffff),
		integer("i64", AMQP_FIELD_KIND_I64, INT64_MAX), integer("u64", AMQP_FIELD_KIND_U64, UINT64_MAX),
		integer("t", AMQP_FIELD_KIND_TIMESTAMP, 1765000000), real("real", 0.1), real("whole", 5),
		real("large", 1.7976931348623157e308), real("small", 5e-324), real("-0", -0.0),
		entry("f32", AMQP_FIELD_KIND_F32), entry("decimal", AMQP_FIELD_KIND_DECIMAL),
		entry("yes", AMQP_FIELD_KIND_BOOLEAN), entry("bytes", AMQP_FIELD_KIND_BYTES),
		entry("table", AMQP_FIELD_KIND_TABLE), entry("array", AMQP_FIELD_KIND_ARRAY),
		entry("none", AMQP_FIELD_KIND_ARRAY), text("text", (amqp_bytes_t) BYTES("{\"$int8\":1}")),
		text("no text", (amqp_bytes_t) BYTES("\xff")), text("", amqp_empty_bytes) };
	all[14].value.value.f32 = 0.1F;
	all[15].value.value.decimal = (amqp_decimal_t){ 2, UINT32_MAX };
	all[16].value.value.boolean = 1;
	all[17].value.value.bytes = (amqp_bytes_t) BYTES("\0\xff");
	all[18].value.value.table = (amqp_table_t){ 2, inner };
	all[19].value.value.array = (amqp_array_t){ 2, items };
	all[20].value.value.array = (amqp_array_t){ 0, NULL };
	headers_come_back(all, sizeof(all) / sizeof(all[0]));
	cr_expect_not_null(strstr(line.data, "\"i16\":{\"$int16\":-32768}"), "%s", line.data);
	cr_expect_not_null(strstr(line.data, "\"whole\":5.0,"), "%s", line.data);
	cr_expect_null(strstr(line.data, "$table"), "%s", line.data);
}

/* Header values that plain JSON cannot express. */
Test(parked_json, headers_that_json_cannot_say)
{
	static char keys[MANY][8];
	static amqp_table_entry_t many[MANY], deep[DEEP];
	amqp_table_entry_t twice[] = { integer("A", AMQP_FIELD_KIND_I64, 2), integer("a", AMQP_FIELD_KIND_I64, 3),
		integer("a", AMQP_FIELD_KIND_I64, 1) };
	headers_come_back(twice, 3);
	cr_expect_not_null(strstr(line.data, "{\"$table\":\""), "%s", line.data);
	amqp_table_entry_t strange = text("", (amqp_bytes_t) BYTES("v"));
	strange.key = (amqp_bytes_t) BYTES("\xff\0");
	headers_come_back(&strange, 1);
	amqp_table_entry_t dollar = integer("$int8", AMQP_FIELD_KIND_I64, 1);
	headers_come_back(&dollar, 1);
	amqp_table_entry_t infinite = real("r", (double) INFINITY);
	headers_come_back(&infinite, 1);
	amqp_table_entry_t list = entry("list", AMQP_FIELD_KIND_ARRAY);
	list.value.value.array = (amqp_array_t){ 1, &infinite.value };
	headers_come_back(&list, 1);
	for (int i = 0; i < MANY; i++) {
		(void) snprintf(keys[i], sizeof(keys[i]), "%d", i);
		many[i] = integer(keys[i], AMQP_FIELD_KIND_I64, (uint64_t) i);
	}
	headers_come_back(many, MANY);
	deep[0] = integer("end", AMQP_FIELD_KIND_I64, 1);
	for (int i = 1; i < DEEP; i++) {
		deep[i] = entry("t", AMQP_FIELD_KIND_TABLE);
		deep[i].value.value.table = (amqp_table_t){ 1, &deep[i - 1] };
	}
	headers_come_back(&deep[DEEP - 1], 1);
}

/* The broker's delivery counts would be wrong in the next copy. */
Test(parked_json, counts_of_the_broker_stay_behind)
{
	amqp_table_entry_t headers[] = { integer("x-delivery-count", AMQP_FIELD_KIND_I64, 7),
		text("x-relmq-reason", (amqp_bytes_t) BYTES("why \"so\"")),
		text("x-relmq-exchange", (amqp_bytes_t) BYTES("shop")),
		text("x-relmq-routing-key", (amqp_bytes_t) BYTES("order.new")),
		integer("x-acquired-count", AMQP_FIELD_KIND_I64, 9) };
	relmq__msg *m = relmq__msg_new();
	m->props._flags = AMQP_BASIC_HEADERS_FLAG;
	m->props.headers = (amqp_table_t){ 5, headers };
	const char *written = write_line(m);
	cr_expect_null(strstr(written, "-count"), "%s", written);
	cr_expect_not_null(strstr(written,
	                       "\"exchange\":\"shop\",\"routing_key\":\"order.new\","
	                       "\"reason\":\"why \\\"so\\\"\",\"attempts\":1"),
	    "%s", written);
	relmq__msg_free(m);
}

/* --- what is refused --------------------------------------------------------------------------- */

static const struct {
	const char *line, *why; /* `why` is a part of the expected reason */
} spoilt[] = {
	{ "", "no JSON object" },
	{ "{\"id\":\"a\",\"body\":\"cut off", "no JSON object" },
	{ "[1]", "another type" },
	{ "{\"id\":\"a\"}", "body or body_base64 must be there" },
	{ "{\"body\":\"a\",\"body_base64\":\"YQ==\"}", "body" },
	{ "{\"body\":5}", "body" },
	{ "{\"body_base64\":\"a\"}", "body_base64 is not base64" },
	{ "{\"body\":\"a\",\"body\":\"b\"}", "no JSON object" },
	{ "{\"body\":\"a\",\"haeders\":{}}", "haeders means nothing here" },
	{ "{\"body\":\"a\",\"id\":5}", "id is not text" },
	{ "{\"body\":\"a\",\"queue\":null}", "queue is not text" },
	{ "{\"body\":\"a\",\"properties\":[]}", "properties is not an object" },
	{ "{\"body\":\"a\",\"properties\":{\"priority\":256}}", "priority is not a whole number" },
	{ "{\"body\":\"a\",\"properties\":{\"message_id\":\"b\"}}", "message_id is no property" },
	{ "{\"body\":\"a\",\"headers\":5}", "is not an object" },
	{ "{\"body\":\"a\",\"headers\":{\"$int8\":5}}", "is not an object" },
	{ "{\"body\":\"a\",\"headers\":{\"h\":{\"$int8\":128}}}", "in its range: $int8" },
	{ "{\"body\":\"a\",\"headers\":{\"h\":{\"$int9\":1}}}", "$int9" },
	{ "{\"body\":\"a\",\"headers\":{\"h\":{\"$bytes\":1}}}", "is not base64" },
	{ "{\"body\":\"a\",\"headers\":{\"h\":{\"$decimal\":[1]}}}", "$decimal is" },
	{ "{\"body\":\"a\",\"headers\":{\"$table\":\"AAAACQ==\"}}", "is no table" },
	{ "{\"body\":\"a\",\"headers\":{\"n\":12345678901234567890}}", "too big" },
};

Test(parked_json, spoilt_lines)
{
	const char *queue;
	char long_id[300];
	for (size_t i = 0; i < sizeof(spoilt) / sizeof(spoilt[0]); i++) {
		const relmq__msg *m =
		    relmq__parked_from_json(spoilt[i].line, strlen(spoilt[i].line), &queue, why, sizeof(why));
		cr_expect_null(m, "%s", spoilt[i].line);
		cr_expect_not_null(strstr(why, spoilt[i].why), "%s: %s", spoilt[i].line, why);
	}
	(void) snprintf(long_id, sizeof(long_id), "{\"body\":\"\",\"id\":\"%0256d\"}", 1);
	cr_expect_null(relmq__parked_from_json(long_id, strlen(long_id), &queue, why, sizeof(why)));
	cr_expect_str_eq(why, "id is over 255 bytes long");
}

/* The shortest line that a person can write. */
Test(parked_json, the_least)
{
	static const char least[] = "{\"body\":\"a\"}";
	const char *queue;
	relmq__msg *m = relmq__parked_from_json(least, sizeof(least) - 1, &queue, why, sizeof(why));
	cr_assert_not_null(m, "%s", why);
	cr_expect_str_eq(queue, "");
	cr_expect_eq(m->props._flags, 0);
	cr_expect(same(m->body, (amqp_bytes_t) BYTES("a")));
	relmq__msg_free(m);
}
