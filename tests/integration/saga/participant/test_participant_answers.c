/* test_participant_answers.c - what a participant answers, with each kind of handler and each way to retry. */
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include <relmq/consumer.h>

#include "integration/saga/participant/rig.h"
#include "records/waiting/failure_table.h"
#include "support/fakes/fakeweb.h"

TestSuite(answers, .fini = rig_close);

Test(answers, exec_reply_reaches_the_queue_of_the_saga, QUICK)
{
	relmq__msg *m = NULL;
	char verdict[1100];
	rig_open(EXEC, (setup){ 0 });
	start(NULL);
	command("köln/7", (how){ .verdict = "reply:\"it''s 📦\"" });
	EVENTUALLY(SOON_MS, (m = env_get(&e, saga_queue)) != NULL);
	cr_expect_str_eq(header_of(m, "saga-id"), "köln/7");
	cr_expect_str_eq(header_of(m, "saga-name"), "order");
	cr_expect_str_eq(header_of(m, "saga-step"), "stock");
	cr_expect_str_eq(header_of(m, "saga-answer"), "done");
	cr_expect_str_eq(header_of(m, "saga-reply"), "it's 📦");
	cr_expect_str_eq(header_of(m, "x-relmq-key"), "köln/7/order");
	relmq__msg_free(m);
	(void) snprintf(verdict, sizeof(verdict), "reply:\"%01024d\"", 7);
	command("longest", (how){ .verdict = verdict });
	(void) snprintf(verdict, sizeof(verdict), "reply:\"%01025d\"", 7);
	command("too-long", (how){ .verdict = verdict });
	command("number", (how){ .verdict = "reply:7" });
	answers_are("longest", "done");
	answers_are("too-long", "failed");
	answers_are("number", "failed");
	last_answer_has("longest", "saga-reply", "0%7");
	last_answer_has("number", "saga-reason", "%reply: must be text%");
}

Test(answers, messages_with_saga_headers_of_their_own_stay_ordinary, GATE)
{
	rig_open(EXEC, (setup){ 0 });
	env_sql(&e, "START TRANSACTION");
	command("no-reply-to", (how){ .command_days = 99 });
	env_sql(&e, "UPDATE message_outbox SET properties = NULL");
	env_sql(&e, "COMMIT");
	send_message("a", "", "stock", (how){ .verdict = "reply:7", .command_days = 99 });
	send_message("a", "/order/stocks", "stock", (how){ 0 });
	send_message("a", "/order/stock/undo/1", "stock", (how){ .skip = true });
	send_message("a", "/order", "stock", (how){ .verdict = "reject" });
	start(NULL);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 4 && env_ready(&e, parked(&e)) == 1);
	cr_expect_eq(runs_of(&e, "a/order/stock/undo/1"), 1);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox"), 5);
}

static void only_the_last_attempt_is_answered(kind k, setup s)
{
	rig_open(k, s);
	start(NULL);
	command("never", (how){ .verdict = "retry" });
	command("second", (how){ .verdict = "until:2" });
	command("rejected", (how){ .verdict = "reject" });
	command("old", (how){ .command_days = 31 });
	undo("stuck", (how){ .verdict = "retry", .done = true });
	commands_are_through();
	answers_are("never", "failed");
	answers_are("second", "done");
	answers_are("rejected", "failed");
	answers_are("old", "failed");
	answers_are("stuck", "undo-failed");
	last_answer_has("never", "saga-reason", "told to retry");
	EVENTUALLY(
	    SOON_MS, env_ready(&e, undo_parked) == 1 && env_number(&e, "SELECT COUNT(*) FROM message_deferred") == 0);
	consumer_stop(&participant);
	cr_expect_eq(consumer_total(&participant, "parked"), 1);
	cr_expect(env_ready(&e, parked(&e)) == 0 && env_ready(&e, e.queue) == 0);
	cr_expect_eq(
	    env_number(&e, "SELECT COUNT(*) FROM message_failure WHERE state = %d", RELMQ__FAILURE_ANSWERED), 3);
}

Test(answers, with_retries_that_hold_no_key, GATE)
{
	only_the_last_attempt_is_answered(OTHER, (setup){ .queue = "\"max_attempts\":2," ON_RETRY_PASS });
}

Test(answers, with_an_external_handler_whose_retries_hold_no_key, GATE)
{
	only_the_last_attempt_is_answered(
	    EXEC, (setup){ .queue = "\"max_attempts\":2," ON_ERROR_ATTEMPT "," ON_RETRY_PASS });
}

Test(answers, plugin_with_a_held_key, GATE)
{
	only_the_last_attempt_is_answered(OTHER, (setup){ 0 });
}

Test(answers, exec_with_a_held_key, GATE)
{
	only_the_last_attempt_is_answered(EXEC, (setup){ .queue = "\"max_attempts\":2," ON_ERROR_ATTEMPT });
}

SQL_AND_EXEC(answers, a_command_waits_while_its_answer_cannot_be_written)
{
	rig_open(k, (setup){ .queue = "\"max_attempts\":1" });
	env_sql(&e, "ALTER TABLE message_outbox ADD CONSTRAINT no_answers CHECK (business_key = 'anna')");
	start(NULL);
	command("a", (how){ 0 });
	EVENTUALLY(SOON_MS, proc_said(&participant, "no_answers"));
	cr_assert_eq(inbox_done(&e), 0);
	env_sql(&e, "ALTER TABLE message_outbox DROP CONSTRAINT no_answers");
	answers_are("a", "done");
	runs_are("a", 1, 0);
}

Test(answers, a_plugin_that_commits_by_itself_is_still_answered_for, GATE)
{
	rig_open(OTHER, (setup){ 0 });
	start(NULL);
	command("a", (how){ .verdict = "commit" });
	answers_are("a", "done");
	runs_are("a", 1, 0);
}

static bool serve(web_caller *c, const web_request *r, const void *arg)
{
	(void) arg;
	if (strstr(r->head.data, ": reject") != NULL)
		return web_answer(c, 422, "", "sold out");
	return web_answer(c, 200, "Content-Type: application/json\r\n", "{\"reply\":\"parcel 7\"}");
}

Test(answers, http, GATE)
{
	static web w = { .script = serve };
	char handler[128];
	web_start(&w);
	(void) snprintf(handler, sizeof(handler), "{\"kind\":\"http\",\"url\":\"http://127.0.0.1:%d/\"}", (int) w.port);
	rig_open(OTHER, (setup){ .handler = handler });
	start(NULL);
	undo("early", (how){ 0 });
	answers_are("early", "undone");
	command("early", (how){ 0 });
	command("a", (how){ 0 });
	command("b", (how){ .verdict = "reject" });
	answers_are("a", "done");
	answers_are("b", "failed");
	last_answer_has("a", "saga-reply", "parcel 7");
	last_answer_has("b", "saga-reason", "HTTP 422: sold out");
	cr_expect_eq(web_requests(&w), 3);
	cr_expect_str_eq(web_header(web_request_at(&w, 1), "X-Relmq-Header-saga-id"), "early");
	web_stop(&w);
	web_free(&w);
}

static relmq_verdict on_one(relmq_delivery *d, MYSQL *tx, void *batches)
{
	(void) tx;
	(void) batches;
	return strcmp(relmq_delivery_header(d, "saga-id"), "s40") == 0 ? RELMQ_REJECT : RELMQ_DONE;
}

static relmq_verdict on_batch(relmq_delivery *const *ds, size_t n, MYSQL *tx, void *batches)
{
	for (size_t i = 0; i < n; i++)
		if (on_one(ds[i], tx, NULL) != RELMQ_DONE)
			return RELMQ_RETRY;
	++*(_Atomic int *) batches;
	return RELMQ_DONE;
}

static void *consume(void *consumer)
{
	return relmq_consumer_run(consumer, &(relmq_error) RELMQ_ERROR_INIT) == RELMQ_OK ? consumer : NULL;
}

Test(answers, a_callback_with_batches_answers_each_command_once, GATE)
{
	enum { SAGAS = 80 };
	char sagas[SAGAS][16];
	_Atomic int batches = 0;
	relmq_consumer *c = NULL;
	relmq_consumer_opts o = RELMQ_CONSUMER_OPTS_INIT;
	relmq_error err;
	pthread_t thread;
	void *result = NULL;
	rig_open(OTHER, (setup){ 0 });
	for (int i = 0; i < SAGAS; i++) {
		(void) snprintf(sagas[i], sizeof(sagas[i]), "s%d", i);
		command(sagas[i], (how){ .command_days = i == 60 ? 31 : 0 });
	}
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == SAGAS);
	o.config_file = e.config;
	cr_assert_eq(relmq_consumer_open(&c, &o, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle_batch(c, e.queue, on_one, on_batch, (void *) &batches, &err), RELMQ_OK);
	cr_assert_eq(pthread_create(&thread, NULL, consume, c), 0);
	for (int i = SAGAS - 1; i >= 0; i--)
		answers_are(sagas[i], i == 40 || i == 60 ? "failed" : "done");
	relmq_consumer_stop(c);
	cr_assert(pthread_join(thread, &result) == 0 && result == c);
	relmq_consumer_close(c);
	cr_expect_gt(batches, 0);
}

/* The reply is the header x-test-verdict. A first run that is rolled back must leave no reply behind. */
static relmq_verdict reply(relmq_delivery *d, MYSQL *tx, void *arg)
{
	static _Atomic int runs;
	const char *text = relmq_delivery_header(d, "x-test-verdict");
	(void) tx;
	(void) arg;
	if (strcmp(text, "forgotten") != 0)
		return relmq_delivery_saga_reply(d, strcmp(text, "bytes") == 0 ? "\xff" : text);
	if (runs++ > 0)
		return RELMQ_DONE;
	cr_expect_eq(relmq_delivery_saga_reply(d, text), RELMQ_DONE);
	relmq_delivery_pause_queue(d, 1);
	return RELMQ_RETRY;
}

Test(answers, a_callback_gives_replies, QUICK)
{
	char longest[1025], too_long[1026];
	relmq_consumer *c = NULL;
	relmq_consumer_opts o = RELMQ_CONSUMER_OPTS_INIT;
	relmq_error err;
	pthread_t thread;
	void *result = NULL;
	(void) snprintf(longest, sizeof(longest), "%01024d", 7);
	(void) snprintf(too_long, sizeof(too_long), "%01025d", 7);
	rig_open(OTHER, (setup){ 0 });
	command("none", (how){ .verdict = "forgotten" });
	command("text", (how){ .verdict = "it''s 📦" });
	command("longest", (how){ .verdict = longest });
	command("too-long", (how){ .verdict = too_long });
	command("bytes", (how){ .verdict = "bytes" });
	o.config_file = e.config;
	cr_assert_eq(relmq_consumer_open(&c, &o, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle(c, e.queue, reply, NULL, &err), RELMQ_OK);
	cr_assert_eq(relmq_consumer_handle(c, undo_queue, reply, NULL, &err), RELMQ_OK);
	cr_assert_eq(pthread_create(&thread, NULL, consume, c), 0);
	answers_are("too-long", "failed");
	answers_are("bytes", "failed");
	answers_are("longest", "done");
	last_answer_has("text", "saga-reply", "it''s 📦");
	last_answer_has("longest", "saga-reply", longest);
	last_answer_has("bytes", "saga-reason", "reply: must be text%");
	undo("text", (how){ .done = true });
	answers_are("text", "done undone");
	answers_are("none", "done");
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE headers LIKE '%%saga-reply%%'"), 2);
	relmq_consumer_stop(c);
	cr_assert(pthread_join(thread, &result) == 0 && result == c);
	relmq_consumer_close(c);
}
