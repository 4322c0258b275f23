/* program/action.h - records a command as an action in message_action, with the login as `who` and the command line as
 * `what`. If the record cannot be written, the command still works, and warns in one line. */
#ifndef RELMQ_PROGRAM_ACTION_H
#define RELMQ_PROGRAM_ACTION_H

#include "program/args.h"
#include "records/actions/action_table.h"

#define RELMQ__WHY_OPTION                                                             \
	{                                                                             \
		"--why", "TEXT", .help = "give the reason, for the record of actions" \
	}

typedef struct relmq__command_action { /* points into itself, so never copy it */
	relmq__action action;
	relmq__record record; /* the command sets `db` and `subject` */
	char who[128], what[1024];
} relmq__command_action;

/** Who runs the command, as "user@host". */
void relmq__login_name(char *out, size_t size);
/** Prepares the action, without I/O: its row is written with the first message that it touches. */
void relmq__command_action_init(
    relmq__command_action *c, relmq__action_kind kind, const char *why, const relmq__args *a);
/** Ends the record by the exit status, which it returns. `err` is the reason for a failure, or NULL. */
int relmq__command_action_end(relmq__command_action *c, int status, const relmq__error *err);

#endif
