/* test_worker_errors.c - what becomes of a message when a worker meets an error at one exact point, or two errors in a
 * row. test_worker_faults.c fails only one statement at a time. */
#include <pthread.h>
#include <signal.h>
#include <string.h>

#include "consumer/handlers/saga/coordinator.h"
#include "consumer/worker/worker.h"
#include "records/saga/saga.h"
#include "support/consumer/testworker.h"
#include "support/outbox/testoutbox.h"

#define REFUSE "FOR EACH ROW SIGNAL SQLSTATE '45000'"

TestSuite(worker_errors, .fini = worker_close, .timeout = 120);

static relmq_delivery *in_call;

static void end_session(void)
{
	unsigned long id = mysql_thread_id(worker.db.mysql);
	(void) signal(SIGPIPE, SIG_IGN);
	env_sql(&e, "KILL %lu", id);
	EVENTUALLY(
	    SOON_MS, env_number(&e, "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE ID = %lu", id) == 0);
}

static void meet_deadlock(void)
{
	cr_assert_neq(mysql_query(worker.db.mysql, "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213"), 0);
}

/* --- passing on ----------------------------------------------------------------------------- */

Test(worker_errors, without_a_broker_an_undo_that_cannot_be_parked_is_answered_once, QUICK)
{
	worker_open(C_HANDLER, "");
	queue.without_broker = true;
	create_trigger("refuses BEFORE INSERT ON message_parked " REFUSE);
	(void) give("s/order/undo", "reject");
	(void) run_turns(4);
	expect_now("kept", "answers=undo-failed");
	admin_sql(&e, "DROP TRIGGER refuses");
	expect_end("FORWARDED", "parked=s/order/undo answers=undo-failed");
	int64_t answers = env_number(&e, "SELECT COUNT(*) FROM message_outbox");
	cr_expect_eq(answers, 1, "%lld answers", (long long) answers); /* not doubled */
}

Test(worker_errors, a_call_whose_retry_cannot_be_recorded_delays_no_other_ack, QUICK)
{
	worker_open(EXTERNAL_HANDLER, ON_ERROR_ATTEMPT ",");
	create_trigger("refuses BEFORE INSERT ON message_deferred " REFUSE);
	(void) give("a1", "retry");
	(void) give("b1", "");
	(void) run_turns(3);
	expect_now("kept done", "effects=a1,b1 done=b1");
	admin_sql(&e, "DROP TRIGGER refuses");
	expect_end("DEFERRED done", "effects=a1,b1 done=b1 waiting=a1");
}

Test(worker_errors, a_command_too_large_for_its_list_is_acked_only_with_its_answer)
{
	worker_open(C_HANDLER, "");
	add_to_list("s1", "", true);
	worker.db.together.max_packet = LARGE_BYTES;
	create_trigger("refuses BEFORE INSERT ON message_outbox " REFUSE);
	(void) give("s/order/pay", large(""));
	(void) give("s2", "");
	(void) run_turns(3);
	expect_now("kept DEFERRED", "waiting=s1,s2");
	admin_sql(&e, "DROP TRIGGER refuses");
	expect_end("ANSWERED DEFERRED", "waiting=s1,s2 answers=failed");
}

Test(worker_errors, what_a_worker_has_at_its_end_is_not_acked, QUICK)
{
	pthread_t thread;
	worker_open(C_HANDLER, "");
	relmq__worker_env parts = *worker.env;
	(void) give("a1", "");
	atomic_store(&engine.control.quit, true);
	cr_assert_eq(pthread_create(&thread, NULL, relmq__worker_main, &parts), 0);
	cr_assert_eq(pthread_join(thread, NULL), 0);
	expect_end("DROPPED", "");
}

/* --- in the transaction --------------------------------------------------------------------- */

Test(worker_errors, a_message_that_an_external_handler_has_claimed_waits_for_the_lease, QUICK)
{
	worker_open(C_HANDLER, "");
	add_to_inbox("a1", "state = 2, epoch = 1, processed_at = NOW(6), lease_until = NOW(6) + INTERVAL 1 HOUR");
	(void) give("a1", "");
	(void) run_turns(3);
	expect_now("kept", "");
	env_sql(&e, "UPDATE message_inbox SET lease_until = NOW(6) - INTERVAL 1 SECOND");
	expect_end("done", "effects=a1 done=a1");
}

Test(worker_errors, a_deadlock_in_the_handler_delays_the_message_and_costs_no_attempt, QUICK)
{
	worker_open(C_HANDLER, "");
	during_call = meet_deadlock;
	relmq_delivery *d = give("a1", "reject once");
	d->worker.isolated = true;

	int64_t began_ms = now_ms();
	(void) run_turns(1);
	expect_now("kept", "");
	cr_expect_gt(d->not_before_ms, began_ms);

	expect_end("done", "effects=a1 done=a1");
}

static void pause_and_meet_deadlock(void)
{
	relmq_delivery_pause_queue(in_call, 1);
	meet_deadlock();
}

Test(worker_errors, a_duplicate_is_acked_although_its_last_run_asked_for_a_pause)
{
	worker_open(C_HANDLER, "");
	during_call = pause_and_meet_deadlock;
	in_call = give("a1", "retry");
	(void) run_turns(1);
	expect_now("kept", "");
	add_to_inbox("a1", "state = 1");
	expect_end("done", "done=a1");
}

Test(worker_errors, a_deadlock_after_the_handlers_commit_repeats_nothing)
{
	worker_open(C_HANDLER, "");
	during_call = meet_deadlock;
	(void) give("a1", "commit");
	expect_end("FOR_PARKING", "effects=a1");
}

static void record_start_elsewhere(void)
{
	add_to_inbox("a1", "state = 2, attempts = 1");
}

static void commit_in_a_service(void)
{
	add_to_inbox("a1", "state = 2, epoch = 1");
	env_sql(&e, "INSERT INTO message_inbox (consumer, msg_id) VALUES ('q/relmq-handler', 'a1')");
}

Test(worker_errors, a_handler_that_begins_anew_has_failed, QUICK)
{
	worker_open(C_HANDLER, "");
	during_call = record_start_elsewhere;
	(void) give("a1", "begin anew");
	expect_end("DEFERRED", "waiting=a1");

	worker_reset();
	during_call = commit_in_a_service;
	(void) give("a1", "begin anew");
	expect_end("DEFERRED", "waiting=a1");
}

Test(worker_errors, a_coordinator_that_cannot_read_its_saga_does_not_ack_an_answer)
{
	static char none[] = "", name[] = "order", pay[] = "pay", commands[] = "commands", own_queue[] = "q";
	static relmq__saga_step step = { .name = pay, .command = commands, .undo = commands };
	static const relmq__saga_settings kind = { name, own_queue, none, none, 600000, 600000, 0, &step, 1 };
	static const char *const failed[] = { RELMQ__SAGA_H_ANSWER, RELMQ__SAGA_ANSWER_FAILED, NULL };
	static const char *const saga_headers[] = { RELMQ__SAGA_H_ID, RELMQ__SAGA_H_NAME, RELMQ__SAGA_H_STEP };
	relmq__error err;
	worker_open(C_HANDLER, "");
	relmq__handler_close(queue.handler);
	cr_assert_eq(relmq__handler_saga_open(&queue.handler, &kind, &err), RELMQ_OK);
	worker.external.queues[0].calls.handler = queue.handler;
	cr_assert(relmq__msg_edit_headers(give("s", "")->msg, saga_headers, 3, NULL, 0));
	expect_end("done", "done=s answers=late"); /* the step's time-out waits in the outbox */

	env_sql(&e, "ALTER TABLE message_saga RENAME COLUMN timeout_id TO away");
	const relmq_delivery *d = give_with("s1", "", failed);
	expect_end("done DEFERRED", "done=s waiting=s1 answers=late");
	expect_reason(d, "timeout_id");
	env_sql(&e, "ALTER TABLE message_saga RENAME COLUMN away TO timeout_id");
	env_sql(&e, "DELETE FROM message_deferred"); /* the test plays the key scheduler too */
	give_with("s1", "", failed)->attempt = 2;
	expect_end("done DEFERRED done", "done=s,s1 answers=undo-late");
}

/* --- steps ---------------------------------------------------------------------------------- */

static void expect_one_step_row(const char *entity)
{
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_step"), 1);
	cr_expect_eq(
	    env_number(&e, "SELECT COUNT(*) FROM message_step WHERE entity = '%s' AND step = 'only'", entity), 1);
}

Test(worker_errors, a_step_whose_row_is_ignored_does_not_count_as_taken)
{
	worker_open(C_HANDLER, "");
	env_sql(&e, "INSERT INTO message_step (consumer, entity, step) VALUES ('q', 'z1', 'only')");
	create_trigger("renames BEFORE INSERT ON message_step FOR EACH ROW SET NEW.entity = 'z1'");
	const relmq_delivery *d = give("a1", "step");
	expect_end("DEFERRED", "waiting=a1");
	expect_reason(d, "message_step refused it");
}

/* The trigger's row stands for a rival's row, which has come since the step's COMMIT. */
Test(worker_errors, a_step_that_commits_is_done_if_a_rival_has_marked_it_since)
{
	worker_open(C_HANDLER, "");
	create_trigger("rival AFTER INSERT ON effects FOR EACH ROW IF NEW.id = 'step' THEN"
	               " INSERT INTO message_step (consumer, entity, step) VALUES ('q', 'a1', 'only'); END IF");
	(void) give("a1", "step commits");
	expect_end("done", "effects=a1,step done=a1");
	expect_one_step_row("a1");
}

/* --- claims --------------------------------------------------------------------------------- */

/* More than one statement takes, so the first rows are written while later ones are still gathered. */
static void emit_much(void)
{
	relmq__error err;
	json_t *list = json_array();
	for (int i = 0; i < 50; i++)
		cr_assert_eq(
		    json_array_append_new(list, json_pack("{ssss}", "routing_key", "next", "body", large(""))), 0);
	cr_assert_eq(relmq__delivery_take_emit(in_call, list, &err), RELMQ_OK, "%s", err.text);
	json_decref(list);
}

Test(worker_errors, a_call_whose_outgoing_messages_have_no_outbox_is_not_acked)
{
	worker_open(EXTERNAL_HANDLER, "");
	during_call = emit_much;
	env_sql(&e, "RENAME TABLE message_outbox TO away");
	in_call = give("a1", "");
	run_to_end();
	env_sql(&e, "RENAME TABLE away TO message_outbox");
	expect_now("DEFERRED", "effects=a1 waiting=a1");
	expect_reason(in_call, "its outgoing messages cannot be written");
}

static void make_renewal_due(void)
{
	worker.external.renewed_ms = now_ms() - worker_settings.consumer.lease_ms;
}

Test(worker_errors, a_renewal_that_meets_a_lock_on_no_claim_repeats_no_call)
{
	worker_open(EXTERNAL_HANDLER, "");
	create_trigger("waits BEFORE UPDATE ON message_inbox FOR EACH ROW"
	               " IF NEW.state = 2 THEN SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = %d; END IF",
	    ER_LOCK_WAIT_TIMEOUT);
	during_call = make_renewal_due;
	(void) give("a1", "");
	(void) give("b1", "");
	expect_end("done done", "effects=a1,b1 done=a1,b1");
}

static void end_session_after_a_lock(void)
{
	in_call->inbox.locked = true;
	end_session();
}

Test(worker_errors, a_session_that_is_lost_at_the_check_of_a_locked_claim_repeats_no_call, QUICK)
{
	worker_open(EXTERNAL_HANDLER, "");
	during_call = end_session_after_a_lock;
	in_call = give("a1", "");
	(void) run_turns(1);
	expect_now("kept", "effects=a1");
	expect_end("done", "effects=a1 done=a1");
}

static void renew_as_a_caller_that_lost_its_session(void)
{
	env_sql(&e, "UPDATE message_inbox SET lease_until = NOW(6)");
	relmq__db_close(&worker.db);
	make_renewal_due();
	worker.self->is_caller = true;
	relmq__external_renew(&worker.external);
	worker.self->is_caller = false;
	cr_expect_null(worker.db.mysql, "opening a session would stall the caller's other calls");
	cr_assert(relmq__worker_open_session(&worker));
	relmq__external_renew(&worker.external);
	cr_expect_eq(env_number(&e, "SELECT lease_until > NOW(6) FROM message_inbox"), 1);
}

Test(worker_errors, a_caller_renews_its_leases_as_soon_as_it_has_a_session_again)
{
	worker_open(EXTERNAL_HANDLER, "");
	during_call = renew_as_a_caller_that_lost_its_session;
	(void) give("a1", "");
	expect_end("done", "effects=a1 done=a1");
}

/* --- moving to message_deferred ------------------------------------------------------------- */

static bool defer(bool stuck)
{
	relmq__worker_take_new(&worker);
	worker.deferrals[0].defer_at_ms = 0;
	bool moved = relmq__worker_defer(&worker, stuck);
	worker.deferrals[0].defer_at_ms = 0;
	return moved;
}

Test(worker_errors, without_a_broker_a_stuck_worker_gives_keys_back_only_if_another_is_idle)
{
	worker_open(C_HANDLER, "");
	queue.without_broker = true;
	(void) give("a1", "");
	atomic_store(&worker.self->turn_ms, now_ms());
	cr_expect_not(defer(true));
	atomic_store(&worker.self->turn_ms, 0);
	cr_expect(defer(true));
	expect_end("DROPPED", "");
}

Test(worker_errors, a_message_without_an_id_or_a_channel_gets_no_row, QUICK)
{
	worker_open(C_HANDLER, "");
	give("", "")->broker.delivered = RELMQ__DELIVERED_OFTEN;
	expect_end("FOR_PARKING", "");
	give("a1", "")->broker.delivered = RELMQ__DELIVERED_OFTEN;
	atomic_store(&engine.mailboxes.main_channel.generation, 2);
	cr_expect_not(defer(false));
	expect_end("FOR_PARKING DROPPED", "");
}

/* Before a move the worker may ask for the limit of a statement's size. */
Test(worker_errors, a_session_that_is_lost_before_a_move_acks_nothing)
{
	static char body[600000];
	memset(body, '.', sizeof(body) - 1);
	worker_open(C_HANDLER, "");
	give("a1", body)->broker.delivered = RELMQ__DELIVERED_OFTEN;
	worker.db.together.max_packet = 0;
	end_session();
	cr_expect_not(defer(false));
	(void) run_turns(0);
	expect_now("kept", "");
	relmq__db_close(&worker.db); /* as after the worker's next statement */
	expect_end("DEFERRED", "waiting=a1");
}
