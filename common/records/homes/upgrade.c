/* records/homes/upgrade.c - the confirmations of today's defaults, and what stands in an upgrade's way. */
#include "records/homes/upgrade.h"

#include <string.h>

#include "base/error.h"
#include "base/shipped.h"
#include "db/literal.h"
#include "outbox/status.h"
#include "records/reports/report_read.h"

/* A database of an earlier release lacks tables and columns until setup has migrated it. */
static bool is_missing(relmq_code code, const relmq__error *err)
{
	return code == RELMQ_EDB && (err->native == ER_NO_SUCH_TABLE || err->native == ER_BAD_FIELD_ERROR);
}

/* Whether a release before 0.8.0 has made the database. One that has no schema yet is new. */
static relmq_code read_is_old(relmq__db *db, bool *is_old, relmq__error *err)
{
	int64_t answer = 0;
	relmq_code code =
	    relmq__db_number(db, 0, &answer, err, "SELECT COUNT(*) > 0 AND COUNT(created_by) = 0 FROM relmq_schema");
	if (code == RELMQ_EDB && err->native == ER_BAD_FIELD_ERROR)
		code = relmq__db_number(db, 0, &answer, err, "SELECT COUNT(*) > 0 FROM relmq_schema");

	*is_old = answer != 0;
	return is_missing(code, err) ? RELMQ_OK : code;
}

/* Only consumers write prefetch and retention_at. So a queue with one of them, but without a confirmation, was consumed
 * by an earlier release, perhaps with this file. */
static relmq_code read_is_confirmed(relmq__db *db, const char *queues, bool *is_confirmed, relmq__error *err)
{
	int64_t answer = 0;
	relmq_code code;
	if (queues == NULL)
		code = relmq__db_number(db, 0, &answer, err, "SELECT COUNT(confirmed_at) FROM outbox_lease");
	else
		code = relmq__db_number(db, 0, &answer, err,
		    "SELECT COUNT(confirmed_at) > 0"
		    " AND NOT MAX(confirmed_at IS NULL AND (prefetch IS NOT NULL OR retention_at IS NOT NULL))"
		    " FROM relmq_layout WHERE queue IN (%s)",
		    queues);

	*is_confirmed = answer > 0;
	return is_missing(code, err) ? RELMQ_OK : code;
}

relmq_code relmq__upgrade_check(
    relmq__db *db, const relmq__settings *s, const char *queues, bool *must_record, relmq__error *err)
{
	bool is_confirmed = s->defaults != 0;
	relmq_code code = read_is_old(db, must_record, err);
	if (code == RELMQ_OK && *must_record && !is_confirmed)
		code = read_is_confirmed(db, queues, &is_confirmed, err);
	if (code != RELMQ_OK || !*must_record || is_confirmed)
		return code;

	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "the database is from before 0.8.0, where missing, isolation, on_retry, on_error and unroutable.default had"
	    " other defaults: set them as you need, and confirm that with \"defaults\": \"0.7\"; see %s",
	    relmq__shipped("docs/guides/UPGRADING.md").path);
}

relmq_code relmq__upgrade_record(relmq__db *db, const char *queues, relmq__error *err)
{
	if (queues == NULL)
		return relmq__db_runf(
		    db, NULL, err, "UPDATE outbox_lease SET confirmed_at = NOW(6) WHERE confirmed_at IS NULL");
	return relmq__db_runf(db, NULL, err,
	    "UPDATE relmq_layout SET confirmed_at = NOW(6) WHERE confirmed_at IS NULL AND queue IN (%s)", queues);
}

#define REPORTED(member) "JSON_UNQUOTE(JSON_EXTRACT(IF(JSON_VALID(report), report, NULL), '$." member "'))"

/* A process that has only just started has a row, but no report with `stats` or `pid` yet. */
/* clang-format off */
static const char live_relays[] =
    "SELECT owner, " REPORTED("version") " FROM outbox_relay"
    " WHERE expires_at > NOW(6) AND " REPORTED("stats") " IS NOT NULL";
static const char live_consumers[] =
    "SELECT CONCAT(" REPORTED("host") ", ':', " REPORTED("pid") "), " REPORTED("version") " FROM relmq_consumer"
    " WHERE " RELMQ__REPORT_LIVE " AND " REPORTED("pid") " IS NOT NULL";
/* clang-format on */

/* `sql` gives the name and the version of each live process of one kind. Releases before 0.6.0 report no version. */
static relmq_code refuse_older(relmq__db *db, const char *kind, const char *sql, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err, "%s", sql);
	if (is_missing(code, err))
		return RELMQ_OK;

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
		if (row[1] == NULL || strverscmp(row[1], "0.7.0") < 0)
			code = relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
			    "the %s %s is older than 0.7.0, and cannot run beside this release: stop all such relays and"
			    " consumers, and run this again",
			    kind, row[0] != NULL ? row[0] : "");

	mysql_free_result(rows);
	return code;
}

/* With older defaults and without the right to INSERT, `relmq resend` of 0.7.0 made a sent row PENDING, and asked the
 * relay for a copy by the property copy_to. Today's relay would abandon such a row. */
static relmq_code refuse_copy_requests(relmq__db *db, relmq__error *err)
{
	bool is_old = false, has_new_relay_run = false;
	int64_t id = 0;

	relmq_code code = read_is_old(db, &is_old, err);
	if (code == RELMQ_OK && is_old)
		code = read_is_confirmed(db, NULL, &has_new_relay_run, err);
	if (code != RELMQ_OK || !is_old || has_new_relay_run)
		return code;

	code = relmq__db_number(db, 0, &id, err,
	    "SELECT id FROM message_outbox WHERE status = " RELMQ__SQL_PENDING
	    " AND JSON_EXTRACT(properties, '$.copy_to') IS NOT NULL LIMIT 1");
	if (id == 0)
		return is_missing(code, err) ? RELMQ_OK : code;

	return relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
	    "row %lld of the outbox was resent by 0.7.0, and only that release's relay can finish it: let such a relay"
	    " run until it has sent those rows, and run this again",
	    (long long) id);
}

relmq_code relmq__upgrade_check_consumer(relmq__db *db, relmq__error *err)
{
	return refuse_older(db, "consumer", live_consumers, err);
}

relmq_code relmq__upgrade_check_relay(relmq__db *db, relmq__error *err)
{
	relmq_code code = refuse_older(db, "relay", live_relays, err);
	if (code == RELMQ_OK)
		code = relmq__upgrade_check_consumer(db, err);
	return code == RELMQ_OK ? refuse_copy_requests(db, err) : code;
}

relmq_code relmq__upgrade_check_setup(relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	relmq__buf queues = { 0 };
	bool must_record = false;

	for (size_t i = 0; i < s->consumer.queue_count; i++)
		relmq__sql_addf(&queues, "%s%s:bytes", i > 0 ? "," : "", s->consumer.queues[i].queue);
	relmq_code code =
	    queues.failed ? relmq__fail_nomem(err) : relmq__upgrade_check(db, s, queues.data, &must_record, err);
	relmq__buf_free(&queues);
	return code == RELMQ_OK ? relmq__upgrade_check_relay(db, err) : code;
}
