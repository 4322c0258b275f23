/* consumer/inbox/hashes.h - the two hashes in a row of message_inbox. Each is the first 8 bytes of a SHA-256 as a
 * big-endian number, and NULL (0 in memory) means "not known".
 *
 * `payload_hash` tells a conflict from a duplicate. In a DONE row, it is that of the payload that had the effect. In an
 * external handler's claim, it is that of the first payload whose call may have had one.
 *
 * `business_key_hash` lets `relmq trace --key` find finished messages. It is written with the claim. */
#ifndef RELMQ_CONSUMER_INBOX_HASHES_H
#define RELMQ_CONSUMER_INBOX_HASHES_H

#include "consumer/delivery/delivery.h"
#include "db/session.h"

/** Sets both hashes in d->inbox. The body must be in memory. */
void relmq__hashes_set(relmq_delivery *d);
/** Sets only the hashes of the keys, for which the body need not be in memory. */
void relmq__hashes_set_keys(relmq_delivery *d);

/** Appends a comma, and the hash as a SQL value. */
void relmq__hash_add_value(relmq__buf *sql, uint64_t hash);
/** Parses a hash from a SELECT's result; NULL gives 0. */
uint64_t relmq__hash_read(const char *field);

#endif
