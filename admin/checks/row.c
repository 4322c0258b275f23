/* admin/checks/row.c - packs, unpacks and compares rows. */
#include "admin/checks/row.h"

#include <stdint.h>
#include <string.h>

#include "base/minmax.h"

enum { KEY_IS_NUMBER = 1, VALUE_IS_NUMBER = 2, VALUE_IS_NULL = 4 };

typedef struct head {
	uint32_t value_len : 20, spelling_len : 12;
	uint16_t key_len;
	uint8_t id_len, flags;
} head;

static_assert(sizeof(head) == RELMQ__CHECK_ROW_HEAD, "the head has no padding");
static_assert(RELMQ__CHECK_VALUE_MAX <= 0xfffff && RELMQ__CHECK_KEY_MAX <= 0xfff, "the lengths fit the head");

int relmq__check_order(const relmq__check_value *a, const relmq__check_value *b)
{
	int order = memcmp(a->bytes, b->bytes, relmq__min(a->len, b->len));
	return order != 0 ? order : (a->len > b->len) - (a->len < b->len);
}

bool relmq__check_same(const relmq__check_value *a, const relmq__check_value *b)
{
	if (a->bytes == NULL || b->bytes == NULL)
		return a->bytes == b->bytes;
	return a->len == b->len && memcmp(a->bytes, b->bytes, a->len) == 0;
}

size_t relmq__check_row_size(const relmq__check_row *row)
{
	return sizeof(head) + row->key.len + row->value.len + row->msg_id.len + row->spelling.len;
}

static char *put(char *out, const relmq__check_value *v)
{
	return v->bytes != NULL ? mempcpy(out, v->bytes, v->len) : out;
}

void relmq__check_row_pack(const relmq__check_row *row, char *out)
{
	int flags = (row->key.is_number ? KEY_IS_NUMBER : 0) | (row->value.is_number ? VALUE_IS_NUMBER : 0) |
	    (row->value.bytes == NULL ? VALUE_IS_NULL : 0);
	head h = { row->value.len & 0xfffff, row->spelling.len & 0xfff, (uint16_t) row->key.len,
		(uint8_t) row->msg_id.len, (uint8_t) flags };

	out = mempcpy(out, &h, sizeof(h));
	out = put(out, &row->key);
	out = put(out, &row->value);
	out = put(out, &row->msg_id);
	(void) put(out, &row->spelling);
}

size_t relmq__check_row_unpack(const char *packed, relmq__check_row *row)
{
	head h;
	memcpy(&h, packed, sizeof(h));

	const char *key = packed + sizeof(h), *value = key + h.key_len;
	row->key = (relmq__check_value){ key, h.key_len, (h.flags & KEY_IS_NUMBER) != 0 };
	row->value = (relmq__check_value){ (h.flags & VALUE_IS_NULL) != 0 ? NULL : value, h.value_len,
		(h.flags & VALUE_IS_NUMBER) != 0 };
	row->msg_id = (relmq__check_value){ h.id_len > 0 ? value + h.value_len : NULL, h.id_len, false };
	row->spelling =
	    (relmq__check_value){ h.spelling_len > 0 ? value + h.value_len + h.id_len : NULL, h.spelling_len, false };
	return relmq__check_row_size(row);
}
