/* consumer/inbox/service.c - the statements on a service's own claim. */
#include <string.h>

#include "consumer/inbox/inbox.h"
#include "db/literal.h"

/* Appends the keys of the service's claim, and returns their number. There may be two: a service gets the id escaped,
 * but relmq_inbox_claim() stores the id as it is. */
static uint64_t add_keys(relmq__buf *sql, relmq__inbox_key key, const char *const separators[3])
{
	char name[RELMQ__INBOX_TEXT_SIZE] = "", escaped[RELMQ__INBOX_TEXT_SIZE] = "";
	if (!relmq__inbox_handler_name(name, key.consumer) ||
	    !relmq__inbox_handler_id(escaped, key.id.bytes, key.id.len))
		sql->failed = true;

	const amqp_bytes_t ids[] = { amqp_cstring_bytes(escaped), key.id };
	/* An id with "%" is used only escaped, because as it is it may equal another message's escaped id. */
	uint64_t rows = ids[0].len == key.id.len || memchr(key.id.bytes, '%', key.id.len) != NULL ? 1 : 2;

	for (size_t i = 0; i < rows; i++) {
		relmq__sql_addf(sql, "%s(%s%s:bytes%s", i > 0 ? separators[0] : "", separators[1], name, separators[2]);
		relmq__sql_bytes(sql, ids[i].bytes, ids[i].len);
		relmq__buf_adds(sql, ")");
	}
	return rows;
}

static const char *const as_values[] = { ",", "", "," };
static const char *const as_where[] = { " OR ", "consumer = ", " AND msg_id = " };

static uint64_t build_claim(relmq__buf *sql, relmq__inbox_key key)
{
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "INSERT IGNORE INTO message_inbox (consumer, msg_id) VALUES ");
	return add_keys(sql, key, as_values);
}

void relmq__service_claim(relmq__buf *sql, relmq__inbox_key key)
{
	(void) build_claim(sql, key);
}

relmq_code relmq__service_is_done(relmq__db *db, relmq__buf *sql, relmq__inbox_key key, bool *done, relmq__error *err)
{
	int64_t found = 0;
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "SELECT 1 FROM message_inbox FORCE INDEX (PRIMARY) WHERE ");
	(void) add_keys(sql, key, as_where);
	relmq_code code = relmq__db_number(db, 0, &found, err, "%s", relmq__buf_text(sql));
	*done = found != 0;
	return code;
}

/* Locks the claim by inserting it, because READ COMMITTED locks no gaps. The lock lasts even if the row is deleted
 * again. */
relmq_code relmq__service_lock(relmq__db *db, relmq__buf *sql, relmq__inbox_key key, bool *done, relmq__error *err)
{
	uint64_t inserted = 0, rows = build_claim(sql, key);
	relmq_code code = relmq__db_run(db, sql, &inserted, err);
	*done = code == RELMQ_OK && inserted < rows;
	if (code != RELMQ_OK || *done || key.txn_token == 0)
		return code;

	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "DELETE i FROM message_inbox i FORCE INDEX (PRIMARY) WHERE ");
	(void) add_keys(sql, key, as_where);
	return relmq__db_run(db, sql, NULL, err);
}
