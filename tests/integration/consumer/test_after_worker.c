/* test_after_worker.c - the failure publisher and the key scheduler, which take deliveries from a worker, give up no
 * message that they could not record. */
#include <pthread.h>
#include <string.h>

#include "consumer/failure/failure_publisher.h"
#include "consumer/failure/parts.h"
#include "consumer/held_keys/scheduler.h"
#include "support/consumer/testworker.h"
#include "support/outbox/testoutbox.h"

static pthread_t thread;
static bool runs;

static void start_thread(void *(*run)(void *), void *arg)
{
	cr_assert_eq(pthread_create(&thread, NULL, run, arg), 0);
	runs = true;
}

static void stop_thread(void)
{
	atomic_store(&engine.control.quit, true);
	atomic_store(&engine.control.scheduler_quit, true);
	if (runs)
		(void) pthread_join(thread, NULL);
	runs = false;
}

static void begin(void)
{
	worker_open(C_HANDLER, "");
}

static void end(void)
{
	stop_thread();
	worker_close();
}

TestSuite(after_worker, .init = begin, .fini = end, .timeout = 120);

/* --- the failure publisher ------------------------------------------------------------------ */

static void start_failure_publisher(relmq_delivery *d)
{
	static relmq__failure_publisher_env parts;
	parts = (relmq__failure_publisher_env){ .rabbitmq = &worker_settings.rabbitmq,
		.queues = &queue,
		.queue_count = 1,
		.control = &engine.control,
		.mailboxes = &engine.mailboxes,
		.sessions = &engine.sessions,
		.reporter = engine.sessions.reporter,
		.stats = &engine.stats };
	cr_assert(relmq__queue_push(engine.mailboxes.to_failure_publisher, d));
	start_thread(relmq__failure_publisher_main, &parts);
}

static void expect_it_dropped(const relmq_delivery *d)
{
	EVENTUALLY(SOON_MS, relmq__queue_pop(engine.mailboxes.to_receiver) == d);
	expect_now("DROPPED", "");
}

Test(after_worker, a_lost_body_is_not_parked_and_not_acked, QUICK)
{
	relmq_delivery *d = give("a1", large("reject"));
	expect_end("FOR_PARKING", "");
	lose_body(d);
	start_failure_publisher(d);
	expect_it_dropped(d);
	cr_expect(atomic_load(&engine.mailboxes.main_channel.body_lost));
}

Test(after_worker, what_is_unsent_at_the_end_is_not_acked, QUICK)
{
	relmq_delivery *d = give("a1", "reject");
	expect_end("FOR_PARKING", "");
	atomic_store(&engine.control.quit, true);
	start_failure_publisher(d);
	expect_it_dropped(d);
}

/* Addresses a rejected message whose header "long" has this length, and returns the room that is left in the frame. */
static size_t address_rejected(size_t length, relmq_delivery **d)
{
	static char value[1 << 18];
	const relmq__sender sender = { .conn = e.mq };
	cr_assert_lt(length, sizeof(value));
	memset(value, 'x', length);
	value[length] = '\0';
	*d = give_with("a1", "reject", (const char *[]){ "long", value, NULL });
	run_to_end();
	relmq_delivery_reason(*d, "%0400d", 0);
	cr_assert(relmq__failed_address(*d, &sender));
	cr_assert_leq(relmq__props_size((*d)->item.props), relmq__sender_room(&sender));
	return relmq__sender_room(&sender) - relmq__props_size((*d)->item.props);
}

Test(after_worker, a_message_that_overfills_its_frame_loses_a_header_only_if_a_shorter_reason_does_not_help)
{
	relmq_delivery *d;
	size_t room = address_rejected(0, &d);
	(void) address_rejected(room + 10, &d);
	cr_expect_eq(strlen(d->reason), 390);
	cr_expect_eq(relmq__msg_header_bytes(d->msg, "long").len, room + 10);
	(void) address_rejected(room + 400, &d);
	cr_expect_not_null(strstr(d->reason, "its header long was left out"), "%s", d->reason);
	expect_now("FOR_PARKING FOR_PARKING FOR_PARKING", "");
}

/* --- the key scheduler ---------------------------------------------------------------------- */

/* The trigger's own INSERT is rolled back, but leaves a gap in the ids. */
static int64_t refused_deletes(void)
{
	env_sql(&e, "INSERT INTO tries () VALUES ()");
	return env_number(&e, "SELECT MAX(id) - COUNT(*) FROM tries");
}

static void run_a1_and_refuse_its_delete(int error_number)
{
	static relmq__scheduler_env parts;
	parts = (relmq__scheduler_env){ .lease_ms = worker_settings.consumer.lease_ms,
		.without_broker = true,
		.queues = &queue,
		.queue_count = 1,
		.control = &engine.control,
		.mailboxes = &engine.mailboxes,
		.sessions = &engine.sessions,
		.stats = &engine.stats,
		.recorder = worker.env->recorder };
	queue.without_broker = true;
	env_sql(&e, "CREATE TABLE tries (id SERIAL PRIMARY KEY)");
	create_trigger("refuses BEFORE DELETE ON message_deferred FOR EACH ROW"
	               " BEGIN INSERT INTO tries () VALUES (); SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = %d; END",
	    error_number);
	add_to_list("a1", "", true);
	start_thread(relmq__scheduler_main, &parts);
	EVENTUALLY(SOON_MS, run_turns(1) && refused_deletes() >= 2);
	expect_now("", "effects=a1 done=a1 waiting=a1");
}

Test(after_worker, a_refused_delete_is_tried_again_and_its_key_goes_on)
{
	enum { SIGNALLED = 1644 };
	run_a1_and_refuse_its_delete(SIGNALLED);
	add_to_list("a2", "", false);
	admin_sql(&e, "DROP TRIGGER refuses");
	EVENTUALLY(SOON_MS, run_turns(1) && strcmp(tables(), "effects=a1,a2 done=a1,a2") == 0);
}

Test(after_worker, a_delete_that_deadlocks_until_the_end_leaves_its_row, QUICK)
{
	enum { DEADLOCK = 1213 };
	run_a1_and_refuse_its_delete(DEADLOCK);
	stop_thread();
	expect_now("", "effects=a1 done=a1 waiting=a1");
}
