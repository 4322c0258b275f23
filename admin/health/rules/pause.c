/* admin/health/rules/pause.c - what is no problem while a queue is paused by hand, and the one thing that is. */
#include <string.h>

#include "admin/health/inspect/pausing.h"
#include "admin/health/rules/rule.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/minmax.h"

/* The time that all consumers need to read a pause in the queue's row, change their subscriptions, and report that. */
static int64_t follow_ms(void)
{
	return RELMQ_FAIL_NUMBER("pause.follow_ms", 10000);
}

bool relmq__seen_at_rest(const relmq__seen_queue *q)
{
	const relmq__hand_pause *p = q != NULL && q->row != NULL ? &q->row->pause : NULL;
	return p != NULL && (p->since_us != 0 || (p->resumed_us != 0 && p->ended_ms >= 0 && p->ended_ms < follow_ms()));
}

bool relmq__pause_explains(const relmq__evaluation *e)
{
	static const char *const rules[] = { "no-consumer", "partition-no-consumer", "statement-fails", "queue-paused",
		"message-stuck", "resize-stuck", "partition-full", "queue-growing", "keys-held", "standstill",
		"latency" };
	bool listed = false;
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]) && !listed; i++)
		listed = strcmp(e->rule->name, rules[i]) == 0;
	return listed && relmq__seen_at_rest(e->queue);
}

/* Whether a consumer should have obeyed the queue's pause by now. Allows the time of one handler call, because a worker
 * reads the pause only between calls, also those for other queues. */
static bool is_late(const relmq__evaluation *e, const relmq__report *r)
{
	const relmq__snapshot *s = e->snapshot;
	int64_t for_ms = relmq__min(e->queue->row->pause.lasted_ms, s->clock_us / 1000 - r->started_at_ms);
	int64_t limit_ms = relmq__max(r->timeout_ms, e->limits->message_stuck_ms);
	return for_ms >= follow_ms() + limit_ms;
}

void relmq__find_pause_ignored(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	if (!relmq__evaluation_knows_queue_rows(e) || q == NULL)
		return;
	if (relmq__seen_pause(q) == NULL || !relmq__evaluation_knows(e, &e->snapshot->reports))
		return;

	const relmq__hand_pause *pause = &q->row->pause;
	relmq__pause_progress p = relmq__pause_of_snapshot(e->snapshot, q->row);

	if (p.going > 0 && is_late(e, p.first))
		relmq__evaluation_yes(e, pause->since_us,
		    "process %lld on %s has not stopped%s%s; its handlers are busy, or it has lost the database",
		    (long long) p.first->pid, p.first->host, p.first->longest_ms > 0 ? ", and has " : "",
		    p.first->longest_id);
	else if (!relmq__without_broker(e->snapshot) && p.subscribed == 0 && pause->lasted_ms >= follow_ms() &&
	    relmq__evaluation_knows_queue(e, &q->work) && q->work.consumers > 0)
		relmq__evaluation_yes(
		    e, pause->since_us, "it writes no report, so it is another program, and cannot be paused; stop it");
}
