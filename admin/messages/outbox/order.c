/* admin/messages/outbox/order.c - reads the later rows of the abandoned rows' keys, and then looks for gaps among the
 * ids. In that order, a row that a relay deletes meanwhile shows in at least one of the two. */
#include "admin/messages/outbox/order.h"

#include <assert.h>
#include <stdlib.h>

#include "admin/lookup/where.h"
#include "db/list.h"
#include "db/times.h"
#include "outbox/status.h"

#define NEEDS_JUDGEMENT " AND o.status = " RELMQ__SQL_ABANDONED " AND o.business_key <> ''"

/* --- the rows of a key ------------------------------------------------------------------------ */

enum { KEY_HASH, LAST_SENT, LAST_UNSENT, LAST_FAILED, RESTS, HAS_RELAY };

/* One pass over the index serves all keys. A relay takes keys with the same hash for one key, and so does this. A key
 * RESTS if a FAILED row holds it for more than another second. */
static void build_keys(const relmq__order_judge *j, relmq__buf *sql)
{
	relmq__buf hashes = { 0 }, shards = { 0 };
	uint32_t seen = 0;

	for (const relmq__judged_row *r = j->rows; r < j->rows + j->count; r++) {
		unsigned shard = r->key_hash % RELMQ__SHARDS;
		relmq__buf_addf(&hashes, "%s%lu", r > j->rows ? "," : "", (unsigned long) r->key_hash);
		if ((seen >> shard & 1U) == 0)
			relmq__buf_addf(&shards, "%s%u", seen != 0 ? "," : "", shard);
		seen |= 1U << shard;
	}

	relmq__buf_addf(sql,
	    "SELECT k.*, EXISTS (SELECT 1 FROM outbox_lease l WHERE l.shard = k.key_hash MOD %d AND l.owner <> '')"
	    " FROM (SELECT key_hash, MAX(IF(status = " RELMQ__SQL_SENT ", id, 0)) sent,"
	    " MAX(IF(status <> " RELMQ__SQL_SENT ", id, 0)) unsent,"
	    " MAX(IF(status = " RELMQ__SQL_FAILED ", id, 0)) failed,"
	    " MAX((status = " RELMQ__SQL_FAILED " AND next_retry_at > NOW(6) + INTERVAL 1 SECOND) IS TRUE) rests"
	    " FROM message_outbox FORCE INDEX (ready) WHERE shard IN (%s) AND key_hash IN (%s)"
	    " AND (status = " RELMQ__SQL_FAILED " OR status IN (" RELMQ__SQL_PENDING "," RELMQ__SQL_SENT
	    ") AND id > %llu) GROUP BY key_hash) k",
	    RELMQ__SHARDS, relmq__buf_text(&shards), relmq__buf_text(&hashes), (unsigned long long) j->rows[0].id);

	sql->failed = sql->failed || hashes.failed || shards.failed;
	relmq__buf_free(&hashes);
	relmq__buf_free(&shards);
}

/* A relay that was killed keeps its name in the lease, and may have sent rows that are still PENDING. A redirection
 * follows refusals that last, so a FAILED row goes on holding its key also when it is due. */
static void judge_by_key(const relmq__order_judge *j, relmq__judged_row *r, MYSQL_ROW key)
{
	uint64_t failed_id = strtoull(key[LAST_FAILED], NULL, 10);
	bool is_held = key[RESTS][0] == '1' || (j->kind == RELMQ__ACT_REDIRECT && failed_id != 0);

	r->failed_id = failed_id > r->id ? failed_id : 0;
	if (strtoull(key[LAST_SENT], NULL, 10) > r->id)
		r->order = RELMQ__ROW_OVERTAKEN;
	else if (strtoull(key[LAST_UNSENT], NULL, 10) > r->id && key[HAS_RELAY][0] == '1' && !is_held)
		r->order = RELMQ__ROW_RACES;
}

static relmq_code judge_by_keys(relmq__order_judge *j, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;

	build_keys(j, &sql);
	relmq_code code = relmq__db_ask(j->db, &sql, &res, err);
	for (MYSQL_ROW key; code == RELMQ_OK && (key = mysql_fetch_row(res)) != NULL;) {
		uint32_t key_hash = (uint32_t) strtoul(key[KEY_HASH], NULL, 10);
		for (relmq__judged_row *r = j->rows; r < j->rows + j->count; r++)
			if (r->key_hash == key_hash)
				judge_by_key(j, r, key);
	}

	mysql_free_result(res);
	relmq__buf_free(&sql);
	return code;
}

/* --- rows that are gone ----------------------------------------------------------------------- */

/* Sets *gone to the highest id from `lowest` on that was given out and is not in the outbox, or to 0. Such a row may
 * also have been rolled back or cancelled, or may not be committed yet. */
static relmq_code find_last_gap(relmq__db *db, uint64_t lowest, int64_t *gone, relmq__error *err)
{
	int64_t next = 0, present = 0;

	/* MySQL would answer from a cache of up to a day. */
	relmq_code code = db->is_mariadb
	    ? RELMQ_OK
	    : relmq__db_runf(db, NULL, err, "SET SESSION information_schema_stats_expiry = 0");
	if (code == RELMQ_OK)
		code = relmq__db_number(db, INT64_MAX, &next, err,
		    "SELECT AUTO_INCREMENT FROM information_schema.TABLES"
		    " WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'message_outbox'");
	if (code == RELMQ_OK)
		code = relmq__db_number(db, 0, &present, err,
		    "SELECT COUNT(*) FROM message_outbox FORCE INDEX (PRIMARY) WHERE id >= %llu AND id < %lld",
		    (unsigned long long) lowest, (long long) next);

	*gone = 0;
	if (code != RELMQ_OK || present == next - (int64_t) lowest)
		return code;

	/* The gap ends before the lowest row of the last unbroken run, or before the next id. */
	return relmq__db_number(db, next - 1, gone, err,
	    "SELECT o.id - 1 FROM message_outbox o FORCE INDEX (PRIMARY) WHERE o.id < %lld"
	    " AND EXISTS (SELECT 1 FROM message_outbox WHERE id = %lld)"
	    " AND (SELECT p.id FROM message_outbox p WHERE p.id = o.id - 1) IS NULL ORDER BY o.id DESC LIMIT 1",
	    (long long) next, (long long) next - 1);
}

/* Sets *since_us to a time since which sent rows have been kept: that of the first such row, or the start of
 * sent_retention. */
static relmq_code find_kept_since(const relmq__order_judge *j, int64_t *since_us, relmq__error *err)
{
	const relmq__publisher_settings *p = &j->settings->publisher;
	*since_us = INT64_MAX;
	if (!p->keep_sent)
		return RELMQ_OK;

	relmq__buf first = { 0 };
	for (unsigned i = 0; i < RELMQ__SHARDS; i++)
		relmq__buf_addf(&first,
		    "%s(SELECT id FROM message_outbox FORCE INDEX (ready) WHERE status = " RELMQ__SQL_SENT
		    " AND shard = %u ORDER BY id LIMIT 1)",
		    i > 0 ? " UNION ALL " : "", i);

	relmq_code code = relmq__db_number(j->db, INT64_MAX, since_us, err,
	    "SELECT GREATEST(%s, IF(%lld = 0, 0, %s - %lld)) FROM (%s) f STRAIGHT_JOIN message_outbox o ON o.id = f.id",
	    RELMQ__TIMESTAMP_US("MIN(o.updated_at)"), (long long) p->sent_retention_ms, RELMQ__TIMESTAMP_US("NOW(6)"),
	    (long long) p->sent_retention_ms * 1000, relmq__buf_text(&first));
	relmq__buf_free(&first);
	return code;
}

/* --- the judgement ---------------------------------------------------------------------------- */

#define COLUMNS "SELECT o.id, o.key_hash, " RELMQ__TIMESTAMP_US("o.created_at") ", o.exchange, o.routing_key"
enum { ID, HASH, CREATED_US, EXCHANGE, ROUTING_KEY };

/* Judges the rows that `sql` selects with COLUMNS, lowest id first. */
static relmq_code judge(relmq__order_judge *j, const relmq__buf *sql, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	int64_t gone = 0, kept_since_us = INT64_MAX;

	j->count = 0;
	j->known_to = 0;
	relmq_code code = relmq__db_ask(j->db, sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		assert(j->count < RELMQ__CHANGE_ROWS);
		j->rows[j->count++] = (relmq__judged_row){ .id = strtoull(row[ID], NULL, 10),
			.key_hash = (uint32_t) strtoul(row[HASH], NULL, 10) };
	}

	if (code == RELMQ_OK && j->count > 0)
		code = judge_by_keys(j, err);
	if (code == RELMQ_OK && j->count > 0)
		code = find_last_gap(j->db, j->rows[0].id, &gone, err);
	if (code == RELMQ_OK && gone > 0)
		code = find_kept_since(j, &kept_since_us, err);
	if (code == RELMQ_OK)
		mysql_data_seek(res, 0);

	for (relmq__judged_row *r = j->rows; code == RELMQ_OK && r < j->rows + j->count; r++) {
		MYSQL_ROW row = mysql_fetch_row(res);
		bool are_kept = strtoll(row[CREATED_US], NULL, 10) > kept_since_us;
		if (r->order != RELMQ__ROW_OVERTAKEN && r->id < (uint64_t) gone && !are_kept)
			r->order = RELMQ__ROW_MAY_BE_OVERTAKEN;

		/* The rows of a paused destination are PENDING, and stay there until they are redirected too. */
		if (r->order != RELMQ__ROW_RACES || j->kind != RELMQ__ACT_REDIRECT)
			continue;
		bool is_paused = relmq__destination_is_paused(j->db, row[EXCHANGE], row[ROUTING_KEY]);
		r->order = is_paused ? RELMQ__ROW_IN_ORDER : r->order;
	}

	mysql_free_result(res);
	return code;
}

static bool judges(const relmq__order_judge *j)
{
	return !j->out_of_order && j->kind != RELMQ__ACT_SKIP && j->settings->publisher.ordering != RELMQ__ORDER_NONE;
}

relmq_code relmq__order_judge_rows(relmq__order_judge *j, const uint64_t *ids, size_t count, relmq__error *err)
{
	if (!judges(j))
		return RELMQ_OK;

	relmq__buf sql = { 0 };
	relmq__list_begin(&sql, COLUMNS " FROM");
	for (size_t i = 0; i < count; i++)
		relmq__list_number(&sql, ids[i]);
	relmq__list_end(
	    &sql, RELMQ__LIST_ID, RELMQ__JOIN_BY_ID("message_outbox", "o") NEEDS_JUDGEMENT " ORDER BY o.id");

	relmq_code code = judge(j, &sql, err);
	relmq__buf_free(&sql);
	return code;
}

const relmq__judged_row *relmq__order_find(const relmq__order_judge *j, uint64_t id)
{
	for (const relmq__judged_row *r = j->rows; r < j->rows + j->count; r++)
		if (r->id == id)
			return r;
	return NULL;
}

/* Judges the abandoned rows from `id` on. Their ids come from the index alone. */
static relmq_code judge_from(relmq__order_judge *j, uint64_t id, relmq__error *err)
{
	uint64_t ids[RELMQ__CHANGE_ROWS];
	size_t count = 0;
	MYSQL_RES *res = NULL;

	relmq_code code = relmq__db_askf(j->db, &res, err,
	    "SELECT id FROM message_outbox FORCE INDEX (ready) WHERE status = " RELMQ__SQL_ABANDONED
	    " AND id >= %llu ORDER BY id LIMIT %d",
	    (unsigned long long) id, RELMQ__CHANGE_ROWS);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;)
		ids[count++] = strtoull(row[0], NULL, 10);
	mysql_free_result(res);
	if (code != RELMQ_OK || count == 0)
		return code;

	code = relmq__order_judge_rows(j, ids, count, err);
	j->known_from = id;
	j->known_to = code == RELMQ_OK ? ids[count - 1] : 0;
	return code;
}

relmq_code relmq__order_of(
    relmq__order_judge *j, uint64_t id, const char *status, relmq__row_order *order, relmq__error *err)
{
	*order = RELMQ__ROW_IN_ORDER;
	if (!judges(j) || strtoul(status, NULL, 10) != RELMQ__ABANDONED)
		return RELMQ_OK;

	relmq_code code = id < j->known_from || id > j->known_to ? judge_from(j, id, err) : RELMQ_OK;
	const relmq__judged_row *r = relmq__order_find(j, id);
	if (r != NULL)
		*order = r->order;
	return code;
}

const char *relmq__order_text(relmq__row_order order)
{
	static const char *const texts[RELMQ__ROW_ORDERS] = {
		[RELMQ__ROW_OVERTAKEN] =
		    "a later row of the same key has been sent; check that a retry does not undo its effect",
		[RELMQ__ROW_MAY_BE_OVERTAKEN] =
		    "relmq cannot tell whether a later row of the same key has been sent and"
		    " deleted; check that a retry does not undo the effect of such a row",
		[RELMQ__ROW_RACES] =
		    "a relay may be sending a later row of the same key; check that a retry does not undo"
		    " its effect",
	};
	assert(order > RELMQ__ROW_IN_ORDER && order < RELMQ__ROW_ORDERS);
	return texts[order];
}
