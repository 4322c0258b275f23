/* consumer/inbox/keys.c - writes consumers' names, message ids and tokens as SQL literals, in the order of locking. */
#include "consumer/inbox/keys.h"

#include <stdlib.h>
#include <string.h>

#include "db/literal.h"
#include "records/message/inbox.h"

relmq__inbox_key relmq__inbox_key_of(relmq_delivery *d)
{
	return (relmq__inbox_key){ .consumer = d->consumer,
		.id = relmq__delivery_id_bytes(d),
		.payload_hash = d->inbox.payload_hash,
		.key_hash = d->inbox.key_hash,
		.type_hash = d->inbox.type_hash,
		.known = &d->inbox.known };
}

relmq__inbox_key relmq__inbox_key_of_calls(relmq__inbox_key key, const relmq__inbox_past *past)
{
	if (past->called_as_len > 0)
		key.id = (amqp_bytes_t){ past->called_as_len, (char *) past->called_as };
	return key;
}

static void add_key(relmq__buf *sql, const char *before, relmq__inbox_key key, const char *between)
{
	relmq__buf_adds(sql, before);
	relmq__sql_bytes(sql, key.consumer, strlen(key.consumer));
	relmq__buf_adds(sql, between);
	relmq__sql_bytes(sql, key.id.bytes, key.id.len);
}

relmq_delivery **relmq__inbox_begin_sorted(
    relmq__buf *sql, relmq_delivery *const *ds, size_t n, int (*compare)(const void *, const void *))
{
	relmq_delivery **sorted = malloc(n * sizeof(relmq_delivery *));
	relmq__buf_reset(sql);
	if (sorted == NULL) {
		sql->failed = true;
		return NULL;
	}

	memcpy(sorted, ds, n * sizeof(relmq_delivery *));
	qsort(sorted, n, sizeof(relmq_delivery *), compare);
	return sorted;
}

void relmq__inbox_add_row(relmq__buf *sql, size_t row, relmq__inbox_key key)
{
	add_key(sql, row > 0 ? ",(" : "(", key, ",");
}

void relmq__inbox_add_where(relmq__buf *sql, relmq__inbox_key key)
{
	add_key(sql, " WHERE consumer = ", key, " AND msg_id = ");
}

void relmq__inbox_add_where_in(relmq__buf *sql, relmq_delivery *const *ds, size_t n)
{
	add_key(sql, " WHERE consumer = ", relmq__inbox_key_of(ds[0]), " AND msg_id IN (");
	for (size_t i = 1; i < n; i++) {
		amqp_bytes_t id = relmq__delivery_id_bytes(ds[i]);
		relmq__buf_adds(sql, ",");
		relmq__sql_bytes(sql, id.bytes, id.len);
	}
	relmq__buf_adds(sql, ")");
}

void relmq__inbox_add_txn_token(relmq__buf *sql, uint64_t txn_token)
{
	if (txn_token != 0)
		relmq__buf_addf(sql, "'" RELMQ__INBOX_TXN_TOKEN "%llu'", (unsigned long long) txn_token);
	else
		relmq__buf_adds(sql, "''");
}
