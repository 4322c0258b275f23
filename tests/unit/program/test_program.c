/* test_program.c - what all programs do with their command line and with signals:
 * relmq__program_main() in a child, as a shell would see it. */
#include <criterion/criterion.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "base/log.h"
#include "program/program.h"
#include "support/env/scratch.h"

/* --- two programs ------------------------------------------------------------------- */

static int echo(const relmq__settings *s, const relmq__args *a)
{
	(void) printf("window %lld", (long long) s->publisher.window);
	for (size_t i = 0; i < a->operand_count; i++)
		(void) printf(" [%s]", a->operands[i]);
	for (size_t i = 0; i < a->option_count; i++)
		if (strcmp(a->options[i].name, "--config") != 0)
			(void) printf(
			    " %s:%s:%lld", a->options[i].name, a->options[i].text, (long long) a->options[i].number);
	if (a->subcommand != NULL)
		(void) printf(" %s, n is %lld", a->subcommand->name, (long long) relmq__args_number(a, "--n", -1));
	(void) printf("%s\n", a->operands[a->operand_count] == NULL ? "" : " not ended by NULL");
	return RELMQ__EXIT_OK;
}

static int fail(const relmq__settings *s, const relmq__args *a)
{
	(void) s;
	return a->operand_count > 0 ? relmq__program_misuse("takes no %s", a->operands[0])
	                            : relmq__program_fail("two\nlines");
}

/* Reports that the command waits, then waits for a stop. "deaf" ignores the stop; "asks-not" never calls
 * relmq__program_catch_stop(). */
static int wait_long(const relmq__settings *s, const relmq__args *a)
{
	(void) s;
	bool asks = a->operand_count == 0 || strcmp(a->operands[0], "asks-not") != 0;
	const volatile sig_atomic_t *stop = asks ? relmq__program_catch_stop() : NULL;
	(void) printf("up\n");
	(void) fflush(stdout);
	while (stop == NULL || !*stop)
		(void) poll(NULL, 0, 10000);
	(void) printf("stopping\n");
	(void) fflush(stdout);
	if (a->operand_count > 0)
		for (;;)
			(void) poll(NULL, 0, 10000);
	return RELMQ__EXIT_STOPPED;
}

static const relmq__option echo_options[] = {
	{ "--yes", .help = "" },
	{ "--key", "K", .help = "" },
	{ "--name", "N", .help = "", .min = 1, .max = 3 },
	{ "--age", "D", .help = "", .takes = RELMQ__TAKES_DURATION, .min = 1 },
	{ "--by", "W", .help = "", .takes = RELMQ__TAKES_CHOICE, .choices = "a bb c" },
	{ "--count", "N", .help = "", .takes = RELMQ__TAKES_NUMBER, .min = 1 },
	{ 0 },
};
static const relmq__option filters[] = { { "--n", "N", .help = "", .takes = RELMQ__TAKES_NUMBER, .max = 9 }, { 0 } };
static const relmq__filters shared = { "", filters };
static const relmq__command subcommands[] = { { "in", .help = "", .filters = &shared }, { "out", .help = "" }, { 0 } };

static const relmq__command commands[] = {
	{ "wait", "[HOW]", "wait", .run = wait_long },
	{ "echo", "[WORD]...", "print operands", .run = echo, .options = echo_options },
	{ "go", NULL, "go", .run = echo, .options = echo_options, .subcommands = subcommands },
	{ "bare", NULL, "bare", .run = echo, .no_operands = true },
	{ "fail", NULL, "fail", .run = fail },
	{ .name = NULL },
};
static const relmq__program tool = { .name = "tool", .summary = "a tool", .commands = commands };

static int stopping[2]; /* a pipe: stop() to run() */

static void stop(void)
{
	ssize_t ignored = write(stopping[1], "", 1);
	(void) ignored;
}

/* Reports that the daemon runs, then waits for stop(). With RELMQ_TEST_SLOW the daemon then drains for ever. */
static int run(const relmq__settings *s)
{
	char c;
	(void) s;
	(void) raise(SIGPIPE);
	(void) printf("up\n");
	(void) fflush(stdout);
	while (read(stopping[0], &c, 1) != 1)
		;
	LOG_DEBUG("server", "a detail");
	(void) printf("draining\n");
	(void) fflush(stdout);
	while (getenv("RELMQ_TEST_SLOW") != NULL)
		(void) pause();
	return RELMQ__EXIT_OK;
}

static const relmq__program server = {
	.name = "server", .summary = "a server", .unused = { "consumer" }, .run = run, .stop = stop
};

/* --- running a program -------------------------------------------------------------- */

enum { ARGS_MAX = 8 };

typedef struct child {
	pid_t pid;
	int out, err;
	char out_text[65536], err_text[1024];
} child;

static void become(const relmq__program *p, const char *const *args, const char *out, child *c)
{
	char words[ARGS_MAX + 1][256] = { "argv0" }; /* not on the heap: the child exits without freeing */
	char *argv[ARGS_MAX + 2] = { words[0] };
	int n = 1;
	int ends[4];
	for (; args[n - 1] != NULL; n++) {
		cr_assert_lt(snprintf(words[n], sizeof(words[n]), "%s", args[n - 1]), 256);
		argv[n] = words[n];
	}
	cr_assert_eq(pipe(ends), 0);
	cr_assert_eq(pipe(ends + 2), 0);
	(void) fflush(NULL);
	c->pid = fork();
	cr_assert_geq(c->pid, 0);
	if (c->pid == 0) {
		(void) dup2(ends[1], STDOUT_FILENO);
		(void) dup2(ends[3], STDERR_FILENO);
		if (out != NULL && freopen(out, "w", stdout) == NULL)
			_exit(99);
		(void) close(ends[0]);
		(void) close(ends[2]);
		_exit(relmq__program_main(p, n, argv));
	}
	(void) close(ends[1]);
	(void) close(ends[3]);
	c->out = ends[0];
	c->err = ends[2];
}

static void read_all(int fd, char *text, size_t size)
{
	size_t len = 0;
	ssize_t n;
	while (len + 1 < size && (n = read(fd, text + len, size - len - 1)) > 0)
		len += (size_t) n;
	text[len] = '\0';
	(void) close(fd);
}

static int finish(child *c)
{
	int status;
	read_all(c->out, c->out_text, sizeof(c->out_text));
	read_all(c->err, c->err_text, sizeof(c->err_text));
	cr_assert_eq(waitpid(c->pid, &status, 0), c->pid);
	cr_assert(WIFEXITED(status), "ended by signal %d", WTERMSIG(status));
	return WEXITSTATUS(status);
}

/* --- command line ------------------------------------------------------------------- */

static void no_environment(void)
{
	(void) setenv("RELMQ_CONFIG", "", 1); /* the defaults, without a warning */
	(void) unsetenv("RELMQ_MYSQL_PASSWORD");
	(void) unsetenv("RELMQ_RABBITMQ_PASSWORD");
}

TestSuite(program, .init = no_environment, .fini = scratch_remove, .timeout = 30);

static const struct {
	const char *args[ARGS_MAX];
	int status;
	const char *out, *err; /* expected prefixes; "": no output at all */
} lines[] = {
	{ { "echo" }, 0, "window 1000\n", "" },
	{ { "echo", "a", "--yes", "-", "" }, 0, "window 1000 [a] [-] [] --yes::0\n", "" },
	{ { "echo", "--key", "-h", "--key=--", "--key", "--" }, 0, "window 1000 --key:-h:0 --key:--:0 --key:--:0\n",
	    "" },
	{ { "echo", "--key", "--config", "--key=", "--key=a=b" }, 0,
	    "window 1000 --key:--config:0 --key::0 --key:a=b:0\n", "" },
	{ { "echo", "--age=2s", "--by", "c", "--count=7" }, 0, "window 1000 --age:2s:2000 --by:c:2 --count:7:7\n", "" },
	{ { "go", "--yes", "in", "--n=1", "x", "--n", "0" }, 0, "window 1000 [x] --yes::0 --n:1:1 --n:0:0 in, n is 0\n",
	    "" },
	{ { "go", "out" }, 0, "window 1000 out, n is -1\n", "" },
	{ { "--", "echo", "--", "-h" }, 0, "window 1000 [--] [-h]\n", "" },
	{ { "go" }, 2, "", "tool: go takes in or out (" },
	{ { "go", "up" }, 2, "", "tool: go takes in or out, not up (" },
	{ { "go", "out", "--n=1" }, 2, "", "tool: no such option here: --n=1 (" },
	{ { "go", "in", "--n=10", "--n=1" }, 2, "", "tool: --n takes a number from 0 to 9, not 10 (" },
	{ { "go", "in", "--n=" }, 2, "", "tool: --n takes a number" },
	{ { "bare", "x" }, 2, "", "tool: bare takes no operand: x (" },
	{ { "echo", "-h1" }, 2, "", "tool: no such option here: -h1; write -- before such an id (" },
	{ { "echo", "--ye" }, 2, "", "tool: no such option here: --ye; did you mean --yes? (" },
	{ { "echo", "--ke=a" }, 2, "", "tool: no such option here: --ke=a; did you mean --key? (" },
	{ { "--vers" }, 2, "", "tool: no such option: --vers; did you mean --version? (" },
	{ { "--version=1" }, 2, "", "tool: --version takes no value (" },
	{ { "echo", "--key" }, 2, "", "tool: --key needs a value (" },
	{ { "echo", "--name=" }, 2, "", "tool: --name takes a name of 1 to 3 bytes (" },
	{ { "echo", "--name=abcd" }, 2, "", "tool: --name takes a name of 1 to 3 bytes (" },
	{ { "echo", "--age=0s" }, 2, "", "tool: --age takes a duration" },
	{ { "echo", "--by=b" }, 2, "", "tool: --by takes a, bb or c, not b (" },
	{ { "echo", "--count=+1" }, 2, "", "tool: --count takes a number from 1 up, not +1 (" },
	{ { "echo", "--count=9223372036854775808" }, 2, "", "tool: --count takes a number from 1 up" },
	{ { "echo", "--nope", "-h" }, 0, "tool - a tool\n", "" },
	{ { "go", "--help" }, 0, "tool - a tool\n", "" },
	{ { "nope", "--help" }, 2, "", "tool: no such command: nope (" },
	{ { "--config", "good.json", "echo", "a" }, 0, "window 5 [a]\n", "" },
	{ { "echo", "a", "--config", "good.json", "b" }, 0, "window 5 [a] [b]\n", "" },
	{ { "echo", "--config=good.json" }, 0, "window 5\n", "" },
	{ { "echo", "--", "--config=good.json", "--help" }, 0, "window 1000 [--config=good.json] [--help]\n", "" },
	{ { "fail" }, 1, "", "tool: two\\x0alines\n" },
	{ { "fail", "x" }, 2, "", "tool: takes no x (--help tells more)\n" },
	{ { NULL }, 2, "", "tool: which command? (--help tells more)\n" },
	{ { "ehco" }, 2, "", "tool: no such command: ehco; did you mean `tool echo`? (" },
	{ { "out" }, 2, "", "tool: no such command: out; did you mean `tool go out`? (" },
	{ { "help" }, 2, "", "tool: no such command: help; did you mean `tool --help`? (" },
	{ { "go", "otu" }, 2, "", "tool: go takes in or out, not otu; did you mean `tool go out`? (" },
	{ { "echo", "-yes" }, 2, "", "tool: no such option here: -yes; did you mean --yes? (" },
	{ { "nope" }, 2, "", "tool: no such command: nope (--help tells more)\n" },
	{ { "amqp://u:s3cret@h/v" }, 2, "", "tool: no such command: amqp://u:***@h/v (" },
	{ { "echo", "--config", "mysql://u:s3cret@h/d" }, 2, "", "tool: mysql://u:***@h/d: cannot read" },
	{ { "--nope", "echo" }, 2, "", "tool: no such option: --nope (--help tells more)\n" },
	{ { "echo", "--config" }, 2, "", "tool: --config needs a file (--help tells more)\n" },
	{ { "echo", "--config=" }, 2, "", "tool: --config needs a file (--help tells more)\n" },
	{ { "echo", "--config", "bad.json" }, 2, "", "tool: bad.json: log: must be an object, is 5\n" },
	{ { "echo", "--config", "missing.json" }, 2, "",
	    "tool: missing.json: cannot read: No such file or directory\n" },
	{ { "--check-config", "--config", "good.json" }, 0, "good.json: ok\n", "" },
	{ { "--check-config", "--config", "bad.json" }, 2, "", "tool: bad.json: log: must be" },
	{ { "--check-config" }, 0, "no file, defaults: ok\n", "" },
	{ { "--show-config" }, 0, "{\n  \"defaults\": ", "" },
	{ { "--help-config" }, 0, "defaults = \"none\"\n", "" },
	{ { "--version" }, 0, "tool ", "" },
	{ { "--help" }, 0, "tool - a tool\n\nusage: tool [OPTION]... COMMAND", "" },
	{ { "echo", "--help", "--config", "bad.json" }, 0, "tool - a tool\n", "" },
};

static bool begins(const char *text, const char *start)
{
	return start[0] == '\0' ? text[0] == '\0' : strncmp(text, start, strlen(start)) == 0;
}

Test(program, command_lines)
{
	(void) scratch_text("good.json", "{\"publisher\":{\"window\":5}}");
	(void) scratch_text("bad.json", "{\"log\":5}");
	(void) setenv("POSIXLY_CORRECT", "1", 1); /* must not end the options at the first operand */
	cr_assert_eq(chdir(scratch), 0);
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
		child c;
		become(&tool, lines[i].args, NULL, &c);
		cr_expect_eq(finish(&c), lines[i].status, "case %zu", i);
		cr_expect(begins(c.out_text, lines[i].out), "case %zu: %s", i, c.out_text);
		cr_expect(begins(c.err_text, lines[i].err), "case %zu: %s", i, c.err_text);
		const char *end = strchr(c.err_text, '\n');
		cr_expect(end == NULL || end[1] == '\0', "case %zu: more than one line", i);
	}
}

Test(program, the_environment_names_the_file_unless_an_option_does)
{
	child c;
	(void) scratch_text("env.json", "{\"publisher\":{\"window\":6}}");
	(void) scratch_text("good.json", "{\"publisher\":{\"window\":5}}");
	cr_assert_eq(chdir(scratch), 0);
	(void) setenv("RELMQ_CONFIG", "env.json", 1);
	become(&tool, (const char *const[]){ "echo", NULL }, NULL, &c);
	cr_expect_eq(finish(&c), 0);
	cr_expect_str_eq(c.out_text, "window 6\n");
	become(&tool, (const char *const[]){ "echo", "--config=good.json", NULL }, NULL, &c);
	cr_expect_eq(finish(&c), 0);
	cr_expect_str_eq(c.out_text, "window 5\n");
	(void) setenv("RELMQ_CONFIG", "", 1);
	become(&tool, (const char *const[]){ "echo", NULL }, NULL, &c);
	cr_expect_eq(finish(&c), 0);
	cr_expect_str_eq(c.out_text, "window 1000\n");
}

static void expect_packaged(const char *option, int status, const char *out, const char *err)
{
	child c;
	relmq__program packaged = tool;
	packaged.default_config = "default.json";
	become(&packaged, (const char *const[]){ "echo", option, NULL }, NULL, &c);
	cr_expect_eq(finish(&c), status);
	cr_expect_str_eq(c.out_text, out);
	cr_expect(begins(c.err_text, err), "%s", c.err_text);
}

Test(program, the_default_file_counts_when_it_has_content_and_none_is_named)
{
	(void) scratch_text("good.json", "{\"publisher\":{\"window\":5}}");
	cr_assert_eq(chdir(scratch), 0);
	(void) unsetenv("RELMQ_CONFIG");
	expect_packaged(NULL, 0, "window 1000\n", "tool: warning: no configuration");
	(void) scratch_text("default.json", "");
	expect_packaged(NULL, 0, "window 1000\n", "tool: warning: no configuration");
	(void) scratch_text("default.json", "{");
	expect_packaged(NULL, 2, "", "tool: default.json:1");
	(void) scratch_text("default.json", "{\"publisher\":{\"window\":7}}");
	expect_packaged(NULL, 0, "window 7\n", "");
	expect_packaged("--config=good.json", 0, "window 5\n", "");
	(void) setenv("RELMQ_CONFIG", "good.json", 1);
	expect_packaged(NULL, 0, "window 5\n", "");
	(void) setenv("RELMQ_CONFIG", "", 1);
	expect_packaged(NULL, 0, "window 1000\n", "");
}

Test(program, an_unreadable_default_file_stops_only_a_caller_without_a_password)
{
	enum { NOBODY = 65534 };
	uid_t user = geteuid();
	cr_assert_eq(chmod(scratch_text("default.json", "{}"), 0), 0);
	cr_assert_eq(chdir(scratch), 0);
	(void) unsetenv("RELMQ_CONFIG");
	(void) unsetenv("RELMQ_MYSQL_PASSWORD");
	(void) unsetenv("RELMQ_RABBITMQ_PASSWORD");
	cr_assert_eq(seteuid(user == 0 ? NOBODY : user), 0);
	expect_packaged(NULL, 2, "", "tool: this account may not read default.json: put `sudo -u relmq`");
	(void) setenv("RELMQ_MYSQL_PASSWORD", "x", 1);
	expect_packaged(NULL, 0, "window 1000\n", "tool: warning: this account may not read default.json");
	cr_assert_eq(seteuid(user), 0);
}

Test(program, what_cannot_be_written_is_a_failure)
{
	static const char *const args[][2] = {
		{ "--show-config" },
		{ "--help" },
		{ "--version" },
		{ "--check-config" },
		{ "echo" },
	};
	for (size_t i = 0; i < sizeof(args) / sizeof(args[0]); i++) {
		child c;
		become(&tool, args[i], "/dev/full", &c);
		cr_expect_eq(finish(&c), 1, "%s", args[i][0]);
		cr_expect(strcmp(c.err_text, "tool: cannot write to standard output: No space left on device\n") == 0 ||
		        strcmp(c.err_text, "tool: cannot write to standard output\n") == 0,
		    "%s", c.err_text);
	}
}

/* --- signals ------------------------------------------------------------------------ */

static void wait_for(child *c, const char *line)
{
	char text[64] = "";
	for (size_t n = 0; n + 1 < sizeof(text) && strchr(text, '\n') == NULL; n++)
		cr_assert_eq(read(c->out, text + n, 1), 1);
	cr_assert_str_eq(text, line);
}

static void start_server(child *c)
{
	cr_assert_eq(pipe(stopping), 0);
	become(&server, (const char *const[]){ NULL }, NULL, c);
	wait_for(c, "up\n");
}

Test(program, a_daemon_takes_no_operand)
{
	child c;
	become(&server, (const char *const[]){ "x", NULL }, NULL, &c);
	cr_expect_eq(finish(&c), 2);
	cr_expect_str_eq(c.err_text, "server: takes no operand: x (--help tells more)\n");
}

Test(program, the_first_signal_stops)
{
	static const int signals[] = { SIGTERM, SIGINT };
	for (size_t i = 0; i < 2; i++) {
		child c;
		start_server(&c);
		cr_assert_eq(kill(c.pid, signals[i]), 0);
		cr_expect_eq(finish(&c), RELMQ__EXIT_OK);
		cr_expect_str_eq(c.out_text, "draining\n");
	}
}

static void next_line_says(child *c, const char *said)
{
	char line[512] = "";
	for (size_t n = 0; n + 1 < sizeof(line) && strchr(line, '\n') == NULL; n++)
		cr_assert_eq(read(c->err, line + n, 1), 1);
	cr_expect_not_null(strstr(line, said), "%s", line);
}

static void reload_says(child *c, const char *json, const char *said)
{
	(void) scratch_text("c.json", json);
	cr_assert_eq(kill(c->pid, SIGHUP), 0);
	next_line_says(c, said);
}

Test(program, sighup_reloads_the_log_level_and_a_bad_file_changes_nothing)
{
	child c;
	(void) signal(SIGHUP, SIG_IGN); /* as under nohup */
	(void) scratch_text("pw", "secret");
	(void) setenv("RELMQ_CONFIG", scratch_text("c.json", "{}"), 1);
	start_server(&c);
	reload_says(&c, "{\"log\":{\"level\":\"error\"},\"consumer\":{\"workers\":9}}", "log.level is error\n");
	reload_says(&c,
	    "{\"log\":{\"level\":\"debug\"},\"mysql\":{\"password_file\":\"pw\"},"
	    "\"publisher\":{\"retry_delays\":[\"1s\"]}}",
	    "a restart is needed for mysql.password_file, publisher.retry_delays\n");
	reload_says(&c, "{\"log\":{\"level\":\"warn\"},\"dlx\":1}", "the old configuration stays in force");
	reload_says(&c, "{\"audit\":1, /* and */ \"dlx\":1,}", "is 1 (the first of 2 errors)\n");
	next_line_says(&c, "c.json: dlx: must be an object");
	cr_assert_eq(kill(c.pid, SIGTERM), 0);
	cr_expect_eq(finish(&c), RELMQ__EXIT_OK);
	cr_expect_not_null(strstr(c.err_text, "debug server: a detail"), "%s", c.err_text);
}

Test(program, the_second_signal_ends_at_once)
{
	child c;
	(void) setenv("RELMQ_TEST_SLOW", "1", 1);
	start_server(&c);
	cr_assert_eq(kill(c.pid, SIGINT), 0);
	wait_for(&c, "draining\n");
	cr_assert_eq(kill(c.pid, SIGTERM), 0); /* comes so soon that both signals count as one */
	for (int64_t end = relmq__now_ms() + 300; relmq__now_ms() < end; (void) poll(NULL, 0, 10))
		cr_assert_eq(waitpid(c.pid, NULL, WNOHANG), 0, "it ended at the first");
	cr_assert_eq(kill(c.pid, SIGTERM), 0);
	cr_expect_eq(finish(&c), RELMQ__EXIT_NOW);
}

static void start_command(child *c, const char *how)
{
	become(&tool, (const char *const[]){ "wait", how, NULL }, NULL, c);
	wait_for(c, "up\n");
}

Test(program, a_command_that_asks_is_stopped)
{
	child c;
	start_command(&c, NULL);
	cr_assert_eq(kill(c.pid, SIGINT), 0);
	cr_expect_eq(finish(&c), RELMQ__EXIT_STOPPED);
	cr_expect_str_eq(c.out_text, "stopping\n");
}

Test(program, sighup_stops_a_command)
{
	child c;
	(void) signal(SIGHUP, SIG_DFL);
	start_command(&c, NULL);
	cr_assert_eq(kill(c.pid, SIGHUP), 0);
	cr_expect_eq(finish(&c), RELMQ__EXIT_STOPPED);
	cr_expect_str_eq(c.out_text, "stopping\n");
}

Test(program, the_second_signal_ends_a_command_at_once)
{
	child c;
	start_command(&c, "deaf");
	cr_assert_eq(kill(c.pid, SIGINT), 0);
	wait_for(&c, "stopping\n");
	for (int64_t end = relmq__now_ms() + 300; relmq__now_ms() < end; (void) poll(NULL, 0, 10))
		;
	cr_assert_eq(kill(c.pid, SIGINT), 0);
	cr_expect_eq(finish(&c), RELMQ__EXIT_NOW);
}

Test(program, a_command_that_does_not_ask_ends_at_the_first_signal)
{
	child c;
	int status;
	start_command(&c, "asks-not");
	cr_assert_eq(kill(c.pid, SIGINT), 0);
	cr_assert_eq(waitpid(c.pid, &status, 0), c.pid);
	cr_expect(WIFSIGNALED(status) && WTERMSIG(status) == SIGINT);
}
