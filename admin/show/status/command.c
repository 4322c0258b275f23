/* admin/show/status/command.c - `relmq status`: its options and its exit status. */
#include <string.h>

#include "admin/admin.h"
#include "admin/audit/services/answer.h"
#include "admin/health/alerts/alerts.h"
#include "admin/health/inspect/snapshot.h"
#include "admin/show/status/print.h"
#include "base/cell.h"
#include "base/clock.h"
#include "program/program.h"

typedef struct options {
	bool json, all, only_problems;
	bool names_problems;
	bool with_failing;  /* no problem is named, or the one that a failing queue becomes */
	int64_t max_age_ms; /* --max-age; -1: not given */
	int64_t history_ms; /* --history; 0: not given */
} options;

static bool is_problem(const char *name)
{
	for (size_t i = 0; relmq__rule_name(i) != NULL; i++)
		if (strcmp(relmq__rule_name(i), name) == 0)
			return true;
	return false;
}

static int read_options(options *o, const relmq__args *a)
{
	*o = (options){
		.json = relmq__args_has(a, "--json"),
		.all = relmq__args_has(a, "--all"),
		.only_problems = relmq__args_has(a, "--problems") || a->operand_count > 0,
		.names_problems = a->operand_count > 0,
		.with_failing = a->operand_count == 0,
		.max_age_ms = relmq__args_number(a, "--max-age", -1),
		.history_ms = relmq__args_number(a, "--history", 0),
	};

	for (size_t i = 0; i < a->operand_count; i++) {
		if (!is_problem(a->operands[i]))
			return relmq__program_misuse(
			    "no problem is named %s; `man relmq` lists the names", a->operands[i]);
		o->with_failing = o->with_failing || strcmp(a->operands[i], "queue-paused") == 0;
	}

	if (o->history_ms > 0 && (o->only_problems || o->max_age_ms >= 0))
		return relmq__program_misuse(
		    "--history cannot be combined with --problems or --max-age, nor with a name");
	if (o->all && (o->only_problems || o->history_ms > 0))
		return relmq__program_misuse("--all cannot be combined with --problems or --history, nor with a name");
	return RELMQ__EXIT_OK;
}

/* A silent service costs its time-out, so a status of other problems does not ask, nor does a probe by --max-age. */
static bool asks_services(const options *o, const relmq__args *a)
{
	for (size_t i = 0; i < a->operand_count; i++)
		if (strcmp(a->operands[i], "service-down") == 0 || strcmp(a->operands[i], "audit-stalled") == 0 ||
		    strcmp(a->operands[i], "cannot-check") == 0)
			return true;
	return a->operand_count == 0 && (o->only_problems || o->max_age_ms < 0);
}

static int check_age(const options *o, const relmq__snapshot *s)
{
	if (o->max_age_ms < 0 || s->oldest_ready_us <= o->max_age_ms * 1000)
		return RELMQ__EXIT_OK;
	char limit[RELMQ__DURATION_SIZE];
	relmq__duration_text(o->max_age_ms, limit);
	return relmq__program_fail("status: a row has been ready for %lld s, longer than --max-age %s",
	    (long long) s->oldest_ready_us / 1'000'000, limit);
}

/* A script that names a problem knows it, whatever its file's defaults are. */
static bool fails_by_problem(const options *o, const relmq__findings *findings)
{
	if (o->names_problems)
		return relmq__findings_have_problem(findings);
	return o->only_problems && relmq__findings_set_exit_status(findings);
}

static const char *problem_of_database(const relmq__snapshot *s)
{
	return s->database_login.is_refused ? "database-login-refused" : "database-down";
}

/* Has the reader of the error just read its cause, in the database's problem? */
static bool has_shown_cause(const options *o, const relmq__snapshot *s, const relmq__findings *findings)
{
	if (o->json || s->wrong_schema || !relmq__program_has_one_output())
		return false;
	return relmq__findings_answer(findings, problem_of_database(s), "") == RELMQ__YES;
}

/* Without --problems or a name, only a failure of the database and --max-age give the status 1. */
static int exit_status(const options *o, const relmq__snapshot *s, const relmq__findings *findings)
{
	if (fails_by_problem(o, findings))
		return RELMQ__EXIT_FAILED;

	if (s->tables_differ)
		return relmq__program_fail("status: %s is not as relmq needs it: see `relmq status --problems`",
		    s->differences.items[0].table);
	if (!s->tables.known && has_shown_cause(o, s, findings))
		return relmq__program_fail(
		    "status: the database's part is missing; the problem %s says why", problem_of_database(s));
	if (!s->tables.known)
		return relmq__program_fail("status: %s", s->tables.why);
	if (s->counts.error[0] != '\0')
		return relmq__program_fail("status: %s", s->counts.error);
	return check_age(o, s);
}

static void print_acknowledged(const relmq__unsafe_settings *all)
{
	for (const relmq__unsafe_setting *s = all->items; s < all->items + all->count; s++) {
		const relmq__acknowledgement *a = &s->acknowledgement;
		if (!s->is_acknowledged)
			continue;

		(void) printf("acknowledged: %s, at %s UTC", s->subject, a->at);
		relmq__cell_put(stdout, " by ", a->who, a->why[0] != '\0' ? ": " : "");
		relmq__cell_put(stdout, "", a->why, "\n");
	}
}

static bool print(const options *o, const relmq__snapshot *s, const relmq__findings *findings)
{
	if (s->wrong_schema && !s->tables_differ && !o->only_problems)
		return true; /* exit_status() prints the error, which says enough */

	if (o->json)
		return relmq__status_print_json(findings, s, o->with_failing, !o->only_problems);

	relmq__status_print_problems(findings, s, o->with_failing);
	if (o->only_problems && relmq__findings_have_problem(findings) && !fails_by_problem(o, findings))
		(void) puts("note: these problems change no exit status, because they are newer than this file's"
		            " \"defaults\" and are not known to stop or lose messages");
	relmq__status_print_not_known(findings, s, !o->all && !o->only_problems);
	if (o->only_problems)
		return true;

	print_acknowledged(&s->durability.unsafe);
	if (o->all)
		relmq__status_print_state(s);
	else
		relmq__status_print_summary(s);
	return true;
}

static int print_history(const options *o, const relmq__settings *s)
{
	enum { LOCK_WAIT_S = 5 };
	relmq__db db;
	relmq__error err = {};

	relmq_code code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, false, &err);
	if (code == RELMQ_OK)
		code = relmq__history_print(&db, o->history_ms, o->json, stdout, &err);

	relmq__db_close(&db);
	return code == RELMQ_OK ? RELMQ__EXIT_OK : relmq__program_fail("status: %s", err.text);
}

int relmq__admin_status(const relmq__settings *s, const relmq__args *a)
{
	options o;
	int status = read_options(&o, a);
	if (status != RELMQ__EXIT_OK)
		return status;

	if (o.history_ms > 0)
		return print_history(&o, s);

	relmq__findings findings = { 0 };
	relmq__snapshot *snapshot =
	    relmq__snapshot_take(s, o.only_problems ? RELMQ__COUNT_NOTHING : RELMQ__COUNT_ALL, NULL);
	if (snapshot != NULL && asks_services(&o, a))
		relmq__inspect_services(snapshot);
	bool evaluated = snapshot != NULL && relmq__findings_make(snapshot, &findings);
	if (evaluated && a->operand_count > 0)
		relmq__findings_keep(&findings, a->operands, a->operand_count);

	bool printed = false;
	if (evaluated)
		printed = print(&o, snapshot, &findings);
	if (printed)
		status = exit_status(&o, snapshot, &findings);
	else
		status = relmq__program_fail("status: out of memory");

	relmq__findings_free(&findings);
	relmq__snapshot_free(snapshot);
	return status;
}
