/* program/sigpipe.c - blocks SIGPIPE for one thread, and discards the signal before unblocking it. */
#include "program/sigpipe.h"

#include <pthread.h>
#include <time.h>

static sigset_t only_sigpipe(void)
{
	sigset_t set;
	(void) sigemptyset(&set);
	(void) sigaddset(&set, SIGPIPE);
	return set;
}

void relmq__sigpipe_hold(relmq__sigpipe *s)
{
	sigset_t pending;
	sigset_t set = only_sigpipe();
	(void) sigpending(&pending);
	s->pending = sigismember(&pending, SIGPIPE) == 1;
	(void) pthread_sigmask(SIG_BLOCK, &set, &s->mask);
}

void relmq__sigpipe_release(const relmq__sigpipe *s)
{
	static const struct timespec now = { 0, 0 };
	sigset_t set = only_sigpipe();
	if (!s->pending)
		(void) sigtimedwait(&set, NULL, &now);
	(void) pthread_sigmask(SIG_SETMASK, &s->mask, NULL);
}

bool relmq__sigpipe_is_fatal(void)
{
	struct sigaction action;
	return sigaction(SIGPIPE, NULL, &action) != 0 || action.sa_handler == SIG_DFL;
}
