/* test_resend_again.c - a replay sends the messages of a closed channel again, and reports each only after its
 * confirm. The broker is scripted. */
#include <criterion/criterion.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "dlx/parking/resend.h"
#include "support/fakes/fakebroker.h"
#include "support/tiers.h"

static fake broker;
static relmq__rabbitmq_settings settings;
static relmq__resend resend;
static relmq__error err;
static char arrived[8]; /* the tags, each a letter */
static size_t arrivals;
static bool ends_alarm; /* at the next wait */

static void on_arrived(void *arg, uint64_t tag, const relmq__msg *msg)
{
	(void) arg;
	(void) msg;
	cr_assert_lt(arrivals, sizeof(arrived) - 1);
	arrived[arrivals++] = (char) tag;
}

static void on_meanwhile(void *arg)
{
	(void) arg;
	if (ends_alarm)
		(void) fake_blocked(&broker, false);
	ends_alarm = false;
}

static void start(void)
{
	fake_start(&broker);
	settings = (relmq__rabbitmq_settings){ .host = (char *) "127.0.0.1",
		.vhost = (char *) "/",
		.user = (char *) "u",
		.password = (char *) "p",
		.port = broker.port,
		.connect_timeout_ms = SOON_MS,
		.send_timeout_ms = SOON_MS,
		.frame_max = 131072 };
	resend = (relmq__resend){ .settings = &settings, .arrived = on_arrived, .meanwhile = on_meanwhile };
	cr_assert(relmq__resend_init(&resend));
}

static void stop(void)
{
	relmq__resend_free(&resend);
	fake_stop(&broker);
}

TestSuite(resend_again, .init = start, .fini = stop, .timeout = 60);

static void expect_publish(const char *id)
{
	const fake_publish *p = fake_next(&broker, SOON_MS);
	cr_assert_not_null(p);
	cr_assert_str_eq(p->id, id);
}

static void replay(const char *id, char tag)
{
	const relmq__address to = { amqp_empty_bytes, amqp_cstring_bytes("orders") };
	const amqp_basic_properties_t props = { ._flags = AMQP_BASIC_MESSAGE_ID_FLAG,
		.message_id = amqp_cstring_bytes(id) };
	relmq__msg *m = relmq__msg_new();
	cr_assert(m != NULL && relmq__msg_set_props(m, &props) && relmq__msg_set_body(m, "{}", 2));
	cr_assert_eq(relmq__resend_one(&resend, m, (uint64_t) tag, &to, &err), RELMQ_OK, "%s", err.text);
	expect_publish(id);
}

static void tick(int64_t end_ms)
{
	struct pollfd fd = { .fd = relmq__conn_fd(&resend.sender.conn), .events = POLLIN };
	cr_assert_lt(relmq__now_ms(), end_ms); /* or a message is lost */
	(void) poll(&fd, 1, 20);
	resend.tended_ms = 0; /* the tick is due */
	cr_assert_eq(relmq__resend_tick(&resend, &err), RELMQ_OK, "%s", err.text);
}

#define TICK_UNTIL(condition)                                           \
	for (int64_t end_ms = relmq__now_ms() + SOON_MS; !(condition);) \
	tick(end_ms)

/* Leaves two messages in doubt and none in flight. */
static void close_channel_under_an_alarm(void)
{
	replay("a", 'a');
	replay("b", 'b');
	(void) fake_blocked(&broker, true);
	(void) fake_close_channel(&broker, 404, "NOT_FOUND");
	TICK_UNTIL(resend.in_flight == 0);
}

static void confirm_at_once(void *arg, const fake_publish *p)
{
	(void) arg;
	(void) fake_confirm(&broker, p, false, true);
}

Test(resend_again, settling_waits_for_messages_in_doubt_although_none_is_in_flight)
{
	close_channel_under_an_alarm();
	fake_lock(&broker);
	broker.on_publish = confirm_at_once;
	fake_unlock(&broker);
	ends_alarm = true;
	cr_assert_eq(relmq__resend_settle(&resend, &err), RELMQ_OK, "%s", err.text);
	cr_expect_str_eq(arrived, "ab");
	cr_expect_eq(fake_published(&broker), 4);
}

/* The sender gets a socket that is silent, and on which each write fails. */
Test(resend_again, a_second_publish_that_cannot_be_written_reports_nothing)
{
	int ends[2];
	close_channel_under_an_alarm();
	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
	cr_assert(shutdown(ends[0], SHUT_WR) == 0 && dup2(ends[0], relmq__conn_fd(&resend.sender.conn)) >= 0);
	resend.sender.blocked = false;
	cr_expect_eq(relmq__resend_settle(&resend, &err), RELMQ_EBROKER);
	cr_expect_eq(arrivals, 0);
	cr_expect(resend.in_flight == 0 && resend.again == NULL);
	cr_assert(close(ends[0]) == 0 && close(ends[1]) == 0);
}

/* The first twin's confirm ends the isolation of their id, so the sender is ready beside the second twin. */
Test(resend_again, an_isolated_message_waits_for_one_that_is_no_longer_isolated)
{
	replay("twin", 'a');
	replay("twin", 'b');
	replay("other", 'c');
	(void) fake_close_channel(&broker, 406, "too large");
	TICK_UNTIL(resend.sender.sent > 3);
	expect_publish("twin");
	(void) fake_ack(&broker, 1, false);
	TICK_UNTIL(arrivals == 1);
	cr_assert_eq(resend.in_flight, 1);
	expect_publish("twin");
	(void) fake_ack(&broker, 2, false);
	TICK_UNTIL(arrivals == 2);
	expect_publish("other");
	(void) fake_close_channel(&broker, 406, "too large");
	cr_assert_eq(relmq__resend_settle(&resend, &err), RELMQ_OK, "%s", err.text);
	cr_expect_str_eq(arrived, "ab");
	cr_expect_eq(resend.refused, 1);
}
