/* test_gathering.c - how long a caller's answers wait for more, before they are marked DONE. */
#include <criterion/criterion.h>

#include "consumer/external/calls.h"

enum { WINDOW = 100, AT_ONCE = 0, NOW_MS = 1000000 };

static relmq__consumer_queue queue;
static relmq__breaker breaker;
static relmq__calls calls;
static relmq_delivery answers[WINDOW];

/* Begins with a full window of open calls. */
static void begin(void)
{
	relmq__breaker_init(&breaker, WINDOW, 0);
	calls = (relmq__calls){ .queue = &queue, .breaker = &breaker, .count = WINDOW, .open_count = WINDOW };
	relmq__calls_init(&calls);
}

static void end(void)
{
	relmq__breaker_free(&breaker);
}

TestSuite(gathering, .init = begin, .fini = end);

static relmq_delivery *answer(int64_t at_ms, int64_t took_ms)
{
	relmq_delivery *d = &answers[--calls.open_count];
	d->state = RELMQ__DELIVERY_DONE;
	d->call.start.began_us = (at_ms - took_ms) * 1000;
	d->call.took_us = took_ms * 1000;
	TAILQ_INSERT_TAIL(&calls.ended, d, call.link);
	return d;
}

Test(gathering, answers_wait_for_a_fifth_of_their_calls_time_on_average)
{
	cr_expect_eq(relmq__calls_settle_at_ms(&calls), INT64_MAX);
	answer(NOW_MS, 100);
	cr_expect_eq(relmq__calls_settle_at_ms(&calls), NOW_MS + 20);
	answer(NOW_MS + 10, 150);
	cr_expect_eq(relmq__calls_settle_at_ms(&calls), NOW_MS + 30);
}

Test(gathering, a_slow_call_delays_quick_ones_little)
{
	answer(NOW_MS, 60000);
	cr_expect_eq(relmq__calls_settle_at_ms(&calls), NOW_MS + 50);
	for (int i = 0; i < 9; i++)
		answer(NOW_MS, 0);
	cr_expect_eq(relmq__calls_settle_at_ms(&calls), NOW_MS + 5);
}

Test(gathering, thirty_two_answers_are_enough)
{
	for (int i = 0; i < 31; i++)
		answer(NOW_MS, 100);
	cr_expect_gt(relmq__calls_settle_at_ms(&calls), NOW_MS);
	answer(NOW_MS, 100);
	cr_expect_eq(relmq__calls_settle_at_ms(&calls), AT_ONCE);
}

Test(gathering, nothing_waits_beside_few_open_calls)
{
	breaker.allowed = calls.count = calls.open_count = 33;
	answer(NOW_MS, 100);
	cr_expect_gt(relmq__calls_settle_at_ms(&calls), NOW_MS);
	answer(NOW_MS, 100);
	cr_expect_eq(relmq__calls_settle_at_ms(&calls), AT_ONCE);
}

Test(gathering, nothing_waits_while_the_window_has_room)
{
	calls.count = calls.open_count = WINDOW - 1;
	answer(NOW_MS, 100);
	cr_expect_eq(relmq__calls_settle_at_ms(&calls), AT_ONCE);
}

Test(gathering, a_failure_ends_the_wait)
{
	answer(NOW_MS, 100);
	answer(NOW_MS, 100)->state = RELMQ__DELIVERY_RETRY;
	cr_expect_eq(relmq__calls_settle_at_ms(&calls), AT_ONCE);
}
