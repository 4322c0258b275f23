/* test_setup.c - relmq/setup.h and relmq_consumer_declare(): an application needs none of the programs. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include <relmq/dlx.h>
#include <relmq/publisher.h>
#include <relmq/setup.h>

#include "support/consumer/testapp.h"

static relmq_setup_opts o = RELMQ_SETUP_OPTS_INIT;
static relmq_error err = RELMQ_ERROR_INIT;

/* An empty database, and no queues. */
static void open_empty(void)
{
	open_env();
	env_delete_queue(&e, e.queue);
	env_delete_queue(&e, parked(&e));
	env_sql(&e, "DROP DATABASE %s", e.name);
	env_sql(&e, "CREATE DATABASE %s", e.name);
	env_sql(&e, "USE %s", e.name);
	o.config = options().config;
	o.amqp_uri = options().amqp_uri;
	o.mysql_dsn = options().mysql_dsn;
}

TestSuite(setup, .init = open_empty, .fini = close_env, .timeout = 90);

static void *migrate(void *arg)
{
	relmq_error own = RELMQ_ERROR_INIT;
	(void) arg;
	cr_expect_eq(relmq_migrate(&o, &own), RELMQ_OK, "%s", own.text);
	cr_expect_eq(own.code, RELMQ_OK);
	return NULL;
}

static int64_t optional_indexes(void)
{
	return env_number(&e,
	    "SELECT COUNT(DISTINCT index_name) FROM information_schema.statistics WHERE table_schema = DATABASE()"
	    " AND table_name = 'message_outbox' AND index_name IN ('due', 'msg_id')");
}

/* Counting the calls would not do: a batch that fails is halved, and its messages are called again. */
static relmq_verdict stop_at_the_retry(relmq_delivery *d, MYSQL *tx, void *arg)
{
	if (relmq_delivery_attempt(d) == 2)
		relmq_consumer_stop(consumer);
	return write_effect(d, tx, arg);
}

Test(setup, from_nothing_to_an_effect, QUICK)
{
	app a = { 0 };
	relmq_consumer_opts embedded = options();
	pthread_t other;
	embedded.workers = 1; /* so that "bad" has run before "again" stops the consumer */
	cr_assert_eq(pthread_create(&other, NULL, migrate, NULL), 0);
	(void) migrate(NULL);
	(void) pthread_join(other, NULL);
	env_expect_line(&e, "relmq", (char *[]){ "migrate", NULL }, 0, "schema: already at 7\n");
	env_sql(&e, "CREATE TABLE effects (id VARBINARY(255), `key` BLOB, body BLOB, attempt INT)");
	cr_assert_eq(relmq_consumer_open(&consumer, &embedded, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, stop_at_the_retry, &a, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_declare(consumer, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(err.code, RELMQ_OK, "the record is written only after a failure");
	cr_assert_eq(relmq_consumer_declare(consumer, NULL), RELMQ_OK);
	put(&e, e.queue, &(note){ .id = "bad", .type = amqp_cstring_bytes("bad") }, 1);
	put(&e, e.queue, &(note){ .id = "again", .type = amqp_cstring_bytes("again") }, 1);
	run_well();
	cr_expect_eq(effects_of(&e, "again"), 1);
	cr_expect_eq(env_ready(&e, parked(&e)), 1);
}

static void *run_relay(void *relay)
{
	cr_expect_eq(relmq_publisher_run(relay, NULL), RELMQ_OK);
	return NULL;
}

static relmq_fate drop(const relmq_parked *m, void *arg)
{
	(void) arg;
	cr_expect_str_eq(relmq_parked_id(m), "bad");
	return RELMQ_DROP;
}

/* The relay's configuration names no queue, so it routes by the rows that the consumer has declared. */
Test(setup, from_nothing_to_an_effect_without_a_broker)
{
	app a = { 0 };
	char config[512];
	pthread_t thread;
	relmq_publisher *relay;
	relmq_dlx *parking;
	relmq_dlx_counts counts = RELMQ_DLX_COUNTS_INIT;
	relmq_consumer_opts embedded = RELMQ_CONSUMER_OPTS_INIT;
	const char *none = "{\"broker\":\"none\"}";
	const relmq_publisher_opts sends = { sizeof(sends), .config = none, .amqp_uri = o.amqp_uri,
		.mysql_dsn = o.mysql_dsn };
	const relmq_dlx_opts tidies = { sizeof(tidies), .config = none, .amqp_uri = o.amqp_uri,
		.mysql_dsn = o.mysql_dsn };
	(void) snprintf(config, sizeof(config),
	    "{\"broker\":\"none\",\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"200ms\"]}]},\"consumer\":{\"queues\":"
	    "[{\"queue\":\"%s\",\"bindings\":[{\"exchange\":\"shop\"}],"
	    "\"handler\":{\"kind\":\"sql\",\"statements\":[\"DO 0\"]}}]}}",
	    e.queue, e.queue);
	embedded.config = config;
	embedded.amqp_uri = o.amqp_uri;
	embedded.mysql_dsn = o.mysql_dsn;
	(void) migrate(NULL);
	env_sql(&e, "CREATE TABLE effects (id VARBINARY(255), `key` BLOB, body BLOB, attempt INT)");
	cr_assert_eq(relmq_consumer_open(&consumer, &embedded, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, stop_at_the_retry, &a, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_declare(consumer, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_declare(consumer, NULL), RELMQ_OK);
	cr_expect_eq(env_ready(&e, e.queue), -1);
	env_sql(&e,
	    "INSERT INTO message_outbox (exchange, routing_key, msg_id, type, payload)"
	    " VALUES ('shop', 'a', 'bad', 'bad', ''), ('shop', 'b', 'again', 'again', '')");
	cr_assert_eq(relmq_publisher_open(&relay, &sends, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(pthread_create(&thread, NULL, run_relay, relay), 0);
	run_well();
	relmq_publisher_stop(relay);
	(void) pthread_join(thread, NULL);
	relmq_publisher_close(relay);
	cr_expect_eq(effects_of(&e, "again"), 1);
	cr_assert_eq(relmq_dlx_open(&parking, &tidies, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(relmq_dlx_each(parking, e.queue, drop, NULL, &counts, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(counts.dropped, 1);
	relmq_dlx_close(parking);
	env_sql(&e, "UPDATE relmq_broker SET broker = 'rabbitmq'");
	cr_expect_eq(relmq_consumer_declare(consumer, &err), RELMQ_ECONFIG);
}

Test(setup, versions_and_indexes)
{
	o.schema_version = 7;
	o.indexes = "needed";
	(void) migrate(NULL);
	cr_expect_eq(env_number(&e, "SELECT MAX(version) FROM relmq_schema"), 7);
	cr_expect_eq(optional_indexes(), 0);
	o.indexes = "all";
	(void) migrate(NULL);
	cr_expect_eq(optional_indexes(), 2);
	env_sql(&e, "INSERT INTO relmq_schema (version) VALUES (99)");
	cr_expect_eq(relmq_migrate(&o, &err), RELMQ_ESCHEMA);
	cr_expect(err.flags & RELMQ_F_FATAL);
	cr_expect_eq(relmq_migrate(&o, NULL), RELMQ_ESCHEMA);
}

Test(setup, declares_what_the_program_declares_or_nothing, QUICK)
{
	o = (relmq_setup_opts){ .struct_size = sizeof(o), .config_file = e.config };
	env_declare(&e, e.queue, NULL); /* lacks single active consumer */
	cr_expect_eq(relmq_declare(&o, &err), RELMQ_EBROKER);
	cr_expect_eq(err.native, 406, "%s", err.text);
	cr_expect_eq(env_ready(&e, parked(&e)), -1);
	env_delete_queue(&e, e.queue);
	cr_assert_eq(relmq_declare(&o, NULL), RELMQ_OK);
	cr_expect(env_ready(&e, e.queue) == 0 && env_ready(&e, parked(&e)) == 0);
	cr_expect_eq(relmq_declare(&o, NULL), RELMQ_OK, "a second time");
}

Test(setup, refuses_wrong_options, QUICK)
{
	relmq_consumer_opts without_handler = options();
	cr_expect_eq(relmq_migrate(NULL, &err), RELMQ_EINVAL);
	cr_expect_eq(relmq_declare(NULL, &err), RELMQ_EINVAL);
	cr_expect_eq(relmq_declare(&o, &err), RELMQ_ECONFIG);
	cr_expect_not_null(strstr(err.text, "dlx.queues is empty"), "%s", err.text);
	o.schema_version = 5;
	cr_expect_eq(relmq_migrate(&o, &err), RELMQ_EINVAL);
	o.schema_version = 99;
	cr_expect_eq(relmq_migrate(&o, &err), RELMQ_EINVAL);
	o.schema_version = 0;
	o.indexes = "none";
	cr_expect_eq(relmq_migrate(&o, &err), RELMQ_EINVAL);
	cr_expect_eq(
	    env_number(&e, "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = DATABASE()"), 0);
	cr_assert_eq(relmq_consumer_open(&consumer, &without_handler, &err), RELMQ_OK);
	cr_expect_eq(relmq_consumer_declare(consumer, &err), RELMQ_EINVAL);
}
