/* rules/progress.c - the cases of the rules about standstills, stranded messages and losses. */
#include "unit/rules/cases.h"

/* --- standstill --------------------------------------------------------------------- */

static void backlog_cases(void)
{
	GIVEN(q->work.ready = 7, q->progress.waiting_us = AGO_US(HOUR), q->progress.finished_us = AGO_US(5 * MINUTE));
	YES("orders stands still ... finished for 5m ... 7 ready; 1 consumer(s) report", .command = LISTS_QUEUES,
	    .since_ms = 5 * MINUTE, .flow = STANDS_STILL);
	YES_IF((q->work.ready = 0, q->progress.seen_waiting = true), "none ready");
	YES_IF((q->work.ready = 0, q->policies.unacknowledged = 2), "2 unacknowledged");
	YES_IF((s->consumers.process_count = 0), "0 consumer(s) report");
	YES_IF((r->failure = (relmq__report_failure){ AGO_MS(MINUTE), "m-1", "deadlock" }), "m-1 (deadlock)");
	YES_IF((partitioned(), the.partitions[0].queue.ready = 2, q->progress.deferred.count = 3),
	    "7 ready, 2 in partitions, 3 in message_deferred");
	NO_IF(q->progress.finished_us++);
	NO_IF(q->progress.waiting_us = AGO_US(5 * MINUTE - 1));
	NO_IF(q->work.ready = 0, q->progress.deferred.count = 3); /* a message that waits for its retry is not due */
	NO_IF(limits->message_stuck_ms++);
	HIDDEN_IF("no-consumer", consumer_ended(MINUTE));
	HIDDEN_IF("sessions-lacking", r->sessions.lacking = 1);
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->progress));
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
	NOT_KNOWN_IF(BROKER_IS_DOWN, partitioned(), UNCOUNTED(the.partitions[3].queue));
	NO_IF(broker_down(), q->progress.finished_us++);

	/* At one message in 100 s, the next call may be that far away. */
	NO_IF(r->rate = 10, q->progress.finished_us = AGO_US(400 * SECOND - 1));
	YES_IF((r->rate = 10, q->progress.finished_us = AGO_US(400 * SECOND)), "7 ready");

	NO_IF(paused_by_hand(SECOND));
	NO_IF(resumed(5 * MINUTE - 1));
	YES_IF((resumed(5 * MINUTE)), "7 ready");

	/* Just after a pause, the consumers get 10 s to subscribe again. */
	NO_IF(limits->message_stuck_ms = 1, resumed(10 * SECOND - 1));
	YES_IF((limits->message_stuck_ms = 1, resumed(10 * SECOND)), "7 ready");
	YES_IF((resumed(5 * MINUTE), the.row.pause.ended_ms = -1), "7 ready");

	GIVEN(q->progress.deferred = (relmq__seen_deferred){ 1000, AGO_US(5 * MINUTE) }, without_broker());
	YES("at least 1000 in message_deferred", .since_ms = 5 * MINUTE);
	NO_IF(q->progress.deferred.due_us++);
}

/* A call within its time-out is no standstill, unless the calls before it have failed. */
static void long_call_cases(void)
{
	GIVEN(q->work.ready = 7, q->progress.waiting_us = AGO_US(10 * MINUTE), r->longest_ms = MINUTE,
	    TEXT(r->longest_id, "m-1"));
	YES("process 41 on app1 has m-1");
	YES_IF((r->timeout_ms = 10 * MINUTE), "m-1");
	YES_IF((q->consumer = NULL, q->row = NULL), "m-1");
	NO_IF(r->timeout_ms = 10 * MINUTE + 1);
	NO_IF(the.consumer.handler.kind = RELMQ__HANDLER_HTTP, the.consumer.handler_timeout_ms = HOUR);
	YES_IF((the.consumer.handler_timeout_ms = HOUR), "m-1");
	YES_IF((r->timeout_ms = HOUR, the.row.failing_ms = MINUTE), "m-1");
	YES_IF((r->timeout_ms = HOUR, r->bottleneck.cause = RELMQ__CAUSE_PAUSE), "failed or asked for a pause");
	YES_IF((q->progress.deferred.count = 1), "m-1", .command = LISTS_WAITING);
	HIDDEN_IF("message-stuck", r->longest_ms = 5 * MINUTE);
}

/* The report of process 41 has expired, and the broker still counts its subscription. */
static void silent_consumer_cases(void)
{
	GIVEN(consumer_ended(5 * MINUTE), q->work.consumers = 1, q->policies.subscribers = 1,
	    q->policies.unacknowledged = 2);
	YES("process 41 on app1 has stopped reporting", .since_ms = 5 * MINUTE);
	YES_IF((second_consumer(), q->policies.subscribers = 2), "process 41 on app1 has stopped reporting");
	NO_IF(second_consumer());
	NO_IF(second_consumer(), second->live = false, second->reported_at_ms = AGO_MS(MINUTE));
	YES_IF((second_consumer(), second->live = false, second->reported_at_ms = AGO_MS(HOUR)), "process 41");
	NO_IF(r->subscribed = false);
	NO_IF(q->work.consumers = 0);
	NO_IF(q->policies.unacknowledged = 0);
	NO_IF(p->reported_at_ms++);
	NOT_KNOWN_IF("rabbitmq.management_url", q->policies = (relmq__policy_check){ 0 }); /* the API gave no counts */
	NO_IF(p->live = true, q->policies = (relmq__policy_check){ 0 });
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->reports), s->consumers.process_count = 0);
}

RULE(standstill, "orders")
{
	backlog_cases();
	long_call_cases();
	silent_consumer_cases();
}

/* --- stranded ----------------------------------------------------------------------- */

static void consumed_legacy(int64_t ms_ago)
{
	second_consumer();
	TEXT(second->queue, "legacy");
	second->live = ms_ago == 0;
	second->reported_at_ms = AGO_MS(ms_ago);
}

/* Rows of message_deferred have a name that no consumer has. */
static void orphan_cases(void)
{
	GIVEN(q->progress.orphans = (relmq__seen_deferred){ 3, AGO_US(5 * MINUTE) }, the.subject = "orders");
	YES("3 in message_deferred, and no consumer has that name", .command = "relmq-consumer --show-config",
	    .since_ms = 5 * MINUTE);
	YES_IF((q->progress.orphans.count = 1000), "at least 1000");
	YES_IF((uncounted(&q->work, RELMQ__QUEUE_MISSING)), "3 in", .command = "relmq queue retire orders");
	YES_IF((legacy_queue(), the.legacy.progress = q->progress), "no consumer has that name",
	    .command = "relmq queue retire legacy");
	NO_IF(q->progress.orphans.due_us++);
}

RULE(stranded, "legacy")
{
	relmq__seen_queue *legacy = &the.legacy;
	NO_IF(the.subject = "orders", consumer_ended(DAY), q->work.ready = 5);
	NO_IF(the.subject = "orders", consumer_ended(DAY), q->work.ready = 5, q->consumer = NULL);
	NO_IF(0); /* the queue was retired */
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->all_queues));
	NOT_KNOWN_IF("relmq_layout", s->rows.unreadable = true);
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->progress));

	GIVEN(legacy_queue(), legacy->work.ready = 5);
	YES("legacy are stranded: 5 ready ... put it back, or retire it", .command = "relmq queue retire legacy",
	    .flow = STANDS_STILL);
	YES_IF((consumed_legacy(5 * MINUTE)), "5 ready", .since_ms = 5 * MINUTE);
	NO_IF(consumed_legacy(5 * MINUTE - 1));
	NO_IF(consumed_legacy(0));
	NO_IF(legacy->work.consumers = 1);
	HIDDEN_IF("database-read-only", read_only());
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());

	GIVEN(legacy_queue());
	NO_IF(0);
	YES_IF((legacy->parking.ready = 2, legacy->parked.count = 1), "2 parked, 1 in message_parked", .flow = MOVES);
	YES_IF((legacy->progress.deferred.count = 4), "4 in message_deferred", .flow = STANDS_STILL);
	NO_IF(uncounted(&legacy->parking, RELMQ__QUEUE_MISSING));
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->progress));
	NOT_KNOWN_IF(UNREADABLE, MISSING(legacy->parked.part));
	NOT_KNOWN_IF(BROKER_IS_DOWN, UNCOUNTED(legacy->parking));
	NOT_KNOWN_IF(BROKER_IS_DOWN, legacy->partitions = the.partitions, legacy->partition_count = 1,
	    UNCOUNTED(the.partitions[0].queue));
	orphan_cases();
}

/* --- losses ------------------------------------------------------------------------- */

static void lost(const char *queue)
{
	s->losses.count = 1;
	the.loss = (relmq__loss){ .noticed_us = AGO_US(20 * DAY), .text = "what is lost" };
	TEXT(the.loss.queue, queue);
}

RULE(database_went_back, "")
{
	GIVEN(lost(""));
	YES("gone back ... what is lost ... relmq acknowledge", .command = "relmq resend", .since_ms = 20 * DAY,
	    .flow = MOVES);
	NO_IF(s->losses.count = 0);
	YES_IF((q->audit.missing = 1), "end the losses of the queues before");
	NO_IF(lost("orders"));
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->all_losses));
}

RULE(queue_lost, "orders")
{
	GIVEN(lost("orders"));
	YES("lost queue orders: what is lost ... `relmq acknowledge --queue orders`",
	    .command = "relmq resend --queue orders", .since_ms = 20 * DAY, .flow = MOVES);
	NO_IF(s->losses.count = 0);
	NO_IF(lost(""));
	NO_IF(lost("mail"));
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->all_losses));
}
