/* program/action.c - names the person and the command line, and warns of a missing record. */
#include "program/action.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "program/program.h"

void relmq__login_name(char *out, size_t size)
{
	char uid[32], host[64] = "";
	const char *name = getuid() == 0 ? getenv("SUDO_USER") : NULL;
	const struct passwd *user = getpwuid(getuid());
	(void) gethostname(host, sizeof(host) - 1);
	(void) snprintf(uid, sizeof(uid), "uid %ld", (long) getuid());

	if (name == NULL)
		name = user != NULL ? user->pw_name : uid;
	(void) snprintf(out, size, "%.60s@%s", name, host);
}

static void add_word(relmq__command_action *c, const char *word)
{
	size_t n = strlen(c->what);
	if (word[0] != '\0')
		(void) snprintf(c->what + n, sizeof(c->what) - n, "%s%s", n > 0 ? " " : "", word);
}

void relmq__command_action_init(
    relmq__command_action *c, relmq__action_kind kind, const char *why, const relmq__args *a)
{
	*c = (relmq__command_action){ .action = { .kind = kind, .who = c->who, .why = why },
		.record = { .action = &c->action, .subject = "", .what = c->what } };
	relmq__login_name(c->who, sizeof(c->who));

	add_word(c, a->program->name);
	add_word(c, a->command->name);
	add_word(c, a->subcommand != NULL ? a->subcommand->name : "");

	for (const relmq__arg *o = a->options; o < a->options + a->option_count; o++)
		if (strcmp(o->name, "--why") != 0 && strcmp(o->name, "--config") != 0) {
			add_word(c, o->name);
			add_word(c, o->text);
		}
	for (size_t i = 0; i < a->operand_count; i++)
		add_word(c, a->operands[i]);
}

int relmq__command_action_end(relmq__command_action *c, int status, const relmq__error *err)
{
	relmq__record *r = &c->record;
	const char *result = status == RELMQ__EXIT_STOPPED ? "stopped by a signal" : "not all that was asked was done";
	if (err != NULL && err->code != RELMQ_OK)
		result = err->text;

	if (status == RELMQ__EXIT_OK)
		relmq__record_end(r, RELMQ__ACTION_DONE, "");
	else
		relmq__record_end(r, RELMQ__ACTION_FAILED, result);

	(void) fflush(stdout);
	if (r->failure.code != RELMQ_OK)
		(void) relmq__program_fail(
		    "warning: %s: %s", r->id == 0 ? "nothing was recorded" : "not all was recorded", r->failure.text);
	return status;
}
