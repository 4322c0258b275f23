/* admin/health/inspect/checks.c - reads the newest results of each configured check, without their examples. */
#include <string.h>

#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "db/literal.h"
#include "db/times.h"

enum { TABLE_MS = 2000 /* after this time no further check is read */ };
#define STARTED_US RELMQ__EPOCH_US("started_at")
#define ENDED_US   RELMQ__EPOCH_US("ended_at")

enum { OUTCOME, STARTED, ENDED, REASON, EXPECTED, FOUND, REPAIRED, SHRUNK, KINDS };

const char *const relmq__seen_check_kinds[RELMQ__CHECK_KINDS] = { "missing", "different", "extra", "twice", "moving" };

static void add_runs(relmq__buf *sql, const char *select, const char *name, relmq__check_outcome outcome)
{
	relmq__buf_addf(sql,
	    "(SELECT %s FROM message_check FORCE INDEX (outcome) WHERE outcome = %d AND name = ", select,
	    (int) outcome);
	relmq__sql_text(sql, name, strlen(name));
}

/* The newest run of each outcome, and the first run that differed after the last equal one; the oldest comes first. */
static void select_runs(relmq__buf *sql, const char *name)
{
	static const char columns[] =
	    "outcome, " STARTED_US ", " ENDED_US ", error, expected_rows, found_rows, repaired,"
	    " 2 * expected_rows < usual_expected OR 2 * found_rows < usual_found,"
	    " missing, different, extra, twice, moving, id";

	for (relmq__check_outcome outcome = RELMQ__CHECK_EQUAL; outcome <= RELMQ__CHECK_FAILED; outcome++) {
		add_runs(sql, columns, name, outcome);
		relmq__buf_adds(sql, " ORDER BY id DESC LIMIT 1) UNION ALL ");
	}

	add_runs(sql, columns, name, RELMQ__CHECK_DIFFERS);
	relmq__buf_adds(sql, " AND id > COALESCE(");
	add_runs(sql, "MAX(id)", name, RELMQ__CHECK_EQUAL);
	relmq__buf_adds(sql, "), 0) ORDER BY id LIMIT 1) ORDER BY id");
}

/* The time after which the check is late. The next run may start a tenth of `every` late, which for a day covers the
 * end of summer time. It may also need more looks than the last run, each after a pause of `grace`. */
static int64_t deadline_us(const relmq__seen_check *c)
{
	enum { FURTHER_LOOKS = 4 };
	const int64_t every_us = c->settings->every_ms * 1000;
	return every_us == 0
	    ? -1
	    : c->ended_us + every_us + every_us / 10 + FURTHER_LOOKS * (c->settings->grace_ms * 1000 + c->took_us);
}

static void note_run(relmq__seen_check *c, MYSQL_ROW row)
{
	const int64_t outcome = relmq__field_number(row[OUTCOME]), started_us = relmq__field_number(row[STARTED]),
	              ended_us = relmq__field_number(row[ENDED]);

	c->failed = outcome == RELMQ__CHECK_FAILED;
	relmq__report_copy_text(c->error, sizeof(c->error), row[REASON]);
	if (c->failed)
		return;

	if (!c->differs)
		c->differs_since_us = ended_us;
	c->differs = outcome == RELMQ__CHECK_DIFFERS;

	c->compared = true;
	c->shrunk = relmq__field_number(row[SHRUNK]) != 0;
	c->ended_us = ended_us;
	c->took_us = ended_us > started_us ? ended_us - started_us : 0;
	c->deadline_us = deadline_us(c);

	c->expected_rows = relmq__field_number(row[EXPECTED]);
	c->found_rows = relmq__field_number(row[FOUND]);
	c->repaired = relmq__field_number(row[REPAIRED]);
	for (int kind = 0; kind < RELMQ__CHECK_KINDS; kind++)
		c->keys[kind] = relmq__field_number(row[KINDS + kind]);
}

static relmq_code read_check(relmq__db *db, relmq__seen_check *c, int64_t clock_us, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;

	select_runs(&sql, c->settings->name);
	relmq_code code = relmq__db_ask(db, &sql, &res, err);
	relmq__buf_free(&sql);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row = mysql_fetch_row(res); row != NULL; row = mysql_fetch_row(res))
		note_run(c, row);
	mysql_free_result(res);

	c->late = c->settings->every_ms > 0 && (!c->compared || clock_us > c->deadline_us);
	if (c->compared)
		c->age_us = clock_us > c->ended_us ? clock_us - c->ended_us : 0;
	return RELMQ_OK;
}

void relmq__inspect_checks(relmq__db *db, relmq__snapshot *s)
{
	const int64_t end_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(TABLE_MS);
	for (size_t i = 0; i < s->check_count; i++) {
		relmq__error err = {};
		relmq_code code = relmq__now_ms() < end_ms
		    ? read_check(db, &s->checks[i], s->clock_us, &err)
		    : relmq__fail(&err, RELMQ_EDB, 0, "reading message_check took too long");

		if (code != RELMQ_OK && relmq__reports_remedy(&err) != NULL)
			code = relmq__fail(&err, RELMQ_ESCHEMA, 0,
			    "message_check cannot be read: run `relmq migrate`, and check the account's rights");
		(void) relmq__known_set(&s->checks[i].part, code, &err);
	}
}
