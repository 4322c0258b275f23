/* publisher/scan/due_index.h - the index by which a scan finds due rows. An operator may drop or restore
 * the index `due` while the relay runs: see outbox/indexes.h. */
#ifndef RELMQ_PUBLISHER_SCAN_DUE_INDEX_H
#define RELMQ_PUBLISHER_SCAN_DUE_INDEX_H

#include "db/session.h"

typedef struct relmq__due_index {
	const char *name; /* of the index to force; NULL before the first check */
	bool told;        /* the log has warned that the index `due` is missing */
} relmq__due_index;

/** Asks which index there is, and warns if scans are slow for lack of `due`. Call before the first scan, and then every
 *  few seconds. */
[[nodiscard]] relmq_code relmq__due_index_check(relmq__due_index *d, relmq__db *db, relmq__error *err);
/** Call after a statement has failed for a missing index. True: `due` was dropped since the last check, and the next
 *  scan will work. */
bool relmq__due_index_gone(relmq__due_index *d, relmq__db *db);

#endif
