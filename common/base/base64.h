/* base/base64.h - base64 (RFC 4648, with padding), for binary data in JSON. */
#ifndef RELMQ_BASE_BASE64_H
#define RELMQ_BASE_BASE64_H

#include <stddef.h>

#include "base/buf.h"

/** Append `n` bytes as base64. A failure is in out->failed. */
void relmq__base64_add(relmq__buf *out, const void *bytes, size_t n);
/** Appends the decoded bytes. False: `text` is not base64, or memory ran out. */
bool relmq__base64_read(relmq__buf *out, const char *text, size_t n);

#endif
