/* test_consumer_deadlock.c - a handler ignores a deadlock in the middle of a batch. The server has undone the writes of
 * the whole batch, yet a later COMMIT succeeds. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <relmq/consumer.h>

#include "support/consumer/testconsumer.h"

enum { TOGETHER = 20, DEADLOCK = 1213 };

static env e;
static relmq_consumer *consumer;
static _Atomic bool is_knotted;

static void start(void)
{
	consumer_open(&e, &(setup){ .consumer = "\"workers\":1" });
	env_sql(&e, "CREATE TABLE knot (id INT PRIMARY KEY, n INT)");
	env_sql(&e,
	    "INSERT INTO knot WITH RECURSIVE s AS"
	    " (SELECT 1 AS id UNION ALL SELECT id + 1 FROM s WHERE id < 500) SELECT id, 0 FROM s");
}

static void stop(void)
{
	relmq_consumer_close(consumer);
	consumer_close(&e);
}

TestSuite(deadlock, .init = start, .fini = stop, .timeout = 60);

static void *tie_a_knot(void *arg)
{
	relmq__db *other = arg;
	cr_assert_eq(
	    mysql_query(other->mysql, "UPDATE knot SET n = n + 1 WHERE id = 1"), 0, "%s", mysql_error(other->mysql));
	cr_assert_eq(mysql_query(other->mysql, "COMMIT"), 0);
	return NULL;
}

/* The other session has written more, so the server ends the handler's transaction. */
static void run_into_it(MYSQL *tx)
{
	static relmq__db other;
	pthread_t thread;
	env_session(&e, &other);
	cr_assert_eq(mysql_query(other.mysql, "START TRANSACTION"), 0);
	cr_assert_eq(mysql_query(other.mysql, "UPDATE knot SET n = n + 1 WHERE id > 1"), 0);
	cr_assert_eq(mysql_query(tx, "UPDATE knot SET n = n + 1 WHERE id = 1"), 0);
	cr_assert_eq(pthread_create(&thread, NULL, tie_a_knot, &other), 0);
	cr_assert_neq(mysql_query(tx, "UPDATE knot SET n = n + 1 WHERE id = 2"), 0);
	cr_assert_eq(mysql_errno(tx), DEADLOCK);
	(void) pthread_join(thread, NULL);
	relmq__db_close(&other);
}

/* The first message waits until the others form a batch. The last one meets the deadlock, once. */
static relmq_verdict write_and_ignore(relmq_delivery *d, MYSQL *tx, void *arg)
{
	char sql[160];
	relmq_consumer_stats now = RELMQ_CONSUMER_STATS_INIT;
	const char *id = relmq_delivery_id(d);
	(void) arg;
	(void) snprintf(
	    sql, sizeof(sql), "INSERT INTO effects (id, attempt) VALUES ('%s', %u)", id, relmq_delivery_attempt(d));
	cr_assert_eq(mysql_query(tx, sql), 0, "%s", mysql_error(tx));
	if (strcmp(id, "m-000001") == 0)
		EVENTUALLY(SOON_MS, (relmq_consumer_stats_get(consumer, &now), now.received == TOGETHER));
	if (strcmp(id, "m-000020") == 0 && !atomic_exchange(&is_knotted, true))
		run_into_it(tx);
	return RELMQ_DONE;
}

static void *stop_after_all(void *arg)
{
	relmq_consumer_stats now = RELMQ_CONSUMER_STATS_INIT;
	for (int64_t until = deadline_ms(SOON_MS); now.effects < TOGETHER && now_ms() < until;) {
		pause_ms(5);
		relmq_consumer_stats_get(consumer, &now);
	}
	relmq_consumer_stop(consumer);
	return arg;
}

Test(deadlock, nothing_is_acked_without_its_effect, GATE)
{
	relmq_error err;
	pthread_t other;
	relmq_consumer_opts o = RELMQ_CONSUMER_OPTS_INIT;
	o.config_file = e.config;
	put_numbered(&e, e.queue, 1, TOGETHER, 3, NULL);
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, write_and_ignore, NULL, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(pthread_create(&other, NULL, stop_after_all, NULL), 0);
	cr_assert_eq(relmq_consumer_run(consumer, &err), RELMQ_OK, "%s", err.text);
	(void) pthread_join(other, NULL);
	effects_are(&e, 1, TOGETHER);
	cr_expect_eq(env_number(&e, "SELECT MAX(attempt) FROM effects"), 1);
}
