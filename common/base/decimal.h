/* base/decimal.h - reads a number of any length without rounding it, and writes it without an exponent. */
#ifndef RELMQ_BASE_DECIMAL_H
#define RELMQ_BASE_DECIMAL_H

#include <stddef.h>

/* The value is its digits times 10^exponent. The digits have no zero at either end, and stay in the text. */
typedef struct relmq__decimal {
	bool negative;
	bool plain;   /* written without a point and an exponent */
	bool is_json; /* written as JSON allows: no plus, no leading zero, and digits on both sides of a point */
	long count;   /* of the digits; 0: the value is zero */
	long exponent;
	long scale;                /* places behind the point as written: 2 for 1.50 */
	const char *first, *point; /* private: the first of the digits, and the point if it stands among them */
} relmq__decimal;

/** Reads the number at the start of the text: one of JSON, or also "+007.", ".5" and the like. Returns its length, or 0
 *  if there is none. `d` borrows the text. */
size_t relmq__decimal_take(relmq__decimal *d, const char *text, size_t len);
/** The digit at `index`, from 0; '0' outside the digits. */
char relmq__decimal_digit(const relmq__decimal *d, long index);
/** Writes the number with `scale` places behind the point, without a NUL, and returns the length. The caller knows that
 *  `out` has room for them, the digits before the point, and three more bytes. */
size_t relmq__decimal_spell(const relmq__decimal *d, long scale, char *out);

/** The digits before the point; zero or less for a number below 1. */
static inline long relmq__decimal_whole_digits(const relmq__decimal *d)
{
	return d->count + d->exponent;
}

#endif
