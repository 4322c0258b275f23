/* admin/checks/sink.c - checks the sizes in a row, gives its key the common form, and passes it to the sorter. */
#include <inttypes.h>

#include "admin/checks/parts.h"
#include "base/error.h"

static relmq_code too_long(uint64_t number, const char *item, int most, const char *advice, relmq__error *err)
{
	return relmq__fail(
	    err, RELMQ_EINVAL, 0, "the %s of row %" PRIu64 " has over %d bytes; %s", item, number, most, advice);
}

/* Gives the row the key without precision, for matching. The server's spelling is kept beside it, because a repair
 * finds its row by that spelling. */
static void drop_precision(relmq__sink *sink, relmq__check_row *row)
{
	relmq__check_value plain = relmq__precision_drop(&sink->key_form, row->key, &sink->key_room);
	if (plain.len > RELMQ__CHECK_KEY_MAX || relmq__check_same(&plain, &row->key))
		return;
	row->spelling = row->key;
	row->key = plain;
}

relmq_code relmq__sink_add(relmq__sink *sink, const relmq__check_value items[RELMQ__CHECK_COLUMNS], relmq__error *err)
{
	static const char hash[] = "compare a hash such as SHA2(x, 256) instead";
	char room[RELMQ__FORM_SIZE];
	relmq__check_row row = {
		.key = relmq__normal_form_apply(&sink->key_form, items[0], room), .value = items[1], .msg_id = items[2]
	};
	uint64_t number = atomic_load_explicit(&sink->rows, memory_order_relaxed) + 1;

	if (row.key.bytes == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0,
		    "the key of row %" PRIu64 " is NULL; leave such rows out, or give them a key", number);
	if (row.key.len > RELMQ__CHECK_KEY_MAX)
		return too_long(number, "key", RELMQ__CHECK_KEY_MAX, hash, err);
	if (row.value.len > RELMQ__CHECK_VALUE_MAX)
		return too_long(number, "value", RELMQ__CHECK_VALUE_MAX, hash, err);
	if (row.msg_id.len > RELMQ__CHECK_ID_MAX)
		return too_long(number, "third column", RELMQ__CHECK_ID_MAX, "that column is for a message id", err);

	atomic_store_explicit(&sink->rows, number, memory_order_relaxed);
	drop_precision(sink, &row);
	return sink->key_room.failed ? relmq__fail_nomem(err) : relmq__sorter_add(sink->sorter, &row, err);
}
