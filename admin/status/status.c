/* admin/status/status.c - `relmq status`: its options and its exit status. */
#include <string.h>

#include "admin/admin.h"
#include "admin/alerts/history.h"
#include "admin/status/print.h"
#include "base/duration.h"
#include "program/program.h"

typedef struct options {
	bool json, only_problems;
	int64_t max_age_ms; /* -1: none */
	int64_t history_ms; /* 0: none */
	char **names;       /* of problems, gathered at the front of argv */
	size_t name_count;
} options;

static bool is_problem(const char *name)
{
	for (size_t i = 0; relmq__rule_name(i) != NULL; i++)
		if (strcmp(relmq__rule_name(i), name) == 0)
			return true;
	return false;
}

static int parse(options *o, int argc, char **argv)
{
	*o = (options){ .max_age_ms = -1, .names = argv };
	for (int i = 0; i < argc; i++) {
		if (strcmp(argv[i], "--json") == 0) {
			o->json = true;
		} else if (strcmp(argv[i], "--max-age") == 0) {
			o->max_age_ms = i + 1 < argc ? relmq__duration_ms(argv[++i]) : -1;
			if (o->max_age_ms < 0)
				return relmq__program_misuse("--max-age needs a duration such as 60s");
		} else if (strcmp(argv[i], "--problems") == 0) {
			o->only_problems = true;
		} else if (strcmp(argv[i], "--history") == 0) {
			o->history_ms = i + 1 < argc ? relmq__duration_ms(argv[++i]) : -1;
			if (o->history_ms <= 0)
				return relmq__program_misuse("--history needs a duration such as 24h");
		} else if (is_problem(argv[i])) {
			o->names[o->name_count++] = argv[i];
			o->only_problems = true;
		} else if (argv[i][0] != '-') {
			return relmq__program_misuse("no problem is named %s; `man relmq` lists the names", argv[i]);
		} else {
			return relmq__program_misuse("no such option here: %s", argv[i]);
		}
	}
	if (o->history_ms > 0 && (o->only_problems || o->max_age_ms >= 0))
		return relmq__program_misuse(
		    "--history cannot be combined with --problems or --max-age, nor with a name");
	return RELMQ__EXIT_OK;
}

static int judge_age(const options *o, const relmq__snapshot *s)
{
	if (o->max_age_ms < 0 || s->oldest_ready_us <= o->max_age_ms * 1000)
		return RELMQ__EXIT_OK;
	char limit[RELMQ__DURATION_SIZE];
	relmq__duration_text(o->max_age_ms, limit);
	return relmq__program_fail("status: a row has been ready for %lld s, longer than --max-age %s",
	    (long long) s->oldest_ready_us / 1000000, limit);
}

/* Without --problems, only the database and --max-age decide. */
static int exit_status(const options *o, const relmq__snapshot *s, const relmq__findings *findings)
{
	for (size_t i = 0; o->only_problems && i < findings->count; i++)
		if (relmq__finding_is_problem(&findings->items[i]))
			return RELMQ__EXIT_FAILED;
	if (s->tables_differ)
		return relmq__program_fail("status: %s is not as relmq needs it: see `relmq status --problems`",
		    s->differences.items[0].table);
	if (!s->tables.known)
		return relmq__program_fail("status: %s", s->tables.why);
	if (s->counts.error[0] != '\0')
		return relmq__program_fail("status: %s", s->counts.error);
	return judge_age(o, s);
}

static bool print(const options *o, const relmq__snapshot *s, const relmq__findings *findings)
{
	if (s->wrong_schema && !s->tables_differ && !o->only_problems)
		return true; /* the error says all that is needed */
	if (o->json)
		return relmq__status_print_json(findings, o->only_problems ? NULL : s);
	relmq__status_print_problems(findings, s->clock_us);
	relmq__status_print_not_known(findings);
	if (!o->only_problems)
		relmq__status_print_state(s);
	return true;
}

static int print_history(const options *o, const relmq__settings *s)
{
	enum { LOCK_WAIT_S = 5 };
	relmq__db db;
	relmq_error err = RELMQ_ERROR_INIT;
	relmq_code code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, false, &err);
	if (code == RELMQ_OK)
		code = relmq__history_print(&db, o->history_ms, o->json, stdout, &err);
	relmq__db_close(&db);
	return code == RELMQ_OK ? RELMQ__EXIT_OK : relmq__program_fail("status: %s", err.text);
}

int relmq__admin_status(const relmq__settings *s, int argc, char **argv)
{
	options o;
	int status = parse(&o, argc, argv);
	if (status != RELMQ__EXIT_OK)
		return status;
	if (o.history_ms > 0)
		return print_history(&o, s);
	relmq__findings findings = { 0 };
	relmq__snapshot *snapshot = relmq__snapshot_take(s, !o.only_problems);
	bool judged = snapshot != NULL && relmq__findings_make(snapshot, &findings);
	if (judged && o.name_count > 0)
		relmq__findings_keep(&findings, o.names, o.name_count);
	if (judged && print(&o, snapshot, &findings))
		status = exit_status(&o, snapshot, &findings);
	else
		status = relmq__program_fail("status: out of memory");
	relmq__findings_free(&findings);
	relmq__snapshot_free(snapshot);
	return status;
}
