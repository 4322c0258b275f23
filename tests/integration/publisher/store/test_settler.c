/* test_settler.c - when the settler checks for the locks of other sessions, and what it reports of a failure. */
#include <criterion/criterion.h>

#include "publisher/store/settler.h"
#include "support/outbox/testoutbox.h"

enum { ROWS = 2 };

static env e;
static relmq__relay relay;
static relmq__settler settler;
static relmq__row rows[ROWS];
static int settled, set_aside;
static relmq__error err;

static void on_settled(void *arg, relmq__row *row)
{
	(void) arg;
	relmq__msg_free(row->msg);
	settled++;
}

static void on_set_aside(void *arg, relmq__row *row)
{
	(void) arg;
	(void) row;
	set_aside++;
}

static void start(void)
{
	env_open(&e);
	outbox_fill(&e, e.queue, 0, ROWS, 0);

	relay.settings = &e.settings;
	relmq__lease_init(&relay.lease, 60000);
	relay.lease.settings = &e.settings;
	relay.lease.vhost = e.settings.rabbitmq.vhost;
	cr_assert_eq(relmq__lease_tick(&relay.lease, &e.db, &err), RELMQ_OK, "%s", err.text);

	cr_assert(relmq__settler_init(&settler, &relay, ROWS, on_settled, on_set_aside, NULL));
}

static void stop(void)
{
	relmq__settler_free(&settler);
	env_close(&e);
}

TestSuite(settler, .init = start, .fini = stop, .timeout = 60);

static int64_t column_of(int i, const char *column)
{
	return env_number(&e, "SELECT %s FROM message_outbox WHERE msg_id = 'm-%06d'", column, i);
}

/* Hands the settler the confirm of a row that the scan has read with this status. */
static void confirm(int i, uint8_t status)
{
	relmq__row *row = &rows[i];
	*row = (relmq__row){ .msg = relmq__msg_new(),
		.id = (uint64_t) column_of(i, "id"),
		.shard = (uint8_t) column_of(i, "shard"),
		.msg_hash = (uint32_t) column_of(i, "CRC32(msg_id)"),
		.status = status,
		.outcome = RELMQ__CONFIRMED };
	cr_assert_not_null(row->msg);

	row->epoch = relay.lease.shards[row->shard].epoch;
	relmq__settler_add(&settler, row);
}

static relmq_code settle(void)
{
	return relmq__settler_run(&settler, &e.db, true, &err);
}

Test(settler, a_failure_is_reported_and_the_row_is_settled_later, QUICK)
{
	confirm(0, RELMQ__PENDING);
	env_sql(&e, "RENAME TABLE message_outbox TO away");
	cr_expect_eq(settle(), RELMQ_EDB);
	cr_expect_eq(err.native, ER_NO_SUCH_TABLE, "%s", err.text);
	cr_expect_eq(settled, 0);

	env_sql(&e, "RENAME TABLE away TO message_outbox");
	cr_expect_eq(settle(), RELMQ_OK, "%s", err.text);
	cr_expect_eq(settled, 1);
	cr_expect_eq(outbox_rows(&e), ROWS - 1);
}

/* A batch with a scheduled row always checks for locks. The check costs a batch three more statements, but without it a
 * batch waits for a lock until the time-out. */
Test(settler, later_batches_check_for_locks_only_after_a_check_has_found_one, QUICK)
{
	relmq__db application = { 0 };

	confirm(0, RELMQ__SCHEDULED);
	cr_assert_eq(settle(), RELMQ_OK, "%s", err.text);
	cr_expect_eq(settled, 1);
	cr_expect_eq(settler.around_until_ms, 0);

	confirm(1, RELMQ__SCHEDULED);
	env_session(&e, &application);
	cr_assert_eq(relmq__db_begin(&application, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq__db_runf(&application, NULL, &err, "DELETE FROM message_outbox"), RELMQ_OK, "%s", err.text);

	int64_t before_ms = relmq__now_ms();
	cr_assert_eq(settle(), RELMQ_OK, "%s", err.text);
	cr_expect_eq(set_aside, 1);
	cr_expect_gt(settler.around_until_ms, before_ms);
	relmq__db_close(&application);
}
