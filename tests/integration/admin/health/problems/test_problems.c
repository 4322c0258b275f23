/* test_problems.c - brings about each problem of servers, queues and consumers, and sees it end. */
#include <string.h>
#include <sys/stat.h>

#include "integration/admin/health/problems/rig.h"
#include "support/consumer/testconsumer.h"
#include "support/env/testreads.h"
#include "support/fakes/testgate.h"
#include "support/outbox/testoutbox.h"

static env e;
static proc consumer, relay;
static gate database_gate, broker_gate;
static relmq__db locker;
static bool read_only;
static char leaderless[128], silent[128];

static void configure(const char *queue_keys, const char *alerts)
{
	env_config(&e,
	    "\"publisher\":{\"lease\":\"2s\"},\"consumer\":{\"report_interval\":\"100ms\",\"workers\":1,\"prefetch\":1,"
	    "\"batch_max\":1,\"queues\":[{\"queue\":\"%s\",%s\"handler\":" PLUGIN "}]},"
	    "\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"1h\"]}]},\"alerts\":{%s}",
	    e.queue, queue_keys, e.queue, alerts);
}

static void start_consumer(const char *queue_keys, const char *alerts)
{
	configure(queue_keys, alerts);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS,
	    env_number(&e, "SELECT COUNT(*) FROM relmq_consumer WHERE report LIKE '%%\"subscribed\":true%%'") > 0);
}

static void set_read_only(bool on)
{
	read_only = on;
	e.db.writable = (relmq__writable){ 0 }; /* the test's own session stays, and reads on */
	admin_sql(&e, on ? "SET GLOBAL read_only = 1" : "SET GLOBAL read_only = 0");
}

/* NULL starts the stopped leader again. */
static void stop_leader(const char *queue)
{
	char command[300];
	(void) snprintf(command, sizeof(command),
	    "eval 'ra:%s_server(quorum_queues, {list_to_atom(\"%%2F_%s\"), node()}).'",
	    queue != NULL ? "stop" : "restart", queue != NULL ? queue : leaderless);
	(void) snprintf(leaderless, sizeof(leaderless), "%s", queue != NULL ? queue : "");
	cr_assert_eq(env_ctl(command), 0);
}

/* NULL lets the silent queue answer again. */
static void silence(const char *queue)
{
	env_silence(queue != NULL ? queue : silent, queue != NULL);
	(void) snprintf(silent, sizeof(silent), "%s", queue != NULL ? queue : "");
}

/* The handler waits until `locker` is closed. */
static void block_handler(void)
{
	env_session(&e, &locker);
	cr_assert_eq(relmq__db_runf(&locker, NULL, NULL, "LOCK TABLES effects WRITE"), RELMQ_OK);
}

static void pass_through(gate *g, int64_t *port)
{
	gate_start(g, *port);
	gate_set(g, true);
	*port = g->port;
	configure("", "");
}

static void expect_status(char *option, int status, const char *text)
{
	char *said = NULL;
	int got = env_run(&e, &said, "relmq", (char *[]){ "status", option, NULL });
	cr_expect(got == status && strstr(said, text) != NULL, "exit status %d, or no '%s' in: %s", got, text, said);
	free(said);
}

#define expect_answer(name, wanted) cr_expect_eq(problem_answer(&e, name, NULL), wanted, "%s", problem_output)

static void open_env(void)
{
	consumer_open(&e, &(setup){ .tiers = "\"1h\"" });
	configure("", "");
}

static void remove_gate(gate *g, int64_t *port)
{
	if (g->port == 0)
		return;
	*port = g->server;
	gate_stop(g);
}

static void close_env(void)
{
	proc_kill(&consumer);
	proc_kill(&relay);
	relmq__db_close(&locker);
	remove_gate(&database_gate, &e.settings.mysql.port);
	remove_gate(&broker_gate, &e.settings.rabbitmq.port);
	if (read_only)
		set_read_only(false);
	if (leaderless[0] != '\0')
		stop_leader(NULL);
	if (silent[0] != '\0')
		silence(NULL);
	consumer_close(&e);
}

TestSuite(problems, .init = open_env, .fini = close_env, .timeout = 180);

/* --- servers ------------------------------------------------------------------------ */

Test(problems, database_down_and_broker_down)
{
	e.settings.mysql.connect_timeout_ms = e.settings.rabbitmq.connect_timeout_ms = 2000;
	put_numbered(&e, e.queue, 1, 3, 1, NULL);
	pass_through(&database_gate, &e.settings.mysql.port);
	pass_through(&broker_gate, &e.settings.rabbitmq.port);
	gate_set(&database_gate, false);
	problem_begins(&e, "database-down", "");
	problem_says("stands_still=true");
	expect_answer("rows-failed", NOT_KNOWN);
	problem_says("hidden_by=database-down");
	expect_status(NULL, 1, " 3 ready");
	gate_set(&database_gate, true);
	problem_ends(&e, "database-down", "");

	gate_set(&broker_gate, false);
	problem_begins(&e, "broker-down", "");
	expect_answer("parked", NOT_KNOWN);
	problem_says("hidden_by=broker-down");
	expect_status(NULL, 0, "problems\n  broker-down\n");
	expect_status("--json", 0, "\"ready\":null");
	gate_set(&broker_gate, true);
	problem_ends(&e, "broker-down", "");

	gate_misbehave(&database_gate, GATE_SILENT);
	gate_misbehave(&broker_gate, GATE_SILENT);
	int64_t asked_ms = now_ms();
	expect_answer("database-down", YES);
	cr_expect_not_null(strstr(problem_output, "{\"name\":\"broker-down\""));
	cr_expect_lt(now_ms() - asked_ms, 2000 + 4000 * RELMQ_TEST_SLOWER);
	cr_log_info("two silent servers, time-outs of 2 s: %lld ms", (long long) (now_ms() - asked_ms));
}

Test(problems, a_read_only_database_does_not_look_like_dead_relays)
{
	relay = env_start(&e, "relmq-publisher", NULL, NULL);
	EVENTUALLY(SOON_MS, outbox_owned(&e) == 16);
	set_read_only(true);
	problem_begins(&e, "database-read-only", "");
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM outbox_relay WHERE expires_at > NOW(6)") == 0);
	expect_answer("no-relay", NOT_KNOWN);
	problem_says("hidden_by=database-read-only");
	expect_status(NULL, 0, "relays     not known");
	expect_status("--json", 0, "\"relays_known\":false");
	set_read_only(false);
	problem_ends(&e, "database-read-only", "");
}

Test(problems, without_the_tables_of_reports_the_schema_is_a_problem)
{
	env_sql(&e, "DROP TABLE relmq_consumer, message_failure");
	env_sql(&e, "DELETE FROM relmq_schema_addition WHERE version > 1");
	expect_answer("retrying", NOT_KNOWN);
	problem_says("relmq migrate");
	expect_status("--problems", 1, "\n  schema-behind\n");
	expect_status("--problems", 1, "do not start\n    $ relmq setup --config /");
	expect_status("--json", 0, "\"consumers\":null");
	expect_status("--history", 2, "needs a duration");
}

/* --- queues ------------------------------------------------------------------------- */

/* A stall lets the consumer's report expire for a moment. */
static bool status_shows_a_subscriber(void)
{
	char *said = NULL;
	cr_expect_eq(env_run(&e, &said, "relmq", (char *[]){ "status", "--json", NULL }), 0, "%s", said);
	bool shows = strstr(said, "\"subscribed\":true") != NULL;
	free(said);
	return shows;
}

Test(problems, queue_missing_and_no_consumer, QUICK)
{
	env_delete_queue(&e, parked(&e));
	problem_begins(&e, "queue-missing", e.queue);
	problem_says(parked(&e));
	expect_answer("no-consumer", NOT_KNOWN);
	problem_says("hidden_by=queue-missing");
	expect_status("queue-missing", 1, "problems\n  queue-missing ");
	expect_status("no-consumer", 1, "problems\n  queue-missing ");
	expect_status("rows-abandoned", 0, "no problems found\n");
	cr_assert_eq(env_run(&e, NULL, DECLARE, NULL), 0);
	problem_ends(&e, "queue-missing", e.queue);

	start_consumer("", "");
	problem_ends(&e, "no-consumer", e.queue);
	EVENTUALLY(SOON_MS, status_shows_a_subscriber());
	proc_kill(&consumer);
	problem_begins(&e, "no-consumer", e.queue);
	problem_says("since=20");
	expect_status(NULL, 0, "problems\n  no-consumer ");
	start_consumer("", "");
	problem_ends(&e, "no-consumer", e.queue);
}

Test(problems, a_missing_foreign_queue_needs_its_own_program)
{
	env_config(
	    &e, "\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"1h\"],\"work_queue\":\"foreign\"}]}", e.queue);
	env_delete_queue(&e, e.queue);
	problem_begins(&e, "queue-missing", e.queue);
	problem_says("first start the program that declares it");
}

Test(problems, a_killed_consumer_does_not_look_like_a_lost_leader)
{
	start_consumer("", "");
	proc_kill(&consumer);
	problem_await(&e, "no-consumer", e.queue, YES);
	env_sql(&e, "UPDATE relmq_consumer SET expires_at = NOW(6) + INTERVAL 1 HOUR");
	problem_await(&e, "queue-no-leader", e.queue, NOT_KNOWN);
	problem_says("the consumer has died since its last report");
	problem_await(&e, "no-consumer", e.queue, YES); /* not known if the broker counts the queue slowly */
	problem_says("or the queue has lost its leader");

	/* The report of a living consumer whose queue has lost its leader. */
	env_sql(&e, "UPDATE relmq_consumer SET report = JSON_SET(report, '$.ready', JSON_ARRAY(0, NULL))");
	expect_answer("queue-no-leader", YES);
	expect_answer("no-consumer", NOT_KNOWN);
}

Test(problems, queue_no_leader)
{
	start_consumer("", "");
	put_numbered(&e, parked(&e), 1, 1, 1, NULL);
	stop_leader(parked(&e));
	problem_begins(&e, "queue-no-leader", e.queue);
	problem_says(".parked does not answer");
	expect_answer("parked", NOT_KNOWN);
	stop_leader(NULL);
	problem_ends(&e, "queue-no-leader", e.queue);

	/* Not stopped: restarting a queue that has a dead-letter target can break all such queues on RabbitMQ 3.10. */
	silence(e.queue);
	problem_begins(&e, "queue-no-leader", e.queue);
	expect_answer("no-consumer", NOT_KNOWN);
	silence(NULL);
	problem_ends(&e, "queue-no-leader", e.queue);
}

static void expect_next(const char *queue, const char *body, bool redelivered)
{
	amqp_message_t message;
	amqp_method_t got = amqp_basic_get(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(queue), 1).reply;
	cr_assert_eq(got.id, AMQP_BASIC_GET_OK_METHOD);
	cr_expect_eq(((amqp_basic_get_ok_t *) got.decoded)->redelivered, redelivered, "%s in %s", body, queue);
	cr_assert_eq(amqp_read_message(e.mq.state, RELMQ__CHANNEL, &message, 0).reply_type, AMQP_RESPONSE_NORMAL);
	cr_expect(message.body.len == strlen(body) && memcmp(message.body.bytes, body, strlen(body)) == 0, "%s", body);
	amqp_destroy_message(&message);
}

Test(problems, a_message_that_arrives_during_an_inspection_keeps_its_place)
{
	char path[256], fail[320];
	struct stat held;
	problem_ends(&e, "parked", e.queue);
	(void) snprintf(path, sizeof(path), "%s/%s.hold", e.dir, e.name);
	(void) snprintf(fail, sizeof(fail), "inspection.counted_empty=hold:%s", path);
	cr_assert_eq(mknod(path, S_IFREG | 0600, 0), 0);
	proc status = env_start(&e, "relmq", fail, (char *[]){ "status", NULL });
	EVENTUALLY(SOON_MS, stat(path, &held) == 0 && held.st_size > 0);
	put_numbered(&e, parked(&e), 1, 2, 1, NULL);
	cr_assert_eq(remove(path), 0);
	cr_expect_eq(proc_wait(&status, SOON_MS), 0);
	cr_expect(proc_said(&status, "parked: 2 in "));
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 2);
	expect_next(parked(&e), "m-000001", true);
	expect_next(parked(&e), "m-000002", false);
}

/* A slow leader reports an empty queue, and would answer a basic.get later with a message. */
Test(problems, an_inspection_delivers_no_waiting_message)
{
	put_numbered(&e, parked(&e), 1, 2, 1, NULL);
	problem_begins(&e, "parked", e.queue);
	problem_says("parked: 2 in ");
	silence(parked(&e));
	expect_answer("parked", NOT_KNOWN);
	silence(NULL);
	expect_next(parked(&e), "m-000001", false);
	expect_next(parked(&e), "m-000002", false);
	problem_ends(&e, "parked", e.queue);
}

Test(problems, parked_in_the_table)
{
	configure("", "\"parked_messages\":2");
	env_sql(&e,
	    "INSERT INTO message_parked (queue, reason, properties, headers, payload)"
	    " VALUES ('other', '', '{}', '{}', ''), ('%s', 'a\n\033[2J', '{}', '{}', '')",
	    e.queue);
	problem_ends(&e, "parked", e.queue);
	put_numbered(&e, parked(&e), 1, 1, 1, NULL);
	problem_begins(&e, "parked", e.queue);
	problem_says("and 1 in the table message_parked, such as one without an id (a ?[2J)");
	env_sql(&e, "UPDATE message_parked SET replayed_at = NOW(6)");
	problem_ends(&e, "parked", e.queue);
}

/* --- consumers ---------------------------------------------------------------------- */

Test(problems, keys_held)
{
	start_consumer("\"on_retry\":\"hold_key\",\"name\":\"shop\",", "\"keys_held\":\"300ms\"");
	put(&e, e.queue, &(note){ .id = "-a $b", .key = "k", .order = "until:2" }, 1);
	problem_begins(&e, "keys-held", e.queue);
	problem_says("waits for message -a $b ");
	problem_says("command=relmq waiting list --queue ");
	env_sql(&e, "UPDATE message_deferred SET next_attempt_at = NOW(6)");
	problem_ends(&e, "keys-held", e.queue);
}

/* Each key has `rows_a_key` rows, and the keys that were held first sort last. */
static void hold_rows(const char *consumer_name, int rows, int rows_a_key)
{
	env_sql(&e,
	    "INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload, next_attempt_at)"
	    " WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 199)"
	    " SELECT '%s', 9999 - i DIV %d, CONCAT('m-', i), '', '', '', IF(i %% %d = 0, NOW(6) + INTERVAL 1 DAY, NULL)"
	    " FROM (SELECT a.i * 200 + b.i AS i FROM n a, n b) numbers WHERE i < %d ORDER BY i",
	    consumer_name, rows_a_key, rows_a_key, rows);
}

Test(problems, keys_held_behind_the_rows_of_another_queue)
{
	start_consumer("\"on_retry\":\"hold_key\",\"name\":\"shop\",", "\"keys_held\":\"300ms\"");
	hold_rows("other", 40000, 10);
	for (int rows = 20; rows <= 2000; rows *= 100) { /* fewer and more than status samples */
		env_sql(&e, "DELETE FROM message_deferred WHERE consumer = 'shop'");
		hold_rows("shop", rows, 10);
		problem_begins(&e, "keys-held", e.queue);
		int64_t before = rows_read(&e);
		problem_begins(&e, "keys-held", e.queue);
		problem_says("key 9999 waits for message m-0 ");
		cr_expect_lt(rows_read(&e) - before, 40000, "status has read past the other queue's rows");
	}
}

Test(problems, message_stuck)
{
	start_consumer("", "\"message_stuck\":\"300ms\"");
	block_handler();
	put_numbered(&e, e.queue, 1, 1, 1, NULL);
	problem_begins(&e, "message-stuck", e.queue);
	problem_says("command=relmq trace m-000001 --config /");
	relmq__db_close(&locker);
	problem_ends(&e, "message-stuck", e.queue);
}

Test(problems, retrying)
{
	start_consumer("", "\"retrying_percent\":50");
	put_numbered(&e, e.queue, 1, 10, 10, "retry");
	problem_begins(&e, "retrying", e.queue);
	problem_says("10 of 10 attempts");
	expect_status(NULL, 0, "last 5m: 0 done, 10 retried, 0 parked");
	put_numbered(&e, e.queue, 11, 10, NO_KEY, NULL);
	problem_ends(&e, "retrying", e.queue);
}

Test(problems, queue_growing)
{
	start_consumer("", "\"growing_interval\":\"300ms\",\"growing_rises\":2,\"growing_messages\":3");
	relay = env_start(&e, "relmq-publisher", NULL, NULL);
	block_handler();
	/* Scheduled rows arrive steadily, however long an inspection takes. */
	env_sql(&e,
	    "INSERT INTO message_outbox (routing_key, payload, next_retry_at)"
	    " WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 900)"
	    " SELECT '%s', 'x', NOW(6) + INTERVAL i * 50000 MICROSECOND FROM n",
	    e.queue);
	problem_begins(&e, "queue-growing", e.queue);
	proc_kill(&relay);
	problem_ends(&e, "queue-growing", e.queue);
}

static void write_rows(int count, int age_s)
{
	for (int i = 0; i < count; i++)
		env_sql(&e,
		    "INSERT INTO message_outbox (routing_key, payload, created_at)"
		    " VALUES ('%s', 'x', NOW(6) - INTERVAL %d SECOND)",
		    e.queue, age_s);
}

Test(problems, latency)
{
	start_consumer("", "\"latency\":\"20s\",\"latency_messages\":5,\"latency_percent\":50");
	relay = env_start(&e, "relmq-publisher", NULL, NULL);
	write_rows(5, 31);
	problem_begins(&e, "latency", e.queue);
	problem_says("5 of 5 in the last 5m took longer than 30s");
	write_rows(5, 0);
	problem_ends(&e, "latency", e.queue);
}
