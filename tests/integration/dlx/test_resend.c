/* test_resend.c - a replay gives up a destination only after ten refusals in a row, reports a refusal, and keeps its
 * connection. */
#include <criterion/criterion.h>

#include "dlx/parking/resend.h"
#include "support/env/testenv.h"

static env e;
static relmq__resend resend;
static relmq__address to;
static int arrivals;

static void on_arrived(void *arg, uint64_t tag, const relmq__msg *msg)
{
	(void) arg;
	(void) tag;
	(void) msg;
	arrivals++;
}

static void on_meanwhile(void *arg)
{
	(void) arg;
}

static void start_with(relmq__broker broker, const char *queue)
{
	e.settings.broker = (int) broker;
	to.routing_key = amqp_cstring_bytes(queue);
	resend = (relmq__resend){ .arrived = on_arrived, .meanwhile = on_meanwhile };
	relmq__resend_through(&resend, &e.settings, &e.db);
	cr_assert(relmq__resend_init(&resend));
}

static void start(void)
{
	env_open(&e);
	start_with(RELMQ__BROKER_NONE, "orders");
}

static void start_with_rabbitmq(void)
{
	env_open(&e);
	env_declare(&e, e.queue, NULL);
	start_with(RELMQ__BROKER_RABBITMQ, e.queue);
}

static void stop(void)
{
	relmq__resend_free(&resend);
	env_close(&e);
}

TestSuite(resend, .init = start, .fini = stop, .timeout = 60);
TestSuite(resend_rabbitmq, .init = start_with_rabbitmq, .fini = stop, .timeout = 60);

static void replay(int count)
{
	relmq__error err;
	for (int i = 0; i < count; i++) {
		relmq__msg *m = relmq__msg_new();
		cr_assert(m != NULL && relmq__msg_set_body(m, "{}", 2));
		cr_assert_eq(relmq__resend_one(&resend, m, 0, &to, &err), RELMQ_OK, "%s", err.text);
	}
	cr_assert_eq(relmq__resend_settle(&resend, &err), RELMQ_OK, "%s", err.text);
}

/* The queue exists only while it has a binding. */
Test(resend, a_message_that_arrives_ends_a_run_of_refusals, QUICK)
{
	replay(9);
	env_sql(&e, "INSERT INTO relmq_binding VALUES ('orders', 'shop', '#')");
	replay(1);
	cr_assert_eq(arrivals, 1);
	env_sql(&e, "DELETE FROM relmq_binding");
	replay(9);
	cr_expect_not(relmq__resend_is_dead(&resend, &to));
	replay(1);
	cr_expect(relmq__resend_is_dead(&resend, &to));
}

Test(resend, a_missing_queue_is_reported_with_the_code_of_a_broker, QUICK)
{
	replay(1);
	cr_expect_eq(resend.refusal.code, RELMQ_EBROKER);
	cr_expect_eq(resend.refusal.native, AMQP_NO_ROUTE, "%s", resend.refusal.text);
}

Test(resend_rabbitmq, the_connection_stays_open_for_the_next_portion, QUICK)
{
	replay(1);
	cr_expect_eq(arrivals, 1);
	cr_expect(relmq__sender_is_open(&resend.sender));
}
