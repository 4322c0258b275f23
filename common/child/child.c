/* child/child.c - forks and executes, copies stderr to the log, and ends the process group. */
#include "child/child.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/redact.h"
#include "base/thread.h"

enum {
	PIPE_BYTES = 1 << 18, /* room for many messages at once, if the kernel allows it */
	LINE_SHOWN = 1000,    /* bytes that are logged of one line of the child's stderr */
	LAST_READS = 64,      /* reads of stderr after the child has exited */
	POLL_MS = 2,
	TERM_MS = 1000, /* from SIGTERM to SIGKILL                 */
	KILL_MS = 1000, /* SIGKILL takes longer only when the child is stuck in the kernel */
	CANNOT_EXECUTE = 127
};

/* --- starting --------------------------------------------------------------------------------- */

enum { TO, FROM, LOG, REFUSAL, STOP, PIPES };

static void close_pipes(int ends[PIPES][2])
{
	for (int i = 0; i < PIPES; i++)
		for (int j = 0; j < 2; j++)
			if (ends[i][j] >= 0)
				(void) close(ends[i][j]);
}

static bool open_pipes(int ends[PIPES][2])
{
	for (int i = 0; i < PIPES; i++)
		ends[i][0] = ends[i][1] = -1;

	for (int i = 0; i < PIPES; i++)
		if (pipe2(ends[i], O_CLOEXEC) != 0)
			return false;

	(void) fcntl(ends[TO][1], F_SETPIPE_SZ, PIPE_BYTES);
	(void) fcntl(ends[FROM][0], F_SETPIPE_SZ, PIPE_BYTES);

	/* Each end of a pipe has its own flags: the child's ends stay blocking. */
	return fcntl(ends[TO][1], F_SETFL, O_NONBLOCK) == 0 && fcntl(ends[FROM][0], F_SETFL, O_NONBLOCK) == 0 &&
	    fcntl(ends[LOG][0], F_SETFL, O_NONBLOCK) == 0 && fcntl(ends[REFUSAL][0], F_SETFL, O_NONBLOCK) == 0;
}

/* Marks every descriptor above stderr close-on-exec: other libraries may have opened theirs without O_CLOEXEC. */
static void close_others_on_exec(void)
{
	enum { ENOUGH = 65536, ON_EXEC = 1 << 2 }; /* musl has neither close_range() nor CLOSE_RANGE_CLOEXEC */
	if (syscall(SYS_close_range, 3U, ~0U, ON_EXEC) != 0) /* not in old kernels */
		for (int fd = 3; fd < ENOUGH; fd++)
			(void) fcntl(fd, F_SETFD, FD_CLOEXEC);
}

/* Runs in the child after the fork of a process with many threads, so nothing here may take a lock. */
static _Noreturn void execute(const relmq__child_command *c, int ends[PIPES][2], pid_t parent)
{
	sigset_t none;
	(void) setpgid(0, 0);
	(void) prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != parent) /* the parent died before prctl() */
		_exit(CANNOT_EXECUTE);

	for (int sig = 1; sig < NSIG; sig++)
		(void) signal(sig, SIG_DFL); /* an ignored signal would stay ignored after execve() */
	(void) sigemptyset(&none);
	(void) sigprocmask(SIG_SETMASK, &none, NULL);

	if (dup2(ends[TO][0], STDIN_FILENO) >= 0 && dup2(ends[FROM][1], STDOUT_FILENO) >= 0 &&
	    dup2(ends[LOG][1], STDERR_FILENO) >= 0 && chdir(c->directory) == 0) {
		close_others_on_exec();
		(void) execve(c->program, c->argv, c->environment);
	}

	int why = errno;
	ssize_t ignored = write(ends[REFUSAL][1], &why, sizeof(why));
	(void) ignored;
	_exit(CANNOT_EXECUTE);
}

/* Signals are blocked during the fork, so that the parent's signal handlers never run in the child. */
static pid_t fork_child(const relmq__child_command *command, int ends[PIPES][2])
{
	sigset_t all, old;
	pid_t parent = getpid();
	(void) sigfillset(&all);
	(void) pthread_sigmask(SIG_SETMASK, &all, &old);

	pid_t pid = fork();
	if (pid == 0)
		execute(command, ends, parent);
	if (pid > 0)
		(void) setpgid(pid, pid); /* in both processes: the parent may kill the group before the child runs */

	(void) pthread_sigmask(SIG_SETMASK, &old, NULL);
	return pid;
}

/* PR_SET_PDEATHSIG does not reach the child's own children, such as a worker under a shell script, whose call could
 * then take effect after later messages. Only the parent holds this pipe, and never writes to it. When the parent dies,
 * the kernel closes one end first, and O_ASYNC on the other end sends SIGKILL to the group. */
static void kill_group_on_close(const int ends[2], pid_t group)
{
	for (int i = 0; i < 2; i++)
		if (fcntl(ends[i], F_SETOWN, -group) == 0 && fcntl(ends[i], F_SETSIG, SIGKILL) == 0)
			(void) fcntl(ends[i], F_SETFL, O_ASYNC);
}

static void close_parent_ends(relmq__child *c)
{
	const int fds[] = { c->to, c->from, c->log, c->refusal, c->stop[0], c->stop[1] };
	for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++)
		if (fds[i] >= 0)
			(void) close(fds[i]);
	memset(c, 0, sizeof(*c));
}

static void *log_lines(void *arg);

relmq_code relmq__child_start(relmq__child *c, const relmq__child_command *command, relmq__error *err)
{
	int ends[PIPES][2];
	memset(c, 0, sizeof(*c));
	pid_t pid = open_pipes(ends) ? fork_child(command, ends) : -1;
	if (pid < 0) {
		int why = errno;
		close_pipes(ends);
		return relmq__fail_from(err, RELMQ_ENOMEM, RELMQ_F_RETRY, RELMQ_FROM_OS, why,
		    "%s cannot be started: %s", command->argv[0], strerror(why));
	}

	kill_group_on_close(ends[STOP], pid);
	c->pid = pid;
	c->to = ends[TO][1];
	c->from = ends[FROM][0];
	c->log = ends[LOG][0];
	c->refusal = ends[REFUSAL][0];
	c->stop[0] = ends[STOP][0];
	c->stop[1] = ends[STOP][1];

	(void) close(ends[TO][0]);
	(void) close(ends[FROM][1]);
	(void) close(ends[LOG][1]);
	(void) close(ends[REFUSAL][1]);

	if (relmq__thread_start(&c->logger, "child-log", log_lines, c) == 0)
		return RELMQ_OK;

	(void) kill(-pid, SIGKILL);
	(void) waitpid(pid, NULL, 0);
	close_parent_ends(c);
	return relmq__fail_nomem(err);
}

/* --- stderr ----------------------------------------------------------------------------------- */

typedef struct line {
	char text[LINE_SHOWN + 4];
	size_t len;
	pid_t pid;
} line;

static void end_line(line *l)
{
	if (l->len > LINE_SHOWN)
		memcpy(l->text + LINE_SHOWN, "...", 3);
	l->text[l->len > LINE_SHOWN ? LINE_SHOWN + 3 : l->len] = '\0';
	if (l->len > 0)
		LOG_INFO("handler", "[%ld] %s", (long) l->pid, relmq__redact(l->text));
	l->len = 0;
}

static void take_bytes(line *l, const char *bytes, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (bytes[i] == '\n')
			end_line(l);
		else if (l->len < LINE_SHOWN)
			l->text[l->len++] = bytes[i] != '\0' ? bytes[i] : '?';
		else
			l->len = LINE_SHOWN + 1;
	}
}

/* A thread reads stderr, so that the child never blocks on it, even between messages. The thread ends when the last
 * writer closes the pipe. A grandchild may keep the pipe open, so the thread can also be told to log the remaining
 * bytes and stop. */
static void *log_lines(void *arg)
{
	const relmq__child *c = arg;
	line l = { .pid = c->pid };
	struct pollfd fds[2] = { { .fd = c->log, .events = POLLIN }, { .fd = c->stop[0] } };

	for (int left = LAST_READS; left > 0;) {
		char bytes[4096];
		(void) poll(fds, 2, -1);
		bool stopped = fds[1].revents != 0;

		ssize_t n = read(c->log, bytes, sizeof(bytes));
		if (n > 0)
			take_bytes(&l, bytes, (size_t) n);
		else if (n == 0 || stopped || (errno != EAGAIN && errno != EINTR))
			break;
		left -= stopped;
	}

	end_line(&l);
	return NULL;
}

/* --- stopping --------------------------------------------------------------------------------- */

/* The child stays a zombie, so that its pid cannot be reused yet. */
bool relmq__child_ended(const relmq__child *c)
{
	siginfo_t info = { 0 };
	int rc = waitid(P_PID, (id_t) c->pid, &info, WEXITED | WNOHANG | WNOWAIT);
	return rc == 0 ? info.si_pid != 0 : errno != EINTR;
}

size_t relmq__child_unread(const relmq__child *c)
{
	int waiting = 0;
	return ioctl(c->to, FIONREAD, &waiting) == 0 ? (size_t) waiting : 0;
}

static bool wait_end(const relmq__child *c, int64_t ms, void (*tick)(void *), void *arg)
{
	int64_t end = relmq__now_ms() + ms;
	while (!relmq__child_ended(c)) {
		if (relmq__now_ms() >= end)
			return false;

		(void) poll(NULL, 0, POLL_MS);
		if (tick != NULL)
			tick(arg);
	}
	return true;
}

static void describe(const relmq__child *c, bool by_itself, char how[RELMQ__CHILD_END_SIZE])
{
	int status = 0, refusal = 0;
	pid_t got = waitpid(c->pid, &status, WNOHANG);
	if (read(c->refusal, &refusal, sizeof(refusal)) == sizeof(refusal))
		(void) relmq__fit_text(how, RELMQ__CHILD_END_SIZE, "cannot be executed: %s", strerror(refusal));
	else if (!by_itself || got != c->pid)
		(void) snprintf(how, RELMQ__CHILD_END_SIZE, RELMQ__CHILD_WAS_ENDED);
	else if (WIFSIGNALED(status))
		(void) relmq__fit_text(how, RELMQ__CHILD_END_SIZE, "died of signal %d (%s)", WTERMSIG(status),
		    strsignal(WTERMSIG(status)));
	else
		(void) snprintf(how, RELMQ__CHILD_END_SIZE, "ended with exit status %d", WEXITSTATUS(status));
}

void relmq__child_close_input(relmq__child *c)
{
	if (c->to >= 0)
		(void) close(c->to);
	c->to = -1;
}

void relmq__child_end(
    relmq__child *c, int64_t grace_ms, void (*tick)(void *), void *arg, char how[RELMQ__CHILD_END_SIZE])
{
	relmq__child_close_input(c);
	bool by_itself = wait_end(c, grace_ms, tick, arg);
	if (!by_itself) {
		(void) kill(-c->pid, SIGTERM);
		(void) wait_end(c, TERM_MS, tick, arg);
	}

	(void) kill(-c->pid, SIGKILL); /* also kills the rest of the child's group */
	(void) wait_end(c, KILL_MS, tick, arg);
	describe(c, by_itself, how);

	(void) close(c->stop[1]);
	c->stop[1] = -1;
	(void) pthread_join(c->logger, NULL);
	close_parent_ends(c);
}
