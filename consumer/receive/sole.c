/* consumer/receive/sole.c - keeps a second consumer off a queue for which the broker may not do that. Two consumers of
 * one queue would handle the messages of a key in any order. */
#include "base/backoff.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/receive/parts.h"
#include "db/lock.h"
#include "mq/topology.h"

enum { CHECK_MS = 2000, LOCK_WAIT_S = 1 };

#define LOCK_NAME "CONCAT('relmq.subscribe.', LEFT(SHA2(DATABASE(), 256), 32))"

static bool has_no_consumer(relmq__conn *c, const char *queue)
{
	relmq__error ignored;
	relmq__queue_info info;
	return relmq__queue_inspect(c, queue, &info, &ignored) == RELMQ_OK && info.consumers == 0;
}

static bool take_turn(const relmq__settings *s, relmq__db *turn)
{
	relmq__error ignored;
	bool is_mine = false;
	if (relmq__db_open_any(turn, &s->mysql, LOCK_WAIT_S, true, &ignored) != RELMQ_OK)
		return false;
	return relmq__lock_take(turn, LOCK_NAME, LOCK_WAIT_S, &is_mine, &ignored) == RELMQ_OK && is_mine;
}

/* Asks on a connection of its own, because a refusal would close the channel of the other queues. Only the answer under
 * the lock counts. The first question spares the database a session while another process consumes. */
static bool is_free(const relmq__settings *s, const char *queue, relmq__db *turn)
{
	relmq__error ignored;
	relmq__conn conn = { 0 };
	if (relmq__conn_open(&conn, &s->rabbitmq, "relmq-consumer check", &ignored) != RELMQ_OK)
		return false;

	bool has_turn = has_no_consumer(&conn, queue) && take_turn(s, turn);
	bool is_still_free = has_turn && has_no_consumer(&conn, queue);
	relmq__conn_close(&conn, true);
	return is_still_free;
}

bool relmq__sole_may_subscribe(relmq__presence *p, size_t index, relmq__db *turn)
{
	relmq__sole_check *check = &p->soles[index];
	const char *queue = p->queues[index].settings->queue;
	if (!check->is_needed || RELMQ_FAIL_NUMBER("receiver.shares_queue", 0) != 0)
		return true;
	if (check->stands_by && relmq__now_ms() < check->due_ms)
		return false;

	bool stood_by = check->stands_by;
	check->stands_by = !is_free(p->settings, queue, turn);
	check->due_ms = relmq__now_ms() + relmq__jitter_ms(CHECK_MS);

	if (check->stands_by && !stood_by)
		LOG_INFO("receiver", "queue %s: standing by until it has no other consumer, to keep each key's order",
		    queue);
	if (stood_by && !check->stands_by)
		LOG_INFO("receiver", "queue %s: taking over, because it has no other consumer", queue);
	return !check->stands_by;
}

void relmq__sole_end_turn(relmq__db *turn)
{
	if (turn->mysql != NULL)
		relmq__lock_release(turn, LOCK_NAME);
	relmq__db_close(turn);
}
