/* admin/alerts/history.h - what `relmq status --history` prints. */
#ifndef RELMQ_ADMIN_ALERTS_HISTORY_H
#define RELMQ_ADMIN_ALERTS_HISTORY_H

#include <stdio.h>

#include "db/session.h"

/** Prints the tickets of the last `span_ms`, and the times at which no `relmq serve` watched, as text or as one JSON
 *  object. `db` is open and may be read-only. After a failure nothing was printed. */
RELMQ_CHECK relmq_code relmq__history_print(relmq__db *db, int64_t span_ms, bool json, FILE *out, relmq_error *err);

#endif
