/* publisher/wire/pace.h - what wire knows of how destinations answer, and so which rows must keep off the shared
 * connection. Wire's thread. No I/O. */
#ifndef RELMQ_PUBLISHER_WIRE_PACE_H
#define RELMQ_PUBLISHER_WIRE_PACE_H

#include "base/idset.h"
#include "publisher/row.h"

typedef enum relmq__pace {
	RELMQ__PROMPT,   /* shares a connection with the other prompt destinations */
	RELMQ__UNPROVEN, /* may be the reason for a late confirm: one row, on a connection of its own, tells */
	RELMQ__SLOW      /* was the reason: has a connection of its own, and half a window */
} relmq__pace;

enum { RELMQ__ANSWERED_PLACES = 4096 };

typedef struct relmq__paces {
	relmq__idset unproven; /* destinations */
	/* Destinations that were slow in this minute, and in the minute before. A destination with few rows cannot show
	 * that it is fast; it is prompt again after a whole such minute without a late confirm of its own. */
	relmq__idset slow, slow_before;
	int64_t period_ms; /* when this minute began */
	/* One silent queue may stand behind thousands of routing keys. For a few seconds after a late confirm, a
	 * destination of the same exchange is unproven unless it has answered before. */
	relmq__idset exchanges;
	uint64_t answered[RELMQ__ANSWERED_PLACES]; /* destinations; a newer one takes the place of an older */
	int64_t late_ms, exchange_ms;              /* when a destination, and an exchange, was last noted */
} relmq__paces;

bool relmq__paces_init(relmq__paces *p);
void relmq__paces_free(relmq__paces *p);

relmq__pace relmq__pace_of(const relmq__paces *p, const relmq__row *row);
/** The row's exchange, if its destination has not answered lately; else 0. Such a group may be endless, so it gets
 *  only a part of what all destinations need. */
uint64_t relmq__pace_group(const relmq__paces *p, const relmq__row *row);

/** The row is in flight on a connection that owes a confirm; `pace` says whether its destination is the reason. */
void relmq__paces_late(relmq__paces *p, const relmq__row *row, relmq__pace pace);
/** The broker has answered for the row; `fast`: so fast that a slow destination is prompt again. */
void relmq__paces_answered(relmq__paces *p, const relmq__row *row, bool fast);
/** Forgets what is old. */
void relmq__paces_tick(relmq__paces *p);

#endif
