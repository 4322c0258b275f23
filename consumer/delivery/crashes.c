/* consumer/delivery/crashes.c - counts a message's crashes, and derives its pause and when it is given up. */
#include "consumer/delivery/crashes.h"

#include "base/minmax.h"

enum {
	ISOLATE_AFTER = 2, /* crashes until a message is isolated */
	ISOLATED_MAX = 3,
	/* Without other traffic no confirm shows that the broker works. A message is then given up after both of
	 * these. */
	TOTAL_MAX = 20,
	TOTAL_MS = 5 * 60000,
	PAUSE_MS = 250, /* a message's pause grows by this much with each crash */
	PAUSE_MAX_MS = 10000
};

bool relmq__crashes_isolate(const relmq__crashes *c)
{
	return c->count >= ISOLATE_AFTER;
}

bool relmq__crashes_note(relmq__crashes *c, uint64_t confirmed, int64_t now_ms)
{
	if (relmq__crashes_isolate(c) && confirmed != c->confirmed)
		c->isolated_count++;
	if (c->count == 0)
		c->first_ms = now_ms;
	c->count++;
	c->confirmed = confirmed;
	return c->isolated_count >= ISOLATED_MAX || (c->count >= TOTAL_MAX && now_ms - c->first_ms >= TOTAL_MS);
}

int64_t relmq__crashes_pause_ms(const relmq__crashes *c)
{
	int64_t pause_ms = ((int64_t) c->count - ISOLATE_AFTER) * PAUSE_MS;
	if (pause_ms < 0)
		return 0;
	return relmq__min(pause_ms, PAUSE_MAX_MS);
}
