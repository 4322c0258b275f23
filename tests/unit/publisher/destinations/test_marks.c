/* test_marks.c - the list and the set of held rows stay in step, and the oldest rows are released first. */
#include <criterion/criterion.h>

#include "publisher/store/marks.h"

enum { ROWS = 1000 };

static relmq__marks marks;
static relmq__idset held;

static uint64_t mark(uint64_t id)
{
	return relmq__held_mark(id, (uint32_t) (id * 2654435761U));
}

static void start(void)
{
	cr_assert(relmq__idset_init(&held, 0));
	for (uint64_t i = 0; i < ROWS; i++)
		cr_assert(relmq__marks_hold(&marks, &held, mark(i * 617 % ROWS)));
}

static void stop(void)
{
	relmq__marks_free(&marks);
	relmq__idset_free(&held);
}

TestSuite(marks, .init = start, .fini = stop);

Test(marks, the_oldest_go_first_also_after_random_releases)
{
	relmq__marks_release_any(&marks, &held, 300);
	cr_assert(marks.count == ROWS - 300 && held.count == marks.count);
	for (uint64_t id = 0; id < ROWS; id++) {
		relmq__marks_release(&marks, &held, relmq__idset_has(&held, mark(id)) ? 1 : 0);
		cr_assert_not(relmq__idset_has(&held, mark(id)));
	}
	cr_expect_eq(marks.count, 0);
}

Test(marks, a_row_is_in_one_list_only)
{
	relmq__marks other = { 0 };
	cr_expect_not(relmq__marks_hold(&other, &held, mark(5)));
	cr_expect(relmq__marks_hold(&other, &held, relmq__held_mark(5, 1)), "the same id with another key");
	relmq__marks_release(&marks, &held, SIZE_MAX);
	cr_expect(held.count == 1 && relmq__idset_has(&held, relmq__held_mark(5, 1)));
	relmq__marks_free(&other);
}
