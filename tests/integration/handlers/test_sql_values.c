/* tests/integration/handlers/test_sql_values.c - a value from a message keeps its meaning in SQL, or the message fails
 * with a reason. Each case runs in a transaction, as in a worker, and is rolled back. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/handlers/testsql.h"
#include "support/outbox/testoutbox.h"

TestSuite(sql_values, .init = sql_open, .fini = sql_close, .timeout = 120);

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define ZEROS        "00000000000000000000000000000000000"

/* `rows` is what the query gives afterwards; or "!" and a part of the reason why the message fails. */
typedef struct example {
	const char *sql, *json, *rows;
} example;

/* A ";" parts the statements. */
static relmq__handler *open_statements(const char *sql)
{
	char text[400], *rest = text;
	relmq__statement all[4] = { 0 };
	relmq__handler_settings s = { .statements = all };
	relmq__handler *h = NULL;
	(void) snprintf(text, sizeof(text), "%s", sql);
	while (rest != NULL)
		all[s.statement_count++].sql = strsep(&rest, ";");
	cr_assert_eq(relmq__handler_sql_open(&h, &s, &err), RELMQ_OK, "%s", err.text);
	return h;
}

static void expect_delivery(const char *sql, relmq_delivery *d, const char *query, const char *rows)
{
	char same[400];
	relmq__handler *h = open_statements(sql);
	run_sql("START TRANSACTION");
	relmq_verdict verdict = h->ops->run(h, d, &db, &scratch);
	const char *body = d->msg->body.bytes;
	if (*rows == '!') {
		cr_expect(verdict != RELMQ_DONE && strstr(d->reason, rows + 1) != NULL, "%s with %s: \"%s\", not %s",
		    sql, body, d->reason, rows);
	} else {
		cr_expect_eq(verdict, RELMQ_DONE, "%s with %s: %s", sql, body, d->reason);
		(void) snprintf(same, sizeof(same), "%s /* %.150s with %.80s */", query, sql, body);
		if (verdict == RELMQ_DONE)
			expect_rows(same, rows);
	}
	run_sql("ROLLBACK");
	relmq__delivery_free(d);
	relmq__handler_close(h);
}

/* The value is :payload.a, and also :header.a. */
static void expect_example(example e, const char *query)
{
	char body[300];
	int len = snprintf(body, sizeof(body), "{\"a\":%s}", e.json);
	expect_delivery(
	    e.sql, deliver("7", strstr(e.sql, ":header") != NULL ? body : "{}", body, (size_t) len), query, e.rows);
}

static void expect_examples(const example *examples, size_t count, const char *query)
{
	for (size_t i = 0; i < count; i++)
		expect_example(examples[i], query);
}

/* --- compared --------------------------------------------------------------------------------- */

static void create_carts(void)
{
	run_sql("CREATE TABLE carts (id INT PRIMARY KEY, customer VARCHAR(80), hit INT DEFAULT 0)");
	run_sql("INSERT INTO carts (id, customer) VALUES (0, 'anna'), (1, '42'), (2, '0042'), (3, '42.0'), (4, '42 b'),"
	        " (5, '4.2e1')");
}

#define GONE "SELECT 6 - COUNT(*), 15 - IFNULL(SUM(id), 0) FROM carts" /* how many, and the sum of their ids */

Test(sql_values, only_that_text_matches, QUICK)
{
	static const char *const cases[][2] = { { "0", "0|0" }, { "-0", "0|0" }, { "false", "!is a boolean" },
		{ "true", "!is a boolean" }, { "42", "1|1" }, { "42.0", "1|3" }, { "4.2e1", "1|5" },
		{ "\"0042\"", "1|2" }, { "\"\\u00342\"", "1|1" }, { "null", "0|0" }, { "[]", "0|0" }, { "{}", "0|0" },
		{ "1e400", "0|0" } };
	create_carts();
	for (size_t i = 0; i < COUNT(cases); i++)
		expect_example(
		    (example){ "DELETE FROM carts WHERE customer = :payload.a", cases[i][0], cases[i][1] }, GONE);
}

Test(sql_values, in_every_form_of_comparison, QUICK)
{
	static const char *const statements[] = {
		"DELETE FROM carts WHERE customer=:header.a",
		"delete from `carts` where :payload.a = `carts`.`customer` -- note",
		"DELETE FROM carts WHERE id >= 0 AND (customer <=> ((:payload.a)) OR id = 99) ORDER BY id LIMIT 9",
		"DELETE FROM carts WHERE NOT customer <> :payload.a",
		"DELETE FROM carts WHERE customer IN ('x', :payload.a)",
		"DELETE FROM carts WHERE NOT (customer NOT IN (:payload.a))",
		"DELETE FROM carts WHERE :payload.a IN (customer, 'x')",
		"DELETE FROM carts WHERE (hit, customer) = (0, :payload.a)",
		"DELETE FROM carts WHERE (customer, hit) IN (('x', 1), (:payload.a, 0))",
		"DELETE FROM carts WHERE LOWER(customer) = :payload.a",
		"DELETE FROM carts WHERE LEFT(customer, 9) = :payload.a",
		"DELETE FROM carts WHERE customer = COALESCE(:payload.b, :payload.a)",
		"DELETE FROM carts WHERE customer = IF(id > 0, :payload.a, NULL)",
		"DELETE FROM carts WHERE customer = CASE WHEN id > 0 THEN :payload.a END",
		"DELETE FROM carts WHERE customer = (SELECT :payload.a)",
		"DELETE FROM carts WHERE customer IN (SELECT :payload.a)",
		"DELETE FROM carts WHERE CASE customer WHEN :payload.a THEN 1 END",
		"DELETE FROM carts WHERE CASE :payload.a WHEN customer THEN 1 END",
		"DELETE FROM carts WHERE NULLIF(customer, :payload.a) IS NULL",
		"DELETE FROM carts WHERE FIELD(customer, :payload.a)",
		"DELETE c FROM carts c JOIN carts d ON d.id = c.id AND d.customer = :payload.a",
		"DELETE FROM c USING carts AS c LEFT JOIN t ON t.n = :attempt WHERE c.customer = :payload.a",
		"DELETE FROM carts WHERE id IN (SELECT id FROM (SELECT * FROM carts LIMIT 9) x WHERE x.customer = :payload.a)",
		"DELETE FROM carts WHERE EXISTS (SELECT 1 FROM (SELECT 1) x WHERE customer = :payload.a)",
		"DELETE FROM carts WHERE :payload.a IN (SELECT carts.customer)",
		("DELETE FROM carts WHERE id IN (WITH x AS (SELECT * FROM carts LIMIT 9)"
		 " SELECT id FROM x WHERE customer = :payload.a)"),
		"DELETE c FROM carts c, JSON_TABLE(:payload, '$' COLUMNS (a INT PATH '$.a')) j WHERE customer = :payload.a",
		"DELETE FROM carts WHERE customer = CONCAT(:payload.a)",
		"DELETE c FROM carts c JOIN (SELECT :payload.a::text AS a) x ON customer = a",
		"DELETE c FROM carts c JOIN (SELECT :payload.a AS a) x ON customer = x.a",
	};
	create_carts();
	for (size_t i = 0; i < COUNT(statements); i++)
		expect_example((example){ statements[i], "42", "1|1" }, GONE);
	/* The statement asks for a number here, and the server's warning ends the message. */
	expect_example((example){ "DELETE FROM carts WHERE customer = :payload.a + 0", "0", "!1292" }, GONE);
}

#define WHERE   "DELETE FROM carts WHERE "
#define JOIN    "DELETE c FROM carts c JOIN "
#define DERIVED "(SELECT 1 AS one, :payload.a AS customer) x "

/* No row makes the server warn, so a wrong match would pass unseen. */
static void create_numeric_carts(void)
{
	create_carts();
	run_sql("UPDATE carts SET customer = '7' WHERE id IN (0, 4)");
	run_sql("CREATE TABLE carts2 AS SELECT *, 42 AS own FROM carts");
}

Test(sql_values, through_variables_derived_tables_and_functions, QUICK)
{
	static const char *const statements[] = {
		"SET @a = :payload.a;" WHERE "customer = @a",
		"SET @b = 1, @A := COALESCE(:header.a, 0);" WHERE "@a=customer",
		"SET @a = :payload.a; SET @b = @a;" WHERE "customer IN ('x', IFNULL(@b, 0))",
		"SELECT 1, :payload.a INTO @b, @a;" WHERE "(id > 0, customer) = (@b, @a)",
		"SELECT customer FROM " DERIVED "INTO @a;" WHERE "CASE customer WHEN @a THEN 1 END",
		"DO @a := :payload.a;" WHERE "customer IN (SELECT @a)",
		"SET @a = (SELECT :payload.a);" JOIN "(SELECT @a a) x ON customer = a",
		"SET @a = :payload.a; SET @n = (SELECT MAX(id) FROM carts WHERE customer = @a);" WHERE "id = @n",
		JOIN DERIVED "ON c.customer = x.customer",
		JOIN DERIVED "USING (customer)",
		JOIN "(SELECT :payload.a `a b`) AS `x` WHERE`x`.`a b`<=>customer",
		JOIN "(SELECT 9 AS a UNION ALL SELECT :payload.a) x ON customer = a",
		JOIN "(SELECT * FROM " DERIVED ") y ON y.customer = c.customer",
		JOIN "(SELECT x.customer AS b FROM " DERIVED ") y ON b = customer",
		JOIN "(SELECT MAX(customer) OVER () AS b FROM " DERIVED ") y ON b = customer",
		"DELETE c FROM " DERIVED "JOIN carts c USING (customer)",
		"DELETE c FROM " DERIVED "NATURAL JOIN carts AS c",
		"DELETE c FROM carts c NATURAL JOIN " DERIVED,
		"DELETE c FROM carts c, " DERIVED "WHERE EXISTS (SELECT 1 FROM DUAL WHERE c.customer = x.customer)",
		WHERE "customer IN (SELECT customer FROM " DERIVED ")",
		WHERE "customer IN (SELECT * FROM (SELECT :payload.a) x)",
		WHERE "customer = (SELECT MAX(customer) FROM " DERIVED ")",
		WHERE "customer IN (WITH w AS (SELECT :payload.a AS a) SELECT w.a FROM w)",
		WHERE "customer IN (WITH v AS (SELECT 1), w (n, a) AS (SELECT 1, :payload.a) SELECT y.a FROM v, w y)",
		WHERE "customer IN (WITH RECURSIVE w AS (SELECT :payload.a a UNION SELECT * FROM w) SELECT a FROM w)",
		"DELETE c FROM carts c, (SELECT :payload.a a) x WHERE c.id IN (SELECT id FROM carts2 WHERE customer = a)",
		"DELETE c FROM carts c, (SELECT :payload.a a) x WHERE EXISTS (SELECT 1 FROM carts2 d WHERE d.id = c.id"
		" AND EXISTS (SELECT 1 FROM carts2 e WHERE e.id = d.id AND a = e.customer))",
		WHERE "(hit, customer) IN (SELECT 0, :payload.a)",
		WHERE "customer = NULLIF(:payload.a, 0)",
		WHERE "customer = GREATEST(9, :payload.a)",
	};
	create_numeric_carts();
	for (size_t i = 0; i < COUNT(statements); i++)
		expect_example((example){ statements[i], "42", "1|1" }, GONE);
	expect_example(
	    (example){ db.is_mariadb ? WHERE "customer IN (WITH w (n, a) AS (VALUES (1, :payload.a)) SELECT a FROM w)"
	                             : JOIN "(VALUES ROW(1, :payload.a)) x (n, a) ON customer = a",
	        "42", "1|1" },
	    GONE);
}

Test(sql_values, a_carried_number_suits_any_text_column)
{
	static const char *const types[] = { "VARCHAR(9) CHARSET latin1", "VARCHAR(9) COLLATE utf8mb4_unicode_ci",
		"VARBINARY(9)", "ENUM('7', '42', '0042', '42.0', '4.2e1')" };
	char sql[100];
	create_numeric_carts();
	for (size_t i = 0; i < COUNT(types); i++) {
		(void) snprintf(sql, sizeof(sql), "ALTER TABLE carts MODIFY customer %s", types[i]);
		run_sql(sql);
		expect_example((example){ "SET @a = :payload.a;" WHERE "customer = @a", "42", "1|1" }, GONE);
		expect_example((example){ JOIN DERIVED "ON c.customer = x.customer", "42.0", "1|3" }, GONE);
		expect_example((example){ "SET @a = :payload.a;" WHERE "customer = @a", "null", "0|0" }, GONE);
		expect_example(
		    (example){ JOIN "(SELECT :payload.a customer UNION SELECT 5) x USING (customer)", "42", "1|1" },
		    GONE);
	}
}

Test(sql_values, a_carried_number_stays_a_number_elsewhere)
{
	static const example examples[] = {
		{ "SET @a = :payload.a;" WHERE "customer = @a AND @a < '100'", "42", "1|1" },
		{ "SET @a = :payload.a;" WHERE "customer = @a", "\"0042\"", "1|2" },
		{ "SET @a = :payload.a;" WHERE "customer < @a", "10", "2|4" },
		{ "SET @a = :payload.a::number;" WHERE "customer = @a", "42", "4|11" },
		{ "SET @a = :payload.a; SET @b = 1, @a = LOWER(7);" WHERE "customer = @a", "42", "2|4" },
		{ JOIN "(SELECT :payload.a AS id) x ON x.id > 0 AND c.id + 0 = 1 AND c.id = CONCAT('0', 1)", "42",
		    "1|1" },
		{ JOIN "(SELECT :payload.a own) x ON c.id IN (SELECT id FROM carts2 WHERE customer = own)", "7",
		    "4|11" },
		{ JOIN "(SELECT :payload.a a, :attempt b LIMIT 1) x ON a - a + b = b AND id = a", "3.0", "1|3" },
	};
	create_numeric_carts();
	expect_examples(examples, COUNT(examples), GONE);
}

static void expect_refusal(const char *sql, const char *body, bool expected)
{
	relmq__handler *h = open_statements(sql);
	relmq_delivery *d = deliver("7", "{}", body, strlen(body));
	cr_expect_eq(h->ops->check(h, &db, &err), RELMQ_OK, "%s: %s", sql, err.text);
	cr_expect_eq(h->ops->run(h, d, &db, &scratch), expected ? RELMQ_REJECT : RELMQ_DONE, "%s with %s: %s", sql,
	    body, d->reason);
	cr_expect_eq(strstr(d->reason, "write ::text") != NULL, expected, "%s: %s", sql, d->reason);
	relmq__delivery_free(d);
	relmq__handler_close(h);
}

Test(sql_values, a_number_that_other_code_may_match_with_text_is_refused, QUICK)
{
	static const char *const refused[] = {
		"SET @a = :payload.a; CALL by_code(0)",
		"SET @b = :payload.a; SET @a = @b; CALL indirect()",
		"SET @a = :payload.a; CALL by_code(@a)",
		"SELECT 1, :payload.a INTO @b, @a; CALL by_code(@b)",
		"SET @b = 1, @t := :payload.a; DELETE FROM notes",
		"SET @for_invisible_code = :payload.a; CALL by_id()",
		"SET @a = :payload.a; PREPARE s FROM 'DELETE FROM coupons WHERE code = ?'; EXECUTE s USING @a",
		"SET @a = :payload.a; PREPARE s FROM 'DELETE FROM coupons WHERE code IN (@a)'; EXECUTE s",
	};
	static const char *const right[] = {
		"SET @a = :payload.a; CALL by_id()",
		"SET @actor = :payload.a; INSERT INTO notes VALUES ('')",
		"SET @a = :payload.a; SET @b = @a; INSERT INTO notes VALUES (@b)",
		"SET @a = :payload.a::number, @b = :payload.a::text; CALL by_code(:payload.a)",
		"SET @a = :attempt, @b = :payload.a; CALL by_code(@b)",
		"SET @a = :payload.a; PREPARE s FROM 'DELETE FROM coupons WHERE id = ?'; EXECUTE s USING @a",
	};
	run_sql("CREATE TABLE coupons (id INT, code VARCHAR(9))");
	run_sql("CREATE TABLE notes (actor VARCHAR(9))");
	run_sql("CREATE PROCEDURE by_code (p TEXT) DELETE FROM coupons WHERE code = @a");
	run_sql("CREATE PROCEDURE indirect () CALL by_code(0)");
	run_sql("CREATE PROCEDURE by_id () IF @a IS NOT NULL AND @a > 0 THEN"
	        " UPDATE coupons c SET code = @a WHERE @a = c.id OR `id` IN (@a); END IF");
	env owner = { .settings.mysql = settings }; /* with a binary log, MySQL asks for SUPER */
	admin_sql(&owner, "CREATE TRIGGER signs BEFORE INSERT ON notes FOR EACH ROW SET NEW.actor = @actor");
	admin_sql(
	    &owner, "CREATE TRIGGER redeems AFTER DELETE ON notes FOR EACH ROW DELETE FROM coupons WHERE @t <=> code");
	for (size_t i = 0; i < COUNT(refused); i++) {
		expect_refusal(refused[i], "{\"a\":42}", true);
		expect_refusal(refused[i], "{\"a\":\"42\"}", false);
	}
	for (size_t i = 0; i < COUNT(right); i++)
		expect_refusal(right[i], "{\"a\":42}", false);
	if (db.is_mariadb)
		expect_refusal(
		    "EXECUTE IMMEDIATE 'DELETE FROM coupons WHERE code = ?' USING :payload.a", "{\"a\":42}", true);
}

Test(sql_values, text_against_a_number)
{
	static const example examples[] = {
		{ "DELETE FROM carts WHERE id = :payload.a", "\"anna\"", "!:payload.a is no number" },
		{ "DELETE FROM carts WHERE id = :payload.a", "\"\"", "!is no number" },
		{ "DELETE FROM carts WHERE id = :payload.a", "\"2x\"", "!is no number" },
		{ "DELETE FROM carts WHERE id = :payload.a", "\"0x2\"", "!is no number" },
		{ "DELETE FROM carts WHERE id = :payload.a", "[2]", "!is no number" },
		{ "DELETE FROM carts WHERE id = :payload.a", "\"002\"", "1|2" },
		{ "DELETE FROM carts WHERE id = :payload.a", "0.2e1", "1|2" },
		{ "DELETE FROM carts WHERE id = :payload.a", "2.4", "0|0" },
		{ "DELETE FROM carts WHERE id = :payload.a", "2.00000000000000000001e0", "0|0" },
		{ "DELETE FROM carts WHERE id = :payload.a", "1e-400", "!more digits" },
		{ "DELETE FROM carts WHERE id = :payload.a", "2." ZEROS ZEROS "1", "!more digits" },
		{ "DELETE FROM carts WHERE id = :payload.a", "2." ZEROS ZEROS, "1|2" },
		{ "DELETE FROM carts WHERE id BETWEEN 0 AND :payload.a", "\"x\"", "!is no number" },
		{ "DELETE FROM carts WHERE id = :header.a", "\"anna\"", "!:header.a is no number" },
		{ "DELETE FROM carts WHERE id = :business_key", "0", "!:business_key is no number" },
		{ "DELETE FROM carts WHERE id = :type", "0", "!:type is no number" },
		{ "DELETE FROM carts WHERE id = :payload", "0", "!:payload is no number" },
		{ "DELETE FROM carts WHERE id + 2 = :msg_id", "0", "1|5" },
		{ "DELETE FROM carts WHERE :payload.a = 'all'", "0", "0|0" },
		{ "DELETE FROM carts WHERE id IN (1, 2) AND CONCAT(customer) < :payload.a", "100", "2|3" },
		{ "DELETE FROM carts WHERE CONCAT(customer) < :payload.a", "1", "!1292" },
		{ "DELETE FROM carts WHERE customer < :payload.a", "1", "!ordered against a text column" },
		{ "DELETE FROM carts ORDER BY id LIMIT :payload.a", "\"3\"", "3|3" },
		{ "UPDATE carts SET id = id + 10 WHERE customer = :payload.a", "42", "0|-10" },
	};
	create_carts();
	expect_examples(examples, COUNT(examples), GONE);
}

/* --- each type of column ------------------------------------------------------------------------ */

/* `sql` is the column's type. */
static const example stored[] = {
	{ "INT", "1e2", "100" },
	{ "INT", "1.0", "1" },
	{ "INT", "-0", "0" },
	{ "INT", "\"+12E+1\"", "120" },
	{ "INT", "true", "1" },
	{ "INT", "1.5", "!no whole number" },
	{ "INT", "\"1.5\"", "!no whole number" },
	{ "INT", "1e-400", "!no whole number" },
	{ "INT", "1e10", "!1264" },
	{ "INT", "{}", "!no number" },
	{ "BIGINT", "9007199254740993e0", "9007199254740993" },
	{ "BIGINT", "\"9007199254740993\"", "9007199254740993" },
	{ "DECIMAL(30,2)", "1.234567890123456789012E20", "123456789012345678901.20" },
	{ "DECIMAL(30,2)", "19.990", "19.99" },
	{ "DECIMAL(30,2)", "-5e-2", "-0.05" },
	{ "DECIMAL(30,2)", "19.999", "!more decimal places" },
	{ "DECIMAL(30,2)", "1e99999999999999999999", "!more digits" },
	{ "DOUBLE", "0.1", "0.1" },
	{ "DOUBLE", "\"-1.5e300\"", "-1.5e300" },
	{ "DOUBLE", "1e-400", "!not fit a DOUBLE" },
	{ "DOUBLE", "9007199254740993", "!not fit a DOUBLE" },
	{ "DOUBLE", "1" ZEROS ZEROS, "1e70" },
	{ "FLOAT", "0.1", "0.1" },
	{ "FLOAT", "16777217", "!not fit a FLOAT" },
	{ "FLOAT", "1e-50", "!not fit a FLOAT" },
	{ "FLOAT(7,2)", "0.1", "0.10" },
	{ "FLOAT(7,2)", "0.125", "!more decimal places" },
	{ "BIT(8)", "\"65\"", "A" },
	{ "BIT(8)", "\"A\"", "!no number" },
	{ "YEAR", "\"2026\"", "2026" },
	{ "YEAR", "26", "!no year" },
	{ "YEAR", "2026.5", "!no whole number" },
	{ "VARCHAR(30)", "1e2", "1e2" },
	{ "VARCHAR(30)", "-0", "-0" },
	{ "VARCHAR(30)", "1.10", "1.10" },
	{ "VARCHAR(30)", "\"2026-05-06T07:08:09Z\"", "2026-05-06T07:08:09Z" },
	{ "VARCHAR(30)", "[1, 2]", "[1, 2]" },
	{ "VARBINARY(30)", "1E400", "1E400" },
	{ "ENUM('2','1','x')", "1", "1" },
	{ "ENUM('2','1','x')", "3", "!no member" },
	{ "ENUM('2','1','x')", "\"3\"", "!no member" },
	{ "SET('a','b')", "3", "!no member" },
	{ "DATE", "\"2026-05-06\"", "2026-05-06" },
	{ "DATE", "\"2026-05-06T00:00:00.000Z\"", "2026-05-06" },
	{ "DATE", "20260506", "2026-05-06" },
	{ "DATE", "\"2026-05-06T07:08:09Z\"", "!has a time of day" },
	{ "DATE", "\"06.05.26\"", "!no time" },
	{ "DATE", "260506", "!::epoch_s" },
	{ "DATE", "false", "!no time" },
	{ "DATETIME", "\"2026-05-06T07:08:09.000Z\"", "2026-05-06 07:08:09" },
	{ "DATETIME", "0", "!::epoch_s" },
	{ "DATETIME", "1778051289000", "!::epoch_s" },
	{ "DATETIME", "1778051289.123000000", "!" },
	{ "DATETIME", "\"0001-01-01T00:00:00Z\"", "0001-01-01 00:00:00" },
	{ "DATETIME", "\"9999-12-31T23:00:00-08:00\"", "!outside the years" },
	{ "TIMESTAMP(3) NULL", "\"2026-05-06T07:08:09.123+08:00\"", "2026-05-05 23:08:09.123" },
	{ "TIMESTAMP(3) NULL", "\"2200-01-01T00:00:00Z\"", "!1292" },
	{ "TIME", "\"-100:08:09\"", "-100:08:09" },
	{ "TIME", "100", "!no time of day" },
	{ "TIME", "\"07:08:09+08:00\"", "!no time of day" },
};

/* What was stored is found by the same value. */
Test(sql_values, each_column_stores_and_finds_exactly, QUICK)
{
	char sql[100];
	for (size_t i = 0; i < COUNT(stored); i++) {
		example e = stored[i];
		if (i == 0 || strcmp(e.sql, stored[i - 1].sql) != 0) {
			run_sql("DROP TABLE IF EXISTS p");
			(void) snprintf(sql, sizeof(sql), "CREATE TABLE p (c %s)", e.sql);
			run_sql(sql);
		}
		expect_example((example){ "INSERT INTO p VALUES (:payload.a)", e.json, e.rows }, "SELECT c FROM p");
		expect_example(
		    (example){ "INSERT IGNORE INTO p VALUES (:payload.a)", e.json, *e.rows == '!' ? "!" : e.rows },
		    "SELECT c FROM p");
		if (*e.rows == '!')
			continue;
		(void) snprintf(sql, sizeof(sql), "INSERT INTO p VALUES ('%s')", e.rows);
		run_sql(sql);
		expect_example(
		    (example){ "DELETE FROM p WHERE c = :payload.a", e.json, "0" }, "SELECT COUNT(*) FROM p");
		run_sql("DELETE FROM p");
	}
}

Test(sql_values, a_long_number_finds_no_neighbour)
{
	static const example examples[] = {
		{ "DELETE FROM p WHERE n = :payload.a", "\"9007199254740993\"", "9007199254740992" },
		{ "DELETE FROM p WHERE n IN (:payload.a, 1)", "9.007199254740993e15", "9007199254740992" },
		{ "DELETE FROM p WHERE d = :payload.a", "\"9007199254740993\"", "9007199254740992" },
		{ "DELETE FROM p WHERE v = :payload.a", "9007199254740993", "9007199254740992" },
		{ "DELETE FROM p WHERE n = :payload.a", "9007199254740992.6", "9007199254740992\n9007199254740993" },
	};
	run_sql("CREATE TABLE p (n BIGINT PRIMARY KEY, d DECIMAL(30), v TEXT)");
	run_sql("INSERT INTO p VALUES (9007199254740992, n, n), (9007199254740993, n, n)");
	expect_examples(examples, COUNT(examples), "SELECT n FROM p ORDER BY n");
}

Test(sql_values, a_json_column_gets_the_same_json, QUICK)
{
	static const char *const values[] = { "true", "12", "\"12\"", "\"true\"", "\"a\\\"b\"", "\"\"", "[1]" };
	run_sql("CREATE TABLE p (j JSON)");
	for (size_t i = 0; i < COUNT(values); i++)
		expect_example(
		    (example){ "INSERT INTO p VALUES (:payload.a)", values[i], values[i] }, "SELECT j FROM p");
	expect_example((example){ "INSERT INTO p VALUES (:payload.a)", "\"[1]\"", "[1]" }, "SELECT j FROM p");
	expect_example((example){ "INSERT INTO p VALUES (:payload.a::json)", "\"[1]\"", "\"[1]\"" }, "SELECT j FROM p");
	expect_example((example){ "INSERT INTO p VALUES (:header.a)", "[1]", "[1]" }, "SELECT j FROM p");
}

/* --- stored, and in arithmetic ------------------------------------------------------------------ */

Test(sql_values, in_every_form_of_storing)
{
	static const char *const statements[] = {
		"INSERT INTO p VALUES (2, 'x', :payload.a)",
		"INSERT p (`N`, id) VALUE (1, 3), (:header.a, 2)",
		"INSERT INTO p SET id = 2, n = :payload.a",
		"INSERT INTO p (id, n) SELECT 2, :payload.a AS n FROM p",
		"REPLACE INTO p (id, n) VALUES (1, COALESCE(:payload.a, 0))",
		"INSERT INTO p (id) VALUES (1) ON DUPLICATE KEY UPDATE v = 'x', n = :payload.a",
		"UPDATE p SET v = 'x', n = :payload.a WHERE id = 1",
		"UPDATE p SET n = n + :payload.a",
		"UPDATE p SET n = 0 - (0 - :payload.a)",
		"UPDATE p SET n = IF(:payload.a = '', NULL, :payload.a)",
		"UPDATE (SELECT 1 AS id) x JOIN p y USING (id) SET y.n = :payload.a",
		"UPDATE p SET n = NULLIF(:payload.a, '')",
		"CALL put('x', :payload.a)",
	};
	run_sql("CREATE TABLE p (id INT PRIMARY KEY, hidden TEXT INVISIBLE, v TEXT, n INT)");
	run_sql("INSERT INTO p VALUES (1, '', 0)");
	run_sql("CREATE PROCEDURE put (a TEXT, b INT) UPDATE p SET n = b");
	for (size_t i = 0; i < COUNT(statements); i++) {
		expect_example((example){ statements[i], "\"7.0\"", "7" }, "SELECT MAX(n) FROM p");
		expect_example((example){ statements[i], "7.5", "!is no whole number" }, NULL);
	}
}

Test(sql_values, arithmetic_and_named_types, QUICK)
{
	static const example examples[] = {
		{ "UPDATE p SET v = d + :payload.a", "\"0.01\"", "12345678901234567890.11" },
		{ "UPDATE p SET v = d + :payload.a", "1e-2", "12345678901234567890.11" },
		{ "UPDATE p SET v = d * :payload.a", "\"2\"", "24691357802469135780.20" },
		{ "UPDATE p SET v = 1--:payload.a", "-2", "-1" },
		{ "UPDATE p SET v = d + :payload.a", "\"12 euros\"", "!is no number" },
		{ "UPDATE p SET v = d + :payload.a", "{}", "!is no number" },
		{ "UPDATE p SET v = d + :payload.a", "1" ZEROS ZEROS "1", "!more digits" },
		{ "UPDATE p SET d = d + :payload.a", "0.005", "!more decimal places" },
		{ "UPDATE p SET d = 10 * :payload.a, v = d", "0.1234", "1.23" },
		{ "UPDATE p SET d = ROUND(:payload.a, 2), v = d", "0.30000000000000004", "0.30" },
		{ "UPDATE p SET d = IF(:payload.a = '', 1, :payload.a), v = d", "\"\"", "1.00" },
		{ "UPDATE p SET d = IF(:payload.a = '', 1, :payload.a)", "\"x\"", "!1366" },
		{ "UPDATE p SET d = NULLIF(:payload.a, ''), v = d", "0", "0.00" },
		{ "UPDATE p SET d = NULLIF(:payload.a, ''), v = d", "\"\"", "NULL" },
		{ "UPDATE p SET v = :payload.a", "true", "1" },
		{ "UPDATE p SET v = :payload.a > 9", "\"10\"", "1" },
		{ "UPDATE p SET v = DATE'2026-05-06' + INTERVAL :payload.a DAY", "1.5", "!no whole number" },
		{ "UPDATE p SET v = :payload.a + INTERVAL 1 DAY", "\"2026-05-06T07:08:09+08:00\"",
		    "2026-05-06 23:08:09" },
		{ "UPDATE p SET v = DATE(:payload.a)", "\"2026-05-06T07:08:09+08:00\"", "2026-05-05" },
		{ "UPDATE p SET v = :payload.a::text", "true", "true" },
		{ "UPDATE p SET v = :payload.a::text", "null", "NULL" },
		{ "UPDATE p SET v = :header.a::INTEGER", "\"007\"", "7" },
		{ "UPDATE p SET v = :payload.a::integer", "7.5", "!:payload.a::integer is no whole number" },
		{ "UPDATE p SET v = JSON_ARRAY(:payload.a::number)", "\"1.5\"", "[1.5]" },
		{ "UPDATE p SET v = JSON_ARRAY(:payload.a::boolean)", "\"false\"", "[false]" },
		{ "UPDATE p SET v = :payload.a::boolean", "2", "!neither true nor false" },
		{ "UPDATE p SET v = :payload.a::date", "\"2026/5/6\"", "2026-05-06" },
		{ "UPDATE p SET v = :payload.a::datetime", "\"2026-05-06T07:08+08:00\"", "2026-05-05 23:08:00" },
		{ "UPDATE p SET v = :payload.a::epoch_s", "1778051289.123000000", "2026-05-06 07:08:09.123000" },
		{ "UPDATE p SET v = :payload.a::epoch_ms", "-1", "1969-12-31 23:59:59.999" },
		{ "UPDATE p SET v = :payload.a::epoch_s", "1e300", "!outside the years" },
	};
	run_sql("CREATE TABLE p (d DECIMAL(30,2), v TEXT)");
	run_sql("INSERT INTO p VALUES (12345678901234567890.10, '')");
	expect_examples(examples, COUNT(examples), "SELECT v FROM p");
}

/* --- times ------------------------------------------------------------------------------------ */

Test(sql_values, times_as_programs_write_them, QUICK)
{
	static const char *const same[] = { "2026-05-06T07:08:09.000Z", "2026-05-06T07:08:09+00:00",
		"2026-05-06T15:08:09+08:00", "2026-05-05T21:38:09-09:30", "2026-05-06T07:08:09.000+0000",
		"2026-05-06T15:08:09+08:00[Asia/Shanghai]", "2026-05-06T07:08:09Z[UTC]", "2026-05-06T15:08:09+08",
		"2026-05-06T07:08:09.000000999Z", "2026-05-06 15:08:09 +0800 CST m=+0.000012",
		"2026-05-06 07:08:09 UTC", "2026-05-06 15:08:09.000000+08:00", "2026-05-06T15:13:52+08:05:43",
		"2026-05-06t07:08:09z", "2026-05-06 07:08:09.0", "20260506T070809Z", "Wed, 06 May 2026 07:08:09 GMT",
		"Wed May 06 2026 15:08:09 GMT+0800 (China Standard Time)", "Wed May 06 07:08:09 UTC 2026" };
	static const char *const wrong[] = { "", "soon", "2026-02-29T07:08:09Z", "2026-05-06T24:00:00Z",
		"2026-05-06T23:59:60Z", "2026-05-06 07:08:09 CST", "2026-05-06T07:08:09+25:00", "2026-05-06T07:08:09Zx",
		"2026-05-06T07:08:09[Asia/Shanghai]", "Wed May 06 07:08:09 CST 2026", "0000-00-00 00:00:00" };
	char json[100];
	run_sql("CREATE TABLE p (at DATETIME(6), whole DATETIME)");
	run_sql("INSERT INTO p VALUES ('2026-05-06 07:08:09', NULL)");
	for (size_t i = 0; i < COUNT(same); i++) {
		(void) snprintf(json, sizeof(json), "\"%s\"", same[i]);
		expect_example(
		    (example){ "UPDATE p SET whole = :payload.a WHERE at = :payload.a", json, "2026-05-06 07:08:09" },
		    "SELECT whole FROM p");
	}
	for (size_t i = 0; i < COUNT(wrong); i++) {
		(void) snprintf(json, sizeof(json), "\"%s\"", wrong[i]);
		expect_example((example){ "DELETE FROM p WHERE at > :payload.a", json, "!is no time" }, NULL);
	}
	expect_example((example){ "UPDATE p SET at = :payload.a, whole = :payload.a",
	                   "\"2026-12-31T23:59:59.999999999Z\"", "2026-12-31 23:59:59.999999|2026-12-31 23:59:59" },
	    "SELECT * FROM p");
	relmq_delivery *d = deliver("7", "{\"a\":1778051289}", BYTES("{}"));
	d->msg->props.headers.entries[0].value.kind = AMQP_FIELD_KIND_TIMESTAMP;
	expect_delivery("UPDATE p SET whole = :header.a", d, "SELECT whole FROM p", "2026-05-06 07:08:09");
}

/* --- the types' source -------------------------------------------------------------------------- */

static relmq_verdict run_with(relmq__handler *h, const char *body)
{
	relmq_delivery *d = deliver("7", "{}", body, strlen(body));
	relmq_verdict verdict = h->ops->run(h, d, &db, &scratch);
	relmq__delivery_free(d);
	return verdict;
}

Test(sql_values, follows_an_alter_table)
{
	relmq__handler *h = open_handler("INSERT INTO p VALUES (:payload.a)");
	cr_expect_eq(run_with(h, "{\"a\":1.5}"), RELMQ_RETRY);
	run_sql("CREATE TABLE p (c INT)");
	cr_expect_eq(run_with(h, "{\"a\":1.5}"), RELMQ_REJECT);
	run_sql("ALTER TABLE p MODIFY c DECIMAL(5,1)");
	cr_expect_eq(run_with(h, "{\"a\":1.5}"), RELMQ_DONE);
	expect_rows("SELECT c FROM p", "1.5");
	relmq__handler_close(h);
}

Test(sql_values, needs_no_right_to_read, QUICK)
{
	char sql[300], password[] = "Only-w1rites";
	static relmq__mysql_settings admin, writer; /* the session outlives this function */
	admin = writer = settings;
	admin.user = getenv("RELMQ_MYSQL_ADMIN_USER");
	admin.password = getenv("RELMQ_MYSQL_ADMIN_PASSWORD");
	relmq__db_close(&db);
	cr_assert_eq(relmq__db_open_any(&db, &admin, LOCK_WAIT_S, true, &err), RELMQ_OK, "%s", err.text);
	relmq__db own = db;
	writer.user = database;
	writer.password = password;
	run_sql("CREATE TABLE p (n INT, at DATETIME)");
	(void) snprintf(sql, sizeof(sql), "CREATE USER '%s' IDENTIFIED BY '%s'", database, password);
	run_sql(sql);
	(void) snprintf(sql, sizeof(sql), "GRANT INSERT, UPDATE ON p TO '%s'", database);
	run_sql(sql);
	if (relmq__db_open_any(&db, &writer, LOCK_WAIT_S, true, &err) == RELMQ_OK) {
		expect_example((example){ "INSERT INTO p (n) VALUES (:payload.a)", "1.5", "!no whole number" }, NULL);
		expect_example((example){ "UPDATE p SET n = :payload.a", "1.5", "!no whole number" }, NULL);
		expect_example(
		    (example){ "UPDATE p SET at = :payload.a", "\"2026-05-06T07:08:09Z\"", "1" }, "SELECT 1");
	}
	cr_expect_not_null(db.mysql, "%s", err.text);
	relmq__db_close(&db);
	db = own;
	(void) snprintf(sql, sizeof(sql), "DROP USER '%s'", database);
	run_sql(sql);
}

Test(sql_values, row_count_still_tells_of_the_statement_before)
{
	relmq__handler *h = NULL;
	char first[] = "INSERT IGNORE INTO t (n) VALUES (:payload.a)",
	     second[] = "INSERT INTO t (n, v) VALUES (:payload.b, ROW_COUNT())";
	relmq__statement statements[] = { { .sql = first }, { .sql = second } };
	const relmq__handler_settings s = { .statements = statements, .statement_count = 2 };
	cr_assert_eq(relmq__handler_sql_open(&h, &s, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(run_with(h, "{\"a\":1,\"b\":2}"), RELMQ_DONE);
	cr_expect_eq(run_with(h, "{\"a\":1,\"b\":3}"), RELMQ_DONE);
	expect_rows("SELECT v FROM t WHERE n > 1 ORDER BY n", "1\n0");
	relmq__handler_close(h);
}

Test(sql_values, a_merged_insert_hides_no_changed_value)
{
	relmq__handler *h = open_handler("INSERT IGNORE INTO p VALUES (:payload.a)");
	relmq_delivery *ds[100];
	size_t ran = 0;
	run_sql("CREATE TABLE p (c CHAR(2) PRIMARY KEY)");
	for (size_t i = 0; i < COUNT(ds); i++) /* the duplicates fill MariaDB's list of warnings */
		ds[i] = i + 1 < COUNT(ds) ? deliver("7", "{}", BYTES("{\"a\":1}"))
		                          : deliver("7", "{}", BYTES("{\"a\":123}"));
	cr_expect_neq(run_together(h, ds, COUNT(ds), &ran), RELMQ_DONE); /* MySQL keeps them all, and rejects */
	cr_expect_eq(run_together(h, ds, 10, &ran), RELMQ_DONE);
	cr_expect_eq(ran, 10);
	for (size_t i = 0; i < COUNT(ds); i++)
		relmq__delivery_free(ds[i]);
	relmq__handler_close(h);
}
