/* test_progress.c - the progress line appears after a delay, and is overwritten on a terminal. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "program/progress.h"

/* Standard error becomes `fd`, for as long as the test lasts. */
static void show_on(int fd)
{
	cr_assert_geq(fd, 0);
	cr_assert_eq(dup2(fd, STDERR_FILENO), STDERR_FILENO);
}

static int64_t due_after(relmq__progress_line *p, int64_t at_most_ms)
{
	int64_t began = relmq__now_ms();
	while (!relmq__progress_line_is_due(p) && relmq__now_ms() < began + at_most_ms)
		(void) poll(NULL, 0, 5);
	return relmq__now_ms() - began;
}

Test(progress, on_a_terminal, .timeout = 20)
{
	char shown[200] = "";
	relmq__progress_line p = { 0 };
	int terminal = posix_openpt(O_RDWR | O_NOCTTY);
	cr_assert(terminal >= 0 && grantpt(terminal) == 0 && unlockpt(terminal) == 0);
	show_on(open(ptsname(terminal), O_RDWR | O_NOCTTY));
	relmq__progress_line_clear(&p); /* nothing is there */
	int64_t waited = due_after(&p, 10000);
	cr_expect(waited >= 900 && waited < 10000, "%lld ms", (long long) waited);
	relmq__progress_line_say(&p, "%d of %d", 5, 7);
	cr_expect_not(relmq__progress_line_is_due(&p));
	relmq__progress_line_clear(&p);
	relmq__progress_line_clear(&p);
	static const char expected[] = "\r5 of 7\x1b[K\r\x1b[K";
	for (size_t n = 0; n < sizeof(expected) - 1;) {
		ssize_t more = read(terminal, shown + n, sizeof(expected) - 1 - n);
		cr_assert_gt(more, 0);
		n += (size_t) more;
	}
	cr_expect_str_eq(shown, expected);
}

Test(progress, into_a_file, .timeout = 20)
{
	relmq__progress_line p = { 0 };
	show_on(open("/dev/null", O_WRONLY));
	cr_expect_geq(due_after(&p, 1200), 1200, "there are no lines for what is done soon");
}
