/* test_tls_through.c - relay and consumer over TLS, as programs and as libraries, while connections hang and servers
 * die. No plain text passes the network. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <relmq/consumer.h>
#include <relmq/publisher.h>

#include "support/consumer/testconsumer.h"
#include "support/fakes/testgate.h"
#include "support/outbox/testoutbox.h"

enum { LONG_MS = 90000, MIB = 1 << 20 };

static env e;
static proc relay, consumer;
static gate mq_door, db_door;

static const setup through = {
	.consumer = "\"workers\":2,\"prefetch\":200", .queue = "\"max_attempts\":1", .keeps_order = true
};

/* The programs connect through the gates; the test connects directly. */
static void open_doors(void)
{
	(void) setenv("RELMQ_TEST_TLS", "1", 1);
	consumer_open(&e, &through);
	gate_start(&mq_door, e.settings.rabbitmq.port);
	gate_start(&db_door, e.settings.mysql.port);
	gate_set(&mq_door, true);
	gate_set(&db_door, true);
	relmq__settings own = e.settings;
	e.settings.rabbitmq.port = mq_door.port;
	e.settings.mysql.port = db_door.port;
	e.settings.rabbitmq.heartbeat_ms = 1000;
	e.settings.rabbitmq.connect_timeout_ms = 2000;
	e.settings.mysql.connect_timeout_ms = 2000;
	e.settings.mysql.read_timeout_ms = 2000;
	consumer_config(&e, &through);
	e.settings = own;
}

static void close_doors(void)
{
	proc_kill(&relay);
	proc_kill(&consumer);
	gate_stop(&mq_door);
	gate_stop(&db_door);
	consumer_close(&e);
}

TestSuite(tls_through, .init = open_doors, .fini = close_doors, .timeout = 240);

static void start_both(void)
{
	relay = relay_start(&e, NULL);
	consumer = consumer_start(&e, NULL);
}

static void stop_both(void)
{
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	consumer_stop(&consumer);
	char *log = proc_log(&relay);
	cr_expect_not_null(strstr(log, " 0 refused, 0 abandoned"), "%s", log);
	free(log);
}

/* Ten messages of 1 MiB among three thousand small ones, published and consumed. */
Test(tls_through, relay_and_consumer_small_messages_and_large)
{
	enum { ROWS = 3000, LARGE = 10 };
	outbox_fill(&e, e.queue, 0, ROWS / 2, 100);
	for (int i = 0; i < LARGE; i++)
		env_sql(&e,
		    "INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES"
		    " ('large-%d', '%s', REPEAT('x', %d))",
		    i, e.queue, MIB + i);
	outbox_fill(&e, e.queue, ROWS / 2, ROWS / 2, 100);
	start_both();
	EVENTUALLY(LONG_MS, effects(&e) == ROWS + LARGE);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	stop_both();
	cr_expect_eq(consumer_total(&consumer, "duplicates"), 0);
	cr_expect_not(gate_heard(&mq_door, "AMQP"));
	cr_expect_not(gate_heard(&db_door, "message_outbox"));
}

/* Relay and consumer inside an application that names its servers by URI and does not ignore SIGPIPE. */
static relmq_publisher *own_publisher;
static relmq_consumer *own_consumer;

static void *publish_main(void *arg)
{
	relmq_error err = RELMQ_ERROR_INIT;
	(void) arg;
	return relmq_publisher_run(own_publisher, &err) == RELMQ_OK ? NULL : (void *) (uintptr_t) "publisher";
}

static void *consume_main(void *arg)
{
	relmq_error err = RELMQ_ERROR_INIT;
	(void) arg;
	return relmq_consumer_run(own_consumer, &err) == RELMQ_OK ? NULL : (void *) (uintptr_t) "consumer";
}

static relmq_verdict write_effect(relmq_delivery *d, MYSQL *tx, void *arg)
{
	char sql[256];
	(void) arg;
	(void) snprintf(sql, sizeof(sql), "INSERT INTO effects (id, `key`, body, attempt) VALUES ('%s', '', '', 1)",
	    relmq_delivery_id(d));
	return mysql_query(tx, sql) == 0 ? RELMQ_DONE : RELMQ_RETRY;
}

static void open_own(void)
{
	relmq_error err = RELMQ_ERROR_INIT;
	char amqp[1024], mysql[1024];
	relmq_publisher_opts p = RELMQ_PUBLISHER_OPTS_INIT;
	relmq_consumer_opts c = RELMQ_CONSUMER_OPTS_INIT;
	(void) snprintf(amqp, sizeof(amqp), "amqps://%s:%s@localhost:%lld/?cacertfile=%s", e.settings.rabbitmq.user,
	    e.settings.rabbitmq.password, (long long) mq_door.port, e.settings.rabbitmq.tls.ca_file);
	(void) snprintf(mysql, sizeof(mysql), "mysql://%s:%s@localhost:%lld/%s?tls=on&cacertfile=%s",
	    e.settings.mysql.user, e.settings.mysql.password, (long long) db_door.port, e.name,
	    e.settings.mysql.tls.ca_file);
	p.amqp_uri = c.amqp_uri = amqp;
	p.mysql_dsn = c.mysql_dsn = mysql;
	c.retry_tiers = "200ms";
	cr_assert_eq(relmq_publisher_open(&own_publisher, &p, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_open(&own_consumer, &c, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle(own_consumer, e.queue, write_effect, NULL, &err), RELMQ_OK, "%s", err.text);
}

Test(tls_through, the_libraries_by_address)
{
	enum { ROWS = 2000 };
	pthread_t threads[2];
	void *failed[2];
	(void) signal(SIGPIPE, SIG_DFL);
	open_own();
	outbox_fill(&e, e.queue, 0, ROWS, 100);
	cr_assert_eq(pthread_create(&threads[0], NULL, publish_main, NULL), 0);
	cr_assert_eq(pthread_create(&threads[1], NULL, consume_main, NULL), 0);
	EVENTUALLY(SOON_MS, effects(&e) > 0);
	gate_set(&mq_door, false);
	gate_set(&db_door, false);
	EVENTUALLY(SOON_MS, mq_door.refused > 1 && db_door.refused > 1);
	gate_set(&mq_door, true);
	gate_set(&db_door, true);
	EVENTUALLY(LONG_MS, effects(&e) == ROWS && outbox_rows(&e) == 0);
	relmq_publisher_stop(own_publisher);
	relmq_consumer_stop(own_consumer);
	for (int i = 0; i < 2; i++) {
		(void) pthread_join(threads[i], &failed[i]);
		cr_expect_null(failed[i], "%s", (const char *) failed[i]);
	}
	relmq_publisher_close(own_publisher);
	relmq_consumer_close(own_consumer);
	cr_expect_not(gate_heard(&mq_door, "AMQP"));
	cr_expect_not(gate_heard(&db_door, "message_outbox"));
}

/* A gate passes no byte but keeps the connection open. The programs notice, and reconnect when the gate works again. */
Test(tls_through, a_half_open_peer_is_noticed_in_two_heartbeats)
{
	enum { ROWS = 2000 };
	outbox_fill(&e, e.queue, 0, ROWS, 100);
	start_both();
	EVENTUALLY(SOON_MS, effects(&e) > 0);
	int64_t began = now_ms();
	gate_misbehave(&mq_door, GATE_SILENT);
	EVENTUALLY(SOON_MS, proc_said(&relay, "trying again") && proc_said(&consumer, "receiver: rabbitmq"));
	cr_expect_lt(now_ms() - began, INT64_C(8000) * RELMQ_TEST_SLOWER);
	gate_misbehave(&mq_door, GATE_FAIR);
	EVENTUALLY(LONG_MS, effects(&e) == ROWS && outbox_rows(&e) == 0);
	outbox_fill(&e, e.queue, ROWS, ROWS, 100);
	began = now_ms();
	gate_misbehave(&db_door, GATE_SILENT);
	EVENTUALLY(SOON_MS, proc_said(&relay, "store: localhost"));
	cr_expect_lt(now_ms() - began, INT64_C(12000) * RELMQ_TEST_SLOWER);
	gate_misbehave(&db_door, GATE_FAIR);
	EVENTUALLY(LONG_MS, effects(&e) == 2 * ROWS && outbox_rows(&e) == 0);
	stop_both();
}

/* The servers get SIGKILL in the middle of TLS records. Writes to the closed sockets must not kill the programs. */
Test(tls_through, both_servers_are_killed)
{
	enum { ROWS = 4000 };
	outbox_fill(&e, e.queue, 0, ROWS, 100);
	start_both();
	EVENTUALLY(SOON_MS, effects(&e) > 0);
	env_stack("kill-broker");
	env_stack("start-broker");
	outbox_fill(&e, e.queue, ROWS, ROWS, 100);
	EVENTUALLY(LONG_MS, effects(&e) > ROWS);
	env_stack("kill-db");
	env_stack("start-db");
	env_reopen_db(&e);
	EVENTUALLY(LONG_MS, effects(&e) == 2 * ROWS && outbox_rows(&e) == 0);
	cr_assert(proc_running(&relay));
	cr_assert(proc_running(&consumer));
	stop_both();
	env_reopen_mq(&e);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
}
