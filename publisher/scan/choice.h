/* publisher/scan/choice.h - decides which of the rows that a scan found may be sent now, by the order of keys,
 * paused and slow destinations, and the rows in flight. No I/O. */
#ifndef RELMQ_PUBLISHER_SCAN_CHOICE_H
#define RELMQ_PUBLISHER_SCAN_CHOICE_H

#include "publisher/scan/query.h"

typedef struct relmq__choice {
	relmq__scan *scan;
	const relmq__lease *lease;
	relmq__query_result *result;
	size_t at;                  /* index of the next candidate */
	relmq__idset held;          /* keys of any FAILED row, and of rows that wait       */
	relmq__idset behind_failed; /* the keys of `held` whose holding row comes before `at` */
} relmq__choice;

/** Sorts scan->found by id. False: out of memory; relmq__choice_end() is still needed. */
bool relmq__choice_begin(relmq__choice *c, relmq__scan *scan, const relmq__lease *lease, relmq__query_result *result);
void relmq__choice_end(relmq__choice *c);

/** Chooses the next `want` candidates that may be sent, and any followers. Reserves their ids and keys, and moves them
 * to the front of scan->found. False: out of memory. */
bool relmq__choose(relmq__choice *c, size_t want, size_t *chosen);
/** Releases the chosen rows that were not handed out (deleted meanwhile, no room, paused destination, an error). Later
 * rows of their keys wait for the next scan. */
void relmq__choice_take_back(relmq__choice *c, size_t chosen);

#endif
