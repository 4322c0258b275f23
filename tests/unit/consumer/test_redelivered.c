/* test_redelivered.c - which attempt a redelivered message is at, and whether it waited in its queue. */
#include <criterion/criterion.h>

#include "consumer/receive/redelivered.h"

static relmq_delivery *d;

static void stop(void)
{
	relmq__delivery_free(d);
}

TestSuite(returned, .fini = stop);

static amqp_table_entry_t count(const char *name, int64_t value)
{
	amqp_table_entry_t e = { .key = amqp_cstring_bytes(name) };
	e.value.kind = AMQP_FIELD_KIND_I64;
	e.value.value.i64 = value;
	return e;
}

/* A message as RabbitMQ 4.3 delivers it, with its counts of all redeliveries and of those after a lost consumer. */
static void deliver(int64_t taken_back, int64_t lost)
{
	const amqp_table_entry_t counts[] = { count("x-acquired-count", taken_back), count("x-delivery-count", lost) };
	size_t n = lost > 0 ? 2 : taken_back > 0 ? 1 : 0;
	relmq__msg *msg = relmq__msg_new();
	cr_assert_not_null(msg);
	cr_assert(relmq__msg_edit_headers(msg, NULL, 0, counts, n));
	msg->props.message_id = relmq__msg_text(msg, "a");
	msg->props._flags |= AMQP_BASIC_MESSAGE_ID_FLAG;
	relmq__delivery_free(d);
	d = relmq__delivery_new(msg);
	cr_assert_not_null(d);
	d->may_crash = relmq__redelivered_may_crash(msg, taken_back > 0);
}

Test(redelivered, attempts_are_what_was_not_lost)
{
	static const struct {
		int64_t taken_back, lost;
		unsigned attempt;
	} cases[] = { { 0, 0, 1 }, { 1, 0, 2 }, { 4, 0, 5 }, { 1, 1, 1 }, { 5, 3, 3 } };
	const relmq__redelivered none = { 0 };
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		deliver(cases[i].taken_back, cases[i].lost);
		cr_expect(relmq__redelivered_read(&none, d));
		cr_expect_eq(d->attempt, cases[i].attempt);
		cr_expect_eq(d->may_crash, cases[i].lost > 1);
	}
}

Test(redelivered, an_early_message_was_not_delayed)
{
	relmq__redelivered r = { 0 };
	deliver(0, 0);
	cr_expect(relmq__redelivered_read(&r, d));
	d->worker.delay_ms = 3600000;
	relmq__redelivered_note(&r, d);
	deliver(1, 1);
	cr_expect(relmq__redelivered_read(&r, d), "the same attempt: its consumer was lost");
	deliver(1, 0);
	cr_expect_not(relmq__redelivered_read(&r, d));
	r.until_ms = 0;
	cr_expect(relmq__redelivered_read(&r, d));
}

Test(redelivered, a_message_redelivered_twice_may_crash)
{
	deliver(1, 1);
	cr_expect_not(relmq__redelivered_may_crash(d->msg, true), "others came back with it");
	deliver(2, 2);
	cr_expect(relmq__redelivered_may_crash(d->msg, true));
	cr_expect_not(relmq__redelivered_may_crash(d->msg, false));
	deliver(5, 0);
	cr_expect_not(relmq__redelivered_may_crash(d->msg, true), "no consumer was lost");
	deliver(0, 0);
	cr_expect(relmq__redelivered_may_crash(d->msg, true), "a classic queue does not count");
}
