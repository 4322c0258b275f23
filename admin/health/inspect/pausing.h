/* admin/health/inspect/pausing.h - how far a pause by hand has got, as an inspection has seen it. */
#ifndef RELMQ_ADMIN_HEALTH_INSPECT_PAUSING_H
#define RELMQ_ADMIN_HEALTH_INSPECT_PAUSING_H

#include "admin/health/inspect/snapshot.h"
#include "admin/messages/pause/pause.h"

/** `row` is one of s->rows. Without the consumers' reports, no pause counts as stopped. */
static inline relmq__pause_progress relmq__pause_of_snapshot(const relmq__snapshot *s, const relmq__queue_row *row)
{
	if (!s->reports.known)
		return (relmq__pause_progress){ .has_stopped = false };

	int64_t subscribers = RELMQ__UNCOUNTED;
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		if (q->row == row && !relmq__without_broker(s))
			subscribers = q->work.consumers;
	return relmq__pause_progress_of(&s->consumers, row, subscribers);
}

#endif
