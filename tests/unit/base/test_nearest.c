/* Tests of base/nearest.c. */
#include <criterion/criterion.h>
#include <stdint.h>
#include <string.h>

#include "base/nearest.h"

static const char *meant(const char *word)
{
	static const char *const names[] = { "run", "setup", "status", "orders", "orders.eu", "reconcile", "q" };
	relmq__nearest near = { .word = word };
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		relmq__nearest_offer(&near, names[i]);
	return near.best != NULL ? near.best : "-";
}

Test(nearest, each_slip_of_the_fingers_counts_once)
{
	cr_assert_eq(relmq__distance("orders", "ORDERS"), 0);
	cr_assert_eq(relmq__distance("oders", "orders"), 1);
	cr_assert_eq(relmq__distance("orderss", "orders"), 1);
	cr_assert_eq(relmq__distance("orfers", "orders"), 1);
	cr_assert_eq(relmq__distance("odrers", "orders"), 1);
	cr_assert_eq(relmq__distance("", "abc"), 3);
	cr_assert_eq(relmq__distance("abc", ""), 3);
}

Test(nearest, the_nearest_name_wins_and_a_far_one_is_no_answer)
{
	static const char *const cases[][2] = { { "stauts", "status" }, { "order", "orders" }, { "rnu", "run" },
		{ "orders-eu", "orders.eu" }, { "rec", "reconcile" }, { "Setup", "setup" }, { "invoices", "-" },
		{ "xyz", "-" }, { "", "-" } };
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		cr_assert_str_eq(meant(cases[i][0]), cases[i][1], "%s gave %s", cases[i][0], meant(cases[i][0]));
}

Test(nearest, a_very_long_word_is_near_nothing)
{
	char word[1000] = "";
	memset(word, 'a', sizeof(word) - 1);
	cr_assert_eq(relmq__distance(word, "a"), SIZE_MAX);
	cr_assert_eq(relmq__distance("a", word), SIZE_MAX);
	cr_assert_str_eq(meant(word), "-");
}
