/* program/args.c - runs getopt_long() over the options that are valid so far, and checks each value by its row. */
#include "program/args.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/clock.h"
#include "base/fit.h"
#include "base/nearest.h"

enum { OPERAND = 1, FIRST_ROW = 256 }; /* results of getopt_long() */
enum { LIST_SIZE = 200 };

#define DURATION "a duration such as 90s, 5m or 3d"

typedef struct parser {
	relmq__args *args;
	struct option longs[RELMQ__ARGS_VALID_MAX + 1]; /* args->valid for getopt_long(); grows with each command */
	int count;
} parser;

__attribute__((format(printf, 2, 3))) static void refuse(relmq__args *a, const char *fmt, ...)
{
	if (a->misuse[0] != '\0')
		return;
	va_list args;
	va_start(args, fmt);
	(void) relmq__fit_vtext(a->misuse, sizeof(a->misuse), fmt, args);
	va_end(args);
	a->early_misuse = a->command == NULL;
}

/* Appends a word to a list of the form "a, b or c". */
static void add_to_list(char list[LIST_SIZE], const char *word, size_t len, bool last)
{
	size_t used = strlen(list);
	const char *separator = last ? " or " : ", ";
	(void) snprintf(list + used, LIST_SIZE - used, "%s%.*s", used > 0 ? separator : "", (int) len, word);
}

/* --- values ------------------------------------------------------------------------- */

static int64_t read_number(relmq__args *a, const relmq__option *o, const char *text)
{
	errno = 0;
	int64_t n = text[0] != '\0' && text[strspn(text, "0123456789")] == '\0' ? strtoll(text, NULL, 10) : -1;
	if (errno == 0 && n >= o->min && (o->max == 0 || n <= o->max))
		return n;

	if (o->max == 0)
		refuse(a, "%s takes a number from %" PRId64 " up, not %s", o->name, o->min, text);
	else
		refuse(a, "%s takes a number from %" PRId64 " to %" PRId64 ", not %s", o->name, o->min, o->max, text);
	return 0;
}

static int64_t read_choice(relmq__args *a, const relmq__option *o, const char *text)
{
	char list[LIST_SIZE] = "";
	int64_t index = 0;
	for (const char *at = o->choices; *at != '\0'; index++) {
		size_t len = strcspn(at, " ");
		if (strlen(text) == len && memcmp(text, at, len) == 0)
			return index;
		add_to_list(list, at, len, at[len] == '\0');
		at += len + (at[len] == ' ');
	}

	refuse(a, "%s takes %s, not %s", o->name, list, text);
	return 0;
}

static int64_t read_value(relmq__args *a, const relmq__option *o, const char *text)
{
	if (o->takes == RELMQ__TAKES_NUMBER)
		return read_number(a, o, text);
	if (o->takes == RELMQ__TAKES_CHOICE)
		return read_choice(a, o, text);

	if (o->takes == RELMQ__TAKES_DURATION) {
		int64_t ms = -1;
		const char *why = relmq__duration_parse(text, &ms);
		if (why != NULL && strpbrk(text, "0123456789") != NULL)
			refuse(a, "%s takes " DURATION ", not %s: %s", o->name, text, why);
		else if (ms < o->min)
			refuse(a, "%s takes " DURATION ", not %s", o->name, text);
		return ms;
	}

	int64_t len = (int64_t) strlen(text);
	if (o->max > 0 && (len < o->min || len > o->max))
		refuse(a, "%s takes a name of %" PRId64 " to %" PRId64 " bytes", o->name, o->min, o->max);
	return 0;
}

/* --- words -------------------------------------------------------------------------- */

static void allow(parser *p, const relmq__option *o)
{
	for (; o != NULL && o->name != NULL; o++, p->count++) {
		if (p->count == RELMQ__ARGS_VALID_MAX)
			abort();

		p->args->valid[p->count] = o;
		p->longs[p->count] = (struct option){ .name = o->name + strlen("--"),
			.has_arg = o->value != NULL ? required_argument : no_argument,
			.val = FIRST_ROW + p->count };
	}
}

/* Is `word` the option's full name? getopt_long() also accepts abbreviations, which relmq refuses. */
static bool is_spelled_out(const relmq__option *o, const char *word)
{
	size_t len = strcspn(word, "=");
	return strlen(o->name) == len && memcmp(o->name, word, len) == 0;
}

static void refuse_option(relmq__args *a, const char *word)
{
	char name[LIST_SIZE], hint[LIST_SIZE] = "";
	relmq__nearest near = { .word = name };
	(void) snprintf(name, sizeof(name), "%.*s", (int) strcspn(word, "="), word);
	size_t dashes = strspn(name, "-");
	near.word += dashes;

	for (const relmq__option *const *o = a->valid; *o != NULL && strlen(name) > 3; o++)
		relmq__nearest_offer(&near, (*o)->name + strlen("--"));

	if (near.best != NULL)
		(void) relmq__fit_text(hint, sizeof(hint), "; did you mean --%s?", near.best);
	else if (a->command != NULL && dashes == 1)
		(void) snprintf(hint, sizeof(hint), "; write -- before such an id");
	refuse(a, "no such option%s: %s%s", a->command != NULL ? " here" : "", word, hint);
}

/* If only the last of two values counted, a command would work on something else than its line says. */
static void refuse_second_value(relmq__args *a, const relmq__option *o, const char *text)
{
	for (const relmq__arg *use = a->options; use < a->options + a->option_count; use++)
		if (strcmp(use->name, o->name) == 0 && strcmp(use->text, text) != 0)
			refuse(a, "%s takes one value, but is given twice: run the command once for each", o->name);
}

static void take_option(parser *p, int result, const char *word)
{
	relmq__args *a = p->args;
	int row = (result == '?' || result == ':' ? optopt : result) - FIRST_ROW;
	/* For an unknown letter outside ASCII, musl's optopt is a wide character, which lies above all rows. */
	const relmq__option *o = row >= 0 && row < p->count ? a->valid[row] : NULL;

	if (strcmp(word, "-h") == 0) {
		a->options[a->option_count++] = (relmq__arg){ "--help", "", 0 };
	} else if (o == NULL || !is_spelled_out(o, word)) {
		refuse_option(a, word);
	} else if (result == ':') {
		a->lacks_value = o;
		refuse(a, "%s needs %s", o->name, o->takes == RELMQ__TAKES_DURATION ? DURATION : "a value");
	} else if (result == '?') {
		refuse(a, "%s takes no value", o->name);
	} else {
		const char *text = o->value != NULL ? optarg : "";
		if (o->is_filter)
			refuse_second_value(a, o, text);
		a->options[a->option_count++] = (relmq__arg){ o->name, text, read_value(a, o, text) };
	}
}

/* Returns the command with that name, whose options are valid from here on; or NULL. */
static const relmq__command *enter(parser *p, const relmq__command *c, const char *name)
{
	while (c->name != NULL && strcmp(c->name, name) != 0)
		c++;
	if (c->name == NULL)
		return NULL;
	allow(p, c->options);
	allow(p, c->filters != NULL ? c->filters->options : NULL);
	return p->args->last = c;
}

static bool lacks_subcommand(const relmq__args *a)
{
	return a->command != NULL && a->command->subcommands != NULL && a->subcommand == NULL;
}

/* Adds a command line to a hint of the form "; did you mean `a` or `b`?". `parent` may be "". */
static void propose(const relmq__args *a, char hint[LIST_SIZE], const char *parent, const char *name)
{
	size_t used = hint[0] != '\0' ? strlen(hint) - strlen("?") : 0;
	(void) snprintf(hint + used, LIST_SIZE - used, "%s `%s %s%s%s`?", used > 0 ? " or" : "; did you mean",
	    a->program->name, parent, parent[0] != '\0' ? " " : "", name);
}

/* Allows one typing error: with two, `install` would lead to `uninstall`, and `stop` to `drop`. */
static void propose_among(
    const relmq__args *a, char hint[LIST_SIZE], const char *parent, const relmq__command *c, const char *word)
{
	for (; c != NULL && c->name != NULL; c++) {
		relmq__nearest near = { .word = word };
		relmq__nearest_offer(&near, c->name);
		if (near.best != NULL && near.distance <= 1)
			propose(a, hint, parent, c->name);
		propose_among(a, hint, c->name, c->subcommands, word);
	}
}

/* The hint for a word that other tools have for one of the program's commands; or NULL. */
static const char *hint_for_other_word(const relmq__program *program, const char *word)
{
	const relmq__term *other = program->manual != NULL ? program->manual->other_words : NULL;
	for (; other != NULL && other->name != NULL; other++)
		if (strncasecmp(word, other->name, strlen(other->name)) == 0)
			return other->help;
	return NULL;
}

/* Refuses an unknown command, and names all that the user may have meant: a similar command, a subcommand without its
 * command, or a common option without its dashes. */
static void refuse_command(relmq__args *a, const char *word)
{
	const char *known_as = hint_for_other_word(a->program, word);
	if (known_as != NULL) {
		refuse(a, "no such command: %s; %s", word, known_as);
		return;
	}

	char hint[LIST_SIZE] = "";
	propose_among(a, hint, "", a->program->commands, word);
	for (const relmq__option *o = relmq__common_options; o->name != NULL; o++)
		if (strcmp(o->name + strlen("--"), word) == 0)
			propose(a, hint, "", o->name);
	refuse(a, "no such command: %s%s", word, hint);
}

/* Refuses a missing or unknown subcommand. `word` is NULL at the end of the command line. */
static void refuse_subcommand(relmq__args *a, const char *word)
{
	char list[LIST_SIZE] = "", hint[LIST_SIZE] = "";
	for (const relmq__command *c = a->command->subcommands; c->name != NULL; c++)
		add_to_list(list, c->name, strlen(c->name), c[1].name == NULL);
	if (word != NULL)
		propose_among(a, hint, a->command->name, a->command->subcommands, word);
	refuse(a, "%s takes %s%s%s%s", a->command->name, list, word != NULL ? ", not " : "", word != NULL ? word : "",
	    hint);
}

static void take_operand(parser *p, char *word)
{
	relmq__args *a = p->args;
	bool has_overview = a->program->manual != NULL && a->program->manual->overview != NULL;

	if (a->program->commands == NULL) {
		refuse(a, "takes no operand: %s", word);
	} else if (a->command == NULL && has_overview && strcmp(word, "help") == 0) {
		a->options[a->option_count++] = (relmq__arg){ "--help", "", 0 };
	} else if (a->command == NULL && has_overview && strcmp(word, "all") == 0 && relmq__args_has(a, "--help")) {
		a->whole_help = true;
	} else if (a->command == NULL) {
		a->command = enter(p, a->program->commands, word);
		if (a->command == NULL)
			refuse_command(a, word);
	} else if (lacks_subcommand(a)) {
		a->subcommand = enter(p, a->command->subcommands, word);
		if (a->subcommand == NULL)
			refuse_subcommand(a, word);
	} else if (a->last->no_operands) {
		refuse(a, "%s takes no operand: %s", a->last->name, word);
	} else {
		a->operands[a->operand_count++] = word;
	}
}

bool relmq__args_parse(relmq__args *a, const relmq__program *program, int argc, char **argv)
{
	parser p = { .args = a };
	*a = (relmq__args){ .program = program,
		.options = calloc((size_t) argc + 1, sizeof(*a->options)),
		.operands = calloc((size_t) argc + 1, sizeof(*a->operands)) };
	if (a->options == NULL || a->operands == NULL)
		return false;

	allow(&p, relmq__common_options);
	optind = 0; /* makes getopt_long() start afresh */
	int at = 1;

	/* "-": operands come in their order, whatever POSIXLY_CORRECT says. ":": getopt_long() prints nothing. */
	for (; at < argc; at = optind) {
		int result = getopt_long(argc, argv, "-:h", p.longs, NULL);
		if (result == -1)
			break;
		if (result == OPERAND)
			take_operand(&p, optarg);
		else
			take_option(&p, result, argv[at]);
	}

	a->literal = at < argc;
	for (at++; at < argc; at++)
		take_operand(&p, argv[at]);

	if (lacks_subcommand(a))
		refuse_subcommand(a, NULL);
	return true;
}

void relmq__args_free(relmq__args *a)
{
	free(a->options);
	free(a->operands);
}

/* --- for a command ------------------------------------------------------------------ */

static bool is_in_table(const relmq__option *o, const char *name)
{
	for (; o != NULL && o->name != NULL; o++)
		if (strcmp(o->name, name) == 0)
			return true;
	return false;
}

static bool is_in_commands(const relmq__command *c, const char *name)
{
	for (; c != NULL && c->name != NULL; c++)
		if (is_in_table(c->options, name) || is_in_commands(c->subcommands, name) ||
		    (c->filters != NULL && is_in_table(c->filters->options, name)))
			return true;
	return false;
}

static const relmq__arg *last_use(const relmq__args *a, const char *name)
{
	for (size_t i = a->option_count; i > 0; i--)
		if (strcmp(a->options[i - 1].name, name) == 0)
			return &a->options[i - 1];
	if (!is_in_table(relmq__common_options, name) && !is_in_commands(a->program->commands, name))
		abort();
	return NULL;
}

bool relmq__args_has(const relmq__args *a, const char *name)
{
	return last_use(a, name) != NULL;
}

const char *relmq__args_text(const relmq__args *a, const char *name)
{
	const relmq__arg *use = last_use(a, name);
	return use != NULL ? use->text : NULL;
}

int64_t relmq__args_number(const relmq__args *a, const char *name, int64_t if_absent)
{
	const relmq__arg *use = last_use(a, name);
	return use != NULL ? use->number : if_absent;
}
