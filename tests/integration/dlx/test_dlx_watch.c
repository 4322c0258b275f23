/* test_dlx_watch.c - parked messages move into the table and back to their work queue. No kill and no lost
 * connection loses a message or gives it two rows. */
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testconsumer.h"
#include "support/fakes/testgate.h"
#include "support/outbox/testoutbox.h"

static env e;
static gate door;
static proc watch;
static arrived got;

static void close_env(void)
{
	proc_kill(&watch);
	arrived_free(&got);
	if (door.port != 0)
		gate_stop(&door);
	consumer_close(&e);
}

TestSuite(dlx_watch, .fini = close_env, .timeout = 120);

#define BYTES(literal)                                                \
	{                                                             \
		.len = sizeof(literal) - 1, .bytes = (char *) literal \
	}

static void start_watch(const char *fail)
{
	char *args[] = { "watch", NULL };
	watch = env_start(&e, "relmq parked", fail, args);
}

static void stop_watch(void)
{
	int status = proc_stop(&watch, SOON_MS);
	char *log = proc_log(&watch);
	cr_assert_eq(status, 0, "exit status %d; its log:\n%s", status, log);
	free(log);
}

static void watch_is_killed(const char *at)
{
	start_watch(at);
	int status = proc_wait(&watch, SOON_MS);
	char *log = proc_log(&watch);
	cr_assert_eq(status, 128 + SIGKILL, "%s: %d: %s", at, status, log);
	free(log);
}

static int64_t rows(void)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_parked");
}

static void moved(int64_t count)
{
	EVENTUALLY(SOON_MS, rows() == count && env_ready(&e, parked(&e)) == 0);
}

static void row_has(const char *id, const char *columns, const char *expected)
{
	char *found =
	    env_text(&e, "SELECT CONCAT_WS('|', %s) FROM message_parked_text WHERE msg_id = '%s'", columns, id);
	cr_expect_str_eq(found, expected, "%s: %s", id, found);
	free(found);
}

/* The statement that a person would type. */
static void ask_for(const char *id)
{
	env_sql(&e, "UPDATE message_parked SET replay_at = NOW(6) WHERE msg_id = '%s'", id);
}

static int64_t replayed(void)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_parked WHERE replayed_at IS NOT NULL");
}

/* --- into the table ------------------------------------------------------------------------------ */

Test(dlx_watch, moves_what_is_parked, QUICK)
{
	static const amqp_bytes_t bytes = BYTES("\xff\0\x01");
	const note strange[] = { { .id = "bytes", .body = bytes }, { .hollow = true }, { .hollow = true } };
	consumer_open(&e, &(setup){ 0 });
	start_watch(NULL);
	put(&e, e.queue,
	    &(note){ .id = "order-17",
	        .key = "anna",
	        .order = "reject",
	        .type = BYTES("order"),
	        .body = BYTES("{\"n\":\"\xe2\x82\xac\"}") },
	    1);
	proc consumer = consumer_start(&e, NULL);
	moved(1);
	consumer_stop(&consumer);
	row_has("order-17",
	    "business_key, type, reason, attempts, exchange, payload_text, payload_bytes,"
	    " JSON_UNQUOTE(JSON_EXTRACT(headers, '$.\"x-relmq-reason\"')),"
	    " JSON_UNQUOTE(JSON_EXTRACT(properties, '$.type'))",
	    "anna|order|told to reject|1||{\"n\":\"\xe2\x82\xac\"}|11|told to reject|order");
	row_has("order-17", "queue = routing_key, parked_at > NOW(6) - INTERVAL 1 MINUTE", "1|1");
	put(&e, parked(&e), strange, 3); /* two equal messages still get two rows */
	moved(4);
	row_has("bytes", "payload_text IS NULL, payload_bytes", "1|3");
	cr_expect_eq(env_number(&e,
	                 "SELECT payload = X'FF0001' FROM message_parked"
	                 " WHERE msg_id = 'bytes'"),
	    1);
	stop_watch();
	cr_expect(proc_said(&watch, "stopped: 4 moved, 0 replayed"));
}

/* The columns accept any content of a message, so no message blocks the queue. */
Test(dlx_watch, moves_hostile_messages, QUICK)
{
	char key[3000];
	amqp_table_entry_t reason = { .key = amqp_cstring_bytes("x-relmq-reason") };
	amqp_table_entry_t created = { .key = amqp_cstring_bytes("x-relmq-created-us") };
	memset(key, 0xff, sizeof(key) - 1);
	key[sizeof(key) - 1] = '\0';
	reason.value.kind = AMQP_FIELD_KIND_BYTES;
	reason.value.value.bytes = amqp_cstring_bytes(key);
	created.value.kind = AMQP_FIELD_KIND_I64;
	consumer_open(&e, &(setup){ 0 });
	static const int64_t times[] = { INT64_MIN, -1, 0, 1, INT64_C(2147483647) * 1000000, INT64_MAX };
	enum { TIMES = sizeof(times) / sizeof(times[0]) };
	for (int i = 0; i < TIMES; i++) {
		created.value.value.i64 = times[i];
		put(&e, parked(&e), &(note){ .id = "\xff'\x01", .key = key, .header = &created }, 1);
	}
	put(&e, parked(&e), &(note){ .id = "\\", .key = "'", .header = &reason }, 1);
	start_watch(NULL);
	moved(TIMES + 1);
	cr_expect_eq(env_number(&e,
	                 "SELECT COUNT(*) FROM message_parked_text WHERE msg_id = '0xFF2701'"
	                 " AND published_at IS NULL"),
	    TIMES);
	env_sql(&e, "UPDATE message_parked SET replay_at = NOW(6)");
	EVENTUALLY(SOON_MS, replayed() == TIMES + 1);
	stop_watch();
	queue_take(&e, e.queue, &got);
	cr_expect_eq(relmq__msg_header_bytes(got.msgs[0], "x-relmq-key").len, sizeof(key) - 1);
}

/* Watch is killed before the INSERT, and between the COMMIT and the ack. */
Test(dlx_watch, killed_while_it_moves, GATE)
{
	static const char *const points[] = { "dlx.decided=kill@30", "dlx.saved=kill" };
	consumer_open(&e, &(setup){ 0 });
	for (int i = 0; i < 2; i++) {
		put_numbered(&e, parked(&e), 1 + 49 * i, 49, 5, NULL);
		put_expiring(&e, i == 0 ? "late" : "later"); /* the broker writes this message's headers */
		watch_is_killed(points[i]);
		EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 50);
		cr_expect_eq(rows(), 100 * i);
		start_watch(NULL);
		moved(50 + 50 * i);
		stop_watch();
	}
	cr_expect_eq(env_number(&e, "SELECT COUNT(DISTINCT msg_id) FROM message_parked"), 100);
}

ParameterizedTestParameters(dlx_watch, servers_hang_up)
{
	static bool of_the_broker[] = { true, false };
	return cr_make_param_array(bool, of_the_broker, 2);
}

/* The server is unreachable at first. Then the connection breaks repeatedly while messages move, or the database's
 * answer is lost, so that the outcome of an INSERT is unknown. */
ParameterizedTest(const bool *broker, dlx_watch, servers_hang_up)
{
	enum { TIMES = 3, EACH = 400 };
	consumer_open(&e, &(setup){ 0 });
	int64_t *port = *broker ? &e.settings.rabbitmq.port : &e.settings.mysql.port;
	gate_start(&door, *port);
	*port = door.port;
	consumer_config(&e, &(setup){ 0 });
	*port = door.server;
	put_numbered(&e, parked(&e), 1, EACH, 5, NULL);
	start_watch(NULL);
	EVENTUALLY(SOON_MS, proc_said(&watch, "trying again with backoff"));
	for (int i = 1; i <= TIMES; i++) {
		gate_set(&door, true);
		EVENTUALLY(SOON_MS, rows() > EACH * (i - 1));
		if (*broker)
			gate_set(&door, false);
		else
			gate_misbehave(&door, GATE_CUT);
		put_numbered(&e, parked(&e), 1 + EACH * i, EACH, 5, NULL);
	}
	gate_set(&door, true);
	moved(EACH * (TIMES + 1));
	cr_expect_eq(env_number(&e, "SELECT COUNT(DISTINCT msg_id) FROM message_parked"), EACH * (TIMES + 1));
	stop_watch();
}

static void small_packets(void)
{
	admin_sql(&e, "SET GLOBAL max_allowed_packet = 4194304");
}

static void default_packets(void)
{
	admin_sql(&e, "SET GLOBAL max_allowed_packet = DEFAULT");
}

Test(dlx_watch, what_no_statement_can_hold_stays, GATE, .fini = default_packets)
{
	enum { HUGE = 3 << 20 };
	amqp_bytes_t body = { HUGE, calloc(1, HUGE) };
	consumer_open(&e, &(setup){ 0 });
	small_packets();
	put(&e, parked(&e), (note[]){ { .id = "small" }, { .id = "huge", .body = body }, { .id = "behind" } }, 3);
	free(body.bytes);
	start_watch(NULL);
	EVENTUALLY(SOON_MS, rows() == 2 && env_ready(&e, parked(&e)) == 1);
	EVENTUALLY(SOON_MS, proc_said(&watch, "message huge stays at the broker"));
	put(&e, parked(&e), &(note){ .id = "later" }, 1);
	EVENTUALLY(SOON_MS, rows() == 3 && env_ready(&e, parked(&e)) == 1);
	stop_watch();
}

Test(dlx_watch, a_schema_that_is_too_old)
{
	consumer_open(&e, &(setup){ 0 });
	env_sql(&e, "DELETE FROM relmq_schema WHERE version > 4");
	start_watch(NULL);
	cr_expect_eq(proc_wait(&watch, SOON_MS), 1);
	cr_expect(proc_said(&watch, "run `relmq setup"));
}

/* --- and back -------------------------------------------------------------------------------------- */

Test(dlx_watch, replays_what_a_person_has_marked, GATE)
{
	consumer_open(&e, &(setup){ 0 });
	put_numbered(&e, e.queue, 1, 5, 5, "reject");
	proc consumer = consumer_start(&e, NULL);
	start_watch(NULL);
	moved(5);
	consumer_stop(&consumer);
	env_sql(&e, "UPDATE message_parked SET replay_at = NOW(6) WHERE business_key = 'k-2'");
	env_sql(&e, "UPDATE message_parked_text SET replay_at = NOW(6) WHERE msg_id = 'm-000004'");
	EVENTUALLY(SOON_MS, replayed() == 2);
	queue_take(&e, e.queue, &got);
	cr_assert_eq(got.count, 2);
	const relmq__msg *msg = got.msgs[0];
	cr_expect(bytes_are(msg->props.message_id, "m-000002"));
	cr_expect(bytes_are(got.msgs[1]->props.message_id, "m-000004"));
	cr_expect_str_eq(header_of(msg, "x-relmq-key"), "k-2");
	cr_expect_null(relmq__msg_header(msg, "x-relmq-attempt"), "its attempts count anew");
	cr_expect_null(relmq__msg_header(msg, "x-relmq-reason"));
	cr_expect(bytes_are(msg->body, "m-000002"));
	/* A damaged row is logged, and does not stop the other rows. */
	env_sql(&e, "UPDATE message_parked SET headers = '{' WHERE msg_id = 'm-000001'");
	ask_for("m-000001");
	ask_for("m-000003");
	EVENTUALLY(SOON_MS, replayed() == 3);
	cr_expect(proc_said(&watch, "is not replayed: headers is no JSON"));
	row_has("m-000001", "replay_at IS NULL", "1");
	stop_watch();
	cr_expect(proc_said(&watch, "stopped: 5 moved, 3 replayed"));
}

/* The handler still fails, so the message is parked again and has a second row. */
Test(dlx_watch, fails_again, GATE)
{
	consumer_open(&e, &(setup){ 0 });
	put_numbered(&e, e.queue, 1, 20, 5, "reject");
	proc consumer = consumer_start(&e, NULL);
	start_watch(NULL);
	moved(20);
	env_sql(&e, "UPDATE message_parked SET replay_at = NOW(6)");
	moved(40);
	EVENTUALLY(SOON_MS, replayed() == 20);
	consumer_stop(&consumer);
	stop_watch();
	cr_expect_eq(env_number(&e,
	                 "SELECT COUNT(DISTINCT msg_id) FROM message_parked"
	                 " WHERE replayed_at IS NULL"),
	    20);
}

/* Watch is killed after the lease, after the publish, and after the confirm. The row is due again when its lease
 * ends or a person marks it again. */
Test(dlx_watch, killed_while_it_replays, GATE)
{
	enum { POINTS = 3 };
	static const char *const points[POINTS] = { "watch.taken=kill", "dlx.sent=kill@3", "dlx.replayed=kill@3" };
	consumer_open(&e, &(setup){ 0 });
	put_numbered(&e, parked(&e), 1, 10, 5, NULL);
	start_watch(NULL);
	moved(10);
	stop_watch();
	env_sql(&e, "UPDATE message_parked SET replay_at = NOW(6)");
	for (int i = 0; i < POINTS; i++) {
		watch_is_killed(points[i]);
		cr_expect_eq(replayed(), 0);
		cr_expect_eq(env_number(&e,
		                 "SELECT COUNT(*) FROM message_parked WHERE replay_at"
		                 " BETWEEN NOW(6) AND NOW(6) + INTERVAL 1 MINUTE"),
		    10, "the rows are leased for a minute");
		env_sql(&e, "UPDATE message_parked SET replay_at = NOW(6)");
	}
	start_watch(NULL);
	EVENTUALLY(SOON_MS, replayed() == 10);
	stop_watch();
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 1, 10, 1, POINTS);
	cr_expect_geq(got.count, 13, "those that were confirmed come twice, under the same id");
}

/* Two instances share the work, and repeat none of it. */
Test(dlx_watch, two_side_by_side, GATE)
{
	enum { COUNT = 3000 };
	consumer_open(&e, &(setup){ 0 });
	put_numbered(&e, parked(&e), 1, COUNT, 5, NULL);
	start_watch(NULL);
	proc first = watch;
	start_watch(NULL);
	moved(COUNT);
	env_sql(&e, "UPDATE message_parked SET replay_at = NOW(6)");
	EVENTUALLY(SOON_MS, replayed() == COUNT);
	stop_watch();
	watch = first;
	stop_watch();
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 1, COUNT, 1, 1);
}

/* The row of a missing queue waits, and the other rows go on. */
Test(dlx_watch, a_queue_that_is_missing, GATE)
{
	consumer_open(&e, &(setup){ 0 });
	put_numbered(&e, parked(&e), 1, 2, 5, NULL);
	start_watch(NULL);
	moved(2);
	env_sql(&e, "UPDATE message_parked SET queue = 'nowhere' WHERE msg_id = 'm-000001'");
	env_sql(&e, "UPDATE message_parked SET replay_at = NOW(6)");
	EVENTUALLY(SOON_MS, replayed() == 1);
	EVENTUALLY(SOON_MS, proc_said(&watch, "NO_ROUTE"));
	row_has("m-000001", "replay_at > NOW(6), replayed_at IS NULL", "1|1");
	stop_watch();
	char *status, *args[] = { "status", "--json", NULL };
	cr_assert_eq(env_run(&e, &status, "relmq", args), 0, "%s", status);
	cr_expect_not_null(strstr(status, "\"parked\":{\"waiting\":0,\"replaying\":1}"), "%s", status);
	free(status);
}
