/* program/action.h - the action of a command, for the record: who is the login, and what is the command line. A command
 * works without the record, and then says so in one line. */
#ifndef RELMQ_PROGRAM_ACTION_H
#define RELMQ_PROGRAM_ACTION_H

#include "program/args.h"
#include "records/action_table.h"

#define RELMQ__WHY_OPTION                                                             \
	{                                                                             \
		"--why", "TEXT", .help = "give the reason, for the record of actions" \
	}

typedef struct relmq__command_action { /* points into itself */
	relmq__action action;
	relmq__record record; /* the command sets `db` and `subject` */
	char who[128], what[1024];
} relmq__command_action;

/** Who runs the command, as "user@host". */
void relmq__login_name(char *out, size_t size);
/** No I/O: the record begins with the first message. */
void relmq__command_action_init(
    relmq__command_action *c, relmq__action_kind kind, const char *why, const relmq__args *a);
/** Ends the record by the exit status, which it returns. `err` is the reason for a failure, or NULL. */
int relmq__command_action_end(relmq__command_action *c, int status, const relmq_error *err);

#endif
