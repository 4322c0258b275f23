/* publisher/store/throttle.h - hand a slow destination no more rows than it takes.
 *
 * When a slow destination has its share in flight, wire gives its next rows back unsent. Store then holds the rows
 * of that destination, so that scans pass them by, and lets a quota go ten times a second: twice as many when none
 * came back, and as many as wire took when some did. No row is charged. Store's thread. No I/O. */
#ifndef RELMQ_PUBLISHER_STORE_THROTTLE_H
#define RELMQ_PUBLISHER_STORE_THROTTLE_H

#include "publisher/row.h"
#include "publisher/store/marks.h"

typedef struct relmq__throttle relmq__throttle;

typedef struct relmq__throttles {
	relmq__throttle *all;
	size_t count;
	relmq__idset held; /* marks of rows */
} relmq__throttles;

bool relmq__throttles_init(relmq__throttles *t);
void relmq__throttles_free(relmq__throttles *t);

/** Has the row's destination used its quota? Then the row is held from now on. Needs no payload. */
bool relmq__throttles_keep(relmq__throttles *t, const relmq__row *row);
/** The opposite answer; a row that may go counts against the quota. */
bool relmq__throttles_admit(relmq__throttles *t, const relmq__row *row);
/** The row has come back from wire. */
void relmq__throttles_outcome(relmq__throttles *t, const relmq__row *row);
/** Before each scan: lets the next quotas go. */
void relmq__throttles_tick(relmq__throttles *t);

/** Is this row held? Later rows of its key must wait, too. */
static inline bool relmq__throttles_hold(const relmq__throttles *t, uint64_t mark)
{
	return t->held.count > 0 && relmq__idset_has(&t->held, mark);
}

#endif
