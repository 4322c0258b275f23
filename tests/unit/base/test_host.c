/* The host's name as part of a lease's owner. This program answers gethostname() itself. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "base/host.h"
#include "publisher/owner.h"

static const char *name;

int gethostname(char *out, size_t size);
int gethostname(char *out, size_t size)
{
	(void) snprintf(out, size, "%s", name);
	return 0;
}

Test(host, any_name_may_stand_between_quotes)
{
	static const char *const cases[][2] = { { "db-1.Example_x", "db-1.Example_x" }, { "bob's\\pc", "bob_s_pc" },
		{ "a:b \"\xff\n", "a_b____" }, { "", "" }, { "0123456789abcdefgh", "0123456789abcde" } };
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char out[16], owner[RELMQ__OWNER_SIZE];
		name = cases[i][0];
		relmq__host_name(out, sizeof(out));
		cr_expect_str_eq(out, cases[i][1]);
		relmq__owner_make(owner);
		cr_expect_eq(strncmp(owner, out, strlen(out)), 0, "%s", owner);
	}
}
