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

int relmq__thread_start(pthread_t *thread, const char *name, void *(*run)(void *), void *arg)
{
	sem_t copied;
	thread_plan plan = { .part = own_part, .run = run, .arg = arg, .copied = &copied };
	(void) snprintf(plan.name, sizeof(plan.name), "relmq/%s", name);
	(void) sem_init(&copied, 0, 0);
	int error = pthread_create(thread, NULL, begin, &plan);
	while (error == 0 && sem_wait(&copied) != 0 && errno == EINTR)
		continue;
	(void) sem_destroy(&copied);
	return error;
}

int relmq__thread_start_masked(pthread_t *thread, const char *name, void *(*run)(void *), void *arg)
{
	sigset_t all, old;
	(void) sigfillset(&all);
	(void) pthread_sigmask(SIG_SETMASK, &all, &old);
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
