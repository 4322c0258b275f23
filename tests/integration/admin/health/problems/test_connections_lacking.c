/* test_connections_lacking.c - a consumer on a broker that allows it only one of its two connections. */
#include "integration/admin/health/problems/rig.h"
#include "support/consumer/testconsumer.h"

static env e;
static proc consumer;

static void begin(void)
{
	consumer_open(&e, &(setup){ .consumer = "\"report_interval\":\"100ms\"" });
}

static void end(void)
{
	proc_kill(&consumer);
	(void) env_ctl("clear_vhost_limits");
	consumer_close(&e);
}

TestSuite(connections_lacking, .init = begin, .fini = end, .timeout = 120);

Test(connections_lacking, begins_at_the_limit_and_ends_without_a_restart)
{
	char process[32];
	cr_assert_eq(env_ctl("set_vhost_limits '{\"max-connections\":2}'"), 0); /* one is the test's */
	consumer = consumer_start(&e, "receiver.ask_again_ms=1000");            /* a refusal counts twice that long */
	problem_begins(&e, "connections-lacking", e.queue);
	(void) snprintf(process, sizeof(process), "process %d on ", (int) consumer.pid);
	problem_says(process);
	problem_says("connection limit (2)");
	problem_says("raise max-connections");
	problem_says("command=rabbitmqctl list_connections vhost user channels\n");

	cr_assert_eq(env_ctl("clear_vhost_limits"), 0);
	put_numbered(&e, e.queue, 1, 1, 1, "reject"); /* parking it takes both connections */
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	problem_ends(&e, "connections-lacking", e.queue);
	consumer_stop(&consumer);
}
