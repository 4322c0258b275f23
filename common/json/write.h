/* json/write.h - appends compact JSON to a buffer.
 *
 *     relmq__json_object(b, NULL);
 *     relmq__json_string(b, "queue", name);
 *     relmq__json_array(b, "tiers");
 *     relmq__json_int(b, NULL, 5);
 *     relmq__json_end_array(b);
 *     relmq__json_end_object(b);          {"queue":"orders","tiers":[5]}
 *
 * `name` is the member's name, or NULL for an element of an array and for the outermost value. The writer has no state:
 * it puts a comma when the buffer ends with a value. So a function can add members to its caller's object, and other
 * text may precede the JSON if it ends with a blank, a newline or a bracket that opens. When memory runs out,
 * `b->failed` is set; check it once, at the end. Nothing depends on the locale. */
#ifndef RELMQ_JSON_WRITE_H
#define RELMQ_JSON_WRITE_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "base/buf.h"

void relmq__json_object(relmq__buf *b, const char *name);
void relmq__json_end_object(relmq__buf *b);
void relmq__json_array(relmq__buf *b, const char *name);
void relmq__json_end_array(relmq__buf *b);

void relmq__json_null(relmq__buf *b, const char *name);
void relmq__json_bool(relmq__buf *b, const char *name, bool value);
void relmq__json_int(relmq__buf *b, const char *name, int64_t value);
void relmq__json_uint(relmq__buf *b, const char *name, uint64_t value);
/** A count or an age. A negative value means "not known" and becomes null. */
void relmq__json_count(relmq__buf *b, const char *name, int64_t value);
/** `value` / 10^`decimals`, with 1 to 18 decimals: (1500, 3) is 1.500. A negative value becomes null. */
void relmq__json_fixed(relmq__buf *b, const char *name, int64_t value, int decimals);
/** Microseconds since 1970 as "2026-03-01T12:00:00.250Z", with 0 to 6 decimals. 0 and less become null. */
void relmq__json_time(relmq__buf *b, const char *name, int64_t at_us, int decimals);

/* In the functions below, a NULL value becomes null. */

/** Text for people. A byte that is not UTF-8 becomes U+FFFD. */
void relmq__json_string(relmq__buf *b, const char *name, const char *text);
void relmq__json_stringn(relmq__buf *b, const char *name, const char *text, size_t n);
/** An id, key or name that a user can pass to a command: UTF-8 as text, anything else as "0x" and hex digits. */
void relmq__json_id(relmq__buf *b, const char *name, const char *id);
void relmq__json_idn(relmq__buf *b, const char *name, const char *id, size_t n);
/** Valid JSON as it is written, such as a number or a document from the database. Control characters between its
 *  tokens become blanks, so that the output stays on one line. */
void relmq__json_raw(relmq__buf *b, const char *name, const char *json);
void relmq__json_rawn(relmq__buf *b, const char *name, const char *json, size_t n);

/** Bytes as a string of base64, or of hex digits. */
void relmq__json_base64(relmq__buf *b, const char *name, const void *bytes, size_t n);
void relmq__json_hex(relmq__buf *b, const char *name, const void *bytes, size_t n);

/** Appends only the comma and the member's name, and returns `b`. The caller appends the value, by any means. */
relmq__buf *relmq__json_name(relmq__buf *b, const char *name);
/** Like relmq__json_name(), for a name with a length; here NULL is the empty name. */
relmq__buf *relmq__json_namen(relmq__buf *b, const char *name, size_t n);

/** For a document without a bound: writes what the buffer holds to `out`, except the last byte, on which the next comma
 *  depends. End with relmq__json_put(). */
void relmq__json_flush(relmq__buf *b, FILE *out);
/** Writes the buffer and a newline to `out`, and frees the buffer, which can then take the next line. False: memory had
 *  run out, and nothing was written. An error of `out` stays in ferror(). */
bool relmq__json_put(relmq__buf *b, FILE *out);

#endif
