/* program/args.h - the option parser: reads a command line by the tables of usage.h.
 *
 * A value is written "--name VALUE" or "--name=VALUE", and may begin with a dash. Names cannot be abbreviated, so a new
 * option breaks no script. "--" ends the options. The common options may stand anywhere; a command's options follow its
 * name, in any order with its operands. */
#ifndef RELMQ_PROGRAM_ARGS_H
#define RELMQ_PROGRAM_ARGS_H

#include "program/usage.h"

enum { RELMQ__ARGS_VALID_MAX = 64 };

typedef struct relmq__arg { /* one use of an option */
	const char *name;   /* with its dashes */
	const char *text;   /* "" if the option takes no value */
	int64_t number;     /* a number, a duration in ms, or the index of a choice */
} relmq__arg;

struct relmq__args { /* all texts are borrowed from argv */
	const relmq__program *program;
	const relmq__command *command, *subcommand; /* or NULL */
	const relmq__command *last;                 /* the subcommand, else the command; or NULL */
	relmq__arg *options;                        /* in the order of the command line */
	char **operands;                            /* ends with NULL */
	size_t option_count, operand_count;
	char misuse[1024]; /* the first mistake; or "" */
	bool whole_help;   /* the line has `help all` */
	bool early_misuse; /* the mistake stands before the command's name, or is that name */
	/* For the shells' completion, the parser's state at the end of the line: */
	const relmq__option *valid[RELMQ__ARGS_VALID_MAX + 1]; /* the options that are allowed there; ends with NULL */
	const relmq__option *lacks_value;                      /* the last option, if its value is missing; or NULL */
	bool literal;                                          /* after "--" */
};

/** Uses getopt_long(), so only for the main thread. Reads on after a mistake, to find a later --help. False: out of
 *  memory. Call relmq__args_free() in both cases. */
bool relmq__args_parse(relmq__args *a, const relmq__program *p, int argc, char **argv);
void relmq__args_free(relmq__args *a);

/* For a command. Every value has passed the check of its row. A filter has one value. Of another option the last use
 * counts; for all uses, walk `options`. A `name` that is in no table of the program aborts, so that a typing error
 * cannot switch a filter off. */
bool relmq__args_has(const relmq__args *a, const char *name);
/** NULL: the option is absent. */
const char *relmq__args_text(const relmq__args *a, const char *name);
int64_t relmq__args_number(const relmq__args *a, const char *name, int64_t if_absent);

/* --- help.c ---------------------------------------------------------------------------------- */

/* Prints --help from a program's tables. */

/* What holds for every program. */
extern const relmq__option relmq__common_options[];
extern const relmq__term relmq__exit_statuses[];
extern const relmq__term relmq__daemon_signals[];

/** Describes the command or subcommand that the arguments name, or else the program. */
void relmq__help_print(const relmq__args *a);

enum { RELMQ__DAEMON_NAMES_SIZE = 64 };
/** The commands that are daemons, with commas; or the program's name, if it has no commands. */
void relmq__help_name_daemons(const relmq__program *p, char out[RELMQ__DAEMON_NAMES_SIZE]);

#endif
