/* test_sql_batches.c - the sql kind and many messages, on a real server: a batch writes the same as its
 * messages one by one, each type has statements of its own, and all are checked before the first message. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "support/handlers/testsql.h"

TestSuite(sql_handler, .init = sql_open, .fini = sql_close, .timeout = 60);

/* --- batches ---------------------------------------------------------------------------------- */

/* Runs all deliveries as a worker does, in as many calls as needed. */
static relmq_verdict handle_batch(relmq__handler *h, relmq_delivery **ds, size_t n, size_t *steps)
{
	relmq_verdict verdict = RELMQ_DONE;
	*steps = 0;
	for (size_t ran = 0; n > 0 && verdict == RELMQ_DONE; ds += ran, n -= ran) {
		verdict = run_together(h, ds, n, &ran);
		cr_assert(verdict != RELMQ_DONE || (ran > 0 && ran <= n));
		*steps += 1;
	}
	return verdict;
}

static const char batch_sql[] =
    "INSERT IGNORE INTO r (id, price, note, body) VALUES (:msg_id, :payload.price, :payload.note, "
    ":payload)"
    " ON DUPLICATE KEY UPDATE hits = hits + 1, price = VALUES(price); -- note";

static void create_batch_table(void)
{
	run_sql("DROP TABLE IF EXISTS r");
	run_sql("CREATE TABLE r (seq INT AUTO_INCREMENT PRIMARY KEY, id VARBINARY(255) UNIQUE,"
	        " price DECIMAL(10,2), note VARCHAR(50) CHARACTER SET utf8mb4, body LONGBLOB, hits "
	        "INT DEFAULT 1)");
}

static relmq_delivery *batch_message(size_t i, size_t padding)
{
	char id[32];
	relmq__buf body = { 0 };
	(void) snprintf(id, sizeof(id), "id-%zu", i % 90); /* some come twice */
	relmq__buf_addf(&body, "{\"price\":%zu.10,\"note\":\"it's \\\\ \xf0\x9f\x98\x80 %zu\"%s,\"pad\":\"", i, i,
	    i % 7 == 0 ? ",\"x\":null" : "");
	for (size_t n = 0; n < padding; n++)
		relmq__buf_add(&body, "p", 1);
	relmq__buf_adds(&body, "\"}");
	relmq_delivery *d = deliver(id, "{}", body.data, body.len);
	relmq__buf_free(&body);
	return d;
}

static void table_checksum(char *out, size_t size)
{
	MYSQL_RES *res = NULL;
	static const char sql[] = "SELECT COUNT(*), SUM(hits), SUM(CRC32(CONCAT_WS('|', id, price, note, body, hits)))"
	                          " FROM r";
	cr_assert_eq(relmq__db_askf(&db, &res, &err, "%s", sql), RELMQ_OK, "%s", err.text);
	MYSQL_ROW row = mysql_fetch_row(res);
	(void) snprintf(out, size, "%s|%s|%s", row[0], row[1], row[2]);
	mysql_free_result(res);
}

static void expect_batch_equals_singles(size_t count, size_t padding, size_t statements)
{
	char singly[100], together[100];
	size_t steps = 0;
	relmq__handler *h = open_handler(batch_sql);
	relmq_delivery *ds[200];
	create_batch_table();
	for (size_t i = 0; i < count; i++) {
		ds[i] = batch_message(i, padding);
		cr_expect_eq(h->ops->run(h, ds[i], &db, &scratch), RELMQ_DONE, "%s", ds[i]->reason);
	}
	table_checksum(singly, sizeof(singly));
	create_batch_table();
	cr_expect_eq(handle_batch(h, ds, count, &steps), RELMQ_DONE);
	table_checksum(together, sizeof(together));
	cr_expect_str_eq(together, singly); /* the same effects */
	cr_expect_eq(steps, statements);
	for (size_t i = 0; i < count; i++)
		relmq__delivery_free(ds[i]);
	relmq__handler_close(h);
}

Test(sql_handler, batch_writes_what_singles_write, QUICK)
{
	expect_batch_equals_singles(1, 10, 1);
	expect_batch_equals_singles(100, 300, 1);
}

Test(sql_handler, batch_is_split_by_bytes)
{
	expect_batch_equals_singles(100, 50000, 10); /* 100 KB each, in hex; 1 MiB a statement */
}

Test(sql_handler, batch_fails_as_a_whole)
{
	relmq__handler *h = open_handler("INSERT INTO t (n, v) VALUES (:payload.n, :msg_id)");
	relmq_delivery *ds[] = { deliver("a", "{}", BYTES("{\"n\":1}")), deliver("b", "{}", BYTES("{\"n\":1}")),
		deliver("c", "{}", BYTES("{\"n\":")) };
	size_t steps;
	run_sql("START TRANSACTION");
	cr_expect_eq(handle_batch(h, ds, 2, &steps), RELMQ_RETRY);
	cr_expect_eq(mysql_errno(db.mysql), 1062);
	run_sql("ROLLBACK");
	cr_expect_eq(handle_batch(h, ds + 1, 2, &steps), RELMQ_REJECT);
	cr_expect(!ds[1]->worker.isolated && ds[2]->worker.isolated);
	expect_rows("SELECT COUNT(*) FROM t", "0");
	for (size_t i = 0; i < 3; i++)
		relmq__delivery_free(ds[i]);
	relmq__handler_close(h);
}

/* --- types of messages ------------------------------------------------------------------------ */

/* Orders are placed, renamed and dropped; a view changes nothing. */
static relmq__handler *open_by_type(void)
{
	static char place[] = "INSERT INTO t (n, v) VALUES (:payload.n, :payload.v)",
	            rename[] = "UPDATE t SET v = :payload.v WHERE n = :payload.n",
	            drop[] = "DELETE FROM t WHERE n = :payload.n", log[] = "INSERT INTO t (b) VALUES (:type)";
	static char renamed[] = "renamed", dropped[] = "dropped", viewed[] = "viewed", placed[] = "placed", any[] = "";
	static relmq__statement on_placed[] = { { .sql = place } }, on_renamed[] = { { .sql = rename } },
	                        on_dropped[] = { { .sql = drop }, { .sql = log } };
	static relmq__handler_case when[] = { { renamed, any, any, on_renamed, 1 },
		{ dropped, any, any, on_dropped, 2 }, { viewed, any, any, NULL, 0 },
		{ placed, any, any, on_placed, 1 } };
	const relmq__handler_settings s = { .when = when, .when_count = 4 };
	relmq__handler *h = NULL;
	cr_assert_eq(relmq__handler_sql_open(&h, &s, &err), RELMQ_OK, "%s", err.text);
	return h;
}

static relmq_delivery *deliver_typed(const char *type, const char *body)
{
	relmq_delivery *d = deliver("id", "{}", body, strlen(body));
	d->msg->props.type = amqp_cstring_bytes(type);
	return d;
}

/* Only neighbours of one type share a statement, so the effects equal those of single runs. */
Test(sql_handler, batch_of_several_types_keeps_its_order)
{
	relmq__handler *h = open_by_type();
	size_t steps;
	relmq_delivery *ds[] = { deliver_typed("placed", "{\"n\":1,\"v\":\"a\"}"),
		deliver_typed("placed", "{\"n\":2,\"v\":\"b\"}"), deliver_typed("renamed", "{\"n\":1,\"v\":\"c\"}"),
		deliver_typed("viewed", ""), deliver_typed("dropped", "{\"n\":2}"),
		deliver_typed("placed", "{\"n\":2,\"v\":\"d\"}"), deliver_typed("placed", "{\"n\":9,\"v\":\"e\"}") };
	cr_expect_eq(handle_batch(h, ds, 7, &steps), RELMQ_DONE);
	cr_expect_eq(steps, 1);
	expect_rows("SELECT n, v FROM t WHERE b IS NULL ORDER BY n", "1|c\n2|d\n9|e");
	expect_rows("SELECT b FROM t WHERE b IS NOT NULL", "dropped");
	for (size_t i = 0; i < 7; i++)
		relmq__delivery_free(ds[i]);
	relmq__handler_close(h);
}

Test(sql_handler, type_without_statements_is_rejected)
{
	static const char *const types[] = { "Placed", "placed ", "" };
	relmq__handler *h = open_by_type();
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
		char reason[64];
		size_t ran;
		relmq_delivery *d = deliver_typed(types[i], "{}");
		(void) snprintf(reason, sizeof(reason), "no statements for type \"%s\"", types[i]);
		cr_expect_neq(run_together(h, &d, 1, &ran), RELMQ_DONE);
		cr_expect_eq(h->ops->run(h, d, &db, &scratch), RELMQ_REJECT);
		cr_expect_str_eq(d->reason, reason);
		relmq__delivery_free(d);
	}
	relmq__handler_close(h);
}

/* --- asked before the first message ----------------------------------------------------------- */

static const struct {
	const char *sql;
	const char *why; /* NULL: the statement is valid */
} checks[] = {
	{ "INSERT INTO t (n, v) VALUES (:payload.n, ':x')", NULL },
	{ "INSERT IGNORE INTO t (v) VALUES (:type) ON DUPLICATE KEY UPDATE v = VALUES(v)", NULL },
	{ "UPDATE t SET v = CONCAT(:type, '?') WHERE n = :payload.n LIMIT 1", NULL },
	{ "DELETE FROM t WHERE n = :payload.n /* ? */", NULL },
	{ "SET @n = :payload.n", NULL },
	{ "DO SLEEP(:payload.n)", NULL },
	{ "CALL p(:payload.n)", NULL },
	{ "INSERT INTO nowhere VALUES (:msg_id)", "statement 1: error 1146: " },
	{ "INSERT INTO t (nope) VALUES (:msg_id)", "statement 1: error 1054: " },
	{ "INSERT INTO t (n, v) VALUES (:payload.n)", "statement 1: error 1136: " },
	{ "UPDATE t SET v = :type WHERE nope = 1", "statement 1: error 1054: " },
	{ "SELECT nofunction(:type)", "statement 1: error 1305: " },
	{ "INSERT INTO t (n) VALUE5 (:payload.n)", "statement 1: error 1064: syntax error near 'VALUE5 (?)'" },
	{ "INSERT INTO t (n) VALUES (?)", "statement 1: '?' stands for nothing here" },
};

Test(sql_handler, statements_are_checked_and_nothing_runs, QUICK)
{
	run_sql("CREATE PROCEDURE p (n INT) INSERT INTO t (n) VALUES (n)");
	for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++) {
		relmq__handler *h = open_handler(checks[i].sql);
		relmq_code code = h->ops->check(h, &db, &err);
		cr_expect_eq(code, checks[i].why != NULL ? RELMQ_ECONFIG : RELMQ_OK, "%s: %s", checks[i].sql, err.text);
		if (code != RELMQ_OK) {
			bool is_broken_table = err.native != 0 && err.native != ER_PARSE_ERROR;
			cr_expect_eq(err.flags, is_broken_table ? RELMQ_F_RETRY : RELMQ_F_FATAL, "%s", err.text);
			cr_expect_eq(strncmp(err.text, checks[i].why, strlen(checks[i].why)), 0, "%s", err.text);
		}
		relmq__handler_close(h);
	}
	expect_rows("SELECT COUNT(*) FROM t", "0");
}

/* Neither a lost connection nor the limit on prepared statements shows that a statement is wrong. */
Test(sql_handler, an_outage_is_no_wrong_statement)
{
	relmq__db other = { 0 };
	relmq__handler *h = open_handler("INSERT INTO nowhere VALUES (:msg_id)");
	cr_assert_eq(relmq__db_open(&other, &settings, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq__db_runf(&db, NULL, &err, "KILL %lu", mysql_thread_id(other.mysql)), RELMQ_OK);
	cr_expect_eq(h->ops->check(h, &other, &err), RELMQ_EDB, "%s", err.text);
	cr_expect(relmq__db_is_outage(other.class));
	relmq__db_close(&other);
	relmq__handler_close(h);
}

Test(sql_handler, refuses_bad_statements_by_number)
{
	relmq__handler *h = NULL;
	char s1[] = "DO 1", s2[] = "DO :nothing", any[] = "";
	relmq__statement statements[] = { { .sql = s1 }, { .sql = s2 } };
	relmq__handler_settings s = { .statements = statements, .statement_count = 2 };
	cr_expect_eq(relmq__handler_sql_open(&h, &s, &err), RELMQ_ECONFIG);
	cr_expect_eq(strncmp(err.text, "statement 2: unknown parameter :nothing", 39), 0, "%s", err.text);
	relmq__handler_case when = { s1, any, any, statements, 2 };
	s = (relmq__handler_settings){ .when = &when, .when_count = 1 };
	cr_expect_eq(relmq__handler_sql_open(&h, &s, &err), RELMQ_ECONFIG);
	cr_expect_eq(strncmp(err.text, "type \"DO 1\", statement 2: unknown", 33), 0, "%s", err.text);
	cr_expect_null(h);
}
