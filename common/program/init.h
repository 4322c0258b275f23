/* program/init.h - the duties of process 1 in a container. */
#ifndef RELMQ_PROGRAM_INIT_H
#define RELMQ_PROGRAM_INIT_H

/** Process 1 inherits every orphan, and the kernel drops the signals for which it has no handler. So as process 1 the
 *  caller forks, and only the child returns. The parent reaps, passes signals on, and exits with the child's status, or
 *  with 128 plus the signal that killed the child. Any other process returns at once.
 *
 *  For a program's main(), before the first thread. No function of the library's interface calls this. */
void relmq__init_if_first(void);

#endif
