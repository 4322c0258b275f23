/* admin/health/inspect/latest.h - the latest successes of each queue. They come from the inbox, and have no payload.
 * The consumers' reports add the key and the type, and message_failure and the outbox's sent rows what they know. */
#ifndef RELMQ_ADMIN_HEALTH_INSPECT_LATEST_H
#define RELMQ_ADMIN_HEALTH_INSPECT_LATEST_H

#include "admin/health/inspect/snapshot.h"
#include "records/message/successes.h"

enum { RELMQ__LATEST_MAX = 10 };

typedef struct relmq__latest {
	relmq__known part;
	relmq__success items[RELMQ__LATEST_MAX];       /* newest first */
	struct relmq__success_facts {                  /* of the same item; zero: not known */
		char key[256], type[256], reason[256]; /* `reason` is that of the last failure */
		int64_t failures, written_us;
	} facts[RELMQ__LATEST_MAX];
	bool knows_failures;
	size_t count;
} relmq__latest;

/** One element for each configured queue of the snapshot; release with free(). Starts no query after half a second, and
 *  leaves `db` with a limit of half a second for each statement. NULL: out of memory. */
relmq__latest *relmq__latest_new(relmq__db *db, const relmq__snapshot *snapshot);

#endif
