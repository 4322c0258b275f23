/* publisher/store/breaker.h - circuit breakers: hold the rows of a paused destination.
 *
 * A breaker watches one destination, or a whole exchange that is missing or forbidden. The breaker is open while the
 * destination is paused (mq/pause.h). The destination's rows are then held: not handed to wire, and not charged.
 * Any one of them is the probe, and its confirm releases all. An overdue confirm counts as a refusal, because a silent
 * destination would fill the window. A missing right opens the breaker at once.
 *
 * Held rows stay unchanged in the table (marks.h). Store's thread. Knows no database and no AMQP connection. */
#ifndef RELMQ_PUBLISHER_STORE_BREAKER_H
#define RELMQ_PUBLISHER_STORE_BREAKER_H

#include "base/buf.h"
#include "base/idset.h"
#include "publisher/row.h"
#include "publisher/store/marks.h"
#include "settings/settings.h"

typedef struct relmq__breaker relmq__breaker;

typedef struct relmq__breakers {
	const relmq__publisher_settings *settings;
	relmq__breaker *all; /* destinations whose last outcome was a refusal */
	size_t count;
	size_t open;         /* breakers that are open */
	relmq__idset held;   /* marks of rows */
	uint64_t total_held; /* ever */
} relmq__breakers;

bool relmq__breakers_init(relmq__breakers *b, const relmq__publisher_settings *settings);
void relmq__breakers_free(relmq__breakers *b);

/** Is the destination of this row paused? Then the row is held from now on. Needs no payload. */
bool relmq__breakers_keep(relmq__breakers *b, const relmq__row *row);
/** May this row be handed to wire? If not, the row is held from now on. Sets row->silent_probe. */
bool relmq__breakers_admit(relmq__breakers *b, relmq__row *row);
/** Is this row held? Later rows of its key must wait, too. */
static inline bool relmq__breakers_hold(const relmq__breakers *b, uint64_t mark)
{
	return b->held.count > 0 && relmq__idset_has(&b->held, mark);
}

/** Is the destination of this row paused? Changes nothing. */
bool relmq__breakers_paused(const relmq__breakers *b, const relmq__row *row);
/** Stops holding these rows. */
void relmq__breakers_release(relmq__breakers *b, const uint64_t *marks, size_t count);

/** An admitted row had this outcome. False: the row was refused, but must stay unchanged and uncharged. */
bool relmq__breakers_outcome(relmq__breakers *b, const relmq__row *row, relmq__outcome outcome);
/** Lets a held row be found again: as the probe where a pause is over, and now and then to see whether the table
 *  still has rows for the destination. Call it before each scan, also when the table seems empty. */
void relmq__breakers_tick(relmq__breakers *b);

/** The breakers that are not closed as a JSON array, at most `max` of them. */
void relmq__breakers_json(const relmq__breakers *b, relmq__buf *out, size_t max);

#endif
