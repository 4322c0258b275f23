/* admin/health/inspect/standstill.c - since when a queue's work has waited with nothing finished, and how long it
 * may. */
#include <string.h>

#include "admin/health/inspect/snapshot.h"
#include "base/clock.h"
#include "base/minmax.h"

/* A killed process leaves an expired report too. So an expired report shows a silent consumer only if the broker counts
 * more consumers of the queue than there are live, subscribed reports. */
const relmq__process_report *relmq__silent_consumer(const relmq__snapshot *s, const relmq__seen_queue *q, bool at_worst)
{
	const relmq__process_report *last = NULL;

	if (q->report == NULL || relmq__without_broker(s))
		return NULL;

	size_t reporting = q->report->subscribed;
	if (!at_worst &&
	    (q->work.consumers <= 0 ||
	        ((size_t) q->work.consumers <= reporting && q->policies.subscribers <= reporting)))
		return NULL;

	for (size_t i = 0; i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		if (!p->live && p->report.subscribed && strcmp(p->queue, q->name) == 0 &&
		    (last == NULL || p->reported_at_ms > last->reported_at_ms))
			last = p;
	}
	return last;
}

int64_t relmq__standstill_since_us(const relmq__snapshot *s, const relmq__seen_queue *q, bool at_worst)
{
	const relmq__seen_progress *p = &q->progress;
	const relmq__process_report *silent = relmq__silent_consumer(s, q, at_worst);
	bool at_broker = at_worst || q->ready > 0 || q->policies.unacknowledged > 0;

	int64_t since_us = s->clock_us;
	if (p->waiting_us > 0 && (p->seen_waiting || at_broker))
		since_us = relmq__min(since_us, p->waiting_us);
	if (p->deferred.due_us > 0)
		since_us = relmq__min(since_us, p->deferred.due_us);
	if (q->report != NULL && q->report->sum.longest_ms > 0)
		since_us = relmq__min(since_us, s->clock_us - q->report->sum.longest_ms * 1000);
	if (q->report != NULL && q->report->sum.bottleneck.cause >= RELMQ__CAUSE_PAUSE && p->finished_us == 0)
		since_us = relmq__min(since_us, s->clock_us - q->report->sum.bottleneck.for_ms * 1000);
	if (silent != NULL && at_broker)
		since_us = relmq__min(since_us, silent->reported_at_ms * 1000);

	return relmq__seen_unpaused_us(q, relmq__max(p->finished_us, since_us));
}

/* A call of the handler that is within its time-out is no standstill, unless the calls before it have failed. */
int64_t relmq__standstill_limit_ms(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	int64_t limit_ms = s->settings->alerts.message_stuck_ms;
	const relmq__report *r = q->report != NULL ? &q->report->sum : NULL;

	if (r != NULL && r->rate > 0) /* adds the time between two calls */
		limit_ms += 1000 * 1000 / r->rate;

	if (r == NULL || r->longest_ms == 0 || r->bottleneck.cause >= RELMQ__CAUSE_PAUSE ||
	    (q->row != NULL && q->row->failing_ms > 0))
		return limit_ms;

	bool external = q->consumer != NULL && relmq__handler_kind_is_external(q->consumer->handler.kind);
	int64_t call_ms = r->timeout_ms == 0 && external ? q->consumer->handler_timeout_ms : r->timeout_ms;
	return relmq__max(call_ms, limit_ms);
}

static int64_t counted(const relmq__broker_queue *q)
{
	return relmq__max(q->ready, 0);
}

int64_t relmq__seen_waiting(const relmq__snapshot *s, const relmq__seen_queue *q, relmq__buf *text)
{
	int64_t in_partitions = 0, sum = 0;

	for (unsigned i = 0; i < q->partition_count; i++)
		in_partitions += counted(&q->partitions[i].queue);

	const struct {
		int64_t count;
		const char *place;
		bool sampled;
	} places[] = {
		{ relmq__without_broker(s) ? 0 : counted(&q->work), "ready", false },
		{ in_partitions, "in partitions", false },
		{ q->work.consumers > 0 ? q->policies.unacknowledged : 0, "unacknowledged", false },
		{ q->progress.deferred.count + q->progress.orphans.count, "in message_deferred", true },
		{ counted(&q->parking), "parked", false },
		{ q->parked.count, "in message_parked", true },
	};

	for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
		if (places[i].count > 0)
			relmq__buf_addf(text, "%s%s%lld %s", sum > 0 ? ", " : "",
			    places[i].sampled && places[i].count >= RELMQ__ROWS_SAMPLED ? "at least " : "",
			    (long long) places[i].count, places[i].place);
		sum += places[i].count;
	}
	return sum;
}
