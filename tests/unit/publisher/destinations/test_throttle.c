/* test_throttle.c - how many rows a slow destination gets, and when its throttle ends. */
#include <criterion/criterion.h>
#include <poll.h>

#include "publisher/store/throttle.h"

enum { SLOW = 1, OTHER = 2, ROWS = 100 };

static relmq__throttles t;

static bool admit(uint64_t id, uint64_t destination)
{
	return relmq__throttles_admit(&t, &(relmq__row){ .id = id, .destination = destination });
}

static void comes_back_unsent(uint64_t id)
{
	relmq__row row = { .id = id, .destination = SLOW, .throttle = SLOW, .outcome = RELMQ__UNKNOWN };
	relmq__throttles_outcome(&t, &row);
}

/* The suite's time-out is the deadline. */
static size_t await_release(void)
{
	size_t before = t.held.count;
	while (t.held.count == before) {
		(void) poll(NULL, 0, 5);
		relmq__throttles_tick(&t);
	}
	return before - t.held.count;
}

static void start(void)
{
	cr_assert(relmq__throttles_init(&t));
	comes_back_unsent(1);
	for (uint64_t id = 2; id <= ROWS; id++)
		cr_assert_not(admit(id, SLOW));
}

static void stop(void)
{
	relmq__throttles_free(&t);
}

TestSuite(throttle, .init = start, .fini = stop, .timeout = 60);

Test(throttle, the_quota_doubles_and_falls_to_what_wire_took)
{
	uint64_t id = 1;
	for (size_t quota = 1; quota <= 8; quota *= 2) {
		cr_assert_eq(await_release(), quota);
		for (size_t i = 0; i < quota; i++)
			cr_expect(admit(id++, SLOW));
		cr_expect_not(admit(id, SLOW));
		cr_expect(admit(ROWS + id, OTHER));
	}
	for (int i = 0; i < 6; i++)
		comes_back_unsent(--id);
	cr_expect_eq(await_release(), 3, "the two that wire took, and one more");
	cr_expect_not(relmq__throttles_hold(&t, relmq__held_mark(id, 0)));
}

Test(throttle, only_a_prompt_answer_of_the_broker_ends_it)
{
	relmq__row row = { .destination = SLOW, .outcome = RELMQ__UNKNOWN };
	relmq__throttles_outcome(&t, &row);
	row.outcome = RELMQ__REFUSED;
	row.item.refusal = RELMQ__REFUSED_LOCAL;
	relmq__throttles_outcome(&t, &row);
	row.outcome = RELMQ__CONFIRMED;
	row.slow = true;
	relmq__throttles_outcome(&t, &row);
	cr_expect_eq(t.held.count, ROWS);
	row.slow = false;
	relmq__throttles_outcome(&t, &row);
	cr_expect(t.count == 0 && t.held.count == 0);
}

Test(throttle, it_ends_when_its_rows_were_deleted)
{
	while (t.count > 0) {
		(void) poll(NULL, 0, 5);
		relmq__throttles_tick(&t);
	}
	cr_expect(t.held.count == 0 && admit(1, SLOW));
}
