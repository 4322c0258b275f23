/* test_host_process.c - what a relay and a consumer do to the process that embeds them: its signals, its children, and
 * the error records that it passes in. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <glob.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <relmq/dlx.h>
#include <relmq/publisher.h>
#include <relmq/setup.h>

#include "support/consumer/testapp.h"

TestSuite(host, .init = open_env, .fini = close_env, .timeout = 120);

#define BIT(signal) (1ULL << ((signal) -1))
#define FAULTS      (BIT(SIGSEGV) | BIT(SIGBUS) | BIT(SIGFPE) | BIT(SIGILL) | BIT(SIGABRT))

static struct { /* what the handler has found */
	unsigned long long own_mask;
	int sockets, threads, blocking_faults, taking_signals;
} seen;

/* The sockets that a child process would inherit. */
static int inherited_sockets(void)
{
	int count = 0;
	for (int fd = 0; fd < 1024; fd++) {
		int flags = fcntl(fd, F_GETFD);
		struct stat file;
		count += flags >= 0 && (flags & FD_CLOEXEC) == 0 && fstat(fd, &file) == 0 && S_ISSOCK(file.st_mode);
	}
	return count;
}

/* False unless the thread is relmq's. glibc blocks its own signal 32, and all others, around a thread's start. */
static bool read_mask(const char *status, unsigned long long *mask)
{
	char text[4096] = "";
	FILE *file = fopen(status, "re");
	if (file == NULL)
		return false;
	(void) !fread(text, 1, sizeof(text) - 1, file);
	(void) fclose(file);
	const char *line = strstr(text, "SigBlk:");
	*mask = line != NULL ? strtoull(line + strlen("SigBlk:"), NULL, 16) : 0;
	return line != NULL && strstr(text, "relmq/") != NULL && (*mask & BIT(32)) == 0;
}

static relmq_verdict look_around(relmq_delivery *d, MYSQL *tx, void *arg)
{
	glob_t threads;
	unsigned long long mask;
	(void) d, (void) tx;
	(void) read_mask("/proc/thread-self/status", &seen.own_mask);
	(void) glob("/proc/self/task/*/status", 0, NULL, &threads);
	for (size_t i = 0; i < threads.gl_pathc; i++) {
		if (!read_mask(threads.gl_pathv[i], &mask))
			continue;
		seen.threads++;
		seen.blocking_faults += (mask & FAULTS) != 0;
		seen.taking_signals += mask != 0 && (mask & BIT(SIGTERM)) == 0; /* 0: the thread is ending */
	}
	globfree(&threads);
	/* Another thread may be in the middle of a login. */
	for (int64_t until = deadline_ms(SOON_MS); inherited_sockets() > *(int *) arg && now_ms() < until;)
		pause_ms(5);
	seen.sockets = inherited_sockets() - *(int *) arg;
	relmq_consumer_stop(consumer);
	return RELMQ_DONE;
}

static const relmq_error untouched = { RELMQ_EREFUSED, .text = "untouched" };
static relmq_error err;

static void *run_relay(void *relay)
{
	return relmq_publisher_run(relay, &err) == RELMQ_OK ? NULL : relay;
}

static relmq_fate keep(const relmq_parked *m, void *arg)
{
	(void) m, (void) arg;
	return RELMQ_KEEP;
}

static void run_commands(const relmq_consumer_opts *o)
{
	relmq_dlx *dlx;
	const relmq_setup_opts tables = { sizeof(tables), .config = o->config, .mysql_dsn = o->mysql_dsn };
	const relmq_dlx_opts parking = { sizeof(parking), .config = o->config, .amqp_uri = o->amqp_uri };
	cr_assert_eq(relmq_migrate(&tables, &err), RELMQ_OK);
	cr_assert_eq(relmq_dlx_open(&dlx, &parking, &err), RELMQ_OK);
	cr_assert_eq(relmq_dlx_each(dlx, e.queue, keep, NULL, NULL, &err), RELMQ_OK, "%s", err.text);
	relmq_dlx_close(dlx);
}

/* Takes one message through a relay and a consumer, on threads that block only SIGUSR1. */
static void run_service(void (*on_sigpipe)(int))
{
	relmq_publisher *relay;
	pthread_t thread;
	void *failed;
	sigset_t mask;
	int sockets = inherited_sockets();
	relmq_consumer_opts o = options();
	const relmq_publisher_opts relaying = { sizeof(relaying), NULL, o.config, o.amqp_uri, o.mysql_dsn };
	err = untouched;
	env_sql(&e, "INSERT INTO message_outbox (routing_key, payload) VALUES ('%s', '')", e.queue);
	(void) signal(SIGPIPE, on_sigpipe);
	(void) sigemptyset(&mask), (void) sigaddset(&mask, SIGUSR1), (void) pthread_sigmask(SIG_SETMASK, &mask, NULL);
	run_commands(&o);
	cr_assert_eq(relmq_publisher_open(&relay, &relaying, &err), RELMQ_OK);
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, look_around, &sockets, &err), RELMQ_OK);
	cr_assert_eq(pthread_create(&thread, NULL, run_relay, relay), 0);
	cr_assert_eq(relmq_consumer_run(consumer, &err), RELMQ_OK, "%s", err.text);
	relmq_publisher_stop(relay);
	cr_assert(pthread_join(thread, &failed) == 0 && failed == NULL);
	relmq_publisher_close(relay);
	cr_expect(signal(SIGPIPE, SIG_IGN) == on_sigpipe);
}

Test(host, is_left_as_it_was, QUICK)
{
	unsigned long long mask = 0;
	run_service(SIG_IGN);
	cr_expect_eq(seen.own_mask, BIT(SIGUSR1), "a child of the handler inherits %llx", seen.own_mask);
	cr_expect_leq(seen.sockets, 0);
	cr_expect_geq(seen.threads, 5);
	cr_expect_eq(seen.blocking_faults, 0);
	cr_expect_eq(seen.taking_signals, 1, "not only the handler's thread, but %d", seen.taking_signals);
	(void) read_mask("/proc/thread-self/status", &mask);
	cr_expect_eq(mask, BIT(SIGUSR1));
	cr_expect_eq(memcmp(&err, &untouched, sizeof(err)), 0, "%s", err.text);
}

Test(host, a_sigpipe_that_would_end_the_process_stays_blocked)
{
	run_service(SIG_DFL);
	cr_expect_eq(seen.own_mask, BIT(SIGUSR1) | BIT(SIGPIPE));
}
