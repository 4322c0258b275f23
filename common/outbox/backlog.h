/* outbox/backlog.h - the age of the backlog over all shards, for the relay's statistics and for `relmq
 * status`. */
#ifndef RELMQ_OUTBOX_BACKLOG_H
#define RELMQ_OUTBOX_BACKLOG_H

#include "db/session.h"

/** `*oldest_us`: the longest time that a ready row has waited, or -1 if no row is ready. `*clock_us`: the database's
 * clock, in microseconds since 1970. Reads only short index ranges. */
[[nodiscard]] relmq_code relmq__backlog_measure(
    relmq__db *db, int64_t *oldest_us, int64_t *clock_us, relmq__error *err);

#endif
