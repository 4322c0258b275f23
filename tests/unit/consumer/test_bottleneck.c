/* test_bottleneck.c - a burst is not a bottleneck, and short pauses with progress are not one long pause. */
#include <criterion/criterion.h>

#include "consumer/report/bottleneck.h"

enum { START_MS = 1000000, MINUTE_MS = 60000 };

/* For a minute, the condition holds for `on_ms` of every 10 ms. */
static int64_t after_a_minute(relmq__pressure *p, int on_ms)
{
	for (int64_t at_ms = START_MS; at_ms < START_MS + MINUTE_MS; at_ms += 10) {
		relmq__pressure_set(p, true, at_ms);
		relmq__pressure_set(p, false, at_ms + on_ms);
	}
	return relmq__pressure_ms(p, START_MS + MINUTE_MS);
}

Test(bottleneck, a_condition_must_hold_most_of_the_time)
{
	relmq__pressure mostly = { 0 }, often = { 0 }, never = { 0 };
	cr_expect_eq(after_a_minute(&mostly, 6), MINUTE_MS);
	cr_expect_eq(after_a_minute(&often, 4), 0);
	cr_expect_eq(relmq__pressure_ms(&never, START_MS), 0);
}

Test(bottleneck, a_long_pressure_survives_a_gap_and_ends_soon)
{
	relmq__pressure p = { 0 };
	cr_assert_eq(after_a_minute(&p, 10), MINUTE_MS);
	cr_expect_eq(relmq__pressure_ms(&p, START_MS + MINUTE_MS + 1000), MINUTE_MS + 1000);
	cr_expect_eq(relmq__pressure_ms(&p, START_MS + MINUTE_MS + 2000), 0);
}

Test(bottleneck, pauses_count_as_one_until_a_message_is_done)
{
	relmq__pauses p = { 0 };
	cr_expect_not(relmq__pauses_last(&p, 0, 1));
	relmq__pauses_add(&p, START_MS + 100, 7, START_MS);
	relmq__pauses_add(&p, START_MS + 6000, 7, START_MS + 5000);
	cr_expect_eq(p.since_ms, START_MS);
	cr_expect(relmq__pauses_last(&p, 8, START_MS + 5999), "a call from before the pause does not end it");
	cr_expect_not(relmq__pauses_last(&p, 8, START_MS + 6000));
	cr_expect_not(relmq__pauses_last(&p, 7, START_MS + MINUTE_MS), "no pause has followed");
	relmq__pauses_add(&p, START_MS + 7000, 8, START_MS + 6001);
	cr_expect_eq(p.since_ms, START_MS + 6001);
}
