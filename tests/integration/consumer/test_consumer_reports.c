/* test_consumer_reports.c - what consumers write into relmq_consumer, and totals that outlive their processes. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "records/reports/report_read.h"
#include "support/consumer/testapp.h"
#include "support/consumer/testhold.h"
#include "support/fakes/testgate.h"

static proc first, second;
static gate door;
static relmq__queue_report seen;

static void configure(const char *interval, const char *alerts, const char *on_retry)
{
	env_config(&e,
	    "\"alerts\":{%s},\"consumer\":{\"workers\":1,\"report_interval\":\"%s\",\"queues\":[{\"queue\":\"%s\",%s"
	    "\"handler\":" PLUGIN "}],\"prefetch\":1},\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"200ms\"]}]}",
	    alerts, interval, e.queue, on_retry, e.queue);
}

static void begin(void)
{
	consumer_open(&e, &(setup){ 0 });
	configure("50ms", "", "");
}

static void end(void)
{
	proc_kill(&first);
	proc_kill(&second);
	if (door.port != 0)
		gate_stop(&door);
	consumer_close(&e);
}

TestSuite(reports, .init = begin, .fini = end, .timeout = 120);

/* Reads into `seen`. Every reading also checks that no total has fallen. */
static const relmq__queue_report *report(void)
{
	relmq__error err;
	relmq__reports all;
	relmq__report_counts before = seen.sum.total;
	cr_assert_eq(relmq__reports_read(&e.db, &all, &err), RELMQ_OK, "%s", err.text);
	const relmq__queue_report *found = relmq__reports_find(&all, e.queue);
	seen = found != NULL ? *found : (relmq__queue_report){ 0 };
	relmq__reports_free(&all);
#define X(name) cr_assert_geq(seen.sum.total.name, before.name);
	RELMQ__REPORT_COUNTERS(X)
	X(latency.count)
#undef X
	return &seen;
}

static int64_t rows(void)
{
	return env_number(&e, "SELECT COUNT(*) FROM relmq_consumer");
}

static void open_door(int64_t *port, const char *alerts)
{
	gate_start(&door, *port);
	gate_set(&door, true);
	*port = door.port;
	configure("50ms", alerts, "");
	*port = door.server;
}

static void count_outcomes(const char *on_retry)
{
	configure("50ms", "", on_retry);
	put_numbered(&e, e.queue, 1, 5, 2, NULL);
	put_numbered(&e, e.queue, 1, 3, 2, NULL);
	put(&e, e.queue, &(note){ .id = "again", .key = "a", .order = "until:3" }, 1);
	first = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, report()->sum.total.done == 6);
	put(&e, e.queue, &(note){ .id = "坏'\"\xff", .order = "reject" }, 1);
	EVENTUALLY(SOON_MS, report()->sum.total.parked == 1 && seen.live == 1);
	cr_expect_eq(seen.subscribed, 1);
	cr_expect_arr_eq(&seen.sum.recent, &seen.sum.total, sizeof(seen.sum.total));
	consumer_stop(&first);
	const relmq__report *sum = &report()->sum;
	cr_expect(
	    sum->total.done == 6 && sum->total.duplicates == 3 && sum->total.retried == 2 && sum->total.parked == 1);
	cr_expect_str_eq(sum->failure.msg_id, "坏'\"?");
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_expect_str_eq(sum->failure.reason, header_of(msg, "x-relmq-reason"));
	relmq__msg_free(msg);
	cr_expect_lt(llabs(sum->failure.at_ms / 1000 - env_number(&e, "SELECT UNIX_TIMESTAMP()")), 120);
}

Test(reports, each_outcome_is_counted, QUICK)
{
	count_outcomes(ON_RETRY_PASS ",");
}

Test(reports, outcomes_of_held_keys_are_counted)
{
	count_outcomes("");
}

Test(reports, a_stop_adds_the_last_counts_and_deletes_the_row)
{
	configure("1m", "", "");
	for (int i = 1; i <= 2; i++) {
		first = consumer_start(&e, LAST_REPORT);
		EVENTUALLY(SOON_MS, report()->subscribed == 1);
		put_numbered(&e, e.queue, i, 1, 1, NULL);
		EVENTUALLY(SOON_MS, effects(&e) == i);
		consumer_stop(&first);
		cr_expect_eq(report()->sum.total.done, (uint64_t) i);
		cr_expect_eq(rows(), 0);
	}
}

Test(reports, latency_of_a_scheduled_row_counts_from_its_due_time_and_leaves_the_window)
{
	configure("50ms", "\"window\":\"300ms\"", "");
	env_sql(&e,
	    "INSERT INTO message_outbox (msg_id, routing_key, payload, status, created_at, next_retry_at) VALUES"
	    " ('late', '%s', 'x', 4, NOW(6) - INTERVAL 1 DAY, NOW(6) - INTERVAL 1000 SECOND)",
	    e.queue);
	first = consumer_start(&e, NULL);
	second = env_start(&e, "relmq-publisher", NULL, NULL);
	EVENTUALLY(SOON_MS, report()->sum.total.latency.count == 1);
	uint64_t seconds = seen.sum.total.latency.sum_us / 1000000;
	cr_expect(seconds >= 990 && seconds < 1120, "%llu s", (unsigned long long) seconds);
	cr_expect_eq(seen.sum.total.latency.buckets[RELMQ_LATENCY_BUCKETS - 1], 1);
	EVENTUALLY(SOON_MS, report()->live == 1 && seen.sum.recent.done + seen.sum.recent.latency.count == 0);
}

static int64_t newest_ready(void)
{
	return report()->sum.ready_count == RELMQ__READY_SAMPLES ? seen.sum.ready[RELMQ__READY_SAMPLES - 1] : -2;
}

Test(reports, a_stuck_worker_its_backlog_and_a_lost_broker)
{
	open_door(&e.settings.rabbitmq.port, "\"growing_interval\":\"50ms\"");
	hold stuck = hold_at(&e, "consumer.before_commit", 1);
	put_numbered(&e, e.queue, 1, 8, 1, NULL);
	first = consumer_start(&e, stuck.fail);
	EVENTUALLY(SOON_MS, newest_ready() == 7 && seen.sum.longest_ms >= 300);
	cr_expect_str_eq(seen.sum.longest_id, "m-000001");
	cr_expect_eq(seen.sum.pid, first.pid);
	hold_end(&stuck);
	EVENTUALLY(SOON_MS, newest_ready() == 0 && seen.sum.total.done == 8 && seen.sum.longest_ms == 0);
	gate_set(&door, false);
	EVENTUALLY(SOON_MS, newest_ready() == -1 && seen.live == 1 && seen.subscribed == 0);
	gate_set(&door, true);
	EVENTUALLY(SOON_MS, newest_ready() == 0 && seen.subscribed == 1);
}

/* The first consumer that moves the sleeper's row is killed halfway. */
Test(reports, a_process_that_sleeps_past_its_expiry_counts_once)
{
	put_numbered(&e, e.queue, 1, 5, 1, NULL);
	first = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, report()->sum.total.done == 5);
	proc_signal(&first, SIGSTOP);
	EVENTUALLY(SOON_MS, report()->live == 0);
	env_sql(&e, "UPDATE relmq_consumer SET expires_at = NOW(6) - INTERVAL 11 MINUTE");
	second = consumer_start(&e, "consumer.report_summed=kill");
	cr_assert_eq(proc_wait(&second, SOON_MS), 128 + SIGKILL);
	cr_expect_eq(report()->sum.total.done, 5);
	env_sql(&e, "UPDATE relmq_consumer SET expires_at = NOW(6) - INTERVAL 11 MINUTE");
	second = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, report()->live == 1 && rows() == 1);
	consumer_stop(&second);
	proc_signal(&first, SIGCONT);
	put_numbered(&e, e.queue, 6, 2, 1, NULL);
	EVENTUALLY(SOON_MS, report()->sum.recent.done == 7);
	cr_expect_eq(seen.sum.total.done, 7);
	consumer_stop(&first);
	cr_expect_eq(report()->sum.total.done, 7);
}

Test(reports, only_the_sums_of_unused_queues_are_deleted, QUICK)
{
	env_sql(&e,
	    "INSERT INTO relmq_consumer_sum VALUES ('gone', '{}', NOW() - INTERVAL 91 DAY),"
	    " ('idle', 'no JSON', NOW() - INTERVAL 89 DAY), ('%s', '{\"total\":{\"done\":4}}', NOW() - INTERVAL 91 DAY)",
	    e.queue);
	first = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM relmq_consumer_sum") == 2);
	cr_expect_eq(report()->sum.total.done, 4);
}

Test(reports, a_table_that_goes_missing_is_an_outage_and_costs_no_count, QUICK)
{
	relmq__error err;
	relmq__reports all;
	open_door(&e.settings.mysql.port, "");
	first = consumer_start(&e, NULL);
	consumer_consumes(&first);
	env_sql(&e, "RENAME TABLE relmq_consumer TO elsewhere");
	cr_expect_eq(relmq__reports_read(&e.db, &all, &err), RELMQ_ESCHEMA);
	cr_expect_not_null(strstr(err.text, "relmq migrate"));
	EVENTUALLY(SOON_MS, proc_said(&first, "has no table relmq_consumer"));
	put_numbered(&e, e.queue, 1, 3, 1, NULL);
	env_sql(&e, "RENAME TABLE elsewhere TO relmq_consumer");
	EVENTUALLY(SOON_MS, report()->sum.total.done == 3);
}

static relmq_verdict stop_when_reported(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) d;
	(void) tx;
	(void) arg;
	EVENTUALLY(SOON_MS, rows() == 1);
	relmq_consumer_stop(consumer);
	return RELMQ_DONE;
}

/* The reporter outlives the consumer's memory, which a sanitizer checks. */
Test(reports, a_stop_does_not_wait_for_a_reporter_that_hangs)
{
	relmq_error err;
	relmq_consumer_opts o = RELMQ_CONSUMER_OPTS_INIT;
	o.config_file = e.config;
	hold hanging = hold_at(&e, "consumer.report_summed", 1);
	cr_assert_eq(setenv("RELMQ_FAIL", hanging.fail, 1), 0);
	put_numbered(&e, e.queue, 1, 1, 1, NULL);
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, stop_when_reported, NULL, &err), RELMQ_OK);
	run_well();
	relmq_consumer_close(consumer);
	EVENTUALLY(SOON_MS, hold_reached(&hanging));
	cr_expect_eq(rows(), 1);
	hold_end(&hanging);
	EVENTUALLY(SOON_MS, rows() == 0);
	cr_expect_eq(report()->sum.total.done, 1);
}
