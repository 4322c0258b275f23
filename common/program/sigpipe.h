/* program/sigpipe.h - suppresses SIGPIPE on an application's thread.
 *
 * Both client libraries write plain sockets with MSG_NOSIGNAL. Under TLS the database's library writes through OpenSSL,
 * which raises SIGPIPE on a closed socket, and by default that kills the process. The disposition belongs to the
 * application. So only the calling thread blocks the signal, and discards a new SIGPIPE before unblocking. */
#ifndef RELMQ_PROGRAM_SIGPIPE_H
#define RELMQ_PROGRAM_SIGPIPE_H

#include <signal.h>

typedef struct relmq__sigpipe {
	sigset_t mask;
	bool pending; /* a SIGPIPE was pending before, and belongs to the application */
} relmq__sigpipe;

void relmq__sigpipe_hold(relmq__sigpipe *s);
void relmq__sigpipe_release(const relmq__sigpipe *s);
/** True unless the process ignores or catches SIGPIPE. */
bool relmq__sigpipe_is_fatal(void);

#endif
