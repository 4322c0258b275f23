/* test_unsendable.c - a message that neither the broker nor message_parked takes is named once, and holds no session
 * between its tries. */
#include <criterion/criterion.h>
#include <relmq/log.h>
#include <string.h>

#include "consumer/failure/parts.h"
#include "support/env/testenv.h"

static env e;
static int warnings;

static void start(void)
{
	env_open(&e);
}

static void stop(void)
{
	env_close(&e);
}

TestSuite(unsendable, .init = start, .fini = stop, .timeout = 60);

static void count_warning(relmq_log_level level, const char *subject, const char *text, void *arg)
{
	(void) level;
	(void) subject;
	(void) arg;
	warnings += strstr(text, "message big waits") != NULL;
}

Test(unsendable, waits_with_one_warning_and_without_a_session, QUICK)
{
	static relmq__mailboxes mailboxes;
	static relmq__work_queue queue;
	relmq__session_pool sessions = { .mysql = &e.settings.mysql };
	relmq__unsendable u = { .mailboxes = &mailboxes, .sessions = &sessions };
	amqp_basic_properties_t props = { ._flags = AMQP_BASIC_MESSAGE_ID_FLAG,
		.message_id = amqp_cstring_bytes("big") };
	relmq__msg *m = relmq__msg_new();
	cr_assert(m != NULL && relmq__msg_set_props(m, &props) && relmq__msg_set_body(m, "{}", 2));
	relmq_delivery *d = relmq__delivery_new(m);
	cr_assert_not_null(d);
	d->queue = d->consumer = "orders";
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	relmq__delivery_move(d, RELMQ__DELIVERY_FOR_PARKING);
	relmq_log_set(count_warning, RELMQ_LOG_WARN, NULL);
	env_sql(&e, "RENAME TABLE message_parked TO away");
	for (int i = 0; i < 2; i++) {
		relmq__delivery_move(d, RELMQ__DELIVERY_UNSENDABLE);
		u.retry_at_ms = 0;
		cr_assert_not(relmq__unsendable_park(&u, &queue, d));
		cr_expect_eq(d->state, RELMQ__DELIVERY_FOR_PARKING);
		cr_expect_null(u.db.mysql);
	}
	cr_expect_eq(warnings, 1);
	relmq__delivery_free(d);
}
