/* publisher/row.c - allocates rows, and hashes their destinations. */
#include "publisher/row.h"

#include <stdlib.h>

#include "base/hash.h"

relmq__row *relmq__row_new(void)
{
	relmq__row *row = calloc(1, sizeof(*row));
	if (row == NULL)
		return NULL;

	row->msg = relmq__msg_new();
	if (row->msg == NULL) {
		free(row);
		return NULL;
	}

	for (int i = 0; i < RELMQ__NEWS_KINDS; i++)
		row->news[i] = row;
	return row;
}

void relmq__row_free(relmq__row *row)
{
	if (row == NULL)
		return;
	relmq__msg_free(row->msg);
	free(row);
}

uint64_t relmq__exchange_hash(amqp_bytes_t exchange)
{
	return relmq__hash(exchange.bytes, exchange.len) + 1;
}

uint64_t relmq__destination_hash(amqp_bytes_t exchange, amqp_bytes_t routing_key)
{
	const uint64_t parts[] = { relmq__exchange_hash(exchange), relmq__hash(routing_key.bytes, routing_key.len) };
	return relmq__hash(parts, sizeof(parts)) + 1;
}
