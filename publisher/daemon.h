/* publisher/daemon.h - the one relay of a program: for relmq-publisher and `relmq run`. */
#ifndef RELMQ_PUBLISHER_DAEMON_H
#define RELMQ_PUBLISHER_DAEMON_H

#include "settings/settings.h"

/** Asks the database whether the relay would refuse its virtual host, and logs that. Returns the exit status, which is
 *  0 also if the database does not answer. */
int relmq__relay_daemon_check(const relmq__settings *s);
/** After that check: if it got no answer, waits for the running relay's. False: the relay has ended or is stopped. */
bool relmq__relay_daemon_await_check(void);
/** Runs until the stop or a fatal error, which it logs. Returns the exit status. */
int relmq__relay_daemon_run(const relmq__settings *s);
/** Asks the relay to stop; may be called at any time. Async-signal-safe. */
void relmq__relay_daemon_stop(void);

#endif
