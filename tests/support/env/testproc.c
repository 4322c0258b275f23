/* support/env/testproc.c - starts and ends programs, and calls the stack's script. */
#include <criterion/criterion.h>
#include <criterion/logging.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "support/env/testenv.h"

enum { ARGS_MAX = 24, STACK_MS = 120000 };

static struct {
	proc *all;
	size_t count;
} started;

static void child(env *e, const char *name, const char *fail, char *const *args, const char *log)
{
	char path[256];
	char *argv[ARGS_MAX] = { path, (char *) "--config", e->config };
	int n = 3;
	const char *command = strchr(name, ' ');
	if (command != NULL)
		argv[n++] = strdup(command + 1);
	for (; args != NULL && *args != NULL && n < ARGS_MAX - 1; args++)
		argv[n++] = *args;
	(void) prctl(PR_SET_PDEATHSIG, SIGKILL); /* a test that dies leaves nothing running */
	int fd = open(log, O_WRONLY | O_CREAT | O_TRUNC, 0644);
	(void) dup2(fd, STDOUT_FILENO);
	(void) dup2(fd, STDERR_FILENO);
	(void) snprintf(path, sizeof(path), "%s/%.*s", RELMQ_BINARY_DIR, (int) strcspn(name, " "), name);
	if (fail != NULL)
		(void) setenv("RELMQ_FAIL", fail, 1);
	(void) execv(path, argv);
	_exit(127);
}

/* A test may ignore how a program ends. ctest fails an entry that has printed this line. */
static void report_crash(const proc *p, int signal)
{
	if (signal == SIGSEGV || signal == SIGBUS || signal == SIGILL || signal == SIGFPE ||
	    (signal == SIGABRT && !proc_said(p, "test_plugin: aborts as ordered")))
		(void) fprintf(stderr, "[----] CRASH! A program ended by signal %d: see %s\n", signal, p->log);
}

static bool reap(proc *p, int *status)
{
	int raw;
	pid_t got = waitpid(p->pid, &raw, WNOHANG);
	if (got == 0 || (got < 0 && errno == EINTR))
		return false;
	if (got > 0 && WIFSIGNALED(raw))
		report_crash(p, WTERMSIG(raw));
	*status = got < 0 ? 127 : WIFSIGNALED(raw) ? 128 + WTERMSIG(raw) : WEXITSTATUS(raw);
	p->pid = 0;
	return true;
}

/* After a failed assertion, the test does not wait for its programs. */
__attribute__((destructor)) static void reap_ended_programs(void)
{
	int status;
	for (size_t i = 0; i < started.count; i++)
		(void) reap(&started.all[i], &status);
}

proc env_start(env *e, const char *name, const char *fail, char *const *args)
{
	proc p = { 0, "" };
	(void) snprintf(p.log, sizeof(p.log), "%s/%s.%zu.log", e->dir, e->name, started.count);
	(void) unlink(p.log);
	p.pid = fork();
	cr_assert_geq(p.pid, 0);
	if (p.pid == 0)
		child(e, name, fail, args, p.log);
	proc *all = realloc(started.all, (started.count + 1) * sizeof(proc));
	cr_assert_not_null(all);
	started.all = all;
	started.all[started.count++] = p;
	return p;
}

static bool has_stopped_or_ended(const proc *p)
{
	siginfo_t info = { 0 };
	return waitid(P_PID, (id_t) p->pid, &info, WSTOPPED | WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid != 0;
}

void proc_signal(const proc *p, int signal)
{
	cr_assert_gt(p->pid, 0);
	(void) kill(p->pid, signal);
	if (signal == SIGSTOP)
		EVENTUALLY(SOON_MS, has_stopped_or_ended(p));
}

bool proc_running(proc *p)
{
	int status;
	return p->pid != 0 && !reap(p, &status);
}

int proc_wait(proc *p, int64_t ms)
{
	int status = 0;
	int64_t end = deadline_ms(ms);
	if (p->pid == 0)
		return 0;
	while (!reap(p, &status)) {
		if (now_ms() >= end) {
			char *log = proc_log(p);
			(void) kill(p->pid, SIGKILL);
			cr_assert_fail("program did not end within %lld ms; its log:\n%s", (long long) ms, log);
		}
		pause_ms(5);
	}
	return status;
}

void proc_kill(proc *p)
{
	if (p->pid != 0)
		(void) kill(p->pid, SIGKILL);
	(void) proc_wait(p, SOON_MS);
}

int proc_stop(proc *p, int64_t ms)
{
	proc_signal(p, SIGTERM);
	return proc_wait(p, ms);
}

static char *read_file(const char *path)
{
	char block[16384];
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	FILE *in = fopen(path, "r");
	if (out == NULL)
		abort(); /* no assertion: this also runs after the test has ended */
	for (size_t n; in != NULL && (n = fread(block, 1, sizeof(block), in)) > 0;)
		(void) fwrite(block, 1, n, out);
	if (in != NULL)
		(void) fclose(in);
	(void) fclose(out);
	return text;
}

char *proc_log(const proc *p)
{
	return read_file(p->log);
}

int proc_said_times(const proc *p, const char *text)
{
	int times = 0;
	char *log = proc_log(p);
	for (const char *at = log; (at = strstr(at, text)) != NULL; at++)
		times++;
	free(log);
	return times;
}

bool proc_said(const proc *p, const char *text)
{
	return proc_said_times(p, text) > 0;
}

int env_run(env *e, char **output, const char *name, char *const *args)
{
	proc p = env_start(e, name, NULL, args);
	int status = proc_wait(&p, 90000); /* some commands move thousands of messages */
	if (output != NULL)
		*output = proc_log(&p);
	return status;
}

void env_expect_line(env *e, const char *name, char *const *args, int status, const char *what)
{
	char *said;
	int ended = env_run(e, &said, name, args);
	const char *end = strchr(said, '\n');
	cr_expect_eq(ended, status, "%s: exit status %d, said: %s", name, ended, said);
	cr_expect(end != NULL && end[1] == '\0', "%s: not one line: %s", name, said);
	cr_expect_not_null(strstr(said, what), "%s: no '%s' in: %s", name, what, said);
	free(said);
}

static int stack(const char *command, const char *arguments)
{
	char line[1024];
	const char *dir = getenv("RELMQ_STACK_DIR");
	cr_assert_not_null(dir, "RELMQ_STACK_DIR is not set: run under tests/support/with-stack.sh");
	(void) snprintf(line, sizeof(line),
	    "timeout %d %s/tests/support/stack.sh %s %s %s </dev/null >>%s/tests.log 2>&1", STACK_MS / 1000,
	    RELMQ_SOURCE_DIR, command, dir, arguments, dir);
	int raw = system(line);
	return WIFEXITED(raw) ? WEXITSTATUS(raw) : 128;
}

void env_stack(const char *command)
{
	int status = stack(command, "");
	cr_assert_eq(status, 0, "stack.sh %s: exit status %d", command, status);
}

int env_ctl(const char *arguments)
{
	return stack("ctl", arguments);
}

void env_alarm(bool on)
{
	static bool is_on;
	if (on == is_on)
		return;
	is_on = on;
	cr_assert_eq(env_ctl(on ? "set_vm_memory_high_watermark 0" : "set_vm_memory_high_watermark absolute 2GB"), 0);
}

void env_consumer_timeout(const char *ms, const char *tick_ms)
{
	char arguments[200];
	(void) snprintf(arguments, sizeof(arguments),
	    "eval 'application:set_env(rabbit, consumer_timeout, %s),"
	    " application:set_env(rabbit, channel_tick_interval, %s).'",
	    ms, tick_ms);
	cr_assert_eq(env_ctl(arguments), 0);
}

void env_default_timeout(void)
{
	env_consumer_timeout("1800000", "60000");
}

void env_silence(const char *queue, bool silent)
{
	char command[300];
	(void) snprintf(command, sizeof(command), "eval 'sys:%s(list_to_atom(\"%%2F_%s\")).'",
	    silent ? "suspend" : "resume", queue);
	cr_assert_eq(env_ctl(command), 0);
}

/* Sets the limit in two places, because RabbitMQ 3 and 4 read different ones. */
void env_message_limit(int bytes)
{
	char command[200];
	int limit = bytes != 0 ? bytes : 16 << 20;
	(void) snprintf(command, sizeof(command),
	    "eval 'application:set_env(rabbit, max_message_size, %d),"
	    " persistent_term:put(max_message_size, %d).'",
	    limit, limit);
	cr_assert_eq(env_ctl(command), 0);
}
