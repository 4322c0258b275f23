/* test_pattern.c - a reason's pattern loses the values of its message, and keeps names and codes. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "records/message/pattern.h"

static void expect_patterns(const char *const (*cases)[2], size_t count)
{
	for (size_t i = 0; i < count; i++) {
		const relmq__pattern pattern = relmq__pattern_of(cases[i][0]);
		cr_expect_str_eq(pattern.text, cases[i][1] != NULL ? cases[i][1] : cases[i][0]);
	}
}

Test(pattern, values_go)
{
	static const char *const cases[][2] = {
		{ "order 4711 has no customer", "order * has no customer" },
		{ "order 7 has no price", "order * has no price" },
		{ "order 404 not found", "order * not found" },
		{ "order #4711: total -10.50 is below 0", "order #*: total * is below *" },
		{ "order A12 is unknown", "order * is unknown" },
		{ "no stock for 17, 18, 19", "no stock for *" },
		{ "no order 0192f3ab-9c00-7000-8000-0123456789ab", "no order *" },
		{ "no order abcdefab-9c00-7000-8000-0123456789ab", "no order *" },
		{ "no cart 01ARZ3NDEKTSV4RRFFQ69G5FAV", "no cart *" },
		{ "commit a3f9c2e is gone", "commit * is gone" },
		{ "ORD-4711, INV2024001 or invoice-17?", "ORD-* or invoice-*?" },
		{ "error: order-17 is unknown", "error: order-* is unknown" },
		{ "No such customer cus_NffrFeUfNV2Hib", "No such customer cus_*" },
		{ "No such charge ch_NffrFeUfNVxHib", "No such charge ch_*" },
		{ "customer 'anna' is blocked", "customer '*' is blocked" },
		{ "550 anna.berg+1@mail.example.com has no mailbox.", "550 * has no mailbox." },
		{ "zip code 50667 is not served", "zip code * is not served" },
		{ "closed since 2027-01-10T13:11:20.123Z", "closed since *" },
		{ "closed since 2027-01-10 13:11:20+02:00", "closed since *" },
		{ "retry after Sun, 10 Jan 2027 13:11:20 GMT", "retry after * GMT" },
		{ "timeout after 5000ms, 5ms or 5s", "timeout after * or *" },
		{ "connect ECONNREFUSED 10.0.0.5:3306", "connect ECONNREFUSED *" },
		{ "Заказ 4711 не найден; 订单4711没有客户", "Заказ * не найден; 订单*没有客户" },
		{ "conflict with message m1, which had the same id", "conflict with message *, which had the same id" },
		{ "NumberFormatException: For input string: \"abc\"",
		    "NumberFormatException: For input string: \"*\"" },
	};
	expect_patterns(cases, sizeof(cases) / sizeof(cases[0]));
}

Test(pattern, errors_of_the_database_keep_their_numbers_and_names)
{
	static const char *const cases[][2] = {
		{ "statement 1: error 1406: Data too long for column 'address1' at row 1",
		    "statement 1: error 1406: Data too long for column 'address1' at row *" },
		{ "statement 2: error 1062: Duplicate entry 'O'Brien-17' for key 'orders.uq_2024'",
		    "statement 2: error 1062: Duplicate entry '*' for key 'orders.uq_2024'" },
		{ "error 1366: Incorrect integer value: '' for column `shop`.`orders_2024`.`qty2` at row 12",
		    "error 1366: Incorrect integer value: '*' for column `shop`.`orders_2024`.`qty2` at row *" },
		{ "statement 1 for payload.lines[3]: error 1644: order 4711 has no price",
		    "statement 1 for payload.lines[*]: error 1644: order * has no price" },
		{ "(1062, \"Duplicate entry '5' for key 'PRIMARY'\")",
		    "(1062, \"Duplicate entry '*' for key 'PRIMARY'\")" },
		{ "error 1146: Table 'shop.orders_2024' doesn't exist" },
		{ "error 1054: Unknown column 'phone2' in 'field list'" },
		{ "error 1452: a foreign key constraint fails (`shop`.`lines`, CONSTRAINT `lines_ibfk_1`)" },
		{ "error 3819: Check constraint 'orders_chk_2' is violated." },
		{ "SQLSTATE[23000]: Integrity constraint violation" },
	};
	expect_patterns(cases, sizeof(cases) / sizeof(cases[0]));
}

Test(pattern, answers_of_handlers_keep_their_codes_and_names)
{
	static const char *const cases[][2] = {
		{ "HTTP 422: {\"error\":\"order 4711 is closed\",\"code\":4012,\"request_id\":\"abc\"}",
		    "HTTP 422: {\"error\":\"order * is closed\",\"code\":4012,\"request_id\":\"*\"}" },
		{ "HTTP 400: {\"detail\":\"customer \\\"anna\\\" is blocked\",\"field\":\"line-2\"}",
		    "HTTP 400: {\"detail\":\"customer \\\"*\" is blocked\",\"field\":\"line-2\"}" },
		{ "POST /v2/orders/4711 returned 503", "POST /v2/orders/* returned 503" },
		{ "warehouse: 502 Bad Gateway" },
		{ "HTTP/1.1 429" },
		{ "404 Client Error" },
		{ "the call failed: 504" },
		{ "upstream is down (503)" },
		{ "{\"errorCode\":\"PAY-4012\",\"statusCode\":402}" },
		{ "{\"errors\":{\"customer\":\"is blocked\"}}" },
		{ "error ORA-00942: no table" },
		{ "E11000 duplicate key" },
		{ "the handler ended with exit status 137" },
		{ "KeyError: 'address1'" },
		{ "missing value 'phone'" },
		{ "customer address1 is too long" },
		{ "shippingAddressLine2, address_line_1, größe2 and поле1 are empty" },
		{ "2fa failed: sha256 of utf-8 or utf8mb4 in s3" },
		{ "HTTPSConnectionPool: May I retry?" },
		{ "customer 'anna" },
		{ "" },
	};
	expect_patterns(cases, sizeof(cases) / sizeof(cases[0]));
}

Test(pattern, a_group_depends_on_all_of_a_long_reason)
{
	enum { LONG = 3000 };
	static char reasons[3][LONG + 40];
	const char *const ends[] = { " order 1 has no price", " order 22 has no price", " order 1 has no customer" };
	for (size_t i = 0; i < 3; i++) {
		for (size_t at = 0; at < LONG; at += strlen("ö"))
			memcpy(reasons[i] + at, "ö", strlen("ö"));
		(void) snprintf(reasons[i] + LONG, sizeof(reasons[i]) - LONG, "%s", ends[i]);
	}

	const relmq__pattern first = relmq__pattern_of(reasons[0]);
	cr_expect_eq(first.group, relmq__pattern_of(reasons[1]).group);
	cr_expect_neq(first.group, relmq__pattern_of(reasons[2]).group);
	cr_expect_str_eq(first.text + strlen(first.text) - strlen("ö..."), "ö...");
}
