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

Test(host, loopback_is_known_by_its_spelling)
{
	static const char *const local[] = { "localhost", "LocalHost", "127.0.0.1", "127.255.0.9", "::1", "0::1",
		"::ffff:127.0.0.1" };
	static const char *const other[] = { "", "db", "localhost.example", "a.localhost", "127.0.0.1.example",
		"128.0.0.1", "0.0.0.0", "::", "::2", "::ffff:10.0.0.127", "::127.0.0.1" };
	for (size_t i = 0; i < sizeof(local) / sizeof(local[0]); i++)
		cr_expect(relmq__host_is_loopback(local[i]), "%s", local[i]);
	for (size_t i = 0; i < sizeof(other) / sizeof(other[0]); i++)
		cr_expect_not(relmq__host_is_loopback(other[i]), "%s", other[i]);
}
