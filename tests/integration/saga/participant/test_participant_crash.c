/* test_participant_crash.c - kill -9 between a participant's claims, effects, answers and acks. */
#include <signal.h>
#include <stdio.h>

#include "integration/saga/participant/rig.h"

TestSuite(crash, .fini = rig_close);

static const setup patient = { .consumer = "\"lease\":\"1s\"", .queue = "\"max_attempts\":20" };

static void die_at(const char *point)
{
	char fail[64];
	(void) snprintf(fail, sizeof(fail), "%s=kill", point);
	start(fail);
	cr_assert_eq(proc_wait(&participant, SOON_MS), 128 + SIGKILL, "%s", point);
}

SQL_AND_EXEC(crash, an_answer_is_committed_with_its_effect)
{
	const char *after_handler = k == SQL ? "consumer.before_commit" : "consumer.external_ran";
	rig_open(k, patient);
	command("a", (how){ 0 });
	die_at(after_handler);
	answers_are("a", "");
	die_at("consumer.before_ack");
	answers_are("a", "done");
	undo("a", (how){ 0 });
	die_at("participant.claimed");
	die_at(after_handler);
	answers_are("a", "done");
	start(NULL);
	answers_are("a", "done undone");
	runs_are("a", k == SQL ? 1 : 2, k == SQL ? 1 : 2);
}

SQL_AND_EXEC(crash, the_claim_of_a_dead_undo_is_not_taken_for_an_effect)
{
	rig_open(k, patient);
	undo("a", (how){ 0 });
	die_at("participant.claiming");
	answers_are("a", "");
	cr_assert_eq(inbox_done(&e), 0);
	die_at("participant.claimed");
	command("a", (how){ 0 });
	start(NULL);
	commands_are_through();
	answers_are("a", k == SQL ? "undone undone" : "undone");
	runs_are("a", 0, k == EXEC);
}

Test(crash, giving_up_answers_before_the_ack_and_before_parking, QUICK)
{
	rig_open(OTHER, patient);
	command("a", (how){ .verdict = "reject" });
	die_at("consumer.refused");
	answers_are("a", "");
	die_at("participant.gave_up");
	start(NULL);
	answers_are("a", "failed failed");
	consumer_stop(&participant);
	undo("b", (how){ .verdict = "reject", .done = true });
	die_at("participant.gave_up");
	cr_assert_eq(env_ready(&e, undo_parked), 0);
	start(NULL);
	answers_are("b", "undo-failed undo-failed");
	EVENTUALLY(SOON_MS, env_ready(&e, undo_parked) == 1);
}

/* The recorded starts leave a row in the inbox, which must not count as an effect. */
Test(crash, a_command_that_kills_its_consumers_is_answered_failed)
{
	rig_open(SQL, (setup){ .queue = "\"max_attempts\":1" });
	command("a", (how){ 0 });
	while (env_number(&e, "SELECT COUNT(*) FROM message_inbox") == 0)
		die_at("consumer.claimed");
	start(NULL);
	answers_are("a", "failed");
	last_answer_has("a", "saga-reason", "the consumer ended%");
	undo("a", (how){ 0 });
	answers_are("a", "failed undone");
	runs_are("a", 0, 0);
}

Test(crash, an_undo_takes_over_the_lease_of_a_stalled_command)
{
	rig_open(EXEC, patient);
	hold h = hold_at(&e, "consumer.external_ran", 1);
	start(h.fail);
	command("a", (how){ 0 });
	EVENTUALLY(SOON_MS, hold_reached(&h));
	undo("a", (how){ 0 });
	answers_are("a", "undone");
	hold_end(&h);
	commands_are_through();
	answers_are("a", "undone");
	runs_are("a", 1, 1);
}
