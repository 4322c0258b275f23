/* program/init.c - forks, so that a process of its own reaps. A wait for any child inside the program would take the
 * exit statuses of handlers, of a check's commands and of a plugin's children. */
#include "program/init.h"

#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { KILLED = 128 }; /* plus the signal, as shells and container runtimes report it */

static void reap(pid_t program)
{
	int status = 0;
	for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
		if (pid == program)
			_exit(WIFSIGNALED(status) ? KILLED + WTERMSIG(status) : WEXITSTATUS(status));
}

/* A terminal sends the signals of its keys to both processes, and a hang-up only to the first. */
static bool has_reached_program(const siginfo_t *info)
{
	return info->si_code == SI_KERNEL && info->si_signo != SIGHUP;
}

static _Noreturn void watch_over(pid_t program, const sigset_t *blocked)
{
	for (;;) {
		siginfo_t info;
		int sig = sigwaitinfo(blocked, &info);
		if (sig == SIGCHLD)
			reap(program);
		else if (sig > 0 && !has_reached_program(&info))
			(void) kill(program, sig);
	}
}

/* A service manager names the process from which it expects signs of life. */
static void inherit_watchdog(void)
{
	char own[24];
	const char *named = getenv("WATCHDOG_PID");
	(void) snprintf(own, sizeof(own), "%ld", (long) getpid());
	if (named != NULL && strcmp(named, "1") == 0)
		(void) setenv("WATCHDOG_PID", own, 1);
}

void relmq__init_if_first(void)
{
	sigset_t all, old;
	(void) signal(SIGCHLD, SIG_DFL); /* if the starter ignored this signal, no child would leave an exit status */
	if (getpid() != 1)
		return;
	(void) sigfillset(&all);
	(void) sigprocmask(SIG_SETMASK, &all, &old);
	pid_t program = fork();
	if (program > 0)
		watch_over(program, &all);
	if (program < 0)
		perror("warning: process 1 cannot fork, so orphans will stay as zombies; raise the limit on processes");
	inherit_watchdog();
	(void) sigprocmask(SIG_SETMASK, &old, NULL);
}
