/* test_consumer_api.c - relmq/consumer.h in an application: its handlers; a stop from a thread, a handler or a signal
 * handler; and invalid options. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <relmq/log.h>

#include "support/consumer/testapp.h"

TestSuite(consumer_api, .init = open_env, .fini = close_env, .timeout = 60);

/* --- running ------------------------------------------------------------------------------- */

Test(consumer_api, runs_until_a_handler_stops_it, QUICK)
{
	app a = { .stop_after = 20 };
	put_numbered(&e, e.queue, 1, 20, 4, NULL);
	open_consumer(options(), &a);
	run_well();
	effects_are(&e, 1, 20);
	cr_assert_eq(a.calls, 20);
	cr_assert_eq(env_ready(&e, e.queue), 0);
}

static void on_alarm(int sig)
{
	(void) sig;
	relmq_consumer_stop(consumer);
}

static void *raise_when_done(void *arg)
{
	app *a = arg;
	for (int64_t until = deadline_ms(SOON_MS); a->calls < 10 && now_ms() < until;)
		pause_ms(5);
	(void) kill(getpid(), SIGALRM);
	return NULL;
}

Test(consumer_api, stopped_from_a_signal_handler)
{
	app a = { 0 };
	pthread_t other;
	struct sigaction sa = { .sa_handler = on_alarm, .sa_flags = SA_RESTART };
	cr_assert_eq(sigaction(SIGALRM, &sa, NULL), 0);
	put_numbered(&e, e.queue, 1, 10, 3, NULL);
	open_consumer(options(), &a);
	cr_assert_eq(pthread_create(&other, NULL, raise_when_done, &a), 0);
	run_well(); /* the signal may arrive in this thread or in another: both must work */
	(void) pthread_join(other, NULL);
	EVENTUALLY(10000, env_ready(&e, e.queue) == 10 - effects(&e));
	cr_assert_gt(effects(&e), 0);
}

Test(consumer_api, stop_before_run_lets_it_return)
{
	app a = { 0 };
	put_numbered(&e, e.queue, 1, 5, 1, NULL);
	open_consumer(options(), &a);
	relmq_consumer_stop(consumer);
	run_well();
	cr_assert_eq(a.calls, 0);
	EVENTUALLY(5000, env_ready(&e, e.queue) == 5);
}

static void declare_second(char *queue, size_t size)
{
	char name[160];
	(void) snprintf(queue, size, "%s2", e.queue);
	env_declare(&e, queue, NULL);
	(void) snprintf(name, sizeof(name), "%s.parked", queue);
	env_declare(&e, name, NULL);
}

/* A handler each; the queue's name is the consumer's, so one id has its effect in both. */
Test(consumer_api, two_queues)
{
	char second[120];
	relmq_error err;
	app a = { .stop_after = 2 }; /* both queues' handlers count here */
	declare_second(second, sizeof(second));
	put_numbered(&e, e.queue, 1, 1, 1, NULL);
	put_numbered(&e, second, 1, 1, 1, NULL);
	open_consumer(options(), &a);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, write_effect, &a, &err), RELMQ_EINVAL);
	cr_assert_not_null(strstr(err.text, "has a handler already"));
	cr_assert_eq(relmq_consumer_handle(consumer, second, write_effect, &a, &err), RELMQ_OK, "%s", err.text);
	run_well();
	cr_assert_eq(effects_of(&e, "m-000001"), 2);
	cr_assert_eq(env_number(&e, "SELECT COUNT(DISTINCT consumer) FROM message_inbox"), 2);
	cr_assert_eq(env_ready(&e, e.queue) + env_ready(&e, second), 0);
	env_delete_queue(&e, second);
}

static _Atomic int batches;

/* Writes the whole batch in one statement, and refuses a batch with a bad message. */
static relmq_verdict write_effects(relmq_delivery *const *ds, size_t n, MYSQL *tx, void *arg)
{
	app *a = arg;
	char sql[100 * 64 + 64] = "INSERT INTO effects (id, `key`, attempt) VALUES ";
	size_t len = strlen(sql);
	for (size_t i = 0; i < n; i++) {
		if (strcmp(relmq_delivery_type(ds[i]), "bad") == 0)
			return RELMQ_RETRY;
		len += (size_t) snprintf(sql + len, sizeof(sql) - len, "%s('%s', '%s', 1)", i > 0 ? "," : "",
		    relmq_delivery_id(ds[i]), relmq_delivery_key(ds[i]));
	}
	batches++;
	if (mysql_query(tx, sql) != 0)
		return RELMQ_RETRY;
	if (atomic_fetch_add(&a->calls, (int) n) + (int) n >= a->stop_after)
		relmq_consumer_stop(consumer);
	return RELMQ_DONE;
}

Test(consumer_api, a_function_for_batches)
{
	relmq_error err;
	app a = { .stop_after = 401 }; /* the bad one is called, too */
	relmq_consumer_opts o = options();
	put_numbered(&e, e.queue, 1, 200, 7, NULL);
	put(&e, e.queue, &(note){ .id = "bad", .type = amqp_cstring_bytes("bad") }, 1);
	put_numbered(&e, e.queue, 201, 200, 7, NULL);
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle_batch(consumer, e.queue, write_effect, NULL, &a, &err), RELMQ_EINVAL);
	cr_assert_eq(relmq_consumer_handle_batch(consumer, e.queue, write_effect, write_effects, &a, &err), RELMQ_OK,
	    "%s", err.text);
	run_well();
	effects_are(&e, 1, 400);
	cr_expect_geq(batches, 2);
	cr_expect_eq(env_ready(&e, e.queue), 0);
	EVENTUALLY(5000, env_ready(&e, parked(&e)) == 1);
}

Test(consumer_api, rejected_message_is_parked)
{
	app a = { .stop_after = 1 };
	put(&e, e.queue, &(note){ .id = "bad", .type = amqp_cstring_bytes("bad") }, 1);
	open_consumer(options(), &a);
	run_well();
	cr_assert_eq(effects(&e), 0);
	EVENTUALLY(5000, env_ready(&e, parked(&e)) == 1);
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_assert_str_eq(header_of(msg, "x-relmq-reason"), "handler said REJECT without a reason");
	relmq__msg_free(msg);
	cr_assert_eq(env_ready(&e, e.queue), 0);
}

static relmq_verdict sleep_long(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) d;
	(void) tx;
	relmq_consumer_stop(consumer);
	for (_Atomic bool *go_on = arg; !*go_on;)
		pause_ms(5);
	return RELMQ_DONE;
}

/* As the header says: unacked messages are redelivered, and the process should end. */
Test(consumer_api, handler_that_outlives_the_bound)
{
	static _Atomic bool go_on;
	relmq_error err;
	relmq_consumer_opts o = options();
	o.shutdown_timeout_ms = 200;
	put_numbered(&e, e.queue, 1, 1, 1, NULL);
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, sleep_long, &go_on, &err), RELMQ_OK);
	int64_t from = now_ms();
	cr_assert_eq(relmq_consumer_run(consumer, &err), RELMQ_ETIMEDOUT);
	cr_assert_lt(now_ms() - from, 5000 * RELMQ_TEST_SLOWER);
	EVENTUALLY(5000, env_ready(&e, e.queue) == 1);
	consumer = NULL; /* it must not be closed any more */
	go_on = true;    /* its effect is committed all the same; the copy will be a duplicate */
	EVENTUALLY(5000, env_number(&e, "SELECT COUNT(*) FROM message_inbox") == 1);
}

Test(consumer_api, id_of_a_message_without_one)
{
	app a = { .stop_after = 1 };
	relmq_consumer_opts o = options();
	amqp_table_entry_t header = { .key = amqp_cstring_bytes("x-event") };
	header.value.kind = AMQP_FIELD_KIND_UTF8;
	header.value.value.bytes = amqp_cstring_bytes("event-7");
	o.id_from = "header.x-event";
	put(&e, e.queue, &(note){ .body = amqp_cstring_bytes("x"), .header = &header }, 1);
	open_consumer(o, &a);
	run_well();
	cr_assert_eq(effects_of(&e, "event-7"), 1);
}

Test(consumer_api, key_of_a_message_without_one)
{
	app a = { .stop_after = 1 };
	relmq_consumer_opts o = RELMQ_CONSUMER_OPTS_INIT;
	consumer_config(&e, &(setup){ .queue = "\"key_from\":\"payload.row\",\"max_attempts\":1" });
	o.config_file = e.config;
	put(&e, e.queue,
	    &(note){ .id = "again", .type = amqp_cstring_bytes("again"), .body = amqp_cstring_bytes("{\"row\":7}") },
	    1);
	open_consumer(o, &a);
	run_well();
	cr_assert_eq(env_number(&e, "SELECT business_key FROM message_failure"), 7);
}

/* The programs' configuration file gives the servers and the queue's settings, except the handler. */
Test(consumer_api, opened_with_a_configuration_file)
{
	app a = { .stop_after = 1 };
	relmq_consumer_opts o = RELMQ_CONSUMER_OPTS_INIT;
	consumer_config(&e, &(setup){ .queue = "\"name\":\"bee\",\"max_attempts\":1" });
	o.config_file = e.config;
	put(&e, e.queue, &(note){ .id = "again", .type = amqp_cstring_bytes("again") }, 1);
	open_consumer(o, &a);
	run_well();
	EVENTUALLY(5000, env_ready(&e, parked(&e)) == 1);
	relmq_consumer_close(consumer);
	a.calls = 0;
	put_numbered(&e, e.queue, 1, 1, 1, NULL);
	open_consumer(o, &a);
	run_well();
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE consumer = 'bee'"), 1);
}

/* --- refusals -------------------------------------------------------------------------------- */

Test(consumer_api, options_are_checked, QUICK)
{
	relmq_error err;
	relmq_consumer_opts o = options();
	cr_assert_eq(relmq_consumer_open(NULL, &o, &err), RELMQ_EINVAL);
	cr_assert_eq(relmq_consumer_open(&consumer, NULL, &err), RELMQ_EINVAL);
	cr_assert_null(consumer);
	o.struct_size = 0;
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_EINVAL);
	o = options();
	o.amqp_uri = o.config = NULL;
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_EINVAL);
	o.config = "{}";
	o.config_file = e.config;
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_EINVAL, "one of the two");
	o = options();
	o.mysql_dsn = "mysql://no one";
	cr_assert_neq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK);
	cr_assert_null(consumer);
	o = options();
	o.id_from = "x-event";
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_ECONFIG);
	cr_assert_not_null(strstr(err.text, "id_from"), "%s", err.text);
	o = options();
	o.retry_tiers = "soon";
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK);
	cr_assert_eq(relmq_consumer_run(consumer, &err), RELMQ_EINVAL, "no handler yet");
	cr_assert_eq(relmq_consumer_handle(consumer, "", write_effect, NULL, &err), RELMQ_EINVAL);
	cr_assert_eq(relmq_consumer_handle(consumer, "q", NULL, NULL, &err), RELMQ_EINVAL);
	cr_assert_eq(relmq_consumer_handle(consumer, "q", write_effect, NULL, &err), RELMQ_ECONFIG);
	cr_assert_not_null(strstr(err.text, "retry_tiers"));
}

Test(consumer_api, a_retention_that_is_too_short)
{
	app a = { 0 };
	relmq_error err;
	relmq_consumer_opts o = options();
	o.config = "{\"consumer\":{\"inbox_retention\":\"1h\",\"parking_age\":\"1h\"}}";
	open_consumer(o, &a);
	cr_assert_eq(relmq_consumer_run(consumer, &err), RELMQ_ECONFIG);
	cr_expect_not_null(strstr(err.text, "inbox_retention: 1h is too short"), "%s", err.text);
}

Test(consumer_api, missing_schema_is_fatal)
{
	app a = { 0 };
	relmq_error err;
	env_sql(&e, "DROP TABLE relmq_schema");
	put_numbered(&e, e.queue, 1, 3, 1, NULL);
	open_consumer(options(), &a);
	cr_assert_eq(relmq_consumer_run(consumer, &err), RELMQ_ESCHEMA);
	cr_assert(err.flags & RELMQ_F_FATAL);
	cr_assert_not_null(strstr(err.text, "relmq setup"));
	cr_assert_eq(env_ready(&e, e.queue), 3);
}

static relmq_consumer_opts wrong_password(char *uri)
{
	relmq_consumer_opts o = options();
	(void) snprintf(uri, 256, "amqp://relmq:wrong@%s:%lld/%%2F", e.settings.rabbitmq.host,
	    (long long) e.settings.rabbitmq.port);
	o.amqp_uri = uri;
	return o;
}

static _Atomic int refused;

static void count_refusals(relmq_log_level level, const char *subject, const char *text, void *arg)
{
	(void) level;
	(void) subject;
	(void) arg;
	cr_assert_null(strstr(text, "wrong"), "the password was printed");
	if (strstr(text, "trying again") != NULL && ++refused == 1)
		relmq_consumer_stop(consumer);
}

/* A refused login is an outage: the consumer keeps trying, and can be stopped meanwhile. */
Test(consumer_api, broker_refuses_the_password, QUICK)
{
	app a = { 0 };
	char uri[256];
	open_consumer(wrong_password(uri), &a);
	relmq_log_set(count_refusals, RELMQ_LOG_DEBUG, NULL);
	run_well();
	relmq_log_set(NULL, RELMQ_LOG_ERROR, NULL);
	cr_assert_eq(a.calls, 0);
	cr_assert_gt(refused, 0);
}
