/* admin/health/inspect/due.c - counts the messages of a queue that need a consumer now. An autoscaler starts consumers
 * by this count, so it must be right while none runs. */
#include <string.h>

#include "admin/health/inspect/snapshot.h"
#include "base/minmax.h"

/* Between two probes of a service, no row is due for a few seconds. The consumer is needed in that time too. */
enum { PROBE_PAUSE_US = 10'000'000 };

/* Only a free worker renews the count in a report. While all are in long calls, other members show work. */
static int64_t in_process(const relmq__report *r)
{
	if (r->wants.unacked_count > 0)
		return r->wants.unacked_count;
	return r->longest_ms > 0 || r->unacked.oldest_us != 0;
}

/* AMQP does not count what a consumer has got and not acknowledged, so the consumers' reports do. The management API
 * also knows of a consumer that does not report, but its count is some seconds old. */
static int64_t unacknowledged(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	bool has_consumer = q->work.consumers > 0;
	for (unsigned i = 0; i < q->partition_count; i++)
		has_consumer = has_consumer || q->partitions[i].queue.consumers > 0;
	if (!has_consumer || relmq__without_broker(s))
		return 0;

	int64_t reported = 0;
	bool has_report = false;
	for (size_t i = 0; s->reports.known && i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		if (!p->live || strcmp(p->queue, q->name) != 0)
			continue;
		has_report = true;
		reported += in_process(&p->report);
	}

	if (!has_report && q->policies.subscribers == 0)
		return RELMQ__UNCOUNTED;
	return relmq__max(reported, q->policies.unacknowledged);
}

/* A row that counts as running may be left from a killed consumer, and only the next consumer frees it. A held row is
 * not due before the first row of its key is done. */
static int64_t due_rows(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	const relmq__amount *of = q->deferred.of;
	int64_t count = of[RELMQ__DEFERRED_WAITING].count + of[RELMQ__DEFERRED_RUNNING].count;

	if (q->progress.deferred.due_us <= s->clock_us + PROBE_PAUSE_US)
		count += of[RELMQ__DEFERRED_SERVICE].count;
	return count == 0 && q->deferred.may_hide_work ? 1 : count;
}

/* Only a consumer makes a postponed binding, and until then the queue gets none of its events. */
static bool has_postponed_binding(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	for (size_t i = 0; i < s->bindings.count; i++) {
		const relmq__queue_binding *b = &s->bindings.all[i];
		if (b->postponed && !b->dropped && strcmp(b->queue, q->name) == 0)
			return true;
	}
	return false;
}

static int64_t due_messages(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	if (relmq__seen_pause(q) != NULL)
		return 0;

	int64_t ready = relmq__without_broker(s) ? 0 : q->ready;
	int64_t delivered = unacknowledged(s, q);
	if (!q->deferred.part.known || ready < 0 || delivered < 0)
		return RELMQ__UNCOUNTED;
	return ready + delivered + due_rows(s, q);
}

int64_t relmq__seen_due(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	if (!s->all_queues.known || !s->all_bindings.known)
		return RELMQ__UNCOUNTED;

	int64_t count = due_messages(s, q);
	return count == 0 && has_postponed_binding(s, q) ? 1 : count;
}
