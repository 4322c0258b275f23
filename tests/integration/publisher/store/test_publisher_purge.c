/* test_publisher_purge.c - the purge deletes SENT rows that were kept long enough, deletes nothing else, and delays no
 * message. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/outbox/testrelay.h"

enum { LOAD_MS = 90000 };

RELAY_SUITE(purge, 180, NULL);

static void configure(const char *keys)
{
	env_config(&e, "\"publisher\":{" SHORT_LEASE ",%s}", keys);
}

/* `count` rows (1000 times a power of two) that were sent as long ago as this. */
static void sent_rows(int count, const char *ago)
{
	env_sql(&e,
	    "INSERT INTO message_outbox (msg_id, business_key, routing_key, payload, status, updated_at)"
	    " WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 1000)"
	    " SELECT UUID(), CONCAT('k', i), 'sent', REPEAT('x', 200), 1, NOW(6) - INTERVAL %s FROM n",
	    ago);
	for (int n = 1000; n < count; n *= 2)
		env_sql(&e,
		    "INSERT INTO message_outbox"
		    " (msg_id, business_key, routing_key, payload, status, updated_at)"
		    " SELECT UUID(), business_key, routing_key, payload, status, updated_at"
		    " FROM message_outbox WHERE status = 1 LIMIT %d",
		    n);
}

static int64_t old_rows(const char *than)
{
	return env_number(
	    &e, "SELECT COUNT(*) FROM message_outbox WHERE status = 1 AND updated_at < NOW(6) - INTERVAL %s", than);
}

Test(purge, old_sent_rows_go_and_nothing_else_does)
{
	enum { ROWS = 5000 };
	env_config(
	    &e, "\"publisher\":{" STEADY_LEASE ",\"keep_sent\":true,\"sent_retention\":\"1h\",\"max_attempts\":1}");
	sent_rows(128000, "2 HOUR");
	env_sql(&e,
	    "UPDATE message_outbox SET updated_at = NOW(6) - INTERVAL 50 MINUTE"
	    " WHERE id > 20000 OR id %% 7 = 0");
	int64_t young = env_number(&e, "SELECT COUNT(*) FROM message_outbox") - old_rows("1 HOUR");
	env_sql(&e,
	    "INSERT INTO message_outbox (msg_id, routing_key, payload, status, next_retry_at,"
	    " updated_at) VALUES ('failed', 'x', 'x', 2, NOW(6) + INTERVAL 1 DAY, '2020-01-01'),"
	    " ('abandoned', 'x', 'x', 3, NULL, '2020-01-01'),"
	    " ('scheduled', 'x', 'x', 4, NOW(6) + INTERVAL 1 DAY, '2020-01-01'),"
	    " ('pending', 'x', 'x', 0, NULL, '2020-01-01')");
	outbox_fill(&e, e.queue, 0, ROWS, 100);
	env_sql(&e, "UPDATE message_outbox SET updated_at = '2020-01-01' WHERE msg_id LIKE 'm-%%'");
	relay = relay_start(&e, NULL);
	proc second = relay_start(&e, NULL);
	EVENTUALLY(LOAD_MS, old_rows("1 HOUR") == 0);
	env_reopen_mq(&e); /* the connection was idle for long */
	EVENTUALLY(LOAD_MS, env_ready(&e, e.queue) == ROWS);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	cr_expect_eq(proc_stop(&second, SOON_MS), 0);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 1"), young + ROWS);
	/* Row "pending" had nowhere to go and was abandoned at once. */
	cr_expect_eq(env_number(&e,
	                 "SELECT COUNT(*) FROM message_outbox WHERE msg_id IN ('failed',"
	                 " 'abandoned', 'scheduled', 'pending') AND status > 1"),
	    4);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, ROWS, 1, 1);
}

Test(purge, a_row_stays_for_as_long_as_is_configured, QUICK)
{
	env_config(&e, "\"publisher\":{" STEADY_LEASE ",\"keep_sent\":true,\"sent_retention\":\"3s\"}");
	outbox_fill(&e, e.queue, 0, 300, 30);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 300);
	int64_t end = now_ms() + (int64_t) SOON_MS * RELMQ_TEST_SLOWER;
	int64_t left = 300;
	while (left > 0) {
		/* No row may be deleted while it is younger than the retention. */
		left = env_number(&e, "SELECT COUNT(*) FROM message_outbox");
		cr_assert_lt(now_ms(), end);
		if (left == 300)
			continue;
		cr_expect_geq(env_number(&e,
		                  "SELECT COALESCE(MAX(TIMESTAMPDIFF(MICROSECOND, created_at, NOW(6))),"
		                  " 9000000) FROM message_outbox"),
		    3000000);
	}
	EVENTUALLY(
	    SOON_MS, env_number(&e, "SELECT SUM(JSON_VALUE(report, '$.stats.purged')) FROM outbox_relay") == 300);
}

Test(purge, nothing_goes_unless_rows_are_kept_and_not_for_ever)
{
	static const char *const settings[] = { "\"keep_sent\":true,\"sent_retention\":\"0s\"",
		"\"keep_sent\":false,\"sent_retention\":\"1s\"", "\"keep_sent\":true" };
	sent_rows(1000, "2 DAY");
	for (size_t i = 0; i < 3; i++) {
		configure(settings[i]);
		outbox_fill(&e, e.queue, (int) i * 100, 100, 0);
		relay = relay_start(&e, NULL);
		EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == ((int64_t) i + 1) * 100);
		cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
		cr_expect_eq(old_rows("1 DAY"), 1000, "%s", settings[i]);
	}
}

/* Rows that were sent late lie young before older ones, more of them than a page holds. */
Test(purge, late_rows_hide_nothing)
{
	configure("\"keep_sent\":true,\"sent_retention\":\"2s\"");
	sent_rows(4000, "2 HOUR");
	env_sql(&e, "UPDATE message_outbox SET business_key = 'one shard', updated_at = updated_at");
	env_sql(&e,
	    "UPDATE message_outbox SET updated_at = NOW(6) + INTERVAL 1 HOUR"
	    " ORDER BY id LIMIT 1200");
	relay = relay_start(&e, NULL);
	EVENTUALLY(LOAD_MS, old_rows("2 SECOND") == 0);
	cr_expect_eq(outbox_rows(&e), 1200);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
}

/* The first round finds them: the next would come only after a minute. */
Test(purge, a_few_old_rows_among_many_that_wait)
{
	configure("\"keep_sent\":true,\"sent_retention\":\"1h\"");
	sent_rows(16000, "2 HOUR");
	env_sql(
	    &e, "UPDATE message_outbox SET status = 4, next_retry_at = NOW(6) + INTERVAL 1 DAY WHERE id %% 1500 <> 0");
	int64_t waiting = outbox_rows(&e) - old_rows("1 HOUR");
	cr_assert_gt(old_rows("1 HOUR"), 5);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == waiting);
	cr_expect_eq(old_rows("1 HOUR"), 0);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
}

/* One session locks a SENT row and another has an open INSERT. The relay still sends and purges the other rows. */
Test(purge, waits_for_no_lock)
{
	relmq__db locker;
	relmq__db writer;
	relmq__error err;
	configure("\"keep_sent\":true,\"sent_retention\":\"2s\"");
	sent_rows(4000, "2 HOUR");
	env_session(&e, &locker);
	env_session(&e, &writer);
	cr_assert_eq(relmq__db_runf(&locker, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(&locker, NULL, &err,
	                 "UPDATE message_outbox SET type = 'x' WHERE status = 1 AND id %% 400 = 0"),
	    RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq__db_runf(&writer, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(&writer, NULL, &err,
	                 "INSERT INTO message_outbox (routing_key, payload, status, updated_at)"
	                 " VALUES ('x', 'x', 1, '2020-01-01')"),
	    RELMQ_OK, "%s", err.text);
	relay = relay_start(&e, NULL);
	int sent = 0;
	int64_t end = now_ms() + (int64_t) LOAD_MS * RELMQ_TEST_SLOWER;
	while (old_rows("1 HOUR") > 10) {
		cr_assert_lt(now_ms(), end, "%lld old rows are left", (long long) old_rows("1 HOUR"));
		outbox_fill(&e, e.queue, sent++, 1, 0);
		EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == sent);
	}
	cr_expect_eq(old_rows("1 HOUR"), 10);
	cr_expect_not(proc_said(&relay, "purge"), "it met a lock");
	relmq__db_close(&locker); /* rolls back */
	cr_assert_eq(relmq__db_runf(&writer, NULL, &err, "COMMIT"), RELMQ_OK, "%s", err.text);
	EVENTUALLY(SOON_MS, old_rows("1 HOUR") == 0);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	relmq__db_close(&writer);
}
