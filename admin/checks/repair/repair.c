/* admin/checks/repair/repair.c - walks through the findings, one at a time. */
#include "admin/checks/repair/repair.h"

#include <inttypes.h>

#include "admin/checks/repair/parts.h"
#include "admin/checks/zone.h"
#include "base/error.h"
#include "program/progress.h"
#include "schema/migrate.h"

enum {
	TRIES = 3,         /* attempts of one repair that meets a lock or a deadlock */
	FAILURES_MAX = 100 /* failures in a row: the statement is then at fault, not single keys */
};

/* A failure that may be due to this key becomes the outcome FAILED and no error, so that one bad key does not block all
 * later ones. */
static relmq_code repair_one(
    relmq__repairer *r, const relmq__check_finding *f, relmq__repair_outcome *outcome, relmq__error *err)
{
	relmq_code code;
	unsigned tries = 0;

	do
		code = relmq__repair_attempt(r, f, outcome, err);
	while (relmq__db_again(r->db, code, &tries, TRIES));

	bool refused = code == RELMQ_EDB && (r->db->class == RELMQ__DB_PERMANENT || r->db->class == RELMQ__DB_RETRY_TX);
	if (r->db->mysql == NULL || (!refused && code != RELMQ_EINVAL))
		return code;

	*outcome = RELMQ__REPAIR_FAILED;
	relmq__buf_reset(&r->detail);
	relmq__buf_adds(&r->detail, err->text);
	return RELMQ_OK;
}

static relmq_code repair_each(relmq__repairer *r, relmq__repair_report *out, relmq__error *err)
{
	relmq__progress_line progress = { 0 };
	uint64_t seen = 0;
	unsigned failures = 0;
	relmq_code code = relmq__check_findings_rewind(r->result->findings, err);

	while (code == RELMQ_OK && failures < FAILURES_MAX) {
		const relmq__check_finding *f = NULL;
		relmq__repair_outcome outcome = RELMQ__REPAIR_FAILED;
		code = relmq__check_findings_next(r->result->findings, &f, err);
		if (code != RELMQ_OK || f == NULL)
			break;
		if (f->kind == RELMQ__CHECK_MOVING)
			continue;

		code = repair_one(r, f, &outcome, err);
		if (code == RELMQ_OK)
			relmq__repair_count(out, outcome, f->key, &r->detail);

		failures = outcome == RELMQ__REPAIR_FAILED ? failures + 1 : 0;
		seen++;
		if (relmq__progress_line_is_due(&progress))
			relmq__progress_line_say(
			    &progress, "%s: repair of finding %" PRIu64, r->result->check->name, seen);
	}
	relmq__progress_line_clear(&progress);

	if (code != RELMQ_OK || out->counts[RELMQ__REPAIR_FAILED] == 0)
		return code;

	const relmq__repair_text *first = &out->examples[RELMQ__REPAIR_FAILED][0].detail;
	return relmq__fail(err, RELMQ_EINVAL, 0, "the repair of %" PRIu64 " key(s) failed%s: %.*s",
	    out->counts[RELMQ__REPAIR_FAILED], failures == FAILURES_MAX ? ", and no more were tried" : "",
	    (int) first->len, first->bytes);
}

/* Sets the check's time zone, so that a key that is a time means in the repair what it meant in the SELECT. */
static relmq_code set_zone(relmq__repairer *r, relmq__error *err)
{
	char offset[RELMQ__ZONE_OFFSET_SIZE];
	const char *zone = r->result->check->time_zone;

	relmq_code code = relmq__zone_enter(zone, err);
	if (code == RELMQ_OK)
		code = relmq__db_runf(r->db, NULL, err, "SET time_zone = %s:text", zone);
	if (code != RELMQ_EDB || err->native != ER_UNKNOWN_TIME_ZONE)
		return code;

	relmq__zone_offset_text(relmq__zone_offset_s(r->result->started_us / 1'000'000), offset);
	return relmq__db_runf(r->db, NULL, err, "SET time_zone = %s:text", offset);
}

static relmq_code repair_in_zone(relmq__repairer *r, relmq__repair_report *out, relmq__error *err)
{
	relmq__error later;

	relmq_code code = set_zone(r, err);
	if (code == RELMQ_OK)
		code = repair_each(r, out, err);
	if (r->db->mysql == NULL)
		return code;

	relmq_code restored = relmq__db_runf(r->db, NULL, code == RELMQ_OK ? err : &later, "SET time_zone = '+00:00'");
	return code != RELMQ_OK ? code : restored;
}

static relmq_code repair_findings(relmq__repairer *r, relmq__repair_report *out, relmq__error *err)
{
	const relmq__check_result *result = r->result;
	int64_t retention_ms = r->settings->consumer.inbox_retention_ms;

	if (retention_ms > 0 && result->check->repair.settle_ms > retention_ms)
		return relmq__fail(err, RELMQ_ECONFIG, 0,
		    "repair.settle must not exceed consumer.inbox_retention, or a recent original would be forgotten");
	if (r->writes && result->expected_rows > 0 && !result->has_msg_ids && !result->check->repair.repeatable &&
	    result->check->repair.sql[0] != '\0')
		return relmq__fail(err, RELMQ_ECONFIG, 0,
		    "a repair could double a late message: give `expected` the message's id as a third column,"
		    " or set repair.repeatable if the handler is idempotent");

	return repair_in_zone(r, out, err);
}

relmq_code relmq__repair_run(relmq__repair_report *out, relmq__db *db, const relmq__settings *settings,
    const relmq__check_result *result, relmq__repair_mode mode, relmq__error *err)
{
	relmq__repairer r = { .db = db, .settings = settings, .result = result, .writes = mode == RELMQ__REPAIR_WRITE };
	bool has_table = false;

	r.settled_us = result->started_us - result->check->repair.settle_ms * 1000;
	*out = (relmq__repair_report){ .mode = mode };

	relmq_code code = relmq__schema_has(db, "message_repair", "closed_at", &has_table, err);
	if (code == RELMQ_OK && !has_table && mode != RELMQ__REPAIR_NONE)
		return relmq__fail(err, RELMQ_ESCHEMA, 0,
		    "the table message_repair is missing, or this account may not read it: run relmq migrate");
	if (code == RELMQ_OK && has_table)
		code = relmq__finder_open(&r.finder, db, settings, err);

	/* No repair is closed if a side has shrunk: a difference may have vanished only with that side's rows. */
	if (code == RELMQ_OK && has_table && !result->shrunk)
		code = relmq__ledger_close(&r, err);
	if (code == RELMQ_OK && mode != RELMQ__REPAIR_NONE && result->outcome == RELMQ__CHECK_DIFFERS)
		code = repair_findings(&r, out, err);

	relmq__finder_free(&r.finder);
	relmq__buf_free(&r.sql);
	relmq__buf_free(&r.detail);
	return code;
}
