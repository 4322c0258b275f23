/* test_replies.c - a 404 means "no such queue" only if its text does. The texts are those of RabbitMQ 3.10 and 4.2. */
#include <criterion/criterion.h>

#include "mq/connection.h"

#define QUEUE "queue 'orders' in vhost '/'"

static int native_of(const char *text)
{
	const relmq__rabbitmq_settings settings = { .vhost = (char *) "/" };
	const relmq__conn conn = { .settings = &settings };
	amqp_channel_close_t method = { .reply_code = AMQP_NOT_FOUND, .reply_text = amqp_cstring_bytes(text) };
	const amqp_rpc_reply_t reply = { AMQP_RESPONSE_SERVER_EXCEPTION, { AMQP_CHANNEL_CLOSE_METHOD, &method }, 0 };
	relmq__error err = {};
	cr_expect_eq(relmq__conn_fail_reply(&conn, reply, "queue orders", &err), RELMQ_EBROKER);
	return err.native;
}

Test(replies, a_queue_that_is_down_is_not_missing)
{
	static const char *const down[] = {
		"NOT_FOUND - home node 'rabbit@b' of durable " QUEUE " is down or inaccessible",
		"NOT_FOUND - " QUEUE " process is stopped by supervisor",
		"NOT_FOUND - " QUEUE " has crashed and failed to restart",
		"NOT_FOUND - failed to perform operation on " QUEUE " due to timeout",
		"NOT_FOUND - failed to perform operation on " QUEUE
		": its master replica <0.7.0> may be stopping or being demoted",
		"NOT_FOUND - failed to perform operation on " QUEUE
		": its leader <0.7.0> may be stopping or being demoted",
		"NOT_FOUND - home node 'rabbit@b' of durable queue 'a-name-so-long-that-the-text-is-cut...",
	};
	for (size_t i = 0; i < sizeof(down) / sizeof(down[0]); i++)
		cr_expect_eq(native_of(down[i]), RELMQ__QUEUE_DOWN, "%s", down[i]);
	cr_expect_eq(native_of("NOT_FOUND - no " QUEUE), AMQP_NOT_FOUND);
	cr_expect_eq(
	    native_of("NOT_FOUND - no queue 'home node is down or inaccessible' in vhost '/'"), AMQP_NOT_FOUND);
	cr_expect_eq(native_of("NOT_FOUND - " QUEUE " not found"), AMQP_NOT_FOUND); /* another broker's wording */
	cr_expect_eq(native_of("NOT_FOUND - no exchange 'shop' in vhost '/'"), AMQP_NOT_FOUND);
}
