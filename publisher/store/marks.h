/* publisher/store/marks.h - the rows that wait for one destination.
 *
 * Such a row stays as it is in the table. The relay keeps a mark of it in a set, so that a scan passes the row by
 * without reading its contents, and in a list, so that it can let the row go again. No I/O. */
#ifndef RELMQ_PUBLISHER_STORE_MARKS_H
#define RELMQ_PUBLISHER_STORE_MARKS_H

#include "base/idset.h"

typedef struct relmq__marks { /* zero is empty */
	uint64_t *heap;       /* the lowest id first */
	size_t count, room;
} relmq__marks;

/* An id alone may be given a second time (settle.c says how). */
static inline uint64_t relmq__held_mark(uint64_t id, uint32_t key_hash)
{
	return id ^ (uint64_t) key_hash << 32;
}

/** Add a mark to the list and to the set. False: the set has it already, or there is no memory; the next scan then
 *  reads the row again. */
bool relmq__marks_hold(relmq__marks *m, relmq__idset *held, uint64_t mark);
/** Take at most `n` marks out of both: those of the oldest rows, or any. */
void relmq__marks_release(relmq__marks *m, relmq__idset *held, size_t n);
void relmq__marks_release_any(relmq__marks *m, relmq__idset *held, size_t n);
/** Drops the marks that the set no longer has from the list. */
void relmq__marks_prune(relmq__marks *m, const relmq__idset *held);
void relmq__marks_free(relmq__marks *m);

#endif
