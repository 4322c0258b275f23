/* test_transaction_trips.c - what a whole transaction costs in round trips, which a proxy counts, and what a C handler
 * finds on a session that has sent statements together. Then a consumer: slow statements, bad messages, shared rows. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "consumer/handlers/callback.h"
#include "consumer/handlers/sql/sql.h"
#include "consumer/transaction/transaction.h"
#include "support/consumer/testconsumer.h"
#include "support/fakes/testgate.h"

enum { MOST = 100, HOUR_MS = 3600000 };

#define ADD_EFFECT "INSERT INTO effects (id, `key`, attempt) VALUES (:msg_id, :business_key, :attempt)"

static env e;
static gate proxy;
static relmq__mysql_settings far;
static relmq__db db;
static relmq__histogram times;
static atomic_bool draining;
static relmq__consumer_queue queue_settings = { .queue = "orders" };
static relmq__work_queue sql_queue = { .settings = &queue_settings }, c_queue = { .settings = &queue_settings };
static relmq__transaction t = { .db = &db, .batch_time_ms = 60000, .draining = &draining, .handler_time = &times };
static const relmq__handler_ops *sql_ops;
static int numbered;

static relmq_verdict try_two_statements(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) d;
	(void) arg;
	cr_expect_neq(mysql_query(tx, "DO 1; DO 2"), 0);
	cr_expect_eq(mysql_errno(tx), 1064);
	return RELMQ_DONE;
}

/* A worker ends a round trip after 200 ms to check for a stop. The counts must not depend on the machine's speed. */
static relmq_verdict run_without_time_limit(
    relmq__handler *h, relmq_delivery **ds, size_t n, size_t *ran, relmq__db *tx, relmq__buf *scratch, int64_t until_ms)
{
	return sql_ops->run_batch(h, ds, n, ran, tx, scratch, until_ms + HOUR_MS);
}

static void open_sql_handler(const relmq__handler_settings *s)
{
	static relmq__handler_ops ops;
	relmq__error err;
	cr_assert_eq(relmq__handler_sql_open(&sql_queue.handler, s, &err), RELMQ_OK, "%s", err.text);
	sql_ops = sql_queue.handler->ops;
	ops = *sql_ops;
	ops.run_batch = run_without_time_limit;
	sql_queue.handler->ops = &ops;
}

static void open_transaction(void)
{
	static relmq__statement statements[] = { { .sql = "UPDATE effects SET attempt = 1 WHERE seq = :attempt" },
		{ .sql = ADD_EFFECT, .changes = RELMQ__CHANGES_REQUIRED }, { .sql = "SELECT :msg_id" } };
	const relmq__handler_settings s = { .statements = statements, .statement_count = 3 };
	relmq__error err;
	consumer_open(&e, &(setup){ .undeclared = true });
	gate_start(&proxy, e.settings.mysql.port);
	gate_set(&proxy, true);
	far = e.settings.mysql;
	far.port = proxy.port;
	cr_assert_eq(relmq__db_open(&db, &far, 5, &err), RELMQ_OK, "%s", err.text);
	open_sql_handler(&s);
	cr_assert_eq(relmq__handler_callback_open(&c_queue.handler, try_two_statements, NULL, NULL, &err), RELMQ_OK);
}

static void close_transaction(void)
{
	relmq__transaction_free(&t);
	relmq__handler_close(sql_queue.handler);
	relmq__handler_close(c_queue.handler);
	relmq__db_close(&db);
	gate_stop(&proxy);
	consumer_close(&e);
}

TestSuite(transaction_trips, .init = open_transaction, .fini = close_transaction, .timeout = 60);

static relmq_delivery *next_delivery(void)
{
	char id[32];
	relmq__msg *m = relmq__msg_new();
	int len = snprintf(id, sizeof(id), "m-%06d", ++numbered);
	m->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG;
	m->props.message_id = relmq__msg_bytes(m, id, (size_t) len);
	relmq_delivery *d = relmq__delivery_new(m);
	d->queue = d->consumer = "orders";
	return d;
}

static int trips_once(relmq__work_queue *queue, size_t n)
{
	relmq__error err;
	relmq_delivery *ds[MOST];
	size_t ran = 1;
	int before = proxy.trips;
	for (size_t i = 0; i < n; i++)
		ds[i] = next_delivery();
	t.queue = queue;
	cr_assert_eq(n > 1 ? relmq__transaction_batch(&t, ds, n, &ran, &err) : relmq__transaction_single(&t, *ds, &err),
	    RELMQ_OK, "%s", err.text);
	for (size_t i = 0; i < n; i++) {
		cr_expect_eq(ds[i]->state, RELMQ__DELIVERY_COMMITTED, "%s", ds[i]->reason);
		relmq__delivery_free(ds[i]);
	}
	return proxy.trips - before;
}

/* Types and read_only are asked for once a second, so a try may take more. A batch may itself take a second,
 * so a single message goes first and asks what is due. */
static void expect_trips(relmq__work_queue *queue, size_t n, int expected)
{
	int trips = trips_once(queue, n);
	for (int i = 0; i < 20 && trips > expected; i++) {
		(void) trips_once(queue, 1);
		trips = trips_once(queue, n);
	}
	cr_expect_eq(trips, expected, "%zu messages take %d", n, trips);
}

Test(transaction_trips, are_two_for_a_message_and_three_for_any_batch, QUICK)
{
	expect_trips(&sql_queue, 1, 2);
	expect_trips(&sql_queue, 10, 3);
	expect_trips(&sql_queue, MOST, 3);
	effects_are(&e, 1, numbered);
}

/* A claim that stayed would make its message a duplicate, or look like a crash. */
Test(transaction_trips, a_batch_that_ends_early_keeps_only_the_claims_that_ran, GATE)
{
	relmq_delivery *ds[] = { next_delivery(), next_delivery(), next_delivery() };
	relmq__error err;
	size_t ran = 0;
	t.queue = &c_queue;
	atomic_store(&draining, true);
	cr_assert_eq(relmq__transaction_batch(&t, ds, 3, &ran, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(ran, 1);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox"), 1);
	for (size_t i = 0; i < 3; i++)
		relmq__delivery_free(ds[i]);
}

Test(transaction_trips, a_c_handler_finds_multi_statements_off)
{
	for (size_t n = 1; n <= 3; n++) {
		(void) trips_once(&sql_queue, 10);
		cr_assert(db.together.on);
		(void) trips_once(&c_queue, n);
	}
	/* Nothing is switched for a queue of C handlers alone. Each message has its statement, a question after the
	 * ignored error, and its DONE. The batch has its claims, the questions about the session, and its COMMIT. */
	expect_trips(&c_queue, 2, 2 * 3 + 3);
}

static relmq_verdict do_nothing(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) d, (void) tx, (void) arg;
	return RELMQ_DONE;
}

static relmq_verdict do_nothing_for_all(relmq_delivery *const *ds, size_t n, MYSQL *tx, void *arg)
{
	return do_nothing(ds[n - 1], tx, arg);
}

/* START TRANSACTION, SAVEPOINT and the claim; RELEASE and the question about changes to the session; DONE; COMMIT and
 * the release of the handler's named locks. */
Test(transaction_trips, are_four_around_a_c_function_or_batch_function, GATE)
{
	relmq__handler_close(c_queue.handler);
	cr_assert_eq(
	    relmq__handler_callback_open(&c_queue.handler, do_nothing, do_nothing_for_all, NULL, NULL), RELMQ_OK);
	expect_trips(&c_queue, 1, 4);
	expect_trips(&c_queue, MOST, 4);
}

Test(transaction_trips, are_the_same_for_a_procedure, GATE)
{
	relmq__statement call = { .sql = "CALL take(:msg_id)" };
	const relmq__handler_settings s = { .statements = &call, .statement_count = 1 };
	env_sql(&e, "CREATE PROCEDURE take (m VARBINARY(99)) INSERT INTO effects (id) VALUES (m)");
	relmq__handler_close(sql_queue.handler);
	open_sql_handler(&s);
	expect_trips(&sql_queue, 1, 2);
	expect_trips(&sql_queue, 10, 3);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1"), numbered);
}

/* --- a consumer ------------------------------------------------------------------------------- */

static void close_consumer(void)
{
	consumer_close(&e);
}

TestSuite(sql_workers, .fini = close_consumer, .timeout = 120);

/* The server belongs to this test program alone. */
static int64_t server_count(const char *name)
{
	char sql[99];
	MYSQL_RES *res = NULL;
	(void) snprintf(sql, sizeof(sql), "SHOW GLOBAL STATUS LIKE '%s'", name);
	cr_assert_eq(relmq__db_askf(&e.db, &res, NULL, "%s", sql), RELMQ_OK);
	int64_t n = strtoll(mysql_fetch_row(res)[1], NULL, 10);
	mysql_free_result(res);
	return n;
}

Test(sql_workers, a_failing_statement_is_found_without_halving)
{
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1,\"batch_time\":\"1m\"",
	        .queue = "\"max_attempts\":1," IN_BATCHES,
	        .handler =
	            "{\"kind\":\"sql\",\"statements\":[\"" ADD_EFFECT "\",\"INSERT INTO seen VALUES (:msg_id)\"]}" });
	env_sql(&e, "CREATE TABLE seen (id VARBINARY(99) PRIMARY KEY)");
	env_sql(&e, "INSERT INTO seen VALUES ('m-000150')");
	put_numbered(&e, e.queue, 1, 300, 7, NULL);
	int64_t before = server_count("Com_rollback");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 299 && env_ready(&e, parked(&e)) == 1);
	cr_expect_leq(server_count("Com_rollback") - before, 2, "its batch, and the message by itself");
	consumer_stop(&p);
	cr_expect_eq(effects_of(&e, "m-000150"), 0);
	effects_in_order(&e);
}

/* Halving each batch to its end would add about 190 rollbacks. */
Test(sql_workers, a_batch_is_not_halved_while_every_message_fails)
{
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1,\"batch_time\":\"1m\"",
	        .queue = "\"max_attempts\":1," IN_BATCHES,
	        .handler = "{\"kind\":\"sql\",\"statements\":[\"INSERT INTO seen VALUES (LEFT(:msg_id, 1))\"]}" });
	env_sql(&e, "CREATE TABLE seen (id VARBINARY(99) PRIMARY KEY)");
	env_sql(&e, "INSERT INTO seen VALUES ('m')");
	put_numbered(&e, e.queue, 1, 300, 7, NULL);
	int64_t before = server_count("Com_rollback");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 300);
	cr_expect_lt(server_count("Com_rollback") - before, 300 + 60);
	consumer_stop(&p);
}

/* Batches of 100 would each run 4 messages, and take back over 3,000 claims in all. */
Test(sql_workers, a_slow_handler_wastes_few_claims)
{
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1,\"batch_time\":\"20ms\"",
	        .queue = IN_BATCHES,
	        .handler = "{\"kind\":\"sql\",\"statements\":[\"" ADD_EFFECT "\",\"DO SLEEP(0.005)\"]}" });
	put_numbered(&e, e.queue, 1, 200, 7, NULL);
	int64_t before = server_count("Handler_delete");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 200);
	cr_expect_lt(server_count("Handler_delete") - before, 1000);
	consumer_stop(&p);
	effects_in_order(&e);
}

/* A batch would take 100 s. */
Test(sql_workers, a_stop_ends_a_batch_of_slow_statements)
{
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":1,\"batch_time\":\"1m\"",
	        .queue = "\"batch_max\":1000",
	        .handler = "{\"kind\":\"sql\",\"statements\":[\"" ADD_EFFECT "\",\"SELECT SLEEP(0.1)\"]}" });
	put_numbered(&e, e.queue, 1, 1000, 7, NULL);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects_begun(&e) > 3);
	consumer_stop(&p);
	int64_t done = effects(&e);
	cr_expect(done > 3 && done < 100, "%lld", (long long) done);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox"), done);
	effects_are(&e, 1, (int) done);
}

Test(sql_workers, shared_rows_cause_few_deadlocks)
{
	enum { MESSAGES = 3000, BATCHES = MESSAGES / 20 };
	consumer_open(&e,
	    &(setup){ .consumer = "\"workers\":2",
	        .queue = "\"batch_max\":20",
	        .handler = "{\"kind\":\"sql\",\"statements\":[\"" ADD_EFFECT "\",\"SET @item = CRC32(:msg_id) % 10\","
	                   "\"UPDATE stock SET n = n + 1 WHERE item = @item\"]}" });
	env_sql(&e, "CREATE TABLE stock (item INT PRIMARY KEY, n INT DEFAULT 0)");
	env_sql(&e, "INSERT INTO stock (item) VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)");
	put_numbered(&e, e.queue, 1, MESSAGES, 101, NULL);
	int64_t before = server_count("Com_rollback");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT SUM(n) FROM stock") == MESSAGES);
	int64_t deadlocks = server_count("Com_rollback") - before;
	cr_expect_not(proc_said(&p, "changes its session"));
	consumer_stop(&p);
	cr_expect_leq(deadlocks, BATCHES / 8, "%lld", (long long) deadlocks);
	effects_are(&e, 1, MESSAGES);
	effects_in_order(&e);
}
