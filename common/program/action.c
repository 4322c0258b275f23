/* program/action.c - names the person and the command line, and warns of a missing record. */
#include "program/action.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/shorten.h"
#include "base/utf8.h"
#include "program/program.h"
#include "program/proposal.h"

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

/* Quotes the word, so that the record tells where a filter's value ends, and shows an empty one. A line that is too
 * long ends with a gap. */
static void add_word(relmq__command_action *c, const char *word)
{
	relmq__buf line = {};
	relmq__buf_addf(&line, "%s%s", c->what, c->what[0] != '\0' ? " " : "");
	relmq__shell_word(&line, word, strlen(word));

	const char *text = line.failed ? c->what : line.data;
	const size_t len = relmq__utf8_cut(text, strlen(text), sizeof(c->what) - sizeof(RELMQ__GAP));
	const char *end = line.failed || len < line.len ? RELMQ__GAP : "";
	memmove(c->what, text, len);
	memcpy(c->what + len, end, strlen(end) + 1);
	relmq__buf_free(&line);
}

static bool takes_value(const relmq__args *a, const char *name)
{
	const relmq__option *const *o = a->valid;
	while (*o != NULL && strcmp((*o)->name, name) != 0)
		o++;
	return *o != NULL && (*o)->value != NULL;
}

void relmq__command_action_init(
    relmq__command_action *c, relmq__action_kind kind, const char *why, const relmq__args *a)
{
	*c = (relmq__command_action){ .action = { .kind = kind, .who = c->who, .why = why },
		.record = { .action = &c->action, .subject = "", .what = c->what } };
	relmq__login_name(c->who, sizeof(c->who));

	(void) snprintf(c->what, sizeof(c->what), "%s %s", a->program->name, a->command->name);
	if (a->subcommand != NULL)
		add_word(c, a->subcommand->name);

	for (const relmq__arg *o = a->options; o < a->options + a->option_count; o++)
		if (strcmp(o->name, "--why") != 0 && strcmp(o->name, "--config") != 0) {
			add_word(c, o->name);
			if (takes_value(a, o->name))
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
