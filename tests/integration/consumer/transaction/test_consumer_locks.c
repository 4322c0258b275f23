/* test_consumer_locks.c - locks of other sessions, and sessions that idled: neither is a message's fault. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "support/handlers/testexec.h"

enum {
	BRIEF_MS = 8000 /* less than a worker waits for a row */
};

#define SQL(statements) "{\"kind\":\"sql\",\"statements\":[" statements "]}"
#define EFFECT          "\"INSERT INTO effects (id) VALUES (:msg_id)\""

static env e;
static proc consumer;
static relmq__db person;
static char other[128]; /* a second work queue */

static void close_env(void)
{
	static const char *const ladder[] = { "", ".parked" };
	char name[160];
	proc_kill(&consumer);
	relmq__db_close(&person);
	for (size_t i = 0; other[0] != '\0' && i < sizeof(ladder) / sizeof(ladder[0]); i++) {
		(void) snprintf(name, sizeof(name), "%s%s", other, ladder[i]);
		env_delete_queue(&e, name);
	}
	consumer_close(&e);
}

TestSuite(locks, .fini = close_env, .timeout = 120);

static void person_runs(const char *sql)
{
	relmq__error err;
	cr_assert_eq(relmq__db_runf(&person, NULL, &err, "%s", sql), RELMQ_OK, "%s", err.text);
}

/* In a transaction that stays open, at the servers' default isolation level. */
static void person_locks(const char *sql)
{
	env_session(&e, &person);
	person_runs("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ");
	person_runs("START TRANSACTION");
	person_runs(sql);
}

/* --- locked rows ------------------------------------------------------------------------------- */

/* A rollback does not give an AUTO_INCREMENT value back, so the values that the handler has used count its tries. */
#define COUNT_TRY "\"INSERT INTO tries SELECT NULL FROM DUAL WHERE :msg_id = 'locked'\","

static int64_t tries(void)
{
	static int64_t own;
	env_sql(&e, "INSERT INTO tries VALUES (NULL)");
	return env_number(&e, "SELECT LAST_INSERT_ID()") - ++own;
}

/* NOWAIT fails as a lock wait does, only sooner. */
static void outlast_a_lock(bool others_go_through)
{
	enum { TRIES = 12 };
	int others = 0;
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1,\"batch_max\":1",
	        .queue = "\"max_attempts\":1",
	        .handler = SQL(COUNT_TRY "\"SELECT 1 FROM stock WHERE id = :msg_id FOR UPDATE NOWAIT\"," EFFECT) });
	env_sql(&e, "CREATE TABLE stock (id VARBINARY(20) PRIMARY KEY)");
	env_sql(&e, "CREATE TABLE tries (n SERIAL PRIMARY KEY)");
	env_sql(&e, "INSERT INTO stock VALUES ('locked')");
	person_locks("SELECT 1 FROM stock WHERE id = 'locked' FOR UPDATE");
	put(&e, e.queue, &(note){ .id = "locked" }, 1);
	consumer = consumer_start(&e, NULL);
	for (int64_t i = 0, seen = 0; (others_go_through ? i : seen) < TRIES; i++, seen = tries()) {
		EVENTUALLY(SOON_MS, tries() > seen || proc_said(&consumer, "is parked"));
		cr_assert_not(proc_said(&consumer, "is parked"), "after %d tries", (int) tries());
		if (others_go_through)
			put_numbered(&e, e.queue, ++others, 1, 1, NULL);
		EVENTUALLY(SOON_MS, effects(&e) == others);
	}
	person_runs("ROLLBACK");
	EVENTUALLY(SOON_MS, effects_of(&e, "locked") == 1);
	consumer_stop(&consumer);
	cr_expect_eq(proc_said_times(&consumer, "message locked waits for a lock"), 1);
}

Test(locks, a_long_lock_parks_no_message_that_is_alone)
{
	outlast_a_lock(false);
}

Test(locks, a_long_lock_parks_no_message_among_others)
{
	outlast_a_lock(true);
}

/* With a read time-out below the usual lock wait, which must not turn the lock into a lost session. */
Test(locks, a_locked_claim_of_an_external_handler_lets_others_pass)
{
	char handler[1024], sql[256];
	consumer_open(&e, &(setup){ 0 });
	exec_handler(&e, handler, sizeof(handler), "");
	e.settings.mysql.read_timeout_ms = 4000;
	consumer_config(&e, &(setup){ .consumer = "\"workers\":1", .queue = "\"max_attempts\":1", .handler = handler });
	(void) snprintf(
	    sql, sizeof(sql), "INSERT INTO message_inbox (consumer, msg_id) VALUES ('%s', 'm-000001')", e.queue);
	person_locks(sql);
	put_numbered(&e, e.queue, 1, 3, 3, NULL);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 2);
	person_runs("ROLLBACK");
	EVENTUALLY(SOON_MS, inbox_done(&e) == 3);
	consumer_stop(&consumer);
	cr_expect(proc_said(&consumer, "message m-000001 waits for a lock"));
}

/* --- locked gaps of message_deferred ------------------------------------------------------------- */

/* No row of the work queue can be given a time that is more than `seconds` ahead. Rows of their own bound the gap. */
static void lock_times_from(int seconds)
{
	char sql[400];
	env_sql(&e,
	    "INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload,"
	    " next_attempt_at) VALUES ('%s', 'from', 'from', '', '', '', NOW(6) + INTERVAL %d SECOND),"
	    " ('%s', 'to', 'to', '', '', '', NOW(6) + INTERVAL 9 DAY)",
	    e.queue, seconds, e.queue);
	(void) snprintf(sql, sizeof(sql),
	    "SELECT 1 FROM message_deferred FORCE INDEX (due) WHERE consumer = '%s'"
	    " AND next_attempt_at = NOW(6) + INTERVAL 1 DAY FOR UPDATE",
	    e.queue);
	person_locks(sql);
}

static int64_t attempts_of(const char *id)
{
	return env_number(&e, "SELECT SUM(attempts) FROM message_deferred WHERE msg_id = '%s'", id);
}

Test(locks, a_gap_in_the_way_of_one_key_stops_no_other_key)
{
	consumer_open(
	    &e, &(setup){ .tiers = "\"200ms\",\"1h\"", .queue = "\"on_retry\":\"hold_key\"", .logs_each = true });
	lock_times_from(1800);
	put(&e, e.queue, &(note){ .id = "bad", .key = "bad", .order = "retry" }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "message bad failed (attempt 2)"));
	put_numbered(&e, e.queue, 1, 10, 10, "until:2");
	EVENTUALLY(BRIEF_MS, effects(&e) == 10);
	cr_expect_eq(attempts_of("bad"), 1); /* it ran once */
	person_runs("ROLLBACK");
	EVENTUALLY(SOON_MS, attempts_of("bad") == 2); /* the retry is not lost */
	consumer_stop(&consumer);
	cr_expect_eq(proc_said_times(&consumer, "holds a lock in message_deferred"), 1);
}

Test(locks, a_gap_in_the_way_of_all_leases_stops_no_other_queue)
{
	consumer_open(&e, &(setup){ 0 });
	(void) snprintf(other, sizeof(other), "%s.other", e.queue);
	env_config(&e,
	    "\"consumer\":{\"lease\":\"10m\",\"queues\":["
	    "{\"queue\":\"%s\",\"on_retry\":\"hold_key\",\"handler\":" PLUGIN "},"
	    "{\"queue\":\"%s\",\"on_retry\":\"hold_key\",\"handler\":" PLUGIN "}]},"
	    "\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"200ms\"]},"
	    "{\"queue\":\"%s\",\"tiers\":[\"200ms\"]}]}",
	    e.queue, other, e.queue, other);
	cr_assert_eq(env_run(&e, NULL, DECLARE, NULL), 0);
	lock_times_from(300);
	put(&e, e.queue, &(note){ .id = "stuck", .key = "stuck", .order = "until:2" }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "message stuck failed (attempt 1)"));
	put_numbered(&e, other, 1, 10, 10, "until:3");
	EVENTUALLY(BRIEF_MS, effects(&e) == 10);
	cr_expect_eq(effects_of(&e, "stuck"), 0);
	person_runs("ROLLBACK");
	EVENTUALLY(SOON_MS, effects_of(&e, "stuck") == 1);
	consumer_stop(&consumer);
}

Test(locks, a_gap_stops_no_worker)
{
	consumer_open(&e,
	    &(setup){
	        .tiers = "\"1h\"", .consumer = "\"workers\":1,\"batch_max\":1", .queue = "\"on_retry\":\"hold_key\"" });
	lock_times_from(1800);
	put(&e, e.queue, &(note){ .id = "bad", .key = "bad", .order = "retry" }, 1);
	put_numbered(&e, e.queue, 1, 10, 10, NULL);
	consumer = consumer_start(&e, NULL);
	consumer_consumes(&consumer);
	EVENTUALLY(BRIEF_MS, effects(&e) == 10);
	person_runs("ROLLBACK");
	EVENTUALLY(SOON_MS, attempts_of("bad") == 1);
	consumer_stop(&consumer);
}

/* --- idle sessions ----------------------------------------------------------------------------- */

Test(locks, a_session_that_idled_is_opened_anew_without_a_word)
{
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1",
	        .handler = SQL("\"INSERT INTO effects (id, attempt) VALUES (:payload.id, CONNECTION_ID())\"") });
	put(&e, e.queue, &(note){ .id = "json", .body = amqp_cstring_bytes("{\"id\":1}") }, 1);
	consumer = consumer_start(&e, "agreement.round_ms=60000,db.idle_ms=3000");
	EVENTUALLY(SOON_MS, effects(&e) == 1);
	EVENTUALLY(SOON_MS,
	    env_number(
	        &e, "SELECT COUNT(*) FROM information_schema.processlist p JOIN effects f ON f.attempt = p.id") == 0);
	put(&e, e.queue, &(note){ .id = "no json" }, 1);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "is parked"));
	consumer_stop(&consumer);
	cr_expect_not(proc_said(&consumer, "trying again"));
	cr_expect_not(proc_said(&consumer, "is back after"));
}
