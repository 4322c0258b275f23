/* base/buf.h - a growing byte buffer with a hard bound. The buffer remembers a failed append, so a caller builds a
 * whole statement and then checks `failed` once. */
#ifndef RELMQ_BASE_BUF_H
#define RELMQ_BASE_BUF_H

#include <stddef.h>
#include <stdint.h>

typedef struct relmq__buf {
	char *data; /* NUL-terminated when len > 0 */
	size_t len;
	size_t cap;
	size_t max; /* the limit of `len`; 0: 1 GiB */
	bool failed;
} relmq__buf;

void relmq__buf_free(relmq__buf *b);
/** Overwrites the bytes, which may be secret, and frees them. */
void relmq__buf_wipe(relmq__buf *b);
/** Empties the buffer and clears `failed`, but keeps the memory. */
void relmq__buf_reset(relmq__buf *b);
/** Empties the buffer, and frees the memory when the capacity exceeds `keep`. */
void relmq__buf_trim(relmq__buf *b, size_t keep);
/** The contents as a string, or NULL after a failed append. */
const char *relmq__buf_text(const relmq__buf *b);
/** Room for `n` more bytes; returns where to write them, or NULL. The caller adds to len. */
char *relmq__buf_reserve(relmq__buf *b, size_t n);
void relmq__buf_add(relmq__buf *b, const void *bytes, size_t n);
void relmq__buf_adds(relmq__buf *b, const char *text);
void relmq__buf_addf(relmq__buf *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void relmq__buf_addu(relmq__buf *b, uint64_t value);
/** Bytes as hex digits, for SQL literals that no escaping rule can break. */
void relmq__buf_add_hex(relmq__buf *b, const void *bytes, size_t n);
/** A JSON string with its quotes; bytes that are not UTF-8 become U+FFFD. */
void relmq__buf_add_json(relmq__buf *b, const char *bytes, size_t n);
/** Appends bytes as a JSON string that a user can pass to a command: UTF-8 as text, other bytes as "0x" and hex digits.
 *  NULL becomes null. */
void relmq__buf_add_json_bytes(relmq__buf *b, const char *bytes, size_t n);

#endif
