/* values.c - numbers and times read back as they were written, and no packed body passes its bound. Parts: a text, a
 * content_encoding, a body. */
#include "base/instant.h"
#include "consumer/handlers/sql/decimal.h"
#include "fuzz/fuzz.h"
#include "mq/encoding.h"

static bool have_same_digits(const relmq__decimal *a, const relmq__decimal *b)
{
	for (long i = 0; i < a->count; i++)
		if (relmq__decimal_digit(a, i) != relmq__decimal_digit(b, i))
			return false;
	return a->count == b->count;
}

static void check_number(const relmq__buf *text)
{
	char out[RELMQ__DECIMAL_SIZE];
	relmq__decimal d, back;
	if (!relmq__decimal_read(&d, text->data, text->len))
		return;
	for (int real = 0; real <= 1; real++) {
		size_t len = real ? relmq__decimal_write_real(&d, false, out) : relmq__decimal_write(&d, out);
		if (len == 0 || (real && d.count > RELMQ__DECIMAL_DIGITS))
			continue;
		FUZZ_CHECK(relmq__decimal_read(&back, out, len) && back.negative == d.negative &&
		        back.exponent == d.exponent && have_same_digits(&back, &d),
		    "%.*s became %s", FUZZ_TEXT(text), out);
		FUZZ_CHECK(strtod(out, NULL) == strtod(text->data, NULL), "%.*s is not %s", FUZZ_TEXT(text), out);
	}
}

static void check_time(const relmq__buf *text)
{
	char out[RELMQ__INSTANT_SIZE];
	relmq__instant t, back;
	size_t len = relmq__instant_read(&t, text->data, text->len) ? relmq__instant_write(&t, out) : 0;
	FUZZ_CHECK(len == 0 || (relmq__instant_read(&back, out, len) && back.us == t.us), "%.*s became %s",
	    FUZZ_TEXT(text), out);
	FUZZ_CHECK(relmq__instant_clock_length(text->data, text->len, 3) <= text->len, "%.*s grew", FUZZ_TEXT(text));
}

static void check_body(const relmq__buf *encoding, const relmq__buf *packed)
{
	relmq__buf room = { 0 };
	amqp_bytes_t body;
	relmq__msg m = { .body = { packed->len, packed->data } };
	m.props._flags = AMQP_BASIC_CONTENT_ENCODING_FLAG;
	m.props.content_encoding = (amqp_bytes_t){ encoding->len, encoding->data };
	if (relmq__encoding_decompress(&m, &room, &body) == NULL)
		FUZZ_CHECK(body.len <= RELMQ__DECOMPRESSED_MAX, "%zu bytes", body.len);
	relmq__buf_free(&room);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	fuzz_input in = fuzz_begin(data, size);
	relmq__buf text = fuzz_next(&in), encoding = fuzz_next(&in), packed = fuzz_next(&in);
	check_number(&text);
	check_time(&text);
	check_body(&encoding, &packed);
	relmq__buf_free(&text);
	relmq__buf_free(&encoding);
	relmq__buf_free(&packed);
	return 0;
}
