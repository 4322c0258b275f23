/* test_failure_publisher.c - a failed message is acked only when a scripted broker has confirmed its copy, or
 * message_parked has it. */
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

#include "consumer/failure/failure_publisher.h"
#include "consumer/failure/parts.h"
#include "support/consumer/testworker.h"
#include "support/fakes/fakebroker.h"
#include "support/outbox/testoutbox.h"

static fake broker;
static pthread_t thread;
static bool runs, has_account;
static atomic_bool next_write_fails;

static void on_account(const char *before, const char *after)
{
	char sql[320];
	(void) snprintf(sql, sizeof(sql), "%s '%s'@'%%' %s", before, e.name, after);
	admin_sql(&e, sql);
}

static void begin(void)
{
	worker_open(C_HANDLER, "");
	queue.parks = false;
	fake_start(&broker);
}

static void end(void)
{
	atomic_store(&engine.control.quit, true);
	if (runs)
		(void) pthread_join(thread, NULL);
	fake_stop(&broker);
	if (has_account)
		on_account("DROP USER", "");
	worker_close();
}

TestSuite(failure_publisher, .init = begin, .fini = end, .timeout = 120);

/* --- publishing ----------------------------------------------------------------------------- */

/* Replaces the client library's function. NOLINTNEXTLINE(readability-inconsistent-*) */
int amqp_basic_publish(amqp_connection_state_t state, amqp_channel_t channel, amqp_bytes_t exchange, amqp_bytes_t key,
    amqp_boolean_t mandatory, amqp_boolean_t immediate, const amqp_basic_properties_t *props, amqp_bytes_t body)
{
	__typeof__(amqp_basic_publish) *real;
	void *found = dlsym(RTLD_NEXT, "amqp_basic_publish");
	memcpy(&real, &found, sizeof(real));
	if (atomic_exchange(&next_write_fails, false))
		return AMQP_STATUS_SOCKET_ERROR;
	return real(state, channel, exchange, key, mandatory, immediate, props, body);
}

/* Lets the deliveries fail in the worker, and starts the failure publisher with them. */
static void start_with(relmq_delivery **ds, size_t n)
{
	static relmq__rabbitmq_settings rabbitmq;
	static relmq__failure_publisher_env parts;
	rabbitmq = worker_settings.rabbitmq;
	rabbitmq.port = broker.port;
	rabbitmq.tls.enabled = false;
	parts = (relmq__failure_publisher_env){ .rabbitmq = &rabbitmq,
		.queues = &queue,
		.queue_count = 1,
		.control = &engine.control,
		.mailboxes = &engine.mailboxes,
		.sessions = &engine.sessions,
		.reporter = engine.sessions.reporter,
		.stats = &engine.stats };
	run_to_end();
	for (size_t i = 0; i < n; i++)
		cr_assert(relmq__queue_push(engine.mailboxes.to_failure_publisher, ds[i]));
	cr_assert_eq(pthread_create(&thread, NULL, relmq__failure_publisher_main, &parts), 0);
	runs = true;
}

static const fake_publish *expect_publish(const relmq_delivery *d)
{
	const fake_publish *p = fake_next(&broker, (int64_t) SOON_MS * RELMQ_TEST_SLOWER);
	cr_assert_not_null(p);
	cr_assert_str_eq(p->id, relmq_delivery_id(d));
	return p;
}

static void expect_ack(const relmq_delivery *d)
{
	const relmq_delivery *back;
	EVENTUALLY(SOON_MS, (back = relmq__queue_pop(engine.mailboxes.to_receiver)) != NULL);
	cr_assert(back == d && d->state == RELMQ__DELIVERY_FORWARDED, "%s is %s", relmq_delivery_id(back),
	    relmq__state_name(back->state));
}

static void expect_ack_after_confirm(const relmq_delivery *d)
{
	const fake_publish *p = expect_publish(d);
	cr_assert_null(relmq__queue_pop(engine.mailboxes.to_receiver));
	cr_assert(fake_confirm(&broker, p, false, true));
	expect_ack(d);
}

Test(failure_publisher, a_confirm_after_a_refusal_acks_only_its_own_message, QUICK)
{
	relmq_delivery *ds[] = { give("a1", "reject"), give("b1", "reject") };
	start_with(ds, 2);
	const fake_publish *refused = expect_publish(ds[0]), *taken = expect_publish(ds[1]);
	fake_batch(&broker, true);
	cr_assert(fake_confirm(&broker, refused, false, false) && fake_confirm(&broker, taken, false, true));
	fake_batch(&broker, false);
	expect_ack(ds[1]);
	expect_ack_after_confirm(ds[0]);
}

Test(failure_publisher, a_message_that_cannot_be_written_is_sent_again, QUICK)
{
	relmq_delivery *d = give("a1", "reject");
	atomic_store(&next_write_fails, true);
	start_with(&d, 1);
	expect_ack_after_confirm(d);
	cr_expect_eq(fake_callers(&broker), 2);
}

Test(failure_publisher, a_message_that_has_ended_connections_is_sent_alone, GATE)
{
	relmq_delivery *ds[] = { give("a1", "reject"), give("b1", "reject"), give("c1", "reject") };
	while (!relmq__crashes_isolate(&ds[1]->failure.crashes))
		ds[1]->failure.crashes.count++;
	start_with(ds, 3);
	for (size_t i = 0; i < 3; i++) {
		const fake_publish *p = expect_publish(ds[i]);
		cr_expect_eq(fake_published(&broker), i + 1);
		cr_assert(fake_confirm(&broker, p, false, true));
		expect_ack(ds[i]);
	}
}

/* --- message_parked ------------------------------------------------------------------------- */

Test(failure_publisher, a_message_that_fits_no_frame_without_its_headers_is_parked_in_the_table, QUICK)
{
	static char value[1 << 17]; /* the scripted broker's frame */
	memset(value, 'x', sizeof(value) - 1);
	relmq_delivery *d = give_with("a1", "reject", (const char *[]){ "x-relmq-exchange", value, NULL });
	start_with(&d, 1);
	expect_ack(d);
	expect_now("FORWARDED", "parked=a1");
	cr_expect_eq(fake_published(&broker), 0);
}

static bool park_as_unsendable(relmq__unsendable *u, relmq_delivery *d)
{
	relmq__delivery_move(d, RELMQ__DELIVERY_UNSENDABLE);
	return relmq__unsendable_park(u, &queue, d);
}

Test(failure_publisher, an_unsendable_message_stays_unacked_while_the_table_is_not_tried)
{
	relmq__unsendable u = {
		.mailboxes = &engine.mailboxes, .sessions = &engine.sessions, .retry_at_ms = INT64_MAX
	};
	relmq_delivery *d = give("a1", "reject");
	run_to_end();
	cr_expect_not(park_as_unsendable(&u, d));
	expect_now("FOR_PARKING", "");
	u.retry_at_ms = 0;
	cr_expect(park_as_unsendable(&u, d));
	expect_now("FORWARDED", "parked=a1");
}

Test(failure_publisher, at_the_limit_of_sessions_an_unsendable_message_waits_and_asks_for_one, QUICK)
{
	char sql[160];
	relmq__error err;
	relmq__db only = { 0 };
	relmq__mysql_settings limited = worker_settings.mysql;
	relmq__session_pool sessions = { .mysql = &limited };
	relmq__unsendable u = { .mailboxes = &engine.mailboxes, .sessions = &sessions };
	limited.user = e.name;
	(void) snprintf(sql, sizeof(sql), "IDENTIFIED BY '%s' WITH MAX_USER_CONNECTIONS 1", limited.password);
	on_account("CREATE USER", sql);
	has_account = true;
	(void) snprintf(sql, sizeof(sql), "GRANT ALL ON %s.* TO", e.name);
	on_account(sql, "");
	cr_assert_eq(relmq__db_open(&only, &limited, 1, &err), RELMQ_OK, "%s", err.text);

	relmq_delivery *d = give("a1", "reject");
	run_to_end();
	cr_expect_not(park_as_unsendable(&u, d));
	cr_expect_gt(atomic_load(&sessions.wanted_ms), 0);
	expect_now("FOR_PARKING", "");
	relmq__db_close(&only);
	EVENTUALLY(SOON_MS, park_as_unsendable(&u, d));
	expect_now("FORWARDED", "parked=a1");
}
