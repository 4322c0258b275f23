/* test_consumer_purge.c - ids older than the retention are purged, no others, and no message waits for the purge. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testconsumer.h"
#include "support/outbox/testoutbox.h"

enum { LOAD_MS = 90000 };

#define KEPT(time) "\"inbox_retention\":\"" time "\",\"parking_age\":\"0s\""

static env e;
static proc consumer, second;

static void stop(void)
{
	proc_kill(&consumer);
	proc_kill(&second);
	consumer_close(&e);
}

TestSuite(consumer_purge, .fini = stop, .timeout = 120);

/* Ids of a consumer that had their effect as long ago as this. */
static void remember(const char *name, int count, const char *ago)
{
	env_sql(&e,
	    "INSERT INTO message_inbox (consumer, msg_id, state, processed_at)"
	    " WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 1000)"
	    " SELECT '%s', UUID(), 1, NOW(6) - INTERVAL %s - INTERVAL a.i %% 50 SECOND"
	    " FROM n AS a JOIN n AS b ON b.i <= %d",
	    name, ago, count / 1000);
}

static int64_t rows_of(const char *name)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE consumer = '%s'", name);
}

static int64_t old_ones(void)
{
	return env_number(&e,
	    "SELECT COUNT(*) FROM message_inbox WHERE consumer = '%s'"
	    " AND processed_at < NOW(6) - INTERVAL 1 HOUR",
	    e.queue);
}

/* An old PROCESSING row is purged, too, unless its lease runs. */
static void begin_some(void)
{
	env_sql(&e,
	    "INSERT INTO message_inbox (consumer, msg_id, state, attempts, processed_at, lease_until)"
	    " VALUES ('%s', 'parked', 2, 5, NOW(6) - INTERVAL 1 DAY, NULL),"
	    " ('%s', 'left', 2, 1, NOW(6) - INTERVAL 1 DAY, NOW(6) - INTERVAL 1 DAY),"
	    " ('%s', 'at work', 2, 1, NOW(6) - INTERVAL 1 DAY, NOW(6) + INTERVAL 1 HOUR),"
	    " ('%s', 'young', 2, 1, NOW(6), NULL)",
	    e.queue, e.queue, e.queue, e.queue);
	env_sql(&e,
	    "INSERT INTO message_inbox (consumer, msg_id, state, created_at)"
	    " VALUES ('%s', 'old note', 2, NOW(6) - INTERVAL 1 DAY), ('%s', 'note', 2, NOW(6) - INTERVAL 50 MINUTE)",
	    e.queue, e.queue);
	env_sql(&e,
	    "INSERT INTO message_step (consumer, entity, step, created_at)"
	    " VALUES ('%s', 'm', 'a', NOW(6) - INTERVAL 1 DAY),"
	    " ('%s', 'm', 'b', NOW(6) - INTERVAL 50 MINUTE),"
	    " ('other', 'm', 'a', NOW(6) - INTERVAL 1 DAY)",
	    e.queue, e.queue);
}

Test(consumer_purge, old_ids_go_and_nothing_else_does, QUICK)
{
	char handler[256];
	consumer_open(&e, &(setup){ .consumer = KEPT("1h") });
	(void) snprintf(handler, sizeof(handler), "%s/relmq-handler", e.queue);
	remember(handler, 2000, "2 HOUR");
	remember(handler, 1000, "50 MINUTE");
	remember(e.queue, 20000, "2 HOUR");
	remember(e.queue, 3000, "50 MINUTE");
	remember("other", 5000, "2 DAY");
	begin_some();
	put_numbered(&e, e.queue, 1, 2000, 20, NULL);
	consumer = consumer_start(&e, NULL);
	second = consumer_start(&e, NULL);
	EVENTUALLY(LOAD_MS, old_ones() == 1 && effects(&e) == 2000);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_step") == 2);
	EVENTUALLY(SOON_MS, rows_of(handler) == 1000);
	EVENTUALLY(SOON_MS, rows_of(e.queue) <= 3000 + 2000 + 3);
	consumer_stop(&consumer);
	consumer_stop(&second);
	effects_are(&e, 1, 2000);
	cr_expect_eq(rows_of(e.queue), 3000 + 2000 + 3);
	cr_expect_eq(rows_of("other"), 5000, "it has a retention of its own");
	cr_expect_eq(
	    env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE msg_id IN ('at work', 'young', 'note')"), 3);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_step WHERE step = 'b'"), 1);
}

/* The service's claims come after the queue's ids in each turn. The trigger notes the order of the deletions. */
Test(consumer_purge, no_name_waits_for_the_backlog_of_another)
{
	char handler[256];
	consumer_open(&e, &(setup){ .consumer = KEPT("1h") });
	(void) snprintf(handler, sizeof(handler), "%s/relmq-handler", e.queue);
	remember(e.queue, 20000, "2 HOUR");
	remember(handler, 1000, "2 HOUR");
	env_sql(&e, "CREATE TABLE deleted (seq SERIAL PRIMARY KEY, of_service BOOL)");
	char sql[1024];
	(void) snprintf(sql, sizeof(sql),
	    "CREATE TRIGGER `%s`.note AFTER DELETE ON `%s`.message_inbox FOR EACH ROW"
	    " INSERT INTO deleted (of_service) VALUES (OLD.consumer = '%s')",
	    e.name, e.name, handler);
	admin_sql(&e, sql); /* with a binary log, a trigger needs SUPER */
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(LOAD_MS, rows_of(handler) == 0);
	consumer_stop(&consumer);
	cr_expect_lt(env_number(&e, "SELECT MIN(seq) FROM deleted WHERE of_service"), 20000);
}

/* The same messages again and again: as long as they are remembered there is one effect. */
Test(consumer_purge, an_id_stays_for_as_long_as_is_configured)
{
	consumer_open(&e, &(setup){ .consumer = KEPT("3s") });
	consumer = consumer_start(&e, NULL);
	put_numbered(&e, e.queue, 1, 100, 10, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 100);
	int64_t end = now_ms() + SOON_MS * RELMQ_TEST_SLOWER;
	for (int64_t n = 100; n == 100; n = effects(&e)) {
		cr_assert_lt(now_ms(), end, "they were never purged");
		put_numbered(&e, e.queue, 1, 100, 10, NULL);
		EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 0);
	}
	cr_expect_geq(env_number(&e,
	                  "SELECT MIN(gap) FROM (SELECT TIMESTAMPDIFF(MICROSECOND,"
	                  " LAG(at) OVER (PARTITION BY id ORDER BY seq), at) AS gap FROM effects) g"),
	    2900000);
}

Test(consumer_purge, nothing_goes_that_is_kept_for_ever)
{
	consumer_open(&e, &(setup){ .consumer = "\"inbox_retention\":\"0s\"" });
	remember(e.queue, 1000, "1000 DAY");
	put_numbered(&e, e.queue, 1, 100, 10, "sleep:5");
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 100);
	consumer_stop(&consumer);
	cr_expect_eq(rows_of(e.queue), 1100);
}

/* Another session has locked some old rows, including the oldest. The others are purged, and messages flow. */
Test(consumer_purge, waits_for_no_lock)
{
	relmq__db locker;
	relmq__error err;
	consumer_open(&e, &(setup){ .consumer = KEPT("2s") });
	remember(e.queue, 10000, "2 HOUR");
	env_session(&e, &locker);
	cr_assert_eq(relmq__db_runf(&locker, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	char *oldest = env_text(&e, "SELECT MIN(processed_at) FROM message_inbox");
	uint64_t locked = 0;
	cr_assert_eq(relmq__db_runf(&locker, &locked, &err,
	                 "UPDATE message_inbox FORCE INDEX (processed_at) SET attempts = 9"
	                 " WHERE consumer = '%s' AND processed_at < '%s' + INTERVAL 9500000 MICROSECOND",
	                 e.queue, oldest),
	    RELMQ_OK, "%s", err.text);
	free(oldest);
	cr_assert_eq(locked, 2000);
	consumer = consumer_start(&e, NULL);
	int sent = 0;
	for (int64_t end = now_ms() + LOAD_MS * RELMQ_TEST_SLOWER;
	     old_ones() > 2001;) { /* a range locks the row behind it, too */
		cr_assert_lt(now_ms(), end, "%lld are left", (long long) old_ones());
		put_numbered(&e, e.queue, ++sent, 1, 1, NULL);
		EVENTUALLY(5000, effects(&e) == sent);
	}
	cr_expect_geq(old_ones(), 2000);
	cr_expect_not(proc_said(&consumer, "purged"), "it met a lock");
	relmq__db_close(&locker); /* rolls back */
	EVENTUALLY(SOON_MS, old_ones() == 0);
	consumer_stop(&consumer);
}
