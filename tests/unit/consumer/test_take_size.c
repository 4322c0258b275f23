/* How many messages the key scheduler takes without a broker. */
#include <criterion/criterion.h>

#include "consumer/held_keys/take_size.h"

/* Takes all that there is room for, from endless lists. */
static size_t run_round(relmq__take_size *t, int64_t took_ms)
{
	relmq__take next = relmq__take_size_next(t, 0, false);
	relmq__take_size_took(t, &next, next.rows, next.keys, 0);
	relmq__take_size_ran(t, next.rows, took_ms);
	return next.rows;
}

Test(take_size, it_doubles_while_rounds_are_quick_and_halves_while_they_are_slow)
{
	static const size_t quick[] = { 8, 16, 32, 64, 100, 100 }, slow[] = { 100, 50, 25, 12, 8, 8 };
	relmq__take_size t;
	relmq__take_size_init(&t, 4, 100);
	for (size_t i = 0; i < sizeof(quick) / sizeof(quick[0]); i++)
		cr_expect_eq(run_round(&t, 10), quick[i]);
	cr_expect_eq(run_round(&t, 700), 100);
	for (size_t i = 0; i < sizeof(slow) / sizeof(slow[0]); i++)
		cr_expect_eq(run_round(&t, 5000), slow[i]);
}

Test(take_size, single_messages_do_not_raise_it)
{
	relmq__take_size t;
	relmq__take_size_init(&t, 4, 800);
	for (int i = 0; i < 100; i++) {
		relmq__take next = relmq__take_size_next(&t, 0, false);
		relmq__take_size_took(&t, &next, 1, 1, 0);
		relmq__take_size_ran(&t, 1, 1);
	}
	cr_expect_lt(relmq__take_size_next(&t, 0, false).rows, 17);
}

Test(take_size, failed_rows_do_not_shorten_the_batches_of_other_keys)
{
	relmq__take_size t;
	relmq__take_size_init(&t, 4, 200);
	for (int i = 0; i < 8; i++)
		(void) run_round(&t, 10);
	relmq__take next = relmq__take_size_next(&t, 0, true);
	cr_assert_eq(next.keys, 8);
	relmq__take_size_took(&t, &next, 7 + 25, 8, 7);
	cr_expect_eq(relmq__take_size_next(&t, 0, true).keys, 8);
	relmq__take_size_took(&t, &next, 8, 8, 8);
	cr_expect_eq(relmq__take_size_next(&t, 0, true).keys, 200);
}

Test(take_size, long_lists_get_long_batches_whatever_the_room)
{
	relmq__take_size t;
	relmq__take_size_init(&t, 4, 400);
	for (int i = 0; i < 8; i++)
		(void) run_round(&t, 10);
	t.depth = 2;
	for (int i = 0; i < 6; i++) { /* an odd room, and one list of each take ends after its first row */
		relmq__take next = relmq__take_size_next(&t, 141, true);
		relmq__take_size_took(&t, &next, (next.keys - 1) * (next.rows / next.keys) + 1, next.keys, 0);
	}
	cr_expect_leq(relmq__take_size_next(&t, 141, true).keys, 6);
}

Test(take_size, a_handler_that_fails_gets_the_whole_prefetch)
{
	relmq__take_size t;
	relmq__take_size_init(&t, 4, 800);
	cr_expect_eq(relmq__take_size_next(&t, 8, false).rows, 0);
	cr_expect_eq(relmq__take_size_next(&t, 8, true).rows, 792);
}
