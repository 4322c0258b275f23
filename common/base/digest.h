/* base/digest.h - SHA-256 of several byte strings. The boundaries count: "ab","c" and "a","bc" have different
 * digests. */
#ifndef RELMQ_BASE_DIGEST_H
#define RELMQ_BASE_DIGEST_H

#include <stdbool.h>
#include <stddef.h>

enum { RELMQ__DIGEST_SIZE = 32 };

typedef struct relmq__part {
	const void *bytes;
	size_t len;
} relmq__part;

/** False: out of memory. */
bool relmq__digest(unsigned char out[RELMQ__DIGEST_SIZE], const relmq__part *parts, size_t count);

#endif
