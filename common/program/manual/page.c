/* program/manual/page.c - the man page of a program, from its tables. */
#include "program/args.h"
#include "program/manual/manual.h"
#include "program/manual/roff.h"

static void print_options(const relmq__option *o)
{
	for (; o != NULL && o->name != NULL; o++) {
		relmq__roff(".TP\n\\fB", o->name, "\\fR");
		if (o->value != NULL)
			relmq__roff(" \\fI", o->value, "\\fR");
		(void) putchar('\n');
		relmq__roff_sentence(o->help);
	}
}

static void print_synopsis(const relmq__program *p)
{
	relmq__roff(".SH SYNOPSIS\n\\fB", p->name, "\\fR [\\fIOPTION\\fR]...\\&\n");
	if (p->commands != NULL)
		(void) puts("\\fICOMMAND\\fR [\\fIOPERAND\\fR]...");
}

static void print_command(const relmq__command *c, const char *parent)
{
	relmq__roff(".SS \"", parent != NULL ? parent : "", parent != NULL ? " " : "");
	relmq__roff("", c->name, c->operands != NULL ? " " : "");
	relmq__roff("", c->operands != NULL ? c->operands : "", "\"\n");

	relmq__roff_sentence(c->help);
	print_options(c->options);

	if (c->filters != NULL && c[1].filters != c->filters) { /* neighbours that share filters list them once */
		relmq__roff(".PP\n", c->filters->help, "\n");
		print_options(c->filters->options);
	}

	for (const relmq__command *sub = c->subcommands; sub != NULL && sub->name != NULL; sub++)
		print_command(sub, c->name);
}

static void print_commands(const relmq__program *p)
{
	(void) puts(".SH COMMANDS\nWrite \\fB\\-\\-\\fR before an ID that begins with a dash.");
	for (const relmq__command *c = p->commands; c->name != NULL; c++)
		print_command(c, NULL);
}

static void print_problems(const relmq__manual *m)
{
	(void) puts(
	    ".SH PROBLEMS\nThe manual's page \\fIdocs/TROUBLESHOOTING.md\\fR says what to do about each problem.");
	for (size_t i = 0; m->problem(i).name != NULL; i++) {
		relmq__term problem = m->problem(i);
		relmq__roff(".TP 20\n\\fB", problem.name, "\\fR\n");
		for (const char *c = problem.help; *c != '\0'; c++)
			relmq__roff("", *c == '@' ? "NAME" : (const char[]){ *c, '\0' }, "");
		(void) puts(".");
	}
}

static void print_signals(const relmq__program *p)
{
	char daemons[RELMQ__DAEMON_NAMES_SIZE];
	relmq__help_name_daemons(p, daemons);
	(void) puts(".SH SIGNALS");
	if (p->commands != NULL)
		relmq__roff("A daemon (\\fB", daemons,
		    "\\fR) answers these signals as follows.\nAny other command ends at each of them.\n");
	relmq__roff_terms(relmq__daemon_signals);
}

static void print_examples(const relmq__term *examples)
{
	(void) puts(".SH EXAMPLES");
	for (const relmq__term *e = examples; e->name != NULL; e++) {
		if (e != examples)
			(void) puts(".PP");
		relmq__roff_sentence(e->help);
		relmq__roff_example(e->name);
	}
}

void relmq__manual_page(const relmq__program *p)
{
	relmq__roff_begin(p->name, 1, p->summary);
	print_synopsis(p);

	(void) puts(".SH DESCRIPTION");
	relmq__roff_paragraphs(p->manual->description);

	(void) puts(".SH OPTIONS");
	if (p->commands != NULL)
		(void) puts("These options can stand before or after the command.");
	print_options(relmq__common_options);

	if (p->commands != NULL)
		print_commands(p);
	if (p->manual->problem != NULL)
		print_problems(p->manual);

	(void) puts(".SH \"EXIT STATUS\"");
	relmq__roff_terms(relmq__exit_statuses);
	print_signals(p);
	relmq__roff_inputs(p->manual->environment, p->default_config);

	print_examples(p->manual->examples);
	relmq__roff_end(p->name);
}
