/* base/decimal.c - finds a number's significant digits and its exponent. */
#include "base/decimal.h"

#include "base/minmax.h"

enum { EXPONENT_MAX = 100'000'000 }; /* of a written exponent: far beyond any use, and far from an overflow */

static bool is_digit(const char *at, const char *end)
{
	return at < end && *at >= '0' && *at <= '9';
}

static const char *skip_digits(const char *at, const char *end)
{
	while (is_digit(at, end))
		at++;
	return at;
}

static const char *skip_sign(const char *at, const char *end)
{
	return at < end && (*at == '-' || *at == '+') ? at + 1 : at;
}

/* Reads from behind the "e". Returns the end, or NULL if no digit follows. */
static const char *read_exponent(const char *sign, const char *end, long *exponent)
{
	const char *at = skip_sign(sign, end);
	if (!is_digit(at, end))
		return NULL;

	for (; is_digit(at, end); at++)
		if (*exponent < EXPONENT_MAX)
			*exponent = *exponent * 10 + (*at - '0');
	if (*sign == '-')
		*exponent = -*exponent;
	return at;
}

size_t relmq__decimal_take(relmq__decimal *d, const char *text, size_t len)
{
	*d = (relmq__decimal){};
	if (len == 0)
		return 0;

	const char *end = text + len, *start = skip_sign(text, end), *point = skip_digits(start, end);
	bool has_point = point < end && *point == '.';
	const char *digits_end = has_point ? skip_digits(point + 1, end) : point;
	long places = has_point ? digits_end - point - 1 : 0;
	if (point == start && places == 0)
		return 0;

	long exponent = 0;
	const char *number_end = digits_end;
	if (digits_end < end && (*digits_end == 'e' || *digits_end == 'E'))
		number_end = read_exponent(digits_end + 1, end, &exponent);
	if (number_end == NULL)
		return 0;

	bool has_leading_zero = *start == '0' && point - start > 1;
	d->is_json = text[0] != '+' && point > start && !has_leading_zero && (!has_point || places > 0);
	d->plain = number_end == point;
	d->scale = relmq__max(places - exponent, 0);

	/* Leave out the zeros at both ends. */
	const char *first = start, *last = digits_end - 1;
	while (first < digits_end && (*first == '0' || *first == '.'))
		first++;
	while (last > first && (*last == '0' || *last == '.'))
		last--;
	if (first == digits_end)
		return (size_t) (number_end - text);

	d->negative = text[0] == '-';
	d->first = first;
	d->point = first < point && point < last ? point : NULL;
	d->count = last - first + (d->point == NULL);
	d->exponent = exponent + (last < point ? point - last - 1 : point - last);
	return (size_t) (number_end - text);
}

char relmq__decimal_digit(const relmq__decimal *d, long index)
{
	if (index < 0 || index >= d->count)
		return '0';
	const char *at = d->first + index;
	return at[d->point != NULL && at >= d->point];
}

size_t relmq__decimal_spell(const relmq__decimal *d, long scale, char *out)
{
	long whole = relmq__decimal_whole_digits(d);
	size_t len = 0;
	if (d->negative)
		out[len++] = '-';

	for (long i = whole > 0 ? 0 : whole - 1; i < whole + scale; i++) {
		if (i == whole)
			out[len++] = '.';
		out[len++] = relmq__decimal_digit(d, i);
	}
	return len;
}
