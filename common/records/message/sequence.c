/* records/message/sequence.c - writes, reads and compares the header x-relmq-sequence. */
#include "records/message/sequence.h"

#include <zlib.h>

#include "base/backoff.h"

enum { COUNT_BITS = 24, CHANNEL_BITS = 38, PRIORITY_AT = 54, HEADER_BYTES = 32 };

static const char *const header = "x-relmq-sequence";

/* The header's value depends on the message's id. A program may copy the headers of a message into a new one, whose
 * number then belongs to no channel. */
static uint64_t mask_of(const relmq__msg *m)
{
	return (uint64_t) crc32(0, m->props.message_id.bytes, (uInt) m->props.message_id.len) << COUNT_BITS;
}

uint64_t relmq__sequence_begin(void)
{
	return relmq__random_below(UINT64_C(1) << CHANNEL_BITS) << COUNT_BITS;
}

/* The priority is part of the number, because a router may remove the property after it has changed the order. */
void relmq__sequence_set(relmq__msg *m, uint64_t number, size_t room)
{
	if (relmq__msg_header(m, "x-relmq-key") == NULL || relmq__props_size(&m->props) + HEADER_BYTES > room)
		return;
	if ((m->props._flags & AMQP_BASIC_PRIORITY_FLAG) != 0)
		number ^= (uint64_t) (m->props.priority + 1) << PRIORITY_AT;
	amqp_table_entry_t entry = { amqp_cstring_bytes(header),
		{ AMQP_FIELD_KIND_I64, { .i64 = (int64_t) (number ^ mask_of(m)) } } };
	(void) relmq__msg_edit_headers(m, &header, 1, &entry, 1);
}

uint64_t relmq__sequence_of(const relmq__msg *m)
{
	int64_t value = relmq__msg_header_int(m, header, 0);
	return value != 0 ? (uint64_t) value ^ mask_of(m) : 0;
}

void relmq__sequence_remove(relmq__msg *m)
{
	if (relmq__msg_header(m, header) != NULL)
		(void) relmq__msg_edit_headers(m, &header, 1, NULL, 0);
}

bool relmq__sequence_precedes(uint64_t a, uint64_t b)
{
	return a >> COUNT_BITS == b >> COUNT_BITS && a < b;
}
