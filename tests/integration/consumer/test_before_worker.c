/* test_before_worker.c - the receiver and the router ack no message that is not safe elsewhere, and lose none when
 * their connection fails. The tests run the steps of both threads themselves. */
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "consumer/partitions/route.h"
#include "consumer/receive/parts.h"
#include "support/consumer/testworker.h"
#include "support/fakes/fakebroker.h"
#include "support/fakes/testgate.h"

enum { PREFETCH = 8 };

static relmq__error err;

static void fail_writes(const relmq__conn *conn)
{
	cr_assert_eq(shutdown(relmq__conn_fd(conn), SHUT_WR), 0);
}

/* --- the receiver, on the real broker ------------------------------------------------------- */

static relmq__receiver receiver;
static relmq__channel *const channel = &receiver.main;

static void open_receiver(void)
{
	static relmq__receiver_env parts;
	static relmq__queue_deliveries of_queue;
	static relmq__last_arrival last_arrivals[RELMQ__KEY_SLOTS];
	worker_open(C_HANDLER, "");
	env_declare(&e, e.queue, NULL);
	parts = (relmq__receiver_env){ &worker_settings, &queue, 1, &engine.control, &engine.mailboxes,
		&engine.sessions, engine.sessions.reporter, &engine.stats };
	receiver.env = &parts;
	receiver.events = &relmq__receiver_events;
	receiver.by_queue = &of_queue;
	receiver.last_arrivals = last_arrivals;
	TAILQ_INIT(&of_queue.recalled);
	of_queue.prefetch = channel->room = PREFETCH;
	cr_assert(relmq__presence_init(&receiver.presence, &worker_settings, &queue, 1));
	cr_assert(relmq__channel_add(&receiver, channel, &engine.mailboxes.main_channel));
	cr_assert(relmq__acks_init(&channel->acks, PREFETCH, 1));
}

static void close_receiver(void)
{
	relmq__channel_free(channel);
	relmq__arrivals_free(&receiver.by_queue->arrivals);
	relmq__presence_free(&receiver.presence);
	free(receiver.channels);
	free(receiver.fds);
	env_delete_queue(&e, e.queue);
	worker_close();
}

TestSuite(receiver, .init = open_receiver, .fini = close_receiver, .timeout = 120);

/* Opens the channel, and takes the test's own queue for the queue "q". */
static void subscribe(const char *consumer_tag)
{
	cr_assert_eq(relmq__conn_open(&channel->conn, &worker_settings.rabbitmq, "test", &err), RELMQ_OK);
	relmq__acks_reset(&channel->acks);
	channel->is_broken = false;
	atomic_store(&channel->state->generation, ++channel->generation);
	cr_assert_not_null(amqp_basic_consume(channel->conn.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue),
	    amqp_cstring_bytes(consumer_tag), 0, 0, 0, amqp_empty_table));
}

static size_t receive(void)
{
	cr_assert_eq(relmq__dispatch(&channel->dispatcher, PREFETCH, &err), RELMQ_OK, "%s", err.text);
	return receiver.in_flight;
}

/* Leaves the deliveries in the receiver's mailbox, which run_turns() would empty. */
static void run_worker(void)
{
	relmq__worker_take_new(&worker);
	EVENTUALLY(SOON_MS, (relmq__worker_run_next(&worker), worker.queue.count == 0));
}

static void publish(const char *id, const char *body)
{
	env_publish(&e, e.queue, id, "a", body, strlen(body));
}

static void expect_back_in_queue(int64_t count)
{
	cr_assert_null(channel->conn.state);
	cr_assert_eq(atomic_load(&channel->state->generation), 0);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == count);
}

static void receive_and_run_one(void)
{
	subscribe("0:q");
	EVENTUALLY(SOON_MS, receive() == 1);
	run_worker();
}

Test(receiver, a_message_whose_ack_cannot_be_written_comes_again_as_a_duplicate, QUICK)
{
	publish("a1", "");
	receive_and_run_one();
	relmq__receiver_collect(&receiver);
	fail_writes(&channel->conn);
	relmq__channel_close(channel);
	cr_expect(channel->outage.down);
	expect_back_in_queue(1);

	receive_and_run_one();
	relmq__receiver_collect(&receiver);
	cr_expect_eq(channel->acks.ready, 1);
	relmq__channel_close(channel);
	expect_now("", "effects=a1 done=a1");
}

Test(receiver, a_message_whose_nack_cannot_be_written_is_not_acked, QUICK)
{
	publish("a1", "reject");
	receive_and_run_one();

	/* As the failure publisher does with a message that the broker will not take. */
	relmq_delivery *d = relmq__queue_pop(engine.mailboxes.to_failure_publisher);
	relmq__delivery_move(d, RELMQ__DELIVERY_UNSENDABLE);
	relmq__delivery_move(d, RELMQ__DELIVERY_DEAD_LETTERED);
	relmq__mailboxes_finish(&engine.mailboxes, d);

	fail_writes(&channel->conn);
	relmq__receiver_collect(&receiver);
	cr_assert(channel->is_broken && strstr(channel->broken.text, "took no basic.nack") != NULL);
	cr_expect_eq(channel->acks.ready, 0);
	relmq__channel_lost(channel, &channel->broken);
	expect_back_in_queue(1);
	expect_now("", "");
}

Test(receiver, a_delivery_that_was_not_asked_for_is_neither_run_nor_acked)
{
	publish("a1", "");
	subscribe("1:another");
	EVENTUALLY(SOON_MS, receive() > 0 || channel->is_broken);
	cr_assert_eq(receiver.in_flight, 0);
	cr_expect_not_null(strstr(channel->broken.text, "what was not asked for"));
	relmq__channel_close(channel);
	expect_back_in_queue(1);
}

/* Plays RabbitMQ 4.3, which counts all redeliveries, and apart from that those after a lost consumer. It leaves out a
 * count of 0. */
static bool may_crash_after(int64_t taken_back, int64_t lost, bool redelivered)
{
	static uint64_t tag;
	const amqp_table_entry_t counts[] = {
		{ amqp_cstring_bytes("x-acquired-count"), { AMQP_FIELD_KIND_I64, { .i64 = taken_back } } },
		{ amqp_cstring_bytes("x-delivery-count"), { AMQP_FIELD_KIND_I64, { .i64 = lost } } },
	};
	relmq__msg *msg = relmq__msg_new();
	cr_assert_not_null(msg);
	cr_assert(relmq__msg_edit_headers(msg, NULL, 0, counts, (size_t) (taken_back > 0) + (lost > 0)));
	msg->props.message_id = relmq__msg_text(msg, "a1");
	msg->props._flags |= AMQP_BASIC_MESSAGE_ID_FLAG;
	relmq__receiver_events.deliver(channel, msg, amqp_cstring_bytes("0:q"), ++tag, redelivered);

	relmq__worker_take_new(&worker);
	const relmq_delivery *d = TAILQ_FIRST(&worker.queue.all);
	cr_assert_not_null(d);
	bool may_crash = d->may_crash;

	run_worker();
	relmq__receiver_collect(&receiver);
	return may_crash;
}

Test(receiver, a_message_that_has_lost_two_consumers_may_crash, QUICK)
{
	subscribe("0:q");
	cr_expect_not(may_crash_after(1, 1, true), "others came back with it");
	cr_expect(may_crash_after(2, 2, true));
	cr_expect_not(may_crash_after(2, 2, false), "the counts are of an earlier queue");
	cr_expect_not(may_crash_after(5, 0, true), "no consumer was lost");
	cr_expect(may_crash_after(0, 0, true), "a classic queue does not count");
	relmq__conn_close(&channel->conn, false); /* without acks: the broker has sent none of these tags */
}

Test(receiver, a_delivery_during_a_recall_follows_the_recalled_one)
{
	subscribe("0:q");
	publish("a1", "");
	EVENTUALLY(SOON_MS, receive() == 1);
	atomic_store(&queue.partitioning.recalled, true);
	publish("a2", "");
	EVENTUALLY(SOON_MS, receive() == 2);
	cr_expect_eq(atomic_load(&worker.self->load), 1);
	cr_expect_null(relmq__queue_pop(engine.mailboxes.to_router));
	run_worker();
	relmq__receiver_collect(&receiver);
	for (const char *const *id = (const char *[]){ "a1", "a2", NULL }; *id != NULL; id++) {
		relmq_delivery *d = relmq__queue_pop(engine.mailboxes.to_router);
		/* in order */
		cr_assert(d != NULL && strcmp(relmq_delivery_id(d), *id) == 0, "the router lacks %s", *id);
		relmq__mailboxes_free_delivery(&engine.mailboxes, d);
	}
	relmq__channel_close(channel);
	expect_back_in_queue(2);
	expect_now("", "");
}

/* --- the router, on a scripted broker behind a gate ------------------------------------------ */

static fake broker;
static gate before_broker;
static relmq__queue_router route;

/* The router gets a1 and a2. */
static void open_router(void)
{
	static relmq__settings settings;
	static relmq__router_env parts = {
		.settings = &settings, .control = &engine.control, .mailboxes = &engine.mailboxes
	};
	worker_open(C_HANDLER, "");
	fake_start(&broker);
	gate_start(&before_broker, broker.port);
	gate_set(&before_broker, true);
	settings.rabbitmq = worker_settings.rabbitmq;
	settings.rabbitmq.port = before_broker.port;
	settings.rabbitmq.tls.enabled = false;
	parts.reporter = engine.sessions.reporter;
	route =
	    (relmq__queue_router){ .env = &parts, .queue = &queue, .name = "q", .layout = { .count = 2, .wanted = 2 } };
	cr_assert(relmq__forward_init(&route));
	(void) give("a1", "");
	(void) give("a2", "");
	for (relmq_delivery *d; (d = relmq__queue_pop(worker.self->in)) != NULL;) {
		relmq__delivery_move(d, RELMQ__DELIVERY_FOR_PARTITION);
		TAILQ_INSERT_TAIL(&route.deliveries, d, link);
	}
}

static void close_router(void)
{
	if (route.env != NULL)
		relmq__forward_free(&route);
	gate_stop(&before_broker);
	fake_stop(&broker);
	worker_close();
}

TestSuite(router, .init = open_router, .fini = close_router, .timeout = 120);

static const char *states_after_turn(void)
{
	route.broker.retry_at_ms = 0;
	relmq__forward_read_confirms(&route);
	relmq__forward_pass(&route, true);
	(void) run_turns(0);
	return states();
}

static const fake_publish *expect_publish(const char *id, const char *expected_states)
{
	const fake_publish *p;
	EVENTUALLY(SOON_MS, strcmp(states_after_turn(), expected_states) == 0 && (p = fake_next(&broker, 0)) != NULL);
	cr_assert_str_eq(p->id, id);
	return p;
}

static void expect_both_routed_in_order(void)
{
	cr_assert(fake_confirm(&broker, expect_publish("a1", "kept kept"), false, true));
	cr_assert(fake_confirm(&broker, expect_publish("a2", "ROUTED kept"), false, true));
	EVENTUALLY(SOON_MS, strcmp(states_after_turn(), "ROUTED ROUTED") == 0);
}

static bool send_marker(void)
{
	relmq__marker *m = &route.markers[0];
	m->props = (amqp_basic_properties_t){ ._flags = AMQP_BASIC_MESSAGE_ID_FLAG,
		.message_id = amqp_cstring_bytes("marker") };
	m->item = (relmq__item){ .routing_key = amqp_cstring_bytes("q.p0"), .props = &m->props };
	return relmq__forward_send(&route, &m->item);
}

Test(router, a_message_whose_connection_ends_before_its_confirm_is_sent_again, QUICK)
{
	(void) expect_publish("a1", "kept kept");
	fake_hang_up(&broker);
	expect_both_routed_in_order();
}

Test(router, nothing_is_acked_while_the_broker_cannot_be_reached, QUICK)
{
	gate_set(&before_broker, false);
	cr_expect_str_eq(states_after_turn(), "kept kept");
	cr_expect(route.broker.down);
	cr_expect_not(send_marker());
	gate_set(&before_broker, true);
	expect_both_routed_in_order();
}

Test(router, a_marker_that_cannot_be_written_puts_the_message_before_it_in_doubt, QUICK)
{
	(void) expect_publish("a1", "kept kept");
	fail_writes(&route.sender.conn);
	cr_assert(send_marker());
	cr_expect_not(relmq__sender_is_open(&route.sender));
	cr_expect_null(route.markers[0].item.props, "the marker still counts as in flight");
	expect_both_routed_in_order();
}

Test(router, what_is_unconfirmed_at_the_end_is_not_acked, QUICK)
{
	(void) expect_publish("a1", "kept kept");
	relmq__forward_free(&route);
	route.env = NULL;
	expect_end("DROPPED DROPPED", "");
}

Test(router, the_confirm_of_a_probe_ends_the_pause_of_its_partition, QUICK)
{
	cr_assert(fake_confirm(&broker, expect_publish("a1", "kept kept"), false, false));
	const fake_publish *probe = expect_publish("a1", "kept kept");
	cr_expect_neq(relmq__forward_refusing(&route), 0);

	cr_assert(fake_confirm(&broker, probe, false, true));
	(void) expect_publish("a2", "ROUTED kept");
	cr_expect_eq(relmq__forward_refusing(&route), 0);
}

Test(router, the_confirm_of_a_message_from_before_a_pause_does_not_end_it, QUICK)
{
	const fake_publish *early = expect_publish("a1", "kept kept");
	relmq__window *w = &route.windows[TAILQ_FIRST(&route.deliveries)->route.partition];
	w->paused = true;
	w->until_ms = INT64_MAX;

	cr_assert(fake_confirm(&broker, early, false, true));
	EVENTUALLY(SOON_MS, strcmp(states_after_turn(), "ROUTED kept") == 0);
	cr_expect_neq(relmq__forward_refusing(&route), 0);
}
