/* rules/pause.c - the cases of the rule about a pause by hand. What a pause excuses stands with each rule. */
#include "unit/rules/cases.h"

enum { FOLLOW = 10 * SECOND }; /* the time that a consumer gets to follow a pause */

RULE(pause_ignored, "orders")
{
	NO_IF(r->wants.prefetch = 0);
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->all_queues));
	NOT_KNOWN_IF("relmq_layout", s->rows.unreadable = true);

	/* The consumer has obeyed. */
	GIVEN(paused_by_hand(FOLLOW), r->wants.stopped_for_us = AGO_US(FOLLOW), r->subscribed = false,
	    q->work.consumers = 0);
	NO_IF(0);
	YES_IF((q->work.consumers = 1), "writes no report ... stop it", .command = "relmq queue pause orders",
	    .since_ms = FOLLOW, .flow = MOVES);
	NO_IF(q->work.consumers = 1, the.row.pause.lasted_ms--);
	NO_IF(q->work.consumers = 1, r->subscribed = true);
	NO_IF(q->work.consumers = 1, without_broker());
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());

	/* The consumer may only be busy. */
	GIVEN(paused_by_hand(FOLLOW + 5 * MINUTE));
	YES("process 41 on app1 has not stopped; ... has lost the database", .since_ms = FOLLOW + 5 * MINUTE);
	YES_IF((r->longest_ms = MINUTE, TEXT(r->longest_id, "m-1")), "has not stopped, and has m-1");
	YES_IF((r->timeout_ms = HOUR, paused_by_hand(FOLLOW + HOUR)), "has not stopped");
	NO_IF(r->timeout_ms = HOUR, paused_by_hand(FOLLOW + HOUR - 1));
	NO_IF(paused_by_hand(FOLLOW + 5 * MINUTE - 1));
	NO_IF(r->started_at_ms = AGO_MS(MINUTE));
	NO_IF(resumed(0));
}
