/* test_bottlenecks.c - busy workers and a C handler's pause. handlers/calls/test_trouble.py has the causes of calls. */
#include "integration/admin/health/problems/rig.h"
#include "support/consumer/testconsumer.h"

static env e;
static proc consumer;

static void configure(const char *alerts)
{
	env_config(&e,
	    "\"consumer\":{\"report_interval\":\"100ms\",\"prefetch\":20,"
	    "\"queues\":[{\"queue\":\"%s\",\"handler\":" PLUGIN "}]},"
	    "\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"1h\"]}]},\"alerts\":{%s}",
	    e.queue, e.queue, alerts);
}

static void begin(void)
{
	consumer_open(&e, &(setup){ .tiers = "\"1h\"" });
}

static void end(void)
{
	proc_kill(&consumer);
	consumer_close(&e);
}

TestSuite(bottlenecks, .init = begin, .fini = end, .timeout = 180);

static bool status_says(const char *text)
{
	char *said = NULL;
	cr_expect_eq(env_run(&e, &said, "relmq", (char *[]){ "status", NULL }), 0);
	bool found = strstr(said, text) != NULL;
	free(said);
	return found;
}

/* Messages that were committed a minute ago. */
static void start_on_late_messages(int count, int keys)
{
	env_sql(&e,
	    "INSERT INTO message_outbox (routing_key, business_key, payload, created_at)"
	    " WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)"
	    " SELECT '%s', i %% %d, 'sleep:100', NOW(6) - INTERVAL 1 MINUTE FROM n",
	    count, e.queue, keys);
	proc relay = env_start(&e, "relmq-publisher", NULL, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_outbox") == 0);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	consumer = consumer_start(&e, NULL);
}

Test(bottlenecks, busy_workers_are_named_in_a_problem_and_are_none_themselves)
{
	configure("\"growing_interval\":\"200ms\",\"latency_messages\":1000");
	start_on_late_messages(900, 900);
	EVENTUALLY(SOON_MS, status_says("messages have waited for a worker, and consumer.workers is 4; raise it"));
	cr_expect(status_says("no problems found"));
	configure("\"latency_messages\":1");
	problem_begins(&e, "latency", e.queue);
	problem_says("consumer.workers is 4");
}

static void expect_no_bottleneck_until(int done)
{
	EVENTUALLY(SOON_MS,
	    env_number(
	        &e, "SELECT COUNT(*) FROM relmq_consumer WHERE JSON_EXTRACT(report, '$.total.done') >= %d", done) > 0);
	cr_expect_not(status_says("bottleneck"));
}

Test(bottlenecks, a_burst_is_none)
{
	configure("");
	start_on_late_messages(200, 200);
	expect_no_bottleneck_until(8);
}

Test(bottlenecks, more_workers_would_not_help_one_key)
{
	configure("\"growing_interval\":\"200ms\"");
	start_on_late_messages(100, 1);
	expect_no_bottleneck_until(6);
}

Test(bottlenecks, queue_paused)
{
	configure("");
	put_numbered(&e, e.queue, 1, 3, 3, "pause");
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, status_says("has failed or asked for a pause (the table late is missing)"));
	cr_expect_eq(problem_answer(&e, "queue-paused", e.queue), NO, "%s", problem_output);
	env_sql(&e, "UPDATE relmq_layout SET failing_since = NOW(6) - INTERVAL 10 MINUTE"); /* under another process */
	problem_begins(&e, "queue-paused", e.queue);
	env_sql(&e, "UPDATE relmq_layout SET failing_since = NULL");
	configure("\"message_stuck\":\"500ms\""); /* longer than one pause */
	problem_begins(&e, "queue-paused", e.queue);
	problem_says("the table late is missing");
	problem_says("stands_still=true");
	cr_expect_neq(problem_answer(&e, "message-stuck", e.queue), YES);
	env_sql(&e, "CREATE TABLE late (n INT)");
	problem_ends(&e, "queue-paused", e.queue);
	EVENTUALLY(SOON_MS, effects(&e) == 3 && !status_says("bottleneck"));
}
