/* admin/reconcile/command.c - checks the options and the names of checks before any check runs. */
#include "admin/reconcile/command.h"

#include <stdlib.h>
#include <string.h>

#include "admin/reconcile/repair/repair.h"
#include "admin/reconcile/run.h"
#include "admin/reconcile/select.h"
#include "admin/reconcile/zone.h"
#include "base/error.h"
#include "program/program.h"
#include "settings/check_rules.h"

enum { DEFAULT_LIMIT = 10 };

relmq_code relmq__reconcile_check(const relmq__settings *s, relmq_error *err)
{
	relmq_error why;
	relmq_code rc = RELMQ_OK;
	for (size_t i = 0; rc == RELMQ_OK && i < s->check_count; i++) {
		const relmq__check_settings *c = &s->checks[i];
		if (relmq__zone_enter(c->time_zone, &why) != RELMQ_OK)
			return relmq__fail(err, why.code, 0, "checks[%zu].%s", i, why.text);
		if (c->expected.sql[0] != '\0' && relmq__select_check(c->expected.sql, &why) != RELMQ_OK)
			return relmq__fail(err, why.code, 0, "checks[%zu].expected.%s", i, why.text);
		if (c->found.sql[0] != '\0' && relmq__select_check(c->found.sql, &why) != RELMQ_OK)
			return relmq__fail(err, why.code, 0, "checks[%zu].found.%s", i, why.text);
		rc = relmq__repair_check(c, err);
	}
	return rc;
}

static int refuse_name(const relmq__settings *s, const char *name)
{
	relmq__buf names = { 0 };
	for (size_t i = 0; i < s->check_count; i++)
		relmq__buf_addf(&names, "%s%s", i > 0 ? ", " : "", s->checks[i].name);
	int status = relmq__program_misuse("reconcile: no check is named \"%.80s\"; the configuration has %s", name,
	    names.len > 0 ? names.data : "none");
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
	if (limit != NULL && strcmp(limit, "all") == 0)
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
	const volatile sig_atomic_t *stop = relmq__program_stop();
	for (size_t i = 0; i < s->check_count && !*stop; i++)
		if (is_chosen(a, s->checks[i].name) && !relmq__check_run(s, &s->checks[i], &options))
			status = RELMQ__EXIT_FAILED;
	return *stop ? RELMQ__EXIT_STOPPED : status;
}
