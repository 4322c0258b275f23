/* test_opening.c - the statements that claim a single message in one round trip with its `sql` handler: which messages
 * get them, what they tell about lists, and what their failure leaves behind. */
#include <criterion/criterion.h>
#include <dlfcn.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>

#include "consumer/handlers/callback.h"
#include "consumer/handlers/sql/sql.h"
#include "consumer/transaction/transaction.h"
#include "support/consumer/testconsumer.h"

#define ADD_EFFECT "INSERT INTO effects (id, attempt) VALUES (:msg_id, :payload.n)"
#define CLAIM      "INSERT INTO message_inbox"
#define REFUSAL    "SIGNAL SQLSTATE '45000'"
#define DEADLOCK   "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213"
#define CUT        NULL

enum { LOCK_WAIT_S = 5 };

static env e;
static relmq__db db;
static relmq__histogram times;
static atomic_bool draining;
static relmq__consumer_queue queue_settings = { .queue = "orders" };
static relmq__work_queue queue = { .settings = &queue_settings };
static relmq__transaction t = { .db = &db, .queue = &queue, .draining = &draining, .handler_time = &times };
static relmq_delivery *d;
static relmq__error err;

/* --- the faults ----------------------------------------------------------------------------- */

static struct fault {
	const char *at;      /* a part of the request that fails; NULL ends the list */
	const char *instead; /* what the server gets, or CUT */
} faults[3], *next_fault = faults;

static void fail_at(const char *at, const char *instead)
{
	struct fault *f = next_fault;
	while (f->at != NULL)
		f++;
	*f = (struct fault){ at, instead };
}

/* Replaces the client library's function. */
int mysql_real_query(MYSQL *mysql, const char *sql, unsigned long len) /* NOLINT(readability-inconsistent-*) */
{
	int (*real)(MYSQL *, const char *, unsigned long);
	void *found = dlsym(RTLD_NEXT, "mysql_real_query");
	memcpy(&real, &found, sizeof(real));

	const struct fault *f = next_fault;
	if (mysql != db.mysql || f->at == NULL || memmem(sql, len, f->at, strlen(f->at)) == NULL)
		return real(mysql, sql, len);

	next_fault++;
	if (f->instead != CUT)
		return real(mysql, f->instead, strlen(f->instead));

	(void) signal(SIGPIPE, SIG_IGN);
	cr_assert_eq(shutdown(mysql->net.fd, SHUT_RDWR), 0);
	return real(mysql, sql, len);
}

/* --- the worker's part ---------------------------------------------------------------------- */

static void use_statement(const char *sql, relmq__changes changes)
{
	static relmq__statement statement;
	const relmq__handler_settings s = { .statements = &statement, .statement_count = 1 };

	relmq__handler_close(queue.handler);
	statement = (relmq__statement){ .sql = (char *) sql, .changes = (int) changes };
	cr_assert_eq(relmq__handler_sql_open(&queue.handler, &s, &err), RELMQ_OK, "%s", err.text);
}

static void open_transaction(void)
{
	consumer_open(&e, &(setup){ .undeclared = true });
	cr_assert_eq(relmq__db_open(&db, &e.settings.mysql, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
	use_statement(ADD_EFFECT, RELMQ__CHANGES_REQUIRED);
}

static void close_transaction(void)
{
	relmq__delivery_free(d);
	relmq__transaction_free(&t);
	relmq__handler_close(queue.handler);
	relmq__db_close(&db);
	consumer_close(&e);
}

TestSuite(opening, .init = open_transaction, .fini = close_transaction, .timeout = 60);

/* Makes `d` a new delivery. Without a key, its id names its list. */
static void deliver_body(const char *id, const char *body)
{
	relmq__msg *m = relmq__msg_new();
	m->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG;
	m->props.message_id = relmq__msg_bytes(m, id, strlen(id));
	cr_assert(relmq__msg_set_body(m, body, strlen(body)));

	relmq__delivery_free(d);
	d = relmq__delivery_new(m);
	d->queue = d->consumer = "orders";
}

static void deliver(const char *id)
{
	deliver_body(id, "{\"n\":1}");
}

static bool has_opening(void)
{
	return relmq__transaction_has_opening(&t, d);
}

static void expect_outcome(relmq_code code, relmq__delivery_state state)
{
	cr_assert_eq(relmq__transaction_single(&t, d, &err), code, "%s", err.text);
	cr_assert_eq(d->state, state, "%d: %s", d->state, d->reason);
	cr_expect_null(next_fault->at, "no request had %s", next_fault->at);
	cr_expect(db.mysql == NULL || !relmq__transaction_is_open(&t));
}

/* A run that was rolled back would leave a gap in `seq`. */
static void expect_effects(int64_t n)
{
	cr_expect_eq(effects(&e), n);
	cr_expect_eq(env_number(&e, "SELECT COALESCE(MAX(seq), 0) FROM effects"), n);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox"), n);
}

static void add_list(const char *consumer, const char *key)
{
	env_sql(&e,
	    "INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload)"
	    " VALUES ('%s', '%s', 'first', '', '', '')",
	    consumer, key);
}

/* --- the tests ------------------------------------------------------------------------------ */

static relmq_verdict do_nothing(relmq_delivery *delivery, MYSQL *tx, void *arg)
{
	(void) delivery, (void) tx, (void) arg;
	return RELMQ_DONE;
}

Test(opening, is_for_the_first_run_of_a_sql_handler_with_time_to_wait, GATE)
{
	deliver("a");
	cr_expect(has_opening(), "without a time-out");
	queue_settings.handler_timeout_ms = (LOCK_WAIT_S + 1) * INT64_C(1000);
	cr_expect_not(has_opening());
	queue_settings.handler_timeout_ms++;
	cr_expect(has_opening());

	d->broker.delivered = RELMQ__DELIVERED_OFTEN;
	cr_expect_not(has_opening());

	deliver("b");
	d->may_crash = true;
	cr_expect_not(has_opening());

	deliver("c");
	relmq__handler_close(queue.handler);
	cr_assert_eq(relmq__handler_callback_open(&queue.handler, do_nothing, NULL, NULL, &err), RELMQ_OK);
	cr_expect_not(has_opening());
}

Test(opening, is_left_out_once_after_a_duplicate, GATE)
{
	deliver("a");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_COMMITTED);
	deliver("a");
	cr_expect(has_opening());
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_DUPLICATE);

	deliver("b");
	cr_expect_not(has_opening());
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_COMMITTED);

	deliver("c");
	cr_expect(has_opening());
	expect_effects(2);
}

/* The handler refuses a body that is no JSON before anything is sent. */
Test(opening, a_refused_message_is_rejected_unless_it_is_a_duplicate, GATE)
{
	deliver_body("a", "no JSON");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_REJECT);

	deliver("a");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_COMMITTED);
	deliver_body("a", "no JSON");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_DUPLICATE);
	expect_effects(1);
}

Test(opening, its_claim_is_rolled_back_with_a_failed_handler)
{
	use_statement("INSERT INTO missing VALUES (1)", RELMQ__CHANGES_ANY);
	deliver("a");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_RETRY);
	expect_effects(0);
}

Test(opening, only_the_list_of_its_queue_and_key_stops_a_message, GATE)
{
	add_list("invoices", "a");
	t.opening.checks_list = true;
	relmq__buf_adds(&t.scratch, "left by the handler of another queue");
	deliver("a");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_COMMITTED);
	cr_expect(t.opening.saw_no_lists);

	add_list("orders", "held");
	deliver("b");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_COMMITTED);
	cr_expect_not(t.opening.saw_no_lists);

	deliver("held");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_QUEUED);
	cr_expect_str_eq(d->reason, "", "the message has not failed");
	cr_expect_not(has_opening(), "the worker would try it for ever");
	expect_effects(2);
}

Test(opening, a_failed_claim_behind_the_guard_leaves_no_transaction, GATE)
{
	t.opening.checks_list = true;
	deliver("a");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_COMMITTED);
	deliver("a");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_QUEUED);
}

Test(opening, after_a_refusal_the_claim_goes_first, GATE)
{
	fail_at(CLAIM, REFUSAL);
	deliver("a");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_COMMITTED);
	cr_expect_not(t.opening.saw_no_lists);
	expect_effects(1);
}

Test(opening, a_deadlock_is_reported_and_makes_the_workers_take_turns, GATE)
{
	fail_at(CLAIM, DEADLOCK);
	deliver("a");
	expect_outcome(RELMQ_EDB, RELMQ__DELIVERY_QUEUED);

	cr_expect_eq(err.native, ER_LOCK_DEADLOCK, "%s", err.text);
	cr_expect_null(strstr(err.text, "handler"), "%s", err.text);
	cr_expect_gt(atomic_load(&queue.turns.span), 0);
	expect_effects(0);
}

Test(opening, a_lost_session_is_reported_with_its_cause)
{
	fail_at(CLAIM, CUT);
	deliver("a");
	expect_outcome(RELMQ_EDB, RELMQ__DELIVERY_QUEUED);
	cr_expect_not_null(strstr(err.text, "START TRANSACTION"), "%s", err.text);
}

Test(opening, a_session_that_is_lost_in_the_rollback_is_an_outage, GATE)
{
	t.opening.checks_list = true;
	fail_at(CLAIM, REFUSAL);
	fail_at("ROLLBACK", CUT);
	deliver("a");
	expect_outcome(RELMQ_EDB, RELMQ__DELIVERY_QUEUED);
	cr_expect(relmq__db_is_outage(db.class), "%s", err.text);
}

Test(opening, a_session_that_is_lost_in_the_preparation_is_closed, GATE)
{
	fail_at("", CUT);
	deliver("a");
	expect_outcome(RELMQ_EDB, RELMQ__DELIVERY_QUEUED);
	cr_expect_null(db.mysql);
}

/* The first call of a procedure takes several round trips, and only the first of them has the opening. */
Test(opening, its_claim_holds_for_all_round_trips_of_the_handler, GATE)
{
	env_sql(&e, "CREATE PROCEDURE take (m VARBINARY(99)) INSERT INTO effects (id) VALUES (m)");
	use_statement("CALL take(:msg_id)", RELMQ__CHANGES_ANY);
	deliver("a");
	expect_outcome(RELMQ_OK, RELMQ__DELIVERY_COMMITTED);
	expect_effects(1);
}
