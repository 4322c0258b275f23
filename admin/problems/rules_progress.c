/* admin/problems/rules_progress.c - the rules about outcomes, whatever their cause: messages stand still, nobody is
 * left to take them, or a server has lost them. */
#include <string.h>

#include "admin/problems/rule.h"
#include "base/cell.h"

static void say(relmq__evaluation *j, int64_t since_us, relmq__buf *text)
{
	j->failed = j->failed || text->failed;
	if (!text->failed)
		relmq__evaluation_yes(j, since_us, "%s", text->data);
}

/* Answers not known unless the broker has answered for the work queue and its partitions. */
static void require_backlog(relmq__evaluation *j)
{
	(void) relmq__evaluation_knows_queue(j, &j->queue->work);
	for (unsigned i = 0; i < j->queue->partition_count; i++)
		(void) relmq__evaluation_knows_queue(j, &j->queue->partitions[i].queue);
}

/* Answers not known unless every place was counted in which a queue's messages can wait. */
static void require_all_places(relmq__evaluation *j)
{
	require_backlog(j);
	for (size_t i = 0; i < j->queue->tier_count; i++)
		(void) relmq__evaluation_knows_queue(j, &j->queue->tiers[i]);
	(void) relmq__evaluation_knows_queue(j, &j->queue->parking);
	(void) relmq__evaluation_knows(j, &j->queue->parked.part);
}

static void add_observations(const relmq__evaluation *j, relmq__buf *text)
{
	const relmq__seen_queue *q = j->queue;
	const relmq__process_report *silent = relmq__silent_consumer(j->snapshot, q, false);
	if (relmq__seen_waiting(j->snapshot, q, text) == 0)
		relmq__buf_adds(text, "none ready");
	relmq__buf_addf(text, "; %zu consumer(s) report", q->report != NULL ? q->report->live : 0);
	if (q->report == NULL)
		return;
	const relmq__report *r = &q->report->sum;
	if (silent != NULL)
		relmq__buf_addf(text, "; process %lld on %s has stopped reporting, so it may hang or lack the database",
		    (long long) silent->report.pid, silent->report.host);
	if (r->longest_ms > 0)
		relmq__buf_addf(text, "; process %lld on %s has %s", (long long) r->pid, r->host, r->longest_id);
	if (r->failure.at_ms * 1000 > q->progress.finished_us)
		relmq__buf_addf(text, "; the last failure was %s (%s)", r->failure.msg_id, r->failure.reason);
	relmq__buf_adds(text, relmq__bottleneck_say(j->snapshot, q->report, "; ").text);
}

void relmq__find_standstill(relmq__evaluation *j)
{
	const relmq__snapshot *s = j->snapshot;
	const relmq__seen_queue *q = j->queue;
	if (!relmq__evaluation_knows(j, &s->progress) || q == NULL)
		return;
	int64_t since_us = relmq__standstill_since_us(s, q, false), limit_us = relmq__standstill_limit_ms(s, q) * 1000;
	if (s->clock_us - since_us < limit_us) {
		if (s->clock_us - relmq__standstill_since_us(s, q, true) >= limit_us)
			require_backlog(j);
		/* A silent consumer is still subscribed, so an API that lists no subscriber has not answered. */
		if (relmq__evaluation_knows(j, &s->reports) && q->policies.subscribers == 0 &&
		    relmq__silent_consumer(s, q, false) != NULL)
			relmq__evaluation_not_known(j,
			    "a consumer has stopped reporting, and only rabbitmq.management_url shows whether it holds messages");
		return;
	}
	relmq__buf text = { 0 };
	relmq__buf_addf(&text, "work waits, and nothing has been finished for %s; the cause is unknown: ",
	    relmq__age_of((s->clock_us - since_us) / 1000000).text);
	add_observations(j, &text);
	say(j, since_us, &text);
	relmq__buf_free(&text);
}

/* Whether anybody consumes the queue. It may belong to another service, whose consumer gets alerts.message_stuck for a
 * restart. */
static bool is_served(const relmq__evaluation *j)
{
	const relmq__seen_queue *q = j->queue;
	return q->consumer != NULL || q->ladder != NULL || q->work.consumers > 0 ||
	    (q->report != NULL &&
	        (q->report->live > 0 ||
	            j->snapshot->clock_us / 1000 - q->report->reported_at_ms < j->limits->message_stuck_ms));
}

/* A consumer before 0.4.0 does not report its name in the inbox. So rows of message_deferred under an unknown name
 * count only when they are long overdue. */
static void check_orphans(relmq__evaluation *j)
{
	const relmq__seen_deferred *d = &j->queue->progress.orphans;
	if (d->count == 0 || j->snapshot->clock_us - d->due_us < j->limits->message_stuck_ms * 1000)
		return;
	if (j->queue->work.state != RELMQ__QUEUE_MISSING && is_served(j))
		relmq__evaluation_advise(j, "relmq-consumer --show-config");
	relmq__evaluation_yes(j, d->due_us,
	    "%s%lld in message_deferred, and no consumer has that name; run one with that name until they are done",
	    d->count >= RELMQ__ROWS_SAMPLED ? "at least " : "", (long long) d->count);
}

void relmq__find_stranded(relmq__evaluation *j)
{
	const relmq__seen_queue *q = j->queue;
	if (q == NULL) {
		if (relmq__evaluation_knows_queue_rows(j))
			(void) relmq__evaluation_knows(j, &j->snapshot->progress);
		return;
	}
	relmq__buf text = { 0 };
	int64_t waiting = is_served(j) ? 0 : relmq__seen_waiting(j->snapshot, q, &text) - q->progress.orphans.count;
	if (!is_served(j) && q->work.state == RELMQ__QUEUE_UNKNOWN) {
		relmq__evaluation_unread(j, q->work.why);
	} else if (waiting > 0) {
		j->stands_still = waiting > q->parked.count + (q->parking.ready > 0 ? q->parking.ready : 0);
		relmq__buf_adds(
		    &text, "; the queue has no consumer, and is not in this configuration: put it back, or retire it");
		say(j, q->report != NULL ? q->report->reported_at_ms * 1000 : 0, &text);
	} else if (relmq__evaluation_knows(j, &j->snapshot->progress) && !is_served(j)) {
		require_all_places(j);
	}
	relmq__buf_free(&text);
	check_orphans(j);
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

void relmq__find_database_went_back(relmq__evaluation *j)
{
	const relmq__losses *all = &j->snapshot->losses;
	if (!relmq__evaluation_knows(j, &j->snapshot->all_losses))
		return;
	for (const relmq__loss *l = all->items; l < all->items + all->count; l++)
		if (!relmq__loss_is_of_queue(l))
			relmq__evaluation_yes(j, l->noticed_us, "%s; send again what is missing, and %s", l->text,
			    has_loss_of_queue(j->snapshot)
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

void relmq__find_queue_lost(relmq__evaluation *j)
{
	const relmq__losses *all = &j->snapshot->losses;
	if (!relmq__evaluation_knows(j, &j->snapshot->all_losses))
		return;
	for (const relmq__loss *l = all->items; l < all->items + all->count; l++) {
		if (!relmq__loss_is_of_queue(l))
			continue;
		j->subject = l->queue;
		bool resends = strstr(l->text, RELMQ__QUEUE_HAS_MOVED) == NULL || may_keep_sent_rows(j->snapshot);
		relmq__evaluation_advise(j, resends ? j->rule->command : "relmq status");
		relmq__evaluation_yes(j, l->noticed_us, "%s; %s, and then run `relmq acknowledge --queue %s`", l->text,
		    resends ? "send again what is missing"
		            : "let a consumer with the old file finish what is left, write again what is missing",
		    relmq__shell_quoted(l->queue).text);
	}
}
