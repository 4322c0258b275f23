/* test_daemons.c - the three daemons and their configuration file. */
#include <criterion/criterion.h>
#include <signal.h>

#include "support/consumer/testconsumer.h"
#include "support/outbox/testoutbox.h"

enum { DAEMONS = 3 };

static env e;
static proc daemons[DAEMONS];

static void open_env(void)
{
	consumer_open(&e, &(setup){ 0 });
}

static void close_env(void)
{
	for (int i = 0; i < DAEMONS; i++)
		proc_kill(&daemons[i]);
	consumer_close(&e);
}

TestSuite(daemons, .init = open_env, .fini = close_env, .timeout = 120);

static void all_work(int round)
{
	outbox_fill(&e, e.queue, round, 1, 1);
	put_numbered(&e, parked(&e), 100 + round, 1, 1, NULL); /* with the same id, the other would be its copy */
	EVENTUALLY(SOON_MS, effects(&e) == round);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_parked") == round);
}

static void all_answer_sighup(const char *text)
{
	for (int i = 0; i < DAEMONS; i++) {
		proc_signal(&daemons[i], SIGHUP);
		EVENTUALLY(SOON_MS, proc_said(&daemons[i], text));
	}
}

Test(daemons, sighup_ends_none_of_them, QUICK)
{
	daemons[0] = relay_start(&e, NULL);
	daemons[1] = consumer_start(&e, NULL);
	daemons[2] = env_start(&e, "relmq parked", NULL, (char *[]){ "watch", NULL });
	all_work(1);
	e.settings.rabbitmq.frame_max = 65536;
	consumer_config(&e, &(setup){ 0 });
	all_answer_sighup("a restart is needed for rabbitmq.frame_max\n");
	env_config(&e, "\"nonsense\":1");
	all_answer_sighup("the old configuration stays in force");
	all_work(2);
	for (int i = 0; i < DAEMONS; i++)
		cr_expect_eq(proc_stop(&daemons[i], SOON_MS), 0);
}

Test(daemons, a_row_without_a_content_type_gets_that_of_the_configuration)
{
	env_config(&e, "\"publisher\":{\"default_content_type\":\"application/json\"}");
	outbox_fill(&e, parked(&e), 1, 1, 1);
	daemons[0] = relay_start(&e, NULL);
	relmq__msg *msg = queue_wait(&e, parked(&e), SOON_MS);
	cr_expect_str_eq(text_of(msg->props.content_type), "application/json");
	relmq__msg_free(msg);
}
