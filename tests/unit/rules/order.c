/* rules/order.c - the cases of the rule about the order of a key. */
#include "unit/rules/cases.h"

static void redelivery_cases(void)
{
	GIVEN(r->overtaken = (relmq__report_incident){ AGO_MS(HOUR - 1), "m-1" });
	YES("59m ago ... m-1 after a later message ... relmq setup", .command = "relmq trace m-1", .flow = MOVES);
	YES_IF((consumer_ended(MINUTE)), "m-1");
	YES_IF((r->overtaken.at_ms = AGO_MS(-MINUTE)), ": 0s ago");
	NO_IF(r->overtaken.at_ms = AGO_MS(HOUR));

	/* An id comes from a user, and reaches a terminal and a shell. */
	YES_IF((TEXT(r->overtaken.msg_id, "-x")), "-x", .command = "relmq trace -- -x");
	YES_IF((TEXT(r->overtaken.msg_id, "a; b")), "a; b", .command = "relmq trace 'a; b'");
	YES_IF((TEXT(r->overtaken.msg_id, "a\n\t\033\377b")), "a  ??b",
	    .command = "relmq trace $'a\\x0a\\x09\\x1b\\xffb'");

	NO_IF(s->consumers.process_count = 0);
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

static void passed_retry_cases(void)
{
	GIVEN(r->wants.holds_keys = true, q->deferred.part.known = true, q->passed_retry.count = 1,
	    NAME(q->passed_retry.msg_id, "m-2"));
	YES("retries from before \"hold_key\" do not hold their keys ... m-2", .command = "relmq trace m-2");
	YES_IF((second_consumer()), "m-2");
	NO_IF(r->wants.holds_keys = false);
	NO_IF(q->passed_retry.count = 0);
	NO_IF(second_consumer(), p->live = false);
	NO_IF(second_consumer(), TEXT(p->queue, "mail"));
	NOT_KNOWN_IF(UNREADABLE, MISSING(q->deferred.part));
}

RULE(out_of_order, "orders")
{
	redelivery_cases();
	passed_retry_cases();
}
