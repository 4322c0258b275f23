/* rules/queues.c - the cases of the rules about a work queue, its ladder, its bindings and its rows. */
#include "unit/rules/cases.h"

#define DIED_OR_NO_LEADER "the consumer has died ... or the queue has lost its leader"

static void lacks(relmq__broker_queue *queue)
{
	uncounted(queue, RELMQ__QUEUE_MISSING);
}

static void leader_is_slow(relmq__broker_queue *queue)
{
	UNCOUNTED(*queue);
	queue->slow = queue->exists = true;
}

static void consumer_counted(int64_t ready)
{
	r->ready[r->ready_count++] = ready;
}

RULE(queue_missing, "orders")
{
	YES_IF((lacks(&q->work)), "has no queue orders", .command = "relmq setup", .flow = STANDS_STILL);
	YES_IF((lacks(&q->parking)), "has no queue orders.parked");
	YES_IF((lacks(&q->parking), UNCOUNTED(q->work)), "has no queue orders.parked");
	YES_IF((partitioned(), lacks(&the.partitions[3].queue)), "has no queue orders.p3");
	YES_IF((lacks(&q->work), the.ladder.work_queue = RELMQ__QUEUE_FOREIGN), "start the program that declares it");
	YES_IF((lacks(&q->parking), the.ladder.work_queue = RELMQ__QUEUE_FOREIGN), "orders.parked");
	YES_IF((lacks(&q->work), q->ladder = NULL), "has no queue orders");
	NO_IF(partitioned(), q->layout.count = q->layout.wanted = 3, lacks(&the.partitions[3].queue));
	NO_IF(leader_is_slow(&q->work));
	NO_IF(without_broker(), lacks(&q->work));
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
}

static void lacks_binding(relmq__seen_queue *queue)
{
	static const relmq__queue_binding binding = { .exchange = "shop", .routing_key = "order.*" };
	queue->bindings.expected = true;
	queue->bindings.missing = 1;
	queue->bindings.first = &binding;
}

RULE(binding_missing, "orders")
{
	NO_IF(q->bindings.expected = true);
	NO_IF(broker_down()); /* the queue should have no binding */
	NOT_KNOWN_IF(BROKER_IS_DOWN, q->bindings.expected = true, broker_down());
	NOT_KNOWN_IF(UNREADABLE, legacy_queue(), MISSING(s->all_bindings));
	NOT_KNOWN_IF(UNREADABLE, the.subject = "legacy", MISSING(s->all_bindings));
	NOT_KNOWN_IF(UNREADABLE, the.subject = "legacy", MISSING(s->all_queues));
	YES_IF((legacy_queue(), lacks_binding(&the.legacy)), "legacy ... its own configuration");

	GIVEN(lacks_binding(q));
	YES("orders ... exchange shop with \"order.*\"; it gets no such events", .command = "relmq setup",
	    .flow = MOVES);
	YES_IF((q->bindings.missing = 3), "and 2 more");
	YES_IF((without_broker()), "a relay whose own file has the binding");
	HIDDEN_IF("queue-missing", lacks(&q->work));
}

RULE(queue_no_leader, "orders")
{
	YES_IF((uncounted(&q->parking, RELMQ__QUEUE_NO_LEADER)), "orders.parked does not answer",
	    .command = "rabbitmq-queues quorum_status --vhost / orders.parked", .flow = STANDS_STILL);
	YES_IF((uncounted(&q->work, RELMQ__QUEUE_UNKNOWN), q->work.down = true), "orders exists, but its node",
	    .command = "rabbitmqctl cluster_status", .flow = STANDS_STILL);
	NO_IF(without_broker(), q->work.consumers = 0);
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());

	/* The broker counts neither a message nor a consumer. */
	GIVEN(q->work.consumers = 0, consumer_counted(0));
	YES_IF((consumer_counted(-1)), "orders counts no consumer",
	    .command = "rabbitmq-queues quorum_status --vhost / orders");
	YES_IF((leader_is_slow(&q->work)), "orders counts no consumer");
	NO_IF(q->work.ready = 1);
	NOT_KNOWN_IF(DIED_OR_NO_LEADER, consumer_counted(0));
	NOT_KNOWN_IF(DIED_OR_NO_LEADER, second_consumer(), consumer_counted(-1), p->live = false);
	NOT_KNOWN_IF(DIED_OR_NO_LEADER, second_consumer(), consumer_counted(-1), r->subscribed = false);
	NOT_KNOWN_IF(DIED_OR_NO_LEADER, second_consumer(), consumer_counted(-1), TEXT(p->queue, "mail"));
	NOT_KNOWN_IF("looks like one without a leader", consumer_ended(MINUTE));
	NOT_KNOWN_IF("looks like one without a leader", s->consumers.process_count = 0);
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

RULE(no_consumer, "orders")
{
	GIVEN(consumer_ended(MINUTE), q->work.ready = 5);
	YES("orders has no consumer: 5 messages are ready", .command = "relmq-consumer", .since_ms = MINUTE,
	    .flow = STANDS_STILL);
	YES_IF((q->work.ready = 1, s->consumers.process_count = 0), "1 message is ready");
	YES_IF((q->work.ready = 0), "0 messages");
	YES_IF((partitioned(), the.partitions[1].queue.ready = 2), "7 messages");
	YES_IF((partitioned(), UNCOUNTED(the.partitions[1].queue)), "5 messages");
	YES_IF((s->uses_lists = true, q->deferred.of[RELMQ__DEFERRED_WAITING].count = 2), "7 messages");
	YES_IF((without_broker(), q->deferred.of[RELMQ__DEFERRED_WAITING] = (relmq__amount){ 5, true }),
	    "at least 5 messages");
	YES_IF((p->live = true, r->subscribed = false), "5 ready ... has not subscribed ... its log");
	YES_IF((q->layout.wanted = 4), "5 messages");
	NO_IF(q->work.consumers = 1);
	NO_IF(paused_by_hand(SECOND));
	NO_IF(p->live = true, r->subscribed = false, q->layout.wanted = 4);
	NO_IF(p->live = true, r->wants.without_broker = true);
	HIDDEN_IF("database-read-only", read_only());
	HIDDEN_IF("database-down", MISSING(s->tables));
	HIDDEN_IF("queue-missing", lacks(&q->parking));
	HIDDEN_IF("sessions-lacking", p->live = true, r->subscribed = false, r->sessions.lacking = 1);
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());

	/* The report of a killed consumer lives on for a while. */
	GIVEN(q->work.consumers = 0, p->reported_at_ms = AGO_MS(SECOND));
	YES(DIED_OR_NO_LEADER, .since_ms = SECOND);
	NOT_KNOWN_IF(DIED_OR_NO_LEADER, consumer_counted(-1));
}

static void parked_in_table(int64_t count)
{
	q->parked.count = count;
	q->parked.since_us = AGO_US(HOUR);
	NAME(q->parked.msg_id, "m-1");
	TEXT(q->parked.reason, "no such user");
}

RULE(parked, "orders")
{
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
	NOT_KNOWN_IF("no leader", uncounted(&q->parking, RELMQ__QUEUE_NO_LEADER));
	NOT_KNOWN_IF("a reader ... may hold messages", q->parking.consumers = 1);
	NOT_KNOWN_IF(UNREADABLE, MISSING(q->parked.part));

	GIVEN(q->parking.ready = 1);
	YES("1 in orders.parked", .command = "relmq parked list --by reason --queue orders", .flow = MOVES);
	YES_IF((paused_by_hand(HOUR), MISSING(q->parked.part)), "1 in orders.parked");
	YES_IF((parked_in_table(2), limits->parked_messages = 3), "1 in orders.parked and 2 in the table",
	    .command = "relmq parked list --by reason --queue orders");
	NO_IF(parked_in_table(2), limits->parked_messages = 4);
	NO_IF(q->parking.ready = 0);

	GIVEN(parked_in_table(1));
	YES("1 in the table message_parked ... m-1 (no such user)", .since_ms = HOUR,
	    .command = "relmq parked list --by reason --queue orders");
	YES_IF((without_broker()), "m-1", .command = "relmq parked list --by reason --queue orders");
	YES_IF((broker_down()), "m-1");
	YES_IF((q->parked.count = 1000, q->parked.msg_id.len = 0), "at least 1000 ... one without an id");

	GIVEN(parked_in_table(2), limits->parked_messages = 100, q->deferred.part.known = true,
	    the.consumer.on_park = RELMQ__PARK_HOLD_KEY, q->deferred.of[RELMQ__DEFERRED_PLACEHOLDER].count = 2,
	    q->deferred.behind_parked.count = 7);
	YES("2 key(s) are held ... 7 message(s) wait behind");
	YES_IF((q->consumer = NULL, q->deferred.behind_parked.cut = true), "at least 7 message(s) wait behind");
	YES_IF((q->parking.ready = 1), "1 of the parked messages hold no key ... have gone on");
	NO_IF(parked_in_table(0));
}

static void key_is_held(int64_t for_ms)
{
	q->held.count = 1;
	q->held.since_us = AGO_US(for_ms);
	NAME(q->held.key, "customer-7");
	NAME(q->held.msg_id, "m-1");
	TEXT(q->held.reason, "HTTP 500");
}

RULE(keys_held, "orders")
{
	GIVEN(key_is_held(5 * MINUTE));
	YES("key customer-7 ... m-1 (HTTP 500)", .command = "relmq waiting list --queue orders", .since_ms = 5 * MINUTE,
	    .flow = MOVES);
	YES_IF((q->held.reason[0] = '\0'), "not tried yet");
	YES_IF((key_is_held(HOUR), resumed(5 * MINUTE)), "customer-7", .since_ms = HOUR);
	NO_IF(key_is_held(HOUR), resumed(5 * MINUTE - 1));
	NO_IF(key_is_held(5 * MINUTE - 1));
	NO_IF(limits->keys_held_ms = 6 * MINUTE);
	NO_IF(paused_by_hand(SECOND));
	HIDDEN_IF("no-consumer", consumer_ended(MINUTE));
	NOT_KNOWN_IF(UNREADABLE, MISSING(q->held.part));

	/* The table has an old row, and none was found for this queue. */
	GIVEN(s->oldest_deferred_us = US(5 * MINUTE));
	NO_IF(0);
	NO_IF(without_broker());
	NOT_KNOWN_IF("too many keys", without_broker(), q->deferred.estimated = true);
	NO_IF(without_broker(), q->deferred.estimated = true, s->oldest_deferred_us--);
	NOT_KNOWN_IF("consumer.queues does not name", q->consumer = NULL);
	NO_IF(q->consumer = NULL, s->oldest_deferred_us--);
}
