/* base/hash.h - a fast hash of bytes, for hash tables and for choosing a worker. No stored or sent value
 * depends on this hash: the database uses CRC32. */
#ifndef RELMQ_BASE_HASH_H
#define RELMQ_BASE_HASH_H

#include <stddef.h>
#include <stdint.h>

/** FNV-1a, folded to 63 bits: every value fits a relmq__idset. */
uint64_t relmq__hash(const void *bytes, size_t n);

#endif
