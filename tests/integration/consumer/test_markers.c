/* test_markers.c - which markers of a partition the receiver tells the router of, when it does, and when it acks them.
 * The tests play the partition, and run the receiver's turns themselves. */
#include <poll.h>
#include <stdlib.h>

#include "consumer/receive/parts.h"
#include "support/consumer/testworker.h"

enum { PREFETCH = 8, NO_MARKER = -1 };

static relmq__receiver receiver;
static relmq__channel partition;

static void open_partition(void)
{
	static relmq__receiver_env parts;
	static relmq__queue_deliveries of_queue;
	relmq__error err = {};

	worker_open(C_HANDLER, "");
	worker_settings.consumer.renew_after_ms = 0;
	parts = (relmq__receiver_env){ &worker_settings, &queue, 1, &engine.control, &engine.mailboxes,
		&engine.sessions, engine.sessions.reporter, &engine.stats };
	receiver.env = &parts;
	receiver.events = &relmq__receiver_events;
	receiver.by_queue = &of_queue;
	cr_assert(relmq__presence_init(&receiver.presence, &worker_settings, &queue, 1));
	cr_assert(relmq__channel_add(&receiver, &receiver.main, &engine.mailboxes.main_channel));

	cr_assert(relmq__channel_add(&receiver, &partition, &queue.partitioning.all[0].channel));
	partition.is_partition = true;
	cr_assert(relmq__acks_init(&partition.acks, PREFETCH, 1));
	cr_assert_eq(relmq__conn_open(&partition.conn, &worker_settings.rabbitmq, "test", &err), RELMQ_OK);
	atomic_store(&queue.partitioning.owned, relmq__partition_bit(0));
	atomic_store(&queue.partitioning.subscribed, relmq__partition_bit(0));
}

static void close_partition(void)
{
	relmq__channel_free(&partition);
	relmq__channel_free(&receiver.main);
	relmq__presence_free(&receiver.presence);
	free(receiver.channels);
	free(receiver.fds);
	worker_close();
}

TestSuite(markers, .init = open_partition, .fini = close_partition, .timeout = 120);

/* The partition delivers a marker of this epoch, or an ordinary message. Returns the delivery's tag. */
static uint64_t arrive(int64_t epoch)
{
	const amqp_table_entry_t header = { amqp_cstring_bytes(RELMQ__H_MARKER),
		{ AMQP_FIELD_KIND_I64, { .i64 = epoch } } };
	relmq_delivery *d = relmq__delivery_new(relmq__msg_new());
	uint64_t tag = d->broker.tag = partition.acks.next;
	if (epoch != NO_MARKER)
		cr_assert(relmq__msg_edit_headers(d->msg, NULL, 0, &header, 1));

	cr_assert(relmq__acks_delivered(&partition.acks, tag));
	cr_assert_eq(relmq__subscription_delivered(&partition, d), epoch != NO_MARKER);
	relmq__delivery_free(d);
	return tag;
}

static void finish(uint64_t tag)
{
	relmq__acks_done(&partition.acks, tag, 0);
}

/* Runs a turn. Returns the epoch of the marker that the router is told of in it, or NO_MARKER. */
static int64_t epoch_told(void)
{
	struct pollfd router = { .fd = relmq__queue_fd(engine.mailboxes.to_router), .events = POLLIN };
	relmq__queue_clear_wake(engine.mailboxes.to_router);
	cr_assert_not(relmq__subscriptions_tick(&receiver));

	int64_t reached = atomic_exchange(&queue.partitioning.all[0].reached, 0);
	cr_expect_eq(poll(&router, 1, 0), reached != 0, "the router is woken for a marker, and only then");
	return reached != 0 ? reached - 1 : NO_MARKER;
}

Test(markers, a_marker_waits_for_the_deliveries_before_it_and_a_repeat_does_not_delay_it, QUICK)
{
	uint64_t before = arrive(NO_MARKER);
	(void) arrive(3);
	uint64_t behind = arrive(NO_MARKER);
	(void) arrive(3);
	cr_expect_eq(epoch_told(), NO_MARKER, "later messages would overtake one that still runs"); /* in order */
	cr_expect_eq(partition.acks.ready, 1, "only the repeat is acked");

	finish(before);
	cr_expect_eq(epoch_told(), 3);
	cr_expect_eq(relmq__acks_first_open(&partition.acks), behind, "the marker is acked");
	cr_expect_eq(epoch_told(), NO_MARKER);
}

Test(markers, only_the_marker_of_the_newest_epoch_is_told, QUICK)
{
	uint64_t first = arrive(NO_MARKER);
	(void) arrive(3);
	uint64_t second = arrive(NO_MARKER);
	(void) arrive(5);
	(void) arrive(4);

	finish(first);
	cr_expect_eq(epoch_told(), NO_MARKER);

	finish(second);
	cr_expect_eq(epoch_told(), 5);
	cr_expect_eq(relmq__acks_first_open(&partition.acks), 0, "all markers are acked");
}

/* The epochs begin again when the queue's row in relmq_layout is deleted. */
Test(markers, after_a_marker_is_told_one_of_any_epoch_counts, QUICK)
{
	(void) arrive(3);
	cr_expect_eq(epoch_told(), 3);

	(void) arrive(0);
	cr_expect_eq(epoch_told(), 0);
}

Test(markers, a_probe_is_acked_at_once_and_replaces_no_marker, QUICK)
{
	uint64_t before = arrive(NO_MARKER);
	(void) arrive(RELMQ__PROBE_EPOCH);
	cr_expect_eq(partition.acks.ready, 1);

	(void) arrive(3);
	(void) arrive(RELMQ__PROBE_EPOCH);
	finish(before);
	cr_expect_eq(epoch_told(), 3);
}
