/* problems/rules_order.c - the cases of the rule about the order of a key. */
#include "unit/problems/cases.h"

static void redelivery_cases(void)
{
	GIVEN(r->overtaken = (relmq__report_incident){ AGO_MS(HOUR - 1), "m-1" });
	YES("59m ago ... m-1 after a later message ... relmq setup", .command = "relmq trace m-1", .flow = MOVES);
	YES_IF((consumer_ended(MINUTE)), "m-1");
	YES_IF((r->overtaken.at_ms = AGO_MS(-MINUTE)), ": 0s ago");
	NO_IF(r->overtaken.at_ms = AGO_MS(HOUR));
	NO_IF(s->consumers.process_count = 0);
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

static void tier_cases(void)
{
	GIVEN(r->wants.holds_keys = true, the.tiers[1].ready = 3, q->retrying.count = 1,
	    NAME(q->retrying.msg_id, "m-2"), NAME(q->retrying.key, "customer-7"));
	YES("retries from before \"hold_key\" wait in a tier ... m-2", .command = "relmq trace m-2");
	YES_IF((second_consumer()), "m-2");
	NO_IF(r->wants.holds_keys = false);
	NO_IF(q->retrying.key.len = 0);
	NO_IF(second_consumer(), p->live = false);
	NO_IF(second_consumer(), TEXT(p->queue, "mail"));
	NOT_KNOWN_IF(UNREADABLE, MISSING(q->retrying.part));

	/* A consumer of 0.1.0 has recorded none of its retries. */
	GIVEN(r->wants.holds_keys = true, the.tiers[0].ready = 1, the.tiers[1].ready = 3);
	YES("4 retries of an older consumer wait in a tier", .command = "");
	NO_IF(the.tiers[0].ready = the.tiers[1].ready = 0);
	NO_IF(r->total.retried = 4);
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
}

/* The second process is of 0.3.0, and a message waits in message_deferred without having failed. */
static void older_consumer_cases(void)
{
	GIVEN(second_consumer(), second->report.wants.prefetch = 0, q->held.count = 1, NAME(q->held.msg_id, "m-3"));
	YES("an older consumer ignores message_deferred ... m-3; upgrade", .command = "relmq trace m-3");
	YES_IF((r->wants.prefetch = 0), "m-3");
	NO_IF(second->report.wants.prefetch = 100);
	NO_IF(second->live = false);
	NO_IF(q->held.count = 0);
	NO_IF(TEXT(q->held.reason, "HTTP 500"));
	NO_IF(the.consumer.on_retry = RELMQ__RETRY_HOLD_KEY);
	NO_IF(q->consumer = NULL);
	NOT_KNOWN_IF(UNREADABLE, q->held.count = 0, MISSING(q->held.part));
}

RULE(out_of_order, "orders")
{
	redelivery_cases();
	tier_cases();
	older_consumer_cases();
}
