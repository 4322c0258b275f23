/* test_worker_faults.c - one failed statement changes nothing in what becomes of a message. Each test runs its messages
 * many times: each of the worker's statements fails once, in each of four ways. */
#include <dlfcn.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "consumer/held_keys/deferred_keys.h"
#include "support/consumer/testworker.h"

TestSuite(worker_faults, .fini = worker_close, .timeout = 300);

/* --- the faults ----------------------------------------------------------------------------- */

typedef enum fault { LOST_REQUEST, LOST_ANSWER, DEADLOCK, REFUSAL, FAULT_COUNT } fault;

static struct {
	fault fault;
	int target, seen; /* the statement that fails, from 1; the statements of this round so far */
	char text[256];   /* describes the fault, once it has happened */
} plan;

static int send_query(MYSQL *mysql, const char *sql, unsigned long len)
{
	int (*real)(MYSQL *, const char *, unsigned long);
	void *found = dlsym(RTLD_NEXT, "mysql_real_query");
	memcpy(&real, &found, sizeof(real));
	return real(mysql, sql, len);
}

static int say(MYSQL *mysql, const char *sql)
{
	return send_query(mysql, sql, strlen(sql));
}

static int fail_query(MYSQL *mysql, const char *sql, unsigned long len)
{
	static const char *const names[] = { "lost request", "lost answer", "deadlock", "refusal" };
	(void) snprintf(plan.text, sizeof(plan.text), "%s of %.*s", names[plan.fault], (int) len, sql);
	if (plan.fault == REFUSAL)
		return say(mysql, "SIGNAL SQLSTATE 'HY000'");
	if (plan.fault == DEADLOCK)
		return say(mysql, "ROLLBACK") || say(mysql, "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213");
	if (plan.fault == LOST_ANSWER && send_query(mysql, sql, len) == 0) {
		do
			mysql_free_result(mysql_store_result(mysql));
		while (mysql_next_result(mysql) == 0);
	}
	/* The server ends the session before the next one can meet its locks. */
	unsigned long id = mysql_thread_id(mysql);
	(void) signal(SIGPIPE, SIG_IGN);
	cr_assert_eq(shutdown(mysql->net.fd, SHUT_RDWR), 0);
	EVENTUALLY(
	    SOON_MS, env_number(&e, "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE ID = %lu", id) == 0);
	return say(mysql, "DO 0");
}

/* Replaces the client library's function. A refusal of the handler's own statement would rightly cost an attempt. */
int mysql_real_query(MYSQL *mysql, const char *sql, unsigned long len) /* NOLINT(readability-inconsistent-*) */
{
	bool counts = plan.target > 0 && mysql != e.db.mysql &&
	    (plan.fault != REFUSAL || memmem(sql, len, "effects", strlen("effects")) == NULL);
	return counts && ++plan.seen == plan.target ? fail_query(mysql, sql, len) : send_query(mysql, sql, len);
}

/* Prepares the next round. The rounds of a fault end with one that has fewer statements than its target. */
static bool next_round(void)
{
	if (plan.seen < plan.target) {
		cr_assert_gt(plan.target, 1, "no statement has failed");
		plan.fault++;
		plan.target = 0;
	}
	worker_reset();
	plan.seen = 0;
	plan.target = plan.fault < FAULT_COUNT ? plan.target + 1 : 0;
	(void) strcpy(plan.text, "no fault");
	return plan.target > 0;
}

static bool ends_as(const char *expected_states, const char *expected_tables)
{
	return run_turns(100) && strcmp(states(), expected_states) == 0 && strcmp(tables(), expected_tables) == 0;
}

#define EXPECT(condition) cr_assert(condition, "after %s: \"%s\" and \"%s\"", plan.text, states(), tables())

/* --- in the transaction --------------------------------------------------------------------- */

static void run_batch_with_known_id(handler_kind kind)
{
	worker_open(kind, "");
	while (next_round()) {
		add_to_inbox("b1", "state = 1");
		(void) give("a1", "");
		(void) give("b1", "");
		(void) give("a2", "");
		EXPECT(ends_as("done done done", "effects=a1,a2 done=a1,a2,b1"));
	}
}

Test(worker_faults, a_batch_of_a_c_handler, QUICK)
{
	run_batch_with_known_id(C_HANDLER);
}

Test(worker_faults, a_batch_of_a_sql_handler)
{
	run_batch_with_known_id(SQL_HANDLER);
}

Test(worker_faults, messages_with_recorded_starts)
{
	worker_open(SQL_HANDLER, "");
	while (next_round()) {
		add_to_inbox("a1", "state = 2, attempts = 1");
		add_to_inbox("b1", "state = 2, attempts = 1000");
		add_to_inbox("c1", "state = 2, attempts = 1000");
		give("a1", "")->may_crash = true;
		give("b1", "")->may_crash = true;
		(void) give("c1", ""); /* a replay, whose starts count anew */
		EXPECT(ends_as("done FOR_PARKING done", "effects=a1,c1 done=a1,c1"));
	}
}

Test(worker_faults, a_command_that_an_earlier_service_has_committed, QUICK)
{
	worker_open(SQL_HANDLER, "");
	while (next_round()) {
		add_to_inbox("s/order/pay", "state = 2, epoch = 1");
		env_sql(&e, "INSERT INTO message_inbox (consumer, msg_id) VALUES ('q/relmq-handler', 's/order/pay')");
		(void) give("s/order/pay", "");
		EXPECT(ends_as("done", "done=s/order/pay answers=done"));
	}
}

/* If a fault comes between its commit and the record of that, the message is parked. */
Test(worker_faults, a_handler_that_commits)
{
	worker_open(C_HANDLER, "");
	while (next_round()) {
		(void) give("a1", "commit");
		EXPECT(ends_as("done", "effects=a1 done=a1") || ends_as("FOR_PARKING", "effects=a1"));
	}
}

Test(worker_faults, a_handler_that_commits_and_fails, QUICK)
{
	worker_open(C_HANDLER, "");
	while (next_round()) {
		(void) give("a1", "commit, retry");
		/* After a lost session, the message is parked by the claim of its retry. */
		EXPECT(ends_as("FOR_PARKING", "effects=a1") || ends_as("DEFERRED", "effects=a1 waiting=a1"));
	}
}

Test(worker_faults, a_handler_that_rolls_back_and_begins_anew)
{
	worker_open(C_HANDLER, "");
	while (next_round()) {
		(void) give("a1", "begin anew");
		EXPECT(ends_as("DEFERRED", "waiting=a1"));
	}
}

Test(worker_faults, a_step)
{
	worker_open(C_HANDLER, "");
	while (next_round()) {
		relmq__db_close(&worker.transaction.steps.db); /* its opening may fail, too */
		(void) give("a1", "step");
		EXPECT(ends_as("done", "effects=a1,step done=a1"));
	}
}

Test(worker_faults, a_retry_in_its_own_list_after_a_recorded_start)
{
	worker_open(C_HANDLER, ON_RETRY_PASS ",");
	while (next_round()) {
		give("a1", "retry")->may_crash = true;
		EXPECT(ends_as("DEFERRED", "waiting=a1"));
	}
}

/* --- lists ---------------------------------------------------------------------------------- */

Test(worker_faults, a_retry_that_holds_its_key)
{
	worker_open(C_HANDLER, "");
	while (next_round()) {
		give("a1", "retry")->worker.isolated = true;
		(void) give("a2", "");
		EXPECT(ends_as("DEFERRED DEFERRED", "waiting=a1,a2"));
	}
}

Test(worker_faults, messages_that_join_a_list)
{
	worker_open(SQL_HANDLER, "");
	while (next_round()) {
		add_to_inbox("a0", "state = 1");
		add_to_list("a1", "", true);
		(void) give("a0", "");
		(void) give("a1", "");
		(void) give("a2", "");
		(void) give("b1", "");
		EXPECT(ends_as("done DEFERRED DEFERRED done", "effects=b1 done=a0,b1 waiting=a1,a2"));
	}
}

/* After a failed move the messages run, or find the rows that the move has left. */
Test(worker_faults, messages_that_move_to_a_list)
{
	worker_open(SQL_HANDLER, "");
	while (next_round()) {
		give("a1", "")->broker.delivered = RELMQ__DELIVERED_OFTEN;
		(void) give("a2", "");
		EXPECT(ends_as("DEFERRED DEFERRED", "waiting=a1,a2") ||
		    (plan.seen >= plan.target && ends_as("done done", "effects=a1,a2 done=a1,a2")));
	}
}

static void forget_batches(struct relmq__key_batch_list *list)
{
	for (relmq__key_batch *s; (s = TAILQ_FIRST(list)) != NULL;) {
		TAILQ_REMOVE(list, s, link);
		for (size_t i = 0; i < s->count; i++)
			relmq__bodies_forget(&engine.mailboxes.bodies, s->ds[i]);
		relmq__key_batch_free(s);
	}
}

static void reopen(relmq__db *db)
{
	relmq__error err;
	relmq__db_close(db);
	cr_assert_eq(relmq__db_open(db, &worker_settings.mysql, 1, &err), RELMQ_OK, "%s", err.text);
}

/* Plays the key scheduler. Its leases end at once, so a take can follow one whose answer was lost.
 * True: the worker gave a message back, as it does behind a parked one, so the list must be taken again. */
static bool run_list(relmq__deferred_keys *lists)
{
	static const relmq__take bounds = { 3, 1, 3, RELMQ__TAKE_NEW };
	struct relmq__key_batch_list taken = TAILQ_HEAD_INITIALIZER(taken), locked = TAILQ_HEAD_INITIALIZER(locked);
	relmq__error err;
	if (relmq__deferred_keys_take(lists, &(relmq__next_due){ .consumer = "q" }, &bounds, &taken, &err) !=
	    RELMQ_OK) {
		forget_batches(&taken);
		reopen(lists->db);
		EXPECT(relmq__deferred_keys_take(lists, &(relmq__next_due){ .consumer = "q" }, &bounds, &taken, &err) ==
		    RELMQ_OK);
	}
	const relmq__key_batch *s = TAILQ_FIRST(&taken);
	EXPECT(s != NULL);
	for (size_t i = 0; i < s->count; i++) {
		relmq__work_queue_assign(&queue, s->ds[i]);
		s->ds[i]->worker.isolated = true;
		relmq__worker_put(worker.self, s->ds[i]);
	}
	run_to_end();
	bool gave_back = false;
	for (size_t i = 0; i < s->count; i++) {
		EXPECT(relmq__queue_pop(engine.mailboxes.to_scheduler) == s->ds[i]);
		gave_back = gave_back || s->ds[i]->state == RELMQ__DELIVERY_DROPPED;
	}
	if (relmq__deferred_keys_settle(lists, &taken, &locked, &err) != RELMQ_OK) {
		reopen(lists->db);
		EXPECT(relmq__deferred_keys_settle(lists, &taken, &locked, &err) == RELMQ_OK);
	}
	EXPECT(TAILQ_EMPTY(&locked));
	forget_batches(&taken);
	return gave_back;
}

Test(worker_faults, a_list_without_a_broker)
{
	relmq__db db = { 0 };
	relmq__deferred_keys keys = { .db = &db };
	worker_open(C_HANDLER, "");
	queue.without_broker = true;
	reopen(&db);
	while (next_round()) {
		add_to_list("a1", "reject", true);
		add_to_list("a2", "", false);
		add_to_list("a3", "retry", false);
		for (int takes = 1; run_list(&keys); takes++)
			EXPECT(takes < 3);
		EXPECT(ends_as("", "effects=a2 done=a2 waiting=a3 parked=a1") &&
		    env_number(&e, "SELECT attempts FROM message_deferred WHERE next_attempt_at IS NOT NULL") == 1);
	}
	relmq__deferred_keys_free(&keys);
	relmq__db_close(&db);
}

/* --- sagas and repairs ---------------------------------------------------------------------- */

Test(worker_faults, undos_whose_commands_never_came)
{
	worker_open(SQL_HANDLER, "");
	while (next_round()) {
		(void) give("s/order/pay/undo", "");
		(void) give("t/order/pay/undo", "");
		EXPECT(ends_as(
		    "done done", "done=s/order/pay,s/order/pay/undo,t/order/pay,t/order/pay/undo answers=undone"));
	}
}

Test(worker_faults, a_command_and_an_undo_that_are_given_up)
{
	worker_open(C_HANDLER, "");
	while (next_round()) {
		env_sql(&e, "INSERT INTO message_inbox (consumer, msg_id) VALUES ('commands', 't/order/pay')");
		give("s/order/pay", "reject")->worker.isolated = true;
		(void) give("t/order/pay/undo", "reject");
		EXPECT(ends_as("ANSWERED FOR_PARKING", "done=t/order/pay answers=failed,undo-failed"));
	}
}

Test(worker_faults, a_repair_and_its_late_original)
{
	worker_open(SQL_HANDLER, "");
	while (next_round()) {
		give_repair("r1", "");
		(void) give("r1", "");
		EXPECT(ends_as("done done", "effects=" REPAIR " done=" REPAIR ",r1"));
	}
}

/* --- external handlers ---------------------------------------------------------------------- */

Test(worker_faults, calls_with_each_verdict)
{
	worker_open(EXTERNAL_HANDLER, ON_ERROR_ATTEMPT ",");
	while (next_round()) {
		add_to_inbox("e1", "state = 1");
		(void) give("a1", "emit");
		(void) give("b1", "");
		(void) give("c1", "retry");
		(void) give("d1", "reject");
		(void) give("e1", "");
		EXPECT(ends_as(
		    "done done DEFERRED FOR_PARKING done", "effects=a1,b1,c1,d1 done=a1,b1,e1 waiting=c1 sent=out"));
	}
}

Test(worker_faults, a_call_whose_retry_holds_its_key, QUICK)
{
	worker_open(EXTERNAL_HANDLER, ON_ERROR_ATTEMPT ",");
	while (next_round()) {
		(void) give("a1", "retry");
		(void) give("a2", "");
		EXPECT(ends_as("DEFERRED DEFERRED", "effects=a1 waiting=a1,a2"));
	}
}

/* Another worker finishes b1 and c1, and dies with a1. */
static void take_claims_over(void)
{
	env_sql(&e,
	    "UPDATE message_inbox SET epoch = epoch + 1, lease_owner = 'other', state = IF(msg_id = 'a1', 2, 1),"
	    " lease_until = NOW(6) - INTERVAL 1 SECOND WHERE msg_id <> 'd1'");
}

Test(worker_faults, calls_whose_claims_are_taken_over)
{
	worker_open(EXTERNAL_HANDLER, "");
	while (next_round()) {
		during_call = take_claims_over;
		(void) give("a1", "");
		(void) give("b1", "emit");
		(void) give("c1", "reject");
		(void) give("d1", "");
		EXPECT(ends_as("done done done done", "effects=a1,a1,b1,c1,d1 done=a1,b1,c1,d1"));
	}
}
