/* program/program.c - from the command line to the exit status: mode, configuration, then the command or daemon. */
#include "program/program.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <relmq/version.h>

#include "base/code_span.h"
#include "base/db_error_text.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/log_json.h"
#include "base/log_output.h"
#include "base/redact.h"
#include "program/args.h"
#include "program/daemon.h"
#include "program/mistyped.h"
#include "program/proposal.h"
#include "settings/json_schema.h"
#include "settings/settings.h"
#include "settings/variables.h"

typedef enum mode { RUN, CHECK_CONFIG, SHOW_CONFIG, HELP_CONFIG, CONFIG_SCHEMA, VERSION, HELP } mode;

typedef struct call { /* what the command line asks for */
	mode mode;
	const char *config; /* NULL: defaults */
	relmq__args args;
	relmq__sources from;
} call;

static const relmq__program *program;
static relmq__mistyped mistyped; /* a mistyped name on the command line, until an error has hinted at it */
static char **command_line;      /* ends with NULL */
static const char *unread_secret;

/* --- process 1 ------------------------------------------------------------------------------- */

/* The duties of process 1 in a container. A separate parent process reaps orphans, because a wait for any child inside
 * the program would take the exit statuses of handlers, of a check's commands and of a plugin's children. */

enum { KILLED = 128 }; /* the exit status is this plus the signal's number, as in shells */

static void reap(pid_t child)
{
	int status = 0;
	for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
		if (pid == child)
			_exit(WIFSIGNALED(status) ? KILLED + WTERMSIG(status) : WEXITSTATUS(status));
}

/* Has the child received this signal too? A terminal sends the signals of its keys to parent and child, but SIGHUP only
 * to the parent. */
static bool has_reached_program(const siginfo_t *info)
{
	return info->si_code == SI_KERNEL && info->si_signo != SIGHUP;
}

static _Noreturn void run_as_parent(pid_t child, const sigset_t *blocked)
{
	for (;;) {
		siginfo_t info;
		int sig = sigwaitinfo(blocked, &info);
		if (sig == SIGCHLD)
			reap(child);
		else if (sig > 0 && !has_reached_program(&info))
			(void) kill(child, sig);
	}
}

/* Moves WATCHDOG_PID from process 1 to this process: otherwise the daemon would not send the watchdog's pings. */
static void inherit_watchdog(void)
{
	char own[24];
	const char *named = getenv("WATCHDOG_PID");
	(void) snprintf(own, sizeof(own), "%ld", (long) getpid());
	if (named != NULL && strcmp(named, "1") == 0)
		(void) setenv("WATCHDOG_PID", own, 1);
}

/* Process 1 inherits every orphan, and the kernel drops the signals for which it has no handler. So as process 1 the
 * caller forks, and only the child returns. The parent reaps, passes signals on, and exits with the child's status, or
 * with 128 plus the signal that killed the child. Any other process returns at once.
 *
 * For a program's main(), before the first thread. No function of the library's interface calls this. */
static void init_if_first(void)
{
	sigset_t all, old;
	(void) signal(SIGCHLD, SIG_DFL); /* if the starter ignored this signal, no child would leave an exit status */
	if (getpid() != 1)
		return;

	(void) sigfillset(&all);
	(void) sigprocmask(SIG_SETMASK, &all, &old);

	pid_t child = fork();
	if (child > 0)
		run_as_parent(child, &all);
	if (child < 0)
		perror("warning: process 1 cannot fork, so orphans will stay as zombies; raise the limit on processes");

	inherit_watchdog();
	(void) sigprocmask(SIG_SETMASK, &old, NULL);
}

/* --- messages -------------------------------------------------------------------------------- */

/* An error often repeats a word of the command line, which may be an id that a stranger has chosen. */
static bool repeats_marked_word(const char *text)
{
	for (char *const *word = command_line; word != NULL && *word != NULL; word++) {
		const char *value = strncmp(*word, "--", 2) == 0 ? *word + strcspn(*word, "=") : *word;
		value += *value == '=';
		if (relmq__code_may_mark_command(value) && strstr(text, value) != NULL)
			return true;
	}
	return false;
}

/* Prints exactly one line, whatever a peer or a file put into the text. */
static void say(const char *fmt, va_list args, const char *tail)
{
	char raw[2048];
	char text[4096];
	(void) relmq__fit_vtext(raw, sizeof(raw), fmt, args);

	if (mistyped.word != NULL && strstr(raw, mistyped.word) != NULL) {
		if (strstr(raw, mistyped.meant) == NULL || strstr(raw, "did you mean") == NULL)
			(void) relmq__fit_text(raw, sizeof(raw), "%s; did you mean %s?", raw, mistyped.meant);
		mistyped.word = NULL;
	}

	if (relmq__log_is_json())
		(void) relmq__db_error_cut_values(raw);
	if (repeats_marked_word(raw))
		relmq__code_unmark_commands(raw);

	relmq__redact_url_passwords(raw);
	relmq__proposal_copy(raw, sizeof(raw), raw);
	relmq__log_escape(raw, text, sizeof(text));

	(void) fflush(stdout);
	if (relmq__log_is_json()) {
		relmq__log_stderr(RELMQ_LOG_ERROR, program->name, text, NULL);
	} else {
		char line[sizeof(text) + 128];
		(void) snprintf(line, sizeof(line), "%.60s: %s%.60s\n", program->name, text, tail);
		relmq__log_output(line, strlen(line));
	}

	relmq__daemon_note_error(text);
}

int relmq__program_fail(const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	say(fmt, args, "");
	va_end(args);
	return RELMQ__EXIT_FAILED;
}

int relmq__program_misuse(const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	say(fmt, args, " (--help tells more)");
	va_end(args);
	return RELMQ__EXIT_USAGE;
}

const char *relmq__program_unread_secret(void)
{
	return unread_secret;
}

bool relmq__program_has_one_output(void)
{
	struct stat out, other;
	if (fstat(STDOUT_FILENO, &out) != 0 || fstat(STDERR_FILENO, &other) != 0)
		return false;
	return out.st_dev == other.st_dev && out.st_ino == other.st_ino;
}

/* Is standard output a pipe or a socket whose reader has closed it, as `| head` does? The stream keeps no errno, so
 * the descriptor is asked. */
static bool has_reader_left(void)
{
	struct stat facts;
	int rc = fstat(STDOUT_FILENO, &facts);
	if (rc != 0 || !(S_ISFIFO(facts.st_mode) || S_ISSOCK(facts.st_mode)))
		return false;

	struct pollfd output = { .fd = STDOUT_FILENO };
	int ready = poll(&output, 1, 0);
	return ready > 0 && (output.revents & (POLLERR | POLLHUP)) != 0;
}

/* A program fails when its output could not be written, unless the reader wanted no more. In both cases the command
 * has done all its work, because SIGPIPE is ignored. */
static int finish(int status)
{
	int flush_error = fflush(stdout) == 0 ? 0 : errno;
	if (flush_error == 0 && !ferror(stdout))
		return status;
	if (has_reader_left())
		return status;

	if (flush_error != 0)
		(void) relmq__program_fail("cannot write to standard output: %s", strerror(flush_error));
	else
		(void) relmq__program_fail("cannot write to standard output");
	return status != RELMQ__EXIT_OK ? status : RELMQ__EXIT_FAILED;
}

/* The exit status after a function that fails both without memory and when it cannot write. finish() judges the
 * second case. */
static int status_of_printing(bool is_printed)
{
	return is_printed || ferror(stdout) ? RELMQ__EXIT_OK : relmq__program_fail("out of memory");
}

/* --- command line ---------------------------------------------------------------------------- */

static bool asks_for_daemon(const call *c)
{
	return c->args.last != NULL ? c->args.last->daemon : program->commands == NULL;
}

static bool ends_by_itself(const call *c)
{
	return c->args.last != NULL && c->args.last->ends_with != NULL &&
	    relmq__args_has(&c->args, c->args.last->ends_with);
}

static relmq__secrets_need secrets_need(const call *c)
{
	const relmq__command *command = c->args.command;
	if (c->mode != RUN || command == NULL || command->secrets == NULL)
		return RELMQ__SECRETS_NEEDED;
	return command->secrets(&c->args);
}

/* Only a running daemon logs JSON. The format's environment variable is known before the file is read, so it also
 * applies to an error on the command line. */
static void choose_log_format(const call *c)
{
	relmq__log_set_json(c->mode == RUN && asks_for_daemon(c) && relmq__variables_ask_for_json(&c->from));
}

/* Once the command is known, --help and its like win over a mistake. Returns an exit status. */
static int parse(call *c, int argc, char **argv)
{
	static const char *const modes[] = { [CHECK_CONFIG] = "--check-config",
		[SHOW_CONFIG] = "--show-config",
		[HELP_CONFIG] = "--help-config",
		[CONFIG_SCHEMA] = "--config-schema",
		[VERSION] = "--version",
		[HELP] = "--help" };
	const relmq__args *a = &c->args;

	if (!relmq__args_parse(&c->args, program, argc, argv))
		return relmq__program_fail("out of memory");

	for (mode m = CHECK_CONFIG; m <= HELP; m++) /* of several modes, the last in the enum wins */
		if (relmq__args_has(a, modes[m]))
			c->mode = m;
	choose_log_format(c);

	const char *env = getenv("RELMQ_CONFIG"), *named = relmq__args_text(a, "--config");
	if ((named != NULL && named[0] == '\0') ||
	    (a->lacks_value != NULL && strcmp(a->lacks_value->name, "--config") == 0))
		return relmq__program_misuse("--config needs a file");
	if (a->misuse[0] != '\0' && (a->early_misuse || c->mode == RUN))
		return relmq__program_misuse("%s", a->misuse);
	if (c->mode == RUN && program->commands != NULL && a->command == NULL)
		return relmq__program_misuse("which command?");

	c->config = named;
	if (named == NULL && env != NULL && env[0] != '\0')
		c->config = env;
	return RELMQ__EXIT_OK;
}

/* --- process --------------------------------------------------------------------------------- */

/* A socket could get the number of a closed descriptor 0, 1 or 2, and then receive log lines. So /dev/null takes the
 * number, opened in the wrong direction so that using the descriptor still fails. */
static void keep_standard_files(void)
{
	for (int fd = 0; fd <= 2; fd++) {
		int flags = fcntl(fd, F_GETFD);
		if (flags != -1 || errno != EBADF)
			continue;
		if (open("/dev/null", fd == 0 ? O_WRONLY : O_RDONLY) != fd)
			_exit(RELMQ__EXIT_FAILED);
	}
}

/* Keeps other processes of the same user out of this one's environment, memory and descriptors. A handler could read
 * the passwords there, also those of a relay beside its consumer, or of process 1. So every program does this, though
 * it costs the core dump: a handler could cause and read that too. The library leaves this to its application. */
static void hide_process(void)
{
	(void) prctl(PR_SET_DUMPABLE, (long) RELMQ_FAIL_NUMBER("program.dumpable", 0), 0L, 0L, 0L);
}

static void warn_unverified(const char *name, const relmq__tls_settings *tls)
{
	if ((tls->enabled || tls->enabled_unset) && !tls->verify)
		LOG_WARN(program->name, "%s.tls.verify is false: the identity of the server is not checked", name);
}

/* Logs the remarks from loading the configuration, down to the level `least`. False: --check-config must fail. */
static bool tell_remarks(const call *c, relmq_log_level least)
{
	const relmq__buf *all = &c->from.notes.remarks;
	bool passes = true;

	for (size_t at = 0; at < all->len; at += strlen(all->data + at + 1) + 2) {
		relmq_log_level level = (relmq_log_level) all->data[at];
		passes &= level != RELMQ_LOG_ERROR;
		if (level == RELMQ_LOG_ERROR && c->mode == CHECK_CONFIG)
			(void) relmq__program_fail("%s", all->data + at + 1);
		else if (level <= least)
			RELMQ_LOG(
			    level == RELMQ_LOG_ERROR ? RELMQ_LOG_WARN : level, "settings", "%s", all->data + at + 1);
	}
	return passes;
}

/* Should the program warn that it has no configuration? Not if an empty RELMQ_CONFIG asks for the defaults, a key is
 * set by a variable, or --print only writes a script for a DBA. */
static bool lacks_config(const call *c)
{
	bool lacks = c->config == NULL && getenv("RELMQ_CONFIG") == NULL;
	for (size_t i = 0; i < RELMQ__KEYS_MAX; i++)
		lacks = lacks && c->from.variable[i] == NULL;
	for (size_t i = 0; i < c->args.option_count; i++)
		lacks = lacks && strcmp(c->args.options[i].name, "--print") != 0;
	return lacks;
}

static int run_command(const call *c, const relmq__settings *s)
{
	if (!asks_for_daemon(c) || program->stop == NULL) /* `mistyped` has no lock for threads */
		mistyped = relmq__mistyped_find(s, &c->args);

	int status = (c->args.last->run != NULL ? c->args.last : c->args.command)->run(s, &c->args);
	relmq__mistyped left = mistyped;
	mistyped.word = NULL;

	if (left.word != NULL)
		(void) relmq__program_fail(
		    "warning: the configuration has no %s %s; did you mean %s?", left.kind, left.word, left.meant);
	return status;
}

/* The configuration that a proposed command must name; NULL if the command finds it by itself. RELMQ_CONFIG does not
 * count as such a way: the shell into which the command is pasted may lack that variable. */
static const char *config_to_name(const call *c)
{
	const char *env = getenv("RELMQ_CONFIG"), *usual = program->default_config;
	bool is_usual = c->config != NULL && usual != NULL && strcmp(c->config, usual) == 0;
	return is_usual && (env == NULL || strcmp(env, usual) == 0) ? NULL : c->config;
}

/* Prints the errors among the remarks. True: there is none. */
static bool tell_errors(const relmq__config_notes *notes)
{
	const char *first = relmq__config_next_error(notes, NULL);
	for (const char *error = first; error != NULL; error = relmq__config_next_error(notes, error))
		(void) relmq__program_fail("%s", error);
	return first == NULL;
}

/* Makes the checks of --check-config before a command. */
static bool passes_checks(call *c, const relmq__settings *s)
{
	relmq__buf *remarks = &c->from.notes.remarks;
	size_t from_loading = remarks->len;
	relmq__error err = {};

	if (program->review != NULL)
		program->review(s, &c->from.notes);
	bool passes = tell_errors(&c->from.notes);
	remarks->len = from_loading; /* the command prints its own warnings about the handlers */

	if (!passes || program->check == NULL || secrets_need(c) != RELMQ__SECRETS_NEEDED)
		return passes;

	relmq_log_set(relmq__log_stderr, RELMQ_LOG_ERROR, NULL); /* this machine need not be able to run a consumer */
	if (program->check(s, &err) == RELMQ_OK)
		return true;

	(void) relmq__program_fail("%s", err.text);
	return false;
}

static int run(call *c, const relmq__settings *s)
{
	relmq__proposal_set_usual_file(program->default_config);
	if (!relmq__proposal_setup(config_to_name(c), c->from.variable, RELMQ__KEYS_MAX))
		return relmq__program_fail("out of memory");

	if (c->args.command != NULL && c->args.command->checks_config) {
		if (!passes_checks(c, s))
			return RELMQ__EXIT_USAGE;
	}

	relmq_log_set(relmq__log_stderr, (relmq_log_level) s->log.level, NULL);
	if (lacks_config(c))
		(void) relmq__program_fail("warning: no configuration, so every key has its default; %s",
		    access("relmq.json", F_OK) == 0
		        ? "for the file in this folder, add --config relmq.json"
		        : "name a file with --config or RELMQ_CONFIG, or write one with `relmq init`");

	(void) tell_remarks(c, asks_for_daemon(c) ? RELMQ_LOG_DEBUG : RELMQ_LOG_WARN);
	warn_unverified("mysql", &s->mysql.tls);
	warn_unverified("rabbitmq", &s->rabbitmq.tls);

	int status = asks_for_daemon(c) ? relmq__daemon_start(c->config, s, !ends_by_itself(c)) : RELMQ__EXIT_OK;
	if (status == RELMQ__EXIT_OK)
		status = c->args.command != NULL ? run_command(c, s) : program->run(s);
	relmq__daemon_end();
	return status;
}

static int check_config(const call *c, const relmq__settings *s)
{
	relmq__error err;
	const relmq__command *command = c->args.command;

	relmq_log_set(relmq__log_stderr, RELMQ_LOG_WARN, NULL);
	if (!tell_remarks(c, RELMQ_LOG_WARN))
		return RELMQ__EXIT_USAGE;

	if ((program->check != NULL && program->check(s, &err) != RELMQ_OK) ||
	    (command != NULL && command->check != NULL && command->check(s, &err) != RELMQ_OK)) {
		(void) relmq__program_fail("%s", err.text);
		return RELMQ__EXIT_USAGE;
	}

	relmq__settings_tell_empty_secrets(s);
	(void) printf("%s: ok\n", c->config != NULL ? c->config : "no file, defaults");
	return RELMQ__EXIT_OK;
}

/* Prints the settings as JSON, and their origins to stderr. If a script has joined stderr with stdout, the origins are
 * left out, so that the script can parse the JSON. */
static int show_config(const call *c, const relmq__settings *s)
{
	bool is_printed = relmq__settings_show(s, stdout);
	if (!is_printed)
		return status_of_printing(false);

	if (!isatty(STDERR_FILENO) && relmq__program_has_one_output())
		return RELMQ__EXIT_OK;

	relmq__variables_show(s, &c->from, stderr);
	relmq_log_set(relmq__log_stderr, RELMQ_LOG_DEBUG, NULL);
	(void) tell_remarks(c, RELMQ_LOG_DEBUG);
	return RELMQ__EXIT_OK;
}

/* Uses the installed package's configuration file if none was named, and returns an exit status. The defaults stay in
 * force while that file is missing or empty, with an empty RELMQ_CONFIG, and for an account that cannot read the file
 * but has a password or URL in its environment. */
static int choose_default_config(call *c)
{
	const char *file = program->default_config;
	struct stat facts;

	if (file == NULL || c->config != NULL || getenv("RELMQ_CONFIG") != NULL)
		return RELMQ__EXIT_OK;
	if (lstat(file, &facts) == 0 ? facts.st_size == 0 : errno == ENOENT)
		return RELMQ__EXIT_OK;

	if (faccessat(AT_FDCWD, file, R_OK, AT_EACCESS) == 0 || errno != EACCES) {
		c->config = file;
		return RELMQ__EXIT_OK;
	}

	if (getenv("RELMQ_MYSQL_PASSWORD") != NULL || getenv("RELMQ_RABBITMQ_PASSWORD") != NULL ||
	    getenv("RELMQ_MYSQL_URL") != NULL || getenv("RELMQ_RABBITMQ_URL") != NULL) {
		(void) relmq__program_fail("warning: this account may not read %s, so every key has its default; "
		                           "an empty RELMQ_CONFIG turns this warning off",
		    file);
		return RELMQ__EXIT_OK;
	}

	(void) relmq__program_fail(
	    "this account may not read %s: put `sudo -u relmq` before the command, or name a file with --config", file);
	return RELMQ__EXIT_USAGE;
}

/* Prints every error of a configuration that did not load. `s` has stand-ins, or is zero. */
static void tell_refusal(call *c, const relmq__settings *s, const relmq__error *err)
{
	const relmq__faults *f = &c->from.notes.faults;
	bool is_checked = c->mode == CHECK_CONFIG || (c->args.command != NULL && c->args.command->checks_config);
	if ((is_checked || (c->mode == RUN && asks_for_daemon(c))) && program->review != NULL)
		program->review(s, &c->from.notes);

	relmq_log_set(relmq__log_stderr, RELMQ_LOG_WARN, NULL);
	(void) tell_remarks(c, RELMQ_LOG_WARN);
	for (size_t i = 0; i < f->count; i++)
		(void) relmq__program_fail("%s", f->errors[i].text);
	if (f->has_more)
		(void) relmq__program_fail("%s: has more errors than these %d", f->file, RELMQ__FAULTS_MAX);

	if (err->code != RELMQ_ECONFIG)
		(void) relmq__program_fail("%s", err->text);
	else if (f->count > 1) /* a service manager shows only one line */
		relmq__daemon_note_error(err->text);
}

/* A consumer stops at the first error of its handlers, and has reported that one. */
static void tell_further_errors(call *c, const relmq__settings *s)
{
	relmq__config_notes *notes = &c->from.notes;
	relmq__buf_reset(&notes->remarks);
	notes->only_doubts = false;
	program->review(s, notes);

	const char *first = relmq__config_next_error(notes, NULL);
	if (first != NULL && relmq__config_next_error(notes, first) != NULL)
		(void) tell_errors(notes);
}

static int with_settings(call *c)
{
	relmq__settings s;
	relmq__error err;

	if (c->mode == RUN && asks_for_daemon(c))
		relmq__daemon_prepare(program);

	int status = choose_default_config(c);
	if (status != RELMQ__EXIT_OK)
		return status;

	relmq_code loaded = relmq__variables_load_for(secrets_need(c), &s, c->config, &c->from, &err);
	unread_secret = c->from.unread.code != RELMQ_OK ? c->from.unread.text : NULL;
	choose_log_format(c);
	if (loaded != RELMQ_OK) {
		tell_refusal(c, &s, &err);
		relmq__settings_free(&s);
		return RELMQ__EXIT_USAGE;
	}

	if (program->review != NULL && (c->mode == CHECK_CONFIG || (c->mode == RUN && asks_for_daemon(c)))) {
		c->from.notes.only_doubts = c->mode == RUN; /* at its start a consumer reports errors itself */
		program->review(&s, &c->from.notes);
	}

	if (c->mode == CHECK_CONFIG)
		status = check_config(c, &s);
	else if (c->mode == SHOW_CONFIG)
		status = show_config(c, &s);
	else
		status = run(c, &s);

	if (status == RELMQ__EXIT_USAGE && c->from.notes.only_doubts)
		tell_further_errors(c, &s);

	relmq__settings_free(&s);
	return status;
}

static int answer(call *c)
{
	if (c->mode == HELP)
		relmq__help_print(&c->args);
	else if (c->mode == VERSION)
		(void) printf("%s %s\n", program->name, relmq_version());
	else if (c->mode == HELP_CONFIG)
		return status_of_printing(relmq__settings_reference(stdout));
	else if (c->mode == CONFIG_SCHEMA)
		return status_of_printing(relmq__json_schema_print(stdout));
	else if (c->mode == RUN && c->args.command != NULL && c->args.command->makes_config)
		return c->args.command->run(NULL, &c->args);
	else
		return with_settings(c);
	return RELMQ__EXIT_OK;
}

int relmq__program_main(const relmq__program *p, int argc, char **argv)
{
	call c = { .mode = RUN };
	program = p;
	command_line = argv;

	hide_process();
	keep_standard_files();
	init_if_first();
	(void) signal(SIGPIPE, SIG_IGN);
	(void) OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL); /* before libcurl's first use: see db/session.c */

	int status = parse(&c, argc, argv);
	if (status == RELMQ__EXIT_OK)
		status = answer(&c);

	relmq__args_free(&c.args);
	relmq__variables_free(&c.from);
	relmq__daemon_exit(status);

	status = finish(status);
	relmq__log_output_flush();
	return status;
}
