/* consumer/handlers/sql/decimal.c - parses a number into its digits and its exponent. */
#include "consumer/handlers/sql/decimal.h"

#include <float.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"

enum { EXPONENT_MAX = 100'000'000 }; /* of a parsed exponent: far beyond any column, and far from an overflow */

static bool is_digit(const char *at, const char *end)
{
	return at < end && *at >= '0' && *at <= '9';
}

static const char *read_sign(const char *at, const char *end, bool *negative)
{
	*negative = at < end && *at == '-';
	return at + (at < end && (*at == '-' || *at == '+'));
}

/* Appends digits to `d`. Zeros are only counted in the exponent until another digit follows, so none is stored at the
 * end. */
static const char *read_digits(relmq__decimal *d, const char *at, const char *end)
{
	for (; is_digit(at, end); at++) {
		if (*at == '0') {
			d->exponent += d->count > 0;
			continue;
		}

		for (; d->exponent >= 0; d->exponent--, d->count++)
			if (d->count < RELMQ__DECIMAL_DIGITS)
				d->digits[d->count] = (char) (d->exponent > 0 ? '0' : *at);
		d->exponent = 0;
	}
	return at;
}

static const char *read_exponent(const char *at, const char *end, long *exponent)
{
	bool negative;
	at = read_sign(at, end, &negative);
	if (!is_digit(at, end))
		return NULL;

	for (; is_digit(at, end); at++)
		*exponent = *exponent < EXPONENT_MAX ? *exponent * 10 + (*at - '0') : *exponent;
	*exponent = negative ? -*exponent : *exponent;
	return at;
}

bool relmq__decimal_read(relmq__decimal *d, const char *text, size_t len)
{
	long exponent = 0;
	*d = (relmq__decimal){ 0 };
	if (len == 0)
		return false;

	const char *at = text, *end = text + len;
	while (at < end && *at == ' ')
		at++;
	while (at < end && end[-1] == ' ')
		end--;

	const char *first = read_sign(at, end, &d->negative), *point = read_digits(d, first, end);
	d->plain = point == end;
	at = point < end && *point == '.' ? read_digits(d, point + 1, end) : point;
	d->scale = at > point ? at - point - 1 : 0;
	if (point == first && d->scale == 0)
		return false;

	if (at < end && (*at == 'e' || *at == 'E'))
		at = read_exponent(at + 1, end, &exponent);

	d->exponent = d->count > 0 ? d->exponent + exponent - d->scale : 0;
	d->scale = d->scale > exponent ? d->scale - exponent : 0;
	d->negative = d->negative && d->count > 0;
	return at == end;
}

static bool fits(long whole, long scale)
{
	return scale <= RELMQ__DECIMAL_SCALE && relmq__max(whole, 0) + scale <= RELMQ__DECIMAL_DIGITS;
}

size_t relmq__decimal_write(const relmq__decimal *d, char out[RELMQ__DECIMAL_SIZE])
{
	long whole = d->count + d->exponent, needed = d->exponent < 0 ? -d->exponent : 0;
	long scale = fits(whole, d->scale) ? d->scale : needed;
	size_t n = 0;
	if (!fits(whole, scale))
		return 0;

	if (d->negative)
		out[n++] = '-';

	for (long i = whole > 0 ? 0 : whole - 1; i < whole + scale; i++) {
		if (i == whole)
			out[n++] = '.';
		out[n++] = (char) (i >= 0 && i < d->count ? d->digits[i] : '0');
	}
	out[n] = '\0';
	return n;
}

/* strtod() gets digits without a decimal point, so the locale does not matter. */
size_t relmq__decimal_write_real(const relmq__decimal *d, bool single, char out[RELMQ__DECIMAL_SIZE])
{
	char back[RELMQ__DECIMAL_SIZE];
	int kept = (int) strlen(d->digits);
	int n = snprintf(out, RELMQ__DECIMAL_SIZE, "%s%se%ld", d->negative ? "-" : "", kept > 0 ? d->digits : "0",
	    d->exponent + d->count - kept);
	double size = single ? (double) strtof(out + d->negative, NULL) : strtod(out + d->negative, NULL);

	if (d->count == 0)
		return (size_t) n;
	if (size == 0 || size > DBL_MAX)
		return 0;
	if (!d->plain)
		return (size_t) n;

	(void) snprintf(back, sizeof(back), "%.*e", kept - 1, size);
	const char *digit = d->digits;
	for (const char *at = back; *at != 'e'; at++) {
		if (*at < '0' || *at > '9')
			continue;
		if (*at != *digit)
			return 0;
		digit++;
	}
	return (size_t) n;
}
