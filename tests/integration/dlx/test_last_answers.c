/* test_last_answers.c - the ack with which a tool lets a message leave its queue. If that ack or a
 * step before it fails or hangs, the caller gets an error, and the message stays. */
#include <criterion/criterion.h>
#include <dlfcn.h>
#include <poll.h>
#include <string.h>

#include "dlx/operate/operate.h"
#include "dlx/parking/holder.h"
#include "support/env/testenv.h"

enum { SHORT_SEND_TIMEOUT_MS = 2000 * RELMQ_TEST_SLOWER };

static env e;
static relmq__error err;
static relmq__parking session;
static enum { WRITES_WORK, WRITES_FAIL, WRITES_HANG } writes;

static void start(void)
{
	env_open(&e);
	env_declare(&e, e.queue, NULL);
}

static void stop(void)
{
	env_delete_queue(&e, e.queue);
	env_close(&e);
}

TestSuite(last_answers, .init = start, .fini = stop, .timeout = 120);

/* --- the client library ----------------------------------------------------------------------- */

/* Replaces the client library's function. A write that hangs ends when its socket is shut down, as a write to a full
 * socket does. NOLINTNEXTLINE(readability-inconsistent-*) */
int amqp_basic_ack(amqp_connection_state_t state, amqp_channel_t channel, uint64_t tag, amqp_boolean_t multiple)
{
	if (writes == WRITES_HANG) {
		struct pollfd socket = { .fd = amqp_get_sockfd(state) };
		cr_expect_eq(poll(&socket, 1, SOON_MS), 1, "nothing ends amqp_basic_ack()");
	}
	if (writes != WRITES_WORK)
		return AMQP_STATUS_SOCKET_ERROR;

	__typeof__(amqp_basic_ack) *real;
	void *found = dlsym(RTLD_NEXT, "amqp_basic_ack");
	memcpy(&real, &found, sizeof(real));
	return real(state, channel, tag, multiple);
}

static void put_message(void)
{
	env_publish(&e, e.queue, "a", NULL, "a", 1);
}

static void expect_message_not_lost(void)
{
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1);
}

static void expect_timed_out(relmq_code code)
{
	cr_expect_eq(code, RELMQ_EBROKER);
	cr_expect_not_null(strstr(err.text, "no progress within send_timeout"), "%s", err.text);
}

/* A deadline that is left over would shut the idle connection down. */
static void expect_no_deadline(relmq__conn *c)
{
	cr_expect_eq(atomic_load(&c->watch.deadline_ms), 0);
}

/* --- a session on a parking queue ------------------------------------------------------------- */

/* Opens a session on one message, whose ack is then due. Returns the connection that holds the message. */
static relmq__conn *finish_one_message(void)
{
	relmq__msg *m;
	uint64_t tag;
	put_message();
	cr_assert_eq(
	    relmq__parking_open_queue(&session, &e.settings.rabbitmq, e.queue, &err), RELMQ_OK, "%s", err.text);

	cr_assert_eq(relmq__parking_next(&session, &m, &tag, &err), RELMQ_OK, "%s", err.text);
	cr_assert_not_null(m); /* not lost */
	relmq__msg_free(m);

	relmq__parking_done(&session, tag);
	return &fetcher(&session)->conn;
}

Test(last_answers, a_session_may_idle_after_its_acks, QUICK)
{
	relmq__conn *c = finish_one_message();
	cr_expect_eq(relmq__parking_flush(&session, true, &err), RELMQ_OK, "%s", err.text);
	expect_no_deadline(c);
	relmq__parking_close(&session);
}

/* The broker answers the ack of an unknown tag as it does a consumer's time-out: it closes the channel. */
Test(last_answers, a_session_reports_that_its_channel_was_closed_before_the_ack, QUICK)
{
	relmq__conn *c = finish_one_message();
	struct pollfd socket = { .fd = relmq__conn_fd(c), .events = POLLIN };
	cr_assert_eq(amqp_basic_ack(c->state, RELMQ__CHANNEL, 99, 0), AMQP_STATUS_OK);
	cr_assert_eq(poll(&socket, 1, SOON_MS), 1);

	cr_expect_eq(relmq__parking_flush(&session, true, &err), RELMQ_EBROKER);
	cr_expect_eq(err.native, AMQP_PRECONDITION_FAILED, "%s", err.text);

	relmq__parking_close(&session);
	expect_message_not_lost();
}

Test(last_answers, send_timeout_ends_the_ack_of_a_session)
{
	(void) finish_one_message();
	session.settings.send_timeout_ms = SHORT_SEND_TIMEOUT_MS;
	writes = WRITES_HANG;
	expect_timed_out(relmq__parking_flush(&session, true, &err));

	relmq__parking_close(&session);
	expect_message_not_lost();
}

/* --- a queue that is retired ------------------------------------------------------------------ */

/* The new queue has the name of the test's database. */
static relmq_code transfer_one_message(int64_t send_timeout_ms)
{
	relmq__rabbitmq_settings broker = e.settings.rabbitmq;
	relmq__transfer transfer = { .broker = &broker, .db = &e.db, .inbox = e.queue };
	put_message();

	broker.send_timeout_ms = send_timeout_ms;
	relmq_code code = relmq__transfer_queue(&transfer, e.queue, e.name, false, &err);
	relmq__buf_free(&transfer.ids);
	return code;
}

Test(last_answers, a_transfer_reports_an_inbox_that_cannot_be_read, QUICK)
{
	env_sql(&e, "DROP TABLE message_inbox");
	cr_expect_eq(transfer_one_message(SOON_MS), RELMQ_EDB);
	expect_message_not_lost();
}

Test(last_answers, a_transfer_reports_a_new_queue_that_is_missing, QUICK)
{
	cr_expect_eq(transfer_one_message(SOON_MS), RELMQ_EBROKER);
	cr_expect_not_null(strstr(err.text, "did not take it"), "%s", err.text);
	expect_message_not_lost();
}

Test(last_answers, send_timeout_ends_the_ack_of_a_transfer)
{
	env_declare(&e, e.name, NULL);
	writes = WRITES_HANG;
	expect_timed_out(transfer_one_message(SHORT_SEND_TIMEOUT_MS));

	expect_message_not_lost();
	EVENTUALLY(SOON_MS, env_ready(&e, e.name) == 1); /* the copy is not lost either */
	env_delete_queue(&e, e.name);
}
