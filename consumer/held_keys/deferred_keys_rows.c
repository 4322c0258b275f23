/* consumer/held_keys/deferred_keys_rows.c - lists rows of message_deferred, locks them and changes them. Another
 * session's lock can last for hours. The key scheduler does not wait for it, because all other keys would wait, too. */
#include <stdlib.h>
#include <string.h>

#include "consumer/held_keys/deferred_keys.h"
#include "db/list.h"
#include "db/literal.h"

enum { KEEP_SQL_BYTES = 256 << 10 };

void relmq__deferred_keys_begin(relmq__deferred_keys *h, const char *text)
{
	relmq__buf_trim(&h->sql, KEEP_SQL_BYTES);
	relmq__buf_adds(&h->sql, text);
}

void relmq__deferred_keys_add_consumer(relmq__deferred_keys *h, const char *consumer)
{
	relmq__sql_bytes(&h->sql, consumer, strlen(consumer));
}

void relmq__deferred_keys_name(relmq__deferred_keys *h, uint64_t position, uint64_t n)
{
	relmq__list_name(&h->named, (relmq__row_name){ position, 0 }); /* 0: whichever row has the position */
	relmq__list_number(&h->named, n);
}

void relmq__deferred_keys_name_taken(relmq__deferred_keys *h, const relmq_delivery *d, uint64_t n)
{
	relmq__list_name(&h->named, (relmq__row_name){ d->row.position, d->row.born_us });
	relmq__list_number(&h->named, n);
}

static void build(relmq__deferred_keys *h, const char *before, const char *behind)
{
	relmq__deferred_keys_begin(h, before);
	relmq__list_join(&h->sql, RELMQ__DERIVED, &h->named, RELMQ__LIST_NAMES ", n BIGINT UNSIGNED",
	    RELMQ__DERIVED_END RELMQ__JOIN_BY_POSITION " AND (j.born_us = 0 OR " RELMQ__IS_BORN("d.created_at") ")");
	relmq__sql_addf(&h->sql, "%s", behind);
	relmq__buf_reset(&h->named);
}

relmq_code relmq__deferred_keys_ask(relmq__deferred_keys *h, MYSQL_RES **rows, relmq_error *err)
{
	size_t at = relmq__multi_query_add(&h->multi, &h->sql, RELMQ__MULTI_ROWS);
	relmq_code code = relmq__multi_query_run(h->db, &h->multi, err);
	*rows = code == RELMQ_OK ? h->multi.results[at].rows : NULL;
	return code;
}

size_t relmq__deferred_keys_select(relmq__deferred_keys *h, const char *select, bool locking)
{
	build(h, select, locking ? " FOR UPDATE SKIP LOCKED" : "");
	return relmq__multi_query_add(&h->multi, &h->sql, RELMQ__MULTI_ROWS);
}

relmq_code relmq__deferred_keys_lock(relmq__deferred_keys *h, const char *select, MYSQL_RES **rows, relmq_error *err)
{
	build(h, select, " FOR UPDATE SKIP LOCKED");
	return relmq__deferred_keys_ask(h, rows, err);
}

void relmq__deferred_keys_write(relmq__deferred_keys *h, const char *verb, const char *how)
{
	if (h->named.len == 0 && !h->named.failed)
		return;
	build(h, verb, how);
	(void) relmq__multi_query_add(&h->multi, &h->sql, RELMQ__MULTI_PLAIN);
}

relmq_code relmq__deferred_keys_end(relmq__deferred_keys *h, relmq_code code)
{
	relmq__buf_reset(&h->named);
	relmq__multi_query_reset(&h->multi);
	return code == RELMQ_OK ? code : relmq__db_give_up(h->db, code);
}

relmq_code relmq__deferred_keys_commit(relmq__deferred_keys *h, relmq_code code, relmq_error *err)
{
	relmq__multi_query_commit(&h->multi);
	return relmq__deferred_keys_end(h, code == RELMQ_OK ? relmq__multi_query_run(h->db, &h->multi, err) : code);
}

relmq_code relmq__deferred_keys_change(relmq__deferred_keys *h, const char *how, relmq_error *err)
{
	MYSQL_RES *rows = NULL;
	if (h->named.len == 0 && !h->named.failed)
		return RELMQ_OK;
	relmq__multi_query_begin(&h->multi);
	relmq_code code = relmq__deferred_keys_lock(h, "SELECT j.id, j.n FROM", &rows, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
		relmq__deferred_keys_name(h, strtoull(row[0], NULL, 10), strtoull(row[1], NULL, 10));
	relmq__deferred_keys_write(h, "UPDATE", how);
	return relmq__deferred_keys_commit(h, code, err);
}
