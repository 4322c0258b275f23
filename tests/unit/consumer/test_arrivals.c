/* test_arrivals.c - a changed order of a key is told from a queue that serves its subscription again. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "consumer/receive/arrivals.h"
#include "records/message/sequence.h"

enum { PREFETCH = 10 };

static relmq__arrivals subscription;
static relmq__last_arrival last;
static uint64_t generation = 1;
static int64_t now_ms = 5000;
static int rows_of_an_insert = 1; /* 0: the messages have no time */
static uint64_t channel;          /* the relay's number before its first message; 0: the messages have no number */

static void stop(void)
{
	relmq__arrivals_free(&subscription);
}

TestSuite(arrivals, .fini = stop);

static amqp_table_entry_t header(const char *name, int64_t value)
{
	amqp_table_entry_t e = { .key = amqp_cstring_bytes(name) };
	e.value.kind = AMQP_FIELD_KIND_I64;
	e.value.value.i64 = value;
	return e;
}

static bool deliver_one(int number, int64_t redeliveries)
{
	char id[16];
	const amqp_table_entry_t headers[] = { header("x-delivery-count", redeliveries), header("x-relmq-key", 1) };
	relmq__msg *msg = relmq__msg_new();
	cr_assert_not_null(msg);
	cr_assert(relmq__msg_edit_headers(msg, NULL, 0, headers, 2));
	(void) snprintf(id, sizeof(id), "m-%d", number);
	msg->props.message_id = relmq__msg_text(msg, id);
	msg->props._flags |= AMQP_BASIC_MESSAGE_ID_FLAG;
	if (channel != 0)
		relmq__sequence_set(msg, channel + (uint64_t) number, SIZE_MAX);
	relmq_delivery *d = relmq__delivery_new(msg);
	cr_assert_not_null(d);
	d->broker.generation = generation;
	d->broker.due_us = rows_of_an_insert > 0 ? 1 + number / rows_of_an_insert : 0;
	d->broker.delivered = redeliveries > 0 ? RELMQ__DELIVERED_AGAIN : RELMQ__DELIVERED_ONCE;
	bool overtaken = relmq__arrivals_add(&subscription, &last, d, PREFETCH, now_ms);
	relmq__delivery_free(d);
	return overtaken;
}

/* Delivers the messages from `first` up to `end`, all of one key. Returns how many count as overtaken. */
static int deliver(int first, int end, int64_t redeliveries)
{
	int overtaken = 0;
	for (int number = first; number < end; number++, now_ms += 100)
		overtaken += deliver_one(number, redeliveries);
	return overtaken;
}

static void subscribe_with_inserts_of(int rows)
{
	generation++;
	rows_of_an_insert = rows;
}

static const int inserts[] = { 0, 1, 4, 100 };
enum { INSERTS = sizeof(inserts) / sizeof(inserts[0]) };

Test(arrivals, earlier_messages_behind_later_ones_are_overtaken)
{
	for (size_t i = 0; i < INSERTS; i++) { /* each subscription gets the same ids */
		subscribe_with_inserts_of(inserts[i]);
		cr_expect_eq(deliver(10, 40, 1), 0);
		cr_expect_eq(deliver(0, 10, 2), 10, "%d rows", inserts[i]);
		cr_expect_eq(deliver(40, 50, 0), 0);
	}
}

Test(arrivals, an_earlier_time_counts_after_a_gap_too)
{
	cr_expect_eq(deliver(10, 20, 0), 0);
	now_ms += 60000;
	cr_expect_eq(deliver(0, 10, 1), 10);
}

Test(arrivals, copies_are_not_overtaken)
{
	for (size_t i = 0; i < INSERTS; i++) {
		subscribe_with_inserts_of(inserts[i]);
		cr_expect_eq(deliver(0, 50, 0), 0);
		cr_expect_eq(deliver(35, 60, 1), 0, "%d rows", inserts[i]);
	}
}

Test(arrivals, the_rest_of_an_insert_is_not_overtaken_after_another_consumer_has_had_the_queue)
{
	for (size_t i = 0; i < INSERTS; i++) {
		subscribe_with_inserts_of(inserts[i]);
		cr_expect_eq(deliver(0, 10, 0), 0);
		now_ms += 1000;
		cr_expect_eq(deliver(11, 20, 1), 0, "%d rows", inserts[i]);
	}
}

Test(arrivals, a_copy_tells_that_other_keys_are_served_again_too)
{
	subscribe_with_inserts_of(100);
	cr_expect_eq(deliver(0, 5, 0), 0);
	relmq__last_arrival of_first_key = last;
	last = (relmq__last_arrival){ 0 };
	cr_expect_eq(deliver(50, 55, 0), 0);
	cr_expect_eq(deliver(50, 55, 1), 0);
	last = of_first_key;
	cr_expect_eq(deliver(5, 10, 1), 0);
}

Test(arrivals, a_new_subscription_forgets_the_counts)
{
	cr_expect_eq(deliver(10, 20, 0), 0);
	subscribe_with_inserts_of(1);
	cr_expect_eq(deliver(0, 10, 1), 0);
}

static void number_with_inserts_of(int rows)
{
	channel = relmq__sequence_begin() + 1;
	subscribe_with_inserts_of(rows);
}

Test(arrivals, numbers_tell_within_an_insert_after_a_gap_and_with_equal_counts)
{
	number_with_inserts_of(100);
	cr_expect_eq(deliver(10, 20, 1), 0);
	now_ms += 60000;
	cr_expect_eq(deliver(0, 10, 1), 10);
	cr_expect_eq(deliver(20, 30, 0), 0);
}

Test(arrivals, a_rising_count_says_nothing_of_a_message_with_a_number)
{
	number_with_inserts_of(100);
	cr_expect_eq(deliver(0, 10, 0), 0);
	cr_expect_eq(deliver(10, 20, 1), 0);
}

Test(arrivals, copies_with_numbers_are_not_overtaken)
{
	number_with_inserts_of(100);
	cr_expect_eq(deliver(0, 50, 0), 0);
	cr_expect_eq(deliver(35, 60, 1), 0);
}

Test(arrivals, an_old_row_that_is_sent_again_overtakes_nothing)
{
	number_with_inserts_of(1);
	channel += 100;
	cr_expect_not(deliver_one(0, 0));
	channel -= 100;
	cr_expect_eq(deliver(50, 60, 1), 0);
}

Test(arrivals, the_numbers_of_another_channel_are_not_compared)
{
	number_with_inserts_of(100);
	cr_expect_eq(deliver(10, 20, 0), 0);
	channel -= 1 << 24;
	cr_expect_eq(deliver(0, 10, 1), 0);
}

Test(arrivals, a_message_that_fills_its_frame_gets_no_number)
{
	const amqp_table_entry_t key = header("x-relmq-key", 1);
	relmq__msg *msg = relmq__msg_new();
	cr_assert(msg != NULL && relmq__msg_edit_headers(msg, NULL, 0, &key, 1));
	size_t without = relmq__props_size(&msg->props), room = without;
	for (; relmq__sequence_of(msg) == 0 && room < 2 * without + 100; room++)
		relmq__sequence_set(msg, 7, room);
	cr_expect_eq(relmq__sequence_of(msg), 7);
	cr_expect_lt(relmq__props_size(&msg->props), room);
	relmq__msg_free(msg);
}
