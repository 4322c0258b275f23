/* admin/install/erase/work_queues.c - waits for the messages in RabbitMQ's work queues. Those cannot be searched, and
 * the handler of one that has the key would write the erased data back. */
#include <poll.h>

#include "admin/audit/rounds/audit.h"
#include "admin/install/erase/erasure.h"
#include "base/clock.h"
#include "base/error.h"
#include "db/times.h"

enum { PAUSE_MS = 500 };

/* Sets `why` for the first queue that may still have such a message. A queue that another database consumes is left to
 * the erasure there. */
static relmq_code find_unfinished(relmq__erasure *e, const relmq__snapshot *s, int64_t since_us, relmq__error *why)
{
	const relmq__seen_queue *q;
	if (!s->tables.known)
		return relmq__fail(why, RELMQ_ETIMEDOUT, 0, "the work queues are not known: %s", s->tables.why);

	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++) {
		bool is_own = relmq__is_consumed_here(q) || (q->row != NULL && q->row->inbox[0] != '\0');
		if (!is_own || !relmq__scope_has(e, q->name))
			continue;

		const char *obstacle = relmq__queue_may_have_older(s, q, since_us);
		if (obstacle != NULL)
			return relmq__fail(why, RELMQ_ETIMEDOUT, 0,
			    "queue %s may still have messages of the key, whose handlers would write the data back (%s):"
			    " let its consumers run, or raise --wait",
			    q->name, obstacle);
	}
	return RELMQ_OK;
}

relmq_code relmq__erase_await_work_queues(relmq__erasure *e, int64_t wait_ms, relmq__error *err)
{
	int64_t since_us = 0, deadline_ms = relmq__now_ms() + wait_ms;
	relmq_code code = relmq__db_number(&e->db, 0, &since_us, err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));

	while (code == RELMQ_OK) {
		relmq__snapshot *s = relmq__snapshot_take(e->finder.settings, RELMQ__COUNT_NOTHING, NULL);
		if (s == NULL)
			return relmq__fail_nomem(err);

		code = find_unfinished(e, s, since_us, err);
		relmq__snapshot_free(s);
		if (code == RELMQ_OK || relmq__now_ms() >= deadline_ms)
			return code;

		(void) poll(NULL, 0, PAUSE_MS);
		code = relmq__erasure_tick(e, err);
	}
	return code;
}
