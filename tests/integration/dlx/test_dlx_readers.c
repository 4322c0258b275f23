/* test_dlx_readers.c - a walk removes, holds back and reorders no message, however its output is read and however it
 * ends. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "support/consumer/testconsumer.h"
#include "support/env/testchance.h"
#include "support/outbox/testoutbox.h"

enum { COUNT = 3000, WALKS = 100 }; /* a list of so many fills a pipe four times */

static env e;
static arrived got;

static void close_env(void)
{
	arrived_free(&got);
	consumer_close(&e);
}

TestSuite(dlx_readers, .fini = close_env, .timeout = 120);

static void open_with_parked(void)
{
	consumer_open(&e, &(setup){ 0 });
	put_numbered(&e, parked(&e), 1, COUNT, 5, NULL);
}

static void all_are_there_in_order(void)
{
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT);
	queue_take(&e, parked(&e), &got);
	cr_assert_eq(got.count, COUNT);
	for (size_t i = 0; i < COUNT; i++) {
		char id[40];
		(void) snprintf(id, sizeof(id), "m-%06zu", i + 1);
		cr_assert_str_eq(text_of(got.msgs[i]->props.message_id), id);
	}
}

/* Runs a bash command in which DLX is the program. The caller reads the output. */
static FILE *start_line(const char *format, ...) __attribute__((format(printf, 1, 2)));
static FILE *start_line(const char *format, ...)
{
	char command[600], line[1200];
	va_list args;
	va_start(args, format);
	(void) vsnprintf(command, sizeof(command), format, args);
	va_end(args);
	(void) snprintf(line, sizeof(line),
	    "exec timeout 60 bash -c 'DLX() { %s/relmq --config %s parked \"$@\"; }; %s'", RELMQ_BINARY_DIR, e.config,
	    command);
	FILE *out = popen(line, "r");
	cr_assert_not_null(out);
	return out;
}

static void run_line(const char *command, const char *says)
{
	char text[400];
	FILE *out = start_line("%s", command);
	size_t n = fread(text, 1, sizeof(text) - 1, out);
	text[n] = '\0';
	cr_expect_eq(pclose(out), 0, "%s", command);
	cr_expect_str_eq(text, says, "%s", command);
}

/* A reader that leaves early, like `| head`, causes no error and no message. */
Test(dlx_readers, a_reader_that_leaves, QUICK)
{
	open_with_parked();
	run_line("DLX list --json 2>&1 | head -c 20; echo \" ${PIPESTATUS[0]}\"", "{\"id\":\"m-000001\",\"ke 0\n");
	run_line("DLX show --key k-1 --json 2>&1 | head -c 9; echo \" ${PIPESTATUS[0]}\"", "{\"id\":\"m- 0\n");
	run_line("DLX list >/dev/full 2>/dev/null; echo $?", "1\n");
	run_line("DLX list >&- 2>/dev/null; echo $?", "1\n");
	all_are_there_in_order();
}

/* `| less` shows the first page for hours. */
Test(dlx_readers, a_slow_reader)
{
	char line[400];
	int lines = 0;
	open_with_parked();
	FILE *out = start_line("DLX list");
	cr_assert_not_null(fgets(line, sizeof(line), out)); /* the walk has begun */
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT);
	while (fgets(line, sizeof(line), out) != NULL)
		lines++;
	cr_expect_eq(lines, COUNT + 1);
	cr_expect_str_eq(line, "3000 parked message(s); --by reason tells how many there are of each kind\n");
	cr_expect_eq(pclose(out), 0);
	all_are_there_in_order();
}

/* Ctrl-C while the output is not being read. */
Test(dlx_readers, a_signal_ends_the_wait_for_a_reader)
{
	char line[400];
	open_with_parked();
	FILE *out = start_line("echo $$; exec %s/relmq --config %s parked list", RELMQ_BINARY_DIR, e.config);
	cr_assert_not_null(fgets(line, sizeof(line), out));
	pid_t pid = (pid_t) strtol(line, NULL, 10);
	cr_assert_not_null(fgets(line, sizeof(line), out));
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT);
	cr_assert_eq(kill(pid, SIGINT), 0);
	EVENTUALLY(SOON_MS, kill(pid, 0) != 0);
	int status = pclose(out);
	cr_expect_eq(WEXITSTATUS(status), 3);
	all_are_there_in_order();
}

/* --- a hundred walks ------------------------------------------------------------------------------ */

static uint64_t seed;

static void walk_and_die(unsigned i)
{
	char *args[] = { i % 2 == 0 ? "list" : "replay", NULL };
	char fail[64];
	(void) snprintf(fail, sizeof(fail), "dlx.decided=kill@%u", 1 + chance(seed, 1, i, 0, COUNT));
	proc p = env_start(&e, "relmq parked", fail, args);
	cr_assert_eq(proc_wait(&p, SOON_MS), 128 + SIGKILL);
}

/* The kill comes at any moment, also while the program connects, fetches, or gives messages back. */
static void walk_and_die_at_any_time(unsigned i)
{
	char *args[] = { "list", "--json", NULL };
	proc p = env_start(&e, "relmq parked", NULL, args);
	pause_ms((int) chance(seed, 2, i, 0, 150));
	proc_kill(&p);
}

static void walk(unsigned i)
{
	char *output = NULL;
	char id[40];
	switch (chance(seed, 0, i, 0, 5)) {
	case 0:
		walk_and_die(i);
		return;
	case 1:
		walk_and_die_at_any_time(i);
		return;
	case 2:
		(void) pclose(start_line("DLX list | head -n %u >/dev/null", 1 + i));
		return;
	case 3:
		(void) snprintf(id, sizeof(id), "m-%06u", 1 + chance(seed, 3, i, 0, COUNT));
		cr_expect_eq(dlx(&e, &output, "show", id, NULL), 0, "%s", output);
		break;
	default:
		cr_expect_eq(dlx(&e, &output, "list", "--by", "key", NULL), 0, "%s", output);
	}
	free(output);
}

Test(dlx_readers, a_hundred_walks)
{
	seed = chance_setting("RELMQ_SEED", 1);
	open_with_parked();
	for (unsigned i = 0; i < WALKS; i++) {
		walk(i);
		EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT);
	}
	char *output = NULL; /* the first complete walk restores the order after a killed one */
	cr_expect_eq(dlx(&e, &output, "list", NULL), 0, "%s", output);
	free(output);
	all_are_there_in_order();
}
