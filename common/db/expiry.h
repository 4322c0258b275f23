/* db/expiry.h - deletes one page of a table's oldest rows. Knows no table: the table's owner describes the rows.
 *
 * A page is named by a list of its keys, or by a range of the primary key. The list always works, and skips the rows
 * that other sessions have locked. The range costs about half as much, but works only where ids rise with time, and
 * where no row in it is locked. Both need READ COMMITTED, under which they lock no gap and keep no other row locked. */
#ifndef RELMQ_DB_EXPIRY_H
#define RELMQ_DB_EXPIRY_H

#include "db/purger.h"

/* Rows that expire, as pieces of SQL. The statements call the table `t`, except that of a range. */
typedef struct relmq__expiring {
	const char *table;
	const char *index;        /* finds the rows of one name */
	const char *since;        /* the column from which a row's age counts */
	const char *of_name;      /* a condition that lacks only its last value, the name whose rows are purged */
	const char *id, *more_id; /* the rest of the primary key, up to 255 bytes each; `more_id` may be NULL */
	const char *only;         /* a further condition, beginning with " AND"; or "" */
	bool ids_may_rise;        /* a page may be a range. `index` then has `since`, and `more_id` is NULL */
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
/** Locks and deletes one page, inside the caller's transaction. Uses the purger's buffers. */
RELMQ_CHECK relmq_code relmq__expiry_delete(
    relmq__db *db, relmq__purger *p, const relmq__expired *e, relmq__expiry_page *page, relmq_error *err);
/** Like relmq__expiry_delete(), as a range, and in a transaction of its own. If the page is no range, or another
 *  session has locked a row in that range, sets `*is_done` to false and changes nothing. */
RELMQ_CHECK relmq_code relmq__expiry_delete_range(relmq__db *db, relmq__purger *p, const relmq__expired *e,
    relmq__expiry_page *page, bool *is_done, relmq_error *err);

#endif
