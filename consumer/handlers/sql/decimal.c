/* consumer/handlers/sql/decimal.c - knows how many digits each type of column holds. */
#include "consumer/handlers/sql/decimal.h"

#include <float.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/minmax.h"

bool relmq__decimal_read(relmq__decimal *d, const char *text, size_t len)
{
	for (; len > 0 && *text == ' '; len--)
		text++;
	while (len > 0 && text[len - 1] == ' ')
		len--;
	return relmq__decimal_take(d, text, len) == len && len > 0;
}

static bool fits(long whole, long scale)
{
	return scale <= RELMQ__DECIMAL_SCALE && relmq__max(whole, 0) + scale <= RELMQ__DECIMAL_DIGITS;
}

size_t relmq__decimal_write(const relmq__decimal *d, char out[RELMQ__DECIMAL_SIZE])
{
	long whole = relmq__decimal_whole_digits(d), needed = d->exponent < 0 ? -d->exponent : 0;
	long scale = fits(whole, d->scale) ? d->scale : needed;
	if (!fits(whole, scale))
		return 0;

	size_t n = relmq__decimal_spell(d, scale, out);
	out[n] = '\0';
	return n;
}

/* strtod() gets digits without a decimal point, so the locale does not matter. */
size_t relmq__decimal_write_real(const relmq__decimal *d, bool single, char out[RELMQ__DECIMAL_SIZE])
{
	char back[RELMQ__DECIMAL_SIZE], digits[RELMQ__DECIMAL_DIGITS + 1] = "";
	int kept = (int) relmq__min(d->count, RELMQ__DECIMAL_DIGITS);
	for (int i = 0; i < kept; i++)
		digits[i] = relmq__decimal_digit(d, i);

	int n = snprintf(out, RELMQ__DECIMAL_SIZE, "%s%se%ld", d->negative ? "-" : "", kept > 0 ? digits : "0",
	    d->exponent + d->count - kept);
	double size = single ? (double) strtof(out + d->negative, NULL) : strtod(out + d->negative, NULL);

	if (d->count == 0)
		return (size_t) n;
	if (size == 0 || size > DBL_MAX)
		return 0;
	if (!d->plain)
		return (size_t) n;

	(void) snprintf(back, sizeof(back), "%.*e", kept - 1, size);
	const char *digit = digits;
	for (const char *at = back; *at != 'e'; at++) {
		if (*at < '0' || *at > '9')
			continue;
		if (*at != *digit)
			return 0;
		digit++;
	}
	return (size_t) n;
}
