/* test_encode.c - properties and headers as bytes and back: nothing of a message that waits in a table
 * is lost or changed, and damage is noticed. */
#include <criterion/criterion.h>
#include <string.h>

#include "mq/encode.h"

#define BYTES(literal)                                                \
	{                                                             \
		.len = sizeof(literal) - 1, .bytes = (char *) literal \
	}

static bool same(amqp_bytes_t a, amqp_bytes_t b)
{
	return a.len == b.len && (a.len == 0 || memcmp(a.bytes, b.bytes, a.len) == 0);
}

static relmq__msg *decoded(const relmq__buf *properties, const relmq__buf *headers)
{
	relmq__msg *m = relmq__msg_new();
	cr_assert_not_null(m);
	cr_assert(relmq__props_decode(
	    m, (amqp_bytes_t){ properties->len, properties->data }, (amqp_bytes_t){ headers->len, headers->data }));
	return m;
}

Test(encode, all_properties_come_back)
{
	relmq__buf properties = { 0 }, headers = { 0 };
	amqp_basic_properties_t p = { ._flags = AMQP_BASIC_CONTENT_TYPE_FLAG | AMQP_BASIC_MESSAGE_ID_FLAG |
		    AMQP_BASIC_TIMESTAMP_FLAG | AMQP_BASIC_PRIORITY_FLAG | AMQP_BASIC_DELIVERY_MODE_FLAG |
		    AMQP_BASIC_CORRELATION_ID_FLAG | AMQP_BASIC_APP_ID_FLAG,
		.content_type = BYTES("a/b"),
		.message_id = BYTES("id \xff\0 1"),
		.correlation_id = BYTES(""),
		.app_id = BYTES("app"),
		.timestamp = 1765000000,
		.priority = 7,
		.delivery_mode = 2 };
	relmq__props_encode(&p, &properties, &headers);
	cr_assert(!properties.failed && !headers.failed);
	relmq__msg *m = decoded(&properties, &headers);
	const amqp_basic_properties_t *q = &m->props;
	cr_expect_eq(q->_flags & ~(amqp_flags_t) AMQP_BASIC_HEADERS_FLAG, p._flags);
	cr_expect(same(q->content_type, p.content_type) && same(q->message_id, p.message_id) &&
	    same(q->correlation_id, p.correlation_id) && same(q->app_id, p.app_id));
	cr_expect(q->timestamp == p.timestamp && q->priority == 7 && q->delivery_mode == 2);
	cr_expect_eq(q->headers.num_entries, 0);
	relmq__msg_free(m);
	relmq__buf_free(&properties);
	relmq__buf_free(&headers);
}

static amqp_table_entry_t entry(const char *key, uint8_t kind)
{
	amqp_table_entry_t e = { .key = amqp_cstring_bytes(key) };
	e.value.kind = kind;
	return e;
}

Test(encode, headers_keep_their_types)
{
	relmq__buf properties = { 0 }, headers = { 0 };
	static const amqp_bytes_t strange = BYTES("\xff\xfe\0\x80");
	amqp_table_entry_t inner = entry("n", AMQP_FIELD_KIND_I64);
	inner.value.value.i64 = INT64_MIN;
	amqp_table_entry_t entries[] = { entry("bytes", AMQP_FIELD_KIND_BYTES),
		entry("when", AMQP_FIELD_KIND_TIMESTAMP), entry("yes", AMQP_FIELD_KIND_BOOLEAN),
		entry("table", AMQP_FIELD_KIND_TABLE), entry("real", AMQP_FIELD_KIND_F64),
		entry("nothing", AMQP_FIELD_KIND_VOID) };
	entries[0].value.value.bytes = strange;
	entries[1].value.value.u64 = 1765000000;
	entries[2].value.value.boolean = 1;
	entries[3].value.value.table = (amqp_table_t){ 1, &inner };
	entries[4].value.value.f64 = 0.1;
	amqp_basic_properties_t p = { ._flags = AMQP_BASIC_HEADERS_FLAG,
		.headers = { sizeof(entries) / sizeof(entries[0]), entries } };
	relmq__props_encode(&p, &properties, &headers);
	relmq__msg *m = decoded(&properties, &headers);
	cr_assert_eq(m->props.headers.num_entries, p.headers.num_entries);
	for (int i = 0; i < p.headers.num_entries; i++) {
		const amqp_table_entry_t *got = &m->props.headers.entries[i];
		cr_expect(same(got->key, entries[i].key), "header %d", i);
		cr_expect_eq(got->value.kind, entries[i].value.kind, "header %d", i);
	}
	const amqp_table_entry_t *got = m->props.headers.entries;
	cr_expect(same(got[0].value.value.bytes, strange));
	cr_expect_eq(got[1].value.value.u64, 1765000000);
	cr_expect_eq(got[3].value.value.table.entries[0].value.value.i64, INT64_MIN);
	cr_expect_eq(got[4].value.value.f64, 0.1);

	/* Bytes that are cut anywhere, or have more bytes behind them, count as damaged. */
	relmq__msg *other = relmq__msg_new();
	amqp_bytes_t whole = { properties.len, properties.data };
	for (size_t n = 0; n < headers.len; n++)
		cr_expect(!relmq__props_decode(other, whole, (amqp_bytes_t){ n, headers.data }), "%zu", n);
	relmq__buf_add(&headers, "x", 1);
	cr_expect(!relmq__props_decode(other, whole, (amqp_bytes_t){ headers.len, headers.data }));
	cr_expect(!relmq__props_decode(other, (amqp_bytes_t) BYTES("x"), amqp_empty_bytes));
	relmq__msg_free(other);
	relmq__msg_free(m);
	relmq__buf_free(&properties);
	relmq__buf_free(&headers);
}
