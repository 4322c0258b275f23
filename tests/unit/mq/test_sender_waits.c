/* test_sender_waits.c - the sender and a broker that is silent, deaf or alarmed: nothing is
 * waited for without a bound. */
#include <stdlib.h>

#include "sender_rig.h"

TestSuite(sender, .init = start, .fini = stop, .timeout = 60);

/* --- waits ------------------------------------------------------------------------------------ */

Test(sender, a_handshake_may_stop_anywhere, SLOW)
{
	shorten_timeouts();
	relmq__error err;
	const int64_t usual_ms = settings.connect_timeout_ms;
	settings.connect_timeout_ms = 300 * RELMQ_TEST_SLOWER;
	for (fake_answer last = FAKE_START; last <= FAKE_SELECT_OK; last++) {
		fake_silent_from(&f, last);
		int64_t begin_ms = relmq__now_ms();
		cr_assert_eq(
		    relmq__sender_open(&s, &settings, "test", &err), RELMQ_EBROKER, "without answer %d", (int) last);
		cr_expect_leq(relmq__now_ms() - begin_ms, 2000 * RELMQ_TEST_SLOWER, "without answer %d: %lld ms",
		    (int) last, (long long) (relmq__now_ms() - begin_ms));
		cr_expect((err.flags & RELMQ_F_RETRY) != 0);
	}
	fake_silent_from(&f, FAKE_ALL);
	settings.connect_timeout_ms = usual_ms;
	open_sender();
}

/* Heartbeats do not make the wait longer. */
Test(sender, a_broker_that_only_beats_is_no_broker, SLOW)
{
	shorten_timeouts();
	relmq__error err;
	settings.connect_timeout_ms = 1500;
	settings.send_timeout_ms = 60000;
	for (fake_answer last = FAKE_CHANNEL_OPEN_OK; last <= FAKE_SELECT_OK; last++) {
		fake_silent_from(&f, last);
		int64_t begin_ms = relmq__now_ms();
		cr_assert_eq(relmq__sender_open(&s, &settings, "test", &err), RELMQ_EBROKER);
		cr_expect_leq(relmq__now_ms() - begin_ms, 3000 * RELMQ_TEST_SLOWER);
	}
}

Test(sender, a_close_without_answer_is_bounded, SLOW)
{
	shorten_timeouts();
	open_sender();
	fake_silent_from(&f, FAKE_CLOSE_OK);
	int64_t begin_ms = relmq__now_ms();
	relmq__sender_close(&s);
	cr_expect_leq(relmq__now_ms() - begin_ms, 2 * settings.connect_timeout_ms);
}

enum { LARGE = 32 << 20 }; /* more than the buffers of both sockets hold */
static char large[LARGE];

static void publish_large(int item)
{
	relmq__error err;
	items[item].item.body = (amqp_bytes_t){ LARGE, large };
	cr_assert_eq(relmq__sender_publish(&s, &items[item].item, &err), RELMQ_OK, "%s", err.text);
	cr_assert_not(relmq__sender_ready(&s));
}

/* The broker is alive, as its heartbeats say, and reads nothing. */
Test(sender, a_full_socket_is_bounded_by_send_timeout, SLOW)
{
	shorten_timeouts();
	s.has_breakers = true;
	open_sender();
	fake_stop_reading(&f);
	publish_large(0);
	cr_expect_leq(pump_until_lost(), 3000 * RELMQ_TEST_SLOWER);
	expect(0, 1, RELMQ__UNKNOWN);
	cr_expect(items[0].item.overdue, "the silence is laid to the destination");
}

Test(sender, a_message_that_is_half_written_cannot_be_confirmed)
{
	open_sender();
	(void) publish(0, 1);
	fake_stop_reading(&f);
	publish_large(1);
	(void) fake_ack(&f, 2, false);
	(void) fake_ack(&f, 0, true);
	pump_all();
	expect(0, 1, RELMQ__CONFIRMED);
	expect_open(1, 1);
}

Test(sender, a_confirm_covers_no_later_tag_while_a_message_is_half_written)
{
	open_sender();
	(void) publish(0, 3);
	fake_stop_reading(&f);
	publish_large(3);
	(void) fake_ack(&f, 0, false);
	(void) fake_ack(&f, 2, true);
	pump_all();
	expect(0, 2, RELMQ__CONFIRMED);
	expect_open(2, 2);
}

Test(sender, a_channel_may_close_in_the_middle_of_a_message)
{
	open_sender();
	fake_stop_reading(&f);
	publish_large(0);
	(void) fake_close_channel(&f, 406, "too large");
	PUMP_UNTIL(settled == 1);
	expect(0, 1, RELMQ__REFUSED);
	cr_assert(relmq__sender_ready(&s));
	cr_expect_eq(publish(1, 1)->tag, 1);
}

/* Confirms of other messages in between do not hide the message. */
Test(sender, a_message_that_breaks_each_connection_is_charged)
{
	for (int round = 1; round <= 6; round++) {
		open_sender();
		(void) fake_confirm(&f, publish(round, 1), false, true);
		PUMP_UNTIL(items[round].outcomes == 1);
		(void) publish(0, 1);
		fake_reset(&f);
		(void) pump_until_lost();
		expect(0, 1, round < 6 ? RELMQ__UNKNOWN : RELMQ__REFUSED);
	}
}

/* Nothing is in flight, so only the missing heartbeats show that the peer is dead. */
Test(sender, a_peer_without_heartbeats_is_dead, SLOW)
{
	shorten_timeouts();
	settings.heartbeat_ms = 1000;
	open_sender();
	(void) publish(0, 1);
	(void) fake_ack(&f, 1, false);
	PUMP_UNTIL(settled == 1);
	fake_mute(&f, true);
	int64_t ms = pump_until_lost();
	cr_expect(ms > 1000 && ms < 4000 * RELMQ_TEST_SLOWER, "noticed after %lld ms", (long long) ms);
}

/* The sender sends heartbeats when idle and during an alarm. */
Test(sender, heartbeats_are_sent, SLOW)
{
	shorten_timeouts();
	settings.heartbeat_ms = 1000;
	open_sender();
	PUMP_UNTIL(fake_heartbeats(&f) >= 2);
	(void) publish(0, 1);
	(void) fake_blocked(&f, true);
	int before = fake_heartbeats(&f);
	PUMP_UNTIL(fake_heartbeats(&f) >= before + 2);
	cr_expect(s.blocked);
	expect_open(0, 1);
}

/* The owner learns which items were in flight, and gives the next item for their destinations little time. */
Test(sender, an_item_isolated_after_a_silence_has_little_time, SLOW)
{
	shorten_timeouts();
	s.has_breakers = true;
	s.confirm_timeout_ms = 300;
	open_sender();
	(void) publish(0, 2);
	(void) pump_until_lost();
	cr_expect(items[0].item.late && items[1].item.late && !items[0].item.silent);
	s.confirm_timeout_ms = SOON_MS;
	open_sender();
	items[2].item.timeout_ms = 300;
	(void) publish(2, 1);
	cr_expect_not(relmq__sender_ready(&s));
	cr_expect_leq(pump_until_lost(), 5000 * RELMQ_TEST_SLOWER);
	cr_expect(items[2].item.overdue && items[2].item.silent);
}

/* An alarm stops the confirm clock, and the publishing. */
Test(sender, nothing_is_overdue_while_blocked, SLOW)
{
	shorten_timeouts();
	s.confirm_timeout_ms = 1000;
	open_sender();
	(void) publish(0, 2);
	(void) fake_blocked(&f, true);
	PUMP_UNTIL(s.blocked);
	cr_expect_not(relmq__sender_ready(&s));
	int64_t end_ms = relmq__now_ms() + 2 * s.confirm_timeout_ms;
	PUMP_UNTIL(relmq__now_ms() >= end_ms);
	expect_open(0, 2);
	(void) fake_blocked(&f, false);
	(void) fake_ack(&f, 1, false);
	PUMP_UNTIL(settled == 1);
	cr_expect(relmq__sender_ready(&s));
	expect(0, 1, RELMQ__CONFIRMED);
	cr_expect_geq(pump_until_lost(), 100, "the clock begins anew");
	expect(1, 1, RELMQ__UNKNOWN);
}
