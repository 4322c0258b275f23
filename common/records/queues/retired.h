/* records/queues/retired.h - the rows of relmq_retired. Sent rows outlive a queue, and after a rename they belong to
 * the queue that has kept its name in the inbox. A table that is missing or may not be used is no failure, and has no
 * rows. */
#ifndef RELMQ_RECORDS_QUEUES_RETIRED_H
#define RELMQ_RECORDS_QUEUES_RETIRED_H

#include "db/session.h"
#include "records/queues/ladder_names.h"

enum { RELMQ__FORMER_MAX = 8 };

typedef struct relmq__former_queues { /* the newest ones */
	struct relmq__former_queue {
		char queue[RELMQ__QUEUE_NAME_SIZE];
		int64_t until_us; /* since 1970; what was sent to that name later is another program's */
	} all[RELMQ__FORMER_MAX];
	size_t count;
	int64_t
	    own_until_us; /* the queue itself was retired then, and has not got its earlier messages back; 0: never */
} relmq__former_queues;

/** Records that the queue is retired now. `renamed_to` may be NULL, and also takes over the queue's former queues. */
[[nodiscard]] relmq_code relmq__retired_add(
    relmq__db *db, const char *queue, const char *inbox, const char *renamed_to, relmq__error *err);
/** Reads the queues that were renamed to `queue`. */
[[nodiscard]] relmq_code relmq__retired_read(
    relmq__db *db, const char *queue, relmq__former_queues *out, relmq__error *err);
/** When a queue that is set up again was retired, since 1970; with the queue "", the latest such time. 0: never, or the
 *  queue was only renamed, and has its name in the inbox again. */
[[nodiscard]] relmq_code relmq__retired_before_return(
    relmq__db *db, const char *queue, int64_t *retired_us, relmq__error *err);
/** Whether this name in the inbox has ended with a queue that was neither renamed nor set up again. */
[[nodiscard]] relmq_code relmq__retired_has_inbox(relmq__db *db, const char *inbox, bool *has, relmq__error *err);

#endif
