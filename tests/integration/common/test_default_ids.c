/* test_default_ids.c - the ids that the outbox's default gives, and the migration that brings that default. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mq/connection.h" /* before the global `err` of testdb.h, which its parameters would shadow */
#include "schema/migrate.h"
#include "support/env/testdb.h"
#include "support/env/testenv.h"

#define INSERT     "INSERT INTO message_outbox (routing_key, payload) "
#define THREE_ROWS INSERT "VALUES (1, 1), (2, 2), (3, 3)"
#define IS_VERSION7 \
	"HEX(msg_id) REGEXP '^(3[0-9]|6[1-6]|2D){36}$' AND msg_id LIKE '________-____-7___-8___-____________'"
#define MS_OF_ID "CONV(REPLACE(LEFT(msg_id, 13), '-', ''), 16, 10)"

static char noted[256];

static void note(bool fixed, const char *line)
{
	cr_expect(fixed, "%s", line);
	(void) snprintf(noted, sizeof(noted), "%s", line);
}

static relmq_code migrate_on(relmq__db *session, relmq__error *error)
{
	relmq__migrated done;
	noted[0] = '\0';
	return relmq__migrate_to(session, RELMQ__SCHEMA_BASE, NULL, note, &done, error);
}

static void migrate(void)
{
	cr_assert_eq(migrate_on(&db, &err), RELMQ_OK, "%s", err.text);
}

static void begin(void)
{
	create_database();
	migrate();
}

TestSuite(default_ids, .init = begin, .fini = drop_database, .timeout = 120);

static void run_on(relmq__db *session, const char *sql)
{
	cr_assert_eq(relmq__db_runf(session, NULL, &err, "%s", sql), RELMQ_OK, "%s: %s", sql, err.text);
}

/* The outbox has so many rows, and each has an id of its own with the time of its INSERT. Empties the outbox. */
static void expect_ids(int64_t rows, const char *after)
{
	cr_expect_eq(number("SELECT COUNT(DISTINCT RIGHT(msg_id, 12)) FROM message_outbox WHERE " IS_VERSION7
	                    " AND " MS_OF_ID " = FLOOR(UNIX_TIMESTAMP(created_at) * 1000)"),
	    rows, "after %s", after);
	run_sql("DELETE FROM message_outbox");
}

/* As 0.2.0 has left the database, with this default. */
static void go_back(const char *fallback)
{
	cr_assert_eq(
	    relmq__db_runf(&db, NULL, &err, "ALTER TABLE message_outbox ALTER msg_id SET DEFAULT %s", fallback),
	    RELMQ_OK, "%s", err.text);
	run_sql("DELETE FROM relmq_schema_addition WHERE version >= 9");
}

Test(default_ids, differ_in_each_row_of_a_statement, QUICK)
{
	run_sql(INSERT "WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 50)"
	               " SELECT 'q', '' FROM n a, n b");
	run_sql(
	    "INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES (DEFAULT, 'q', ''), (DEFAULT, 'q', '')");
	run_sql("PREPARE again FROM 'INSERT INTO message_outbox (routing_key, payload) VALUES (1, 1)'");
	run_sql("EXECUTE again");
	run_sql("EXECUTE again");
	expect_ids(2504, "several rows");
}

/* A server resolves the default when it opens the table, with the settings of the session that happens to do that. */
Test(default_ids, do_not_depend_on_the_session)
{
	static const char *const sessions[] = { "SET NAMES latin1", "SET NAMES binary", "SET NAMES sjis",
		"SET character_set_connection = utf16", "SET collation_connection = utf8mb4_turkish_ci",
		"SET time_zone = '-11:30'", "SET sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES,NO_UNSIGNED_SUBTRACTION'",
		"SET sql_mode = '' /*M! , sql_mode = 'ORACLE,EMPTY_STRING_IS_NULL' */",
		"SET timestamp = 2147483000.999" };
	for (size_t i = 0; i < sizeof(sessions) / sizeof(sessions[0]); i++) {
		relmq__db writer = { 0 };
		cr_assert_eq(relmq__db_open(&writer, &settings, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
		run_on(&writer, sessions[i]);
		run_on(&writer, THREE_ROWS);
		cr_expect_eq(mysql_warning_count(writer.mysql), 0, "%s", sessions[i]);
		run_on(&writer, "RENAME TABLE message_outbox TO closed, closed TO message_outbox");
		run_on(&writer, THREE_ROWS);
		relmq__db_close(&writer);
		run_sql(THREE_ROWS);
		expect_ids(9, sessions[i]);
	}
}

/* With a binary log, a trigger needs a global right. */
static void open_admin(relmq__db *admin)
{
	static relmq__mysql_settings as_admin;
	as_admin = settings;
	as_admin.user = "relmq_admin";
	as_admin.password = getenv("RELMQ_MYSQL_ADMIN_PASSWORD");
	cr_assert_eq(relmq__db_open(admin, &as_admin, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
}

static MYSQL_RES *ask(relmq__db *session, const char *sql)
{
	MYSQL_RES *res;
	cr_assert_eq(relmq__db_askf(session, &res, &err, "%s", sql), RELMQ_OK, "%s: %s", sql, err.text);
	return res;
}

/* A replica that ran the statement again would make other ids. MySQL has a binary log by default, and MariaDB has none:
 * test_replica.py is for that server. */
Test(default_ids, a_mixed_binary_log_has_rows_and_no_statement)
{
	enum { EVENT_TYPE = 2 };
	relmq__db admin = { 0 };
	char events[400];
	int rows = 0;
	if (number("SELECT @@log_bin") == 0) {
		cr_expect(db.is_mariadb);
		return;
	}
	open_admin(&admin);
	run_on(&admin, "SET binlog_format = MIXED");
	run_on(&admin, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"); /* or rows are logged anyway */
	bool renamed = !db.is_mariadb && mysql_get_server_version(db.mysql) >= 80200;
	MYSQL_RES *res = ask(&admin, renamed ? "SHOW BINARY LOG STATUS" : "SHOW MASTER STATUS");
	MYSQL_ROW row = mysql_fetch_row(res);
	(void) snprintf(events, sizeof(events), "SHOW BINLOG EVENTS IN '%s' FROM %s", row[0], row[1]);
	mysql_free_result(res);
	run_on(&admin, THREE_ROWS);
	run_on(&admin, INSERT "SELECT 'q', ''");
	for (res = ask(&admin, events); (row = mysql_fetch_row(res)) != NULL;)
		rows += strstr(row[EVENT_TYPE], "Write_rows") != NULL;
	mysql_free_result(res);
	cr_expect_eq(rows, 2);
	relmq__db_close(&admin);
}

Test(default_ids, reach_a_trigger_and_come_from_one)
{
	relmq__db admin = { 0 };
	open_admin(&admin);
	run_on(&admin, "CREATE TABLE orders (n INT)");
	run_on(&admin, "CREATE TRIGGER sends AFTER INSERT ON orders FOR EACH ROW " INSERT "VALUES ('q', NEW.n)");
	run_on(&admin, "CREATE TRIGGER sees BEFORE INSERT ON message_outbox FOR EACH ROW SET NEW.type = NEW.msg_id");
	relmq__db_close(&admin);
	run_sql("INSERT INTO orders VALUES (1), (2), (3)");
	run_sql(THREE_ROWS);
	cr_expect_eq(number("SELECT SUM(type = msg_id) FROM message_outbox"), 6);
	expect_ids(6, "triggers");
}

Test(default_ids, survive_a_dump_and_a_copy)
{
	MYSQL_RES *res = ask(&db, "SHOW CREATE TABLE message_outbox");
	run_sql("DROP TABLE message_outbox");
	run_sql(mysql_fetch_row(res)[1]);
	mysql_free_result(res);
	migrate();
	cr_expect_str_empty(noted);
	run_sql(THREE_ROWS);
	expect_ids(3, "a restore");
	static const char *const losses[] = { "ALTER TABLE message_outbox ALTER msg_id DROP DEFAULT",
		"DROP TABLE message_outbox" };
	for (size_t i = 0; i < sizeof(losses) / sizeof(losses[0]); i++) {
		run_sql(losses[i]);
		migrate();
		run_sql(THREE_ROWS);
		expect_ids(3, losses[i]);
	}
}

static int additions_missing(void)
{
	relmq__differences all;
	cr_assert_eq(relmq__schema_compare(&db, &relmq__versions, &all, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(all.count, 0);
	int missing = relmq__additions.count - all.additions;
	relmq__differences_free(&all);
	return missing;
}

Test(default_ids, status_tells_of_the_missing_addition)
{
	env e;
	env_open(&e);
	env_config(&e, "\"publisher\":{}");
	for (int lacks = 0; lacks <= 1; lacks++) {
		char *said = NULL;
		cr_expect_eq(env_run(&e, &said, "relmq", (char *[]){ "status", NULL }), 0);
		cr_expect_eq(strstr(said, "additions missing") != NULL, lacks, "%s", said);
		free(said);
		env_sql(&e, "DELETE FROM relmq_schema_addition WHERE version >= 9");
	}
	env_close(&e);
}

Test(default_ids, replace_only_the_default_of_earlier_releases)
{
	go_back("(UUID())");
	cr_expect_eq(additions_missing(), relmq__additions.count - 8);
	migrate();
	cr_expect_eq(additions_missing(), 0);
	cr_expect_str_empty(noted);
	run_sql(THREE_ROWS);
	expect_ids(3, "the upgrade");
	go_back("(CONCAT('eu-', UUID()))");
	migrate();
	cr_expect_not_null(strstr(noted, "msg_id keeps its default"), "%s", noted);
	run_sql(THREE_ROWS);
	cr_expect_eq(number("SELECT SUM(msg_id LIKE 'eu-%') FROM message_outbox"), 3);
	run_sql("ALTER TABLE message_outbox ALTER msg_id SET DEFAULT (UUID())"); /* the way back */
	migrate();
	run_sql(THREE_ROWS);
	cr_expect_eq(number("SELECT SUM(msg_id LIKE '________-____-1%') FROM message_outbox"), 3);
}
