/* test_form.c - the one spelling of numbers and times. */
#include <criterion/criterion.h>
#include <string.h>

#include "admin/checks/form.h"
#include "admin/checks/zone.h"

static void becomes(const char *text, const char *wanted)
{
	const relmq__normal_form form = { .numbers = true, .times = true };
	char room[RELMQ__FORM_SIZE];
	relmq__check_value v = relmq__normal_form_apply(&form, (relmq__check_value){ text, strlen(text), false }, room);
	cr_assert(v.len == strlen(wanted) && memcmp(v.bytes, wanted, v.len) == 0, "%s became %.*s", text, (int) v.len,
	    v.bytes);
}

Test(form, numbers)
{
	becomes("1.00", "1");
	becomes("+0100.", "100");
	becomes("-.050", "-0.05");
	becomes("-0.0e9", "0");
	becomes("15E-1", "1.5");
	becomes("1.5e+3", "1500");
	becomes("1e-3", "0.001");
	becomes("18446744073709551617.000000000000000000010", "18446744073709551617.00000000000000000001");
}

Test(form, times)
{
	cr_assert_eq(relmq__zone_enter("-03:30", NULL), RELMQ_OK);
	becomes("2026-03-01T10:00", "2026-03-01 10:00:00");
	becomes("2026-03-01 10:00:00.120000", "2026-03-01 10:00:00.12");
	becomes("2024-03-01T00:00:00.000Z", "2024-02-29 20:30:00");
	becomes("2026-03-01T10:00:00+0545", "2026-03-01 00:45:00");
	becomes("1969-12-31 10:00:00-08", "1969-12-31 14:30:00");
}

Test(form, other_text_stays)
{
	static const char *const texts[] = { "", "-", ".", "e5", "1e", "1,0", " 1", "1.0 ", "0x10", "1e400", "1e-401",
		"1e99999999999", "2026-03-01", "2026-02-30T00:00:00", "0000-00-00 00:00:00", "2026-03-01T24:00:00",
		"2026-03-01T10:00:00+8", "2026-03-01T10:00:00Zulu", "2026-05-06 10:00-12:00 room A",
		"2026-05-06T07:08:09Z[ok] paid", "2026-05-06 07:08:09 UTC", "20260506070809.0x" };
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		becomes(texts[i], texts[i]);
}
