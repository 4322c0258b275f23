/* consumer/inbox/hashes.h - the hashes in a row of message_inbox. NULL (0 in memory) means "not known".
 *
 * `payload_hash` and `type_hash` tell a conflict from a duplicate. In a DONE row, they are those of the message that
 * had the effect. In an external handler's claim, they are those of the first message whose call may have had one.
 *
 * `business_key_hash` lets `relmq trace --key` find finished messages. It is written with the claim. */
#ifndef RELMQ_CONSUMER_INBOX_HASHES_H
#define RELMQ_CONSUMER_INBOX_HASHES_H

#include "consumer/delivery/delivery.h"
#include "db/session.h"

/** Sets all hashes in d->inbox. The body must be in memory. */
void relmq__hashes_set(relmq_delivery *d);
/** Sets only the hashes of the keys, for which the body need not be in memory. */
void relmq__hashes_set_keys(relmq_delivery *d);

/** Appends a comma, and the hash as a SQL value. */
void relmq__hash_add_value(relmq__buf *sql, uint64_t hash);
/** Parses a hash from a SELECT's result; NULL gives 0. */
uint64_t relmq__hash_read(const char *field);
/** Parses payload_hash and type_hash, which follow each other in a row. */
relmq__known_hashes relmq__hashes_read_known(MYSQL_ROW fields);

#endif
