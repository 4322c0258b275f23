/* child/command.h - a program with its arguments and environment, checked at start-up. Starts no process. */
#ifndef RELMQ_CHILD_COMMAND_H
#define RELMQ_CHILD_COMMAND_H

#include <stddef.h>

#include "base/error.h"

typedef struct relmq__child_command { /* read-only after init */
	char *program;                /* the path at which the program was found */
	char **argv;                  /* ends with NULL, like `environment`; the strings of both are borrowed */
	char **environment;           /* relmq's environment without its secrets */
	const char *directory;
} relmq__child_command;

/** Finds the program as a shell does. `words` (at least one) and `directory` are borrowed. RELMQ_ECONFIG: the program
 *  is missing or not executable. Free `c` after a failure too. */
[[nodiscard]] relmq_code relmq__child_command_init(
    relmq__child_command *c, char *const *words, size_t count, const char *directory, relmq__error *err);
void relmq__child_command_free(relmq__child_command *c);

#endif
