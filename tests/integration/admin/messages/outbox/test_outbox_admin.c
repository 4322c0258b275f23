/* test_outbox_admin.c - `relmq outbox retry|skip`: which rows are changed or refused, also while a relay has the same
 * row in flight. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "support/consumer/testhold.h"
#include "support/outbox/testadmin.h"
#include "support/outbox/testoutbox.h"

static proc relay;
static arrived got;
static hold held;

static void stop(void)
{
	proc_kill(&relay);
	arrived_free(&got);
	env_close(&e);
}

TestSuite(outbox_admin, .init = admin_open, .fini = stop, .timeout = 120);

#define outbox(status, ...) free(outbox_said(status, __VA_ARGS__))

/* status * 1000 + retry_count; -1: gone. */
static int64_t state(const char *id)
{
	return env_number(&e,
	    "SELECT COALESCE(MAX(status * 1000 + retry_count), -1) FROM message_outbox"
	    " WHERE msg_id = '%s'",
	    id);
}

/* --- retry and skip, no relay ------------------------------------------------------------------ */

Test(outbox_admin, each_state_is_changed_or_refused, QUICK)
{
	row("pending", "", 0, 0);
	row("sent", "", 1, 0);
	row("failed", "", 2, 3);
	row("abandoned", "", 3, 10);
	row("scheduled", "", 4, 0);
	expect_said("is pending", NOT_DONE, "retry pending");
	expect_said("is already sent", NOT_DONE, "retry sent");
	expect_said("is scheduled", NOT_DONE, "retry scheduled");
	expect_said("failed -> due now", OK, "retry failed");
	expect_said("abandoned -> pending", OK, "retry abandoned");
	cr_expect_eq(state("failed"), 2000);
	cr_expect_eq(state("abandoned"), 0);
	cr_expect_eq(env_number(&e,
	                 "SELECT next_retry_at <= NOW(6) FROM message_outbox WHERE "
	                 "msg_id = 'failed'"),
	    1);
	cr_expect_eq(env_number(&e,
	                 "SELECT next_retry_at IS NULL AND last_error = '312 NO_ROUTE' FROM "
	                 "message_outbox WHERE msg_id = 'abandoned'"),
	    1);
	expect_said("is pending", NOT_DONE, "skip pending");
	expect_said("is already sent", NOT_DONE, "skip sent");
	expect_said("is scheduled", NOT_DONE, "skip scheduled");
	expect_said("failed -> abandoned", OK, "skip failed");
	expect_said("is already abandoned", NOT_DONE, "skip failed");
	cr_expect_eq(env_number(&e,
	                 "SELECT next_retry_at IS NULL AND last_error = 'skipped by a person; "
	                 "312 NO_ROUTE' FROM message_outbox WHERE msg_id = 'failed'"),
	    1);
	expect_said("row 4242 is gone", NOT_DONE, "skip 4242");
	expect_said("row 4242 is gone", NOT_DONE, "retry %lld 4242", (long long) row_id("failed"));
	cr_expect_eq(state("failed"), 0, "what could be done is done");
	cr_expect_eq(state("scheduled"), 4000);
	cr_expect_eq(state("sent"), 1000);
}

/* However the rows are named, each is changed once, lowest id first, and missing rows are reported. */
Test(outbox_admin, rows_are_changed_once_from_the_lowest)
{
	row("a", "k", 3, 10);
	row("b", "k", 3, 10);
	row("b", "k", 3, 10);
	char *said = outbox_said(NOT_DONE, "retry b nobody %lld a b", (long long) row_id("a"));
	cr_expect_eq(times_in(said, "abandoned -> pending"), 3, "%s", said);
	cr_expect_not_null(strstr(said, "no row with msg_id nobody"), "%s", said);
	char *at = said;
	for (int i = 0; i < 3; i++) {
		char line[64];
		(void) snprintf(line, sizeof(line), "row %lld: abandoned", (long long) row_id("a") + i);
		cr_assert_not_null(at = strstr(at, line), "no '%s' in its place: %s", line, said);
	}
	free(said);
}

/* Another session has locked the row: the command ends within a bound and reports the lock. */
Test(outbox_admin, a_row_that_is_locked_is_not_changed)
{
	relmq__db locker;
	relmq__error err;
	row("failed", "", 2, 3);
	row("other", "", 2, 3);
	env_session(&e, &locker);
	cr_assert_eq(relmq__db_runf(&locker, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(&locker, NULL, &err, "UPDATE message_outbox SET type = 'x' WHERE id = %lld",
	                 (long long) row_id("failed")),
	    RELMQ_OK);
	int64_t began = now_ms();
	expect_said("was not changed: ", NOT_DONE, "skip failed other");
	cr_expect_lt(now_ms() - began, INT64_C(15000) * RELMQ_TEST_SLOWER);
	cr_expect_eq(state("failed"), 2003);
	cr_expect_eq(state("other"), 3003);
	relmq__db_close(&locker);
	outbox(OK, "%s", "skip failed");
}

Test(outbox_admin, bad_usage_changes_nothing)
{
	row("failed", "", 2, 3);
	outbox(USAGE, "%s", "retry");
	outbox(USAGE, "%s", "skip");
	outbox(USAGE, "%s", "skip --all");
	outbox(USAGE, "%s", "retry failed --all");
	outbox(USAGE, "%s", "retry failed --key k");
	outbox(USAGE, "%s", "retry --all --yes --status sent");
	outbox(USAGE, "%s", "retry --all --yes --status");
	outbox(USAGE, "%s", "retry --all --yes --limit 1x");
	outbox(USAGE, "%s", "retry --all --yes=1");
	outbox(USAGE, "%s", "retry --everything");
	outbox(USAGE, "%s", "list failed");
	outbox(USAGE, "%s", "show failed failed");
	outbox(USAGE, "%s", "forget failed");
	cr_expect_eq(state("failed"), 2003);
}

Test(outbox_admin, retry_all_says_first_and_does_then)
{
	outbox_fill(&e, e.queue, 0, 2500, 50);
	env_sql(&e, "UPDATE message_outbox SET status = 3, retry_count = 10 WHERE id %% 2 = 0");
	row("failed", "f", 2, 3);
	row("sent", "f", 1, 0);
	char *said = outbox_said(OK, "retry --all");
	cr_expect_not_null(strstr(said, "1251 row(s) would be retried; add --yes"), "%s", said);
	cr_expect_lt(times_in(said, "\n"), 110);
	free(said);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 3"), 1250);
	expect_said("10 row(s) retried", OK, "retry --all --yes --limit 10");
	expect_said("49 row(s) retried", OK, "retry --all --yes --key k-3");
	expect_said("1 row(s) retried", OK, "retry --all --yes --status failed");
	cr_expect_eq(state("failed"), 2000);
	expect_said("row(s) retried", OK, "retry --all --yes");
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 3"), 0);
	cr_expect_eq(env_number(&e,
	                 "SELECT COUNT(*) FROM message_outbox WHERE status = 0 AND "
	                 "retry_count = 0 AND next_retry_at IS NULL"),
	    2500);
	expect_said("0 row(s) retried", OK, "retry --all --yes --status abandoned");
}

/* --- beside a relay at work -------------------------------------------------------------------- */

/* Starts a relay whose store thread waits at the fail point `point`. */
static void relay_held_at(const char *point)
{
	held = hold_at(&e, point, 1);
	relay = relay_start(&e, held.fail);
}

static const char *nowhere(void)
{
	static char name[128];
	(void) snprintf(name, sizeof(name), "%s.nowhere", e.name);
	return name;
}

/* Row "lost" of key k is FAILED with 3 attempts, due, and addressed to a missing queue. A row of the same key follows.
 * The arrival of a third row shows that "lost" is in flight. */
static void lost_on_its_way(void)
{
	row("lost", "k", 2, 3);
	env_sql(&e, "UPDATE message_outbox SET next_retry_at = NOW(6), routing_key = '%s'", nowhere());
	row("m-000001", "k", 0, 0);
	row("m-000000", "", 0, 0);
	relay_held_at("publisher.refused");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1);
}

Test(outbox_admin, a_row_skipped_in_flight_stays_skipped_when_it_is_refused)
{
	lost_on_its_way();
	expect_said("failed -> abandoned", OK, "skip lost");
	cr_expect_eq(env_ready(&e, e.queue), 1, "its key went on before its outcome was known");
	hold_end(&held);
	EVENTUALLY(SOON_MS, proc_said(&relay, "already gone, changed"));
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 2);
	cr_expect_eq(state("lost"), 3003);
	char *error = env_text(&e, "SELECT last_error FROM message_outbox WHERE msg_id = 'lost'");
	cr_expect_str_eq(error, "skipped by a person; 312 NO_ROUTE");
	free(error);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
}

/* An operator repairs the destination and retries the row while an earlier attempt is in flight. The refusal of that
 * attempt must not delay the row for an hour. */
Test(outbox_admin, a_row_retried_in_flight_is_due_when_it_is_refused)
{
	lost_on_its_way();
	env_declare(&e, nowhere(), NULL);
	expect_said("failed -> due now", OK, "retry lost");
	hold_end(&held);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_eq(env_ready(&e, nowhere()), 1);
	cr_expect_eq(env_ready(&e, e.queue), 2);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	env_delete_queue(&e, nowhere());
}

static void confirmed_in_flight(void)
{
	row("m-000000", "k", 2, 3);
	env_sql(&e, "UPDATE message_outbox SET next_retry_at = NOW(6)");
	relay_held_at("publisher.acked");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1);
}

Test(outbox_admin, a_row_skipped_in_flight_is_gone_when_it_is_confirmed)
{
	confirmed_in_flight();
	expect_said("failed -> abandoned", OK, "skip m-000000");
	hold_end(&held);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	cr_expect_eq(env_ready(&e, e.queue), 1);
}

Test(outbox_admin, a_row_skipped_and_retried_in_flight_is_sent_once_and_marked)
{
	env_config(&e, "\"publisher\":{\"lease\":\"2s\",\"keep_sent\":true}");
	confirmed_in_flight();
	expect_said("failed -> abandoned", OK, "skip m-000000");
	expect_said("abandoned -> pending", OK, "retry m-000000");
	hold_end(&held);
	EVENTUALLY(SOON_MS, state("m-000000") == 1000);
	row("m-000001", "k", 0, 0);
	EVENTUALLY(SOON_MS, state("m-000001") == 1000);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 2, 1, 1);
	expect_said("is already sent", NOT_DONE, "retry m-000000");
}

/* An abandoned row has left the order. After a retry it is sent after the rows in flight or read ahead, and before the
 * later rows of its key. */
Test(outbox_admin, an_abandoned_row_that_is_retried_takes_its_turn)
{
	enum { ROWS = 40, READ_AHEAD = 16 };
	char id[32];
	size_t place = 0;
	row("m-000000", "k", 3, 10);
	for (int i = 1; i < ROWS; i++) {
		(void) snprintf(id, sizeof(id), "m-%06d", i);
		row(id, "k", 0, 0);
	}
	relay_held_at("publisher.confirmed");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1);
	expect_said("abandoned -> pending", OK, "retry m-000000 --out-of-order");
	hold_end(&held);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	queue_take(&e, e.queue, &got);
	cr_assert_eq(got.count, ROWS);
	while (!bytes_are(got.msgs[place]->body, "m-000000"))
		place++;
	cr_expect(place > 0 && place <= READ_AHEAD + 1, "place %zu in the order", place);
	for (int i = 1; i < ROWS; i++) { /* the other rows keep their order */
		(void) snprintf(id, sizeof(id), "m-%06d", i);
		cr_expect(bytes_are(got.msgs[(size_t) i - ((size_t) i <= place)]->body, id));
	}
}

Test(outbox_admin, a_key_goes_on_when_its_failed_row_is_skipped)
{
	row("m-000000", "k", 2, 3); /* due in an hour */
	row("m-000001", "k", 0, 0);
	row("m-000002", "other", 0, 0);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 2);
	cr_expect_eq(state("m-000001"), 0);
	outbox(OK, "%s", "skip m-000000");
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 1);
	outbox(NOT_DONE, "%s", "retry m-000000");
	outbox(OK, "%s", "retry m-000000 --out-of-order");
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 3, 1, 1);
}

/* Two relays, a queue that refuses most of what comes, and a person who skips and retries without
 * a rest: no row is lost, none is sent without being marked so. */
Test(outbox_admin, a_busy_person_loses_nothing, .timeout = 180)
{
	enum { ROWS = 400 };
	const queue_args tight = { .max_length = 20 };
	env_delete_queue(&e, e.queue);
	env_declare(&e, e.queue, &tight);
	env_config(&e,
	    "\"publisher\":{" STEADY_LEASE ",\"retry_delays\":[\"50ms\"],\"max_attempts\":4,"
	    "\"breaker_pause\":\"20ms\",\"breaker_pause_max\":\"100ms\","
	    "\"keep_sent\":true}");
	outbox_fill(&e, e.queue, 0, ROWS, 20);
	relay = relay_start(&e, NULL);
	proc second = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_owners(&e) == 2);
	int64_t end = now_ms() + (int64_t) 90000 * RELMQ_TEST_SLOWER;
	for (int turn = 0; env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status <> 1") > 0; turn++) {
		int64_t failed = env_number(&e,
		    "SELECT COALESCE(MAX(id), 0) FROM (SELECT id FROM message_outbox WHERE status = 2"
		    " ORDER BY RAND() LIMIT 1) AS any_one");
		cr_assert_lt(now_ms(), end, "%lld rows are left",
		    (long long) env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status <> 1"));
		if (failed > 0) { /* the command is refused if the state has changed */
			char id[24];
			(void) snprintf(id, sizeof(id), "%lld", (long long) failed);
			char *args[] = { (char *) "outbox", (char *) (turn % 2 == 0 ? "skip" : "retry"), id, NULL };
			int status = env_run(&e, NULL, "relmq", args);
			cr_expect(status == OK || status == NOT_DONE, "exit status %d", status);
		}
		if (turn % 5 == 4)
			outbox(OK, "%s", "retry --all --yes --out-of-order");
		queue_sip(&e, e.queue, &got);
	}
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	cr_expect_eq(proc_stop(&second, SOON_MS), 0);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, ROWS, 1, 1);
}
