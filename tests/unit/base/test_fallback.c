/* The list of a process's fallbacks. */
#include <criterion/criterion.h>

#include "base/fallback.h"

static relmq__fallbacks all;

Test(fallback, the_oldest_of_a_kind_stands_for_the_others)
{
	cr_expect(relmq__fallback_note(RELMQ__FALLBACK_UNUSABLE_FILE, "a", "file %s", "a"));
	cr_expect(relmq__fallback_note(RELMQ__FALLBACK_UNUSABLE_FILE, "b", "file b"));
	cr_expect(relmq__fallback_note(RELMQ__FALLBACK_REFUSED_FEATURE, "a", "a feature"));
	cr_expect_not(relmq__fallback_note(RELMQ__FALLBACK_UNUSABLE_FILE, "a", "file a, again"));

	relmq__fallbacks_read(&all);
	cr_assert_eq(all.count, 2);
	cr_expect_str_eq(all.items[0].name, "unusable-file");
	cr_expect_str_eq(all.items[0].text, "file a, again");
	cr_expect(all.items[0].count == 2 && all.items[0].is_problem);
	cr_expect(all.items[1].count == 1 && !all.items[1].is_problem);
}

Test(fallback, an_end_concerns_one_key_of_one_kind)
{
	(void) relmq__fallback_note(RELMQ__FALLBACK_UNUSABLE_FILE, "a", "file a");
	(void) relmq__fallback_note(RELMQ__FALLBACK_UNUSABLE_FILE, "b", "file b");
	relmq__fallback_end(RELMQ__FALLBACK_FORMER_PASSWORD, "b");
	relmq__fallback_end(RELMQ__FALLBACK_UNUSABLE_FILE, "a");

	relmq__fallbacks_read(&all);
	cr_assert_eq(all.count, 1);
	cr_expect_str_eq(all.items[0].text, "file b");
	cr_expect_eq(relmq__fallback_lasted_ms(RELMQ__FALLBACK_UNUSABLE_FILE, "a"), 0);
	cr_expect(relmq__fallback_note(RELMQ__FALLBACK_UNUSABLE_FILE, "a", "file a"));
}
