/* test_worker_calls.c - what becomes of an external handler's message in rare cases, such as a claim that another
 * session has taken over or locked. */
#include "support/consumer/testworker.h"
#include "support/outbox/testoutbox.h"

static relmq__db other; /* holds locks */

static void end(void)
{
	relmq__db_close(&other);
	worker_close();
}

TestSuite(worker_calls, .fini = end, .timeout = 120);

static void run_in(relmq__db *db, const char *sql)
{
	relmq__error err;
	cr_assert_eq(relmq__db_runf(db, NULL, &err, "%s", sql), RELMQ_OK, "%s", err.text);
}

static void take_a1_over(void)
{
	env_sql(&e, "UPDATE message_inbox SET epoch = 2, lease_owner = 'other' WHERE msg_id = 'a1'");
}

static void finish_a1_elsewhere(void)
{
	take_a1_over();
	env_sql(&e, "UPDATE message_inbox SET state = 1 WHERE msg_id = 'a1'");
}

Test(worker_calls, a_rejected_message_that_another_worker_has_finished_is_not_parked, QUICK)
{
	worker_open(EXTERNAL_HANDLER, "");
	during_call = finish_a1_elsewhere;
	(void) give("a1", "reject");
	(void) give("b1", "reject");
	expect_end("done FOR_PARKING", "effects=a1,b1 done=a1");
}

Test(worker_calls, a_verdict_is_void_once_another_worker_has_the_claim)
{
	worker_open(EXTERNAL_HANDLER, "");
	for (const char *const *body = (const char *[]){ "reject once", "", NULL }; *body != NULL; body++) {
		worker_reset();
		during_call = take_a1_over;
		(void) give("a1", *body);
		(void) give("a2", "");
		(void) run_turns(5);
		expect_now("kept kept", "effects=a1");
		env_sql(&e, "UPDATE message_inbox SET lease_until = NOW(6) - INTERVAL 1 SECOND");
		expect_end("done done", "effects=a1,a1,a2 done=a1,a2");
	}
}

Test(worker_calls, the_claim_of_another_worker_is_read_again_only_after_a_pause, QUICK)
{
	worker_open(EXTERNAL_HANDLER, "");
	add_to_inbox("a1", "state = 2, epoch = 1, processed_at = NOW(6), lease_until = NOW(6) + INTERVAL 1 HOUR");
	const relmq_delivery *d = give("a1", "");

	int64_t began_ms = now_ms();
	(void) run_turns(1);
	expect_now("kept", "");
	cr_expect_gt(d->not_before_ms, began_ms);
}

/* As if the worker had the same event in a call for a second queue. */
static void claim_a1_for_another_queue(void)
{
	env_sql(&e,
	    "INSERT INTO message_inbox (consumer, msg_id, state, epoch, lease_owner, lease_until)"
	    " SELECT 'other', msg_id, state, epoch, lease_owner, lease_until FROM message_inbox");
}

Test(worker_calls, a_failure_releases_no_claim_of_another_queue_on_the_same_id, QUICK)
{
	worker_open(EXTERNAL_HANDLER, ON_ERROR_ATTEMPT ",");
	during_call = claim_a1_for_another_queue;
	(void) give("a1", "retry");
	expect_end("DEFERRED", "effects=a1 waiting=a1");

	cr_expect_eq(env_number(&e, "SELECT lease_until IS NULL FROM message_inbox WHERE consumer = 'q'"), 1);
	cr_expect_eq(env_number(&e, "SELECT lease_until IS NULL FROM message_inbox WHERE consumer = 'other'"), 0);
}

static void lock_a1(void)
{
	env_session(&e, &other);
	run_in(&other, "START TRANSACTION");
	run_in(&other, "UPDATE message_inbox SET attempts = 2 WHERE consumer = 'q' AND msg_id = 'a1'");
	run_in(&worker.db, "SET innodb_lock_wait_timeout = 1");
}

static void lock_a1_before_a_renewal(void)
{
	lock_a1();
	worker.external.renewed_ms = now_ms() - worker_settings.consumer.lease_ms;
}

static void wait_for_locked_claim(void (*lock)(void))
{
	worker_open(EXTERNAL_HANDLER, "");
	during_call = lock;
	(void) give("a1", "");
	(void) give("b1", "");
	(void) run_turns(5);
	expect_now("kept done", "effects=a1,b1 done=b1");
	run_in(&other, "ROLLBACK");
	expect_end("done done", "effects=a1,b1 done=a1,b1");
}

Test(worker_calls, a_claim_that_is_locked_after_its_call_delays_only_its_ack, QUICK)
{
	wait_for_locked_claim(lock_a1);
}

Test(worker_calls, a_claim_that_is_locked_at_its_renewal_delays_only_its_ack)
{
	wait_for_locked_claim(lock_a1_before_a_renewal);
}

Test(worker_calls, a_message_that_has_killed_its_consumers_is_parked_without_a_call)
{
	worker_open(EXTERNAL_HANDLER, "\"max_attempts\":3,");
	add_to_inbox("a1", "state = 2, epoch = 1, attempts = 3, lease_until = NOW(6) - INTERVAL 1 SECOND");
	add_to_inbox("b1", "state = 2, epoch = 1, attempts = 4, lease_until = NOW(6) - INTERVAL 1 SECOND");
	give("a1", "")->may_crash = true;
	relmq_delivery *killer = give("b1", "");
	killer->may_crash = true;
	expect_end("done FOR_PARKING", "effects=a1 done=a1");
	expect_reason(killer, "the consumer ended 4 times");
}

Test(worker_calls, a_handler_that_cannot_be_set_up_costs_an_attempt)
{
	worker_open(EXTERNAL_HANDLER, "");
	attach_fails = true;
	const relmq_delivery *d = give("a1", "");
	give("b1", "")->attempt = (unsigned) queue.settings->max_attempts;
	expect_end("DEFERRED FOR_PARKING", "waiting=a1");
	expect_reason(d, "cannot be set up");
}

static void do_nothing(void *arg)
{
	(void) arg;
}

Test(worker_calls, a_copy_waits_while_its_message_is_in_a_call, QUICK)
{
	relmq__error err;
	worker_open(EXTERNAL_HANDLER, "");
	relmq_delivery *ds[] = { give("a1", ""), give("a1", "") };
	relmq__worker_take_new(&worker);
	for (size_t i = 0; i < 2; i++)
		cr_assert_eq(relmq__external_claim(&worker.external, &ds[i], 1, &err), RELMQ_OK, "%s", err.text);
	relmq__external_run_batch(&worker.external, 0, do_nothing, NULL);
	expect_end("done done", "effects=a1 done=a1");
}

Test(worker_calls, a_deadlock_over_an_outgoing_message_repeats_no_call)
{
	worker_open(EXTERNAL_HANDLER, "");
	create_trigger("deadlocks BEFORE INSERT ON message_outbox FOR EACH ROW"
	               " SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213");
	(void) give("a1", "emit");
	(void) run_turns(3);
	expect_now("kept", "effects=a1");
	admin_sql(&e, "DROP TRIGGER deadlocks");
	expect_end("done", "effects=a1 done=a1 sent=out");
}

static relmq_delivery *in_call;

static void lose_body_in_call(void)
{
	lose_body(in_call);
}

Test(worker_calls, a_body_that_is_lost_during_its_call_gets_no_row, QUICK)
{
	relmq__error err;
	worker_open(EXTERNAL_HANDLER, "");
	during_call = lose_body_in_call;
	in_call = give("a1", large("retry"));
	expect_end("DROPPED", "effects=a1");
	cr_expect_neq(relmq__deferred_write(&worker.outcomes.deferred, &in_call, 1, &err), RELMQ_OK);
	expect_now("DROPPED", "effects=a1");
}

static void move_key_a_to_a_list(void)
{
	give("a2", "")->broker.delivered = RELMQ__DELIVERED_OFTEN;
	relmq__worker_take_new(&worker);
	worker.deferrals[0].defer_at_ms = 0;
	cr_assert(relmq__worker_defer(&worker, true));
}

Test(worker_calls, a_message_that_gets_a_row_during_its_call_is_left_to_that_row_unless_it_is_done, QUICK)
{
	worker_open(EXTERNAL_HANDLER, "");
	for (const char *const *body = (const char *[]){ "retry", "reject", NULL }; *body != NULL; body++) {
		worker_reset();
		during_call = move_key_a_to_a_list;
		(void) give("a1", *body);
		expect_end("DEFERRED DEFERRED", "effects=a1 waiting=a1,a2");
	}

	worker_reset();
	during_call = move_key_a_to_a_list;
	(void) give("a1", "");
	expect_end("done DEFERRED", "effects=a1 done=a1 waiting=a1,a2");
}
