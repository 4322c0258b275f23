/* test_wire.c - the wire thread sends no row that could overtake an earlier row of its key. The broker is scripted. */
#include <criterion/criterion.h>
#include <poll.h>

#include "publisher/context.h"
#include "publisher/wire/pool.h"
#include "support/fakes/fakebroker.h"

enum { LONG_MS = 61000 };

static fake broker;
static relmq__settings settings;
static relmq__relay relay;
static pthread_t wire;

/* The suite's time-out is the deadline. */
static void start(void)
{
	fake_start(&broker);
	settings.rabbitmq = (relmq__rabbitmq_settings){ .host = (char *) "127.0.0.1",
		.vhost = (char *) "/",
		.user = (char *) "u",
		.password = (char *) "p",
		.port = broker.port,
		.connect_timeout_ms = LONG_MS,
		.send_timeout_ms = LONG_MS,
		.frame_max = 131072 };
	settings.publisher =
	    (relmq__publisher_settings){ .window = 10, .window_bytes = 1000, .confirm_timeout_ms = LONG_MS };
	relay.settings = &settings;
	relay.to_wire = relmq__queue_new(10);
	relay.to_store = relmq__queue_new(20);
	atomic_store(&relay.lease.stop_ms, INT64_MAX);
	cr_assert(relay.to_wire != NULL && relay.to_store != NULL);
	cr_assert_eq(pthread_create(&wire, NULL, relmq__wire_main, &relay), 0);
	while (!atomic_load(&relay.wire_up))
		(void) poll(NULL, 0, 1);
}

static void stop(void)
{
	relmq__queue_free(relay.to_wire);
	relmq__queue_free(relay.to_store);
	fake_stop(&broker);
}

TestSuite(wire, .init = start, .fini = stop, .timeout = 60);

static relmq__row *hand_over(const char *id, relmq__pipeline *pipeline)
{
	relmq__row *row = relmq__row_new();
	cr_assert_not_null(row);
	row->msg->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG;
	row->msg->props.message_id = row->item.routing_key = row->item.body = amqp_cstring_bytes(id);
	row->item.props = &row->msg->props;
	row->destination = 1;
	row->outcome = RELMQ__UNKNOWN;
	row->recalls = atomic_load(&relay.recalls);
	row->pipeline = pipeline;
	cr_assert(relmq__queue_push(relay.to_wire, row));
	return row;
}

Test(wire, a_row_comes_back_unsent_if_its_pipeline_is_on_another_connection)
{
	static relmq__link other;
	relmq__pipeline elsewhere = { .link = &other }, fresh = { 0 };
	relmq__row *follower = hand_over("follower", &elsewhere);
	relmq__row *first = hand_over("first", &fresh);
	const fake_publish *p = fake_next(&broker, LONG_MS);
	atomic_store(&relay.wire_quit, true);
	relmq__queue_wake(relay.to_wire);
	cr_assert_eq(pthread_join(wire, NULL), 0);
	cr_assert_not_null(p); /* not lost */
	cr_expect_str_eq(p->id, "first");
	cr_expect_eq(fake_published(&broker), 1);
	cr_expect_eq(relmq__queue_pop(relay.to_store), &follower->news[RELMQ__NEWS_OUTCOME]);
	cr_expect(follower->outcome == RELMQ__UNKNOWN && elsewhere.broken);
	relmq__row_free(follower);
	relmq__row_free(first);
}
