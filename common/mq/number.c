/* mq/number.c - reads every integer kind of AMQP, and prints reals and decimals. */
#include "mq/number.h"

#include <jansson.h>
#include <stdio.h>

#include "base/minmax.h"

bool relmq__field_int(const amqp_field_value_t *v, int64_t *out)
{
	switch (v->kind) {
	case AMQP_FIELD_KIND_I8:
		*out = (int64_t) v->value.i8; /* a number here, never a character */
		return true;
	case AMQP_FIELD_KIND_U8:
		*out = v->value.u8;
		return true;
	case AMQP_FIELD_KIND_I16:
		*out = v->value.i16;
		return true;
	case AMQP_FIELD_KIND_U16:
		*out = v->value.u16;
		return true;
	case AMQP_FIELD_KIND_I32:
		*out = v->value.i32;
		return true;
	case AMQP_FIELD_KIND_U32:
		*out = v->value.u32;
		return true;
	case AMQP_FIELD_KIND_I64:
	case AMQP_FIELD_KIND_U64: /* the broker reads U64 as signed too */
	case AMQP_FIELD_KIND_TIMESTAMP:
		*out = v->value.i64;
		return true;
	default:
		return false;
	}
}

typedef struct precision {
	size_t least, most; /* digits */
} precision;

/* Writes the fewest digits that read back as the same value. jansson's writer ignores the locale. */
static void write_real(relmq__buf *out, double value, bool single)
{
	const precision p = single ? (precision){ 6, 9 } : (precision){ 15, 17 };
	char text[64];

	for (size_t digits = p.least; digits <= p.most; digits++) {
		json_t *number = json_real(value); /* NULL: JSON has no such number */
		size_t n = json_dumpb(number, text, sizeof(text), JSON_ENCODE_ANY | JSON_REAL_PRECISION(digits));
		json_t *back = n > 0 && n <= sizeof(text) ? json_loadb(text, n, JSON_DECODE_ANY, NULL) : NULL;
		double read = json_real_value(back);
		bool same = json_is_real(back) && (single ? (float) read == (float) value : read == value);
		json_decref(back);
		json_decref(number);

		if (same) {
			relmq__buf_add(out, text, n);
			return;
		}
	}

	relmq__buf_adds(out, "null");
}

void relmq__real_to_json(relmq__buf *out, double value)
{
	write_real(out, value, false);
}

/* Writes an AMQP decimal with all its digits: 1999 with two decimals is 19.99. AMQP defines the value as unsigned, but
 * clients send it signed. */
static void write_decimal(relmq__buf *out, const amqp_decimal_t *d)
{
	char digits[16];
	int64_t value = (int32_t) d->value;
	int n = snprintf(digits, sizeof(digits), "%lld", (long long) (value < 0 ? -value : value));
	int whole = n - d->decimals;

	relmq__buf_adds(out, value < 0 ? "-" : "");
	relmq__buf_add(out, whole > 0 ? digits : "0", whole > 0 ? (size_t) whole : 1);
	if (d->decimals == 0)
		return;

	relmq__buf_adds(out, ".");
	for (int i = whole; i < 0; i++)
		relmq__buf_adds(out, "0");
	relmq__buf_add(out, digits + (relmq__max(whole, 0)), (size_t) (whole > 0 ? n - whole : n));
}

bool relmq__number_write(relmq__buf *out, const amqp_field_value_t *v)
{
	int64_t number = 0;
	if (v->kind == AMQP_FIELD_KIND_F32)
		write_real(out, (double) v->value.f32, true);
	else if (v->kind == AMQP_FIELD_KIND_F64)
		write_real(out, v->value.f64, false);
	else if (v->kind == AMQP_FIELD_KIND_DECIMAL)
		write_decimal(out, &v->value.decimal);
	else if (relmq__field_int(v, &number))
		relmq__buf_addf(out, "%lld", (long long) number);
	else
		return false;
	return true;
}
