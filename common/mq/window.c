/* mq/window.c - computes a window's room, counts refusals and doubles the pause. */
#include "mq/window.h"

#include "base/backoff.h"
#include "base/clock.h"
#include "base/minmax.h"

int64_t relmq__window_wait_ms(const relmq__window *w)
{
	int64_t left = w->paused ? w->until_ms - relmq__now_ms() : 0;
	return relmq__max(left, 0);
}

size_t relmq__window_room(const relmq__window *w)
{
	if (w->paused)
		return w->in_flight == 0 && relmq__window_wait_ms(w) == 0 ? 1 : 0;
	if (w->narrow == 0)
		return SIZE_MAX;
	return w->narrow > w->in_flight ? w->narrow - w->in_flight : 0;
}

static int64_t with_jitter(int64_t ms, const relmq__pause_rules *rules)
{
	int64_t shorter = ms * rules->shorter_percent / 100, longer = ms * rules->longer_percent / 100;
	return ms - shorter + (int64_t) relmq__random_below((uint64_t) (shorter + longer + 1));
}

bool relmq__window_refused(relmq__window *w, const relmq__pause_rules *rules, bool probe)
{
	w->refusals++;
	if (w->paused ? !probe : w->refusals < rules->after)
		return false;
	w->pause_ms = relmq__min(w->paused ? 2 * w->pause_ms : rules->first_ms, rules->max_ms);
	w->until_ms = relmq__now_ms() + with_jitter(w->pause_ms, rules);
	w->paused = true;
	return true;
}

void relmq__window_resume(relmq__window *w)
{
	w->paused = false;
	w->refusals = 0;
}
