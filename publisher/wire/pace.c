/* publisher/wire/pace.c - remembers destinations by their hash. What is forgotten, for lack of room or memory, is
 * learned again at the next late confirm. */
#include "publisher/wire/pace.h"

#include <string.h>

#include "base/clock.h"

enum { KEPT_MAX = 1 << 17, DESTINATIONS_MS = 60000, EXCHANGES_MS = 4000 };

bool relmq__paces_init(relmq__paces *p)
{
	memset(p, 0, sizeof(*p));
	p->period_ms = relmq__now_ms();
	return relmq__idset_init(&p->unproven, 16) && relmq__idset_init(&p->slow, 16) &&
	    relmq__idset_init(&p->slow_before, 16) && relmq__idset_init(&p->exchanges, 16);
}

void relmq__paces_free(relmq__paces *p)
{
	relmq__idset_free(&p->unproven);
	relmq__idset_free(&p->slow);
	relmq__idset_free(&p->slow_before);
	relmq__idset_free(&p->exchanges);
}

uint64_t relmq__pace_group(const relmq__paces *p, const relmq__row *row)
{
	bool answered = p->answered[row->destination % RELMQ__ANSWERED_PLACES] == row->destination;
	return answered && !row->silent_probe ? 0 : relmq__exchange_hash(row->item.exchange);
}

relmq__pace relmq__pace_of(const relmq__paces *p, const relmq__row *row)
{
	if (relmq__idset_has(&p->slow, row->destination) || relmq__idset_has(&p->slow_before, row->destination))
		return RELMQ__SLOW;
	if (row->silent_probe || relmq__idset_has(&p->unproven, row->destination) ||
	    (p->exchanges.count > 0 && relmq__idset_has(&p->exchanges, relmq__pace_group(p, row))))
		return RELMQ__UNPROVEN;
	return RELMQ__PROMPT;
}

static void note(relmq__idset *set, uint64_t hash)
{
	if (set->count >= KEPT_MAX)
		relmq__idset_clear(set);
	(void) relmq__idset_add(set, hash);
}

void relmq__paces_late(relmq__paces *p, const relmq__row *row, relmq__pace pace)
{
	note(pace == RELMQ__SLOW ? &p->slow : &p->unproven, row->destination);
	p->late_ms = relmq__now_ms();
	if (row->silent_probe)
		return; /* no news of the exchange */
	note(&p->exchanges, relmq__exchange_hash(row->item.exchange));
	p->exchange_ms = p->late_ms;
}

void relmq__paces_answered(relmq__paces *p, const relmq__row *row, bool fast)
{
	p->answered[row->destination % RELMQ__ANSWERED_PLACES] = row->destination;
	relmq__idset_remove(&p->unproven, row->destination);
	if (fast) {
		relmq__idset_remove(&p->slow, row->destination);
		relmq__idset_remove(&p->slow_before, row->destination);
	}
}

void relmq__paces_tick(relmq__paces *p)
{
	if (p->exchanges.count > 0 && relmq__now_ms() - p->exchange_ms > EXCHANGES_MS)
		relmq__idset_clear(&p->exchanges);
	if (p->unproven.count > 0 && relmq__now_ms() - p->late_ms > DESTINATIONS_MS)
		relmq__idset_clear(&p->unproven);
	if (relmq__now_ms() - p->period_ms > DESTINATIONS_MS) {
		relmq__idset oldest = p->slow_before;
		p->slow_before = p->slow;
		p->slow = oldest;
		p->period_ms = relmq__now_ms();
		relmq__idset_clear(&p->slow);
	}
}
