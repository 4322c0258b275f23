/* program/service.h - tells the supervisor how a daemon is: systemd by notifications, any other by the probes.
 *
 * One thread reads the step counters (base/loops.h) and sends what has changed, so no loop ever waits for the manager.
 * Without NOTIFY_SOCKET and probes there is no thread, and the calls have no effect. */
#ifndef RELMQ_PROGRAM_SERVICE_H
#define RELMQ_PROGRAM_SERVICE_H

#include "settings/settings.h"

enum { RELMQ__STATUS_SIZE = 1024 }; /* a longer status line is cut */

/** Call on the main thread, before other threads exist. `subject` is for log lines. */
void relmq__service_prepare(const char *subject);
/** Call on the main thread, before other threads exist. Starts the service thread, which inherits the signal mask.
 *  Returns 0 or an errno. */
int relmq__service_start(bool has_probes);
void relmq__service_reloading(void);
/** `remark` follows the status line until the next reload; it may be "". */
void relmq__service_reloaded(const char *remark);
/** Reports that the daemon is stopping. Async-signal-safe. */
void relmq__service_stopping(void);
/** Ends the thread, and leaves the last status line. Each datagram that is still due blocks for a second at most. */
void relmq__service_end(const char *status);

/* --- probes.c -------------------------------------------------------------------------------- */

/* Answers /live and /ready over HTTP, with a status and nothing else.
 *
 * It has no thread and decides nothing: service.c lends its thread, and passes the verdicts. */

/** Opens the port. Logs a failure, and returns an exit status. */
int relmq__probes_listen(const relmq__probes_settings *s);
/** Blocks until a client has been accepted or read from, `wake_fd` is readable, or `ms` have passed. Without an open
 *  port it only waits. */
void relmq__probes_wait(int wake_fd, int ms, bool live, bool ready);

#endif
