/* consumer/receive/sole.c - keeps a second consumer off a queue for which the broker may not do that. Two consumers of
 * one queue would handle the messages of a key in any order. */
#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/receive/parts.h"
#include "db/session.h"
#include "mq/topology.h"

enum { CHECK_MS = 2000, LOCK_WAIT_S = 1 };

static relmq_code expect_no_consumer(relmq__conn *c, const char *queue, relmq__error *why)
{
	relmq__queue_info info;
	relmq_code code = relmq__queue_inspect(c, queue, &info, why);
	if (code == RELMQ_OK && info.consumers > 0)
		return relmq__fail(why, RELMQ_EREFUSED, RELMQ_F_RETRY, "it has another consumer");
	return code;
}

/* The lock ends with the session. It is no lease of db/lock.h, for which a consumer's account may lack the right. */
static relmq_code take_turn(const relmq__settings *s, relmq__db *turn, relmq__error *why)
{
	int64_t is_mine = 0;
	relmq_code code = relmq__db_open_any(turn, &s->mysql, LOCK_WAIT_S, true, why);
	if (code == RELMQ_OK)
		code = relmq__db_number(turn, 0, &is_mine, why,
		    "SELECT GET_LOCK(CONCAT('relmq.subscribe.', LEFT(SHA2(DATABASE(), 256), 32)), %d)", LOCK_WAIT_S);

	if (code == RELMQ_OK && is_mine != 1)
		return relmq__fail(why, RELMQ_EREFUSED, RELMQ_F_RETRY, "another consumer is subscribing");
	return code;
}

/* Asks on a connection of its own, because a refusal would close the channel of the other queues. Only the answer under
 * the lock counts. The first question spares the database a session while another process consumes. */
static relmq_code expect_free(const relmq__settings *s, const char *queue, relmq__db *turn, relmq__error *why)
{
	relmq__conn conn = { 0 };
	relmq_code code = relmq__conn_open(&conn, &s->rabbitmq, "relmq-consumer check", why);
	if (code != RELMQ_OK)
		return code;

	code = expect_no_consumer(&conn, queue, why);
	if (code == RELMQ_OK)
		code = take_turn(s, turn, why);
	if (code == RELMQ_OK)
		code = expect_no_consumer(&conn, queue, why);

	relmq__conn_close(&conn, true);
	return code;
}

bool relmq__sole_may_subscribe(relmq__presence *p, size_t index, relmq__db *turn)
{
	relmq__sole_check *check = &p->soles[index];
	const char *queue = p->queues[index].settings->queue;
	if (!check->is_needed || RELMQ_FAIL_NUMBER("receiver.shares_queue", 0) != 0)
		return true;
	if (check->obstacle != RELMQ_OK && relmq__now_ms() < check->due_ms)
		return false;

	relmq__error why = {};
	relmq_code before = check->obstacle;
	check->obstacle = expect_free(p->settings, queue, turn, &why);
	check->due_ms = relmq__now_ms() + relmq__jitter_ms(CHECK_MS);

	if (check->obstacle != before && check->obstacle == RELMQ_OK)
		LOG_INFO("receiver", "queue %s: taking over, because it has no other consumer", queue);
	else if (check->obstacle != before)
		LOG_INFO("receiver", "queue %s: standing by, to keep each key's order: %s", queue, why.text);
	return check->obstacle == RELMQ_OK;
}
