/* records/queues/queue_write.c - the statements that change relmq_layout. */
#include "records/queues/queue_write.h"

#include <string.h>

#include "base/error.h"
#include "base/utf8.h"
#include "db/times.h"
#include "records/queues/sift.h"

enum { TEXT_BYTES = 255, CONFLICTS_MAX = 3 };

#define UPDATE             "UPDATE relmq_layout SET "
#define OF_QUEUE           " WHERE queue = %s:bytes"
#define OF_EPOCH           OF_QUEUE " AND epoch = %lld"
#define FINISHED           "finished_at = NOW(6), waiting_since = NULL"
#define NO_COUNTS          "counted_at = NULL, ready = NULL, in_ladder = NULL"
#define NO_CLOCKS          "failing_since = NULL, waiting_since = NULL"

#define NAME_IF_NONE(name) "inbox = COALESCE(NULLIF(inbox, ''), " name ")"

__attribute__((format(printf, 4, 5))) static relmq_code run_short(
    relmq__db *db, uint64_t *rows, relmq__error *err, const char *fmt, ...)
{
	relmq__buf sql = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&sql, fmt);
	relmq_code code = relmq__db_run_short_wait(db, &sql, rows, err);
	relmq__buf_free(&sql);
	return code;
}

/* Runs the UPDATE, which lacks its WHERE, for all queues at once. After a conflict it runs for each by itself, so that
 * one locked row does not keep the others from being written. Frees `sql`. */
static relmq_code run_for_all(
    relmq__db *db, relmq__buf *sql, const char *const *queues, size_t count, relmq__error *err)
{
	int len = (int) sql->len;
	size_t named = 0;

	relmq__buf_adds(sql, " WHERE queue");
	relmq_code code =
	    relmq__sql_in_names(sql, queues, count) ? relmq__db_run_short_wait(db, sql, NULL, err) : RELMQ_OK;

	for (size_t i = 0; i < count; i++)
		named += queues[i] != NULL;
	bool goes_on = named > 1 && code == RELMQ_EDB && db->class == RELMQ__DB_RETRY_TX;
	code = goes_on ? RELMQ_OK : code;

	for (size_t i = 0, conflicts = 0; goes_on && i < count; i++) {
		if (queues[i] == NULL)
			continue;
		if (run_short(db, NULL, err, "%.*s" OF_QUEUE, len, sql->data, queues[i]) == RELMQ_OK)
			continue;

		code = err->code;
		conflicts++;
		goes_on = db->class == RELMQ__DB_RETRY_TX && conflicts < CONFLICTS_MAX;
	}

	relmq__buf_free(sql);
	return code;
}

/* --- the row's life --------------------------------------------------------------------------- */

relmq_code relmq__queue_row_add(relmq__db *db, const char *vhost, const char *queue, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_layout (changed_at, queue, vhost) VALUES (NOW(6), %s:bytes, NULLIF(%s:bytes, ''))"
	    " ON DUPLICATE KEY UPDATE vhost = COALESCE(vhost, VALUES(vhost))",
	    queue, vhost != NULL ? vhost : "");
}

relmq_code relmq__queue_row_add_named(relmq__db *db, const char *queue, const char *inbox, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_layout (changed_at, queue, inbox) VALUES (NOW(6), %s:bytes, %s:bytes)"
	    " ON DUPLICATE KEY UPDATE " NAME_IF_NONE("VALUES(inbox)"),
	    queue, inbox);
}

relmq_code relmq__queue_row_forget_tiers(relmq__db *db, const char *queue, relmq__error *err)
{
	return run_short(db, NULL, err, UPDATE "tiers = NULL" OF_QUEUE, queue);
}

relmq_code relmq__queue_row_set_key_from(relmq__db *db, const relmq__consumer_queue *entry, relmq__error *err)
{
	return run_short(db, NULL, err, UPDATE "key_from = NULLIF(%s:bytes, '')" OF_QUEUE,
	    entry->key_from != NULL ? entry->key_from : "", entry->queue);
}

relmq_code relmq__queue_row_set_vhost(relmq__db *db, const char *queue, const char *vhost, relmq__error *err)
{
	return run_short(db, NULL, err, UPDATE "vhost = %s:bytes" OF_QUEUE, vhost, queue);
}

relmq_code relmq__queue_change_vhost(relmq__db *db, const char *queue, const char *vhost, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    UPDATE "vhost = %s:bytes, refusing = NULL, " NO_COUNTS ", " NO_CLOCKS OF_QUEUE, vhost, queue);
}

relmq_code relmq__queue_rows_leave_broker(relmq__db *db, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    UPDATE "vhost = NULL, " NO_COUNTS
	           ", refusing = NULL, epoch = 0, partitions = 1, wanted = 1, highest = 0, drained = 0");
}

relmq_code relmq__queue_row_delete(relmq__db *db, const char *queue, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err, "DELETE FROM relmq_layout" OF_QUEUE, queue);
}

relmq_code relmq__queue_lacks_bindings(relmq__db *db, const char *queue, bool lacks, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err, UPDATE "lacks_bindings = %d" OF_QUEUE, lacks, queue);
}

/* --- the queue's home ------------------------------------------------------------------------- */

relmq_code relmq__queue_name_home(relmq__db *db, const char *queue, const char *name, bool replaces, relmq__error *err)
{
	if (name == NULL)
		return run_short(db, NULL, err, UPDATE "home = NULL" OF_QUEUE " AND home_place IS NULL", queue);
	return run_short(
	    db, NULL, err, UPDATE "home = %s:bytes" OF_QUEUE " AND (home IS NULL OR %d)", name, queue, replaces);
}

relmq_code relmq__queue_place_home(relmq__db *db, const char *queue, const char *place, relmq__error *err)
{
	return run_short(db, NULL, err, UPDATE "home_place = %s:bytes" OF_QUEUE, place, queue);
}

relmq_code relmq__queue_rows_forget_home(relmq__db *db, uint64_t *changed, relmq__error *err)
{
	relmq_code code = relmq__db_runf(db, changed, err, UPDATE "home = NULL WHERE home IS NOT NULL");
	return code == RELMQ_OK ? relmq__db_runf(db, NULL, err, UPDATE "vhost = NULL, " NO_COUNTS) : code;
}

relmq_code relmq__queue_leave_vhost(relmq__db *db, const char *queue, relmq__error *err)
{
	return run_short(db, NULL, err, UPDATE "vhost = NULL, " NO_COUNTS OF_QUEUE, queue);
}

/* --- a pause by hand -------------------------------------------------------------------------- */

static int cut(const char *text)
{
	return text != NULL ? (int) relmq__utf8_cut(text, strlen(text), TEXT_BYTES) : 0;
}

relmq_code relmq__queue_row_pause(
    relmq__db *db, const char *queue, const char *who, const char *why, bool *changed, relmq__error *err)
{
	uint64_t rows = 0;
	relmq_code code = relmq__db_runf(db, &rows, err,
	    UPDATE "paused_at = NOW(6), resumed_at = NULL, paused_by = %.*s:bytes, paused_why = %.*s:bytes, " NO_CLOCKS
	        OF_QUEUE " AND NOT " RELMQ__SQL_PAUSED,
	    cut(who), who, cut(why), why, queue);
	*changed = rows > 0;
	return code;
}

relmq_code relmq__queue_row_resume(relmq__db *db, const char *queue, bool *changed, relmq__error *err)
{
	uint64_t rows = 0;
	relmq_code code = relmq__db_runf(
	    db, &rows, err, UPDATE "resumed_at = NOW(6), " NO_CLOCKS OF_QUEUE " AND " RELMQ__SQL_PAUSED, queue);
	*changed = rows > 0;
	return code;
}

/* --- what consumers share --------------------------------------------------------------------- */

relmq_code relmq__queue_row_agree(
    relmq__db *db, const char *queue, const relmq__queue_change *change, relmq__error *err)
{
	relmq__buf set = { 0 };
	relmq_code code = RELMQ_OK;

	if (change->prefetch != 0)
		relmq__buf_addf(&set, ", prefetch = IF(prefetch > %lld, GREATEST(prefetch, %lld), %lld)",
		    (long long) change->prefetch_was, (long long) change->prefetch, (long long) change->prefetch);
	if (change->holds_keys != RELMQ__UNCHANGED)
		relmq__buf_addf(&set, ", holds_keys = %d", change->holds_keys == RELMQ__TURN_ON);
	if (change->failing != RELMQ__UNCHANGED)
		relmq__buf_addf(&set, ", failing_since = %s",
		    change->failing == RELMQ__TURN_ON ? "COALESCE(failing_since, NOW(6))" : "NULL");
	if (change->takes_replies != RELMQ__TAKES_UNKNOWN)
		relmq__buf_addf(&set, ", takes_replies = %d", (int) change->takes_replies);
	if (change->inbox != NULL)
		relmq__sql_addf(&set, ", " NAME_IF_NONE("%s:bytes"), change->inbox);

	if (set.failed)
		code = relmq__fail_nomem(err);
	else if (set.len > 0)
		code = run_short(db, NULL, err, UPDATE "%s" OF_QUEUE, set.data + strlen(", "), queue);
	relmq__buf_free(&set);
	return code;
}

#define REFUSALS "IF(refusals_since = failing_since, refusals, 0)"

relmq_code relmq__queue_add_refusals(
    relmq__db *db, const char *queue, unsigned added, int64_t *total, relmq__error *err)
{
	relmq_code code = added == 0
	    ? RELMQ_OK
	    : run_short(db, NULL, err, UPDATE "refusals = " REFUSALS " + %u, refusals_since = failing_since" OF_QUEUE,
	          added, queue);
	if (code != RELMQ_OK)
		return code;
	return relmq__db_number(db, 0, total, err, "SELECT " REFUSALS " FROM relmq_layout" OF_QUEUE, queue);
}

relmq_code relmq__queue_move_next_call(
    relmq__db *db, const char *queue, int64_t from_us, int64_t to_us, uint64_t *moved, relmq__error *err)
{
	return run_short(db, moved, err, UPDATE "next_call_us = %lld" OF_QUEUE " AND COALESCE(next_call_us, 0) = %lld",
	    (long long) to_us, queue, (long long) from_us);
}

/* LEAST keeps forgotten_until out of the future after the database's clock has gone back. */
relmq_code relmq__queues_set_retention(
    relmq__db *db, const char *const *queues, size_t count, int64_t ms, int64_t forgotten_us, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__buf_addf(&sql,
	    UPDATE "inbox_retention_ms = %lld, retention_at = NOW(6), forgotten_until = LEAST(NOW(6), GREATEST("
	           "COALESCE(forgotten_until, " RELMQ__EPOCH "), " RELMQ__MOMENT ","
	           " COALESCE(" RELMQ__NOW_MINUS("NULLIF(%lld, 0)") ", " RELMQ__EPOCH ")))",
	    (long long) ms, (long long) forgotten_us, (long long) ms * 900);
	return run_for_all(db, &sql, queues, count, err);
}

relmq_code relmq__queue_forget_ids(relmq__db *db, const char *queue, int64_t until_us, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    UPDATE "forgotten_until = GREATEST(COALESCE(forgotten_until, " RELMQ__EPOCH "),"
	           " " RELMQ__MOMENT ")" OF_QUEUE,
	    (long long) until_us, queue);
}

/* Also moves retention_at, or the first message after an outage would look like the work of a consumer before 0.5.0,
 * which recorded no retention. If such a consumer has finished a message since, that time stays for retention.c. */
relmq_code relmq__queue_finished(relmq__db *db, const char *queue, relmq__error *err)
{
	return run_short(db, NULL, err,
	    UPDATE "retention_at = IF(finished_at > retention_at, retention_at, NOW(6)), " FINISHED OF_QUEUE, queue);
}

relmq_code relmq__queue_waits(relmq__db *db, const char *queue, int64_t lifetime_ms, relmq__error *err)
{
	return run_short(db, NULL, err,
	    UPDATE "waiting_since = LEAST(COALESCE(waiting_since, NOW(6)), NOW(6)),"
	           " waiting_until = " RELMQ__FROM_NOW OF_QUEUE,
	    (long long) lifetime_ms * 1000, queue);
}

relmq_code relmq__queues_idle(relmq__db *db, const char **queues, size_t count, relmq__error *err)
{
	static const relmq__sought_rows running = { "relmq_layout", "queue", "waiting_since IS NOT NULL" };
	relmq__buf sql = { 0 };
	relmq_code code = relmq__sift(db, &running, queues, count, err);
	if (code != RELMQ_OK)
		return code;
	relmq__buf_adds(&sql, UPDATE "waiting_since = IF(waiting_until > NOW(6), waiting_since, NULL)");
	return run_for_all(db, &sql, queues, count, err);
}

/* --- the broker's counts ---------------------------------------------------------------------- */

relmq_code relmq__queues_counted(
    relmq__db *db, const char *const *queues, size_t count, int64_t ready, int64_t in_ladder, relmq__error *err)
{
	relmq__buf sql = { 0 };

	relmq__buf_addf(&sql,
	    UPDATE "ready = IF(ready = " RELMQ__SQL_RETIRING
	           " AND counted_at > NOW(6) - INTERVAL 1 MINUTE, ready, %lld),"
	           " counted_at = IF(ready = " RELMQ__SQL_RETIRING ", counted_at, NOW(6)),"
	           " in_ladder = IF(%lld < 0, in_ladder, %lld)",
	    (long long) ready, (long long) in_ladder, (long long) in_ladder);

	return run_for_all(db, &sql, queues, count, err);
}

relmq_code relmq__queue_clear_counts(relmq__db *db, const char *queue, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err, UPDATE NO_COUNTS OF_QUEUE, queue);
}

relmq_code relmq__queue_retiring(relmq__db *db, const char *queue, relmq__error *err)
{
	return relmq__db_runf(
	    db, NULL, err, UPDATE "counted_at = NOW(6), ready = " RELMQ__SQL_RETIRING OF_QUEUE, queue);
}

/* --- partitions ------------------------------------------------------------------------------- */

/* A resize that is called off ends its epoch, because its markers and their answers say nothing about the messages that
 * follow. */
relmq_code relmq__layout_begin_resize(
    relmq__db *db, const char *queue, const relmq__layout *read, unsigned wanted, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	if (read->queue[0] == '\0')
		code = relmq__db_runf(db, NULL, err,
		    "INSERT IGNORE INTO relmq_layout (changed_at, queue) VALUES (NOW(6), %s:bytes)", queue);
	if (code != RELMQ_OK)
		return code;

	return relmq__db_runf(db, NULL, err,
	    UPDATE "wanted = %u, highest = GREATEST(highest, %u), changed_at = NOW(6)%s" OF_EPOCH " AND wanted = %u",
	    wanted, wanted > 1 ? wanted : 0, wanted == read->count ? ", epoch = epoch + 1, drained = 0" : "", queue,
	    (long long) read->epoch, read->wanted);
}

relmq_code relmq__layout_add_drained(
    relmq__db *db, const relmq__layout *read, relmq__partition_set drained, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err, UPDATE "drained = drained | %llu" OF_EPOCH " AND wanted <> partitions",
	    (unsigned long long) drained, read->queue, (long long) read->epoch);
}

relmq_code relmq__layout_end_resize(relmq__db *db, const relmq__layout *read, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    UPDATE "partitions = wanted, epoch = epoch + 1, drained = 0, changed_at = NOW(6)" OF_EPOCH
	           " AND wanted = %u",
	    read->queue, (long long) read->epoch, read->wanted);
}

relmq_code relmq__layout_trim(relmq__db *db, const relmq__layout *read, unsigned highest, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err, UPDATE "highest = %u" OF_EPOCH " AND wanted = partitions", highest,
	    read->queue, (long long) read->epoch);
}

relmq_code relmq__layout_set_refusing(
    relmq__db *db, const char *queue, relmq__partition_set refusing, relmq__error *err)
{
	return run_short(db, NULL, err, UPDATE "refusing = %llu" OF_QUEUE, (unsigned long long) refusing, queue);
}
