/* admin/checks/command.c - checks the options and the names of checks before any check runs. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "admin/admin.h"
#include "admin/checks/parts.h"
#include "admin/checks/repair/repair.h"
#include "admin/checks/zone.h"
#include "base/db_error_text.h"
#include "base/error.h"
#include "base/log.h"
#include "program/program.h"
#include "schema/migrate.h"
#include "settings/settings.h"
#include "settings/values.h"
#include "sql/checks.h"
#include "json/write.h"

enum { DEFAULT_LIMIT = 10 };

/* --- one run --------------------------------------------------------------------------------- */

/* One run of one check: lock, compare, record, print, repair. */

typedef struct relmq__check_options {
	bool due, json, repair, yes, accept_shrunk;
	uint64_t limit;
} relmq__check_options;

enum { LOCK_WAIT_S = 5, ANSWER_MS = 45000 }; /* for a typed answer: the server drops a silent session after a minute */

typedef struct run {
	const relmq__settings *settings;
	const relmq__check_options *options;
	relmq__db db;
	relmq__check_result result;
	relmq__repair_report repairs;
	bool skipped; /* with --due: the check is not due, or another process runs it */
} run;

static relmq_code open_session(run *r, relmq__error *err)
{
	relmq_code rc = relmq__db_open_any(&r->db, &r->settings->mysql, LOCK_WAIT_S, true, err);
	if (rc == RELMQ_OK)
		rc = relmq__schema_check(&r->db, err);
	return rc == RELMQ_OK ? relmq__schema_require(&r->db, "message_check", "id", err) : rc;
}

/* Whether a check is due is decided under its lock, so that the timers of two machines make one run. */
static relmq_code begin(run *r, relmq__error *err)
{
	const relmq__check_settings *check = r->result.check;
	bool locked = false;
	int64_t last_ms = 0;

	relmq_code rc = open_session(r, err);
	if (rc == RELMQ_OK)
		rc = relmq__check_lock(&r->db, check->name, &locked, err);

	if (rc == RELMQ_OK && !locked) {
		r->skipped = r->options->due;
		return r->skipped
		    ? RELMQ_OK
		    : relmq__fail(err, RELMQ_EREFUSED, 0, "another process is running this check; wait for its end");
	}

	if (rc == RELMQ_OK)
		rc = relmq__check_begin(&r->db, &r->result, &last_ms, err);
	if (rc == RELMQ_OK)
		rc = relmq__zone_enter(check->time_zone, err);
	if (rc == RELMQ_OK && r->options->due)
		r->skipped = relmq__zone_same_period(last_ms, r->result.started_us / 1000, check->every_ms);
	return rc;
}

/* A new check has no usual number of rows. If one side is empty and the other large, the empty side probably reads the
 * wrong place, so it is made to count as shrunk. */
static void assume_usual(relmq__check_result *r)
{
	enum { MANY_ROWS = 100 };
	uint64_t rows = r->expected_rows + r->found_rows;
	bool is_new = r->usual_expected == 0 && r->usual_found == 0,
	     one_is_empty = r->expected_rows == 0 || r->found_rows == 0;
	if (is_new && one_is_empty && rows >= MANY_ROWS && r->outcome == RELMQ__CHECK_DIFFERS)
		r->usual_expected = r->usual_found = rows;
}

/* Has a side less than half of its usual rows? That is harmless if both sides agree, as on a quiet day, but not if they
 * agree because they were emptied during the run. */
static bool has_shrunk(const relmq__check_result *r)
{
	uint64_t moving = r->counts[RELMQ__CHECK_MOVING];
	bool agree =
	    r->outcome == RELMQ__CHECK_EQUAL && !r->lost_rows && moving <= r->expected_rows && moving <= r->found_rows;
	return !agree && relmq__check_below_half(r);
}

static relmq_code compare(run *r, relmq__error *err)
{
	relmq__supervision supervision = {
		.name = r->result.check->name, .stop = relmq__program_catch_stop(), .db = &r->db
	};
	relmq__buf examples = { 0 };

	relmq_code rc = relmq__repair_check(r->result.check, err);
	if (rc == RELMQ_OK)
		rc = relmq__check_compare(r->settings, &r->result, &supervision, err);

	assume_usual(&r->result);
	r->result.shrunk = has_shrunk(&r->result);

	if (rc == RELMQ_OK)
		rc = relmq__check_examples(&r->result, &examples, err);
	if (rc == RELMQ_OK)
		rc = relmq__check_record(&r->db, &r->result, &examples, err);

	relmq__buf_free(&examples);
	return rc;
}

static bool user_agrees(const run *r)
{
	char answer[64] = "";
	struct pollfd input = { .fd = STDIN_FILENO, .events = POLLIN };
	if (r->options->json || isatty(STDIN_FILENO) != 1 || isatty(STDERR_FILENO) != 1)
		return false;

	(void) fprintf(
	    stderr, "%s: a side has less than half of its usual rows. Repair anyway? [y/N] ", r->result.check->name);

	ssize_t len = 0;
	if (poll(&input, 1, ANSWER_MS) == 1)
		len = read(STDIN_FILENO, answer, sizeof(answer) - 1);
	if (len <= 0)
		(void) fputs("\n", stderr);
	return strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0;
}

static relmq_code repair(run *r, relmq__error *err)
{
	const relmq__check_repair *statements = &r->result.check->repair;
	bool writes = r->options->yes && r->result.outcome == RELMQ__CHECK_DIFFERS &&
	    (statements->sql[0] != '\0' || statements->extra_sql[0] != '\0');

	bool accepted = r->result.shrunk && r->options->accept_shrunk;
	if (writes && r->result.shrunk && !accepted)
		accepted = user_agrees(r);
	if (writes && r->result.shrunk && !accepted)
		return relmq__fail(err, RELMQ_EREFUSED, 0,
		    "nothing was repaired, because a side has less than half of its usual rows;"
		    " if that side is correct, add --accept-shrunk");

	relmq__repair_mode mode = r->options->repair ? RELMQ__REPAIR_SHOW : RELMQ__REPAIR_NONE;
	relmq_code rc =
	    relmq__repair_run(&r->repairs, &r->db, r->settings, &r->result, writes ? RELMQ__REPAIR_WRITE : mode, err);

	if (r->repairs.written == 0 && !accepted)
		return rc;
	relmq_code amended =
	    relmq__check_amend(&r->db, &r->result, r->repairs.written, accepted, rc == RELMQ_OK ? err : NULL);
	return rc == RELMQ_OK ? amended : rc;
}

/* The run is recorded and each repair commits by itself, so from here a signal may end the process at once. */
static relmq_code show_and_repair(run *r, relmq__error *err)
{
	const volatile sig_atomic_t *stop = relmq__program_catch_stop();

	(void) signal(SIGINT, SIG_DFL);
	(void) signal(SIGTERM, SIG_DFL);

	relmq_code rc = r->options->json ? RELMQ_OK : relmq__check_print(&r->result, r->options->limit, err);
	(void) fflush(stdout);

	if (rc == RELMQ_OK && !*stop)
		rc = repair(r, err);
	if (!r->options->json)
		relmq__repair_print(&r->repairs);
	return rc;
}

static void keep_history(run *r, const char *why)
{
	relmq__error err;
	relmq_code rc = RELMQ_OK;

	bool is_connected = false;
	if (r->db.mysql != NULL)
		is_connected = mysql_ping(r->db.mysql) == 0;
	if (!is_connected) {
		relmq__db_close(&r->db);
		rc = open_session(r, &err);
	}

	if (rc == RELMQ_OK && r->result.id == 0)
		rc = relmq__check_record_failure(&r->db, &r->result, why, &err);
	if (rc == RELMQ_OK)
		rc = relmq__check_purge(&r->db, r->result.check->name, r->settings->reconcile.retention_ms, &err);

	if (rc != RELMQ_OK)
		LOG_WARN("reconcile", "%s: message_check is not up to date: %s", r->result.check->name, err.text);
}

/* Prints the run as one line of JSON. Returns `rc`, or the error of printing. */
static relmq_code print_json(const run *r, relmq_code rc, relmq__error *err)
{
	relmq__buf json = { 0 };
	bool complete = r->result.id != 0;
	const char *outcome = r->result.outcome == RELMQ__CHECK_EQUAL ? "equal" : "differs";

	relmq__json_object(&json, NULL);
	relmq__json_string(&json, "name", r->result.check->name);
	relmq__json_string(&json, "outcome", complete ? outcome : "failed");
	if (complete) {
		if (relmq__check_print_json(&r->result, r->options->limit, &json, err) != RELMQ_OK)
			rc = err->code;
		if (r->options->repair)
			relmq__repair_json(&r->repairs, &json);
	}
	relmq__json_string(&json, "error", rc != RELMQ_OK ? err->text : NULL);
	relmq__json_end_object(&json);

	if (relmq__json_put(&json, stdout))
		return rc;
	(void) putchar('\n'); /* the next check gets a line of its own */
	return relmq__fail_nomem(err);
}

/* Prints the result, and any error. True: the check has no finding, error or shrunk side, or was not due. */
static bool check_run(const relmq__settings *s, const relmq__check_settings *check, const relmq__check_options *options)
{
	run r = { .settings = s, .options = options, .result.check = check };
	relmq__error err = {};

	if (options->due && check->every_ms == 0)
		return true;

	relmq_code rc = begin(&r, &err);
	if (rc == RELMQ_OK && !r.skipped)
		rc = compare(&r, &err);
	if (rc == RELMQ_OK && !r.skipped)
		rc = show_and_repair(&r, &err);

	if (r.result.started_us != 0 && !r.skipped)
		keep_history(&r, err.text);

	relmq__check_unlock(&r.db, check->name);
	relmq__db_close(&r.db);

	if (options->json && !r.skipped)
		rc = print_json(&r, rc, &err);
	(void) fflush(stdout);
	if (rc != RELMQ_OK && options->due && relmq__db_error_cut_values(err.text))
		(void) relmq__program_fail("reconcile %s: %s; `relmq status` has the details", check->name, err.text);
	else if (rc != RELMQ_OK)
		(void) relmq__program_fail("reconcile %s: %s", check->name, err.text);

	relmq__check_findings_free(r.result.findings);
	return rc == RELMQ_OK && r.result.outcome != RELMQ__CHECK_DIFFERS &&
	    (!r.result.shrunk || options->accept_shrunk);
}

/* --- the command ----------------------------------------------------------------------------- */

relmq_code relmq__reconcile_check(const relmq__settings *s, relmq__error *err)
{
	relmq__error why;
	for (size_t i = 0; i < s->check_count; i++)
		if (relmq__zone_enter(s->checks[i].time_zone, &why) != RELMQ_OK)
			return relmq__fail(err, why.code, 0, "checks[%zu].%s", i, why.text);
	return RELMQ_OK;
}

static int refuse_name(const relmq__settings *s, const char *name)
{
	relmq__buf names = { 0 };
	for (size_t i = 0; i < s->check_count; i++)
		relmq__buf_addf(&names, "%s%s", i > 0 ? ", " : "", s->checks[i].name);
	int status = relmq__program_misuse(
	    "reconcile: no check is named \"%s\"; the configuration has %s", name, names.len > 0 ? names.data : "none");
	relmq__buf_free(&names);
	return status;
}

/* Returns an exit status. */
static int read_options(const relmq__settings *s, const relmq__args *a, relmq__check_options *o)
{
	const char *limit = relmq__args_text(a, "--limit");
	*o = (relmq__check_options){
		.due = relmq__args_has(a, "--due"),
		.json = relmq__args_has(a, "--json"),
		.repair = relmq__args_has(a, "--repair"),
		.yes = relmq__args_has(a, "--yes"),
		.accept_shrunk = relmq__args_has(a, "--accept-shrunk"),
		.limit = limit != NULL ? strtoull(limit, NULL, 10) : DEFAULT_LIMIT,
	};

	if (limit == NULL && o->due && !o->json) /* a scheduler writes the output into its log */
		o->limit = 0;
	else if (limit != NULL && strcmp(limit, "all") == 0)
		o->limit = UINT64_MAX;
	else if (limit != NULL && (limit[0] == '\0' || limit[strspn(limit, "0123456789")] != '\0'))
		return relmq__program_misuse("reconcile: --limit takes a number, or all");

	for (size_t i = 0; i < a->operand_count; i++)
		if (relmq__settings_check_named(s, a->operands[i]) == NULL)
			return refuse_name(s, a->operands[i]);

	if (o->yes && !o->repair)
		return relmq__program_misuse("reconcile: --yes needs --repair");
	if (s->check_count == 0 && !o->due)
		return relmq__program_misuse("reconcile: the configuration has no checks; add the section checks");
	return RELMQ__EXIT_OK;
}

static bool is_chosen(const relmq__args *a, const char *name)
{
	for (size_t i = 0; i < a->operand_count; i++)
		if (strcmp(a->operands[i], name) == 0)
			return true;
	return a->operand_count == 0;
}

int relmq__admin_reconcile(const relmq__settings *s, const relmq__args *a)
{
	relmq__check_options options;
	int status = read_options(s, a, &options);
	if (status != RELMQ__EXIT_OK)
		return status;

	(void) signal(SIGXFSZ, SIG_IGN); /* a limit on the size of files is reported like a full disk */
	const volatile sig_atomic_t *stop = relmq__program_catch_stop();

	for (size_t i = 0; i < s->check_count && !*stop; i++) {
		if (!is_chosen(a, s->checks[i].name))
			continue;
		if (!check_run(s, &s->checks[i], &options))
			status = RELMQ__EXIT_FAILED;
	}
	return *stop ? RELMQ__EXIT_STOPPED : status;
}
