/* test_publisher_relays.c - several relays on one outbox: each row once, work shared, and a
 * dead one's share taken over within its lease. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "support/consumer/testhold.h"
#include "support/outbox/testoutbox.h"

enum { RELAYS = 4, MOST = 6, SHARDS = 16, LEASE_MS = 2000, MARGIN_MS = 500 };

static env e;
static proc relays[MOST];
static arrived got;

static void start(void)
{
	env_open(&e);
	env_declare(&e, e.queue, NULL);
	env_config(&e, "\"publisher\":{\"lease\":\"2s\"}");
}

static void stop(void)
{
	for (int i = 0; i < MOST; i++)
		proc_kill(&relays[i]);
	arrived_free(&got);
	env_close(&e);
}

TestSuite(relays, .init = start, .fini = stop, .timeout = 90);

static void start_relays(int count)
{
	for (int i = 0; i < count; i++)
		relays[i] = relay_start(&e, NULL);
	/* Each relay owns 16 shards divided by the number of relays, or one more. */
	EVENTUALLY(SOON_MS,
	    env_number(&e,
	        "SELECT COUNT(*) FROM (SELECT owner FROM outbox_lease WHERE owner <> '' AND"
	        " expires_at > NOW(6) GROUP BY owner HAVING COUNT(*) BETWEEN %d AND %d) AS fair",
	        SHARDS / count, (SHARDS + count - 1) / count) == count);
}

static int64_t stop_relay(proc *relay)
{
	int status = proc_stop(relay, SOON_MS);
	cr_expect_eq(status, 0, "exit status %d", status);
	return relay_confirmed(relay);
}

Test(relays, four_share_the_work_and_send_each_row_once)
{
	int64_t sum = 0;
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	start_relays(RELAYS);
	outbox_fill(&e, e.queue, 0, 5000, 500);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	for (int i = 0; i < RELAYS; i++) {
		int64_t confirmed = stop_relay(&relays[i]);
		cr_expect_gt(confirmed, 0, "relay %d did nothing", i);
		sum += confirmed;
	}
	cr_expect_eq(sum, 5000); /* each once */
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 5000, 1, 1);
	arrived_in_order(&got);
}

/* Sixteen is no multiple of six, yet every relay gets shards. */
Test(relays, each_has_its_part, GATE)
{
	start_relays(MOST);
	for (int i = 0; i < MOST; i++)
		(void) stop_relay(&relays[i]);
}

/* Another session locks sent rows for longer than the lock wait time. The relay keeps running, tries to settle them
 * again and sends nothing twice. Other rows are settled and purged meanwhile. */
Test(relays, other_sessions_hold_locks_for_longer_than_the_lock_wait, GATE)
{
	relmq__db stranger;
	relmq__error err;
	env_config(
	    &e, "\"publisher\":{\"lease\":\"11s\",\"keep_sent\":true}"); /* outlasts a lock wait of 2 s and a stall */
	start_relays(RELAYS);
	for (int i = 0; i < RELAYS; i++) /* so that no row is sent before it is locked */
		proc_signal(&relays[i], SIGSTOP);
	for (int n = 0; n < 50; n++) {
		char id[16];
		char values[64];
		(void) snprintf(id, sizeof(id), "m-%06d", n);
		(void) snprintf(values, sizeof(values), "'k-%d'", n);
		outbox_row(&e, id, e.queue, "business_key", values);
	}
	env_session(&e, &stranger);
	cr_assert_eq(relmq__db_runf(&stranger, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(
	    relmq__db_runf(&stranger, NULL, &err, "UPDATE message_outbox SET last_error = 'mine' WHERE status = 0"),
	    RELMQ_OK, "%s", err.text);
	for (int i = 0; i < RELAYS; i++)
		proc_signal(&relays[i], SIGCONT);
	outbox_fill(&e, e.queue, 50, 2450, 100);
	bool waited = false;
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 2500);
	for (int64_t end = deadline_ms(SOON_MS); !waited && now_ms() < end; pause_ms(10))
		for (int i = 0; i < RELAYS; i++)
			waited = waited || proc_said(&relays[i], "error 1205");
	cr_expect(waited, "no relay met the lock");
	cr_assert_eq(relmq__db_runf(&stranger, NULL, &err, "ROLLBACK"), RELMQ_OK);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 1") == 2500);
	for (int i = 0; i < RELAYS; i++)
		(void) stop_relay(&relays[i]);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 2500, 1, 1);
	relmq__db_close(&stranger);
}

static int lock_waits(const proc *relay)
{
	int waits = 0;
	char *log = proc_log(relay);
	for (char *at = log; (at = strstr(at, "another session has locked rows")) != NULL; at++)
		waits++;
	free(log);
	return waits;
}

/* A forgotten transaction costs the relay one lock wait, however long the transaction lasts. */
Test(relays, a_lock_that_lasts_is_waited_for_once)
{
	enum { LONG_MS = 12000 }; /* longer than a relay remembers a lock that it does not meet again */
	relmq__db stranger;
	relmq__error err;
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	outbox_fill(&e, e.queue, 0, 1, 0);
	env_session(&e, &stranger);
	cr_assert_eq(relmq__db_runf(&stranger, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(
	    relmq__db_runf(&stranger, NULL, &err, "UPDATE message_outbox SET last_error = 'mine' WHERE id = 1"),
	    RELMQ_OK, "%s", err.text);
	relays[0] = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, lock_waits(&relays[0]) == 1);
	int row = 1;
	for (int64_t end = now_ms() + LONG_MS; now_ms() < end; row++) {
		outbox_fill(&e, e.queue, row, 1, 0);
		EVENTUALLY(SOON_MS, outbox_rows(&e) == 1);
	}
	cr_expect_eq(lock_waits(&relays[0]), 1);
	cr_assert_eq(relmq__db_runf(&stranger, NULL, &err, "ROLLBACK"), RELMQ_OK);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_eq(stop_relay(&relays[0]), row);
	relmq__db_close(&stranger);
}

/* More relays start while the first relay works, so the first relay must release shards. */
Test(relays, four_that_come_one_by_one_send_each_row_once, GATE)
{
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	outbox_fill(&e, e.queue, 0, 4000, 400);
	for (int i = 0; i < RELAYS; i++) {
		relays[i] = relay_start(&e, NULL);
		EVENTUALLY(SOON_MS, outbox_owners(&e) >= i + 1);
		outbox_fill(&e, e.queue, 4000 + i * 500, 500, 400);
	}
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	for (int i = 0; i < RELAYS; i++)
		(void) stop_relay(&relays[i]);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 6000, 1, 1);
	arrived_in_order(&got);
}

/* Has a relay renewed its leases after this time of the database, and written the report that ends a renewal? */
static bool has_renewed_after(int64_t at_us)
{
	return env_number(&e,
	    "SELECT COUNT(*) FROM outbox_relay WHERE UNIX_TIMESTAMP(expires_at) * 1000000 - %d"
	    " BETWEEN %lld AND JSON_EXTRACT(report, '$.at_us') + 0",
	    LEASE_MS * 1000, (long long) at_us);
}

/* A stopped process is what a relay on a dead machine looks like. The first renewal after its lease takes its share. */
Test(relays, the_share_of_a_silent_one_is_taken_over_within_its_lease)
{
	start_relays(2);
	proc_signal(&relays[0], SIGSTOP);
	int64_t over_us = env_number(&e, "SELECT (UNIX_TIMESTAMP(NOW(6)) * 1000 + %d) * 1000", LEASE_MS + MARGIN_MS);
	outbox_fill(&e, e.queue, 0, 400, 100);
	EVENTUALLY(SOON_MS, has_renewed_after(over_us));
	cr_expect_eq(
	    env_number(&e, "SELECT COUNT(*) FROM outbox_lease WHERE owner LIKE '%%:%d:%%'", (int) relays[1].pid),
	    SHARDS);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	(void) stop_relay(&relays[1]);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 400, 1, 1);
}

Test(relays, the_successor_of_a_killed_one_on_its_machine_does_not_wait)
{
	env_config(&e, "\"publisher\":{\"lease\":\"10m\"}");
	start_relays(1);
	proc_kill(&relays[0]);
	relays[1] = relay_start(&e, NULL);
	outbox_fill(&e, e.queue, 0, 100, 100);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_eq(proc_said_times(&relays[1], "of this machine has died"), 1);
}

/* A dead relay that still counted as live would keep a share of the shards from all others for ten minutes. */
Test(relays, a_successor_that_is_killed_in_the_takeover_delays_no_other)
{
	env_config(&e, "\"publisher\":{\"lease\":\"10m\"}");
	start_relays(1);
	proc_kill(&relays[0]);
	relays[1] = relay_start(&e, "publisher.freed=kill");
	cr_assert_eq(proc_wait(&relays[1], SOON_MS), 128 + SIGKILL);
	cr_assert_eq(outbox_owned(&e), 0);
	relays[2] = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_owned(&e) == SHARDS);
	cr_expect_eq(proc_said_times(&relays[2], "of this machine has died"), 2);
}

Test(relays, a_clean_stop_hands_over_at_once, GATE)
{
	env_config(&e, "\"publisher\":{\"lease\":\"10m\"}");
	start_relays(1);
	(void) stop_relay(&relays[0]);
	cr_expect_eq(outbox_owned(&e), 0);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM outbox_relay"), 0);
	relays[1] = relay_start(&e, NULL);
	outbox_fill(&e, e.queue, 0, 100, 100);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
}

/* A slow relay keeps its rows while its lease lasts, whatever the clock of a new relay says. */
static void expect_left_alone(proc (*start_second)(void))
{
	env_config(&e, "\"publisher\":{\"lease\":\"1m\"}");
	start_relays(1);
	proc_signal(&relays[0], SIGSTOP);
	relays[1] = start_second();
	outbox_fill(&e, e.queue, 0, 200, 100);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM outbox_relay") == 2);
	for (int64_t end = now_ms() + 1000; now_ms() < end; pause_ms(50))
		cr_assert_eq(env_ready(&e, e.queue), 0, "another relay's rows were sent");
	proc_signal(&relays[0], SIGCONT);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	for (int i = 0; i < 2; i++)
		(void) stop_relay(&relays[i]);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 200, 1, 1);
}

static proc any_relay(void)
{
	return relay_start(&e, NULL);
}

/* The new relay's clock is two minutes ahead, so by that clock every lease has expired. */
static proc relay_ahead(void)
{
	char in_a_minute[32];
	char sanitizer[256];
	time_t then = time(NULL) + 60;
	const char *options = getenv("ASAN_OPTIONS");
	(void) snprintf(sanitizer, sizeof(sanitizer), "%s:verify_asan_link_order=0", options != NULL ? options : "");
	(void) setenv("ASAN_OPTIONS", sanitizer, 1); /* else ASan insists on being loaded first */
	(void) strftime(in_a_minute, sizeof(in_a_minute), "%Y-%m-%dT%H:%M:%S", gmtime(&then));
	(void) setenv("LD_PRELOAD", FASTCLOCK, 1);
	proc relay = relay_start(&e, NULL);
	(void) unsetenv("LD_PRELOAD");
	EVENTUALLY(SOON_MS, proc_said(&relay, "connected to database"));
	char *log = proc_log(&relay);
	cr_assert_gt(strcmp(log, in_a_minute), 0, "its clock is right: %s", log);
	free(log);
	return relay;
}

Test(relays, a_live_claim_is_not_taken, GATE)
{
	expect_left_alone(any_relay);
}

Test(relays, a_clock_that_is_ahead_steals_no_lease)
{
	expect_left_alone(relay_ahead);
}

/* A scan reads past all rows that cannot be sent, and there may be millions. */
Test(relays, a_scan_may_take_as_long_as_the_lease)
{
	outbox_fill(&e, e.queue, 0, 100, 0);
	relays[0] = relay_start(&e, "publisher.scanned=delay:2000");
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	(void) stop_relay(&relays[0]);
}

/* --- one that sleeps past its lease with rows in its hands ---------------------------------- */

static hold held;

/* The relay waits between the confirm and the DELETE for as long as a file exists. */
static void start_holding(const char *more_points)
{
	char fail[2 * sizeof(held.fail)];
	held = hold_at(&e, "publisher.acked", 1);
	(void) snprintf(fail, sizeof(fail), "%s,%s", held.fail, more_points);
	relays[0] = relay_start(&e, fail);
	EVENTUALLY(SOON_MS, outbox_owned(&e) == SHARDS);
}

Test(relays, one_that_wakes_up_after_its_lease_does_no_harm, GATE)
{
	start_holding("");
	outbox_fill(&e, e.queue, 0, 200, 100);
	EVENTUALLY(SOON_MS, hold_reached(&held) && env_ready(&e, e.queue) > 0);
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	relays[1] = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	hold_end(&held);
	EVENTUALLY(SOON_MS, proc_said(&relays[0], "already gone"));
	outbox_fill(&e, e.queue, 200, 200, 100);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	for (int i = 0; i < 2; i++)
		(void) stop_relay(&relays[i]);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 400, 1, 2);
	arrived_in_order(&got);
}

/* The rows now belong to another relay, or to the same relay under a later epoch after another owner. */
static void expect_fenced(const char *taken_over)
{
	/* Without this hold, the relay would soon own the rows again, and rightly settle them. */
	hold settled = hold_at(&e, "publisher.settled", 1);
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	start_holding(settled.fail);
	outbox_fill(&e, e.queue, 0, 100, 0);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 100);
	env_sql(&e, "UPDATE outbox_lease SET %s, expires_at = NOW(6) + INTERVAL 5 MINUTE", taken_over);
	hold_end(&held);
	EVENTUALLY(SOON_MS, hold_reached(&settled));
	cr_expect_eq(outbox_rows(&e), 100, "it settled what was not its own any more");
	env_sql(&e, "UPDATE outbox_lease SET owner = 'other', expires_at = NOW(6)");
	hold_end(&settled);
	EVENTUALLY(SOON_MS, proc_said(&relays[0], "already gone"));
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	(void) stop_relay(&relays[0]);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 100, 1, 2);
}

Test(relays, what_it_settles_is_fenced_by_owner, GATE)
{
	expect_fenced("owner = 'other'");
}

Test(relays, and_by_epoch, GATE)
{
	expect_fenced("epoch = epoch + 2");
}

/* Leases are judged by the database's clock alone: rows and shards of a relay that has
 * never been heard of are taken when they expire, and its claim may be from any time. */
Test(relays, an_expired_claim_of_an_unknown_relay_is_won_by_one, GATE)
{
	env_config(&e, "\"publisher\":{" STEADY_LEASE "}");
	env_sql(&e, "UPDATE outbox_lease SET owner = 'gone', epoch = 7, expires_at = NOW(6)");
	outbox_fill(&e, e.queue, 0, 1000, 100);
	start_relays(RELAYS);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_expect_eq(env_number(&e, "SELECT MIN(epoch) > 7 FROM outbox_lease"), 1);
	for (int i = 0; i < RELAYS; i++)
		(void) stop_relay(&relays[i]);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 1000, 1, 1);
}

/* The database's clock was set back by an hour, or another server is the database now: no relay waits an hour for a
 * relay that is dead. */
Test(relays, a_claim_from_the_future_is_no_claim)
{
	env_sql(&e, "UPDATE outbox_lease SET owner = 'gone', expires_at = NOW(6) + INTERVAL 1 HOUR");
	env_sql(&e, "INSERT INTO outbox_relay (owner, expires_at) VALUES ('gone', NOW(6) + INTERVAL 1 HOUR)");
	outbox_fill(&e, e.queue, 0, 200, 100);
	relays[0] = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	(void) stop_relay(&relays[0]);
}

/* Two refused rows cannot be settled, so their keys stay taken, and their followers fill the room for followers. */
Test(relays, locked_keys_with_many_followers_stop_no_other_key)
{
	relmq__db stranger;
	relmq__error err;
	env_config(&e, "\"publisher\":{" SHORT_LEASE ",\"window\":2}");
	outbox_fill(&e, "nowhere", 100, 20, 2);
	env_session(&e, &stranger);
	cr_assert_eq(relmq__db_runf(&stranger, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(&stranger, NULL, &err, "UPDATE message_outbox SET last_error = 'mine'"), RELMQ_OK);
	relays[0] = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&relays[0], "another session has locked rows"));
	outbox_fill(&e, e.queue, 0, 10, 0);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 10);
	relmq__db_close(&stranger);
}
