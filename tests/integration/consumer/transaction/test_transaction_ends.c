/* test_transaction_ends.c - handlers that end their transaction in ways that the client cannot see. They break their
 * contract, but no message of the batch is lost. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testconsumer.h"

enum { MESSAGES = 60 };

#define BAD    "m-000040"
#define HIDDEN "sql.reads_procedures=0" /* or the handler is refused at the start */
#define FAILS  "SIGNAL SQLSTATE '45000'"

static env e;

static void close_env(void)
{
	consumer_close(&e);
}

TestSuite(transaction_ends, .fini = close_env, .timeout = 120);

static bool status_says(const char *text)
{
	char *said = NULL;
	(void) env_run(&e, &said, "relmq", (char *[]){ "status", "transaction-ended", NULL });
	bool found = strstr(said, text) != NULL;
	free(said);
	return found;
}

static bool is_reported(void)
{
	return status_says("remove the handler's COMMIT");
}

static void expect_none_lost(proc *p, int parked_count, const char *line)
{
	EVENTUALLY(SOON_MS,
	    env_number(&e, "SELECT COUNT(DISTINCT id) FROM effects WHERE id <> '" BAD "'") == MESSAGES - 1 &&
	        env_ready(&e, parked(&e)) == parked_count);
	consumer_stop(p);
	EVENTUALLY(SOON_MS, proc_said(p, line));
	cr_expect(is_reported());
	if (parked_count > 0)
		cr_expect_eq(
		    env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE msg_id = '" BAD "' AND state = 1"), 0);
}

static void set_up_procedure(const char *for_the_bad)
{
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1",
	        .queue = "\"max_attempts\":2",
	        .handler = "{\"kind\":\"sql\",\"statements\":[\"CALL take(:msg_id)\"]}" });
	env_sql(&e,
	    "CREATE PROCEDURE take (m VARBINARY(99)) BEGIN IF m = '" BAD "' THEN %s; END IF;"
	    " INSERT INTO effects (id, `key`, attempt) VALUES (m, '', 1); END",
	    for_the_bad);
	put_numbered(&e, e.queue, 1, MESSAGES, 7, NULL);
}

static proc start_procedure(const char *for_the_bad)
{
	set_up_procedure(for_the_bad);
	return consumer_start(&e, HIDDEN);
}

Test(transaction_ends, a_kill_after_a_commit_parks_one_message, GATE)
{
	set_up_procedure("COMMIT");
	proc p = consumer_start(&e, HIDDEN ",consumer.handler_ended=kill@1");
	cr_assert_eq(proc_wait(&p, SOON_MS), 128 + 9);
	p = consumer_start(&e, HIDDEN);
	expect_none_lost(&p, 1, "message " BAD " is not run again");
	cr_expect_eq(effects(&e), MESSAGES);
}

Test(transaction_ends, a_procedure_commits_and_fails, GATE)
{
	proc p = start_procedure("COMMIT; " FAILS);
	expect_none_lost(&p, 1, "the handler committed and then failed");
}

/* A missing table costs no attempt otherwise, and the effect would be repeated every few seconds until outage_limit. */
Test(transaction_ends, a_fault_of_the_database_after_a_commit_parks_the_message, GATE)
{
	proc p = start_procedure("INSERT INTO effects (id) VALUES (m); COMMIT; INSERT INTO missing VALUES (1)");
	expect_none_lost(&p, 1, "the handler committed and then failed");
	cr_expect_eq(effects_of(&e, BAD), 1);
}

Test(transaction_ends, a_procedure_fails_in_a_transaction_of_its_own, GATE)
{
	proc p = start_procedure("START TRANSACTION; " FAILS);
	expect_none_lost(&p, 1, "the handler committed and then failed");
}

Test(transaction_ends, a_procedure_rolls_back_and_begins_anew, GATE)
{
	proc p = start_procedure("ROLLBACK; START TRANSACTION");
	expect_none_lost(&p, 1, "the handler rolled back");
	cr_expect_eq(effects_of(&e, BAD), 0);
}

Test(transaction_ends, a_plain_commit_is_a_problem_until_an_hour_after_the_consumer, GATE)
{
	proc p = start_procedure("COMMIT");
	expect_none_lost(&p, 0, "the handler ended the transaction");
	env_sql(&e,
	    "UPDATE relmq_consumer_sum SET report = JSON_SET(report, '$.ended.at_ms', (UNIX_TIMESTAMP() - 3700) * 1000)");
	cr_expect_not(is_reported());
	env_sql(&e,
	    "INSERT INTO relmq_consumer (id, queue, report, reported_at, expires_at)"
	    " SELECT 'live', queue, report, NOW(), NOW() + INTERVAL 1 HOUR FROM relmq_consumer_sum");
	cr_expect(is_reported());
}

Test(transaction_ends, a_commit_is_logged_also_if_the_procedure_changes_its_session, GATE)
{
	proc p = start_procedure("SET SESSION sql_mode = 'ANSI'; COMMIT");
	expect_none_lost(&p, 0, "the handler ended the transaction");
}

/* DDL commits even when it fails. */
Test(transaction_ends, a_plugin_fails_in_ddl, GATE)
{
	consumer_open(&e, &(setup){ .consumer = "\"workers\":1", .queue = "\"max_attempts\":2" });
	put_numbered(&e, e.queue, 1, 39, 7, NULL);
	put(&e, e.queue, &(note){ .id = BAD, .order = "ddl" }, 1);
	put_numbered(&e, e.queue, 41, MESSAGES - 40, 7, NULL);
	proc p = consumer_start(&e, NULL);
	expect_none_lost(&p, 1, "the handler committed and then failed");
	cr_expect_eq(effects_of(&e, BAD), 1);
	cr_expect_not(status_says("may have run twice"));
}
