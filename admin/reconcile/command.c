/* admin/reconcile/command.c - see command.h. */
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

typedef struct request {
	relmq__check_options options;
	char **names; /* gathered at the front of argv */
	size_t name_count;
} request;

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

/* The take functions return an exit status. */
static int take_name(request *r, const relmq__settings *s, char *name)
{
	relmq__buf names = { 0 };
	if (relmq__settings_check_named(s, name) != NULL) {
		r->names[r->name_count++] = name;
		return RELMQ__EXIT_OK;
	}
	for (size_t i = 0; i < s->check_count; i++)
		relmq__buf_addf(&names, "%s%s", i > 0 ? ", " : "", s->checks[i].name);
	int status = relmq__program_misuse("reconcile: no check is named \"%.80s\"; the configuration has %s", name,
	    names.len > 0 ? names.data : "none");
	relmq__buf_free(&names);
	return status;
}

static int take_limit(relmq__check_options *o, const char *text)
{
	if (text != NULL && strcmp(text, "all") == 0)
		o->limit = UINT64_MAX;
	else if (text != NULL && text[0] != '\0' && text[strspn(text, "0123456789")] == '\0')
		o->limit = strtoull(text, NULL, 10);
	else
		return relmq__program_misuse("reconcile: --limit takes a number, or all");
	return RELMQ__EXIT_OK;
}

static int take_flag(relmq__check_options *o, const char *word)
{
	const struct {
		const char *word;
		bool *flag;
	} flags[] = {
		{ "--due", &o->due },
		{ "--json", &o->json },
		{ "--repair", &o->repair },
		{ "--yes", &o->yes },
		{ "--accept-shrunk", &o->accept_shrunk },
	};
	for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
		if (strcmp(word, flags[i].word) == 0) {
			*flags[i].flag = true;
			return RELMQ__EXIT_OK;
		}
	}
	return relmq__program_misuse("reconcile has no option %s", word);
}

static int take_arguments(request *r, const relmq__settings *s, int argc, char **argv)
{
	int status = RELMQ__EXIT_OK;
	for (int i = 0; status == RELMQ__EXIT_OK && i < argc; i++) {
		if (argv[i][0] != '-')
			status = take_name(r, s, argv[i]);
		else if (strcmp(argv[i], "--limit") == 0)
			status = take_limit(&r->options, argv[++i]);
		else if (strncmp(argv[i], "--limit=", strlen("--limit=")) == 0)
			status = take_limit(&r->options, argv[i] + strlen("--limit="));
		else if (strcmp(argv[i], "--") != 0)
			status = take_flag(&r->options, argv[i]);
	}
	if (status == RELMQ__EXIT_OK && r->options.yes && !r->options.repair)
		return relmq__program_misuse("reconcile: --yes needs --repair");
	if (status == RELMQ__EXIT_OK && s->check_count == 0 && !r->options.due)
		return relmq__program_misuse("reconcile: the configuration has no checks; add the section checks");
	return status;
}

static bool is_chosen(const request *r, const char *name)
{
	for (size_t i = 0; i < r->name_count; i++)
		if (strcmp(r->names[i], name) == 0)
			return true;
	return r->name_count == 0;
}

int relmq__admin_reconcile(const relmq__settings *s, int argc, char **argv)
{
	request r = { .options.limit = DEFAULT_LIMIT, .names = argv };
	int status = take_arguments(&r, s, argc, argv);
	if (status != RELMQ__EXIT_OK)
		return status;
	(void) signal(SIGXFSZ, SIG_IGN); /* a limit on the size of files is reported like a full disk */
	const volatile sig_atomic_t *stop = relmq__program_stop();
	for (size_t i = 0; i < s->check_count && !*stop; i++)
		if (is_chosen(&r, s->checks[i].name) && !relmq__check_run(s, &s->checks[i], &r.options))
			status = RELMQ__EXIT_FAILED;
	return *stop ? RELMQ__EXIT_STOPPED : status;
}
