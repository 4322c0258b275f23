/* admin/checks/repair/place.c - decides from where a message is whether it needs a repair. That only spares needless
 * repairs and explains them: for safety, the consumer decides again, under a lock. */
#include <string.h>

#include "admin/checks/repair/parts.h"

/* A retry or replay from before settled_us may have been lost, and so does not count as on its way. */
static relmq__repair_place place_of(const relmq__where *w, int64_t settled_us)
{
	switch (w->state) {
	case RELMQ__IS_UNSENT:
	case RELMQ__IS_REFUSED:
	case RELMQ__IS_TO_BE_REPLAYED:
	case RELMQ__IS_DEFERRED:
	case RELMQ__IS_RUNNING:
		return RELMQ__PLACE_ON_ITS_WAY;
	case RELMQ__IS_ABANDONED:
	case RELMQ__IS_PARKED:
	case RELMQ__IS_PARKED_IN_TABLE:
		return RELMQ__PLACE_PARKED;
	case RELMQ__IS_REPLACED:
		return RELMQ__PLACE_UNKNOWN;
	case RELMQ__IS_PREEMPTED:
	case RELMQ__IS_DONE:
		return w->at_us < settled_us ? RELMQ__PLACE_DONE : RELMQ__PLACE_RECENT;
	default:
		if ((w->state == RELMQ__IS_RETRYING || w->state == RELMQ__IS_REPLAYED) && w->at_us >= settled_us)
			return RELMQ__PLACE_ON_ITS_WAY;
		return w->handled_us >= settled_us ? RELMQ__PLACE_RECENT : RELMQ__PLACE_UNKNOWN;
	}
}

relmq_code relmq__repair_find(
    relmq__repairer *r, const char *queue, const char *id, relmq__repair_place *place, relmq__error *err)
{
	relmq__where w = { .id = id, .id_len = strlen(id), .queue = queue };
	relmq_code code = relmq__where_find(&r->finder, &w, 1, true, err);
	*place = place_of(&w, r->settled_us);
	return code;
}
