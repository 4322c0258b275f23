/* base/thread.h - starts relmq's threads, each with a name that `top -H` and debuggers show. The threads of an
 * application keep their names, also while they run a relay or a consumer. */
#ifndef RELMQ_BASE_THREAD_H
#define RELMQ_BASE_THREAD_H

#include <pthread.h>
#include <signal.h>

/** Like pthread_create(): returns 0 or an error number, and the thread has the caller's signal mask. Its name is
 *  "relmq/" and `name`, a literal of at most 9 bytes. Waits until the thread has begun. */
int relmq__thread_start(pthread_t *thread, const char *name, void *(*run)(void *), void *arg);
/** The same for a thread that begins with the mask of relmq__thread_block_signals(). */
int relmq__thread_start_masked(pthread_t *thread, const char *name, void *(*run)(void *), void *arg);
/** Blocks signals for the calling thread, so that they reach a thread that expects them. Leaves out those of a thread's
 *  own faults, such as SIGSEGV: blocked, they end the process without its crash reporter. `old` may be NULL. */
void relmq__thread_block_signals(sigset_t *old);

/** In a daemon of several parts: the calling thread, and all that descend from it, belong to `part`, a literal. */
void relmq__thread_set_part(const char *part);
/** NULL: the calling thread belongs to no part. */
const char *relmq__thread_part(void);

#endif
