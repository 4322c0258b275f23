/* records/reports/report_write.c - the statements that change relmq_consumer and relmq_consumer_sum. */
#include "records/reports/report_write.h"

#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include <relmq/version.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log_output.h"
#include "base/minmax.h"
#include "db/multi_query.h"
#include "db/times.h"
#include "records/message/erased.h"
#include "schema/schema.h"

/* SQL: the report in a new row, until the process has written a real one. Without this member, the process would count
 * as one before 0.5.0, which may purge ids without recording its retention. */
#define FIRST_REPORT "'{\"records_retention\":true}'"

enum { ID, QUEUE, REPORT, REPORTED_AT };
enum { UPDATE_BYTES = 256 << 10, WRITE_TRIES = 2 };

/* --- a report ------------------------------------------------------------------------------- */

/* Appends an argument of JSON_MERGE_PATCH() that erases a member's reason, if the row has that reason erased. With a
 * `msg_id`, the row's member must also be about that message. */
static void add_erasure(relmq__buf *sql, const char *member, const char *msg_id)
{
	relmq__buf_adds(sql, ", IF(JSON_CONTAINS(report, JSON_OBJECT('reason', " RELMQ__SQL_ERASED);
	if (msg_id != NULL)
		relmq__sql_addf(sql, ", 'msg_id', %s:text", msg_id);
	relmq__sql_addf(sql, "), CONCAT('$.', %s:text)), JSON_OBJECT(%s:text, JSON_OBJECT('reason', %s)), '{}')",
	    member, member, RELMQ__SQL_ERASED);
}

/* Appends SQL for the report. A reason that `relmq erase` has replaced in the row stays erased, although this process
 * still knows it. A pause names no message, so its reason stays erased only while it `is_same_pause`. */
static void add_value(relmq__buf *sql, const char *json, const relmq__report *r, bool is_same_pause)
{
	bool has_failure = r->failure.reason[0] != '\0';
	bool has_fault = r->database_fault.reason[0] != '\0';
	bool has_pause = r->bottleneck.reason[0] != '\0' && is_same_pause;
	if (!has_failure && !has_fault && !has_pause) {
		relmq__sql_addf(sql, "%s:text", json);
		return;
	}

	relmq__sql_addf(sql, "IF(JSON_VALID(report) AND LOCATE(JSON_QUOTE(%s), report), JSON_MERGE_PATCH(%s:text",
	    RELMQ__SQL_ERASED, json);
	if (has_failure)
		add_erasure(sql, "failure", r->failure.msg_id);
	if (has_fault)
		add_erasure(sql, "database_fault", r->database_fault.msg_id);
	if (has_pause)
		add_erasure(sql, "bottleneck", NULL);
	relmq__sql_addf(sql, "), %s:text)", json);
}

static relmq_code read_rows(relmq__db *db, const relmq__report_rows *rows, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	relmq__report_row *end = rows->all + rows->count;
	relmq_code code = relmq__db_askf(
	    db, &res, err, "SELECT queue, CRC32(report) FROM relmq_consumer WHERE id = %s:bytes", rows->id);

	for (relmq__report_row *r = rows->all; code == RELMQ_OK && r < end; r++)
		r->exists = r->has_text = false;

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		for (relmq__report_row *r = rows->all; r < end; r++) {
			if (!r->is_due || r->exists || strcmp(r->queue, row[0]) != 0)
				continue;
			r->exists = true;
			r->has_text = relmq__field_number(row[1]) == r->text_crc;
			break;
		}
	}

	mysql_free_result(res);
	return code;
}

/* A row is missing before the first report, and after another consumer has summed it. It is inserted without counts, so
 * that an INSERT with an unknown outcome loses none. */
static relmq_code insert_missing(relmq__db *db, const relmq__report_rows *rows, relmq__error *err)
{
	static const char head[] = "INSERT INTO relmq_consumer (id, queue, report, reported_at, expires_at) VALUES ";
	relmq__buf sql = { 0 };
	for (relmq__report_row *r = rows->all; r < rows->all + rows->count; r++) {
		if (!r->is_due || r->exists)
			continue;
		r->summed = r->written;
		relmq__sql_addf(&sql, "%s(%s:bytes, %s:bytes, " FIRST_REPORT ", NOW(6), NOW(6))",
		    sql.len > 0 ? "," : head, rows->id, r->queue);
	}

	relmq_code code = sql.len > 0 || sql.failed ? relmq__db_run(db, &sql, NULL, err) : RELMQ_OK;
	relmq__buf_free(&sql);
	return code;
}

/* Appends a branch of a CASE with the row's report, unless the row has that report already. */
static void add_case(relmq__buf *cases, const relmq__report_rows *rows, relmq__report_row *row)
{
	relmq__report rest;
	rows->get(rows->arg, (size_t) (row - rows->all), &rest);
	row->sending = rest.total;
	memcpy(rest.version, RELMQ_VERSION, sizeof(RELMQ_VERSION));
	rest.additions = relmq__additions.count;
	rest.log_dropped = relmq__log_dropped();
	relmq__fallbacks_read(&rest.fallbacks);
	relmq__report_counts_subtract(&rest.total, &row->summed);

	uint32_t crc = (uint32_t) crc32_z(0, (const Bytef *) &rest, sizeof(rest));
	if (row->has_text && crc == row->report_crc)
		return;

	char *json = relmq__report_to_json(&rest);
	row->report_crc = crc;
	row->text_crc = json != NULL ? (uint32_t) crc32_z(0, (const Bytef *) json, strlen(json)) : 0;

	uint32_t pause_crc =
	    (uint32_t) crc32_z(0, (const Bytef *) rest.bottleneck.reason, strlen(rest.bottleneck.reason));
	relmq__sql_addf(cases, " WHEN %s:bytes THEN ", row->queue);
	add_value(cases, json, &rest, pause_crc == row->pause_crc);
	row->pause_crc = pause_crc;
	free(json);
}

typedef struct update { /* one statement, for the due rows from `first` to before `end` */
	relmq__report_row *first, *end;
	uint64_t named, found;
} update;

static relmq_code run_update(
    relmq__db *db, const relmq__report_rows *rows, update *u, int64_t lifetime_ms, relmq__error *err)
{
	relmq__buf sql = { 0 }, names = { 0 };
	size_t room = (size_t) relmq__min(UPDATE_BYTES, (int64_t) relmq__multi_query_room(db) / 2);

	relmq__buf_adds(&sql, "UPDATE relmq_consumer SET report = CASE queue WHEN NULL THEN report");
	for (; u->end < rows->all + rows->count && (u->named == 0 || sql.len + names.len < room); u->end++) {
		if (!u->end->is_due)
			continue;
		add_case(&sql, rows, u->end);
		relmq__sql_addf(&names, "%s%s:bytes", u->named++ > 0 ? "," : "", u->end->queue);
	}

	relmq__sql_addf(&sql,
	    " ELSE report END, reported_at = NOW(6), expires_at = " RELMQ__FROM_NOW
	    " WHERE id = %s:bytes AND queue IN (%s)",
	    (long long) lifetime_ms * 1000, rows->id, relmq__buf_text(&names));

	relmq_code code = u->named > 0 ? relmq__db_run(db, &sql, &u->found, err) : RELMQ_OK;
	relmq__buf_free(&sql);
	relmq__buf_free(&names);
	return code;
}

/* After an UPDATE that has missed rows, which another consumer has just summed. True: `exists` tells which. */
static bool find_missed(relmq__db *db, const relmq__report_rows *rows, const update *u)
{
	relmq__error ignored; /* a lost session fails the next statement too */
	uint64_t existing = 0;
	if (read_rows(db, rows, &ignored) != RELMQ_OK)
		return false;
	for (const relmq__report_row *r = u->first; r < u->end; r++)
		existing += r->exists;
	return existing == u->found;
}

/* In doubt a row counts as written: that can lose the counts of one report, but counts nothing twice. */
static relmq_code update_rows(
    relmq__db *db, const relmq__report_rows *rows, int64_t lifetime_ms, bool *missed, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	*missed = false;

	for (update u = { .end = rows->all }; code == RELMQ_OK && u.end < rows->all + rows->count;) {
		u = (update){ .first = u.end, .end = u.end };
		code = run_update(db, rows, &u, lifetime_ms, err);
		*missed = *missed || u.found < u.named;
		if (code == RELMQ_OK ? u.found == 0 : code != RELMQ_EDB || db->class != RELMQ__DB_RECONNECT)
			continue;

		bool only_existing = false;
		if (code == RELMQ_OK && u.found < u.named)
			only_existing = find_missed(db, rows, &u);
		for (relmq__report_row *r = u.first; r < u.end; r++)
			if (r->is_due && (r->exists || !only_existing))
				r->written = r->sending;
	}
	return code;
}

relmq_code relmq__reports_write(relmq__db *db, const relmq__report_rows *rows, int64_t lifetime_ms, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	bool missed = true;
	for (int i = 0; i < WRITE_TRIES && code == RELMQ_OK && missed; i++) {
		code = read_rows(db, rows, err);
		if (code == RELMQ_OK)
			code = insert_missing(db, rows, err);
		if (code == RELMQ_OK)
			code = update_rows(db, rows, lifetime_ms, &missed, err);
	}
	return code;
}

/* --- the sums ------------------------------------------------------------------------------- */

/* Locks the queue's row in relmq_consumer_sum, and creates that row if it is missing. */
static relmq_code lock_sum(relmq__db *db, MYSQL_ROW row, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_consumer_sum (queue, report, reported_at) VALUES (%s:bytes, '{}', %s:text)"
	    " ON DUPLICATE KEY UPDATE reported_at = GREATEST(reported_at, TIMESTAMP %s:text)",
	    row[QUEUE], row[REPORTED_AT], row[REPORTED_AT]);
}

static relmq_code read_sum(relmq__db *db, const char *queue, relmq__report *sum, relmq__error *err)
{
	MYSQL_RES *rows;
	relmq_code code =
	    relmq__db_askf(db, &rows, err, "SELECT report FROM relmq_consumer_sum WHERE queue = %s:bytes", queue);
	if (code != RELMQ_OK)
		return code;

	MYSQL_ROW row = mysql_fetch_row(rows);
	bool ok = relmq__report_from_json(sum, row != NULL ? row[0] : "{}");
	mysql_free_result(rows);
	return ok ? RELMQ_OK : relmq__fail_nomem(err);
}

static relmq_code add_to_sum(relmq__db *db, MYSQL_ROW row, relmq__error *err)
{
	relmq__report sum, report;
	relmq_code code =
	    relmq__report_from_json(&report, row[REPORT]) ? lock_sum(db, row, err) : relmq__fail_nomem(err);
	if (code == RELMQ_OK)
		code = read_sum(db, row[QUEUE], &sum, err);
	if (code != RELMQ_OK)
		return code;

	relmq__report_add_lasting(&sum, &report);
	char *json = relmq__report_to_json(&sum);
	code = relmq__db_runf(
	    db, NULL, err, "UPDATE relmq_consumer_sum SET report = %s:text WHERE queue = %s:bytes", json, row[QUEUE]);
	free(json);
	return code;
}

static relmq_code move_row(relmq__db *db, MYSQL_ROW row, relmq__error *err)
{
	relmq_code code = add_to_sum(db, row, err);
	if (code != RELMQ_OK)
		return code;
	RELMQ_FAIL_POINT("consumer.report_summed");
	return relmq__db_runf(
	    db, NULL, err, "DELETE FROM relmq_consumer WHERE id = %s:bytes AND queue = %s:bytes", row[ID], row[QUEUE]);
}

/* `select` is ordered by queue, so that two processes lock the sums in the same order. */
static relmq_code move_rows(relmq__db *db, const char *select, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = relmq__db_askf(db, &rows, err, "%s", select);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
		code = move_row(db, row, err);
	mysql_free_result(rows);
	return relmq__db_finish(db, code, err);
}

#define SELECT_ROWS  "SELECT id, queue, report, reported_at FROM relmq_consumer WHERE "
#define LONG_EXPIRED "expires_at < NOW(6) - INTERVAL 10 MINUTE"

relmq_code relmq__report_retire(relmq__db *db, const char *id, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__sql_addf(&sql, SELECT_ROWS "id = %s:bytes ORDER BY queue FOR UPDATE", id);
	relmq_code code = move_rows(db, relmq__buf_text(&sql), err);
	relmq__buf_free(&sql);
	return code;
}

#define UNUSED_SUMS                                                            \
	"FROM relmq_consumer_sum WHERE reported_at < NOW(6) - INTERVAL 90 DAY" \
	" AND queue NOT IN (SELECT queue FROM relmq_consumer)"

/* Usually nothing is due, and the first statement finds that out without a lock. */
relmq_code relmq__report_purge(relmq__db *db, relmq__error *err)
{
	int64_t due = 0;
	relmq_code code = relmq__db_number(
	    db, 0, &due, err, "SELECT EXISTS (" SELECT_ROWS LONG_EXPIRED ") OR EXISTS (SELECT 1 " UNUSED_SUMS ")");
	if (code != RELMQ_OK || due == 0)
		return code;
	code = move_rows(db, SELECT_ROWS LONG_EXPIRED " ORDER BY queue LIMIT 200 FOR UPDATE SKIP LOCKED", err);
	return code == RELMQ_OK ? relmq__db_runf(db, NULL, err, "DELETE " UNUSED_SUMS) : code;
}

relmq_code relmq__reports_delete(relmq__db *db, const char *queue, relmq__error *err)
{
	relmq_code code = relmq__db_runf(db, NULL, err, "DELETE FROM relmq_consumer WHERE queue = %s:bytes", queue);
	if (code != RELMQ_OK)
		return code;
	return relmq__db_runf(db, NULL, err, "DELETE FROM relmq_consumer_sum WHERE queue = %s:bytes", queue);
}
