/* json/text.h - JSON as text: validates it, decodes its strings, keeps its digits, finds places in it, and prints it.
 *
 * Text that passes the check goes into SQL unchanged, with all digits. So the check follows RFC 8259 exactly, and is
 * stricter in one point: half a surrogate pair is refused, because UTF-8 cannot encode one. The check allocates
 * nothing. Knows no SQL. */
#ifndef RELMQ_JSON_TEXT_H
#define RELMQ_JSON_TEXT_H

#include <jansson.h>
#include <stddef.h>
#include <stdio.h>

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
bool relmq__json_string_equals(const char *string, size_t len, const char *name, size_t name_len);

/* --- digits.c -------------------------------------------------------------------------------- */

/* Keeps the digits of numbers that a JSON parser would round. Recognizes only strings and numbers. */

/** Does a 64-bit signed integer, or a double, hold all digits of this JSON number? */
bool relmq__json_number_fits(const char *text, size_t n);

/** Copies `text` to `out` and puts quotes around each number that does not fit: 12345678901234567890 becomes a string
 *  with the same digits. Invalid JSON stays invalid. When all numbers fit, `*changed` is false, nothing is written, and
 *  the caller uses `text`. */
void relmq__json_keep_digits(const char *text, size_t n, relmq__buf *out, bool *changed);

/* --- place.c --------------------------------------------------------------------------------- */

/* Places in JSON that a person has written, for messages: where a key stands, and which common mistake stopped the
 * parser. jansson tells neither. Also takes the comments out of a configuration. */

/** `e` is jansson's refusal of `text`. True: the cause is a common one, such as a comment or a trailing comma; text,
 *  line and column of `e` now say that, and quote nothing of the text. */
bool relmq__json_explain(const char *text, size_t len, json_error_t *e);
/** For a configuration, and never for a payload: replaces each character of a comment, and each comma behind the last
 *  entry of a list or object, by a blank. Lines and columns stay. A comment is as in C, or runs from # to the end of
 *  the line. One that does not end stays, for the parser to refuse. */
void relmq__json_blank_comments(relmq__buf *text);
/** Like relmq__json_explain(), for a text that has passed relmq__json_blank_comments(). */
bool relmq__json_explain_blanked(const char *text, size_t len, json_error_t *e);
/** Cuts the piece of the text that jansson quotes off its refusal, since it may be a secret. Returns `e->text`. */
const char *relmq__json_mistake(json_error_t *e);

/** The line, from 1, of `path` ("a.b[2].c") in valid JSON, or of the member `key` there unless that is NULL. For a
 *  part that is missing, the line of its parent. */
int relmq__json_line_of(const char *text, size_t len, const char *path, const char *key);

/* --- print.c --------------------------------------------------------------------------------- */

/* Prints JSON with one member on each line. Numbers, strings and names stay exactly as written. */

/** `text` must have passed relmq__json_check(). Characters that are unsafe on a terminal become JSON escapes. The
 *  output ends with a newline. */
void relmq__json_print(FILE *out, const char *text, size_t len);

#endif
