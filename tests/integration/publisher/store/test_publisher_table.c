/* test_publisher_table.c - what may happen to the table under a relay at work: ids that are given a second time, rows
 * that another session edits or deletes, walls of rows that cannot go, and rows that should not be there at all. */
#include <criterion/criterion.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testhold.h"
#include "support/fakes/fakebroker.h"
#include "support/outbox/testrelay.h"

static hold held;

RELAY_SUITE(table, 90, "\"lease\":\"10s\"");

/* The relay waits at a fail point for as long as a file exists. */
static void start_holding(const char *point)
{
	held = hold_at(&e, point, 1);
	relay = relay_start(&e, held.fail);
}

/* --- rows that are not what they were -------------------------------------------------------- */

/* A table that was emptied, restored, or is that of a replica which had not heard of the last rows gives their ids
 * again. What was confirmed under such an id says nothing of the row that has it now. */
Test(table, an_id_that_is_given_again_is_another_row, QUICK)
{
	outbox_fill(&e, e.queue, 0, 10, 0);
	start_holding("publisher.acked");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 10);
	env_sql(&e, "TRUNCATE message_outbox");
	outbox_fill(&e, e.queue, 10, 10, 0);
	hold_end(&held);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 20, 1, 1);
}

/* Judged by the relay's log. Confirms come in groups, and each group is settled by itself. */
static int rows_gone(void)
{
	int sum = 0, gone, of;
	char *log = proc_log(&relay);
	for (char *at = log; (at = strstr(at, "store: ")) != NULL; at++)
		if (sscanf(at, "store: %d of %d rows were already gone", &gone, &of) == 2)
			sum += gone;
	free(log);
	return sum;
}

/* Another session deletes or edits rows in flight. A sent message stays sent and is counted once. A row that is no
 * longer the sent message is sent in its new form. */
Test(table, rows_that_are_deleted_and_edited_in_flight, GATE)
{
	outbox_fill(&e, e.queue, 0, 10, 0);
	start_holding("publisher.acked");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 10);
	env_sql(&e, "DELETE FROM message_outbox WHERE msg_id < 'm-000003'");
	env_sql(&e,
	    "UPDATE message_outbox SET msg_id = 'm-000010', payload = 'm-000010'"
	    " WHERE msg_id = 'm-000009'");
	hold_end(&held);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	cr_expect_eq(rows_gone(), 4);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 11, 1, 1);
}

/* --- rows that cannot go ------------------------------------------------------------------ */

/* COUNT rows to the test's queue; `fields` and `values` go into the INSERT behind routing_key. */
static void insert_many(int count, const char *fields, const char *values)
{
	env_sql(
	    &e, "SET SESSION %s = 1000000", e.db.is_mariadb ? "max_recursive_iterations" : "cte_max_recursion_depth");
	env_sql(&e,
	    "INSERT INTO message_outbox (routing_key, %s)"
	    " WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)"
	    " SELECT '%s', %s FROM n",
	    fields, count, e.queue, values);
}

/* Rows of one key that have come due and wait for it stand in front of all that came due later. */
Test(table, a_wall_of_scheduled_rows_hides_no_other)
{
	env_config(&e, "\"publisher\":{\"retry_delays\":[\"1h\"]}");
	outbox_row(&e, "first", "nowhere", "business_key", "'k'");
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT status FROM message_outbox") == 2);
	for (int i = 0; i < 3; i++)
		insert_many(900, "business_key, payload, next_retry_at", "'k', 'x', NOW(6) - INTERVAL 1 HOUR");
	insert_many(1, "payload, next_retry_at", "'x', NOW(6)");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1);
	expect_stopped(SOON_MS);
}

/* Many FAILED rows of one key, as a relay without order leaves them: with order the lowest goes first, though it came
 * due last and hundreds stand before it. The key advances, though slowly. */
Test(table, a_wall_of_failed_rows_is_sent_in_order)
{
	enum { ROWS = 1200, SOME = 20 };
	outbox_fill(&e, e.queue, 0, ROWS, 1);
	env_sql(&e,
	    "UPDATE message_outbox SET status = 2, retry_count = 1,"
	    " next_retry_at = NOW(6) - INTERVAL id SECOND");
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) >= SOME);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, (int) got.count, 1, 1);
}

/* Rows that no constraint has checked, as after loading a dump with the checks off or altering the table. */
static void enforce(bool on)
{
	static const char *const checks[] = { "msg_id_1_to_255_bytes", "routing_key_1_to_255_bytes",
		"type_0_to_255_bytes", "payload_is_given" };
	if (e.db.is_mariadb) {
		env_sql(&e, "SET check_constraint_checks = %d", on);
		return;
	}
	for (size_t i = 0; !on && i < sizeof(checks) / sizeof(checks[0]); i++)
		env_sql(&e, "ALTER TABLE message_outbox ALTER CHECK outbox_%s NOT ENFORCED", checks[i]);
}

/* Each broken row is abandoned with its reason, and delays no other row. */
Test(table, rows_that_break_the_constraints)
{
	enum { EMPTY = 900, OTHERS = 3 };
	enforce(false);
	insert_many(EMPTY, "payload", "NULL");
	env_sql(&e,
	    "INSERT INTO message_outbox (msg_id, routing_key, type, payload) VALUES"
	    " (REPEAT('i', 256), 'q', '', 'x'), ('a', REPEAT('r', 256), '', 'x'),"
	    " ('b', 'q', REPEAT('t', 256), 'x')");
	int broken = EMPTY + OTHERS;
	if (e.db.is_mariadb) { /* MySQL stores only valid JSON */
		outbox_row(&e, "c", "q", "headers", "'{bad'");
		broken++;
	}
	enforce(true);
	outbox_fill(&e, e.queue, 0, 100, 10);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 3") == broken);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == broken);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE last_error = 'payload is NULL'"), EMPTY);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 100, 1, 1);
}

/* --- rows at the edge ----------------------------------------------------------------------- */

Test(table, the_highest_ids_there_are)
{
	static const char *const ids[] = { "9007199254740993", "9223372036854775809", "18446744073709551615" };
	for (int n = 0; n < 3; n++)
		env_sql(&e,
		    "INSERT INTO message_outbox (id, msg_id, routing_key, payload)"
		    " VALUES (%s, 'm-%06d', '%s', 'm-%06d')",
		    ids[n], n, e.queue, n);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 3, 1, 1);
}

/* Headers grow byte by byte past the size of a frame. Each row gets an outcome, and the connection survives. */
Test(table, headers_that_nearly_fill_a_frame)
{
	enum { FIRST = 130850, ROWS = 100 };
	for (int i = 0; i < ROWS; i++)
		env_sql(&e,
		    "INSERT INTO message_outbox (routing_key, payload, headers)"
		    " VALUES ('%s', 'x', CONCAT('{\"h\":\"', REPEAT('x', %d), '\"}'))",
		    e.queue, FIRST + i);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status <> 3") == 0);
	int64_t refused = outbox_rows(&e);
	cr_expect(refused > 0 && refused < ROWS, "%lld were refused", (long long) refused);
	cr_expect_eq(env_ready(&e, e.queue), ROWS - refused);
	cr_expect_not(proc_said(&relay, "trying again"));
	expect_stopped(SOON_MS);
}

/* --- history ------------------------------------------------------------------------------- */

/* The sum of these server counters over all sessions. */
static int64_t counted(const char *names)
{
	return env_number(&e, "SELECT SUM(variable_value) FROM %s.global_status WHERE variable_name IN (%s)",
	    e.db.is_mariadb ? "information_schema" : "performance_schema", names);
}

static int64_t entries_read(void)
{
	return counted("'Handler_read_next', 'Handler_read_rnd_next'");
}

/* SENT and SCHEDULED rows cost a scan nothing: the scan reads about as many rows as it finds. */
Test(table, the_past_and_the_future_are_not_read)
{
	enum { CROWD = 60000, ROWS = 2000 };
	insert_many(CROWD, "payload, status", "'x', 1");
	insert_many(CROWD, "payload, next_retry_at", "'x', NOW(6) + INTERVAL 1 DAY");
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_owned(&e) == 16);
	int64_t before = entries_read();
	outbox_fill(&e, e.queue, 0, ROWS, 100);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == ROWS);
	cr_expect_lt(entries_read() - before, 100 * ROWS);
	before = entries_read();
	for (int64_t end = now_ms() + 1000; now_ms() < end;) /* dozens of scans */
		pause_ms(50);
	cr_expect_lt(entries_read() - before, CROWD);
	expect_stopped(SOON_MS);
}

/* As after the takeover from a relay that was behind: half of the shards have all the older rows. */
Test(table, shards_with_newer_rows_are_not_read_ever_deeper)
{
	enum { ROWS = 10000 };
	env_config(&e, "\"publisher\":{\"window\":100}");
	insert_many(2 * ROWS, "payload", "'x'");
	env_sql(&e, "UPDATE message_outbox SET id = id + 1000000 WHERE shard >= 8");
	int64_t before = entries_read();
	relay = relay_start(&e, FAKE_NEVER_LATE);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) >= ROWS);
	expect_stopped(SOON_MS);
	int64_t read = entries_read() - before;
	cr_expect_lt(read, 25 * ROWS, "%lld entries were read", (long long) read);
}

/* No row stands behind the busy keys, so a scan that left them out would read to the end of the backlog in vain. */
Test(table, a_backlog_of_only_busy_keys_is_not_searched_for_other_keys)
{
	enum { ROWS = 30000, KEYS = 40, SENT = 6000 };
	env_config(&e, "\"publisher\":{\"window\":100}");
	outbox_fill(&e, e.queue, 0, ROWS, KEYS);
	int64_t before = entries_read();
	relay = relay_start(&e, FAKE_NEVER_LATE);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) >= SENT);
	expect_stopped(SOON_MS);
	int64_t read = entries_read() - before;
	cr_expect_lt(read, 12 * env_ready(&e, e.queue), "%lld entries were read", (long long) read);
}

/* Where many large payloads wait, each is read when there is room for it, and not before. */
Test(table, payloads_are_read_once, GATE)
{
	enum { ROWS = 300, BYTES = 60000 };
	env_config(&e, "\"publisher\":{\"window_bytes\":500000}"); /* 16 fit, and a part of one */
	insert_many(ROWS, "payload", "REPEAT('x', 60000)");
	int64_t before = counted("'Bytes_sent'");
	relay = relay_start(&e, FAKE_NEVER_LATE);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_lt(counted("'Bytes_sent'") - before, 3 * ROWS * BYTES / 2);
	expect_stopped(SOON_MS);
}

/* In KiB, of the relay. */
static long memory(const char *name)
{
	char path[64];
	char line[128];
	long kib = -1;
	(void) snprintf(path, sizeof(path), "/proc/%d/status", (int) relay.pid);
	FILE *f = fopen(path, "r");
	cr_assert_not_null(f);
	while (kib < 0 && fgets(line, sizeof(line), f) != NULL)
		if (strncmp(line, name, strlen(name)) == 0)
			kib = strtol(line + strlen(name) + 1, NULL, 10);
	(void) fclose(f);
	return kib;
}

/* A payload that is too large is not read, and a sent payload leaks no memory. How much is read ahead is found out in
 * the first rounds, and memory goes up and down by some MiB: a leak is what is still there in the emptiest of the
 * later rounds, beyond the fullest of the first. */
Test(table, memory_stays_as_it_is, .timeout = 300)
{
	enum { ROUNDS = 12, ROWS = 8000, MOST_KIB = 28 << 10, LEAK_KIB = 1 << 10 };
	env_config(&e, "\"publisher\":{\"max_message_bytes\":1048576}");
	insert_many(4, "payload", "REPEAT('x', 15 * 1048576)");
	relay = relay_start(&e, NULL);
	long most = 0, least = LONG_MAX;
	for (int i = 0; i < ROUNDS; i++) {
		insert_many(ROWS, "business_key, payload", "CONCAT('k-', i MOD 1000), REPEAT('x', 1024)");
		EVENTUALLY(4 * SOON_MS, env_ready(&e, e.queue) == (i + 1) * ROWS);
		long now = memory("VmRSS");
		if (i < ROUNDS / 2)
			most = now > most ? now : most;
		else
			least = now < least ? now : least;
	}
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 3"), 4);
	cr_expect(least - most < LEAK_KIB || !MEMORY_IS_ITS_OWN, "%ld KiB", least - most);
	cr_expect(memory("VmHWM") < MOST_KIB || !MEMORY_IS_ITS_OWN);
	expect_stopped(SOON_MS);
}
