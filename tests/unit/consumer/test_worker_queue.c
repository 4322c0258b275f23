/* test_worker_queue.c - what a worker may run next, and together. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "consumer/worker/worker_queue.h"

enum { MAX = 10 };

static relmq__worker_queue queue;
static relmq_delivery *picked[MAX];
static relmq_delivery *added[64];
static size_t added_count;

static void begin(void)
{
	cr_assert(relmq__worker_queue_init(&queue, MAX, 2));
}

static void end(void)
{
	for (size_t i = 0; i < added_count; i++)
		relmq__delivery_free(added[i]);
	relmq__worker_queue_free(&queue);
}

TestSuite(worker_queue, .init = begin, .fini = end);

static relmq_delivery *add_to(unsigned queue_index, const char *id, uint64_t key)
{
	relmq__msg *msg = relmq__msg_new();
	cr_assert_not_null(msg);
	if (id != NULL) {
		msg->props.message_id = relmq__msg_text(msg, id);
		msg->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG;
	}
	relmq_delivery *d = relmq__delivery_new(msg);
	cr_assert_not_null(d);
	d->queue_index = queue_index;
	d->key.order = key;
	relmq__worker_queue_add(&queue, d);
	added[added_count++] = d;
	return d;
}

static relmq_delivery *add(const char *id, uint64_t key)
{
	return add_to(0, id, key);
}

/* The ids of what is picked, with spaces between. */
static const char *pick(size_t max, int64_t now_ms)
{
	static char ids[256];
	size_t n = relmq__worker_queue_pick(&queue, picked, max, now_ms);
	ids[0] = '\0';
	for (size_t i = 0; i < n; i++) {
		size_t len = strlen(ids);
		(void) snprintf(ids + len, sizeof(ids) - len, "%s%s", i > 0 ? " " : "", relmq_delivery_id(picked[i]));
	}
	return ids;
}

static void take_out(size_t n)
{
	for (size_t i = 0; i < n; i++)
		relmq__worker_queue_remove(&queue, picked[i]);
}

Test(worker_queue, in_order_and_at_most_so_many)
{
	(void) add("a", 1);
	(void) add("b", 2);
	(void) add("c", 1);
	cr_assert_str_eq(pick(2, 0), "a b");
	cr_assert_str_eq(pick(MAX, 0), "a b c");
	take_out(3);
	cr_assert_str_eq(pick(MAX, 0), "");
	cr_assert_eq(queue.count, 0);
}

Test(worker_queue, an_isolated_delivery_runs_by_itself_and_delays_its_key)
{
	(void) add("a", 1);
	add("b", 2)->worker.isolated = true;
	(void) add("b2", 2);
	(void) add("c", 3);
	cr_assert_str_eq(pick(MAX, 0), "a c", "b2 must not pass b");
	take_out(2);
	cr_assert_str_eq(pick(MAX, 0), "b");
	take_out(1);
	cr_assert_str_eq(pick(MAX, 0), "b2");
	relmq__delivery_move(added[2], RELMQ__DELIVERY_RETRY);
	(void) add("d", 4);
	cr_assert_str_eq(pick(MAX, 0), "b2");
}

/* Deliveries of a batch that failed. */
Test(worker_queue, a_delivery_limits_its_batch)
{
	for (int i = 0; i < 3; i++)
		add((const char *[]){ "a", "b", "c" }[i], (uint64_t) i)->worker.batch_limit = 2;
	(void) add("d", 4);
	cr_assert_str_eq(pick(MAX, 0), "a b");
	take_out(2);
	cr_assert_str_eq(pick(MAX, 0), "c d");
	added[3]->worker.batch_limit = 1;
	cr_assert_str_eq(pick(MAX, 0), "c");
}

Test(worker_queue, an_id_comes_once_in_a_batch)
{
	(void) add("a", 1);
	(void) add("a", 1);
	(void) add("b", 1);
	(void) add("c", 2);
	cr_assert_str_eq(pick(MAX, 0), "a c");
}

Test(worker_queue, one_queue_a_batch)
{
	(void) add("a", 1);
	(void) add_to(1, "x", 2);
	(void) add("b", 3);
	cr_assert_str_eq(pick(MAX, 0), "a b");
	take_out(2);
	cr_assert_str_eq(pick(MAX, 0), "x");
}

Test(worker_queue, a_message_does_not_wait_for_the_backlog_of_another_queue)
{
	(void) add("a", 1);
	(void) add("b", 2);
	(void) add("c", 3);
	(void) add_to(1, "x", 4);
	const char *turns[] = { "a", "x", "b", "c" };
	for (size_t i = 0; i < 4; i++) {
		cr_assert_str_eq(pick(1, 0), turns[i]);
		take_out(1);
	}
}

Test(worker_queue, a_waiting_delivery_delays_only_its_key)
{
	add("a", 1)->not_before_ms = 100;
	(void) add("a2", 1);
	(void) add("b", 2);
	cr_assert_eq(relmq__worker_queue_due_ms(&queue), 100);
	cr_assert_str_eq(pick(MAX, 99), "b");
	cr_assert_str_eq(pick(MAX, 100), "a a2 b");
}

Test(worker_queue, one_of_a_key_where_that_is_asked_for)
{
	for (int i = 0; i < 4; i++)
		add((const char *[]){ "a", "b", "a2", "b2" }[i], 1 + (uint64_t) i % 2)->key.one_per_batch = true;
	cr_assert_str_eq(pick(MAX, 0), "a b");
}

Test(worker_queue, a_delivery_without_an_id_is_isolated)
{
	(void) add("a", 1);
	(void) add(NULL, 2);
	(void) add("b", 3);
	cr_assert_str_eq(pick(MAX, 0), "a b");
	take_out(2);
	cr_assert_eq(relmq__worker_queue_pick(&queue, picked, MAX, 0), 1);
}

Test(worker_queue, large_bodies_share_no_batch)
{
	static char body[3 << 20];
	for (int i = 0; i < 3; i++)
		cr_assert(relmq__msg_set_body(
		    add((const char *[]){ "a", "b", "c" }[i], (uint64_t) i)->msg, body, sizeof(body)));
	cr_assert_str_eq(pick(MAX, 0), "a");
}

Test(worker_queue, a_queue_waits_as_a_whole_and_the_others_go)
{
	(void) add("a", 1);
	(void) add_to(1, "x", 2);
	relmq__worker_queue_pause(&queue, 0, 1000);
	(void) add("later", 3);
	cr_assert_str_eq(pick(MAX, 999), "x");
	cr_assert_eq(relmq__worker_queue_due_ms(&queue), 1000);
	cr_assert_str_eq(pick(MAX, 1000), "a later");
}

/* The first delivery may belong to another queue, which is paused. */
Test(worker_queue, a_queue_has_a_limit_of_its_own)
{
	(void) add("a", 1);
	(void) add("b", 2);
	for (int i = 0; i < 3; i++)
		(void) add_to(1, (const char *[]){ "x", "y", "z" }[i], 3 + (uint64_t) i);
	queue.queues[0].batch_size = 1;
	cr_assert_str_eq(pick(MAX, 0), "a");
	relmq__worker_queue_pause(&queue, 0, 1000);
	cr_assert_str_eq(pick(MAX, 0), "x y z");
}

/* The second delivery's time has come, but the first of its key still waits. */
Test(worker_queue, a_delivery_behind_a_waiting_one_is_not_due)
{
	add("a", 1)->not_before_ms = 500;
	add("a2", 1)->not_before_ms = 100;
	cr_assert_str_eq(pick(MAX, 200), "");
	cr_assert_eq(relmq__worker_queue_due_ms(&queue), 500);
}

/* --- with concurrency ------------------------------------------------------------------------- */

static relmq_delivery *add_call(const char *id, uint64_t key)
{
	relmq_delivery *d = add(id, key);
	d->key.one_per_batch = true;
	return d;
}

Test(worker_queue, an_open_call_keeps_only_its_key_waiting)
{
	add_call("a", 1)->inbox.epoch = 1;
	(void) add_call("a2", 1);
	(void) add_call("b", 2);
	(void) add_call("b2", 2);
	cr_assert_str_eq(pick(MAX, 0), "b");
	cr_expect_not(queue.queues[0].wants_more);
	queue.queues[0].batch_size = 0;
	cr_assert_str_eq(pick(MAX, 0), "");
	cr_expect(queue.queues[0].wants_more);
}

Test(worker_queue, redelivered_messages_share_a_pick_with_their_like)
{
	add_call("a", 1)->may_crash = true;
	(void) add_call("b", 2);
	add_call("c", 3)->may_crash = true;
	cr_assert_str_eq(pick(MAX, 0), "a c");
}

Test(worker_queue, no_call_begins_while_an_isolated_one_waits_for_the_open_ones)
{
	add_call("a", 1)->worker.isolated = true;
	(void) add_call("b", 2);
	queue.queues[0].busy = true;
	cr_assert_str_eq(pick(MAX, 0), "");
	queue.queues[0].busy = false;
	cr_assert_str_eq(pick(MAX, 0), "a");
}

Test(worker_queue, a_waiting_message_blocks_its_key_and_is_the_probe_only_without_a_new_one)
{
	queue.queues[0].gate = (relmq__gate){ .answered_us = RELMQ__NEVER, .waiting_probe_at_us = 4500 };
	add("a", 1)->history = (relmq__failure_history){ .waits = true, .has_failed = true };
	add("b", 2)->history = (relmq__failure_history){ .waits = true, .has_failed = true };
	(void) add("a2", 1);
	(void) add("c", 3);
	cr_assert_str_eq(pick(MAX, 5), "c");
	take_out(1);
	cr_assert_str_eq(pick(MAX, 4), "");
	cr_assert_eq(relmq__worker_queue_due_ms(&queue), 5);
	cr_assert_str_eq(pick(MAX, 5), "a");
	picked[0]->call.start.number = 1;
	cr_assert_str_eq(pick(MAX, 5), "b");
	queue.queues[0].gate.answered_us = 1;
	cr_assert_str_eq(pick(MAX, 0), "a b a2");
}

Test(worker_queue, an_uncalled_message_is_the_probe_while_failed_ones_rest)
{
	queue.queues[0].gate = (relmq__gate){ .answered_us = RELMQ__NEVER, .waiting_probe_at_us = 4500 };
	add("a", 1)->history = (relmq__failure_history){ .waits = true, .has_failed = true };
	add("b", 2)->history.waits = true;
	cr_assert_str_eq(pick(MAX, 4), "b");
}

Test(worker_queue, a_paused_queue_probes_the_newest_key_from_the_broker)
{
	relmq__key_batch key_batch = { 0 };
	queue.queues[0].gate = (relmq__gate){ .paused = true };
	(void) add("a", 1);
	(void) add("b", 2);
	(void) add("a2", 1);
	add("waits", 3)->history.waits = true;
	add("row", 4)->row.key_batch = &key_batch;
	cr_assert_str_eq(pick(MAX, 1), "b");
}
