/* test_consumer_numbers.c - the statistics that relmq/consumer.h gives an application, also while messages cannot be
 * parked. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <string.h>

#include <relmq/log.h>

#include "support/consumer/testapp.h"

TestSuite(consumer_api, .init = open_env, .fini = close_env, .timeout = 60);

static pthread_t runner;

static void *run_main(void *arg)
{
	run_well();
	return arg;
}

static void begin(void)
{
	cr_assert_eq(pthread_create(&runner, NULL, run_main, NULL), 0);
}

static void end(void)
{
	relmq_consumer_stop(consumer);
	(void) pthread_join(runner, NULL);
}

static relmq_consumer_stats stats(void)
{
	relmq_consumer_stats s = RELMQ_CONSUMER_STATS_INIT;
	relmq_consumer_stats_get(consumer, &s);
	return s;
}

/* The header that a relay sets for a row that was written two seconds ago. */
static void put_aged(const char *id)
{
	amqp_table_entry_t header = { .key = amqp_cstring_bytes("x-relmq-created-us") };
	header.value.kind = AMQP_FIELD_KIND_I64;
	header.value.value.i64 = env_number(&e, "SELECT CAST(UNIX_TIMESTAMP(NOW(6)) * 1000000 AS UNSIGNED) - 2000000");
	put(&e, e.queue, &(note){ .id = id, .header = &header }, 1);
}

static _Atomic int lines, good_lines;

static void count_lines(relmq_log_level level, const char *subject, const char *text, void *arg)
{
	(void) level;
	(void) arg;
	if (strcmp(subject, "stats") != 0)
		return;
	lines++;
	good_lines += strstr(text, "{\"received\":26,") == text && strstr(text, ",\"retried_by_tier\":[1],") != NULL;
}

Test(consumer_api, numbers_before_while_and_after_it_runs, QUICK)
{
	app a = { 0 };
	relmq_consumer_opts o = options();
	o.config = "{\"consumer\":{\"stats_interval\":\"20ms\"}}";
	open_consumer(o, &a);
	cr_expect_eq(stats().received + stats().workers_up + stats().broker_up, 0);
	relmq_log_set(count_lines, RELMQ_LOG_INFO, NULL);
	begin();
	EVENTUALLY(SOON_MS, stats().broker_up == 1 && stats().ladder_up == 1 && stats().workers_up == 4);
	put_numbered(&e, e.queue, 1, 20, 4, NULL);
	put(&e, e.queue, &(note){ .id = "bad", .type = amqp_cstring_bytes("bad") }, 1);
	put(&e, e.queue, &(note){ .id = "again", .type = amqp_cstring_bytes("again") }, 1);
	put_aged("aged");
	EVENTUALLY(SOON_MS, stats().effects == 22 && stats().parked == 1);
	put_numbered(&e, e.queue, 1, 3, 4, NULL);
	EVENTUALLY(SOON_MS, stats().duplicates == 3 && stats().in_flight == 0);
	EVENTUALLY(SOON_MS, good_lines > 1);
	end();
	relmq_log_set(NULL, RELMQ_LOG_ERROR, NULL);
	relmq_consumer_stats s = stats();
	cr_expect_eq(s.received, 26, "a retry comes from its row, and not from the broker");
	cr_expect_eq(s.effects, 22);
	cr_expect_eq(s.duplicates, 3);
	cr_expect_eq(s.retried, 1);
	cr_expect_eq(s.retried_by_tier[0], 1);
	cr_expect_eq(s.dropped, 0);
	cr_expect(s.batches >= 2 && s.batches <= 22, "%llu", (unsigned long long) s.batches);
	cr_expect_geq(s.handler.count, 24);
	cr_expect_gt(s.handler.sum_us, 0);
	cr_expect_eq(s.latency.count, 1);
	cr_expect(s.latency.sum_us >= 2000000 && s.latency.sum_us < 20000000);
	cr_expect_eq(s.workers_up + s.broker_up + s.ladder_up + s.in_flight, 0);
	cr_expect_lt(lines, 2000);
}

/* Failed messages wait, and other messages still get their effect and their ack. */
Test(consumer_api, an_alarm_keeps_the_failed_ones_waiting)
{
	app a = { 0 };
	put_numbered(&e, e.queue, 1, 90, 9, NULL);
	for (int i = 0; i < 5; i++)
		put(&e, e.queue,
		    &(note){ .id = (const char *[]){ "a", "b", "c", "d", "e" }[i], .type = amqp_cstring_bytes("bad") },
		    1);
	env_alarm(true);
	open_consumer(options(), &a);
	begin();
	EVENTUALLY(SOON_MS, stats().ladder_blocked == 1 && stats().effects == 90);
	EVENTUALLY(SOON_MS, stats().in_flight == 5);
	cr_expect_eq(stats().parked, 0);
	env_alarm(false);
	EVENTUALLY(SOON_MS, stats().parked == 5 && stats().ladder_blocked == 0);
	end();
	cr_expect_eq(env_ready(&e, parked(&e)), 5);
	cr_expect_eq(env_ready(&e, e.queue), 0);
}

Test(consumer_api, a_parking_queue_that_is_gone, GATE)
{
	app a = { 0 };
	open_consumer(options(), &a);
	begin();
	EVENTUALLY(SOON_MS, stats().broker_up == 1);
	env_delete_queue(&e, parked(&e));
	put(&e, e.queue, &(note){ .id = "bad", .type = amqp_cstring_bytes("bad") }, 1);
	EVENTUALLY(SOON_MS, stats().ladder_refusing == 1);
	env_declare(&e, parked(&e), NULL);
	EVENTUALLY(SOON_MS, stats().parked == 1 && stats().ladder_refusing == 0);
	end();
}

static atomic_bool is_down;

static relmq_verdict fail_while_down(relmq_delivery *d, MYSQL *tx, void *arg)
{
	return is_down ? RELMQ_RETRY : write_effect(d, tx, arg);
}

Test(consumer_api, an_outage_shows_as_a_failing_queue)
{
	app a = { 0 };
	relmq_consumer_opts o = options();
	is_down = true;
	put_numbered(&e, e.queue, 1, 10, 10, NULL);
	cr_assert_eq(relmq_consumer_open(&consumer, &o, NULL), RELMQ_OK);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, fail_while_down, &a, NULL), RELMQ_OK);
	begin();
	EVENTUALLY(SOON_MS, stats().queues_failing == 1);
	is_down = false;
	EVENTUALLY(SOON_MS, stats().effects == 10 && stats().queues_failing == 0);
	end();
}
