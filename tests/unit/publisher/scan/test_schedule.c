/* test_schedule.c - when the relay scans: at once while scans find much, seldom while they find nothing, cost much or
 * are not needed. */
#include <criterion/criterion.h>

#include "publisher/scan/schedule.h"

enum { WINDOW = 1000, WANT = 500, POLL_MAX_MS = 50, CHEAP_US = 500 };

static relmq__schedule t = { .poll_max_ms = POLL_MAX_MS };
static relmq__scan scan = { .window = WINDOW };

/* The pause after a scan that followed `ring`, if nothing rings again. */
static int64_t silence_after(int64_t now_ms, int64_t cost_us, size_t found, unsigned ring)
{
	int64_t sleep_ms = found == 0 ? relmq__schedule_sleep_ms(&t, ring, now_ms) : 0;
	relmq__schedule_scanned(&t, &scan, 0, 0, now_ms);
	relmq__schedule_pause(&t, cost_us, found, WANT, ring, sleep_ms);
	return relmq__schedule_due_ms(&t, 0) - now_ms;
}

/* Without the doorbell. */
static int64_t pause_after(int64_t now_ms, int64_t cost_us, size_t found)
{
	(void) silence_after(now_ms, cost_us, found, RELMQ__RING_MAYBE);
	return relmq__schedule_due_ms(&t, RELMQ__RING_MAYBE) - now_ms;
}

Test(schedule, the_pause_grows_with_the_lull_and_ends_with_it)
{
	cr_expect_eq(pause_after(1000, CHEAP_US, WANT / 2), 0);
	cr_expect_eq(pause_after(1000, CHEAP_US, 1), 2);
	cr_expect_eq(pause_after(1002, CHEAP_US, 0), 1);
	cr_expect_eq(pause_after(1080, CHEAP_US, 0), 11);
	cr_expect_eq(pause_after(9000, CHEAP_US, 0), POLL_MAX_MS);
	cr_expect_eq(pause_after(9050, CHEAP_US, 1), 2);
}

Test(schedule, a_costly_scan_leaves_the_database_time_for_others)
{
	(void) pause_after(500, 101000, 0);
	cr_expect_eq(pause_after(1000, 101000, 0), 400);
	cr_expect_eq(pause_after(2000, 101000, WANT / 5), 160);
	cr_expect_eq(pause_after(3000, 101000, WANT), 0);
}

Test(schedule, a_stall_causes_no_pause_and_no_pause_is_long)
{
	cr_expect_eq(pause_after(1000, CHEAP_US, 0), POLL_MAX_MS);
	cr_expect_eq(pause_after(5000, 4000000, 0), POLL_MAX_MS);
	cr_expect_eq(pause_after(9000, 4000000, 0), 2000);
	cr_expect_eq(pause_after(15000, 4000000, 1), 2000);
}

Test(schedule, a_silent_doorbell_lengthens_the_pause_to_a_second)
{
	cr_expect_eq(silence_after(1000, CHEAP_US, 0, RELMQ__RING_INSERT), 1, "the row may show in a moment");
	cr_expect_eq(silence_after(1040, CHEAP_US, 0, 0), 10);
	cr_expect_eq(silence_after(3000, CHEAP_US, 0, 0), 500);
	cr_expect_eq(silence_after(60000, CHEAP_US, 0, 0), 1000);
	cr_expect_eq(relmq__schedule_due_ms(&t, RELMQ__RING_MAYBE), 60000 + POLL_MAX_MS);
	cr_expect_eq(relmq__schedule_due_ms(&t, RELMQ__RING_MAYBE + RELMQ__RING_INSERT), 60001);
	cr_expect_eq(
	    silence_after(60500, CHEAP_US, 0, RELMQ__RING_MAYBE), POLL_MAX_MS, "doubt costs no more than polling");
	cr_expect_eq(silence_after(60900, CHEAP_US, 0, 0), 100);
}

Test(schedule, only_a_row_for_each_ring_spares_the_quick_scans)
{
	cr_expect_eq(silence_after(1000, CHEAP_US, 2, 2 * RELMQ__RING_INSERT), POLL_MAX_MS);
	cr_expect_eq(silence_after(1100, CHEAP_US, 1, 2 * RELMQ__RING_INSERT), 2);
	cr_expect_eq(silence_after(1200, CHEAP_US, 3, 2 * RELMQ__RING_INSERT), 2);
	cr_expect_eq(silence_after(1300, CHEAP_US, 1, RELMQ__RING_INSERT + RELMQ__RING_MAYBE), 2);
	cr_expect_eq(
	    silence_after(1400, CHEAP_US, WANT, WANT * RELMQ__RING_INSERT), 0, "a full scan leaves rows behind");
}

Test(schedule, no_ring_shortens_the_rest_after_a_costly_scan)
{
	(void) pause_after(500, 101000, 0);
	(void) pause_after(1000, 101000, 0);
	cr_expect_eq(relmq__schedule_due_ms(&t, RELMQ__RING_INSERT), 1400);
}

Test(schedule, a_costly_scan_fills_all_room)
{
	cr_expect_eq(relmq__schedule_rows(&scan, 30), 30);
	cr_expect_eq(relmq__schedule_rows(&scan, 3000), WANT);
	scan.query_us = 6000;
	cr_expect_eq(relmq__schedule_rows(&scan, 3000), 3000);
}

/* Rows that get no answer must not keep all other rows in the table. */
Test(schedule, a_full_window_delays_the_scan_for_a_bounded_time)
{
	scan.query_us = 1000000;
	relmq__schedule_scanned(&t, &scan, WINDOW, 0, 1000);
	cr_expect(relmq__schedule_wants_scan(&t, &scan, WINDOW / 2, 1000));
	cr_expect_not(relmq__schedule_wants_scan(&t, &scan, WINDOW, 1000 + POLL_MAX_MS + 199));
	cr_expect(relmq__schedule_wants_scan(&t, &scan, WINDOW, 1000 + POLL_MAX_MS + 200));
}

Test(schedule, a_relay_with_a_part_of_the_shards_is_busy_with_a_part_of_the_rows)
{
	scan.followers.expected = WINDOW;
	relmq__schedule_scanned(&t, &scan, WINDOW / 5, 0, 1000);
	cr_expect(relmq__schedule_wants_scan(&t, &scan, WINDOW / 5, 1001));
	scan.foreign = 11;
	cr_expect(!relmq__schedule_wants_scan(&t, &scan, WINDOW / 5, 1001));
	cr_expect(relmq__schedule_wants_scan(&t, &scan, WINDOW / 20, 1001));
}
