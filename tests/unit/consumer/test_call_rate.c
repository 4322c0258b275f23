/* The schedule of a queue's rate. */
#include <criterion/criterion.h>

#include "consumer/queue/rate.h"

enum { SECOND_US = 1000000, CALLS = 30000 };

/* Asks as often as it may, for groups of changing size, and wakes up to 14 ms late. */
Test(rate, no_second_has_more_calls_than_the_rate)
{
	static const int64_t rates[] = { 1, 2, 10, 39, 40, 200, 10000 };
	static int64_t at_us[CALLS];
	for (size_t k = 0; k < sizeof(rates) / sizeof(rates[0]); k++) {
		relmq__call_rate r;
		int64_t now_us = SECOND_US, next_us = 0;
		size_t count = 0;
		relmq__call_rate_init(&r, rates[k] * 1000);
		for (size_t turn = 0; count + r.burst <= CALLS; turn++) {
			size_t calls = turn % 5 == 0 ? 1 : r.burst;
			relmq__permit p = relmq__call_rate_plan(&r, calls, next_us, now_us);
			now_us += p.wait_ms > 0 ? (p.wait_ms + (int64_t) (turn % 15)) * 1000 : 0;
			next_us = p.wait_ms > 0 ? next_us : p.next_us;
			for (size_t i = 0; p.wait_ms == 0 && i < calls; i++)
				at_us[count++] = now_us;
		}
		for (size_t i = (size_t) rates[k]; i < count; i++)
			cr_assert_geq(at_us[i] - at_us[i - (size_t) rates[k]], SECOND_US, "rate %d", (int) rates[k]);
		cr_expect_geq(
		    (int64_t) count * SECOND_US * 100 / (now_us - SECOND_US), rates[k] * 89, "rate %d", (int) rates[k]);
	}
}

Test(rate, an_idle_time_saves_nothing_up)
{
	relmq__call_rate r;
	relmq__call_rate_init(&r, 500);
	relmq__permit first = relmq__call_rate_plan(&r, 1, 0, 100 * (int64_t) SECOND_US);
	cr_expect_eq(first.wait_ms, 0);
	cr_expect_geq(relmq__call_rate_plan(&r, 1, first.next_us, 100 * (int64_t) SECOND_US).wait_ms, 2000);
}

Test(rate, a_clock_that_went_back_stops_nothing)
{
	relmq__call_rate r;
	relmq__call_rate_init(&r, 10000);
	cr_expect_eq(relmq__call_rate_plan(&r, 1, 3600 * (int64_t) SECOND_US, SECOND_US).wait_ms, 0);
}
