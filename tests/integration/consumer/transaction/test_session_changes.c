/* test_session_changes.c - one message of five changes its session, in each way and from each kind of handler. No other
 * message and none of relmq's statements may notice. Then the time-outs of C handlers. */
#include <criterion/criterion.h>
#include <relmq/log.h>
#include <relmq/step.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "consumer/handlers/callback.h"
#include "consumer/handlers/factory.h"
#include "consumer/handlers/sql/sql.h"
#include "consumer/threads/liveness.h"
#include "consumer/transaction/transaction.h"
#include "support/consumer/testconsumer.h"
#include "support/outbox/testoutbox.h"

enum { COUNT = 5 };
typedef enum kind { PROCEDURE, TRIGGER, FUNCTION, STATEMENT, C_FUNCTION, C_STEP, KINDS } kind;
enum {
	CODE = 1 << C_FUNCTION | 1 << C_STEP,
	TOP = CODE | 1 << STATEMENT,
	CALLS = TOP | 1 << PROCEDURE,
	STORED = 1 << PROCEDURE | 1 << TRIGGER | 1 << FUNCTION,
	ALL = TOP | STORED
};

#define SESSION                                                                                                     \
	"CRC32(CONCAT_WS(' ', @@autocommit, @@sql_mode, @@time_zone, NOW() > '2020-01-01', @@character_set_client," \
	" @@collation_connection, DATABASE(), @@sql_select_limit, @@sql_safe_updates, @@completion_type,"           \
	" @@innodb_lock_wait_timeout, @@foreign_key_checks, @@auto_increment_increment, @@div_precision_increment," \
	" @left, CURRENT_ROLE()))"
/* A worker ends the session that holds its lock, and a lock's name holds for the whole server. So the test's database
 * gives the process's id, and no test beside this one has the same. */
#define HAS_WORKERS_LOCK "IS_USED_LOCK(CONCAT('relmq.', LPAD(CRC32(DATABASE()), 12, '0'), '.0')) = CONNECTION_ID()"

static const struct {
	const char *sql;
	unsigned kinds;
} changes[] = {
	{ "SET autocommit = 0", CALLS },
	{ "SET sql_mode = 'NO_BACKSLASH_ESCAPES,ANSI_QUOTES'", TOP },
	{ "SET time_zone = '+08:00'", ALL },
	{ "SET timestamp = 1000", ALL },
	{ "SET NAMES latin1", TOP },
	{ "SET character_set_results = utf16", TOP },
	{ "SET SESSION TRANSACTION READ ONLY", CALLS },
	{ "SET sql_select_limit = 0, sql_safe_updates = 1, max_join_size = 1", ALL },
	{ "SET completion_type = 2", ALL },
	{ "SET completion_type = 1", ALL },
	{ "SET innodb_lock_wait_timeout = 99, foreign_key_checks = 0, auto_increment_increment = 7", ALL },
	{ "SET div_precision_increment = 9", ALL },
	{ "SET @left = 1", ALL },
	{ "SELECT 1 INTO @left", STORED | 1 << STATEMENT },
	{ "SET @left = 1, time_zone = '+08:00'", ALL },
	{ "CREATE TEMPORARY TABLE seen (id VARBINARY(9), session BIGINT)", STORED | CODE },
	{ "CREATE TEMPORARY TABLE message_inbox (consumer BLOB, msg_id BLOB, state INT, lease_owner BLOB)",
	    STORED | CODE },
	{ "CREATE TEMPORARY TABLE message_step (consumer BLOB, entity BLOB, step BLOB)", CODE },
	{ "DO GET_LOCK(DATABASE(), 0)", ALL },
	{ "DO RELEASE_ALL_LOCKS()", ALL },
	{ "USE information_schema", TOP },
	{ "SELECT 1", CODE },
	{ "CALL two_results()", CODE },
};

static env e;
static relmq__mysql_settings settings;
static relmq__db db;
static relmq__histogram times;
static atomic_bool draining;
static relmq__consumer_queue queue_settings = { .queue = "q" };
static relmq__work_queue queue = { .settings = &queue_settings };
static relmq__transaction t = { .db = &db,
	.steps.beside = &db,
	.queue = &queue,
	.batch_time_ms = 60000,
	.draining = &draining,
	.handler_time = &times };
static relmq_delivery *ds[COUNT];
static relmq__error err;
static const char *script[3]; /* what a C handler runs for the message "2" */
static bool fails;            /* the message "2" fails after its change */
static int errors_logged;

static void count_error(relmq_log_level level, const char *subject, const char *text, void *arg)
{
	(void) level, (void) subject, (void) text, (void) arg;
	errors_logged++;
}

static void open_session(void)
{
	relmq__db_close(&db);
	cr_assert_eq(relmq__db_open(&db, &settings, 5, &err), RELMQ_OK, "%s", err.text);
	char *process = env_text(&e, "SELECT LPAD(CRC32(DATABASE()), 16, '0')");
	cr_assert(relmq__liveness_take(&db, process, 0));
	free(process);
}

static void start(void)
{
	consumer_open(&e, &(setup){ .undeclared = true });
	env_sql(&e, "CREATE TABLE seen (id VARBINARY(9), session BIGINT)");
	env_sql(&e, "CREATE TABLE poked (id VARBINARY(9))");
	env_sql(&e, "CREATE PROCEDURE two_results () BEGIN SELECT 1; SELECT 2; END");
	settings = e.settings.mysql;
	open_session();
	relmq_log_set(count_error, RELMQ_LOG_ERROR, NULL);
}

static void stop(void)
{
	relmq__transaction_free(&t);
	relmq__handler_close(queue.handler);
	for (size_t i = 0; i < COUNT; i++)
		relmq__delivery_free(ds[i]);
	relmq__db_close(&db);
	consumer_close(&e);
}

TestSuite(session_changes, .init = start, .fini = stop, .timeout = 240);

static relmq_verdict work(MYSQL *tx, void *delivery)
{
	char sql[600];
	const char *id = relmq_delivery_id(delivery);
	(void) snprintf(sql, sizeof(sql), "INSERT INTO seen VALUES ('%s', " SESSION ")", id);
	if (mysql_query(tx, sql) != 0)
		return RELMQ_RETRY;
	for (const char **each = script; *id == '2' && each < script + 3 && *each != NULL; each++)
		if (mysql_query(tx, *each) != 0)
			return RELMQ_RETRY;
	return *id == '2' && fails ? RELMQ_RETRY : RELMQ_DONE;
}

static relmq_verdict work_directly(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) arg;
	return work(tx, d);
}

static relmq_verdict work_in_step(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) tx, (void) arg;
	return relmq_step(d, NULL, "a", work, d);
}

static void use_code(relmq_handler_fn fn)
{
	relmq__handler_close(queue.handler);
	cr_assert_eq(relmq__handler_callback_open(&queue.handler, fn, NULL, NULL, &err), RELMQ_OK);
}

/* The message "2" has the type "bad". Stored code is reached by all messages, and looks at the id. */
static void use_sql(kind k, const char *change)
{
	static const char *const reach[] = { "CALL misbehave(:msg_id)", "INSERT INTO poked VALUES (:msg_id)",
		"SELECT misbehaves(:msg_id)", "DO 0" };
	static relmq__statement usual[2] = { { .sql = "INSERT INTO seen VALUES (:msg_id, " SESSION ")" } }, bad[3];
	static relmq__handler_case when = { "bad", "", "", bad, 3 };
	const relmq__handler_settings s = {
		.statements = usual, .statement_count = 2, .when = &when, .when_count = k == STATEMENT
	};
	usual[1].sql = (char *) reach[k];
	bad[0] = usual[0];
	bad[1].sql = (char *) change;
	bad[2].sql = fails ? "SIGNAL SQLSTATE '45000'" : "DO 0";
	if (k == PROCEDURE) {
		env_sql(&e, "DROP PROCEDURE IF EXISTS misbehave");
		env_sql(&e, "CREATE PROCEDURE misbehave (m VARBINARY(9)) IF m = '2' THEN %s; %s; END IF", change,
		    bad[2].sql);
	} else if (k != STATEMENT) {
		env_sql(&e, "DROP FUNCTION IF EXISTS misbehaves");
		env_sql(&e,
		    "CREATE FUNCTION misbehaves (m VARBINARY(9)) RETURNS INT DETERMINISTIC"
		    " BEGIN IF m = '2' THEN %s; %s; END IF; RETURN 1; END",
		    change, bad[2].sql);
	}
	relmq__handler_close(queue.handler);
	const relmq__consumer_queue zoned = { .handler = s, .time_zone = "+00:00" }; /* "UTC" refuses SET time_zone */
	cr_assert_eq(relmq__sql_factory.open(&queue.handler, NULL, &zoned, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(queue.handler->ops->check(queue.handler, &db, &err), RELMQ_OK, "%s: %s", change, err.text);
}

/* Runs the messages as a worker would, and returns the number of transactions that committed. */
static int run_all(void)
{
	int commits = 0;
	bool has_failed = false;
	queue.single_runs = 0;
	env_sql(&e, "DELETE FROM seen");
	env_sql(&e, "DELETE FROM message_inbox");
	env_sql(&e, "DELETE FROM message_step");
	for (size_t i = 0; i < COUNT; i++) {
		relmq__msg *m = relmq__msg_new();
		m->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG | AMQP_BASIC_TYPE_FLAG;
		m->props.message_id = relmq__msg_bytes(m, &"01234"[i], 1);
		m->props.type = relmq__msg_bytes(m, i == 2 ? "bad" : "any", 3);
		relmq__delivery_free(ds[i]);
		ds[i] = relmq__delivery_new(m);
		ds[i]->queue = ds[i]->consumer = "q";
	}
	for (size_t at = 0, ran = 0; at < COUNT; at += ran) {
		if (db.mysql == NULL)
			open_session();
		ran = 1;
		if (has_failed || at + 1 == COUNT || !relmq__transaction_may_batch(&t))
			cr_assert_eq(
			    relmq__transaction_single(&t, ds[at], &err), RELMQ_OK, "%s: %s", script[0], err.text);
		else if (relmq__transaction_batch(&t, ds + at, COUNT - at, &ran, &err) != RELMQ_OK || ran == 0)
			has_failed = true;
		commits += ran > 0;
	}
	return commits;
}

static int64_t on_session(const char *what)
{
	int64_t n = 0;
	cr_expect_eq(relmq__db_number(&db, -1, &n, &err, "SELECT %s", what), RELMQ_OK, "%s", err.text);
	return n;
}

static void expect_untouched(kind k, int64_t session)
{
	char got[200], wanted[200];
	static const char format[] = "%lld effects, %lld as set up, %lld ids, %lld done, session %lld, locks %lld";
	long long good = COUNT - fails;
	(void) snprintf(wanted, sizeof(wanted), format, good, good, good, good, (long long) session, 1LL);
	(void) snprintf(got, sizeof(got), format, (long long) env_number(&e, "SELECT COUNT(*) FROM seen"),
	    (long long) env_number(&e, "SELECT COUNT(DISTINCT id) FROM seen WHERE session = %lld", (long long) session),
	    (long long) env_number(&e, "SELECT COUNT(*) FROM message_inbox"),
	    (long long) env_number(&e, "SELECT COUNT(*) FROM %s",
	        k == C_STEP ? "message_step WHERE step = 'a'" : "message_inbox WHERE state = 1"),
	    (long long) on_session(SESSION), (long long) on_session("IS_FREE_LOCK(DATABASE()) AND " HAS_WORKERS_LOCK));
	cr_expect_str_eq(got, wanted, "kind %d, fails %d, %s: %s; %s", k, fails, script[0], got, ds[2]->reason);
	cr_expect_eq(errors_logged, 0, "kind %d, fails %d, %s", k, fails, script[0]);
	errors_logged = 0;
}

Test(session_changes, no_change_reaches_another_message_or_relmq)
{
	int64_t session = on_session(SESSION);
	admin_sql(&e, "SET GLOBAL log_bin_trust_function_creators = 1");
	env_sql(&e, "CREATE TRIGGER poke BEFORE INSERT ON poked FOR EACH ROW SET NEW.id = misbehaves(NEW.id)");
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]) * KINDS * 2; i++) {
		kind k = i / 2 % KINDS;
		script[0] = changes[i / 2 / KINDS].sql;
		fails = i % 2;
		if ((changes[i / 2 / KINDS].kinds & 1U << k) == 0)
			continue;
		if (k < C_FUNCTION)
			use_sql(k, script[0]);
		else
			use_code(k == C_STEP ? work_in_step : work_directly);
		(void) run_all();
		expect_untouched(k, session);
	}
	admin_sql(&e, "SET GLOBAL log_bin_trust_function_creators = DEFAULT");
}

Test(session_changes, batches_stay_whole_if_nothing_lasts, QUICK)
{
	use_sql(STATEMENT, "SET @left = CRC32(:msg_id)");
	(void) run_all(); /* the first run of DO goes by itself */
	cr_expect_eq(run_all(), 1);
	use_code(work_directly);
	script[0] = "USE information_schema";
	cr_expect_eq(run_all(), 1);
	cr_expect_eq(run_all(), 1);
	script[0] = "SET @left = 1";
	cr_expect_eq(run_all(), COUNT);
}

Test(session_changes, a_role_and_a_statement_limit_do_not_last)
{
	char sql[200];
	(void) snprintf(sql, sizeof(sql), "CREATE ROLE %s", e.name);
	admin_sql(&e, sql);
	(void) snprintf(sql, sizeof(sql), "GRANT %s TO %s", e.name, settings.user);
	admin_sql(&e, sql);
	int64_t session = on_session(SESSION);
	(void) snprintf(sql, sizeof(sql), "SET ROLE %s", e.name);
	script[0] = sql;
	script[1] = db.is_mariadb ? "SET max_statement_time = 0.000001" : "SET max_execution_time = 1";
	use_code(work_directly);
	(void) run_all();
	expect_untouched(C_FUNCTION, session);
	(void) snprintf(sql, sizeof(sql), "DROP ROLE %s", e.name);
	admin_sql(&e, sql);
}

/* LOCK TABLES commits, which the log reports. */
Test(session_changes, locked_tables_are_freed)
{
	int64_t session = on_session(SESSION);
	script[0] = "SET autocommit = 0";
	script[1] = "LOCK TABLES seen WRITE";
	use_code(work_directly);
	relmq_log_set(NULL, RELMQ_LOG_ERROR, NULL);
	(void) run_all();
	expect_untouched(C_FUNCTION, session);
}

Test(session_changes, an_open_xa_transaction_costs_an_attempt, QUICK)
{
	script[0] = "ROLLBACK";
	script[1] = "XA START 'left'";
	use_code(work_directly);
	(void) run_all();
	cr_expect_eq(ds[2]->state, RELMQ__DELIVERY_RETRY);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM seen"), COUNT - 1);
}

Test(session_changes, an_error_in_an_unread_result_fails_the_message)
{
	env_sql(&e, "CREATE PROCEDURE fails_late () BEGIN SELECT 1; SIGNAL SQLSTATE '45000'; END");
	script[0] = "CALL fails_late()";
	use_code(work_directly);
	(void) run_all();
	cr_expect_eq(ds[2]->state, RELMQ__DELIVERY_RETRY);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM seen"), COUNT - 1);
}

static MYSQL_STMT *kept;

/* Sets its connection up once, and keeps a statement for as long as the connection lasts. */
static relmq_verdict work_prepared(relmq_delivery *d, MYSQL *tx, void *arg)
{
	static const char insert[] = "INSERT INTO seen VALUES (@@time_zone, 0)";
	static unsigned long connection;
	(void) d, (void) arg;
	if (connection != mysql_thread_id(tx)) {
		connection = mysql_thread_id(tx);
		if (kept != NULL)
			(void) mysql_stmt_close(kept);
		kept = mysql_stmt_init(tx);
		cr_assert_eq(mysql_query(tx, "SET time_zone = '+08:00'"), 0);
		cr_assert_eq(mysql_stmt_prepare(kept, insert, sizeof(insert) - 1), 0);
	}
	return mysql_stmt_execute(kept) == 0 ? RELMQ_DONE : RELMQ_RETRY;
}

Test(session_changes, a_handler_keeps_its_prepared_statements_or_gets_a_new_connection)
{
	use_code(work_prepared);
	(void) run_all();
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM seen WHERE id = '+08:00'"), COUNT);
	cr_expect_eq(on_session(HAS_WORKERS_LOCK), 1);
	(void) mysql_stmt_close(kept);
}

/* --- time-outs ---------------------------------------------------------------------------------- */

#define ENDLESS "CALL endless()"
#define RUNNING "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE db = DATABASE() AND info LIKE 'DO SLEEP%%'"

static void create_endless(void)
{
	env_sql(&e, "CREATE PROCEDURE endless () LOOP DO SLEEP(0.5); END LOOP");
}

static void expect_cut(relmq_handler_fn fn)
{
	create_endless();
	settings.handler_timeout_ms = queue_settings.handler_timeout_ms = 2000;
	open_session();
	script[0] = ENDLESS;
	use_code(fn);
	(void) run_all();
	cr_expect_eq(ds[2]->state, RELMQ__DELIVERY_RETRY);
	cr_expect_not_null(strstr(ds[2]->reason, "handler_timeout"), "%s", ds[2]->reason);
	EVENTUALLY(SOON_MS, env_number(&e, RUNNING) == 0);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM seen"), COUNT - 1);
}

Test(session_changes, a_slow_c_handler_costs_an_attempt)
{
	expect_cut(work_directly);
}

Test(session_changes, a_slow_step_costs_an_attempt)
{
	expect_cut(work_in_step);
}

/* With and without a longer time-out for handlers. */
Test(session_changes, relmqs_own_statement_is_cut_at_the_read_time_out_and_ended)
{
	create_endless();
	settings.read_timeout_ms = 2000;
	for (; settings.handler_timeout_ms <= 3600000; settings.handler_timeout_ms += 3600000) {
		open_session();
		cr_expect_eq(relmq__db_runf(&db, NULL, &err, ENDLESS), RELMQ_EDB);
		relmq__db_close(&db);
		EVENTUALLY(SOON_MS, env_number(&e, RUNNING) == 0);
	}
}
