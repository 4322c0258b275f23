/* test_append.c - an append without a broker commits all of its batch or nothing, and keeps the queues apart. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "mq/fields.h"
#include "records/waiting/append.h"
#include "support/env/testenv.h"

enum { MOST = 4, FILLS_AN_INSERT = 200000 };
enum { NO_SUCH_INDEX = 1176 }; /* the two client libraries spell this error's name differently */

static env e;
static relmq__appender appender;
static relmq__append_item items[MOST];
static size_t count;
static relmq__error err;

static void start(void)
{
	env_open(&e);
	env_sql(&e, "INSERT INTO relmq_binding VALUES ('audit', 'shop', '#'), ('orders', 'shop', '#')");
	appender = (relmq__appender){ .db = &e.db, .settings = &e.settings };
}

static void stop(void)
{
	relmq__appender_free(&appender);
	env_close(&e);
}

TestSuite(append, .init = start, .fini = stop, .timeout = 60);

static void add(const char *queue, const char *id, size_t size)
{
	static const char zeros[FILLS_AN_INSERT];
	amqp_basic_properties_t props = { ._flags = AMQP_BASIC_MESSAGE_ID_FLAG, .message_id = amqp_cstring_bytes(id) };
	relmq__msg *m = relmq__msg_new();
	cr_assert(m != NULL && relmq__msg_set_props(m, &props) && relmq__msg_set_body(m, zeros, size));
	m->routing_key = amqp_cstring_bytes(queue);
	items[count++] = (relmq__append_item){ .msg = m };
}

static relmq_code append(void)
{
	relmq_code code = relmq__append(&appender, items, count, &err);
	while (count > 0)
		relmq__msg_free(items[--count].msg);
	return code;
}

static int64_t rows(const char *condition)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_deferred WHERE %s", condition);
}

/* Without a rollback, the START TRANSACTION of the second try would commit the first INSERT. */
Test(append, a_try_that_meets_a_copy_leaves_nothing_behind, QUICK)
{
	add("orders", "old", FILLS_AN_INSERT);
	cr_assert_eq(append(), RELMQ_OK, "%s", err.text);
	add("orders", "new", FILLS_AN_INSERT);
	add("orders", "old", FILLS_AN_INSERT);
	cr_assert_eq(append(), RELMQ_OK, "%s", err.text);
	cr_expect_eq(rows("TRUE"), 2);
	cr_expect_eq(rows("msg_id = 'new' AND copies = 0"), 1);
	cr_expect_eq(rows("msg_id = 'old' AND copies = 1"), 1);
}

/* An id that is twice in a batch makes the append compare each payload with that of the id's row. */
Test(append, another_payload_counts_only_in_the_same_queue, QUICK)
{
	add("audit", "m", 1);
	cr_assert_eq(append(), RELMQ_OK, "%s", err.text);
	add("orders", "m", 2);
	add("orders", "m", 2);
	add("audit", "m", 2);
	cr_assert_eq(append(), RELMQ_OK, "%s", err.text);
	cr_expect_eq(rows("TRUE"), 3);
	cr_expect_eq(rows("consumer = 'orders' AND msg_id = 'm' AND copies = 1"), 1);
	cr_expect_eq(rows("consumer = 'audit' AND copies = 0"), 2);
}

static void append_to_key(const char *id)
{
	const amqp_table_entry_t key = relmq__entry_text("x-relmq-key", amqp_cstring_bytes("anna"));
	add("orders", id, 1);
	cr_assert(relmq__msg_edit_headers(items[0].msg, NULL, 0, &key, 1));
	cr_assert_eq(append(), RELMQ_OK, "%s", err.text);
}

/* The key scheduler is about to lock a row that is in flight, so the append must not hold that row's lock. */
Test(append, a_row_is_due_only_if_its_list_is_empty_or_ends_in_flight, QUICK)
{
	append_to_key("first");
	append_to_key("behind a waiting row");
	env_sql(&e, "UPDATE message_deferred SET starts = 1");
	append_to_key("behind a row in flight");

	cr_expect_eq(rows("msg_id = 'first' AND next_attempt_at IS NOT NULL"), 1);
	cr_expect_eq(rows("msg_id = 'behind a waiting row' AND next_attempt_at IS NULL"), 1);
	cr_expect_eq(rows("msg_id = 'behind a row in flight' AND next_attempt_at IS NOT NULL"), 1);
}

static int64_t selects_so_far(void)
{
	static const char sql[] = "SHOW SESSION STATUS LIKE 'Com_select'";
	MYSQL_RES *res;
	cr_assert_eq(relmq__db_askf(&e.db, &res, NULL, "%s", sql), RELMQ_OK);
	MYSQL_ROW row = mysql_fetch_row(res);
	cr_assert_not_null(row);
	int64_t selects = strtoll(row[1], NULL, 10);
	mysql_free_result(res);
	return selects;
}

static int64_t selects_of_append(const char *id, relmq_code expected)
{
	int64_t before = selects_so_far();
	add("orders", id, 1);
	cr_assert_eq(append(), expected, "%s", err.text);
	return selects_so_far() - before;
}

/* Only the SELECT that locks the ends of the lists names this index. A multi-query that went on would send that SELECT
 * again, and after a deadlock it would then insert outside any transaction. */
Test(append, a_failure_to_lock_the_lists_ends_the_transaction, QUICK)
{
	e.db.writable.watched = false;               /* its SELECT comes once a second */
	(void) selects_of_append("first", RELMQ_OK); /* also reads what a session reads once */
	int64_t usual = selects_of_append("second", RELMQ_OK);
	env_sql(&e, "ALTER TABLE message_deferred RENAME INDEX `position` TO away");
	cr_expect_eq(selects_of_append("third", RELMQ_EDB), usual);
	cr_expect_eq(err.native, NO_SUCH_INDEX, "%s", err.text);
	cr_expect_eq(rows("msg_id = 'third'"), 0);
}
