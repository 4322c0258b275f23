/* program/program.h - the common frame of relmq's programs: options, configuration, signals, log and exit status. A
 * main.c has a table and one call. Knows no MySQL and no AMQP. */
#ifndef RELMQ_PROGRAM_PROGRAM_H
#define RELMQ_PROGRAM_PROGRAM_H

#include <signal.h>

#include "program/args.h"
#include "program/signals.h"
#include "program/usage.h"
#include "settings/settings.h"

/** Everything that main() does; returns the exit status. Once a process. SIGPIPE is ignored from
 *  here on; in a daemon the second SIGTERM or SIGINT ends the process with RELMQ__EXIT_NOW. SIGHUP never
 *  stops a daemon, nor a command that is one: see reload.h. */
int relmq__program_main(const relmq__program *p, int argc, char **argv);

/** For a command: "NAME: text" as one line on stderr; returns RELMQ__EXIT_FAILED. */
int relmq__program_fail(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/** Like relmq__program_fail(), for bad usage, with a hint at --help; returns RELMQ__EXIT_USAGE. */
int relmq__program_misuse(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/** For a command that only wants secrets (RELMQ__SECRETS_WANTED): why one could not be read, as "FILE: KEY: what". The
 *  command must then ask no server. NULL: none has failed. */
const char *relmq__program_unread_secret(void);
/** Do standard output and standard error go to the same terminal, pipe or file? */
bool relmq__program_has_one_output(void);

#endif
