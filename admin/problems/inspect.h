/* admin/problems/inspect.h - one inspection, which yields a snapshot. */
#ifndef RELMQ_ADMIN_PROBLEMS_INSPECT_H
#define RELMQ_ADMIN_PROBLEMS_INSPECT_H

#include "admin/problems/snapshot.h"

/** Inspects database and broker side by side, on connections of its own. Blocks for their time-outs at most. Without
 *  `with_counts`, which no rule needs, `counts` stay uncounted. `s` must outlive the result. NULL: out of memory. */
relmq__snapshot *relmq__snapshot_take(const relmq__settings *s, bool with_counts);

#endif
