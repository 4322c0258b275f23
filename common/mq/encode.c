/* mq/encode.c - calls rabbitmq-c's encoder and decoder for properties and tables. */
#include "mq/encode.h"

enum { POOL_PAGE = 2048 };

void relmq__props_encode(const amqp_basic_properties_t *props, relmq__buf *properties, relmq__buf *headers)
{
	amqp_basic_properties_t plain = *props;
	amqp_table_t table = props->headers;
	amqp_bytes_t room = { relmq__props_size(props), NULL };
	size_t used = 0;

	plain._flags &= ~(amqp_flags_t) AMQP_BASIC_HEADERS_FLAG;
	if ((props->_flags & AMQP_BASIC_HEADERS_FLAG) == 0)
		table = amqp_empty_table;

	room.bytes = relmq__buf_reserve(properties, room.len);
	int n = room.bytes != NULL ? amqp_encode_properties(AMQP_BASIC_CLASS, &plain, room) : -1;
	if (n >= 0)
		properties->len += (size_t) n;
	else
		properties->failed = true;

	room.bytes = relmq__buf_reserve(headers, room.len);
	if (room.bytes != NULL && amqp_encode_table(room, &table, &used) == AMQP_STATUS_OK)
		headers->len += used;
	else
		headers->failed = true;
}

/* The decoded properties point into the encoded bytes and into a temporary pool, so the message gets a copy. */
bool relmq__props_decode(relmq__msg *m, amqp_bytes_t properties, amqp_bytes_t headers)
{
	amqp_pool_t pool;
	void *decoded = NULL;
	size_t used = 0;
	init_amqp_pool(&pool, POOL_PAGE);

	bool ok = amqp_decode_properties(AMQP_BASIC_CLASS, &pool, properties, &decoded) >= 0 && decoded != NULL;
	if (ok) {
		amqp_basic_properties_t *props = decoded;
		ok = amqp_decode_table(headers, &pool, &props->headers, &used) == AMQP_STATUS_OK && used == headers.len;
		props->_flags |= AMQP_BASIC_HEADERS_FLAG;
		ok = ok && relmq__msg_set_props(m, props);
	}

	empty_amqp_pool(&pool);
	return ok;
}
