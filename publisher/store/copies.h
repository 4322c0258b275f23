/* publisher/store/copies.h - the relay's part in outbox/copy_request.h. A scan finds a row with a request like any
 * PENDING row, so requests cost nothing while there are none. */
#ifndef RELMQ_PUBLISHER_STORE_COPIES_H
#define RELMQ_PUBLISHER_STORE_COPIES_H

#include "publisher/store/state.h"

/** Fulfils a page of requests if s->requests has rows, and gives those rows their outcomes. Not to be called during a
 *  scan, which may still add followers to their keys. */
RELMQ_CHECK relmq_code relmq__store_write_copies(relmq__store *s, relmq_error *err);
/** Gives the rows of s->requests up. They stay in the table for a later scan. */
void relmq__store_leave_requests(relmq__store *s);

#endif
