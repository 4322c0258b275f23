/* test_number.c - numbers of AMQP tables in digits: no value becomes another, and none is lost. */
#include <criterion/criterion.h>

#include "mq/message.h"
#include "mq/number.h"

static const struct {
	amqp_field_value_t value;
	const char *digits;
} numbers[] = {
	{ { .kind = AMQP_FIELD_KIND_I64, .value.i64 = INT64_MIN }, "-9223372036854775808" },
	{ { .kind = AMQP_FIELD_KIND_U8, .value.u8 = 200 }, "200" },
	{ { .kind = AMQP_FIELD_KIND_F64, .value.f64 = 19.99 }, "19.99" },
	{ { .kind = AMQP_FIELD_KIND_F64, .value.f64 = 0.1 + 0.2 }, "0.30000000000000004" },
	{ { .kind = AMQP_FIELD_KIND_F32, .value.f32 = 19.99F }, "19.99" },
	{ { .kind = AMQP_FIELD_KIND_F64, .value.f64 = 1.0 / 0.0 }, "null" },
	{ { .kind = AMQP_FIELD_KIND_DECIMAL, .value.decimal = { 2, 1999 } }, "19.99" },
	{ { .kind = AMQP_FIELD_KIND_DECIMAL, .value.decimal = { 2, (uint32_t) -525 } }, "-5.25" },
	{ { .kind = AMQP_FIELD_KIND_DECIMAL, .value.decimal = { 3, 5 } }, "0.005" },
	{ { .kind = AMQP_FIELD_KIND_DECIMAL, .value.decimal = { 0, (uint32_t) -7 } }, "-7" },
};

Test(number, keeps_its_value)
{
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
		relmq__buf out = { 0 };
		cr_expect(relmq__number_write(&out, &numbers[i].value));
		cr_expect_str_eq(out.data, numbers[i].digits);
		relmq__buf_free(&out);
	}
}

Test(number, is_a_header_like_any_other)
{
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
		amqp_table_entry_t entry = { amqp_cstring_bytes("price"), numbers[i].value };
		relmq__msg *m = relmq__msg_new();
		cr_assert_not_null(m);
		m->props._flags = AMQP_BASIC_HEADERS_FLAG;
		m->props.headers = (amqp_table_t){ 1, &entry };
		cr_expect_str_eq(relmq__msg_header_text(m, "price"), numbers[i].digits);
		relmq__msg_free(m);
	}
}
