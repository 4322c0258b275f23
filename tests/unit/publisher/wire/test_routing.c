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
static relmq__pool pool;
static int told[RELMQ__NEWS_KINDS], told_at_recall;
static relmq__msg msg;
static relmq__row rows[3]; /* two for a slow destination, one for another */

static void on_news(void *arg, relmq__row *row, relmq__news news)
{
	(void) arg;
	(void) row;
	told[news]++;
}

static void on_recall(void *arg)
{
	(void) arg;
	told_at_recall = told[RELMQ__NEWS_LATE];
}

/* The suite's time-out is the deadline. */
static void await_spare_link(void)
{
	while (relmq__pool_find(&pool, RELMQ__LINK_SPARE) == NULL) {
		(void) poll(NULL, 0, 1);
		relmq__pool_pump(&pool);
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
	settings.publisher =
	    (relmq__publisher_settings){ .window = 10, .window_bytes = 1000, .confirm_timeout_ms = LONG_MS };
	pool.settings = &settings;
	pool.news = on_news;
	pool.recall = on_recall;
	relmq__pool_init(&pool);
	await_spare_link();
	pool.failures = 2; /* no further connection */
	pool.outage.retry_at_ms = relmq__now_ms() + LONG_MS;
	for (uint64_t i = 0; i < 3; i++) {
		rows[i].destination = 1 + i / 2;
		rows[i].own_connection = true;
		rows[i].outcome = RELMQ__UNKNOWN;
		rows[i].msg = &msg;
		rows[i].item.props = &msg.props;
		rows[i].item.exchange = rows[i].item.routing_key = rows[i].item.body = amqp_cstring_bytes("x");
	}
}

static void stop(void)
{
	relmq__pool_free(&pool);
	fake_stop(&broker);
}

static relmq__link_verdict offer(relmq__row *row)
{
	relmq__link *link = NULL;
	relmq__link_verdict verdict = relmq__route_row(&pool, row, &link);
	if (verdict == RELMQ__ROUTE_GO)
		relmq__link_publish(link, row);
	return verdict;
}

TestSuite(routing, .init = start, .fini = stop, .timeout = 60);

Test(routing, a_slow_destination_that_keeps_answering_takes_turns)
{
	cr_assert_eq(offer(&rows[0]), RELMQ__ROUTE_GO);
	pool.links[0].since_ms -= LONG_MS;
	cr_assert_eq(offer(&rows[2]), RELMQ__ROUTE_NO_LINK);
	cr_assert_eq(offer(&rows[1]), RELMQ__ROUTE_UNSENT);
	(void) fake_ack(&broker, 1, false);
	await_spare_link();
	cr_expect_eq(rows[0].outcome, RELMQ__CONFIRMED, "a turn ends without second copies");
	cr_expect_eq(offer(&rows[2]), RELMQ__ROUTE_GO);
}

/* Store must have the news before it chooses the next rows. */
Test(routing, a_late_confirm_recalls_the_rows_after_the_news)
{
	rows[0].own_connection = rows[2].own_connection = false;
	cr_assert(offer(&rows[0]) == RELMQ__ROUTE_GO && offer(&rows[2]) == RELMQ__ROUTE_GO);
	relmq__routing_watch(&pool);
	cr_expect_eq(told[RELMQ__NEWS_LATE], 0);
	rows[0].item.sent_ms -= RELMQ__LATE_MS;
	pool.links[0].sender.clock_from_ms -= RELMQ__LATE_MS;
	relmq__routing_watch(&pool);
	cr_expect_eq(told_at_recall, 2);
	cr_expect_eq(pool.links[0].use, RELMQ__LINK_MIXED);
}
