/* test_reason.c - the kind of a reason has relmq's own words and short codes, and nothing that was quoted. */
#include <criterion/criterion.h>

#include "records/message/reason.h"

Test(reason, a_kind_quotes_nothing)
{
	static const char *const cases[][2] = {
		{ "HTTP 422: {\"password\": \"error 1234: x\"}", "HTTP 422" },
		{ "statement 2: error 1062: Duplicate entry 'anna@example.com'", "statement 2: error 1062" },
		{ "statement 1 for payload.lines[3]: error 1406: Data too long", "statement 1: error 1406" },
		{ "INSERT INTO small: error 1114: small is full", "error 1114" },
		{ "queue orders: the handler wrote what is no answer: anna", "the handler wrote what is no answer" },
		{ "https://shop.example/anna?token=1 is down", "no answer over HTTP" },
		{ "has failed for longer than 6h (outage_limit): anna", "outage_limit is over" },
		{ "error 4111111111111111: no such card", "" },
		{ "HTTP 4111111111111111", "" },
		{ "anna@example.com has no account", "" },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		relmq__reason_kind kind = relmq__reason_kind_of(cases[i][0]);
		cr_expect_str_eq(kind.text, cases[i][1]);
	}
}
