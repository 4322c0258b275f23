/* test_renewed.c - files that are rewritten, and the end of a token. */
#include <sys/stat.h>

#include "settings/expiry.h"
#include "settings/login.h"
#include "settings/renewed.h"
#include "support/env/scratch.h"

TestSuite(renewed, .fini = scratch_remove);

Test(renewed, only_another_content_is_a_change)
{
	relmq__file_version v = { 0 };
	cr_expect(relmq__file_changed(&v, scratch_text("file", "one")));
	cr_expect_not(relmq__file_changed(&v, scratch_text("file", "one")));
	cr_expect(relmq__file_changed(&v, scratch_text("file", "two")));
	const char *path = scratch_text("file", "");
	cr_expect_not(relmq__file_changed(&v, path));
	cr_assert(unlink(path) == 0 && !relmq__file_changed(&v, path));
	cr_assert(mkfifo(path, 0600) == 0 && !relmq__file_changed(&v, path));
}

Test(renewed, a_bad_file_brings_no_old_secret_back)
{
	static char longest[RELMQ__PASSWORD_MAX + 1], too_long[2 * RELMQ__PASSWORD_MAX];
	memset(longest, 'x', sizeof(longest) - 1);
	memset(too_long, 'y', sizeof(too_long) - 1);
	const char *const steps[][2] = { { "", "start" }, { "\ufeffnew\r\n", "new" }, { "\n", "new" },
		{ too_long, "new" }, { longest, longest }, { "start", "start" }, { "", "start" } };
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		char *secret = relmq__secret_now("start", scratch_text("secret", steps[i][0]), NULL, NULL);
		cr_expect(strcmp(secret, steps[i][1]) == 0, "step %zu", i);
		relmq__secret_free(secret);
	}
}

Test(renewed, a_token_names_its_end)
{
	static const char *const others[] = { "", "..", "a.b", "my.pass.word", "e30.e30.", "e30.eyJleHAiOjFlOTl9.x" };
	char text[RELMQ__VALIDITY_SIZE];
	relmq__validity v = relmq__token_validity("e30.eyJhIjoiPz8_Pj4-IiwiZXhwIjoxMDAwMDAwMDAwfQ.x");
	cr_expect_eq(
	    relmq__token_validity("e30.eyJhIjoiXHUwMDAwIiwiZXhwIjoxMDAwMDAwMDAwfQ.x").until_s, v.until_s); /* a NUL */
	cr_expect(relmq__is_invalid(v, 0));
	cr_expect_str_eq(relmq__validity_text(v, text), "expired at 2001-09-09 01:46:40 UTC");
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		cr_expect_eq(relmq__token_validity(others[i]).until_s, 0, "%s", others[i]);
}
