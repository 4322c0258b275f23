/* test_partitions_faults.c - kills, frozen routers, and partitions that are full or gone. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "rig.h"
#include "support/consumer/testhold.h"
#include "support/outbox/testoutbox.h"

TestSuite(faults, .init = rig_open, .fini = rig_close, .timeout = 300);

/* Does what another process does to begin a resize. Its report keeps the others from calling the resize off. */
static void another_process_wants(int partitions)
{
	env_sql(&e,
	    "INSERT INTO relmq_consumer VALUES ('other', '%s', '{\"partitions\":{\"wanted\":%d}}', NOW(),"
	    " NOW() + INTERVAL 1 HOUR)",
	    e.queue, partitions);
}

static void restart_with(proc *p, int partitions, const char *fail)
{
	consumer_stop(p);
	*p = start(partitions, fail);
}

Test(faults, a_kill_of_the_router_loses_nothing)
{
	static const char *const points[] = { "router.sent=kill@3", "router.confirmed=kill@30", "router.fenced=kill@30",
		"consumer.before_ack=kill@5" };
	proc p = start_with_all(3, NULL);
	consumer_stop(&p);
	for (int i = 0; i < 4; i++) {
		put_numbered(&e, e.queue, 100 * i, 100, 10, NULL);
		p = start(3, points[i]);
		cr_assert_eq(proc_wait(&p, SOON_MS), 128 + SIGKILL, "%s", points[i]);
	}
	p = start(3, NULL);
	all_done(400);
	consumer_stop(&p);
}

Test(faults, another_process_ends_a_resize_after_a_kill_at_any_step)
{
	static const char *const points[] = { "resize.begun=kill", "resize.marker_reached=kill", "resize.answered=kill",
		"resize.ending=kill" };
	static const int numbers[] = { 5, 2, 4, 1 };
	base.consumer = "\"prefetch\":10,";
	proc p = start_with_all(3, NULL);
	for (int i = 0; i < 4; i++) {
		put_numbered(&e, e.queue, 200 * i, 100, 20, "sleep:10");
		EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 0);
		consumer_stop(&p);
		put_numbered(&e, e.queue, 200 * i + 100, 100, 20, NULL);
		p = start(numbers[i], points[i]);
		cr_assert_eq(proc_wait(&p, SOON_MS), 128 + SIGKILL, "%s", points[i]);
		p = start(numbers[i], NULL);
		EVENTUALLY(SOON_MS, layout_is(numbers[i], numbers[i]));
		all_done(200 * i + 200);
	}
	consumer_stop(&p);
}

Test(faults, a_kill_while_a_partition_is_released_loses_nothing)
{
	proc first = start_with_all(2, "partition.releasing=kill");
	put_numbered(&e, e.queue, 0, 400, 20, "sleep:5");
	proc second = start(2, NULL);
	cr_assert_eq(proc_wait(&first, SOON_MS), 128 + SIGKILL);
	all_done(400);
	consumer_stop(&second);
}

/* The copy may be behind the marker, so the router must send the message again by the new layout. */
Test(faults, a_confirm_that_a_resize_overtakes_counts_for_nothing, QUICK)
{
	hold h = hold_at(&e, "router.confirmed", 1);
	proc p = start_with_all(2, h.fail);
	put_numbered(&e, e.queue, 0, 10, 1, NULL);
	EVENTUALLY(SOON_MS, hold_reached(&h));
	another_process_wants(1);
	env_sql(&e, "UPDATE relmq_layout SET wanted = 1");
	hold_end(&h);
	all_done(10);
	cr_expect(layout_is(1, 1));
	consumer_stop(&p);
	cr_expect_eq(consumer_total(&p, "duplicates"), 1);
}

Test(faults, a_resize_that_is_called_off_ends_its_epoch, GATE)
{
	base.consumer = "\"prefetch\":4,";
	proc p = start_with_all(2, NULL);
	put_numbered(&e, e.queue, 0, 40, 1, "pause");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 0 && ready_in_partitions(2) >= 36);
	restart_with(&p, 4, NULL);
	EVENTUALLY(SOON_MS, layout_is(2, 4) && env_number(&e, "SELECT BIT_COUNT(drained) FROM relmq_layout") == 1);
	restart_with(&p, 2, NULL);
	EVENTUALLY(SOON_MS, layout_is(2, 2));
	cr_expect_eq(env_number(&e, "SELECT epoch = 2 AND drained = 0 AND highest = 4 FROM relmq_layout"), 1);
	put_numbered(&e, e.queue, 40, 40, 8, NULL);
	end_the_pause();
	all_done(80);
	consumer_stop(&p);
}

Test(faults, restarts_during_a_resize_use_up_no_deliveries_of_the_work_queue)
{
	char *status;
	base.consumer = "\"prefetch\":4,";
	proc p = start_with_all(2, NULL);
	put_numbered(&e, e.queue, 0, 8, 1, "pause");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 0 && ready_in_partitions(2) == 4);
	restart_with(&p, 4, NULL);
	EVENTUALLY(SOON_MS, layout_is(2, 4));
	consumer_stop(&p);
	put_numbered(&e, e.queue, 8, 10, 5, NULL);
	for (int partitions = 1; partitions <= 3; partitions += 2) { /* also a process that has no such key */
		p = start(partitions == 1 ? 0 : partitions, NULL);
		EVENTUALLY(SOON_MS, layout_is(2, partitions) && reports(&p, "subscribed") >= 2);
		cr_expect_eq(env_ready(&e, e.queue), 10);
		if (partitions == 1)
			consumer_stop(&p);
	}
	(void) env_run(&e, &status, "relmq", (char *[]){ "status", NULL });
	cr_expect(
	    strstr(status, "resizing from 2 to 3") != NULL && strstr(status, "no-consumer") == NULL, "%s", status);
	free(status);
	end_the_pause();
	all_done(18);
	cr_expect(layout_is(3, 3));
	consumer_stop(&p);
}

Test(faults, a_process_that_knows_no_partitions_brings_the_queue_back_to_one)
{
	proc p = start_with_all(2, NULL);
	another_process_wants(0);
	EVENTUALLY(SOON_MS, layout_is(1, 1) && proc_said(&p, "works without partitions while process"));
	put_numbered(&e, e.queue, 0, 50, 5, NULL);
	all_done(50);
	env_sql(&e, "DELETE FROM relmq_consumer WHERE id = 'other'");
	put_numbered(&e, e.queue, 50, 500, 5, "sleep:5");
	all_done(550);
	EVENTUALLY(SOON_MS, layout_is(2, 2));
	consumer_stop(&p);
}

Test(faults, a_full_partition_makes_messages_wait_and_parks_none, GATE)
{
	char policy[300];
	base.consumer = "\"prefetch\":20,";
	proc p = start_with_all(2, NULL);
	(void) snprintf(policy, sizeof(policy), "set_policy --apply-to queues test.%s '^%s.p' '{\"max-length\":10}'",
	    e.name, e.queue);
	cr_assert_eq(env_ctl(policy), 0);
	restart_with(&p, 2, NULL);
	put_numbered(&e, e.queue, 0, 300, 30, "pause");
	EVENTUALLY(SOON_MS, reports(&p, "refusing") > 0 && proc_said(&p, "takes no messages: it is full"));
	end_the_pause();
	all_done(300);
	EVENTUALLY(SOON_MS, reports(&p, "refusing") == 0);
	consumer_stop(&p);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
}

Test(faults, the_router_asks_a_full_partition_over_a_new_connection, GATE)
{
	char policy[300], fail[500];
	hold h = hold_at(&e, "router.replacing", 1);
	(void) snprintf(fail, sizeof(fail), "%s,router.nacks_ms=500", h.fail);
	base.consumer = "\"prefetch\":20,";
	proc p = start_with_all(2, fail);
	(void) snprintf(policy, sizeof(policy), "set_policy --apply-to queues test.%s '^%s.p' '{\"max-length\":10}'",
	    e.name, e.queue);
	cr_assert_eq(env_ctl(policy), 0);
	put_numbered(&e, e.queue, 0, 300, 30, "pause");
	EVENTUALLY(SOON_MS, hold_reached(&h));
	hold_end(&h);
	(void) snprintf(policy, sizeof(policy), "clear_policy test.%s", e.name);
	cr_assert_eq(env_ctl(policy), 0);
	EVENTUALLY(SOON_MS, ready_in_partitions(2) == 300 - 2 * 20);
	end_the_pause();
	all_done(300);
	consumer_stop(&p);
}

Test(faults, a_deleted_partition_is_declared_again, QUICK)
{
	proc p = start_with_all(2, NULL);
	env_delete_queue(&e, partition(1));
	EVENTUALLY(SOON_MS, reports(&p, "subscribed") == 1);
	put_numbered(&e, e.queue, 0, 100, 20, NULL);
	all_done(100);
	EVENTUALLY(
	    SOON_MS, env_number(&e, "SELECT COUNT(*) FROM relmq_consumer WHERE report LIKE '%%they are lost%%'"));
	consumer_stop(&p);
}

/* RabbitMQ 3.10 may then attach the old consumer to the new queue, and count messages as delivered that never come. */
Test(faults, a_partition_is_declared_again_before_its_consumer_is_cancelled)
{
	base.consumer = "\"renew_after\":\"2s\",";
	proc p = start_with_all(2, NULL);
	env_delete_queue(&e, partition(1));
	put_numbered(&e, e.queue, 0, 100, 20, NULL);
	all_done(100);
	consumer_stop(&p);
}

Test(faults, a_message_that_is_too_large_for_the_broker_now_is_parked, GATE)
{
	static char body[8192];
	proc p = start_with_all(2, NULL);
	consumer_stop(&p);
	put(&e, e.queue, &(note){ .id = "large", .key = "k-0", .body = { sizeof(body), body } }, 1);
	put_numbered(&e, e.queue, 0, 20, 4, NULL);
	env_message_limit(4096);
	p = start(2, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	env_message_limit(0);
	all_done(20);
	consumer_stop(&p);
	EVENTUALLY(SOON_MS, proc_said(&p, "cannot be sent to its partition"));
}

Test(faults, an_alarm_is_reported_and_a_stop_does_not_wait_for_it)
{
	proc p = start_with_all(2, "router.sent=delay:200");
	put_numbered(&e, e.queue, 0, 100, 1, NULL);
	env_alarm(true);
	EVENTUALLY(
	    SOON_MS, env_number(&e, "SELECT COUNT(*) FROM relmq_consumer WHERE report LIKE '%%blocks the router%%'"));
	consumer_stop(&p);
	env_alarm(false);
	p = start(2, NULL);
	all_done(100);
	consumer_stop(&p);
}

static void on_account(const char *before, const char *after)
{
	char sql[256];
	(void) snprintf(sql, sizeof(sql), "%s '%.32s'@'%%' %s", before, e.name, after);
	admin_sql(&e, sql);
}

static proc start_with_own_account(int partitions, const char *fail)
{
	char text[128];
	const relmq__mysql_settings ordinary = e.settings.mysql;
	(void) snprintf(text, sizeof(text), "IDENTIFIED BY '%s'", ordinary.password);
	on_account("CREATE USER", text);
	(void) snprintf(text, sizeof(text), "GRANT ALL ON %s.* TO", e.name);
	on_account(text, "");
	(void) snprintf(text, sizeof(text), "%.32s", e.name);
	e.settings.mysql.user = text;
	proc p = start_with_all(partitions, fail);
	e.settings.mysql = ordinary;
	return p;
}

static void lock_out_own_account(void)
{
	char user[33];
	relmq__db db;
	relmq__error err;
	relmq__mysql_settings own = e.settings.mysql;
	(void) snprintf(user, sizeof(user), "%.32s", e.name);
	own.user = user;
	cr_assert_eq(relmq__db_open_any(&db, &own, 5, false, &err), RELMQ_OK, "%s", err.text);
	on_account("ALTER USER", "ACCOUNT LOCK");
	const char *next = "SELECT MIN(id) FROM information_schema.processlist WHERE id <> CONNECTION_ID()"
	                   " AND command <> 'Killed'"; /* an account sees only its own sessions */
	for (int64_t id; relmq__db_number(&db, 0, &id, &err, "%s", next) == RELMQ_OK && id != 0;)
		(void) relmq__db_runf(&db, NULL, NULL, "KILL %lld", (long long) id);
	relmq__db_close(&db);
}

Test(faults, a_process_without_its_database_leaves_the_queue_and_its_partitions)
{
	proc cut_off = start_with_own_account(2, "receiver.leave_ms=200"), other = start(2, NULL);
	put_numbered(&e, e.queue, 0, 100, 10, NULL);
	all_done(100);
	EVENTUALLY(SOON_MS, reports(&other, "subscribed") == 2 && reports(&cut_off, "active") >= 1);
	lock_out_own_account();
	put_numbered(&e, e.queue, 100, 100, 10, NULL);
	all_done(200);
	consumer_stop(&other);
	on_account("ALTER USER", "ACCOUNT UNLOCK");
	put_numbered(&e, e.queue, 200, 100, 10, NULL);
	all_done(300);
	consumer_stop(&cut_off);
	on_account("DROP USER", "");
	cr_expect(proc_said(&cut_off, "leaves its queues to the other processes"));
}

static int64_t sessions(void)
{
	return env_number(
	    &e, "SELECT COUNT(*) FROM information_schema.processlist WHERE db = DATABASE() AND id <> CONNECTION_ID()");
}

Test(faults, only_partitions_cost_a_session_and_it_comes_back)
{
	char *id;
	proc p = start(0, NULL);
	put_numbered(&e, e.queue, 0, 10, 2, NULL);
	all_done(10);
	/* Four workers, the key scheduler and the reporter. */
	EVENTUALLY(SOON_MS, reports(&p, "owned") == 0 && sessions() == 6);
	consumer_stop(&p);
	p = start_with_all(2, NULL);
	EVENTUALLY(SOON_MS, sessions() == 7);
	put_numbered(&e, e.queue, 10, 500, 2, NULL);
	for (int i = 0; i < 7; i++) {
		id = env_text(&e,
		    "SELECT MIN(id) FROM information_schema.processlist WHERE db = DATABASE() AND id <> CONNECTION_ID()"
		    " AND command <> 'Killed' HAVING COUNT(*) > 0");
		if (id[0] != '\0')
			(void) relmq__db_runf(&e.db, NULL, NULL, "KILL %s", id);
		free(id);
	}
	all_done(510);
	consumer_stop(&p);
}
