/* admin/checks/row.h - one row of a side, and its packed form in memory and in files. */
#ifndef RELMQ_ADMIN_CHECKS_ROW_H
#define RELMQ_ADMIN_CHECKS_ROW_H

#include <stddef.h>

enum { RELMQ__CHECK_KEY_MAX = 3072, RELMQ__CHECK_VALUE_MAX = 65536, RELMQ__CHECK_ID_MAX = 255 }; /* in bytes */
enum {
	RELMQ__CHECK_ROW_HEAD = 8,
	RELMQ__CHECK_ROW_MAX =
	    RELMQ__CHECK_ROW_HEAD + 2 * RELMQ__CHECK_KEY_MAX + RELMQ__CHECK_VALUE_MAX + RELMQ__CHECK_ID_MAX
};

typedef struct relmq__check_value {
	const char *bytes; /* any bytes, without a final NUL; NULL: SQL's NULL or JSON's null */
	size_t len;
	bool is_number; /* `bytes` are a number as SQL and JSON write it */
} relmq__check_value;

typedef struct relmq__check_row {
	relmq__check_value key, value, msg_id;
	relmq__check_value spelling; /* the key as people and repairs get it; NULL: the same as `key` */
} relmq__check_row;

static inline relmq__check_value relmq__check_row_key(const relmq__check_row *row)
{
	return row->spelling.bytes != NULL ? row->spelling : row->key;
}

/** Compares two values by their bytes, as memcmp() does. Neither may be NULL. */
int relmq__check_order(const relmq__check_value *a, const relmq__check_value *b);
/** Both are NULL, or both have the same bytes. */
bool relmq__check_same(const relmq__check_value *a, const relmq__check_value *b);

size_t relmq__check_row_size(const relmq__check_row *row);
/** Key, value and id must be within RELMQ__CHECK_KEY_MAX, _VALUE_MAX and _ID_MAX. An empty message id becomes NULL. */
void relmq__check_row_pack(const relmq__check_row *row, char *out);
/** Reads only the head. `row` points into `packed`. Returns the packed size. */
size_t relmq__check_row_unpack(const char *packed, relmq__check_row *row);

#endif
