/* test_relay_problems.c - brings about and ends each problem of relays, rows and policies. With --verbose, the tests
 * log the time from each fault to its problem. RELMQ_TEST_DEFAULT_TIMES=1 keeps the default lease and thresholds. */
#include <stdio.h>

#include "integration/admin/health/problems/rig.h"
#include "support/env/testscript.h"
#include "support/fakes/testgate.h"
#include "support/outbox/testoutbox.h"

static env e;
static proc relay;

static void configure(const char *publisher)
{
	bool quick = getenv("RELMQ_TEST_DEFAULT_TIMES") == NULL;
	env_config(&e, "\"publisher\":{%s%s\"retry_delays\":[\"1h\"]},\"alerts\":{%s}", publisher,
	    quick ? SHORT_LEASE ",\"breaker_pause\":\"200ms\"," : "", quick ? "\"rows_locked\":\"1s\"" : "");
}

static void start(void)
{
	env_open(&e);
	configure("");
}

static void stop(void)
{
	proc_kill(&relay);
	env_reopen_db(&e); /* ends an open transaction */
	env_close(&e);
}

TestSuite(relay_problems, .init = start, .fini = stop, .timeout = 240);

static void start_relay(void)
{
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS,
	    outbox_owned(&e) == RELMQ__SHARDS &&
	        env_number(
	            &e, "SELECT COUNT(*) FROM outbox_relay WHERE JSON_EXTRACT(report, '$.stats.broker_up') = 1") > 0);
}

static void expect_no(const char *name)
{
	cr_expect_eq(problem_answer(&e, name, NULL), NO, "%s: %s", name, problem_output);
}

static void write_old_row(void)
{
	outbox_row(&e, "old", e.queue, "created_at", "NOW(6) - INTERVAL 1 HOUR");
}

static void expect_rows_old_hidden(const char *by)
{
	cr_expect_eq(problem_answer(&e, "rows-old", NULL), NOT_KNOWN, "%s", problem_output);
	problem_says(by);
}

Test(relay_problems, no_relay_was_started, QUICK)
{
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	env_declare(&e, e.queue, NULL);
	expect_no("no-relay");
	write_old_row();
	problem_begins(&e, "no-relay", NULL);
	expect_rows_old_hidden("hidden_by=no-relay");
	start_relay();
	problem_ends(&e, "no-relay", NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	expect_no("no-relay");
}

Test(relay_problems, no_relay_after_a_kill)
{
	start_relay();
	proc_kill(&relay);
	problem_begins(&e, "no-relay", NULL);
	problem_says("stands_still=true");
	start_relay();
	problem_ends(&e, "no-relay", NULL);
}

Test(relay_problems, relay_no_broker)
{
	gate broker = { 0 };
	env_declare(&e, e.queue, NULL);
	gate_start(&broker, e.settings.rabbitmq.port);
	gate_set(&broker, true);
	e.settings.rabbitmq.port = broker.port;
	configure("");
	start_relay();
	e.settings.rabbitmq.port = broker.server; /* only the relay is cut off */
	configure("");
	expect_no("relay-no-broker");
	gate_set(&broker, false);
	problem_begins(&e, "relay-no-broker", NULL);
	write_old_row();
	expect_rows_old_hidden("hidden_by=relay-no-broker");
	gate_set(&broker, true);
	problem_ends(&e, "relay-no-broker", NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	gate_stop(&broker);
}

static proc start_relay_behind(gate *broker)
{
	gate_start(broker, e.settings.rabbitmq.port);
	gate_set(broker, true);
	e.settings.rabbitmq.port = broker->port;
	configure("");
	proc p = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&p, "connected to rabbitmq"));
	e.settings.rabbitmq.port = broker->server;
	configure("");
	return p;
}

static int64_t shards_of(const proc *p)
{
	return env_number(&e, "SELECT COUNT(*) FROM outbox_lease WHERE owner LIKE '%%:%d:%%'", (int) p->pid);
}

/* Waits until each relay has reported a whole lease from now. */
static void expect_no_shard_moves(void)
{
	int64_t epochs = env_number(&e, "SELECT SUM(epoch) FROM outbox_lease");
	long long since_us = env_number(&e, "SELECT UNIX_TIMESTAMP(NOW(6)) * 1000000");
	EVENTUALLY(SOON_MS,
	    env_number(&e,
	        "SELECT COUNT(*) FROM outbox_relay"
	        " WHERE JSON_EXTRACT(report, '$.at_us') - 1000 * JSON_EXTRACT(report, '$.lease_ms') > %lld",
	        since_us) == 2);
	cr_expect_eq(env_number(&e, "SELECT SUM(epoch) FROM outbox_lease WHERE owner <> ''"), epochs);
}

Test(relay_problems, relay_makes_way)
{
	gate first = { 0 }, second = { 0 };
	env_declare(&e, e.queue, NULL);
	relay = start_relay_behind(&first);
	proc other = start_relay_behind(&second);
	EVENTUALLY(SOON_MS, shards_of(&relay) == 8 && shards_of(&other) == 8);
	gate_set(&first, false);
	gate_set(&second, false);
	expect_no_shard_moves();
	outbox_fill(&e, e.queue, 0, 200, 100);
	gate_set(&second, true);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0 && shards_of(&other) == RELMQ__SHARDS);
	problem_begins(&e, "relay-makes-way", NULL);
	expect_no("relay-no-broker");
	gate_set(&second, false);
	expect_no_shard_moves();
	proc_kill(&other);
	EVENTUALLY(SOON_MS, shards_of(&relay) == RELMQ__SHARDS);
	problem_ends(&e, "relay-makes-way", NULL);
	problem_begins(&e, "relay-no-broker", NULL);
	gate_stop(&first);
	gate_stop(&second);
}

/* The broker blocks a connection only when it publishes. */
Test(relay_problems, relay_blocked)
{
	env_declare(&e, e.queue, NULL);
	start_relay();
	expect_no("relay-blocked");
	env_alarm(true);
	outbox_fill(&e, e.queue, 0, 100, 1);
	problem_begins(&e, "relay-blocked", NULL);
	env_alarm(false);
	problem_ends(&e, "relay-blocked", NULL);
}

/* Sends a row without a key, and then the priorities 3, 5 and 4 for one key. Returns how many arrive with one. */
static int send_priorities(const char *publisher)
{
	int kept = 0;
	proc_kill(&relay);
	env_sql(&e, "DELETE FROM outbox_relay");
	env_sql(&e, "UPDATE outbox_lease SET owner = ''");
	configure(publisher);
	outbox_row(&e, "keyless", e.queue, "properties", "'{\"priority\":9}'");
	outbox_row(&e, "low", e.queue, "business_key, properties", "'k', '{\"priority\":3}'");
	outbox_row(&e, "high", e.queue, "business_key, properties", "'k', '{\"priority\":5}'");
	outbox_row(&e, "normal", e.queue, "business_key, properties", "'k', '{\"priority\":4}'");
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS,
	    outbox_rows(&e) == 0 &&
	        env_number(
	            &e, "SELECT COUNT(*) FROM outbox_relay WHERE JSON_EXTRACT(report, '$.stats.confirmed') = 4"));
	for (relmq__msg *m; (m = env_get(&e, e.queue)) != NULL; relmq__msg_free(m))
		kept += (m->props._flags & AMQP_BASIC_PRIORITY_FLAG) != 0;
	return kept;
}

Test(relay_problems, the_priority_of_a_row_with_a_key_is_removed_unless_it_is_kept)
{
	env_declare(&e, e.queue, NULL);
	cr_expect_eq(send_priorities("\"keyed_priority\":\"keep\","), 4);
	cr_expect_eq(send_priorities(""), 1);
	cr_expect(proc_said(&relay, "the priority 3 of message low is removed"));
	cr_expect_eq(proc_said_times(&relay, "is removed"), 1);
}

Test(relay_problems, destination_paused)
{
	start_relay();
	expect_no("destination-paused");
	outbox_fill(&e, e.queue, 0, 50, 0);
	problem_begins(&e, "destination-paused", e.queue);
	problem_says("NO_ROUTE");
	env_declare(&e, e.queue, NULL);
	problem_ends(&e, "destination-paused", e.queue);
}

Test(relay_problems, rows_failed)
{
	env_declare(&e, e.queue, NULL);
	start_relay();
	expect_no("rows-failed");
	outbox_row(&e, "a", "typo", "", "");
	problem_begins(&e, "rows-failed", "typo");
	problem_says("NO_ROUTE");
	env_expect_line(
	    &e, "relmq", (char *[]){ "outbox", "retry", "a", "--to-queue", e.queue, "--yes", NULL }, 0, "1 row");
	problem_ends(&e, "rows-failed", NULL);
}

Test(relay_problems, rows_abandoned)
{
	configure("\"max_attempts\":1,");
	start_relay();
	expect_no("rows-abandoned");
	outbox_row(&e, "a", e.queue, "", "");
	problem_begins(&e, "rows-abandoned", e.queue);
	problem_says("command=relmq outbox retry --all");
	env_declare(&e, e.queue, NULL);
	env_expect_line(&e, "relmq", (char *[]){ "outbox", "retry", "--all", "--yes", NULL }, 0, "1 row");
	problem_ends(&e, "rows-abandoned", NULL);
}

/* The relay is healthy, but too slow. */
Test(relay_problems, rows_old)
{
	env_declare(&e, e.queue, NULL);
	configure("\"rate_limit\":1,");
	start_relay();
	outbox_fill(&e, e.queue, 0, 200, 1);
	expect_no("rows-old");
	env_sql(&e, "UPDATE message_outbox SET created_at = NOW(6) - INTERVAL 5 MINUTE WHERE id > 1");
	problem_begins(&e, "rows-old", NULL);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	configure("");
	start_relay();
	problem_ends(&e, "rows-old", NULL);
}

Test(relay_problems, a_destination_hides_only_the_old_rows_that_it_holds)
{
	env_declare(&e, e.queue, NULL);
	start_relay();
	outbox_row(&e, "failed", "typo", "business_key", "'a'");
	problem_begins(&e, "rows-failed", "typo");
	outbox_row(&e, "behind-failed", e.queue, "business_key, created_at", "'a', NOW(6) - INTERVAL 3 HOUR");
	expect_rows_old_hidden("hidden_by=rows-failed");
	outbox_fill(&e, "nowhere", 0, 50, 0);
	problem_begins(&e, "destination-paused", "nowhere");

	/* From here on the relay seems alive, and sends nothing. */
	proc_kill(&relay);
	EVENTUALLY(SOON_MS, outbox_owned(&e) == 0);
	env_sql(&e,
	    "UPDATE outbox_relay SET expires_at = NOW(6) + INTERVAL 1 HOUR,"
	    " report = JSON_SET(report, '$.lease_ms', 3600000)");
	outbox_row(&e, "paused", "nowhere", "business_key, created_at", "'b', NOW(6) - INTERVAL 3 HOUR");
	outbox_row(&e, "behind-paused", e.queue, "business_key, created_at", "'b', NOW(6) - INTERVAL 3 HOUR");
	expect_rows_old_hidden("hidden_by=destination-paused");
	outbox_row(&e, "elsewhere", e.queue, "created_at", "NOW(6) - INTERVAL 10 MINUTE");
	cr_expect_eq(problem_answer(&e, "rows-old", NULL), YES, "%s", problem_output);
	problem_says("has been ready for 10m");
}

static bool lock_is_blamed_on(const char *text)
{
	return problem_answer(&e, "rows-locked", NULL) == YES && strstr(problem_entry, text) != NULL;
}

Test(relay_problems, rows_locked)
{
	char kill[40];
	env_declare(&e, e.queue, NULL);
	outbox_fill(&e, e.queue, 0, 3, 0);
	(void) snprintf(kill, sizeof(kill), "KILL %lld", (long long) env_number(&e, "SELECT CONNECTION_ID()"));
	env_sql(&e, "START TRANSACTION");
	env_sql(&e, "UPDATE message_outbox SET type = 'forgotten' WHERE id = 2");
	relay = relay_start(&e, NULL);
	problem_begins(&e, "rows-locked", NULL);
	problem_says("row 2");

	const relmq__mysql_settings ordinary = e.settings.mysql;
	e.settings.mysql.user = getenv("RELMQ_MYSQL_ADMIN_USER");
	e.settings.mysql.password = getenv("RELMQ_MYSQL_ADMIN_PASSWORD");
	configure("");
	e.settings.mysql = ordinary;
	EVENTUALLY(SOON_MS, lock_is_blamed_on(kill));
	admin_sql(&e, kill);
	problem_ends(&e, "rows-locked", NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 3);
}

static void configure_management_url(void)
{
	json_t *config = json_load_file(e.config, 0, NULL);
	json_object_set_new(json_object_get(config, "rabbitmq"), "management_url",
	    json_sprintf("http://127.0.0.1:%s", getenv("RELMQ_MGMT_PORT")));
	cr_assert_eq(json_dump_file(config, e.config, 0), 0);
	json_decref(config);
}

Test(relay_problems, policy_missing)
{
	char *said = NULL;
	env_config(&e, "\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"5s\"]}]}", e.queue);
	cr_assert_eq(env_run(&e, &said, DECLARE, NULL), 0, "%s", said);
	free(said);
	cr_expect_eq(problem_answer(&e, "policy-missing", NULL), NOT_KNOWN, "%s", problem_output);
	problem_says("verify.sh");
	configure_management_url();
	problem_begins(&e, "policy-missing", e.queue);
	problem_says("lacks the policy relmq.");
	script_does("apply.sh", "--config %s", e.config);
	problem_ends(&e, "policy-missing", e.queue);
}
