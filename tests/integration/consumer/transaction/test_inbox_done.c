/* test_inbox_done.c - the statements on unfinished rows of message_inbox leave a DONE row as it is. Another consumer
 * may finish the message at any time, and its row is then the only proof of the effect. */
#include <criterion/criterion.h>

#include "consumer/inbox/inbox.h"
#include "support/env/testenv.h"

#define LONG_AGO "'2020-01-01 00:00:00'"

enum { DONE, UNFINISHED, ROWS };

static env e;
static relmq_delivery *ds[ROWS];
static relmq__buf sql;
static relmq__error err;

static void start(void)
{
	static const char *const ids[ROWS] = { "done", "unfinished" };
	env_open(&e);
	for (size_t i = 0; i < ROWS; i++) {
		amqp_basic_properties_t props = { ._flags = AMQP_BASIC_MESSAGE_ID_FLAG,
			.message_id = amqp_cstring_bytes(ids[i]) };
		relmq__msg *m = relmq__msg_new();
		cr_assert(m != NULL && relmq__msg_set_props(m, &props));
		ds[i] = relmq__delivery_new(m);
		cr_assert_not_null(ds[i]);
		ds[i]->consumer = "orders";
	}
	env_sql(&e,
	    "INSERT INTO message_inbox (consumer, msg_id, state, processed_at) VALUES"
	    " ('orders', 'done', %d, " LONG_AGO "), ('orders', 'unfinished', %d, " LONG_AGO ")",
	    RELMQ__INBOX_DONE, RELMQ__INBOX_PROCESSING);
}

static void stop(void)
{
	for (size_t i = 0; i < ROWS; i++)
		relmq__delivery_free(ds[i]);
	relmq__buf_free(&sql);
	env_close(&e);
}

TestSuite(inbox_done, .init = start, .fini = stop, .timeout = 60);

static int64_t rows(const char *id, const char *condition)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE msg_id = '%s' AND %s", id, condition);
}

static void expect_only_the_unfinished_row_to_go(void)
{
	cr_assert_eq(relmq__db_run(&e.db, &sql, NULL, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(rows("done", "TRUE"), 1);
	cr_expect_eq(rows("unfinished", "TRUE"), 0);
}

Test(inbox_done, outlasts_the_removal_of_claims_with_a_token, QUICK)
{
	relmq__inbox_drop_token_claims(&sql, ds, ROWS, 7);
	expect_only_the_unfinished_row_to_go();
}

Test(inbox_done, outlasts_the_removal_of_shared_starts, GATE)
{
	relmq__inbox_drop_shared_starts(&sql, ds, ROWS);
	expect_only_the_unfinished_row_to_go();
}

/* The purge goes by processed_at. */
Test(inbox_done, records_no_start, GATE)
{
	relmq__inbox_state states[ROWS];
	unsigned starts;
	for (size_t i = 0; i < ROWS; i++)
		cr_assert_eq(
		    relmq__inbox_record_start(&e.db, &sql, ds[i], &states[i], &starts, &err), RELMQ_OK, "%s", err.text);
	cr_expect(states[DONE] == RELMQ__INBOX_DONE && states[UNFINISHED] == RELMQ__INBOX_PROCESSING);
	cr_expect_eq(rows("done", "attempts = 0 AND processed_at = " LONG_AGO), 1);
	cr_expect_eq(rows("unfinished", "attempts = 1 AND processed_at > " LONG_AGO), 1);
}

Test(inbox_done, keeps_its_count_of_starts, GATE)
{
	env_sql(&e, "UPDATE message_inbox SET attempts = 3");
	for (size_t i = 0; i < ROWS; i++)
		cr_assert_eq(relmq__inbox_reset_starts(&e.db, &sql, ds[i], &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(rows("done", "attempts = 3"), 1);
	cr_expect_eq(rows("unfinished", "attempts = 0"), 1);
}
