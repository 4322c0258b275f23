/* test_routing.c - which row gets a connection, where a scripted broker allows only one. The tests move recorded
 * times back instead of waiting. */
#include <criterion/criterion.h>
#include <poll.h>

#include "base/clock.h"
#include "publisher/wire/routing.h"
#include "support/fakes/fakebroker.h"

enum { LONG_MS = 61000 };

static fake broker;
static relmq__settings settings;
static relmq__routing r;
static amqp_basic_properties_t props;
static relmq__row rows[3]; /* two for a slow destination, one for another */

static void on_outcome(void *arg, relmq__link *link, relmq__row *row, relmq__outcome outcome)
{
	(void) arg;
	row->outcome = outcome;
	relmq__routing_outcome(&r, link, row, outcome);
}

/* The suite's time-out is the deadline. */
static void await_spare_link(void)
{
	while (relmq__pool_find(&r.pool, RELMQ__LINK_SPARE) == NULL) {
		(void) poll(NULL, 0, 1);
		relmq__pool_pump(&r.pool);
	}
}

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
		.heartbeat_ms = 10000,
		.frame_max = 131072 };
	settings.publisher = (relmq__publisher_settings){
		.window = 10, .window_bytes = 1000, .max_message_bytes = 4, .confirm_timeout_ms = LONG_MS
	};
	r.pool.settings = &settings;
	r.pool.outcome = on_outcome;
	relmq__pool_init(&r.pool);
	cr_assert(relmq__paces_init(&r.paces));
	await_spare_link();
	r.pool.failures = 2; /* no further connection */
	r.pool.outage.retry_at_ms = relmq__now_ms() + LONG_MS;
	for (uint64_t i = 0; i < 3; i++) {
		rows[i].destination = 1 + i / 2;
		rows[i].item.props = &props;
		rows[i].item.exchange = rows[i].item.routing_key = rows[i].item.body = amqp_cstring_bytes("x");
	}
	relmq__paces_late(&r.paces, &rows[0], RELMQ__SLOW);
}

static void stop(void)
{
	relmq__pool_free(&r.pool);
	relmq__paces_free(&r.paces);
	fake_stop(&broker);
}

static relmq__route offer(relmq__row *row)
{
	relmq__link *link = NULL;
	relmq__route route = relmq__route_row(&r, row, &link);
	if (route == RELMQ__ROUTE_GO)
		relmq__link_publish(link, row);
	return route;
}

TestSuite(routing, .init = start, .fini = stop, .timeout = 60);

Test(routing, a_slow_destination_that_keeps_answering_takes_turns)
{
	cr_assert_eq(offer(&rows[0]), RELMQ__ROUTE_GO);
	r.pool.links[0].since_ms -= LONG_MS;
	cr_assert_eq(offer(&rows[2]), RELMQ__ROUTE_NO_LINK);
	cr_assert_eq(offer(&rows[1]), RELMQ__ROUTE_THROTTLED);
	(void) fake_ack(&broker, 1, false);
	await_spare_link();
	cr_expect_eq(rows[0].outcome, RELMQ__CONFIRMED, "a turn ends without second copies");
	cr_expect_eq(offer(&rows[2]), RELMQ__ROUTE_GO);
}

Test(routing, a_row_that_was_never_sent_proves_nothing)
{
	relmq__paces_late(&r.paces, &rows[2], RELMQ__UNPROVEN);
	rows[2].item.body = amqp_cstring_bytes("too large");
	(void) offer(&rows[2]);
	cr_assert_eq(rows[2].outcome, RELMQ__REFUSED);
	cr_expect_eq(relmq__pace_of(&r.paces, &rows[2]), RELMQ__UNPROVEN);
}

Test(routing, a_destination_recovers_while_another_stays_late)
{
	relmq__paces_answered(&r.paces, &rows[0], false);
	for (int i = 0; i < 2; i++) {
		cr_expect_eq(relmq__pace_of(&r.paces, &rows[0]), RELMQ__SLOW);
		r.paces.period_ms -= LONG_MS;
		relmq__paces_late(&r.paces, &rows[2], RELMQ__SLOW);
		relmq__paces_tick(&r.paces);
	}
	cr_expect_eq(relmq__pace_of(&r.paces, &rows[0]), RELMQ__PROMPT);
	cr_expect_eq(relmq__pace_of(&r.paces, &rows[2]), RELMQ__SLOW);
}
