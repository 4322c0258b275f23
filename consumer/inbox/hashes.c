/* consumer/inbox/hashes.c - hashes payloads and keys, and writes the parts of statements that store and read that. */
#include "consumer/inbox/hashes.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash.h"
#include "schema/migrate.h"

enum { ASK_AGAIN_MS = 60000 };

relmq_code relmq__hashes_find_columns(relmq__db *db, relmq_error *err)
{
	if (db->has_key_hash || relmq__now_ms() < db->ask_schema_at_ms)
		return RELMQ_OK;

	relmq_code code =
	    relmq__schema_has(db, "message_inbox", "payload_hash, business_key_hash", &db->has_key_hash, err);
	db->has_payload_hash = db->has_payload_hash || db->has_key_hash;
	if (code == RELMQ_OK && !db->has_payload_hash)
		code = relmq__schema_has(db, "message_inbox", "payload_hash", &db->has_payload_hash, err);

	if (code == RELMQ_OK)
		db->ask_schema_at_ms = relmq__now_ms() + ASK_AGAIN_MS;
	return code;
}

void relmq__hashes_set(const relmq__db *db, relmq_delivery *d)
{
	size_t len = 0;
	const void *body = relmq_delivery_body(d, &len);
	if (db->has_payload_hash && d->inbox.payload_hash == 0)
		d->inbox.payload_hash = relmq__payload_hash(body, len);

	amqp_bytes_t key = relmq__delivery_key_bytes(d);
	if (db->has_key_hash && d->inbox.key_hash == 0)
		d->inbox.key_hash = relmq__business_key_hash(key.bytes, key.len);
}

void relmq__hash_add_value(relmq__buf *sql, uint64_t hash)
{
	relmq__buf_adds(sql, hash != 0 ? "," : ",NULL");
	if (hash != 0)
		relmq__buf_addu(sql, hash);
}

uint64_t relmq__hash_read(const char *field)
{
	return field != NULL ? strtoull(field, NULL, 10) : 0;
}

const char *relmq__payload_hash_column(const relmq__db *db)
{
	return db->has_payload_hash ? ", payload_hash" : "";
}

void relmq__payload_hash_add_value(const relmq__db *db, relmq__buf *sql, uint64_t hash)
{
	if (db->has_payload_hash)
		relmq__hash_add_value(sql, hash);
}

const char *relmq__payload_hash_selected(const relmq__db *db)
{
	return db->has_payload_hash ? ", payload_hash" : ", NULL";
}

const char *relmq__key_hash_column(const relmq__db *db)
{
	return db->has_key_hash ? ", business_key_hash" : "";
}

void relmq__key_hash_add_value(const relmq__db *db, relmq__buf *sql, uint64_t hash)
{
	if (db->has_key_hash)
		relmq__hash_add_value(sql, hash);
}
