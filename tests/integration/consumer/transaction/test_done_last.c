/* test_done_last.c - DONE is written last. One procedure misbehaves in every pair of ways within a batch, called by a
 * `sql` handler and by C handlers. Then the rows that an external handler has left to a handler of another kind. */
#include <criterion/criterion.h>
#include <relmq/log.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "consumer/handlers/callback.h"
#include "consumer/handlers/sql/sql.h"
#include "consumer/transaction/transaction.h"
#include "support/consumer/testconsumer.h"

enum { COUNT = 5 };
typedef enum kind { PLAIN, CALL, C_FUNCTION, C_BATCH, KINDS } kind;

#define SERVICE_CLAIMS(id)                                                                  \
	"INSERT INTO message_inbox (consumer, msg_id) VALUES ('q/relmq-handler', '" id "')" \
	" ON DUPLICATE KEY UPDATE attempts = attempts + 1"

static env e;
static relmq__db db;
static relmq__histogram times;
static atomic_bool draining;
static relmq__handler *handlers[KINDS];
static relmq__consumer_queue queue_settings = { .queue = "q" };
static relmq__work_queue queue = { .settings = &queue_settings };
static relmq__transaction t = {
	.db = &db, .queue = &queue, .batch_time_ms = 60000, .draining = &draining, .handler_time = &times
};
static relmq_delivery *ds[COUNT];
static bool named[COUNT];
static relmq__error err;

static void note_named(relmq_log_level level, const char *subject, const char *text, void *arg)
{
	const char *behind_id = strstr(text, " may take effect twice");
	(void) level, (void) subject, (void) arg;
	if (behind_id != NULL)
		named[behind_id[-1] - '0'] = true;
}

static relmq_verdict call_one(relmq_delivery *d, MYSQL *tx, void *arg)
{
	char sql[64];
	(void) arg;
	(void) snprintf(sql, sizeof(sql), "CALL take('%s')", relmq_delivery_id(d));
	return mysql_query(tx, sql) == 0 ? RELMQ_DONE : RELMQ_RETRY;
}

static relmq_verdict call_all(relmq_delivery *const *all, size_t n, MYSQL *tx, void *arg)
{
	for (size_t i = 0; i < n; i++)
		if (call_one(all[i], tx, arg) != RELMQ_DONE)
			return RELMQ_RETRY;
	return RELMQ_DONE;
}

static void open_sql(kind k, relmq__statement statement)
{
	const relmq__handler_settings s = { .statements = &statement, .statement_count = 1 };
	relmq__handler_close(handlers[k]);
	cr_assert_eq(relmq__handler_sql_open(&handlers[k], &s, &err), RELMQ_OK, "%s", err.text);
}

static void open_session(void)
{
	relmq__db_close(&db);
	cr_assert_eq(relmq__db_open(&db, &e.settings.mysql, 1, &err), RELMQ_OK, "%s", err.text);
}

/* A message's plan has a letter for each statement: Effect, Start, Commit, Rollback, Fail, and Kill the session. */
static void start(void)
{
	consumer_open(&e, &(setup){ .undeclared = true });
	env_sql(&e, "CREATE TABLE plans (id VARBINARY(9) PRIMARY KEY, plan VARCHAR(9))");
	env_sql(&e,
	    "CREATE PROCEDURE take (m VARBINARY(9)) BEGIN DECLARE p VARCHAR(9);"
	    " SELECT COALESCE(MAX(plan), 'E') INTO p FROM plans WHERE id = m; WHILE p <> '' DO CASE LEFT(p, 1)"
	    " WHEN 'E' THEN INSERT INTO effects (id, `key`) VALUES (m, ''); WHEN 'S' THEN START TRANSACTION;"
	    " WHEN 'C' THEN COMMIT; WHEN 'R' THEN ROLLBACK; WHEN 'F' THEN SIGNAL SQLSTATE '45000';"
	    " ELSE KILL CONNECTION_ID(); END CASE; SET p = SUBSTRING(p, 2); END WHILE; END");
	open_session();
	open_sql(PLAIN, (relmq__statement){ .sql = "INSERT INTO effects (id) VALUES (:msg_id)" });
	cr_assert_eq(relmq__handler_callback_open(&handlers[C_FUNCTION], call_one, NULL, NULL, &err), RELMQ_OK);
	cr_assert_eq(relmq__handler_callback_open(&handlers[C_BATCH], call_one, call_all, NULL, &err), RELMQ_OK);
	relmq_log_set(note_named, RELMQ_LOG_ERROR, NULL);
}

static void stop(void)
{
	relmq__transaction_free(&t);
	for (kind k = 0; k < KINDS; k++)
		relmq__handler_close(handlers[k]);
	for (size_t i = 0; i < COUNT; i++)
		relmq__delivery_free(ds[i]);
	relmq__db_close(&db);
	consumer_close(&e);
}

TestSuite(done_last, .init = start, .fini = stop, .timeout = 240);

/* The ids are "m 0" to "m 4", which a service gets escaped. */
static void begin_case(kind k)
{
	open_sql(CALL, (relmq__statement){ .sql = "CALL take(:msg_id)" });
	queue.handler = handlers[k];
	queue.single_runs = 0;
	env_sql(&e, "DELETE FROM effects");
	env_sql(&e, "DELETE FROM message_inbox");
	for (size_t i = 0; i < COUNT; i++) {
		relmq__msg *m = relmq__msg_new();
		m->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG;
		m->props.message_id = relmq__msg_bytes(m, (char[]){ 'm', ' ', (char) ('0' + i) }, 3);
		relmq__delivery_free(ds[i]);
		ds[i] = relmq__delivery_new(m);
		ds[i]->queue = ds[i]->consumer = "q";
		named[i] = false;
	}
}

static void run_single(size_t i)
{
	cr_assert_eq(relmq__transaction_single(&t, ds[i], &err), RELMQ_OK, "%s", err.text);
}

/* One batch misbehaves. What it leaves open then runs one by one, without failures. Returns the number of doubles. */
static int64_t play(kind k, const char *second, const char *fourth)
{
	size_t ran = 0;
	int64_t doubles = 0, parked_count = 0;
	begin_case(k);
	env_sql(&e, "REPLACE INTO plans VALUES ('m 1', '%s'), ('m 3', '%s')", second, fourth);
	if (relmq__transaction_batch(&t, ds, COUNT, &ran, &err) != RELMQ_OK || db.mysql == NULL)
		open_session();
	env_sql(&e, "DELETE FROM plans WHERE plan REGEXP '[FKR]'");
	for (size_t i = 0; i < COUNT; i++) {
		if (i >= ran)
			run_single(i);
		int64_t n = effects_of(&e, relmq_delivery_id(ds[i]));
		if (ds[i]->state == RELMQ__DELIVERY_REJECT) {
			cr_expect((k == C_BATCH || i % 2 == 1) && n <= 1,
			    "%s, %s: message %zu is parked with %d effects", second, fourth, i, (int) n);
			parked_count++;
			continue;
		}

		cr_expect(relmq__state_is_final(ds[i]->state) && (n == 1 || (n == 2 && named[i])),
		    "%s, %s: message %zu has %d effects", second, fourth, i, (int) n);
		cr_expect(k == C_BATCH || i % 2 == 1 || !named[i], "%s, %s: message %zu is named", second, fourth, i);
		doubles += n - 1;
	}
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1 AND lease_owner = ''"),
	    COUNT - parked_count);
	return doubles;
}

static void play_all_pairs(kind k)
{
	static const char *const plans[] = { "E", "SEC", "CSE", "ECS", "RSE", "EF", "EK", "SEF", "SECF", "SECK",
		"RSEK" };
	enum { PLANS = sizeof(plans) / sizeof(plans[0]) };
	for (size_t i = 0; i < (size_t) PLANS * PLANS; i++) {
		const char *second = plans[i / PLANS], *fourth = plans[i % PLANS];
		cr_expect_eq(play(k, second, fourth), 0, "%s, %s", second, fourth);
		effects_in_order(&e);
	}
	cr_expect_eq(play(k, "E", "RE"), 0);
}

Test(done_last, a_procedure_loses_nothing_and_doubles_nothing, GATE)
{
	play_all_pairs(CALL);
}

Test(done_last, a_c_function_loses_nothing_and_doubles_nothing, GATE)
{
	play_all_pairs(C_FUNCTION);
}

/* The rollback takes the token away, so no row tells of the commit behind it. */
Test(done_last, a_commit_behind_a_rollback_is_named, GATE)
{
	static const char *const plans[] = { "REF", "RSECF", "RSECSF", "RECS" };
	for (kind k = CALL; k < KINDS; k++)
		for (size_t i = 0; i < sizeof(plans) / sizeof(plans[0]); i++)
			cr_expect_eq(play(k, "E", plans[i]) > 0, k != CALL, "%d, %s", k, plans[i]);
	for (kind k = CALL; k < KINDS; k++)
		cr_expect_geq(play(k, "ECS", "RSECF"), k == C_FUNCTION, "%d", k);
}

Test(done_last, a_handler_that_rolls_back_and_goes_on_is_parked, QUICK)
{
	begin_case(CALL);
	env_sql(&e, "REPLACE INTO plans VALUES ('m 0', 'RSE')");
	run_single(0);
	cr_expect_eq(ds[0]->state, RELMQ__DELIVERY_REJECT);
	cr_expect_eq(effects(&e), 0);
}

Test(done_last, a_batch_function_doubles_nothing, GATE)
{
	cr_expect_eq(play(C_BATCH, "SEC", "SEC"), 0);
	cr_expect_not(relmq__transaction_may_batch(&t));
	cr_expect_eq(play(C_BATCH, "E", "RSE"), 0);
	cr_expect_eq(play(C_BATCH, "E", "SECK"), 0);
	cr_expect_eq(play(C_BATCH, "ECS", "EF"), 0);
	cr_expect_eq(play(C_BATCH, "E", "RE"), 0);
}

Test(done_last, batches_resume_when_the_handler_behaves, GATE)
{
	cr_expect_eq(play(C_FUNCTION, "ECS", "E"), 0);
	int runs = 0;
	for (; runs < 1000 && !relmq__transaction_may_batch(&t); runs++) {
		env_sql(&e, "DELETE FROM message_inbox");
		ds[0]->state = RELMQ__DELIVERY_QUEUED;
		run_single(0);
	}
	cr_expect_eq(runs, 100);
}

/* --- after an external handler -------------------------------------------------------------- */

static void begin_after_call(kind k, const char *lease_until)
{
	size_t ran = 0;
	begin_case(k);
	env_sql(&e,
	    "INSERT INTO message_inbox (consumer, msg_id, state, processed_at, epoch, lease_owner, lease_until)"
	    " VALUES ('q', 'm 0', 2, NOW(6), 1, 'host:1:2:3', %s)",
	    lease_until);
	cr_assert(
	    relmq__transaction_batch(&t, ds, COUNT, &ran, &err) == RELMQ_OK && ran == 0 && ds[0]->worker.isolated);
}

Test(done_last, a_message_that_the_service_has_committed_is_a_duplicate, GATE)
{
	for (kind k = 0; k < KINDS; k++) {
		begin_after_call(k, "NULL");
		env_sql(&e, "%s", k % 2 == 0 ? SERVICE_CLAIMS("m%200") : SERVICE_CLAIMS("m 0"));
		run_single(0);
		cr_expect(ds[0]->state == RELMQ__DELIVERY_DUPLICATE && effects(&e) == 0);
		cr_expect_eq(env_number(&e, "SELECT state FROM message_inbox WHERE consumer = 'q'"), 1);
	}
}

Test(done_last, a_message_waits_for_the_lease_and_a_late_call_is_a_duplicate, GATE)
{
	for (kind k = 0; k < KINDS; k++) {
		begin_after_call(k, "NOW() + INTERVAL 1 HOUR");
		run_single(0);
		cr_assert(ds[0]->state == RELMQ__DELIVERY_QUEUED && ds[0]->not_before_ms > 0 && effects(&e) == 0);
		env_sql(&e, "UPDATE message_inbox SET lease_until = processed_at");
		run_single(0);
		cr_expect(ds[0]->state == RELMQ__DELIVERY_COMMITTED && effects(&e) == 1);
		env_sql(&e, "%s", SERVICE_CLAIMS("m%200"));
		cr_expect_eq(env_number(&e, "SELECT attempts FROM message_inbox WHERE msg_id = 'm%%200'"), 1);
	}
}

Test(done_last, a_message_waits_for_the_transaction_of_the_service, GATE)
{
	begin_after_call(PLAIN, "NULL");
	env_sql(&e, "START TRANSACTION");
	env_sql(&e, "%s", SERVICE_CLAIMS("m%200"));
	cr_assert(relmq__transaction_single(&t, ds[0], &err) == RELMQ_EDB && relmq__db_met_lock(&err));
	env_sql(&e, "COMMIT");
	run_single(0);
	cr_expect_eq(ds[0]->state, RELMQ__DELIVERY_DUPLICATE);
}

Test(done_last, a_procedure_that_commits_leaves_no_claim_of_the_service, GATE)
{
	begin_after_call(CALL, "NULL");
	env_sql(&e, "INSERT INTO plans VALUES ('m 0', 'SEF')");
	run_single(0);
	cr_expect_eq(ds[0]->state, RELMQ__DELIVERY_REJECT);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1"), 0);
	env_sql(&e, "%s", SERVICE_CLAIMS("m%200"));
	ds[0]->state = RELMQ__DELIVERY_QUEUED;
	run_single(0);
	cr_expect_eq(ds[0]->state, RELMQ__DELIVERY_DUPLICATE);
}
