/* admin/health/inspect/reasons.h - reads why messages are parked, from message_failure. The parking queue is not read,
 * because reading hides its messages from other readers. */
#ifndef RELMQ_ADMIN_HEALTH_INSPECT_REASONS_H
#define RELMQ_ADMIN_HEALTH_INSPECT_REASONS_H

#include "admin/health/inspect/snapshot.h"
#include "db/session.h"
#include "records/message/pattern.h"

enum { RELMQ__REASONS_SHOWN = 5 };

typedef struct relmq__reason_group {
	int64_t count;
	relmq__name msg_id;               /* the newest message of the group */
	char reason[RELMQ__PATTERN_SIZE]; /* see relmq__pattern_name_group() */
} relmq__reason_group;

/** The largest groups among the newest RELMQ__ROWS_SAMPLED parked messages of one queue, the largest first. */
typedef struct relmq__reasons {
	relmq__known part;
	relmq__reason_group groups[RELMQ__REASONS_SHOWN];
	size_t count;
} relmq__reasons;

/** One element for each queue of the snapshot; release with free(). Runs one query for each queue that has parked
 *  messages, and none after a failure. NULL: out of memory. */
relmq__reasons *relmq__reasons_new(relmq__db *db, const relmq__snapshot *snapshot);
/** How many of the queue's messages are known to be in its parking queue or in message_parked. */
int64_t relmq__reasons_parked(const relmq__seen_queue *queue);

#endif
