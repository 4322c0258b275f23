/* publisher/scan/recheck.h - notices that a held row has been given another destination.
 *
 * A scan passes the rows of a paused destination by, without reading them. So their destinations are read again, a page
 * at a time, and a row whose destination is not paused loses its mark. The choice still keeps the order of its key. */
#ifndef RELMQ_PUBLISHER_SCAN_RECHECK_H
#define RELMQ_PUBLISHER_SCAN_RECHECK_H

#include "publisher/scan/state.h"

enum { RELMQ__RECHECK_ROWS = 2000 };

/* The marks of redirected rows. The caller releases them after its choice: the redirection may be newer than the scan's
 * query, and may also have made an earlier row of the key ready. The next query sees both. */
typedef struct relmq__redirected {
	size_t count;
	uint64_t marks[RELMQ__RECHECK_ROWS];
} relmq__redirected;

/** Reads one page, if one is due, and adds to `out`. `found` must be sorted by id. */
RELMQ_CHECK relmq_code relmq__recheck_held(relmq__scan *s, relmq__db *db, relmq__redirected *out, relmq_error *err);

#endif
