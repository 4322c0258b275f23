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
		{ "order 450 has no customer", "order * has no customer" },
		{ "{\"order_id\":450,\"customerId\":\"7\"}", "{\"order_id\":*,\"customerId\":\"*\"}" },
		{ "order 404 not found", "order * not found" },
		{ "order #4711: total -10.50 is below 0", "order #*: total * is below *" },
		{ "order A12 is unknown", "order * is unknown" },
		{ "no stock for 17, 18, 19", "no stock for *" },
		{ "no order 0192f3ab-9c00-7000-8000-0123456789ab", "no order *" },
		{ "no order abcdefab-9c00-7000-8000-0123456789ab", "no order *" },
		{ "no cart 01ARZ3NDEKTSV4RRFFQ69G5FAV", "no cart *" },
		{ "commit a3f9c2e is gone", "commit * is gone" },
		{ "order ORD-4711, INV2024001 or invoice-17?", "order ORD-* or invoice-*?" },
		{ "error: order-17 is unknown", "error: order-* is unknown" },
		{ "No such customer cus_NffrFeUfNV2Hib", "No such customer cus_*" },
		{ "No such charge ch_NffrFeUfNVxHib", "No such charge ch_*" },
		{ "550 anna.berg+1@mail.example.com has no mailbox.", "550 * has no mailbox." },
		{ "closed since 2027-01-10T13:11:20.123Z", "closed since *" },
		{ "closed since 2027-01-10 13:11:20+02:00", "closed since *" },
		{ "retry after Sun, 10 Jan 2027 13:11:20 GMT", "retry after * GMT" },
		{ "timeout after 5000ms, 5ms or 5s", "timeout after * or *" },
		{ "connect ECONNREFUSED 10.0.0.5:3306", "connect ECONNREFUSED *" },
		{ "Заказ 4711 не найден; 订单4711没有客户", "Заказ * не найден; 订单*没有客户" },
		{ "conflict with message m1, which had the same id", "conflict with message *, which had the same id" },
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
		{ "HTTP 422: {\"error\":\"order 4711 is closed\",\"code\":4012,\"request_id\":\"a3f9c2e\"}",
		    "HTTP 422: {\"error\":\"order * is closed\",\"code\":4012,\"request_id\":\"*\"}" },
		{ "HTTP 400: {\"detail\":\"customer \\\"anna\\\" is blocked\",\"field\":\"line-2\"}" },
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

/* A group is dropped as a whole. */
Test(pattern, two_causes_are_two_groups)
{
	static const char *const pairs[][2] = {
		{ "{\"errors\":{\"email\":\"invalid\"}}", "{\"errors\":{\"email\":\"taken\"}}" },
		{ "{\"error\":{\"id\":\"insufficient_funds\"}}", "{\"error\":{\"id\":\"card_stolen\"}}" },
		{ "{\"error\":{\"id\":4012}}", "{\"error\":{\"id\":4013}}" },
		{ "{\"customer\":\"blocked\"}", "{\"customer\":\"unknown\"}" },
		{ "{\"order\":409}", "{\"order\":404}" },
		{ "{\"decline_code\":51}", "{\"decline_code\":43}" },
		{ "{\"code\":\"AB-1001\"}", "{\"code\":\"AB-1002\"}" },
		{ "payment 'declined'", "payment 'duplicate'" },
		{ "invalid input 'address1'", "invalid input 'phone2'" },
		{ "required value 'address1' is absent", "required value 'phone2' is absent" },
		{ "address-1 is too long", "address-2 is too long" },
		{ "SQLSTATE[23000]: Integrity constraint violation: 1062",
		    "SQLSTATE[23000]: Integrity constraint violation: 1452" },
		{ "SQLSTATE[42S02]", "SQLSTATE[42S22]" },
		{ "bank declined: 51", "bank declined: 05" },
		{ "SMTP 450", "SMTP 550" },
		{ "upstream 503", "upstream 404" },
		{ "got 503 from the bank", "got 404 from the bank" },
		{ "error 0x80070005", "error 0x80070002" },
		{ "error -2", "error -3" },
		{ "ORA-00942: x", "ORA-00001: x" },
	};
	for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++)
		cr_expect_neq(
		    relmq__pattern_of(pairs[i][0]).group, relmq__pattern_of(pairs[i][1]).group, "%s", pairs[i][0]);
}

/* In quadratic time, each of these would take many minutes. */
Test(pattern, a_long_reason_is_read_once)
{
	static char reason[1 << 20];
	static const char *const pieces[] = { "a.", " ", "1.", "key 'a " };

	for (size_t i = 0; i < sizeof(pieces) / sizeof(pieces[0]); i++) {
		for (size_t at = 0; at < sizeof(reason) - 1; at++)
			reason[at] = pieces[i][at % strlen(pieces[i])];
		cr_expect_neq(relmq__pattern_of(reason).group, 0);
	}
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
