/* records/losses/loss.c - the statements on relmq_loss. */
#include "records/losses/loss.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/fit.h"
#include "db/literal.h"
#include "db/times.h"
#include "records/queues/queue_write.h"
#include "records/reports/report.h"
#include "schema/migrate.h"

enum { QUEUE, LAST_ID, NOTICED_US, INTACT_AT, NOTICED_AT, MESSAGES, EVIDENCE };

#define FIRST_NOTICED_US RELMQ__EPOCH_US("MIN(noticed_at)")

/* The unacknowledged losses of each queue. The time span of a loss is rounded outwards to whole seconds. */
static const char select_open[] = "SELECT queue, MAX(id), " FIRST_NOTICED_US ","
                                  " IF(COUNT(intact_at) = COUNT(*), LEFT(MIN(intact_at), 19), 'an unknown time'),"
                                  " LEFT(MAX(noticed_at) + INTERVAL 1 SECOND, 19), SUM(messages), MIN(evidence)"
                                  " FROM relmq_loss WHERE acknowledged_at IS NULL GROUP BY queue ORDER BY queue";

static const char *column(MYSQL_ROW row, int index)
{
	return row[index] != NULL ? row[index] : "";
}

static void read_loss(relmq__loss *l, MYSQL_ROW row)
{
	(void) snprintf(l->queue, sizeof(l->queue), "%s", row[QUEUE]);
	l->last_id = strtoll(row[LAST_ID], NULL, 10);
	l->noticed_us = strtoll(column(row, NOTICED_US), NULL, 10);

	if (!relmq__loss_is_of_queue(l))
		(void) relmq__fit_text(l->text, sizeof(l->text), "commits between %s and %s UTC may be missing (%s)",
		    row[INTACT_AT], column(row, NOTICED_AT), row[EVIDENCE]);
	else
		(void) relmq__fit_text(l->text, sizeof(l->text),
		    "%s message(s) waited at the last count, %s UTC, and more may have come until %s (%s)",
		    row[MESSAGES], row[INTACT_AT], column(row, NOTICED_AT), row[EVIDENCE]);
}

relmq_code relmq__losses_read(relmq__db *db, relmq__losses *out, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	*out = (relmq__losses){ 0 };

	relmq_code code = relmq__db_askf(db, &rows, err, "%s", select_open);
	if (code == RELMQ_EDB && (err->native == ER_NO_SUCH_TABLE || err->native == ER_TABLEACCESS_DENIED_ERROR))
		return relmq__fail(err, RELMQ_ESCHEMA, 0,
		    "relmq_loss cannot be read: run `relmq migrate`, and check the account's rights");
	if (code != RELMQ_OK)
		return code;

	out->items = calloc((size_t) mysql_num_rows(rows) + 1, sizeof(*out->items));
	for (MYSQL_ROW row; out->items != NULL && (row = mysql_fetch_row(rows)) != NULL;)
		read_loss(&out->items[out->count++], row);
	mysql_free_result(rows);
	return out->items != NULL ? RELMQ_OK : relmq__fail_nomem(err);
}

relmq_code relmq__loss_acknowledge(
    relmq__db *db, const relmq__loss *loss, const char *who, const char *why, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE relmq_loss SET acknowledged_at = NOW(6), who = %.*s:text, why = %.*s:text"
	    " WHERE acknowledged_at IS NULL AND id <= %lld AND queue = %s:bytes",
	    (int) strnlen(who, 255), who, (int) strnlen(why, 1024), why, (long long) loss->last_id, loss->queue);
}

relmq_code relmq__loss_given_up(
    relmq__db *db, const char *queue, bool of_database, int64_t *until_us, relmq__error *err)
{
	return relmq__db_number(db, 0, until_us, err,
	    "SELECT %s FROM relmq_loss WHERE acknowledged_at IS NOT NULL AND (queue = %s:bytes OR queue = '' AND %d)",
	    RELMQ__EPOCH_US("MAX(noticed_at)"), queue, of_database);
}

relmq_code relmq__loss_of_commits(relmq__db *db, int64_t had_us, const char *evidence, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_loss (intact_at, noticed_at, evidence)"
	    " SELECT (SELECT MAX(beat_at) FROM relmq_process WHERE beat_at <= " RELMQ__MOMENT "), NOW(6), %s:text"
	    " FROM (SELECT COUNT(*) AS n FROM relmq_loss WHERE queue = ''"
	    " AND noticed_at > " RELMQ__MOMENT ") AS since WHERE n = 0",
	    (long long) had_us, evidence, (long long) had_us);
}

relmq_code relmq__loss_of_restore(relmq__db *db, int64_t age_ms, const char *evidence, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_loss (intact_at, noticed_at, evidence) SELECT IF(%lld > 0, NOW(6) - INTERVAL %lld SECOND,"
	    " IF(MAX(expires_at) > NOW(6), NULL, MAX(beat_at))), NOW(6), %s:text FROM relmq_process",
	    (long long) age_ms, (long long) (age_ms + 999) / 1000, evidence);
}

relmq_code relmq__loss_of_messages(
    relmq__db *db, const char *queue, unsigned count, const char *evidence, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_loss (queue, intact_at, noticed_at, messages, evidence)"
	    " VALUES (%s:bytes, NOW(6), NOW(6), %u, %s:text)",
	    queue, count, evidence);
}

relmq_code relmq__loss_of_late_move(relmq__db *db, const char *queue, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_loss (queue, intact_at, noticed_at, evidence)"
	    " SELECT %s:bytes, moved_at, NOW(6), %s:text FROM outbox_lease WHERE epoch > moved_epoch"
	    " AND EXISTS (SELECT 1 FROM relmq_binding WHERE queue = %s:bytes) ORDER BY shard LIMIT 1",
	    queue, RELMQ__QUEUE_HAS_MOVED " later than the outbox, and has missed the events in between", queue);
}

relmq_code relmq__loss_of_count(
    relmq__db *db, const char *queue, bool with_ladder, int64_t age_ms, const char *evidence, relmq__error *err)
{
	uint64_t rows = 0;
	relmq_code code = relmq__db_runf(db, &rows, err,
	    "INSERT INTO relmq_loss (queue, intact_at, noticed_at, messages, evidence)"
	    " SELECT queue, counted_at, NOW(6), ready + %d * COALESCE(in_ladder, 0), CONCAT(%s:text, %s:text)"
	    " FROM relmq_layout"
	    " WHERE counted_at <= IF(%lld < 0, counted_at, " RELMQ__BEFORE_NOW ") AND ready >= %d"
	    " AND queue = %s:bytes FOR UPDATE",
	    with_ladder, evidence, with_ladder ? "" : RELMQ__PARKING_IS_INTACT, (long long) age_ms,
	    (long long) age_ms * 1000, !with_ladder, queue);
	return code == RELMQ_OK && rows > 0 ? relmq__queue_clear_counts(db, queue, err) : code;
}

relmq_code relmq__loss_of_queue(
    relmq__db *db, const char *queue, bool with_ladder, int64_t age_ms, const char *evidence, relmq__error *err)
{
	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = relmq__loss_of_count(db, queue, with_ladder, age_ms, evidence, err);
	return relmq__db_finish(db, code, err);
}

/* Nothing was noticed, and the time says so to all who look for the last loss. */
relmq_code relmq__loss_accept(
    relmq__db *db, const char *setting, const char *risk, const char *who, const char *why, relmq__error *err)
{
	relmq_code code = relmq__schema_require(db, "relmq_loss", "setting", err);
	if (code != RELMQ_OK)
		return code;
	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_loss (setting, noticed_at, evidence, acknowledged_at, who, why)"
	    " VALUES (%s:text, '1970-01-01', %s:text, NOW(6), %.*s:text, %.*s:text)",
	    setting, risk, (int) strnlen(who, 255), who, (int) strnlen(why, 1024), why);
}

relmq_code relmq__loss_is_accepted(
    relmq__db *db, const char *setting, bool *is_accepted, relmq__acknowledgement *out, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__schema_has(db, "relmq_loss", "setting", is_accepted, err);
	if (code != RELMQ_OK || !*is_accepted)
		return code;

	code = relmq__db_askf(db, &rows, err,
	    "SELECT acknowledged_at, who, why FROM relmq_loss WHERE setting = %s:text ORDER BY id DESC LIMIT 1",
	    setting);

	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	*is_accepted = row != NULL;
	if (row != NULL) {
		relmq__report_copy_text(out->at, sizeof(out->at), column(row, 0));
		relmq__report_copy_text(out->who, sizeof(out->who), column(row, 1));
		relmq__report_copy_text(out->why, sizeof(out->why), column(row, 2));
	}
	mysql_free_result(rows);
	return code;
}
