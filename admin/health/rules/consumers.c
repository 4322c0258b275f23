/* admin/health/rules/consumers.c - the rules that rest on the reports of a queue's live consumers. */
#include <string.h>

#include "admin/health/rules/findings.h"
#include "admin/health/rules/rule.h"
#include "base/cell.h"
#include "base/minmax.h"
#include "program/uncounted.h"

const relmq__process_report *relmq__next_consumer(const relmq__evaluation *e, const relmq__process_report *p)
{
	const relmq__reports *all = &e->snapshot->consumers;
	for (size_t i = p == NULL ? 0 : (size_t) (p - all->processes) + 1; i < all->process_count; i++)
		if (all->processes[i].live && strcmp(all->processes[i].queue, e->queue->name) == 0)
			return &all->processes[i];
	return NULL;
}

/* The sum of the queue's reports. If none is live, answers not known and returns NULL. */
static const relmq__report *live_report(relmq__evaluation *e)
{
	if (!relmq__evaluation_knows(e, &e->snapshot->reports))
		return NULL;
	if (e->queue->report != NULL && e->queue->report->live > 0)
		return &e->queue->report->sum;
	relmq__evaluation_not_known(e, "no live consumer reports the queue; older versions write no reports");
	return NULL;
}

void relmq__find_sessions_lacking(relmq__evaluation *e)
{
	if (live_report(e) == NULL)
		return;
	for (const relmq__process_report *p = NULL; (p = relmq__next_consumer(e, p)) != NULL;)
		if (p->report.sessions.lacking > 0)
			relmq__evaluation_yes(e, 0, "process %lld on %s needs %lld more (%s); " RELMQ__MORE_SESSIONS,
			    (long long) p->report.pid, p->report.host, (long long) p->report.sessions.lacking,
			    p->report.sessions.refusal);
}

void relmq__find_connections_lacking(relmq__evaluation *e)
{
	if (live_report(e) == NULL)
		return;

	for (const relmq__process_report *p = NULL; (p = relmq__next_consumer(e, p)) != NULL;)
		if (p->report.sessions.broker_limit[0] != '\0')
			relmq__evaluation_yes(e, 0, "process %lld on %s needs more (%s); " RELMQ__MORE_CONNECTIONS,
			    (long long) p->report.pid, p->report.host, p->report.sessions.broker_limit);
		else if (p->report.subscribed && p->report.sessions.broker_denial[0] != '\0')
			relmq__evaluation_yes(e, 0,
			    "process %lld on %s cannot retry, park or route messages (%s); renew its credentials, or correct"
			    " its rights",
			    (long long) p->report.pid, p->report.host, p->report.sessions.broker_denial);
}

static void add_repeats(const relmq__evaluation *e, relmq__buf *text)
{
	const relmq__report_incident *all = e->queue->report->sum.repeats;
	for (size_t i = 0; i < RELMQ__REPORT_REPEATS && all[i].at_ms != 0; i++)
		relmq__buf_addf(text, "%s %s (%s ago)", i == 0 ? "; these may have run twice:" : ",", all[i].msg_id,
		    relmq__evaluation_ago(e, all[i].at_ms).text);
	if (all[RELMQ__REPORT_REPEATS - 1].at_ms != 0)
		relmq__buf_adds(text, ", and any others in the log");
}

/* A handler that has ended a transaction will do so again, so the problem lasts while the consumer that noticed runs.
 * It lasts at least an hour, because effects are doubled when that consumer crashes. */
void relmq__find_transaction_ended(relmq__evaluation *e)
{
	enum { LASTS_MS = 60 * 60 * 1000 };
	if (!relmq__evaluation_knows(e, &e->snapshot->reports) || e->queue->report == NULL)
		return;

	const relmq__report_incident *last = &e->queue->report->sum.ended;
	bool lasts = last->at_ms != 0 && e->snapshot->clock_us / 1000 - last->at_ms < LASTS_MS;
	for (const relmq__process_report *p = NULL; (p = relmq__next_consumer(e, p)) != NULL;)
		lasts = lasts || p->report.ended.at_ms != 0;
	if (!lasts)
		return;

	relmq__buf repeats = { 0 };
	add_repeats(e, &repeats);
	relmq__evaluation_trace(e, last->msg_id, strlen(last->msg_id));
	relmq__evaluation_yes(e, 0,
	    "the last time was %s ago, in the batch of message %s; remove the handler's COMMIT, ROLLBACK, "
	    "START TRANSACTION or DDL, or what swallows "
	    "its deadlocks, and restart the consumer%s",
	    relmq__evaluation_ago(e, last->at_ms).text, last->msg_id, repeats.len > 0 ? repeats.data : "");

	relmq__buf_free(&repeats);
}

/* Whether `own` and `other`, live processes of two queues with one name in the inbox, can be the two sides of a
 * rename's deploy or rollback. Then they run side by side only for a short time, and the name is that of one of the
 * queues, or both begin with the same binding. */
static bool may_be_renaming(
    const relmq__evaluation *e, const relmq__process_report *own, const relmq__process_report *other)
{
	const relmq__report *a = &own->report, *b = &other->report;
	const char *name = e->queue->row->inbox;
	int64_t since_ms = relmq__max(a->started_at_ms, b->started_at_ms);
	return other->reported_at_ms - since_ms < e->limits->message_stuck_ms &&
	    (strcmp(name, own->queue) == 0 || strcmp(name, other->queue) == 0 ||
	        (a->binding_count > 0 && b->binding_count > 0 && a->bindings[0] == b->bindings[0]));
}

/* Whether the other queue is consumed beside this one, or has been long after a live consumer of this one started. */
static bool both_last(const relmq__evaluation *e, const char *queue)
{
	const relmq__reports *all = &e->snapshot->consumers;
	const relmq__queue_report *sum = relmq__reports_find(all, queue);
	if (sum == NULL)
		return false;

	for (const relmq__process_report *own = NULL; (own = relmq__next_consumer(e, own)) != NULL;) {
		if (sum->live == 0 && sum->reported_at_ms - own->report.started_at_ms >= e->limits->message_stuck_ms)
			return true;
		for (const relmq__process_report *p = all->processes; p < all->processes + all->process_count; p++)
			if (p->live && strcmp(p->queue, queue) == 0 && !may_be_renaming(e, own, p))
				return true;
	}
	return false;
}

static const char *lasting_sharer(const relmq__evaluation *e)
{
	const relmq__queue_rows *rows = &e->snapshot->rows;
	const relmq__queue_row *own = e->queue->row;
	for (const relmq__queue_row *row = rows->all; own != NULL && row < rows->all + rows->count; row++)
		if (row != own && own->inbox[0] != '\0' && strcmp(row->inbox, own->inbox) == 0 &&
		    both_last(e, row->queue))
			return row->queue;
	return NULL;
}

void relmq__find_effect_uncertain(relmq__evaluation *e)
{
	enum { LASTS_MS = 60 * 60 * 1000 };
	const char *other = lasting_sharer(e);

	if (other != NULL) {
		relmq__evaluation_advise(e, "relmq-consumer --show-config");
		relmq__evaluation_yes(e, 0, RELMQ__SHARED_NAME, other, e->queue->row->inbox);
		return;
	}

	if (!relmq__evaluation_knows(e, &e->snapshot->reports) || e->queue->report == NULL)
		return;

	const relmq__report_failure *last = &e->queue->report->sum.uncertain;
	if (last->at_ms == 0 || e->snapshot->clock_us / 1000 - last->at_ms >= LASTS_MS)
		return;

	relmq__evaluation_trace(e, last->msg_id, strlen(last->msg_id));
	relmq__evaluation_yes(e, 0, "the last was %s ago, message %s: %s", relmq__evaluation_ago(e, last->at_ms).text,
	    last->msg_id, relmq__evaluation_reason(e, last->reason));
}

/* A service may ask for a pause in its normal work, so only a long pause counts. A refusal counts at once: it lasts
 * until somebody acts. */
void relmq__find_queue_paused(relmq__evaluation *e)
{
	const relmq__report *r = live_report(e);
	if (r == NULL)
		return;

	const relmq__report_bottleneck *b = &r->bottleneck;
	int64_t for_ms = relmq__seen_failing_ms(e->queue);
	int64_t since_us = (e->queue->report->reported_at_ms - for_ms) * 1000;
	bool has_lasted = b->cause == RELMQ__CAUSE_PAUSE && for_ms >= e->limits->message_stuck_ms;

	if (has_lasted && relmq__seen_is_uncounted(e->snapshot, e->queue))
		relmq__evaluation_yes(e, since_us,
		    "for %s its calls have failed, and none has succeeded (%s); " RELMQ__OWN,
		    relmq__age_of(for_ms / 1000).text,
		    b->reason[0] != '\0' ? relmq__evaluation_reason(e, b->reason) : "no reason given",
		    relmq__uncounted_say(e->queue->name, relmq__seen_uncounted_until_us(e->queue)).text);
	else if (has_lasted || b->cause == RELMQ__CAUSE_REFUSAL)
		relmq__evaluation_yes(e, since_us, RELMQ__OWN, relmq__evaluation_bottleneck(e, "").text);
}

/* The report keeps the fault for a while, so the problem ends when no message waits for it any more. Such a message has
 * a row in message_deferred, or stays in its worker if that table cannot take it. */
void relmq__find_statement_fails(relmq__evaluation *e)
{
	enum { STAYS_MS = 2000 };
	const relmq__seen_queue *q = e->queue;
	if (!relmq__evaluation_knows(e, &e->snapshot->reports) || q->report == NULL)
		return;

	const relmq__report_failure *last = &q->report->sum.database_fault;
	if (last->at_ms == 0 || e->snapshot->clock_us / 1000 - last->at_ms >= RELMQ__DATABASE_FAULT_MS)
		return;

	bool waits = q->deferred.in_outage || q->report->sum.longest_ms >= STAYS_MS;
	if (!waits) {
		(void) relmq__evaluation_knows(e, &q->deferred.part);
		return;
	}

	int64_t until_us = relmq__seen_uncounted_until_us(q);
	bool counts = until_us != 0 && until_us <= e->snapshot->clock_us;
	relmq__evaluation_example(e, last->msg_id, strlen(last->msg_id));
	relmq__evaluation_yes(e, q->deferred.failing_us,
	    "last for message %s (%s); correct the database or the handler, and the messages run by themselves; %s%s",
	    last->msg_id, relmq__evaluation_reason(e, last->reason),
	    counts ? "outage_limit is over, so each failure costs an attempt" : "no attempts are counted before ",
	    counts ? "" : relmq__uncounted_end(until_us).text);
}

void relmq__find_message_stuck(relmq__evaluation *e)
{
	const relmq__report *r = live_report(e);
	if (r == NULL || r->longest_ms < e->limits->message_stuck_ms)
		return;

	relmq__evaluation_trace(e, r->longest_id, strlen(r->longest_id));
	relmq__evaluation_yes(e, (e->queue->report->reported_at_ms - r->longest_ms) * 1000,
	    "a worker of process %lld on %s has had %s for %s", (long long) r->pid, r->host, r->longest_id,
	    relmq__age_of(r->longest_ms / 1000).text);
}

void relmq__find_retrying(relmq__evaluation *e)
{
	char window[RELMQ__DURATION_SIZE];
	const relmq__report *r = live_report(e);
	if (r == NULL)
		return;

	unsigned long long retried = r->recent.retried, all = retried + r->recent.done + r->recent.parked;
	if (retried < (uint64_t) e->limits->retrying_messages ||
	    retried * 100 <= all * (uint64_t) e->limits->retrying_percent)
		return;

	relmq__duration_text(e->limits->window_ms, window);
	relmq__evaluation_example(e, r->failure.msg_id, strlen(r->failure.msg_id));
	relmq__evaluation_yes(e, 0, "%llu of %llu attempts have failed in the last %s; the last failure was %s (%s)",
	    retried, all, window, r->failure.msg_id, relmq__evaluation_reason(e, r->failure.reason));
}

void relmq__find_queue_growing(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	if (q->work.consumers > 0 && q->ready >= 0 && q->ready <= e->limits->growing_messages)
		return;

	const relmq__report *r = live_report(e);
	if (r == NULL)
		return;

	size_t last = r->ready_count > 0 ? r->ready_count - 1 : 0, first = last;
	while (first > 0 && r->ready[first - 1] >= 0 && r->ready[first - 1] < r->ready[first])
		first--;
	int64_t rises = (int64_t) (last - first);

	if (rises >= e->limits->growing_rises && r->ready[last] > e->limits->growing_messages)
		relmq__evaluation_yes(e, e->snapshot->clock_us - rises * e->limits->growing_interval_ms * 1000,
		    "the ready messages rose from %lld to %lld" RELMQ__OWN, (long long) r->ready[first],
		    (long long) r->ready[last], relmq__evaluation_bottleneck(e, "; ").text);
	else if (relmq__without_broker(e->snapshot) && q->deferred.of[RELMQ__DEFERRED_WAITING].cut)
		relmq__evaluation_not_known(e, "more messages wait than are counted");
	else if (first == 0 || r->ready[first] < 0 || r->ready[first - 1] < 0)
		relmq__evaluation_not_known(e, "the consumer has not counted the queue often enough yet");
}

/* The threshold is rounded up to a bound of the histogram. Under a rate, messages are late on purpose. */
void relmq__find_latency(relmq__evaluation *e)
{
#define X(ms) ms,
	static const int64_t bounds_ms[] = { RELMQ_LATENCY_BOUNDS_MS(X) };
#undef X
	char window[RELMQ__DURATION_SIZE], bound[RELMQ__DURATION_SIZE];
	const relmq__report *r = live_report(e);
	if (r == NULL || r->rate > 0)
		return;

	size_t at = 0;
	while (at + 2 < RELMQ_LATENCY_BUCKETS && bounds_ms[at] < e->limits->latency_ms)
		at++;

	unsigned long long slow = 0, all = r->recent.latency.count;
	for (size_t i = at + 1; i < RELMQ_LATENCY_BUCKETS; i++)
		slow += r->recent.latency.buckets[i];
	if (all < (uint64_t) e->limits->latency_messages || slow * 100 <= all * (uint64_t) e->limits->latency_percent)
		return;

	relmq__duration_text(e->limits->window_ms, window);
	relmq__duration_text(bounds_ms[at], bound);
	if (bounds_ms[at] < e->limits->latency_ms)
		relmq__evaluation_not_known(
		    e, "alerts.latency is above 1m, the longest time that consumers tell apart");
	else
		relmq__evaluation_yes(e, 0, "%llu of %llu in the last %s took longer than %s" RELMQ__OWN, slow, all,
		    window, bound, relmq__evaluation_bottleneck(e, "; ").text);
}
