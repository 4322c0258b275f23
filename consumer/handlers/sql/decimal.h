/* consumer/handlers/sql/decimal.h - writes a number for a server's DECIMAL, DOUBLE or FLOAT, unless that would change
 * it. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_DECIMAL_H
#define RELMQ_CONSUMER_HANDLERS_SQL_DECIMAL_H

#include <stddef.h>

#include "base/decimal.h"

enum {
	RELMQ__DECIMAL_DIGITS = 65, /* the most that a DECIMAL holds; the servers silently change a longer number */
	RELMQ__DECIMAL_SCALE = 38,  /* the most digits of a DECIMAL behind the point */
	RELMQ__DECIMAL_SIZE = 96    /* bytes for any number that this file writes */
};

/** Reads a text that is one number, with any blanks around it. False: the text is something else. */
bool relmq__decimal_read(relmq__decimal *d, const char *text, size_t len);
/** Writes the number without an exponent, and returns the length. 0: no DECIMAL holds it. */
size_t relmq__decimal_write(const relmq__decimal *d, char out[RELMQ__DECIMAL_SIZE]);
/** Writes the number with an exponent, and returns the length. 0: a double (a float if `single`) would make it zero or
 *  infinite, or would change a number that was written as a whole one. */
size_t relmq__decimal_write_real(const relmq__decimal *d, bool single, char out[RELMQ__DECIMAL_SIZE]);

#endif
