/* records/message/conflict.c - writes and reads the headers of a conflict, and derives its id. */
#include "records/message/conflict.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "base/hash.h"
#include "base/utf8.h"
#include "mq/fields.h"

enum { HASH_DIGITS = 16, NAME_MAX_BYTES = 255 };

static uint32_t hash_name(amqp_bytes_t name)
{
	return (uint32_t) crc32(0, name.bytes, (uInt) name.len);
}

uint32_t relmq__type_hash(const relmq__msg *m)
{
	if ((m->props._flags & AMQP_BASIC_TYPE_FLAG) != 0 && m->props.type.len > 0)
		return hash_name(m->props.type) & ~UINT32_C(1);

	/* A message that has waited has its first destination in headers. */
	bool has_waited = relmq__msg_header(m, "x-relmq-exchange") != NULL;
	amqp_bytes_t exchange = has_waited ? relmq__msg_header_bytes(m, "x-relmq-exchange") : m->exchange;
	amqp_bytes_t routing_key = has_waited ? relmq__msg_header_bytes(m, "x-relmq-routing-key") : m->routing_key;
	return exchange.len > 0 && routing_key.len > 0 ? hash_name(routing_key) | 1 : 0;
}

bool relmq__conflict_mark(relmq__msg *m, amqp_bytes_t first, uint64_t hash)
{
	static const char *const names[] = { RELMQ__CONFLICT_H_FIRST, RELMQ__CONFLICT_H_HASH,
		RELMQ__CONFLICT_H_FORCED };
	char digits[HASH_DIGITS + 1];
	(void) snprintf(digits, sizeof(digits), "%016llx", (unsigned long long) hash);

	const amqp_table_entry_t added[] = { relmq__entry_text(RELMQ__CONFLICT_H_FIRST, first),
		relmq__entry_text(RELMQ__CONFLICT_H_HASH, amqp_cstring_bytes(digits)) };
	return relmq__msg_edit_headers(m, names, 3, added, 2);
}

/* Cuts `name` so that the result fits a message id or a step. Empty: out of memory. */
static amqp_bytes_t with_suffix(relmq__msg *m, amqp_bytes_t name, uint64_t hash)
{
	char text[NAME_MAX_BYTES + 1];
	size_t len = relmq__utf8_cut(name.bytes, name.len, NAME_MAX_BYTES - strlen("/conflict-") - HASH_DIGITS);

	memcpy(text, name.bytes, len);
	len += (size_t) snprintf(text + len, sizeof(text) - len, "/conflict-%016llx", (unsigned long long) hash);

	amqp_bytes_t copy = relmq__msg_bytes(m, text, len);
	return copy.bytes != NULL ? copy : amqp_empty_bytes;
}

/* The suffix depends on the id too, because a long id is cut. */
bool relmq__conflict_mark_reused_id(relmq__msg *m, uint64_t payload_hash, uint64_t hash)
{
	amqp_bytes_t id = m->props.message_id;
	uint64_t content_hash = payload_hash ^ relmq__type_hash(m);
	amqp_bytes_t own_id = with_suffix(m, id, content_hash ^ relmq__payload_hash(id.bytes, id.len));
	if (own_id.len == 0 || !relmq__conflict_mark(m, id, hash))
		return false;

	m->props.message_id = own_id;
	return true;
}

bool relmq__conflict_stays_parked(const relmq__msg *m)
{
	return relmq__msg_header(m, RELMQ__CONFLICT_H_FIRST) != NULL &&
	    relmq__msg_header(m, RELMQ__CONFLICT_H_FORCED) == NULL;
}

bool relmq__conflict_is_forced(const relmq__msg *m)
{
	return relmq__msg_header(m, RELMQ__CONFLICT_H_FIRST) != NULL &&
	    relmq__msg_header(m, RELMQ__CONFLICT_H_FORCED) != NULL;
}

bool relmq__conflict_force(relmq__msg *m)
{
	const amqp_table_entry_t forced = relmq__entry_int(RELMQ__CONFLICT_H_FORCED, 1);
	return relmq__msg_edit_headers(m, NULL, 0, &forced, 1);
}

amqp_bytes_t relmq__conflict_step(relmq__msg *m, amqp_bytes_t step)
{
	const char *digits = relmq__msg_header_text(m, RELMQ__CONFLICT_H_HASH);
	return with_suffix(m, step, digits != NULL ? strtoull(digits, NULL, 16) : 0); /* a person may have removed it */
}
