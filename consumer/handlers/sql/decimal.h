/* consumer/handlers/sql/decimal.h - reads a number without rounding it. Knows no SQL. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_DECIMAL_H
#define RELMQ_CONSUMER_HANDLERS_SQL_DECIMAL_H

#include <stddef.h>

enum {
	RELMQ__DECIMAL_DIGITS = 65, /* the most that a DECIMAL holds; the servers silently change a longer number */
	RELMQ__DECIMAL_SCALE = 38,  /* the most digits of a DECIMAL behind the point */
	RELMQ__DECIMAL_SIZE = 96    /* bytes for any number that this file writes */
};

/* The value is digits * 10^exponent. */
typedef struct relmq__decimal {
	bool negative;
	bool plain;                             /* written without a point and an exponent */
	char digits[RELMQ__DECIMAL_DIGITS + 1]; /* the leading digits, with no zero at either end */
	long count; /* of all digits, also those that `digits` has no room for; 0: the value is zero */
	long exponent;
	long scale; /* places behind the point as written: 2 for 1.50 */
} relmq__decimal;

/** Reads JSON's numbers, and also " +007.", ".5" and the like. False: the text is something else. */
bool relmq__decimal_read(relmq__decimal *d, const char *text, size_t len);
/** Writes the number without an exponent, and returns the length. 0: no DECIMAL holds it. */
size_t relmq__decimal_write(const relmq__decimal *d, char out[RELMQ__DECIMAL_SIZE]);
/** Writes the number with an exponent, and returns the length. 0: a double (a float if `single`) would make it zero or
 *  infinite, or would change a number that was written as a whole one. */
size_t relmq__decimal_write_real(const relmq__decimal *d, bool single, char out[RELMQ__DECIMAL_SIZE]);

#endif
