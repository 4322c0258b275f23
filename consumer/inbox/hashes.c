/* consumer/inbox/hashes.c - hashes payloads and keys, and writes the parts of statements that store and read that. */
#include "consumer/inbox/hashes.h"

#include <stdlib.h>

#include "base/hash.h"
#include "records/message/conflict.h"

void relmq__hashes_set(relmq_delivery *d)
{
	size_t len = 0;
	const void *body = relmq_delivery_body(d, &len);
	if (d->inbox.payload_hash == 0) {
		d->inbox.payload_hash = relmq__payload_hash(body, len);
		d->inbox.type_hash = relmq__type_hash(d->msg);
	}
	relmq__hashes_set_keys(d);
}

void relmq__hashes_set_keys(relmq_delivery *d)
{
	amqp_bytes_t key = relmq__delivery_key_bytes(d);
	if (d->inbox.key_hash == 0)
		d->inbox.key_hash = relmq__business_key_hash(key.bytes, key.len);

	key = relmq__delivery_order_key(d);
	if (d->order.hash == 0)
		d->order.hash = d->key.whole_queue ? relmq__business_key_hash(key.bytes, key.len) : d->inbox.key_hash;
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

relmq__known_hashes relmq__hashes_read_known(MYSQL_ROW fields)
{
	return (relmq__known_hashes){ .payload = relmq__hash_read(fields[0]), .type = relmq__hash_read(fields[1]) };
}
