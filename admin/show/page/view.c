/* admin/show/page/view.c - derives the figures of the outbox and of each queue, and whether messages stand still. */
#include "admin/show/page/view.h"

#include <string.h>

#include "base/histogram.h"
#include "outbox/status.h"

enum { HOUR = 60, DAY = 24 * HOUR };

const relmq__range relmq__ranges[] = {
	{ "1h", "1 hour", HOUR, 1 },
	{ "3h", "3 hours", RELMQ__CHART_MINUTES, 1 },
	{ "24h", "24 hours", DAY, DAY / RELMQ__CHART_MINUTES },
	{ "2d", "2 days", 2 * DAY, 2 * DAY / RELMQ__CHART_MINUTES },
	{ "7d", "7 days", 7 * DAY, 7 * DAY / RELMQ__CHART_MINUTES },
	{ .name = NULL },
};
const relmq__range *const relmq__range_of_view = &relmq__ranges[1];

const relmq__seen_queue *relmq__figures_queue(const relmq__snapshot *s, const char *name)
{
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		if (strcmp(q->name, name) == 0)
			return q;
	return NULL;
}

int64_t relmq__figures_add(int64_t a, int64_t b)
{
	int64_t sum = 0;
	return a < 0 || b < 0 || __builtin_add_overflow(a, b, &sum) ? -1 : sum;
}

relmq__minute relmq__figures_of_outbox(const relmq__snapshot *s)
{
	relmq__minute m = { s->counts.outbox[RELMQ__PENDING], s->counts.outbox[RELMQ__FAILED],
		s->relays.part.known ? 0 : -1, -1, -1 };

	for (size_t i = 0; i < s->relays.count; i++)
		m.done =
		    relmq__figures_add(m.done, relmq__seen_relay_number(&s->relays.items[i], "stats", "confirmed"));

	if (s->tables.known)
		m.latency_ms = s->oldest_ready_us > 0 ? s->oldest_ready_us / 1000 : 0;
	return m;
}

/* A percentile above the last bucket counts as that bucket's bound, so that the worst minutes are no gap in a chart. */
static int64_t p99_ms(const relmq_histogram *h)
{
#define X(ms) ms,
	static const int bounds_ms[] = { RELMQ_LATENCY_BOUNDS_MS(X) };
#undef X
	const relmq_histogram none = RELMQ_HISTOGRAM_INIT;
	int64_t ms = relmq__histogram_quantile_ms(&none, h, 0.99);
	return ms < 0 && h->count > 0 ? bounds_ms[RELMQ_LATENCY_BUCKETS - 2] : ms;
}

relmq__minute relmq__figures_of_queue(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	relmq__minute m = { q->ready, -1, -1, -1, -1 };

	if (q->parked.part.known)
		m.parked = relmq__figures_add(q->parking.ready, q->parked.count);

	if (s->reports.known && q->report != NULL) {
		m.done = (int64_t) q->report->sum.total.done;
		m.retried = (int64_t) q->report->sum.total.retried;
		m.latency_ms = p99_ms(&q->report->sum.recent.latency);
	}

	return m;
}

relmq__rule_answer relmq__figures_standstill(const relmq__view *view)
{
	for (size_t i = 0; i < view->findings->count; i++)
		if (view->findings->items[i].stands_still && relmq__finding_is_problem(&view->findings->items[i]))
			return RELMQ__YES;

	const relmq__snapshot *s = view->snapshot;
	bool known = s->tables.known && s->relays.part.known;
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		known = known && q->work.state != RELMQ__QUEUE_UNKNOWN &&
		    relmq__findings_answer(view->findings, "standstill", q->name) == RELMQ__NO;
	return known ? RELMQ__NO : RELMQ__NOT_KNOWN;
}
