/* admin/health/rules/progress.c - the rules about outcomes, whatever their cause: messages stand still, nobody is
 * left to take them, or a server has lost them. */
#include <string.h>

#include "admin/health/rules/rule.h"
#include "base/cell.h"
#include "base/minmax.h"

static void say(relmq__evaluation *e, int64_t since_us, relmq__buf *text)
{
	e->failed = e->failed || text->failed;
	if (!text->failed)
		relmq__evaluation_yes(e, since_us, RELMQ__OWN, text->data);
}

/* Answers not known unless the broker has answered for the work queue and its partitions. */
static void require_backlog(relmq__evaluation *e)
{
	(void) relmq__evaluation_knows_queue(e, &e->queue->work);
	for (unsigned i = 0; i < e->queue->partition_count; i++)
		(void) relmq__evaluation_knows_queue(e, &e->queue->partitions[i].queue);
}

/* Answers not known unless every place was counted in which a queue's messages can wait. */
static void require_all_places(relmq__evaluation *e)
{
	require_backlog(e);
	(void) relmq__evaluation_knows_queue(e, &e->queue->parking);
	(void) relmq__evaluation_knows(e, &e->queue->parked.part);
}

static void add_observations(relmq__evaluation *e, relmq__buf *text)
{
	const relmq__seen_queue *q = e->queue;
	const relmq__process_report *silent = relmq__silent_consumer(e->snapshot, q, false);

	if (relmq__seen_waiting(e->snapshot, q, text) == 0)
		relmq__buf_adds(text, "none ready");
	relmq__sentence_add(text, "; %zu consumer(s) report", q->report != NULL ? q->report->live : 0);
	if (q->report == NULL)
		return;

	const relmq__report *r = &q->report->sum;
	if (silent != NULL)
		relmq__sentence_add(text,
		    "; process %lld on %s has stopped reporting, so it may hang or lack the database",
		    (long long) silent->report.pid, silent->report.host);
	if (r->longest_ms > 0)
		relmq__sentence_add(text, "; process %lld on %s has %s", (long long) r->pid, r->host, r->longest_id);
	if (r->failure.at_ms * 1000 > q->progress.finished_us)
		relmq__sentence_add(text, "; the last failure was %s (%s)", r->failure.msg_id,
		    relmq__evaluation_reason(e, r->failure.reason));

	relmq__buf_adds(text, relmq__evaluation_bottleneck(e, "; ").text);
}

void relmq__find_standstill(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	const relmq__seen_queue *q = e->queue;
	if (!relmq__evaluation_knows(e, &s->progress) || q == NULL)
		return;

	int64_t since_us = relmq__standstill_since_us(s, q, false), limit_us = relmq__standstill_limit_ms(s, q) * 1000;
	if (s->clock_us - since_us < limit_us) {
		if (s->clock_us - relmq__standstill_since_us(s, q, true) >= limit_us)
			require_backlog(e);

		/* A silent consumer is still subscribed, so an API that lists no subscriber has not answered. */
		if (relmq__evaluation_knows(e, &s->reports) && q->policies.subscribers == 0 &&
		    relmq__silent_consumer(s, q, false) != NULL)
			relmq__evaluation_not_known(e,
			    "a consumer has stopped reporting, and only rabbitmq.management_url shows whether it holds messages");
		return;
	}

	if (q->progress.deferred.count > 0)
		relmq__evaluation_advise(e, RELMQ__LIST_WAITING);

	relmq__buf text = { 0 };
	relmq__buf_addf(&text, "work waits, and nothing has been finished for %s; the cause is unknown: ",
	    relmq__age_of((s->clock_us - since_us) / 1'000'000).text);
	add_observations(e, &text);
	say(e, since_us, &text);
	relmq__buf_free(&text);
}

/* Whether anybody consumes the queue. It may belong to another service, whose consumer gets alerts.message_stuck for a
 * restart. */
static bool is_served(const relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	return q->consumer != NULL || q->ladder != NULL || q->work.consumers > 0 ||
	    (q->report != NULL &&
	        (q->report->live > 0 ||
	            e->snapshot->clock_us / 1000 - q->report->reported_at_ms < e->limits->message_stuck_ms));
}

/* A consumer that has only just started has not recorded its name in the inbox. So rows of message_deferred under
 * an unknown name count only when they are long overdue. */
static void check_orphans(relmq__evaluation *e)
{
	const relmq__seen_deferred *d = &e->queue->progress.orphans;
	if (d->count == 0 || e->snapshot->clock_us - d->due_us < e->limits->message_stuck_ms * 1000)
		return;

	if (e->queue->work.state != RELMQ__QUEUE_MISSING && is_served(e))
		relmq__evaluation_advise(e, "relmq-consumer --show-config");
	relmq__evaluation_yes(e, d->due_us,
	    "%s%lld in message_deferred, and no consumer has that name; run one with that name until they are done",
	    d->count >= RELMQ__ROWS_SAMPLED ? "at least " : "", (long long) d->count);
}

void relmq__find_stranded(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;

	if (q == NULL) {
		if (relmq__evaluation_knows_queue_rows(e))
			(void) relmq__evaluation_knows(e, &e->snapshot->progress);
		return;
	}

	relmq__buf text = { 0 };
	int64_t waiting = is_served(e) ? 0 : relmq__seen_waiting(e->snapshot, q, &text) - q->progress.orphans.count;
	if (!is_served(e) && q->work.state == RELMQ__QUEUE_UNKNOWN) {
		relmq__evaluation_unread(e, q->work.why);
	} else if (waiting > 0) {
		e->stands_still = waiting > q->parked.count + relmq__max(q->parking.ready, 0);
		relmq__buf_adds(
		    &text, "; the queue has no consumer, and is not in this configuration: put it back, or retire it");
		say(e, q->report != NULL ? q->report->reported_at_ms * 1000 : 0, &text);
	} else if (relmq__evaluation_knows(e, &e->snapshot->progress) && !is_served(e)) {
		require_all_places(e);
	}

	relmq__buf_free(&text);
	check_orphans(e);
}

/* Whether a plain `relmq acknowledge` would also give up the messages of a queue. */
static bool has_loss_of_queue(const relmq__snapshot *s)
{
	const relmq__seen_queue *q;
	for (size_t i = 0; (q = relmq__own_or_remote_queue(s, i)) != NULL; i++)
		if (q->audit.missing > 0)
			return true;
	return s->losses.count > 1;
}

void relmq__find_database_went_back(relmq__evaluation *e)
{
	const relmq__losses *all = &e->snapshot->losses;
	if (!relmq__evaluation_knows(e, &e->snapshot->all_losses))
		return;

	for (const relmq__loss *l = all->items; l < all->items + all->count; l++)
		if (!relmq__loss_is_of_queue(l))
			relmq__evaluation_yes(e, l->noticed_us, "%s; send again what is missing, and " RELMQ__OWN,
			    l->text,
			    has_loss_of_queue(e->snapshot)
			        ? "end the losses of the queues before you acknowledge this one"
			        : "then run `relmq acknowledge`");
}

static bool may_keep_sent_rows(const relmq__snapshot *s)
{
	for (size_t i = 0; i < s->relays.count; i++)
		if (json_integer_value(json_object_get(s->relays.items[i].report, "keep_sent")) != 0)
			return true;
	return s->settings->publisher.keep_sent;
}

void relmq__find_queue_lost(relmq__evaluation *e)
{
	const relmq__losses *all = &e->snapshot->losses;
	if (!relmq__evaluation_knows(e, &e->snapshot->all_losses))
		return;

	for (const relmq__loss *l = all->items; l < all->items + all->count; l++) {
		if (!relmq__loss_is_of_queue(l))
			continue;

		e->subject = l->queue;
		bool resends = strstr(l->text, RELMQ__QUEUE_HAS_MOVED) == NULL || may_keep_sent_rows(e->snapshot);
		relmq__evaluation_advise(e, resends ? e->rule->command : RELMQ__NO_COMMAND);
		relmq__evaluation_yes(e, l->noticed_us, "%s; %s, and then run `relmq acknowledge --queue %s`", l->text,
		    resends ? "send again what is missing"
		            : "let a consumer with the old file finish what is left, write again what is missing",
		    relmq__shell_quoted(l->queue).text);
	}
}
