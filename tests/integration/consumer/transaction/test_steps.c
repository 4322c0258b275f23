/* test_steps.c - relmq/step.h: in a service of one's own, in handlers, and in examples/steps while
 * the consumer is killed between its steps. */
#include <criterion/criterion.h>
#include <criterion/logging.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <relmq/step.h>

#include "consumer/delivery/delivery.h"
#include "consumer/transaction/step.h"
#include "support/consumer/testconsumer.h"
#include "support/fakes/testgate.h"
#include "support/outbox/testoutbox.h"

enum { KILLED = 128 + SIGKILL };

static env e;
static relmq__error err;
static relmq_error api_err; /* for calls of the public API */

/* --- in a service ---------------------------------------------------------------------------- */

static relmq__db service; /* its connection */

static void open_service(void)
{
	env_open(&e);
	env_session(&e, &service);
	env_sql(&e, "CREATE TABLE work (what VARCHAR(64))");
}

static void close_service(void)
{
	relmq__db_close(&service);
	env_close(&e);
}

TestSuite(step_on, .init = open_service, .fini = close_service, .timeout = 60);

typedef struct order { /* what a step is to do */
	const char *first, *then;
	relmq_verdict verdict;
	_Atomic int calls;
} order;

static relmq_verdict obey(MYSQL *tx, void *arg)
{
	order *o = arg;
	o->calls++;
	if (o->first != NULL && mysql_query(tx, o->first) != 0)
		return RELMQ_RETRY;
	if (o->then != NULL && mysql_query(tx, o->then) != 0)
		return RELMQ_RETRY;
	return o->verdict;
}

#define WORK "INSERT INTO work VALUES ('done')"

static relmq_code take(const char *entity, const char *step, order *o)
{
	return relmq_step_on(service.mysql, "shop", entity, step, obey, o, &api_err);
}

static int64_t worked(void)
{
	return env_number(&e, "SELECT COUNT(*) FROM work");
}

static int64_t step_rows(void)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_step");
}

Test(step_on, each_step_of_each_entity_once, QUICK)
{
	order o = { .first = WORK, .verdict = RELMQ_DONE };
	for (int i = 0; i < 2; i++) {
		cr_expect_eq(take("order-1", "pay", &o), RELMQ_OK, "%s", api_err.text);
		cr_expect_eq(take("order-1", "ship", &o), RELMQ_OK, "%s", api_err.text);
		cr_expect_eq(take("order-2", "ship", &o), RELMQ_OK, "%s", api_err.text);
	}
	cr_expect_eq(o.calls, 3);
	cr_expect_eq(worked(), 3);
	cr_expect_eq(step_rows(), 3);
}

Test(step_on, what_is_refused_is_rolled_back_and_may_come_again)
{
	order o = { .first = WORK, .verdict = RELMQ_REJECT };
	cr_expect_eq(take("order-1", "pay", &o), RELMQ_EREFUSED);
	cr_expect_eq(api_err.flags, 0);
	o.verdict = RELMQ_RETRY;
	cr_expect_eq(take("order-1", "pay", &o), RELMQ_EREFUSED);
	cr_expect_eq(api_err.flags, RELMQ_F_RETRY);
	o.then = "INSERT INTO nowhere VALUES (1)";
	cr_expect_eq(take("order-1", "pay", &o), RELMQ_EREFUSED);
	cr_expect_eq(api_err.native, 1146);
	cr_expect_eq(strncmp(api_err.text, "step pay: error 1146: ", 22), 0, "%s", api_err.text);
	cr_expect_eq(worked() + step_rows(), 0);
	o = (order){ .first = WORK, .verdict = RELMQ_DONE };
	cr_expect_eq(take("order-1", "pay", &o), RELMQ_OK);
	cr_expect_eq(worked(), 1);
}

Test(step_on, refuses_what_it_cannot_do, QUICK)
{
	char longer[257];
	order o = { .verdict = RELMQ_DONE };
	memset(longer, 'x', 256);
	longer[256] = '\0';
	cr_expect_eq(take(longer, "pay", &o), RELMQ_EINVAL);
	cr_expect_eq(take("order-1", longer, &o), RELMQ_EINVAL);
	cr_expect_eq(take("", "pay", &o), RELMQ_EINVAL);
	cr_expect_eq(take(NULL, "pay", &o), RELMQ_EINVAL);
	cr_expect_eq(take("order-1", NULL, &o), RELMQ_EINVAL);
	cr_expect_eq(relmq_step_on(service.mysql, "shop", "a", "b", NULL, NULL, NULL), RELMQ_EINVAL);
	cr_expect_eq(relmq_step_on(NULL, "shop", "a", "b", obey, &o, NULL), RELMQ_EINVAL);
	cr_assert_eq(relmq__db_runf(&service, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_expect_eq(take("order-1", "pay", &o), RELMQ_EINVAL, "it would commit what is open");
	cr_expect_eq(o.calls, 0);
}

/* That is forbidden, but the function's verdict still decides what becomes of the step. */
Test(step_on, a_function_that_ends_its_transaction)
{
	static const char *const sessions[] = { "SET autocommit = 1", "SET autocommit = 0" };
	for (size_t i = 0; i < 2; i++) {
		order o = { .first = WORK, .then = "COMMIT", .verdict = RELMQ_RETRY };
		env_sql(&e, "DELETE FROM message_step");
		cr_assert_eq(relmq__db_runf(&service, NULL, &err, "%s", sessions[i]), RELMQ_OK);
		cr_expect_eq(take("order-1", "pay", &o), RELMQ_EREFUSED);
		cr_expect_eq(step_rows(), 0, "it is to run again");
		o.verdict = RELMQ_DONE;
		cr_expect_eq(take("order-1", "pay", &o), RELMQ_OK, "%s", api_err.text);
		cr_expect_eq(step_rows(), 1);
		o.then = "ROLLBACK";
		cr_expect_eq(take("order-1", "ship", &o), RELMQ_EREFUSED, "it did nothing");
		cr_expect_eq(step_rows(), 1);
	}
}

Test(step_on, a_function_that_fails_in_a_transaction_of_its_own_runs_again)
{
	order o = { .first = "START TRANSACTION", .then = WORK, .verdict = RELMQ_RETRY };
	cr_expect_eq(take("order-1", "pay", &o), RELMQ_EREFUSED);
	cr_expect_eq(step_rows(), 0);
	o.then = "KILL CONNECTION_ID()";
	cr_expect_eq(take("order-1", "pay", &o), RELMQ_EDB);
	relmq__db_close(&service);
	env_session(&e, &service);
	o = (order){ .first = "ROLLBACK AND CHAIN", .then = WORK, .verdict = RELMQ_DONE };
	cr_expect_eq(take("order-1", "pay", &o), RELMQ_EREFUSED, "the rollback may have undone a part of its work");
	cr_expect_eq(worked(), 0);

	o = (order){ .first = WORK, .verdict = RELMQ_DONE };
	cr_expect_eq(take("order-1", "pay", &o), RELMQ_OK, "%s", api_err.text);
	cr_expect_eq(worked(), 1);
}

typedef struct rival {
	pthread_t thread;
	relmq__db db;
	order order;
	relmq_code code;
} rival;

static void *compete(void *arg)
{
	rival *r = arg;
	r->code = relmq_step_on(r->db.mysql, "shop", "order-1", "pay", obey, &r->order, NULL);
	return NULL;
}

/* Starts the rival while the step runs, and goes on when the rival waits for the step. */
static relmq_verdict be_rivalled(MYSQL *tx, void *arg)
{
	rival *r = arg;
	cr_assert_eq(pthread_create(&r->thread, NULL, compete, r), 0);
	EVENTUALLY(10000,
	    env_number(&e,
	        "SELECT COUNT(*) FROM information_schema.processlist"
	        " WHERE info LIKE 'INSERT IGNORE INTO message_step%%'") == 1);
	return mysql_query(tx, WORK) == 0 ? RELMQ_DONE : RELMQ_RETRY;
}

Test(step_on, the_second_waits_and_skips)
{
	rival r = { .order = { .first = WORK, .verdict = RELMQ_DONE } };
	env_session(&e, &r.db);
	for (int i = 0; i < 2; i++) /* as in most applications; its locks are the wider ones */
		cr_assert_eq(mysql_query(i == 0 ? r.db.mysql : service.mysql,
		                 "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"),
		    0);
	cr_expect_eq(relmq_step_on(service.mysql, "shop", "order-1", "pay", be_rivalled, &r, &api_err), RELMQ_OK, "%s",
	    api_err.text);
	(void) pthread_join(r.thread, NULL);
	cr_expect_eq(r.code, RELMQ_OK);
	cr_expect_eq(r.order.calls, 0);
	cr_expect_eq(worked(), 1);
	relmq__db_close(&r.db);
}

static relmq_verdict work_and_cut(MYSQL *tx, void *arg)
{
	cr_assert_eq(mysql_query(tx, WORK), 0);
	gate_misbehave(arg, GATE_CUT_COMMIT);
	return RELMQ_DONE;
}

Test(step_on, a_commit_without_an_answer_is_settled_by_the_next_call)
{
	gate door;
	relmq__db through = { 0 };
	order o = { .first = WORK, .verdict = RELMQ_DONE };
	relmq__mysql_settings gated = e.settings.mysql;
	gate_start(&door, gated.port);
	gate_set(&door, true);
	gate_misbehave(
	    &door, GATE_STRIP_TLS); /* libmysqlclient encrypts by default, and the gate must see the COMMIT */
	gated.port = door.port;
	cr_assert_eq(relmq__db_open(&through, &gated, 5, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(relmq_step_on(through.mysql, "shop", "order-1", "pay", work_and_cut, &door, &api_err), RELMQ_EDB);
	cr_expect_eq(api_err.flags & RELMQ_F_RETRY, RELMQ_F_RETRY, "%s", api_err.text);
	relmq__db_close(&through);
	cr_expect_eq(take("order-1", "pay", &o), RELMQ_OK, "%s", api_err.text);
	cr_expect_eq(o.calls, 0);
	cr_expect_eq(worked(), 1);
	gate_stop(&door);
}

/* --- in a handler ------------------------------------------------------------------------------ */

static relmq_consumer *consumer;

static void open_consumer(void)
{
	consumer_open(&e, &(setup){ 0 });
	env_sql(&e, "CREATE TABLE work (what VARCHAR(64))");
	env_sql(&e, "CREATE TABLE rows_ (id INT PRIMARY KEY, n INT)");
	env_sql(&e, "INSERT INTO rows_ VALUES (1, 0)");
}

static void close_consumer(void)
{
	relmq_consumer_close(consumer);
	consumer_close(&e);
}

TestSuite(steps, .init = open_consumer, .fini = close_consumer, .timeout = 60);

static int expected_parked;

static void consume(relmq_handler_fn handler, relmq_batch_fn batch)
{
	char amqp[256], mysql[256];
	const relmq__rabbitmq_settings *r = &e.settings.rabbitmq;
	const relmq__mysql_settings *m = &e.settings.mysql;
	relmq_consumer_opts o = RELMQ_CONSUMER_OPTS_INIT;
	(void) snprintf(
	    amqp, sizeof(amqp), "amqp://%s:%s@%s:%lld/%%2F", r->user, r->password, r->host, (long long) r->port);
	(void) snprintf(mysql, sizeof(mysql), "mysql://%s:%s@%s:%lld/%s", m->user, m->password, m->host,
	    (long long) m->port, e.name);
	o.amqp_uri = amqp;
	o.mysql_dsn = mysql;
	o.workers = 1;
	o.retry_tiers = "200ms";
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &api_err), RELMQ_OK, "%s", api_err.text);
	relmq_code code = batch != NULL ? relmq_consumer_handle_batch(consumer, e.queue, handler, batch, NULL, &api_err)
	                                : relmq_consumer_handle(consumer, e.queue, handler, NULL, &api_err);
	cr_assert_eq(code, RELMQ_OK, "%s", api_err.text);
	cr_assert_eq(relmq_consumer_run(consumer, &api_err), RELMQ_OK, "%s", api_err.text);
	cr_expect_eq(env_ready(&e, e.queue), 0);
	cr_expect_eq(env_ready(&e, parked(&e)), expected_parked);
}

static int handler_calls;
static order step_work = { .first = WORK, .verdict = RELMQ_DONE };

/* 1: the session dies inside a step. 2: the step is run again, at once and not as a retry.
 * 3: the next message, after the session has died unseen. */
static relmq_verdict on_message_with_dying_sessions(relmq_delivery *d, MYSQL *tx, void *arg)
{
	order suicide = { .first = WORK, .then = "KILL CONNECTION_ID()", .verdict = RELMQ_DONE };
	(void) tx;
	(void) arg;
	cr_expect_eq(relmq_delivery_attempt(d), 1, "no attempt is charged");
	if (++handler_calls == 1) {
		cr_expect_eq(relmq_step(d, NULL, "work", obey, &suicide), RELMQ_RETRY);
		cr_expect_eq(relmq_step(d, NULL, "more", obey, &step_work), RELMQ_RETRY);
		return RELMQ_DONE; /* it does not count */
	}
	if (handler_calls == 3) {
		env_sql(&e,
		    "CREATE PROCEDURE end_steps() BEGIN DECLARE c BIGINT DEFAULT 0;"
		    " DECLARE CONTINUE HANDLER FOR 1094 BEGIN END; REPEAT SELECT MIN(id) INTO c FROM"
		    " information_schema.processlist WHERE db = '%s' AND command = 'Sleep' AND id > c AND id"
		    " NOT IN (%lu, %lu); IF c IS NOT NULL THEN KILL c; END IF; UNTIL c IS NULL END REPEAT; END",
		    e.name, mysql_thread_id(tx), mysql_thread_id(e.db.mysql));
		env_sql(&e, "CALL end_steps()");
		relmq_consumer_stop(consumer);
	}
	return relmq_step(d, NULL, "work", obey, &step_work);
}

Test(steps, sessions_that_die, QUICK)
{
	put_numbered(&e, e.queue, 1, 2, 1, NULL);
	consume(on_message_with_dying_sessions, NULL);
	cr_expect_eq(handler_calls, 3);
	cr_expect_eq(step_work.calls, 2);
	cr_expect_eq(worked(), 2);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1"), 2);
}

/* What the header forbids: the step waits for its own handler. */
static relmq_verdict on_message_with_a_lock(relmq_delivery *d, MYSQL *tx, void *arg)
{
	static const char change[] = "UPDATE rows_ SET n = n + 1";
	order o = { .first = change, .verdict = RELMQ_DONE };
	(void) arg;
	if (++handler_calls == 1) {
		cr_assert_eq(mysql_query(tx, change), 0);
		cr_expect_eq(relmq_step(d, NULL, "work", obey, &o), RELMQ_RETRY);
		cr_expect_not_null(strstr(d->reason, "does its own caller hold the row?"), "%s", d->reason);
		return RELMQ_RETRY;
	}
	relmq_consumer_stop(consumer);
	return relmq_step(d, NULL, "work", obey, &o);
}

Test(steps, a_step_that_waits_for_its_own_handler)
{
	int64_t from = now_ms();
	put_numbered(&e, e.queue, 1, 1, 1, NULL);
	consume(on_message_with_a_lock, NULL);
	cr_expect_lt(now_ms() - from, 15000 * RELMQ_TEST_SLOWER);
	cr_expect_eq(env_number(&e, "SELECT n FROM rows_"), 1);
}

static relmq_verdict call_inside(MYSQL *tx, void *arg)
{
	(void) tx;
	return relmq_step(arg, NULL, "inner", obey, &step_work);
}

static relmq_verdict on_message_with_mistakes(relmq_delivery *d, MYSQL *tx, void *arg)
{
	char longer[257];
	(void) tx;
	(void) arg;
	memset(longer, 'x', 256);
	longer[256] = '\0';
	cr_expect_eq(relmq_step(d, longer, "work", obey, &step_work), RELMQ_REJECT);
	cr_expect_eq(relmq_step(d, NULL, "outer", call_inside, d), RELMQ_REJECT);
	cr_expect_not_null(strstr(d->reason, "inside another step"), "%s", d->reason);
	relmq_consumer_stop(consumer);
	return RELMQ_DONE;
}

Test(steps, mistakes_are_rejected)
{
	put_numbered(&e, e.queue, 1, 1, 1, NULL);
	consume(on_message_with_mistakes, NULL);
	cr_expect_eq(step_work.calls, 0);
}

static relmq_verdict on_message_whose_step_commits_and_fails(relmq_delivery *d, MYSQL *tx, void *arg)
{
	order broken = { .first = WORK, .then = "COMMIT", .verdict = RELMQ_RETRY };
	(void) tx;
	(void) arg;
	relmq_consumer_stop(consumer);
	return relmq_step(d, NULL, "work", obey, &broken);
}

Test(steps, a_step_that_commits_and_fails_parks_its_message)
{
	expected_parked = 1;
	put_numbered(&e, e.queue, 1, 1, 1, NULL);
	consume(on_message_whose_step_commits_and_fails, NULL);
	cr_expect_eq(worked(), 1);
}

static relmq_verdict on_message_whose_step_rolls_back_and_fails(relmq_delivery *d, MYSQL *tx, void *arg)
{
	order broken = { .first = "ROLLBACK", .then = WORK, .verdict = RELMQ_REJECT };
	(void) tx;
	(void) arg;
	relmq_consumer_stop(consumer);

	relmq_verdict verdict = relmq_step(d, NULL, "work", obey, &broken);
	cr_expect(d->txn.steps->faults.ended, "status would not tell");
	return verdict;
}

Test(steps, a_step_that_rolls_back_and_fails_is_reported)
{
	expected_parked = 1;
	put_numbered(&e, e.queue, 1, 1, 1, NULL);
	consume(on_message_whose_step_rolls_back_and_fails, NULL);
}

/* The batch fails after two of three steps. Those two are skipped when the messages run again. */
static relmq_verdict on_batch(relmq_delivery *const *ds, size_t n, MYSQL *tx, void *arg)
{
	(void) tx;
	(void) arg;
	for (size_t i = 0; i < n && i < 2; i++)
		cr_expect_eq(relmq_step(ds[i], NULL, "work", obey, &step_work), RELMQ_DONE);
	return RELMQ_RETRY;
}

static relmq_verdict on_message_of_a_batch(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) tx;
	(void) arg;
	if (++handler_calls == 3)
		relmq_consumer_stop(consumer);
	return relmq_step(d, NULL, "work", obey, &step_work);
}

Test(steps, a_function_for_batches)
{
	put_numbered(&e, e.queue, 1, 3, 1, NULL);
	consume(on_message_of_a_batch, on_batch);
	cr_expect_eq(worked(), 3);
	cr_expect_eq(step_work.calls, 3);
}

/* --- the example ------------------------------------------------------------------------------- */

static void close_example(void)
{
	consumer_close(&e);
}

TestSuite(steps_example, .fini = close_example, .timeout = 60);

static void open_example(int pieces)
{
	consumer_open(&e,
	    &(setup){ .handler = "{\"kind\":\"plugin\",\"path\":\"" ORDER_STEPS "\"}",
	        .consumer = "\"workers\":1",
	        .queue = "\"max_attempts\":100" });
	char path[] = RELMQ_SOURCE_DIR "/examples/steps/schema.sql";
	char *sql = NULL;
	size_t len = 0;
	FILE *f = fopen(path, "r");
	cr_assert_not_null(f);
	while (getdelim(&sql, &len, ';', f) > 0 && strchr(sql, ';') != NULL)
		env_sql(&e, "%s", sql);
	free(sql);
	(void) fclose(f);
	env_sql(&e, "INSERT INTO stock VALUES ('book', %d)", pieces);
	put(&e, e.queue, &(note){ .id = "o-1", .key = "anna", .body = amqp_cstring_bytes("book") }, 1);
}

static void expect_each_step_once(int pieces_left)
{
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1") == 1);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM orders"), 1);
	cr_expect_eq(env_number(&e, "SELECT pieces FROM stock"), pieces_left);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM coupons WHERE customer = 'anna'"), 1);
}

static void killed_at(const char *fail)
{
	open_example(10);
	proc p = consumer_start(&e, fail);
	cr_assert_eq(proc_wait(&p, SOON_MS), KILLED);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM orders"), 1, "the first is done");
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1"), 0);
	p = consumer_start(&e, NULL);
	expect_each_step_once(9);
	consumer_stop(&p);
}

Test(steps_example, killed_inside_the_second_step)
{
	killed_at("step.before_commit=kill@2");
}

Test(steps_example, killed_between_two_steps)
{
	killed_at("step.committed=kill@2");
}

Test(steps_example, killed_behind_the_last_step)
{
	killed_at("step.committed=kill@3");
}

Test(steps_example, goes_on_with_the_step_that_was_refused)
{
	open_example(0);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&p, "sold out"));
	env_sql(&e, "UPDATE stock SET pieces = 5");
	expect_each_step_once(4);
	consumer_stop(&p);
}
