/* dlx/commands/spool.h - output that does not make a walk wait.
 *
 * A walk hides the parked messages from other programs until it ends, and `| less` may stand still for hours. So
 * standard output gets what it takes at once. The rest goes into a temporary file, and to the reader after the walk.
 * Knows no message. */
#ifndef RELMQ_DLX_COMMANDS_SPOOL_H
#define RELMQ_DLX_COMMANDS_SPOOL_H

#include <signal.h>
#include <stdio.h>

typedef struct relmq__printout {
	FILE *out;                         /* the command prints to this stream */
	int now;                           /* standard output, non-blocking; -1: all output goes to `later` */
	FILE *later;                       /* a temporary file for the output that had to wait; NULL: none had to */
	bool gone;                         /* the reader has left, as after `| head` */
	int error;                         /* errno of any other failure; 0: none */
	const volatile sig_atomic_t *stop; /* relmq__program_catch_stop() */
} relmq__printout;

/** False: out of memory. */
bool relmq__printout_open(relmq__printout *s);
/** True when no more output is needed, so the walk may end. */
bool relmq__printout_is_over(const relmq__printout *s);
/** Call after the walk. Blocks until the reader has the rest or a signal comes. Returns the exit status, and prints
 *  the reason unless it is 0. A reader that has left is no error. */
int relmq__printout_close(relmq__printout *s);

#endif
