/* rules/audit.c - the cases of the audit's rule, and of the watermark that the audit follows. */
#include <string.h>

#include "admin/audit/rounds/parts.h"
#include "unit/rules/cases.h"

RULE(messages_missing, "orders")
{
	GIVEN(the.settings.audit = true,
	    q->audit = (relmq__seen_audit){ .part.known = true,
	        .missing = 300,
	        .first_us = AGO_US(DAY),
	        .last_us = AGO_US(MINUTE),
	        .examples = "m-1, m-2" });
	YES("orders ... 300 missing, sent from 2027-01-14 08:00:00 to 07:59:00 UTC, such as m-1, m-2 ... "
	    "`relmq acknowledge --queue orders`",
	    .command = "relmq resend --missing --queue orders", .flow = MOVES);
	YES_IF((MISSING(q->audit.part)), "300 missing");
	NO_IF(q->audit.missing = 0);
	YES_IF((the.settings.audit = false), "300 missing"); /* another service's audit has found them */
	NOT_KNOWN_IF(UNREADABLE, q->audit.missing = 0, MISSING(q->audit.part));
}

static void idle(void)
{
	healthy();
	relay_reports("{'audit': true}");
	r->wants.prefetch = 100;
	r->unacked = (relmq__report_unacked){ .at_ms = AGO_MS(SECOND), .steady_ms = HOUR };
}

static void backlog(void)
{
	idle();
	q->work.ready = 7;
	r->unacked.oldest_us = AGO_US(MINUTE);
	r->unacked.in_order = true;
}

static void expect_watermark(int line, int64_t at_us, const char *obstacle)
{
	relmq__findings derived = apply_rules();
	relmq__findings_free(&derived);
	s->relays.count = 0;
	relmq__watermark watermark = relmq__watermark_of(s, q);
	cr_expect_eq(watermark.at_us, at_us, "line %d: %s", line, watermark.obstacle);
	cr_expect(strstr(watermark.obstacle, obstacle) != NULL, "line %d: %s", line, watermark.obstacle);
}

#define WATERMARK_IF(ms_ago, ...)      ((void) (__VA_ARGS__), expect_watermark(__LINE__, AGO_US(ms_ago), ""))
#define NO_WATERMARK_IF(obstacle, ...) ((void) (__VA_ARGS__), expect_watermark(__LINE__, 0, obstacle))

Test(audit, the_watermark_is_the_oldest_message_in_hand_or_the_oldest_report)
{
	WATERMARK_IF(SECOND, idle());
	WATERMARK_IF(MINUTE, backlog());
	WATERMARK_IF(HOUR, backlog(), second_consumer(), second->report.wants = r->wants,
	    second->report.unacked = r->unacked, second->report.unacked.at_ms = AGO_MS(HOUR),
	    second->report.unacked.oldest_us = 0);
	NO_WATERMARK_IF("messages wait", backlog(), r->unacked.in_order = false);
	NO_WATERMARK_IF("future", backlog(), r->unacked.oldest_us = AGO_US(-MINUTE));
	NO_WATERMARK_IF("given messages back", idle(), r->unacked.steady_ms = SECOND);
	WATERMARK_IF(
	    MINUTE, backlog(), partitioned(), the.partitions[2].queue.ready = 1, r->unacked.partitions_in_order = 4);
	NO_WATERMARK_IF("messages wait", backlog(), partitioned(), the.partitions[2].queue.ready = 1,
	    r->unacked.partitions_in_order = 11);
}

Test(audit, there_is_no_watermark_while_somebody_else_may_have_messages)
{
	NO_WATERMARK_IF("no consumer reports", idle(), consumer_ended(MINUTE));
	NO_WATERMARK_IF("has no consumer", idle(), q->work.consumers = 0);
	NO_WATERMARK_IF("does not report", idle(), q->policies.subscribers = 2);
	NO_WATERMARK_IF("unacknowledged", idle(), q->policies.unacknowledged = 1);
	NO_WATERMARK_IF(
	    "stopped reporting", idle(), second_consumer(), second->live = false, q->policies.subscribers = 0);
	WATERMARK_IF(SECOND, idle(), second_consumer(), second->live = false, q->work.consumers = 1,
	    q->policies.subscribers = 1);
	NO_WATERMARK_IF(BROKER_IS_DOWN, idle(), broker_down());
}

Test(audit, an_older_consumer_gives_a_watermark_only_while_it_is_idle)
{
	WATERMARK_IF(
	    SECOND, idle(), r->unacked.at_ms = 0, p->reported_at_ms = AGO_MS(SECOND), r->started_at_ms = AGO_MS(DAY));
	NO_WATERMARK_IF("has not yet reported", idle(), r->unacked.at_ms = 0, r->wants.unacked_count = 1);
	NO_WATERMARK_IF("only just started", idle(), r->wants.prefetch = 0);
}
