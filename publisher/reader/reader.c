/* publisher/reader/reader.c - decides when each adopted table is read, and records the result for `relmq status`. */
#include "publisher/reader/reader.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/minmax.h"
#include "base/outage.h"
#include "db/literal.h"
#include "db/times.h"
#include "publisher/reader/parts.h"

enum {
	LOCK_WAIT_S = 1,
	PAUSE_PER_COST = 10,
	RECORD_MS = 1000, /* between two records of a pass; also the longest sleep, so new mappings are seen */
	SEARCH_MS = 10000 /* between two searches for rows with an unknown status, or in a renamed table */
};

typedef struct timers {
	int64_t id; /* of the table's row in relmq_adoption */
	int64_t pass_ms, record_ms, search_ms;
	bool failed; /* the last pass over the table failed */
	bool
	    newest_is_unknown; /* the last search found that the newest row has a status that the mapping does not know */
} timers;

typedef struct reading {
	relmq__reader *reader;
	relmq__db db;
	timers *tables; /* of each adopted table, in the order of relmq_adoption */
	size_t count;
} reading;

/* Records a pass over an adopted table in relmq_adoption. oldest_since stays while the same row is the oldest that
 * waits, or while the whole table keeps failing. */
static relmq_code record(
    relmq__db *db, const char *id, const relmq__move_result *pass, int64_t pause_ms, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE relmq_adoption SET oldest_since = IF(IFNULL(oldest_row, IF(last_error IS NULL, NULL, '')) = %s:text,"
	    " oldest_since, NOW(6)), oldest_row = NULLIF(%s:text, ''), last_error = NULLIF(%s:text, ''),"
	    " expected_at = " RELMQ__FROM_NOW " WHERE id = %s",
	    pass->oldest_row, pass->oldest_row, pass->refusal.text, (long long) (pause_ms + RECORD_MS) * 1000, id);
}

relmq_code relmq__taken_ids_write(
    relmq__db *db, const relmq__adopted *adopted, const relmq__taken_ids *ids, relmq__error *err)
{
	relmq__buf sql = { 0 };

	relmq__buf_adds(&sql, "UPDATE relmq_adoption SET highest_taken = JSON_ARRAY(");
	for (size_t i = 0; i < ids->count; i++)
		relmq__buf_addf(&sql, "%sJSON_ARRAY(%lld, %lu)", i > 0 ? ", " : "", (long long) ids->rows[i].id,
		    (unsigned long) ids->rows[i].checksum);
	relmq__buf_addf(&sql, "), reused_up_to = IF(%d, %lld, NULL) WHERE id = %s", ids->reused,
	    (long long) ids->reused_up_to, adopted->id);

	relmq_code code = relmq__db_run(db, &sql, NULL, err);
	relmq__buf_free(&sql);
	return code;
}

/* Records how many rows have a status that the mapping does not know. If the newest row has one, the application
 * probably writes every row so. A permanent error is ignored: the pass over the table meets the same error, and records
 * it. */
static relmq_code count_unknown(relmq__db *db, const relmq__adopted *adopted, timers *next, relmq__error *err)
{
	int64_t rows = 0, newest = 0;
	size_t first = strlen(adopted->row_order); /* row_order is "ROW_ID", or "COLUMN, ROW_ID" */
	first -= first > strlen(adopted->row_id) ? strlen(adopted->row_id) + 2 : 0;

	if (adopted->unknown == NULL)
		return RELMQ_OK;

	relmq_code code = relmq__db_number(
	    db, 0, &rows, err, "SELECT COUNT(*) FROM %s AS NEW WHERE %s", adopted->table, adopted->unknown);
	if (rows > 0)
		code = relmq__db_number(db, 0, &newest, err, "SELECT %s FROM %s AS NEW ORDER BY %.*s DESC LIMIT 1",
		    adopted->unknown, adopted->table, (int) first, adopted->row_order);
	next->newest_is_unknown = newest != 0;

	if (code != RELMQ_OK)
		return code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT ? RELMQ_OK : code;
	return relmq__db_runf(db, NULL, err, "UPDATE relmq_adoption SET unknown_rows = %lld WHERE id = %s",
	    (long long) rows, adopted->id);
}

static relmq_code record_swapped(relmq__db *db, const relmq__adopted *adopted, relmq__error *err)
{
	relmq__buf name = { 0 };
	relmq_code code = relmq__reader_find_swapped(db, adopted, &name, err);

	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err,
		    "UPDATE relmq_adoption SET left_in = NULLIF(%s:text, '') WHERE id = %s", relmq__buf_text(&name),
		    adopted->id);
	relmq__buf_free(&name);
	return code;
}

static int64_t pause_after(const reading *r, const relmq__move_result *pass)
{
	int64_t pause_ms = PAUSE_PER_COST * pass->overhead_us / 1000,
	        idle_ms = r->reader->settings->publisher.poll_max_ms;
	if (pass->moved > 0)
		return pass->more ? 0 : pause_ms;
	return relmq__max(pause_ms, idle_ms);
}

static bool is_conflict(const reading *r, relmq_code code)
{
	return code == RELMQ_EDB && r->db.mysql != NULL && r->db.class == RELMQ__DB_RETRY_TX;
}

/* Runs one pass over a table. A failure of this table alone is recorded, and does not stop the other tables. A deadlock
 * or lock time-out is not recorded as an error: only the age of the oldest row shows it. */
static relmq_code read_table(reading *r, const relmq__adopted *adopted, timers *next, relmq__error *err)
{
	relmq__move_result pass = { .refusal = {} };

	relmq_code code = relmq__reader_move(r->reader->stop, &r->db, adopted, &pass, err);
	int64_t pause_ms = pause_after(r, &pass), now_ms = relmq__now_ms();
	next->pass_ms = now_ms + pause_ms;

	bool is_outage = r->db.mysql == NULL || (code == RELMQ_EDB && relmq__db_is_outage(r->db.class));
	if (code != RELMQ_OK && is_outage)
		return code;

	bool met_other_session = pass.taken || (is_conflict(r, code) && pass.oldest_row[0] == '\0');
	if (pass.moved == 0 && met_other_session)
		return RELMQ_OK;

	if (code != RELMQ_OK && !is_conflict(r, code)) {
		pass.refusal = *err;
		pass.oldest_row[0] = '\0'; /* the failure is the whole table's, not one row's */
	} else if (next->newest_is_unknown && pass.refusal.code == RELMQ_OK) {
		(void) relmq__fail(&pass.refusal, RELMQ_ECONFIG, 0,
		    "the newest row has an unknown status; add it to --sent or --unsent of `relmq adopt`");
	}

	bool failed = pass.refusal.code != RELMQ_OK;
	if (failed && !next->failed)
		LOG_WARN(
		    "reader", "rows of %s.%s are not sent: %s", adopted->database, adopted->name, pass.refusal.text);

	if (failed == next->failed && next->pass_ms < next->record_ms)
		return RELMQ_OK;

	next->failed = failed;
	next->record_ms = now_ms + RECORD_MS;
	code = record(&r->db, adopted->id, &pass, pause_ms, err);

	if (code == RELMQ_OK && now_ms >= next->search_ms) {
		code = count_unknown(&r->db, adopted, next, err);
		if (code == RELMQ_OK)
			code = record_swapped(&r->db, adopted, err);
		next->search_ms = now_ms + RELMQ_FAIL_NUMBER("reader.search_ms", SEARCH_MS) +
		    PAUSE_PER_COST * (relmq__now_ms() - now_ms);
	}
	return is_conflict(r, code) ? RELMQ_OK : code;
}

static relmq_code read_if_due(reading *r, MYSQL_ROW row, timers *next, relmq__error *err)
{
	int64_t id = strtoll(row[0], NULL, 10);

	if (next->id != id)
		*next = (timers){ .id = id };
	if (relmq__now_ms() < next->pass_ms || atomic_load(r->reader->stop))
		return RELMQ_OK;

	relmq__buf table = { 0 };
	relmq__sql_table(&table, row[1], row[2]);
	const relmq__adopted adopted = { row[0], row[1], row[2], row[3], row[4], row[5], row[6], row[7], row[8], row[9],
		row[10], row[11], table.data };
	relmq_code code = table.failed ? relmq__fail_nomem(err) : read_table(r, &adopted, next, err);
	relmq__buf_free(&table);
	return code;
}

static relmq_code read_tables(reading *r, int64_t *wake_ms, relmq__error *err)
{
	static const char sql[] =
	    "SELECT id, " RELMQ__ADOPTED_DATABASE
	    ", name, row_id, row_index, row_key, row_order, unsent, payload, message, mark, unknown_status"
	    " FROM relmq_adoption WHERE NOT " RELMQ__ADOPTION_IS_COPY " ORDER BY id";
	MYSQL_RES *res = NULL;

	relmq__db_close_if_dropped(&r->db);
	relmq_code code =
	    r->db.mysql != NULL ? RELMQ_OK : relmq__db_open(&r->db, &r->reader->settings->mysql, LOCK_WAIT_S, err);
	if (code == RELMQ_OK)
		code = relmq__db_askf(&r->db, &res, err, "%s", sql);

	if (code == RELMQ_OK && mysql_num_rows(res) != r->count) {
		free(r->tables);
		r->tables = calloc(mysql_num_rows(res) + 1, sizeof(*r->tables));
		r->count = r->tables != NULL ? mysql_num_rows(res) : 0;
		code = r->tables != NULL ? RELMQ_OK : relmq__fail_nomem(err);
	}

	for (size_t i = 0; code == RELMQ_OK && i < r->count; i++) {
		code = read_if_due(r, mysql_fetch_row(res), &r->tables[i], err);
		*wake_ms = relmq__min(*wake_ms, r->tables[i].pass_ms);
	}

	mysql_free_result(res);
	return code;
}

void *relmq__reader_main(void *reader)
{
	reading r = { .reader = reader };
	relmq__outage outage = RELMQ__OUTAGE_INIT("reader", "database");

	while (!atomic_load(r.reader->stop)) {
		relmq__error err = {};
		int64_t wake_ms = relmq__now_ms() + RECORD_MS, wait_ms = -1;

		if (!atomic_load(&r.reader->needed)) {
			relmq__db_close(&r.db);
		} else if (read_tables(&r, &wake_ms, &err) == RELMQ_OK) {
			relmq__outage_over(&outage);
			wait_ms = wake_ms - relmq__min(wake_ms, relmq__now_ms());
		} else {
			relmq__db_close(&r.db);
			relmq__outage_failed(&outage, &err);
			wait_ms = relmq__outage_wait_ms(&outage);
		}

		relmq__queue_wait(r.reader->wake, (int) wait_ms);
	}

	relmq__db_close(&r.db);
	free(r.tables);
	mysql_thread_end();
	return NULL;
}

relmq_code relmq__reader_look(relmq__reader *r, relmq__db *db, relmq__error *err)
{
	int64_t any = 0;
	relmq_code code = relmq__db_number(db, 0, &any, err, "SELECT 1 FROM relmq_adoption LIMIT 1");
	if (code != RELMQ_OK)
		return code;
	if (!atomic_exchange(&r->needed, any != 0) && any != 0)
		relmq__queue_wake(r->wake);
	return RELMQ_OK;
}
