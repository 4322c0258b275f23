/* admin/health/rules/broker.c - the rule that the configuration, the live processes and relmq_broker agree on the
 * broker. A change-over gets alerts.message_stuck for its deploy, unless messages wait that nobody will serve. */
#include "admin/health/rules/rule.h"
#include "base/minmax.h"

/* Whether the outbox uses no broker. Until a relay has run, the configuration is the best guess. */
static bool outbox_has_none(const relmq__snapshot *s)
{
	return s->choice.row.chosen ? s->choice.row.broker == RELMQ__BROKER_NONE : relmq__without_broker(s);
}

static bool is_recent(const relmq__evaluation *e, int64_t at_us)
{
	return e->snapshot->clock_us - at_us < e->limits->message_stuck_ms * 1000;
}

/* --- relays and this configuration -------------------------------------------------- */

/* A live relay that has, or has not, "broker": "none". A relay without a report matches neither. */
static const relmq__seen_relay *relay_with(const relmq__snapshot *s, bool none)
{
	for (const relmq__seen_relay *r = s->relays.items; r < s->relays.items + s->relays.count; r++)
		if (r->report != NULL && json_is_true(json_object_get(r->report, "without_broker")) == none)
			return r;
	return NULL;
}

static void check_awaited(relmq__evaluation *e)
{
	const relmq__seen_relays *all = &e->snapshot->relays;
	for (const relmq__seen_relay *r = all->items; r < all->items + all->count; r++) {
		const char *awaited = json_string_value(json_object_get(r->report, "awaits"));
		if (awaited != NULL && outbox_has_none(e->snapshot))
			relmq__evaluation_yes(e, 0,
			    "relay %s sends without a broker, because the change to RabbitMQ waits for %s; " RELMQ__AWAITED_REMEDY,
			    r->owner.text, awaited);
	}
}

static void check_relays(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	check_awaited(e);

	const relmq__seen_relay *r = s->choice.row.chosen ? relay_with(s, !outbox_has_none(s)) : NULL;
	if (r == NULL)
		return;

	if (outbox_has_none(s) && r->shards > 0)
		relmq__evaluation_yes(e, 0,
		    "the outbox uses no broker, but relay %s sends to RabbitMQ, where its messages may find no consumer;"
		    " stop that relay, or give it \"broker\": \"none\"",
		    r->owner.text);
	else if (!outbox_has_none(s) && !is_recent(e, s->choice.changed_us))
		relmq__evaluation_yes(e, s->choice.changed_us,
		    "the outbox uses RabbitMQ, but relay %s has \"broker\": \"none\"; remove that key, and restart it",
		    r->owner.text);
}

/* Whether the installation is changing to or from RabbitMQ. A change to RabbitMQ may begin with the consumers, and a
 * change from RabbitMQ begins with `relmq setup`. */
static bool changes_over(const relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	const relmq__reports *all = &s->consumers;

	if (!outbox_has_none(s))
		return is_recent(e, s->choice.changed_us) &&
		    (relay_with(s, false) != NULL ||
		        s->clock_us - s->choice.changed_us < s->settings->publisher.lease_ms * 1000);

	for (const relmq__process_report *p = all->processes; p < all->processes + all->process_count; p++)
		if (p->live && !p->report.wants.without_broker && is_recent(e, p->report.started_at_ms * 1000))
			return true;
	return false;
}

static void check_configuration(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	if (outbox_has_none(s) == relmq__without_broker(s))
		return;

	if (changes_over(e)) {
		relmq__evaluation_not_known(e,
		    outbox_has_none(s)
		        ? "a change to RabbitMQ has begun; the outbox follows when the first relay with RabbitMQ starts"
		        : "the outbox has just changed to RabbitMQ, whose queues this configuration does not see");
		return;
	}

	relmq__evaluation_advise(e, "relmq --show-config");
	if (outbox_has_none(s))
		relmq__evaluation_yes(e, 0,
		    "the outbox uses no broker, but this configuration has RabbitMQ; add \"broker\": \"none\", or start a"
		    " relay with this configuration to change over");
	else
		relmq__evaluation_yes(e, 0,
		    "the outbox uses RabbitMQ, but this configuration has \"broker\": \"none\", and sees no message there;"
		    " remove that key and restart `relmq serve`, or run `relmq setup` to leave RabbitMQ");
}

/* --- a queue's consumers ------------------------------------------------------------ */

const relmq__process_report *relmq__consumer_with(const relmq__evaluation *e, bool none)
{
	for (const relmq__process_report *p = NULL; (p = relmq__next_consumer(e, p)) != NULL;)
		if (p->report.wants.without_broker == none)
			return p;
	return NULL;
}

static void check_left_in_broker(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	const relmq__process_report *p = relmq__consumer_with(e, true);
	long long left = relmq__max(q->ready, 0);

	if (relmq__without_broker(e->snapshot) || p == NULL || !relmq__evaluation_knows_queue(e, &q->work) ||
	    q->work.consumers != 0 || left == 0)
		return;

	e->stands_still = true;
	relmq__evaluation_yes(e, 0,
	    "%lld message%s of %s wait%s in RabbitMQ, and its consumers have \"broker\": \"none\", such as process %lld"
	    " on %s; run one with RabbitMQ",
	    left, left == 1 ? "" : "s", q->name, left == 1 ? "s" : "", (long long) p->report.pid, p->report.host);
}

static void check_consumers(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	const bool none = outbox_has_none(s);
	const relmq__process_report *p = relmq__consumer_with(e, !none);
	if (p == NULL || is_recent(e, s->choice.changed_us) || (none && is_recent(e, p->report.started_at_ms * 1000)))
		return;

	relmq__evaluation_yes(e, 0, "the outbox uses %s, but process %lld on %s consumes %s with %s; %s",
	    none ? "no broker" : "RabbitMQ", (long long) p->report.pid, p->report.host, e->queue->name,
	    none ? "RabbitMQ" : "\"broker\": \"none\"",
	    none ? "give it \"broker\": \"none\", or start a relay with RabbitMQ to change over"
	         : "remove that key, and restart it");
}

void relmq__find_broker_differs(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	if (!relmq__evaluation_knows(e, &s->choice.part))
		return;

	if (s->choice.row.unreadable) {
		relmq__evaluation_advise(e, "relmq setup");
		if (e->queue == NULL && relmq__without_broker(s))
			relmq__evaluation_yes(e, 0,
			    "\"broker\": \"none\" needs the table relmq_broker, which is missing, or which this account may"
			    " not read");
	} else if (e->queue == NULL) {
		if (relmq__evaluation_knows(e, &s->relays.part))
			check_relays(e);
		check_configuration(e);
	} else if (relmq__evaluation_knows(e, &s->reports)) {
		check_left_in_broker(e);
		check_consumers(e);
	}
}
