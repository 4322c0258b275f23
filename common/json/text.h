/* json/text.h - validates JSON and decodes its strings.
 *
 * Text that passes the check goes into SQL unchanged, with all digits. So the check follows RFC 8259 exactly, and is
 * stricter in one point: half a surrogate pair is refused, because UTF-8 cannot encode one. The check allocates
 * nothing. Knows no SQL. */
#ifndef RELMQ_JSON_TEXT_H
#define RELMQ_JSON_TEXT_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"

enum { RELMQ__JSON_DEPTH_MAX = 256 }; /* arrays and objects around a value */

/** True when `text` is one JSON value, with optional white space. False: `why` names the error and its byte. */
bool relmq__json_check(const char *text, size_t len, char *why, size_t why_size);

/** Returns the first byte that is not JSON white space, or `end`. */
const char *relmq__json_skip_blanks(const char *at, const char *end);

/* Below, `string` is a string from checked text, without its quotes and still escaped. */

/** Appends the decoded string as UTF-8; \u0000 becomes a NUL byte. */
void relmq__json_unescape(relmq__buf *out, const char *string, size_t len);
/** Does the decoded string equal `name`? */
bool relmq__json_says(const char *string, size_t len, const char *name, size_t name_len);

#endif
