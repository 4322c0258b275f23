/* test_own_database.c - the C API while relmq's tables lie in another database than the application's. */
#include <criterion/criterion.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include <relmq/inbox.h>
#include <relmq/outbox.h>
#include <relmq/step.h>

#include "support/consumer/testapp.h"
#include "support/outbox/testoutbox.h"

enum { MESSAGES = 40 };

static char shop[33]; /* a database, and an account */
static MYSQL *mine;

#define ADMIN(...)                                                \
	do {                                                      \
		char sql_[512];                                   \
		(void) snprintf(sql_, sizeof(sql_), __VA_ARGS__); \
		admin_sql(&e, sql_);                              \
	} while (0)

static void begin(void)
{
	open_env();
	(void) snprintf(shop, sizeof(shop), "%.30s_s", e.name);
	env_sql(&e, "CREATE DATABASE %s", shop);
	env_sql(&e, "CREATE TABLE %s.effects LIKE effects", shop);
	ADMIN("CREATE USER %s IDENTIFIED BY '%s'", shop, e.settings.mysql.password);
	ADMIN("GRANT ALL ON %s.* TO %s", shop, shop);
}

static void end(void)
{
	mysql_close(mine);
	ADMIN("DROP USER %s", shop);
	ADMIN("DROP DATABASE %s", shop);
	close_env();
}

TestSuite(own_database, .init = begin, .fini = end, .timeout = 60);

static void connect_as_shop(void)
{
	const relmq__mysql_settings *s = &e.settings.mysql;
	unsigned tcp = MYSQL_PROTOCOL_TCP;
	mine = mysql_init(NULL);
	(void) mysql_options(mine, MYSQL_OPT_PROTOCOL, &tcp);
	cr_assert_not_null(mysql_real_connect(mine, s->host, shop, s->password, shop, (unsigned) s->port, NULL, 0),
	    "%s", mysql_error(mine));
}

static void write_two(const char *table)
{
	relmq_error err = RELMQ_ERROR_INIT;
	relmq_outbox *outbox = NULL;
	relmq_msg m = RELMQ_MSG_INIT;
	m.routing_key = "orders";
	cr_assert_eq(relmq_outbox_open(&outbox, mine, table, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(mysql_query(mine, "START TRANSACTION"), 0);
	for (; m.delay_ms <= 60000; m.delay_ms += 60000)
		cr_expect_eq(relmq_outbox_add(outbox, &m, NULL, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(mysql_query(mine, "COMMIT"), 0);
	relmq_outbox_close(outbox);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 0"), 1);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 4"), 1);
}

Test(own_database, the_writer_needs_only_insert, QUICK)
{
	char table[128];
	(void) snprintf(table, sizeof(table), "%s.message_outbox", e.name);
	ADMIN("GRANT INSERT ON %s TO %s", table, shop);
	connect_as_shop();
	write_two(table);
}

static relmq_verdict count_call(MYSQL *tx, void *calls)
{
	(void) tx;
	++*(int *) calls;
	return RELMQ_DONE;
}

Test(own_database, views_serve_the_writer_the_inbox_and_steps)
{
	static const char *const tables[] = { "message_outbox", "message_inbox", "message_step" };
	relmq_error err = RELMQ_ERROR_INIT;
	relmq_inbox *inbox = NULL;
	int calls = 0;
	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++)
		env_sql(&e, "CREATE VIEW %s.%s AS SELECT * FROM %s", shop, tables[i], tables[i]);
	connect_as_shop();
	write_two(NULL);
	cr_assert_eq(relmq_inbox_open(&inbox, mine, "pay", &err), RELMQ_OK);
	for (int round = 0; round < 2; round++) {
		cr_assert_eq(mysql_query(mine, "START TRANSACTION"), 0);
		cr_expect_eq(
		    relmq_inbox_claim(inbox, "m", 1, &err), round == 0 ? RELMQ_OK : RELMQ_EDONE, "%s", err.text);
		cr_assert_eq(mysql_query(mine, "COMMIT"), 0);
		cr_expect_eq(relmq_step_on(mine, "pay", "m", "a", count_call, &calls, &err), RELMQ_OK, "%s", err.text);
	}
	relmq_inbox_close(inbox);
	cr_expect_eq(calls, 1);
}

static relmq_verdict use_shop(MYSQL *tx, void *arg)
{
	char sql[64];
	(void) arg;
	(void) snprintf(sql, sizeof(sql), "USE %s", shop);
	return mysql_query(tx, sql) == 0 ? RELMQ_DONE : RELMQ_REJECT;
}

/* The last message meets a deadlock once, which must not count as an attempt. */
static relmq_verdict work_in_shop(relmq_delivery *d, MYSQL *tx, void *arg)
{
	static atomic_bool deadlocked;
	if (relmq_step(d, NULL, "a", use_shop, NULL) != RELMQ_DONE ||
	    relmq_step(d, NULL, "b", use_shop, NULL) != RELMQ_DONE || mysql_select_db(tx, shop) != 0)
		return RELMQ_REJECT;
	if (strcmp(relmq_delivery_id(d), "last") != 0)
		return write_effect(d, tx, arg);
	if (!atomic_exchange(&deadlocked, true))
		return mysql_query(tx, "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213") != 0 ? RELMQ_REJECT
		                                                                              : RELMQ_DONE;
	relmq_consumer_stop(consumer);
	return write_effect(d, tx, arg);
}

/* The other database has tables of relmq's names, which would take the claims without any error. */
Test(own_database, a_handler_may_select_another_database)
{
	relmq_error err = RELMQ_ERROR_INIT;
	relmq_consumer_opts o = options();
	app a = { 0 };
	o.workers = 1;
	o.batch_max = 8;
	env_sql(&e, "CREATE TABLE %s.message_inbox LIKE message_inbox", shop);
	env_sql(&e, "CREATE TABLE %s.message_step LIKE message_step", shop);
	put_numbered(&e, e.queue, 1, MESSAGES - 1, 1, NULL);
	put(&e, e.queue, &(note){ .id = "last" }, 1);
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, work_in_shop, &a, &err), RELMQ_OK, "%s", err.text);
	run_well();
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM %s.effects WHERE attempt = 1", shop), MESSAGES);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox"), MESSAGES);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_step"), 2 * MESSAGES);
}
