/* admin/audit/rounds/watermark.c - finds the time up to which a queue's messages have left the broker and the
 * consumers' hands.
 *
 * A queue delivers in the order of arrival, and no message arrives before it is written. So if a consumer has a message
 * that was written at some time, all that was sent before that time has been delivered. */
#include <string.h>

#include "admin/audit/rounds/parts.h"
#include "admin/health/inspect/obstacles.h"
#include "base/clock.h"
#include "base/minmax.h"

typedef struct all_unacked { /* of all live consumers of a queue */
	int64_t watermark_us;
	size_t count;
	bool any_busy, in_order;
	relmq__partition_set partitions_in_order;
} all_unacked;

/* Each function that returns a text returns the obstacle to a watermark, or NULL. */

static const char *add_unacked(all_unacked *all, const relmq__process_report *p)
{
	const relmq__report *r = &p->report;
	int64_t at_us = (r->unacked.at_ms != 0 ? r->unacked.at_ms : p->reported_at_ms) * 1000;
	int64_t steady_ms = r->unacked.at_ms != 0 ? r->unacked.steady_ms : p->reported_at_ms - r->started_at_ms;
	bool is_busy = r->wants.unacked_count > 0 || r->longest_ms > 0 || r->unacked.oldest_us != 0;

	if (r->wants.prefetch == 0)
		return "a consumer has only just started";
	if (r->unacked.at_ms == 0 && is_busy)
		return "a consumer has not yet reported which messages it has";
	if (steady_ms * 1000 < RELMQ__AUDIT_LAG_US)
		return RELMQ__OBSTACLE_SUBSCRIBED;
	if (r->unacked.oldest_us > at_us + RELMQ__AUDIT_LAG_US)
		return "a consumer has messages that were written in the future: check the clocks";

	all->count++;
	all->any_busy = all->any_busy || is_busy;
	all->in_order = all->in_order || r->unacked.in_order;
	all->partitions_in_order |= r->unacked.partitions_in_order;
	all->watermark_us = relmq__min(all->watermark_us, at_us);
	if (r->unacked.oldest_us != 0)
		all->watermark_us = relmq__min(all->watermark_us, r->unacked.oldest_us);
	return NULL;
}

static const char *read_unacked(const relmq__snapshot *s, const relmq__seen_queue *q, all_unacked *all)
{
	const char *obstacle = NULL;

	for (size_t i = 0; obstacle == NULL && i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		if (p->live && strcmp(p->queue, q->name) == 0)
			obstacle = add_unacked(all, p);
	}
	if (obstacle != NULL)
		return obstacle;

	if (all->count == 0 || q->report->subscribed == 0)
		return relmq__seen_pause(q) != NULL ? RELMQ__OBSTACLE_PAUSED : "no consumer reports";
	/* Only the management API tells a consumer that was killed from one that hangs with its messages. */
	if (relmq__silent_consumer(s, q, q->policies.subscribers == 0) != NULL)
		return RELMQ__OBSTACLE_SILENT;
	if (q->home.strangers > 0 || q->work.consumers > (int64_t) all->count || q->policies.subscribers > all->count)
		return "the queue has a consumer that does not report to this database";
	if (q->policies.unacknowledged > 0 && !all->any_busy)
		return "the broker counts unacknowledged messages that no consumer reports";
	return NULL;
}

/* A quorum queue without a leader answers with no messages and no consumers, so a count without consumers proves
 * nothing. */
static const char *check_backlog(const relmq__broker_queue *b, bool in_order)
{
	if (b->state != RELMQ__QUEUE_COUNTED)
		return b->why[0] != '\0' ? b->why : "the broker has not counted the queue";
	if (b->consumers == 0)
		return "the queue, or one of its partitions, has no consumer";
	if (b->ready > 0 && !in_order)
		return RELMQ__OBSTACLE_BACKLOG;
	return NULL;
}

static const char *find_in_broker(const relmq__snapshot *s, const relmq__seen_queue *q, relmq__watermark *watermark)
{
	all_unacked all = { .watermark_us = s->clock_us };
	if (!s->broker.known || !s->layouts.known)
		return s->broker.known ? s->layouts.why : s->broker.why;

	const char *obstacle = read_unacked(s, q, &all);
	if (obstacle == NULL)
		obstacle = check_backlog(&q->work, all.in_order);
	for (unsigned i = 0; obstacle == NULL && i < q->partition_count; i++)
		if (q->partitions[i].queue.state != RELMQ__QUEUE_MISSING || relmq__seen_partition_in_use(q, i))
			obstacle = check_backlog(&q->partitions[i].queue, all.partitions_in_order >> i & 1);

	watermark->at_us = obstacle == NULL ? all.watermark_us : 0;
	watermark->none_ready = q->ready == 0;
	return obstacle;
}

static bool is_unused(const relmq__broker_queue *b)
{
	return b->state == RELMQ__QUEUE_MISSING ||
	    (b->state == RELMQ__QUEUE_COUNTED && b->ready == 0 && b->consumers == 0);
}

/* The watermark does not cover the messages of other publishers, which have no time of writing. */
static bool has_undated_delivery(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	for (size_t i = 0; i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		if (p->live && strcmp(p->queue, q->name) == 0 && p->report.wants.unacked_count > 0 &&
		    p->report.unacked.oldest_us == 0)
			return true;
	}
	return false;
}

const char *relmq__queue_may_have_older(const relmq__snapshot *s, const relmq__seen_queue *q, int64_t time_us)
{
	relmq__watermark watermark = { 0 };
	bool is_empty = s->broker.known && s->layouts.known && is_unused(&q->work);
	for (unsigned i = 0; i < q->partition_count; i++)
		is_empty = is_empty && is_unused(&q->partitions[i].queue);
	if (is_empty)
		return NULL;

	const char *obstacle = s->reports.known ? find_in_broker(s, q, &watermark) : s->reports.why;
	if (obstacle != NULL)
		return obstacle;
	if (watermark.at_us < time_us + RELMQ__AUDIT_LAG_US || has_undated_delivery(s, q))
		return "its consumers have not reported that they are through";
	return NULL;
}

/* Finds why the sent rows or the inbox are incomplete, so that no later look can account for this time. */
static const char *find_gap(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	for (const relmq__seen_relay *r = s->relays.items; r < s->relays.items + s->relays.count; r++)
		if (r->report != NULL && !json_is_true(json_object_get(r->report, "audit")))
			return "a relay does not keep its sent rows: run all relays with \"audit\"";

	for (size_t i = 0; i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		const char *inbox = p->report.wants.inbox;
		if (p->live && strcmp(p->queue, q->name) == 0 && inbox[0] != '\0' && strcmp(inbox, q->inbox) != 0)
			return "the queue's consumers have different names in the inbox";
	}
	return NULL;
}

/* Without a broker, a message is in message_deferred before its row is SENT, so the watermark is the present. */
relmq__watermark relmq__watermark_of(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	relmq__watermark watermark = { .obstacle = find_gap(s, q) };
	watermark.begins_anew = watermark.obstacle != NULL;
	if (watermark.begins_anew)
		return watermark;

	if (!s->reports.known)
		watermark.obstacle = s->reports.why;
	else if (q->row == NULL)
		watermark.obstacle = "relmq_layout has no row for the queue in this virtual host: run `relmq setup`";
	else if (!relmq__without_broker(s))
		watermark.obstacle = find_in_broker(s, q, &watermark);
	else if (!s->choice.part.known || s->choice.row.broker != RELMQ__BROKER_NONE)
		watermark.obstacle = "the configuration has no broker, but the outbox may use RabbitMQ";
	else
		watermark = (relmq__watermark){ .at_us = s->clock_us, .none_ready = true };

	watermark.obstacle = watermark.obstacle != NULL ? watermark.obstacle : "";
	return watermark;
}
