/* test_quiet_faults.c - faults during which every program runs and no message fails: too few sessions, a
 * clock that went back, a locked row. */
#include "integration/admin/health/problems/rig.h"
#include "support/consumer/testconsumer.h"
#include "support/outbox/testoutbox.h"

static env e;
static proc consumer, second, relay;
static bool has_account;

static void configure(const char *alerts)
{
	env_config(&e,
	    "\"publisher\":{\"lease\":\"2s\"},\"consumer\":{\"report_interval\":\"100ms\",\"workers\":4,"
	    "\"queues\":[{\"queue\":\"%s\",\"handler\":" PLUGIN "}]},"
	    "\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"1h\"]}]},\"alerts\":{%s}",
	    e.queue, e.queue, alerts);
}

static void begin(void)
{
	consumer_open(&e, &(setup){ .tiers = "\"1h\"" });
	configure("");
}

static void on_account(const char *before, const char *after)
{
	char sql[256];
	(void) snprintf(sql, sizeof(sql), "%s '%.32s'@'%%' %s", before, e.name, after);
	admin_sql(&e, sql);
}

static void end(void)
{
	proc_kill(&consumer);
	proc_kill(&second);
	proc_kill(&relay);
	if (has_account)
		on_account("DROP USER", "");
	env_reopen_db(&e); /* ends an open transaction */
	consumer_close(&e);
}

TestSuite(quiet_faults, .init = begin, .fini = end, .timeout = 180);

#define expect_answer(name, wanted) cr_expect_eq(problem_answer(&e, name, NULL), wanted, "%s", problem_output)

static bool status_says(char *option, const char *text)
{
	char *said = NULL;
	(void) env_run(&e, &said, "relmq", (char *[]){ "status", option, NULL });
	bool found = strstr(said, text) != NULL;
	free(said);
	return found;
}

/* --- consumers ---------------------------------------------------------------------- */

Test(quiet_faults, a_consumer_that_stands_by_is_counted)
{
	consumer = consumer_start(&e, NULL);
	second = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, status_says("--json", "\"consumers\":2"));
	cr_expect_eq(proc_stop(&second, SOON_MS), 0);
	EVENTUALLY(SOON_MS, status_says("--json", "\"consumers\":1"));
}

static void configure_for_limited_account(void)
{
	char user[33];
	const relmq__mysql_settings ordinary = e.settings.mysql;
	(void) snprintf(user, sizeof(user), "%.32s", e.name);
	e.settings.mysql.user = user;
	configure("");
	e.settings.mysql = ordinary;
}

Test(quiet_faults, sessions_lacking)
{
	char sql[128];
	(void) snprintf(sql, sizeof(sql), "IDENTIFIED BY '%s' WITH MAX_USER_CONNECTIONS 2", e.settings.mysql.password);
	on_account("CREATE USER", sql);
	has_account = true;
	(void) snprintf(sql, sizeof(sql), "GRANT ALL ON %s.* TO", e.name);
	on_account(sql, "");
	configure_for_limited_account();
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM relmq_consumer WHERE report LIKE '%%1226%%'") == 1);
	problem_await(&e, "database-down", NULL, YES); /* a session is free while the threads take turns */
	problem_says("no session is left for this inspection");
	cr_expect_neq(problem_answer(&e, "no-consumer", NULL), YES);

	configure("");
	problem_begins(&e, "sessions-lacking", e.queue);
	problem_says("SELECT @@max_connections, @@max_user_connections;");
	problem_says("max_user_connections");
	EVENTUALLY(SOON_MS,
	    problem_answer(&e, "sessions-lacking", e.queue) == YES && strstr(problem_entry, "needs 3 more") != NULL);
	cr_expect_neq(problem_answer(&e, "no-consumer", NULL), YES);
	on_account("ALTER USER", "WITH MAX_USER_CONNECTIONS 0");
	problem_ends(&e, "sessions-lacking", e.queue);
}

/* --- a clock that went back: every stored time lies ahead --------------------------- */

#define AHEAD "NOW(6) + INTERVAL 5 MINUTE"

/* A relay that holds the shards below `shards`, and sends nothing. */
static void seem_alive(const char *owner, int shards, const char *locked)
{
	env_sql(&e,
	    "REPLACE INTO outbox_relay (owner, expires_at, report) VALUES ('%s', " AHEAD ", '{\"lease_ms\":600000,"
	    "\"breakers\":[],\"stats\":{\"broker_up\":1,\"blocked\":0},\"locked\":{%s}}')",
	    owner, locked);
	env_sql(&e, "UPDATE outbox_lease SET owner = '%s', expires_at = " AHEAD " WHERE shard < %d", owner, shards);
}

Test(quiet_faults, a_dead_relay_does_not_count_as_alive_after_the_clock_went_back)
{
	static const char *const reports[] = { "NULL", "'{\"lease_ms\":10000}'",
		"JSON_OBJECT('at_us', (UNIX_TIMESTAMP() + 290) * 1000000)" };
	seem_alive("dead", RELMQ__SHARDS, "");
	outbox_row(&e, "waits", e.queue, "created_at", AHEAD);
	expect_answer("no-relay", NO);
	for (size_t i = 0; i < sizeof(reports) / sizeof(reports[0]); i++) {
		env_sql(&e, "UPDATE outbox_relay SET report = %s", reports[i]);
		expect_answer("no-relay", YES);
		problem_says("clock has gone back");
	}
	seem_alive("new", 4, "");
	expect_answer("clock-behind", YES);
	problem_says("12 of 16 shards");
	cr_expect(status_says("--json", "\"free_shards\":12"));
	env_sql(
	    &e, "UPDATE outbox_lease SET owner = '' WHERE owner = 'dead'"); /* released before the clock went back */
	expect_answer("clock-behind", YES);
	seem_alive("new", RELMQ__SHARDS, "");
	expect_answer("clock-behind", NO);
}

Test(quiet_faults, a_report_from_the_future_is_not_of_a_live_consumer)
{
	env_sql(&e,
	    "INSERT INTO relmq_consumer VALUES ('dead', '%s', '{\"subscribed\":true,\"ready\":[null]}', " AHEAD
	    ", " AHEAD ")",
	    e.queue);
	problem_await(&e, "no-consumer", NULL, YES); /* not known if the broker counts the queue slowly */
	cr_expect(status_says("--json", "\"consumers\":[]"));
}

/* --- locked rows -------------------------------------------------------------------- */

static void old_row(const char *id, char key, int minutes)
{
	char values[64];
	(void) snprintf(values, sizeof(values), "'%c', NOW(6) - INTERVAL %d MINUTE", key, minutes);
	outbox_row(&e, id, e.queue, "business_key, created_at", values);
}

Test(quiet_faults, a_locked_row_hides_only_the_rows_of_its_key)
{
	seem_alive("relay", RELMQ__SHARDS, "\"rows\":1,\"id\":1,\"oldest_ms\":60000");
	old_row("locked", 'a', 20);
	old_row("behind", 'a', 50);
	expect_answer("rows-old", NOT_KNOWN);
	problem_says("hidden_by=rows-locked");
	expect_answer("rows-locked", YES);
	problem_says("stands_still=true");
	env_config(&e, "\"publisher\":{\"ordering\":\"none\"}");
	expect_answer("rows-old", YES);
	configure("");

	old_row("other", 'b', 30);
	expect_answer("rows-old", YES);
	problem_says("has been ready for 30m");
	expect_answer("rows-locked", YES);
	problem_says("stands_still=\n");

	seem_alive("relay", RELMQ__SHARDS, "\"rows\":2,\"id\":1,\"oldest_ms\":60000");
	expect_answer("rows-old", NOT_KNOWN);
	old_row("third", 'c', 10);
	expect_answer("rows-old", YES);
}
