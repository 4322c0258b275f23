/* consumer/daemon.h - the one consumer of a program, with the handlers of its configuration: for relmq-consumer and
 * `relmq run`. Needs libcurl, so it is no part of the library. A function that returns an exit status has logged the
 * reason. */
#ifndef RELMQ_CONSUMER_DAEMON_H
#define RELMQ_CONSUMER_DAEMON_H

#include "settings/settings.h"

/** For --check-config: contacts no server, and runs no code of a user. */
[[nodiscard]] relmq_code relmq__consumer_daemon_check(const relmq__settings *s, relmq__error *err);
/** False if no queue has a handler that a program runs: an `embedded` one runs only in its application. */
bool relmq__consumer_daemon_has_work(const relmq__settings *s);
/** Opens the handlers. `s` is borrowed until relmq__consumer_daemon_close(), which must follow even a failure. */
int relmq__consumer_daemon_open(const relmq__settings *s);
/** For `--twice`, after relmq__consumer_daemon_open(): repeats each successful call of an external handler. */
int relmq__consumer_daemon_call_twice(void);
/** After such a run: prints the faults of the services on stdout, and returns a relmq__twice_result. */
int relmq__consumer_daemon_print_twice(void);
/** Runs until the stop or a fatal error. The calling thread becomes the receiver. */
int relmq__consumer_daemon_run(const relmq__settings *s);
/** Asks the consumer to stop. May be called at any time. Async-signal-safe. */
void relmq__consumer_daemon_stop(void);
/** Ends the process with status 1 if a handler has outlasted shutdown_timeout, because that handler still uses the
 *  settings. */
void relmq__consumer_daemon_close(void);

#endif
