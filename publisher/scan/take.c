/* publisher/scan/take.c - makes the due SCHEDULED rows that a scan has read PENDING, before any of them is sent.
 *
 * An application cancels a message by a DELETE or an UPDATE with `status = 4`. Either that statement gets the row
 * first, and the relay does not send it, or the relay does, and the statement counts no row. */
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "db/list.h"
#include "publisher/scan/state.h"
#include "publisher/store/settle.h"
#include <stdlib.h>

enum {
	LOCKS_MS = 10000, /* for this long after meeting a locked row, each scan looks for locks before its choice */
	PAUSE_MS = 100,   /* after a failure, no SCHEDULED row is chosen for this long, */
	PAUSE_FACTOR = 4  /* and for this multiple of the failure's time, so that PENDING rows get most of the thread */
};

/* Locks a row's entry in `ready` before the row, as an application's search by status does. In the other order the two
 * would deadlock at the UPDATE, and MySQL would roll the application back. */
#define PLACE_COLUMNS RELMQ__LIST_ID ", shard TINYINT UNSIGNED"
#define JOIN_LOCKING                                                             \
	RELMQ__DERIVED_END " STRAIGHT_JOIN message_outbox o FORCE INDEX (ready)" \
	                   " ON o.status = " RELMQ__SQL_SCHEDULED " AND o.shard = j.shard AND o.id = j.id"
#define SKIP_LOCKED " FOR UPDATE SKIP LOCKED"

static void add_place(relmq__buf *sql, uint64_t id, uint32_t key_hash)
{
	relmq__list_row(sql);
	relmq__list_number(sql, id);
	relmq__list_number(sql, key_hash % RELMQ__SHARDS);
}

static bool is_open(const relmq__scan *s, const relmq__candidate *c)
{
	return c->status == RELMQ__SCHEDULED && !relmq__idset_has(&s->ids, c->id);
}

static int compare_id(const void *id, const void *candidate)
{
	uint64_t want = *(const uint64_t *) id, have = ((const relmq__candidate *) candidate)->id;
	return want < have ? -1 : want > have;
}

/* A locked row that the choice took would make the later rows of its key its followers, and they would be dropped with
 * it in every scan. Many locked rows would also use up the share of the SCHEDULED rows. */
relmq_code relmq__take_pass_locked(relmq__scan *s, relmq__db *db, relmq__error *err)
{
	int64_t now_ms = relmq__now_ms();
	size_t locked = 0;
	MYSQL_RES *res = NULL;

	if (now_ms >= s->takes.locks_until_ms)
		return RELMQ_OK;

	relmq__buf_reset(&s->sql);
	relmq__list_begin(&s->sql, "SELECT o.id FROM" RELMQ__DERIVED);
	for (relmq__candidate *c = s->found; c < s->found + s->found_count; c++) {
		if (!is_open(s, c))
			continue;
		c->due = false;
		locked++;
		add_place(&s->sql, c->id, c->key_hash);
	}

	if (locked == 0 || now_ms < s->takes.not_before_ms)
		return RELMQ_OK;

	relmq__list_end(&s->sql, PLACE_COLUMNS, JOIN_LOCKING SKIP_LOCKED);
	relmq_code code = relmq__db_ask(db, &s->sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL; locked--) {
		uint64_t id = strtoull(row[0], NULL, 10);
		relmq__candidate *c = bsearch(&id, s->found, s->found_count, sizeof(*c), compare_id);
		if (c != NULL)
			c->due = true;
	}
	mysql_free_result(res);

	if (locked > 0)
		s->takes.locks_until_ms = now_ms + LOCKS_MS;
	return code;
}

/* Locks the rows that are still as the scan has read them, and returns their number in *count. The message id is
 * compared because row ids can be reused. */
static relmq_code lock_unchanged(
    relmq__rows_to_take *t, relmq__db *db, relmq__buf *sql, size_t *count, relmq__error *err)
{
	MYSQL_RES *res = NULL;

	relmq__buf_reset(sql);
	relmq__list_begin(sql, "SELECT j.n FROM" RELMQ__DERIVED);
	for (size_t i = 0; i < t->count; i++) {
		add_place(sql, t->rows[i].id, t->rows[i].key_hash);
		relmq__list_number(sql, i);
		relmq__list_number(sql, t->rows[i].msg_hash);
		relmq__list_number(sql, t->rows[i].updated_us);
	}
	relmq__list_end(sql, PLACE_COLUMNS ", n INT, msg INT UNSIGNED, updated_us BIGINT UNSIGNED",
	    JOIN_LOCKING " WHERE o.next_retry_at <= NOW(6)"
	                 " AND CRC32(o.msg_id) = j.msg AND " RELMQ__UPDATED_US " = j.updated_us" SKIP_LOCKED);

	relmq_code code = relmq__db_ask(db, sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL; ++*count)
		t->rows[strtoul(row[0], NULL, 10)].taken = true;
	mysql_free_result(res);
	return code;
}

static relmq_code make_pending(const relmq__rows_to_take *t, relmq__db *db, relmq__buf *sql, relmq__error *err)
{
	uint64_t ids[RELMQ__DUE_LIMIT];
	size_t count = 0;
	for (size_t i = 0; i < t->count; i++)
		if (t->rows[i].taken)
			ids[count++] = t->rows[i].id;
	return count > 0 ? relmq__settle_make_pending(db, sql, ids, count, err) : RELMQ_OK;
}

/* After a COMMIT with an unknown outcome no row counts as taken. A later scan finds each, in whichever state. */
static relmq_code take_all(relmq__rows_to_take *t, relmq__db *db, relmq__buf *sql, relmq__error *err)
{
	size_t count = 0;

	RELMQ_FAIL_POINT("publisher.before_take");
	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = lock_unchanged(t, db, sql, &count, err);
	if (code == RELMQ_OK)
		code = make_pending(t, db, sql, err);
	code = relmq__db_finish(db, code, err);
	RELMQ_FAIL_POINT("publisher.taken");

	/* Without a known COMMIT a row may still be SCHEDULED, and be cancelled. So it is not sent. */
	for (size_t i = 0; code != RELMQ_OK && i < t->count; i++)
		t->rows[i].taken = false;
	if (count < t->count)
		t->locks_until_ms = relmq__now_ms() + LOCKS_MS;
	return code;
}

/* A failure that leaves the session usable stops only the SCHEDULED rows. `relmq status` shows their age. */
relmq_code relmq__take(relmq__scan *s, relmq__db *db, relmq__error *err)
{
	relmq__rows_to_take *t = &s->takes;
	int64_t began_ms = relmq__now_ms();

	relmq_code code = take_all(t, db, &s->sql, err);
	if (code != RELMQ_EDB || db->mysql == NULL || relmq__db_is_outage(db->class)) {
		t->failing = false;
		return code;
	}

	if (!t->failing && db->class != RELMQ__DB_RETRY_TX)
		LOG_WARN(
		    "store", "due SCHEDULED rows are not sent, because they cannot be made PENDING: %s", err->text);
	t->failing = t->failing || db->class != RELMQ__DB_RETRY_TX;

	int64_t now_ms = relmq__now_ms();
	t->not_before_ms = now_ms + PAUSE_MS + PAUSE_FACTOR * (now_ms - began_ms);
	t->locks_until_ms = t->not_before_ms + LOCKS_MS;
	return RELMQ_OK;
}

relmq_code relmq__take_schedule_early(relmq__scan *s, relmq__db *db, size_t chosen, size_t *count, relmq__error *err)
{
	relmq__buf ids = { 0 };
	for (size_t i = 0; i < chosen; i++)
		if (s->found[i].early)
			relmq__list_number(&ids, s->found[i].id);
	if (ids.len == 0 && !ids.failed)
		return RELMQ_OK;

	uint64_t changed = 0;
	relmq_code code = relmq__settle_make_scheduled(db, &s->sql, &ids, &changed, err);
	*count += (size_t) changed;
	relmq__buf_free(&ids);
	return code;
}
