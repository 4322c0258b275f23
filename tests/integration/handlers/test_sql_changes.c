/* test_sql_changes.c - "changes": "required" on a real server: what counts as a change, and which statements may ask
 * for one. */
#include <criterion/criterion.h>
#include <string.h>

#include "support/handlers/testsql.h"
#include "support/outbox/testoutbox.h"

TestSuite(sql_changes, .init = sql_open, .fini = sql_close, .timeout = 60);

static relmq_code open_required(relmq__handler **h, const char *sql)
{
	relmq__statement statement = { .sql = (char *) (uintptr_t) sql, .changes = RELMQ__CHANGES_REQUIRED };
	const relmq__handler_settings s = { .statements = &statement, .statement_count = 1 };
	return relmq__handler_sql_open(h, &s, &err);
}

/* Runs the statement on a table with the one row (1, 'a'). */
static void expect_verdict(const char *sql, relmq_verdict verdict, const char *reason)
{
	relmq__handler *h = NULL;
	relmq_delivery *d = deliver("m", "{}", BYTES("{}"));
	cr_assert_eq(open_required(&h, sql), RELMQ_OK, "%s", err.text);
	run_sql("BEGIN");
	run_sql("INSERT INTO t (n, v) VALUES (1, 'a')");
	cr_expect_eq(h->ops->run(h, d, &db, &scratch), verdict, "%s", sql);
	if (reason != NULL)
		cr_expect_str_eq(d->reason, reason);
	run_sql("ROLLBACK");
	relmq__delivery_free(d);
	relmq__handler_close(h);
}

Test(sql_changes, what_counts_as_a_change, QUICK)
{
	run_sql("CREATE TABLE audit (n INT)");
	admin_sql(&(env){ .settings.mysql = settings }, /* with a binary log, MySQL asks for SUPER */
	    "CREATE TRIGGER audited AFTER UPDATE ON t FOR EACH ROW INSERT INTO audit VALUES (NEW.n)");
	expect_verdict("UPDATE t SET v = 'b'", RELMQ_DONE, NULL);
	expect_verdict("UPDATE t SET v = 'A'", RELMQ_DONE, NULL);
	expect_verdict("UPDATE t SET v = 'a'", RELMQ_RETRY, "statement 1 changed no row: UPDATE t SET v = ...");
	expect_verdict("UPDATE t SET v = 'b' WHERE n = 2", RELMQ_RETRY, NULL);
	expect_verdict("DELETE FROM t", RELMQ_DONE, NULL);
	expect_verdict("DELETE FROM t\nWHERE n = 2", RELMQ_RETRY, "statement 1 changed no row: DELETE FROM t...");
	expect_verdict("INSERT IGNORE INTO t (n) VALUES (2)", RELMQ_DONE, NULL);
	expect_verdict("INSERT IGNORE INTO t (n) VALUES (1)", RELMQ_RETRY, NULL);
	expect_verdict("INSERT INTO t (n) VALUES (1)", RELMQ_RETRY, NULL);
	expect_verdict("INSERT INTO t (v) SELECT v FROM t WHERE n = 2", RELMQ_RETRY, NULL);
	expect_verdict("INSERT INTO t (n) VALUES (2) ON DUPLICATE KEY UPDATE v = 'a'", RELMQ_DONE, NULL);
	expect_verdict("INSERT INTO t (n) VALUES (1) ON DUPLICATE KEY UPDATE v = 'b'", RELMQ_DONE, NULL);
	expect_verdict("INSERT INTO t (n) VALUES (1) ON DUPLICATE KEY UPDATE v = 'a'", RELMQ_RETRY, NULL);
	expect_verdict("REPLACE INTO t (n, v) VALUES (1, 'a')", RELMQ_DONE, NULL);
}

/* Merged, the two messages would count two changed rows, both for the first. */
Test(sql_changes, each_message_of_a_batch_has_its_own_count)
{
	relmq__handler *h = NULL;
	size_t ran = 0;
	relmq_delivery *ds[] = { deliver("1", "{}", BYTES("b")), deliver("2", "{}", BYTES("b")) };
	run_sql("INSERT INTO t (n, v) VALUES (1, 'a')");
	cr_assert_eq(
	    open_required(&h, "INSERT INTO t (n, v) VALUES (1, :payload) ON DUPLICATE KEY UPDATE v = 'b'"), RELMQ_OK);
	cr_expect_eq(run_together(h, ds, 2, &ran), RELMQ_RETRY);
	cr_expect(!ds[0]->worker.isolated && ds[1]->worker.isolated);
	relmq__delivery_free(ds[0]);
	relmq__delivery_free(ds[1]);
	relmq__handler_close(h);
}

Test(sql_changes, without_batches_a_message_stops_before_what_no_rollback_undoes)
{
	char check[] = "UPDATE t SET v = :payload", effect[] = "INSERT INTO journal VALUES (ROW_COUNT())";
	relmq__statement statements[] = { { .sql = check, .changes = RELMQ__CHANGES_REQUIRED }, { .sql = effect } };
	const relmq__handler_settings s = { .statements = statements, .statement_count = 2, .unbatched = true };
	relmq__handler *h = NULL;
	relmq_delivery *d = deliver("m", "{}", BYTES("b"));
	run_sql("CREATE TEMPORARY TABLE journal (changed INT PRIMARY KEY) ENGINE = MyISAM");
	cr_assert_eq(relmq__handler_sql_open(&h, &s, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(h->ops->run(h, d, &db, &scratch), RELMQ_RETRY);
	cr_expect_eq(number("SELECT COUNT(*) FROM journal"), 0);
	run_sql("INSERT INTO t (n, v) VALUES (1, 'a')");
	cr_expect_eq(h->ops->run(h, d, &db, &scratch), RELMQ_DONE, "%s", d->reason);
	cr_expect_eq(number("SELECT MIN(changed) FROM journal"), 1);
	relmq__delivery_free(d);
	relmq__handler_close(h);
}

Test(sql_changes, statements_without_a_count_are_refused, QUICK)
{
	static const struct {
		const char *sql;
		relmq_code code;
	} all[] = {
		{ "CALL reserve(1)", RELMQ_ECONFIG },
		{ "SELECT n INTO @n FROM t FOR UPDATE", RELMQ_ECONFIG },
		{ "(SELECT n FROM t) FOR UPDATE", RELMQ_ECONFIG },
		{ "SET @v = REPLACE('a', 'a', 'b')", RELMQ_ECONFIG },
		{ "WITH c AS (SELECT 1) SELECT REPLACE('a', 'a', 'b') FROM c", RELMQ_ECONFIG },
		{ "DELETE FROM t RETURNING n", RELMQ_ECONFIG },
		{ "WITH ((( 'open", RELMQ_ECONFIG },
		{ "/* CALL */ update t SET `returning` = 'RETURNING'", RELMQ_OK },
		{ "UPDATE t SET t.returning = :payload.returning", RELMQ_OK },
		{ "WITH c AS (SELECT 1 AS n) UPDATE t JOIN c USING (n) SET v = 'b'", RELMQ_OK },
	};
	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		relmq__handler *h = NULL;
		cr_expect_eq(open_required(&h, all[i].sql), all[i].code, "%s", all[i].sql);
		relmq__handler_close(h);
	}
}
