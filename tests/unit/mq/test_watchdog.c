/* The thread that bounds sends: it ends with the last watch, and a child process gets its own. */
#include <criterion/criterion.h>
#include <dirent.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "mq/watchdog.h"
#include "support/tiers.h"

#ifdef __SANITIZE_THREAD__
__attribute__((visibility("default"))) const char *__tsan_default_options(void);
const char *__tsan_default_options(void)
{
	return "die_after_fork=0";
}
#endif

static int count_threads(void)
{
	int n = 0;
	DIR *tasks = opendir("/proc/self/task");
	cr_assert_not_null(tasks);
	while (readdir(tasks) != NULL)
		n++;
	(void) closedir(tasks);
	return n;
}

static void watch_socket(relmq__watch *w)
{
	int ends[2];
	struct timeval soon = { SOON_MS / 1000, 0 };
	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	cr_assert_eq(setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &soon, sizeof(soon)), 0);
	cr_assert(relmq__watch_add(w, ends[0]));
}

/* Only the watchdog can end this call with 0. */
static bool bounds_a_call(relmq__watch *w)
{
	char byte;
	relmq__watch_begin(w, 1);
	return recv(w->fd, &byte, 1, 0) == 0 && atomic_load(&w->fired);
}

Test(watchdog, the_thread_ends_with_the_last_watch_and_comes_back)
{
	for (int round = 0; round < 2; round++) {
		relmq__watch a, b;
		watch_socket(&a);
		watch_socket(&b);
		int with_thread = count_threads();
		relmq__watch_remove(&a);
		cr_expect(bounds_a_call(&b));
		relmq__watch_remove(&b);
		int64_t end_ms = relmq__now_ms() + SOON_MS; /* /proc lists a joined thread a little longer */
		while (count_threads() >= with_thread && relmq__now_ms() < end_ms) {
		}
		cr_assert_lt(count_threads(), with_thread);
	}
}

/* The thread sanitizer cannot start a thread after the fork of a process that has threads. */
#ifndef __SANITIZE_THREAD__
Test(watchdog, a_child_bounds_new_and_inherited_connections)
{
	relmq__watch inherited, unused, own;
	int status = -1;
	watch_socket(&inherited);
	watch_socket(&unused);
	pid_t child = fork();
	if (child == 0) {
		relmq__watch_remove(&unused);
		bool ok = bounds_a_call(&inherited);
		watch_socket(&own);
		ok = bounds_a_call(&own) && ok;
		relmq__watch_remove(&inherited);
		relmq__watch_remove(&own);
		(void) execl(ok ? "/bin/true" : "/bin/false", "verdict", (char *) NULL);
		_exit(1);
	}
	cr_assert_eq(waitpid(child, &status, 0), child);
	cr_expect_eq(status, 0);
	cr_expect(bounds_a_call(&unused), "the parent's thread goes on");
	relmq__watch_remove(&inherited);
	relmq__watch_remove(&unused);
}
#endif
