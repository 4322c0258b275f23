/* consumer/report/bottleneck.c - how long a limit or a pause has held a queue back, and what batches would gain. */
#include "consumer/report/bottleneck.h"

#include "base/clock.h"
#include "base/minmax.h"

enum {
	CREDIT_MAX_MS = 2000,
	RECENT_US = 10'000'000, /* of runs, after which the earlier ones count half */
	UNSHARED_PERCENT = 5,   /* of the time outside the handler: what each message still costs in a batch */
	GAIN_MIN_PERCENT = 50,
	PROBE_MS = 10000 /* pauses less far apart count as one; longer than a try to connect */
};

void relmq__pressure_set(relmq__pressure *p, bool on, int64_t now_ms)
{
	int64_t passed_ms = now_ms - p->at_ms;
	p->credit_ms = relmq__min(p->credit_ms + (p->on ? passed_ms : -passed_ms), CREDIT_MAX_MS);
	if (p->credit_ms <= 0) {
		p->credit_ms = 0;
		p->since_ms = now_ms;
	}

	p->at_ms = now_ms;
	p->on = on;
}

int64_t relmq__pressure_ms(relmq__pressure *p, int64_t now_ms)
{
	relmq__pressure_set(p, p->on, now_ms);
	return now_ms - p->since_ms;
}

bool relmq__pauses_last(const relmq__pauses *p, uint64_t done, int64_t now_ms)
{
	int64_t last_ms = relmq__max(p->probed_ms, p->until_ms);
	return now_ms < p->until_ms || (last_ms != 0 && now_ms < last_ms + PROBE_MS && done == p->done);
}

void relmq__pauses_add(relmq__pauses *p, int64_t until_ms, uint64_t done, int64_t now_ms)
{
	if (!relmq__pauses_last(p, done, now_ms)) {
		p->since_ms = now_ms;
		p->done = done;
		p->probed_ms = 0;
	}
	if (until_ms > p->until_ms)
		p->until_ms = until_ms;
}

void relmq__single_runs_add(relmq__single_runs *r, int64_t run_us, int64_t handler_us)
{
	if (r->run_us > RECENT_US)
		*r = (relmq__single_runs){ r->run_us / 2, r->handler_us / 2 };
	r->run_us += run_us;
	r->handler_us += handler_us;
}

/* A batch shares the claim and the commit, but runs the handler for each message. */
int64_t relmq__single_runs_gain_percent(const relmq__single_runs *r)
{
	int64_t batched_us = r->handler_us + (r->run_us - r->handler_us) * UNSHARED_PERCENT / 100;
	int64_t percent = batched_us > 0 ? 100 * r->run_us / batched_us - 100 : 0;
	return percent >= GAIN_MIN_PERCENT ? percent : 0;
}
