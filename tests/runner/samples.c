/* runner/samples.c - cases that fail at their first try, for test_runner.py. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "support/env/testenv.h"

/* Each try adds a byte to a file with the case's name. */
static bool is_first_try(void)
{
	int fd = open(criterion_current_test->name, O_WRONLY | O_CREAT | O_APPEND, 0644);
	bool is_first = write(fd, "x", 1) == 1 && lseek(fd, 0, SEEK_CUR) == 1;
	(void) close(fd);
	return is_first;
}

static void fail_at_first(void)
{
	cr_assert_not(is_first_try(), "too slow%2000s", "");
}

static void crash(void)
{
	(void) raise(SIGSEGV);
}

static void effects_are_right(void)
{
	cr_assert_not(is_first_try());
}

Test(sample, passes)
{
	cr_assert(is_first_try());
}

Test(sample, slow)
{
	fail_at_first();
}

Test(sample, slow_start, .init = fail_at_first) {}

Test(sample, slow_end, .fini = fail_at_first) {}

Test(sample, loses)
{
	int effects = is_first_try() ? 0 : 1;
	cr_expect_eq(1, /* the word is on the statement's second line */
	    effects);
}

Test(sample, loses_in_a_helper)
{
	effects_are_right();
}

Test(sample, crashes)
{
	if (is_first_try())
		crash();
}

Test(sample, crashes_at_the_end, .fini = crash)
{
	fail_at_first();
}

Test(sample, its_program_crashes)
{
	siginfo_t ended;
	env e = { .dir = ".", .config = "fifo" };
	cr_assert_eq(mkfifo(e.config, 0600), 0);
	proc p = env_start(&e, "relmq-publisher", NULL, NULL);
	cr_assert_geq(open(e.config, O_WRONLY), 0); /* returns when the program waits for its configuration */
	proc_signal(&p, SIGSEGV);
	cr_assert_eq(waitid(P_PID, (id_t) p.pid, &ended, WEXITED | WNOWAIT), 0);
	fail_at_first();
}

Test(sample, hangs, .timeout = 0.1)
{
	(void) pause();
}
