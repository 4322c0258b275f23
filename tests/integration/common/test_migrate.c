/* test_migrate.c - schema migration on a real server: repeated, concurrent, interrupted,
 * and refused. */
#include <criterion/criterion.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "schema/migrate.h"
#include "schema/schema.h"
#include "support/env/testdb.h"

enum { CALLERS = 4 };
enum { REBUILDS_S = 600 }; /* for a test that builds the whole schema once for each statement */

TestSuite(migrate, .init = create_database, .fini = drop_database, .timeout = 60);

static bool has(const char *table, const char *column)
{
	bool there = false;
	cr_assert_eq(relmq__schema_has(&db, table, column, &there, &err), RELMQ_OK, "%s", err.text);
	return there;
}

static relmq__migrated migrate_to(int target)
{
	relmq__migrated done;
	cr_assert_eq(relmq__migrate_to(&db, target, NULL, NULL, &done, &err), RELMQ_OK, "%s", err.text);
	return done;
}

static void expect_whole(void)
{
	cr_expect_eq(relmq__schema_check(&db, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(number("SELECT COUNT(*) FROM information_schema.tables"
	                    " WHERE table_schema = DATABASE()"),
	    33);
	cr_expect_eq(number("SELECT COUNT(*) FROM relmq_schema_addition"), relmq__additions.count);
	cr_expect(has("message_inbox", "payload_hash"));
	cr_expect_eq(number("SELECT COUNT(*) FROM outbox_lease WHERE expires_at < NOW(6)"), 16);
	cr_expect_eq(number("SELECT COUNT(*) FROM relmq_schema"), RELMQ__SCHEMA_BASE);
	cr_expect_eq(number("SELECT COUNT(*) FROM message_outbox_text"), 0);
	cr_expect_eq(number("SELECT COUNT(*) FROM message_parked_text"), 0);
}

Test(migrate, runs_once_and_then_has_nothing_to_do, QUICK)
{
	int from = -1;
	int to = -1;
	cr_assert_eq(relmq__migrate(&db, &from, &to, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(from, 0);
	cr_expect_eq(to, RELMQ__SCHEMA_BASE);
	expect_whole();
	cr_assert_eq(relmq__migrate(&db, &from, &to, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(from, RELMQ__SCHEMA_BASE);
	cr_expect_eq(to, RELMQ__SCHEMA_BASE);
	expect_whole();
}

typedef struct caller {
	pthread_t thread;
	relmq_code code;
	relmq__error err;
	int from, to;
} caller;

static void *migrate_as_one_of_many(void *arg)
{
	caller *c = arg;
	relmq__db own;
	c->code = relmq__db_open(&own, &settings, LOCK_WAIT_S, &c->err);
	if (c->code == RELMQ_OK)
		c->code = relmq__migrate(&own, &c->from, &c->to, &c->err);
	relmq__db_close(&own);
	return NULL;
}

Test(migrate, callers_at_once_take_turns)
{
	caller callers[CALLERS] = { 0 };
	int found_nothing = 0;
	for (int i = 0; i < CALLERS; i++)
		cr_assert_eq(pthread_create(&callers[i].thread, NULL, migrate_as_one_of_many, &callers[i]), 0);
	for (int i = 0; i < CALLERS; i++) {
		(void) pthread_join(callers[i].thread, NULL);
		cr_expect_eq(callers[i].code, RELMQ_OK, "%s", callers[i].err.text);
		cr_expect_eq(callers[i].to, RELMQ__SCHEMA_BASE);
		found_nothing += callers[i].from == 0;
	}
	cr_expect_eq(found_nothing, 1, "the migration ran %d times", found_nothing);
	expect_whole();
}

Test(migrate, refuses_a_newer_schema_with_one_line, QUICK)
{
	int from = 0;
	int to = 0;
	cr_assert_eq(relmq__migrate(&db, &from, &to, &err), RELMQ_OK, "%s", err.text);
	run_sql("INSERT INTO relmq_schema (version) VALUES (99)");
	cr_expect_eq(relmq__migrate(&db, &from, &to, &err), RELMQ_ESCHEMA);
	cr_expect_eq(from, 99);
	cr_expect_eq(to, 99);
	cr_expect_eq(err.flags, RELMQ_F_FATAL);
	cr_expect(strstr(err.text, database) != NULL && strstr(err.text, "version 99") != NULL &&
	        strstr(err.text, "install a newer relmq") != NULL,
	    "%s", err.text);
	cr_expect(strchr(err.text, '\n') == NULL);
	cr_expect_eq(relmq__schema_check(&db, &err), RELMQ_ESCHEMA);
	cr_expect_eq(err.flags, RELMQ_F_FATAL);
	cr_expect_eq(number("SELECT COUNT(*) FROM relmq_schema"), RELMQ__SCHEMA_BASE + 1);
}

Test(migrate, a_missing_schema_says_what_to_do)
{
	char expected[160];
	cr_expect_eq(relmq__schema_check(&db, &err), RELMQ_ESCHEMA);
	cr_expect_eq(err.flags, RELMQ_F_FATAL);
	(void) snprintf(expected, sizeof(expected), "database %s has no relmq schema: run `relmq setup`", database);
	cr_expect_str_eq(err.text, expected);
}

/* Runs the first `count` steps of a series, like a process that then dies. The steps are each migration's statements
 * and then its version row. `*version` is the last complete migration. False: no step is left. */
static bool run_first(const relmq__migrations *series, int count, int *version)
{
	*version = 0;
	for (int m = 0; m < series->count && (series != &relmq__versions || m < RELMQ__SCHEMA_BASE); m++) {
		const char *at = series->items[m].sql;
		for (const char *end; (end = strstr(at, ";\n")) != NULL; at = end + 2) {
			if (count-- == 0)
				return true;
			cr_assert_eq(
			    relmq__db_runf(&db, NULL, &err, "%.*s", (int) (end - at), at), RELMQ_OK, "%s", err.text);
		}
		if (count-- == 0)
			return true;
		*version = series->items[m].version;
		cr_assert_eq(
		    relmq__db_runf(&db, NULL, &err, "INSERT INTO %s (version) VALUES (%d)", series->table, *version),
		    RELMQ_OK, "%s", err.text);
	}
	return false;
}

static void empty_database(void)
{
	drop_database();
	create_database();
}

Test(migrate, a_crash_after_any_statement_is_mended_by_the_next_run, .timeout = REBUILDS_S)
{
	int count = 0;
	int version = 0;
	while (run_first(&relmq__versions, count, &version)) {
		int from = -1;
		int to = -1;
		cr_expect_eq(relmq__schema_check(&db, &err), RELMQ_ESCHEMA, "after %d", count);
		cr_expect(strstr(err.text, "run `relmq setup`") != NULL, "%s", err.text);
		cr_assert_eq(relmq__migrate(&db, &from, &to, &err), RELMQ_OK, "after %d: %s", count, err.text);
		cr_expect_eq(from, version);
		cr_expect_eq(to, RELMQ__SCHEMA_BASE);
		expect_whole();
		empty_database();
		count++;
	}
	cr_expect_gt(count, 8);
}

Test(migrate, a_second_run_keeps_existing_data)
{
	int from = 0;
	int to = 0;
	cr_assert_eq(relmq__migrate(&db, &from, &to, &err), RELMQ_OK, "%s", err.text);
	run_sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('k', 'p')");
	run_sql("UPDATE outbox_lease SET owner = 'me', epoch = 7 WHERE shard = 3");
	run_sql("DELETE FROM relmq_schema");
	cr_assert_eq(relmq__migrate(&db, &from, &to, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(number("SELECT COUNT(*) FROM message_outbox"), 1);
	cr_expect_eq(number("SELECT epoch FROM outbox_lease WHERE owner = 'me'"), 7);
}

static void migrate_without_additions(void)
{
	int version = 0;
	cr_assert(!run_first(&relmq__versions, INT_MAX, &version));
}

Test(migrate, programs_need_all_additions_and_accept_unknown_ones)
{
	migrate_without_additions();
	cr_expect_eq(relmq__schema_check(&db, &err), RELMQ_ESCHEMA);
	cr_expect_eq(relmq__schema_check_version(&db, false, &err), RELMQ_OK, "%s", err.text);
	cr_expect(!has("message_inbox", "payload_hash"));
	cr_expect(!has("relmq_schema_addition", "version"));
	cr_expect_eq(migrate_to(RELMQ__SCHEMA_BASE).additions.to, relmq__additions.count);
	cr_expect_eq(number("SELECT MAX(version) FROM relmq_schema"), 6);
	run_sql("INSERT INTO relmq_schema_addition (version) VALUES (999)");
	cr_expect_eq(relmq__schema_check(&db, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(migrate_to(RELMQ__SCHEMA_BASE).additions.to, 999);
}

Test(migrate, a_crash_in_an_addition_is_mended_by_the_next_run, .timeout = REBUILDS_S)
{
	bool more = true;
	for (int count = 0; more; count++) {
		int applied = 0;
		migrate_without_additions();
		more = run_first(&relmq__additions, count, &applied);
		cr_expect_eq(relmq__schema_check_version(&db, false, &err), RELMQ_OK, "%s", err.text);
		cr_expect_eq(migrate_to(RELMQ__SCHEMA_BASE).additions.from, applied);
		expect_whole();
		empty_database();
	}
}

static int64_t columns_of_ready(void)
{
	return number("SELECT COUNT(*) FROM information_schema.statistics WHERE table_schema = DATABASE()"
	              " AND table_name = 'message_outbox' AND index_name = 'ready'");
}

Test(migrate, a_version_that_ends_older_programs_is_applied_only_when_asked)
{
	cr_expect_eq(migrate_to(RELMQ__SCHEMA_BASE).versions.to, 6);
	cr_expect_eq(columns_of_ready(), 4);
	cr_expect_eq(migrate_to(7).versions.to, 7);
	cr_expect_eq(columns_of_ready(), 5);
	cr_expect_eq(migrate_to(RELMQ__SCHEMA_BASE).versions.to, 7);
	run_sql("DELETE FROM relmq_schema WHERE version = 7"); /* as after a kill before the version's row */
	cr_expect_eq(migrate_to(7).versions.to, 7);
	cr_expect_eq(relmq__schema_check(&db, &err), RELMQ_OK, "%s", err.text);
}
