/* publisher/store/purge.c - finds old rows without an index on the time of sending.
 *
 * The purge walks the primary key from the lowest SENT id, because rows are sent nearly in the order of their ids. A
 * row that was sent late (after failures or a retry by an operator) is young among old rows and is skipped. A run of
 * young rows could hide old ones. So the walk goes on to the table's end, but in random jumps that double while it
 * finds only young rows. An index on the time of sending would cost every row more than it saves. */
#include "publisher/store/purge.h"

#include <stdlib.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/minmax.h"
#include "db/times.h"
#include "outbox/status.h"
#include "publisher/store/settle.h"

#define IS_OLD "updated_at < " RELMQ__BEFORE_NOW

enum {
	PAGE_ROWS = 1000,
	PROBE_ROWS = 100, /* a page after one without old rows */
	PAGE_MS = 200,    /* a slower page halves the next: the store thread does nothing else meanwhile */
	HALVINGS_MAX = 3,
	TICK_MS = 200,
	OWED_MAX = 20 * PAGE_ROWS
};

typedef struct page {
	size_t rows, sent;
	uint64_t last;                /* the highest id */
	uint64_t first_old, last_old; /* 0: no row is old */
} page;

/* Skips the unsent rows, of which there may be millions. `*any` is false if no SENT row follows. */
static relmq_code skip_unsent(relmq__purge *p, relmq__db *db, bool *any, relmq__error *err)
{
	int64_t first = 0;
	relmq__buf *sql = &p->purger.sql;

	relmq__buf_reset(sql);
	for (unsigned shard = 0; shard < RELMQ__SHARDS; shard++)
		relmq__buf_addf(sql,
		    "%s(SELECT id FROM message_outbox FORCE INDEX (ready) WHERE status = " RELMQ__SQL_SENT
		    " AND shard = %u AND id > %llu ORDER BY id LIMIT 1)",
		    shard > 0 ? " UNION ALL " : "", shard, (unsigned long long) p->after);

	relmq_code code = sql->failed ? relmq__fail_nomem(err)
	                              : relmq__db_number(db, 0, &first, err, "SELECT MIN(id) FROM (%s) s", sql->data);
	*any = first != 0;
	if (*any)
		p->after = (uint64_t) first - 1;
	return code;
}

/* Takes no lock. */
static relmq_code read_page(
    const relmq__purge *p, relmq__db *db, long long retention_us, size_t limit, page *seen, relmq__error *err)
{
	MYSQL_RES *res = NULL;

	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT id, " IS_OLD ", status = " RELMQ__SQL_SENT
	    " FROM message_outbox FORCE INDEX (PRIMARY) WHERE id > %llu ORDER BY id LIMIT %zu",
	    retention_us, (unsigned long long) p->after, limit);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL; seen->rows++) {
		seen->last = strtoull(row[0], NULL, 10);
		seen->sent += row[2][0] == '1';
		if (row[1][0] != '1' || row[2][0] != '1')
			continue;
		if (seen->first_old == 0)
			seen->first_old = seen->last;
		seen->last_old = seen->last;
	}
	mysql_free_result(res);
	return code;
}

/* Locks the page's rows that are still SENT and old, except those that another session has locked, and deletes them. */
static relmq_code purge_page(
    relmq__purge *p, relmq__db *db, long long retention_us, const page *seen, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	uint64_t ids[PAGE_ROWS], deleted = 0;
	size_t count = 0;

	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = relmq__db_askf(db, &res, err,
		    "SELECT id FROM message_outbox o FORCE INDEX (PRIMARY) WHERE id BETWEEN %llu AND %llu"
		    " AND status = " RELMQ__SQL_SENT " AND o." IS_OLD " ORDER BY id LIMIT %d FOR UPDATE SKIP LOCKED",
		    (unsigned long long) seen->first_old, (unsigned long long) seen->last_old, retention_us, PAGE_ROWS);
	for (MYSQL_ROW row; code == RELMQ_OK && count < PAGE_ROWS && (row = mysql_fetch_row(res)) != NULL;)
		ids[count++] = strtoull(row[0], NULL, 10);
	mysql_free_result(res);

	if (count > 0) {
		relmq__buf_reset(&p->purger.sql);
		relmq__buf_adds(&p->purger.sql, "DELETE o FROM message_outbox o FORCE INDEX (PRIMARY) WHERE ");
		relmq__settle_add_ids(&p->purger.sql, ids, count);
		code = relmq__db_run(db, &p->purger.sql, &deleted, err);
	}

	code = relmq__db_finish(db, code, err);
	if (code == RELMQ_OK)
		p->purged += deleted;
	return code;
}

/* Purges one page. `*goes_on` is false after the round's last. */
static relmq_code step(relmq__purge *p, relmq__db *db, long long retention_us, bool *goes_on, relmq__error *err)
{
	page seen = { 0 };
	int64_t began_ms = relmq__now_ms();
	size_t limit = p->finds_old ? (size_t) PAGE_ROWS >> p->halvings : PROBE_ROWS;

	*goes_on = true;
	relmq_code code = p->finds_old ? RELMQ_OK : skip_unsent(p, db, goes_on, err);
	if (code == RELMQ_OK && *goes_on)
		code = read_page(p, db, retention_us, limit, &seen, err);
	if (code == RELMQ_OK && seen.first_old != 0)
		code = purge_page(p, db, retention_us, &seen, err);

	int64_t took_ms = relmq__now_ms() - began_ms;
	if (took_ms > PAGE_MS && p->halvings < HALVINGS_MAX)
		p->halvings++;
	else if (took_ms < PAGE_MS / 3 && p->halvings > 0 && p->finds_old)
		p->halvings--;

	*goes_on = code == RELMQ_OK && seen.rows == limit;
	p->finds_old = *goes_on && seen.first_old != 0;
	bool skips = *goes_on && !p->finds_old && p->stride < INT64_MAX / 2;
	p->stride = skips ? 2 * p->stride + seen.sent : 0;
	p->after = *goes_on ? seen.last : 0;
	if (p->stride > 0)
		p->after += relmq__random_below(p->stride);
	p->owed = p->finds_old ? p->owed - (int64_t) seen.rows : 0;
	return code;
}

static bool owns_a_shard(const relmq__lease *lease)
{
	for (unsigned i = 0; i < RELMQ__SHARDS; i++)
		if (lease->shards[i].held)
			return true;
	return false;
}

/* While there are old rows, the purge passes five for each four that the relay sends. So it keeps up with any rate,
 * also with its rest between two rounds. */
relmq_code relmq__purge_tick(relmq__purge *p, relmq__db *db, const relmq__relay *relay, bool idle, relmq__error *err)
{
	const relmq__publisher_settings *s = &relay->settings->publisher;
	int64_t began_ms = relmq__now_ms();
	uint64_t confirmed = atomic_load(&relay->stats.confirmed);

	if (p->finds_old)
		p->owed = relmq__min(p->owed + (int64_t) (confirmed * 5 / 4 - p->confirmed * 5 / 4), OWED_MAX);
	p->confirmed = confirmed;

	if (!s->keep_sent || s->sent_retention_ms == 0)
		return RELMQ_OK;
	if (began_ms < p->next_ms && p->owed <= 0)
		return RELMQ_OK;

	relmq_code code = RELMQ_OK;
	bool goes_on = true;
	for (bool is_due = owns_a_shard(&relay->lease); is_due;
	     is_due = p->owed > 0 && relmq__now_ms() - began_ms < TICK_MS) {
		code = step(p, db, s->sent_retention_ms * 1000, &goes_on, err);
		if (p->owed < -PAGE_ROWS)
			p->owed = -PAGE_ROWS;
	}

	if (relmq__purger_tolerates(&p->purger, db, code, err, "store", "SENT rows are"))
		code = RELMQ_OK;

	if (code == RELMQ_OK && !goes_on)
		p->next_ms = relmq__purge_next_round_ms(s->sent_retention_ms);
	else
		p->next_ms = relmq__purge_next_page_ms(began_ms, idle ? RELMQ__PURGE_IDLE : RELMQ__PURGE_BUSY);
	return code;
}
