/* publisher/store/copies.h - the relay's part in outbox/copy_request.h. A scan finds a row with a request like any
 * PENDING row, so requests cost nothing while there are none. */
#ifndef RELMQ_PUBLISHER_STORE_COPIES_H
#define RELMQ_PUBLISHER_STORE_COPIES_H

#include "db/session.h"
#include "publisher/row.h"

/** Zero at first. */
typedef struct relmq__copier {
	uint64_t first_id;       /* the lowest row with a request that was read since the last run; 0: none */
	int64_t failed_until_ms; /* until then requests are refused, for this reason: */
	char reason[sizeof(((relmq__item *) NULL)->reason)];
} relmq__copier;

/** For a row with `requests_copies`. Gives it its outcome: unknown, so that it stays in the table for the next run, or
 *  refused if this relay cannot write copies. */
void relmq__copier_take(relmq__copier *c, relmq__row *row);
/** Fulfils a page of requests, if a row was taken. */
RELMQ_CHECK relmq_code relmq__copier_run(relmq__copier *c, relmq__db *db, relmq_error *err);

#endif
