/* program/daemon.h - what a daemon does beyond a command. program.c makes these calls, in this order. Without
 * relmq__daemon_prepare(), relmq__daemon_note_error(), relmq__daemon_end() and relmq__daemon_exit() have no effect. */
#ifndef RELMQ_PROGRAM_DAEMON_H
#define RELMQ_PROGRAM_DAEMON_H

#include "program/usage.h"

/** Call before the configuration is read, and before any thread is started. */
void relmq__daemon_prepare(const relmq__program *p);
/** Before the daemon's work. `file` may be NULL; `s` is borrowed until relmq__daemon_end(). Returns an exit status. */
int relmq__daemon_start(const char *file, const relmq__settings *s, bool may_listen);
/** Keeps the text for the last status line, which tells why the daemon ended. For any thread, at any time. */
void relmq__daemon_note_error(const char *text);
/** Call after the daemon's work: ends the reload thread. Blocks at most two seconds. */
void relmq__daemon_end(void);
/** Call before the process ends with `status`: sends the last status line. */
void relmq__daemon_exit(int status);

#endif
