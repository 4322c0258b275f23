/* mq/watchdog.c - the thread that checks the deadlines, and its state across fork(). */
#include "mq/watchdog.h"

#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/thread.h"

/* The time between two checks: while a deadline is set, and while none is. */
enum { CHECK_EVERY_MS = 50, IDLE_MS = 200 };

static pthread_mutex_t life_lock = PTHREAD_MUTEX_INITIALIZER; /* guards the thread's start and end; lock first */
static pthread_mutex_t list_lock = PTHREAD_MUTEX_INITIALIZER;
static relmq__watch *watches; /* under life_lock and list_lock; the thread runs while not NULL */
static pthread_t thread;
static int end_fd = -1; /* readable when the thread is to end */
static unsigned forks;  /* how many forks lie between the first process and this one */

/* Shuts down the sockets whose deadline has passed. True if any deadline is set. */
static bool check_deadlines(void)
{
	bool any = false;
	int64_t now = relmq__now_ms();

	(void) pthread_mutex_lock(&list_lock);
	for (relmq__watch *w = watches; w != NULL; w = w->next) {
		int64_t deadline = atomic_load(&w->deadline_ms);
		any = any || deadline != 0;
		if (deadline != 0 && now > deadline && !atomic_exchange(&w->fired, true))
			(void) shutdown(w->fd, SHUT_RDWR);
	}
	(void) pthread_mutex_unlock(&list_lock);
	return any;
}

static void *watch_main(void *arg)
{
	(void) arg;
	struct pollfd end = { .fd = end_fd, .events = POLLIN };
	while (poll(&end, 1, check_deadlines() ? CHECK_EVERY_MS : IDLE_MS) <= 0) {
	}
	return NULL;
}

static void close_end_fd(void)
{
	if (end_fd >= 0)
		(void) close(end_fd);
	end_fd = -1;
}

/* The thread blocks all signals: they belong to the threads of the application. */
static bool start_thread(void)
{
	end_fd = eventfd(0, EFD_CLOEXEC);
	bool started = end_fd >= 0 && relmq__thread_start_masked(&thread, "mq-timer", watch_main, NULL) == 0;
	if (!started)
		close_end_fd();
	return started;
}

static void end_thread(void)
{
	(void) eventfd_write(end_fd, 1);
	(void) pthread_join(thread, NULL);
	close_end_fd();
}

/* --- fork ----------------------------------------------------------------------------------- */

static void lock_both(void)
{
	(void) pthread_mutex_lock(&life_lock);
	(void) pthread_mutex_lock(&list_lock);
}

static void unlock_both(void)
{
	(void) pthread_mutex_unlock(&list_lock);
	(void) pthread_mutex_unlock(&life_lock);
}

/* Runs in the child of a fork, which has no watchdog thread. Drops the parent's watches: the child must not shut down
 * the parent's sockets. */
static void begin_child(void)
{
	watches = NULL;
	close_end_fd();
	forks++;
	unlock_both();
}

static void follow_forks(void)
{
	(void) pthread_atfork(lock_both, unlock_both, begin_child);
}

/* --- watches -------------------------------------------------------------------------------- */

bool relmq__watch_add(relmq__watch *w, int fd)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	(void) pthread_once(&once, follow_forks);

	w->fd = fd;
	atomic_store(&w->deadline_ms, 0);
	atomic_store(&w->fired, false);

	lock_both();
	bool ok = watches != NULL || start_thread();
	if (ok) {
		w->forks = forks;
		w->next = watches;
		watches = w;
	}
	unlock_both();
	return ok;
}

void relmq__watch_remove(relmq__watch *w)
{
	lock_both();

	relmq__watch **at = &watches;

	while (*at != NULL && *at != w)
		at = &(*at)->next;
	bool found = *at != NULL;
	if (found)
		*at = w->next;
	(void) pthread_mutex_unlock(&list_lock);

	if (found && watches == NULL)
		end_thread();
	(void) pthread_mutex_unlock(&life_lock);
}

void relmq__watch_begin(relmq__watch *w, int64_t ms)
{
	if (w->forks != forks) /* inherited through a fork; if the add fails, the next call tries again */
		(void) relmq__watch_add(w, w->fd);
	atomic_store(&w->deadline_ms, relmq__now_ms() + ms);
}

void relmq__watch_end(relmq__watch *w)
{
	atomic_store(&w->deadline_ms, 0);
}
