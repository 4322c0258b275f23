/* consumer/held_keys/lists_lock.c - see lists.h: rows that other sessions may have locked. Such a lock can last for
 * hours. The key scheduler does not wait for it, because all other keys would wait, too. */
#include <stdlib.h>

#include "base/error.h"
#include "consumer/held_keys/lists.h"

void relmq__lists_name(relmq__lists *h, uint64_t position)
{
	relmq__buf_addf(&h->positions, "%s%llu", h->positions.len > 0 ? "," : "", (unsigned long long) position);
}

static relmq_code note_free(relmq__lists *h, MYSQL_RES *rows, relmq_error *err)
{
	bool ok = true;
	relmq__buf_reset(&h->positions);
	for (MYSQL_ROW row; ok && (row = mysql_fetch_row(rows)) != NULL;) {
		uint64_t position = strtoull(row[0], NULL, 10);
		relmq__lists_name(h, position);
		ok = relmq__idset_add(&h->acquired, position);
	}
	mysql_free_result(rows);
	return ok && !h->positions.failed ? RELMQ_OK : relmq__fail_nomem(err);
}

/* Uses a derived table: see publisher/store/settle.c. The index is forced here and wherever rows are changed, or the
 * server may scan a small table and wait for any locked row. */
relmq_code relmq__lists_lock(relmq__lists *h, relmq_error *err)
{
	MYSQL_RES *rows;
	if (h->positions.failed || (h->acquired.slots == NULL && !relmq__idset_init(&h->acquired, 0)))
		return relmq__fail_nomem(err);
	relmq__idset_clear(&h->acquired);
	if (h->positions.len == 0)
		return RELMQ_OK;
	relmq__buf_reset(&h->sql);
	relmq__buf_addf(&h->sql,
	    "SELECT d.position FROM (SELECT p FROM JSON_TABLE('[%s]', '$[*]' COLUMNS"
	    " (p BIGINT UNSIGNED PATH '$')) ids) j"
	    " STRAIGHT_JOIN message_deferred d FORCE INDEX (position) ON d.position = j.p"
	    " FOR UPDATE SKIP LOCKED",
	    h->positions.data);
	relmq_code code = relmq__db_ask(h->db, &h->sql, &rows, err);
	return code == RELMQ_OK ? note_free(h, rows, err) : code;
}

static relmq_code change(relmq__lists *h, const char *how, relmq_error *err)
{
	relmq_code code = relmq__lists_lock(h, err);
	if (code != RELMQ_OK || h->positions.len == 0)
		return code;
	relmq__buf_reset(&h->sql);
	relmq__buf_addf(&h->sql,
	    "UPDATE JSON_TABLE('[%s]', '$[*]' COLUMNS (p BIGINT UNSIGNED PATH '$')) j"
	    " STRAIGHT_JOIN message_deferred d FORCE INDEX (position) ON d.position = j.p%s",
	    h->positions.data, how);
	return relmq__db_run(h->db, &h->sql, NULL, err);
}

relmq_code relmq__lists_change(relmq__lists *h, const char *how, relmq_error *err)
{
	relmq_code code = relmq__db_execf(h->db, NULL, err, "START TRANSACTION");
	if (code == RELMQ_OK)
		code = change(h, how, err);
	if (code == RELMQ_OK)
		code = relmq__db_execf(h->db, NULL, err, "COMMIT");
	return code == RELMQ_OK ? code : relmq__db_give_up(h->db, code);
}
