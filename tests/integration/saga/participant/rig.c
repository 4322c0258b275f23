/* rig.c - see rig.h. */
#include "integration/saga/participant/rig.h"

#include "support/fakes/fakebroker.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DAYS_AGO "CONCAT(UNIX_TIMESTAMP() - 86400 * %d, '000000')"

env e;
proc participant;
char undo_queue[96], undo_parked[128], saga_queue[96];

static proc relay;
static kind opened;

static const char *given(const char *text, const char *otherwise)
{
	return text != NULL ? text : otherwise;
}

/* The commands' queue has another name in the inbox, which the undo must find. */
static void configure(const setup *s)
{
	const char *queue = given(s->queue, "\"max_attempts\":2");
	env_config(&e,
	    "\"publisher\":{\"keep_sent\":true},"
	    "\"consumer\":{%s,\"queues\":[{\"queue\":\"%s\",\"name\":\"reserve\",%s,\"handler\":%s},"
	    "{\"queue\":\"%s\",\"undoes\":\"%s\",%s,\"handler\":%s}]},"
	    "\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"200ms\"]},"
	    "{\"queue\":\"%s\",\"tiers\":[\"200ms\"]}]}",
	    given(s->consumer, "\"lease\":\"5m\""), e.queue, queue, given(s->handler, PLUGIN), undo_queue, e.queue,
	    queue, given(s->handler, PLUGIN), e.queue, undo_queue);
}

void rig_open(kind k, setup s)
{
	char handler[1024] = "{\"kind\":\"sql\",\"statements\":"
	                     "[\"INSERT INTO effects (id, verdict) VALUES (:msg_id, :header.x-test-verdict)\"]}";
	char *output;
	opened = k;
	env_open(&e);
	env_sql(&e,
	    "CREATE TABLE effects (id VARBINARY(255), `key` BLOB, body BLOB, attempt INT,"
	    " verdict TEXT, CONSTRAINT told_to_fail CHECK (verdict = 'done'))");
	(void) snprintf(undo_queue, sizeof(undo_queue), "%s.undo", e.name);
	(void) snprintf(undo_parked, sizeof(undo_parked), "%s.parked", undo_queue);
	(void) snprintf(saga_queue, sizeof(saga_queue), "%s.saga", e.name);
	if (k == EXEC)
		exec_handler(&e, handler, sizeof(handler), "");
	if (k != OTHER)
		s.handler = handler;
	configure(&s);
	cr_assert_eq(env_run(&e, &output, DECLARE, NULL), 0, "%s", output);
	free(output);
	env_declare(&e, saga_queue, NULL);
	relay = env_start(&e, "relmq-publisher", FAKE_NEVER_LATE, NULL);
}

void rig_close(void)
{
	if (participant.pid != 0)
		consumer_stop(&participant);
	proc_kill(&relay);
	env_delete_queue(&e, undo_queue);
	env_delete_queue(&e, undo_parked);
	env_delete_queue(&e, saga_queue);
	consumer_close(&e);
}

void start(const char *fail)
{
	participant = consumer_start(&e, fail);
}

void send_message(const char *saga, const char *rest_of_id, const char *step, how h)
{
	bool undoes = strstr(rest_of_id, "undo") != NULL;
	env_sql(&e,
	    "INSERT INTO message_outbox (routing_key, msg_id, business_key, payload, properties, headers)"
	    " VALUES ('%s', '%s%s', '%s', '{}', JSON_OBJECT('reply_to', '%s'), JSON_OBJECT('saga-id', '%s',"
	    " 'saga-name', 'order', 'saga-step', '%s', 'x-test-verdict', '%s', 'saga-done', '%s'%s,"
	    " 'saga-command-queue', '%s', 'saga-command-us', " DAYS_AGO ", 'saga-undo-us', " DAYS_AGO "))",
	    given(h.queue, undoes ? undo_queue : e.queue), saga, rest_of_id, undoes ? "" : "anna", saga_queue, saga,
	    step, given(h.verdict, "done"), h.done ? "true" : "false", h.skip ? ", 'saga-skip', 'true'" : "",
	    given(h.command_queue, e.queue), h.command_days, h.undo_days);
}

void command(const char *saga, how h)
{
	send_message(saga, "/order/stock", "stock", h);
}

void undo(const char *saga, how h)
{
	send_message(saga, "/order/stock/undo", "stock", h);
}

/* Answers only ever grow, so a wrong one fails the test at once. */
static bool has_answers(const char *saga, const char *expected)
{
	char *seen = env_text(&e,
	    "SELECT GROUP_CONCAT(JSON_UNQUOTE(JSON_EXTRACT(headers, '$.\"saga-answer\"')) ORDER BY id SEPARATOR ' ')"
	    " FROM message_outbox WHERE business_key = '%s/order'",
	    saga);
	cr_assert_eq(strncmp(seen, expected, strlen(seen)), 0, "%s: \"%s\", not \"%s\"", saga, seen, expected);
	bool all = strcmp(seen, expected) == 0;
	free(seen);
	return all;
}

void answers_are(const char *saga, const char *expected)
{
	EVENTUALLY(SOON_MS, has_answers(saga, expected));
}

void last_answer_has(const char *saga, const char *header, const char *pattern)
{
	int64_t matches = env_number(&e,
	    "SELECT JSON_UNQUOTE(JSON_EXTRACT(headers, '$.\"%s\"')) LIKE '%s' FROM message_outbox"
	    " WHERE business_key = '%s/order' ORDER BY id DESC LIMIT 1",
	    header, pattern, saga);
	cr_assert_eq(matches, 1, "%s: %s is not like %s", saga, header, pattern);
}

void runs_are(const char *saga, int commands, int undos)
{
	for (int is_undo = 0; is_undo <= 1; is_undo++) {
		char id[128];
		(void) snprintf(id, sizeof(id), "%s/order/stock%s", saga, is_undo ? "/undo" : "");
		int64_t runs = opened == EXEC ? runs_of(&e, id) : effects_of(&e, id);
		cr_assert_eq(runs, is_undo ? undos : commands, "%s ran %d times", id, (int) runs);
	}
}

void commands_are_through(void)
{
	static int count;
	char saga[32];
	(void) snprintf(saga, sizeof(saga), "last-%d", ++count);
	command(saga, (how){ 0 });
	answers_are(saga, "done");
}
