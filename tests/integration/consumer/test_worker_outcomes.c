/* test_worker_outcomes.c - in which state a worker passes a delivery on in rare cases: a lost channel or body, a
 * message that fits no list, a handler that ends its transaction, the copy of a failed message, and a saga's message
 * that is refused. */
#include <string.h>

#include "consumer/admission/admission.h"
#include "consumer/inbox/hashes.h"
#include "records/message/repair.h"
#include "records/saga/saga.h"
#include "support/consumer/testworker.h"
#include "support/outbox/testoutbox.h"

TestSuite(worker_outcomes, .fini = worker_close, .timeout = 120);

/* --- a lost channel, a lost body ------------------------------------------------------------ */

static void end_channel(void)
{
	atomic_store(&engine.mailboxes.main_channel.generation, 2);
}

Test(worker_outcomes, a_retry_whose_channel_is_gone_begins_no_list, QUICK)
{
	worker_open(C_HANDLER, "");
	during_call = end_channel;
	(void) give("a1", "retry");
	expect_end("DROPPED", "");
}

Test(worker_outcomes, no_call_begins_once_the_channel_is_gone)
{
	worker_open(EXTERNAL_HANDLER, "");
	during_call = end_channel;
	(void) give("a1", "");
	(void) give("b1", "");
	expect_end("done DROPPED", "effects=a1 done=a1");
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE lease_until IS NOT NULL"), 0);
}

Test(worker_outcomes, a_lost_body_is_not_acked_and_not_overtaken)
{
	worker_open(C_HANDLER, "");
	for (int moves = 0; moves <= 1; moves++) {
		worker_reset();
		atomic_store(&engine.mailboxes.main_channel.generation, 1);
		relmq_delivery *d = give("a1", large(""));
		d->broker.delivered = moves ? RELMQ__DELIVERED_OFTEN : RELMQ__DELIVERED_ONCE;
		lose_body(d);
		(void) give("a2", "");
		expect_end("DROPPED DROPPED", "");
		cr_expect(atomic_exchange(&engine.mailboxes.main_channel.body_lost, false));
	}
}

/* --- lists ---------------------------------------------------------------------------------- */

Test(worker_outcomes, a_retry_that_another_consumer_has_finished_begins_no_list, QUICK)
{
	worker_open(C_HANDLER, "");
	add_to_inbox("a1", "state = 1");
	relmq__delivery_move(give("a1", ""), RELMQ__DELIVERY_RETRY);
	(void) give("a2", "");
	expect_end("done done", "effects=a2 done=a1,a2");
}

Test(worker_outcomes, a_message_too_large_for_its_held_key_is_parked)
{
	worker_open(C_HANDLER, "");
	add_to_list("a1", "", true);
	worker.db.together.max_packet = LARGE_BYTES;
	const relmq_delivery *d = give("a2", large(""));
	(void) give("a3", "");
	expect_end("FOR_PARKING DEFERRED", "waiting=a1,a3");
	expect_reason(d, "its key cannot be held");
}

Test(worker_outcomes, a_message_too_large_to_wait_is_parked_at_its_first_failure, QUICK)
{
	static const char why[] = "it cannot wait for a retry: ";
	worker_open(C_HANDLER, ON_RETRY_PASS ",");
	worker.db.together.max_packet = LARGE_BYTES;
	const relmq_delivery *d = give("a1", large("retry"));
	(void) give("a2", "retry");
	expect_end("FOR_PARKING DEFERRED", "waiting=a2");

	cr_expect_eq(strncmp(d->reason, why, strlen(why)), 0, "%s", d->reason);
	cr_expect_eq(d->attempt, 1);
	cr_expect_eq(env_number(&e, "SELECT state FROM message_failure WHERE msg_id = 'a1'"), RELMQ__FAILURE_PARKED);
}

Test(worker_outcomes, without_hold_key_it_waits_for_the_end_of_the_list)
{
	worker_open(C_HANDLER, ON_RETRY_PASS ",");
	worker_reset();
	add_to_list("a1", "", true);
	add_to_list("c1", "", true);
	worker.db.together.max_packet = LARGE_BYTES;
	(void) give("a2", large(""));
	(void) give("a3", "");
	(void) give("b1", "");
	(void) give("c2", "");
	(void) run_turns(5);
	expect_now("kept kept done DEFERRED", "effects=b1 done=b1 waiting=a1,c1,c2");
	env_sql(&e, "DELETE FROM message_deferred WHERE msg_id = 'a1'");
	expect_end("done done done DEFERRED", "effects=a2,a3,b1 done=a2,a3,b1 waiting=c1,c2");
}

Test(worker_outcomes, a_message_too_large_to_move_keeps_its_key_in_the_prefetch)
{
	worker_open(C_HANDLER, "");
	worker.db.together.max_packet = LARGE_BYTES;
	give("a1", large(""))->broker.delivered = RELMQ__DELIVERED_OFTEN;
	give("a2", "")->broker.delivered = RELMQ__DELIVERED_OFTEN;
	give("b1", "")->broker.delivered = RELMQ__DELIVERED_OFTEN;
	(void) give("c1", "");
	expect_end("done done DEFERRED done", "effects=a1,a2,c1 done=a1,a2,c1 waiting=b1");
}

Test(worker_outcomes, a_failed_message_does_not_move_and_is_not_overtaken)
{
	worker_open(C_HANDLER, "");
	relmq_delivery *d = give("a1", "");
	d->broker.delivered = RELMQ__DELIVERED_OFTEN;
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	(void) give("a2", "");
	expect_end("FOR_PARKING done", "effects=a2 done=a2");
}

Test(worker_outcomes, without_a_broker_blocked_keys_go_back_to_their_lists)
{
	worker_open(C_HANDLER, "");
	queue.without_broker = true;
	atomic_store(&queue.unacked, queue.prefetch);
	relmq_delivery *blocked = give("a1", "");
	blocked->not_before_ms = INT64_MAX;
	blocked->worker.picked_ms = now_ms() - 60000;
	(void) give("a2", "");
	(void) give("b1", "");
	relmq__worker_take_new(&worker);
	cr_assert(relmq__worker_defer(&worker, false));
	expect_end("DROPPED DROPPED done", "effects=b1 done=b1");
}

/* --- handlers in the transaction ------------------------------------------------------------ */

Test(worker_outcomes, done_after_a_rollback_is_a_failure)
{
	worker_open(C_HANDLER, "");
	const relmq_delivery *d = give("a1", "rollback");
	expect_end("FOR_PARKING", "");
	expect_reason(d, "may be committed");
}

static void finish_a1_after_the_rollback(void)
{
	add_to_inbox("a1", "state = 1");
}

Test(worker_outcomes, a_handler_that_begins_anew_does_not_double_the_effect_of_another_consumer)
{
	worker_open(C_HANDLER, "");
	during_call = finish_a1_after_the_rollback;
	(void) give("a1", "begin anew");
	expect_end("done", "done=a1");
}

static void switch_autocommit_off(void)
{
	cr_assert_eq(mysql_query(worker.db.mysql, "SET autocommit = 0"), 0);
}

Test(worker_outcomes, a_batch_commits_as_soon_as_a_handler_has_changed_the_session, QUICK)
{
	worker_open(C_HANDLER, "");
	worker_reset();
	during_call = switch_autocommit_off;
	(void) give("a1", "");
	(void) give("b1", "");
	expect_end("done done", "effects=a1,b1 done=a1,b1");

	/* A run that was rolled back would have used up a number. */
	cr_expect_eq(env_number(&e, "SELECT MAX(seq) FROM effects"), 2);
}

static void fail_effects_with(int number)
{
	admin_sql(&e, "DROP TRIGGER IF EXISTS fails");
	create_trigger(
	    "fails BEFORE INSERT ON effects FOR EACH ROW SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = %d", number);
}

static void run_while_others_succeed(int turns)
{
	for (int turn = 0; turn < turns && !run_turns(1); turn++)
		relmq__worker_succeeded(&worker);
}

Test(worker_outcomes, a_full_table_lets_a_message_wait_in_the_table_and_costs_no_attempt)
{
	enum { TABLE_IS_FULL = 1114 };
	worker_open(C_HANDLER, "");
	fail_effects_with(TABLE_IS_FULL);
	(void) give("a1", "");
	run_while_others_succeed(15);
	expect_now("DEFERRED", "waiting=a1");
	cr_expect_eq(env_number(&e, "SELECT attempts FROM message_deferred"), 0);
}

Test(worker_outcomes, with_on_error_attempt_a_slow_statement_costs_one)
{
	enum { TOOK_TOO_LONG = 3024 };
	worker_open(C_HANDLER, ON_ERROR_ATTEMPT ",");
	fail_effects_with(TOOK_TOO_LONG);
	(void) give("a1", "");
	run_while_others_succeed(15);
	expect_now("DEFERRED", "waiting=a1");
	cr_expect_eq(env_number(&e, "SELECT attempts FROM message_deferred"), 1);
}

Test(worker_outcomes, a_start_that_waits_for_a_lock_counts_as_no_crash)
{
	enum { LOCK_WAIT_TIMEOUT = 1205 };
	worker_open(C_HANDLER, "");
	fail_effects_with(LOCK_WAIT_TIMEOUT);
	add_to_inbox("a1", "state = 2, attempts = 1");
	give("a1", "")->may_crash = true;
	(void) run_turns(1);
	expect_now("kept", "");
	cr_expect_eq(env_number(&e, "SELECT attempts FROM message_inbox"), 0);
}

Test(worker_outcomes, a_message_whose_claim_the_inbox_ignores_is_not_acked)
{
	worker_open(C_HANDLER, "");
	add_to_inbox("z1", "state = 1");
	create_trigger("renames BEFORE INSERT ON message_inbox FOR EACH ROW SET NEW.msg_id = 'z1'");
	const relmq_delivery *d = give("a1", "");
	expect_end("DEFERRED", "done=z1 waiting=a1");
	expect_reason(d, "the inbox refused");
}

Test(worker_outcomes, a_step_that_commits_is_marked_only_if_it_succeeds)
{
	worker_open(C_HANDLER, "");
	give("a1", "step commits")->worker.isolated = true;
	(void) give("b1", "step commits, retry");
	expect_end("done FOR_PARKING", "effects=a1,step,step done=a1");
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_step WHERE entity = 'a1'"), 1);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_step WHERE entity = 'b1'"), 0);
}

Test(worker_outcomes, a_refusal_of_the_inbox_costs_no_attempt)
{
	worker_open(C_HANDLER, "\"max_attempts\":1,");
	create_trigger("refuses BEFORE INSERT ON message_inbox FOR EACH ROW SIGNAL SQLSTATE '45000'");
	(void) give("a1", "");
	(void) give("a2", "");
	(void) run_turns(15); /* more than the database failures after which a message may be charged */
	expect_now("kept kept", "");
	admin_sql(&e, "DROP TRIGGER refuses");
	expect_end("done done", "effects=a1,a2 done=a1,a2");
}

/* --- copies of failed messages -------------------------------------------------------------- */

static relmq_delivery *give_a1(int64_t created_us)
{
	const amqp_table_entry_t created = { amqp_cstring_bytes("x-relmq-created-us"),
		{ AMQP_FIELD_KIND_I64, { .i64 = created_us } } };
	relmq_delivery *d = give("a1", "retry");

	cr_assert(relmq__msg_edit_headers(d->msg, NULL, 0, &created, 1));
	relmq__hashes_set(d);
	return d;
}

/* Lets a1 wait for a retry that holds no key. Only the tables know that, as if a1 had failed in another process. */
static void fail_a1_elsewhere(void)
{
	worker_open(C_HANDLER, ON_RETRY_PASS ",");
	(void) give_a1(1);
	expect_end("DEFERRED", "waiting=a1");

	for (size_t i = 0; i < RELMQ__FAILED_ID_SLOTS; i++)
		atomic_store(&queue.failed_ids[i], 0);
	atomic_store(&queue.ask_failures_at_ms, INT64_MAX);
}

static bool is_dropped(relmq_delivery *copy)
{
	return relmq__copies_drop(&worker.outcomes.recorder, &queue, &copy, 1);
}

Test(worker_outcomes, the_copy_of_a_message_that_failed_elsewhere_is_dropped_when_a_look_up_is_due, QUICK)
{
	fail_a1_elsewhere();
	relmq_delivery *copy = give_a1(2);
	cr_expect_not(is_dropped(copy));

	atomic_store(&queue.ask_failures_at_ms, 0);
	cr_expect(is_dropped(copy));
	expect_end("DEFERRED done", "waiting=a1");
}

Test(worker_outcomes, a_queue_that_shares_its_name_always_looks_for_a_failed_copy, QUICK)
{
	fail_a1_elsewhere();
	atomic_store(&queue.agreed.shares_name, true);
	cr_expect(is_dropped(give_a1(2)));
	expect_end("DEFERRED done", "waiting=a1");
}

/* --- sagas and repairs ---------------------------------------------------------------------- */

Test(worker_outcomes, a_saga_message_that_the_inbox_may_have_purged_does_not_run)
{
	static const char *const old[] = { RELMQ__SAGA_H_COMMAND_US, "1", RELMQ__SAGA_H_UNDO_US, "1", NULL };
	worker_open(C_HANDLER, "");
	const relmq_delivery *command = give_with("s/order/pay", "", old), *undo = give_with("t/order/undo", "", old);
	expect_end("ANSWERED FOR_PARKING", "answers=failed,undo-failed");
	expect_reason(command, "the command is too old");
	expect_reason(undo, "the undo is too old");

	worker_reset();
	worker_settings.consumer.inbox_retention_ms = 0; /* for ever */
	(void) give_with("s/order/pay", "", old);
	expect_end("done", "effects=s/order/pay done=s/order/pay answers=done");
}

Test(worker_outcomes, an_undo_whose_command_went_to_another_queue_is_parked)
{
	worker_open(C_HANDLER, "");
	const relmq_delivery *d =
	    give_with("s/order/pay/undo", "", (const char *[]){ RELMQ__SAGA_H_COMMAND_QUEUE, "payments", NULL });
	expect_end("FOR_PARKING", "answers=undo-failed");
	expect_reason(d, "set `undoes` of this queue to payments");
}

Test(worker_outcomes, a_skipped_undo_waits_for_the_call_of_its_copy)
{
	worker_open(C_HANDLER, "");
	add_to_inbox("s/order/undo", "state = 2, epoch = 1, lease_until = NOW(6) + INTERVAL 1 HOUR");
	(void) give_with("s/order/undo", "", (const char *[]){ RELMQ__SAGA_H_SKIP, "true", NULL });
	(void) run_turns(3);
	expect_now("kept", "");
	env_sql(&e, "UPDATE message_inbox SET lease_until = NULL");
	expect_end("done", "done=s/order/undo answers=undone");
}

Test(worker_outcomes, a_repair_without_a_valid_original_is_parked, QUICK)
{
	char too_long[RELMQ__REPAIR_ORIGINAL_MAX + 2] = "";
	memset(too_long, 'x', sizeof(too_long) - 1);
	worker_open(C_HANDLER, "");
	for (const char *const *id = (const char *[]){ "", REPAIR, too_long, NULL }; *id != NULL; id++)
		give_repair(*id, "");
	expect_end("FOR_PARKING FOR_PARKING FOR_PARKING", "");
}

Test(worker_outcomes, a_repair_whose_original_came_first_claims_no_earlier_repair, QUICK)
{
	worker_open(C_HANDLER, "");
	add_to_inbox("r1", "state = 1");
	give_repair("r1", "r1111111-0000-7000-8000-000000000000");
	expect_end("done", "done=r1");
}

Test(worker_outcomes, a_repeated_repair_with_a_newer_payload_is_a_duplicate_and_no_reuse_of_its_id, QUICK)
{
	worker_open(C_HANDLER, "");
	give_repair("r1", "");
	expect_end("done", "effects=" REPAIR " done=" REPAIR ",r1");

	env_sql(&e, "UPDATE message_inbox SET payload_hash = 1 WHERE msg_id = '" REPAIR "'");
	give_repair("r1", "");
	expect_end("done done", "effects=" REPAIR " done=" REPAIR ",r1");
	cr_expect_eq(atomic_load(&engine.stats.duplicates), 1);
	cr_expect_eq(atomic_load(&engine.stats.ids_reused), 0);
}
