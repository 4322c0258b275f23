/* test_consumer_outage.c - brokers and databases that restart or die in mid-run: effects
 * are exactly the ids, each key keeps its order, and no attempt is charged. */
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <stdio.h>
#include <stdlib.h>

#include "support/consumer/testconsumer.h"
#include "support/consumer/testhold.h"
#include "support/fakes/testgate.h"
#include "support/outbox/testoutbox.h"

enum { KEYS = 23, MESSAGES = 1500, ENOUGH_MS = 60000 };

static env e;
static gate door;
static proc consumer;

static void close_env(void)
{
	proc_kill(&consumer);
	if (door.port != 0)
		gate_stop(&door);
	consumer_close(&e);
}

TestSuite(consumer_outage, .fini = close_env, .timeout = 180);

Test(consumer_outage, a_start_outlasts_a_locked_inbox, QUICK)
{
	consumer_open(&e, &(setup){ 0 });
	cr_assert_eq(setenv("RELMQ_MYSQL_READ_TIMEOUT", "2s", 1), 0); /* bounds the wait for a lock */
	put_numbered(&e, e.queue, 1, 3, KEYS, NULL);
	env_sql(&e, "LOCK TABLES message_inbox WRITE");
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "1205"));
	env_sql(&e, "UNLOCK TABLES");
	EVENTUALLY(SOON_MS, effects(&e) == 3);
	consumer_stop(&consumer);
}

/* The workers are blocked meanwhile, so that the outage hits them at work however long the script takes. */
static void strike(const char *command)
{
	env_sql(&e, "LOCK TABLES effects WRITE");
	env_stack(command);
}

/* Both servers in turn, each while messages flow; then everything arrives. */
static void run_through(bool killed)
{
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":3,\"prefetch\":100",
	        .queue = "\"max_attempts\":1,\"batch_max\":20",
	        .keeps_order = true });
	put_numbered(&e, e.queue, 1, MESSAGES, KEYS, "sleep:8");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(ENOUGH_MS, effects(&e) > MESSAGES / 10);
	strike(killed ? "kill-broker" : "stop-broker");
	env_sql(&e, "UNLOCK TABLES");
	env_stack("start-broker");
	EVENTUALLY(ENOUGH_MS, effects(&e) > MESSAGES / 2);
	strike(killed ? "kill-db" : "stop-db"); /* with the lock */
	env_stack("start-db");
	env_reopen_db(&e);
	EVENTUALLY(ENOUGH_MS, effects(&e) == MESSAGES);
	cr_assert(proc_said(&p, "rabbitmq is back after"));
	cr_assert(proc_said(&p, "the database is back after"));
	consumer_stop(&p);
	env_reopen_mq(&e);
	effects_are(&e, 1, MESSAGES);
	effects_in_order(&e);
	EVENTUALLY(10000, env_ready(&e, e.queue) == 0);
	cr_assert_eq(env_ready(&e, parked(&e)), 0, "an outage charges no message");
	cr_assert_eq(retries_waiting(&e), 0);
}

Test(consumer_outage, servers_restart)
{
	run_through(false);
}

Test(consumer_outage, servers_are_killed)
{
	run_through(true);
}

static void kill_sessions(void)
{
	relmq__error err;
	char *ids = env_text(&e,
	    "SELECT GROUP_CONCAT(id SEPARATOR ' ') FROM information_schema.processlist"
	    " WHERE db = '%s' AND id <> CONNECTION_ID()",
	    e.name);
	for (char *at = ids, *end; strtol(at, &end, 10) > 0; at = end)
		if (relmq__db_runf(&e.db, NULL, &err, "KILL %.*s", (int) (end - at), at) != RELMQ_OK)
			cr_assert_eq(err.native, 1094, "%s", err.text); /* the session has ended meanwhile */
	free(ids);
}

/* A session that dies inside the handler's transaction costs the message nothing. */
Test(consumer_outage, session_is_killed_in_the_handler)
{
	consumer_open(&e, &(setup){ .consumer = "\"workers\":1", .queue = "\"max_attempts\":1" });
	put(&e, e.queue, &(note){ .id = "slow", .order = "sleep:1000" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(10000, effects_begun(&e) == 1);
	kill_sessions();
	EVENTUALLY(SOON_MS, effects(&e) == 1);
	consumer_stop(&p);
	cr_assert_eq(effects_of(&e, "slow"), 1);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
	cr_assert_eq(env_ready(&e, e.queue), 0);
}

/* As after a night without messages. */
Test(consumer_outage, idle_sessions_are_gone)
{
	consumer_open(&e, &(setup){ .queue = "\"max_attempts\":1" });
	put_numbered(&e, e.queue, 1, 10, 10, NULL);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 10 && env_ready(&e, e.queue) == 0);
	kill_sessions();
	put_numbered(&e, e.queue, 11, 10, 10, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 20);
	consumer_stop(&consumer);
	effects_are(&e, 1, 20);
	cr_expect_eq(env_number(&e, "SELECT MAX(attempt) FROM effects"), 1);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
}

/* The table has room for only a few rows at a time. With one attempt, any charge would park a message. */
Test(consumer_outage, a_table_that_is_full)
{
	enum { COUNT = 400 };
	char full[600];
	consumer_open(&e,
	    &(setup){ .queue = "\"max_attempts\":1",
	        .handler = "{\"kind\":\"sql\",\"statements\":"
	                   "[\"INSERT INTO small (id) VALUES (:msg_id)\"]}" });
	env_sql(&e, "CREATE TABLE small (id VARBINARY(255))");
	(void) snprintf(full, sizeof(full),
	    "CREATE TRIGGER %s.full BEFORE INSERT ON %s.small FOR EACH ROW"
	    " IF (SELECT COUNT(*) FROM %s.small) >= 20 THEN"
	    " SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1114, MESSAGE_TEXT = 'small is full'; END IF",
	    e.name, e.name, e.name);
	admin_sql(&e, full);
	put_numbered(&e, e.queue, 1, COUNT, 50, NULL);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "error 1114"));
	for (int64_t until = deadline_ms(SOON_MS); now_ms() < until; pause_ms(10)) {
		if (env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1") == COUNT)
			break;
		env_sql(&e, "TRUNCATE TABLE small");
	}
	consumer_stop(&consumer);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1"), COUNT);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
	cr_expect_eq(env_ready(&e, e.queue), 0);
}

/* --- peers that say nothing ---------------------------------------------------------------- */

/* Only the consumer connects through the proxy. */
static void open_behind_door_with(int64_t *port, const char *queue_keys)
{
	consumer_open(&e, &(setup){ 0 });
	gate_start(&door, *port);
	gate_set(&door, true);
	*port = door.port;
	e.settings.rabbitmq.heartbeat_ms = 1000;
	e.settings.rabbitmq.connect_timeout_ms = e.settings.mysql.connect_timeout_ms = 1000;
	e.settings.mysql.read_timeout_ms = 2000;
	consumer_config(&e, &(setup){ .consumer = "\"workers\":1,\"report_interval\":\"1m\"", .queue = queue_keys });
	*port = door.server;
}

static void open_behind_door(int64_t *port)
{
	open_behind_door_with(port, "\"max_attempts\":1");
}

Test(consumer_outage, a_start_without_the_broker_is_logged_when_it_comes)
{
	open_behind_door(&e.settings.rabbitmq.port);
	gate_set(&door, false);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "warn receiver: rabbitmq"));
	cr_assert_not(proc_said(&consumer, "receiver: consuming "));
	gate_set(&door, true);
	consumer_consumes(&consumer);
	consumer_stop(&consumer);
}

/* COMMIT succeeds, but its answer is lost. The transaction runs again, and its claim finds the id DONE. */
Test(consumer_outage, a_commit_without_an_answer)
{
	open_behind_door_with(&e.settings.mysql.port, ON_RETRY_PASS ",\"max_attempts\":1");
	gate_misbehave(&door, GATE_STRIP_TLS);
	hold commit = hold_at(&e, "consumer.before_commit", 1);
	put_numbered(&e, e.queue, 1, 10, 3, NULL);
	consumer = consumer_start(&e, commit.fail);
	EVENTUALLY(SOON_MS, hold_reached(&commit));
	int64_t begun = effects_begun(&e);
	gate_misbehave(&door, GATE_CUT_COMMIT);
	hold_end(&commit);
	put_numbered(&e, e.queue, 11, 1, 3, NULL); /* goes when the others are through */
	EVENTUALLY(SOON_MS, effects(&e) == 11);
	consumer_stop(&consumer);
	effects_are(&e, 1, 11);
	effects_in_order(&e);
	cr_expect_eq(consumer_total(&consumer, "duplicates"), begun);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
}

ParameterizedTestParameters(consumer_outage, peers_that_fall_silent)
{
	static bool of_the_broker[] = { true, false };
	return cr_make_param_array(bool, of_the_broker, 2);
}

/* The connection stays open, and no data arrives. */
ParameterizedTest(const bool *broker, consumer_outage, peers_that_fall_silent)
{
	open_behind_door(*broker ? &e.settings.rabbitmq.port : &e.settings.mysql.port);
	put_numbered(&e, e.queue, 1, 10, 3, NULL);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 10 && env_ready(&e, e.queue) == 0);
	gate_misbehave(&door, GATE_SILENT);
	int64_t from = now_ms();
	put_numbered(&e, e.queue, 11, 10, 3, NULL);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "trying again with backoff"));
	cr_expect_lt(now_ms() - from, 6000 * RELMQ_TEST_SLOWER);
	gate_misbehave(&door, GATE_FAIR);
	EVENTUALLY(SOON_MS, effects(&e) == 20 && env_ready(&e, e.queue) == 0);
	consumer_stop(&consumer);
	effects_are(&e, 1, 20);
	effects_in_order(&e);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
}

/* A publish to parking that is in flight when the alarm comes is never confirmed. */
Test(consumer_outage, a_stop_during_an_alarm)
{
	consumer_open(&e, &(setup){ 0 });
	put_numbered(&e, e.queue, 1, 20, 5, "reject");
	env_alarm(true);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "rabbitmq blocks publishers"));
	int64_t from = now_ms();
	int status = proc_stop(&consumer, SOON_MS * 2);
	int64_t took = now_ms() - from;
	env_alarm(false);
	cr_expect_eq(status, 0, "exit status %d", status);
	cr_expect_lt(took, 5000 * RELMQ_TEST_SLOWER);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) >= 20 && env_ready(&e, e.queue) == 0);
	consumer_stop(&consumer);
	cr_expect_leq(env_ready(&e, parked(&e)), 40);
}

/* Parked messages are persistent, too. */
Test(consumer_outage, parked_messages_survive_the_broker)
{
	consumer_open(&e, &(setup){ .queue = "\"max_attempts\":2" });
	put_numbered(&e, e.queue, 1, 20, 5, "reject");
	put_numbered(&e, e.queue, 21, 20, NO_KEY, "retry"); /* these are parked from their rows */
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 40);
	consumer_stop(&p);

	env_stack("kill-broker");
	env_stack("start-broker");
	env_reopen_mq(&e);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 40);
	for (int i = 0; i < 40; i++) {
		relmq__msg *msg = env_get(&e, parked(&e));
		cr_assert_eq(msg->props.delivery_mode, AMQP_DELIVERY_PERSISTENT);
		relmq__msg_free(msg);
	}
}
