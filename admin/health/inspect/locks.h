/* admin/health/inspect/locks.h - names the connection that has locked a row of the outbox. */
#ifndef RELMQ_ADMIN_HEALTH_INSPECT_LOCKS_H
#define RELMQ_ADMIN_HEALTH_INSPECT_LOCKS_H

#include "db/session.h"

typedef struct relmq__lock_holder {
	uint64_t connection; /* 0: not known */
	char text[400];      /* "connection 12 (app@host) holds the lock in a transaction that began 90s ago" */
	char statement[240]; /* SQL that only shows the holder, or the transactions that hold locks */
} relmq__lock_holder;

/** Always fills `out`; after a failure its text says why the holder is not known. Opens a second session with the
 *  settings of `db`, and takes about 0.3 s. Needs the right PROCESS, and on MySQL also SELECT on
 *  performance_schema.data_lock_waits. */
void relmq__lock_holder_find(relmq__db *db, uint64_t row_id, relmq__lock_holder *out);

#endif
