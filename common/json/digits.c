/* json/digits.c - counts the significant digits of each number, and quotes the numbers that have too many. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "json/text.h"

enum {
	DOUBLE_DIGITS = 15,    /* decimal digits that a double always keeps (DBL_DIG)        */
	DOUBLE_EXPONENT = 290, /* a double keeps DOUBLE_DIGITS from 1e-290 to 1e290 */
	EXPONENT_MAX = 100000, /* a larger exponent is not read to its end */
	INT64_DIGITS = 19
};

typedef struct number {
	size_t len;           /* 0: the text is not a number */
	bool whole;           /* neither fraction nor exponent */
	const char *digits;   /* start of the integer part */
	size_t integer_count; /* digits in the integer part */
	size_t significant;   /* digits from the first to the last that is not 0 */
	long magnitude;       /* power of ten of the first significant digit */
} number;

static bool is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static size_t count_digits(const char *at, const char *end)
{
	const char *from = at;
	while (at < end && is_digit(*at))
		at++;
	return (size_t) (at - from);
}

static void find_significant(number *x, const char *at, const char *end)
{
	size_t seen = 0; /* digits since the first non-zero digit */
	long place = (long) x->integer_count - 1;

	for (; at < end; at++) {
		if (*at == '.')
			continue;
		if (seen == 0 && *at != '0')
			x->magnitude = place;
		if (seen > 0 || *at != '0')
			seen++;
		if (*at != '0')
			x->significant = seen;
		place--;
	}
}

static const char *read_exponent(number *x, const char *at, const char *end)
{
	bool negative = false;
	long value = 0;
	at++;
	if (at < end && (*at == '+' || *at == '-'))
		negative = *at++ == '-';

	size_t n = count_digits(at, end);
	for (size_t i = 0; i < n && value < EXPONENT_MAX; i++)
		value = value * 10 + (at[i] - '0');
	x->magnitude += negative ? -value : value;
	return n > 0 ? at + n : NULL;
}

/* Reads a number by the grammar of JSON: no leading zeros, digits on both sides of the point. */
static number read_number(const char *text, const char *end)
{
	number x = { .whole = true };
	const char *at = text < end && *text == '-' ? text + 1 : text;
	x.digits = at;
	x.integer_count = count_digits(at, end);
	if (x.integer_count == 0 || (x.integer_count > 1 && *at == '0'))
		return (number){ 0 };

	at += x.integer_count;
	if (at < end && *at == '.') {
		size_t n = count_digits(at + 1, end);
		if (n == 0)
			return (number){ 0 };
		at += n + 1;
		x.whole = false;
	}

	find_significant(&x, x.digits, at);
	if (at < end && (*at == 'e' || *at == 'E')) {
		at = read_exponent(&x, at, end);
		x.whole = false;
	}

	x.len = at != NULL ? (size_t) (at - text) : 0;
	return x;
}

static bool fits(const number *x, bool negative)
{
	if (x->significant == 0)
		return true;
	if (x->whole)
		return x->integer_count < INT64_DIGITS ||
		    (x->integer_count == INT64_DIGITS &&
		        memcmp(x->digits, negative ? "9223372036854775808" : "9223372036854775807", INT64_DIGITS) <= 0);
	return x->significant <= DOUBLE_DIGITS && labs(x->magnitude) <= DOUBLE_EXPONENT;
}

bool relmq__json_number_fits(const char *text, size_t n)
{
	number x = read_number(text, text + n);
	return x.len == n && n > 0 && fits(&x, text[0] == '-');
}

/* Returns the position after the string that begins at `at`, or `end`. */
static const char *skip_string(const char *at, const char *end)
{
	for (at++; at < end && *at != '"'; at++)
		if (*at == '\\' && at + 1 < end)
			at++;
	return at < end ? at + 1 : end;
}

/* Is the number a value? A number in place of a member name is invalid JSON, and quotes must not make that valid. */
static bool ends_value(const char *at, const char *end)
{
	at = relmq__json_skip_blanks(at, end);
	return at == end || *at == ',' || *at == ']' || *at == '}';
}

void relmq__json_keep_digits(const char *text, size_t n, relmq__buf *out, bool *changed)
{
	const char *end = text + n;
	const char *copied = text; /* the text before this position is in `out` */
	const char *at = text;
	*changed = false;

	while (at < end) {
		if (*at == '"') {
			at = skip_string(at, end);
			continue;
		}
		if (*at != '-' && !is_digit(*at)) {
			at++;
			continue;
		}

		number x = read_number(at, end);
		if (x.len == 0) { /* not a number: skip all the digits, or the time would be quadratic */
			at += 1 + count_digits(at + 1, end);
			continue;
		}

		if (ends_value(at + x.len, end) && !fits(&x, *at == '-')) {
			relmq__buf_add(out, copied, (size_t) (at - copied));
			relmq__buf_add(out, "\"", 1);
			relmq__buf_add(out, at, x.len);
			relmq__buf_add(out, "\"", 1);
			copied = at + x.len;
			*changed = true;
		}
		at += x.len;
	}

	if (*changed)
		relmq__buf_add(out, copied, (size_t) (end - copied));
}
