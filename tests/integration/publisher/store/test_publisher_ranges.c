/* test_publisher_ranges.c - a range of confirmed rows changes no other row, and waits for none.
 *
 * The first suite runs single statements, and asks the server how it found the rows. The second holds a relay just
 * before it sends a range. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "publisher/store/settle.h"
#include "support/consumer/testhold.h"
#include "support/outbox/testrelay.h"

enum { ROWS = 1000 };

static relmq__db stranger;
static hold held;

static void start(void)
{
	relay_setup(NULL);
	env_session(&e, &stranger);
}

static void stop(void)
{
	proc_kill(&relay);
	relmq__db_close(&stranger);
	relay_teardown();
}

TestSuite(statement, .init = start, .fini = stop, .timeout = 90);
TestSuite(range, .init = start, .fini = stop, .timeout = 90);

static void stranger_runs(const char *sql)
{
	relmq__error err;
	cr_assert_eq(relmq__db_runf(&stranger, NULL, &err, "%s", sql), RELMQ_OK, "%s: %s", sql, err.text);
}

/* Message `n` under this row id, in the stranger's transaction, which stays open. */
static void insert_uncommitted(int id, int n)
{
	relmq__error err;
	stranger_runs("SET autocommit = 0");
	cr_assert_eq(relmq__db_runf(&stranger, NULL, &err,
	                 "INSERT INTO message_outbox (id, msg_id, routing_key, payload)"
	                 " VALUES (%d, 'm-%06d', '%s', 'm-%06d')",
	                 id, n, e.queue, n),
	    RELMQ_OK, "%s", err.text);
}

static int64_t pending(void)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 0");
}

/* --- one statement -------------------------------------------------------------------------- */

static relmq__lease lease;
static relmq__row rows[RELMQ__SETTLE_MAX];
static size_t count;
static int64_t walked; /* rows that the last statement reached from their neighbour, and not by id */

/* Takes all leases, and all rows as confirmed, the highest first. */
static void confirm_all(void)
{
	static const char sql[] =
	    "SELECT id, shard, CRC32(msg_id) FROM message_outbox WHERE status = 0 ORDER BY id DESC";
	MYSQL_RES *res;
	relmq__lease_init(&lease, 1000);
	env_sql(&e, "UPDATE outbox_lease SET owner = '%s', epoch = 7", lease.owner);
	env_sql(&e, "SET SESSION innodb_lock_wait_timeout = 1");
	for (unsigned i = 0; i < RELMQ__SHARDS; i++)
		lease.shards[i].epoch = 7;
	cr_assert_eq(relmq__db_askf(&e.db, &res, NULL, "%s", sql), RELMQ_OK);
	count = 0;
	for (MYSQL_ROW row; count < RELMQ__SETTLE_MAX && (row = mysql_fetch_row(res)) != NULL;)
		rows[count++] = (relmq__row){ .id = strtoull(row[0], NULL, 10),
			.shard = (uint8_t) strtoul(row[1], NULL, 10),
			.msg_hash = (uint32_t) strtoul(row[2], NULL, 10),
			.epoch = 7 };
	mysql_free_result(res);
}

static int64_t read_next(void)
{
	return env_number(&e, "SELECT variable_value FROM %s.session_status WHERE variable_name = 'Handler_read_next'",
	    e.db.is_mariadb ? "information_schema" : "performance_schema");
}

/* Returns how many rows changed. A wait for a lock fails the test. */
static int64_t settle(bool keep_sent)
{
	relmq__row *batch[RELMQ__SETTLE_MAX];
	relmq__buf sql = { 0 };
	relmq__error err;
	uint64_t settled = 0;
	for (size_t i = 0; i < count; i++)
		batch[i] = &rows[i];
	walked = -read_next();
	const relmq__settings settings = { .publisher.keep_sent = keep_sent };
	relmq_code code = relmq__settle_confirmed(&e.db, &lease, &sql, batch, count, &settings, true, &settled, &err);
	relmq__buf_free(&sql);
	cr_assert_eq(code, RELMQ_OK, "%s", err.text);
	walked += read_next();
	return (int64_t) settled;
}

/* Rows that are not committed yet lie before, between and behind two runs. The batch is the whole table, so a server is
 * tempted to read all of it. */
Test(statement, waits_for_no_open_insert, QUICK)
{
	static const int runs[] = { 1, 15, 16, 250 };
	for (size_t i = 0; i < 2 * sizeof(runs) / sizeof(runs[0]); i++) {
		int run = runs[i / 2];
		env_sql(&e, "TRUNCATE message_outbox");
		for (int k = 0; k < 3; k++) {
			insert_uncommitted(1 + k * (run + 1), ROWS + k);
			if (k < 2)
				outbox_fill(&e, e.queue, k * run, run, 0);
			if (k < 2) /* a server may reserve more ids than it uses */
				cr_assert_eq(env_number(&e, "SELECT MAX(id) FROM message_outbox"), (k + 1) * (run + 1));
		}
		confirm_all();
		cr_expect_eq(settle(i % 2 == 1), 2 * run);
		cr_expect(run >= 16 ? walked >= 2 * (run - 2) : walked == 0, "%d rows walked in runs of %d",
		    (int) walked, run);
		stranger_runs("COMMIT");
		cr_expect_eq(pending(), 3);
	}
}

Test(statement, ids_in_steps_of_three_go_by_id, GATE)
{
	env_sql(&e, "SET SESSION auto_increment_increment = 3");
	outbox_fill(&e, e.queue, 0, RELMQ__SETTLE_MAX, 0);
	insert_uncommitted(302, ROWS);
	confirm_all();
	cr_expect_eq(settle(false), RELMQ__SETTLE_MAX);
	cr_expect_eq(walked, 0);
}

/* Each row is compared with its own message id, so two rows that have changed places both stay. */
Test(statement, changes_only_the_rows_that_were_confirmed, GATE)
{
	for (int keep_sent = 0; keep_sent < 2; keep_sent++) {
		env_sql(&e, "TRUNCATE message_outbox");
		outbox_fill(&e, e.queue, 1, 100, 1);
		confirm_all();
		env_sql(&e, "UPDATE message_outbox SET msg_id = 'other' WHERE id IN (1, 50, 100)");
		env_sql(&e, "UPDATE message_outbox SET msg_id = CONCAT('m-0000', 41 - id) WHERE id IN (20, 21)");
		env_sql(&e, "DELETE FROM message_outbox WHERE id IN (2, 70, 99)");
		insert_uncommitted(101, ROWS); /* with rows missing, a count of rows would not end the range */
		cr_expect_eq(settle(keep_sent), 92);
		cr_expect_gt(walked, 90);
		stranger_runs("ROLLBACK");
		cr_expect_eq(
		    env_number(&e, "SELECT SUM(id) FROM message_outbox WHERE status = 0"), 1 + 20 + 21 + 50 + 100);
	}
}

/* A range crosses all shards. Shard 1 has another owner, 2 a later epoch, the rows of 3 were read before another relay
 * had it, and those of 4 before a break in which no other relay had it. */
Test(statement, is_fenced_shard_by_shard, QUICK)
{
	for (int keep_sent = 0; keep_sent < 2; keep_sent++) {
		env_sql(&e, "TRUNCATE message_outbox");
		outbox_fill(&e, e.queue, 0, 300, 0);
		confirm_all();
		int64_t fenced = env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE shard IN (1, 2, 3)");
		env_sql(&e, "UPDATE outbox_lease SET owner = 'other' WHERE shard = 1");
		env_sql(&e, "UPDATE outbox_lease SET epoch = IF(shard = 4, 8, 9) WHERE shard IN (2, 3, 4)");
		lease.shards[3].epoch = 9;
		lease.shards[4] = (relmq__lease_shard){ .epoch = 8, .previous_epoch = 7 };
		cr_expect_eq(settle(keep_sent), 300 - fenced);
		cr_expect_gt(walked, 290);
		cr_expect_eq(
		    env_number(&e, "SELECT SUM(shard IN (1, 2, 3)) FROM message_outbox WHERE status = 0"), fenced);
	}
}

/* Until the settlement commits, no other relay can take its shard. It locks no other lease. */
Test(statement, locks_the_leases_of_its_rows, GATE)
{
	for (int keep_sent = 0; keep_sent < 2; keep_sent++) {
		int64_t unlocked = 0;
		outbox_fill(&e, e.queue, 0, 100, 1);
		confirm_all();
		env_sql(&e, "START TRANSACTION");
		cr_expect_eq(settle(keep_sent), 100);
		cr_assert_eq(relmq__db_number(&stranger, 0, &unlocked, NULL,
		                 "SELECT COUNT(*) FROM outbox_lease FOR UPDATE SKIP LOCKED"),
		    RELMQ_OK);
		cr_expect_eq(unlocked, RELMQ__SHARDS - 1);
		env_sql(&e, "COMMIT");
	}
}

Test(statement, a_run_at_the_highest_ids, GATE)
{
	outbox_fill(&e, e.queue, 0, 100, 0);
	env_sql(&e, "UPDATE message_outbox SET id = id + 18446744073709551515");
	confirm_all();
	cr_expect_eq(settle(false), 100);
	cr_expect_gt(walked, 90);
}

/* --- a relay -------------------------------------------------------------------------------- */

/* Returns when all rows have arrived, and the relay is about to send its first range. */
static void hold_first_range(const char *publisher)
{
	env_config(&e, "\"publisher\":{%s}", publisher);
	outbox_fill(&e, e.queue, 0, ROWS / 2, 0);
	held = hold_at(&e, "publisher.range", 1);
	relay = relay_start(&e, held.fail);
	EVENTUALLY(SOON_MS, hold_reached(&held) && env_ready(&e, e.queue) == ROWS / 2);
}

static void expect_each_once(int total)
{
	EVENTUALLY(SOON_MS, pending() == 0);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, total, 1, 1);
}

static void truncate_in_flight(const char *publisher)
{
	hold_first_range(publisher);
	env_sql(&e, "TRUNCATE message_outbox");
	outbox_fill(&e, e.queue, ROWS / 2, ROWS / 2, 0);
	hold_end(&held);
	expect_each_once(ROWS);
}

Test(range, deletes_no_row_of_a_table_that_was_truncated, GATE)
{
	truncate_in_flight("\"lease\":\"60s\"");
}

Test(range, marks_no_row_of_a_table_that_was_truncated, GATE)
{
	truncate_in_flight("\"lease\":\"60s\",\"keep_sent\":true");
}

/* A replica that lagged has the leases and the first rows, and gives the later ids again. Behind a proxy the relay's
 * session does not even end. */
Test(range, deletes_no_row_that_got_its_id_after_a_failover)
{
	hold_first_range("\"lease\":\"60s\"");
	env_sql(&e, "DELETE FROM message_outbox WHERE id > 5");
	env_sql(&e, "ALTER TABLE message_outbox AUTO_INCREMENT = 6");
	outbox_fill(&e, e.queue, ROWS / 2, ROWS / 2, 0);
	cr_assert_eq(env_number(&e, "SELECT id FROM message_outbox WHERE msg_id = 'm-%06d'", ROWS / 2), 6);
	hold_end(&held);
	expect_each_once(ROWS);
}

/* An operator has deleted the end of the run, so the server may run on into an open transaction. Then the relay
 * settles by id, and does not wait for that transaction's end. */
Test(range, that_has_lost_its_last_row_stops_no_other_row, QUICK)
{
	hold_first_range(STEADY_LEASE);
	env_sql(&e, "DELETE FROM message_outbox");
	insert_uncommitted(ROWS, ROWS);
	outbox_fill(&e, e.queue, ROWS / 2, ROWS / 2, 0);
	hold_end(&held);
	EVENTUALLY(SOON_MS, pending() == 0);
	stranger_runs("COMMIT");
	expect_each_once(ROWS + 1);
}

/* Gaps of rollbacks, and rows that commit after their neighbours were cleared. */
Test(range, leaves_rows_that_commit_late, GATE)
{
	enum { RUN = 99, RUNS = 5 };
	env_config(&e, "\"publisher\":{\"lease\":\"60s\"}");
	for (int i = 0; i < RUNS; i++) {
		outbox_fill(&e, e.queue, i * (RUN + 1), RUN, 0);
		int behind = (int) env_number(&e, "SELECT MAX(id) + 1 FROM message_outbox");
		insert_uncommitted(behind, i * (RUN + 1) + RUN);
		stranger_runs("SAVEPOINT gap");
		insert_uncommitted(behind + 1, ROWS);
		stranger_runs("ROLLBACK TO gap");
	}
	held = hold_at(&e, "publisher.range", 1);
	relay = relay_start(&e, held.fail);
	EVENTUALLY(SOON_MS, hold_reached(&held));
	hold_end(&held);
	EVENTUALLY(SOON_MS, pending() == 0);
	cr_expect(!proc_said(&relay, "has locked rows"));
	stranger_runs("COMMIT");
	expect_each_once(RUNS * (RUN + 1));
}
