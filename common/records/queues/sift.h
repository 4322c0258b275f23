/* records/queues/sift.h - tells which of many queues have no rows of some kind, so that periodic work needs no
 * statement for those queues. An array of names has one entry for each queue, and NULL for a queue that is left out. */
#ifndef RELMQ_RECORDS_QUEUES_SIFT_H
#define RELMQ_RECORDS_QUEUES_SIFT_H

#include "db/session.h"

/* With FORCE INDEX, MySQL would not count the rows of the ranges, and might read the whole index. */
typedef struct relmq__sought_rows {
	const char *table;     /* with USE INDEX, of an index in which each name's rows are one range */
	const char *column;    /* has the name, as bytes */
	const char *condition; /* SQL */
} relmq__sought_rows;

extern const relmq__sought_rows relmq__any_deferred_row;

/** Sets names that have no such row to NULL. The read is bounded, so after a few names with hundreds of rows, the
 *  remaining names stay unchecked. Names also stay after a failure. Usually one statement for 199 names. */
[[nodiscard]] relmq_code relmq__sift(
    relmq__db *db, const relmq__sought_rows *rows, const char **names, size_t count, relmq__error *err);
/** Appends " IN (...)". False: all names are NULL, and nothing was appended. */
bool relmq__sql_in_names(relmq__buf *sql, const char *const *names, size_t count);

#endif
