/* programs.c - starts, watches and ends the programs that are measured. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "bench.h"

enum { STOP_MS = 30000, RUN_MS = 3600000, ARGS_MAX = 5, PATH_SIZE = 512, LOG_END = 2000 };

static void log_path(char path[PATH_SIZE], const char *name)
{
	(void) snprintf(path, PATH_SIZE, "%s/bench/%s.log", bench_variable("RELMQ_STACK_DIR"), name);
}

/* Prints the log, because run.sh removes the folder. */
void bench_fail(const char *name, const char *what)
{
	char path[PATH_SIZE];
	char end[LOG_END];
	log_path(path, name);
	FILE *f = fopen(path, "r");
	if (f != NULL) {
		(void) fseek(f, -LOG_END, SEEK_END); /* fails for a shorter log */
		(void) fwrite(end, 1, fread(end, 1, sizeof(end), f), stderr);
		(void) fclose(f);
	}
	bench_die("%s %s; its log ends as above", name, what);
}

pid_t bench_spawn(const char *name, char *const *argv)
{
	char log[PATH_SIZE];
	log_path(log, name);
	pid_t pid = fork();
	if (pid < 0)
		bench_die("fork: %s", strerror(errno));
	if (pid > 0)
		return pid;
	(void) prctl(PR_SET_PDEATHSIG, SIGKILL); /* the child dies with the benchmark */
	int fd = open(log, O_WRONLY | O_CREAT | O_APPEND, 0644);
	(void) dup2(fd, STDOUT_FILENO);
	(void) dup2(fd, STDERR_FILENO);
	(void) execvp(argv[0], argv);
	perror(argv[0]);
	_exit(127);
}

pid_t bench_launch(const bench *b, const char *name, char *const *args)
{
	char path[PATH_SIZE];
	char *argv[ARGS_MAX + 4] = { path, (char *) "--config", (char *) (uintptr_t) b->config };
	for (int i = 0; i < ARGS_MAX && args != NULL && args[i] != NULL; i++)
		argv[i + 3] = args[i];
	(void) snprintf(
	    path, sizeof(path), "%s/%s", b->programs != NULL ? b->programs : bench_variable("RELMQ_BUILD_DIR"), name);
	return bench_spawn(name, argv);
}

pid_t bench_start(const bench *b, const char *name)
{
	return bench_launch(b, name, NULL);
}

void bench_check_alive(pid_t pid, const char *name)
{
	if (waitpid(pid, NULL, WNOHANG) != 0)
		bench_fail(name, "ended by itself");
}

static int64_t await_end(pid_t pid, const char *name, int64_t ms, bench *b)
{
	int status = 0;
	struct rusage used;
	int64_t now = relmq__now_ms(), end = now + ms, spoke = now;
	for (; wait4(pid, &status, WNOHANG, &used) == 0; now = relmq__now_ms()) {
		if (now > end) {
			(void) kill(pid, SIGKILL);
			bench_fail(name, "did not end in time");
		}
		if (b != NULL && now - spoke > 1000) { /* keeps the session alive */
			(void) bench_number(b, "SELECT 1");
			spoke = now;
		}
		bench_pause_ms(2);
	}
	if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
		bench_fail(name, "failed");
	return used.ru_maxrss;
}

void bench_stop(pid_t pid, const char *name)
{
	(void) kill(pid, SIGTERM);
	(void) await_end(pid, name, STOP_MS, NULL);
}

void bench_kill(pid_t pid)
{
	(void) kill(pid, SIGKILL);
	(void) waitpid(pid, NULL, 0);
}

int64_t bench_await(bench *b, pid_t pid, const char *name)
{
	return await_end(pid, name, RUN_MS, b);
}

bool bench_succeeds(const bench *b, const char *name, char *const *args)
{
	int status = 0;
	return waitpid(bench_launch(b, name, args), &status, 0) > 0 && status == 0;
}

int64_t bench_run(bench *b, const char *name, char *const *args)
{
	return bench_await(b, bench_launch(b, name, args), name);
}
