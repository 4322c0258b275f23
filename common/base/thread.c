/* base/thread.c - a new thread names itself, because naming another thread needs /proc. */
#include "base/thread.h"

#include <errno.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>

/* Lies on the stack of the starting thread. A free() would make glibc reserve 64 MB of addresses for the new one. */
typedef struct thread_plan {
	char name[16]; /* the kernel's limit */
	const char *part;
	void *(*run)(void *);
	void *arg;
	sem_t *copied;
} thread_plan;

static _Thread_local const char *own_part;

static void *begin(void *borrowed)
{
	const thread_plan plan = *(thread_plan *) borrowed;
	(void) sem_post(plan.copied);
	(void) prctl(PR_SET_NAME, plan.name);
	own_part = plan.part;
	return plan.run(plan.arg);
}

/* musl gives a thread 128 KiB, which is too little for a handler that was written for a main thread. */
static int create(pthread_t *thread, thread_plan *plan)
{
	enum { SMALL_STACK = 1 << 20, USUAL_STACK = 8 << 20 };
	pthread_attr_t attributes;
	size_t size = 0;
	int error = pthread_attr_init(&attributes);
	if (error != 0)
		return error;

	bool enlarged = pthread_attr_getstacksize(&attributes, &size) == 0 && size < SMALL_STACK &&
	    pthread_attr_setstacksize(&attributes, USUAL_STACK) == 0;
	error = pthread_create(thread, enlarged ? &attributes : NULL, begin, plan);
	(void) pthread_attr_destroy(&attributes);
	return error;
}

int relmq__thread_start(pthread_t *thread, const char *name, void *(*run)(void *), void *arg)
{
	sem_t copied;
	thread_plan plan = { .part = own_part, .run = run, .arg = arg, .copied = &copied };
	(void) snprintf(plan.name, sizeof(plan.name), "relmq/%s", name);

	(void) sem_init(&copied, 0, 0);
	int error = create(thread, &plan);
	while (error == 0 && sem_wait(&copied) != 0 && errno == EINTR)
		continue;

	(void) sem_destroy(&copied);
	return error;
}

void relmq__thread_block_signals(sigset_t *old)
{
	static const int faults[] = { SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT };
	sigset_t others;
	(void) sigfillset(&others);
	for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++)
		(void) sigdelset(&others, faults[i]);
	(void) pthread_sigmask(SIG_BLOCK, &others, old);
}

int relmq__thread_start_masked(pthread_t *thread, const char *name, void *(*run)(void *), void *arg)
{
	sigset_t old;
	relmq__thread_block_signals(&old);
	int error = relmq__thread_start(thread, name, run, arg);
	(void) pthread_sigmask(SIG_SETMASK, &old, NULL);
	return error;
}

void relmq__thread_set_part(const char *part)
{
	own_part = part;
}

const char *relmq__thread_part(void)
{
	return own_part;
}
