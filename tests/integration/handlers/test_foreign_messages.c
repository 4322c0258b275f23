/* test_foreign_messages.c - what programs without relmq need: their own queue, envelopes, and replies. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "mq/topology.h"
#include "support/consumer/testconsumer.h"
#include "support/outbox/testoutbox.h"

#define FOREIGN "\"work_queue\":\"foreign\""

static env e;
static proc consumer, relay;

static void close_env(void)
{
	proc_kill(&consumer);
	proc_kill(&relay);
	consumer_close(&e);
}

TestSuite(foreign, .fini = close_env, .timeout = 120);

Test(foreign, a_classic_queue_gets_retries_and_parking_under_one_random_id, QUICK)
{
	relmq__error err;
	char seen[80];
	consumer_open(&e,
	    &(setup){ .ladder = FOREIGN,
	        .consumer = "\"workers\":1",
	        .queue = "\"id_from\":\"random\",\"max_attempts\":2",
	        .handler = "{\"kind\":\"sql\",\"statements\":[\"CALL fails(CONCAT(:attempt, ' of ', :msg_id))\"]}" });
	env_sql(&e, "CREATE PROCEDURE fails(seen VARCHAR(99)) SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = seen");
	cr_assert_eq(env_ready(&e, e.queue), -1);
	cr_assert_eq(relmq__queue_declare(&e.mq, e.queue, amqp_empty_table, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(env_run(&e, NULL, DECLARE, NULL), 0);
	put(&e, e.queue, &(note){ .body = amqp_cstring_bytes("hello") }, 1);
	consumer = consumer_start(&e, NULL);
	relmq__msg *msg = queue_wait(&e, parked(&e), SOON_MS);
	const char *id = text_of(msg->props.message_id), *reason = header_of(msg, "x-relmq-reason");
	cr_expect_eq(snprintf(seen, sizeof(seen), "2 of %s", id), 41);
	cr_expect_not_null(strstr(reason, seen), "%s", reason);
	seen[0] = '1';
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_failure WHERE failures = 2") == 1);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_failure WHERE first_reason LIKE '%%%s'", seen), 1,
	    "the first attempt had another id");
	relmq__msg_free(msg);
}

Test(foreign, the_envelope_chooses_the_statements_also_in_a_batch)
{
	const note notes[] = {
		{ .id = "1", .body = amqp_cstring_bytes("{\"t\":\"other\"}") },
		{ .id = "2", .body = amqp_cstring_bytes("{\"t\":\"a\"}") },
		{ .id = "3", .body = amqp_cstring_bytes("{\"t\":\"a\"}"), .type = amqp_cstring_bytes("own") },
		{ .id = "4", .body = amqp_cstring_bytes("{}") },
	};
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1",
	        .handler = "{\"kind\":\"sql\",\"type_from\":\"payload.t\","
	                   "\"when\":[{\"type\":\"a\",\"statements\":[\"INSERT INTO t VALUES ('chosen')\"]}],"
	                   "\"statements\":[\"INSERT INTO t VALUES (:type)\"]}" });
	env_sql(&e, "CREATE TABLE t (v TEXT)");
	put(&e, e.queue, notes, sizeof(notes) / sizeof(notes[0]));
	consumer = consumer_start(&e, NULL);
	relmq__msg *msg = queue_wait(&e, parked(&e), SOON_MS);
	cr_expect_str_eq(header_of(msg, "x-relmq-reason"), "the message has no type, and payload.t is missing");
	relmq__msg_free(msg);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM t") == 3);
	cr_expect_eq(env_number(&e, "SELECT GROUP_CONCAT(v ORDER BY v) = 'chosen,other,own' FROM t"), 1);
}

/* The first caller has gone. The second waits at a queue of its own. */
static void expect_replies(const char *handler)
{
	consumer_open(&e, &(setup){ .handler = handler });
	char caller[sizeof(e.queue) + sizeof(".caller")];
	(void) snprintf(caller, sizeof(caller), "%s.caller", e.queue);
	env_declare(&e, caller, NULL);
	env_sql(&e,
	    "INSERT INTO message_outbox (msg_id, routing_key, business_key, payload, properties) VALUES"
	    " ('1', '%s', 'k', '', JSON_OBJECT('reply_to', 'amq.gen-gone')),"
	    " ('2', '%s', 'k', '', JSON_OBJECT('reply_to', '%s', 'correlation_id', 'call ''2'))",
	    e.queue, e.queue, caller);
	relay = relay_start(&e, NULL);
	consumer = consumer_start(&e, NULL);
	relmq__msg *msg = queue_wait(&e, caller, SOON_MS);
	cr_expect_str_eq(text_of(msg->body), "reply");
	cr_expect_str_eq(text_of(msg->props.correlation_id), "call '2");
	relmq__msg_free(msg);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
}

Test(foreign, sql_replies)
{
	expect_replies("{\"kind\":\"sql\",\"statements\":[\"INSERT INTO message_outbox"
	               " (routing_key, business_key, payload, properties) VALUES (:reply_to, 'k', 'reply',"
	               " JSON_OBJECT('correlation_id', :correlation_id, 'mandatory', FALSE))\"]}");
}

Test(foreign, a_program_replies)
{
	expect_replies(
	    "{\"kind\":\"exec\",\"command\":[\"jq\",\"-c\",\"--unbuffered\",\"{id, verdict: \\\"done\\\", emit:"
	    " [{routing_key: .reply_to, key, correlation_id, body: \\\"reply\\\", mandatory: false}]}\"]}");
}
