/* records/losses/heartbeat.h - a process's row in relmq_process, by which it notices that the database has gone back.
 *
 * A process remembers the last count that it has committed, so a lower count in the table shows a restore or a failover
 * to a replica that lagged. A new process remembers nothing. It reports a loss when the newest heartbeat is no clean
 * stop, and was written on another server or before the table was created. */
#ifndef RELMQ_RECORDS_LOSSES_HEARTBEAT_H
#define RELMQ_RECORDS_LOSSES_HEARTBEAT_H

#include "base/uuid.h"
#include "db/session.h"

#define RELMQ__WENT_BACK "the database may have gone back to an earlier state, and lost messages: run `relmq status`"

/* The SQL condition that the process of a row has stopped cleanly: its last heartbeat has no expiry. */
#define RELMQ__SQL_STOPPED_CLEANLY "expires_at IS NULL"

typedef struct relmq__heartbeat { /* zero at first */
	char id[RELMQ__UUID_SIZE];
	int64_t beats;   /* heartbeats that are known to be committed */
	int64_t beat_us; /* time of the last heartbeat, by the database's clock */
	int64_t next_ms;
	bool undecided; /* the last check for a loss could not decide; the next one will */
	bool went_back; /* a loss was recorded; the owner logs RELMQ__WENT_BACK, and clears this */
} relmq__heartbeat;

/** Call at least every `interval_ms`, outside a transaction, and with 0 at a clean stop. `lacks_commit`: the caller
 *  misses something that it has committed since the last beat. Only an outage is a failure; without the table or the
 *  rights, nothing is noticed. */
[[nodiscard]] relmq_code relmq__heartbeat_write(
    relmq__heartbeat *h, relmq__db *db, int64_t interval_ms, bool lacks_commit, relmq__error *err);

#endif
