/* consumer/held_keys/deferred_keys_rows.c - lists rows of message_deferred, locks them and changes them. Another
 * session's lock can last for hours. The key scheduler does not wait for it, because all other keys would wait, too. */
#include <stdlib.h>
#include <string.h>

#include "consumer/held_keys/deferred_keys.h"
#include "db/list.h"
#include "db/literal.h"

enum { KEEP_SQL_BYTES = 256 << 10 };

void relmq__deferred_keys_begin(relmq__deferred_keys *keys, const char *text)
{
	relmq__buf_trim(&keys->sql, KEEP_SQL_BYTES);
	relmq__buf_adds(&keys->sql, text);
}

void relmq__deferred_keys_add_consumer(relmq__deferred_keys *keys, const char *consumer)
{
	relmq__sql_bytes(&keys->sql, consumer, strlen(consumer));
}

void relmq__deferred_keys_name(relmq__deferred_keys *keys, uint64_t position, uint64_t n)
{
	relmq__list_name(&keys->named, (relmq__row_name){ position, 0 }); /* 0: whichever row has the position */
	relmq__list_number(&keys->named, n);
}

void relmq__deferred_keys_name_taken(relmq__deferred_keys *keys, const relmq_delivery *d, uint64_t n)
{
	relmq__list_name(&keys->named, (relmq__row_name){ d->row.position, d->row.born_us });
	relmq__list_number(&keys->named, n);
}

static void build(relmq__deferred_keys *keys, const char *before, const char *behind)
{
	relmq__deferred_keys_begin(keys, before);
	relmq__list_join(&keys->sql, RELMQ__DERIVED, &keys->named, RELMQ__LIST_NAMES ", n BIGINT UNSIGNED",
	    RELMQ__DERIVED_END RELMQ__JOIN_BY_POSITION " AND (j.born_us = 0 OR " RELMQ__IS_BORN("d.created_at") ")");
	relmq__sql_addf(&keys->sql, "%s", behind);
	relmq__buf_reset(&keys->named);
}

relmq_code relmq__deferred_keys_ask(relmq__deferred_keys *keys, MYSQL_RES **rows, relmq__error *err)
{
	size_t at = relmq__multi_query_add(&keys->multi, &keys->sql, RELMQ__MULTI_ROWS);
	relmq_code code = relmq__multi_query_run(keys->db, &keys->multi, err);
	*rows = code == RELMQ_OK ? keys->multi.results[at].rows : NULL;
	return code;
}

size_t relmq__deferred_keys_select(relmq__deferred_keys *keys, const char *select, bool locking)
{
	build(keys, select, locking ? " FOR UPDATE SKIP LOCKED" : "");
	return relmq__multi_query_add(&keys->multi, &keys->sql, RELMQ__MULTI_ROWS);
}

relmq_code relmq__deferred_keys_lock(
    relmq__deferred_keys *keys, const char *select, MYSQL_RES **rows, relmq__error *err)
{
	build(keys, select, " FOR UPDATE SKIP LOCKED");
	return relmq__deferred_keys_ask(keys, rows, err);
}

void relmq__deferred_keys_write(relmq__deferred_keys *keys, const char *verb, const char *how)
{
	if (keys->named.len == 0 && !keys->named.failed)
		return;
	build(keys, verb, how);
	(void) relmq__multi_query_add(&keys->multi, &keys->sql, RELMQ__MULTI_PLAIN);
}

relmq_code relmq__deferred_keys_end(relmq__deferred_keys *keys, relmq_code code)
{
	relmq__buf_reset(&keys->named);
	relmq__multi_query_reset(&keys->multi);
	return code == RELMQ_OK ? code : relmq__db_give_up(keys->db, code);
}

relmq_code relmq__deferred_keys_commit(relmq__deferred_keys *keys, relmq_code code, relmq__error *err)
{
	relmq__multi_query_commit(&keys->multi);
	return relmq__deferred_keys_end(
	    keys, code == RELMQ_OK ? relmq__multi_query_run(keys->db, &keys->multi, err) : code);
}

relmq_code relmq__deferred_keys_change(relmq__deferred_keys *keys, const char *how, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	if (keys->named.len == 0 && !keys->named.failed)
		return RELMQ_OK;

	relmq__multi_query_begin(&keys->multi);
	relmq_code code = relmq__deferred_keys_lock(keys, "SELECT j.id, j.n FROM", &rows, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
		relmq__deferred_keys_name(keys, strtoull(row[0], NULL, 10), strtoull(row[1], NULL, 10));

	relmq__deferred_keys_write(keys, "UPDATE", how);
	return relmq__deferred_keys_commit(keys, code, err);
}
