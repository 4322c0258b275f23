/* json/digits.h - keeps the digits of numbers that a JSON parser would round. Recognizes only strings and
 * numbers. */
#ifndef RELMQ_JSON_DIGITS_H
#define RELMQ_JSON_DIGITS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"

/** Does a 64-bit signed integer, or a double, hold all digits of this JSON number? */
bool relmq__json_number_fits(const char *text, size_t n);

/** Copies `text` to `out` and puts quotes around each number that does not fit: 12345678901234567890 becomes a string
 *  with the same digits. Invalid JSON stays invalid. When all numbers fit, `*changed` is false, nothing is written, and
 *  the caller uses `text`. */
void relmq__json_keep_digits(const char *text, size_t n, relmq__buf *out, bool *changed);

#endif
