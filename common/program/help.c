/* program/help.c - the rows that all programs share, and the wrapping of --help to 80 columns. */
#include <stdio.h>
#include <string.h>

#include "program/args.h"

enum { COLUMNS = 80, COMMAND_INDENT = 6, HELP_COLUMN = 27 };

const relmq__option relmq__common_options[] = {
	{ "--config", "FILE", .help = "read this configuration instead of $RELMQ_CONFIG", .offer = RELMQ__OFFER_FILE },
	{ "--check-config", .help = "read the configuration, and say whether it is good" },
	{ "--show-config", .help = "print the values in force and their origins, but no secret" },
	{ "--help-config", .help = "print every key with its default and range" },
	{ "--config-schema", .help = "print a JSON Schema of the configuration, for editors" },
	{ "--version", .help = "print the version" },
	{ "--help", .help = "print the help; also -h" },
	{ 0 },
};

const relmq__term relmq__exit_statuses[] = {
	{ "0", "done" },
	{ "1", "failed" },
	{ "2", "bad usage or configuration" },
	{ "3", "ended by a signal before the work was done" },
	{ 0 },
};

const relmq__term relmq__daemon_signals[] = {
	{ "SIGTERM, SIGINT", "stop after the work in flight; a second signal ends the process at once" },
	{ "SIGHUP",
	    "reload log.level, and in relmq serve the thresholds under alerts; log which other changes need a "
	    "restart. A bad file changes nothing" },
	{ 0 },
};

/* Continues a line of `column` characters with the words of `text`, none of them left of `indent`. */
static void print_wrapped(int column, int indent, const char *text)
{
	while (*text != '\0') {
		int len = (int) strcspn(text, " ");
		if (column > indent && column + 1 + len > COLUMNS) {
			(void) putchar('\n');
			column = 0;
		}

		int gap = column < indent ? indent - column : column > 0;
		(void) printf("%*s%.*s", gap, "", len, text);
		column += gap + len;
		text += len + (text[len] == ' ');
	}

	(void) putchar('\n');
}

static void print_options(const relmq__option *o, int indent)
{
	for (; o != NULL && o->name != NULL; o++)
		print_wrapped(
		    printf("%*s%s %s", indent, "", o->name, o->value != NULL ? o->value : ""), HELP_COLUMN, o->help);
}

static void print_terms(const relmq__term *t, int help_column)
{
	for (; t->name != NULL; t++)
		print_wrapped(printf("  %s", t->name), help_column, t->help);
}

/* `only` is the command that was asked for, or NULL. Filters that neighbours share follow the last of them. */
static void print_command(const relmq__command *c, const char *parent, const relmq__command *only)
{
	int column = parent != NULL ? printf("  %s %s", parent, c->name) : printf("  %s", c->name);
	print_wrapped(column, column + 1, c->operands != NULL ? c->operands : "");

	print_wrapped(0, COMMAND_INDENT, c->help);
	print_options(c->options, COMMAND_INDENT);

	if (c->filters != NULL && (c == only || c[1].filters != c->filters)) {
		print_wrapped(0, 2, c->filters->help);
		print_options(c->filters->options, COMMAND_INDENT);
	}

	for (const relmq__command *sub = c->subcommands; sub != NULL && sub->name != NULL; sub++)
		if (only == NULL || only == c || only == sub)
			print_command(sub, c->name, only);
}

static void print_commands(const relmq__args *a)
{
	(void) printf("\n%s:\n", a->command != NULL ? "command" : "commands (COMMAND --help shows only one)");
	for (const relmq__command *c = a->program->commands; c->name != NULL; c++)
		if (a->command == NULL || c == a->command)
			print_command(c, NULL, a->last);
}

static void add_daemons(const relmq__command *c, const char *parent, char out[RELMQ__DAEMON_NAMES_SIZE])
{
	for (; c != NULL && c->name != NULL; c++) {
		size_t len = strlen(out);
		if (c->daemon)
			(void) snprintf(out + len, RELMQ__DAEMON_NAMES_SIZE - len, "%s%s%s%s", len > 0 ? ", " : "",
			    parent, parent[0] != '\0' ? " " : "", c->name);
		add_daemons(c->subcommands, c->name, out);
	}
}

void relmq__help_name_daemons(const relmq__program *p, char out[RELMQ__DAEMON_NAMES_SIZE])
{
	(void) snprintf(out, RELMQ__DAEMON_NAMES_SIZE, "%s", p->commands == NULL ? p->name : "");
	add_daemons(p->commands, "", out);
}

/* Prints the examples that begin with the program's and the command's name; or all, if `c` is NULL. */
static void print_examples(const relmq__program *p, const relmq__command *c)
{
	char words[COLUMNS] = "";
	if (c != NULL)
		(void) snprintf(words, sizeof(words), "%s %s ", p->name, c->name);

	(void) puts("\nexamples:");
	for (const relmq__term *e = p->manual->examples; e->name != NULL; e++)
		if (strncmp(e->name, words, strlen(words)) == 0)
			(void) printf("  %s\n      %s\n", e->name, e->help);
}

void relmq__help_print(const relmq__args *a)
{
	const relmq__program *p = a->program;
	const relmq__command *only = a->last;
	const char *overview = p->manual != NULL ? p->manual->overview : NULL;
	if (overview != NULL && only == NULL && !a->whole_help) {
		(void) fputs(overview, stdout);
		return;
	}

	(void) printf("%s - %s\n\nusage: %s [OPTION]...%s\n", p->name, p->summary, p->name,
	    p->commands != NULL ? " COMMAND [OPERAND]..." : "");

	if (p->commands != NULL)
		print_commands(a);
	if (overview != NULL)
		print_examples(p, a->command);

	(void) printf("\noptions:\n");
	print_options(relmq__common_options, 2);
	if (p->default_config != NULL)
		(void) printf("\ndefault configuration: %s\n", p->default_config);

	(void) printf("\nexit status:\n");
	print_terms(relmq__exit_statuses, COMMAND_INDENT);

	char daemons[RELMQ__DAEMON_NAMES_SIZE];
	relmq__help_name_daemons(p, daemons);
	if (only != NULL ? only->daemon : daemons[0] != '\0') {
		(void) printf("\nsignals (%s):\n", only != NULL ? only->name : daemons);
		print_terms(relmq__daemon_signals, HELP_COLUMN);
	}
}
