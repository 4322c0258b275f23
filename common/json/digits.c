/* json/digits.c - quotes the numbers that have more digits than a parser keeps. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/decimal.h"
#include "json/text.h"

enum {
	DOUBLE_DIGITS = 15,    /* decimal digits that a double always keeps (DBL_DIG)        */
	DOUBLE_EXPONENT = 290, /* a double keeps DOUBLE_DIGITS from 1e-290 to 1e290 */
	INT64_DIGITS = 19
};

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

/* The length of the number at `text`, by the grammar of JSON; 0: there is none. */
static size_t read_number(relmq__decimal *x, const char *text, const char *end)
{
	size_t len = relmq__decimal_take(x, text, (size_t) (end - text));
	return x->is_json ? len : 0;
}

static bool fits(const relmq__decimal *x, const char *text)
{
	long whole = relmq__decimal_whole_digits(x);
	if (x->count == 0)
		return true;
	if (!x->plain)
		return x->count <= DOUBLE_DIGITS && labs(whole - 1) <= DOUBLE_EXPONENT;

	const char *most = x->negative ? "-9223372036854775808" : "9223372036854775807";
	return whole < INT64_DIGITS || (whole == INT64_DIGITS && memcmp(text, most, strlen(most)) <= 0);
}

bool relmq__json_number_fits(const char *text, size_t n)
{
	relmq__decimal x;
	return n > 0 && read_number(&x, text, text + n) == n && fits(&x, text);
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

		relmq__decimal x;
		size_t len = read_number(&x, at, end);
		if (len == 0) { /* not a number: skip all the digits, or the time would be quadratic */
			at += 1 + count_digits(at + 1, end);
			continue;
		}

		if (ends_value(at + len, end) && !fits(&x, at)) {
			relmq__buf_add(out, copied, (size_t) (at - copied));
			relmq__buf_add(out, "\"", 1);
			relmq__buf_add(out, at, len);
			relmq__buf_add(out, "\"", 1);
			copied = at + len;
			*changed = true;
		}
		at += len;
	}

	if (*changed)
		relmq__buf_add(out, copied, (size_t) (end - copied));
}
