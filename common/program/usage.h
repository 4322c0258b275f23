/* program/usage.h - the rows that describe a program. The parser, --help, the man pages and the shells' completion
 * read them. A row of zeros ends each table, and a help text has no line breaks and no final full stop. */
#ifndef RELMQ_PROGRAM_USAGE_H
#define RELMQ_PROGRAM_USAGE_H

#include "settings/settings.h"

typedef enum relmq__offer { /* what a shell offers for a value or an operand */
	RELMQ__OFFER_NOTHING,
	RELMQ__OFFER_CHOICE,      /* one of the option's choices; queues follow the choice "queue:" */
	RELMQ__OFFER_CHOICE_LIST, /* several, with commas */
	RELMQ__OFFER_FILE,
	RELMQ__OFFER_QUEUE,
	RELMQ__OFFER_SAGA,
	RELMQ__OFFER_CHECK,
	RELMQ__OFFER_PROBLEM
} relmq__offer;

typedef enum relmq__takes {    /* how the parser checks a value */
	RELMQ__TAKES_TEXT,     /* any text; if `max` is set, of `min` to `max` bytes */
	RELMQ__TAKES_NUMBER,   /* digits; at least `min`, and at most `max` unless that is 0 */
	RELMQ__TAKES_DURATION, /* at least `min` ms */
	RELMQ__TAKES_CHOICE    /* exactly one of `choices` */
} relmq__takes;

typedef struct relmq__args relmq__args; /* a parsed command line: args.h */

typedef struct relmq__option {
	const char *name;
	const char *value; /* the value's placeholder; NULL: the option takes no value */
	const char *help;
	relmq__offer offer;
	const char *choices; /* the choices, with spaces between them */
	relmq__takes takes;
	int64_t min, max;
	bool is_filter; /* chooses what the command works on, by one value: a second, different one is refused */
} relmq__option;

typedef struct relmq__filters { /* options that several commands share */
	const char *help;       /* their heading in --help */
	const relmq__option *options;
} relmq__filters;

typedef struct relmq__command {
	const char *name;
	const char *operands; /* as --help shows them: "[--yes] QUEUE"; or NULL */
	const char *help;
	/** Returns the exit status. For a subcommand without a function, that of its command runs. */
	int (*run)(const relmq__settings *s, const relmq__args *a);
	const relmq__option *options;  /* also for its subcommands; or NULL */
	const relmq__filters *filters; /* or NULL */
	bool no_operands;              /* the parser refuses any operand */
	bool makes_config;             /* `run` gets no settings: no file and no variable is read */
	bool checks_config;            /* the command does not run with a file that --check-config refuses */
	bool daemon;                   /* the command runs until it is stopped */
	const char *ends_with; /* the option with which a daemon ends by itself, and answers no probes; or NULL */
	relmq__offer offer;    /* for the operands */
	const struct relmq__command *subcommands; /* or NULL */
	/** Follows the program's `check` when --check-config comes with this command; may be NULL. */
	relmq_code (*check)(const relmq__settings *s, relmq__error *err);
	/** What the command needs with these arguments; NULL: all secrets. Unless it needs them, the program's `check` is
	 *  left out too, because that looks at this machine's files. See relmq__program_unread_secret(). */
	relmq__secrets_need (*secrets)(const relmq__args *a);
} relmq__command;

typedef struct relmq__term {
	const char *name, *help;
} relmq__term;

typedef struct relmq__manual {          /* what the tables do not say */
	const char *overview;           /* if set, --help prints only this, and there is a command `help` */
	const char *description;        /* a line break starts a paragraph */
	const relmq__term *examples;    /* the name is a command line, which the help of its command shows too */
	const relmq__term *environment; /* beyond what all programs read; or NULL */
	/** What people call a command elsewhere; or NULL. An unknown command that begins with the name, in any case, is
	 *  refused with the help as its hint. */
	const relmq__term *other_words;
	/** The problem at `index`; a NULL name ends them. '@' in the help stands for the subject. May be NULL. */
	relmq__term (*problem)(size_t index);
} relmq__manual;

enum { /* exit status */
	RELMQ__EXIT_OK = 0,
	RELMQ__EXIT_FAILED = 1, /* the reason is on stderr */
	RELMQ__EXIT_USAGE = 2,  /* bad usage or bad configuration                    */
	RELMQ__EXIT_NOW = 3,    /* a second signal came before the drain was over    */
	RELMQ__EXIT_STOPPED = 3 /* a signal stopped a command; the remaining work is untouched */
};

struct relmq__config_notes;

typedef struct relmq__program {
	const char *name, *summary;
	const relmq__command *commands; /* NULL: a daemon, which has `run` and `stop` */
	const relmq__manual *manual;
	const char *default_config; /* the file to read when none is named; or NULL */
	const char *unused[8];      /* sections that the daemon does not read; NULL ends them */
	/** Runs the daemon until stop() or a fatal error. Returns the exit status. */
	int (*run)(const relmq__settings *s);
	/** The program's own checks for --check-config; may be NULL. Must not contact a server or run a user's code.
	 *  Fails with RELMQ_ECONFIG. */
	relmq_code (*check)(const relmq__settings *s, relmq__error *err);
	/** Adds a remark for each error or likely mistake in the handlers' text, such as their SQL; may be NULL. */
	void (*review)(const relmq__settings *s, struct relmq__config_notes *notes);
	/** Called at the first SIGTERM or SIGINT, perhaps before run() has begun. Must be async-signal-safe. */
	void (*stop)(void);
} relmq__program;

#endif
