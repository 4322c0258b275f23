/* test_partitions.c - processes share a queue's partitions, and change their number. */
#include <pthread.h>
#include <string.h>

#include "rig.h"

TestSuite(partitions, .init = rig_open, .fini = rig_close, .timeout = 120);

Test(partitions, a_second_process_gets_its_share_and_takes_over_after_a_kill)
{
	proc first = start_with_all(4, NULL), second = start(4, NULL);
	EVENTUALLY(SOON_MS, reports(&first, "owned") == 2 && reports(&second, "subscribed") == 4);
	put_numbered(&e, e.queue, 0, 200, 40, NULL);
	all_done(200);
	EVENTUALLY(SOON_MS,
	    proc_said_times(&first, "goes to its owner") == 2 && reports(&first, "active") == 2 &&
	        reports(&first, "subscribed") == 4);
	put_numbered(&e, e.queue, 200, 400, 40, "sleep:1");
	EVENTUALLY(SOON_MS, reports(&second, "active") == 2);
	proc_kill(&first); /* the router */
	put_numbered(&e, e.queue, 600, 200, 40, NULL);
	all_done(800);
	consumer_stop(&second);
	cr_expect_eq(ready_in_partitions(4) + env_ready(&e, e.queue) + env_ready(&e, parked(&e)), 0);
}

/* The small prefetch leaves the backlog in the broker, where only the markers keep later messages behind it. */
Test(partitions, without_the_key_a_process_drains_the_partitions_and_goes_back, QUICK)
{
	base.consumer = "\"prefetch\":4,";
	proc p = start_with_all(3, NULL);
	put_numbered(&e, e.queue, 0, 60, 6, "pause");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 0 && ready_in_partitions(3) >= 48);
	consumer_stop(&p);
	put_numbered(&e, e.queue, 60, 60, 6, NULL);
	p = start(0, NULL);
	EVENTUALLY(SOON_MS,
	    env_number(&e,
	        "SELECT COUNT(*) FROM relmq_layout WHERE wanted = 1 AND changed_at < NOW(6) - INTERVAL 1.3 SECOND"));
	cr_assert(layout_is(3, 1));
	end_the_pause();
	all_done(120);
	cr_expect(layout_is(1, 1));
	consumer_stop(&p);
}

Test(partitions, a_process_without_partitions_hands_what_waits_to_its_router)
{
	proc old = start(0, NULL);
	put_numbered(&e, e.queue, 0, 100, 10, "pause");
	EVENTUALLY(SOON_MS, proc_said(&old, "pauses the queue") && reports(&old, "owned") == 0);
	proc new = start(2, NULL);
	EVENTUALLY(SOON_MS, proc_said(&new, "until all its processes have the same \"partitions\": this one has 2"));
	cr_assert_eq(env_number(&e, "SELECT COUNT(*) FROM relmq_layout WHERE highest > 0"), 0);
	consumer_stop(&new);
	/* As if the report of `old` had expired: the row decides. */
	declare();
	new = start(2, NULL);
	EVENTUALLY(SOON_MS, reports(&new, "owned") == 0); /* or `old` thinks itself alone, and calls the resize off */
	env_sql(&e, "UPDATE relmq_layout SET wanted = 2, highest = 2, changed_at = NOW()");
	EVENTUALLY(SOON_MS, layout_is(2, 2) && reports(&old, "active") + reports(&new, "active") >= 2);
	put_numbered(&e, e.queue, 100, 100, 10, NULL);
	end_the_pause();
	all_done(200);
	cr_expect(layout_is(2, 2));
	consumer_stop(&old);
	consumer_stop(&new);
}

static relmq_verdict note_origin(relmq_delivery *d, MYSQL *tx, void *arg)
{
	bool as_sent =
	    strcmp(relmq_delivery_routing_key(d), e.queue) == 0 && strcmp(relmq_delivery_queue(d), e.queue) == 0;
	return as_sent ? write_effect(d, tx, arg) : RELMQ_REJECT;
}

static void *run_consumer(void *arg)
{
	*(relmq_code *) arg = relmq_consumer_run(consumer, NULL);
	return NULL;
}

Test(partitions, an_application_asks_for_them_and_failures_take_the_ladder_of_the_queue, GATE)
{
	app a = { 0 };
	pthread_t thread;
	relmq_error err;
	relmq_code ended;
	relmq_consumer_opts o = options();
	const amqp_table_entry_t marker = { amqp_cstring_bytes("x-relmq-marker"),
		{ AMQP_FIELD_KIND_I64, { .i64 = 1 } } };
	const note notes[] = { { .id = "retried", .type = amqp_cstring_bytes("again") },
		{ .id = "rejected", .type = amqp_cstring_bytes("bad") }, { .body = amqp_cstring_bytes("no id") },
		{ .id = "no marker", .header = &marker } };
	o.partitions = 65;
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_EINVAL);
	cr_expect_str_eq(err.text, "opts: partitions must be 1 to 64, is 65");
	o.partitions = 2;
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, note_origin, &a, &err), RELMQ_OK, "%s", err.text);
	put(&e, e.queue, notes, 4);
	cr_assert_eq(pthread_create(&thread, NULL, run_consumer, &ended), 0);
	EVENTUALLY(SOON_MS, effects(&e) == 2 && env_ready(&e, parked(&e)) == 2);
	relmq_consumer_stop(consumer);
	cr_assert_eq(pthread_join(thread, NULL), 0);
	cr_expect_eq(ended, RELMQ_OK);
	cr_expect(layout_is(2, 2));
	cr_expect_eq(env_number(&e, "SELECT attempt FROM effects WHERE id = 'retried'"), 2);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE consumer = '%s'", e.queue), 2);
}

Test(partitions, a_queue_works_as_before_while_it_cannot_have_them, QUICK)
{
	env_declare(&e, partition(1), NULL);
	proc p = start(2, NULL);
	put_numbered(&e, e.queue, 0, 20, 4, NULL);
	all_done(20);
	EVENTUALLY(
	    SOON_MS, env_number(&e, "SELECT COUNT(*) FROM relmq_consumer WHERE report LIKE '%%is no partition%%'"));
	put_numbered(&e, e.queue, 20, 20, 4, NULL);
	all_done(40);
	consumer_stop(&p);
	cr_expect_eq(proc_said_times(&p, ".p1 is no partition"), 1);
	cr_expect_eq(
	    env_number(&e, "SELECT COUNT(*) FROM relmq_layout WHERE highest > 0") + env_ready(&e, partition(1)), 0);
}
