/* test_window.c - how much room a destination has: open, narrow, paused, and for one probe. */
#include <criterion/criterion.h>

#include "mq/window.h"

enum { HOUR_MS = 3600000, MAX_MS = 3 * HOUR_MS };

static relmq__window w;
static relmq__pause_rules rules = { .after = 1, .first_ms = HOUR_MS, .max_ms = MAX_MS };

Test(window, only_refusals_in_a_row_count)
{
	rules.after = 2;
	cr_expect_not(relmq__window_refused(&w, &rules, false));
	relmq__window_resume(&w);
	cr_expect_not(relmq__window_refused(&w, &rules, false));
	cr_expect_eq(relmq__window_room(&w), SIZE_MAX);
	cr_expect(relmq__window_refused(&w, &rules, false));
	cr_expect_eq(relmq__window_room(&w), 0);
}

Test(window, only_the_probe_doubles_the_pause_up_to_the_limit)
{
	cr_assert(relmq__window_refused(&w, &rules, false));
	for (int64_t hours = 2; hours <= 3; hours++) {
		w.until_ms = 0;
		cr_assert_eq(relmq__window_room(&w), 1);
		w.in_flight = 1;
		cr_expect_not(relmq__window_refused(&w, &rules, false), "was in flight before the pause");
		cr_expect_eq(relmq__window_room(&w), 0);
		w.in_flight = 0;
		cr_expect(relmq__window_refused(&w, &rules, true));
		cr_expect_eq(w.pause_ms, hours * HOUR_MS);
		cr_expect_gt(relmq__window_wait_ms(&w), w.pause_ms - HOUR_MS);
	}
}

Test(window, a_narrow_window_outlasts_a_pause)
{
	w = (relmq__window){ .narrow = 5, .in_flight = 7 };
	cr_expect_eq(relmq__window_room(&w), 0);
	w.in_flight = 2;
	cr_assert(relmq__window_refused(&w, &rules, false));
	cr_expect_eq(relmq__window_room(&w), 0);
	relmq__window_resume(&w);
	cr_expect_eq(relmq__window_room(&w), 3);
}
