/* admin/checks/history.c - the SQL that begins, records, amends and purges the runs of a check. */
#include <inttypes.h>
#include <stdlib.h>

#include "admin/checks/parts.h"
#include "base/fit.h"
#include "db/literal.h"
#include "db/lock.h"
#include "db/purger.h"
#include "db/times.h"

/* The name of a check's lock. It hashes the database too, because named locks belong to the whole server, and a name
 * has at most 64 characters. */
#define LOCK_NAME "CONCAT('relmq.check.', LEFT(SHA2(CONCAT(DATABASE(), '/', %s:text), 256), 40))"
#define NEW_RUN                                                                          \
	"INSERT INTO message_check SET name = %s:text, outcome = %d, ended_at = NOW(3)," \
	" started_at = " RELMQ__TIME_AT("%" PRId64)

relmq_code relmq__check_lock(relmq__db *db, const char *name, bool *taken, relmq__error *err)
{
	relmq__buf lock = { 0 };
	relmq__sql_addf(&lock, LOCK_NAME, name);
	relmq_code rc = relmq__lock_take(db, relmq__buf_text(&lock), 0, taken, err);
	relmq__buf_free(&lock);
	return rc;
}

void relmq__check_unlock(relmq__db *db, const char *name)
{
	relmq__buf lock = { 0 };
	relmq__sql_addf(&lock, LOCK_NAME, name);
	relmq__lock_release(db, relmq__buf_text(&lock));
	relmq__buf_free(&lock);
}

relmq_code relmq__check_begin(relmq__db *db, relmq__check_result *run, int64_t *last_ms, relmq__error *err)
{
	MYSQL_RES *res = NULL;

	relmq_code rc = relmq__db_askf(db, &res, err,
	    "SELECT %s, usual_expected, usual_found"
	    " FROM message_check WHERE name = %s:text AND outcome <> %d ORDER BY id DESC LIMIT 1",
	    RELMQ__EPOCH_MS("started_at"), run->check->name, RELMQ__CHECK_FAILED);
	if (rc != RELMQ_OK)
		return rc;

	MYSQL_ROW row = mysql_fetch_row(res);
	*last_ms = 0;
	if (row != NULL) {
		*last_ms = strtoll(row[0], NULL, 10);
		run->usual_expected = strtoull(row[1], NULL, 10);
		run->usual_found = strtoull(row[2], NULL, 10);
	}
	mysql_free_result(res);

	return relmq__db_number(db, 0, &run->started_us, err, "SELECT " RELMQ__EPOCH_US("NOW(3)"));
}

relmq_code relmq__check_record(relmq__db *db, relmq__check_result *run, const relmq__buf *examples, relmq__error *err)
{
	relmq__buf sql = { 0 };

	relmq__sql_addf(&sql, NEW_RUN, run->check->name, (int) run->outcome, run->started_us);
	relmq__buf_addf(
	    &sql, ", expected_rows = %" PRIu64 ", found_rows = %" PRIu64, run->expected_rows, run->found_rows);
	relmq__buf_addf(&sql, ", usual_expected = %" PRIu64 ", usual_found = %" PRIu64,
	    run->shrunk ? run->usual_expected : run->expected_rows, run->shrunk ? run->usual_found : run->found_rows);
	for (relmq__check_kind kind = 0; kind < RELMQ__CHECK_KINDS; kind++)
		relmq__buf_addf(&sql, ", %s = %" PRIu64, relmq__check_kind_name(kind), run->counts[kind]);
	relmq__buf_adds(&sql, ", examples = ");
	relmq__sql_text(&sql, examples->data, examples->len);

	relmq_code rc = relmq__db_run(db, &sql, NULL, err);
	if (rc == RELMQ_OK)
		run->id = mysql_insert_id(db->mysql);

	relmq__buf_free(&sql);
	return rc;
}

relmq_code relmq__check_record_failure(
    relmq__db *db, const relmq__check_result *run, const char *why, relmq__error *err)
{
	char error[1024]; /* as the column */
	(void) relmq__fit_text(error, sizeof(error), "%s", why);
	return relmq__db_runf(
	    db, NULL, err, NEW_RUN ", error = %s:text", run->check->name, RELMQ__CHECK_FAILED, run->started_us, error);
}

relmq_code relmq__check_amend(
    relmq__db *db, const relmq__check_result *run, uint64_t repaired, bool accepted, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err, "UPDATE message_check SET repaired = %" PRIu64 "%s WHERE id = %" PRIu64,
	    repaired, accepted ? ", usual_expected = expected_rows, usual_found = found_rows" : "", run->id);
}

relmq_code relmq__check_purge(relmq__db *db, const char *name, int64_t retention_ms, relmq__error *err)
{
	int64_t last = 0, complete = 0;
	if (retention_ms == 0)
		return RELMQ_OK;

	relmq_code rc =
	    relmq__db_number(db, 0, &last, err, "SELECT MAX(id) FROM message_check WHERE name = %s:text", name);
	if (rc == RELMQ_OK)
		rc = relmq__db_number(db, 0, &complete, err,
		    "SELECT MAX(id) FROM message_check WHERE name = %s:text AND outcome <> %d", name,
		    RELMQ__CHECK_FAILED);
	if (rc != RELMQ_OK)
		return rc;

	return relmq__db_in_pages(db, RELMQ__PAGES_ALL, err,
	    "DELETE FROM message_check WHERE name = %s:text AND id < %" PRId64 " AND id <> %" PRId64
	    " AND ended_at < NOW(3) - INTERVAL %" PRId64 " MICROSECOND ORDER BY id",
	    name, last, complete, retention_ms * 1000);
}
