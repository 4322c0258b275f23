/* rules/partitions.c - the cases of the rules about a queue's partitions and their number. */
#include "unit/rules/cases.h"

static relmq__broker_queue *part(unsigned number)
{
	return &the.partitions[number].queue;
}

static void layouts_unreadable(void)
{
	MISSING(s->layouts);
	s->layouts_unreadable = true;
	q->layout = (relmq__layout){ .count = 0 };
}

/* An installation that wants no partitions needs no relmq_layout. */
static void layout_cases(void)
{
	NO_IF(layouts_unreadable());
	NO_IF(layouts_unreadable(), q->consumer = NULL);
	NOT_KNOWN_IF(UNREADABLE, layouts_unreadable(), the.consumer.partitions = 4);
	NOT_KNOWN_IF(UNREADABLE, layouts_unreadable(), r->partitions.wanted = 4);
}

RULE(partition_no_consumer, "orders")
{
	layout_cases();
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->layouts));
	GIVEN(partitioned(), part(3)->consumers = 0);
	YES("1 of 4 ... orders.p3 with 0 ready ... rights ... lost its leader", .command = LISTS_CONSUMERS,
	    .flow = STANDS_STILL);
	YES_IF((part(1)->consumers = 0, part(1)->ready = 6), "2 of 4, such as orders.p1 with 6 ready");
	NO_IF(part(3)->consumers = 1);
	NO_IF(paused_by_hand(SECOND));
	NO_IF(without_broker());
	HIDDEN_IF("no-consumer", consumer_ended(MINUTE));
	HIDDEN_IF("connections-lacking", TEXT(r->sessions.broker_limit, "connection limit"));
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());

	/* The partition is left from a larger number. */
	NO_IF(q->layout.count = q->layout.wanted = 3);
	YES_IF((q->layout.count = q->layout.wanted = 3, part(3)->ready = 1), "orders.p3 with 1 ready");
}

RULE(partition_full, "orders")
{
	layout_cases();
	NO_IF(read_only());
	GIVEN(partitioned(), part(1)->ready = 9000);
	YES("orders.p1 has 9000 ready ... a busy key", .command = LISTS_QUEUES, .flow = MOVES);
	YES_IF((part(0)->ready = part(3)->ready = 9000, part(2)->ready = 9500), "p2 has 9500 ... more consumers");
	NO_IF(part(1)->ready = 8999);
	NO_IF(paused_by_hand(SECOND));
	NO_IF(without_broker());
	HIDDEN_IF("partition-no-consumer", part(1)->consumers = 0);
	HIDDEN_IF("database-read-only", read_only());
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());

	/* Only the router's report shows a lower max-length. */
	GIVEN(partitioned(), r->partitions.refusing = 1 << 2, TEXT(r->partitions.trouble, "orders.p2 refuses"));
	YES("orders.p2 refuses; check its policy");
	YES_IF((part(2)->ready = 50), "orders.p2 has 50 ready");
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

RULE(partitions_differ, "orders")
{
	relmq__report_partitions *other = &second->report.partitions;
	layout_cases();
	NO_IF(read_only());
	NO_IF(broker_down());
	NO_IF(q->work.consumers = 2);
	NO_IF(second_consumer(), other->wanted = 0);

	GIVEN(partitioned(), second_consumer(), other->wanted = 8);
	YES("process 42 on app2 wants 8, and process 41 on app1 wants 4 ... the same key \"partitions\"",
	    .command = LISTS_CONSUMERS, .flow = MOVES);
	YES_IF((other->wanted = 0), "process 42 on app2 knows no partitions ... upgrade");
	NO_IF(other->wanted = 4);
	NO_IF(second->live = false);
	NO_IF(TEXT(second->queue, "mail"));
	NO_IF(without_broker());
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());

	/* A consumer writes no report. */
	GIVEN(partitioned());
	YES_IF((q->policies.subscribers = 2), "counts 2 consumer(s), and only 1 report ... out of order: stop it");
	YES_IF((s->consumers.process_count = 0), "counts 1 consumer(s), and only 0 report");
	NO_IF(q->policies.subscribers = 1);
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
}

RULE(resize_stuck, "orders")
{
	layout_cases();
	NO_IF(read_only());
	GIVEN(partitioned(), q->layout.wanted = 8, q->layout.age_ms = 5 * MINUTE, part(1)->ready = 9,
	    part(2)->ready = 70);
	YES("from 4 to 8 ... orders.p2 with 70 ready", .command = LISTS_QUEUES, .since_ms = 5 * MINUTE, .flow = MOVES);
	YES_IF((q->layout.drained = 1 << 2), "orders.p1 with 9 ready");
	YES_IF((q->layout.drained = 6), "orders.p0 with 0 ready");
	YES_IF((q->layout.drained = 15), "no consumer finishes it");
	NO_IF(q->layout.age_ms--);
	NO_IF(q->layout.wanted = 4);
	NO_IF(paused_by_hand(SECOND));
	NO_IF(resumed(5 * MINUTE - 1));
	NO_IF(without_broker());
	HIDDEN_IF("no-consumer", consumer_ended(MINUTE));

	GIVEN(partitioned(), TEXT(r->partitions.trouble, "access refused"), r->partitions.trouble_ms = SECOND);
	YES("process 41 on app1 says: access refused", .since_ms = SECOND);
	NO_IF(r->partitions.refusing = 1); /* see partition-full */
	NO_IF(second_consumer(), p->live = false);
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}
