/* test_publisher_order.c - ids are given at INSERT and seen at COMMIT: rows that come late are sent all the same, keys
 * keep their order, and the relay waits for no open transaction. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "support/fakes/fakebroker.h"
#include "support/outbox/testrelay.h"

enum { LOAD_MS = 40000 };

RELAY_SUITE(order, 90, SHORT_LEASE ",\"retry_delays\":[\"100ms\"]");

static void run(relmq__db *db, const char *sql)
{
	relmq__error err;
	cr_assert_eq(relmq__db_runf(db, NULL, &err, "%s", sql), RELMQ_OK, "%s: %s", sql, err.text);
}

/* An open transaction with a row of its own; the lowest id of all that come after it. */
static void open_stranger(relmq__db *db, const char *id, const char *key)
{
	relmq__error err;
	env_session(&e, db);
	run(db, "START TRANSACTION");
	cr_assert_eq(relmq__db_runf(db, NULL, &err,
	                 "INSERT INTO message_outbox (msg_id, routing_key, payload, business_key)"
	                 " VALUES ('%s', '%s', '%s', '%s')",
	                 id, e.queue, id, key),
	    RELMQ_OK, "%s", err.text);
}

Test(order, a_lower_id_that_is_committed_late_is_sent, QUICK)
{
	relmq__db stranger;
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	relay = relay_start(&e, NULL);
	open_stranger(&stranger, "m-000000", "k-0");
	outbox_fill(&e, e.queue, 1, 3000, 100);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_eq(env_ready(&e, e.queue), 3000);
	run(&stranger, "COMMIT");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 3001);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 3001, 1, 1);
	relmq__db_close(&stranger);
}

/* The relay dies at its tenth read that has a round trip of its own. The late row needs one, and stays ahead of the
 * next row of its key. */
Test(order, with_a_distant_database_new_rows_come_with_the_scan)
{
	enum { ROWS = 30 };
	relmq__db stranger;
	relay = relay_start(&e, "publisher.far_us=0,publisher.before_read=kill@10");
	open_stranger(&stranger, "m-000000", "k-0");
	for (int i = 1; i < ROWS; i++) {
		outbox_fill(&e, e.queue, i, 1, ROWS);
		EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == i);
	}
	run(&stranger, "COMMIT");
	outbox_fill(&e, e.queue, ROWS, 1, ROWS);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, ROWS + 1, 1, 1);
	arrived_in_order(&got);
	relmq__db_close(&stranger);
}

static int64_t in_state(int status)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = %d", status);
}

/* A DELETE that reads more than its own rows would wait here until the other session commits, or for the lock wait
 * time, which is fifteen seconds with this lease. */
Test(order, settling_waits_for_no_open_insert)
{
	relmq__db below;
	relmq__db among;
	env_config(&e, "\"publisher\":{\"lease\":\"60s\"}");
	open_stranger(&below, "m-000000", "");
	relay = relay_start(&e, NULL);
	outbox_fill(&e, e.queue, 1, 1, 0); /* a short table: a server is tempted to read it whole */
	EVENTUALLY(5000, env_ready(&e, e.queue) == 1 && outbox_rows(&e) == 0);
	outbox_fill(&e, e.queue, 2, 499, 0);
	open_stranger(&among, "m-001001", "");
	outbox_fill(&e, e.queue, 501, 500, 0);
	EVENTUALLY(5000, env_ready(&e, e.queue) == 1000 && outbox_rows(&e) == 0);
	cr_expect_eq(env_ready(&e, e.queue), 1000);
	run(&below, "COMMIT");
	run(&among, "COMMIT");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1002 && outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 1002, 1, 1);
	relmq__db_close(&below);
	relmq__db_close(&among);
}

/* The same for rows that are refused: marking them FAILED waits for no other session either. */
Test(order, marking_rows_failed_waits_for_no_open_insert)
{
	relmq__db below;
	env_config(&e, "\"publisher\":{\"lease\":\"60s\",\"retry_delays\":[\"1h\"],\"breaker_after\":0}");
	open_stranger(&below, "m-000000", "");
	relay = relay_start(&e, NULL);
	outbox_fill(&e, "no.such.queue", 1, 1, 0); /* a short table, as above */
	EVENTUALLY(5000, in_state(2) == 1);
	outbox_fill(&e, "no.such.queue", 2, 999, 0);
	EVENTUALLY(5000, in_state(2) == 1000);
	run(&below, "ROLLBACK");
	relmq__db_close(&below);
}

/* --- writers that serialise on a key -------------------------------------------------------- */

enum { WRITERS = 4, KEYS = 8, WRITER_ROWS = 500 };

typedef struct writer {
	pthread_t thread;
	relmq__db db;
	int committed;
	char failed[300];
} writer;

/* One transaction: the key's row is locked, the sequence read, a message of that number
 * written; one in six is rolled back. The number is the id, so that it says the order. */
static bool write_one(writer *w, relmq__error *err)
{
	unsigned key = (unsigned) relmq__random_below(KEYS);
	bool keep = relmq__random_below(6) != 0;
	bool ok = relmq__db_runf(&w->db, NULL, err, "START TRANSACTION") == RELMQ_OK &&
	    relmq__db_runf(&w->db, NULL, err, "UPDATE customer SET n = LAST_INSERT_ID(n + %d) WHERE k = %u", KEYS,
	        key) == RELMQ_OK &&
	    relmq__db_runf(&w->db, NULL, err,
	        "INSERT INTO message_outbox (msg_id, routing_key, payload, business_key) SELECT"
	        " CONCAT('m-', LPAD(LAST_INSERT_ID(), 6, '0')), '%s',"
	        " CONCAT('m-', LPAD(LAST_INSERT_ID(), 6, '0')), 'k-%u'",
	        e.queue, key) == RELMQ_OK;
	if (relmq__random_below(4) == 0)
		pause_ms(1); /* other writers overtake */
	ok = ok && relmq__db_runf(&w->db, NULL, err, keep ? "COMMIT" : "ROLLBACK") == RELMQ_OK;
	w->committed += ok && keep;
	return ok;
}

static void *write_many(void *arg)
{
	writer *w = arg;
	relmq__error err;
	for (int i = 0; i < WRITER_ROWS; i++)
		if (!write_one(w, &err)) {
			(void) snprintf(w->failed, sizeof(w->failed), "%s", err.text);
			break;
		}
	return NULL;
}

static int run_writers(void)
{
	static writer writers[WRITERS];
	int committed = 0;
	env_sql(&e, "CREATE TABLE customer (k INT PRIMARY KEY, n INT NOT NULL)");
	for (int k = 0; k < KEYS; k++)
		env_sql(&e, "INSERT INTO customer VALUES (%d, %d)", k, k);
	for (int i = 0; i < WRITERS; i++) {
		env_session(&e, &writers[i].db);
		cr_assert_eq(pthread_create(&writers[i].thread, NULL, write_many, &writers[i]), 0);
	}
	for (int i = 0; i < WRITERS; i++) {
		(void) pthread_join(writers[i].thread, NULL);
		relmq__db_close(&writers[i].db);
		cr_assert_str_empty(writers[i].failed, "%s", writers[i].failed);
		committed += writers[i].committed;
	}
	return committed;
}

/* What the customers counted is what was committed: number N of key K is N * KEYS + K. */
static void expect_all_in_order(int committed)
{
	cr_expect_eq(env_number(&e, "SELECT SUM((n - k) DIV %d) FROM customer", KEYS), committed);
	cr_assert_eq(got.count, (size_t) committed);
	arrived_in_order(&got);
	for (size_t i = 0; i < got.count; i++)
		cr_assert_eq(arrived_times(&got, got.msgs[i]->props.message_id.bytes), 1);
}

Test(order, a_key_keeps_its_order_below_an_open_transaction_and_rollbacks_leave_nothing)
{
	relmq__db stranger;
	relay = relay_start(&e, NULL);
	open_stranger(&stranger, "stranger", "other");
	int committed = run_writers();
	EVENTUALLY(LOAD_MS, outbox_rows(&e) == 0);
	run(&stranger, "ROLLBACK");
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	expect_all_in_order(committed);
	relmq__db_close(&stranger);
}

/* Some rows are refused: the first row of a key fails, the later rows wait, and none overtakes. */
Test(order, a_key_keeps_its_order_through_refusals)
{
	const queue_args tight = { .max_length = 20 };
	env_delete_queue(&e, e.queue);
	env_declare(&e, e.queue, &tight);
	env_config(&e,
	    "\"publisher\":{" SHORT_LEASE ",\"retry_delays\":[\"20ms\"],\"max_attempts\":1000,"
	    "\"breaker_after\":0,\"keep_sent\":true}");
	outbox_fill(&e, e.queue, 0, 600, 10);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 2") == 10);
	int64_t end = now_ms() + (int64_t) LOAD_MS * RELMQ_TEST_SLOWER;
	while (
	    env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status <> 1") > 0 || env_ready(&e, e.queue) > 0) {
		cr_assert_lt(now_ms(), end); /* or a message is lost */
		queue_sip(&e, e.queue, &got);
	}
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 1"), 600);
	arrived_check(&got, 0, 600, 1, 1);
	arrived_in_order(&got);
}

/* Between a refusal and its record in the table the key is not free: the rows behind it must not slip through. Other
 * rows in plenty keep the relay scanning meanwhile. */
Test(order, nothing_slips_through_while_a_refusal_is_being_recorded)
{
	enum { KEYS_REFUSED = 200 };
	env_config(&e, "\"publisher\":{" SHORT_LEASE ",\"retry_delays\":[\"1h\"],\"breaker_after\":0}");
	for (int i = 0; i < 2; i++)
		for (int k = 0; k < KEYS_REFUSED; k++)
			env_sql(&e,
			    "INSERT INTO message_outbox (business_key, routing_key, payload)"
			    " VALUES ('refused-%d', '%s', 'x')",
			    k, i == 0 ? "no.such.queue" : e.queue);
	outbox_fill(&e, e.queue, 0, 6000, 0);
	relay = relay_start(&e, NULL);
	EVENTUALLY(LOAD_MS, outbox_rows(&e) == 2 * KEYS_REFUSED);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 2"), KEYS_REFUSED);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 6000, 1, 1);
}

Test(order, without_order_a_refused_row_holds_no_other_row)
{
	env_config(&e, "\"publisher\":{\"ordering\":\"none\",\"retry_delays\":[\"1h\"]}");
	outbox_row(&e, "m-000000", "no.such.queue", "business_key", "'k-0'");
	outbox_fill(&e, e.queue, 1, 1, 1);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 1 && env_ready(&e, e.queue) == 1);
	expect_stopped(SOON_MS);
}

static size_t place_of(const char *id)
{
	for (size_t i = 0; i < got.count; i++)
		if (bytes_are(got.msgs[i]->props.message_id, id))
			return i;
	return got.count;
}

/* A key that always has more rows is never free. Its rows that become due are sent among the others. */
Test(order, a_scheduled_row_of_a_busy_key_goes_when_it_is_due)
{
	enum { ROWS = 1500 };
	outbox_row(
	    &e, "m-999999", e.queue, "business_key, next_retry_at", "'k-0', NOW(6) + INTERVAL 300000 MICROSECOND");
	outbox_fill(&e, e.queue, 0, ROWS, 1);
	relay = relay_start(&e, NULL);
	EVENTUALLY(LOAD_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	cr_assert_eq(got.count, ROWS + 1);
	cr_expect_lt(place_of("m-999999"), ROWS * 3 / 4);
}

static void expect_in_order(int count)
{
	relay = relay_start(&e, NULL);
	EVENTUALLY(LOAD_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, count, 1, 1);
	arrived_in_order(&got);
}

/* A due row is found whatever its id, but earlier rows of its key may lie deeper than the scan reads. */
Test(order, a_scheduled_row_overtakes_none_of_its_key_in_a_backlog)
{
	enum { ROWS = 10000 };
	outbox_fill(&e, e.queue, 0, ROWS - 2, 100);
	outbox_row(&e, "m-009998", e.queue, "business_key", "'k-100'");
	outbox_row(&e, "m-009999", e.queue, "business_key, next_retry_at", "'k-100', NOW(6)");
	expect_in_order(ROWS);
}

/* A scan leaves out the keys that had a FAILED row at the last scan. */
Test(order, a_scheduled_row_overtakes_none_that_stood_behind_a_failed_one)
{
	enum { ROWS = 10000 };
	outbox_row(&e, "m-000000", e.queue, "business_key, status, next_retry_at", "'k-0', 2, NOW(6)");
	outbox_row(&e, "m-000001", e.queue, "business_key", "'k-0'");
	outbox_row(&e, "m-000002", e.queue, "business_key, next_retry_at", "'k-0', NOW(6)");
	outbox_fill(&e, e.queue, 3, ROWS - 3, 100000);
	expect_in_order(ROWS);
}

/* Some scans leave out keys in flight, which may hide the rows of other keys. Large rows are not read ahead, so a row
 * found by such a scan would be sent next. */
Test(order, a_scheduled_row_overtakes_none_of_a_busy_key)
{
	enum { ROWS = 1200 };
	outbox_fill(&e, e.queue, 0, ROWS, 1);
	env_sql(&e, "UPDATE message_outbox SET payload = REPEAT('x', 20000) WHERE id <= 100");
	outbox_row(&e, "last", e.queue, "business_key, next_retry_at", "'k-0', NOW(6)");
	relay = relay_start(&e, NULL);
	EVENTUALLY(LOAD_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	cr_expect_eq(place_of("last"), ROWS);
}

/* The other shards fill the window, so the wire thread never lacks rows. */
Test(order, a_row_behind_a_busy_key_does_not_wait_for_the_backlog_of_other_shards)
{
	enum { BUSY = 1500, OTHERS = 10000 };
	env_config(&e, "\"publisher\":{\"window\":100}");
	outbox_fill(&e, e.queue, 0, BUSY, 1);
	outbox_fill(&e, e.queue, BUSY, OTHERS, BUSY + OTHERS);
	env_sql(&e,
	    "UPDATE message_outbox SET msg_id = 'behind' WHERE shard = %d AND business_key <> 'k-0' ORDER BY id LIMIT 1",
	    (int) env_number(&e, "SELECT MIN(shard) FROM message_outbox WHERE business_key = 'k-0'"));
	relay = relay_start(&e, FAKE_NEVER_LATE);
	EVENTUALLY(LOAD_MS, env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE msg_id = 'behind'") == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	cr_assert_gt(arrived_times(&got, "behind"), 0);
	cr_expect_lt(place_of("behind"), OTHERS / 4, "it came in place %d", (int) place_of("behind"));
}

/* Small rows are sent first, and the large row needs more room than they leave. */
Test(order, a_large_row_does_not_wait_until_there_are_no_small_ones)
{
	enum { SMALL = 5000 };
	env_config(&e, "\"publisher\":{\"window_bytes\":1000000}");
	outbox_row(&e, "large", e.queue, "", "");
	env_sql(&e, "UPDATE message_outbox SET payload = REPEAT('x', 3000000)");
	outbox_fill(&e, e.queue, 0, SMALL, 0);
	relay = relay_start(&e, NULL);
	EVENTUALLY(LOAD_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	cr_assert_eq(got.count, SMALL + 1);
	cr_expect_lt(place_of("large"), SMALL / 2);
}

/* Thousands of rows wait behind a FAILED row of their key, before rows that can be sent. They are sent in order as
 * soon as an operator abandons the FAILED row. */
Test(order, a_wall_of_held_rows)
{
	enum { HELD = 5000, OTHERS = 500 };
	env_sql(&e,
	    "INSERT INTO message_outbox (msg_id, routing_key, payload, business_key, status,"
	    " retry_count, next_retry_at)"
	    " VALUES ('head', '%s', 'x', 'k-0', 2, 1, NOW(6) + INTERVAL 1 HOUR)",
	    e.queue);
	outbox_fill(&e, e.queue, 0, HELD, 1);
	outbox_fill(&e, e.queue, 10000, OTHERS, 100000);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == HELD + 1);
	cr_expect_eq(env_ready(&e, e.queue), OTHERS);
	env_sql(&e, "UPDATE message_outbox SET status = 3, next_retry_at = NULL WHERE status = 2");
	EVENTUALLY(LOAD_MS, outbox_rows(&e) < HELD - 50);
	env_sql(&e, "DELETE FROM message_outbox WHERE id %% 100 <> 0"); /* the rest takes a minute */
	EVENTUALLY(LOAD_MS, outbox_rows(&e) <= 1);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	cr_expect_gt(got.count, OTHERS + 50);
	arrived_in_order(&got);
}
