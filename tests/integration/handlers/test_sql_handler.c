/* tests/integration/handlers/test_sql_handler.c - the sql kind with one message, on a real server: types and digits
 * are kept, hostile bytes are harmless, and every refusal has a reason. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/handlers/testsql.h"

TestSuite(sql_handler, .init = sql_open, .fini = sql_close, .timeout = 60);

/* Runs one statement for one message. `reason` may be NULL. */
static relmq_verdict handle(const char *sql, const void *body, size_t len, char *reason)
{
	relmq__handler *h = open_handler(sql);
	relmq_delivery *d = deliver("id-1", "{\"x-relmq-key\":\"key-1\"}", body, len);
	relmq_verdict verdict = h->ops->run(h, d, &db, &scratch);
	if (reason != NULL)
		(void) snprintf(reason, sizeof(d->reason), "%s", d->reason);
	else
		cr_expect_str_eq(d->reason, "");
	relmq__delivery_free(d);
	relmq__handler_close(h);
	return verdict;
}

Test(sql_handler, keeps_types_and_digits, QUICK)
{
	static const char body[] =
	    "{\"price\":19.99,\"big\":18446744073709551615,\"neg\":-7,\"e\":1.5e3,\"digits\":0.10,"
	    "\"yes\":true,\"no\":false,\"nothing\":null,\"name\":\"\xf0\x9f\x98\x80\\u00e9\","
	    "\"doc\":{\"l\": [1.10,{\"x\":5}]}}";
	run_sql("CREATE TABLE p (price DECIMAL(10,4), big BIGINT UNSIGNED, less BIGINT UNSIGNED,"
	        " neg INT, e DOUBLE, digits TEXT, yes BOOLEAN, no BOOLEAN, nothing INT, gone INT,"
	        " name VARCHAR(20) CHARACTER SET utf8mb4, doc TEXT, deep INT)");
	/* big - 1 is exact for a number only: a string would become a double first */
	cr_expect_eq(handle("INSERT INTO p VALUES (:payload.price, :payload.big, :payload.big - 1,"
	                    " :payload.neg, :payload.e, :payload.digits, :payload.yes, :payload.no,"
	                    " :payload.nothing, :payload.gone.away, :payload.name, :payload.doc,"
	                    " :payload.doc.l[1].x)",
	                 body, sizeof(body) - 1, NULL),
	    RELMQ_DONE);
	expect_rows("SELECT * FROM p",
	    "19.9900|18446744073709551615|18446744073709551614|-7|1500|0.10|1|0|NULL|NULL|"
	    "\xf0\x9f\x98\x80\xc3\xa9|{\"l\": [1.10,{\"x\":5}]}|5");
}

Test(sql_handler, knows_the_message)
{
	static const char headers[] =
	    "{\"x-relmq-key\":\"k'1\",\"x-relmq-attempt\":3,\"x-text\":\"a\\\\b\",\"x-num\":-5,"
	    "\"x-digits\":\"41\",\"x-real\":1.5,\"x-yes\":true,\"x-void\":null,\"x-list\":[1]}";
	run_sql("CREATE TABLE p (id VARBINARY(255), text VARCHAR(255) CHARACTER SET utf8mb4,"
	        " k TEXT, type TEXT, attempt INT, queue TEXT, h TEXT, num BIGINT, digits INT,"
	        " more INT, r DOUBLE, yes BOOLEAN, gone TEXT, void TEXT, list TEXT)");
	relmq__handler *h =
	    open_handler("INSERT INTO p VALUES (:msg_id, :msg_id, :business_key, :type, :attempt, :queue,"
	                 " :header.x-text, :header.x-num, :header.x-digits, :header.x-digits + 1,"
	                 " :header.x-real, :header.x-yes, :header.x-gone, :header.x-void, :header.x-list)");
	relmq_delivery *d = deliver("id-\xc3\xa9", headers, BYTES("not JSON, and nobody asks"));
	cr_expect_eq(h->ops->run(h, d, &db, &scratch), RELMQ_DONE, "%s", d->reason);
	expect_rows(
	    "SELECT * FROM p", "id-\xc3\xa9|id-\xc3\xa9|k'1|order.created|3|orders|a\\b|-5|41|42|1.5|1|NULL|NULL|[1]");
	relmq__delivery_free(d);
	relmq__handler_close(h);
}

/* Bytes that try to leave their literal, and bytes that are no text. */
static const struct {
	const char *body;
	size_t len;
} payloads[] = {
	{ BYTES("") },
	{ BYTES("plain") },
	{ BYTES("'); DROP TABLE t; -- ") },
	{ BYTES("\\'); DROP TABLE t; -- ") },
	{ BYTES("'' OR ''='") },
	{ BYTES("\\") },
	{ BYTES("\\\\\\") },
	{ BYTES("\"`:msg_id :payload.a") },
	{ BYTES("nul\0in\0side") },
	{ BYTES("\0") },
	{ BYTES("\xf0\x9f\x98\x80'\\") },
	{ BYTES("\xbf'; DROP TABLE t; -- ") }, /* GBK's trick             */
	{ BYTES("\xe2'; DROP TABLE t; -- ") }, /* a character cut short   */
	{ BYTES("\xf0\x9f\\'; DROP TABLE t; -- ") },
	{ BYTES("\xff\xfe\x00\x01\x1a\r\n\t%_") },
	{ BYTES("\x1a\b\r\n\t\"%_") },
};

/* `padding` lengthens the payload, because long values are encoded differently from short ones. */
static void expect_payloads_arrive(size_t padding)
{
	relmq__buf body = { 0 };
	char check[256], hex[128];
	for (size_t i = 0; i < sizeof(payloads) / sizeof(payloads[0]); i++) {
		run_sql("DELETE FROM t");
		relmq__buf_reset(&body);
		for (size_t n = 0; n < padding; n++)
			relmq__buf_add(&body, "-", 1);
		relmq__buf_add(&body, payloads[i].body, payloads[i].len);
		cr_expect_eq(handle("INSERT INTO t (b) VALUES (:payload)", body.data, body.len, NULL), RELMQ_DONE,
		    "case %zu", i);
		(void) mysql_hex_string(hex, payloads[i].body, (unsigned long) payloads[i].len);
		(void) snprintf(check, sizeof(check), "SELECT OCTET_LENGTH(b) = %zu, HEX(SUBSTR(b, %zu)) = '%s' FROM t",
		    body.len, padding + 1, hex);
		expect_rows(check, "1|1");
	}
	relmq__buf_free(&body);
}

Test(sql_handler, payload_arrives_byte_for_byte)
{
	expect_payloads_arrive(0);
	expect_payloads_arrive(100000);
}

Test(sql_handler, every_byte_in_a_payload_and_a_megabyte_of_them)
{
	enum { LEN = 1 << 20 };
	char *body = malloc(LEN), check[100];
	cr_assert_not_null(body);
	for (size_t i = 0; i < LEN; i++)
		body[i] = (char) (i ^ (i >> 8) ^ (i >> 16));
	cr_expect_eq(handle("INSERT INTO t (b) VALUES (:payload)", body, LEN, NULL), RELMQ_DONE);
	(void) snprintf(check, sizeof(check), "SELECT OCTET_LENGTH(b) FROM t");
	expect_rows(check, "1048576");
	MYSQL_RES *res = NULL;
	cr_assert_eq(relmq__db_askf(&db, &res, &err, "SELECT b FROM t"), RELMQ_OK);
	cr_expect_eq(memcmp(mysql_fetch_row(res)[0], body, LEN), 0);
	mysql_free_result(res);
	free(body);
}

static const struct {
	const char *json;
	const char *hex; /* of what must be stored */
} strings[] = {
	{ "{\"a\":\"it's\"}", "69742773" },
	{ "{\"a\":\"\\\\\"}", "5C" },
	{ "{\"a\":\"\\\\'); DROP TABLE t; -- \"}", "5C27293B2044524F50205441424C4520743B202D2D20" },
	{ "{\"a\":\"\\u0027\"}", "27" },
	{ "{\"a\":\"x\\u0000y\"}", "780079" },
	{ "{\"a\":\"\\ud83d\\ude00\"}", "F09F9880" },
	{ "{\"a\":\"\"}", "" },
	{ "{\"a\":[\"it's \\\\ \"]}", "5B2269742773205C5C20225D" },
};

Test(sql_handler, strings_of_json_arrive_as_they_are)
{
	for (size_t i = 0; i < sizeof(strings) / sizeof(strings[0]); i++) {
		char rows[200];
		run_sql("DELETE FROM t");
		cr_expect_eq(handle("INSERT INTO t (b, v) VALUES (:payload.a, :payload.a)", strings[i].json,
		                 strlen(strings[i].json), NULL),
		    RELMQ_DONE, "%s", strings[i].json);
		(void) snprintf(rows, sizeof(rows), "%s|%s", strings[i].hex, strings[i].hex);
		expect_rows("SELECT HEX(b), HEX(v) FROM t", rows);
	}
}

/* A text value must be able to use an index on a text column, and must suit a JSON column. */
Test(sql_handler, values_suit_text_binary_and_json_columns)
{
	run_sql("CREATE TABLE p (v VARCHAR(50) CHARACTER SET utf8mb4 PRIMARY KEY, b VARBINARY(50) "
	        "UNIQUE,"
	        " j JSON, hits INT)");
	run_sql("INSERT INTO p VALUES ('id-1', 'id-1', '{}', 0), ('id-2', 'id-2', '{}', 0)");
	cr_expect_eq(handle("UPDATE p SET hits = hits + 1, j = :payload WHERE v = :msg_id AND b = :msg_id",
	                 BYTES("{\"a\": 1}"), NULL),
	    RELMQ_DONE);
	cr_expect_eq(handle("UPDATE p SET hits = hits + 1, j = :payload.a WHERE v = :payload.id",
	                 BYTES("{\"a\": {\"b\": 2}, \"id\": \"id-2\"}"), NULL),
	    RELMQ_DONE);
	expect_rows("SELECT v, hits, j FROM p ORDER BY v", "id-1|1|{\"a\": 1}\nid-2|1|{\"b\": 2}");
}

#define SEVENS "77777777777777777777777777777777777"

/* Column, parameter, JSON value, and what is read back; NULL: it is refused. */
static const struct {
	const char *type, *param, *json, *stored;
} columns[] = {
	{ "TINYINT", ":payload.a", "-128", "-128" },
	{ "TINYINT", ":payload.a", "128", NULL },
	{ "BOOLEAN", ":payload.a", "true", "1" },
	{ "BIT(1)", ":payload.a", "false", "" },
	{ "BIGINT UNSIGNED", ":payload.a", "18446744073709551615", "18446744073709551615" },
	{ "BIGINT UNSIGNED", ":payload.a", "\"18446744073709551615\"", "18446744073709551615" },
	{ "BIGINT UNSIGNED", ":payload.a", "18446744073709551616", NULL },
	{ "BIGINT UNSIGNED", ":payload.a", "-1", NULL },
	{ "DECIMAL(65,30)", ":payload.a", "-12345678901234567890123456789012345.123456789012345678901234567891",
	    "-12345678901234567890123456789012345.123456789012345678901234567891" },
	{ "DECIMAL(10,2)", ":payload.a", SEVENS SEVENS, NULL },
	{ "DOUBLE", ":payload.a", "1.7976931348623157e308", "1.7976931348623157e308" },
	{ "DOUBLE", ":payload.a", "1e400", NULL },
	{ "TEXT", ":payload.a", "-0.10", "-0.10" },
	{ "TEXT", ":payload.a", SEVENS SEVENS, SEVENS SEVENS },
	{ "TEXT", ":payload.a", "0." SEVENS SEVENS, "0." SEVENS SEVENS },
	{ "CHAR(3)", ":payload.a", "\"caf\"", "caf" },
	{ "CHAR(3)", ":payload.a", "\"cafe\"", NULL },
	{ "VARCHAR(9) CHARACTER SET latin1", ":payload.a", "\"caf\\u00e9\"", "caf\xc3\xa9" },
	{ "VARCHAR(9) CHARACTER SET latin1", ":payload.a", "\"\\u20ac \\u4e2d\"", NULL },
	{ "VARBINARY(5)", ":payload.a", "\"caf\\u00e9\"", "caf\xc3\xa9" },
	{ "BINARY(3)", "UNHEX(:payload.a)", "\"414243\"", "ABC" },
	{ "ENUM('new','paid')", ":payload.a", "\"paid\"", "paid" },
	{ "ENUM('new','paid')", ":payload.a", "\"lost\"", NULL },
	{ "SET('a','b','c')", ":payload.a", "\"a,c\"", "a,c" },
	{ "DATE", ":payload.a", "\"2024-02-29\"", "2024-02-29" },
	{ "DATE", ":payload.a", "\"2023-02-29\"", NULL },
	{ "DATETIME(6)", ":payload.a", "\"2024-05-06T07:08:09.123456\"", "2024-05-06 07:08:09.123456" },
	{ "TIMESTAMP(3) NULL", "TRIM(TRAILING 'Z' FROM :payload.a)", "\"2024-05-06T07:08:09.123Z\"",
	    "2024-05-06 07:08:09.123" },
	{ "DATETIME", "FROM_UNIXTIME(:payload.a)", "1700000000", "2023-11-14 22:13:20" },
	{ "TIME", ":payload.a", "\"07:08:09\"", "07:08:09" },
	{ "YEAR", ":payload.a", "2024", "2024" },
	{ "JSON", ":payload.a", "[1, {\"b\": \"\\\\\"}]", "[1, {\"b\": \"\\\\\"}]" },
	{ "INT NOT NULL", ":payload.a", "null", NULL },
	{ "INT NOT NULL", ":payload.b", "1", NULL },
};

Test(sql_handler, values_suit_every_column_or_are_refused, QUICK)
{
	for (size_t i = 0; i < sizeof(columns) / sizeof(columns[0]); i++) {
		char sql[200], body[300], reason[RELMQ__REASON_MAX + 1];
		(void) snprintf(sql, sizeof(sql), "CREATE TABLE p (c %s)", columns[i].type);
		run_sql(sql);
		(void) snprintf(sql, sizeof(sql), "INSERT INTO p (c) VALUES (%s)", columns[i].param);
		(void) snprintf(body, sizeof(body), "{\"a\":%s}", columns[i].json);
		cr_expect_eq(handle(sql, body, strlen(body), reason) == RELMQ_DONE, columns[i].stored != NULL,
		    "%s: %s: %s", columns[i].type, columns[i].json, reason);
		expect_rows("SELECT * FROM p", columns[i].stored != NULL ? columns[i].stored : "");
		run_sql("DROP TABLE p");
	}
}

Test(sql_handler, payload_that_is_no_json_is_rejected_only_when_asked_for)
{
	char reason[RELMQ__REASON_MAX + 1];
	static const char *const bodies[] = { "", "{\"a\":1;DROP TABLE x}", "{\"a\":01}", "{\"a\" 1}", "{\"a\":1",
		"[1 2]" };
	for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
		cr_expect_eq(handle("INSERT INTO t (b) VALUES (:payload.a)", bodies[i], strlen(bodies[i]), reason),
		    RELMQ_REJECT);
		cr_expect_eq(strncmp(reason, "payload is not JSON: ", 21), 0, "%s", reason);
	}
	expect_rows("SELECT COUNT(*) FROM t", "0");
	cr_expect_eq(handle("INSERT INTO t (b) VALUES (:payload)", BYTES("{\"a\":01}"), NULL), RELMQ_DONE);
}

Test(sql_handler, database_error_is_a_retry_and_says_which)
{
	char reason[RELMQ__REASON_MAX + 1];
	run_sql("INSERT INTO t (n) VALUES (7)");
	cr_expect_eq(handle("INSERT INTO t (n) VALUES (:payload.n)", BYTES("{\"n\":7}"), reason), RELMQ_RETRY);
	cr_expect_eq(mysql_errno(db.mysql), 1062);
	cr_expect_eq(strncmp(reason, "statement 1: error 1062: Dup", 28), 0, "%s", reason);
	cr_expect_not_null(strstr(reason, "Duplicate entry '7'"), "%s", reason);
	/* bytes that are no text do not get into a text column, and are not cut either */
	cr_expect_eq(handle("INSERT INTO t (v) VALUES (:payload)", BYTES("ab\xff"), reason), RELMQ_RETRY);
	expect_rows("SELECT n, v FROM t", "7|NULL");
}

Test(sql_handler, runs_statements_in_order_and_stops_at_the_first_failure)
{
	relmq__handler *h = NULL;
	char s1[] = "SET @n = :payload.n", s2[] = "INSERT INTO t (n) VALUES (@n)",
	     s3[] = "INSERT INTO nowhere VALUES (:msg_id)", s4[] = "INSERT INTO t (n) VALUES (99)";
	relmq__statement statements[] = { { .sql = s1 }, { .sql = s2 }, { .sql = s3 }, { .sql = s4 } };
	const relmq__handler_settings s = { .statements = statements, .statement_count = 4 };
	cr_assert_eq(relmq__handler_sql_open(&h, &s, &err), RELMQ_OK, "%s", err.text);
	relmq_delivery *d = deliver("id", "{}", BYTES("{\"n\":41}"));
	cr_expect_eq(h->ops->run(h, d, &db, &scratch), RELMQ_RETRY);
	cr_expect_eq(strncmp(d->reason, "statement 3: error 1146: ", 25), 0, "%s", d->reason);
	expect_rows("SELECT n FROM t", "41");
	relmq__delivery_free(d);
	relmq__handler_close(h);
}

Test(sql_handler, unused_result_rows_are_read)
{
	run_sql("CREATE PROCEDURE p (n INT) BEGIN SELECT n; SELECT n + 1; INSERT INTO t (n) VALUES "
	        "(n); END");
	cr_expect_eq(handle("SELECT :payload.n UNION ALL SELECT 2", BYTES("{\"n\":1}"), NULL), RELMQ_DONE);
	cr_expect_eq(handle("CALL p(:payload.n)", BYTES("{\"n\":5}"), NULL), RELMQ_DONE);
	cr_expect_eq(handle("INSERT INTO t (n) VALUES (:payload.n)", BYTES("{\"n\":6}"), NULL), RELMQ_DONE);
	expect_rows("SELECT n FROM t ORDER BY n", "5\n6");
	/* an error behind the first result counts */
	char reason[RELMQ__REASON_MAX + 1];
	cr_expect_eq(handle("CALL p(:payload.n)", BYTES("{\"n\":5}"), reason), RELMQ_RETRY);
	cr_expect_not_null(strstr(reason, "error 1062"), "%s", reason);
	expect_rows("SELECT COUNT(*) FROM t", "2");
}

/* A server hangs up on a statement that is too large, and an outage is retried for ever. */
Test(sql_handler, statement_larger_than_the_servers_packet_is_rejected)
{
	int64_t max = 0;
	char reason[RELMQ__REASON_MAX + 1];
	cr_assert_eq(relmq__db_number(&db, 0, &max, &err, "SELECT @@max_allowed_packet"), RELMQ_OK);
	size_t len = (size_t) max;
	char *body = malloc(len);
	cr_assert_not_null(body);
	memset(body, 'x', len);
	cr_expect_eq(handle("INSERT INTO t (b) VALUES (:payload)", body, len, reason), RELMQ_REJECT);
	cr_expect_not_null(strstr(reason, "max_allowed_packet"), "%s", reason);
	/* a statement just below the limit succeeds */
	cr_expect_eq(handle("INSERT INTO t (b) VALUES (:payload)", body, len - 200, NULL), RELMQ_DONE);
	free(body);
	expect_rows("SELECT COUNT(*) FROM t", "1");
}
