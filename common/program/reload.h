/* program/reload.h - what SIGHUP does to a daemon: the configuration is read again, its log level and thresholds
 * take effect, and one line names the changes that need a restart. A bad file changes nothing.
 *
 * The signal is blocked in all threads and taken by a thread of its own. So it interrupts no system call, and is
 * answered while the daemon waits for a server. */
#ifndef RELMQ_PROGRAM_RELOAD_H
#define RELMQ_PROGRAM_RELOAD_H

#include <pthread.h>
#include <stdatomic.h>

#include "settings/settings.h"

struct relmq__config_notes;

typedef struct relmq__reload { /* must be static: see relmq__reload_end() */
	const char *subject;   /* of log lines */
	const char *file;      /* NULL: none */
	const relmq__settings *in_force;
	const char *const *unused; /* sections that the daemon does not read; NULL ends them */
	void (*review)(const relmq__settings *s, struct relmq__config_notes *notes); /* that of the program, or NULL */
	pthread_t thread;
	atomic_bool stopping;
} relmq__reload;

/** Call before any thread is started. From here on a SIGHUP waits for relmq__reload_start(). */
void relmq__reload_block_signal(void);
/** The log must have a sink, and signals be blocked. Returns 0, or the errno of pthread_create(). */
int relmq__reload_start(relmq__reload *r);
/** Puts the thresholds of the last good reload, if any, into the caller's copy of the section. For any thread. */
void relmq__reload_thresholds(relmq__alerts_settings *alerts);
/** Blocks at most two seconds: a thread that hangs in a file is left to the end of the process. */
void relmq__reload_end(relmq__reload *r);

#endif
