/* records/queues/layout.h - the rows of relmq_layout, which say how many partitions each work queue has.
 * consumer/partitions/README.md has the rules. */
#ifndef RELMQ_RECORDS_QUEUES_LAYOUT_H
#define RELMQ_RECORDS_QUEUES_LAYOUT_H

#include "db/session.h"
#include "records/queues/ladder_names.h"

/* A special value of relmq_layout.ready: the queue is being removed on purpose, so its absence is no loss. For a minute
 * no new count replaces this value. */
#define RELMQ__SQL_RETIRING     "-1"
#define RELMQ__SQL_NOT_RETIRING "ready >= 0"
/* The SQL condition that a queue has or had partitions. The rows of other queues keep these columns' defaults. */
#define RELMQ__SQL_EVER_PARTITIONED "(epoch, partitions, wanted, highest) <> (0, 1, 1, 0)"

typedef uint64_t relmq__partition_set; /* bit N: partition N */

typedef struct relmq__layout {
	char queue[RELMQ__QUEUE_NAME_SIZE];
	int64_t epoch;
	unsigned count;               /* partitions in use; 1: none, the work queue is consumed directly */
	unsigned wanted;              /* differs from `count` during a resize */
	unsigned highest;             /* the partitions from 0 to highest - 1 are consumed; 0: there never was one */
	relmq__partition_set drained; /* during a resize: the partitions that have answered their marker */
	int64_t age_ms;               /* since the last resize began or ended, by the database's clock */
} relmq__layout;

typedef struct relmq__layouts {
	relmq__layout *all;
	size_t count;
	bool unreadable; /* after a failure: the table is missing, or the account may not read it */
} relmq__layouts;

/** One statement, which takes no lock. Replaces what `out` holds, which is zero at first and stays as it is after a
 *  failure. */
[[nodiscard]] relmq_code relmq__layouts_read(relmq__db *db, relmq__layouts *out, relmq__error *err);
/** Borrowed, and never NULL: a queue that never had partitions has epoch 0, count 1 and no name. */
const relmq__layout *relmq__layouts_find(const relmq__layouts *layouts, const char *queue);
void relmq__layouts_free(relmq__layouts *layouts);

static inline bool relmq__layout_resizes(const relmq__layout *l)
{
	return l->wanted != l->count;
}

/** The partitions from 0 to count - 1. */
static inline relmq__partition_set relmq__partitions_below(unsigned count)
{
	return count >= RELMQ__PARTITIONS_MAX ? UINT64_MAX : (UINT64_C(1) << count) - 1;
}

/** The partitions that a resize still waits for. */
static inline relmq__partition_set relmq__layout_undrained(const relmq__layout *l)
{
	return relmq__layout_resizes(l) && l->count > 1 ? relmq__partitions_below(l->count) & ~l->drained : 0;
}

#endif
