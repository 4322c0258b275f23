/* base/hash.h - hashes of bytes: a fast one for memory, and SHA-256 for what is stored. */
#ifndef RELMQ_BASE_HASH_H
#define RELMQ_BASE_HASH_H

#include <stddef.h>
#include <stdint.h>

/** FNV-1a, folded to 63 bits: every value fits a relmq__idset. For hash tables and for choosing a worker. No stored or
 *  sent value depends on this hash: the database uses CRC32. */
uint64_t relmq__hash(const void *bytes, size_t n);

enum { RELMQ__DIGEST_SIZE = 32 };

typedef struct relmq__part {
	const void *bytes;
	size_t len;
} relmq__part;

/** SHA-256 of several byte strings. The boundaries count: "ab","c" and "a","bc" differ. False: out of memory. */
bool relmq__digest(unsigned char out[RELMQ__DIGEST_SIZE], const relmq__part *parts, size_t count);
/** The first 8 bytes of the SHA-256 as a big-endian number, as the tables store it for a payload. 0: out of memory. */
uint64_t relmq__payload_hash(const void *bytes, size_t len);

/** The same hash, as the columns business_key_hash store it. 0 stands for NULL: the key is empty, or memory is out. */
static inline uint64_t relmq__business_key_hash(const void *key, size_t len)
{
	return len > 0 ? relmq__payload_hash(key, len) : 0;
}

#endif
