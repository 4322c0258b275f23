/* test_to_quorum.c - migrate-to-quorum.sh: a classic queue becomes a quorum queue while applications
 * write, the relay publishes and a consumer works, and while the script is killed again and again. Nothing
 * is lost, and nothing leaves its order. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "support/consumer/testconsumer.h"
#include "support/env/testscript.h"
#include "support/outbox/testoutbox.h"

enum { KEYS = 20, RUNS_MAX = 12, KILLED = 128 + 9 };

static env e;
static char through[700];

/* A queue whose dead letters go to the work queue. */
static char feeder[200];

static void close_env(void)
{
	free(output);
	env_reopen_db(&e); /* rabbitmqctl outlasts the idle timeouts of both servers */
	env_reopen_mq(&e);
	if (feeder[0] != '\0')
		env_delete_queue(&e, feeder);
	consumer_close(&e);
}

/* A test runs the script up to five times, and each run has its own limit of 100 s. */
TestSuite(to_quorum, .fini = close_env, .timeout = 600);

static void declare_classic(void)
{
	cr_assert_not_null(
	    amqp_queue_declare(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue), 0, 1, 0, 0, amqp_empty_table));
}

/* Its messages expire after `delay_ms`. */
static void declare_feeder(int delay_ms, const char *strategy)
{
	(void) snprintf(feeder, sizeof(feeder), "%s.feeder", e.queue);
	env_declare(&e, feeder, NULL);
	ctl("set_policy test.%s '^%s$' '{\"message-ttl\":%d,\"dead-letter-strategy\":\"%s\","
	    "\"overflow\":\"reject-publish\",\"dead-letter-exchange\":\"\",\"dead-letter-routing-key\":\"%s\"}'",
	    e.name, feeder, delay_ms, strategy, e.queue);
	env_reopen_mq(&e);
}

static void kill_behind(const char *commands)
{
	char folder[300];
	(void) snprintf(folder, sizeof(folder), "%s/%s.kills", e.dir, e.name);
	(void) mkdir(folder, 0755);
	(void) snprintf(
	    through, sizeof(through), "%s/tests/support/fakes/killctl.sh %s %s", RELMQ_SOURCE_DIR, folder, commands);
	script_through = through;
}

/* Runs the script until it finishes. Returns how often it was killed after one of these commands. */
static int migrate(const char *deadly, const char *arguments)
{
	int kills = 0, status = KILLED;
	kill_behind(deadly);
	for (; status == KILLED && kills < RUNS_MAX; kills += status == KILLED)
		status = script("migrate-to-quorum.sh", "%s %s", arguments, e.queue);
	cr_assert_eq(status, 0, "exit status %d:\n%s", status, output);
	expect("%s: is a quorum queue now", e.queue);
	return kills;
}

/* relmq parked would refuse a queue with other arguments. */
static void is_as_declared(void)
{
	char *said;
	env_reopen_mq(&e);
	cr_assert_eq(env_run(&e, &said, DECLARE, NULL), 0, "%s", said);
	free(said);
}

/* --- an application ---------------------------------------------------------------------------- */

typedef struct writer {
	pthread_t thread;
	relmq__db db;
	atomic_bool stop;
	atomic_int written;
	relmq_code failed;
} writer;

static void *write_rows(void *arg)
{
	writer *w = arg;
	relmq__error err;
	for (int n = 0; !w->stop && w->failed == RELMQ_OK; n++, pause_ms(2)) {
		/* every tenth by an exchange, to which the queue is bound */
		bool bound = n % 10 == 0;
		w->failed = relmq__db_runf(&w->db, NULL, &err,
		    "INSERT INTO message_outbox (msg_id, business_key, exchange, routing_key, payload)"
		    " VALUES ('m-%06d', 'k-%d', '%s', '%s', 'x')",
		    n, n % KEYS, bound ? "amq.direct" : "", bound ? e.name : e.queue);
		w->written = n + 1;
	}
	return NULL;
}

static void add_account(void)
{
	ctl("add_user %s %s", e.name, e.settings.rabbitmq.password);
	ctl("set_permissions %s '^$' '^amq\\.(default|direct)$' '^$'", e.name);
}

/* The relay has an account of its own. */
static proc start_relay(void)
{
	relmq__rabbitmq_settings *r = &e.settings.rabbitmq;
	char *user = r->user;
	add_account();
	r->user = e.name;
	env_config(&e, "\"publisher\":{\"lease\":\"2s\",\"breaker_pause\":\"200ms\"}");
	proc relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_owned(&e) == 16);
	r->user = user;
	return relay;
}

/* The consumer has the configuration `s`. Returns the number of messages. */
static int migrate_at_work(const setup *s, int kills_due, const char *options)
{
	static writer w;
	cr_assert_not_null(amqp_queue_bind(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue),
	    amqp_cstring_bytes("amq.direct"), amqp_cstring_bytes(e.name), amqp_empty_table));
	proc relay = start_relay();
	consumer_config(&e, s);
	proc consumer = consumer_start(&e, NULL);
	consumer_consumes(&consumer);
	env_session(&e, &w.db);
	cr_assert_eq(pthread_create(&w.thread, NULL, write_rows, &w), 0);
	EVENTUALLY(SOON_MS, w.written > 500);

	char arguments[100];
	(void) snprintf(arguments, sizeof(arguments), "--publisher %s %s", e.name, options);
	/* eval brings definitions into RabbitMQ 4.0, and counts the messages of a quorum queue. */
	int kills = migrate("set_permissions,delete_queue,import_definitions,eval", arguments);
	cr_assert_eq(kills, kills_due, "killed %d times:\n%s", kills, output);

	env_reopen_db(&e);
	int64_t before = effects(&e);
	EVENTUALLY(SOON_MS, effects(&e) > before + 100); /* writer, relay and consumer go on */
	w.stop = true;
	(void) pthread_join(w.thread, NULL);
	relmq__db_close(&w.db);
	cr_assert_eq(w.failed, RELMQ_OK);
	/* The backlog grows with the time that the migration took, so the deadline is for each advance. */
	for (int64_t done; (done = effects(&e)) < w.written;)
		EVENTUALLY(SOON_MS, effects(&e) > done);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_assert_eq(proc_stop(&relay, SOON_MS), 0);
	consumer_stop(&consumer);
	return w.written;
}

Test(to_quorum, while_all_are_at_work_and_it_is_killed)
{
	const setup undeclared = { .undeclared = true };
	consumer_open(&e, &undeclared);
	declare_classic();
	env_declare(&e, parked(&e), NULL);
	effects_are(&e, 0, migrate_at_work(&undeclared, 4, ""));
	effects_in_order(&e);
	is_as_declared();
}

static const setup all = { .queue = "\"consumers\":\"all\"" };

Test(to_quorum, to_all_consumers_while_all_are_at_work_and_it_is_killed)
{
	consumer_open(&e, &(setup){ 0 });
	effects_are(&e, 0, migrate_at_work(&all, 5, "--consumers all"));
	is_as_declared();
}

/* The broker deletes a quorum queue whatever it holds, so only the script's count protects the messages. */
Test(to_quorum, back_to_one_consumer_with_a_backlog_and_dead_letters_to_come)
{
	arrived got = { 0 };
	consumer_open(&e, &(setup){ .queue = all.queue });
	declare_feeder(8000, "at-least-once");
	put_numbered(&e, e.queue, 0, 300, 1, NULL);
	script_does("migrate-to-quorum.sh", "--stopped --consumers all %s", e.queue);
	cr_assert_eq(lines(), 1, "nothing was changed: %s", output);
	kill_behind("set_global_parameter");
	cr_assert_eq(
	    script("migrate-to-quorum.sh", "--stopped --move --consumers one %s", e.queue), KILLED, "%s", output);
	cr_assert_eq(script("migrate-to-quorum.sh", "--stopped --consumers all %s", e.queue), 2, "%s", output);
	expect("has begun with other --consumers");
	env_reopen_mq(&e);
	put_numbered(&e, feeder, 300, 20, 1, NULL);
	(void) migrate("delete_queue", "--stopped --consumers one");
	consumer_config(&e, &(setup){ 0 });
	is_as_declared();
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 320, 1, 1);
	arrived_in_order(&got);
	arrived_free(&got);
}

/* The wrapper stands for a publisher that nobody has stopped. */
Test(to_quorum, a_message_that_is_deleted_with_its_queue_is_not_kept_quiet)
{
	consumer_open(&e, &(setup){ 0 });
	(void) snprintf(through, sizeof(through), "%s/tests/support/fakes/latectl.sh %s", RELMQ_SOURCE_DIR, e.queue);
	script_through = through;
	cr_assert_eq(script("migrate-to-quorum.sh", "--stopped --consumers all %s", e.queue), 2, "%s", output);
	expect("%s is replaced, but 1 message(s) were deleted with it", e.queue);
}

/* Without a consumer the messages wait in another queue, and come back in order. */
Test(to_quorum, a_queue_without_a_consumer)
{
	arrived got = { 0 };
	consumer_open(&e, &(setup){ .undeclared = true });
	declare_classic();
	put_numbered(&e, e.queue, 0, 3000, 1, NULL);
	cr_assert_eq(script("migrate-to-quorum.sh", "%s", e.queue), 2, "%s", output);
	expect("who publishes to %s?", e.queue);
	int kills = migrate("set_parameter", "--stopped --move");
	cr_assert_eq(kills, 2, "killed %d times:\n%s", kills, output);
	is_as_declared();
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 3000, 1, 1);
	arrived_in_order(&got);
	arrived_free(&got);
}

/* After a kill and --cancel the queue is unchanged, and its publisher may write again. No second migration with that
 * account can begin meanwhile: it would save the reduced rights as the original ones. */
Test(to_quorum, given_up)
{
	consumer_open(&e, &(setup){ .undeclared = true });
	declare_classic();
	put_numbered(&e, e.queue, 0, 3, 1, NULL);
	add_account();
	kill_behind("close_all_user_connections");
	cr_assert_eq(script("migrate-to-quorum.sh", "--publisher %s %s", e.name, e.queue), KILLED, "%s", output);
	cr_assert_not_null(amqp_queue_declare(
	    e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(parked(&e)), 0, 1, 0, 0, amqp_empty_table));
	cr_assert_eq(script("migrate-to-quorum.sh", "--publisher %s %s", e.name, parked(&e)), 2, "%s", output);
	expect("%s may not write", e.name);
	script_does("migrate-to-quorum.sh", "--cancel %s", e.queue);
	env_reopen_mq(&e);
	char *user = e.settings.rabbitmq.user;
	e.settings.rabbitmq.user = e.name;
	put_numbered(&e, e.queue, 3, 1, 1, NULL);
	e.settings.rabbitmq.user = user;
	cr_assert_eq(env_ready(&e, e.queue), 4);
}

static void tell_feeder(const char *what)
{
	ctl("eval 'sys:%s(list_to_atom(\"%%2F_%s\")).'", what, feeder);
}

/* list_queues says "running" and repeats an old count for a quorum queue that does not answer. */
Test(to_quorum, a_silent_queue_is_not_taken_for_empty)
{
	consumer_open(&e, &(setup){ .undeclared = true });
	declare_classic();
	declare_feeder(3600 * 1000, "at-most-once");
	put_numbered(&e, feeder, 0, 7, 1, NULL);
	tell_feeder("suspend");
	int status = script("migrate-to-quorum.sh", "--stopped %s", e.queue);
	tell_feeder("resume");
	cr_assert_eq(status, 2, "%s", output);
	expect("the number of messages is not known in %s", feeder);
	cr_assert_eq(lines(), 1, "nothing was changed: %s", output);
	script_does("migrate-to-quorum.sh", "--stopped --dry-run %s", e.queue);
	expect("7 in %s will return", feeder);
}
