/* test_pause.c - when a refusing destination is paused, for how long, and which message is its probe. */
#include <criterion/criterion.h>

#include "mq/pause.h"

enum { HOUR_MS = 3600000, MAX_MS = 3 * HOUR_MS };

static relmq__pause p;
static relmq__pause_rules rules = { .after = 1, .first_ms = HOUR_MS, .max_ms = MAX_MS };

Test(pause, only_refusals_in_a_row_count)
{
	rules.after = 2;
	cr_expect_not(relmq__pause_refused(&p, &rules, 1));
	relmq__pause_resume(&p);
	cr_expect_not(relmq__pause_refused(&p, &rules, 2));
	cr_expect(relmq__pause_admits(&p) && !relmq__pause_probe(&p, 3));
	cr_expect(relmq__pause_refused(&p, &rules, 3));
	cr_expect_not(relmq__pause_admits(&p));
}

Test(pause, only_the_probe_doubles_the_pause_up_to_the_limit)
{
	cr_assert(relmq__pause_refused(&p, &rules, 1));
	for (int64_t hours = 2; hours <= 3; hours++) {
		p.until_ms = 0;
		cr_assert(relmq__pause_admits(&p) && relmq__pause_probe(&p, 7));
		relmq__pause_undecided(&p, 8);
		cr_expect_not(relmq__pause_refused(&p, &rules, 9) || relmq__pause_admits(&p));
		cr_expect(relmq__pause_refused(&p, &rules, 7));
		cr_expect_eq(p.length_ms, hours * HOUR_MS);
	}
}

Test(pause, the_refusals_of_one_window_make_one_pause)
{
	rules.all_probe = true;
	cr_expect(relmq__pause_refused(&p, &rules, 1));
	cr_expect_not(relmq__pause_refused(&p, &rules, 2));
	p.until_ms = 0;
	cr_expect(relmq__pause_refused(&p, &rules, 3));
	cr_expect_gt(relmq__pause_wait_ms(&p), HOUR_MS);
}
