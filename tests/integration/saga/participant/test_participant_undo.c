/* test_participant_undo.c - a command and its undo in every order, twice, late, and after the inbox has forgotten. */
#include <stdio.h>
#include <stdlib.h>

#include "integration/saga/participant/rig.h"

TestSuite(undo, .fini = rig_close);

static void begin(kind k)
{
	rig_open(k, (setup){ 0 });
	start(NULL);
}

static void replay(char *id)
{
	char *output;
	cr_assert_eq(dlx(&e, &output, "replay", id, "--yes", NULL), 0, "%s", output);
	free(output);
}

SQL_AND_EXEC(undo, do_twice_undo_twice_and_do_after_undo)
{
	begin(k);
	command("a", (how){ 0 });
	command("a", (how){ 0 });
	commands_are_through();
	undo("a", (how){ 0 }); /* as after a time-out: the coordinator knows of no `done` */
	answers_are("a", "done undone");
	undo("a", (how){ .done = true });
	command("a", (how){ 0 });
	commands_are_through();
	answers_are("a", "done undone undone");
	runs_are("a", 1, 1);
}

static void undo_comes_first(kind k)
{
	begin(k);
	undo("a", (how){ 0 });
	answers_are("a", "undone");
	runs_are("a", 0, k == EXEC);
	command("a", (how){ 0 });
	undo("a", (how){ 0 });
	commands_are_through();
	answers_are("a", "undone undone");
	runs_are("a", 0, k == EXEC);
}

SQL_AND_EXEC(undo, undo_without_do_and_before_do)
{
	undo_comes_first(k);
}

Test(undo, plugin_is_not_called_without_do, QUICK)
{
	undo_comes_first(OTHER);
}

Test(undo, plugin_undoes_a_failed_command_only_if_that_has_committed_something)
{
	static const struct {
		const char *saga, *verdict;
		int commands, undos;
	} cases[] = {
		{ "refused", "reject", 0, 0 },
		{ "retried", "retry", 0, 0 },
		{ "own-step", "step", 0, 1 },
		{ "other-entity", "step:order 7", 0, 1 },
	};

	begin(OTHER);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		command(cases[i].saga, (how){ .verdict = cases[i].verdict });
		answers_are(cases[i].saga, "failed");
		undo(cases[i].saga, (how){ 0 });
		answers_are(cases[i].saga, "failed undone");
		runs_are(cases[i].saga, cases[i].commands, cases[i].undos);
	}
}

/* DDL commits even when it fails. */
Test(undo, is_parked_if_its_command_has_ended_the_transaction_and_failed)
{
	begin(OTHER);
	command("a", (how){ .verdict = "ddl" });
	answers_are("a", "failed");
	undo("a", (how){ 0 });
	answers_are("a", "failed undo-failed");
	last_answer_has("a", "saga-reason", "%may or may not have had an effect%");
	undo("a", (how){ .skip = true });
	answers_are("a", "failed undo-failed undone");
	runs_are("a", 1, 0);
}

SQL_AND_EXEC(undo, refused_and_then_done_by_a_second_delivery)
{
	begin(k);
	command("a", (how){ .verdict = "reject" });
	command("only-refused", (how){ .verdict = "reject" });
	answers_are("a", "failed");
	answers_are("only-refused", "failed");
	command("a", (how){ 0 });
	answers_are("a", "failed done");
	undo("a", (how){ 0 });
	undo("only-refused", (how){ 0 });
	answers_are("a", "failed done undone");
	answers_are("only-refused", "failed undone");
	command("only-refused", (how){ 0 });
	commands_are_through();
	runs_are("a", k == SQL ? 1 : 2, 1);
	runs_are("only-refused", k == EXEC, k == EXEC);
	cr_expect_eq(
	    env_number(&e, "SELECT COUNT(DISTINCT msg_id) FROM message_outbox WHERE business_key = 'a/order'"), 3);
}

SQL_AND_EXEC(undo, undo_waits_uncharged_while_the_handler_has_the_command)
{
	rig_open(k, (setup){ .queue = "\"max_attempts\":1" });
	hold h = hold_at(&e, k == SQL ? "consumer.claimed" : "consumer.leased", 1);
	start(h.fail);
	command("a", (how){ 0 });
	EVENTUALLY(SOON_MS, hold_reached(&h));
	undo("a", (how){ 0 });
	EVENTUALLY(SOON_MS, proc_said(&participant, "a/order/stock/undo waits"));
	runs_are("a", 0, 0);
	answers_are("a", "");
	hold_end(&h);
	answers_are("a", "done undone");
	runs_are("a", 1, 1);
}

SQL_AND_EXEC(undo, parked_command_is_replayed_a_week_after_its_undo)
{
	rig_open(k, (setup){ 0 });
	env_sql(&e, "START TRANSACTION");
	command("a", (how){ .command_days = 7 });
	env_sql(&e, "UPDATE message_outbox SET properties = JSON_SET(properties, '$.expiration', 1)");
	env_sql(&e, "COMMIT");
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1); /* by the broker, which gives no answer */
	start(NULL);
	undo("a", (how){ .command_days = 7, .undo_days = 7 });
	answers_are("a", "undone");
	env_sql(&e, "UPDATE message_inbox SET processed_at = processed_at - INTERVAL 7 DAY");
	replay("a/order/stock");
	commands_are_through();
	answers_are("a", "undone");
	runs_are("a", 0, k == EXEC);
	consumer_stop(&participant);
	cr_expect_eq(consumer_total(&participant, "duplicates"), 1);
}

SQL_AND_EXEC(undo, nothing_is_guessed_beyond_the_retention)
{
	rig_open(k, (setup){ .consumer = "\"inbox_retention\":\"6d\",\"parking_age\":\"1d\"" });
	start(NULL);
	command("late", (how){ .command_days = 7, .queue = parked(&e) });
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	replay("late/order/stock");
	undo("known", (how){ .command_days = 7, .done = true });
	undo("unknown", (how){ .command_days = 7 });
	undo("old-undo", (how){ .command_days = 7, .undo_days = 7, .done = true });
	answers_are("late", "failed");
	answers_are("known", "undone");
	answers_are("unknown", "undo-failed");
	answers_are("old-undo", "undo-failed");
	last_answer_has("unknown", "saga-reason", "%inbox_retention%relmq saga skip%");
	EVENTUALLY(SOON_MS, env_ready(&e, undo_parked) == 2);
	replay("unknown/order/stock/undo"); /* the first try has left no claim that could mislead the second */
	answers_are("unknown", "undo-failed undo-failed");
	undo("unknown", (how){ .command_days = 7, .undo_days = 7, .skip = true });
	answers_are("unknown", "undo-failed undo-failed undone");
	runs_are("late", 0, 0);
	runs_are("known", 0, 1);
	runs_are("unknown", 0, 0);
	runs_are("old-undo", 0, 0);
}

SQL_AND_EXEC(undo, failed_undo_is_parked_and_skip_claims_both_ids)
{
	begin(k);
	command("a", (how){ 0 });
	answers_are("a", "done");
	undo("a", (how){ .verdict = "reject" });
	EVENTUALLY(SOON_MS, env_ready(&e, undo_parked) == 1);
	undo("a", (how){ .skip = true });
	undo("never-done", (how){ .skip = true });
	answers_are("a", "done undo-failed undone");
	answers_are("never-done", "undone");
	replay("a/order/stock/undo");
	command("never-done", (how){ 0 });
	answers_are("a", "done undo-failed undone undone");
	commands_are_through();
	runs_are("a", 1, k == EXEC);
	runs_are("never-done", 0, 0);
}

Test(undo, only_the_undo_of_the_saga_itself_needs_no_undoes)
{
	begin(SQL);
	undo("step", (how){ .queue = e.queue, .done = true });
	send_message("own", "/order/undo", "undo", (how){ .queue = e.queue });
	send_message("skipped", "/order/undo", "undo", (how){ .queue = e.queue, .skip = true });
	undo("foreign", (how){ .command_queue = "shipping.book" });
	answers_are("foreign", "undo-failed");
	last_answer_has("foreign", "saga-reason", "%shipping.book%");
	answers_are("step", "undo-failed");
	answers_are("own", "undone");
	answers_are("skipped", "undone");
	last_answer_has("step", "saga-reason", "%`undoes`%");
	last_answer_has("own", "saga-step", "undo");
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	cr_expect(effects(&e) == 1 && effects_of(&e, "own/order/undo") == 1);
}

/* The order of arrival is left to chance: each saga must end with both effects or with none. */
Test(undo, commands_race_their_undos_in_batches)
{
	enum { SAGAS = 200 };
	rig_open(SQL, (setup){ .consumer = "\"workers\":4", .queue = "\"batch_max\":10" });
	start(NULL);
	env_sql(&e, "START TRANSACTION");
	for (int i = 0; i < 2 * SAGAS; i++) {
		char saga[16];
		(void) snprintf(saga, sizeof(saga), "s%d", i % SAGAS);
		command(saga, (how){ 0 });
		undo(saga, (how){ 0 });
	}
	env_sql(&e, "COMMIT");
	commands_are_through();
	EVENTUALLY(SOON_MS,
	    env_number(&e,
	        "SELECT COUNT(DISTINCT business_key) FROM message_outbox"
	        " WHERE headers LIKE '%%undone%%'") == SAGAS);
	cr_expect_eq(
	    env_number(&e,
	        "SELECT COUNT(*) FROM (SELECT 1 FROM effects WHERE id LIKE 's%%'"
	        " GROUP BY SUBSTRING_INDEX(id, '/', 1) HAVING COUNT(*) <> 2 OR COUNT(DISTINCT id) <> 2) wrong"),
	    0);
}
