/* db/expiry.h - deletes one page of a table's oldest rows. Knows no table: the table's owner describes the rows.
 *
 * Rows are named by a list of their keys, which skips those that other sessions have locked. If the table takes ranges,
 * most of a page is first tried as a range of times, which costs less. Both ways need READ COMMITTED, under which they
 * lock no gap. */
#ifndef RELMQ_DB_EXPIRY_H
#define RELMQ_DB_EXPIRY_H

#include "db/purger.h"

/* Rows that expire, as pieces of SQL. The statements call the table `t`. */
typedef struct relmq__expiring {
	const char *table;
	const char *index;        /* finds the rows of one name */
	const char *since;        /* the column from which a row's age counts */
	const char *of_name;      /* a condition that lacks only its last value, the name whose rows are purged */
	const char *id, *more_id; /* the rest of the primary key, up to 255 bytes each; `more_id` may be NULL */
	const char *only;         /* a further condition, beginning with " AND"; or "" */
	bool takes_ranges;        /* `index` is sorted by `since`, and `only` seldom keeps a row */
} relmq__expiring;

/* Those of one name that have expired. */
typedef struct relmq__expired {
	const relmq__expiring *rows;
	const char *name;
	int64_t retention_ms;
} relmq__expired;

typedef struct relmq__expiry_page {
	size_t limit;     /* the most rows to delete */
	int64_t after_us; /* the time up to which earlier pages have purged, which each page moves on; 0: not begun */
	size_t found;     /* result: the expired rows of this page. At `limit`, more may follow. */
	uint64_t deleted; /* result */
} relmq__expiry_page;

/** Appends a column to a SELECT, which an empty `sql` begins. The column is NULL if no row has expired. */
void relmq__expiry_add_look(relmq__buf *sql, const relmq__expired *e);
/** Locks and deletes one page, inside the caller's transaction, which must have written nothing yet. Uses the purger's
 *  buffers. */
[[nodiscard]] relmq_code relmq__expiry_delete(
    relmq__db *db, relmq__purger *p, const relmq__expired *e, relmq__expiry_page *page, relmq__error *err);

#endif
