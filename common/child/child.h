/* child/child.h - starts and stops a child process with pipes, each in bounded time. A thread copies
 * the child's stderr to the log. This file knows no messages.
 *
 * The child leads a process group, which is killed with the child. The group dies with the parent, however the
 * parent ends. One thread must make all calls and outlive the child: the kernel kills the child when that thread
 * exits.
 */
#ifndef RELMQ_CHILD_CHILD_H
#define RELMQ_CHILD_CHILD_H

#include <pthread.h>
#include <stdint.h>
#include <sys/types.h>

#include "child/command.h"

typedef struct relmq__child {
	pid_t pid;    /* 0: no child */
	int to, from; /* the child's stdin and stdout; non-blocking */
	int refusal;  /* a pipe that carries errno if the program cannot be executed */
	int log;      /* the child's stderr */
	int stop[2];  /* closing this pipe kills the child's group, and stops the thread that reads `log` */
	pthread_t logger;
} relmq__child;

/** Returns at once. If the program cannot be executed, the child exits, and relmq__child_end() tells why. */
[[nodiscard]] relmq_code relmq__child_start(relmq__child *c, const relmq__child_command *command, relmq__error *err);

/** Whether the child has exited. */
bool relmq__child_ended(const relmq__child *c);
/** The number of bytes that the child has not read from its stdin, even after the child has exited. */
size_t relmq__child_unread(const relmq__child *c);

/** Lets the child see the end of its input. Does nothing the second time. */
void relmq__child_close_input(relmq__child *c);

enum { RELMQ__CHILD_END_SIZE = 160 };
#define RELMQ__CHILD_WAS_ENDED "was ended" /* the `how` of a child that relmq had to stop */

/** Stops the child and its group: closes stdin, waits `grace_ms`, sends SIGTERM, waits a second, sends SIGKILL.
 *  `tick` (or NULL) is called while waiting. `how` receives a text such as "ended with exit status 1", or
 *  RELMQ__CHILD_WAS_ENDED. */
void relmq__child_end(
    relmq__child *c, int64_t grace_ms, void (*tick)(void *), void *arg, char how[RELMQ__CHILD_END_SIZE]);

#endif
