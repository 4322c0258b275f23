/* mq/pause.c - counts refusals, doubles the pause and tracks the probe. */
#include "mq/pause.h"

#include "base/backoff.h"
#include "base/clock.h"

static int64_t with_jitter(int64_t ms, const relmq__pause_rules *rules)
{
	int64_t shorter = ms * rules->shorter_percent / 100, longer = ms * rules->longer_percent / 100;
	return ms - shorter + (int64_t) relmq__random_below((uint64_t) (shorter + longer + 1));
}

static bool is_probe(const relmq__pause *p, const relmq__pause_rules *rules, uint64_t message)
{
	return rules->all_probe ? relmq__pause_wait_ms(p) == 0 : p->probing && p->probe == message;
}

bool relmq__pause_refused(relmq__pause *p, const relmq__pause_rules *rules, uint64_t message)
{
	p->refusals++;
	if (p->paused ? !is_probe(p, rules, message) : p->refusals < rules->after)
		return false;
	p->length_ms = relmq__earlier(p->paused ? 2 * p->length_ms : rules->first_ms, rules->max_ms);
	p->until_ms = relmq__now_ms() + with_jitter(p->length_ms, rules);
	p->paused = true;
	p->probing = false;
	return true;
}

void relmq__pause_resume(relmq__pause *p)
{
	*p = (relmq__pause){ 0 };
}

int64_t relmq__pause_wait_ms(const relmq__pause *p)
{
	int64_t left = p->paused ? p->until_ms - relmq__now_ms() : 0;
	return left > 0 ? left : 0;
}

bool relmq__pause_admits(const relmq__pause *p)
{
	return !p->probing && relmq__pause_wait_ms(p) == 0;
}

bool relmq__pause_probe(relmq__pause *p, uint64_t message)
{
	p->probing = p->paused;
	p->probe = message;
	return p->probing;
}

void relmq__pause_undecided(relmq__pause *p, uint64_t message)
{
	if (p->probe == message)
		p->probing = false;
}
