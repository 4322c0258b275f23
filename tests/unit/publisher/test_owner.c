/* test_owner.c - a relay takes another for dead only when it can be sure. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "publisher/owner.h"

#define OWN    "db:1:100:aaaaaaaa11111111"
#define UNUSED "2000000000" /* above every limit for process ids */

Test(owner, a_process_of_this_place_that_is_gone_has_died)
{
	cr_expect(relmq__owner_has_died(OWN, "db:1:" UNUSED ":aaaaaaaa22222222"));
}

Test(owner, any_other_name_may_be_alive)
{
	static const char *const others[] = {
		"db:1:1:aaaaaaaa22222222",             /* runs */
		"db:2:" UNUSED ":aaaaaaaa22222222",    /* another host */
		"db:1:" UNUSED ":aaaaaaab22222222",    /* another boot or container */
		"db:1:" UNUSED ":aaaaaaaa",            /* a relay of the first release */
		"db:1:-" UNUSED ":aaaaaaaa22222222",   /* would name a group of processes */
		"db:1:" UNUSED "000:aaaaaaaa22222222", /* no process id */
		"db:1::aaaaaaaa22222222",
		"db:1:",
		"",
	};
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		cr_expect_not(relmq__owner_has_died(OWN, others[i]), "%s", others[i]);
}

Test(owner, two_relays_of_one_process_have_one_place_and_two_names)
{
	char first[RELMQ__OWNER_SIZE], second[RELMQ__OWNER_SIZE];
	relmq__owner_make(first);
	relmq__owner_make(second);
	cr_expect_str_neq(first, second);
	cr_expect_eq(strncmp(first, second, strlen(first) - 8), 0, "%s and %s", first, second);
	cr_expect_not(relmq__owner_has_died(first, second));
}
