/* consumer/inbox/hashes.h - the two hashes in a row of message_inbox. Each is the first 8 bytes of a SHA-256 as a
 * big-endian number, and NULL (0 in memory) means "not known". A database that was not migrated lacks their columns.
 *
 * `payload_hash` shows a message id that is used again for another payload. Such a message is dropped as a duplicate,
 * which its sender hardly meant. The hash is written together with DONE, so it is that of the payload that had the
 * effect.
 *
 * `business_key_hash` lets `relmq trace --key` find finished messages. It is written with the claim. */
#ifndef RELMQ_CONSUMER_INBOX_HASHES_H
#define RELMQ_CONSUMER_INBOX_HASHES_H

#include "consumer/delivery/delivery.h"
#include "db/session.h"

/* The payload hash as a SQL expression, of a column `payload`. */
#define RELMQ__PAYLOAD_HASH_SQL "CONV(LEFT(SHA2(payload, 256), 16), 16, 10)"

/** Sets db->has_payload_hash and db->has_key_hash. Asks the server once in a session, and once a minute while a column
 *  is missing. */
RELMQ_CHECK relmq_code relmq__hashes_find_columns(relmq__db *db, relmq_error *err);
/** Sets those hashes in d->inbox that the database keeps. The body must be in memory. */
void relmq__hashes_set(const relmq__db *db, relmq_delivery *d);

/** Appends a comma, and the hash as a SQL value. */
void relmq__hash_add_value(relmq__buf *sql, uint64_t hash);
/** Parses a hash from a SELECT's result; NULL gives 0. */
uint64_t relmq__hash_read(const char *field);

/* SQL for each column, with a leading comma. Without the column, its name and value are empty. */
const char *relmq__payload_hash_column(const relmq__db *db);
void relmq__payload_hash_add_value(const relmq__db *db, relmq__buf *sql, uint64_t hash);
const char *relmq__payload_hash_selected(const relmq__db *db);
const char *relmq__key_hash_column(const relmq__db *db);
void relmq__key_hash_add_value(const relmq__db *db, relmq__buf *sql, uint64_t hash);

#endif
