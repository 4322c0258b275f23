/* test_programs.c - all programs with missing servers, wrong passwords and wrong schemas. One line says what is
 * wrong and where. A daemon logs that line once, and continues when the server is back. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/fakes/testgate.h"
#include "support/outbox/testoutbox.h"

enum { FAILED = 1, NOWHERE = 1 /* a closed port */ };

#define SECRET "not-the-password-7f3a"

static env e;
static proc daemon_;
static gate door;

static const char *const daemons[] = { "relmq-publisher", "relmq-consumer" };

/* A command of each one-shot program that needs a server: the database, the broker. */
static const struct {
	const char *name;
	char *args[4];
	bool broker;
} one_shots[] = {
	{ "relmq", { (char *) "migrate", NULL }, false },
	{ "relmq", { (char *) "status", (char *) "--history", (char *) "1h", NULL }, false },
	{ "relmq parked", { (char *) "list", NULL }, true },
	{ "relmq parked", { (char *) "replay", NULL }, true },
};

#define EACH(i, list) for (size_t i = 0; i < sizeof(list) / sizeof((list)[0]); i++)

static void configure(void)
{
	env_config(&e,
	    "\"consumer\":{\"queues\":[{\"queue\":\"%s\","
	    "\"handler\":{\"kind\":\"sql\",\"statements\":[\"DO 1\"]}}]},"
	    "\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"5s\"]}]}",
	    e.queue, e.queue);
}

static void start(void)
{
	env_open(&e);
	configure();
}

static void stop(void)
{
	proc_kill(&daemon_);
	env_close(&e);
}

TestSuite(programs, .init = start, .fini = stop, .timeout = 120);

static int times_in(const char *text, const char *what)
{
	int times = 0;
	for (; (text = strstr(text, what)) != NULL; text++)
		times++;
	return times;
}

/* --- servers that are not there --------------------------------------------------------------- */

Test(programs, a_command_without_its_server_fails, QUICK)
{
	char where[64];
	e.settings.mysql.port = e.settings.rabbitmq.port = NOWHERE;
	configure();
	(void) snprintf(where, sizeof(where), "127.0.0.1:%d", NOWHERE);
	EACH (i, one_shots)
		env_expect_line(&e, one_shots[i].name, one_shots[i].args, FAILED, where);
	char *said;
	cr_expect_eq(env_run(&e, &said, "relmq", (char *[]){ (char *) "status", NULL }), FAILED);
	cr_expect_eq(times_in(said, ": connect to 127.0.0.1:"), 1, "%s", said);
	cr_expect_eq(times_in(said, "  database-down\n") + times_in(said, "  broker-down\n"), 2, "%s", said);
	free(said);
}

/* Waits for enough attempts to show that not each one is logged: at most two threads connect, and each may see two
 * reasons. */
static void expect_patience(const char *name, const char *what)
{
	enum { ATTEMPTS = 5, LINES = 4 };
	cr_assert_eq(setenv("RELMQ_CONSUMER_WORKERS", "1", 1), 0); /* the other thread is the key scheduler */
	daemon_ = env_start(&e, name, NULL, NULL);
	EVENTUALLY(SOON_MS, atomic_load(&door.refused) >= ATTEMPTS);
	char *said = proc_log(&daemon_);
	cr_expect_geq(times_in(said, what), 1, "%s: %s", name, said);
	cr_expect_leq(times_in(said, "trying again"), LINES, "%s: a line an attempt:\n%s", name, said);
	free(said);
	cr_assert(proc_running(&daemon_), "%s gave up", name);
}

/* The work queue and its ladder. */
static void declare_queues(void)
{
	char *said;
	int status = env_run(&e, &said, DECLARE, NULL);
	cr_assert_eq(status, 0, "%s", said);
	free(said);
}

static void expect_stopped(const char *name)
{
	int status = proc_stop(&daemon_, SOON_MS);
	cr_expect_eq(status, 0, "%s: exit status %d", name, status);
}

Test(programs, a_daemon_waits_for_its_database)
{
	declare_queues();
	gate_start(&door, e.settings.mysql.port);
	e.settings.mysql.port = door.port;
	configure();
	outbox_fill(&e, e.queue, 0, 10, 0);
	expect_patience("relmq-publisher", "127.0.0.1");
	gate_set(&door, true);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped("relmq-publisher");
	gate_set(&door, false);
	atomic_store(&door.refused, 0);
	expect_patience("relmq-consumer", "127.0.0.1");
	gate_set(&door, true);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_inbox") == 10);
	expect_stopped("relmq-consumer");
	gate_stop(&door);
}

Test(programs, a_daemon_waits_for_its_broker)
{
	declare_queues();
	gate_start(&door, e.settings.rabbitmq.port);
	e.settings.rabbitmq.port = door.port;
	configure();
	outbox_fill(&e, e.queue, 0, 10, 0);
	expect_patience("relmq-publisher", "127.0.0.1");
	cr_expect_eq(env_number(&e, "SELECT SUM(retry_count) FROM message_outbox"), 0);
	gate_set(&door, true);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped("relmq-publisher");
	gate_set(&door, false);
	atomic_store(&door.refused, 0);
	expect_patience("relmq-consumer", "127.0.0.1");
	gate_set(&door, true);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_inbox") == 10);
	expect_stopped("relmq-consumer");
	gate_stop(&door);
}

/* --- passwords ---------------------------------------------------------------------------------- */

static void expect_complaint(const char *name, const char *user)
{
	daemon_ = env_start(&e, name, NULL, NULL);
	EVENTUALLY(SOON_MS, !proc_running(&daemon_) || proc_said(&daemon_, user));
	char *said = proc_log(&daemon_);
	cr_expect_not_null(strstr(said, "127.0.0.1"), "%s: %s", name, said);
	cr_expect_null(strstr(said, SECRET), "%s: %s", name, said);
	free(said);
	if (proc_running(&daemon_))
		(void) proc_stop(&daemon_, SOON_MS);
}

static void expect_status_names_account(int status, const char *as)
{
	char *said;
	cr_expect_eq(env_run(&e, &said, "relmq", (char *[]){ (char *) "status", NULL }), status);
	cr_expect(strstr(said, as) != NULL && strstr(said, SECRET) == NULL, "%s", said);
	free(said);
}

Test(programs, a_wrong_password_of_the_database)
{
	char as[128];
	(void) snprintf(as, sizeof(as), "as %s", e.settings.mysql.user);
	(void) setenv("RELMQ_MYSQL_PASSWORD", SECRET, 1);
	EACH (i, daemons)
		expect_complaint(daemons[i], as);
	expect_status_names_account(FAILED, as);
	EACH (i, one_shots)
		if (!one_shots[i].broker) {
			char *said;
			env_expect_line(&e, one_shots[i].name, one_shots[i].args, FAILED, as);
			(void) env_run(&e, &said, one_shots[i].name, one_shots[i].args);
			cr_expect_null(strstr(said, SECRET), "%s", said);
			free(said);
		}
}

Test(programs, a_wrong_password_of_the_broker)
{
	char as[128];
	(void) snprintf(as, sizeof(as), "as %s", e.settings.rabbitmq.user);
	(void) setenv("RELMQ_RABBITMQ_PASSWORD", SECRET, 1);
	EACH (i, daemons)
		expect_complaint(daemons[i], as);
	expect_status_names_account(0, as);
	EACH (i, one_shots)
		if (one_shots[i].broker) {
			char *said;
			env_expect_line(&e, one_shots[i].name, one_shots[i].args, FAILED, as);
			(void) env_run(&e, &said, one_shots[i].name, one_shots[i].args);
			cr_expect_null(strstr(said, SECRET), "%s", said);
			free(said);
		}
}

/* --- a backlog without a relay ------------------------------------------------------------------ */

static void expect_status(const char *max_age, int status, const char *says)
{
	char *said;
	char *args[] = { (char *) "status", (char *) "--all", (char *) "--max-age", (char *) max_age, NULL };
	int got = env_run(&e, &said, "relmq", args);
	cr_expect_eq(got, status, "--max-age %s: exit status %d: %s", max_age, got, said);
	cr_expect_not_null(strstr(said, says), "not %s: %s", says, said);
	free(said);
}

/* `relmq status` finds old rows from the tables alone, also when no relay runs or owns a shard. */
Test(programs, status_reports_old_rows)
{
	expect_status("1s", 0, "oldest ready row                 none");
	outbox_fill(&e, e.queue, 0, 100, 10);
	env_sql(&e, "UPDATE message_outbox SET created_at = NOW(6) - INTERVAL 1 HOUR WHERE id = 7");
	expect_status("2h", 0, "pending                           100");
	expect_status("10m", FAILED, "a row has been ready for 36");
	expect_status("10m", FAILED, "shards without a relay             16");
	env_sql(&e, "UPDATE message_outbox SET status = 3"); /* abandoned rows do not count as ready */
	expect_status("10m", 0, "abandoned                         100");
}

/* `relmq status` does not wait for the count of a huge inbox. A locked table stands in for the huge one. */
Test(programs, status_counts_no_longer_than_a_moment)
{
	relmq__db other;
	relmq__error err;
	char *said;
	char *json[] = { (char *) "status", (char *) "--json", NULL };
	env_session(&e, &other);
	cr_assert_eq(relmq__db_runf(&other, NULL, &err, "LOCK TABLES message_inbox WRITE"), RELMQ_OK);
	expect_status("10m", 0, "done                      not counted");
	cr_expect_eq(env_run(&e, &said, "relmq", json), 0, "%s", said);
	cr_expect_not_null(strstr(said, "\"inbox\":{\"done\":null,\"processing\":null}"), "%s", said);
	free(said);
	relmq__db_close(&other);
}

static bool status_says(const char *what)
{
	char *said;
	char *status[] = { (char *) "status", (char *) "--all", NULL };
	cr_assert_eq(env_run(&e, &said, "relmq", status), 0, "%s", said);
	bool found = strstr(said, what) != NULL;
	free(said);
	return found;
}

/* A relay normally writes its report when renewing its lease, here only every 200 seconds. */
Test(programs, a_relay_reports_a_change_of_broker_state_at_once)
{
	gate_start(&door, e.settings.rabbitmq.port);
	e.settings.rabbitmq.port = door.port;
	env_config(&e, "\"publisher\":{\"lease\":\"10m\"}");
	daemon_ = env_start(&e, "relmq-publisher", NULL, NULL);
	EVENTUALLY(SOON_MS, status_says("not connected to the broker"));
	gate_set(&door, true);
	EVENTUALLY(SOON_MS, !status_says("not connected to the broker"));
	cr_expect(status_says("0 confirmed, 0 in flight, 0 in doubt, 0 abandoned ("));
	gate_set(&door, false);
	EVENTUALLY(SOON_MS, status_says("not connected to the broker"));
	gate_stop(&door);
}

/* --- schema -------------------------------------------------------------------------------------- */

static void expect_daemons_end(const char *what)
{
	EACH (i, daemons) {
		char *said;
		int status = env_run(&e, &said, daemons[i], NULL);
		cr_expect_eq(status, FAILED, "%s: exit status %d", daemons[i], status);
		cr_expect_eq(times_in(said, what), 1, "%s: %s", daemons[i], said);
		free(said);
	}
}

Test(programs, a_schema_that_is_missing)
{
	char *migrate[] = { (char *) "migrate", NULL };
	char *status[] = { (char *) "status", NULL };
	env_sql(&e, "DROP DATABASE %s", e.name);
	env_sql(&e, "CREATE DATABASE %s", e.name);
	env_reopen_db(&e);
	expect_daemons_end("run `relmq setup");
	env_expect_line(&e, "relmq", status, FAILED, "run `relmq setup");
	env_expect_line(&e, "relmq", migrate, 0, "schema");
	env_expect_line(&e, "relmq", migrate, 0, "already");
	daemon_ = env_start(&e, "relmq-publisher", NULL, NULL);
	EVENTUALLY(SOON_MS, outbox_owned(&e) == 16);
}

/* Building an index on a large table can take longer than read_timeout. A wait for a row stands in for that. */
Test(programs, a_migration_that_takes_its_time)
{
	relmq__db other;
	char *migrate[] = { (char *) "migrate", NULL };
	e.settings.mysql.read_timeout_ms = 1000;
	configure();
	env_sql(&e, "ALTER TABLE outbox_relay DROP COLUMN report");
	env_sql(&e, "DELETE FROM relmq_schema WHERE version > 1");
	env_session(&e, &other);
	cr_assert_eq(relmq__db_runf(&other, NULL, NULL, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(&other, NULL, NULL, "INSERT INTO relmq_schema (version) VALUES (2)"), RELMQ_OK);
	daemon_ = env_start(&e, "relmq", NULL, migrate);
	EVENTUALLY(SOON_MS,
	    env_number(&e,
	        "SELECT COUNT(*) FROM information_schema.processlist WHERE db = '%s'"
	        " AND info LIKE 'INSERT INTO relmq_schema%%' AND time >= 3",
	        e.name) == 1);
	relmq__db_close(&other);
	int status = proc_wait(&daemon_, SOON_MS);
	char *said = proc_log(&daemon_);
	cr_expect_eq(status, 0, "%s", said);
	free(said);
}

Test(programs, a_schema_that_is_too_new)
{
	char *migrate[] = { (char *) "migrate", NULL };
	char *status[] = { (char *) "status", NULL };
	env_sql(&e, "INSERT INTO relmq_schema (version) VALUES (999)");
	expect_daemons_end("version 999,"); /* the bare number could be part of a time or a name */
	env_expect_line(&e, "relmq", status, FAILED, "version 999,");
	env_expect_line(&e, "relmq", migrate, FAILED, "version 999,");
}

/* --- unsuitable servers ----------------------------------------------------------------------- */

static void expect_refusal(const char *what)
{
	char *migrate[] = { (char *) "migrate", NULL };
	char *status[] = { (char *) "status", NULL };
	expect_daemons_end(what);
	env_expect_line(&e, "relmq", status, FAILED, what);
	env_expect_line(&e, "relmq", migrate, FAILED, what);
}

/* The programs refuse a server that lacks the SQL that relmq needs. */
Test(programs, a_database_that_is_too_old)
{
	gate_start(&door, e.settings.mysql.port);
	e.settings.mysql.port = door.port;
	configure();
	gate_misbehave(&door, GATE_OLD);
	gate_set(&door, true);
	expect_refusal("relmq needs MySQL 8.0.16 or MariaDB 10.6");
	gate_stop(&door);
}

/* With binlog_format = STATEMENT the server refuses writes under READ COMMITTED. */
Test(programs, a_binary_log_of_statements)
{
	(void) setenv("RELMQ_STACK_DB_OPTIONS", "log-bin\nserver-id = 1\nbinlog-format = STATEMENT", 1);
	env_stack("restart-db");
	expect_refusal("set it to ROW or MIXED");
	(void) unsetenv("RELMQ_STACK_DB_OPTIONS");
	env_stack("restart-db");
	env_reopen_db(&e);
	daemon_ = env_start(&e, "relmq-publisher", NULL, NULL);
	EVENTUALLY(SOON_MS, outbox_owned(&e) == 16);
}

/* --- queues --------------------------------------------------------------------------------------- */

/* The test's queue exists, but without the arguments of a work queue. */
Test(programs, a_queue_that_exists_with_other_arguments)
{
	env_declare(&e, e.queue, NULL);
	env_expect_line(&e, DECLARE, NULL, FAILED, e.queue);
	cr_expect_eq(env_ready(&e, e.queue), 0, "it was touched");
}
