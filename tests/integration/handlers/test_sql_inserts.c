/* test_sql_inserts.c - which handlers only add rows, so that their batches lock nothing of the application. */
#include <criterion/criterion.h>

#include "support/handlers/testsql.h"
#include "support/outbox/testoutbox.h"

TestSuite(sql_inserts, .init = sql_open, .fini = sql_close);

typedef enum kind { ADDS, LOCKS, OTHER } kind;

#define PARENT "INSERT INTO t (n) VALUES (:payload.n)"
#define CHILD  "INSERT INTO child VALUES (:payload.n)"

static const struct {
	kind kind;
	const char *first, *second, *other_type;
} handlers[] = {
	{ ADDS, .first = PARENT },
	{ ADDS, .first = "/* x */ insert `t`(v) value (CONCAT(:payload.select, 'f(', NOW(6))), (:header.update);" },
	{ ADDS, .first = PARENT, .second = "INSERT INTO child VALUES (LAST_INSERT_ID())" },
	{ LOCKS, .first = CHILD },
	{ LOCKS, .first = PARENT, .other_type = CHILD },
	{ LOCKS, .first = "INSERT INTO tree VALUES (1, 2)" },
	{ LOCKS, .first = "INSERT INTO shown VALUES (1)" },
	{ LOCKS, .first = "INSERT INTO `with trigger` VALUES (1)", .second = PARENT },
	{ OTHER, .first = PARENT " ON DUPLICATE KEY UPDATE v = 1" },
	{ OTHER, .first = PARENT, .other_type = "DELETE FROM t" },
	{ OTHER, .first = "UPDATE t SET v = 1", .second = PARENT },
	{ OTHER, .first = "INSERT IGNORE INTO t (n) VALUES (1)" },
	{ OTHER, .first = "REPLACE INTO t (n) VALUES (1)" },
	{ OTHER, .first = "INSERT INTO t (n) SELECT n AS value FROM child" },
	{ OTHER, .first = "INSERT INTO t (n) VALUES ((SELECT MAX(n) FROM child))" },
	{ OTHER, .first = "INSERT INTO t (n) VALUES (ABS(f ()))" },
	{ OTHER, .first = "INSERT INTO t (n) VALUES (`f`())" },
};

static kind kind_of(const char *first, const char *second, const char *other_type)
{
	relmq__handler *h = NULL;
	char type[] = "other", any[] = "";
	relmq__statement all[] = { { .sql = (char *) (uintptr_t) first }, { .sql = (char *) (uintptr_t) second },
		{ .sql = (char *) (uintptr_t) other_type } };
	relmq__handler_case when = { .type = type,
		.exchange = any,
		.routing_key = any,
		.statements = all + 2,
		.statement_count = other_type != NULL };
	const relmq__handler_settings s = {
		.statements = all, .statement_count = second != NULL ? 2 : 1, .when = &when, .when_count = 1
	};
	cr_assert_eq(relmq__handler_sql_open(&h, &s, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(h->ops->check(h, &db, &err), RELMQ_OK, "%s: %s", first, err.text);
	kind found = !h->only_inserts ? OTHER : h->inserts_lock_rows ? LOCKS : ADDS;
	relmq__handler_close(h);
	return found;
}

Test(sql_inserts, statements_and_tables_show_what_may_be_locked, QUICK)
{
	env e = { .settings.mysql = settings }; /* with a binary log, MySQL asks for SUPER */
	run_sql("CREATE TABLE child (n INT, FOREIGN KEY (n) REFERENCES t (n))");
	run_sql("CREATE TABLE tree (n INT PRIMARY KEY, up INT, FOREIGN KEY (up) REFERENCES tree (n))");
	run_sql("CREATE TABLE `with trigger` (n INT)");
	admin_sql(&e, "CREATE TRIGGER added AFTER INSERT ON `with trigger` FOR EACH ROW UPDATE t SET v = 1");
	admin_sql(&e, "CREATE TRIGGER deleted AFTER DELETE ON t FOR EACH ROW DO 0");
	run_sql("CREATE VIEW shown AS SELECT n FROM t");
	admin_sql(&e, "CREATE FUNCTION f () RETURNS INT DETERMINISTIC RETURN 1");
	for (size_t i = 0; i < sizeof(handlers) / sizeof(handlers[0]); i++)
		cr_expect_eq(kind_of(handlers[i].first, handlers[i].second, handlers[i].other_type), handlers[i].kind,
		    "%zu: %s", i, handlers[i].first);
	relmq__buf_addf(&scratch, "INSERT INTO `%s`.child VALUES (1)", database);
	cr_expect_eq(kind_of(scratch.data, NULL, NULL), LOCKS);
	cr_expect_eq(kind_of(PARENT, scratch.data, NULL), ADDS);
}
