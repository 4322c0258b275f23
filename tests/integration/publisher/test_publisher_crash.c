/* test_publisher_crash.c - the relay dies between any two lines, and is told to stop in the
 * midst of work: every committed row arrives, under its own id, and in the order of its key. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testhold.h"
#include "support/outbox/testrelay.h"

enum { LOAD_MS = 40000, KILLED = 128 + SIGKILL, SECOND_SIGNAL = 3 };

RELAY_SUITE(crash, 120, "\"lease\":\"1s\",\"retry_delays\":[\"100ms\"]");

/* Starts a relay that dies at a fail point. The rows are already in the table. */
static void die_at(const char *fail)
{
	relay = relay_start(&e, fail);
	int status = proc_wait(&relay, SOON_MS);
	cr_assert_eq(status, KILLED, "%s: exit status %d", fail, status);
}

static void run_to_the_end(void)
{
	relay = relay_start(&e, NULL);
	EVENTUALLY(LOAD_MS, outbox_rows(&e) == 0 && proc_said(&relay, "16 of 16 shards"));
	expect_stopped(SOON_MS);
}

/* --- kill -9 between two lines -------------------------------------------------------------- */

Test(crash, between_ack_and_delete_the_row_goes_again_under_its_id, QUICK)
{
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	outbox_fill(&e, e.queue, 0, 1, 1);
	die_at("publisher.acked=kill");
	cr_assert_eq(outbox_rows(&e), 1);
	run_to_the_end();
	queue_take(&e, e.queue, &got);
	cr_assert_eq(got.count, 2);
	arrived_check(&got, 0, 1, 2, 2);
}

Test(crash, after_the_delete_nothing_goes_again, QUICK)
{
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	outbox_fill(&e, e.queue, 0, 1, 1);
	die_at("publisher.settled=kill");
	cr_assert_eq(outbox_rows(&e), 0);
	run_to_the_end();
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 1, 1, 1);
}

/* The refusal was neither recorded nor charged; the next relay meets it again. */
Test(crash, before_a_refusal_is_recorded)
{
	outbox_fill(&e, "no.such.queue", 0, 1, 1);
	die_at("publisher.refused=kill");
	cr_expect_eq(env_number(&e, "SELECT status = 0 AND retry_count = 0 FROM message_outbox"), 1);
	env_config(&e, "\"publisher\":{\"lease\":\"1s\",\"retry_delays\":[\"1h\"]}");
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT status = 2 AND retry_count = 1 FROM message_outbox") == 1);
}

static const char *const fail_points[] = {
	"publisher.sent=kill@1",
	"publisher.sent=kill@200",
	"publisher.confirmed=kill@1",
	"publisher.confirmed=kill@150",
	"publisher.acked=kill@1",
	"publisher.acked=kill@3",
	"publisher.settled=kill@1",
	"publisher.settled=kill@3",
};

Test(crash, wherever_it_dies_nothing_is_lost_and_keys_keep_their_order, QUICK)
{
	const int points = (int) (sizeof(fail_points) / sizeof(fail_points[0]));
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	for (int i = 0; i < points; i++) {
		outbox_fill(&e, e.queue, i * 400, 400, 200);
		die_at(fail_points[i]);
	}
	run_to_the_end();
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, points * 400, 1, (size_t) points + 1);
	arrived_in_order(&got);
}

/* The relay is killed repeatedly, at arbitrary places. */
Test(crash, killed_while_it_works)
{
	enum { ROWS = 10000, KILLS = 4 };
	outbox_fill(&e, e.queue, 0, ROWS, 1000);
	for (int i = 1; i <= KILLS; i++) {
		relay = relay_start(&e, NULL);
		EVENTUALLY(LOAD_MS, outbox_rows(&e) <= ROWS - i * (ROWS / (KILLS + 1)));
		proc_kill(&relay);
	}
	run_to_the_end();
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, ROWS, 1, KILLS + 1);
	arrived_in_order(&got);
}

/* --- told to stop --------------------------------------------------------------------------- */

static void check_split(int rows)
{
	int64_t left = outbox_rows(&e);
	queue_take(&e, e.queue, &got);
	cr_expect_eq(
	    (int64_t) got.count + left, rows, "%lld left, %zu arrived, of %d", (long long) left, got.count, rows);
	for (size_t i = 0; i < got.count; i += 97)
		cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE msg_id = '%s'",
		                 (char *) got.msgs[i]->props.message_id.bytes),
		    0, "%s arrived and was kept", (char *) got.msgs[i]->props.message_id.bytes);
}

Test(crash, sigterm_under_load_finishes_what_is_in_flight)
{
	enum { ROWS = 30000 };
	env_config(&e, "\"publisher\":{\"lease\":\"1m\"}"); /* a relay that loses its lease sends rows twice */
	outbox_fill(&e, e.queue, 0, ROWS, 1000);
	relay = relay_start(&e, NULL);
	EVENTUALLY(LOAD_MS, outbox_rows(&e) <= ROWS - 2000);
	cr_expect_eq(proc_stop(&relay, 5000), 0);
	cr_expect_gt(outbox_rows(&e), 0, "it was not stopped in the midst of work");
	cr_expect(proc_said(&relay, " 0 in doubt"));
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status <> 0"), 0);
	check_split(ROWS);
	relay = relay_start(&e, NULL);
	EVENTUALLY(LOAD_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, ROWS, 1, 1);
	arrived_in_order(&got);
}

Test(crash, sigint_is_the_same)
{
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_owned(&e) == 16);
	proc_signal(&relay, SIGINT);
	cr_expect_eq(proc_wait(&relay, 5000), 0);
	cr_expect_eq(outbox_owned(&e), 0);
}

Test(crash, a_signal_right_after_the_start)
{
	for (int i = 0; i < 10; i++) {
		relay = relay_start(&e, NULL);
		pause_ms(i * 2);
		int status = proc_stop(&relay, SOON_MS);
		/* A relay that has not yet installed its handler dies of the signal. */
		cr_expect(status == 0 || status == 128 + SIGTERM, "exit status %d", status);
	}
}

Test(crash, a_second_signal_ends_it_at_once)
{
	hold acked = hold_at(&e, "publisher.acked", 1);
	outbox_fill(&e, e.queue, 0, 10, 0);
	relay = relay_start(&e, acked.fail);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 10);
	proc_signal(&relay, SIGTERM);
	pause_ms(1);
	proc_signal(&relay, SIGTERM); /* timeout(1) sends each signal twice, which counts as once */
	for (int64_t end = now_ms() + 300; now_ms() < end; pause_ms(20))
		cr_assert(proc_running(&relay), "it did not wait for what is in flight");
	proc_signal(&relay, SIGTERM);
	int status = proc_wait(&relay, SOON_MS);
	cr_expect_eq(status, SECOND_SIGNAL, "exit status %d", status);
	hold_end(&acked);
	cr_expect_eq(outbox_rows(&e), 10);
	run_to_the_end();
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 10, 1, 2);
}

/* A relay that stops while a server is down does not wait and loses nothing. */
Test(crash, sigterm_while_the_broker_cannot_be_reached)
{
	e.settings.rabbitmq.port = 1;
	env_config(&e, "\"publisher\":{\"lease\":\"1s\"}");
	outbox_fill(&e, e.queue, 0, 100, 10);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&relay, "trying again"));
	cr_expect_eq(proc_stop(&relay, 8000), 0);
	cr_expect_eq(outbox_rows(&e), 100);
}
