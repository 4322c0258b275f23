/* test_sender_closes.c - a return or a close is charged to the right message, with the right reason. */
#include "sender_rig.h"

TestSuite(sender, .init = start, .fini = stop, .timeout = 60);

/* The broker drops the first twin without a word, and returns the second. */
Test(sender, a_return_is_not_charged_to_a_twin_that_is_not_mandatory)
{
	memcpy(items[1].id, items[0].id, sizeof(items[1].id));
	items[0].item.not_mandatory = true;
	open_sender();
	(void) publish(0, 2);
	(void) fake_return(&f, came[1], 312, "NO_ROUTE");
	(void) fake_ack(&f, 2, true);
	PUMP_UNTIL(settled == 2);
	expect(0, 1, RELMQ__CONFIRMED);
	expect(1, 1, RELMQ__REFUSED);
}

/* A 406 is permanent, and would make the relay abandon a row whose queue is only missing. */
Test(sender, a_close_is_not_charged_to_a_returned_message)
{
	open_sender();
	(void) fake_return(&f, publish(0, 1), 312, "NO_ROUTE");
	(void) fake_close_channel(&f, 406, "too large");
	PUMP_UNTIL(settled == 1);
	expect(0, 1, RELMQ__REFUSED);
	cr_expect_eq(items[0].item.code, 312);
	cr_expect_not(items[0].item.permanent);
}

Test(sender, a_second_close_over_a_half_written_message_is_no_outage)
{
	static char large[32 << 20]; /* more than the buffers of both sockets hold */
	relmq__error err;
	open_sender();
	fake_stop_reading(&f);
	items[0].item.body = (amqp_bytes_t){ sizeof(large), large };
	cr_assert_eq(relmq__sender_publish(&s, &items[0].item, &err), RELMQ_OK, "%s", err.text);
	fake_batch(&f, true);
	(void) fake_close_channel(&f, 406, "too large");
	(void) fake_close_connection(&f, 541, "INTERNAL_ERROR");
	fake_batch(&f, false);
	PUMP_UNTIL(settled == 1);
	expect(0, 1, RELMQ__REFUSED);
	cr_expect(items[0].item.permanent);
	cr_expect_eq(publish(1, 1)->tag, 1);
}
