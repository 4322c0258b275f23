/* admin/checks/repair/standing.c - decides from where a message is whether it needs a repair. That only spares needless
 * repairs and explains them: for safety, the consumer decides again, under a lock. */
#include <string.h>

#include "admin/checks/repair/parts.h"

/* A retry or replay from before settled_us may have been lost, and so does not count as on its way. */
static relmq__repair_standing standing_of(const relmq__where *w, int64_t settled_us)
{
	if (relmq__message_awaits_relay(w->state) || relmq__message_is_deferred(w->state))
		return RELMQ__STANDS_ON_ITS_WAY;

	switch (w->state) {
	case RELMQ__IS_REFUSED:
	case RELMQ__IS_TO_BE_REPLAYED:
	case RELMQ__IS_RUNNING:
		return RELMQ__STANDS_ON_ITS_WAY;
	case RELMQ__IS_ABANDONED:
	case RELMQ__IS_PARKED:
	case RELMQ__IS_PARKED_IN_TABLE:
		return RELMQ__STANDS_PARKED;
	case RELMQ__IS_REPLACED:
		return RELMQ__STANDS_UNKNOWN;
	case RELMQ__IS_PREEMPTED:
	case RELMQ__IS_DONE:
		return w->at_us < settled_us ? RELMQ__STANDS_DONE : RELMQ__STANDS_RECENT;
	default:
		if ((w->state == RELMQ__IS_RETRYING_ELSEWHERE || w->state == RELMQ__IS_REPLAYED) &&
		    w->at_us >= settled_us)
			return RELMQ__STANDS_ON_ITS_WAY;
		return w->handled_us >= settled_us ? RELMQ__STANDS_RECENT : RELMQ__STANDS_UNKNOWN;
	}
}

relmq_code relmq__repair_find(
    relmq__repairer *r, const char *queue, const char *id, relmq__repair_standing *standing, relmq__error *err)
{
	relmq__where w = { .id = id, .id_len = strlen(id), .queue = queue };
	relmq_code code = relmq__where_find(&r->finder, &w, 1, true, err);
	*standing = standing_of(&w, r->settled_us);
	return code;
}
