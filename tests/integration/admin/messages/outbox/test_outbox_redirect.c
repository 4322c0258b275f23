/* test_outbox_redirect.c - rows with a wrong destination: their log lines, and `relmq outbox retry --to-...`. */
#include <criterion/criterion.h>

#include "support/consumer/testhold.h"
#include "support/outbox/testadmin.h"
#include "support/outbox/testoutbox.h"

static proc relay;
static arrived got;

static void stop(void)
{
	proc_kill(&relay);
	arrived_free(&got);
	env_close(&e);
}

TestSuite(outbox_redirect, .init = admin_open, .fini = stop, .timeout = 120);

static int64_t rows_where(const char *condition)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE %s", condition);
}

Test(outbox_redirect, every_unsent_state_after_a_dry_run, QUICK)
{
	const char *const states[] = { "pending", "sent", "failed", "abandoned", "scheduled" };
	for (int i = 0; i < 5; i++)
		row(states[i], "k", i, 3);
	env_sql(&e, "UPDATE message_outbox SET exchange = 'x', routing_key = 'typo'");
	row("correct", "k", 0, 0);
	expect_said(
	    "4 row(s) would be redirected to queue \"q\"; add --yes", OK, "retry --all --exchange x --to-queue q");
	expect_said("from exchange \"x\" routing key \"typo\"", OK, "retry failed --to-queue q");
	cr_expect_eq(rows_where("routing_key = 'typo' AND retry_count = 3"), 5);

	expect_said("4 row(s) redirected", OK, "retry --all --routing-key typo --to-routing-key it's --yes");
	cr_expect_eq(rows_where("exchange = 'x' AND routing_key = 'it''s' AND retry_count = 0"), 4);
	cr_expect_eq(rows_where("status = 0 AND next_retry_at IS NULL"), 4);
	cr_expect_eq(rows_where("status = 4 AND next_retry_at > NOW()"), 1);
	expect_said("is already sent", NOT_DONE, "retry sent pending --to-exchange y --yes");
	cr_expect_eq(rows_where("exchange = 'y' AND routing_key = 'it''s'"), 1);
	expect_said("2 row(s) redirected", OK, "retry --all --exchange x --limit 2 --to-queue q --yes");
	cr_expect_eq(rows_where("exchange = '' AND routing_key = 'q'"), 2);

	expect_said("row 4242 is gone", NOT_DONE, "retry 4242 --to-queue q");
	expect_said("name the old destination", USAGE, "retry --all --key k --to-queue q --yes");
	expect_said("not with --to-exchange", USAGE, "retry 1 --to-queue q --to-exchange x");
	expect_said("1 to 255 bytes", USAGE, "retry 1 --to-queue=");
	expect_said("0 to 255 bytes", USAGE, "retry 1 --to-exchange %0256d", 0);
	expect_said("sent rows cannot", USAGE, "retry --all --exchange x --status sent --to-queue q");
}

/* Other rows stay behind, so the pause goes on. */
Test(outbox_redirect, rows_leave_a_paused_destination_in_order)
{
	env_config(&e, "\"publisher\":{" SHORT_LEASE ",\"retry_delays\":[\"1h\"],\"breaker_pause\":\"5m\"}");
	outbox_fill(&e, "typo", 0, 600, 100);
	outbox_fill(&e, e.queue, 600, 100, 100);
	outbox_fill(&e, "typo", 1000, 2500, 0);
	env_sql(&e, "UPDATE message_outbox SET status = 3 WHERE msg_id < 'm-000005'");
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS,
	    env_number(
	        &e, "SELECT COUNT(*) FROM outbox_relay WHERE JSON_EXTRACT(report, '$.breakers[0].held') >= 2590") == 1);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	int64_t began = now_ms();
	expect_said(
	    "600 row(s) redirected", OK, "retry --all --routing-key typo --limit 600 --to-queue %s --yes", e.queue);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 2500);
	cr_log_info("redirected rows were sent after %lld ms", (long long) (now_ms() - began));
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 700, 1, 1);
	arrived_in_order(&got);

	expect_said("1 row(s) redirected", OK, "retry m-003499 --to-queue %s --yes", e.queue); /* on the second page */
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 2499);
}

static int64_t held_rows(void)
{
	return env_number(
	    &e, "SELECT COALESCE(MAX(JSON_EXTRACT(report, '$.breakers[0].held') + 0), 0) FROM outbox_relay");
}

/* The redirection commits after a scan's query, in which the first row was still ABANDONED. */
Test(outbox_redirect, during_a_scan_keeps_the_order, GATE)
{
	enum { RECHECK_MS = 1500 }; /* after which the relay reads the destinations of held rows again */
	env_config(&e, "\"publisher\":{\"lease\":\"8s\",\"retry_delays\":[\"1h\"],\"breaker_pause\":\"5m\"}");
	hold scanned = hold_at(&e, "publisher.scanned", 0);
	hold_end(&scanned); /* scans go on until the second hold_at() */
	outbox_fill(&e, "typo", 1000, 100, 0);
	relay = relay_start(&e, scanned.fail);
	EVENTUALLY(SOON_MS, held_rows() > 0 && held_rows() == rows_where("status = 0"));
	outbox_row(&e, "m-000000", "typo", "business_key, status", "'k-0', 3");
	outbox_fill(&e, "typo", 1, 1, 1);
	EVENTUALLY(SOON_MS, held_rows() == rows_where("status = 0"));
	scanned = hold_at(&e, "publisher.scanned", 0);
	EVENTUALLY(SOON_MS, hold_reached(&scanned));
	int64_t from_ms = now_ms();
	expect_said("2 row(s) redirected", OK, "retry --all --routing-key typo --key k-0 --to-queue %s --yes", e.queue);
	EVENTUALLY(SOON_MS, now_ms() > from_ms + RECHECK_MS);
	hold_end(&scanned);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 2);
	queue_take(&e, e.queue, &got);
	arrived_in_order(&got);
}

Test(outbox_redirect, a_refusal_by_the_old_destination_is_not_charged, GATE)
{
	env_config(&e, "\"publisher\":{" STEADY_LEASE ",\"retry_delays\":[\"1h\"]}");
	hold held = hold_at(&e, "publisher.refused", 1);
	outbox_fill(&e, "typo", 0, 3, 1);
	relay = relay_start(&e, held.fail);
	EVENTUALLY(SOON_MS, hold_reached(&held));
	expect_said("3 row(s) redirected", OK, "retry --all --routing-key typo --to-queue %s --yes", e.queue);
	hold_end(&held);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 3, 1, 1);
	arrived_in_order(&got);
}

Test(outbox_redirect, a_scheduled_row_carries_its_time, GATE)
{
	outbox_row(&e, "a", "typo", "created_at, next_retry_at", "'2020-01-01', FROM_UNIXTIME(1700000000.25)");
	expect_said("1 row(s) redirected", OK, "retry a --to-queue %s --yes", e.queue);
	relay = relay_start(&e, NULL);
	relmq__msg *msg = queue_wait(&e, e.queue, SOON_MS);
	cr_expect_eq(relmq__msg_header_int(msg, "x-relmq-due-us", 0), 1700000000250000);
	relmq__msg_free(msg);
}

Test(outbox_redirect, two_hundred_refused_rows_take_four_log_lines, GATE)
{
	env_config(&e, "\"publisher\":{\"retry_delays\":[\"100ms\"],\"max_attempts\":3,\"breaker_after\":0}");
	outbox_fill(&e, "typo", 0, 200, 0);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, rows_where("status = 3") == 200);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	cr_expect_eq(proc_said_times(&relay, "NO_ROUTE"), 4);
	cr_expect(proc_said(&relay, "warn store: 399 more in "));
	cr_expect(proc_said(&relay, "error store: 199 more in "));
}
