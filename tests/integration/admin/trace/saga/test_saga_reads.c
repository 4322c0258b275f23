/* test_saga_reads.c - list, show, trace and the rule, on rows that the test writes: odd ones, damaged ones and many. */
#include "integration/admin/trace/saga/rig.h"
#include "records/saga/transitions.h"
#include "records/waiting/failure_table.h"
#include "support/env/testreads.h"

#define INSERT "INSERT INTO message_saga (plan, progress, history, payload, id, name, state, state_at)"

static void open_env(void)
{
	env_open(&e);
	env_config(&e, "\"alerts\":{}");
}

static void close_env(void)
{
	env_close(&e);
}

TestSuite(saga_reads, .init = open_env, .fini = close_env, .timeout = 180);

static void write_saga(const char *id, const char *name, relmq__saga_state state, int age_minutes)
{
	env_sql(&e, INSERT " VALUES ('{}', '{}', '[]', '', '%s', '%s', %d, NOW(6) - INTERVAL %d MINUTE)", id, name,
	    (int) state, age_minutes);
}

Test(saga_reads, a_list_begins_with_what_needs_a_person, QUICK)
{
	RELMQ(0, "saga", "list");
	SHOWS("no saga found\n");
	write_saga("done-old", "a", RELMQ__SAGA_DONE, 90);
	write_saga("done-new", "b", RELMQ__SAGA_DONE, 1);
	write_saga("in-time", "a", RELMQ__SAGA_RUNNING, 1);
	write_saga("too-late", "a", RELMQ__SAGA_RUNNING, 9);
	write_saga("stuck-new", "a", RELMQ__SAGA_STUCK, 1);
	write_saga("stuck-old", "b", RELMQ__SAGA_STUCK, 9);
	env_sql(&e, "UPDATE message_saga SET due_at = state_at + INTERVAL 5 MINUTE WHERE state = 1");
	RELMQ(0, "saga", "list");
	SHOWS("stuck-old  b     STUCK      9m", "stuck-new", "too-late", "in-time", "done-new", "done-old");
	LACKS("more");
	RELMQ(0, "saga", "list", "--stuck", "--saga", "a", "--json");
	SHOWS("[{\"id\":\"stuck-new\"", "too-late", "\"overdue\":true,\"key\":null}],\"more\":false}");
	RELMQ(0, "saga", "list", "--state=DONE", "--limit", "1");
	SHOWS("REASON\ndone-new", "more sagas match");
	LACKS("done-old");
	RELMQ(0, "status", "--json");
	SHOWS("\"sagas\":[{\"saga\":\"a\",\"running\":");
}

Test(saga_reads, odd_and_damaged_rows_stay_text)
{
	static char id[] = "-订/'\033[2J";
	write_saga("-订/''\033[2J", "a", RELMQ__SAGA_STUCK, 0);
	env_sql(&e,
	    "UPDATE message_saga SET reason = id, business_key = X'ff00', plan = '{\"steps\":[1]}',"
	    " history = JSON_ARRAY(7, JSON_OBJECT('event', 'new', 'reason', reason))");
	RELMQ(0, "saga", "list");
	RELMQ(0, "saga", "show", "--", id);
	SHOWS("key \\xff\\x00", "(-订/'\\x1b[2J)", "relmq saga retry --saga a --config /", ".json -- $'-");
	RELMQ(0, "saga", "show", "--json", "--", id);
	SHOWS("\"key\":\"0x");
	RELMQ(1, "saga", "show", "\033[2J");
	RELMQ(1, "status", "--problems");
	env_sql(&e, "UPDATE message_saga SET plan = '{', history = ''");
	RELMQ(0, "trace", "--json", "--", "-订/");
	SHOWS("is damaged", "\"state\":\"stuck\"", "\"saga\":\"a\"");
	REFUSED(1, "damaged", "saga", "retry", "--", id);
}

Test(saga_reads, an_answered_command_does_not_wait_for_a_retry)
{
	env_sql(&e, "INSERT INTO message_failure (consumer, msg_id, queue, state) VALUES ('c', 'a', 'q', %d)",
	    (int) RELMQ__FAILURE_ANSWERED);
	RELMQ(0, "trace", "a");
	SHOWS("now: a (c) was given up and not parked");
}

Test(saga_reads, bad_usage_and_a_missing_table_take_one_line)
{
	char too_long[RELMQ__SAGA_ID_MAX + 2] = "";
	REFUSED(2, "list, show, retry, skip or undo", "saga");
	REFUSED(2, "one ID", "saga", "retry");
	REFUSED(2, "one ID", "saga", "skip", "a", "b");
	REFUSED(2, "one ID", "saga", "show", memset(too_long, 'x', RELMQ__SAGA_ID_MAX + 1));
	REFUSED(2, "no ID", "saga", "list", "a");
	REFUSED(2, "no such option here: --stuck", "saga", "retry", "--stuck");
	REFUSED(2, "--saga needs a value", "saga", "list", "--saga");
	REFUSED(2, "--saga takes", "saga", "list", "--saga=");
	REFUSED(2, "--limit takes", "saga", "list", "--limit=-1");
	REFUSED(2, "--state takes", "saga", "list", "--state", "new");
	REFUSED(2, "not both", "saga", "list", "--state", "done", "--stuck");
	REFUSED(1, "has no saga with the id a", "saga", "undo", "a");

	env_sql(&e, "DROP TABLE message_saga");
	REFUSED(1, "relmq migrate", "saga", "list");
	RELMQ(1, "trace", "a");
	LACKS("saga");
	cr_expect_eq(problem_answer(&e, "saga-stuck", NULL), NO);
	env_config(&e,
	    "\"sagas\":[{\"name\":\"a\",\"queue\":\"%s\",\"steps\":[{\"name\":\"b\",\"command\":\"c\",\"undo\":\"d\"}]}]",
	    e.queue);
	cr_expect_eq(problem_answer(&e, "saga-stuck", NULL), NOT_KNOWN);
	problem_says("relmq migrate");
}

Test(saga_reads, no_command_scans_the_table)
{
	static char *const commands[][5] = { { "saga", "list" }, { "saga", "list", "--stuck" },
		{ "saga", "list", "--state=done", "--saga=a" }, { "saga", "show", "m/7" }, { "trace", "m/7/a/stock" },
		{ "trace", "m/" }, { "trace", "--key=k" } };
	env_sql(&e,
	    "INSERT INTO message_saga (plan, progress, history, payload, business_key, name, id, state, due_at)"
	    " WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 149)"
	    " SELECT '{}', '{}', '[]', '', 'k', 'a', CONCAT('m/', x.i * 150 + y.i), ELT(1 + y.i MOD 3, 1, 3, 4),"
	    " IF(y.i MOD 3 = 0, NOW(6) - INTERVAL 1 HOUR, NULL) FROM n x, n y");
	RELMQ(0, "trace", "m/7"); /* MySQL also counts what it reads of its dictionary when it first opens a table */
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		int64_t before = rows_read(&e);
		run_relmq(0, commands[i]);
		cr_expect_lt(rows_read(&e) - before, 1000, "command %zu", i);
	}
	SHOWS("only 20 sagas are shown");
	int64_t before = rows_read(&e);
	cr_expect_eq(problem_answer(&e, "saga-stuck", "a"), YES);
	cr_expect_lt(rows_read(&e) - before, 6000);
	problem_says("at least 2000");
	cr_expect_eq(problem_answer(&e, "saga-stuck", ""), NOT_KNOWN, "other kinds may be overdue too");
}
