/* test_deliver.c - relmq_test_deliver(), used as an application uses it: a handler is tested with
 * no broker and, unless it writes, no database. examples/steps is tested so, too. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include <relmq/plugin.h>
#include <relmq/step.h>

static char reason[RELMQ_REASON_SIZE];

static relmq_msg message(void)
{
	relmq_msg m = RELMQ_MSG_INIT;
	m.routing_key = "orders";
	m.body = "book";
	m.body_len = 4;
	return m;
}

/* --- what a handler sees --------------------------------------------------------------------- */

static relmq_verdict look(relmq_delivery *d, MYSQL *tx, void *arg)
{
	size_t len = 0;
	const char *body = relmq_delivery_body(d, &len);
	cr_expect_eq(tx, arg, "handed on as it is");
	cr_expect_str_eq(relmq_delivery_id(d), "id-1");
	cr_expect_str_eq(relmq_delivery_key(d), "anna");
	cr_expect_str_eq(relmq_delivery_type(d), "order.placed");
	cr_expect_str_eq(relmq_delivery_queue(d), "orders");
	cr_expect_str_eq(relmq_delivery_header(d, "traceparent"), "00-ab-cd-01");
	cr_expect_str_eq(relmq_delivery_reply_to(d), "replies");
	cr_expect_str_eq(relmq_delivery_correlation_id(d), "call-1");
	cr_expect_null(relmq_delivery_header(d, "other"));
	cr_expect_eq(relmq_delivery_attempt(d), 3);
	cr_expect(len == 4 && memcmp(body, "book", 4) == 0);
	relmq_delivery_reason(d, "attempt %u", relmq_delivery_attempt(d));
	return RELMQ_REJECT;
}

Test(deliver, a_handler_sees_the_message)
{
	static const relmq_header trace = { "traceparent", "00-ab-cd-01" };
	MYSQL *tx = mysql_init(NULL); /* never connected: there is no I/O */
	relmq_msg m = message();
	m.message_id = "id-1";
	m.business_key = "anna";
	m.type = "order.placed";
	m.reply_to = "replies";
	m.correlation_id = "call-1";
	m.headers = &trace;
	m.header_count = 1;
	cr_expect_eq(relmq_test_deliver(look, tx, &m, 3, tx, reason), RELMQ_REJECT);
	cr_expect_str_eq(reason, "attempt 3");
	mysql_close(tx);
}

static relmq_verdict say(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) tx;
	cr_expect_eq(strlen(relmq_delivery_id(d)), 36, "an id is made where none is given");
	return *(relmq_verdict *) arg;
}

Test(deliver, only_a_verdict_is_a_verdict)
{
	relmq_verdict verdict = RELMQ_DONE;
	relmq_msg m = message();
	cr_expect_eq(relmq_test_deliver(say, &verdict, &m, 1, NULL, reason), RELMQ_DONE);
	cr_expect_str_eq(reason, "");
	verdict = 0;
	cr_expect_eq(relmq_test_deliver(say, &verdict, &m, 1, NULL, NULL), RELMQ_RETRY);
}

Test(deliver, a_message_that_cannot_be)
{
	relmq_msg m = message();
	m.routing_key = NULL;
	cr_expect_eq(relmq_test_deliver(look, NULL, &m, 1, NULL, reason), 0);
	cr_expect_str_eq(reason, "message: routing_key must not be empty");
	cr_expect_eq(relmq_test_deliver(look, NULL, NULL, 1, NULL, reason), 0);
	cr_expect_eq(relmq_test_deliver(NULL, NULL, &m, 1, NULL, NULL), 0);
}

/* --- steps ------------------------------------------------------------------------------------- */

typedef struct shop {
	relmq_delivery *d;
	char log[32];
	relmq_verdict shipping;
} shop;

static void note(shop *s, const char *what)
{
	size_t len = strlen(s->log);
	(void) snprintf(s->log + len, sizeof(s->log) - len, "%s ", what);
}

static relmq_verdict pay(MYSQL *tx, void *arg)
{
	shop *s = arg;
	cr_expect_null(tx);
	note(s, "pay");
	return RELMQ_DONE;
}

static relmq_verdict ship(MYSQL *tx, void *arg)
{
	shop *s = arg;
	(void) tx;
	note(s, "ship");
	return s->shipping;
}

/* With a mistake in it: the second payment has the name of the first, and would never be made. */
static relmq_verdict on_order(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) tx;
	relmq_verdict v = relmq_step(d, NULL, "pay", pay, arg);
	if (v == RELMQ_DONE)
		v = relmq_step(d, NULL, "pay", pay, arg);
	if (v == RELMQ_DONE)
		v = relmq_step(d, "order-1", "pay", pay, arg);
	if (v == RELMQ_DONE)
		v = relmq_step(d, NULL, "ship", ship, arg);
	return v;
}

Test(deliver, steps_are_taken_by_name)
{
	shop s = { .shipping = RELMQ_DONE };
	relmq_msg m = message();
	cr_expect_eq(relmq_test_deliver(on_order, &s, &m, 1, NULL, reason), RELMQ_DONE);
	cr_expect_str_eq(s.log, "pay pay ship "); /* no step is lost */
	s = (shop){ .shipping = RELMQ_REJECT };
	cr_expect_eq(relmq_test_deliver(on_order, &s, &m, 1, NULL, reason), RELMQ_REJECT);
	cr_expect_str_eq(s.log, "pay pay ship ", "nothing is remembered");
	cr_expect_str_eq(reason, "step ship: REJECT without a reason");
}

/* A plugin is tested by its table. */
Test(deliver, example_refuses_an_order_without_a_customer)
{
	relmq_msg m = message();
	relmq_handler_fn handle = relmq_plugin_entry()->handle;
	cr_expect_eq(relmq_test_deliver(handle, NULL, &m, 1, NULL, reason), RELMQ_REJECT);
	cr_expect_str_eq(reason, "an order needs a customer, and an article of at most 255 bytes");
}
