/* test_publisher_outage.c - the servers die while the relay works. Each restart takes seconds, so a test proves
 * several things about one run. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/fakes/testgate.h"
#include "support/outbox/testrelay.h"

enum { LOAD_MS = 60000, SURVIVORS = 100 };

RELAY_SUITE(outage, 300, "\"lease\":\"2s\"");

static int lines_with(const char *text)
{
	int lines = 0;
	char *log = proc_log(&relay);
	for (char *at = log; (at = strstr(at, text)) != NULL; at++)
		lines++;
	free(log);
	return lines;
}

static void expect_uncharged(void)
{
	char *log = proc_log(&relay);
	cr_expect_not_null(strstr(log, " 0 refused, 0 abandoned"), "%s", log);
	free(log);
}

/* --- a load that keeps flowing ---------------------------------------------------------------- */

/* Rows are written all the time, so that every fault hits a busy relay. During an outage a bounded number waits. */
typedef struct feeder {
	pthread_t thread;
	env own; /* the test's settings and names, with a session for the thread */
	int least;
	atomic_bool enough; /* stop once `least` rows are written */
	atomic_int rows;    /* written */
} feeder;

enum { FEED_ROWS = 100, FEED_PAUSE_MS = 50, BACKLOG_MAX = 3000, FEED_KEYS = 500 };

static void *feed(void *arg)
{
	feeder *f = arg;
	while (f->rows < f->least || !atomic_load(&f->enough)) {
		if (outbox_rows(&f->own) < BACKLOG_MAX) {
			outbox_fill(&f->own, e.queue, f->rows, FEED_ROWS, FEED_KEYS);
			f->rows += FEED_ROWS;
		}
		pause_ms(FEED_PAUSE_MS);
	}
	relmq__db_close(&f->own.db);
	return NULL;
}

static void start_feeding(feeder *f, int least)
{
	f->least = least;
	f->own = e;
	env_session(&e, &f->own.db);
	cr_assert_eq(pthread_create(&f->thread, NULL, feed, f), 0);
}

/* Rows written by now are sent, and the flow goes on. */
static void await_flow(feeder *f)
{
	int rows = atomic_load(&f->rows);
	EVENTUALLY(LOAD_MS, env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE msg_id < 'm-%06d'", rows) == 0);
}

/* --- the broker --------------------------------------------------------------------------------- */

static char *classic(void)
{
	static char name[96];
	(void) snprintf(name, sizeof(name), "%s.classic", e.name);
	return name;
}

static void publish_survivors(void)
{
	cr_assert_not_null(amqp_queue_declare(
	    e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(classic()), 0, 1, 0, 0, amqp_empty_table));
	outbox_fill(&e, classic(), 500000, SURVIVORS, 0);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
}

static void expect_survivors(void)
{
	arrived survivors = { 0 };
	queue_take(&e, classic(), &survivors);
	arrived_check(&survivors, 500000, SURVIVORS, 1, 1);
	arrived_free(&survivors);
	env_delete_queue(&e, classic());
}

/* The broker is restarted inside its process, which is quick, then as a whole, and then killed. */
static void strike(int blow)
{
	if (blow <= 2) {
		cr_assert_eq(env_ctl("stop_app"), 0);
		cr_assert_eq(env_ctl("start_app"), 0);
		return;
	}
	env_stack(blow == 3 ? "restart-broker" : "kill-broker");
	env_stack("start-broker");
}

/* Restarted three times and killed once in a run of 20,000 rows. Tags start anew with each connection; a message in a
 * durable queue is there after a restart; a write to a dead socket does not kill the relay; and of an outage there is
 * one line at its start and one at its end. */
Test(outage, the_broker_is_restarted_three_times_and_killed_once)
{
	enum { ROWS = 20000, BLOWS = 4 };
	feeder f = { .least = 0 };
	relay = relay_start(&e, NULL);
	publish_survivors();
	start_feeding(&f, ROWS);
	for (int i = 1; i <= BLOWS; i++) {
		await_flow(&f);
		strike(i);
		EVENTUALLY(LOAD_MS, lines_with("is back after") == i);
	}
	await_flow(&f);
	atomic_store(&f.enough, true);
	(void) pthread_join(f.thread, NULL);
	EVENTUALLY(LOAD_MS, outbox_rows(&e) == 0);
	cr_assert(proc_running(&relay));
	expect_stopped(SOON_MS);
	expect_uncharged();
	env_reopen_mq(&e);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, f.rows, 1, BLOWS + 1);
	arrived_in_order(&got);
	expect_survivors();
}

/* --- the database -------------------------------------------------------------------------------- */

Test(outage, the_database_is_restarted_and_killed)
{
	enum { ROWS = 12000 };
	outbox_fill(&e, e.queue, 0, ROWS, 500);
	relay = relay_start(&e, NULL);
	const char *const blows[] = { "restart-db", "kill-db" };
	for (int i = 0; i < 2; i++) {
		EVENTUALLY(LOAD_MS, outbox_rows(&e) <= ROWS - (i + 1) * ROWS / 3);
		env_stack(blows[i]);
		env_stack("start-db");
		env_reopen_db(&e);
		EVENTUALLY(LOAD_MS, lines_with("the database is back") == i + 1);
	}
	EVENTUALLY(LOAD_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	expect_uncharged();
	cr_expect_leq(lines_with("trying again"), 6, "a line an attempt");
	queue_take(&e, e.queue, &got);
	/* The relay remembers confirmed rows that it could not delete, and does not send them again while its lease
	 * lasts. Otherwise each fault may cause one more copy. */
	arrived_check(&got, 0, ROWS, 1, 3);
	arrived_in_order(&got);
}

/* Confirmed rows that cannot be deleted: an outage too, and no reason to send them again. */
Test(outage, a_right_that_is_revoked_stops_the_relay_and_repeats_nothing, GATE)
{
	char sql[512];
	char user[128];
	(void) snprintf(user, sizeof(user), "%s_u", e.name);
	(void) snprintf(sql, sizeof(sql), "CREATE USER '%s'@'%%' IDENTIFIED BY '%s'", user, e.settings.mysql.password);
	admin_sql(&e, sql);
	(void) snprintf(sql, sizeof(sql), "GRANT SELECT, INSERT, UPDATE ON %s.* TO '%s'@'%%'", e.name, user);
	admin_sql(&e, sql);
	static const char *const deleted[] = { "outbox_relay", "outbox_lease", "relmq_process", "relmq_loss",
		"message_outbox" };
	for (size_t i = 0; i < sizeof(deleted) / sizeof(deleted[0]); i++) {
		(void) snprintf(sql, sizeof(sql), "GRANT DELETE ON %s.%s TO '%s'@'%%'", e.name, deleted[i], user);
		admin_sql(&e, sql);
	}
	char *usual_user = e.settings.mysql.user;
	e.settings.mysql.user = user;
	env_config(&e, "\"publisher\":{\"lease\":\"30s\",\"window\":100}");
	e.settings.mysql.user = usual_user;
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&relay, "owns 16"));
	(void) snprintf(sql, sizeof(sql), "REVOKE DELETE ON %s.message_outbox FROM '%s'@'%%'", e.name, user);
	admin_sql(&e, sql);
	outbox_fill(&e, e.queue, 0, 1000, 0);
	EVENTUALLY(SOON_MS, proc_said(&relay, "DELETE command denied"));
	for (int64_t end = now_ms() + 2000; now_ms() < end;)
		pause_ms(50);
	int64_t sent = env_ready(&e, e.queue);
	cr_expect_leq(sent, 200, "%lld messages, a window is 100", (long long) sent);
	cr_expect_leq(lines_with("command denied"), 1, "a line an attempt");
	(void) snprintf(sql, sizeof(sql), "GRANT DELETE ON %s.* TO '%s'@'%%'", e.name, user);
	admin_sql(&e, sql);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 1000, 1, 1);
	(void) snprintf(sql, sizeof(sql), "DROP USER '%s'@'%%'", user);
	admin_sql(&e, sql);
}

/* The server runs a DELETE or renews a lease, but its answer is lost. The relay sends nothing again. */
Test(outage, answers_of_the_database_that_are_lost, GATE)
{
	enum { ROWS = 6000, CUTS = 12 };
	gate door;
	gate_start(&door, e.settings.mysql.port);
	gate_set(&door, true);
	int64_t port = e.settings.mysql.port;
	e.settings.mysql.port = door.port;
	env_config(&e, "\"publisher\":{\"lease\":\"30s\",\"window\":100}");
	e.settings.mysql.port = port;
	outbox_fill(&e, e.queue, 0, ROWS, 500);
	relay = relay_start(&e, NULL);
	for (int i = 1; i <= CUTS; i++) {
		EVENTUALLY(LOAD_MS, outbox_rows(&e) <= ROWS - i * ROWS / (CUTS + 2));
		gate_misbehave(&door, GATE_CUT);
		EVENTUALLY(SOON_MS, atomic_load(&door.fault) == GATE_FAIR);
	}
	EVENTUALLY(LOAD_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	expect_uncharged();
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, ROWS, 1, 1);
	gate_stop(&door);
}

/* The server refuses connections for a while (error 1226, like 1040 and others), and the relay waits. */
Test(outage, a_database_that_has_no_room)
{
	char sql[512];
	char user[128];
	relmq__db other;
	(void) snprintf(user, sizeof(user), "%s_u", e.name);
	(void) snprintf(sql, sizeof(sql), "CREATE USER '%s'@'%%' IDENTIFIED BY '%s' WITH MAX_USER_CONNECTIONS 1", user,
	    e.settings.mysql.password);
	admin_sql(&e, sql);
	(void) snprintf(sql, sizeof(sql), "GRANT ALL ON %s.* TO '%s'@'%%'", e.name, user);
	admin_sql(&e, sql);
	char *usual_user = e.settings.mysql.user;
	e.settings.mysql.user = user;
	env_config(&e, "\"publisher\":{\"lease\":\"2s\"}");
	env_session(&e, &other);
	e.settings.mysql.user = usual_user;
	outbox_fill(&e, e.queue, 0, 100, 0);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&relay, "error 1226"));
	cr_expect_eq(env_ready(&e, e.queue), 0);
	relmq__db_close(&other);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	expect_uncharged();
	(void) snprintf(sql, sizeof(sql), "DROP USER '%s'@'%%'", user);
	admin_sql(&e, sql);
}
